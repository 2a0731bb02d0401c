//! A finding with an identity, so that it is known again in the next look although its words have changed.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Cause, Finding};

/// What is wrong. Causes come before their effects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProblemKind {
    /// No node answers, so the network of the watcher itself may be down.
    NothingAnswers,
    /// The swarm has no leader, or no manager answers for it.
    NoQuorum,
    /// The swarm has given a node up, or the node has stopped answering.
    NodeDown,
    /// No more manager may fail, although the inventory has one to spare.
    NoSpareManager,
    /// A disk that a node needs is not mounted, or has become read-only.
    DiskFailed,
    /// A disk has 95 % of its bytes or inodes used.
    DiskFull,
    /// A disk has 90 % of its bytes or inodes used.
    DiskNearlyFull,
    /// The supply of a board is too weak.
    UnderVoltage,
    /// The kernel of a node has killed a process for lack of memory, in the last ten minutes.
    OutOfMemory,
    /// `skep serve` could not deploy a commit or an image, or it does not run.
    DeployFailed,
    /// An update of a service was paused, or hangs.
    UpdateFailed,
    /// The swarm has taken an update of a service back by itself, in the last hour.
    RolledBack,
    /// No node holds a floating address, or several do.
    FloatingAddress,
    /// The firewall of a node does not run.
    FirewallOff,
    /// A container runs beside the service that has replaced it, or one service runs under two names.
    TwoWriters,
    /// A service has no running task.
    NoTask,
    /// One task of a service has failed three times in ten minutes.
    Crashes,
    /// A service has fewer tasks than it should.
    FewTasks,
    /// The last run of a job with a schedule has not succeeded, or the next one is overdue.
    JobFailed,
    /// The certificate of a node was not renewed, and ends within 14 days.
    Certificate,
    /// The last backup of the volumes of a node, or its weekly test, has failed.
    BackupFailed,
    /// The newest backup of the swarm is older than eight days, or that of a volume of a node older than two.
    OldBackup,
    /// A part of the last commit of `skep serve` waits for `skep up`, or a service was changed by hand.
    NotAsCommitted,
    /// Any other difference from the inventory, such as a node with another role. It is shown, but never sent.
    Differs,
}

/// What a problem is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    /// The whole swarm.
    Swarm,
    /// A node.
    Node(NodeName),
    /// A service, by its name in the swarm.
    Service(String),
}

/// One thing that is wrong. Its kind and its subject identify it, and are unique in a look except for
/// [`ProblemKind::Differs`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// What is wrong.
    pub kind: ProblemKind,
    /// What it is about.
    pub subject: Subject,
    /// Its words for people: what and why, and the next command. For a service, its nodes are those whose loss explains
    /// the problem.
    pub finding: Finding,
}

/// What skep or the swarm is changing on purpose.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Busy {
    /// The nodes that a command of skep is working on. A node that does not answer counts while the others are busy.
    pub nodes: BTreeSet<NodeName>,
    /// The services that are being updated or rolled back.
    pub services: BTreeSet<String>,
}

/// The result of one look at a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Look {
    /// When it was made.
    pub at: Timestamp,
    /// What is wrong, causes first.
    pub problems: Vec<Problem>,
    /// Whether a manager has listed the nodes and the services. If not, their problems are unknown, not gone.
    pub is_complete: bool,
    /// The nodes whose disks, supply, memory and certificate could not be read. These problems are unknown, not gone.
    pub unread: BTreeSet<NodeName>,
    /// What is being changed.
    pub busy: Busy,
}

impl Problem {
    pub(super) fn new(kind: ProblemKind, subject: Subject, finding: Finding) -> Self {
        Self { kind, subject, finding }
    }

    pub(super) fn waits_for_data(&self) -> bool {
        self.finding.cause == Cause::WaitsForData
    }

    pub(super) fn is_same(&self, other: &Self) -> bool {
        (self.kind, &self.subject) == (other.kind, &other.subject)
            && (self.kind != ProblemKind::Differs || self.finding.message == other.finding.message)
    }
}

impl Look {
    /// The problems for people to read: of those of one service, only the worst.
    pub fn shown(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| {
            let alike = self.problems.iter().filter(|other| other.subject == problem.subject);
            !matches!(problem.subject, Subject::Service(_))
                || alike.min_by_key(|other| other.finding.severity) == Some(problem)
        })
    }

    /// Whether this look would have found the problem if it still existed.
    pub fn knows(&self, problem: &Problem) -> bool {
        use ProblemKind::*;
        match (problem.kind, &problem.subject) {
            (NothingAnswers | NoQuorum | Differs, _) => true,
            (
                DiskFailed | DiskFull | DiskNearlyFull | UnderVoltage | OutOfMemory | Certificate
                | BackupFailed | OldBackup,
                Subject::Node(node),
            ) => !self.unread.contains(node),
            _ => self.is_complete,
        }
    }
}
