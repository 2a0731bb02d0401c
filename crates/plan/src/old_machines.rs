//! Machines that were given up while they were off. One that boots again goes on with its old work.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use skep_agent::facts::projects::FOLDER;
use skep_agent::host::Fault;
use skep_agent::resource::{Key, Observed, exports};
use skep_base::words::list;
use skep_docker::{Activity, Member};
use skep_inventory::model::{Inventory, Login, Node, NodeName, Role};

use crate::cluster::membership::is_ready;
use crate::cluster::on_disk::OnDisk;
use crate::cluster::quorum::quorum;
use crate::cluster::{ClusterView, Finding, Host, NextCommand, Severity};
use crate::plan::Step;
use crate::plan::projects::name_in;
use crate::script;

/// The label of the swarm with the [`Machines`].
pub const LABEL: &str = "skep.former";

const VERSION: u32 = 1;

const NFS_SERVER: &str = "nfs-server.service";

/// A read-only disk takes no change, so only the stop has to work.
const STOP_SHARES: &str = "# stop serving its shares for good
systemctl disable --quiet --no-reload nfs-server 2>/dev/null
systemctl stop nfs-server
";

/// How long the status looks for a machine.
const WATCHED: SignedDuration = SignedDuration::from_hours(90 * 24);

/// The machines that were not purged yet.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Machines {
    version: u32,
    /// The oldest comes first.
    pub machines: Vec<Machine>,
}

/// How to reach and to recognise a machine that was given up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    /// The node that it was.
    pub name: NodeName,
    /// Its `address`.
    pub address: String,
    /// Its `user`.
    pub user: Option<String>,
    /// Its `port`.
    pub port: Option<u16>,
    /// The ID of the swarm that it was in.
    pub swarm: Option<String>,
    /// When it was given up.
    pub since: Timestamp,
    /// The fingerprints by which `skep serve` recognises it. Empty if skep has ended its work.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_keys: Vec<String>,
}

impl Machines {
    /// The machines that the swarm knows, unless a node has their address now.
    pub fn of(view: &ClusterView<'_>) -> Result<Self, Fault> {
        let mut known = Self::stored(view)?;
        known.machines.retain(|machine| view.inventory.nodes.iter().all(|node| !machine.is_at(node)));
        Ok(known)
    }

    /// All that the swarm knows.
    pub fn stored(view: &ClusterView<'_>) -> Result<Self, Fault> {
        let label = view.membership().ours.as_ref().and_then(|roster| roster.cluster.labels.get(LABEL));
        Ok(label.map(|text| Self::read(text)).transpose()?.unwrap_or_default())
    }

    /// The chosen nodes that are such machines, and have not joined yet. They still do their old work.
    pub fn added_again(&self, view: &ClusterView<'_>) -> Vec<NodeName> {
        let is_old = |(node, host): &(&Node, &Host)| {
            view.choices.includes(&node.name)
                && view.membership().named(&node.name).is_none()
                && view.membership().record(&node.name).is_none_or(|record| !is_ready(record))
                && self.machines.iter().any(|machine| machine.is_at(node) && !machine.is_reused(host))
        };
        view.seen().filter(is_old).map(|(node, _)| node.name.clone()).collect()
    }

    fn read(text: &str) -> Result<Self, Fault> {
        let known = serde_json::from_str(text).ok().filter(|known: &Self| known.version <= VERSION);
        known.ok_or_else(|| Fault::new(format!("the label {LABEL}"), "it is damaged, or from a newer skep"))
    }

    /// The value of the label.
    pub fn text(self) -> String {
        serde_json::json!(Self { version: VERSION, ..self }).to_string()
    }
}

impl Machine {
    /// The machine of a node which is given up now.
    pub fn of(view: &ClusterView<'_>, node: &Node, since: Timestamp) -> Self {
        let ours = view.membership().ours.as_ref().map(|roster| roster.cluster.id.clone());
        let swarm = ours.or_else(|| Some(view.hosts.values().find_map(OnDisk::read)?.swarm));
        Self {
            name: node.name.clone(),
            address: node.address.clone(),
            user: node.login.user.clone(),
            port: node.login.port,
            swarm,
            since,
            host_keys: Vec::new(),
        }
    }

    /// Whether a node has its address.
    pub fn is_at(&self, node: &Node) -> bool {
        node.address == self.address && node.login.port == self.port
    }

    /// Whether the status still looks for it.
    pub fn is_watched(&self, now: Timestamp) -> bool {
        now.duration_since(self.since) < WATCHED
    }

    /// Whether it works in the swarm again, because its replacement has not joined. The status reports that it has
    /// the name of a node, and `skep node rm --purge` would refuse.
    pub fn is_rival(&self, view: &ClusterView<'_>) -> bool {
        view.membership().rivals(&self.name).iter().any(|record| record.addr == self.address)
    }

    /// The machine as a node, with the login of the other nodes. It is the only manager of an inventory of its own.
    pub fn as_node(&self, inventory: &Inventory) -> Node {
        let model = inventory
            .nodes
            .iter()
            .min_by_key(|node| node.login.is_this_computer)
            .expect("an inventory has a node");
        let login = Login {
            connection: None,
            is_this_computer: false,
            user: self.user.clone(),
            port: self.port,
            host_key: None,
            ..model.login.clone()
        };
        Node {
            name: self.name.clone(),
            address: self.address.clone(),
            host_name: None,
            role: Role::Manager,
            mac: None,
            advertise: None,
            login,
            first_login: None,
            labels: [].into(),
            place: model.place,
        }
    }

    /// The machine as a node that gets no password. It may have been stolen, together with its host key.
    pub fn as_untrusted_node(&self, inventory: &Inventory) -> Node {
        let node = self.as_node(inventory);
        Node { login: Login { password: None, sudo_password: None, ..node.login }, ..node }
    }

    /// Whether the host at its address has gone on to another swarm.
    pub fn is_reused(&self, host: &Host) -> bool {
        OnDisk::read(host).zip(self.swarm.as_ref()).is_some_and(|(files, swarm)| files.swarm != *swarm)
    }

    /// The warning if it answers, but cannot be read.
    pub fn unread(&self, fault: &Fault) -> Finding {
        let message = format!("{}, and may do its old work: {fault}", self.is_on_again());
        Finding::warning(message).remedy("switch it off")
    }

    /// The error if it shows its host key to `skep serve`, which has no login there.
    pub fn recognised(&self) -> Finding {
        self.with_purge(Finding::error(format!("{}, and may do its old work", self.is_on_again())))
    }

    fn is_on_again(&self) -> String {
        format!("the old machine of {} is on again at {}", self.name, self.address)
    }

    fn with_purge(&self, finding: Finding) -> Finding {
        let purge = format!("node rm {} --purge", self.address);
        finding
            .remedy(format!("`skep {purge}` ends that, and leaves its data there"))
            .cured_by(NextCommand::Finish(purge))
    }

    /// What the host at its address still does. It is an error if clients may write there.
    pub fn finding(&self, host: &Host) -> Option<Finding> {
        let has = &host.facts.surroundings;
        let leads = host
            .engine()
            .and_then(|engine| engine.swarm.cluster.as_ref())
            .is_some_and(|cluster| cluster.nodes.is_ok());
        let running =
            has.projects.containers.iter().filter(|one| Activity::of(&one.status) <= Activity::Starts);
        let own = running
            .filter(|one| has.projects.notes.iter().any(|note| name_in(note).as_ref() == Some(&one.project)));
        let mut work = Vec::from_iter(leads.then(|| "the services of its old swarm".to_owned()));
        work.extend(BTreeSet::from_iter(own.map(|one| format!("the project {}", one.project))));
        work.extend(has.floating.held.iter().map(|address| format!("the address {address}")));
        work.extend(serves_shares(host).then(|| "its shares".to_owned()));
        let severity = if work.is_empty() { Severity::Warning } else { Severity::Error };
        work.extend(host.facts.backup.is_some().then(|| "its backup timers".to_owned()));
        if work.is_empty() || self.is_reused(host) {
            return None;
        }
        Some(
            self.with_purge(Finding::rated(
                severity,
                format!("{}, with {}", self.is_on_again(), list(&work)),
            )),
        )
    }
}

/// The resources that show whether a machine serves shares.
pub fn keys() -> [Key; 2] {
    [Key::Exports(exports::FILE.into()), Key::Unit(NFS_SERVER.to_owned())]
}

/// Whether skep has written exports on a host.
fn has_exports(host: &Host) -> bool {
    matches!(host.observed.get(&Key::Exports(exports::FILE.into())), Some(Ok(Observed::Exports(found))) if found.text.is_some())
}

fn serves_shares(host: &Host) -> bool {
    let server = host.observed.get(&Key::Unit(NFS_SERVER.to_owned()));
    has_exports(host) && matches!(server, Some(Ok(Observed::Unit(unit))) if unit.runs())
}

/// Whether the swarm of the manager `own` seems to be an old one, because it has lost all other members. That is sure if one
/// of them also refuses the login of its `skep serve`.
pub fn is_deserted(members: &[Member], own: &NodeName) -> bool {
    let mut others = members.iter().filter(|member| member.name() != own.0).peekable();
    others.peek().is_some() && others.all(Member::is_down)
}

/// The steps after which a machine starts nothing of its old work, apart from the tasks of its swarm.
pub fn end_work(view: &ClusterView<'_>, node: &NodeName) -> Vec<Step> {
    let mut steps = vec![stop(view, node)];
    steps.extend(view.hosts.get(node).is_some_and(has_exports).then(|| stop_shares(view, node)));
    steps
}

/// The step that stops its projects, its timers, `skep serve` and its floating addresses.
pub fn stop(view: &ClusterView<'_>, node: &NodeName) -> Step {
    script::step(view, node, "stop-work", include_str!("old_machines/stop.sh").replace("@FOLDER@", FOLDER))
}

/// The step after which no client writes to the shares of a machine.
pub fn stop_shares(view: &ClusterView<'_>, node: &NodeName) -> Step {
    script::step(view, node, "stop-shares", STOP_SHARES.to_owned())
}

/// Whether another manager seems to have gone on without this one: it no longer lists it, and has a quorum of its own. Old
/// managers that meet would elect a leader too.
pub fn may_be_given_up(view: &ClusterView<'_>, node: &NodeName) -> bool {
    let on_disk = &view.membership().on_disk;
    let Some(own) = on_disk.get(node) else { return false };
    let known = |node: &NodeName| &view.hosts[node].facts.swarm_files.managers;
    let mut others =
        on_disk.iter().filter(|(_, files)| files.manager && known(node).contains_key(&files.node_id));
    others.any(|(other, _)| {
        let present = on_disk.values().filter(|files| known(other).contains_key(&files.node_id)).count();
        !known(other).contains_key(&own.node_id) && present >= quorum(known(other).len())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_is_read() {
        let text = r#"{"version":1,"machines":[{"name":"n2","address":"10.0.0.2","user":"pi","port":null,"swarm":"x1","since":"2027-01-02T00:00:00Z"}]}"#;
        assert!(Machines::read(&text.replace(":1,", ":2,")).is_err());
        let machine = Machines::read(text).unwrap().machines.remove(0);
        assert_eq!((&*machine.address, machine.user.as_deref()), ("10.0.0.2", Some("pi")));
        assert!(machine.is_watched("2027-04-01T00:00:00Z".parse().unwrap()));
        assert!(!machine.is_watched("2027-04-03T00:00:00Z".parse().unwrap()));
    }

    #[test]
    fn the_status_gives_no_password_to_a_machine_that_was_given_up() {
        let mut world = crate::world::World::new("home").manager("n1").worker("n2");
        let secret = Some(skep_inventory::SecretSource::File("password".into()));
        let login = &mut world.node_mut("n1").login;
        (login.password, login.sudo_password) = (secret.clone(), secret);
        let machine =
            Machine::of(&world.view_without_audit(), &world.inventory.nodes[1], Timestamp::UNIX_EPOCH);
        let has_passwords = |node: Node| [node.login.password.is_some(), node.login.sudo_password.is_some()];
        assert_eq!(has_passwords(machine.as_node(&world.inventory)), [true; 2]);
        assert_eq!(has_passwords(machine.as_untrusted_node(&world.inventory)), [false; 2]);
    }
}
