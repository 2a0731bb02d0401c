//! Does the steps of backups, restores and moves. Nodes do the work on their data themselves, as jobs of systemd.

mod holder;
mod repository;
mod services;

use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::try_join_all;
use secrecy::ExposeSecret;
use skep_agent::backup::places::{
    AGAIN_TIMER, CACHE, FREQUENT_TIMER, JOBS, NEW_SETTINGS, PROGRAM, SERVICE, SETTINGS, TIMER,
    credentials_file, repository_parts, state_file,
};
use skep_agent::backup::stored::Question;
use skep_agent::backup::{Job, Presence, Snapshot, Source, State};
use skep_agent::host::{Fault, in_memory};
use skep_inventory::model::NodeName;
use skep_inventory::sharing::served;
use skep_plan::plan::backup::{BackupAction, has_target};
use skep_volumes::Catalog;
use skep_volumes::sources::Sources;

pub use repository::{counted, held_snapshots, listed_files, stored_states, write_part};
pub use repository::{listed_snapshots, stored_swarm};

use super::Executor;
use super::project::Compose;
use super::script::Script;

/// The words that stand for places in scripts.
const PLACES: [(&str, &str); 9] = [
    ("@FREQUENT@", FREQUENT_TIMER),
    ("@AGAIN@", AGAIN_TIMER),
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
            Install { texts, rechecks, .. } => return self.install_backups(node, texts, *rechecks).await,
            Hold { folder, texts } => return self.hold(node, folder, texts).await,
            Adopt { of, from, folder } => return self.adopt(node, of, from, folder).await,
            EndHolding => return self.end_holding(node).await,
            SetImage { service, image } => return self.set_image(node, service, image).await,
            Remove => {
                return self.backup_script(node, "end backups", include_str!("backup/remove.sh"), &[]).await;
            }
            Label { node_id, volumes, value, .. } => {
                return self.label_volumes(node, node_id, volumes, value.as_deref()).await;
            }
            Pin { service, volumes } => return self.pin(node, service, volumes).await,
            AwaitServices { services } => return self.await_services(node, services).await,
            SetAside { volume } => {
                let (name, values) = (format!("set aside {}", job_number()), [("@VOLUME@", &**volume)]);
                let done =
                    self.backup_script(node, &name, "/proc/$PPID/exe backup aside @VOLUME@", &values).await;
                return self.explained(node, "aside", done).await;
            }
            RestoreAwaited { moved, .. } => {
                Job::RestoreAwaited([moved.clone(), self.old_copies(node).await?].concat())
            }
            Record { volumes, generation } => Job::Begin(volumes.clone(), *generation),
            Retire { of } => Job::Retire(of.0.clone()),
            Claim => Job::Claim,
            StartEmpty { volume, dumps } => Job::StartEmpty(volume.clone(), dumps.clone()),
            Repair { unrepairable } => Job::Repair(*unrepairable),
            FetchPart { volume, of, snapshot, path } => Job::FetchPart(
                volume.clone(),
                Source { node: of.0.clone(), id: snapshot.id.clone(), bytes: Some(0) },
                path.clone(),
            ),
            Copy { volumes, purpose } => Job::Backup(volumes.clone(), *purpose),
            Check => Job::Check,
            KeepSwarm => Job::KeepSwarm,
            Prepare { of, volumes } => {
                let made = self.newest(of, volumes).await?;
                let repository = made.iter().find_map(|last| last.node.clone()).unwrap_or(of.0.clone());
                let bytes = made.into_iter().map(|last| last.disk.unwrap_or(last.bytes));
                Job::PrepareEach(repository, volumes.iter().cloned().zip(bytes).collect())
            }
            Fetch { volume, of, snapshot: Some(chosen) } => Job::Fetch(
                volume.clone(),
                Source {
                    node: of.0.clone(),
                    id: chosen.id.clone(),
                    bytes: self.room_for(of, &chosen.id).await,
                },
            ),
            Fetch { volume, of, snapshot: None } => {
                let Snapshot { id, disk, node: stand_in, .. } =
                    self.newest(of, std::slice::from_ref(volume)).await?.remove(0);
                self.job(
                    node,
                    &Job::Fetch(
                        volume.clone(),
                        Source { node: stand_in.unwrap_or(of.0.clone()), id, bytes: disk },
                    ),
                )
                .await?;
                // The old node still has all files, so a move must not do without any.
                let missing =
                    self.state(node, 0).await?.volumes.remove(volume).and_then(|entry| entry.missing);
                let fault = |missing| Fault::new(volume, format!("its backup has damaged files: {missing}"));
                return missing.map_or(Ok(()), |missing| {
                    Err(fault(missing).help(format!("run `skep volume repair --limit {of}`")))
                });
            }
            StopProject { project } => return Compose::new(self.session(node)?, project).stop(&[]).await,
            StartProject { project, services } => return self.start_project(node, project, services).await,
            AwaitStop { volumes } => Job::AwaitStop(volumes.clone()),
            Swap { volume, labels, .. } => Job::Swap(volume.clone(), labels.clone()),
            RemoveCopy { volume } => Job::Remove(volume.clone()),
        };
        self.job(node, &job).await
    }

    async fn install_backups(
        &self,
        node: &NodeName,
        texts: &[String; 3],
        rechecks: bool,
    ) -> Result<(), Fault> {
        let session = self.session(node)?;
        session.output_of(&format!("rm -rf {NEW_SETTINGS}"), MOST_PRINTED).await?;
        let secrets = self.inventory.backup.as_ref().and_then(|backup| backup.secrets.as_ref().ok());
        let password = secrets.map(|secrets| ("password".to_owned(), secrets.password.expose_secret()));
        let logins = secrets
            .into_iter()
            .flat_map(|secrets| [&secrets.credentials].into_iter().chain(&secrets.further));
        let logins = logins
            .enumerate()
            .filter_map(|(target, login)| Some((credentials_file(target), login.as_ref()?.expose_secret())));
        let texts = texts.iter().map(String::as_str).chain([include_str!("backup/skep-backup-again.timer")]);
        let texts = ["settings.json", "service", "timer", "again"].map(str::to_owned).into_iter().zip(texts);
        let has_intervals = self.inventory.backup.iter().any(|backup| !backup.every.is_empty());
        let frequent =
            has_intervals.then(|| ("frequent".to_owned(), include_str!("backup/skep-backup-frequent.timer")));
        let files = texts.chain(frequent).chain(password).chain(logins);
        let files = Vec::from_iter(files.map(|(name, text)| (format!("{NEW_SETTINGS}/{name}"), text)));
        let sends = Vec::from_iter(files.iter().map(|(path, text)| session.send_file(path, text.as_bytes())));
        try_join_all(sends).await?;
        let (share, repository) = self.served_repository(node).unwrap_or_default();
        let rechecks = rechecks.to_string();
        let values = [("@SHARE@", &*share), ("@REPOSITORY@", &repository), ("@RECHECK@", &rechecks)];
        let installed =
            self.backup_script(node, "set up backups", include_str!("backup/install.sh"), &values).await;
        self.explained(node, "open", installed).await
    }

    /// The mount point of the share with the backups, and the node's repository. None unless the node serves that share.
    fn served_repository(&self, node: &NodeName) -> Option<(String, String)> {
        let mut targets = self.inventory.backup.as_ref()?.targets();
        let (target, share) = targets.find_map(|(to, _)| {
            Some((to, served(self.inventory, node).find(|share| has_target(share, to))?))
        })?;
        Some((share.mount.as_ref()?.at.display().to_string(), format!("{target}/{node}")))
    }

    async fn job(&self, node: &NodeName, job: &Job) -> Result<(), Fault> {
        let number = job_number();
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
        let state = self.state(node, 0).await?;
        let newest = |volume: &String| {
            let backup = state.volumes.get(volume).and_then(|entry| entry.backup.clone());
            backup.ok_or_else(|| Fault::new(node, format!("it has no backup of {volume}")))
        };
        volumes.iter().map(newest).collect()
    }

    async fn state(&self, node: &NodeName, target: usize) -> Result<State, Fault> {
        let session = self.session(node)?;
        self.back(session).await?;
        let newest = format!(
            "cat \"$(ls -t {0}{1} {1} 2>/dev/null | head -1)\"",
            in_memory::FOLDER,
            state_file(target)
        );
        State::parse(&session.output_of(&newest, MOST_PRINTED).await?)
    }

    /// The room that a snapshot needs, if the node that has made it answers and has noted that.
    async fn room_for(&self, of: &NodeName, id: &str) -> Option<u64> {
        let (node, target) = repository_parts(&of.0);
        let state = self.state(&node.into(), target).await.ok()?;
        state.volumes.values().flat_map(|entry| &entry.history).find(|one| id.starts_with(&one.id))?.disk
    }

    /// The volumes that a new machine awaits, although the backups say that another node has the real copy.
    async fn old_copies(&self, node: &NodeName) -> Result<Vec<String>, Fault> {
        let (own, session) = (self.state(node, 0).await?, self.session(node)?);
        if own.volumes.values().all(|entry| entry.presence != Presence::Awaited) {
            return Ok(Vec::new());
        }
        let named =
            self.inventory.nodes.iter().map(|other| other.name.0.clone()).filter(|other| *other != node.0);
        let question = Question {
            target: 0,
            named: named.collect(),
            all_but: Some([node.0.clone()].into()),
            ..Question::default()
        };
        let mut stored = stored_states(session, &question).await;
        stored.states.insert(node.0.clone(), own);
        let sources = Sources { stored: [(0, stored)].into(), ..Sources::of_inventory(self.inventory) };
        Ok(Catalog::new(&sources).outdated_on(node))
    }
}

/// A host runs a script with the same name only once in a run.
fn job_number() -> usize {
    static BEGUN: AtomicUsize = AtomicUsize::new(1);
    BEGUN.fetch_add(1, Ordering::Relaxed)
}
