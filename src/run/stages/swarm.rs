//! The stage that verifies the swarm after the plan of the hosts, and makes its new members fit for tasks.

use skep_event::part::Intention;
use skep_exec::apply;
use skep_inventory::model::NodeName;
use skep_plan::cluster::health::Health;
use skep_plan::cluster::{Finding, open_hosts};
use skep_plan::plan;
use skep_plan::plan::PhaseName::{Backup, Firewall, Floating, Labels, Swarm};

use super::{Agenda, Outcome};
use crate::run::checks::{cut_off, shares};
use crate::run::image::ensure::supply_newcomers;
use crate::run::nodes::{old_machines, restored_swarm};
use crate::run::settle::{self, Differences};
use crate::run::workflow::Workflow;

pub(super) fn intention() -> Intention {
    let line = Intention::new("swarm", Vec::new(), "let the other nodes join, with their roles and labels");
    Intention { phases: vec![Firewall, Backup, Swarm, Labels, Floating], ..line }
}

pub(super) async fn apply(flow: &mut Workflow<'_>, agenda: &mut Agenda) -> Outcome {
    Box::pin(cut_off::cure(flow)).await;
    // The swarm gives tasks to a new member, also if another node has failed.
    agenda.lacks_images = !Box::pin(supply_newcomers(flow.connections())).await.is_empty();
    if flow.run.choices.hosts_only {
        return Outcome::Open;
    }
    let of_shares = Box::pin(shares::use_changed(flow, &agenda.changed_shares)).await;
    let is_whole = settle::verify(flow, |flow| differences(flow, &of_shares)).await;
    agenda.exclude_followers(&mut flow.run.choices);
    flow.run.remember(&flow.fleet, flow.run.inventory, flow.run.file.state.as_ref()).await;
    // The swarm may have had no leader when the inventory was written.
    old_machines::remember_replaced(flow.connections()).await;
    if !flow.is_well() {
        // A failed step of one node must not keep the work of a lost one down.
        let goes_on =
            flow.run.policy.gives_nodes_up() && flow.halt.is_none() && flow.view().manager().is_some();
        return if goes_on { Outcome::Usable } else { Outcome::Open };
    }
    if is_whole {
        return Outcome::Done;
    }
    // A manager that is still off must not keep all services of a restored swarm down.
    if restored_swarm::is_due(flow.connections()) || flow.run.policy.gives_nodes_up() {
        Outcome::Usable
    } else {
        Outcome::Open
    }
}

/// Tries the images again that new members lack. The stacks may have brought other ones.
pub(super) async fn supply_again(flow: &Workflow<'_>, agenda: &Agenda) -> Outcome {
    if !agenda.lacks_images {
        return Outcome::Done;
    }
    let failures = supply_newcomers(flow.connections()).await;
    failures.iter().for_each(|failure| flow.run.print_failure(failure));
    Outcome::of(failures.is_empty())
}

/// What is not as planned. Leaves out nodes that were not reached or failed, because skep has already reported them.
fn differences(flow: &Workflow<'_>, of_shares: &[Finding]) -> Differences {
    let (Workflow { run, fleet, accounts, .. }, view) = (flow, flow.view());
    let left = plan::make(&view);
    // A plan contains hooks whenever it contains other steps. A node does not lack them.
    let undone = left.steps().filter(|(_, step)| !step.action.is_hook()).map(|(phase, step)| {
        let message = format!("{} is not finished, in {phase}: {}", step.node, step.action.describe().title);
        Finding::of(&step.node, message, "run `skep plan` to see all that is left")
    });
    let is_left_out = |node: &NodeName| {
        fleet.unreachable.contains_key(node) || !run.choices.includes(node) || flow.has_failed(node)
    };
    // While nodes are left out, the swarm as a whole cannot be as planned.
    let all_there = fleet.unreachable.is_empty() && run.choices.limit.is_none();
    let is_expected = |finding: &Finding| match finding.nodes.as_slice() {
        [] => !all_there,
        nodes => nodes.iter().all(is_left_out),
    };
    // If a node failed, the swarm cannot be as planned, and the user already knows why.
    let health = if apply::any_failed(accounts) { Vec::new() } else { Health::of(&view).findings(&view) };
    let lasting = left.problems.iter().chain(&left.refusals).cloned();
    // A problem of the plan names the cause, and the other findings about its nodes only the effect.
    let is_explained = |finding: &Finding| {
        let names = |problem: &Finding| finding.nodes.iter().all(|node| problem.nodes.contains(node));
        left.problems
            .iter()
            .any(|problem| names(problem) && problem.nodes.is_empty() == finding.nodes.is_empty())
    };
    let health = health.into_iter().filter(|finding| !is_explained(finding));
    let passing = undone.chain(health).filter(|finding| !is_expected(finding));
    let lasting = lasting.chain(plan::passwords_owed(&view)).chain(of_shares.iter().cloned());
    Differences { lasting: lasting.collect(), passing: passing.collect(), aside: open_hosts::findings(&view) }
}
