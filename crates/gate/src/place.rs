//! Safeguard: each task that stops has a place for its successor, or the plan says that it has none. It writes the table.

use skep_base::words::list;
use skep_docker::{NODE_LABEL, Network, Spec};
use skep_plan::plan::task_effect::{Absence, Interruption};
use skep_stack::placement::{Unfit, required_label, unfit};
use skep_stack::plan::advice;
use skep_stack::slow_stop::risky_grace;
use skep_stack::{networks, pins};

use super::data::how_to_move;
use super::forecast::{Cause, Disruption, Forecast, Nodes, places};
use super::{GateInput, Verdict};

const FOR_GOOD: &str = "for good";
const A_MOMENT: &str = "a moment";

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.losses() {
        let (what, downtime) = match &one.next {
            None => match forecast.replacement(one) {
                Some(new) => {
                    (format!("is removed; {} starts", Spec(new).name()), "until that one runs".to_owned())
                }
                None => ("is removed".to_owned(), FOR_GOOD.to_owned()),
            },
            Some(_) if forecast.ends_swarm() => ("ends with the swarm".to_owned(), FOR_GOOD.to_owned()),
            Some(next) if Spec(next).is_off() => ("stops: it has 0 replicas".to_owned(), FOR_GOOD.to_owned()),
            Some(next) if one.ends_on.is_empty() => stays_down(input, forecast, one, Spec(next), verdict),
            Some(next) => {
                verdict.moved.extend(one.ends_on.is_disjoint(&one.runs_on).then(|| one.service.clone()));
                let (what, downtime) = comes_back(one, Spec(next));
                let grace = one.before.as_ref().and_then(|before| risky_grace(Spec(before)));
                match grace {
                    Some(grace) if downtime == A_MOMENT => {
                        (what, format!("until its task has ended, at most {} s", grace.as_secs()))
                    }
                    _ => (what, downtime.to_owned()),
                }
            }
        };
        verdict.table.push(Interruption { service: one.service.clone(), what, downtime });
    }
    verdict.table.sort_by(|one, other| one.service.cmp(&other.service));
    let networks = input.swarm.networks.iter().filter(|_| forecast.loses_ipv6);
    verdict.warnings.extend(networks.filter_map(|network| networks::ipv6_warning(Network(network))));
}

fn all(nodes: &Nodes) -> String {
    if nodes.len() > 3 { format!("{} nodes", nodes.len()) } else { list(&Vec::from_iter(nodes)) }
}

fn any(nodes: &Nodes) -> String {
    if nodes.len() > 3 { "another node".to_owned() } else { all(nodes).replace(" and ", " or ") }
}

fn comes_back(one: &Disruption, next: Spec<'_>) -> (String, &'static str) {
    let (from, others) = (all(&one.stops_on), &one.starts_on - &one.runs_on);
    let has_spare = one.runs_on.len() > 1;
    let (short, must_move) =
        (if has_spare { "none" } else { A_MOMENT }, one.ends_on.is_disjoint(&one.runs_on));
    let shrinks = one.before.as_ref().is_some_and(|before| next.replicas() < Spec(before).replicas());
    match one.cause {
        Cause::Data if must_move => (format!("moves to {}", any(&others)), "until its data are there"),
        Cause::Data => (format!("stops on {from}"), "until its data are there"),
        Cause::Specification if must_move => (format!("moves to {}", any(&others)), A_MOMENT),
        Cause::Specification if shrinks => ("loses tasks".to_owned(), "at most a moment"),
        Cause::Specification if has_spare || !pins::is_single(next) || next.updates_start_first() => {
            ("restarts as its `update_config` says".to_owned(), "at most a moment")
        }
        Cause::Specification => ("restarts".to_owned(), A_MOMENT),
        Cause::Node(_) if one.waits && others.is_empty() => {
            (format!("waits until {from} is back"), "a part of this run")
        }
        _ if next.is_global() && one.stops_on.is_subset(&one.ends_on) => {
            (format!("restarts on {from}"), short)
        }
        _ if next.is_global() && !must_move => (format!("loses its task on {from}"), short),
        _ if has_spare => (format!("moves its tasks away from {from}"), short),
        _ if one.stops_on.len() > 1 => (format!("moves to {}, maybe more than once", any(&others)), short),
        _ => (format!("moves to {}", any(&others)), short),
    }
}

fn stays_down(
    input: &GateInput<'_>,
    forecast: &Forecast,
    one: &Disruption,
    next: Spec<'_>,
    verdict: &mut Verdict,
) -> (String, String) {
    let home = one.runs_on.first().map_or("", |node| &node.0);
    match one.cause {
        Cause::Node(Absence::UntilStart) => return ("stops".to_owned(), "until `skep start`".to_owned()),
        Cause::Node(Absence::UntilActivated) => {
            return (format!("waits until {home} is back"), format!("until `skep node activate {home}`"));
        }
        _ => {}
    }
    let volumes = Vec::from_iter(pins::of(next.0));
    let free = pins::untied(next);
    let (cause, help) = match (
        unfit(Spec(&free), &forecast.members),
        volumes.first().zip(places(Spec(&free), &forecast.members).first()),
    ) {
        (Some(Unfit::Constraint(text)), _) => (
            required_label(&text).map_or(format!("no node meets `{text}`"), |(key, value)| {
                format!("no node has the label {key}={value}")
            }),
            match required_label(&text) {
                Some((key, _)) if key == NODE_LABEL => {
                    format!(
                        "its compose file needs the new name of the node, or another node, in the place of `{text}`; it then starts with the next deployment, as at the end of `skep up`"
                    )
                }
                _ => format!("let another node meet `{text}`, or take that constraint from the service"),
            },
        ),
        (Some(Unfit::Combination), _) => {
            ("no node meets all its constraints".to_owned(), "change its constraints first".to_owned())
        }
        (None, Some((volume, other))) if unfit(next, &forecast.members).is_some() => {
            // A node that lacks a label now cannot take the service yet.
            let when = if one.cause == Cause::Constraint { "afterwards" } else { "before this" };
            (format!("{volume} is on {home}"), format!("{when}, {}", how_to_move(input, volume, &other.0)))
        }
        (None, _) if input.swarm.is_shut_down() => {
            ("the swarm is shut down".to_owned(), "run `skep start` first".to_owned())
        }
        (None, _) => (
            "none of its nodes takes tasks".to_owned(),
            "activate one first: `skep node activate NODE`".to_owned(),
        ),
    };
    // A change of the service itself is meant to end with running tasks.
    let findings =
        if one.cause == Cause::Specification { &mut verdict.refusals } else { &mut verdict.warnings };
    findings.push(advice(format!("{} stays down: {cause}", one.service), help));
    (format!("stays down: {cause}"), "until you fix that".to_owned())
}
