//! Agents write to the shares that are mounted on their hosts: for `skep audit --deep`, and after a change of a share.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use skep_agent::wire::exercise::Exercise;
use skep_agent::wire::{Answer, Body};
use skep_audit::Deep;
use skep_audit::deep::users;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{NodeName, Share};
use skep_inventory::sharing::mounts;
use skep_plan::cluster::ClusterView;

use super::ask::{ask, why};

/// How long to wait for an agent. This is longer than an agent itself waits for a server that hangs, once for each of
/// two users.
const EXERCISE_LIMIT: Duration = Duration::from_secs(80);

/// Writes to the NFS shares that are mounted now and that `is_due` selects. `run` makes the names of the files unique.
pub(crate) async fn drive(
    view: &ClusterView<'_>,
    sessions: &BTreeMap<NodeName, HostSession>,
    run: &str,
    is_due: &impl Fn(&NodeName, &Share) -> bool,
) -> Deep {
    let nodes = view.hosts.iter().filter_map(|(name, host)| Some((name, host, sessions.get(name)?)));
    let used = nodes.map(|(name, host, session)| async move {
        let mut results = Vec::new();
        let is_mounted = |at: &Path| host.facts.surroundings.hardware.shares.iter().any(|own| own.at == at);
        let due = mounts(view.inventory, name).filter(|(share, _)| !share.is_smb() && is_due(name, share));
        // One after another, because an agent handles one request at a time anyway.
        for (share, mount) in due.filter(|(_, mount)| is_mounted(&mount.at)) {
            // All nodes write to a share at the same time, so each has its own file.
            let at = &mount.at;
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
