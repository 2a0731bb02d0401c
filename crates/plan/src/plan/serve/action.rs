//! The steps that install and remove `skep serve`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_base::words::list;
use skep_inventory::model::{Inventory, NodeName};

use super::{AGENT, Content, KnownNode, needs_agents};

/// What `skep serve` may do on a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rights {
    /// Everything that root may do.
    #[default]
    All,
    /// Read the node's state, and pull and remove images.
    Read,
}

impl Rights {
    /// What an inventory wants. None if `skep serve` needs no login.
    pub fn of(inventory: &Inventory) -> Option<Self> {
        let changes_hosts = inventory.serve.as_ref().is_some_and(|serve| serve.policy.hosts);
        if changes_hosts { Some(Self::All) } else { needs_agents(inventory).then_some(Self::Read) }
    }

    /// The same for one node. A compose file can do all that root can, so no login for projects could be a limited one.
    pub fn on(inventory: &Inventory, node: &NodeName) -> Option<Self> {
        inventory.node(node)?;
        let policy = &inventory.serve.as_ref()?.policy;
        let deploys =
            |project: &&str| policy.repository.is_some() || crate::project_rules::names(policy, project);
        if inventory.projects_on(node).iter().any(deploys) { Some(Self::All) } else { Self::of(inventory) }
    }

    /// The line in root's `authorized_keys` that gives them to a public key.
    pub fn line(self, key: &str) -> String {
        match self {
            Self::All => format!("restrict {key}"),
            Self::Read => format!("restrict,command=\"{}\" {key}", look_command()),
        }
    }
}

/// The command that reports a node's state.
pub fn look_command() -> String {
    format!("{AGENT} look")
}

/// A change of `skep serve` on a node. As JSON, it names files, but has neither their content nor their sums.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServeAction {
    /// Sends and removes files, and starts it again.
    Install {
        /// The names of the files that are new or changed.
        files: Vec<String>,
        /// The names of the files that are no longer wanted.
        #[serde(default)]
        removed: Vec<String>,
        /// The node whose [`GENERATED`](super::GENERATED) files count.
        keys_of: NodeName,
        /// The files that come from this computer.
        #[serde(skip)]
        sent: BTreeMap<String, Content>,
    },
    /// Lets it log in as root with the key that another node has.
    Authorize {
        /// The node with the key.
        keys_of: NodeName,
        /// What the login may do.
        #[serde(default)]
        rights: Rights,
    },
    /// Installs the agent with which it reads the node.
    SendAgent {
        /// The program.
        #[serde(skip)]
        agent: Content,
    },
    /// Removes that agent.
    RemoveAgent,
    /// Takes the login and the agent away.
    Revoke,
    /// Uses its own login to a host that has left the inventory, to take that login away.
    RevokeAt {
        /// The host.
        host: KnownNode,
    },
    /// Removes it with its keys and its log.
    Remove,
}

impl ServeAction {
    /// Describes the action for the user.
    pub fn title(&self) -> String {
        match self {
            Self::Install { files, .. } if files.iter().any(|name| name == "node") => {
                "install and start `skep serve`".to_owned()
            }
            Self::Install { files, removed, .. } => match (list(files), list(removed)) {
                (new, gone) if new.is_empty() && gone.is_empty() => "start `skep serve`".to_owned(),
                (new, gone) if gone.is_empty() => format!("restart `skep serve` with its new {new}"),
                (new, gone) if new.is_empty() => format!("restart `skep serve` without its {gone}"),
                (new, gone) => format!("restart `skep serve` with its new {new}, and without its {gone}"),
            },
            Self::Authorize { rights: Rights::All, .. } => "let `skep serve` log in as root".to_owned(),
            Self::Authorize { rights: Rights::Read, .. } => {
                "let `skep serve` log in as root, only to read this node's state, to pull and remove images, and to start backups".to_owned()
            }
            Self::SendAgent { .. } => "install the agent that reads this node for `skep serve`".to_owned(),
            Self::RemoveAgent => "remove the agent that reads this node for `skep serve`".to_owned(),
            Self::Revoke => "take the login of `skep serve` away".to_owned(),
            Self::RevokeAt { host } => {
                format!(
                    "take the login of `skep serve` away from {}, which has left the inventory",
                    host.name
                )
            }
            Self::Remove => "remove `skep serve` with its keys and its log".to_owned(),
        }
    }
}
