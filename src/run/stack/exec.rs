//! `skep stack exec`: runs a command in a task, through the engine of the task's node.

use std::io;
use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use skep_docker::{SwarmSnapshot, Task, TaskState};
use skep_engine::{Api, SOCKET, take_frame};
use skep_event::Command;
use skep_exec::fleet::HostSession;
use skep_plan::cluster::Choices;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::timeout;

use crate::run::console::terminal::{self, Terminal};
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::stack::compose::on_node;
use crate::run::stack::compose::select::Selection;
use crate::run::stack::{candidates, select};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

/// Starts the best shell that an image has.
const SHELL: [&str; 3] = ["sh", "-c", "command -v bash >/dev/null && exec bash; exec sh"];

/// How long the command for a project waits for a manager. That is enough to try three of them.
const FOR_MANAGER: Duration = Duration::from_secs(8);

#[derive(Debug, Args)]
pub(crate) struct Exec {
    /// The user in the container [default: that of the service]
    #[arg(short, long)]
    user: Option<String>,
    /// The service, such as `web_app`; `web_app.2` chooses a replica, `web_app@n3` a node
    #[arg(add = ArgValueCandidates::new(candidates::services))]
    service: String,
    /// The command and its arguments [default: a shell]
    #[arg(trailing_var_arg = true)]
    command: Vec<String>,
}

pub(crate) async fn run(common: &Common, arguments: &Exec) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::StackExec)?;
    let (service, replica) = arguments.service.split_once('.').unwrap_or((&arguments.service, "1"));
    if let Some(project) = Selection::of(&inventory, service, &[]) {
        // A project needs no manager. If one answers, it knows whether the project has moved.
        if let Ok(Ok((_session, manager, _))) = timeout(FOR_MANAGER, manager::connect(&run)).await {
            manager::refuse_old_inventory(&run, &manager).await?;
        }
        return Box::pin(in_project(run, &project, replica, arguments)).await;
    }
    let (mut session, _, swarm) = manager::connect_to_act(&run).await?;
    if let Some(project) = Selection::of(&inventory, &select::full_name(&swarm, service)?, &[]) {
        return Box::pin(in_project(run, &project, replica, arguments)).await;
    }
    let (task, node) = task(&swarm, &arguments.service, &run.choices)?;
    if session.node().0 != node {
        let unknown = || Failure::failed(format!("the task runs on {node}, which is not in the inventory"));
        let other = manager::session(&run, inventory.node(&node.into()).ok_or_else(unknown)?).await;
        session = other.map_err(Failure::unreachable)?;
    }
    until_stopped(&run, &session, task.container_id().unwrap_or_default(), arguments).await
}

async fn in_project(
    run: Run<'_>,
    project: &Selection<'_>,
    replica: &str,
    arguments: &Exec,
) -> Result<u8, Failure> {
    let flow = Workflow::without_hosts(run);
    let connections = flow.connections();
    let selected = project.read(connections).await?;
    let name = project.name;
    if let [first, _, ..] = &selected.keys[..] {
        return Err(Failure::usage(format!("{name} has several services"))
            .help(format!("name one, such as {name}_{first}")));
    }
    let mut numbered = selected.containers().into_iter().zip(1_usize..);
    let (container, _) = numbered
        .find(|(one, number)| one.is_running() && replica.parse() == Ok(*number))
        .ok_or_else(|| {
            Failure::failed(format!("`{}` has no running container", arguments.service))
                .help(format!("see `skep stack ps {name}`"))
        })?;
    on_node(connections, project.node, async |session| {
        Ok(until_stopped(connections.run, session, container.id(), arguments).await)
    })
    .await?
}

async fn until_stopped(
    run: &Run<'_>,
    session: &HostSession,
    container: &str,
    arguments: &Exec,
) -> Result<u8, Failure> {
    let api = Api::new(session.dialer(SOCKET));
    run.unless_stopped(attach(&api, container, arguments)).await.unwrap_or(Ok(exit::INTERRUPTED))
}

/// A task with a container, and its node. One that is not healthy yet is the last choice.
fn task<'o>(
    swarm: &'o SwarmSnapshot,
    written: &str,
    choices: &Choices,
) -> Result<(&'o Task, &'o str), Failure> {
    let (rest, node) = written.split_once('@').unwrap_or((written, ""));
    let (service, slot) = rest.split_once('.').unwrap_or((rest, ""));
    let service = select::service(swarm, &select::full_name(swarm, service)?)?;
    let tasks = swarm.tasks_of(service).filter(|task| {
        swarm.is_alive(task) && matches!(task.state(), TaskState::Running | TaskState::Starting)
    });
    let tasks = tasks
        .filter(|task| slot.is_empty() || slot.parse::<u64>().is_ok_and(|slot| task.slot() == Some(slot)));
    let placed = tasks.filter_map(|task| Some((task, swarm.member_of(task)?)));
    let placed = placed.filter(|(_, own)| ["", own.name(), own.hostname()].contains(&node));
    let best = placed
        .map(|(task, own)| (task, own.name()))
        .filter(|(_, node)| choices.includes(&(*node).into()))
        .min_by_key(|(task, node)| {
            (!task.should_run(), task.state() != TaskState::Running, task.slot(), *node)
        });
    let place = if choices.limit.is_some() { " on the nodes of `--limit`" } else { "" };
    best.ok_or_else(|| {
        Failure::failed(format!("`{written}` has no running task{place}"))
            .help(format!("see `skep status` and `skep stack logs {}`", service.name()))
    })
}

async fn attach(api: &Api, container: &str, arguments: &Exec) -> Result<u8, Failure> {
    let shell = SHELL.map(str::to_owned);
    let command = if arguments.command.is_empty() { &shell[..] } else { &arguments.command };
    let terminal = Terminal::take();
    let kind = terminal.as_ref().map(|terminal| &*terminal.kind);
    let (id, stream) = api.exec(container, command, arguments.user.as_deref(), kind).await?;
    let (output, input) = tokio::io::split(stream);
    let (resize, shown) = (async |size| api.resize_exec(&id, size).await, show(output, terminal.as_ref()));
    terminal::attend(terminal.as_ref(), input, resize, shown).await.map_err(Failure::failed)?;
    Ok(api.exit_code(&id).await?)
}

async fn show(mut output: impl AsyncRead + Unpin, terminal: Option<&Terminal>) -> io::Result<()> {
    let mut buffer = Vec::with_capacity(64 << 10);
    while output.read_buf(&mut buffer).await? > 0 {
        if terminal.is_some() {
            terminal::print(false, buffer.drain(..).as_slice())?;
        }
        while let Some((is_error, bytes)) = take_frame(&mut buffer) {
            terminal::print(is_error, &bytes)?;
        }
    }
    Ok(())
}
