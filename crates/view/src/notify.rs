//! Decides which problems become messages, and sends them.
//!
//! `cases` follows each problem by the table in `rules`, `wording` makes the text, and `decide` applies quiet hours and the
//! daily limit. These are pure. [`Notifier`] stores their result before it sends anything.

mod cases;
mod decide;
mod message;
mod request;
pub(crate) mod rules;
mod send;
pub mod signature;
pub(crate) mod standard_webhooks;
mod state;
mod wording;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use futures_util::future::{join, join_all};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use skep_base::words::count;
use skep_inventory::notify::{NotifySettings, Target};
use skep_watch::details::WatcherNote;
use skep_watch::{Look, Problem};

use self::message::{Message, MessageKind};
use self::request::Envelope;
use self::rules::{HOUR, MINUTE};
use self::send::Failure;
use self::state::{State, StateFile, outbox_name};

/// The time between two heartbeats, and the longest between two tries of a message.
const INTERVAL: i64 = 5 * MINUTE;
/// The pause after a first failure. It doubles with each further one.
const FIRST_PAUSE: i64 = 30;

/// Turns looks into messages.
pub struct Notifier {
    settings: NotifySettings,
    cluster: String,
    page: Option<String>,
    zone: TimeZone,
    state: State,
    file: StateFile,
    /// Why the state could not be stored the last time.
    unstored: Option<String>,
    /// The last try of each target that fails. It is not stored, so that a dead server does not wear the disk out.
    failed: BTreeMap<String, Attempt>,
    heartbeat: Option<Attempt>,
}

/// One try to reach a target.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Delivery {
    /// The target without its secrets: `ntfy at ntfy.lan`.
    pub target: String,
    /// The title of the message, or `heartbeat`.
    pub title: String,
    /// Why it has failed, and what to do.
    pub result: Result<(), String>,
}

impl std::fmt::Display for Delivery {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.result {
            Ok(()) => write!(f, "sent to {}: {}", self.target, self.title),
            Err(why) => write!(f, "cannot send \"{}\" to {}: {why}", self.title, self.target),
        }
    }
}

struct Attempt {
    at: Timestamp,
    /// The seconds until the next one.
    pause: i64,
    error: Option<String>,
}

impl Attempt {
    fn after(last: Option<&Self>, at: Timestamp, error: Option<String>) -> Self {
        let pause = last.filter(|last| last.error.is_some()).map_or(FIRST_PAUSE, |last| 2 * last.pause);
        Self { at, pause: if error.is_some() { pause.min(INTERVAL) } else { INTERVAL }, error }
    }

    /// A clock that was set back ends the pause.
    fn is_recent(&self, now: Timestamp) -> bool {
        (0..self.pause).contains(&(now.as_second() - self.at.as_second()))
    }
}

impl Notifier {
    /// Locks and reads the file `state`. A damaged one is set aside. `page` is the link in each message.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if another notifier has the file. Each error names the file.
    pub fn open(
        settings: NotifySettings,
        cluster: &str,
        page: Option<String>,
        state: &Path,
    ) -> io::Result<Self> {
        let file = StateFile::open(state)?;
        let mut state = file.stored.clone();
        state.use_targets(&settings.targets);
        Ok(Self {
            settings,
            cluster: cluster.to_owned(),
            page,
            zone: TimeZone::system(),
            state,
            file,
            unstored: None,
            failed: BTreeMap::new(),
            heartbeat: None,
        })
    }

    /// Takes in a look, and sends what is due: at most one message to each target, all at once and within 20 seconds.
    ///
    /// The result has the heartbeat only if it has failed. It also says so once if the state cannot be stored.
    pub async fn step(&mut self, look: &Look) -> Vec<Delivery> {
        let messages = self.state.decider.decide(look, &self.settings, &self.zone);
        for name in self.settings.targets.iter().map(outbox_name) {
            for message in &messages {
                self.state.outboxes.entry(name.clone()).or_default().queue.push(message.clone());
            }
        }
        let mut deliveries = Vec::from_iter(self.store());
        let due = self.due(look.at, !messages.is_empty());
        let beats = look.is_complete && !self.heartbeat.as_ref().is_some_and(|last| last.is_recent(look.at));
        let sends = join_all(due.iter().map(|(target, message)| self.send(target, message, look.at)));
        let (results, heartbeat) =
            join(sends, async { if beats { self.beat(look.at).await } else { None } }).await;
        for ((target, message), result) in due.into_iter().zip(results) {
            deliveries.push(self.note_result(&target, message, result, look.at));
        }
        if let Some(delivery) = heartbeat {
            self.heartbeat =
                Some(Attempt::after(self.heartbeat.as_ref(), look.at, delivery.result.clone().err()));
            deliveries.extend(delivery.result.is_err().then_some(delivery));
        }
        deliveries.extend(self.store());
        deliveries
    }

    /// Adds a message that is about no problem. The next steps send it, within the quiet hours and the limit of the day.
    pub fn announce(&mut self, title: String, text: String, at: Timestamp) {
        self.state.decider.held.push(Message::notice(MessageKind::News, title, text, at));
    }

    /// Sends a test message to each target, and one heartbeat. It changes no state.
    pub async fn test(&mut self) -> Vec<Delivery> {
        let now = Timestamp::now();
        let text = "Messages about this cluster arrive here.".to_owned();
        let message = Message::notice(MessageKind::Test, "test message".to_owned(), text, now);
        let sends = join_all(self.settings.targets.iter().map(|target| self.send(target, &message, now)));
        let (results, heartbeat) = join(sends, self.beat(now)).await;
        let results = self.settings.targets.iter().zip(results);
        results.map(|(target, result)| self.delivery(target, &message, result)).chain(heartbeat).collect()
    }

    /// When a problem of the last look began. None for one that is never sent.
    pub fn since(&self, problem: &Problem) -> Option<Timestamp> {
        self.state.decider.cases.since(problem)
    }

    /// The last message, what waits, and the last heartbeat.
    pub fn notes(&self) -> Vec<WatcherNote> {
        let note = |name, at, text: String, is_well| WatcherNote { name, at, text, is_well };
        let mut notes = vec![match &self.state.last_message {
            _ if self.settings.targets.is_empty() => {
                note("messages", None, "none are sent; set `notify` in the inventory".to_owned(), true)
            }
            Some((at, title)) => note("last message", Timestamp::from_second(*at).ok(), title.clone(), true),
            None => note("last message", None, "none yet".to_owned(), true),
        }];
        for target in &self.settings.targets {
            let Some(outbox) = self.state.outboxes.get(&outbox_name(target)) else { continue };
            let last = self.failed.get(&outbox_name(target));
            let why =
                last.and_then(|last| last.error.as_ref()).map(|why| format!(": {why}")).unwrap_or_default();
            let text = format!("{} for {target}{why}", count(outbox.queue.len(), "message"));
            notes.push(note("not sent", last.map(|last| last.at), text, false));
        }
        let held = self.state.decider.held.len();
        if held > 0 {
            let text = format!("{}, for `quiet_hours` or `messages_per_day`", count(held, "message"));
            notes.push(note("held back", None, text, true));
        }
        notes.push(match (&self.settings.heartbeat, &self.heartbeat) {
            (None, _) => {
                let advice = "none; set `heartbeat` in the inventory, to get a message if this watcher stops";
                note("heartbeat", None, advice.to_owned(), true)
            }
            (Some(_), None) => note("heartbeat", None, "none yet".to_owned(), true),
            (Some(address), Some(Attempt { at, error, .. })) => {
                let text = error.clone().unwrap_or_else(|| format!("sent to {}", address.server()));
                note("heartbeat", Some(*at), text, error.is_none())
            }
        });
        let aside =
            self.file.set_aside.as_ref().map(|aside| {
                format!("it was damaged and is now {}; a message may come twice", aside.display())
            });
        let troubles = self.unstored.clone().into_iter().chain(aside);
        notes.extend(troubles.map(|text| note("state of messages", None, text, false)));
        notes
    }

    /// What was reported, without secrets. It changes only when a message is decided, and is empty before the first.
    pub fn told(&self) -> String {
        self.state.decider.told()
    }

    /// Goes on from the [`Self::told`] of another notifier. Ignores it if it is damaged, or not newer than its own.
    pub fn take_over(&mut self, told: &str) {
        self.state.decider.take_over(told);
    }

    /// A full disk must not stop the message about it, so a failure is only reported.
    fn store(&mut self) -> Option<Delivery> {
        let why = self.file.store(&self.state).err().map(|error| {
            format!("cannot write it: {}; after a restart, a message may come twice or be lost", error.kind())
        });
        let is_new = std::mem::replace(&mut self.unstored, why.clone()).is_none();
        let target = format!("the file {}", self.file.path.display());
        why.filter(|_| is_new).map(|why| Delivery {
            target,
            title: "state of messages".to_owned(),
            result: Err(why),
        })
    }

    /// What to send to each target. News ends skep's own pause, but not one that the server has asked for.
    fn due(&self, now: Timestamp, has_news: bool) -> Vec<(Target, Message)> {
        let due = |target: &Target| {
            let name = outbox_name(target);
            let outbox = self.state.outboxes.get(&name)?;
            let is_barred =
                outbox.not_before.is_some_and(|end| (1..=HOUR).contains(&(end - now.as_second())));
            let pauses = !has_news && self.failed.get(&name).is_some_and(|last| last.is_recent(now));
            let message = outbox.queue.merged("in one", &self.zone).filter(|_| !is_barred && !pauses)?;
            Some((target.clone(), message))
        };
        self.settings.targets.iter().filter_map(due).collect()
    }

    async fn send(&self, target: &Target, message: &Message, now: Timestamp) -> Result<(), Failure> {
        let envelope = Envelope { message, cluster: &self.cluster, page: self.page.as_deref(), now };
        send::message(target, &envelope).await
    }

    async fn beat(&self, now: Timestamp) -> Option<Delivery> {
        let address = self.settings.heartbeat.as_ref()?;
        let result = send::call(request::heartbeat(address), now).await.map_err(|failure| failure.cause);
        Some(Delivery { target: address.server().to_owned(), title: "heartbeat".to_owned(), result })
    }

    fn delivery(&self, target: &Target, message: &Message, result: Result<(), Failure>) -> Delivery {
        let result = result.map_err(|failure| failure.cause);
        Delivery { target: target.to_string(), title: message.title.clone(), result }
    }

    fn note_result(
        &mut self,
        target: &Target,
        message: Message,
        result: Result<(), Failure>,
        now: Timestamp,
    ) -> Delivery {
        let name = outbox_name(target);
        let last = self.failed.remove(&name);
        match &result {
            Ok(()) => {
                self.state.outboxes.remove(&name);
                self.state.last_message = Some((now.as_second(), message.title.clone()));
            }
            Err(Failure { cause, wait }) => {
                let mut attempt = Attempt::after(last.as_ref(), now, Some(cause.clone()));
                attempt.pause = wait.unwrap_or(attempt.pause);
                self.state.outboxes.entry(name.clone()).or_default().not_before =
                    wait.map(|wait| now.as_second() + wait);
                self.failed.insert(name, attempt);
            }
        }
        self.delivery(target, &message, result)
    }
}

#[cfg(test)]
mod tests;
