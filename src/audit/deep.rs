//! `skep audit --deep`: agents write to the shares that are mounted on their hosts.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures_util::future::join_all;

use super::CheckInput;
use super::ask::{ask, why};
use crate::facts::inspection::nfs::is_nfs;
use crate::fleet::HostSession;
use crate::inventory::model::{NodeName, Share, ShareMount};
use crate::resource::exports::options::{effective, is_on};
use crate::rules::InspectedHost;
use crate::wire::exercise::{Exercise, Exercised};
use crate::wire::{Answer, Body};

/// How long to wait for an agent. This is longer than an agent itself waits for a server that hangs, once for each of
/// two users.
const EXERCISE_LIMIT: Duration = Duration::from_secs(80);

/// ID of a user that exists on no host, so that its files belong to no other user. Agents also write as this user if the
/// server maps all users to one (`all_squash`).
pub(super) const STRANGER: u32 = 64_999;

/// The result of writing to each share on each node, by mount point. An error says why this could not be tried.
pub type Deep = BTreeMap<(NodeName, PathBuf), Result<Vec<Exercised>, String>>;

/// Writes to all shares that are mounted now. `run` makes the names of this audit's files unique.
pub(crate) async fn drive(
    case: &CheckInput<'_>,
    sessions: &BTreeMap<NodeName, HostSession>,
    run: &str,
) -> Deep {
    let nodes = case.subjects().filter_map(|subject| Some((subject, sessions.get(&subject.node.name)?)));
    let used = nodes.map(|(subject, session)| async move {
        let mut results = Vec::new();
        // One after another, because an agent handles one request at a time anyway.
        for (share, mount) in subject.mounting().filter(|(_, mount)| is_mounted(&subject, mount)) {
            let exercise = exercise(&subject.node.name, share, mount, run);
            let key = (subject.node.name.clone(), exercise.at.clone());
            results.push((key, exercised(session, exercise).await));
        }
        results
    });
    join_all(used).await.into_iter().flatten().collect()
}

fn is_mounted(subject: &InspectedHost<'_>, mount: &ShareMount) -> bool {
    subject.nfs().mounts.iter().any(|row| row.at == mount.at && is_nfs(&row.info.fstype))
}

/// All nodes that mount a share write there at the same time, so each node has its own file.
fn exercise(node: &NodeName, share: &Share, mount: &ShareMount, run: &str) -> Exercise {
    Exercise { at: mount.at.clone(), file: format!(".skep-audit-{run}-{node}"), users: users(share, mount) }
}

/// The users as which to write to a share: none if it is read-only, and also [`STRANGER`] if its server maps all users
/// to one.
pub(super) fn users(share: &Share, mount: &ShareMount) -> Vec<u32> {
    let export = effective(&share.options);
    match (
        is_on(&export, "rw") && !mount.options.iter().any(|option| option == "ro"),
        is_on(&export, "all_squash"),
    ) {
        (false, _) => vec![],
        (true, false) => vec![0],
        (true, true) => vec![0, STRANGER],
    }
}

async fn exercised(session: &HostSession, exercise: Exercise) -> Result<Vec<Exercised>, String> {
    match ask(session, Body::Exercise(exercise), EXERCISE_LIMIT).await {
        Ok(Answer::Exercised(exercised)) => Ok(exercised),
        other => Err(why(other)),
    }
}
