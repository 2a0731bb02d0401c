//! `skep stack ps`: lists the tasks of stacks, and the containers of projects.

use serde_json::json;
use skep_base::words::rough_time;
use skep_docker::{Activity, Container, Member, Service, SwarmSnapshot, Task, TaskState};
use skep_event::Command;
use skep_stack::compose;
use skep_stack::image::without_digest;
use skep_stack::tasks::{cause, task_name};
use skep_view::report::{Cell, Printer, Table, Tone};

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::stack::compose::select::Selection;
use crate::run::stack::select::{self, Chosen};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

pub(super) async fn run(common: &Common, stack: Option<&str>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::StackPs)?;
    if let Some(project) = stack.and_then(|stack| Selection::of(&inventory, stack, &[])) {
        return Ok(of_projects(run, &[project]).await);
    }
    let (_, _, swarm) = manager::connect(&run).await?;
    let Some(stack) = stack else { return Ok(of_all(run, &swarm).await) };
    let services = match select::find(&inventory, &swarm, stack, &[])? {
        Chosen::Services(services) => services,
        Chosen::Project(project) => return Ok(of_projects(run, &[project]).await),
    };
    let tasks = Vec::from_iter(services.into_iter().flat_map(|service| swarm.tasks_of(service)));
    if tasks.is_empty() {
        return Err(Failure::failed(format!("`{stack}` has no tasks")).help("`skep status` shows why"));
    }
    print_tasks(tasks, &swarm, &common.printer());
    Ok(exit::OK)
}

async fn of_all(run: Run<'_>, swarm: &SwarmSnapshot) -> u8 {
    let (inventory, printer) = (run.inventory, run.common.printer());
    let tasks = Vec::from_iter(swarm.tasks.iter().filter(|task| task.should_run() || !task.has_ended()));
    let names = inventory.stacks.iter().map(|stack| &stack.name);
    let deployed = names.filter(|name| !compose::members(name, swarm).is_empty());
    let projects = Vec::from_iter(deployed.filter_map(|name| Selection::of(inventory, name, &[])));
    if tasks.is_empty() && projects.is_empty() {
        printer.note("no task runs; `skep stack deploy` starts a stack");
    }
    print_tasks(tasks, swarm, &printer);
    of_projects(run, &projects).await
}

/// Needs no manager. A project that cannot be read does not hide the others.
async fn of_projects(run: Run<'_>, projects: &[Selection<'_>]) -> u8 {
    let printer = run.common.printer();
    let flow = Workflow::without_hosts(run);
    let mut read = Vec::new();
    let mut code = exit::OK;
    for project in projects {
        match project.read(flow.connections()).await {
            Ok(selected) => read.push((project.node, selected)),
            Err(failure) => {
                failure.print(&printer);
                code = failure.code;
            }
        }
    }
    let containers =
        read.iter().flat_map(|(node, selected)| selected.containers().into_iter().map(|one| (&*node.0, one)));
    print_containers(containers, &printer);
    code
}

fn print_tasks(mut tasks: Vec<&Task>, observed: &SwarmSnapshot, printer: &Printer) {
    let name_of = |task: &Task| {
        task_name(observed.services.iter().find(|service| service.has(task)).map_or("?", Service::name), task)
    };
    let node_of = |task: &Task| observed.member_of(task).map_or("", Member::name);
    let hostname_of = |task: &Task| observed.member_of(task).map_or("", Member::hostname);
    tasks.sort_by_key(|task| {
        // A global service has one task on each node. The task of a slot may move.
        let place = if task.slot().is_some() { "" } else { node_of(task) };
        (name_of(task), place, std::cmp::Reverse(task.created()))
    });
    let mut table = Table::new(&["task", "node", "state", "since", "image", "error"]);
    for task in &tasks {
        let state = task.state();
        let is_lost = !task.has_ended() && observed.member_of(task).is_some_and(Member::is_down);
        let error = match task.error().is_some() {
            true => cause(task),
            false if is_lost => "its node is down".to_owned(),
            false => String::new(),
        };
        let image = &without_digest(task.template().image());
        let since = task.since_text();
        let desired = task.desired_state();
        let line = json!({
            "task": name_of(task),
            "id": task.id(),
            "node": hostname_of(task),
            "node_name": node_of(task),
            "state": state.as_str(),
            "desired": desired.as_str(),
            "since": since,
            "image": image,
            "error": error,
        });
        printer.json_line(line);
        let tone = match (state, desired) {
            _ if is_lost => Tone::Bad,
            (TaskState::Running | TaskState::Complete, _) => Tone::Good,
            (TaskState::Failed | TaskState::Rejected, _) if !task.is_evicted() => Tone::Bad,
            (_, TaskState::Shutdown | TaskState::Remove) => Tone::Dim,
            _ => Tone::Warn,
        };
        table.row(vec![
            name_of(task).into(),
            node_of(task).into(),
            Cell::new(state.as_str(), tone),
            ago(since).into(),
            image.into(),
            error.into(),
        ]);
    }
    printer.table(&table);
}

/// Each container comes with its node.
fn print_containers<'c>(containers: impl Iterator<Item = (&'c str, &'c Container)>, printer: &Printer) {
    let mut table = Table::new(&["container", "node", "state", "image"]);
    for (node, container) in containers {
        let image = without_digest(container.image());
        printer.json_line(json!({
            "task": container.name(),
            "id": container.id(),
            "node_name": node,
            "state": container.state().as_str(),
            "status": container.status(),
            "image": image,
        }));
        let tone = match Activity::of(container.status()) {
            Activity::Runs => Tone::Good,
            Activity::Starts => Tone::Warn,
            Activity::Succeeded => Tone::Dim,
            Activity::Stopped | Activity::Unhealthy | Activity::Restarts => Tone::Bad,
        };
        table.row(vec![
            container.name().into(),
            node.into(),
            Cell::new(container.status().to_lowercase(), tone),
            image.into(),
        ]);
    }
    printer.table(&table);
}

/// The rough time since then.
fn ago(timestamp: &str) -> String {
    let Ok(then) = timestamp.parse::<jiff::Timestamp>() else { return String::new() };
    rough_time(jiff::Timestamp::now().duration_since(then).as_secs().try_into().unwrap_or(0))
}
