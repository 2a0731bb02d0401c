//! Repairs hosts that were copied from one card. One host keeps the identities that they share, and the others get new
//! ones.
//!
//! The repairs are a plan of their own, which runs first, because all other steps depend on the identity of each host.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use skep_agent::host::engine_data;
use skep_agent::resource::{Change, Key, Resource, basics};
use skep_base::words::list;
use skep_docker::NODE_LABEL;
use skep_inventory::model::{Node, NodeName};

use super::draft::{Draft, keep_to_limit};
use crate::cluster::membership::{NodeStanding, is_manager};
use crate::cluster::twins::{Duplicates, HOST_KEYS, Identity};
use crate::cluster::{Choices, ClusterView, Finding, Host, labelled_name};
use crate::plan::{Action, PhaseName, Plan, Step, validate};
use crate::rules::grouped;

/// Gives a host an identity of its own, or lets its engine start again. A repair that was interrupted can be done again.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Repair {
    /// A machine-id.
    MachineId {
        /// The hash of the old machine-id, from [`skep_agent::facts::System::fingerprint`].
        fingerprint: String,
    },
    /// A host name. The receipt of this change is not kept, because an undo would restore the name of the other host.
    Hostname(Box<Change>),
    /// Keys of the SSH server.
    HostKeys,
    /// An engine ID.
    Engine {
        /// The data directory of the engine.
        root: String,
        /// The swarm membership of another host that the engine has copied, if any.
        member: Option<CopiedMembership>,
    },
    /// A file with which the engine does not start is set aside.
    DamagedFile {
        /// Its path.
        path: std::path::PathBuf,
        /// The unit that reads it: `docker` or `containerd`.
        unit: String,
    },
}

/// A swarm membership that was copied with the card.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopiedMembership {
    /// The node ID of the member.
    pub id: String,
    /// The host that the membership belongs to, and that keeps it.
    pub of: NodeName,
}

/// The directory for new host keys, until they replace the old ones. It is removed afterwards.
pub const KEYS: &str = "/etc/ssh/.skep-keys";

/// This file exists until the next boot if programs still use an old machine-id.
pub const NEW_MACHINE_ID: &str = "/run/skep-new-machine-id";

/// The repairs of clones, and why some cannot be done.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    steps: Vec<(PhaseName, Step)>,
    pub(super) refusals: Vec<Finding>,
}

impl Repair {
    pub(super) fn title(&self) -> String {
        const OWN_ID: &str = "give the engine an ID of its own";
        match self {
            Self::MachineId { .. } => "make a machine-id of its own".to_owned(),
            Self::Hostname(change) => change.describe().title,
            Self::HostKeys => "make SSH host keys of its own, and record them on this computer".to_owned(),
            Self::DamagedFile { path, unit } => {
                format!("rename {0} to {0}.damaged, and start {unit}", path.display())
            }
            Self::Engine { member: None, .. } => OWN_ID.to_owned(),
            Self::Engine { member: Some(CopiedMembership { id, of }), .. } => {
                format!("forget the copied membership of {id}, which {of} keeps, and {OWN_ID}")
            }
        }
    }
}

/// What must be observed on every host to find clones and unfinished repairs. The basics are only needed for repairs.
pub(super) fn keys(choices: &Choices) -> impl Iterator<Item = Key> {
    let files = HOST_KEYS.map(str::to_owned).into_iter().chain([begun(), NEW_MACHINE_ID.to_owned()]);
    files.map(|path| Key::File(path.into())).chain(choices.repair_clones.then_some(Key::Basics(())))
}

/// The list of the old keys. It exists from before the new keys are used until the old ones are no longer trusted.
fn begun() -> String {
    format!("{KEYS}/old")
}

/// Whether a host must be rebooted before all its programs use the new machine-id.
pub(super) fn awaits_reboot(host: &Host) -> bool {
    host.text(NEW_MACHINE_ID).is_some()
}

/// Warns of hosts that may already have new host keys while their old keys are still trusted. A comparison of keys no
/// longer finds these hosts.
pub(super) fn cut_short(view: &ClusterView<'_>) -> Vec<Finding> {
    let finding = |name: &NodeName| {
        let message = format!(
            "{name} was getting new SSH host keys when the run was interrupted: its old keys are still trusted"
        );
        Finding::of(name, message, "run `skep up --repair-clones`, which finishes this")
    };
    let begun = view.seen().filter(|(_, host)| host.text(&begun()).is_some());
    begun.map(|(node, _)| finding(&node.name)).collect()
}

/// The repairs, which are done before everything else. Empty if there are no clones, or if the user did not ask for
/// repairs.
pub fn repairs(view: &ClusterView<'_>) -> Plan {
    let (steps, mut draft) = (read(view).steps, Draft::default());
    if !steps.is_empty() {
        draft.plan.refusals = validate::refusals(view);
        draft.plan.warn([more_later(&steps)]);
    }
    steps.into_iter().for_each(|(phase, step)| draft.phase(phase).push(step));
    keep_to_limit(view, &mut draft);
    draft.finish()
}

fn more_later(steps: &[(PhaseName, Step)]) -> Finding {
    let nodes: BTreeSet<_> = steps.iter().map(|(_, step)| step.node.clone()).collect();
    let nodes: Vec<NodeName> = nodes.into_iter().collect();
    Finding::new(
        &nodes,
        format!("skep plans the other steps after the repair of {}", list(&nodes)),
        "addresses from DHCP may change at the next boot",
    )
}

/// Plans the repairs. Plans none if the user did not ask for them.
pub(super) fn read(view: &ClusterView<'_>) -> Repairs {
    let mut repairs = Repairs::default();
    if !view.choices.repair_clones {
        return repairs;
    }

    let copies = copies(view, &mut repairs);
    let rank = |name: &NodeName| match view.membership().standing(name) {
        _ if copies.contains_key(name) => 2,
        NodeStanding::Member { .. } => 0,
        _ => 1,
    };
    for identity in [Identity::Machine, Identity::Hostname, Identity::HostKey, Identity::Engine] {
        for twins in identity.lasting(view).into_iter().filter(|twins| concerns(view, twins)) {
            if repairs.is_one_machine(view, &twins) {
                continue;
            }
            let keeper = keeper(view, identity, &twins, &rank);
            let others = view.inventory.nodes.iter().filter(|node| twins.nodes.contains(&node.name));
            // The repair of a copied membership also gives the engine a new ID.
            let done = |node: &&Node| identity == Identity::Engine && copies.contains_key(&node.name);
            for node in others.filter(|node| Some(&node.name) != keeper && !done(node)) {
                repairs.repair(view, identity, node);
            }
        }
    }
    for (node, host) in view.seen() {
        if let Some(member) = copies.get(&node.name) {
            repairs.engine(view, node, Some(member.clone()));
        }
        if host.text(&begun()).is_some() && view.choices.includes(&node.name) {
            repairs.step(view, node, Repair::HostKeys);
        }
    }
    repairs
}

/// The hosts that have copied the swarm membership of another host, each with that membership.
fn copies(view: &ClusterView<'_>, repairs: &mut Repairs) -> BTreeMap<NodeName, CopiedMembership> {
    let mut copies = BTreeMap::new();
    for twins in Identity::Member.twins(view).into_iter().filter(|twins| concerns(view, twins)) {
        if repairs.is_one_machine(view, &twins) {
            continue;
        }
        match member(view, &twins) {
            Ok(member) => {
                let copied = CopiedMembership { id: twins.value.clone(), of: member.clone() };
                let others = twins.nodes.iter().filter(|name| *name != member);
                copies.extend(others.map(|name| (name.clone(), copied.clone())));
            }
            Err(cause) => repairs.refusals.push(Finding::new(
                &twins.nodes,
                format!(
                    "{} all claim to be the member {}, and skep cannot tell which of them it is: {cause}",
                    list(&twins.nodes),
                    twins.value
                ),
                "on the copy, stop the engine, remove /var/lib/docker/swarm and start the engine \
                       again; then run the same command again",
            )),
        }
    }
    copies
}

/// The host that the shared membership belongs to. Fails with the reason if this is not certain.
///
/// An engine remembers the address under which it joined, and a copy usually has another address. But DHCP servers give
/// the same lease to hosts with the same machine-id. Therefore the MAC address in the inventory must confirm the host,
/// and the swarm's record must not have another name. A membership that is taken from the wrong host cannot be
/// restored.
fn member<'a>(view: &ClusterView<'_>, twins: &'a Duplicates) -> Result<&'a NodeName, String> {
    let has_address = |name: &&NodeName| view.hosts.get(*name).is_some_and(has_its_address);
    let name = match twins.nodes.iter().filter(has_address).collect::<Vec<_>>()[..] {
        [name] => name,
        [] => return Err("none of them has the address under which it joined".to_owned()),
        _ => return Err("more than one of them has the address under which it joined".to_owned()),
    };
    let Some(record) = view.membership().by_id(&twins.value) else {
        return Err("no manager of the inventory's swarm has it in its records".to_owned());
    };
    let told = format!("{name} has the address under which it joined, but");
    match (labelled_name(record), has_its_card(view, name)) {
        (_, Some(false)) => Err(format!("{told} not the network card that `mac` in the inventory names")),
        (Some(label), _) if *label != name.0 => Err(format!("{told} the swarm knows it as {label}")),
        (_, None) => Err(format!("{told} `mac` of {name} in the inventory must confirm it")),
        (None, _) if is_manager(record) => Err(format!("{told} the swarm has no label {NODE_LABEL} for it")),
        (_, Some(true)) => Ok(name),
    }
}

/// Whether a host has the network card that the inventory names. None if the inventory names no card.
fn has_its_card(view: &ClusterView<'_>, name: &NodeName) -> Option<bool> {
    let mac = view.inventory.node(name)?.mac.as_ref()?;
    let interfaces = view.hosts.get(name).into_iter().flat_map(|host| &host.facts.network);
    Some(interfaces.into_iter().any(|interface| interface.mac == *mac))
}

/// Whether any of these hosts may be changed.
fn concerns(view: &ClusterView<'_>, twins: &Duplicates) -> bool {
    twins.nodes.iter().any(|name| view.choices.includes(name))
}

fn has_its_address(host: &Host) -> bool {
    let told = host.engine().and_then(|running| running.swarm.node_addr.parse::<IpAddr>().ok());
    told.is_some_and(|told| host.facts.network.iter().any(|interface| interface.has(told)))
}

/// The host that keeps a shared identity: the member of our swarm, or else the first host. A host name stays with the
/// node of this name.
fn keeper<'a>(
    view: &ClusterView<'a>,
    identity: Identity,
    twins: &Duplicates,
    rank: &dyn Fn(&NodeName) -> u8,
) -> Option<&'a NodeName> {
    let names =
        || view.inventory.nodes.iter().map(|node| &node.name).filter(|name| twins.nodes.contains(name));
    let named = names().find(|name| identity == Identity::Hostname && name.0 == twins.value);
    named.or_else(|| names().min_by_key(|name| rank(name)))
}

impl Repairs {
    /// Whether there are no repairs and no refusals.
    pub(super) fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.refusals.is_empty()
    }

    /// Whether some of these nodes are the same machine, which is in the inventory several times. Such nodes are
    /// refused.
    fn is_one_machine(&mut self, view: &ClusterView<'_>, twins: &Duplicates) -> bool {
        let boot = |name: &NodeName| view.hosts.get(name).map_or("", |host| &host.facts.system.boot_id);
        let boots = grouped(twins.nodes.iter().map(|name| (boot(name), name.clone())));
        let Some((_, nodes)) = boots.into_iter().find(|(boot, nodes)| !boot.is_empty() && nodes.len() > 1)
        else {
            return false;
        };
        let message = format!("{} are the same machine: they have the same boot ID", list(&nodes));
        Finding::new(&nodes, message, "remove all but one of them from the inventory")
            .merge_into(&mut self.refusals);
        true
    }

    fn repair(&mut self, view: &ClusterView<'_>, identity: Identity, node: &Node) {
        let name = &node.name;
        let Some(host) = view.hosts.get(&node.name) else { return };
        let repair = match identity {
            Identity::Machine => Repair::MachineId { fingerprint: host.facts.system.fingerprint() },
            Identity::HostKey if node.login.host_key.is_some() => {
                let message = format!(
                    "{name} gets no host key of its own: `host_key` in the inventory requires its current key"
                );
                let help = format!("remove `host_key` of {name}: the new key is recorded in known_hosts");
                return self.refusals.push(Finding::of(name, message, help));
            }
            Identity::HostKey => Repair::HostKeys,
            Identity::Hostname => {
                let desired = basics::Desired { hostname: Some(node.name.0.clone()), ..Default::default() };
                let resource = Resource::Basics(desired);
                let observed = host.observed.get(&resource.key()).and_then(|observed| observed.as_ref().ok());
                let change = observed.and_then(|observed| resource.diff(observed).ok().flatten());
                let Some(change) = change else { return };
                Repair::Hostname(Box::new(change))
            }
            Identity::Engine | Identity::Member
                if *view.membership().standing(name) == NodeStanding::Outside =>
            {
                return self.engine(view, node, None);
            }
            Identity::Engine | Identity::Member => {
                let message = format!("{name} gets no engine ID of its own: its engine is in a swarm");
                let help = format!(
                    "drain it (`docker node update --availability drain`), then run `systemctl stop docker && rm \
                     /var/lib/docker/engine-id /etc/docker/key.json; systemctl start docker` on {name}"
                );
                return self.refusals.push(Finding::of(name, message, help));
            }
        };
        self.step(view, node, repair);
    }

    fn engine(&mut self, view: &ClusterView<'_>, node: &Node, member: Option<CopiedMembership>) {
        let engine = view.hosts.get(&node.name).and_then(Host::engine);
        let root = engine.map(|running| running.settings.root.as_str()).filter(|root| root.starts_with('/'));
        let root = root.unwrap_or(engine_data::DEFAULT_DATA_ROOT).to_owned();
        self.step(view, node, Repair::Engine { root, member });
    }

    fn step(&mut self, view: &ClusterView<'_>, Node { name, .. }: &Node, repair: Repair) {
        if !view.choices.includes(name) {
            let message = format!("{name} is a copy of another node's SD card, and `--limit` leaves it out");
            // The finding names no nodes, because `--limit` would hide it otherwise.
            return Finding::new(&[], message, format!("add {name} to `--limit`"))
                .merge_into(&mut self.refusals);
        }
        let phase =
            if matches!(repair, Repair::Engine { .. }) { PhaseName::Engine } else { PhaseName::FirstLogin };
        let step = (phase, Step { node: name.clone(), action: Action::Repair(repair) });
        if !self.steps.contains(&step) {
            self.steps.push(step);
        }
    }
}
