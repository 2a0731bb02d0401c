//! While the holder of a node is off or takes no files, another holder stands in.
//!
//! It gets a second repository of that node, such as `n2+n3` on n3. The state lists it like one of an earlier name. It is
//! removed a week after its last backup. While it is not in use, its stored state counts only if the holder's repository is lost.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use super::cause::holder_fault;
use super::holder::old_holder::OldHolder;
use super::job::{self, Worker};
use super::peers::{NODES, Peer};
use super::places::{JOBS, OLD_STATE_TAG, STATE_FILE, STATE_TAG, repository_parts};
use super::restic::Restic;
use super::{Job, State, now};
use crate::host::{Fault, Host, http, text};
use crate::marks::ABSENT;

/// The note with the repository that has got the last state, if a stand-in has it.
const CURRENT: &str = "/var/lib/skep/backup/stand-in";
/// A stand-in needs all files once. So a frequent copy first gives the holder the time for a reboot.
const REBOOT: Duration = Duration::from_mins(5);
const KEPT: u64 = 7 * 86_400;
/// A node in the same network takes a connection at once, however busy it is.
const CONNECT: Duration = Duration::from_secs(2);

/// The node that has a repository with this name. None unless it is a stand-in.
pub fn of_repository(name: &str) -> Option<&str> {
    Some(name.split_once('+')?.1)
}

/// The node that stands in now.
pub(super) fn current(host: &Host) -> Option<String> {
    of_repository(&text(host, &host.note(CURRENT))).map(str::to_owned)
}

/// Whether `skep node away` has named a node. It may still be on.
fn is_away(host: &Host, node: &str) -> bool {
    let note = http::json(text(host, ABSENT).as_bytes()).unwrap_or_default();
    note["away"].as_array().is_some_and(|nodes| nodes.iter().any(|own| own == node))
}

fn is_on(peer: &Peer) -> bool {
    peer.address.parse().is_ok_and(|address| {
        TcpStream::connect_timeout(&SocketAddr::new(address, peer.port), CONNECT).is_ok()
    })
}

/// A later state of one node has a later backup, or a later generation.
fn progress(state: &State) -> Option<u64> {
    state
        .volumes
        .values()
        .map(|entry| entry.backup.as_ref().map_or(0, |last| last.time).max(entry.generation))
        .max()
}

/// A fault counts only if no state was read.
fn newest(states: impl Iterator<Item = Result<State, Fault>>) -> Result<Option<State>, Fault> {
    states.max_by_key(|read| read.as_ref().ok().map(progress)).transpose()
}

impl Restic<'_> {
    /// The same for each node that could stand in. The present one comes first. Empty unless the target is `nodes`.
    pub(super) fn stand_ins(&self) -> Vec<Self> {
        let Some(holder) = self.holder(&self.own()) else { return Vec::new() };
        self.at_stand_ins(|peer| peer != holder)
    }

    /// The same for each node that may have stood in, and takes a connection. The holder of that time may be lost.
    pub(super) fn stand_ins_that_are_on(&self) -> Vec<Self> {
        self.at_stand_ins(|peer| {
            self.is_on_nodes(&self.own()) && (peer.name == self.this_node || is_on(peer))
        })
    }

    fn at_stand_ins(&self, is_wanted: impl Fn(&Peer) -> bool) -> Vec<Self> {
        let node = &self.settings.node;
        let others = self.settings.peers.iter().filter(|peer| peer.takes_backups() && peer.name != *node);
        let mut others = Vec::from_iter(others.filter(|peer| is_wanted(peer)));
        let current = current(self.host);
        others.sort_by_key(|peer| Some(&peer.name) != current.as_ref());
        others
            .iter()
            .map(|peer| Self { stand_in: Some(format!("{node}+{}", peer.name)), ..self.clone() })
            .collect()
    }

    /// Fails if the node with the repository is off, or takes no files. restic would try a read-only disk for a quarter of an hour.
    /// A refused login is another matter, and is left to restic.
    pub(super) fn try_holder(&self) -> Result<(), Fault> {
        let Some(holder) = self.holder(&self.own()) else { return Ok(()) };
        let probe = format!("@{}", self.this_node);
        let commands = format!("-rmdir {probe}\nmkdir {probe}\nrmdir {probe}");
        let tried = self.ask_server(&format!("sftp:{}:/{NODES}", holder.name), &commands);
        let output = tried.map_err(|fault| holder_fault(&holder.name, &fault.cause))?;
        if let Some(line) =
            output.stderr.lines().find(|line| line.contains("connect to host") || line.contains("timed out"))
        {
            return Err(holder_fault(&holder.name, line));
        }
        if !output.success() && output.stderr.contains(": Failure") {
            return Err(Fault::new(
                format!("the holder {}", holder.name),
                "its disk is read-only, or has no space left",
            )
            .help("`skep status` shows which"));
        }
        Ok(())
    }

    /// What was read in a repository, unless a stand-in has a later state of its node.
    pub(super) fn or_at_stand_in(
        &self,
        repository: &str,
        read: Result<Option<State>, Fault>,
    ) -> Result<Option<State>, Fault> {
        let state_at = |other: &Self| other.state_in(&other.own()).ok()?;
        let stand_ins = self.as_node(repository_parts(repository).0).stand_ins_that_are_on();
        let known = read.iter().flatten().find_map(progress);
        let later = stand_ins
            .iter()
            .filter_map(state_at)
            .filter(|state| progress(state) > known)
            .max_by_key(progress);
        if later.is_some() { Ok(later) } else { read }
    }

    /// The newest state of a node on the stand-ins that it no longer uses. Fails if all that they list are unreadable.
    pub(super) fn at_earlier_stand_in(&self, repository: &str) -> Result<Option<State>, Fault> {
        let state_at = |other: &Self| {
            // Most of these nodes have never stood in, and a new one takes no logins yet.
            let snapshots = other.glance(&other.own()).ok()??;
            let last = snapshots.iter().rfind(|one| one.has(OLD_STATE_TAG))?;
            let text = other.read(&other.own(), &["dump", &last.id, STATE_FILE]);
            Some(text.and_then(|text| State::parse(text.as_bytes())))
        };
        let stand_ins = self.as_node(repository_parts(repository).0).stand_ins_that_are_on();
        newest(stand_ins.iter().filter_map(state_at))
    }

    /// Call this after a state was stored. The state on an earlier stand-in must not pass for the newest.
    pub(super) fn note_holder(&self) -> Result<(), Fault> {
        let last = text(self.host, &self.host.note(CURRENT));
        let present = self.stand_in.as_deref().unwrap_or_default();
        if self.holder(&self.own()).is_none() || last == present {
            return Ok(());
        }
        let earlier = Self { stand_in: Some(last.clone()), ..self.clone() };
        if !last.is_empty() && earlier.try_holder().is_ok() {
            // If this fails, a restore still names the age of its copy.
            let _ = earlier.leave_note(&State::default());
            let _ = earlier.unlock();
            let _ = earlier.run(&["tag", "--tag", STATE_TAG, "--remove", STATE_TAG, "--add", OLD_STATE_TAG]);
        }
        self.host.write_note(CURRENT, present.as_bytes())
    }
}

impl Worker<'_> {
    /// Lets the rest of the job write to a stand-in, if it needs one. Fails if it finds none.
    pub(super) fn choose_holder(&mut self) -> Result<(), Fault> {
        let holder = self.restic.holder(&self.restic.own());
        let Some(holder) = holder.filter(|holder| holder.name != self.settings.node) else { return Ok(()) };
        if matches!(self.job, Job::Repair(_)) {
            return Ok(());
        }
        let mark = job::file(self.host, "holder", "away");
        let tried = self.restic.try_holder();
        let is_leaving = is_away(self.host, &holder.name);
        if tried.is_ok() && !is_leaving {
            let _ = fs::remove_file(mark);
            return Ok(());
        }
        let _ = fs::File::create_new(&mark);
        let may_reboot = mark
            .metadata()
            .and_then(|file| file.modified())
            .is_ok_and(|time| time.elapsed().is_ok_and(|age| age < REBOOT));
        if *self.job == Job::Frequent && may_reboot && !is_leaving && current(self.host).is_none() {
            return tried;
        }
        let is_ready = |other: &&Restic<'_>| {
            other.try_holder().is_ok()
                && other.exists(&other.own()).is_ok_and(|exists| exists || other.run(&["init"]).is_ok())
        };
        let Some(chosen @ Restic { stand_in: Some(name), .. }) = self.stand_ins.iter().find(is_ready) else {
            return tried;
        };
        self.report(&format!(
            "its holder takes no backups, so {} stands in",
            of_repository(name).unwrap_or_default()
        ));
        if !self.state.earlier.contains(name) {
            self.state.earlier.push(name.clone());
        }
        self.restic = chosen;
        Ok(())
    }

    /// Removes the repositories on stand-ins that nothing needs any more. One whose node is off stays until a later night.
    pub(super) fn remove_old_stand_ins(&mut self) -> Result<(), Fault> {
        for name in self.state.earlier.clone() {
            let peer = self.settings.peers.iter().find(|peer| of_repository(&name) == Some(&peer.name));
            let Some(peer) = peer else { continue };
            if self.restic.stand_in.is_some() || is_needed(&self.state, &name, now()) {
                continue;
            }
            let old = OldHolder { host: self.host, peer, name: &name, local: JOBS.as_ref() };
            if old.run("-rename config config.leaving").and_then(|_| old.remove()).is_ok() {
                self.state.earlier.retain(|own| *own != name);
                self.state
                    .volumes
                    .values_mut()
                    .for_each(|entry| entry.history.retain(|one| one.node.as_ref() != Some(&name)));
                self.state.write(self.host)?;
            }
        }
        Ok(())
    }
}

fn is_needed(state: &State, repository: &str, now: u64) -> bool {
    state.volumes.values().any(|entry| {
        let counting = entry.history.iter().filter(|one| entry.failure.is_some() || one.time + KEPT > now);
        counting.chain(&entry.backup).chain(&entry.larger).any(|one| one.node.as_deref() == Some(repository))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::Snapshot;

    #[test]
    fn a_state_that_cannot_be_read_does_not_pass_for_no_backup() {
        let fault = Fault::new("restic", "ciphertext verification failed");
        assert_eq!(newest([].into_iter()), Ok(None));
        assert_eq!(newest([Err(fault.clone())].into_iter()), Err(fault.clone()));
        assert_eq!(newest([Ok(State::default()), Err(fault)].into_iter()), Ok(Some(State::default())));
    }

    #[test]
    fn a_stand_in_stays_for_a_week_and_while_it_has_the_newest_backup() {
        let mut state = State::default();
        state.add_backup(
            "db",
            Snapshot { node: Some("n2+n3".to_owned()), time: 1, ..Snapshot::default() },
            None,
        );
        assert!(is_needed(&state, "n2+n3", 2 * KEPT));
        state.add_backup("db", Snapshot { time: 2, ..Snapshot::default() }, None);
        assert!(is_needed(&state, "n2+n3", KEPT));
        assert!(!is_needed(&state, "n2+n3", 2 * KEPT));
    }
}
