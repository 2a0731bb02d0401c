//! Keeps `files` from overwriting what a service has written below a writable bind.
//!
//! Each plan and each check compares the same observation of a host. So a file that stays counts there as the wanted one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use skep_agent::backup::volume::VolumeKind;
use skep_agent::host::Fault;
use skep_agent::project::placed::History;
use skep_agent::project::{Home, Request};
use skep_agent::resource::tree::{self, below};
use skep_agent::resource::{Key, Observed};
use skep_agent::server::data::Question;
use skep_event::Command;
use skep_exec::fleet::HostSession;
use skep_exec::{data, project};
use skep_inventory::model::{Placed, Stack};
use skep_plan::cluster::Host;
use skep_stack::local_files::written_folders;
use skep_stack::project::local::compose_file;
use skep_stack::project::parts::is_below;
use skep_stack::project::sync::{Ruling, choices, some_of};

use crate::run::Run;
use crate::run::stack_files::{self, Sources};

/// One entry of `files` on one node.
struct Guard<'a> {
    run: &'a Run<'a>,
    session: &'a HostSession,
    placed: &'a Placed,
    asked: &'a tree::Asked,
    has_engine: bool,
}

/// Asks nothing unless a file differs.
pub(super) async fn protect(run: &Run<'_>, session: &HostSession, host: &mut Host) {
    let has_engine = host.engine().is_some();
    for (key, answer) in host.observed.iter_mut().filter(|_| run.command != Command::Undo) {
        let (Key::Tree(asked), Ok(Observed::Tree(observed))) = (key, &mut *answer) else { continue };
        let mut entries = run.inventory.files.iter().filter(|placed| placed.on.contains(session.node()));
        let Some(placed) = entries.find(|placed| placed.to == asked.path && !placed.credentials) else {
            continue;
        };
        if let Err(fault) = (Guard { run, session, placed, asked, has_engine }).protect(observed).await {
            *answer = Err(fault);
        }
    }
}

impl Guard<'_> {
    async fn protect(&self, observed: &mut tree::Observed) -> Result<(), Fault> {
        let differing = self.differing(observed);
        if differing.is_empty() {
            return Ok(());
        }
        let request = Request::Placed(self.homes(), differing.keys().cloned().collect());
        let histories: BTreeMap<PathBuf, History> = project::ask(self.session, &request).await?;
        let written = self.written_paths().await?;
        let mut conflicts = BTreeSet::new();
        let mut given_up = BTreeMap::new();
        for (path, history) in
            histories.into_iter().filter(|(path, it)| it.is_in_project || is_below(path, &written))
        {
            let name = differing[&path];
            let wanted = &self.asked.names[name];
            // It keeps the owner and the mode that its service has given to it, unless the inventory names some.
            observed.own.remove(name);
            let Some(there) = observed.entries.get_mut(name).filter(|there| there.sha256 != *wanted) else {
                continue;
            };
            let is_edited = !history.sums.contains(wanted);
            match self.run.common.winners.ruling(&path, is_edited) {
                _ if history.is_in_project => {}
                _ if history.sums.contains(&there.sha256) && !history.has_journal => continue,
                Ruling::Overwrite => continue,
                Ruling::Conflict => conflicts.extend([path]),
                Ruling::Keep => given_up.extend(is_edited.then(|| (path, wanted.clone()))),
            }
            *there = self.as_wanted(name, there);
        }
        if !conflicts.is_empty() {
            let paths = some_of(conflicts.iter().map(PathBuf::as_path));
            return Err(Fault::new(paths, "changed both by you and on the node").help(choices(&conflicts)));
        }
        if !given_up.is_empty() && self.run.command == Command::Up {
            project::ask::<()>(self.session, &Request::KeepPlaced(given_up)).await?;
        }
        Ok(())
    }

    /// The names of the files and folders whose content or rights skep would change, by their paths.
    fn differing(&self, observed: &tree::Observed) -> BTreeMap<PathBuf, &String> {
        let differs = |name: &&String| {
            observed.entries.get(*name).is_some_and(|there| {
                there.sha256 != self.asked.names[*name]
                    || (observed.own.contains(*name) && *there != self.as_wanted(name, there))
            })
        };
        self.asked.names.keys().filter(differs).map(|name| (below(&self.asked.path, name), name)).collect()
    }

    fn as_wanted(&self, name: &str, there: &tree::TreeItem) -> tree::TreeItem {
        let Placed { files, mode, owner, .. } = self.placed;
        let file =
            files.binary_search_by(|file| file.name.as_str().cmp(name)).ok().map(|place| &files[place]);
        let mode = file
            .map_or(there.mode, |file| mode.map_or(file.mode, |own| if file.folder { 0o755 } else { own }));
        let (uid, gid) = owner.map_or((0, 0), |owner| (owner.uid, owner.gid));
        tree::TreeItem { sha256: self.asked.names[name].clone(), mode, uid, gid }
    }

    fn homes(&self) -> Vec<Home> {
        let inventory = self.run.inventory;
        let home = |stack: &Stack| Home {
            project: stack.name.clone(),
            compose_file: compose_file(stack, inventory),
        };
        inventory
            .stacks
            .iter()
            .filter(|stack| stack.compose_on.as_ref() == Some(self.session.node()))
            .map(home)
            .collect()
    }

    /// What the node's containers bind writable, and what the stacks do, which may be down or removed.
    async fn written_paths(&self) -> Result<Vec<PathBuf>, Fault> {
        let of_stacks = self.run.written_paths.get_or_init(|| {
            let inventory = Some(self.run.inventory);
            let request =
                |named: &Stack| stack_files::request(inventory, Some(&named.name), &Sources::default()).ok();
            let requests = self.run.inventory.stacks.iter().filter_map(request);
            let services =
                Vec::from_iter(requests.flat_map(|it| stack_files::converted(&it, inventory).1.services));
            services.iter().flat_map(|service| written_folders(service.spec())).map(PathBuf::from).collect()
        });
        let mut all = of_stacks.clone();
        if self.has_engine {
            let volumes = data::ask(self.session, &Question::default()).await?.volumes?;
            all.extend(
                volumes.into_iter().filter(|it| it.kind == VolumeKind::Folder).map(|folder| folder.path),
            );
        }
        Ok(all)
    }
}
