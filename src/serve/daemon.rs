//! The process that stays: takes hints, and starts one look at a time. Each look is a process of its own, so its time
//! limit always works, and its memory is free afterwards.

use std::io::{self, Read, Seek};
use std::path::Path;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use skep_agent::host::locked;
use skep_base::atomic;
use skep_base::words::shortened;
use skep_exec::apply::ledger;
use skep_exec::apply::stack::Manager;
use skep_inventory::model::NodeName;
use skep_stack::ledger::Ledger;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::journal::{Journal, JournalLine, ServeEvent};
use super::listener::{self, Listener, Receiver, Reply};
use super::reconcile::Scope;
use super::senders::{Subject, Webhook};
use super::standby::{self, Duty};
use super::watcher::Watcher;
use super::{Installation, RUNTIME, STATE, forward, installed, jobs};
use crate::run::exit;
use crate::run::failure::Failure;

/// How long a look may take.
const TIME_LIMIT: Duration = Duration::from_secs(3600);
/// The pauses before the second and the third try. Then the next regular look tries again.
const PAUSES: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(25)];
/// The least time between two looks.
const GAP: Duration = Duration::from_millis(500);
/// The file in [`RUNTIME`] with [`LastLooks`].
pub(super) const LAST_LOOKS: &str = "last.json";

/// What this process has done last. It is not on the disk, which idle looks would wear out.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct LastLooks {
    /// The node for which this one stands by.
    pub(crate) acting: Option<NodeName>,
    pub(crate) any: Option<JournalLine>,
    /// The last look that the user asked for.
    pub(crate) asked: Option<JournalLine>,
}

/// What the next look is for. All hints that arrive until then become one.
#[derive(Default)]
struct Due {
    scope: Scope,
    hints: Vec<Webhook>,
}

impl Due {
    const ASKED: Self = Self { scope: Scope { again: true, ..Scope::ALL }, hints: Vec::new() };
}

struct Daemon {
    installation: Installation,
    due: Mutex<Due>,
    arrived: Notify,
    health: tokio::sync::Mutex<Option<(Instant, Reply)>>,
    /// A copy for the watcher.
    last: Mutex<LastLooks>,
}

impl Receiver for Daemon {
    fn why_ignored(&self, hint: &Webhook) -> Option<String> {
        hint.why_ignored(&self.installation.settings.policy)
    }

    fn take(&self, hint: Webhook) {
        let scope = Scope {
            commit: hint.subject != Subject::Image,
            images: hint.subject != Subject::Push,
            again: false,
        };
        self.add(Due { scope, hints: vec![hint] });
        self.arrived.notify_one();
    }

    fn health(&self) -> BoxFuture<'_, Reply> {
        async {
            let mut known = self.health.lock().await;
            if let Some((_, reply)) = known.as_ref().filter(|(at, _)| at.elapsed() < GAP) {
                return reply.clone();
            }
            let reply = standby::health(&standby::members().await, &self.installation.node);
            known.insert((Instant::now(), reply)).1.clone()
        }
        .boxed()
    }
}

/// Runs until it is killed. It begins with a look at everything, so it needs no hints from before.
pub(crate) async fn run() -> Result<u8, Failure> {
    let installation = Installation::read()?;
    let port = installation.settings.policy.port;
    let cannot = |error: io::Error| Failure::failed(format!("cannot start: {error}"));
    let asked = signal(SignalKind::user_defined1()).map_err(cannot)?;
    let test = signal(SignalKind::user_defined2()).map_err(cannot)?;
    let journal = Journal::open(STATE.as_ref()).map_err(cannot)?;
    let (due, arrived, health, last) = Default::default();
    let daemon = Arc::new(Daemon { installation, due, arrived, health, last });
    let listener = Listener::new(daemon.clone(), Arc::clone(&journal), installed("secret"));
    tokio::spawn(listener.listen(listener::bind(port).await?));
    let watcher = Watcher::start(&daemon.installation).await?;
    atomic::write(&Path::new(RUNTIME).join("listens"), "", 0o600).map_err(cannot)?;
    let watch = async {
        if let Some(watcher) = watcher {
            watcher.run(test, || locked(&daemon.last).clone()).await;
        }
    };
    tokio::join!(watch, update(&daemon, &journal, asked), jobs::run(&daemon.installation, &journal));
    Ok(exit::OK)
}

/// Starts a look whenever one is due. Never returns.
async fn update(daemon: &Daemon, journal: &Arc<Journal>, mut asked: tokio::signal::unix::Signal) {
    let interval = daemon.installation.settings.policy.interval();
    let (mut regular, mut retry, mut failures, mut last) = (Instant::now(), None, 0, LastLooks::default());
    let mut answer = Vec::<String>::new();
    loop {
        tokio::select! {
            _ = asked.recv() => daemon.add(Due::ASKED),
            () = sleep_until(regular) => {
                regular = Instant::now() + with_jitter(interval);
                daemon.add(Due { scope: Scope::ALL, hints: Vec::new() });
            }
            () = sleep_until(retry.unwrap_or(regular)), if retry.is_some() => {}
            () = standby::change_of_duty(&daemon.installation, last.acting.as_ref()) => {
                daemon.add(Due { scope: Scope::ALL, hints: Vec::new() });
            }
            () = daemon.arrived.notified() => {}
        }
        let due = std::mem::take(&mut *locked(&daemon.due));
        if due.scope == Scope::default() {
            continue;
        }
        let outcome = daemon.work(&due, &mut last).await;
        remember(journal, &due, &outcome, &mut last).await;
        // This look may have done what `skep serve now` asks for, or have begun before the push. The answer has both.
        let is_awaited = asked.recv().now_or_never().is_some();
        if is_awaited || due.scope.again {
            let new = outcome.text.lines().filter(|new| answer.iter().all(|old| old != new));
            answer.extend(Vec::from_iter(new.map(str::to_owned)));
        }
        if is_awaited {
            daemon.add(Due::ASKED);
            daemon.arrived.notify_one();
        } else if due.scope.again {
            let (went_well, text) = (outcome.went_well, std::mem::take(&mut answer).join("\n"));
            last.asked = Some(JournalLine::now(ServeEvent::Looked { went_well, text }));
        }
        let _ =
            atomic::write(&Path::new(RUNTIME).join(LAST_LOOKS), serde_json::json!(last).to_string(), 0o600);
        locked(&daemon.last).clone_from(&last);
        failures = if outcome.may_pass && outcome.has_looked { failures + 1 } else { 0 };
        if outcome.has_looked && (failures > PAUSES.len() || (failures == 0 && due.scope.commit)) {
            note_failure(outcome.may_pass.then_some(&outcome.text)).await;
        }
        // Tries without a look do not count, so hints wait for as long as the swarm cannot deploy.
        let pause = PAUSES.get(failures.max(1) - 1).filter(|_| outcome.may_pass);
        retry = pause.map(|pause| Instant::now() + *pause);
        if retry.is_some() {
            daemon.add(Due { scope: Scope { again: false, ..due.scope }, ..due });
        }
        sleep(GAP).await;
    }
}

struct Outcome {
    went_well: bool,
    /// Whether another try may succeed.
    may_pass: bool,
    has_looked: bool,
    text: String,
}

impl Outcome {
    fn without_look(result: Result<String, String>) -> Self {
        let went_well = result.is_ok();
        Self { went_well, may_pass: !went_well, has_looked: false, text: result.unwrap_or_else(|why| why) }
    }
}

impl Daemon {
    fn add(&self, more: Due) {
        let mut due = locked(&self.due);
        due.scope = due.scope.and(more.scope);
        due.hints.extend(more.hints);
        due.hints.sort();
        due.hints.dedup_by_key(|hint| hint.subject);
    }

    async fn work(&self, due: &Due, last: &mut LastLooks) -> Outcome {
        last.acting = None;
        match standby::duty(&self.installation).await {
            Err(why) => Outcome::without_look(Err(why)),
            Ok(Duty::Acts) => look(due.scope)
                .await
                .unwrap_or_else(|error| Outcome::without_look(Err(format!("cannot poll: {error}")))),
            Ok(Duty::StandsBy(node, url)) => {
                let mut result = Ok(format!("standing by for {node}"));
                for hint in &due.hints {
                    result = forward::pass_on(std::slice::from_ref(&url), &installed("secret"), hint)
                        .await
                        .and(result);
                }
                last.acting = Some(node);
                Outcome::without_look(result)
            }
        }
    }
}

async fn look(scope: Scope) -> io::Result<Outcome> {
    let mut output = tempfile::tempfile_in(RUNTIME)?;
    // This is the program that runs, even if `skep up` has replaced its file.
    let mut command = tokio::process::Command::new("/proc/self/exe");
    command.arg0("skep").args(["serve", "look"]).args(scope.arguments()).process_group(0);
    let mut child =
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?).spawn()?;
    let group = child.id().map(|id| Pid::from_raw(id.cast_signed()));
    let ended = timeout(TIME_LIMIT, child.wait()).await;
    if let Some(group) = group.filter(|_| ended.is_err()) {
        let _ = killpg(group, Signal::SIGKILL);
        child.wait().await?;
    }
    let mut printed = Vec::new();
    output.rewind()?;
    output.take(1 << 20).read_to_end(&mut printed)?;
    let mut text = shortened(String::from_utf8_lossy(&printed).trim(), 32 << 10);
    let code = ended.ok().transpose()?.and_then(|status| status.code());
    if code.is_none() {
        text += "\nthe poll was killed, or took more than an hour";
    }
    let may_pass = code.is_none_or(|code| code == i32::from(exit::UNREACHABLE));
    Ok(Outcome { went_well: code == Some(0), may_pass, has_looked: true, text })
}

/// Records a look if it was asked for or says something new.
async fn remember(journal: &Arc<Journal>, due: &Due, outcome: &Outcome, last: &mut LastLooks) {
    let line =
        JournalLine::now(ServeEvent::Looked { went_well: outcome.went_well, text: outcome.text.clone() });
    let before = last.any.replace(line.clone());
    let is_news = match before {
        Some(before) if before.event == line.event => false,
        before => !outcome.text.is_empty() || before.is_some_and(|before| !before.event.went_well()),
    };
    if is_news || due.scope.again || (!due.hints.is_empty() && outcome.went_well) {
        let _ = journal.record(line.event.clone()).await;
    }
}

/// Lets the status and the messages know why looks keep failing. The first cause stays until a look succeeds.
async fn note_failure(printed: Option<&String>) {
    let cause = printed.map(|printed| {
        let error = printed.lines().find_map(|line| line.strip_prefix("error: "));
        let help = printed.lines().find(|line| line.starts_with("  help: ")).filter(|_| error.is_some());
        let lines = error.or(printed.lines().last()).into_iter().chain(help);
        Vec::from_iter(lines.map(|line| shortened(line, 300))).join("\n")
    });
    let note =
        |ledger: &mut Ledger| ledger.failure = cause.as_ref().and(ledger.failure.take().or(cause.clone()));
    let _ = timeout(PAUSES[0], ledger::change(Manager::local().api(), note)).await;
}

/// Up to a tenth less, so that many swarms do not ask a registry at the same moment.
fn with_jitter(interval: Duration) -> Duration {
    interval.mul_f64(1.0 - f64::from(jiff::Timestamp::now().subsec_microsecond() % 1000) / 10_000.0)
}
