//! `skep stack ps`: lists the tasks of a stack.

use serde_json::json;
use skep_base::words::rough_time;
use skep_docker::{Activity, Container, Member, Service, Task, TaskState};
use skep_event::Command;
use skep_stack::image::without_digest;
use skep_stack::plan::of_stack;
use skep_stack::tasks::{cause, task_name};
use skep_view::report::{Cell, Printer, Table, Tone};

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::stack::compose::select::Selection;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

pub(super) async fn run(common: &Common, stack: &str) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::StackPs)?;
    if let Some(project) = Selection::of(&inventory, stack, &[]) {
        let flow = Workflow::without_hosts(run);
        let selected = project.read(flow.connections()).await;
        flow.connections().leave().await;
        print_containers(&selected?.containers(), &project.node.0, &common.printer());
        return Ok(exit::OK);
    }
    let (session, _, observed) = manager::connect(&run).await?;
    session.finish().await;
    let mut tasks: Vec<_> =
        of_stack(&observed.services, stack).flat_map(|service| observed.tasks_of(service)).collect();
    let name_of = |task: &Task| {
        task_name(observed.services.iter().find(|service| service.has(task)).map_or("?", Service::name), task)
    };
    let node_of = |task: &Task| observed.member_of(task).map_or("", Member::name);
    let hostname_of = |task: &Task| observed.member_of(task).map_or("", Member::hostname);
    tasks.sort_by_key(|task| {
        let made = task.created();
        (name_of(task), node_of(task), std::cmp::Reverse(made))
    });
    let printer = common.printer();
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
        if printer.json() {
            let task = json!({ "task": name_of(task), "id": task.id(), "node": hostname_of(task), "node_name": node_of(task), "state": state.as_str(), "desired": desired.as_str(), "since": since, "image": image, "error": error });
            printer.result(&task.to_string());
            continue;
        }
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
    if !printer.json() {
        printer.result(&table.render(printer.stdout()));
    }
    if tasks.is_empty() {
        let failure =
            Failure::new(exit::FAILED, format!("the swarm has no stack `{stack}`, or it has no tasks"));
        return Err(failure.help("`skep stack ls` lists the stacks"));
    }
    Ok(exit::OK)
}

fn print_containers(containers: &[&Container], node: &str, printer: &Printer) {
    let mut table = Table::new(&["container", "node", "state", "image"]);
    for container in containers {
        let image = without_digest(container.image());
        if printer.json() {
            let line = json!({
                "task": container.name(),
                "id": container.id(),
                "node_name": node,
                "state": container.state().as_str(),
                "status": container.status(),
                "image": image,
            });
            printer.result(&line.to_string());
        }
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
    if !printer.json() {
        printer.result(&table.render(printer.stdout()));
    }
}

/// The rough time since then.
fn ago(timestamp: &str) -> String {
    let Ok(then) = timestamp.parse::<jiff::Timestamp>() else { return String::new() };
    rough_time(jiff::Timestamp::now().duration_since(then).as_secs().try_into().unwrap_or(0))
}
