//! Keeps the [note](Absent) about absent nodes on all hosts.

use std::collections::BTreeSet;

use skep_agent::marks::ABSENT;
use skep_base::words::shell_word;
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::absent::{Absent, Loss};
use skep_plan::cluster::failing;

use super::connections::Connections;
use crate::run::failure::Failure;

/// Writes these facts to the hosts that lack them. Sends no request if all have them.
pub(crate) async fn write(connections: Connections<'_>, away: BTreeSet<NodeName>, loss: Option<Loss>) {
    let Connections { run, fleet, .. } = connections;
    let note = Absent::of(&connections.view()).next(away, loss);
    let lacks_it = |node: &NodeName| {
        let is_kept = !run.policy.given_up.contains(node);
        is_kept
            && fleet
                .hosts
                .get(node)
                .is_some_and(|host| Absent::on(host) != note && !failing::stops_writes(host))
    };
    let script = format!(
        "set -e; umask 022; file={ABSENT}; mkdir -p \"${{file%/*}}\"; printf '%s\\n' {} >\"$file.new\"; sync \"$file.new\"; mv \"$file.new\" \"$file\"",
        shell_word(&note.text())
    );
    let write = async |session: &HostSession| session.output_of(&script, 1 << 10).await;
    connections.answers("that the absent nodes are noted", lacks_it, write).await;
}

/// The note of one host, for a run that has not read the hosts.
pub(crate) async fn read(session: &HostSession) -> Result<Absent, Failure> {
    let text = session.output_of(&format!("[ ! -e {ABSENT} ] || cat {ABSENT}"), 1 << 20).await?;
    Ok(Absent::read(&String::from_utf8_lossy(&text)))
}
