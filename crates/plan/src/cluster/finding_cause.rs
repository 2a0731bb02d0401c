//! Why a finding is there, for code that has to know. Code never searches the words of a finding.

use skep_base::words::list;
use skep_inventory::model::NodeName;

/// The kind of a finding. A plan shows its warnings in this order, so the worst stands next to the question.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Advice about a compose file, which `skep stack check` gives.
    Style,
    /// It is so whatever the plan does.
    Standing(Standing),
    /// The other steps can only be planned after these.
    MoreLater,
    /// The user may owe a commit.
    Reminder,
    /// An engine gets no answer from a registry.
    Registry,
    /// So many managers are off that no other one may fail.
    NoSpareManager,
    /// Only people need to know it.
    #[default]
    Other,
    /// It stands for one or more causes, which have this sum.
    Several(u16),
    /// A service waits for a volume or folder.
    WaitsForData,
    /// A node keeps its own version of one of the user's files.
    OwnVersion,
    /// A service does not get an image that a rollback has taken from it.
    TakenBack,
    /// A service cannot reach another one.
    Unreachable,
    /// A service stays down.
    Downtime,
    /// Data are in danger.
    Data(DataRisk),
}

impl Cause {
    /// Whether the plan itself costs data, or leaves a service down.
    pub fn is_loss(self) -> bool {
        matches!(self, Self::Downtime | Self::Data(DataRisk::Killed | DataRisk::Replaced | DataRisk::Deleted))
    }
}

/// What may happen to data, the worst last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DataRisk {
    /// They have no backup.
    NoBackup,
    /// They stay on a node that leaves.
    StayBehind,
    /// Their service may move without them.
    MayMove,
    /// Their task is killed while it writes.
    Killed,
    /// Two tasks may write to them.
    TwoWriters,
    /// Their service gets other files in their place.
    Replaced,
    /// They are deleted.
    Deleted,
}

/// A lasting condition. A plan only names it, and the audit has the effect and the fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// The inventory has one manager.
    OneManager,
    /// The swarm has members that the inventory lacks.
    OtherMembers,
    /// A kernel lacks IP_VS.
    NoVirtualIps,
    /// A kernel cannot limit containers.
    NoLimits,
    /// Kernel and packages have different architectures.
    MixedArchitecture,
    /// The backups of a node are on that node.
    BackupsOnNode,
}

impl Standing {
    /// The ID of the check that reports it.
    pub fn check(self) -> &'static str {
        match self {
            Self::OneManager => "swarm-managers",
            Self::OtherMembers => "swarm-members",
            Self::NoVirtualIps => "kernel-swarm",
            Self::NoLimits => "cgroup",
            Self::MixedArchitecture => "architecture",
            Self::BackupsOnNode => "volume-backups",
        }
    }

    /// A few words for it.
    pub fn summary(self, nodes: &[NodeName]) -> String {
        let nodes = if nodes.len() > 4 { format!("{} nodes", nodes.len()) } else { list(nodes) };
        match self {
            Self::OneManager => "the swarm has only 1 manager".to_owned(),
            Self::OtherMembers => "the swarm has members that are not in the inventory".to_owned(),
            Self::NoVirtualIps => format!("the kernel of {nodes} lacks CONFIG_IP_VS"),
            Self::NoLimits => format!("limits of containers do not work on {nodes}"),
            Self::MixedArchitecture => format!("the packages of {nodes} do not fit the kernel"),
            Self::BackupsOnNode => format!("the backups of {nodes} are lost together with their node"),
        }
    }
}
