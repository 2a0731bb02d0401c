//! Makes the version of a project that the user's files describe, and plans its deployment.

use std::collections::{BTreeMap, BTreeSet};

use secrecy::ExposeSecret;
use skep_docker::{ConfigKind, SwarmSnapshot};
use skep_exec::apply::stack::{Manager, Resolve};
use skep_exec::fleet::HostSession;
use skep_exec::together::read_projects;
use skep_gate::project::{NewerImages, OnNode, Orphans, choose_images, images_to_look_up};
use skep_inventory::model::{self, Inventory};
use skep_plan::plan::layout::Layout;
use skep_stack::compose::Document;
use skep_stack::convert::{Content, Stack};
use skep_stack::load::Project;
use skep_stack::login::Logins;
use skep_stack::plan::{Images, Options, ServiceAction, StackPlan};
use skep_stack::project::local;
use skep_stack::project::secrets::Object;
use skep_stack::project::{earlier, share_volumes};
use skep_stack::sync::local::{LocalFiles, Source};

use super::target::{Judged, Target, Wanted, question};
use super::work::ProjectWork;
use crate::run::failure::Failure;
use crate::run::image::resolve::Question;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::share_trials;
use crate::run::stack::{project, served, taken_back};
use crate::run::{checkout, image, sync};

/// Asks the node and the registries about a project.
pub(crate) struct Planner<'a> {
    target: Target<'a>,
    inventory: &'a Inventory,
    named: &'a model::Stack,
    read: &'a (Project, Stack),
}

/// The user's files of a project.
pub(crate) struct Draft {
    document: Document,
    local: LocalFiles,
    /// None if its node is still to be read.
    on_node: Option<OnNode>,
}

/// Reads these projects with one question to each node. If that fails, their plans ask again, and name the cause.
pub(crate) async fn read_all(
    connections: Connections<'_>,
    stacks: &[&(Project, Stack)],
) -> BTreeMap<String, Draft> {
    let swarm = SwarmSnapshot::default();
    let mut drafts = BTreeMap::new();
    let mut questions = BTreeMap::<_, Vec<_>>::new();
    for planner in stacks
        .iter()
        .filter_map(|read| Planner::of(connections, connections.run.inventory, None, &swarm, read))
    {
        let Target { name, node, .. } = planner.target;
        let draft = planner.draft();
        questions.entry(node.clone()).or_default().extend(question(name, &draft.document, &draft.local));
        drafts.insert(name.to_owned(), draft);
    }
    let read = async |session: &HostSession| read_projects(session, &questions[session.node()]).await;
    for (node, answers) in connections.on_nodes(|node| questions.contains_key(node), read).await {
        for (question, answer) in questions[&node].iter().zip(answers.unwrap_or_default()) {
            drafts.entry(question.files.project.clone()).and_modify(|draft| draft.on_node = answer.ok());
        }
    }
    drafts
}

impl<'a> Planner<'a> {
    /// None unless the stack has `compose_on` in this inventory.
    pub(crate) fn of(
        connections: Connections<'a>,
        inventory: &'a Inventory,
        manager: Option<&'a Manager>,
        swarm: &'a SwarmSnapshot,
        read: &'a (Project, Stack),
    ) -> Option<Self> {
        let named = inventory.stack(&read.0.name)?;
        let target =
            Target { connections, manager, swarm, name: &named.name, node: named.compose_on.as_ref()? };
        Some(Self { target, inventory, named, read })
    }

    pub(crate) async fn plan(&self, resolve: Resolve, options: &Options) -> Result<Judged, Failure> {
        let known = self.target.connections.access.early.take(&self.named.name);
        let Draft { mut document, mut local, on_node } = known.unwrap_or_else(|| self.draft());
        let mut found = Box::pin(self.target.read(&document, &local, on_node)).await?;
        checkout::mark_ignored(self.target.connections.run, &local, &mut found.on_node.folder.record);
        if let Some(last) = &mut found.on_node.last {
            earlier::carry_on(&mut document, last);
        }
        let on_node = &found.on_node;
        Box::pin(self.set_versions(&mut document, on_node.earlier())).await;
        self.add_contents(&mut document, on_node.earlier(), local.source).await?;

        let logins = &Logins::of_user(|name| self.read.0.variables.get(name).cloned());
        let newer = if resolve == Resolve::Always { NewerImages::Take } else { NewerImages::Leave };
        let answers =
            &self.look_up(images_to_look_up(&document, on_node, newer), on_node, resolve, logins).await;
        let about_images = choose_images(&mut document, on_node, answers, newer);

        let taken_back = taken_back::of(self.target.connections, self.target.swarm);
        let mut kept = taken_back.keep_in_project(&mut document, on_node.earlier());
        if !options.only.is_empty() {
            let is_chosen =
                |name: &str| options.only.iter().any(|key| name == format!("{}_{key}", self.named.name));
            kept.retain(|warning| warning.service.as_ref().is_some_and(|about| is_chosen(&about.name)));
            (document, local) = earlier::with_only(&document, &local, on_node.last.as_ref(), &options.only);
        }

        share_volumes::forbid_local_folders(&mut document, self.target.node, self.inventory);
        let copies = share_volumes::end_engines_copy(
            &mut document,
            on_node.earlier(),
            &on_node.containers,
            self.inventory,
        );

        let orphans = if options.prune && options.only.is_empty() { Orphans::Go } else { Orphans::Stay };
        let risks = Some(&self.read.1.risks[..]);
        let wanted = Wanted { document, local: &local, orphans, newer, answers, logins, risks };
        let (mut shown, work) = Box::pin(self.target.judge(wanted, found)).await?;
        let mut work = work.map(|work| ProjectWork { copies, ..work });
        if let Some(work) = &mut work {
            let rules = self.inventory.backup.as_ref();
            work.add_backups(self.target.swarm, &Layout::of(self.inventory), rules, &mut shown);
        }
        shown.warnings.extend(about_images.into_iter().chain(kept));
        self.add_warnings(&mut shown);
        shown.join_findings();
        Ok((shown, work))
    }

    async fn set_versions(&self, document: &mut Document, earlier: Option<&Document>) {
        let Target { connections, node, .. } = self.target;
        let mut versions = Default::default();
        for share in share_volumes::without_version(document, earlier, self.inventory) {
            share_trials::add_version(connections, share, &[vec![node.clone()]], &mut versions).await;
        }
        share_volumes::set_versions(document, earlier, self.inventory, &versions);
    }

    fn draft(&self) -> Draft {
        let mut document = Document::of(&self.read.0, &self.inventory.files);
        document.memory.compose_file = Some(local::compose_file(self.named, self.inventory));
        let stopped = self.target.connections.run.policy.restored_projects.get(&self.named.name);
        document.memory.stopped = stopped.cloned().unwrap_or_default();
        Draft { local: self.local_files(&document), document, on_node: None }
    }

    fn local_files(&self, document: &Document) -> LocalFiles {
        let run = self.target.connections.run;
        let mut local = local::read(&self.read.0, document, self.inventory, sync::source(run, &self.read.0));
        checkout::mark(run, &mut local);
        local
    }

    async fn add_contents(
        &self,
        document: &mut Document,
        earlier: Option<&Document>,
        source: Source,
    ) -> Result<(), Failure> {
        let (project, stack) = self.read;
        for (kind, objects) in [(ConfigKind::Config, &stack.configs), (ConfigKind::Secret, &stack.secrets)] {
            for object in objects {
                let of_file = match &object.content {
                    None => continue,
                    Some(Content::File(path)) => path.metadata().ok().map(|file| source.rights(&file)),
                    Some(_) => None,
                };
                match skep_exec::apply::project::folder::content(project, object).await {
                    Ok(bytes) => {
                        Object { kind, name: &object.name, content: bytes.expose_secret(), of_file, source }
                            .add_to(document, earlier);
                    }
                    Err(problem) => {
                        project::told(project, &[&problem], &self.target.connections.run.common.printer())?
                    }
                }
            }
        }
        Ok(())
    }

    async fn look_up(
        &self,
        names: BTreeSet<&str>,
        on_node: &OnNode,
        resolve: Resolve,
        logins: &Logins,
    ) -> Images {
        let Target { connections, manager: Some(manager), swarm, node, .. } = self.target else {
            return Images::new();
        };
        let mut stack = self.read.1.clone();
        stack.services.retain(|service| names.contains(service.image.as_str()));
        // The way of an image depends on the nodes that may run it.
        let mut swarm = swarm.clone();
        swarm.members.retain(|member| member.name() == node.0);
        let question = Question { stack: &stack, of_project: &on_node.images, when: resolve, logins };
        let found =
            Box::pin(image::resolve::look_up(connections, manager, &swarm, &[question])).await.remove(0);
        Box::pin(found.fit(connections, (&stack, &swarm), logins)).await.0
    }

    fn add_warnings(&self, shown: &mut StackPlan) {
        let run = self.target.connections.run;
        let (project, stack) = self.read;
        if served::is_served(run, &stack.name) {
            shown.warnings.extend(served::about_untracked(run, self.read));
            let changes = shown.services.iter().any(|service| service.fate != ServiceAction::Unchanged);
            shown
                .warnings
                .extend(served::about_change(self.target.connections, &stack.name).filter(|_| changes));
        }
        if !shown.is_empty() {
            project::add_warnings_to_plan(run.common, project);
        }
    }
}
