//! Lets the one comparison decide what a plan of hosts does to the files of `files`.
//!
//! Each plan and each check compares the same observation of a host. So a file that stays counts there as the wanted one.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use skep_agent::backup::folders::folder_name;
use skep_agent::backup::volume::VolumeKind;
use skep_agent::host::Fault;
use skep_agent::project::Home;
use skep_agent::resource::tree::{self, Tree, below};
use skep_agent::resource::{Key, Kind, Observed};
use skep_agent::server::data::Question;
use skep_agent::sync::folder::FolderState;
use skep_agent::sync::{Asked, Destination, Work};
use skep_exec::fleet::HostSession;
use skep_exec::node_files::NodeFiles;
use skep_inventory::model::{Inventory, Node, Placed, Stack};
use skep_plan::cluster::Host;
use skep_plan::plan::placed_contents::desired;
use skep_stack::project::local::compose_file;
use skep_stack::sync::findings::{Report, UP};
use skep_stack::sync::local::{LocalFiles, Source};
use skep_stack::sync::{Bind, FilePlan, Sides, Users, some_of};

use crate::run::options::Caller;
use crate::run::policy::Deploys;
use crate::run::stack_files;
use crate::run::{Run, checkout};

/// One entry of `files` on one node.
struct Entry<'a> {
    run: &'a Run<'a>,
    session: &'a HostSession,
    node: &'a Node,
    placed: &'a Placed,
    has_engine: bool,
}

/// Asks nothing unless a file differs, or the record needs more than the plan of hosts writes.
pub(super) async fn protect(run: &Run<'_>, session: &HostSession, host: &mut Host) {
    let has_engine = host.engine().is_some();
    let Some(node) = run.inventory.node(session.node()).filter(|_| !run.policy.places_earlier_files) else {
        return;
    };
    for (key, answer) in &mut host.observed {
        let (Key::Tree(asked), Ok(Observed::Tree(observed))) = (key, &mut *answer) else { continue };
        let mut entries = run.inventory.files.iter().filter(|placed| placed.on.contains(&node.name));
        let Some(placed) = entries.find(|placed| placed.to == asked.path && !placed.credentials) else {
            continue;
        };
        if let Err(fault) = (Entry { run, session, node, placed, has_engine }).protect(observed).await {
            *answer = Err(fault);
        }
    }
}

impl Entry<'_> {
    async fn protect(&self, observed: &mut tree::Observed) -> Result<(), Fault> {
        let Self { run, node, placed, .. } = *self;
        let desired = desired(run.inventory, node, placed);
        // The plan of hosts names what is in the way.
        let Ok(change) = Tree::diff(&desired, observed) else { return Ok(()) };
        let writes = run.policy.follows_inventory && !run.policy.only_plans;
        if observed.entries.is_empty() || (change.is_none() && !writes) {
            return Ok(());
        }
        let source = if run.common.caller == Caller::User { Source::User((0, 0)) } else { Source::Commit };
        let mut local = LocalFiles::of_placed(placed, node, run.inventory, source);
        checkout::mark(run, &mut local);
        let has_marks = local.record.files.values().any(|it| it.checkout.is_some() || it.template.is_some());
        if change.is_none() && !has_marks {
            return Ok(());
        }
        let (state, of_projects) = self.read(&local).await?;
        let edits = if run.policy.deploys == Deploys::NoEdit {
            local.without_edits(&state.record)
        } else {
            [].into()
        };
        let binds = if change.is_some() { self.binds().await? } else { Vec::new() };
        let users = &Users { roots: [placed.to.clone()].into(), binds, has_host_settings: true };
        let mut plan = Sides { users, local: &local, node: &state, winners: &run.common.winners }.compare();
        plan.leave_out(&of_projects);
        self.report(&plan)?;
        plan.kept.extend(edits);
        leave_alone(&plan, &of_projects, users, &desired, observed);
        if writes {
            // No step removes a file that skep has not created.
            let own = BTreeSet::from_iter(observed.own.iter().map(|name| below(&placed.to, name)));
            plan.changes.retain(|change| change.version.is_some() || own.contains(&change.path));
            self.record(plan, &state).await?;
        }
        Ok(())
    }

    /// Also returns the paths in the folders of projects, which deploy them together with their containers.
    async fn read(&self, local: &LocalFiles) -> Result<(FolderState, BTreeSet<PathBuf>), Fault> {
        let projects = self.projects();
        let mut questions = vec![(self.destination(), local.question())];
        questions.extend(projects.iter().map(|home| (home.destination(), Asked::new())));
        let mut answers = NodeFiles::of(self.session).read(questions).await;
        let mut state = answers.remove(0)?;
        let mut of_projects = BTreeSet::new();
        for (home, answer) in projects.iter().zip(answers) {
            let FolderState { record, found, .. } = answer?;
            for (path, version) in record.below(&self.placed.to) {
                of_projects.extend(path.starts_with(home.folder()).then(|| path.clone()));
                // The project has written that version, or knows that the node has changed it.
                let is_there = found.get(path).filter(|found| found.has(&version.sha256));
                let is_wanted = local.record.files.get(path).is_some_and(|own| own.sha256 == version.sha256);
                if is_there.is_some() || is_wanted {
                    state.record.files.insert(path.clone(), version.clone());
                    state.found.extend(is_there.map(|found| (path.clone(), found.clone())));
                }
            }
        }
        checkout::mark_ignored(self.run, local, &mut state.record);
        Ok((state, of_projects))
    }

    /// Fails for a conflict.
    fn report(&self, plan: &FilePlan) -> Result<(), Fault> {
        let report = Report { to: &self.destination(), plans: vec![(&self.node.name, plan)], command: UP };
        if !plan.conflicts.is_empty() {
            let paths = some_of(plan.conflicts.iter().map(PathBuf::as_path));
            return Err(Fault::new(paths, "changed both by you and on the node")
                .help(report.choices(&plan.conflicts)));
        }
        if self.run.policy.follows_inventory {
            report.differences().into_iter().for_each(|warning| self.run.unread.add(warning));
        }
        Ok(())
    }

    /// Records all that needs no step, such as the user's choice to keep a file. A step records its own files.
    async fn record(&self, mut plan: FilePlan, state: &FolderState) -> Result<(), Fault> {
        plan.leave_rights(state);
        for path in plan.changes.into_iter().map(|change| change.path) {
            plan.record.files.remove(&path);
            plan.record.files.extend(state.record.files.get(&path).map(|last| (path, last.clone())));
        }
        if plan.record == state.record {
            return Ok(());
        }
        NodeFiles::of(self.session).ask(&self.destination(), Work::Record(plan.record)).await
    }

    fn destination(&self) -> Destination {
        Destination::Placed(self.placed.to.clone())
    }

    fn projects(&self) -> Vec<Home> {
        let inventory = self.run.inventory;
        let home = |stack: &Stack| Home {
            project: stack.name.clone(),
            compose_file: compose_file(stack, inventory),
        };
        let stacks = inventory.stacks.iter();
        stacks.filter(|stack| stack.compose_on.as_ref() == Some(&self.node.name)).map(home).collect()
    }

    /// What the stacks bind, which may be down or removed, and what the node's containers bind writable.
    async fn binds(&self) -> Result<Vec<Bind>, Fault> {
        let mut all = self.run.binds.get_or_init(|| binds_of_stacks(self.run.inventory)).clone();
        // A service that reads a folder above the entry only watches its host.
        all.retain(|bind| bind.is_writable || bind.path.starts_with(&self.placed.to));
        if self.has_engine {
            let volumes = self.session.call(&Question::default()).await?.volumes?;
            let folders = volumes.into_iter().filter(|volume| volume.kind == VolumeKind::Folder);
            all.extend(folders.map(|folder| Bind {
                path: folder.path,
                is_writable: true,
                ..Bind::default()
            }));
        }
        Ok(all)
    }
}

fn binds_of_stacks(inventory: &Inventory) -> Vec<Bind> {
    let mut all = Vec::new();
    for named in &inventory.stacks {
        let Ok((_, stack)) = stack_files::of_inventory(inventory, &named.name) else { continue };
        all.extend(stack.services.iter().flat_map(|service| Bind::all_of(service.spec())));
    }
    all.retain(|bind| folder_name(&bind.path.to_string_lossy()).is_some());
    all
}

/// Changes the observation, so that the plan of hosts has no step for what stays.
fn leave_alone(
    plan: &FilePlan,
    of_projects: &BTreeSet<PathBuf>,
    users: &Users,
    desired: &tree::Desired,
    observed: &mut tree::Observed,
) {
    let has_file = |path: &Path| plan.record.below(path).any(|(_, version)| !version.is_folder());
    observed.own.retain(|name| {
        let path = below(&desired.path, name);
        let Some(wanted) = desired.entries.get(name) else { return !has_file(&path) };
        // It keeps the rights that its service or another checkout has given to it, unless the inventory names some.
        let keeps_mode = plan.record.files.get(&path).is_some_and(|version| version.mode != wanted.mode);
        !keeps_mode && !users.write_to(&path) && !of_projects.contains(&path)
    });
    for (name, wanted) in &desired.entries {
        let path = below(&desired.path, name);
        let differs = observed.entries.get(name).is_some_and(|there| there.sha256 != wanted.sha256);
        if plan.kept.contains(&path) || (differs && of_projects.contains(&path)) {
            observed.entries.insert(name.clone(), wanted.clone());
        }
    }
}
