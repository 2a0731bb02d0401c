//! The host's run lock: one run at a time changes a host.
//!
//! The kernel holds the lock for the agent's process (flock), so the lock ends with its owner: a lost connection,
//! `kill -9` or a power cut leaves no stale lock. The lock file names the current owner, or the last one. An owner can
//! be alive although its controller is not (such as a laptop asleep). The file therefore also says when the owner last
//! heard from its controller.

use std::fs::{self, File};
use std::io::{self, Read, Seek};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::process;
use std::time::Duration;

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use skep_wait::Wait;

use super::eviction;
use crate::wire::{Claim, Holder, LockOwner, SILENCE_S};

/// Path of the lock file. `/run` is in memory and empty after each boot.
pub const PATH: &str = "/run/skep/lock";

/// How old the recorded time of the controller's last message may get, in seconds.
const HEARD_PRECISION: u64 = 5;

/// A held lock, which is released when dropped. The file keeps the name of the last owner, for [`Claim::Again`].
#[derive(Debug)]
pub struct Lock {
    file: Flock<File>,
    owner: LockOwner,
    agent: Holder,
}

/// The result of [`take`].
#[derive(Debug)]
pub enum Taken {
    /// This agent has the lock.
    Ours(Lock),
    /// Another run holds the lock.
    Theirs(LockOwner),
    /// The lock is free, but another run has had it since this one lost it.
    Passed(LockOwner),
}

/// Takes the lock at `path` for `owner`, or returns the run that has it. If `claim` allows it, that run is told to leave, and
/// [`LockOwner::finishing`] is set.
///
/// # Errors
/// Fails if the file cannot be used, or if that run cannot be told to leave.
pub fn take(path: &Path, owner: &LockOwner, claim: Claim) -> io::Result<Taken> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    // Whoever can open the file can hold the lock, so only root may open it.
    let file = File::options().read(true).write(true).create(true).truncate(false).mode(0o600).open(path)?;
    match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
        Ok(mut held) => match read(&mut held) {
            Some(last) if claim == Claim::Again && !last.same_run(owner) => Ok(Taken::Passed(last)),
            _ => Lock::begin(held, owner).map(Taken::Ours),
        },
        Err((file, Errno::EWOULDBLOCK)) => theirs(path, file, owner, claim),
        Err((_, error)) => Err(error.into()),
    }
}

/// The command that holds the lock at `path`, unless its controller is silent. Trying the lock could keep a run from it.
pub fn run(path: &Path) -> Option<String> {
    let mut file = File::open(path).ok()?;
    let (inode, owner) = (file.metadata().ok()?.ino(), read(&mut file)?);
    let agent = owner.holder.filter(|agent| uptime().saturating_sub(agent.heard) < SILENCE_S)?;
    let (process, inode) = (format!(" {} ", agent.pid), format!(":{inode} "));
    let locks = fs::read_to_string("/proc/locks").ok()?;
    locks.lines().any(|line| line.contains(&process) && line.contains(&inode)).then_some(owner.reason)
}

fn theirs(path: &Path, file: File, owner: &LockOwner, claim: Claim) -> io::Result<Taken> {
    let mut theirs = owner_in(file);
    let told = match claim {
        Claim::Free => false,
        Claim::Again => theirs.same_run(owner),
        Claim::Silent => theirs.silent().is_some(),
    };
    if told && !theirs.finishing {
        eviction::tell_to_leave(path, &theirs)?;
        theirs.finishing = true;
    }
    Ok(Taken::Theirs(theirs))
}

impl Lock {
    fn begin(file: Flock<File>, owner: &LockOwner) -> io::Result<Self> {
        let agent = Holder { pid: process::id(), heard: uptime(), silent: 0, step: None };
        let mut lock = Self { file, owner: owner.clone(), agent };
        lock.write()?;
        Ok(lock)
    }

    /// Replaces the owner that the lock is held for.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn name(&mut self, owner: &LockOwner) -> io::Result<()> {
        self.owner = owner.clone();
        self.write()
    }

    /// The ID of the run that the lock is held for.
    pub fn run(&self) -> &str {
        &self.owner.run
    }

    /// Records that the run is gone: the lock is only held until the current step ends.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn finishing(&mut self) -> io::Result<()> {
        self.owner.finishing = true;
        self.write()
    }

    /// Records that a message of the controller has just arrived.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn heard(&mut self) -> io::Result<()> {
        let now = uptime();
        if now < self.agent.heard + HEARD_PRECISION {
            return Ok(());
        }
        self.agent.heard = now;
        self.write()
    }

    /// Records the title of the current step.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn step(&mut self, title: Option<String>) -> io::Result<()> {
        self.agent.step = title;
        self.write()
    }

    /// Overwrites the file at once, and fills the rest of a longer text with spaces. If the file were emptied first, a
    /// second run would find no name while this agent waits for a processor or a disk.
    fn write(&mut self) -> io::Result<()> {
        let named = LockOwner { holder: Some(self.agent.clone()), ..self.owner.clone() };
        let mut text = serde_json::to_vec(&named)?;
        let old_length = usize::try_from(self.file.metadata()?.len()).unwrap_or_default();
        text.resize(text.len().max(old_length), b' ');
        self.file.write_all_at(&text, 0)
    }
}

/// Reads who holds the lock. A new file is empty for a moment, and a read can meet a write, so a few attempts are made.
fn owner_in(mut file: File) -> LockOwner {
    let wait =
        Wait::new("the owner of the lock", Duration::from_millis(100)).every(Duration::from_millis(10));
    loop {
        if let Some(mut owner) = read(&mut file) {
            if let Some(agent) = &mut owner.holder {
                agent.silent = uptime().saturating_sub(agent.heard);
            }
            return owner;
        }
        if !wait.goes_on_blocking() {
            break;
        }
    }
    let unknown = || "unknown".to_owned();
    LockOwner { who: unknown(), host: unknown(), reason: unknown(), ..LockOwner::default() }
}

fn read(file: &mut File) -> Option<LockOwner> {
    let mut text = Vec::new();
    file.rewind().and_then(|()| file.read_to_end(&mut text)).ok()?;
    serde_json::from_slice(&text).ok()
}

/// Seconds since the host booted, including the time it slept. Unlike the clock, this is never set.
fn uptime() -> u64 {
    let text = fs::read_to_string("/proc/uptime").unwrap_or_default();
    text.split('.').next().and_then(|seconds| seconds.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner(who: &str) -> LockOwner {
        LockOwner {
            who: who.to_owned(),
            host: "laptop".to_owned(),
            reason: "skep up".to_owned(),
            since: "2026-11-23T01:00:00Z".to_owned(),
            run: "r1".to_owned(),
            finishing: false,
            holder: None,
        }
    }

    fn ours(path: &Path, who: &str, claim: Claim) -> Lock {
        match take(path, &owner(who), claim).expect("the file can be made") {
            Taken::Ours(lock) => lock,
            other => panic!("nobody holds it: {other:?}"),
        }
    }

    /// The owner as a second run sees it, without its agent.
    fn theirs(path: &Path) -> LockOwner {
        match take(path, &owner("second"), Claim::Free).expect("the file can be made") {
            Taken::Theirs(owner) => LockOwner { holder: None, ..owner },
            other => panic!("the lock is held: {other:?}"),
        }
    }

    #[test]
    fn the_owner_is_named_until_it_lets_go() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("skep/lock");
        let mut lock = ours(&path, "first", Claim::Free);
        assert_eq!(theirs(&path), owner("first"));
        lock.name(&owner("x")).expect("the file can be written");
        assert_eq!(theirs(&path), owner("x"));
        lock.finishing().expect("the file can be written");
        assert_eq!(theirs(&path), LockOwner { finishing: true, ..owner("x") });
        drop(lock);
        drop(ours(&path, "second", Claim::Free));
    }

    #[test]
    fn the_file_is_never_empty_while_the_owner_writes_it() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("lock");
        let mut lock = ours(&path, "first", Claim::Free);
        let writer = std::thread::spawn(move || {
            for length in 0..2000 {
                lock.step(Some("x".repeat(length % 50))).expect("the file can be written");
            }
        });
        while !writer.is_finished() {
            assert_ne!(fs::metadata(&path).expect("a file").len(), 0);
        }
        writer.join().expect("it has written all");
    }

    #[test]
    fn a_run_is_seen_while_it_holds_the_lock_and_is_heard_of() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("lock");
        // The child of another test may have the file open for a moment, and other locks change the kernel's list.
        let becomes = |wanted: Option<&str>| {
            (0..500).any(|_| {
                std::thread::sleep(Duration::from_millis(20));
                run(&path).as_deref() == wanted
            })
        };
        let mut lock = ours(&path, "first", Claim::Free);
        assert!(becomes(Some("skep up")));
        lock.agent.heard = lock.agent.heard.saturating_sub(SILENCE_S);
        lock.step(None).expect("the file can be written");
        assert!(becomes(None));
        lock.heard().expect("the file can be written");
        assert!(becomes(Some("skep up")));
        drop(lock);
        assert!(becomes(None));
    }

    #[test]
    fn the_owners_agent_its_step_and_its_silence_are_told() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("lock");
        let mut lock = ours(&path, "first", Claim::Free);
        lock.step(Some("install docker.io".to_owned())).expect("the file can be written");
        lock.agent.heard = lock.agent.heard.saturating_sub(SILENCE_S);
        lock.write().expect("the file can be written");
        let told = |path: &Path| match take(path, &owner("second"), Claim::Free) {
            Ok(Taken::Theirs(owner)) => owner,
            other => panic!("the lock is held: {other:?}"),
        };
        let agent = told(&path).holder.expect("it is an agent of skep");
        assert_eq!((agent.pid, agent.step.as_deref()), (process::id(), Some("install docker.io")));
        assert!(told(&path).silent().is_some_and(|silent| (SILENCE_S..SILENCE_S + 60).contains(&silent)));
        lock.heard().expect("the file can be written");
        assert_eq!(told(&path).silent(), None);
    }

    #[test]
    fn an_owner_that_does_not_say_who_it_is_still_holds() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("lock");
        let lock = ours(&path, "first", Claim::Free);
        fs::write(&path, "half a nam").expect("the file can be written");
        assert_eq!(theirs(&path).who, "unknown");
        drop(lock);
    }

    #[test]
    fn what_another_run_had_in_between_is_not_taken_again() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("lock");
        drop(ours(&path, "first", Claim::Free));
        drop(ours(&path, "first", Claim::Again));
        drop(ours(&path, "second", Claim::Free));
        match take(&path, &owner("first"), Claim::Again).expect("the file can be read") {
            Taken::Passed(since) => assert!(since.same_run(&owner("second"))),
            other => panic!("another run had it: {other:?}"),
        }
        // A reboot deletes the file: no earlier owner is known.
        fs::remove_file(&path).expect("it is there");
        drop(ours(&path, "first", Claim::Again));
    }
}
