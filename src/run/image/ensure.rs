//! The step before tasks stop outside a deploy: every node that may run a service has its image, or can get it.

use skep_agent::host::{Fault, locked};
use skep_docker::Service;
use skep_exec::apply::stack::Manager;
use skep_inventory::model::NodeName;
use skep_stack::image_needs::{Need, Needs, nodes_of};
use skep_stack::login::Logins;
use skep_stack::plan::{Observed, StackPlan};
use skep_view::report::{Level, finding};

use super::{pull, transfer};
use crate::run::failure::Failure;
use crate::run::manager;
use crate::run::workflow::Workflow;

/// Gives images to the nodes that need them.
///
/// # Errors
/// Fails if a node that must have an image does not get it.
pub(crate) async fn ensure(flow: &Workflow<'_>, manager: &Manager, needs: Needs) -> Result<(), Failure> {
    let (logins, mut shown, printer) =
        (Logins::of_environment(), StackPlan::of("*"), flow.run.common.printer());
    let transfers = Box::pin(transfer::plan(flow, manager, needs, &logins, &mut shown)).await;
    if let Some(problem) = shown.problems.first() {
        return Err(
            Failure::failed(format!("{}; no service was changed", problem.message)).help(problem.help())
        );
    }
    shown
        .warnings
        .iter()
        .for_each(|warning| flow.run.note(&finding(Level::Warning, warning, printer.stderr())));
    Box::pin(pull::carry_out(flow, &transfers, true)).await
}

/// Gives a node whose engine is back the images that it has lost. `swarm` is from before the restart.
pub(crate) async fn refill(
    flow: &Workflow<'_>,
    manager: &Manager,
    swarm: &Observed,
    node: &NodeName,
) -> Result<(), Fault> {
    locked(&flow.reach).retain(|(own, _), _| own != node);
    ensure(flow, manager, needs_of(swarm, |own| own == node))
        .await
        .map_err(|failure| Fault::new(node, failure.text()))
}

/// Gives the nodes that have joined the images that they cannot pull.
pub(crate) async fn supply_newcomers(flow: &Workflow<'_>) {
    let joined = &flow.observation.joined;
    if let Some(manager) = manager::of(&flow.run, &flow.observation).filter(|_| !joined.is_empty())
        && let Ok(swarm) = manager.observe().await
        && let Err(failure) = ensure(flow, &manager, needs_of(&swarm, |node| joined.contains(node))).await
    {
        flow.print_failure(&failure);
    }
}

fn needs_of(swarm: &Observed, which: impl Fn(&NodeName) -> bool) -> Needs {
    let mut needs = Needs::new();
    for service in &swarm.services {
        let spec = Service(service).spec().0;
        let mut need = Need::of(skep_docker::Spec(spec), swarm);
        need.allowed.retain(&which);
        Need { candidates: &need.allowed & &nodes_of(Service(service), swarm), ..need }
            .add_to(&mut needs, skep_docker::Spec(spec));
    }
    needs
}
