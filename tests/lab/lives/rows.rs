//! The rule about data. Each stateful service writes numbered rows, and the checker remembers the last confirmed one.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use super::home::Home;
use super::machines::Fault;
use crate::common::checker::Rule;
use crate::common::checker::view::{Container, View};
use crate::support::{Run, sh};

/// A volume or a folder, and what it must have.
#[derive(Default)]
pub(super) struct Store {
    /// Its name in skep's commands.
    pub(super) name: &'static str,
    confirmed: String,
    /// The board with the confirmed rows. None if a fault or the user has destroyed them.
    pub(super) board: Option<String>,
    /// The rows of the last backup that has succeeded. One that has failed may have stored more.
    saved: Option<String>,
    /// A plan has named a backup since the last row.
    is_restored: bool,
}

impl Store {
    pub(super) fn new(name: &'static str) -> Self {
        Self { name, ..Self::default() }
    }

    /// A backup on this board has succeeded.
    pub(super) fn save(&mut self, board: &str) {
        if self.board.as_deref() == Some(board) && !self.is_restored {
            self.saved = Some(self.confirmed.clone());
        }
    }

    fn writers<'v>(&self, view: &'v View) -> Vec<(&'v str, &'v Container)> {
        view.containers().filter(|(_, container)| container.labels["store"] == self.name).collect()
    }

    fn accepts(&self, rows: &str) -> bool {
        let is_own = self.confirmed.starts_with(rows);
        let is_backup = self.is_restored && is_own && rows.starts_with(self.saved.as_deref().unwrap_or(""));
        let is_nowhere = self.board.is_none() && self.saved.is_none();
        rows.starts_with(&self.confirmed) || is_backup || is_nowhere
    }
}

fn count(rows: &str) -> usize {
    rows.lines().count()
}

impl Home<'_> {
    /// Two containers on one node never have the same store, not even for a moment.
    pub(super) fn check_writers(&mut self, view: &View) {
        let shared = |store: &Store| {
            let writers = store.writers(view);
            let [(host, one), (_, other)] = writers.array_windows().find(|[one, other]| one.0 == other.0)?;
            Some(format!("{} and {} both write to {} on {host}", one.service, other.service, store.name))
        };
        self.report(self.stores.iter().find_map(shared).map(|what| Rule::Data.broken(what)));
    }

    /// Call this before a board is lost for good. It may be the holder of backups.
    pub(super) fn lose_backups_on(&mut self, board: &str) {
        let notes = sh("cat upper/var/backups/*/nodes/*/copies.json || true", &self.machines.folder(board));
        for store in self.stores.iter_mut().filter(|store| notes.contains(store.name)) {
            store.saved = None;
        }
    }

    /// Notes the backups that a command has made, and those that its plan has named.
    pub(super) fn hear_of_data(&mut self, command: &str, run: &Run) {
        let is_step = |line: &&str| {
            line.starts_with("  ") || line.starts_with("backup  ") || line.starts_with("data  ")
        };
        let steps = run.stdout.lines().filter(is_step).filter(|line| !line.contains("help:"));
        let restores = Vec::from_iter(steps.filter(|line| {
            ["restore", "as it was", "from its copy"].iter().any(|words| line.contains(words))
        }));
        let is_backup = command == "volume backup" && run.code == 0;
        self.failed_jobs.retain(|job| *job != "backup" || !is_backup);
        for store in &mut self.stores {
            let is_move = command.starts_with(&format!("volume move {} ", store.name));
            if let Some(board) = store.board.clone().filter(|_| is_backup || (is_move && run.code == 0)) {
                store.save(&board);
            }
            let is_named = |line: &&str| line.contains(store.name) || line.contains("volumes");
            store.is_restored |= !command.starts_with("volume move") && restores.iter().any(is_named);
        }
    }

    /// If a plan has warned that a demoted leader may be marked as down, waits until that can no longer happen.
    pub(super) fn outlast_demoted_leader(&self, run: &Run) {
        /// Three heartbeats with their jitter, and some time for the next one to fail.
        const SILENCE: Duration = Duration::from_secs(25);
        if run.stdout.contains("is the leader: after its demotion") {
            thread::sleep(SILENCE);
        }
    }

    /// Advice to start without data must not be about data that are at hand, or in a backup.
    pub(super) fn check_advice(&mut self, printed: &str) {
        let is_discarded = |store: &&Store| {
            let is_at_hand = store.board.as_deref().is_some_and(|board| self.machines.answers(board))
                && !self.machines.faults.contains(&Fault::Disk)
                && !store.confirmed.is_empty();
            let mut commands = printed.split('`').filter(|code| code.ends_with(" --empty"));
            (is_at_hand || store.saved.as_ref().is_some_and(|rows| !rows.is_empty()))
                && commands.any(|command| command.starts_with(&format!("skep volume use {} ", store.name)))
        };
        let what =
            self.stores.iter().find(is_discarded).map(|it| format!("`--empty` would discard {}", it.name));
        self.report(what.map(|what| Rule::Advice.broken(what)));
    }

    /// Compares the rows of each running service with the confirmed ones, and lets it write the next one.
    pub(super) fn check_rows(&mut self, view: &View) {
        let boards = Vec::from_iter(self.nodes().into_iter().map(|node| node.board));
        for place in 0..self.stores.len() {
            let store = &mut self.stores[place];
            store.board.take_if(|board| !boards.contains(&board.as_str()));
            let mut writers = store.writers(view);
            writers.retain(|(host, _)| view.member(host).is_some_and(|member| member.is_ready));
            match writers[..] {
                [] => {}
                [(host, container)] => self.next_row(place, view, host, container),
                _ => {
                    let what = format!("{} has writers on {} and {}", store.name, writers[0].0, writers[1].0);
                    self.report(Some(Rule::Data.broken(what)));
                }
            }
        }
    }

    /// Does nothing if the container has just ended.
    fn next_row(&mut self, place: usize, view: &View, host: &str, container: &Container) {
        let found = view.hosts[host].get(&format!("/containers/{}/json", container.id));
        let Some(pid) = found.and_then(|it| it["State"]["Pid"].as_u64()).filter(|pid| *pid > 0) else {
            return;
        };
        let file: PathBuf = view.hosts[host].root.join(format!("proc/{pid}/root/data/rows"));
        let Ok(rows) = fs::read_to_string(&file) else { return };
        let name = self.stores[place].name;
        let is_misplaced = name.starts_with("/mnt/disk") && self.machines.disk.1 != Some(host);
        self.report(is_misplaced.then(|| Rule::Data.broken(format!("{name} is on the card of {host}"))));
        let store = &mut self.stores[place];
        let is_accepted = store.accepts(&rows);
        let saved = store
            .saved
            .as_deref()
            .map_or("it has no backup".to_owned(), |rows| format!("the backup has {}", count(rows)));
        let what = format!(
            "{name} has other rows on {host} ({}) than were confirmed ({}); {saved}, and {} plan has named one",
            count(&rows),
            count(&store.confirmed),
            if store.is_restored { "a" } else { "no" }
        );
        if !rows.starts_with(&store.confirmed) {
            store.saved = (store.is_restored && is_accepted).then(|| rows.clone());
        }
        store.is_restored = false;
        (store.confirmed, store.board) = (rows, Some(host.to_owned()));
        self.machines.try_on(host, &format!("kill -USR1 {pid}"));
        for _ in 0..40 {
            match fs::read_to_string(&file) {
                Ok(rows) if rows.len() > store.confirmed.len() => {
                    store.confirmed = rows;
                    break;
                }
                _ => thread::sleep(Duration::from_millis(50)),
            }
        }
        self.report((!is_accepted).then(|| Rule::Data.broken(what)));
    }
}
