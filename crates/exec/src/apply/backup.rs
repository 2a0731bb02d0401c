//! Does the steps of backups, restores and moves. Nodes do the work on their data themselves, as jobs of systemd.

mod repository;
mod services;

use std::sync::atomic::{AtomicUsize, Ordering};

use secrecy::ExposeSecret;

pub use repository::{listed_snapshots, stored_state, stored_swarm};

use super::Executor;
use super::script::Script;
use crate::backup::places::{
    CACHE, JOBS, NEW_SETTINGS, PROGRAM, SERVICE, SETTINGS, STATE, STATE_FILE, TIMER,
};
use crate::backup::{Job, Snapshot, Source, State};
use crate::host::Fault;
use crate::inventory::model::NodeName;
use crate::inventory::sharing::served;
use crate::plan::backup::{BackupAction, has_target};

/// The words that stand for places in scripts.
const PLACES: [(&str, &str); 7] = [
    ("@NEW@", NEW_SETTINGS),
    ("@SETTINGS@", SETTINGS),
    ("@PROGRAM@", PROGRAM),
    ("@SERVICE@", SERVICE),
    ("@TIMER@", TIMER),
    ("@CACHE@", CACHE),
    ("@JOBS@", JOBS),
];
/// How long a job may take, in seconds. The first backup of a large volume may take days.
const LIMIT: u64 = 7 * 86_400;
/// The most that a node may print about its backups, in bytes.
const MOST_PRINTED: u64 = 64 << 20;

impl Executor<'_> {
    pub(super) async fn backup(&self, node: &NodeName, action: &BackupAction) -> Result<(), Fault> {
        use BackupAction::*;
        let job = match action {
            Install { texts, .. } => return self.install_backups(node, texts).await,
            Remove => {
                return self.backup_script(node, "end backups", include_str!("backup/remove.sh"), &[]).await;
            }
            Label { node_id, volumes, value, .. } => {
                return self.label_volumes(node, node_id, volumes, value.as_deref()).await;
            }
            Pin { service, volumes } => return self.pin(node, service, volumes).await,
            AwaitServices { services } => return self.await_services(node, services).await,
            RestoreAwaited { moved, .. } => Job::RestoreAwaited(moved.clone()),
            Copy { volumes, purpose } => Job::Backup(volumes.clone(), *purpose),
            Check => Job::Check,
            KeepSwarm => Job::KeepSwarm,
            Prepare { of, volumes } => Job::Prepare(
                of.0.clone(),
                self.newest(of, volumes).await?.iter().map(|last| last.bytes).sum(),
            ),
            Fetch { volume, of, snapshot: Some(chosen) } => {
                Job::Fetch(volume.clone(), Source { node: of.0.clone(), id: chosen.id.clone(), bytes: None })
            }
            Fetch { volume, of, snapshot: None } => {
                let Snapshot { id, bytes, .. } =
                    self.newest(of, std::slice::from_ref(volume)).await?.remove(0);
                Job::Fetch(volume.clone(), Source { node: of.0.clone(), id, bytes: Some(bytes) })
            }
            AwaitStop { volumes } => Job::AwaitStop(volumes.clone()),
            Swap { volume, labels, .. } => Job::Swap(volume.clone(), labels.clone()),
            RemoveCopy { volume } => Job::Remove(volume.clone()),
        };
        self.job(node, &job).await
    }

    async fn install_backups(&self, node: &NodeName, texts: &[String; 3]) -> Result<(), Fault> {
        let session = self.session(node)?;
        session.output_of(&format!("rm -rf {NEW_SETTINGS}"), MOST_PRINTED).await?;
        let secrets = self.inventory.backup.as_ref().and_then(|backup| backup.secrets.as_ref().ok());
        let password = secrets.map(|secrets| ("password", secrets.password.expose_secret()));
        let login =
            secrets.and_then(|secrets| Some(("credentials", secrets.credentials.as_ref()?.expose_secret())));
        let texts = ["settings.json", "service", "timer"].into_iter().zip(texts.iter().map(String::as_str));
        for (name, text) in texts.chain(password).chain(login) {
            session.send_file(&format!("{NEW_SETTINGS}/{name}"), text.as_bytes()).await?;
        }
        let (share, repository) = self.served_repository(node).unwrap_or_default();
        let values = [("@SHARE@", &*share), ("@REPOSITORY@", &repository)];
        let installed =
            self.backup_script(node, "set up backups", include_str!("backup/install.sh"), &values).await;
        self.explained(node, "open", installed).await
    }

    /// The mount point of the share with the backups, and the node's repository. None unless the node serves that share.
    fn served_repository(&self, node: &NodeName) -> Option<(String, String)> {
        let target = &self.inventory.backup.as_ref()?.to;
        let share = served(self.inventory, node).find(|share| has_target(share, target))?;
        Some((share.mount.as_ref()?.at.display().to_string(), format!("{target}/{node}")))
    }

    async fn job(&self, node: &NodeName, job: &Job) -> Result<(), Fault> {
        // A host runs a script with the same name only once in a run.
        static JOBS_BEGUN: AtomicUsize = AtomicUsize::new(1);
        let number = JOBS_BEGUN.fetch_add(1, Ordering::Relaxed);
        let (id, job) = (format!("{}-{number}", self.run), serde_json::json!(job).to_string());
        let values = [("@ID@", &*id), ("@JOB@", &job)];
        let done =
            self.backup_script(node, &format!("job {number}"), include_str!("backup/job.sh"), &values).await;
        self.explained(node, &id, done).await
    }

    /// Replaces the fault of a script by the one that its job has left.
    async fn explained(&self, node: &NodeName, id: &str, done: Result<(), Fault>) -> Result<(), Fault> {
        let Err(fault) = done else { return Ok(()) };
        let take = format!("cd {JOBS} && cat {id}.fault && rm {id}.fault");
        let left = self.session(node)?.output_of(&take, MOST_PRINTED).await;
        Err(left.ok().and_then(|left| serde_json::from_slice(&left).ok()).unwrap_or(fault))
    }

    async fn backup_script(
        &self,
        node: &NodeName,
        name: &str,
        text: &str,
        values: &[(&str, &str)],
    ) -> Result<(), Fault> {
        let help =
            "`journalctl -u 'skep-backup@*'` on the node may show more; then run the same command again";
        self.script(node, &Script { name, text, values: &[&PLACES, values].concat(), limit: LIMIT, help })
            .await
    }

    /// The backups that a node has just made. It says so itself, because the order in a repository depends on clocks.
    async fn newest(&self, node: &NodeName, volumes: &[String]) -> Result<Vec<Snapshot>, Fault> {
        let session = self.session(node)?;
        self.back(session).await?;
        let state =
            State::parse(&session.output_of(&format!("cat {STATE}/{STATE_FILE}"), MOST_PRINTED).await?)?;
        let newest = |volume: &String| {
            let backup = state.volumes.get(volume).and_then(|entry| entry.backup.clone());
            backup.ok_or_else(|| Fault::new(node, format!("it has no backup of {volume}")))
        };
        volumes.iter().map(newest).collect()
    }
}
