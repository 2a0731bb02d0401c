//! `skep-agent serve`: answers requests in order until the controller is gone.
//!
//! One thread reads and another one works, so that the end of the connection is seen at once. The agent then finishes
//! the current step, starts no other and releases the run lock. The outcome of each step is kept until the next step,
//! for a controller that connects again.

use std::any::Any;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, mpsc};
use std::thread;

use super::exercise::exercise;
use super::lock::{self, Lock, Taken};
use super::reach::listener::Listener;
use super::reach::probe;
use super::{Streams, outcome};
use crate::facts::inspection::{Nfs, Wanted, nfs};
use crate::facts::{Facts, Inspection, port_holders};
use crate::first_login::{self, passwords};
use crate::host::{self, Fault, Host};
use crate::resource::{self, Change, Key};
use crate::wire::reach::Heard;
use crate::wire::{Answer, Body, Claim, LockOwner, Outcome, Reply, Request, frame};

/// Serves the controller at the other end of `streams` until the controller is gone or `told_to_leave` returns. `lock`
/// is the path of the run lock.
///
/// # Errors
/// Fails if a stream does, or if the input is not a request. The current step is finished first.
pub fn serve(
    mut streams: Streams,
    host: &Host,
    lock: &Path,
    told_to_leave: impl FnOnce() + Send + 'static,
) -> io::Result<()> {
    streams.hello()?;
    let (mut input, output) = (streams.input, streams.output);
    let shared = SharedState::default();
    let (sender, messages) = mpsc::channel();
    {
        let (shared, sender) = (shared.clone(), sender.clone());
        thread::spawn(move || {
            told_to_leave();
            shared.leave();
            let _ = sender.send(Message::End(Ok(())));
        });
    }
    let reader = shared.clone();
    thread::spawn(move || {
        let end = read_all(&mut input, &sender, &reader);
        reader.leave();
        drop(input);
        let _ = sender.send(Message::End(end));
    });
    let mut worker = Worker { host, lock_path: lock, shared, output, listener: None, whose: Vec::new() };
    let end = worker.work(messages);
    // The other threads may outlive this one, and the lock must not.
    *worker.shared.lock() = None;
    end
}

/// What the other threads send to the worker.
enum Message {
    Request(Box<Request>),
    /// The controller is gone, or the agent was told to leave.
    End(io::Result<()>),
}

fn read_all(input: &mut File, sender: &mpsc::Sender<Message>, shared: &SharedState) -> io::Result<()> {
    while let Some(request) = frame::read(input)? {
        if let Some(lock) = shared.lock().as_mut() {
            let _ = lock.heard();
        }
        if sender.send(Message::Request(Box::new(request))).is_err() {
            return Ok(());
        }
    }
    Ok(())
}

/// What the threads share.
#[derive(Clone, Default)]
struct SharedState {
    /// The run lock, if this agent holds it.
    held: Arc<Mutex<Option<Lock>>>,
    /// Whether the worker must start no other request.
    gone: Arc<AtomicBool>,
}

impl SharedState {
    fn lock(&self) -> MutexGuard<'_, Option<Lock>> {
        host::locked(&self.held)
    }

    fn leave(&self) {
        self.gone.store(true, Ordering::Release);
        if let Some(lock) = self.lock().as_mut() {
            // The next run then waits for the current step instead of being refused.
            let _ = lock.finishing();
        }
    }
}

struct Worker<'h> {
    host: &'h Host,
    lock_path: &'h Path,
    shared: SharedState,
    output: File,
    /// Records packets from other hosts, if the controller asked for that.
    listener: Option<Listener>,
    /// Ports whose holders are reported.
    whose: Vec<u16>,
}

impl Worker<'_> {
    fn work(&mut self, messages: mpsc::Receiver<Message>) -> io::Result<()> {
        for message in messages {
            let Request { id, body } = match message {
                Message::End(end) => return end,
                Message::Request(request) => *request,
            };
            if self.shared.gone.load(Ordering::Acquire) {
                continue;
            }
            let step = match &body {
                Body::Apply { step, .. } => Some(*step),
                _ => None,
            };
            // If panics abort, as in the profile `agent`, the controller reads the bug from standard error.
            let answer = catch_unwind(AssertUnwindSafe(|| self.answer(id, body)));
            let answer =
                answer.unwrap_or_else(|panic| Err(bug(panic.as_ref()))).unwrap_or_else(Answer::Fault);
            if let Some(step) = step {
                self.keep(step, &answer);
            }
            self.send(id, answer);
        }
        Ok(())
    }

    fn answer(&mut self, id: u64, body: Body) -> Result<Answer, Fault> {
        Ok(match body {
            Body::Time => Answer::Time { unix_ms: host::unix_ms() },
            Body::Survey { keys, inspect, shares, usage } => {
                let usage = usage.then_some(self.lock_path);
                survey(&keys, inspect.as_ref(), shares.as_ref(), usage, self.host)
            }
            Body::Lock { owner, claim } => self.take_lock(&owner, claim)?,
            Body::Apply { change, title, step: _, detour } => {
                self.apply(id, &change, title, &self.host.with_detour(detour.map(|detour| *detour)))?
            }
            Body::Outcome { run, step } => {
                let outcome = outcome::read(self.lock_path, &run, step);
                Answer::Outcome(outcome.map_err(|error| Fault::new("the outcome of the last step", error))?)
            }
            Body::Unlock => {
                if let Some(lock) = self.shared.lock().take() {
                    outcome::forget(self.lock_path, lock.run());
                }
                Answer::Unlocked
            }
            Body::Listen { token, tcp, whose } => {
                self.whose = whose;
                let listener = Listener::open(token, tcp);
                self.listener = Some(listener.map_err(|error| refused("listening for other hosts", &error))?);
                Answer::Listening
            }
            Body::Probe(probe) => Answer::Probed(probe::send(&probe, self.host)),
            Body::Heard => {
                let heard = self.listener.as_ref().map(Listener::heard).unwrap_or_default();
                Answer::Heard(Heard { holders: port_holders::read(self.host, &self.whose), ..heard })
            }
            Body::Exercise(wanted) => Answer::Exercised(exercise(self.host, &wanted)?),
            Body::AdvanceFirstBoot => {
                let host = self.host;
                let report = &mut |progress| self.send(id, Answer::Progress(progress));
                Answer::FirstBoot(first_login::advance(host, report)?)
            }
            Body::ReplacePasswords(replacement) => {
                Answer::Passwords(passwords::replace(self.host, &replacement)?)
            }
        })
    }

    fn take_lock(&mut self, owner: &LockOwner, claim: Claim) -> Result<Answer, Fault> {
        let mut held = self.shared.lock();
        let taken = match held.as_mut() {
            Some(lock) => lock.name(owner).map(|()| Answer::Locked),
            None => lock::take(self.lock_path, owner, claim).map(|taken| match taken {
                Taken::Ours(lock) => {
                    // A run that is told to leave may still come back for the outcome of its last step.
                    if claim != Claim::Silent {
                        outcome::forget_others(self.lock_path, &owner.run);
                    }
                    *held = Some(lock);
                    Answer::Locked
                }
                Taken::Theirs(owner) => Answer::LockHeld(owner),
                Taken::Passed(owner) => Answer::LockPassed(owner),
            }),
        };
        taken.map_err(|error| refused(&self.lock_path.to_string_lossy(), &error))
    }

    fn apply(&mut self, id: u64, change: &Change, title: String, host: &Host) -> Result<Answer, Fault> {
        let unlocked = || Fault::new(self.lock_path.display(), "no change is made without the run lock");
        // The title is only shown to other runs, so a failed write must not prevent the step.
        let _ = self.shared.lock().as_mut().ok_or_else(unlocked)?.step(Some(title));
        change.apply(host, &mut |progress| self.send(id, Answer::Progress(progress))).map(Answer::Applied)
    }

    /// Keeps the outcome of a step before it is sent, because the answer may not arrive. If the outcome cannot be kept,
    /// a controller that connects again looks at the resource itself.
    fn keep(&self, step: u64, answer: &Answer) {
        let outcome = match answer {
            Answer::Applied(receipt) => Outcome::Done(receipt.clone()),
            Answer::Fault(fault) => Outcome::Failed(fault.clone()),
            _ => return,
        };
        if let Some(lock) = self.shared.lock().as_mut() {
            let _ = outcome::keep(self.lock_path, lock.run(), step, outcome);
            let _ = lock.step(None);
        }
    }

    /// If the controller is gone, the answer is lost and the current step continues. The reading thread notices the
    /// end, too.
    fn send(&mut self, id: u64, body: Answer) {
        if let Err(error) = frame::write(&mut self.output, &Reply { id, body })
            && error.kind() == ErrorKind::InvalidData
        {
            let body = Answer::Fault(Fault::new("the answer", error));
            let _ = frame::write(&mut self.output, &Reply { id, body });
        }
    }
}

fn survey(
    keys: &[Key],
    inspect: Option<&Wanted>,
    shares: Option<&nfs::Wanted>,
    usage: Option<&Path>,
    host: &Host,
) -> Answer {
    let host = &host.look();
    thread::scope(|scope| {
        let facts = scope.spawn(|| Facts::read(host, inspect));
        let inspection = inspect.map(|wanted| scope.spawn(|| Box::new(Inspection::read(host, wanted))));
        let shares = shares.map(|wanted| Box::new(Nfs::read_own(host, wanted)));
        let observed = resource::observe(keys, host);
        let inspection =
            inspection.map(|read| read.join().expect("the readers of an inspection do not panic"));
        let facts = facts.join().expect("the readers of facts do not panic");
        let mut facts = Facts { inspection, shares, ..facts };
        if let Some(lock) = usage {
            facts = facts.with_usage(host, lock::run(lock));
        }
        Answer::Survey { facts: Box::new(facts), observed: keys.iter().cloned().zip(observed).collect() }
    })
}

/// The fault of something that the system refused. It has help if the agent lacks privileges.
fn refused(what: &str, error: &io::Error) -> Fault {
    let needs_root = matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem);
    let help = "log in as root, or set `sudo: always` for this node in the inventory";
    Fault { help: needs_root.then(|| help.to_owned()), ..Fault::new(what, error) }
}

fn bug(panic: &(dyn Any + Send)) -> Fault {
    let words =
        panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    Fault::new("skep-agent", format!("a bug: {}", words.unwrap_or("no message")))
        .help("report this bug with the command that you ran and its output")
}

#[cfg(test)]
mod tests;
