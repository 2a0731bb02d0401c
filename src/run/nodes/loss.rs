//! Stores an unfinished [`Loss`] on this computer and on the nodes. The nodes may all have disks that take no note.

use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skep_agent::resource::file::sha256;
use skep_base::atomic;
use skep_exec::apply::state_dir;
use skep_plan::absent::{Absent, Loss};
use skep_plan::away;
use skep_plan::cluster::ClusterView;

use super::absent;
use super::connections::Connections;
use crate::run::failure::Failure;
use crate::run::options::{Caller, Common};

const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Stored<L> {
    version: u32,
    loss: L,
}

/// The loss that a run on this computer has begun.
pub(crate) fn on_computer(common: &Common) -> Result<Option<Loss>, Failure> {
    let path = path(common);
    if common.caller != Caller::User || !path.exists() {
        return Ok(None);
    }
    fs::read(&path).ok().and_then(|bytes| read(&bytes)).map(Some).ok_or_else(|| {
        Failure::failed(format!("{} is unreadable, or from a newer skep", path.display()))
            .help("remove it, and run your last `skep node lost` again")
    })
}

/// The loss or replacement that a run on any computer has begun, as far as the inventory has it.
pub(crate) fn unfinished(common: &Common, view: &ClusterView<'_>) -> Result<Loss, Failure> {
    let loss = Absent::of(view).loss.or(on_computer(common)?);
    Ok(loss.unwrap_or_default().unfinished(view.inventory))
}

/// Fails if something is open.
pub(crate) fn refuse(loss: &Loss) -> Result<(), Failure> {
    loss.finding().map_or(Ok(()), |open| Err(Failure::refused(&open.message).help(open.help())))
}

pub(crate) async fn save(connections: Connections<'_>, loss: &Loss) -> Result<(), Failure> {
    let path = path(connections.run.common);
    let text = serde_json::json!(Stored { version: VERSION, loss }).to_string();
    let saved = fs::create_dir_all(path.with_file_name("")).and_then(|()| atomic::write(&path, text, 0o600));
    saved.map_err(|error| Failure::failed(format!("cannot write {}: {error}", path.display())))?;
    absent::write(connections, away::all(&connections.view()), Some(loss.clone())).await;
    Ok(())
}

/// If a note stays, the next `skep node lost` finds nothing left to do, and removes it.
pub(crate) async fn finish(connections: Connections<'_>) {
    absent::write(connections, away::all(&connections.view()), None).await;
    let _ = fs::remove_file(path(connections.run.common));
}

fn read(bytes: &[u8]) -> Option<Loss> {
    let stored: Stored<Loss> = serde_json::from_slice(bytes).ok()?;
    (stored.version == VERSION).then_some(stored.loss)
}

fn path(common: &Common) -> PathBuf {
    let inventory = fs::canonicalize(&common.inventory).unwrap_or_else(|_| common.inventory.clone());
    state_dir().join(format!("lost/{:.16}.json", sha256(inventory.as_os_str().as_encoded_bytes())))
}

#[cfg(test)]
mod tests {
    use skep_plan::absent::Comeback;

    use super::*;

    #[test]
    fn version_1_is_read() {
        let text = r#"{"version":1,"loss":{"nodes":["n1"],"words":["n1","--to n2"],"heirs":{"n1":"n2"},"stopped":{"shed":["app"]},
            "machines":[{"name":"n1","address":"10.0.0.1","user":null,"port":null,"swarm":"x1","since":"2027-01-02T00:00:00Z"}]}}"#;
        let loss = read(text.as_bytes()).unwrap();
        let help = loss.finding().unwrap().help();
        assert!(help.contains("skep node lost n1 --to n2"), "{help}");
        assert_eq!(loss.comeback, Comeback::FromFiles);
        assert!(read(text.replace(":1,", ":2,").as_bytes()).is_none());
    }
}
