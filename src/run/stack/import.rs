//! `skep stack import`: finds what the user has named, and decides who runs it from now on.

mod record;
mod shared_files;
mod switch_file;

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use skep_base::words::{list, typed_word};
use skep_docker::{Info, SwarmSnapshot, of_stack};
use skep_engine::Api;
use skep_event::Command;
use skep_exec::apply::stack::{self, Manager};
use skep_import::stack::own_files::Origin;
use skep_import::stack::project::{Project, plain_name};
use skep_import::stack::{Imported, import};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Finding;
use skep_stack::login::Logins;
use skep_stack::plan::StackPlan;
use skep_view::report::{Cue, Level, finding};
use skep_volumes::renames::outside;

use self::record::Written;
use super::containers::{self, Changes, Replaced};
use super::options::Sources;
use super::{own_files, project};
use crate::run::failure::Failure;
use crate::run::image::ask_engines;
use crate::run::inputs::{known_nodes, load, load_without_files};
use crate::run::inventory_change::push_advice;
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

/// What to import.
pub(crate) struct Wanted<'a> {
    /// The name of a stack, a Compose project or a container. None for all.
    pub(crate) name: Option<&'a str>,
    /// The node with the containers.
    pub(crate) from: Option<&'a NodeName>,
    /// Another name for the stack that replaces them.
    pub(crate) new_name: Option<&'a str>,
    pub(crate) into: Option<&'a Path>,
    /// None lets the swarm run containers if it can.
    pub(crate) runner: Option<Runner>,
}

/// Who runs imported containers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Runner {
    Swarm,
    Compose,
}

/// A run that reads what runs. Containers can be imported before their host is in a swarm.
pub(crate) struct Importer<'a> {
    pub(crate) flow: Workflow<'a>,
    /// None if there is no swarm.
    manager: Option<Manager>,
    pub(crate) swarm: SwarmSnapshot,
    written: RefCell<Written>,
}

/// The names of the services that are in no stack.
pub(crate) fn lone_services(swarm: &SwarmSnapshot) -> Vec<&str> {
    let lone = swarm.services.iter().filter(|service| service.labels().stack().is_none());
    lone.map(|service| service.spec().name()).collect()
}

pub(crate) async fn write(common: &Common, wanted: &Wanted<'_>) -> Result<u8, Failure> {
    let common = &if wanted.name.is_none() { common.with_one_plan() } else { common.clone() };
    let inventory = load(common)?;
    known_nodes(&inventory, &Vec::from_iter(wanted.from.cloned()), |node| {
        format!("the inventory has no node {node}")
    })?;
    wanted.new_name.or(wanted.name).map(check_name).transpose()?;
    let importer =
        Importer::open(Run::about_services(common, &inventory, Command::StackDiff, false)?).await?;
    let results = match wanted.name {
        Some(name) => vec![Box::pin(importer.one(name, wanted)).await],
        None => Box::pin(importer.all(wanted)).await,
    };
    let run = &importer.flow.run;
    results.iter().flatten().for_each(|plan| run.show_stack(plan));
    common.cue(Cue::Present);
    let mut code = exit::OK;
    for result in &results {
        match result {
            // The files of a project stay, because `skep up` may end its problems: it installs Compose, for example.
            Ok(plan) if plan.problems.is_empty() || plan.project.is_some() => {}
            Ok(plan) => {
                run.note(&format!(
                    "nothing was written for {}, because `skep up` would refuse it",
                    plan.stack
                ));
                code = code.max(exit::FAILED);
            }
            Err(failure) => {
                run.print_failure(failure);
                code = code.max(failure.code);
            }
        }
    }
    if results.is_empty() {
        run.note("Nothing to do: all that runs is in stacks of the inventory.");
    } else if code == exit::OK && results.iter().flatten().any(|plan| !plan.is_empty()) {
        run.note("nothing has changed on the nodes; the next `skep up` makes these changes");
    }
    if push_advice(&inventory).is_some() {
        run.note(&importer.written.take().for_serve().unwrap_or_default());
    }
    Ok(importer.flow.end_on_swarm(code, None))
}

/// Refuses names that cannot be a stack's, so none leads to another folder.
fn check_name(name: &str) -> Result<(), Failure> {
    project::request(None, Some(name), &Sources { compose_file: vec![PathBuf::new()], ..Sources::default() })
        .map(drop)
}

impl<'a> Importer<'a> {
    /// Fails if no manager answers, unless all engines that answer are in no swarm.
    pub(crate) async fn open(run: Run<'a>) -> Result<Self, Failure> {
        let connected = manager::connect(&run).await;
        let mut flow = Workflow::without_hosts(run);
        match connected {
            Ok((session, manager, swarm)) => {
                flow.fleet.sessions.insert(session.node().clone(), session);
                Ok(Self { flow, manager: Some(manager), swarm, written: RefCell::default() })
            }
            Err(failure) => {
                let is_outside = async |_: &_, api: &Api| {
                    Ok(Info(&api.info().await?).swarm().is_none_or(|own| own.state() == "inactive"))
                };
                let answers = Box::pin(ask_engines(flow.connections(), |_| true, is_outside)).await;
                let answers = Vec::from_iter(answers.into_values().flatten());
                if answers.is_empty() || answers.contains(&false) {
                    return Err(failure);
                }
                Ok(Self { flow, manager: None, swarm: SwarmSnapshot::default(), written: RefCell::default() })
            }
        }
    }

    fn inventory(&self) -> &'a Inventory {
        self.flow.run.inventory
    }

    async fn one(&self, name: &str, wanted: &Wanted<'_>) -> Result<StackPlan, Failure> {
        let first_choice = wanted.new_name.unwrap_or(name);
        if let Some(known) =
            self.inventory().stack(first_choice).or(self.inventory().stack(&plain_name(first_choice)))
        {
            return Box::pin(self.add_switch_file(known)).await;
        }
        if outside(&self.swarm, self.inventory()).contains(name) && wanted.from.is_none() {
            return Box::pin(self.of_swarm(name, wanted)).await;
        }
        let is_asked = |node: &NodeName| wanted.from.is_none_or(|from| from == node);
        let (engines, faults) = containers::read(self.flow.connections(), is_asked, Changes::Of(name)).await;
        let projects = engines.iter().flat_map(|engine| engine.projects(self.inventory()));
        let found = Vec::from_iter(projects.filter(|it| it.name == name));
        match (&found[..], faults.into_iter().next()) {
            ([project], _) => Box::pin(self.of_containers(project, wanted)).await,
            ([], _) if lone_services(&self.swarm).contains(&name) => Err(lone_service(name)),
            ([], Some((node, fault))) => {
                Err(Failure::unreachable(format!("{name} may be on {node}, which does not answer: {fault}"))
                    .help("see `skep status`"))
            }
            ([], None) => {
                Err(Failure::usage(format!("no stack, Compose project or container `{name}` runs"))
                    .help("`skep stack import` lists them"))
            }
            ([first, ..], _) => {
                let nodes = Vec::from_iter(found.iter().map(|it| &it.engine.node));
                let node = &first.engine.node;
                let help = format!(
                    "choose one: `skep stack import {0} --from {node} --as {1}`",
                    typed_word(name),
                    plain_name(&format!("{name}-{node}"))
                );
                Err(Failure::usage(format!("{name} runs on {}", list(&nodes))).help(help))
            }
        }
    }

    /// Takes stacks and containers as they are. Each comes after those whose networks it uses.
    async fn all(&self, wanted: &Wanted<'_>) -> Vec<Result<StackPlan, Failure>> {
        let mut results = Vec::new();
        if wanted.from.is_none() {
            for name in outside(&self.swarm, self.inventory()) {
                results.push(Box::pin(self.of_swarm(name, wanted)).await);
            }
        }
        let is_asked = |node: &NodeName| {
            wanted.from.is_none_or(|from| from == node) && self.flow.run.choices.includes(node)
        };
        let (engines, faults) = containers::read(self.flow.connections(), is_asked, Changes::OfAll).await;
        for (node, fault) in faults {
            let message = format!("its containers are not known: {fault}");
            self.flow.run.warn(&Finding::warning_of(&node, message, "see `skep status`"));
        }
        let replaced = Replaced::read(self.inventory(), &self.swarm);
        let mut left = Vec::from_iter(engines.iter().flat_map(|engine| engine.projects(self.inventory())));
        left.retain(|project| replaced.stack_of(project).is_none());
        while !left.is_empty() {
            let is_free =
                |project: &Project<'_>| left.iter().all(|other| !project.needs().contains(other.name));
            let project = left.remove(left.iter().position(is_free).unwrap_or_default());
            results.push(Box::pin(self.for_compose(&project, wanted)).await);
        }
        results
    }

    async fn of_swarm(&self, name: &str, wanted: &Wanted<'_>) -> Result<StackPlan, Failure> {
        if wanted.new_name.is_some() {
            let help = "import it under its name; `was` in the inventory renames it later";
            return Err(
                Failure::usage(format!("{name} is a stack already, and `--as` is for containers")).help(help)
            );
        }
        if wanted.runner == Some(Runner::Compose) && wanted.name.is_some() {
            return Err(Failure::usage(format!(
                "{name} is a stack of the swarm, and `--compose` is for containers"
            )));
        }
        let imported =
            import(name, &self.swarm).map_err(|it| Failure::refused(&it.message).help(it.help()))?;
        self.record(name, &imported, wanted.into).await
    }

    async fn of_containers(&self, project: &Project<'_>, wanted: &Wanted<'_>) -> Result<StackPlan, Failure> {
        let name = project.name;
        let node = &project.engine.node;
        if let Some(owner) = Replaced::read(self.inventory(), &self.swarm).stack_of(project) {
            return Err(Failure::told(
                exit::OK,
                format!("Nothing to do: the stack {owner} replaces {name} on {node}."),
            ));
        }
        match (wanted.runner, project.obstacles().first()) {
            (Some(Runner::Compose), _) => Box::pin(self.for_compose(project, wanted)).await,
            (None, Some(obstacle)) => {
                self.flow.run.note(&format!("Compose runs {name}, and not the swarm: {}", obstacle.message));
                Box::pin(self.for_compose(project, wanted)).await
            }
            _ => Box::pin(self.for_swarm(project, wanted)).await,
        }
    }

    async fn for_swarm(&self, project: &Project<'_>, wanted: &Wanted<'_>) -> Result<StackPlan, Failure> {
        let name = project.name;
        let node = &project.engine.node;
        let stack = &plain_name(wanted.new_name.unwrap_or(name));
        self.refuse_obstacles(name, &project.obstacles(), "with `--compose`, skep takes it as it is")?;
        let is_member = self.swarm.members.iter().any(|member| member.inventory_name() == Some(&node.0));
        let (Some(manager), true) = (&self.manager, is_member) else {
            let message = format!("{name} runs on {node}, which skep has not made a member yet");
            return Err(
                Failure::refused(message).help("run `skep up` first; or take it as it is, with `--compose`")
            );
        };
        if of_stack(&self.swarm.services, stack).next().is_some() {
            return Err(Failure::refused(format!("the swarm has a stack {stack} already"))
                .help("choose another name with `--as STACK`"));
        }
        let registries = &stack::images(manager, &project.images(), &Logins::of_environment()).await;
        let copy = async |origin: &_| {
            own_files::import(self.flow.connections(), project, origin, (stack, registries)).await
        };
        let imported = Box::pin(self.own_files(project, copy))
            .await
            .unwrap_or_else(|| project.import(stack, registries));
        self.record(stack, &imported, wanted.into).await
    }

    async fn for_compose(&self, project: &Project<'_>, wanted: &Wanted<'_>) -> Result<StackPlan, Failure> {
        let name = project.name;
        let stack = &if project.is_single() {
            plain_name(wanted.new_name.unwrap_or(name)).to_lowercase()
        } else {
            name.to_owned()
        };
        let inventory = load_without_files(self.flow.run.common)?;
        let is_taken =
            inventory.stack(stack).is_some() || of_stack(&self.swarm.services, stack).next().is_some();
        if is_taken || (wanted.new_name.is_some() && !project.is_single()) {
            return Err(name_refused(project));
        }
        let copy = async |origin: &_| own_files::as_they_are(self.flow.connections(), project, origin).await;
        let mut imported = match Box::pin(self.own_files(project, copy))
            .await
            .map_or_else(|| project.for_compose(stack), Ok)
        {
            Ok(imported) => imported,
            Err(obstacles) => {
                self.print_obstacles(&obstacles);
                let message = format!("{name} cannot be imported, and keeps running as it is");
                return Err(Failure::refused(message));
            }
        };
        imported.needs = project
            .needs()
            .into_iter()
            .filter(|needed| inventory.stack(needed).is_some())
            .map(str::to_owned)
            .collect();
        self.record(stack, &imported, wanted.into).await
    }

    /// None if the project has no files that can be used.
    async fn own_files(
        &self,
        project: &Project<'_>,
        copy: impl AsyncFnOnce(&Origin) -> Result<Imported, String>,
    ) -> Option<Imported> {
        let copied = match project.origin()? {
            Ok(origin) => copy(&origin).await,
            Err(why) => Err(why),
        };
        let explain = |why: &String| {
            let name = project.name;
            self.flow.run.note(&format!("{name}: skep writes a file from the containers, and does not copy the project's own files: {why}"));
        };
        copied.inspect_err(explain).ok()
    }

    fn refuse_obstacles(&self, name: &str, obstacles: &[Finding], help: &str) -> Result<(), Failure> {
        if obstacles.is_empty() {
            return Ok(());
        }
        self.print_obstacles(obstacles);
        Err(Failure::refused(format!("the swarm cannot run {name}, which keeps running as it is")).help(help))
    }

    /// Prints why containers cannot be imported. `--quiet` leaves these lines out.
    fn print_obstacles(&self, obstacles: &[Finding]) {
        let run = &self.flow.run;
        obstacles.iter().for_each(|one| run.note(&finding(Level::Error, one, run.common.printer().stderr())));
    }
}

fn name_refused(project: &Project<'_>) -> Failure {
    let name = typed_word(project.name);
    let node = &project.engine.node;
    let command =
        format!("skep stack import {name} --from {node} --as {}", plain_name(&format!("{name}-{node}")));
    if project.is_single() {
        return Failure::refused(format!("another stack has the name of {name} on {node}"))
            .help(format!("run `{command} --compose`"));
    }
    let message =
        format!("with Compose, {name} on {node} keeps its name, and each stack needs a name of its own");
    Failure::refused(message).help(format!("the swarm can run it under another name: `{command} --swarm`"))
}

fn lone_service(name: &str) -> Failure {
    let message = format!(
        "{name} is a service outside any stack. In a stack it would be named `STACK_{name}`, and a swarm cannot rename a \
         service: it would be removed and created again, so its tasks would restart and its logs would be lost"
    );
    Failure::refused(message).help("skep does not import such a service, and leaves it running as it is")
}
