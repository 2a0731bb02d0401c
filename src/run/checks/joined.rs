//! Checks that new members of the swarm and the other members reach each other.

use std::collections::BTreeSet;

use skep_audit::{Reach, Try, TryResult};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::plan::Plan;

use crate::run::checks::probes;
use crate::run::workflow::Workflow;

/// The nodes that join the swarm in a plan.
pub(crate) fn newcomers(plan: &Plan) -> impl Iterator<Item = NodeName> {
    plan.swarm_actions().filter(|(_, action)| action.makes_a_member()).map(|(node, _)| node.clone())
}

/// What stops containers on the `joined` nodes and on other members from reaching each other.
pub(crate) async fn findings(flow: &mut Workflow<'_>, joined: &BTreeSet<NodeName>) -> Vec<Finding> {
    if joined.is_empty() {
        return Vec::new();
    }
    let view = flow.view();
    // A join fails at the first closed port, and the user needs to know all of them.
    let has_failed = |node| {
        !matches!(view.membership().standing(node), NodeStanding::Member { .. } | NodeStanding::Unknown(_))
    };
    let reach = if joined.iter().any(has_failed) {
        probes::reach::drive(&view, &flow.fleet.sessions).await
    } else {
        probes::reach::drive_newcomers(&view, &flow.fleet.sessions, joined).await
    };
    judge(flow, &reach, joined).await
}

/// The same for members whose ports were closed before. A port that cannot be tried does not count as open.
pub(crate) async fn try_again(flow: &mut Workflow<'_>, members: &BTreeSet<NodeName>) -> Vec<Finding> {
    let reach = probes::reach::drive_newcomers(&flow.view(), &flow.fleet.sessions, members).await;
    let mut findings = judge(flow, &reach, members).await;
    findings.extend(reach.tries.iter().find_map(untried));
    findings
}

fn untried(one: &Try) -> Option<Finding> {
    let TryResult::Untried(cause) = &one.result else { return None };
    let message = format!("the way from {} could not be tried: {cause}", one.way());
    Some(Finding::of(&one.to, message, "run `skep audit`"))
}

async fn judge(flow: &mut Workflow<'_>, reach: &Reach, joined: &BTreeSet<NodeName>) -> Vec<Finding> {
    let Workflow { run, fleet, .. } = flow;
    let findings = skep_audit::joined::findings(&run.view(fleet), reach, joined);
    if findings.is_empty() {
        return findings;
    }
    // The command that opens a port depends on the packet filter of the host. Only an inspection, as in an audit, reads
    // that.
    let concerned = skep_audit::joined::concerned(&findings);
    let inspect = async |name: &NodeName, session: &HostSession| {
        session.inspect(Vec::new(), skep_audit::wanted(run.inventory, name)).await
    };
    for (name, seen) in fleet.on_sessions(|name| concerned.contains(name), inspect).await {
        if let Some(host) = fleet.hosts.get_mut(&name) {
            host.facts.inspection = seen.ok().and_then(|seen| seen.facts.inspection);
        }
    }
    skep_audit::joined::findings(&run.view(fleet), reach, joined)
}
