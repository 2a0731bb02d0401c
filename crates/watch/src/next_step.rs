//! The one thing to do next: what an earlier command has left open comes first, then the first error, then what is owed.

use std::fmt;

use skep_base::words::list;
use skep_inventory::model::NodeName;
use skep_plan::away;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::revisions::Revisions;
use skep_plan::cluster::{ClusterView, Finding, NextCommand, Severity, restoring, volume_labels};
use skep_plan::plan::swarm::refusal::rivals;
use skep_plan::plan::{self, PhaseName, shutdown};
use skep_stack::ledger::{Ledger, Standing};

use crate::{Look, Problem};

/// What the user should do next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextStep {
    /// Another run is at work.
    Wait,
    /// These nodes do not answer.
    SwitchOn(Vec<NodeName>),
    /// Run this command.
    Run(NextCommand),
    /// No single command helps.
    FollowHelp,
    /// The repository of `skep serve` lacks changes of the user's files.
    Commit,
    /// It lacks commits.
    Push,
    /// The checkout lacks commits.
    Pull,
}

/// How the user's checkout stands to the repository that `skep serve` follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checkout {
    /// There is no such repository, or the inventory is not in a checkout.
    None,
    /// Nothing differs.
    Pushed,
    /// The repository has its commits, but `skep serve` has not taken them yet.
    NotPolled,
    /// Files have changed since its last commit.
    Uncommitted,
    /// It has more commits.
    Ahead,
    /// It lacks the commit that was deployed.
    Behind,
}

impl NextStep {
    /// None if nothing has to be done.
    pub fn of(
        view: &ClusterView<'_>,
        look: &Look,
        ledger: Option<&Ledger>,
        checkout: Checkout,
    ) -> Option<Self> {
        if !look.busy.nodes.is_empty() {
            return Some(Self::Wait);
        }
        if let Some(command) = left_open(view) {
            return Some(if waits_for_data(&command, look) { Self::FollowHelp } else { Self::Run(command) });
        }
        let is_off =
            |node: &&NodeName| !view.hosts.contains_key(*node) && !view.obstacles.contains_key(*node);
        let mut off = Vec::from_iter(view.chosen().map(|node| &node.name).filter(is_off).cloned());
        off.retain(|node| !away::off(view).contains(node));
        if !off.is_empty() {
            return Some(Self::SwitchOn(off));
        }
        let findings = || look.shown().map(|problem| &problem.finding);
        if let Some(error) = findings().find(|finding| finding.severity == Severity::Error) {
            return Some(command_of(error).or_else(|| join(view)).map_or(Self::FollowHelp, Self::Run));
        }
        owed(view, ledger, checkout).or_else(|| findings().find_map(command_of).map(Self::Run))
    }
}

/// The command without which no other one comes to its end.
pub fn left_open(view: &ClusterView<'_>) -> Option<NextCommand> {
    if view.membership().standings.values().any(|standing| *standing == NodeStanding::Locked) {
        return Some(NextCommand::Unlock);
    }
    if restoring::unfinished(view).is_some() {
        return Some(NextCommand::up("finishes the restore"));
    }
    if shutdown::not_started(view).is_some() {
        return Some(NextCommand::Start);
    }
    volume_labels::unfinished(view).first().and_then(command_of)
}

/// `up` deploys no stack that lacks its data, so it cannot finish a restore before these are back.
fn waits_for_data(command: &NextCommand, look: &Look) -> bool {
    matches!(command, NextCommand::Up { .. }) && look.shown().any(Problem::waits_for_data)
}

fn command_of(finding: &Finding) -> Option<NextCommand> {
    finding.next.as_deref().cloned()
}

/// `skep up` for hosts that are in no swarm. With a backup and no swarm, only the user knows whether to restore it.
fn join(view: &ClusterView<'_>) -> Option<NextCommand> {
    let membership = view.membership();
    let mut outside = membership.standings.values().map(|standing| *standing == NodeStanding::Outside);
    let may_join = match membership.ours {
        Some(_) => outside.any(|is_outside| is_outside) && rivals(membership).is_empty(),
        None => view.history.backup.is_none() && outside.all(|is_outside| is_outside),
    };
    may_join.then(|| NextCommand::up("lets the nodes join"))
}

fn owed(view: &ClusterView<'_>, ledger: Option<&Ledger>, checkout: Checkout) -> Option<NextStep> {
    let parts = ledger.iter().flat_map(|ledger| &ledger.commit).flat_map(|commit| commit.waiting_parts());
    let standings = Vec::from_iter(parts.map(|(_, standing)| standing));
    let needs_up = match checkout {
        Checkout::Behind => return Some(NextStep::Pull),
        Checkout::Uncommitted => return Some(NextStep::Commit),
        Checkout::Ahead => return Some(NextStep::Push),
        Checkout::NotPolled if !standings.is_empty() => return Some(NextStep::Run(NextCommand::ServeNow)),
        Checkout::NotPolled | Checkout::Pushed => standings.contains(&Standing::Waiting),
        Checkout::None => is_edited(view),
    };
    (needs_up || has_missed_steps(view)).then(|| NextStep::Run(NextCommand::up("applies the inventory")))
}

/// A node that was off has missed the last `skep up`. The other phases need files and secrets, which a status does not read.
fn has_missed_steps(view: &ClusterView<'_>) -> bool {
    const PHASES: [PhaseName; 4] =
        [PhaseName::Packages, PhaseName::Firewall, PhaseName::Engine, PhaseName::Labels];
    plan::make(view).steps().any(|(phase, step)| PHASES.contains(&phase) && !step.action.is_hook())
}

/// Whether the inventory is newer than the one of the last `skep up`.
fn is_edited(view: &ClusterView<'_>) -> bool {
    let Some((roster, file)) = view.membership().ours.as_ref().zip(view.history.file.as_ref()) else {
        return false;
    };
    let revisions = Revisions::of(&roster.cluster);
    revisions.list.first().is_some_and(|last| last.file.sum != file.sum && last.file.saved <= file.saved)
}

impl fmt::Display for NextStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Wait => write!(f, "wait for the run of skep that is at work"),
            Self::SwitchOn(nodes) => write!(f, "check the power and the network of {}", list(nodes)),
            Self::Run(command) => write!(f, "skep {}", command.arguments()),
            Self::FollowHelp => write!(f, "follow the help of the first error"),
            Self::Commit => write!(f, "git commit -a"),
            Self::Push => write!(f, "git push"),
            Self::Pull => write!(f, "git pull"),
        }
    }
}
