//! The server-sent events of one tab: `page` for each look, `lines` of a log, and `ended` if the log ends.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use jiff::Timestamp;
use serde_json::{Value, json};
use skep_agent::host::locked;
use skep_watch::details::LogLine;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use super::{Feed, LogRequest};
use crate::report::Overview;
use crate::report::live_page::{Content, log_line, log_text};

const MOST_STREAMS: usize = 50;
/// The longest silence. Proxies end a silent stream, and the script takes one for broken.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// The lines in one event, and the pause after it. A service that prints more must not freeze the browser.
const BATCH: usize = 250;
const BATCH_PAUSE: Duration = Duration::from_millis(100);

type Overviews = watch::Receiver<Option<Arc<Overview>>>;
type Lines = mpsc::Receiver<Result<LogLine, String>>;

/// What all streams share.
pub(super) struct Streams {
    feed: Feed,
    /// The last overview that somebody has asked for, and its sections.
    rendered: Mutex<(Option<Arc<Overview>>, Arc<Content>)>,
}

/// Counts as a viewer until it is dropped.
struct Viewer(Arc<Streams>);

impl Drop for Viewer {
    fn drop(&mut self) {
        self.0.feed.viewers.send_modify(|viewers| *viewers = viewers.saturating_sub(1));
    }
}

impl Streams {
    pub(super) fn new(feed: Feed) -> Arc<Self> {
        Arc::new(Self { feed, rendered: Mutex::default() })
    }

    /// The sections of the newest overview. They are rendered once for all viewers, and not at all without one.
    pub(super) fn content(&self) -> Arc<Content> {
        let mut rendered = locked(&self.rendered);
        let newest = self.feed.overviews.borrow().clone();
        if let Some(newest) = newest
            && !rendered.0.as_ref().is_some_and(|last| Arc::ptr_eq(last, &newest))
        {
            *rendered = (Some(Arc::clone(&newest)), Arc::new(Content::of(&newest)));
        }
        Arc::clone(&rendered.1)
    }

    /// The events of the page, and those of the log of a service. None if too many streams are open.
    pub(super) fn open(self: &Arc<Self>, logs: Option<String>) -> Option<impl Stream<Item = String> + use<>> {
        let has_room = self.feed.viewers.send_if_modified(|viewers| {
            let has_room = *viewers < MOST_STREAMS;
            *viewers += usize::from(has_room);
            has_room
        });
        let viewer = has_room.then(|| Viewer(Arc::clone(self)))?;
        let streams = Arc::clone(self);
        let log =
            stream::iter(logs).then(move |service| Arc::clone(&streams).ask(service)).flat_map(log_events);
        Some(stream::select(page_events(viewer), log))
    }

    /// Asks for a log. After a restart, tabs come back before the first look has ended, so this waits for it.
    async fn ask(self: Arc<Self>, service: String) -> Result<Lines, String> {
        let mut overviews = self.feed.overviews.clone();
        let overview = overviews.wait_for(Option::is_some).await.ok().and_then(|overview| overview.clone());
        if !overview.is_some_and(|overview| overview.status.services.iter().any(|one| one.service == service))
        {
            return Err(format!("the swarm has no service {service}"));
        }
        let (lines, receiver) = mpsc::channel(BATCH);
        // If nobody takes the request, its sender is dropped and the log ends.
        let _ = self.feed.logs.send(LogRequest { service, lines }).await;
        Ok(receiver)
    }
}

/// All sections at once, then those that have changed.
fn page_events(viewer: Viewer) -> impl Stream<Item = String> {
    let overviews = viewer.0.feed.overviews.clone();
    stream::unfold((viewer, overviews, None::<Arc<Content>>), |(viewer, mut overviews, shown)| async move {
        if shown.is_some() {
            let _ = timeout(HEARTBEAT, next_look(&mut overviews)).await;
        }
        overviews.mark_unchanged();
        let content = viewer.0.content();
        let update = content.update(&shown.unwrap_or_default(), Timestamp::now());
        Some((event("page", &update), (viewer, overviews, Some(content))))
    })
}

async fn next_look(overviews: &mut Overviews) {
    if overviews.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

fn log_events(lines: Result<Lines, String>) -> impl Stream<Item = String> {
    stream::unfold(Some(lines), |lines| async move {
        match lines? {
            Ok(lines) => {
                let (event, rest) = next_batch(lines).await;
                Some((event, Some(rest)))
            }
            Err(why) => Some((event("ended", &json!(log_text(&why))), None)),
        }
    })
}

/// The next lines as an event, or a comment if there are none. Then what is left, or why nothing is.
async fn next_batch(mut lines: Lines) -> (String, Result<Lines, String>) {
    sleep(BATCH_PAUSE).await;
    let mut batch = Vec::new();
    lines.recv_many(&mut batch, BATCH).await;
    let shown: Vec<_> = batch.iter().map_while(|line| line.as_ref().ok()).map(log_line).collect();
    let rest = match batch.get(shown.len()) {
        Some(Err(why)) => Err(why.clone()),
        _ if batch.is_empty() => Err("the log has ended".to_owned()),
        _ => Ok(lines),
    };
    (if shown.is_empty() { ":\n\n".to_owned() } else { event("lines", &shown.into()) }, rest)
}

/// JSON has no line breaks, so no data can end the event.
fn event(name: &str, data: &Value) -> String {
    format!("event: {name}\ndata: {data}\n\n")
}
