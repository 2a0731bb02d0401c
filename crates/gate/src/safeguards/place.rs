//! Safeguard: each task that stops has a place for its successor, or the plan says that it has none.
//!
//! It writes the table of interruptions. A service that stays down is a refusal if the plan changes that service itself, and a
//! warning if a change of nodes takes its place away. A drain or a shutdown only gets its row.

use std::fmt;
use std::time::Duration;

use skep_base::words::list;
use skep_docker::{NODE_LABEL, Spec};
use skep_plan::plan::task_effect::{Absence, Interruption};
use skep_stack::health::is_shut_down;
use skep_stack::placement::{Unfit, required_label, unfit};
use skep_stack::plan::advice;
use skep_stack::slow_stop::risky_grace;
use skep_stack::{networks, pins};

use super::data::how_to_move;
use crate::forecast::{Cause, Disruption, Forecast, Nodes, places};
use crate::promises::Fate;
use crate::{GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.with_stopping_tasks() {
        let (mut what, downtime) = fate(input, forecast, one, verdict);
        let promise = promise(one, &downtime);
        if promise == Fate::Replaced && needs_a_restart(one) {
            what += "; skep restarts it if the swarm does not";
        }
        verdict.expected.fates.insert(one.service.clone(), promise);
        if !one.new_nodes().is_empty() {
            verdict.expected.may_move.insert(one.service.clone());
        }
        verdict.table.push(Interruption {
            service: one.service.clone(),
            what,
            downtime: downtime.to_string(),
        });
    }
    // The table of the drain has promised these tasks for `skep node activate`.
    if forecast.activates {
        for spec in input.swarm.specs().filter(|spec| gets_a_task(spec, input, forecast)) {
            verdict.expected.fates.entry(spec.name().to_owned()).or_insert(Fate::Starts);
        }
    }
    verdict.table.sort_by(|one, other| one.service.cmp(&other.service));
    // No task finds a place in a network that the next engines cannot allocate.
    if forecast.loses_ipv6 {
        verdict.warnings.extend(input.swarm.networks.iter().filter_map(networks::ipv6_warning));
    }
}

fn gets_a_task(spec: &Spec, input: &GateInput<'_>, forecast: &Forecast) -> bool {
    if spec.is_global() {
        return places(spec, &forecast.members).len() > places(spec, &input.swarm.members).len();
    }
    forecast.disruptions.iter().any(|one| one.service == spec.name() && !one.starts_on.is_empty())
}

fn promise(one: &Disruption, downtime: &Downtime) -> Fate {
    match downtime {
        Downtime::ForGood
        | Downtime::UntilStackStart
        | Downtime::UntilItsNextRun
        | Downtime::UntilItsReplacementRuns => Fate::NotCompared,
        Downtime::UntilStart | Downtime::UntilActivated(_) | Downtime::UntilFixed => Fate::Waits,
        _ if one.no_room.is_some() => Fate::Fewer,
        _ => Fate::Replaced,
    }
}

/// A drain and a restart of an engine go through the restart policy, like a crash. An update does not.
fn needs_a_restart(one: &Disruption) -> bool {
    let Some(template) = one.before.as_ref().map(Spec::template) else { return false };
    match one.cause {
        Cause::Specification => false,
        Cause::Node(Absence::Step) => template.has_limited_restarts() || !template.restarts_after_success(),
        Cause::Node(_) | Cause::Constraint | Cause::Data => template.has_limited_restarts(),
    }
}

/// Corrects the row of a service, if a later safeguard finds that none of its nodes can start it.
pub(super) fn note_as_down(verdict: &mut Verdict, service: &str, cause: &str) {
    verdict.expected.fates.insert(service.to_owned(), Fate::Waits);
    for row in verdict.table.iter_mut().filter(|row| row.service == service) {
        row.what = format!("stays down: {cause}");
        row.downtime = Downtime::UntilFixed.to_string();
    }
}

/// How long no task of a service runs.
enum Downtime {
    None,
    AtMostAMoment,
    AMoment,
    UntilItsTaskHasEnded(Duration),
    UntilHealthy,
    UntilItsDataAreThere,
    UntilItsReplacementRuns,
    UntilItsNextRun,
    PartOfThisRun,
    UntilStart,
    UntilStackStart,
    UntilActivated(String),
    UntilFixed,
    ForGood,
}

/// What happens to a service, for people, and how long it is down.
fn fate(
    input: &GateInput<'_>,
    forecast: &Forecast,
    one: &Disruption,
    verdict: &mut Verdict,
) -> (String, Downtime) {
    if one.next.as_ref().is_some_and(Spec::is_scheduled) {
        return (format!("ends its run on {}", all(&one.stops_on)), Downtime::UntilItsNextRun);
    }
    let Some(next) = &one.next else {
        return match forecast.replacement(one) {
            Some(new) => (format!("is removed; {} starts", new.name()), Downtime::UntilItsReplacementRuns),
            None => ("is removed".to_owned(), Downtime::ForGood),
        };
    };
    if forecast.ends_swarm() {
        return ("ends with the swarm".to_owned(), Downtime::ForGood);
    }
    if next.is_stopped() {
        return ("stops".to_owned(), Downtime::UntilStackStart);
    }
    if next.is_off() {
        return ("stops: it has 0 replicas".to_owned(), Downtime::ForGood);
    }
    if one.ends_on.is_empty() {
        return stays_down(input, forecast, one, next, verdict);
    }
    if let Some(no_room) = &one.no_room {
        return (format!("runs with fewer tasks: {no_room}"), Downtime::None);
    }
    if one.leaves_all_its_nodes() {
        verdict.moved.insert(one.service.clone());
    }
    let (what, downtime) = match one.cause {
        Cause::Data => after_its_data(one),
        Cause::Specification => after_its_update(one, next),
        Cause::Node(_) | Cause::Constraint => after_a_change_of_nodes(one, next),
    };
    // The next task waits for one that is slow to stop.
    match (downtime, one.before.as_ref().and_then(risky_grace)) {
        (Downtime::AMoment, Some(grace)) => (what, Downtime::UntilItsTaskHasEnded(grace)),
        (Downtime::AMoment, None) if next.template().has_health_check() => (what, Downtime::UntilHealthy),
        (downtime, _) => (what, downtime),
    }
}

fn after_its_data(one: &Disruption) -> (String, Downtime) {
    let what =
        if one.leaves_all_its_nodes() { moves(one) } else { format!("stops on {}", all(&one.stops_on)) };
    (what, Downtime::UntilItsDataAreThere)
}

fn after_its_update(one: &Disruption, next: &Spec) -> (String, Downtime) {
    if one.leaves_all_its_nodes() {
        return (moves(one), Downtime::AMoment);
    }
    if one.shrinks() {
        return ("loses tasks".to_owned(), Downtime::AtMostAMoment);
    }
    let has_one_task = pins::is_single(next) && !next.runs_at_each_update();
    if one.has_spare() || !has_one_task || next.updates_start_first() {
        return ("restarts as its `update_config` says".to_owned(), Downtime::AtMostAMoment);
    }
    ("restarts".to_owned(), Downtime::AMoment)
}

fn after_a_change_of_nodes(one: &Disruption, next: &Spec) -> (String, Downtime) {
    let from = all(&one.stops_on);
    if matches!(one.cause, Cause::Node(_)) && one.is_ever_without_node && one.new_nodes().is_empty() {
        return (format!("waits until {from} is back"), Downtime::PartOfThisRun);
    }
    let what = if next.is_global() && one.stops_on.is_subset(&one.ends_on) {
        format!("restarts on {from}")
    } else if next.is_global() && !one.leaves_all_its_nodes() {
        format!("loses its task on {from}")
    } else if one.has_spare() {
        format!("moves its tasks away from {from}")
    } else if one.stops_on.len() > 1 {
        format!("{}, maybe more than once", moves(one))
    } else {
        moves(one)
    };
    (what, if one.has_spare() { Downtime::None } else { Downtime::AMoment })
}

fn stays_down(
    input: &GateInput<'_>,
    forecast: &Forecast,
    one: &Disruption,
    next: &Spec,
    verdict: &mut Verdict,
) -> (String, Downtime) {
    let home = one.runs_on.first().map_or("", |node| &node.0);
    // The user has asked for the shutdown or the drain, so the service only gets its row.
    if one.cause == Cause::Node(Absence::UntilStart) {
        return ("stops".to_owned(), Downtime::UntilStart);
    }
    if one.cause == Cause::Node(Absence::UntilActivated) {
        let why = one.no_room.as_ref().map(|no_room| format!(": {no_room}")).unwrap_or_default();
        return (format!("waits until {home} is back{why}"), Downtime::UntilActivated(home.to_owned()));
    }
    let (cause, help) = why_no_place(input, forecast, one, next, home);
    let finding = advice(format!("{} stays down: {cause}", one.service), help);
    if one.cause == Cause::Specification {
        verdict.refusals.push(finding);
    } else {
        verdict.warnings.push(finding.caused_by(skep_plan::cluster::Cause::Downtime));
    }
    (format!("stays down: {cause}"), Downtime::UntilFixed)
}

/// The cause, and what helps.
fn why_no_place(
    input: &GateInput<'_>,
    forecast: &Forecast,
    one: &Disruption,
    next: &Spec,
    home: &str,
) -> (String, String) {
    if let Some(no_room) = &one.no_room {
        return (no_room.to_string(), no_room.help().to_owned());
    }
    let unpinned = pins::unpinned(next);
    match unfit(&unpinned, &forecast.members) {
        Some(Unfit::Constraint(text)) => return unmet(&text),
        Some(Unfit::Combination) => {
            return (
                "no node meets all its constraints".to_owned(),
                "change its constraints first".to_owned(),
            );
        }
        None => {}
    }
    // Without its pin, it would have a node.
    if unfit(next, &forecast.members).is_some()
        && let Some(volume) = pins::of(next).first()
        && let Some(other) = places(&unpinned, &forecast.members).first()
    {
        // A node that lacks a label now cannot take the service yet.
        let when = if one.cause == Cause::Constraint { "afterwards" } else { "before this" };
        return (
            format!("{volume} is on {home}"),
            format!("{when}, {}", how_to_move(input, volume, &other.0)),
        );
    }
    if is_shut_down(input.swarm) {
        return ("the swarm is shut down".to_owned(), "run `skep start` first".to_owned());
    }
    ("none of its nodes takes tasks".to_owned(), "activate one first: `skep node activate NODE`".to_owned())
}

/// The cause and the help for a constraint that no node meets.
fn unmet(constraint: &str) -> (String, String) {
    let general = format!("let another node meet `{constraint}`, or take that constraint from the service");
    let Some((key, value)) = required_label(constraint) else {
        return (format!("no node meets `{constraint}`"), general);
    };
    let for_a_name = format!(
        "its compose file needs the new name of the node, or another node, in the place of `{constraint}`; it then starts \
         with the next deployment, as at the end of `skep up`"
    );
    (format!("no node has the label {key}={value}"), if key == NODE_LABEL { for_a_name } else { general })
}

fn moves(one: &Disruption) -> String {
    let nodes = Vec::from_iter(one.new_nodes().into_iter().map(|node| node.0));
    match &nodes[..] {
        [first, second, third] => format!("moves to {first}, {second} or {third}"),
        [] | [_] | [_, _] => format!("moves to {}", nodes.join(" or ")),
        _ => "moves to another node".to_owned(),
    }
}

fn all(nodes: &Nodes) -> String {
    if nodes.len() > 3 { format!("{} nodes", nodes.len()) } else { list(&Vec::from_iter(nodes)) }
}

impl fmt::Display for Downtime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => write!(f, "none"),
            Self::AtMostAMoment => write!(f, "at most a moment"),
            Self::AMoment => write!(f, "a moment"),
            Self::UntilItsTaskHasEnded(grace) => {
                write!(f, "until its task has ended, at most {} s", grace.as_secs())
            }
            Self::UntilHealthy => write!(f, "until its new task is healthy"),
            Self::UntilItsDataAreThere => write!(f, "until its data are there"),
            Self::UntilItsReplacementRuns => write!(f, "until that one runs"),
            Self::UntilItsNextRun => write!(f, "until its next run"),
            Self::PartOfThisRun => write!(f, "a part of this run"),
            Self::UntilStart => write!(f, "until `skep start`"),
            Self::UntilStackStart => write!(f, "until `skep stack start`"),
            Self::UntilActivated(node) => write!(f, "until `skep node activate {node}`"),
            Self::UntilFixed => write!(f, "until you fix that"),
            Self::ForGood => write!(f, "for good"),
        }
    }
}
