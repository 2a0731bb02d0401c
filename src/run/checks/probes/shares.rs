//! `skep audit --deep`: agents write to the shares that are mounted on their hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use skep_agent::wire::exercise::Exercise;
use skep_agent::wire::{Answer, Body};
use skep_audit::deep::users;
use skep_audit::{CheckInput, Deep};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;

use super::ask::{ask, why};

/// How long to wait for an agent. This is longer than an agent itself waits for a server that hangs, once for each of
/// two users.
const EXERCISE_LIMIT: Duration = Duration::from_secs(80);

/// Writes to all shares that are mounted now. `run` makes the names of this audit's files unique.
pub(crate) async fn drive(
    case: &CheckInput<'_>,
    sessions: &BTreeMap<NodeName, HostSession>,
    run: &str,
) -> Deep {
    let chosen = case.subjects().filter(|subject| case.view.choices.includes(&subject.node.name));
    let nodes = chosen.filter_map(|subject| Some((subject, sessions.get(&subject.node.name)?)));
    let used = nodes.map(|(subject, session)| async move {
        let mut results = Vec::new();
        // One after another, because an agent handles one request at a time anyway.
        for (share, mount) in subject.mounting().filter(|(_, mount)| subject.is_mounted(&mount.at)) {
            // All nodes write to a share at the same time, so each has its own file.
            let (name, at) = (&subject.node.name, &mount.at);
            let exercise = Exercise {
                at: at.clone(),
                file: format!(".skep-audit-{run}-{name}"),
                users: users(share, mount),
            };
            let result = match ask(session, Body::Exercise(exercise), EXERCISE_LIMIT).await {
                Ok(Answer::Exercised(exercised)) => Ok(exercised),
                other => Err(why(other)),
            };
            results.push(((name.clone(), at.clone()), result));
        }
        results
    });
    join_all(used).await.into_iter().flatten().collect()
}
