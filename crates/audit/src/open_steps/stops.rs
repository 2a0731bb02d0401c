//! What stops `skep up`, although no other check has an error for it. So the audit never calls such a node ready.

use std::collections::BTreeSet;

use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Severity};

use super::{OPEN_STEPS, errors_of};
use crate::readiness::{JOBS, SWARM_JOB};
use crate::{CheckInput, Family};

/// Replaces the note of [`OPEN_STEPS`] with the plan's own errors, for each node whose other verdicts do not explain
/// them.
pub(crate) fn add_unexplained(case: &CheckInput<'_>, verdicts: &mut Vec<Finding>) {
    let Some(plan) = case.plan else { return };
    let is_note = |verdict: &Finding| verdict.check == OPEN_STEPS.id && verdict.severity == Severity::Note;
    let (mut stops, mut stopped) = (Vec::new(), BTreeSet::new());
    for node in verdicts.iter().filter(|verdict| is_note(verdict)).flat_map(|note| &note.nodes) {
        for error in errors_of(plan, node).filter(|error| !is_explained(error, node, verdicts)) {
            stopped.insert(node.clone());
            let stop = stop(case, error, node);
            if !stops.contains(&stop) {
                stops.push(stop);
            }
        }
    }
    verdicts.retain(|verdict| !(is_note(verdict) && verdict.nodes.iter().any(|node| stopped.contains(node))));
    verdicts.extend(stops);
}

/// Whether another check has an error for the node that may be the same.
fn is_explained(error: &Finding, node: &NodeName, verdicts: &[Finding]) -> bool {
    let has_same_words = |verdict: &Finding| statement(verdict, node) == statement(error, node);
    // Plans judge the same as these checks, in other words. No plan stops for a kernel or a packet filter.
    let is_like_plans = |verdict: &Finding| {
        crate::check(&verdict.check)
            .is_some_and(|check| matches!(check.family, Family::System | Family::Engine | Family::Swarm))
    };
    SWARM_JOB.errors(node, verdicts).any(is_like_plans)
        || JOBS.iter().any(|job| job.errors(node, verdicts).any(has_same_words))
}

/// The message of a finding without the node's name in front.
fn statement<'f>(finding: &'f Finding, node: &NodeName) -> &'f str {
    let without_name = finding.message.strip_prefix(node.0.as_str()).and_then(|rest| rest.strip_prefix(": "));
    without_name.unwrap_or(&finding.message)
}

fn stop(case: &CheckInput<'_>, error: &Finding, node: &NodeName) -> Finding {
    // The plan may only be in doubt about a node that did not answer.
    let severity = if case.unreachable.is_empty() { Severity::Error } else { Severity::Unknown };
    let message = format!("`skep up` cannot do all that the inventory wants: {}", statement(error, node));
    let found =
        Finding::rated(severity, without_machine_ids(case, message)).seen("skep plan", "has this error");
    let remedy = error.remedy.iter().map(|line| without_machine_ids(case, line.clone())).collect();
    let nodes = if error.nodes.is_empty() { Vec::new() } else { vec![node.clone()] };
    Finding { check: OPEN_STEPS.id.to_owned(), nodes, remedy, ..found }
}

/// A report is passed on, and a machine-id is confidential.
fn without_machine_ids(case: &CheckInput<'_>, text: String) -> String {
    let ids = case.view.hosts.values().map(|host| &host.facts.system.machine_id).filter(|id| !id.is_empty());
    ids.fold(text, |text, id| text.replace(id, "…"))
}

#[cfg(test)]
mod tests {
    use skep_agent::facts::Support;
    use skep_plan::plan::Plan;

    use super::*;
    use crate::audited::{Audited, cluster};
    use crate::readiness::Readiness::{self, NotReady, Ready, Unknown};

    /// Whether a node is ready for Docker, and for the swarm.
    fn row(audited: &Audited, plan: &Plan, node: &str) -> [Readiness; 2] {
        let report = audited.report_with(plan);
        [&JOBS[0], &SWARM_JOB].map(|job| job.readiness(&node.into(), &report))
    }

    /// The audit knows nothing of these errors, so they stand for any that a plan can have.
    #[test]
    fn each_error_of_a_plan_keeps_its_nodes_from_being_ready() {
        let of_n2 = Finding::of(&"n2".into(), "n2: it is haunted", "call for help");
        let of_swarm = Finding::new(&[], "the house is haunted", "move out");
        let cases =
            [(of_n2, [Ready, Ready], [NotReady, NotReady]), (of_swarm, [Ready, NotReady], [Ready, NotReady])];
        for (error, n1, n2) in cases {
            let with_problem = Plan { problems: vec![error.clone()], ..Plan::default() };
            for plan in [with_problem, Plan::refused(vec![error])] {
                assert_eq!([row(&cluster(), &plan, "n1"), row(&cluster(), &plan, "n2")], [n1, n2]);
                assert_eq!(row(&cluster().off("n3"), &plan, "n2")[1], Unknown);
            }
        }
    }

    #[test]
    fn an_error_of_the_kernel_hides_none_of_the_plan() {
        let audited = cluster().facts("n2", |facts| {
            facts.kernel.options.insert("VXLAN".to_owned(), Support::Missing);
        });
        assert_eq!(row(&audited, &Plan::default(), "n2"), [Ready, NotReady]);
        let plan = Plan::refused(vec![Finding::of(&"n2".into(), "it is haunted", "call for help")]);
        assert_eq!(row(&audited, &plan, "n2"), [NotReady, NotReady]);
    }

    #[test]
    fn the_error_has_the_words_of_the_plan_without_machine_ids() {
        let message = format!("n2: it has the ID {:032x}", 2);
        let plan = Plan::refused(vec![Finding::of(&"n2".into(), message, "give it another")]);
        let error = cluster().report_with(&plan).verdicts.remove(0);
        assert_eq!(error.message, "`skep up` cannot do all that the inventory wants: it has the ID …");
        assert_eq!((error.check.as_str(), error.remedy), ("open-steps", vec!["give it another".to_owned()]));
    }

    #[test]
    fn a_cause_that_another_check_reports_is_not_repeated() {
        let twins = cluster().facts("n2", |facts| facts.system.machine_id = format!("{:032x}", 1));
        let report = twins.report_with(&twins.plan());
        let errors = report.verdicts.iter().filter(|verdict| verdict.severity == Severity::Error);
        assert!(
            errors.clone().count() > 0 && errors.clone().all(|error| error.check == "machine-id"),
            "{errors:#?}"
        );
    }
}
