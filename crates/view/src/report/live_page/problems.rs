//! The sentence at the top, and the problems.

use serde_json::{Value, json};
use skep_base::words::{count, rough_time};
use skep_plan::cluster::Severity;
use skep_stack::health::Condition;
use skep_watch::details::DatedProblem;
use skep_watch::{Problem, Subject};

use super::moment;
use crate::notify::rules::explains;
use crate::report::Overview;
use crate::report::html::{sign, spans};

/// The problems that have not ended.
pub(super) fn current(overview: &Overview) -> impl Iterator<Item = &Problem> {
    overview.problems.iter().filter(|dated| dated.ended.is_none()).map(|dated| &dated.problem)
}

/// The problem on whose card another one is shown. None if it has no cause but itself.
fn cause_of<'o>(overview: &'o Overview, effect: &Problem) -> Option<&'o Problem> {
    let cause = current(overview)
        .find(|cause| cause.kind < effect.kind && explains(cause.kind, &cause.subject, effect))?;
    cause_of(overview, cause).or(Some(cause))
}

fn causes(overview: &Overview) -> impl Iterator<Item = &Problem> {
    current(overview).filter(|problem| cause_of(overview, problem).is_none())
}

/// The severity of the worst current problem that `counts` accepts.
pub(super) fn worst(overview: &Overview, counts: impl Fn(&Problem) -> bool) -> Severity {
    let severities =
        current(overview).filter(|problem| counts(problem)).map(|problem| problem.finding.severity);
    severities.min().unwrap_or(Severity::Ok)
}

pub(super) fn verdict(overview: &Overview) -> Value {
    let (severity, headline) = match (causes(overview).count(), overview.outdated) {
        (0, None) => (Severity::Ok, "All well".to_owned()),
        (0, Some(_)) => (Severity::Unknown, "State unknown".to_owned()),
        (problems, _) => (worst(overview, |_| true), count(problems, "problem")),
    };
    json!({
        "cluster": overview.status.health.name,
        "sign": sign(severity),
        "headline": headline,
        "totals": totals(overview),
        "outdated": overview.outdated.map(moment),
    })
}

/// `4 of 5 nodes up`, `11 of 12 services well`, `1 starting`.
fn totals(overview: &Overview) -> Vec<String> {
    let (health, services) = (&overview.status.health, &overview.status.services);
    let up = health.nodes.iter().filter(|node| node.is_up()).count();
    let has_problem =
        |name: &String| current(overview).any(|problem| problem.subject == Subject::Service(name.clone()));
    let well = services.iter().filter(|service| service.is_well() && !has_problem(&service.service)).count();
    let starting = services.iter().filter(|service| service.condition == Condition::Starting).count();
    let mut totals = vec![format!("{up} of {} up", count(health.nodes.len() + health.missing.len(), "node"))];
    totals.extend(
        (!services.is_empty()).then(|| format!("{well} of {} well", count(services.len(), "service"))),
    );
    totals.extend((starting > 0).then(|| format!("{starting} starting")));
    totals
}

pub(super) fn problems(overview: &Overview) -> Value {
    let (mut current, ended): (Vec<_>, Vec<_>) =
        overview.problems.iter().partition(|dated| dated.ended.is_none());
    current.retain(|dated| cause_of(overview, &dated.problem).is_none());
    current.sort_by_key(|dated| dated.problem.finding.severity);
    let shown =
        |list: Vec<&DatedProblem>| list.into_iter().map(|dated| problem(overview, dated)).collect::<Value>();
    json!({"current": shown(current), "ended": shown(ended)})
}

fn problem(overview: &Overview, dated: &DatedProblem) -> Value {
    let Problem { kind, subject, finding } = &dated.problem;
    let service = match subject {
        Subject::Service(name) => overview.status.services.iter().find(|health| health.service == *name),
        Subject::Swarm | Subject::Node(_) => None,
    };
    let remedies: Vec<_> =
        finding.remedy.iter().filter(|text| !text.is_empty()).map(|text| spans(text)).collect();
    let seconds = |ended: jiff::Timestamp| ended.duration_since(dated.since).as_secs().unsigned_abs();
    let effects = current(overview)
        .filter(|effect| dated.ended.is_none() && cause_of(overview, effect) == Some(&dated.problem));
    let effects: Vec<_> = effects
        .map(|Problem { finding, .. }| json!([spans(&finding.message), spans(&finding.help())]))
        .collect();
    json!({
        "key": format!("{kind:?} {subject:?}"),
        "effects": effects,
        "sign": sign(finding.severity),
        "message": spans(&finding.message),
        "nodes": finding.nodes,
        "evidence": finding.evidence,
        "remedies": remedies,
        "service": service.map(|health| &health.service),
        "since": moment(dated.since),
        "ended": dated.ended.map(moment),
        "lasted": dated.ended.map(|ended| rough_time(seconds(ended))),
    })
}
