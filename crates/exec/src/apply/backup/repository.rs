//! Reads the repository of any node, through a node that has the password.

use serde_json::Value;

use super::MOST_PRINTED;
use crate::backup::State;
use crate::backup::places::{PROGRAM, STATE_FILE, STATE_TAG, SWARM_FILE};
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::NodeName;
use crate::words::shell_word;

/// What a node knew about its backups when it last wrote to its repository.
///
/// # Errors
/// Fails if the repository cannot be read within half a minute, or has no state.
pub async fn stored_state(reader: &HostSession, of: &NodeName) -> Result<State, Fault> {
    State::parse(
        &read(reader, of, &["dump", "--tag", STATE_TAG, "latest", STATE_FILE], 30, MOST_PRINTED).await?,
    )
}

/// The snapshots in a repository, as restic lists them.
///
/// # Errors
/// Fails if the repository cannot be read.
pub async fn listed_snapshots(reader: &HostSession, of: &NodeName) -> Result<Value, Fault> {
    let listed = read(reader, of, &["snapshots", "--json"], 300, MOST_PRINTED).await?;
    serde_json::from_slice(&listed).map_err(|error| Fault::new(format!("the backups of {of}"), error))
}

/// The encrypted backup of the swarm in a snapshot.
///
/// # Errors
/// Fails if the repository cannot be read, or if the file has more than `most` bytes.
pub async fn stored_swarm(
    reader: &HostSession,
    of: &NodeName,
    id: &str,
    most: u64,
) -> Result<Vec<u8>, Fault> {
    read(reader, of, &["dump", id, SWARM_FILE], 3600, most).await
}

async fn read(
    reader: &HostSession,
    of: &NodeName,
    arguments: &[&str],
    seconds: u64,
    most: u64,
) -> Result<Vec<u8>, Fault> {
    let words: Vec<_> = [&[&*of.0, "--no-lock"], arguments].concat().into_iter().map(shell_word).collect();
    let script = format!("timeout -v -s KILL {seconds} {PROGRAM} backup restic {}", words.join(" "));
    reader.output_of(&script, most).await.map_err(|fault| {
        let cause = fault.cause.split("\nIs there a repo").next().unwrap_or_default().replace('\n', " ");
        let cause = cause.split_once("Fatal: ").map_or(&*cause, |(_, cause)| cause);
        crate::backup::restic_fault(format!("the backups of {of}"), cause)
    })
}
