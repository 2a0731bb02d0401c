//! Plans the deployment of a project, and carries it out.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use secrecy::ExposeSecret;
use skep_agent::backup::folders::is_folder;
use skep_docker::{ConfigKind, Container, SwarmSnapshot};
use skep_engine::Api;
use skep_exec::apply::project::Compose;
use skep_exec::apply::stack::{Manager, Resolve};
use skep_exec::content;
use skep_exec::fleet::HostSession;
use skep_gate::Allowed;
use skep_gate::project::{
    Deployment, NewerImages, OnNode, Orphans, ProjectChange, ProjectInput, SET_ASIDE, choose_images,
    images_to_look_up,
};
use skep_inventory::model::{self, Inventory, NodeName};
use skep_plan::plan::placed::on_nodes;
use skep_stack::compose::{self, Document, Note, local_folder};
use skep_stack::convert::Stack;
use skep_stack::load::Project;
use skep_stack::login::Logins;
use skep_stack::plan::{Images, Options, ServiceAction, StackPlan};
use skep_stack::workloads;
use skep_volumes::{Catalog, Repositories, folders};

use super::{executor, on_node};
use crate::run::failure::Failure;
use crate::run::image;
use crate::run::image::transfer::Transfer;
use crate::run::nodes::connections::Connections;
use crate::run::options::Caller;
use crate::run::stack::deploy::DeployMode;
use crate::run::stack::{project, served};
use crate::run::volume::before_update;
use crate::run::volume::catalog;

/// Asks the node and the registries about a project.
pub(crate) struct Planner<'a> {
    connections: Connections<'a>,
    /// None before the swarm exists. The plan has no images then, and can only be shown.
    manager: Option<&'a Manager>,
    swarm: &'a SwarmSnapshot,
    named: &'a model::Stack,
    node: &'a NodeName,
    read: &'a (Project, Stack),
}

/// What an allowed deployment needs.
pub(crate) struct ProjectWork {
    change: Allowed<ProjectChange>,
    transfers: Vec<Transfer>,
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
        Some(Self { connections, manager, swarm, named, node: named.compose_on.as_ref()?, read })
    }

    /// The plan, and its work unless it is refused.
    pub(crate) async fn plan(
        &self,
        resolve: Resolve,
        options: &Options,
    ) -> Result<(StackPlan, Option<ProjectWork>), Failure> {
        let Self { connections, swarm, node, .. } = *self;
        let mut wanted = self.document().await?;
        let on_node = &self.read_node(&wanted).await?;
        let logins = Logins::of_user(|name| self.read.0.variables.get(name).cloned());
        let newer = if resolve == Resolve::Always { NewerImages::Take } else { NewerImages::Leave };
        let answers =
            self.look_up(images_to_look_up(&wanted, on_node, newer), on_node, resolve, &logins).await;
        let about_images = choose_images(&mut wanted, on_node, &answers, newer);
        let local = self.local_versions(&wanted);
        let orphans = if options.prune { Orphans::Go } else { Orphans::Stay };
        let elsewhere = self.other_nodes().await;
        let also_on = elsewhere.keys().cloned().collect();
        let change = Deployment { wanted, node, on_node, swarm, also_on, orphans, newer }.plan();

        let input = ProjectInput::new(on_node, swarm, connections.run.inventory);
        let catalog = self.catalog(&change.unsure_data(on_node, &input.layout)).await;
        let elsewhere = elsewhere.into_values().flatten().collect();
        let decision =
            change.decide(&ProjectInput { elsewhere, catalog, local, ports: self.ports(), ..input });
        let mut shown = decision.plan().shown.clone();
        let mut transfers = Vec::new();
        if let Some(manager) = self.manager
            && shown.problems.is_empty()
        {
            transfers = Box::pin(image::transfer::plan(
                connections,
                manager,
                change.needs(&answers, swarm),
                &logins,
                &mut shown,
            ))
            .await;
        }
        shown.warnings.extend(about_images);
        self.add_warnings(&mut shown);
        shown.join_findings();
        let change = if shown.problems.is_empty() { decision.allowed() } else { None };
        Ok((shown, change.map(|change| ProjectWork { change, transfers })))
    }

    fn ports(&self) -> Vec<(String, String)> {
        let services = self.read.1.services.iter();
        services
            .flat_map(|service| service.spec().ports().map(|port| (service.key.clone(), port.to_string())))
            .collect()
    }

    async fn document(&self) -> Result<Document, Failure> {
        let (project, stack) = self.read;
        let run = self.connections.run;
        let mut document = Document::of(project, &run.inventory.files);
        for (kind, objects) in [(ConfigKind::Config, &stack.configs), (ConfigKind::Secret, &stack.secrets)] {
            for object in objects.iter().filter(|object| object.content.is_some()) {
                match content::read(project, object, kind == ConfigKind::Secret).await {
                    Ok(bytes) => document.set_content(kind, &object.name, bytes.expose_secret()),
                    Err(problem) => project::told(project, &[&problem], &run.common.printer())?,
                }
            }
        }
        Ok(document)
    }

    async fn read_node(&self, wanted: &Document) -> Result<OnNode, Failure> {
        let name = wanted.name();
        let folders = Vec::from_iter(Note::of(wanted).storage.into_iter().filter(|name| is_folder(name)));
        let read = async |session: &HostSession| {
            let compose = Compose::new(session, name);
            let mut on_node = compose.read(&folders).await?;
            if on_node.last.is_none() {
                on_node.last =
                    compose.original(&on_node, wanted, &self.connections.run.inventory.files).await;
            }
            Ok(on_node)
        };
        let read = on_node(self.connections, self.node, read).await;
        read.map_err(|failure| {
            failure.reworded(|cause| format!("{name} cannot be compared with its files: {cause}"))
        })
    }

    async fn look_up(
        &self,
        names: BTreeSet<&str>,
        on_node: &OnNode,
        resolve: Resolve,
        logins: &Logins,
    ) -> Images {
        let Some(manager) = self.manager else { return Images::new() };
        let mut stack = self.read.1.clone();
        stack.services.retain(|service| names.contains(service.image.as_str()));
        // The way of an image depends on the nodes that may run it.
        let mut swarm = self.swarm.clone();
        swarm.members.retain(|member| member.name() == self.node.0);
        Box::pin(image::resolve::resolve(
            self.connections,
            manager,
            (&stack, &swarm),
            &on_node.images,
            resolve,
            logins,
        ))
        .await
        .0
    }

    /// The other nodes that answer, and have the project or its label, with its containers.
    async fn other_nodes(&self) -> BTreeMap<NodeName, Vec<Container>> {
        let name = &self.named.name;
        let all = workloads::on_hosts(self.swarm, &self.connections.fleet.hosts, None);
        let labelled = compose::members(name, self.swarm);
        let has_it = |node: &NodeName| {
            let runs_there = all.iter().any(|one| one.stack() == Some(name) && one.home() == Some(node));
            node != self.node && (runs_there || labelled.iter().any(|member| member.name() == node.0))
        };
        let list = async |_: &_, api: &Api| {
            let mut containers = api.all_containers().await?;
            containers.retain(|one| one.place_in_compose().is_some_and(|(project, _)| project == name));
            Ok(containers)
        };
        let answers = Box::pin(image::ask_engines(self.connections, has_it, list)).await;
        let is_down =
            |node: &NodeName| labelled.iter().any(|member| member.name() == node.0 && member.is_down());
        // A safeguard names a node that is down.
        let answers = answers.into_iter().filter(|(node, answer)| answer.is_ok() || !is_down(node));
        let what = format!("the containers of {name}");
        answers
            .filter_map(|(node, answer)| self.connections.note(&node, &what, answer).map(|it| (node, it)))
            .collect()
    }

    async fn catalog(&self, names: &[String]) -> Catalog {
        if names.is_empty() {
            return Catalog::default();
        }
        let catalog = Box::pin(catalog::for_deployment(self.connections, self.swarm, names, &[])).await;
        if let Repositories::Failed(fault) = &catalog.repositories {
            self.connections
                .run
                .unread
                .failed(&format!("whether the backups have data of {}", self.named.name), fault);
        }
        catalog
    }

    /// The bound paths that also exist beside the user's compose file, each with its path from the inventory's folder.
    fn local_versions(&self, wanted: &Document) -> BTreeMap<String, String> {
        let version = |name: String| {
            let below = Path::new(&name).strip_prefix(self.named.folder.as_ref()?).ok()?;
            let here = local_folder(self.named).join(below);
            let written = served::relative(&here, &served::folder(self.connections.run.inventory)?)?;
            let is_placed = on_nodes(&self.connections.run.inventory.files, &here).is_some();
            (here.exists() && below.file_name().is_some() && !is_placed)
                .then(|| (name, written.display().to_string()))
        };
        Note::of(wanted).storage.into_iter().filter_map(version).collect()
    }

    fn add_warnings(&self, shown: &mut StackPlan) {
        let run = self.connections.run;
        let (project, stack) = self.read;
        shown
            .warnings
            .extend(folders::warning(stack.services.iter().map(|service| service.spec()), run.inventory));
        if served::is_served(run, &stack.name) {
            shown.warnings.extend(served::about_untracked(run, self.read));
            let changes = shown.services.iter().any(|service| service.fate != ServiceAction::Unchanged);
            shown.warnings.extend(changes.then(|| served::about_change(&stack.name)));
        }
        if !shown.is_empty() {
            project::add_warnings_to_plan(run.common, project);
        }
    }
}

impl ProjectWork {
    /// Returns whether the project runs.
    pub(crate) async fn carry_out(
        &self,
        connections: Connections<'_>,
        manager: &Manager,
        how: DeployMode,
    ) -> Result<bool, Failure> {
        let change = &self.change;
        let pulled = image::pull::carry_out(connections, &self.transfers, how.sends_logins);
        Box::pin(pulled).await.map_err(image::pull::before_any_change)?;
        if connections.run.common.caller != Caller::User && connections.run.inventory.backup.is_some() {
            before_update::back_up(&connections, &before_update::of_project(change)).await?;
        }
        on_node(connections, &change.node, async |session| {
            executor(connections, session, change, how.limit).prepare().await
        })
        .await?;
        for old in change.shown.project.iter().flat_map(|project| &project.leaves) {
            on_node(connections, old, async |session| {
                executor(connections, session, change, how.limit).leave().await
            })
            .await?;
        }
        let done = on_node(connections, &change.node, async |session| {
            executor(connections, session, change, how.limit).run().await
        })
        .await;
        let labelled = self.label(connections, manager).await;
        let runs = done?;
        for (old, _) in change.rollout().iter().flat_map(|rollout| rollout.single_containers()) {
            connections.run.note(&format!(
                "the old container stays on {} as {}{SET_ASIDE}, stopped",
                change.node, old.name
            ));
        }
        labelled.map(|()| runs)
    }

    /// Lets the swarm know what the node has now, which is the last version after a failure.
    async fn label(&self, connections: Connections<'_>, manager: &Manager) -> Result<(), Failure> {
        let ProjectChange { shown, node, .. } = &*self.change;
        let note =
            on_node(connections, node, async |session| Compose::new(session, &shown.stack).note().await)
                .await?;
        for member in manager.api().members().await? {
            let wanted = if member.name() == node.0 { note.as_ref().map(Note::label) } else { None };
            if member.labels().get(&compose::label_key(&shown.stack)) != wanted.as_deref() {
                manager.label_project(&member, &shown.stack, wanted).await?;
            }
        }
        Ok(())
    }
}
