//! The step before tasks stop outside a deploy: every node that may run a service has its image, or can get it.

use skep_agent::host::{Fault, locked};
use skep_base::words::list;
use skep_docker::{Service, Spec};
use skep_exec::apply::stack::Manager;
use skep_inventory::model::NodeName;
use skep_stack::image_needs::{Need, Needs, nodes_of};
use skep_stack::login::Logins;
use skep_stack::plan::{Observed, StackPlan};
use skep_view::report::{Level, finding};

use super::pull::{self, UNCHANGED};
use super::transfer;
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
        return Err(Failure::failed(format!("{}{UNCHANGED}", problem.message)).help(problem.help()));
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
    ensure(flow, manager, needs_of(swarm, |_, own| own == node))
        .await
        .map_err(|failure| Fault::new(node, failure.text()))
}

/// Gives the nodes that have joined the images that they cannot pull. A global service starts there at once, so this
/// returns a failure for each one whose image stays away.
pub(crate) async fn supply_newcomers(flow: &Workflow<'_>) -> Vec<Failure> {
    let (joined, mut failures) = (&flow.observation.joined, Vec::new());
    let is_needed = !joined.is_empty() && !flow.run.stop.is_asked();
    let Some(manager) = manager::of(&flow.run, &flow.observation).filter(|_| is_needed) else {
        return failures;
    };
    let Ok(swarm) = manager.observe().await else { return failures };
    let needs = needs_of(&swarm, |spec, node| !spec.is_global() && joined.contains(node));
    if let Err(failure) = ensure(flow, &manager, needs).await {
        flow.print_failure(&failure);
    }
    for spec in swarm.services.iter().map(|service| Service(service).spec()).filter(|spec| spec.is_global()) {
        let (mut need, mut needs) = (Need::of(spec, &swarm), Needs::new());
        need.allowed.retain(|node| joined.contains(node));
        let effect = format!("{} cannot start on {}", spec.name(), list(&Vec::from_iter(&need.allowed)));
        Need { candidates: need.allowed.clone(), ..need }.add_to(&mut needs, spec);
        let with_effect = |cause: &str| format!("{effect}: {}", cause.trim_end_matches(UNCHANGED));
        failures
            .extend(ensure(flow, &manager, needs).await.err().map(|failure| failure.reworded(with_effect)));
    }
    failures
}

fn needs_of(swarm: &Observed, which: impl Fn(Spec<'_>, &NodeName) -> bool) -> Needs {
    let mut needs = Needs::new();
    for service in &swarm.services {
        let spec = Service(service).spec();
        let mut need = Need::of(spec, swarm);
        need.allowed.retain(|node| which(spec, node));
        Need { candidates: &need.allowed & &nodes_of(Service(service), swarm), ..need }
            .add_to(&mut needs, spec);
    }
    needs
}
