//! Reads the hosts again and again, until their swarm has a leader or has settled.

use std::time::Duration;

use skep_base::words::list;
use skep_event::Event;
use skep_exec::apply::any_failed;
use skep_plan::checks::due::Check;
use skep_plan::cluster::health::Health;
use skep_plan::cluster::quorum::{self, quorum};
use skep_plan::cluster::{ClusterView, Finding, membership, waits};
use skep_plan::plan::swarm::refusal::rivals;
use skep_plan::plan::{self, Plan};
use skep_plan::rules::nfs;
use skep_wait::Wait;

use crate::run::checks::{due, joined};
use crate::run::workflow::Workflow;

const SECOND: Duration = Duration::from_secs(1);

/// What is not as planned.
pub(crate) struct Differences {
    /// Problems that waiting does not fix.
    pub(crate) lasting: Vec<Finding>,
    /// Problems that may pass while the swarm settles.
    pub(crate) passing: Vec<Finding>,
    /// Lasting problems that fail the run, although the swarm works.
    pub(crate) aside: Vec<Finding>,
}

/// A wait for the swarm, which names the nodes that it has not heard from.
fn for_swarm(flow: &Workflow<'_>, limit: Duration) -> Wait {
    let nodes = Vec::from_iter(flow.view().membership().unsettled_nodes());
    let what = if nodes.is_empty() { "settle".to_owned() } else { format!("hear from {}", list(&nodes)) };
    Wait::new(format!("the swarm to {what}"), limit)
}

/// Waits until a manager answers for the swarm.
pub(crate) async fn await_leader(flow: &mut Workflow<'_>) {
    look_until(flow, Wait::new("a leader", waits::START), |flow| flow.view().manager().is_some()).await;
}

/// Waits until the members that have started again have found each other.
pub(crate) async fn await_members(flow: &mut Workflow<'_>) {
    let is_over = |flow: &Workflow<'_>| flow.view().membership().unsettled_nodes().is_empty();
    look_until(flow, for_swarm(flow, waits::START), is_over).await;
}

/// Waits while a manager still leads a swarm that may have no quorum. It notices after a while that others are lost,
/// and until then answers as if they were there.
pub(crate) async fn await_certainty(flow: &mut Workflow<'_>) {
    let is_certain = |view: &ClusterView<'_>| {
        let answer = membership::managers(view).into_iter().filter(|name| view.hosts.contains_key(name));
        let managers = Health::of(view).managers;
        view.manager().is_none() || (managers.decide() && answer.count() >= quorum(managers.total))
    };
    look_until(flow, Wait::new("the leader to notice lost managers", waits::NOTICE), |flow| {
        is_certain(&flow.view())
    })
    .await;
}

/// Waits until a rescued swarm has given up the members that other machines replace. Until then they may be on.
pub(crate) async fn await_lost_members(flow: &mut Workflow<'_>) {
    let is_clear = |flow: &Workflow<'_>| rivals(flow.view().membership()).is_empty();
    look_until(flow, for_lost_members(), is_clear).await;
}

/// The wait until the swarm counts its lost members as down.
pub(crate) fn for_lost_members() -> Wait {
    Wait::new("the swarm to give up its lost members", waits::START)
}

/// Makes the plan of `up`. If there are problems while the swarm has not settled, for example after a run that was
/// killed, this waits for a while.
pub(crate) async fn plan_at_rest(flow: &mut Workflow<'_>) -> Plan {
    let mut plan = Plan::default();
    let mut is_first = true;
    let is_at_rest = |flow: &Workflow<'_>| {
        let view = flow.view();
        plan = plan::make(&view);
        let membership = view.membership();
        let nodes = view.membership().unsettled_nodes();
        // While a role is changing, it looks like a role whose change has failed.
        // After a shutdown, a worker that is still starting looks like one that joins, and would stay drained.
        let may_be_misread = membership.is_unsettled() || membership.has_drained_members();
        let is_fine = plan.problems.is_empty() && plan.refusals.is_empty() && !may_be_misread;
        if is_fine
            || nodes.is_empty()
            || membership.is_explained()
            || membership.lost_state(&view).is_some()
            || flow.run.stop.is_asked()
        {
            return true;
        }
        if is_first {
            for node in nodes {
                (flow.run.sink)(Event::Retrying { node, cause: "its swarm has not settled yet".to_owned() });
            }
        }
        is_first = false;
        false
    };
    look_until(flow, for_swarm(flow, waits::HEARTBEATS), is_at_rest).await;
    plan
}

pub(crate) async fn look_until(
    flow: &mut Workflow<'_>,
    wait: Wait,
    mut is_over: impl FnMut(&Workflow<'_>) -> bool,
) {
    let mut wait = wait.pausing(SECOND, 2 * SECOND);
    while !is_over(flow) && !flow.run.stop.is_asked() && wait.goes_on().await {
        flow.look_again().await;
    }
}

/// Reads the state again after changes, until the swarm has settled. Notes what is still not as planned, and
/// returns whether the swarm is whole.
pub(crate) async fn verify(
    flow: &mut Workflow<'_>,
    differences: impl Fn(&Workflow<'_>) -> Differences,
) -> bool {
    if flow.run.stop.is_asked() {
        return false;
    }
    let Differences { lasting, mut passing, aside } = settled_differences(flow, differences).await;
    let newcomers = flow.fleet.joined.clone();
    let closed = joined::findings(flow, &newcomers).await;
    if !closed.is_empty() {
        due::note(flow, Check::Ports, &closed);
    }
    passing.extend(closed);
    for (node, host) in flow.view().seen().filter(|(node, _)| flow.run.choices.includes(&node.name)) {
        passing.extend(plan::shares::judge(flow.run.inventory, node, host, nfs::stale_mounts));
    }
    if any_failed(&flow.accounts) {
        passing.extend(quorum::left_even(flow.view().membership().managers()));
    }
    let is_whole = lasting.is_empty() && passing.is_empty();
    // What an earlier run has found holds up no deployment.
    passing.extend(Box::pin(due::try_network_again(flow)).await);
    // The plan has already shown what cannot be done, and the summary will show which nodes failed.
    let is_fine =
        !any_failed(&flow.accounts) && lasting.is_empty() && aside.is_empty() && flow.differences.is_empty();
    if is_fine || !passing.is_empty() {
        (flow.run.sink)(Event::Verified { findings: passing.clone() });
    }
    flow.findings = [aside, lasting, passing].concat();
    is_whole
}

async fn settled_differences(
    flow: &mut Workflow<'_>,
    differences: impl Fn(&Workflow<'_>) -> Differences,
) -> Differences {
    let changed = !flow.accounts.is_empty();
    let limit = if changed { waits::NOTICE } else { waits::HEARTBEATS };
    let mut wait = Wait::new("the swarm to settle", limit).pausing(SECOND / 2, 4 * SECOND);
    let mut look_again = changed;
    loop {
        if look_again {
            flow.look_again().await;
        }
        let differences = differences(flow);
        let view = flow.view();
        // Managers need a while to notice hosts that have just booted, even if this run did not reboot them.
        let may_change = changed || !view.membership().unsettled_nodes().is_empty();
        let is_lost = view.membership().lost_state(&view).is_some() || view.membership().is_explained();
        look_again = may_change && !is_lost;
        if differences.passing.is_empty() || !look_again || !wait.goes_on().await {
            return differences;
        }
    }
}
