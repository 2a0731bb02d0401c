//! The jobs of the unit `skep-backup@ID`. A node does one at a time.
//!
//! In [`JOBS`], the controller writes the job to `ID.json` and follows `ID.log`. A job that fails writes `ID.fault`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::engine::LocalEngine;
use super::owner::Owner;
use super::places::{AGAIN, FREQUENT, JOBS, NIGHTLY, SETTINGS, SWARM_FILE, SWARM_TAG};
use super::restic::{LONG, Pass, Restic};
use super::{Night, Settings, State, freeze, now, open, swap};
use crate::host::{Fault, Host, entries};

/// What a node should do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Job {
    /// Copies these volumes. Without names, it copies all, and then removes old backups.
    Backup(Vec<String>, Purpose),
    /// Does the weekly test.
    Check,
    /// Checks that the node can read the repository of this node, and has room for so many bytes.
    Prepare(String, u64),
    /// Restores a backup beside the volume or share with this name.
    Fetch(String, Source),
    /// Waits until no container uses these volumes.
    AwaitStop(Vec<String>),
    /// Puts what was fetched in the place of the volume. If the volume is new, it gets these labels.
    Swap(String, BTreeMap<String, String>),
    /// Restores what an earlier machine had, except for these volumes, which are on other nodes by now.
    RestoreAwaited(Vec<String>),
    /// Removes a volume that has moved to another node.
    Remove(String),
    /// Stores the backup of the swarm that the controller has sent.
    KeepSwarm,
    /// Notes that this node has the real copy of these volumes.
    Record(Vec<String>),
    /// Makes an empty volume that counts as the real one, and protects these dumps from their `before` commands.
    StartEmpty(String, Vec<String>),
    /// Restores a file or folder of a backup into a volume. The path is the one in the snapshot.
    FetchPart(String, Source, String),
    /// Replaces what is damaged in the repositories by the files of the volumes.
    Repair(Unrepairable),
    /// As [`Self::Record`], with the number of the generation that begins.
    Begin(Vec<String>, u64),
    /// As [`Self::Prepare`], with the bytes of each volume or folder.
    PrepareEach(String, Vec<(String, u64)>),
    /// Closes the repositories of this removed node to its machine.
    Retire(String),
    /// Opens the node's repositories to it again.
    Claim,
    /// Copies those volumes with `every` that are due.
    Frequent,
    /// Before this service loses this image, copies those of these volumes that get backups.
    BeforeUpdate(String, String, Vec<String>),
}

/// What a repair does with incomplete backups of a volume that it cannot copy again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unrepairable {
    /// They stay, and the repair fails.
    Keep,
    /// They are removed.
    Remove,
}

/// Why volumes are copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// For their safety. A volume that seems to have lost its data is refused.
    Usual,
    /// The same, but each volume counts as it is.
    Forced,
    /// They move to another node, or have come from one.
    /// No `before` command runs, because their containers may be stopped.
    Move,
    /// They have become the real copy, and their services run. As for a move, no `before` command runs. A target that is away
    /// does not fail the job.
    Arrived,
}

/// A backup to restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The [name](super::places::repository_name) of the repository that has it.
    pub node: String,
    /// The ID of its snapshot.
    pub id: String,
    /// The room that its files need, if that is known.
    pub bytes: Option<u64>,
}

/// A job while it runs.
pub(super) struct Worker<'h> {
    pub(super) host: &'h Host,
    pub(super) engine: LocalEngine<'h>,
    pub(super) restic: &'h Restic<'h>,
    /// What takes its place if the holder is away.
    pub(super) stand_ins: &'h [Restic<'h>],
    pub(super) settings: &'h Settings,
    pub(super) id: &'h str,
    pub(super) state: State,
    pub(super) job: &'h Job,
    pub(super) progress: Progress,
    /// Volumes with a backup from this time on are not copied again.
    pub(super) done_since: u64,
}

/// What a job has done for the targets so far.
#[derive(Default)]
pub(super) struct Progress {
    /// The volumes whose `before` command has run.
    pub(super) dumped: BTreeSet<String>,
    /// The volumes with `every` that have their turn.
    pub(super) due: Vec<String>,
    /// Only the backups that this job has made there.
    pub(super) at_first_target: State,
}

/// Does the job with this ID.
pub(super) fn run(host: &Host, id: &str) -> Result<(), Fault> {
    let done = work(host, id);
    let _ = fs::remove_file(file(host, id, "copies"));
    noted(host, id, done)
}

/// Leaves the fault of a job for the controller.
pub(super) fn noted(host: &Host, id: &str, done: Result<(), Fault>) -> Result<(), Fault> {
    let _ = fs::create_dir_all(host.path(JOBS));
    done.inspect_err(|fault| {
        drop(fs::write(file(host, id, "fault"), serde_json::to_vec(fault).unwrap_or_default()))
    })
}

/// Cleans up after a job, however it ended. systemd runs this once all processes of the job are gone.
pub(super) fn end(host: &Host, id: &str) -> Result<(), Fault> {
    freeze::thaw_after_kill(LocalEngine(host), &file(host, id, freeze::LIST))?;
    let sockets = file(host, id, "ssh").display().to_string();
    for path in entries(&host.path(JOBS)).iter().filter(|path| path.to_string_lossy().starts_with(&sockets)) {
        let _ = fs::remove_file(path);
    }
    // While the next job runs, the state is its own.
    let lock = lock_file(host)?;
    if fs::remove_file(file(host, id, "copies")).is_ok()
        && lock.try_lock().is_ok()
        && let Some(state) = State::read(host, 0)?
    {
        let failure =
            Fault::new("the run", "it was killed").help("`journalctl -u 'skep-backup@*'` shows more");
        State { failure: Some(failure), ..state }.write(host)?;
    }
    Ok(())
}

fn work(host: &Host, id: &str) -> Result<(), Fault> {
    let _lock = lock(host, &|text| report(host, id, text))?;
    let job = match fs::read(file(host, id, "json")) {
        _ if [NIGHTLY, AGAIN].contains(&id) => Job::Backup(Vec::new(), Purpose::Usual),
        _ if id == FREQUENT => Job::Frequent,
        read => serde_json::from_slice(&read.unwrap_or_default()).map_err(|error| Fault::new(id, error))?,
    };
    let engine = LocalEngine(host);
    freeze::thaw_leftovers(engine)?;
    let first = Restic { shared_login: Some(file(host, id, "ssh")), ..Restic::of(host, SETTINGS)? };
    let mut done = Ok(());
    let mut progress = Progress::default();
    let mut decided = None;
    for target in 0..=if job.is_for_all_targets() { first.settings.further.len() } else { 0 } {
        let (restic, mut state) = (&first.at(target), State::required(host, target)?);
        if state.repository != first.settings.repository(&restic.own()) {
            return Err(Fault::new("the settings", "their change was interrupted").help("run `skep up`"));
        }
        state.machine.clone_from(&first.machine);
        decided.iter().for_each(|first| state.follow(first));
        decided.get_or_insert_with(|| state.clone());
        let mut worker = Worker {
            host,
            engine,
            restic,
            stand_ins: &restic.stand_ins(),
            settings: &restic.settings,
            id,
            state,
            job: &job,
            progress,
            done_since: 0,
        };
        if worker.begin_night()? {
            done = done.and(worker.work());
        }
        progress = worker.progress;
    }
    done
}

impl Job {
    /// Whether it is done for each target. Stopped services must not wait for a slow one.
    fn is_for_all_targets(&self) -> bool {
        matches!(
            self,
            Self::Backup(_, Purpose::Usual | Purpose::Forced | Purpose::Arrived)
                | Self::Frequent
                | Self::BeforeUpdate(..)
                | Self::Check
                | Self::Repair(_)
                | Self::KeepSwarm
                | Self::Retire(_)
                | Self::Claim
        )
    }
}

impl Worker<'_> {
    /// Counts the tries of a night. Returns false if this job would repeat a night that needs no further try.
    fn begin_night(&mut self) -> Result<bool, Fault> {
        match (self.id, self.state.night) {
            (NIGHTLY, _) => self.state.night = Some(Night { began: now(), tries_left: 3 }),
            (AGAIN, Some(Night { began, tries_left: tries @ 1.. })) => {
                (self.state.night, self.done_since) = (Some(Night { began, tries_left: tries - 1 }), began);
            }
            (id, _) => return Ok(id != AGAIN),
        }
        self.state.write(self.host).map(|()| true)
    }

    fn work(&mut self) -> Result<(), Fault> {
        match self.job {
            Job::Frequent => self.copy_frequent(),
            Job::BeforeUpdate(_, _, volumes) => self.back_up_before_update(volumes),
            Job::Backup(volumes, purpose) => {
                // If this file outlives the job, the job was killed.
                let _ = fs::write(file(self.host, self.id, "copies"), "");
                if *purpose != Purpose::Arrived {
                    return self.back_up(volumes, *purpose);
                }
                let copied = self.back_up(volumes, Purpose::Move);
                for volume in volumes {
                    self.state.entry(volume).failure = copied.clone().err();
                }
                self.state.write(self.host)?;
                self.if_away(copied, "`skep volume backup` tries again")
            }
            Job::Check => self.open().and_then(|()| self.check()),
            Job::Repair(unrepairable) => self.repair(*unrepairable),
            Job::Prepare(node, bytes) => self.prepare(node, &[("probe".to_owned(), *bytes)]),
            Job::PrepareEach(node, volumes) => self.prepare(node, volumes),
            Job::Retire(node) => {
                let retired = open::retire(&self.restic.as_node(node));
                self.if_away(retired, &format!("do not switch the machine of {node} on again"))
            }
            Job::Claim => {
                let claimed = self.claim();
                self.if_away(claimed, "the next backup shows whether the repository is open")
            }
            Job::Fetch(volume, source) => self.fetch(volume, source),
            Job::FetchPart(volume, source, path) => self.fetch_part(volume, source, path),
            Job::AwaitStop(volumes) => swap::await_stop(self.engine, volumes),
            Job::Swap(volume, labels) => self.swap(volume, labels),
            Job::RestoreAwaited(moved) => self.restore_awaited(moved),
            Job::Record(volumes) => self.begin(volumes, now()),
            Job::Begin(volumes, generation) => self.begin(volumes, *generation),
            Job::StartEmpty(volume, dumps) => self.start_empty(volume, dumps),
            Job::Remove(volume) => {
                self.remove(volume)?;
                self.state.lose(volume);
                self.state.write(self.host)?;
                self.choose_holder()?;
                self.restic.store_state(&self.state)
            }
            Job::KeepSwarm => {
                self.open()?;
                let path = PathBuf::from(JOBS).join(SWARM_FILE);
                self.state.swarm =
                    Some(self.restic.backup(&path, &[SWARM_TAG.to_owned()], Pass::AtRest, LONG)?);
                if self.restic.target == self.settings.further.len() {
                    self.host.remove_file(path)?;
                }
                self.restic.store_state(&self.state)
            }
        }
    }

    /// Checks that the node's repository is there and is its own, and removes the locks of killed runs.
    pub(super) fn open(&mut self) -> Result<(), Fault> {
        let own = &self.restic.own();
        (self.state.is_lost, self.state.is_on_node) =
            (!self.restic.exists(own)?, self.restic.is_on_node(own)?);
        if self.state.is_lost {
            return Err(Fault::new(&self.state.repository, "the repository is gone")
                .help("bring it back, or let `skep up` make a new one"));
        }
        let snapshots = self.restic.snapshots(own)?;
        self.state.damage = self.state.damage.take().or_else(|| self.restic.noted_damage(own, &snapshots));
        self.state.is_replaced = !Owner::allows(&snapshots, &self.restic.machine);
        if self.state.is_replaced {
            let node = &self.settings.node;
            return Err(Fault::new(
                &self.state.repository,
                format!("this machine was replaced or removed as {node}"),
            )
            .help(format!("if the inventory has it as {node} again, run `skep up`")));
        }
        self.restic.unlock()
    }

    /// A target that is away must not keep a node from joining or leaving.
    pub(super) fn if_away(&self, done: Result<(), Fault>, help: &str) -> Result<(), Fault> {
        done.err().iter().for_each(|fault| self.report(&format!("{fault}; {help}")));
        Ok(())
    }

    /// Prints a line for the journal and for the controller.
    pub(super) fn report(&self, text: &str) {
        report(self.host, self.id, text);
    }
}

fn report(host: &Host, id: &str, text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
    if let Ok(mut log) = File::options().append(true).open(file(host, id, "log")) {
        let _ = writeln!(log, "{text}");
    }
}

/// Waits until no other job runs. The lock lasts as long as the file is open.
pub(super) fn lock(host: &Host, report: &dyn Fn(&str)) -> Result<File, Fault> {
    let lock = lock_file(host)?;
    if lock.try_lock().is_err() {
        report("waiting for another backup or restore on this node");
        lock.lock().map_err(|error| Fault::new(JOBS, error))?;
    }
    Ok(lock)
}

pub(super) fn lock_file(host: &Host) -> Result<File, Fault> {
    let folder = host.path(JOBS);
    let made = fs::create_dir_all(&folder).and_then(|()| File::create(folder.join("lock")));
    made.map_err(|error| Fault::new(JOBS, error))
}

pub(super) fn file(host: &Host, id: &str, kind: &str) -> PathBuf {
    host.path(JOBS).join(format!("{id}.{kind}"))
}
