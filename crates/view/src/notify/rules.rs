//! The table of problems: how long each waits, how loud it is, and which explains which. Times are in seconds.

use serde::{Deserialize, Serialize};
use skep_plan::cluster::Cause;
use skep_watch::ProblemKind::{self, *};
use skep_watch::{Look, Problem, Subject};

pub(super) const MINUTE: i64 = 60;
pub(super) const HOUR: i64 = 60 * MINUTE;
pub(super) const DAY: i64 = 24 * HOUR;
/// Even what is urgent waits this long, so that its cause or its effects come in the same message.
const COLLECT: i64 = 30;

/// How loud a message is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Level {
    /// Waits during quiet hours.
    Warning,
    /// Passes quiet hours, and is repeated daily.
    High,
}

/// How long a problem must last before it is reported, and its level. None if it is never reported.
pub(super) fn rule(kind: ProblemKind) -> Option<(i64, Level)> {
    Some(match kind {
        NoQuorum | TwoWriters => (MINUTE, Level::High),
        NothingAnswers | NodeDown | NoSpareManager => (5 * MINUTE, Level::High),
        NoTask | FloatingAddress => (3 * MINUTE, Level::High),
        DeployFailed | UpdateFailed | RolledBack => (COLLECT, Level::High),
        DiskFailed | FirewallOff => (3 * MINUTE, Level::High),
        DiskFull => (10 * MINUTE, Level::High),
        DiskNearlyFull => (10 * MINUTE, Level::Warning),
        FewTasks | NotAsCommitted => (15 * MINUTE, Level::Warning),
        UnderVoltage | OutOfMemory => (MINUTE, Level::Warning),
        Crashes | JobFailed | Certificate | BackupFailed | OldBackup => (COLLECT, Level::Warning),
        Differs => return None,
    })
}

/// How long a problem must be gone before it is over.
pub(super) fn calm(kind: ProblemKind) -> i64 {
    match kind {
        // If the watcher's own network was down, the first message still waits. Both then go as one.
        NothingAnswers => 0,
        // Nightly backups push a disk over the mark and back.
        DiskNearlyFull => DAY,
        _ => 5 * MINUTE,
    }
}

/// A sum of the cause, for the problems that get a new message for each new commit or fault.
pub(super) fn cause(problem: &Problem) -> Option<String> {
    if let Cause::Several(sum) = problem.finding.cause {
        return Some(format!("{sum:04x}"));
    }
    let sum = || skep_agent::resource::file::sha256(problem.finding.message.as_bytes())[..8].to_owned();
    (problem.kind == DeployFailed && problem.subject == Subject::Swarm).then(sum)
}

/// Whether it happens rather than lasts. That is reported at most once a day, and has no end to report.
pub(super) fn is_event(kind: ProblemKind) -> bool {
    matches!(kind, UnderVoltage | OutOfMemory | RolledBack)
}

/// Whether it is normal that it comes and goes.
pub(super) fn hovers(kind: ProblemKind) -> bool {
    is_event(kind) || kind == DiskNearlyFull
}

/// Whether a look cannot say if this problem is there. `is_listed` is whether the look has it.
pub(super) fn is_unknown(kind: ProblemKind, subject: &Subject, is_listed: bool, look: &Look) -> bool {
    match kind {
        NothingAnswers | Differs => false,
        OldBackup if *subject == Subject::Swarm => !is_listed && !look.is_complete,
        NoQuorum | NodeDown | DeployFailed => !is_listed && !look.is_complete,
        FloatingAddress | NoSpareManager | UpdateFailed | RolledBack | NoTask | Crashes | FewTasks
        | JobFailed | NotAsCommitted | TwoWriters => !look.is_complete,
        DiskFailed | DiskFull | DiskNearlyFull | UnderVoltage | OutOfMemory | Certificate | BackupFailed
        | OldBackup | FirewallOff => {
            matches!(subject, Subject::Node(node) if look.unread.contains(node))
                || look.problems.iter().any(|problem| problem.kind == NothingAnswers)
        }
    }
}

/// Whether work on a node or a service may cause this problem.
pub(super) fn is_caused_by_work(kind: ProblemKind, subject: &Subject, busy: &Subject) -> bool {
    match kind {
        DeployFailed if matches!(subject, Subject::Node(_)) => subject == busy,
        // That the work itself has failed must be reported.
        DeployFailed | UpdateFailed | RolledBack => false,
        // A node that is drained or restarted may have a task of any service.
        FloatingAddress | NothingAnswers | NoQuorum | NoSpareManager | NoTask | Crashes | FewTasks => {
            subject == busy || matches!(busy, Subject::Node(_))
        }
        _ => subject == busy,
    }
}

/// Whether the first kind is a worse form of the second, for one subject.
pub(super) fn outranks(worse: ProblemKind, lesser: ProblemKind) -> bool {
    matches!(
        (worse, lesser),
        (DiskFull, DiskNearlyFull)
            | (BackupFailed, OldBackup)
            | (NoTask, Crashes | FewTasks)
            | (Crashes, FewTasks)
    )
}

/// Whether no other problem of a service is over while it has this one.
pub(super) fn contradicts_end(kind: ProblemKind) -> bool {
    matches!(kind, UpdateFailed | NoTask | Crashes)
}

/// Whether one problem can be the cause of another.
pub(crate) fn explains(kind: ProblemKind, subject: &Subject, effect: &Problem) -> bool {
    let is_same = *subject == effect.subject;
    let is_named = matches!(subject, Subject::Node(node) if effect.finding.nodes.contains(node));
    match (kind, effect.kind) {
        (NothingAnswers, other) => other != NothingAnswers,
        (NoQuorum, NodeDown | NoSpareManager | DeployFailed) => true,
        (NodeDown, NoSpareManager) => is_named || effect.finding.nodes.is_empty(),
        (NodeDown, DeployFailed | UpdateFailed | NoTask | Crashes | FewTasks) => is_named || is_same,
        (DeployFailed, UpdateFailed | RolledBack) => is_same || !matches!(subject, Subject::Service(_)),
        (DeployFailed | UpdateFailed, NoTask | Crashes | FewTasks) => is_same,
        (worse, lesser) => is_same && outranks(worse, lesser),
    }
}
