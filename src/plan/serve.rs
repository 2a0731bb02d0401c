//! What nodes need for `skep serve`: the program, its settings and its keys.

mod host_sums;

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

pub use host_sums::{files_key, host_sums};

use super::{Action, PhaseName, Plan, Step};
use crate::inventory::model::{Inventory, NodeName};
use crate::inventory::serve::{GitAddress, ServePolicy};
use crate::words::list;

/// Its unit.
pub const UNIT: &str = "skep-serve.service";
/// The text of its unit.
pub const UNIT_TEXT: &str = include_str!("serve/skep-serve.service");
/// The folder with its settings and keys.
pub const SETTINGS_FOLDER: &str = "/etc/skep/serve";
/// The files that a node makes once. All others get copies.
pub const GENERATED: [&str; 3] = ["key", "key.pub", "secret"];
/// Version of [`Settings`].
pub const SETTINGS_VERSION: u32 = 1;

/// What `skep up` has told `skep serve`, in `settings.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// See [`SETTINGS_VERSION`].
    pub version: u32,
    /// The name of the swarm.
    pub cluster: String,
    /// The name of the inventory's file.
    pub file_name: String,
    /// The section `serve`.
    pub policy: ServePolicy,
    /// What the hosts were given; see [`host_sums`]. Only the sum of `serve` if pushes change the rest.
    pub host_sums: BTreeMap<String, String>,
}

impl Settings {
    /// The settings that an inventory wants.
    pub fn of(inventory: &Inventory, policy: &ServePolicy) -> Self {
        let mut host_sums = host_sums(inventory);
        host_sums.retain(|part, _| part == "serve" || !policy.changes_hosts(inventory));
        Self {
            version: SETTINGS_VERSION,
            cluster: inventory.name.clone(),
            file_name: inventory.path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            policy: policy.clone(),
            host_sums,
        }
    }
}

/// A change of `skep serve` on a node. It names files, but has neither their content nor their sums.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServeAction {
    /// Sends files, and starts it again.
    Install {
        /// The names of the files.
        files: Vec<String>,
        /// The node whose [`GENERATED`] files count.
        keys_of: NodeName,
        /// The node's architecture, as `uname -m` names it.
        machine: String,
        /// The folder in which the user keeps programs for other architectures.
        programs: Option<PathBuf>,
    },
    /// Lets it log in as root with the key that this node has.
    Authorize {
        /// The node with the key.
        keys_of: NodeName,
    },
    /// Takes that login away.
    Revoke,
    /// Removes it with its keys and its log.
    Remove,
}

impl ServeAction {
    /// Describes the action for the user.
    pub fn title(&self) -> String {
        match self {
            Self::Install { files, .. } if files.is_empty() => "start `skep serve`".to_owned(),
            Self::Install { files, .. } if files.iter().any(|name| name == "node") => {
                "install and start `skep serve`".to_owned()
            }
            Self::Install { files, .. } => format!("restart `skep serve` with its new {}", list(files)),
            Self::Authorize { .. } => "let `skep serve` log in as root".to_owned(),
            Self::Revoke => "take the login of `skep serve` away".to_owned(),
            Self::Remove => "remove `skep serve` with its keys and its log".to_owned(),
        }
    }
}

/// The packages that a node needs for it.
pub(super) fn packages(inventory: &Inventory, node: &NodeName) -> Vec<&'static str> {
    let Some(serve) = inventory.serve.as_ref().filter(|serve| serve.policy.on.contains(node)) else {
        return Vec::new();
    };
    let needed = [
        serve.policy.repository.as_ref().map(|_| "git"),
        serve.age_key.as_ref().map(|_| "age"),
        serve.git_crypt_key.as_ref().map(|_| "git-crypt"),
    ];
    needed.into_iter().flatten().collect()
}

/// What a node has of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Installed {
    /// The SHA-256 of each file, by name.
    pub sums: BTreeMap<String, String>,
    /// Whether it runs with these files, and starts at boot.
    pub runs: bool,
    /// Its public key.
    pub public_key: String,
    /// The keys of `skep serve` with which root may log in.
    pub authorized: Vec<String>,
}

/// What a node that runs it should have.
#[derive(Debug, Clone, Default)]
pub struct WantedFiles {
    /// The SHA-256 of each file that comes from this computer. None if the file is not here, and the node keeps its own.
    pub sums: BTreeMap<String, Option<String>>,
    /// The node's architecture.
    pub machine: String,
}

/// Plans installations first and removals last, so that the keys move with it to another node.
pub fn plan(
    policy: Option<&ServePolicy>,
    installed: &BTreeMap<NodeName, Installed>,
    wanted: &BTreeMap<NodeName, WantedFiles>,
    programs: Option<&PathBuf>,
) -> Plan {
    let on = policy.map_or(&[][..], |policy| &policy.on);
    let mut serving = on.iter().filter(|node| wanted.contains_key(*node));
    let has_keys = |node: &&NodeName| {
        installed.get(*node).is_some_and(|has| GENERATED.iter().all(|name| has.sums.contains_key(*name)))
    };
    let keys_of = on.iter().chain(installed.keys()).find(has_keys).or(serving.clone().next());
    let keys = keys_of.and_then(|node| installed.get(node)).cloned().unwrap_or_default();
    let install = |node: &NodeName| {
        let (has, wanted) = (installed.get(node)?, &wanted[node]);
        let files = differing(has, wanted, &keys);
        let (keys_of, machine, programs) = (keys_of?.clone(), wanted.machine.clone(), programs.cloned());
        (!files.is_empty() || !has.runs).then_some(ServeAction::Install { files, keys_of, machine, programs })
    };
    let login = |has: &Installed| match policy.is_some_and(|policy| policy.hosts) {
        true if has.authorized == [keys.public_key.clone()] => None,
        true => Some(ServeAction::Authorize { keys_of: keys_of?.clone() }),
        false => (!has.authorized.is_empty()).then_some(ServeAction::Revoke),
    };
    let unwanted = installed.iter().filter(|(node, has)| !on.contains(node) && !has.sums.is_empty());
    let steps = (&mut serving).filter_map(|node| Some((node, install(node)?)));
    let steps = steps
        .chain(installed.iter().filter_map(|(node, has)| Some((node, login(has)?))))
        .chain(unwanted.map(|(node, _)| (node, ServeAction::Remove)));
    let steps = steps.map(|(node, action)| Step { node: node.clone(), action: Action::Serve(action) });
    Plan::of(PhaseName::Serve, steps.collect())
}

fn differing(has: &Installed, wanted: &WantedFiles, keys: &Installed) -> Vec<String> {
    let sent = wanted.sums.iter().filter_map(|(name, sum)| Some((name.as_str(), sum.as_ref()?)));
    let copied = GENERATED.into_iter().filter_map(|name| Some((name, keys.sums.get(name)?)));
    let differing = sent.chain(copied).filter(|(name, sum)| has.sums.get(*name) != Some(sum));
    differing.map(|(name, _)| name.to_owned()).collect()
}

/// The SSH server of the repository: its host and its port.
pub fn git_server(policy: &ServePolicy) -> Option<(&str, u16)> {
    let address = GitAddress::read(&policy.repository.as_ref()?.url)?;
    Some((address.host, address.ssh_port?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::serve::tests::policy;

    fn with(keys: &str) -> Installed {
        let sums = GENERATED.into_iter().map(|name| (name, keys)).chain([("skep", "new")]);
        let sums = sums.map(|(name, sum)| (name.to_owned(), sum.to_owned())).collect();
        Installed { sums, runs: true, public_key: keys.to_owned(), authorized: Vec::new() }
    }

    fn steps(policy: Option<&ServePolicy>, installed: [Installed; 3]) -> Vec<String> {
        let installed = ["n1", "n2", "n3"].map(NodeName::from).into_iter().zip(installed).collect();
        let sums = [("skep".to_owned(), Some("new".to_owned())), ("age-key".to_owned(), None)].into();
        let files = WantedFiles { sums, machine: "aarch64".to_owned() };
        let wanted = policy.iter().flat_map(|policy| &policy.on).map(|node| (node.clone(), files.clone()));
        let plan = plan(policy, &installed, &wanted.collect(), None);
        let line = |step: &Step| match &step.action {
            Action::Serve(ServeAction::Install { files, keys_of, .. }) => {
                format!("{} {files:?} {keys_of}", step.node)
            }
            action => format!("{} {}", step.node, action.describe().title),
        };
        plan.steps().map(|(_, step)| line(step)).collect()
    }

    #[test]
    fn the_first_node_makes_the_keys_and_a_second_run_does_nothing() {
        assert_eq!(steps(Some(&policy()), Default::default()), [r#"n1 ["skep"] n1"#, r#"n2 ["skep"] n1"#]);
        assert_eq!(steps(Some(&policy()), [with("a"), with("a"), Installed::default()]), [""; 0]);
        let stopped = Installed { runs: false, ..with("a") };
        assert_eq!(steps(Some(&policy()), [stopped, with("a"), Installed::default()]), ["n1 [] n1"]);
    }

    #[test]
    fn the_keys_move_before_their_old_node_loses_them() {
        let policy = ServePolicy { on: vec!["n1".into()], ..policy() };
        assert_eq!(
            steps(Some(&policy), [Installed::default(), Installed::default(), with("a")]),
            [
                r#"n1 ["skep", "key", "key.pub", "secret"] n3"#,
                "n3 remove `skep serve` with its keys and its log"
            ]
        );
    }

    #[test]
    fn logins_follow_the_key_hosts() {
        let open = |key: &str| Installed { authorized: vec![key.to_owned()], ..with("a") };
        let hosts = ServePolicy { hosts: true, ..policy() };
        let steps = |policy| steps(Some(policy), [open("a"), open("old"), Installed::default()]);
        assert_eq!(steps(&hosts), ["n2", "n3"].map(|node| format!("{node} let `skep serve` log in as root")));
        assert_eq!(
            steps(&policy()),
            ["n1", "n2"].map(|node| format!("{node} take the login of `skep serve` away"))
        );
    }

    #[test]
    fn settings_of_version_1_are_read() {
        let settings: Settings =
            serde_json::from_str(include_str!("../../tests/fixtures/serve/settings-v1.json")).unwrap();
        assert_eq!((settings.version, settings.policy), (1, policy()));
    }
}
