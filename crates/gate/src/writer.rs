//! Safeguard: a service and the one that takes its place never have the same files or ports.

use serde_json::Value;
use skep_base::words::{list, typed_word};
use skep_docker::{Labels, Node, Service, Spec, Task};
use skep_plan::cluster::Finding;
use skep_stack::compare::COMMIT;
use skep_stack::placement::eligible;
use skep_stack::plan::{Observed, advice};
use skep_stack::replaces;
use skep_stack::slow_stop::risky_grace;
use skep_stack::twins::{self, program, written};
use skep_stack::writers::ALLOWED;

use super::forecast::{Cause, Disruption, names, runs_on};
use super::{Forecast, GateInput, Verdict, data};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    // In the host's network, the swarm does not know that both need the same ports.
    let is_on_host = |spec: &Value| Spec(spec).template().networks().any(|name| name == "host");
    let removed = || forecast.disruptions.iter().filter(|it| it.next.is_none());
    let renamed = removed().filter(|it| forecast.replacement(it).is_some_and(is_on_host));
    verdict.stop_first.extend(renamed.map(|it| it.service.clone()));
    for one in &forecast.disruptions {
        verdict.warnings.extend(loses_way_back(forecast, one));
        let Some(next) = one.next.as_ref().map(Spec).filter(|next| !next.is_off()) else { continue };
        judge_slow_stop(input, one, next, verdict);
        for (node, files) in &input.files {
            if one.cause == Cause::Specification && one.stops_on.contains(node) {
                verdict.refusals.extend(replaces::rivals(
                    next,
                    node,
                    files.standalone.iter().map(String::as_str),
                ));
            }
        }
        let new = &written(next) - &one.before.as_ref().map(Spec).map(written).unwrap_or_default();
        if new.is_empty() {
            continue;
        }
        let shared = |other: &Value| written(Spec(other)).intersection(&new).next().cloned();
        for old in removed().filter(|it| it.before.as_ref().and_then(shared).is_some()) {
            verdict.stop_first.insert(old.service.clone());
            let waits = one.waits || next.is_global();
            verdict.refusals.extend(cannot_stop(&old.service, next, input.swarm).filter(|_| waits));
        }
        // Another program, such as one that makes dumps, may be meant to work beside it.
        let same_program = |other: &Value| shared(other).filter(|_| program(Spec(other)) == program(next));
        let others = input.swarm.services.iter().filter(|it| Labels::of(it).stack() != next.labels().stack());
        for other in others.map(Service).filter(|it| !verdict.stop_first.contains(it.name())) {
            let Some(files) = same_program(other.spec().0) else { continue };
            let message = format!(
                "{} may write to {files} beside {}, which has the same image",
                one.service,
                other.name()
            );
            let nodes = |spec: Spec<'_>| names(eligible(spec.0, &forecast.members));
            let meets = !runs_on(other, input.swarm).is_disjoint(&one.starts_on);
            if twins::are_twins(next, other.spec()) && (meets || nodes(next) == nodes(other.spec())) {
                verdict.refusals.push(advice(message, about_twin(other.spec())));
            } else if meets {
                verdict.warnings.push(advice(message, "two writers destroy a database: if this is that stack under a new name, remove the old one first"));
            }
        }
        let orphans = forecast.orphans.iter().filter(|old| !Spec(old).is_off());
        verdict.refusals.extend(
            orphans.filter_map(|old| Some(beside_orphan(next, Spec(old).name(), &same_program(old)?))),
        );
    }
}

/// The swarm starts a successor after one minute, even if the old task has not ended.
fn judge_slow_stop(input: &GateInput<'_>, one: &Disruption, next: Spec<'_>, verdict: &mut Verdict) {
    let Some(before) = one.before.as_ref().map(Spec) else { return };
    let Some(grace) = risky_grace(before) else { return };
    let is_replaced = one.cause == Cause::Specification && before.template().0 != next.template().0;
    if !is_replaced || next.labels().get(ALLOWED) == Some("true") {
        return;
    }
    let kept = &data::written(input, before) & &data::written(input, next);
    for node in one.stops_on.intersection(&one.starts_on) {
        let answer = input.files.get(node);
        let is_at_risk =
            |name: &&String| answer.is_none_or(|it| !it.has_one_writer && it.filled.contains(name));
        let Some(files) = kept.iter().find(is_at_risk) else { continue };
        let message = format!(
            "{} may take {} s to stop, but the swarm starts its next task after 60 s, so both could write to {files} on {node}",
            one.service,
            grace.as_secs()
        );
        let help = "write `swarm: {one_writer: true}` into the inventory and run `skep up`; the next task then waits";
        // A node that does not answer may have the wrapper.
        let findings = if answer.is_some() { &mut verdict.refusals } else { &mut verdict.warnings };
        findings.push(advice(message, help));
    }
}

fn about_twin(old: Spec<'_>) -> String {
    let stack = typed_word(old.labels().stack().unwrap_or_default());
    format!(
        "if you have renamed that stack, write `was: {stack}` under its new name in `stacks`, or run `skep stack rm {stack}` and \
         deploy again; {}",
        twins::if_both_should_run()
    )
}

fn beside_orphan(next: Spec<'_>, name: &str, files: &str) -> Finding {
    let help = match next.labels().get(COMMIT) {
        Some(_) => format!(
            "if {name} is its new name, commit that and push it; otherwise deploy the stack from your computer with `--prune`"
        ),
        None => format!(
            "deploy the whole stack with `--prune`, which stops {name} first; if both should run, name both in the files"
        ),
    };
    advice(
        format!("{} would write to {files} beside {name}, which the files no longer have", next.name()),
        help,
    )
}

/// A node that is only cut off still runs the old task, and starts the new one beside it when it is back.
fn cannot_stop(old: &str, next: Spec<'_>, swarm: &Observed) -> Option<Finding> {
    let unended = swarm.tasks_of(swarm.service(old)?).filter(|task| Task(task).state() == "running");
    let down = names(unended.filter_map(|task| swarm.node_of(task)).filter(|node| Node(node).is_down()));
    let node = (&down & &names(eligible(next.0, &swarm.nodes))).pop_first()?;
    Some(advice(
        format!("{node} is down, so skep cannot stop {old} there before {} gets its files", next.name()),
        format!(
            "deploy again when {node} is back; if it is lost, `skep status` shows how the data come back"
        ),
    ))
}

/// The warning if an imported service is removed, or leaves the node of its old containers.
fn loses_way_back(forecast: &Forecast, one: &Disruption) -> Option<Finding> {
    let (before, service) = (Spec(one.before.as_ref()?), &one.service);
    let old = Some(Vec::from_iter(replaces::of(before).map(|it| it.name))).filter(|all| !all.is_empty())?;
    let (old, stack) = (list(&old), typed_word(before.labels().stack()?));
    let has_heir = forecast.new_services().any(|new| replaces::overlap(before, Spec(new)));
    match &one.next {
        None if !has_heir && !forecast.revives => Some(advice(
            format!("{service} has replaced the container {old}, which stays stopped"),
            format!("to go back to the old containers, stop here and run `skep stack switch-back {stack}`"),
        )),
        Some(_) if one.cause == Cause::Data && !one.stops_on.is_subset(&one.ends_on) => Some(advice(
            format!(
                "{service} leaves the node of its old container {old}, which is removed together with its volume"
            ),
            format!(
                "{stack} cannot switch back afterwards, so take the label `{}` out of its file",
                replaces::LABEL
            ),
        )),
        _ => None,
    }
}
