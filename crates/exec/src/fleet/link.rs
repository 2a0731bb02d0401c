//! One connection to an agent: sends requests and receives answers until the connection ends.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use skep_agent::host::locked;
use skep_agent::wire::{Answer, Body, Reply, Request, SILENCE_S, frame};
use skep_ssh::{ExecError, because};
use tokio::io::AsyncWriteExt;
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};

use super::bootstrap::OnPush;
use super::failure::{Bootstrap, last_line};
use super::frames;
use super::remote::{Exit, Input, Output};
use super::script::Program;
use super::session::Launcher;

/// How long an agent without work may take to end.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// How often an agent hears from its controller at least. Other runs use this to see whether a run is still alive.
const HEARTBEAT: Duration = Duration::from_secs(SILENCE_S / 6);

/// The ID of all heartbeats. Their answers are ignored.
const HEARTBEAT_ID: u64 = 0;

/// A connection to an agent.
pub(super) struct Link {
    /// Started the agent, and starts its relays over the same connection.
    pub(super) launcher: Launcher,
    outgoing: Mutex<Option<UnboundedSender<Vec<u8>>>>,
    waiting: Arc<Waiting>,
    next_id: AtomicU64,
    reader: tokio::sync::Mutex<JoinHandle<()>>,
}

/// The requests that wait for answers.
struct Waiting {
    answers: Mutex<HashMap<u64, UnboundedSender<Answer>>>,
    /// Why there will be no more answers. None while the connection works.
    end: watch::Sender<Option<String>>,
}

impl Link {
    /// Starts an agent.
    pub(super) async fn open(launcher: Launcher, on_push: OnPush<'_>) -> Result<Self, Bootstrap> {
        let channel = launcher.start(Program::Agent("serve"), on_push).await?;
        let (sender, receiver) = mpsc::unbounded_channel();
        let waiting = Arc::new(Waiting { answers: Mutex::default(), end: watch::Sender::new(None) });
        tokio::spawn(write_all(channel.input, receiver));
        let reader = tokio::spawn(read_all(channel.output, channel.exit, Arc::clone(&waiting)));
        Ok(Self {
            launcher,
            outgoing: Mutex::new(Some(sender)),
            waiting,
            next_id: AtomicU64::new(HEARTBEAT_ID + 1),
            reader: tokio::sync::Mutex::new(reader),
        })
    }

    /// Sends a request. Returns None if the connection has ended.
    pub(super) fn send(&self, body: Body) -> io::Result<Option<UnboundedReceiver<Answer>>> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let (answer, answers) = mpsc::unbounded_channel();
        let request = frame::encode(&Request { id, body })?;
        self.waiting.register(id, answer);
        let sent = locked(&self.outgoing).as_ref().is_some_and(|outgoing| outgoing.send(request).is_ok());
        // If the writer has ended, the reader notices that too, and drops all requests that wait.
        Ok(sent.then_some(answers))
    }

    /// Why the connection has ended. None if it has not.
    pub(super) fn end(&self) -> Option<String> {
        self.waiting.end.borrow().clone()
    }

    /// Waits for the end of the connection and returns the cause.
    pub(super) async fn ended(&self) -> String {
        let mut end = self.waiting.end.subscribe();
        let ended = end.wait_for(Option::is_some).await;
        ended.ok().and_then(|end| end.clone()).unwrap_or_default()
    }

    /// Gives up the connection, because the agent does not answer.
    pub(super) fn cut(&self, cause: &str) {
        locked(&self.outgoing).take();
        self.waiting.end(cause.to_owned());
    }

    /// Ends the agent and waits for that.
    pub(super) async fn close(&self) {
        locked(&self.outgoing).take();
        let mut reader = self.reader.lock().await;
        if !reader.is_finished() {
            let _ = timeout(CLOSE_TIMEOUT, &mut *reader).await;
        }
    }
}

impl Waiting {
    fn register(&self, id: u64, answer: UnboundedSender<Answer>) {
        let mut answers = locked(&self.answers);
        // After the end no answer comes. Dropping the sender tells that to the receiver.
        if self.end.borrow().is_none() {
            answers.insert(id, answer);
        }
    }

    fn deliver(&self, Reply { id, body }: Reply) {
        let mut answers = locked(&self.answers);
        let last = body.is_final();
        if let Some(answer) = answers.get(&id) {
            // The caller may have stopped waiting.
            let _ = answer.send(body);
        }
        if last {
            answers.remove(&id);
        }
    }

    /// Only the first cause counts.
    fn end(&self, cause: String) {
        let mut answers = locked(&self.answers);
        self.end.send_modify(|end| *end = end.take().or(Some(cause)));
        answers.clear();
    }
}

/// Writes whole frames, even if a caller has stopped waiting. The end of the input ends the agent.
async fn write_all(mut input: Input, mut requests: UnboundedReceiver<Vec<u8>>) {
    let Ok(heartbeat) = frame::encode(&Request { id: HEARTBEAT_ID, body: Body::Time }) else { return };
    // The first request replaces the first heartbeat.
    let mut heartbeats = interval_at(Instant::now() + HEARTBEAT, HEARTBEAT);
    heartbeats.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let request = tokio::select! {
            request = requests.recv() => request,
            _ = heartbeats.tick() => Some(heartbeat.clone()),
        };
        let Some(request) = request else { break };
        if input.write_all(&request).await.is_err() || input.flush().await.is_err() {
            return;
        }
    }
    let _ = input.shutdown().await;
}

async fn read_all(mut output: Output, mut exit: Box<dyn Exit>, waiting: Arc<Waiting>) {
    let broken = loop {
        match frames::receive(&mut output).await {
            Ok(Some(reply)) => waiting.deliver(reply),
            Ok(None) => break None,
            Err(error) => break Some(error),
        }
    };
    let ended = timeout(CLOSE_TIMEOUT, exit.wait()).await;
    waiting.end(match (ended, broken) {
        // Without the help, which the caller adds.
        (Ok(Err(ExecError::Lost(why))), _) => format!("the connection was lost{}", because(&why)),
        (Ok(Err(error)), _) => error.to_string(),
        (Ok(Ok(status)), _) if !last_words(&status.stderr).is_empty() => last_words(&status.stderr),
        (_, Some(broken)) => broken.to_string(),
        (Ok(Ok(status)), None) => status
            .code
            .map_or_else(|| "it was killed".to_owned(), |code| format!("it ended with exit code {code}")),
        (Err(_), None) => "it closed its output".to_owned(),
    });
}

/// The last message of an agent. For a panic, that is not in the last line.
fn last_words(stderr: &str) -> String {
    let panic =
        stderr.lines().skip_while(|line| !line.contains("panicked at")).take(2).collect::<Vec<_>>().join(" ");
    if panic.is_empty() { last_line(stderr) } else { format!("a bug: {panic}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_words_of_an_agent() {
        let panic = "thread 'main' panicked at src/a.rs:1:2:\nindex out of bounds\nnote: run with `RUST_BACKTRACE=1`\n";
        for (stderr, words) in [
            ("", ""),
            ("warning: x\nKilled\n\n", "Killed"),
            (panic, "a bug: thread 'main' panicked at src/a.rs:1:2: index out of bounds"),
        ] {
            assert_eq!(last_words(stderr), words);
        }
    }
}
