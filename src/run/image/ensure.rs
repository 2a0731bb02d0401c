//! The step before tasks stop outside a deploy: every node that may run a service has its image, or can get it.

use serde_json::Value;

use super::{pull, transfer};
use crate::apply::stack::Manager;
use crate::docker::Service;
use crate::inventory::model::NodeName;
use crate::report::{Level, finding};
use crate::run::failure::Failure;
use crate::run::workflow::Workflow;
use crate::stack::image_needs::{Need, Needs};
use crate::stack::login::Logins;
use crate::stack::plan::{Observed, StackPlan};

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

/// The same, and prints a failure. Returns whether the tasks may stop.
pub(crate) async fn is_ensured(flow: &Workflow<'_>, manager: &Manager, needs: Needs) -> bool {
    ensure(flow, manager, needs).await.inspect_err(|failure| flow.print_failure(failure)).is_ok()
}

/// For services whose tasks are replaced by those of the specification that `next` chooses.
pub(crate) fn replaced<'s>(
    services: &[&'s Value],
    observed: &Observed,
    next: impl Fn(Service<'s>) -> &'s Value,
) -> Needs {
    let mut needs = Needs::new();
    for service in services {
        let spec = next(Service(service));
        Need::of(spec, observed).instead_of(Some(service), observed).add_to(&mut needs, spec);
    }
    needs
}

/// For services whose tasks move to other nodes than those that have them now.
pub(crate) fn spread(services: &[&Value], observed: &Observed) -> Needs {
    let mut needs = Needs::new();
    for service in services {
        let spec = Service(service).spec().0;
        let need = Need::of(spec, observed).instead_of(Some(service), observed);
        Need { replacing: need.candidates.clone(), ..need }.add_to(&mut needs, spec);
    }
    needs
}

/// For services that move to one node.
pub(crate) fn moved<'s>(
    services: impl Iterator<Item = &'s Value>,
    to: &NodeName,
    observed: &Observed,
) -> Needs {
    let mut needs = Needs::new();
    for spec in services.map(|service| Service(service).spec().0) {
        let (allowed, replacing) = ([to.clone()].into(), [to.clone()].into());
        Need { allowed, replacing, ..Need::of(spec, observed) }.add_to(&mut needs, spec);
    }
    needs
}
