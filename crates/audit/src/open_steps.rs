//! What `skep up` has left to do. The plan says this, so the audit does not compare it again. A check that is about
//! one kind of step picks it from [`CheckInput::changes`], and reports it with [`open_step`].

pub(super) mod stops;

use skep_agent::resource::Change;
use skep_base::words::count;
use skep_inventory::model::NodeName;
use skep_plan::checks::due;
use skep_plan::plan::Plan;
use skep_plan::rules::SKEP_UP;

use super::{Check, CheckInput, Family, Finding, Severity};

pub(super) const OPEN_STEPS: Check = Check {
    id: "open-steps",
    family: Family::System,
    title: "`skep up` has nothing to change on the node",
    explanation: "The check makes the plan that `skep plan` shows, without stacks and plugins. Steps for a node \
        are a note, because other checks say whether a difference does harm. If the plan is refused, or \
        cannot do something on the node, that is an error, unless another check has one for it. Hooks do not \
        count. It is a warning if a login or the page of `skep serve` did not work when `skep up` last tried \
        it. If packets of overlay networks did not pass then, it is unknown whether the swarm works.",
    examine,
};

fn examine(case: &CheckInput<'_>) -> Vec<Finding> {
    let mut findings = case.each(|subject| {
        let node = &subject.node.name;
        case.plan.filter(|_| case.view.choices.includes(node)).map(|plan| judge(plan, node))
    });
    // The audit tries the ports between the nodes itself, but sends no packet through an overlay network.
    for failed in due::Check::Overlay.last_findings(case.view) {
        let unknown = Finding::unknown(format!("at skep's last try, {}", failed.message));
        findings.push(
            unknown.seen(due::Check::Overlay.label(), "is set").remedy("run `skep up`, which tries it again"),
        );
    }
    for check in [due::Check::Logins, due::Check::Page] {
        for failed in check.last_findings(case.view).into_iter().filter(|it| case.view.choices.concerns(it)) {
            let warning =
                failed.counted_as(Severity::Warning).seen(check.label(), "it failed at skep's last try");
            findings.push(warning.remedy("run `skep up`, which tries it again"));
        }
    }
    findings
}

/// Warns of a change that `skep up` has left to make. `state` says what is wrong until then.
pub(super) fn open_step(change: &Change, state: impl Into<String>) -> Finding {
    Finding::warning(state).seen("skep plan", change.describe().title).remedy(SKEP_UP)
}

/// The remedy if a host differs from the inventory, but the plan has no step for that.
pub(super) const NO_STEP: &str = "`skep plan` shows why `skep up` cannot change this";

/// The refusals and problems of a plan that are about this node, or about all.
pub(super) fn errors_of<'p>(plan: &'p Plan, node: &'p NodeName) -> impl Iterator<Item = &'p Finding> {
    let errors = plan.refusals.iter().chain(&plan.problems);
    errors.filter(move |error| error.nodes.is_empty() || error.nodes.contains(node))
}

fn judge(plan: &Plan, node: &NodeName) -> Finding {
    if !plan.refusals.is_empty() || errors_of(plan, node).next().is_some() {
        let note = Finding::note("`skep up` cannot do all that the inventory wants");
        return note.seen("skep plan", "has errors").remedy("`skep plan` shows why");
    }
    let steps: Vec<_> =
        plan.steps().filter(|(_, step)| step.node == *node && !step.action.is_hook()).collect();
    if steps.is_empty() {
        return Finding::ok("the node is as the inventory wants").seen("skep plan", "no steps");
    }
    let note = Finding::note(format!("`skep up` would make {}", count(steps.len(), "change")));
    let note = note.remedy("read `skep plan`, then run `skep up`");
    note.seen_all(steps.iter().map(|(phase, step)| (phase, step.action.describe().title)))
}

#[cfg(test)]
mod tests {
    use skep_plan::cluster::Severity;
    use skep_plan::plan::swarm::SwarmAction;
    use skep_plan::plan::{Phase, PhaseName, Step};

    use super::*;

    #[test]
    fn a_node_is_only_fine_without_steps_and_obstacles() {
        let (n1, n2) = ("n1".into(), "n2".into());
        let steps = vec![Step::swarm(&n1, SwarmAction::Promote { node_id: "a".to_owned() })];
        let mut plan = Plan::new(vec![Phase { name: PhaseName::Swarm, steps }]);
        assert_eq!(judge(&plan, &n1).message, "`skep up` would make 1 change");
        assert_eq!(judge(&plan, &n1).evidence[0].text, "promote to manager");

        plan.problems.push(Finding::of(&n1, "its disk is full", "make room"));
        assert_eq!(judge(&plan, &n1).remedy, ["`skep plan` shows why"]);
        assert_eq!(judge(&plan, &n2).severity, Severity::Ok);

        plan.refusals = plan.problems.clone();
        assert_eq!(judge(&plan, &n2).severity, Severity::Note, "a refused plan may lack steps");
    }
}
