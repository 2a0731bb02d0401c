//! Judges whether the nodes reach each other on the ports that they need.

use std::collections::{BTreeMap, BTreeSet};

use super::{list, opening};
use crate::audit::{Check, CheckInput, Family, Protocol, Reach, Try, TryResult};
use crate::cluster::Finding;
use crate::inventory::model::NodeName;
use crate::rules::InspectedHost;

pub(in crate::audit) const PORTS: Check = Check {
    id: "ports",
    family: Family::Network,
    title: "ports between the nodes",
    explanation: "All nodes need 2377/tcp of the managers. They gossip on 7946/tcp and 7946/udp, and send \
        the packets of overlay networks to 4789/udp, or to the swarm's own `--data-path-port` \
        (docs.docker.com, \"Open protocols and ports between the hosts\"). Clients of a share need 2049/tcp \
        of its server, or the port of its `mount.options`. Each node tries each port that it needs, at the \
        address that the nodes use among themselves. It opens a connection, or sends a datagram that the \
        other node must see behind its own packet filter. Nothing has to listen there: the agents see what \
        arrives, with or without an engine. A port that cannot be reached is an error, because the swarm or \
        the share cannot work without it. If the connection is reset but never arrived, or another computer \
        reports an error, a packet filter refuses it. Without an answer, a packet filter drops it. If a \
        node could not try a port, the result is unknown. A running engine logs one line for each connection \
        and each datagram that it does not recognise. ESP (protocol 50), which encrypted overlay networks \
        need, is not tried.",
    examine,
};

type Port = (u16, Protocol);

fn examine(case: &CheckInput<'_>) -> Vec<Finding> {
    let Some(reach) = case.reach else { return Vec::new() };
    let subjects: BTreeMap<&NodeName, InspectedHost<'_>> =
        case.subjects().map(|subject| (&subject.node.name, subject)).collect();
    let unsent = unsent(reach);
    let mut verdicts: Vec<Finding> = unsent.iter().map(|(from, tries)| outgoing(from, tries)).collect();
    for subject in subjects.values() {
        let name = &subject.node.name;
        let tries: Vec<&Try> = reach.tries.iter().filter(|tried| tried.to == *name).collect();
        let explained = |tried: &Try| unsent.get(&tried.from).is_some_and(|own| own.contains(&tried));
        let mut not_open: BTreeMap<(Port, bool), Vec<&Try>> = BTreeMap::new();
        let mut open: BTreeSet<Port> = BTreeSet::new();
        for tried in &tries {
            let port = (tried.port, tried.protocol);
            match tried.result {
                TryResult::Open => drop(open.insert(port)),
                TryResult::Blocked(_) if explained(tried) => {}
                TryResult::Blocked(_) => not_open.entry((port, true)).or_default().push(tried),
                TryResult::Untried(_) => not_open.entry((port, false)).or_default().push(tried),
            }
        }
        let judged = not_open.iter().map(|((port, blocked), tries)| match blocked {
            true => blocked_at(subject, *port, tries, &subjects),
            false => untried(*port, tries),
        });
        let mut judged: Vec<Finding> = judged.collect();
        if judged.is_empty() && !tries.is_empty() {
            let ports = crate::words::list(&open.iter().map(shown).collect::<Vec<_>>());
            judged.push(Finding::ok(format!("{ports} can be reached by the other nodes")));
        }
        verdicts.extend(judged.into_iter().map(|finding| finding.about([name.clone()])));
    }
    verdicts
}

/// The tries that probably do not leave their sender: it reaches a port on none of several nodes, but other nodes reach
/// that port on each of them.
fn unsent(reach: &Reach) -> BTreeMap<&NodeName, Vec<&Try>> {
    let is_blocked = |tried: &&Try| matches!(tried.result, TryResult::Blocked(_));
    let mut unsent_by: BTreeMap<&NodeName, Vec<&Try>> = BTreeMap::new();
    for tried in reach.tries.iter().filter(is_blocked) {
        let is_same_port = |other: &&Try| (other.port, other.protocol) == (tried.port, tried.protocol);
        let own: Vec<&Try> =
            reach.tries.iter().filter(|other| other.from == tried.from).filter(is_same_port).collect();
        let others_reach = |target: &Try| {
            let mut others = reach.tries.iter().filter(is_same_port).filter(|other| other.to == target.to);
            others.any(|other| other.from != tried.from && other.result == TryResult::Open)
        };
        if own.len() > 1 && own.iter().all(is_blocked) && own.iter().all(|target| others_reach(target)) {
            unsent_by.entry(&tried.from).or_default().push(tried);
        }
    }
    unsent_by
}

fn outgoing(from: &NodeName, tries: &[&Try]) -> Finding {
    let ports = list(tries.iter().map(|tried| shown(&(tried.port, tried.protocol))));
    let finding = Finding::error(format!("cannot reach {ports} on any other node, although other nodes can"));
    let finding = tries.iter().fold(finding, |finding, tried| evidence(finding, tried));
    finding
        .remedy(format!(
            "on {from}: `iptables -S OUTPUT; nft list ruleset` shows the rule that stops the packets; if it \
             is ufw's: `ufw default allow outgoing`"
        ))
        .about([from.clone()])
}

fn blocked_at(
    subject: &InspectedHost<'_>,
    port: Port,
    tries: &[&Try],
    subjects: &BTreeMap<&NodeName, InspectedHost<'_>>,
) -> Finding {
    let froms = list(tries.iter().map(|tried| &tried.from));
    let finding = Finding::error(format!("{} cannot be reached by {froms}: {}", shown(&port), words(tries)));
    let finding = tries.iter().fold(finding, |finding, tried| evidence(finding, tried));
    let filters = opening::filters(subject);
    let finding = filters.into_iter().fold(finding, |finding, (place, text)| finding.seen(place, text));
    let addresses = tries.iter().filter_map(|tried| super::address(subjects.get(&tried.from)?));
    let commands = addresses.map(|from| opening::open(subject, from.addr(), port.0, port.1));
    let finding = commands.fold(finding, Finding::remedy);
    opening::elsewhere(subject).into_iter().fold(finding, Finding::remedy)
}

fn untried(port: Port, tries: &[&Try]) -> Finding {
    let froms = list(tries.iter().map(|tried| &tried.from));
    let finding = Finding::unknown(format!("{} could not be tried from {froms}", shown(&port)));
    tries.iter().fold(finding, |finding, tried| evidence(finding, tried))
}

fn evidence(finding: Finding, tried: &Try) -> Finding {
    let words = match &tried.result {
        TryResult::Open => "it arrives",
        TryResult::Blocked(words) | TryResult::Untried(words) => words,
    };
    finding.seen(tried.way(), words)
}

/// The causes of the failed tries, each once.
fn words(tries: &[&Try]) -> String {
    let words = tries.iter().filter_map(|tried| match &tried.result {
        TryResult::Blocked(words) => Some(words.as_str()),
        _ => None,
    });
    words.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>().join("; ")
}

fn shown((port, protocol): &Port) -> String {
    format!("{port}/{protocol}")
}
