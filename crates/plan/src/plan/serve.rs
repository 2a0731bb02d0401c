//! What nodes need for `skep serve`: the program, its settings, its keys and its logins.

mod action;
mod content;
mod host_sums;
mod places;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::host::Fault;
use skep_agent::resource::{Key, Observed, directory};
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::serve::{GitAddress, ServePolicy};

pub use action::{Rights, ServeAction, look_command};
pub use content::Content;
pub use host_sums::ONLY_BY_UP;
pub use host_sums::{files_key, host_sums, project_key};
pub use places::{
    AGENT, GENERATED, HOST_KEYS, LOGIN_NOTE, NEW_FOLDER, NODES_FILE, NOTIFY_FILE, PAGE_PASSWORD,
    PAGE_PROXY_SECRET, PLACES, RUNTIME_FOLDER, SETTINGS_FOLDER, STATE_FOLDER, UNIT, unit_text, with_places,
};
pub use places::{GIVEN_FILES, KEY_REFUSED, LOGIN_KEY};
pub use settings::{KnownNode, SETTINGS_VERSION, Settings, needs_agents, ports, watches};

use super::{Action, PhaseName, Plan, Step};
use crate::cluster::{Finding, Host};

/// The packages that a node needs for it.
pub(super) fn packages(inventory: &Inventory, node: &NodeName) -> Vec<&'static str> {
    let Some(serve) = inventory.serve.as_ref().filter(|serve| serve.policy.on.contains(node)) else {
        return Vec::new();
    };
    let needed = [
        // Since Debian 14, the server does not bring it along.
        Some("openssh-client"),
        serve.policy.repository.as_ref().map(|_| "git"),
        serve.age_key.as_ref().map(|_| "age"),
        serve.git_crypt_key.as_ref().map(|_| "git-crypt"),
    ];
    needed.into_iter().flatten().collect()
}

/// What each run reads of a node for [`is_on`].
pub(super) fn keys() -> [Key; 3] {
    [Key::Unit(UNIT.to_owned()), Key::File(LOGIN_NOTE.into()), Key::Directory(NEW_FOLDER.into())]
}

/// Whether a host has anything of it.
pub fn is_on(host: &Host) -> bool {
    let new_files = host.observed.get(&Key::Directory(NEW_FOLDER.into()));
    host.unit(UNIT).is_some_and(|unit| unit.load != "not-found")
        || host.text(LOGIN_NOTE).is_some()
        || matches!(new_files, Some(Ok(Observed::Directory(directory::Observed::Directory { .. }))))
}

/// What a node has of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Installed {
    /// The SHA-256 of each file, by name.
    pub sums: BTreeMap<String, String>,
    /// Whether an installation has come to its end.
    pub is_complete: bool,
    /// Whether an interrupted run has left files in the [`NEW_FOLDER`]. They may be keys.
    pub is_interrupted: bool,
    /// Whether it runs with these files, and starts at boot.
    pub runs: bool,
    /// The public part of its [`LOGIN_KEY`]. None if an older skep has installed it, which logs in with the deploy key.
    pub login_key: Option<String>,
    /// The public part of its deploy key.
    pub public_key: String,
    /// Whether the repository refused that key at the last look.
    pub key_is_refused: bool,
    /// The nodes to which it has a login.
    pub nodes: Vec<KnownNode>,
    /// Its lines in root's `authorized_keys`.
    pub authorized: Vec<String>,
    /// Whether the node has the [`LOGIN_NOTE`].
    pub has_login_note: bool,
    /// The SHA-256 of the [`AGENT`].
    pub agent: Option<String>,
    /// The node's own host keys, as a known_hosts file.
    pub host_keys: String,
}

impl Installed {
    /// The line of `authorized_keys` that lets this installation log in.
    fn login_line(&self, rights: Rights) -> String {
        rights.line(self.login_key.as_ref().unwrap_or(&self.public_key))
    }
}

/// What should happen to a file of a node that runs it.
#[derive(Debug, Clone)]
pub enum WantedFile {
    /// The node gets this.
    Sent(Content),
    /// The node keeps what it has.
    Kept,
    /// This computer lacks it, so the node keeps its own. If it has none, this is the problem.
    NotHere(Fault),
    /// The node must not have it.
    Absent,
}

/// Files by their names on the node. Host keys that are not among them are removed.
pub type WantedFiles = BTreeMap<String, WantedFile>;

/// Everything that the plan is made from.
pub struct ServeInput<'a> {
    /// What the user wants.
    pub inventory: &'a Inventory,
    /// What the hosts have that answer. A host that the inventory lacks is about to leave it.
    pub installed: &'a BTreeMap<NodeName, Installed>,
    /// The hosts whose login may be changed, and from which it may be removed.
    pub chosen: BTreeSet<NodeName>,
    /// The files of the nodes in `serve.on` that may be changed.
    pub files: BTreeMap<NodeName, WantedFiles>,
    /// The agent of each chosen node, if it needs them.
    pub agents: BTreeMap<NodeName, Content>,
}

/// Plans removals last, so that the keys move with it to another node.
pub fn plan(input: &ServeInput<'_>) -> Plan {
    let on = input.inventory.serve.as_ref().map_or(&[][..], |serve| &serve.policy.on);
    let mut problems = Vec::new();
    let mut serving = Vec::new();
    for node in on {
        let Some((has, wanted)) = input.installed.get(node).zip(input.files.get(node)) else { continue };
        match lacking(has, wanted) {
            Some(fault) => problems.push(problem(node, fault.clone())),
            None => serving.push((node, has, wanted)),
        }
    }
    let with_keys = on.iter().chain(input.installed.keys()).filter_map(|node| {
        let has = input.installed.get(node)?;
        GENERATED.iter().all(|name| has.sums.contains_key(*name)).then_some((node, has))
    });
    let with_keys = with_keys.min_by_key(|(_, has)| has.login_key.is_none());
    let keys = with_keys.or(serving.first().map(|(node, has, _)| (*node, *has)));
    let installs =
        serving.iter().filter_map(|(node, has, wanted)| Some((*node, install(has, wanted, keys?)?)));
    let chosen = || input.installed.iter().filter(|(node, _)| input.chosen.contains(*node));
    let logins = chosen()
        .flat_map(|(node, has)| login(input, node, has, keys).into_iter().map(move |one| (node, one)));
    let (mut steps, warnings) = former_nodes(input);
    // It uses its logins as soon as it starts, but the first start makes their key.
    match with_keys {
        Some(_) => steps.extend(logins.chain(installs)),
        None => steps.extend(installs.chain(logins)),
    }
    let unwanted =
        chosen().filter(|(node, has)| !on.contains(node) && (!has.sums.is_empty() || has.is_interrupted));
    steps.extend(unwanted.map(|(node, _)| (node, ServeAction::Remove)));
    let steps =
        steps.into_iter().map(|(node, action)| Step { node: node.clone(), action: Action::Serve(action) });
    Plan { problems, warnings, ..Plan::of(PhaseName::Serve, steps.collect()) }
}

/// A fault as a problem of a plan.
pub fn problem(node: &NodeName, fault: Fault) -> Finding {
    Finding::of(node, fault.to_string(), fault.help.unwrap_or_default())
}

/// The first file that neither this computer nor the node has.
fn lacking<'w>(has: &Installed, wanted: &'w WantedFiles) -> Option<&'w Fault> {
    wanted.iter().find_map(|(name, file)| match file {
        WantedFile::NotHere(fault) if !has.sums.contains_key(name) => Some(fault),
        _ => None,
    })
}

/// The node whose generated files count, and what it has.
type Keys<'a> = (&'a NodeName, &'a Installed);

fn install(has: &Installed, wanted: &WantedFiles, (keys_of, keys): Keys<'_>) -> Option<ServeAction> {
    let sent = wanted.iter().filter_map(|(name, file)| match file {
        WantedFile::Sent(content) if has.sums.get(name) != Some(&content.sum) => {
            Some((name.clone(), content.clone()))
        }
        _ => None,
    });
    let sent: BTreeMap<_, _> = sent.collect();
    let lacks = |name: &&str| {
        has.sums.get(*name) != keys.sums.get(*name) || has.is_complete && !has.sums.contains_key(*name)
    };
    let copied = GENERATED.into_iter().chain(LOGIN_KEY).filter(lacks);
    let files: Vec<_> = sent.keys().cloned().chain(copied.map(str::to_owned)).collect();
    let is_unwanted = |name: &&String| {
        wanted.get(*name).map_or(name.starts_with(HOST_KEYS), |file| matches!(file, WantedFile::Absent))
    };
    let removed: Vec<_> = has.sums.keys().filter(is_unwanted).cloned().collect();
    let is_due = !files.is_empty() || !removed.is_empty() || !has.runs || has.is_interrupted;
    is_due.then(|| ServeAction::Install { files, removed, keys_of: keys_of.clone(), sent })
}

fn login(
    input: &ServeInput<'_>,
    node: &NodeName,
    has: &Installed,
    keys: Option<Keys<'_>>,
) -> Vec<ServeAction> {
    let Some(rights) = Rights::on(input.inventory, node) else {
        let has_login = !has.authorized.is_empty() || has.has_login_note || has.agent.is_some();
        return Vec::from_iter(has_login.then_some(ServeAction::Revoke));
    };
    let Some((keys_of, keys)) = keys else { return Vec::new() };
    let gets_new_key = keys.login_key.is_none() && !input.files.is_empty();
    let is_authorized = has.has_login_note && has.authorized == [keys.login_line(rights)] && !gets_new_key;
    let authorize = (!is_authorized).then(|| ServeAction::Authorize { keys_of: keys_of.clone(), rights });
    let agent = match input.agents.get(node) {
        Some(agent) if has.agent.as_ref() != Some(&agent.sum) => {
            Some(ServeAction::SendAgent { agent: agent.clone() })
        }
        _ => (has.agent.is_some() && !needs_agents(input.inventory)).then_some(ServeAction::RemoveAgent),
    };
    authorize.into_iter().chain(agent).collect()
}

/// The user's own login to a host has left the inventory with it. If `skep serve` may do everything there, it takes its
/// login away itself. Else the user gets a warning.
fn former_nodes<'a>(input: &ServeInput<'a>) -> (Vec<(&'a NodeName, ServeAction)>, Vec<Finding>) {
    let (mut steps, mut warnings, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    let is_changed = |node: &NodeName| input.chosen.contains(node) || input.files.contains_key(node);
    for (node, has) in input.installed.iter().filter(|(node, _)| is_changed(node)) {
        for host in has.nodes.iter().filter(|host| has_left(input, has, host) && seen.insert(&host.name)) {
            match input.chosen.contains(node) && has.authorized == [has.login_line(Rights::All)] {
                true => steps.push((node, ServeAction::RevokeAt { host: host.clone() })),
                false => warnings.push(login_stays(host)),
            }
        }
    }
    (steps, warnings)
}

/// Whether a host is gone, and has not only got another name or address.
fn has_left(input: &ServeInput<'_>, has: &Installed, host: &KnownNode) -> bool {
    let keys = has.sums.get(&format!("{HOST_KEYS}{}", host.name));
    let answers = |other: &Installed| keys == Some(&Content::new(other.host_keys.as_str()).sum);
    let is_it =
        |node: &KnownNode| node.name == host.name || (&node.address, node.port) == (&host.address, host.port);
    // Without its host keys, no run has reached it, so it has no login.
    keys.is_some()
        && !input.installed.values().any(answers)
        && !KnownNode::all(input.inventory).iter().any(is_it)
}

/// The warning for a host from which skep cannot take the login away.
pub fn login_stays(KnownNode { name, address, .. }: &KnownNode) -> Finding {
    let message =
        format!("{name} leaves the inventory, but the key of `skep serve` can still log in at {address}");
    Finding::warning(message).remedy(
        "if it runs again: as root there, run `sed -i '/^restrict.* skep-serve/d' ~/.ssh/authorized_keys`",
    )
}

/// The SSH server of the repository: its host and its port.
pub fn git_server(policy: &ServePolicy) -> Option<(&str, u16)> {
    let address = GitAddress::read(&policy.repository.as_ref()?.url)?;
    Some((address.host, address.ssh_port?))
}

#[cfg(test)]
mod tests;
