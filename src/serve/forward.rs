//! `skep serve --forward`: takes webhooks outside, and passes on only their hints. It has no engine and no keys.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use hyper::{Request, StatusCode, Uri};
use skep_agent::host::locked;
use skep_base::words::count;
use skep_view::notify::signature::Secrets;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::journal::{Journal, ServeEvent};
use super::listener::{self, Listener, Receiver, Reply};
use super::senders::{PASSED_ON, Subject, Webhook};
use crate::run::failure::Failure;

/// How many different hints wait. More become one that asks for a poll at everything.
const MOST_WAITING: usize = 100;
/// The longest pause between two tries.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Waiting {
    hints: Mutex<BTreeSet<Webhook>>,
    /// Why the last try failed.
    trouble: Mutex<Option<String>>,
    arrived: Notify,
}

impl Receiver for Waiting {
    fn why_ignored(&self, _: &Webhook) -> Option<String> {
        None
    }

    fn take(&self, hint: Webhook) {
        let mut hints = locked(&self.hints);
        let (repository, name) = Default::default();
        let anything =
            Webhook { subject: Subject::Anything, source: "a full queue".to_owned(), repository, name };
        let has_room = hints.len() < MOST_WAITING;
        hints.insert(if has_room { hint } else { anything });
        self.arrived.notify_one();
    }

    /// It is healthy without the inner instance, because a restart would not help.
    fn health(&self) -> BoxFuture<'_, Reply> {
        let trouble = locked(&self.trouble).as_ref().map(|_| "; the inner instance does not take them");
        let text = format!(
            "ready: {} waiting{}",
            count(locked(&self.hints).len(), "hint"),
            trouble.unwrap_or_default()
        );
        ready((StatusCode::OK, text)).boxed()
    }
}

/// Runs until it is killed. Each hint goes to the first of the `inner` instances that takes it.
pub(crate) async fn run(inner: &[Uri], secrets: PathBuf, port: u16, state: &Path) -> Result<u8, Failure> {
    Secrets::of_file(&secrets)
        .map_err(|why| Failure::usage(why).help("`skep serve webhook` prints the secret"))?;
    let journal = Journal::open(state)
        .map_err(|error| Failure::failed(format!("cannot write to {}: {error}", state.display())))?;
    let waiting = Arc::new(Waiting::default());
    not_passed_on(&journal).into_iter().for_each(|hint| waiting.take(hint));
    let listener = Listener::new(waiting.clone(), Arc::clone(&journal), secrets.clone());
    tokio::spawn(listener.listen(listener::bind(port).await?));
    eprintln!("taking webhooks on port {port}");
    let mut pause = Duration::from_secs(1);
    loop {
        let Some(hint) = locked(&waiting.hints).pop_first() else {
            waiting.arrived.notified().await;
            continue;
        };
        // The same hint may arrive again during the request. It has a later time, so it still waits after a restart.
        let at = jiff::Timestamp::now();
        let trouble = pass_on(inner, &secrets, &hint).await.err();
        let before = std::mem::replace(&mut *locked(&waiting.trouble), trouble.clone());
        let Some(why) = trouble else {
            let _ = journal.record_as_of(at, ServeEvent::PassedOn { hint }).await;
            pause = Duration::from_secs(1);
            continue;
        };
        if before.as_ref() != Some(&why) {
            eprintln!("cannot pass a hint on, and will try again: {why}");
        }
        waiting.take(hint);
        sleep(pause).await;
        pause = (2 * pause).min(LONGEST_PAUSE);
    }
}

fn not_passed_on(journal: &Journal) -> Vec<Webhook> {
    let mut accepted = std::collections::BTreeMap::new();
    for line in journal.read() {
        match line.event {
            ServeEvent::Accepted { hint } => _ = accepted.insert(hint, line.at),
            ServeEvent::PassedOn { hint } if accepted.get(&hint) < Some(&line.at) => {
                _ = accepted.remove(&hint)
            }
            _ => {}
        }
    }
    accepted.into_keys().collect()
}

/// Sends a hint, signed with the time, to the first of these instances that takes it.
pub(super) async fn pass_on(instances: &[Uri], secrets: &Path, hint: &Webhook) -> Result<(), String> {
    let (secrets, body) = (Secrets::of_file(secrets)?, serde_json::json!(hint).to_string().into_bytes());
    let mut troubles = Vec::new();
    for url in instances {
        let now = jiff::Timestamp::now();
        let signed = secrets.sign(&now.as_nanosecond().to_string(), now.as_second(), &body);
        let request = Request::post("/").header(PASSED_ON, "hint").header("content-type", "application/json");
        let request = signed.into_iter().fold(request, |request, (name, value)| request.header(name, value));
        match skep_http::request::send(url, request, body.clone()).await {
            Ok(answer) if answer.status().is_success() => return Ok(()),
            Ok(answer) => {
                troubles.push(format!("{} answered {}", url.host().unwrap_or_default(), answer.status()))
            }
            Err(why) => troubles.push(why),
        }
    }
    Err(troubles.join("; "))
}
