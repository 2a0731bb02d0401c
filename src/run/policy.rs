//! What a command wants of the code below it. That code asks these types, and never which command runs.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::resource::Key;
use skep_event::Command;
use skep_inventory::model::NodeName;
use skep_plan::absent::Comeback;

/// How the stages and the deployments of a run behave.
#[derive(Clone, Default)]
pub(crate) struct Policy {
    /// The run makes the cluster what the inventory says.
    pub(crate) follows_inventory: bool,
    /// The run ends with its plan.
    pub(crate) only_plans: bool,
    /// The user has chosen the limit. So the run changes no other node, but fails for each check.
    pub(crate) has_users_limit: bool,
    /// The run places the files of a journal, not those of this computer.
    pub(crate) places_earlier_files: bool,
    /// The run may end a fault of the network, so it tries the network again.
    pub(crate) retries_network: bool,
    pub(crate) deploys: Deploys,
    /// The data of the stacks have yet to come from backups. Until then, no stack can be planned, and a wrong compose file must not
    /// hold up the others.
    pub(crate) awaits_data: bool,
    /// The node of the limit has another machine, which has none of its files.
    pub(crate) has_new_machine: bool,
    /// The nodes whose work goes to the others.
    pub(crate) given_up: Vec<NodeName>,
    /// The projects that keep the folders which they have got from backups, each with its services that stay stopped.
    pub(crate) restored_projects: BTreeMap<String, BTreeSet<String>>,
}

/// What a run takes from the user's files. Everything else comes back as it ran.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Deploys {
    #[default]
    Everything,
    /// The swarm's stacks and `files`, for a swarm that no longer knows what ran.
    SwarmStacks,
    NoEdit,
}

/// How a run reads the hosts.
#[derive(Default)]
pub(crate) struct Reading {
    pub(crate) depth: Depth,
    /// The resources to read on each node. None if they follow from the inventory.
    pub(crate) keys: Option<BTreeMap<NodeName, Vec<Key>>>,
    /// The first reading does not try these nodes.
    pub(crate) left_out: Vec<NodeName>,
    /// The first reading waits for nodes that are booting after a power cut.
    pub(crate) awaits_power: bool,
    /// The swarm of the hosts was given up, so its tasks are not read, and no safeguard applies to them.
    pub(crate) ignores_tasks: bool,
}

/// What is read besides the facts and the resources.
#[derive(Clone, Copy, Default)]
pub(crate) enum Depth {
    #[default]
    Nothing,
    Shares,
    Usage,
    Inspection,
}

impl Policy {
    pub(crate) fn of(command: &Command) -> Self {
        Self {
            follows_inventory: command.follows_inventory(),
            only_plans: command.only_plans(),
            has_users_limit: matches!(command, Command::Up | Command::Plan),
            places_earlier_files: *command == Command::Undo,
            retries_network: *command == Command::NodeReboot,
            ..Self::default()
        }
    }

    pub(crate) fn gives_nodes_up(&self) -> bool {
        !self.given_up.is_empty()
    }

    /// Whether `skep up` waits until this run is finished.
    pub(crate) fn holds_up_others(&self) -> bool {
        self.gives_nodes_up() || (self.has_new_machine && !self.restored_projects.is_empty())
    }
}

impl Deploys {
    pub(crate) fn after(comeback: Comeback) -> Self {
        if comeback == Comeback::FromFiles { Self::SwarmStacks } else { Self::NoEdit }
    }
}

impl Reading {
    pub(crate) fn of(command: &Command) -> Self {
        let depth = match command {
            Command::Audit => Depth::Inspection,
            Command::Status => Depth::Usage,
            _ if command.follows_inventory() => Depth::Shares,
            _ => Depth::Nothing,
        };
        Self { depth, awaits_power: *command == Command::Start, ..Self::default() }
    }
}
