//! A message, and the queue of those that wait.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use skep_base::words::count;

use super::rules::{HOUR, Level};

/// The most messages that wait. Older ones are only counted.
const LONGEST_QUEUE: usize = 20;
/// A summary of more messages than this has only their titles.
const IN_FULL: usize = 3;

/// What kind of news a message is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum MessageKind {
    Problem,
    Reminder,
    Over,
    Summary,
    /// Nothing is wrong.
    News,
    Test,
}

/// What a person reads. The title lacks the name of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Message {
    /// When it was decided, in Unix seconds.
    pub(super) at: i64,
    pub(super) kind: MessageKind,
    pub(super) level: Level,
    pub(super) title: String,
    pub(super) text: String,
    /// Whether it says that no problem is left.
    pub(super) is_all_well: bool,
}

impl Message {
    /// A message that is about no problem.
    pub(super) fn notice(kind: MessageKind, title: String, text: String, at: Timestamp) -> Self {
        Self { at: at.as_second(), kind, level: Level::Warning, title, text, is_all_well: false }
    }

    /// Whether it should wake somebody.
    pub(super) fn is_urgent(&self) -> bool {
        self.level == Level::High && matches!(self.kind, MessageKind::Problem | MessageKind::Summary)
    }
}

/// Messages that wait, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Queue {
    pub(super) messages: Vec<Message>,
    /// How many older ones were dropped.
    pub(super) dropped: usize,
}

impl Queue {
    pub(super) fn push(&mut self, message: Message) {
        self.messages.push(message);
        if self.messages.len() > LONGEST_QUEUE {
            self.messages.remove(0);
            self.dropped += 1;
        }
    }

    pub(super) fn len(&self) -> usize {
        self.messages.len() + self.dropped
    }

    /// All that waits as one message. `why` ends the title of a summary. None if nothing waits.
    pub(super) fn merged(&self, why: &str, zone: &TimeZone) -> Option<Message> {
        let last = self.messages.last()?;
        if self.len() == 1 {
            return Some(last.clone());
        }
        let is_urgent = !last.is_all_well && self.messages.iter().any(Message::is_urgent);
        let is_full = self.len() <= IN_FULL;
        let entry = |message: &Message| {
            let line = format!("{}: {}", time_of_day(message.at, last.at, zone), message.title);
            if is_full { format!("{line}\n{}", message.text).trim_end().to_owned() } else { line }
        };
        let dropped =
            (self.dropped > 0).then(|| format!("{} not shown", count(self.dropped, "older message")));
        let entries: Vec<_> = dropped.into_iter().chain(self.messages.iter().map(entry)).collect();
        Some(Message {
            at: last.at,
            kind: MessageKind::Summary,
            level: if is_urgent { Level::High } else { Level::Warning },
            title: format!("{} ({} {why})", last.title, count(self.len(), "message")),
            is_all_well: last.is_all_well,
            text: entries.join(if is_full { "\n\n" } else { "\n" }),
        })
    }
}

/// `03:10 CET`, with the date if that is not near `now`. The zone is named because many boards run on UTC.
pub(super) fn time_of_day(at: i64, now: i64, zone: &TimeZone) -> String {
    let format = if now.abs_diff(at) < 20 * HOUR.unsigned_abs() { "%R %Z" } else { "%b %-d, %R %Z" };
    Timestamp::from_second(at)
        .unwrap_or_default()
        .to_zoned_datetime(zone.clone())
        .strftime(format)
        .to_string()
}
