//! The findings that stop a plan for the swarm or a part of it, each with help.

use std::collections::BTreeSet;

use crate::cluster::membership::{Membership, NodeStanding, Other, Unknown, is_manager};
use crate::cluster::quorum::{Managers, quorum};
use crate::cluster::remedy::{of_foreign, remedy};
use crate::cluster::twins::{Duplicates, Identity};
use crate::cluster::{Choices, Finding, NODE_LABEL, View, join};
use crate::facts::SwarmNode;
use crate::inventory::model::NodeName;
use crate::plan::swarm::steps::PlannerInput;

/// Refuses hosts in other swarms, and a swarm to take over that was not found.
pub(super) fn strangers(membership: &Membership, adopt: Option<&str>) -> Vec<Finding> {
    let mut refusals: Vec<Finding> =
        membership.others.iter().map(|other| other_swarm(other, membership)).collect();
    if let Some(id) = adopt
        && membership.ours.as_ref().is_none_or(|roster| roster.cluster.id != id)
        && membership.others.iter().all(|other| other.id != id)
    {
        refusals.push(Finding::new(
            &[],
            format!("cannot take over the swarm {id}: no manager of it answers"),
            "look up the ID of the swarm with `docker info --format '{{.Swarm.Cluster.ID}}'` on one of its \
             managers"
                .to_owned(),
        ));
    }
    for (name, standing) in &membership.standings {
        let is_told = |id: &String| membership.others.iter().any(|other| other.id == *id);
        if !matches!(standing, NodeStanding::Foreign { cluster: Some(id), .. } if is_told(id)) {
            refusals.extend(foreign(name, standing, membership));
        }
    }
    refusals
}

fn other_swarm(other: &Other, membership: &Membership) -> Finding {
    let nodes: Vec<NodeName> = membership
        .standings
        .iter()
        .filter(|(_, standing)| matches!(standing, NodeStanding::Foreign { cluster: Some(id), .. } if *id == other.id))
        .map(|(name, _)| name.clone())
        .collect();
    let who = format!("{} {} in the swarm {}", join(&nodes), are(nodes.len()), other.id);
    let message = match (&other.label, &membership.ours) {
        (_, Some(roster)) => format!(
            "{who}, and {} is in the swarm {}: one inventory is one swarm",
            roster.via, roster.cluster.id
        ),
        (None, None) => format!("{who}, which skep did not make"),
        (Some(label), None) => format!("{who}, which belongs to the inventory {label}"),
    };
    Finding::new(&nodes, message, of_foreign(&join(&nodes), membership.ours.is_none().then_some(other)))
}

fn foreign(name: &NodeName, standing: &NodeStanding, membership: &Membership) -> Option<Finding> {
    let NodeStanding::Foreign { node_id, managers, .. } = standing else { return None };
    let ours: Vec<String> = membership
        .ours
        .iter()
        .flat_map(|roster| roster.nodes.iter().filter(|node| is_manager(node)))
        .map(|node| node.addr.clone())
        .collect();
    let removed = managers
        .iter()
        .any(|addr| ours.iter().any(|ip| *addr == format!("{ip}:2377") || *addr == format!("[{ip}]:2377")));
    let message = if removed {
        format!("{name} still claims to be the member {node_id}, which our swarm has removed")
    } else if managers.is_empty() {
        format!("{name} is the member {node_id} of a swarm that is not ours")
    } else {
        format!(
            "{name} is the member {node_id} of a swarm that is not ours, managed at {}",
            managers.join(", ")
        )
    };
    Some(Finding::of(name, message, remedy(&name.0, standing, membership)))
}

/// Refuses hosts with the same node ID, as copies of one card have.
pub(crate) fn clones(view: &View<'_>) -> Vec<Finding> {
    let told = |Duplicates { value, nodes, help }: Duplicates| {
        Finding::new(&nodes, format!("{} have the same node ID: {value}", join(&nodes)), help)
    };
    Identity::Member.twins(view).into_iter().map(told).collect()
}

/// Refuses members that are another machine, but have the name of a host. skep does not guess which of the two is
/// meant.
pub(crate) fn rivals(membership: &Membership) -> Vec<Finding> {
    let rivals = |name| membership.rivals(name).into_iter().map(move |record| rival(name, record));
    membership.standings.keys().flat_map(rivals).collect()
}

fn rival(name: &NodeName, record: &SwarmNode) -> Finding {
    let SwarmNode { id, hostname, addr, state, .. } = record;
    Finding::of(
        name,
        format!(
            "another machine has the name {name} in this swarm: the member {id} ({hostname}, {state}) at \
             {addr}, which is not an address of {name}"
        ),
        format!(
            "to keep it, remove the name from it (`docker node update --label-rm {NODE_LABEL} {id}`); if \
             {name} replaces it, switch it off and run the command again once `skep status` shows that it is down"
        ),
    )
}

/// Reports a swarm that waits for a second manager, which never finished its join. `name` is the only manager that has
/// the data of the swarm.
pub(super) fn never_took_part(name: &NodeName) -> Finding {
    Finding::new(
        &[],
        format!(
            "the swarm has no leader: it waits for a node that lost power while it became a manager, and \
             {name} is the only other manager"
        ),
        format!("`skep up` starts the swarm again from {name}, and then does the other steps"),
    )
}

/// Reports hosts that are in a swarm of which no manager answers. skep must not make a second swarm then.
pub(super) fn without_manager(membership: &Membership) -> Vec<Finding> {
    let told = |(name, standing): (&NodeName, &NodeStanding)| match standing {
        NodeStanding::Pending => Some(Finding::of(
            name,
            format!("{name} is joining a swarm in the background, and no manager of it answers"),
            remedy(&name.0, standing, membership),
        )),
        _ => cannot_work(name, standing, membership),
    };
    let others = membership.standings.iter().filter_map(told);
    no_answer(membership).into_iter().chain(others).collect()
}

/// Reports members of swarms of which no manager answers, with the message of an engine.
fn no_answer(membership: &Membership) -> Option<Finding> {
    let mut nodes = Vec::new();
    let mut known = BTreeSet::new();
    let mut reason = "";
    for (name, standing) in &membership.standings {
        if let NodeStanding::Unplaced { cause, managers, .. } = standing {
            nodes.push(name.clone());
            known.extend(managers.iter().cloned());
            reason = if reason.is_empty() { cause } else { reason };
        }
    }
    let all = NodeStanding::Unplaced {
        node_id: String::new(),
        cause: reason.to_owned(),
        managers: known.into_iter().collect(),
    };
    let who = join(&nodes);
    (!nodes.is_empty()).then(|| {
        let message =
            format!("{who} {} in a swarm of which no manager answers{}", are(nodes.len()), words(reason));
        Finding::new(&nodes, message, remedy(&who, &all, membership))
    })
}

/// Reports members that cannot work, although their swarm does.
pub(super) fn stuck(membership: &Membership) -> Vec<Finding> {
    membership
        .standings
        .iter()
        .filter_map(|(name, standing)| cannot_work(name, standing, membership))
        .collect()
}

fn cannot_work(name: &NodeName, standing: &NodeStanding, membership: &Membership) -> Option<Finding> {
    let message = match standing {
        NodeStanding::Error { cause } => format!("{name} is in a swarm but cannot work{}", words(cause)),
        NodeStanding::Locked => format!("{name} is a manager that waits for its unlock key"),
        _ => return None,
    };
    Some(Finding::of(name, message, remedy(&name.0, standing, membership)))
}

/// Reports members that do not answer, while no other host knows the swarm.
pub(super) fn missed_members(view: &View<'_>) -> Option<Finding> {
    let is_missed =
        |name: &&NodeName| !view.hosts.contains_key(*name) && !view.choices.assume_new.contains(*name);
    let nodes: Vec<NodeName> = view.missed_members.iter().filter(is_missed).cloned().collect();
    if nodes.is_empty() {
        return None;
    }
    let (is, it) = if nodes.len() == 1 { ("is a member", "it") } else { ("are members", "them") };
    let message = format!(
        "{} {is} of the swarm {}, but did not answer, and no other host knows the swarm",
        join(&nodes),
        view.inventory.name
    );
    let help = format!(
        "switch {it} on and run `skep up` again; `--wait 300` waits five minutes for hosts that boot slowly"
    );
    Some(Finding::new(&nodes, message, help))
}

/// Reports hosts that were not reached and may be in a swarm.
pub(super) fn unreachable(membership: &Membership, choices: &Choices) -> Option<Finding> {
    let nodes: Vec<NodeName> = membership
        .standings
        .iter()
        .filter(|(name, standing)| {
            **standing == NodeStanding::Unknown(Unknown::Unreachable) && !choices.assume_new.contains(*name)
        })
        .map(|(name, _)| name.clone())
        .collect();
    let flags: Vec<String> = nodes.iter().map(|name| format!("--assume-new {name}")).collect();
    (!nodes.is_empty()).then(|| {
        Finding::new(
            &nodes,
            format!(
                "no host that answers is in a swarm, but {} {} not reached and may be in one: skep must not \
                 make a second swarm",
                join(&nodes),
                if nodes.len() == 1 { "was" } else { "were" }
            ),
            format!(
                "switch on what is off, remove it from the inventory, or confirm that it is not in a swarm \
                 with `skep up {}`",
                flags.join(" ")
            ),
        )
    })
}

/// Reports hosts that answer, but whose engine does not. No swarm is made before it does.
pub(super) fn unasked(membership: &Membership) -> Vec<Finding> {
    let unasked = membership.standings.iter();
    unasked
        .filter_map(|(name, standing)| engine_down(name, standing, membership))
        .map(|mut finding| {
            finding.message.push_str("; no swarm is made before that is known");
            finding
        })
        .collect()
}

/// Reports hosts whose engine does not answer. If our swarm has a record of the host, a stopped engine is not reported,
/// because the plan starts it anyway.
pub(super) fn unplaced(membership: &Membership) -> Vec<Finding> {
    let is_silent = |standing: &NodeStanding| {
        matches!(
            standing,
            NodeStanding::Unknown(Unknown::Silent { .. } | Unknown::Unmounted(_) | Unknown::LeftBehind(_))
        )
    };
    let told = membership
        .standings
        .iter()
        .filter(|(name, standing)| is_silent(standing) || !has_record(membership, name));
    told.filter_map(|(name, standing)| engine_down(name, standing, membership)).collect()
}

/// Whether our swarm has a record with the name of this node.
fn has_record(membership: &Membership, name: &NodeName) -> bool {
    let mut records = membership.records();
    records.any(|record| membership.name_of(record) == Some(name))
}

/// The finding for a host that answers, but whose engine does not. None if the engine answers.
fn engine_down(name: &NodeName, standing: &NodeStanding, membership: &Membership) -> Option<Finding> {
    let message = match standing {
        NodeStanding::Unknown(Unknown::Absent) => format!(
            "{name} has no engine now, but the data of a swarm on its disk: only a running engine can tell \
             whether it is in a swarm"
        ),
        NodeStanding::Unknown(Unknown::Stopped) => format!(
            "the engine of {name} is installed but stopped: only a running engine can tell whether it is in \
             a swarm"
        ),
        NodeStanding::Unknown(Unknown::Silent { cause }) => {
            format!("{name}'s engine runs but does not answer, so its swarm is unknown{}", words(cause))
        }
        NodeStanding::Unknown(Unknown::Unmounted(unmounted)) => format!(
            "{name} has its engine's data on {}, which is not mounted at {} ({}): it may be in a swarm",
            unmounted.source,
            unmounted.at.display(),
            unmounted.by
        ),
        NodeStanding::Unknown(Unknown::LeftBehind(folder)) => format!(
            "the engine of {name} is in no swarm, but {} has the data of one, and the engine does not use \
             this directory",
            folder.display()
        ),
        _ => return None,
    };
    Some(Finding::of(name, message, remedy(&name.0, standing, membership)))
}

/// Refuses to make a swarm if none of the managers in the inventory can make it.
pub(super) fn no_manager(input: &PlannerInput<'_>) -> Finding {
    let managers: Vec<NodeName> = input.view.inventory.managers().map(|node| node.name.clone()).collect();
    let limited = managers.iter().any(|name| !input.view.choices.includes(name));
    Finding::new(
        &managers,
        format!("there is no swarm yet, and none of its managers can make it: {}", join(&managers)),
        if limited {
            format!("add one of them to `--limit`: {}", join(&managers))
        } else {
            "bring one of them up, or give a node that answers `role: manager`".to_owned()
        },
    )
}

/// Warns if no further manager may be lost, although the swarm has enough managers for that.
pub(super) fn none_to_lose(managers: Managers) -> Option<Finding> {
    let Managers { total, reachable } = managers;
    (total > 2 && managers.decide() && managers.spare() == 0).then(|| {
        Finding::new(
            &[],
            format!(
                "{reachable} of {total} managers answer: if one more is lost, the swarm cannot be changed"
            ),
            "bring back the managers that are off, or give their role to other nodes".to_owned(),
        )
    })
}

/// The problem for a step that would cost the managers their quorum.
pub(super) fn no_quorum(name: &NodeName, what: &str, managers: Managers) -> Finding {
    let Managers { total, reachable } = managers;
    Finding::of(
        name,
        format!(
            "cannot {what} {name}: {reachable} of {total} managers answer, {} are needed, and the step would leave too few",
            quorum(total)
        ),
        "bring back the managers that are off, then run `skep up` again".to_owned(),
    )
}

/// Refuses managers that lead separate swarms with the same ID. This happens if a new cluster was forced while the old
/// managers still ran.
pub(super) fn split(membership: &Membership) -> Option<Finding> {
    let (split, roster) = (&membership.split, membership.ours.as_ref()?);
    (!split.is_empty()).then(|| {
        Finding::new(
            split,
            format!(
                "{} and {} are in two swarms with the same ID: each swarm has a leader of its own",
                roster.via,
                join(split)
            ),
            format!(
                "keep the one with your services (`docker service ls` on {} and {}), and set the other aside: on its \
                 managers, stop Docker and rename the folder `swarm` in its data directory; then run `skep up`",
                roster.via, split[0]
            ),
        )
    })
}

/// The engine's own message, if there is one.
fn words(cause: &str) -> String {
    if cause.is_empty() { String::new() } else { format!(": {cause}") }
}

fn are(count: usize) -> &'static str {
    if count == 1 { "is" } else { "are" }
}
