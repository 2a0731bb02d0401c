//! Tries the checks again that have failed in earlier runs, and keeps the results of this run in the swarm.

use std::collections::BTreeSet;

use skep_exec::apply::ask_engine;
use skep_exec::overlay::try_paths;
use skep_inventory::model::NodeName;
use skep_plan::checks::due::{Check, label_value};
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Finding, overlay};

use crate::run::Run;
use crate::run::checks::joined;
use crate::run::failure::Failure;
use crate::run::workflow::Workflow;

/// A single packet may get lost.
const TRIES: usize = 3;

/// Notes the result of a check. It has not passed while a node is missing that may have caused its failure.
pub(crate) fn note(flow: &mut Workflow<'_>, check: Check, findings: &[Finding]) {
    let inventory = flow.run.inventory;
    let last = check.last_findings(&flow.view());
    let members = members(flow);
    let is_missing = |node: &NodeName| match check {
        Check::Ports | Check::Overlay => !members.contains(node),
        Check::Logins | Check::Page => {
            let serves = inventory.serve.as_ref().is_some_and(|serve| serve.policy.on.contains(node));
            let matters = serves || last.iter().any(|finding| finding.nodes.contains(node));
            matters && !flow.fleet.hosts.contains_key(node)
        }
        Check::Shares => {
            last.iter().any(|finding| finding.nodes.contains(node)) && !flow.fleet.hosts.contains_key(node)
        }
    };
    if !findings.is_empty() || !inventory.nodes.iter().any(|node| is_missing(&node.name)) {
        flow.checked.insert(check, findings.to_vec());
    }
}

/// `skep up` fails for each check, also with `--limit`. A node command only answers for its own nodes.
pub(crate) fn fails_run(run: &Run<'_>, finding: &Finding) -> bool {
    run.policy.has_users_limit || run.choices.concerns(finding)
}

/// Tries the ports and the overlay networks of all members, if that is due. Returns what still fails.
pub(crate) async fn try_network_again(flow: &mut Workflow<'_>) -> Vec<Finding> {
    let mut found = Vec::new();
    if Check::Ports.is_due(&flow.view()) && !flow.checked.contains_key(&Check::Ports) {
        let members = members(flow);
        found = joined::try_again(flow, &members).await;
        note(flow, Check::Ports, &found);
    }
    if Check::Overlay.is_due(&flow.view()) && !flow.differences.iter().any(|one| one.is_of_overlay) {
        let blocked = Vec::from_iter(blocked_paths(flow).await);
        note(flow, Check::Overlay, &blocked);
        found.extend(blocked);
    }
    found.retain(|finding| fails_run(&flow.run, finding));
    found
}

fn members(flow: &Workflow<'_>) -> BTreeSet<NodeName> {
    let view = flow.view();
    let is_member =
        |node: &&NodeName| matches!(view.membership().standing(node), NodeStanding::Member { .. });
    view.hosts.keys().filter(is_member).cloned().collect()
}

async fn blocked_paths(flow: &Workflow<'_>) -> Option<Finding> {
    let members = members(flow);
    let mut last = None;
    for _ in 0..TRIES {
        last = Some(overlay::blocked(&try_paths(&flow.fleet.sessions, &members, &members).await.blocked)?);
    }
    last
}

/// Writes the labels of the checks whose results have changed.
pub(crate) async fn keep(flow: &mut Workflow<'_>) {
    let blocked = flow.differences.iter().rfind(|difference| difference.is_of_overlay);
    flow.checked.extend(blocked.map(|difference| (Check::Overlay, vec![difference.finding.clone()])));
    let view = flow.view();
    let Some(manager) = view.manager() else { return };
    for (check, findings) in &flow.checked {
        let value = label_value(findings);
        if value.as_ref() == check.stored(&view) {
            continue;
        }
        let written = ask_engine(&flow.fleet.sessions, &manager, async |engine| match &value {
            Some(value) => engine.label_swarm(check.label(), value).await,
            None => engine.unlabel_swarm(check.label()).await,
        });
        if let Err(fault) = written.await {
            let message = format!("the status will not know the result of this run's checks: {fault}");
            flow.run.print_failure(&Failure::failed(message).help("run `skep audit`"));
        }
    }
}
