//! Stops the containers that a stack replaces, and lets them run again: after a failure, or for `skep stack switch-back`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::{StreamExt, stream};
use serde_json::Value;
use skep_base::words::{list, typed_word};
use skep_docker::{Container, Spec};
use skep_engine::{Api, Error};
use skep_event::{Command, Event};
use skep_exec::apply::millis;
use skep_exec::apply::stack::Manager;
use skep_gate::switch::{Contents, Engines, Input, OldContainer, nodes_to_ask, other_owner};
use skep_gate::{Checked, StackChange, Subject};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::convert::Stack;
use skep_stack::plan::{Observed, StackPlan, of_stack};
use skep_stack::replaces;
use skep_view::report::{Level, finding};

use super::options::Sources;
use super::{START_LIMIT, project};
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::image::ask_engines;
use crate::run::inputs::load;
use crate::run::options::Common;
use crate::run::workflow::Workflow;

/// How many containers stop at once. Each needs a channel, and sshd allows ten on one connection.
const AT_ONCE: usize = 5;

/// Lists the containers that these services may replace. Most services replace none, and no node is asked then.
pub(super) async fn read<'s>(
    flow: &Workflow<'_>,
    specs: impl Iterator<Item = &'s Value>,
    swarm: &Observed,
) -> Engines {
    let nodes = nodes_to_ask(specs, swarm);
    let ask = async |_: &_, api: &Api| {
        Ok(Contents {
            containers: api.containers().await?,
            images: api.list("list the images", "/images/json").await?,
            networks: api.list("list the networks", "/networks").await?,
        })
    };
    let answers = Box::pin(ask_engines(flow, |node| nodes.contains(node), ask)).await;
    answers.into_iter().filter_map(|(node, answer)| Some((node, answer.ok()?))).collect()
}

/// The warnings for services that would not run as the containers that stop for them.
pub(super) async fn drift(flow: &Workflow<'_>, stack: &Stack, old: &[OldContainer]) -> Vec<Finding> {
    let (engines, _) =
        super::containers::read(flow, |node| old.iter().any(|it| it.node == *node), None).await;
    let projects = Vec::from_iter(engines.iter().flat_map(|engine| engine.projects(flow.run.inventory)));
    let specs = stack.services.iter().map(|service| Spec(&service.spec));
    let switched =
        specs.filter(|spec| replaces::of(*spec).any(|own| old.iter().any(|it| it.name == own.name)));
    switched.filter_map(|spec| projects.iter().find_map(|project| project.drift(spec))).collect()
}

/// Does a deployment once its old containers have stopped. Returns whether all services run.
pub(super) async fn around(
    flow: &Workflow<'_>,
    manager: &Manager,
    change: &Checked<StackChange>,
    deploy: impl Future<Output = Result<bool, Error>>,
) -> Result<bool, Failure> {
    let (containers, stack) = (&change.switch.containers, &change.planned.shown.stack);
    if containers.is_empty() {
        return Ok(deploy.await?);
    }
    if flow.run.stop.is_asked() {
        return Ok(false);
    }
    let both = async {
        Box::pin(stop(flow, containers)).await?;
        Ok::<_, Failure>(deploy.await?)
    };
    let went_well = both.await.inspect_err(|failure| flow.print_failure(failure)).unwrap_or_default();
    let back = flow.run.on_this_inventory(&format!("stack switch-back {}", typed_word(stack)));
    if went_well || !change.switch.goes_back {
        flow.run.note(&format!("the old containers are kept, and `{back}` lets them run again"));
        return Ok(went_well);
    }
    let going_back = async {
        let swarm = manager.observe().await?;
        if let Some(found) = change.planned.work.iter().find_map(|work| other_owner(Spec(&work.spec), &swarm))
        {
            return Err(Failure::failed(&found.message).help(found.help()));
        }
        let mut removal = StackChange::remove_own(stack, &swarm);
        // Nobody sees this plan, so a network that was there before stays.
        let is_new = |name: &String| change.planned.shown.networks.contains(name);
        removal.planned.shown.removals.retain(|part| part.file_kind().is_some() || is_new(&part.name));
        let removal = flow.check_on(manager, &swarm, &removal).await;
        go_back(flow, manager, &removal, containers).await
    };
    if let Err(failure) = Box::pin(going_back).await {
        flow.print_failure(&failure);
        return Err(Failure::failed(format!("neither {stack} nor all its old containers run"))
            .help(format!("`{back}` tries again")));
    }
    Err(match flow.run.stop.is_asked() {
        true => {
            Failure::failed(format!("the switch was stopped, so the old containers of {stack} run again"))
        }
        false => Failure::failed(format!("{stack} did not start, so its old containers run again"))
            .help("correct the error above, and deploy it again"),
    })
}

pub(crate) async fn back(common: &Common, name: &str) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let is_known = inventory.stacks.iter().any(|stack| stack.name == name);
    let request =
        project::request(Some(&inventory), Some(name), &Sources::default()).ok().filter(|_| is_known);
    // A mistake in the files must not block the way back. The services have the same labels.
    let files = request.map(|request| project::converted(&request, Some(&inventory)).1).unwrap_or_default();
    let stack = &Stack { name: name.to_owned(), ..files };
    let (flow, manager, swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackRm).await?;
    let unread = Input { stack, swarm: &swarm, engines: &Engines::new() };
    let engines = &read(&flow, unread.specs().map(|spec| spec.0), &swarm).await;
    let mut removal = StackChange::remove_own(name, &swarm);
    let containers = Input { engines, ..unread }.back(&mut removal.planned.shown);
    removal.switch.containers.clone_from(&containers);
    let removal = flow.check_on(&manager, &swarm, &removal).await;
    let runs = |old: &OldContainer| is(&engines[&old.node].containers, old, |it| it.is_running());
    let stopped = Vec::from_iter(
        containers.iter().filter(|old| old.restart.is_some() && !runs(old)).map(|old| &old.name),
    );
    let has_services = of_stack(&swarm.services, name).next().is_some();
    let done = async {
        let StackPlan { problems, .. } = &removal.planned.shown;
        if !removal.planned.shown.is_empty() && problems.is_empty() && !containers.is_empty() {
            flow.show_stack(&StackPlan { interruptions: Vec::new(), ..removal.planned.shown.clone() });
        }
        problems.iter().for_each(|one| flow.run.note(&finding(Level::Error, one, common.printer().stderr())));
        let question = match () {
            () if removal.is_refused() => {
                return Err(Failure::new(
                    exit::REFUSED,
                    format!("{name} cannot go back to its containers; nothing was changed"),
                ));
            }
            () if containers.is_empty() => {
                let message = format!("`{name}` is not a stack that has replaced containers");
                let help = match inventory.stacks.iter().find(|it| it.was.as_deref() == Some(name)) {
                    Some(renamed) => format!("its new name is {}", renamed.name),
                    None => "`skep stack rollback` undoes the last change of services".to_owned(),
                };
                return Err(Failure::usage(message).help(help));
            }
            // A run that was killed may have taken their restart policies.
            () if stopped.is_empty() => has_services.then(|| "Remove the services?".to_owned()),
            () => Some(format!("Let {} run again, on the same data?", list(&stopped))),
        };
        if question.is_some_and(|question| !flow.confirm(&question)) {
            return Ok(exit::FAILED);
        }
        go_back(&flow, &manager, &removal, &containers).await?;
        if is_known {
            flow.run.note(&format!(
                "the next `skep up` switches again, unless you take {name} out of `stacks` in the inventory"
            ));
        }
        Ok(exit::OK)
    };
    let code = Box::pin(done).await.unwrap_or_else(|failure| {
        flow.print_failure(&failure);
        failure.code
    });
    Ok(flow.end_on_swarm(code, None).await)
}

async fn stop(flow: &Workflow<'_>, containers: &[OldContainer]) -> Result<(), Failure> {
    for turn in turns(containers).into_values().rev() {
        on_each(flow, &turn, "stopped", async |api, old| api.retire(&old.id).await).await?;
    }
    Ok(())
}

async fn go_back(
    flow: &Workflow<'_>,
    manager: &Manager,
    removal: &Checked<StackChange>,
    containers: &[OldContainer],
) -> Result<(), Failure> {
    let (stack, executor) = (&removal.planned.shown.stack, flow.executor(manager, removal, START_LIMIT));
    let starting = Vec::from_iter(containers.iter().filter(|old| old.restart.is_some()).cloned());
    executor.remove_services().await?;
    on_nodes(flow, containers, async |_, api| api.await_no_task_of(stack).await).await?;
    let mut earlier = Vec::new();
    for turn in turns(&starting).into_values() {
        let ids = Vec::from_iter(earlier.iter().map(|old: &OldContainer| old.id.as_str()));
        on_nodes(flow, &earlier, async |_, api| api.await_health(&ids).await).await?;
        let start = async |api: &Api, old: &OldContainer| {
            api.revive(&old.id, old.restart.as_deref().unwrap_or("no")).await
        };
        on_each(flow, &turn, "runs", start).await?;
        earlier = turn;
    }
    // The containers run already, so it is not an error if a network, config or secret stays.
    let _ = executor.remove().await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let lists = on_nodes(flow, &starting, async |_, api| api.containers().await).await?;
    match starting.iter().find(|old| !is(&lists[&old.node], old, |it| it.is_running() || it.has_succeeded()))
    {
        Some(OldContainer { name, node, .. }) => Err(Failure::failed(format!("{name} has ended at once"))
            .help(format!("on {node}, `docker logs {name}` may show why"))),
        None => Ok(()),
    }
}

fn is(list: &[Value], old: &OldContainer, fits: impl Fn(Container<'_>) -> bool) -> bool {
    list.iter().map(Container).any(|one| one.id() == old.id && fits(one))
}

fn turns(containers: &[OldContainer]) -> BTreeMap<usize, Vec<OldContainer>> {
    let mut turns: BTreeMap<_, Vec<_>> = BTreeMap::new();
    containers.iter().for_each(|old| turns.entry(old.turn).or_default().push(old.clone()));
    turns
}

/// Does `work` for these containers at once, and shows a line for each.
async fn on_each(
    flow: &Workflow<'_>,
    containers: &[OldContainer],
    how: &str,
    work: impl AsyncFn(&Api, &OldContainer) -> Result<(), Error>,
) -> Result<(), Failure> {
    let one = async |api: Api, old: &OldContainer| {
        let (service, begun) = (old.name.clone(), Instant::now());
        (flow.run.sink)(Event::ServiceStarted { service: service.clone() });
        let done = work(&api, old).await;
        (flow.run.sink)(match &done {
            Ok(()) => {
                Event::ServiceDone { service, how: format!("container {how}"), ms: millis(begun.elapsed()) }
            }
            Err(error) => Event::ServiceFailed { service, cause: error.to_string(), log: Vec::new() },
        });
        done
    };
    let all = async |node: &NodeName, api: &Api| {
        let own = containers.iter().filter(|old| old.node == *node).map(|old| one(api.apart(), old));
        stream::iter(own)
            .buffer_unordered(AT_ONCE)
            .collect::<Vec<_>>()
            .await
            .into_iter()
            .collect::<Result<(), _>>()
    };
    on_nodes(flow, containers, all).await.map(drop)
}

/// Asks the engines that have these containers.
async fn on_nodes<T>(
    flow: &Workflow<'_>,
    containers: &[OldContainer],
    ask: impl AsyncFn(&NodeName, &Api) -> Result<T, Error>,
) -> Result<BTreeMap<NodeName, T>, Failure> {
    let nodes = BTreeSet::from_iter(containers.iter().map(|old| &old.node));
    let answers = Box::pin(ask_engines(
        flow,
        |node| nodes.contains(node),
        async |session, api| ask(session.node(), api).await,
    ))
    .await;
    if let Some(node) = nodes.iter().find(|node| !answers.contains_key(**node)) {
        return Err(Failure::failed(format!("the inventory has no node {node}")));
    }
    answers.into_iter().map(|(node, answer)| Ok((node, answer?))).collect()
}
