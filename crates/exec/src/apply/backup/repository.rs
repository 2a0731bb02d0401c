//! Reads the repository of any node, through a node that has the password.

use std::time::Duration;

use serde_json::Value;
use skep_agent::backup::places::{PROGRAM, SWARM_FILE};
use skep_agent::backup::stored::{Answer, Question};
use skep_agent::backup::{damage, lost, restic_cause, restic_fault};
use skep_agent::host::Fault;
use skep_base::words::shell_word;
use skep_inventory::model::NodeName;
use tokio::time::timeout;

use super::MOST_PRINTED;
use crate::fleet::{HostSession, Status};

/// What nodes knew about their backups when they last wrote to their repositories.
pub async fn stored_states(reader: &HostSession, question: &Question) -> Answer {
    let answer = within_limit(reader.call(question)).await;
    answer.unwrap_or_else(|fault| Answer { fault: Some(fault), ..Answer::default() })
}

/// What the target has in the repositories of some nodes. If it cannot be read, each of them has that fault.
pub async fn held_snapshots(reader: &HostSession, question: &lost::Question) -> lost::Held {
    let held = within_limit(reader.call(question)).await;
    held.unwrap_or_else(|fault| {
        question.nodes.iter().map(|node| (node.clone(), Err(fault.clone()))).collect()
    })
}

/// A share whose server is off lets the agent wait for ever.
async fn within_limit<T>(read: impl Future<Output = Result<T, Fault>>) -> Result<T, Fault> {
    let late = |_| Err(Fault::new("the target", "it does not answer").help("check that the target is on"));
    timeout(Duration::from_secs(120), read).await.unwrap_or_else(late)
}

/// The snapshots in a repository, as restic lists them.
///
/// # Errors
/// Fails if the repository cannot be read.
pub async fn listed_snapshots(reader: &HostSession, of: &NodeName) -> Result<Value, Fault> {
    // From 0.18 on, restic tries a wrong bucket or key for a quarter of an hour.
    read(reader, of, &["cat", "config"], 30, MOST_PRINTED).await?;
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

/// What `restic ls --json` prints for a path in a snapshot.
///
/// # Errors
/// Fails if the repository cannot be read.
pub async fn listed_files(
    reader: &HostSession,
    of: &NodeName,
    id: &str,
    path: &str,
) -> Result<Vec<Value>, Fault> {
    let listed = read(reader, of, &["ls", "--json", id, path], 600, MOST_PRINTED).await?;
    Ok(listed.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect())
}

/// The bytes and the files of a snapshot. This reads all its folders.
pub async fn counted(reader: &HostSession, of: &NodeName, id: &str) -> Option<(u64, u64)> {
    let printed = reader.ask_agent("backup count", &format!("{of}\n{id}")).await?;
    serde_json::from_str(&printed).ok()
}

/// Writes a file of a snapshot, or a folder as a tar archive.
///
/// # Errors
/// Fails if the repository cannot be read, or the file cannot be written.
pub async fn write_part(
    reader: &HostSession,
    of: &NodeName,
    id: &str,
    path: &str,
    to: &mut tokio::fs::File,
) -> Result<(), Fault> {
    explained(
        reader,
        of,
        reader.run_script(&command(of, &["dump", id, path], super::LIMIT), u64::MAX, to).await,
    )
    .await
}

async fn read(
    reader: &HostSession,
    of: &NodeName,
    arguments: &[&str],
    seconds: u64,
    most: u64,
) -> Result<Vec<u8>, Fault> {
    let mut printed = Vec::new();
    explained(reader, of, reader.run_script(&command(of, arguments, seconds), most, &mut printed).await)
        .await
        .map(|()| printed)
}

fn command(of: &NodeName, arguments: &[&str], seconds: u64) -> String {
    let words: Vec<_> = [&[&*of.0, "--no-lock"], arguments].concat().into_iter().map(shell_word).collect();
    format!("timeout -v -s KILL {seconds} {PROGRAM} backup restic {}", words.join(" "))
}

async fn explained(reader: &HostSession, of: &NodeName, ended: Result<Status, Fault>) -> Result<(), Fault> {
    let cause = match ended {
        Ok(Status { code: Some(0), .. }) => return Ok(()),
        Ok(Status { code: Some(_), stderr }) => restic_cause(stderr.trim()),
        Ok(Status { code: None, .. }) => "the connection was lost".to_owned(),
        Err(fault) => fault.cause,
    };
    if damage::is_reported(&cause) {
        // The fault itself names the repair.
        let _ = reader.output_of_agent(damage::COMMAND, &of.0).await;
    }
    Err(restic_fault(format!("the backups of {of}"), &cause))
}
