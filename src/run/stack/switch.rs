//! Stops the containers that a stack replaces, and lets them run again: after a failure, or for `skep stack switch-back`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::{StreamExt, stream};
use skep_base::duration::millis;
use skep_base::words::{list, typed_word};
use skep_docker::{Container, Spec, SwarmSnapshot, of_stack};
use skep_engine::{Api, Error};
use skep_event::{Command, Event};
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::HostSession;
use skep_gate::switch::{Contents, Engines, Input, OldContainer, nodes_to_ask, replaced_by_other_stack};
use skep_gate::{Allowed, Decision, Origin, StackChange};
use skep_inventory::model::{Inventory, NodeName};
use skep_stack::convert::Stack;
use skep_stack::plan::{StackPlan, advice};
use skep_stack::replaces;
use skep_wait::stop::must_finish;

use super::START_LIMIT;
use super::containers::Changes;
use super::rivals::while_stopped;
use crate::run::failure::Failure;
use crate::run::image::ask_engines;
use crate::run::inputs::load;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::stack::compose::select::refuse;
use crate::run::workflow::Workflow;
use crate::run::{execute, exit, gate, stack_files};

/// How many containers stop at once. Each needs a channel, and sshd allows ten on one connection.
const AT_ONCE: usize = 5;

/// Lists the containers that these services may replace. Most services replace none, and no node is asked then.
pub(super) async fn read<'s>(
    connections: Connections<'_>,
    specs: impl Iterator<Item = &'s Spec>,
    swarm: &SwarmSnapshot,
) -> Engines {
    let nodes = nodes_to_ask(specs, swarm);
    let ask = async |_: &_, api: &Api| {
        Ok(Contents {
            containers: api.all_containers().await?,
            images: api.stored_images().await?,
            networks: api.objects("list the networks", "/networks").await?,
        })
    };
    let answers = Box::pin(ask_engines(connections, |node| nodes.contains(node), ask)).await;
    answers.into_iter().filter_map(|(node, answer)| Some((node, answer.ok()?))).collect()
}

/// Adds to a plan where services would not run as the containers that stop for them, and whom that would harm.
pub(super) async fn compare(
    connections: Connections<'_>,
    stack: &Stack,
    old: &[OldContainer],
    plan: &mut StackPlan,
) {
    let (engines, faults) =
        super::containers::read(connections, |node| old.iter().any(|it| it.node == *node), Changes::OfNone)
            .await;
    let projects =
        Vec::from_iter(engines.iter().flat_map(|engine| engine.projects(connections.run.inventory)));
    let specs = stack.services.iter().map(|service| service.spec());
    let switched = Vec::from_iter(
        specs.filter(|spec| replaces::of(spec).any(|own| old.iter().any(|it| it.name == own.name))),
    );
    let drifted = switched.iter().filter_map(|spec| projects.iter().find_map(|project| project.drift(spec)));
    let unread = faults.iter().map(|(node, fault)| {
        advice(
            format!("skep cannot compare the services with their containers on {node}: {fault}"),
            "see `skep status`, and try again",
        )
    });
    plan.warnings.extend(drifted);
    plan.problems.extend(unread);
    plan.problems.extend(projects.iter().flat_map(|project| project.harm_of_switch(&switched)));
}

/// Does a deployment once its old containers have stopped. Returns whether all services run.
pub(super) async fn around(
    connections: Connections<'_>,
    manager: &Manager,
    change: &Allowed<StackChange>,
    deploy: impl Future<Output = Result<bool, Error>>,
) -> Result<bool, Failure> {
    let containers = &change.switch.containers;
    let stack = &change.planned.shown.stack;
    if containers.is_empty() {
        return Ok(deploy.await?);
    }
    if connections.run.stop.is_asked() {
        return Ok(false);
    }
    let _change = must_finish();
    let both = async {
        Box::pin(stop(connections, containers)).await?;
        Ok::<_, Failure>(Box::pin(while_stopped(connections, containers, deploy)).await??)
    };
    let went_well =
        both.await.inspect_err(|failure| connections.run.print_failure(failure)).unwrap_or_default();
    let back = connections.run.on_this_inventory(&format!("stack switch-back {}", typed_word(stack)));
    if went_well || !change.switch.goes_back {
        connections.run.note(&format!("the old containers are kept, and `{back}` lets them run again"));
        return Ok(went_well);
    }
    let going_back = async {
        let swarm = manager.snapshot().await?;
        if let Some(found) =
            change.planned.work.iter().find_map(|work| replaced_by_other_stack(&work.spec, &swarm))
        {
            return Err(Failure::failed(&found.message).help(found.help()));
        }
        let mut removal = StackChange::remove_own(stack, &swarm);
        // Nobody sees this plan, so a network that was there before stays.
        let is_new = |name: &String| change.planned.shown.networks.contains(name);
        removal.planned.shown.removals.retain(|part| part.file_kind().is_some() || is_new(&part.name));
        match gate::for_services(connections, manager, &swarm, &removal, Origin::Swarm).await {
            Decision::Allowed(removal) => go_back(connections, manager, &removal, containers).await,
            Decision::Refused(refused) => {
                let reasons =
                    refused.plan().planned.shown.problems.iter().map(|problem| problem.message.as_str());
                Err(Failure::failed(Vec::from_iter(reasons).join("; ")))
            }
        }
    };
    if let Err(failure) = Box::pin(going_back).await {
        connections.run.print_failure(&failure);
        return Err(Failure::failed(format!("neither {stack} nor all its old containers run"))
            .help(format!("`{back}` tries again")));
    }
    Err(match connections.run.stop.is_asked() {
        true => {
            Failure::failed(format!("the switch was stopped, so the old containers of {stack} run again"))
        }
        false => Failure::failed(format!("{stack} did not start, so its old containers run again"))
            .help("correct the error above, and deploy it again"),
    })
}

pub(crate) async fn back(common: &Common, name: &str) -> Result<u8, Failure> {
    let inventory = load(common)?;
    refuse(
        &inventory,
        name,
        "stack switch-back",
        "if it runs in the swarm, switch back before you add `compose_on`",
    )?;
    let is_known = inventory.stacks.iter().any(|stack| stack.name == name);
    // A mistake in the files must not block the way back. The services have the same labels.
    let files = if is_known { stack_files::of_inventory(&inventory, name).ok() } else { None };
    let files = files.map(|(_, stack)| stack).unwrap_or_default();
    let stack = &Stack { name: name.to_owned(), ..files };
    let (flow, manager, swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackRm).await?;
    let unread = Input { stack, swarm: &swarm, engines: &Engines::new() };
    let engines = &read(flow.connections(), unread.specs(), &swarm).await;
    let input = Input { engines, ..unread };
    let mut removal = StackChange::remove_own(name, &swarm);
    removal.switch.containers = input.back();
    let decision =
        gate::for_services(flow.connections(), &manager, &swarm, &removal, Origin::SwitchBack(&input)).await;
    let done = async {
        let removal = match decision {
            Decision::Allowed(removal) => removal,
            Decision::Refused(refused) => {
                for problem in &refused.plan().planned.shown.problems {
                    flow.run.print_error(problem);
                }
                let message = format!("{name} cannot go back to its containers; nothing was changed");
                return Err(Failure::refused(message));
            }
        };
        let containers = &removal.switch.containers;
        if containers.is_empty() {
            return Err(not_imported(name, &inventory));
        }
        if !removal.planned.shown.is_empty() {
            flow.run.show_stack(&StackPlan { interruptions: Vec::new(), ..removal.planned.shown.clone() });
        }
        if question(input, containers).is_some_and(|question| !flow.confirm(&question)) {
            return Ok(exit::FAILED);
        }
        go_back(flow.connections(), &manager, &removal, containers).await?;
        if is_known {
            flow.run.note(&format!(
                "the next `skep up` switches again, unless you take {name} out of `stacks` in the inventory"
            ));
        }
        Ok(exit::OK)
    };
    let code = Box::pin(done).await.unwrap_or_else(|failure| {
        flow.run.print_failure(&failure);
        failure.code
    });
    Ok(flow.end_on_swarm(code, None))
}

fn not_imported(name: &str, inventory: &Inventory) -> Failure {
    let help = match inventory.stacks.iter().find(|stack| stack.was.as_deref() == Some(name)) {
        Some(renamed) => format!("its new name is {}", renamed.name),
        None => "`skep stack rollback` undoes the last change of services".to_owned(),
    };
    Failure::usage(format!("`{name}` is not a stack that has replaced containers")).help(help)
}

/// None if the containers run and the services are gone. A run that was killed may still have taken their restart policies.
fn question(input: Input<'_>, containers: &[OldContainer]) -> Option<String> {
    let runs = |old: &OldContainer| is(&input.engines[&old.node].containers, old, Container::is_running);
    let stopped: Vec<_> =
        containers.iter().filter(|old| old.restart.is_some() && !runs(old)).map(|old| &old.name).collect();
    if !stopped.is_empty() {
        return Some(format!("Let {} run again, on the same data?", list(&stopped)));
    }
    let has_services = of_stack(&input.swarm.services, &input.stack.name).next().is_some();
    has_services.then(|| "Remove the services?".to_owned())
}

async fn stop(connections: Connections<'_>, containers: &[OldContainer]) -> Result<(), Failure> {
    for turn in turns(containers).into_values().rev() {
        on_each(connections, &turn, "stopped", async |api, old| api.retire(&old.id).await).await?;
    }
    Ok(())
}

async fn go_back(
    connections: Connections<'_>,
    manager: &Manager,
    removal: &Allowed<StackChange>,
    containers: &[OldContainer],
) -> Result<(), Failure> {
    let stack = &removal.planned.shown.stack;

    let executor = execute::executor(&connections, manager, removal, START_LIMIT);
    let starting = Vec::from_iter(containers.iter().filter(|old| old.restart.is_some()).cloned());
    executor.remove_services().await?;
    on_nodes(connections, containers, async |_, api| api.await_no_task_of(stack).await).await?;
    let mut earlier = Vec::new();
    for turn in turns(&starting).into_values() {
        let ids = Vec::from_iter(earlier.iter().map(|old: &OldContainer| old.id.as_str()));
        on_nodes(connections, &earlier, async |_, api| api.await_health(&ids).await).await?;
        let start = async |api: &Api, old: &OldContainer| {
            // A unit of systemd may have made the container again, with another ID.
            api.revive(&old.name, old.restart.as_deref().unwrap_or("no")).await
        };
        on_each(connections, &turn, "runs", start).await?;
        earlier = turn;
    }
    // The containers run already, so it is not an error if a network, config or secret stays.
    let _ = executor.remove().await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let lists = on_nodes(connections, &starting, async |_, api| api.all_containers().await).await?;
    match starting.iter().find(|old| !is(&lists[&old.node], old, |it| it.is_running() || it.has_succeeded()))
    {
        Some(OldContainer { name, node, .. }) => Err(Failure::failed(format!("{name} has ended at once"))
            .help(format!("on {node}, `docker logs {name}` may show why"))),
        None => Ok(()),
    }
}

pub(super) fn is(list: &[Container], old: &OldContainer, fits: impl Fn(&Container) -> bool) -> bool {
    list.iter().any(|one| one.name() == old.name && fits(one))
}

fn turns(containers: &[OldContainer]) -> BTreeMap<usize, Vec<OldContainer>> {
    let mut turns: BTreeMap<_, Vec<_>> = BTreeMap::new();
    containers.iter().for_each(|old| turns.entry(old.turn).or_default().push(old.clone()));
    turns
}

/// Does `work` for these containers at once, and shows a line for each.
async fn on_each(
    connections: Connections<'_>,
    containers: &[OldContainer],
    how: &str,
    work: impl AsyncFn(&Api, &OldContainer) -> Result<(), Error>,
) -> Result<(), Failure> {
    let one = async |api: Api, old: &OldContainer| {
        let service = old.name.clone();
        let begun = Instant::now();
        (connections.run.sink)(Event::ServiceStarted { service: service.clone() });
        let done = work(&api, old).await;
        (connections.run.sink)(match &done {
            Ok(()) => {
                Event::ServiceDone { service, how: format!("container {how}"), ms: millis(begun.elapsed()) }
            }
            Err(error) => Event::ServiceFailed { service, cause: error.to_string(), log: Vec::new() },
        });
        done
    };
    let all = async |session: &HostSession, api: &Api| {
        let own =
            containers.iter().filter(|old| old.node == *session.node()).map(|old| one(api.apart(), old));
        stream::iter(own)
            .buffer_unordered(AT_ONCE)
            .collect::<Vec<_>>()
            .await
            .into_iter()
            .collect::<Result<(), _>>()
    };
    on_nodes(connections, containers, all).await.map(drop)
}

/// Asks the engines that have these containers.
pub(super) async fn on_nodes<T>(
    connections: Connections<'_>,
    containers: &[OldContainer],
    ask: impl AsyncFn(&HostSession, &Api) -> Result<T, Error>,
) -> Result<BTreeMap<NodeName, T>, Failure> {
    let nodes = BTreeSet::from_iter(containers.iter().map(|old| &old.node));
    let answers = Box::pin(ask_engines(connections, |node| nodes.contains(node), ask)).await;
    if let Some(node) = nodes.iter().find(|node| !answers.contains_key(**node)) {
        return Err(Failure::failed(format!("the inventory has no node {node}")));
    }
    answers.into_iter().map(|(node, answer)| Ok((node, answer?))).collect()
}
