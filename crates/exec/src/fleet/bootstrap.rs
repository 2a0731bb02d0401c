//! Runs the [`script`](super::script) on a host and answers it, until the agent says hello.

use std::time::Duration;

use secrecy::{ExposeSecret, SecretString};
use skep_agent::wire;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::agents::Build;
use super::denied::Denied;
use super::elevation::{Tool, asked_for, complaint};
use super::failure::{Bootstrap, Stage};
use super::password::Tries;
use super::remote::{Channel, Exit, Output, Remote, Status};
use super::script::{MARK, Start};

/// How long the host may be silent. Writing the agent to a slow card can take this long.
const SILENCE_LIMIT: Duration = Duration::from_secs(120);

/// How many bytes may come before the script's first line. The start-up files of a shell may print a lot, but not
/// without end.
const NOISE: u64 = 64 << 10;

/// How many bytes are sent between two reports of the progress.
const PIECE: usize = 32 << 10;

/// Called with the number of bytes that have been sent, and the total.
pub(super) type OnPush<'a> = &'a mut (dyn FnMut(u64, u64) + Send);

/// Starts the agent on a host and waits until it has said hello. Installs the agent first if it is missing. `user` is
/// the login.
pub(super) async fn start(
    remote: &dyn Remote,
    start: &Start<'_>,
    user: &str,
    passwords: &mut Tries<'_>,
    on_push: OnPush<'_>,
) -> Result<Channel, Bootstrap> {
    if let Some(command) = start.command_at_once() {
        let conversation = Conversation::new(remote.exec(&command).await?, user);
        // If this did not work, for whatever reason, the script also looks in other places and reports what is wrong.
        if let Greeting::Hello(channel) = conversation.until_hello(start, passwords, on_push).await? {
            return Ok(channel);
        }
    }
    let conversation = Conversation::new(remote.exec(&start.command()).await?, user);
    match conversation.until_hello(start, passwords, on_push).await? {
        Greeting::Hello(channel) => Ok(channel),
        Greeting::Ended(conversation) => Err(conversation.ended(passwords).await?),
    }
}

/// A running command, and how far it has come.
struct Conversation<'a> {
    channel: Channel,
    user: &'a str,
    stage: Stage,
    lines: MarkedLines,
    /// The last question from sudo.
    asked: Option<Question>,
    /// Places that cannot take an agent, each with the cause.
    unfit: Vec<String>,
}

/// sudo waits for a password.
#[derive(Clone)]
struct Question {
    /// Whose password it is.
    owner: String,
    /// What sudo said about the answer before. None for the first question.
    complaint: Option<String>,
    /// How many bytes of standard error had arrived by then.
    at: u64,
}

/// How a conversation ended.
enum Greeting<'a> {
    /// The agent has said hello.
    Hello(Channel),
    /// The output ended without a hello.
    Ended(Conversation<'a>),
}

enum Message {
    /// A line of the script or the agent.
    Line(String),
    /// A question from sudo.
    Question(Question),
    /// The end of the output.
    End,
}

impl<'a> Conversation<'a> {
    fn new(channel: Channel, user: &'a str) -> Self {
        let (lines, unfit) = Default::default();
        Self { channel, user, stage: Stage::Login, lines, asked: None, unfit }
    }

    /// Continues until the agent says hello or the output ends.
    async fn until_hello(
        mut self,
        start: &Start<'_>,
        passwords: &mut Tries<'_>,
        on_push: OnPush<'_>,
    ) -> Result<Greeting<'a>, Bootstrap> {
        loop {
            let message = match self.message(start.password).await? {
                Message::Question(question) => {
                    self.answer(question, passwords).await?;
                    continue;
                }
                Message::End => return Ok(Greeting::Ended(self)),
                Message::Line(line) => line,
            };
            if let Some((protocol, version)) = wire::parse_hello(&message) {
                match protocol {
                    // This is not the agent, since the script has not begun yet.
                    _ if self.stage != Stage::Script => {}
                    wire::PROTOCOL => return Ok(Greeting::Hello(self.channel)),
                    protocol => return Err(Bootstrap::other_protocol(protocol, version)),
                }
                continue;
            }
            let message = message.strip_prefix(MARK).unwrap_or_default();
            tracing::debug!(user = self.user, "starting the agent: {message}");
            match (self.stage, message.split_once(' ').unwrap_or((message, ""))) {
                (Stage::Login, ("shell", "")) => self.stage = Stage::Shell,
                (Stage::Shell, ("by", tool)) => {
                    self.stage = Tool::named(tool).map_or(Stage::Shell, Stage::Elevation)
                }
                (_, ("script", "")) => {
                    passwords.taken();
                    self.stage = Stage::Script;
                }
                (Stage::Script, ("no", place)) => self.unfit.push(place.to_owned()),
                (Stage::Script, ("push", machine)) => {
                    let build = start
                        .agents
                        .get(machine)
                        .ok_or_else(|| Bootstrap::unknown_machine(machine, start.agents))?;
                    // If the host stops reading, it reports the reason. That says more than the broken pipe.
                    let _ = timeout(SILENCE_LIMIT, push(&mut self.channel, build, on_push)).await;
                }
                (Stage::Shell | Stage::Script, ("fail", reason)) => {
                    let status = end(self.channel).await?;
                    return Err(Bootstrap::from_line(reason, self.user, &self.unfit, start.agents, &status));
                }
                _ => {}
            }
        }
    }

    /// The next message. Only sudo itself is given a password. Therefore its questions only count after the login's
    /// shell has started it, and before the script begins.
    async fn message(&mut self, password: bool) -> Result<Message, Bootstrap> {
        let Self { channel, lines, asked, stage, .. } = self;
        let seen = asked.as_ref().map_or(0, |question| question.at);
        let may_ask = password && *stage == Stage::Elevation(Tool::Sudo);
        tokio::select! {
            line = lines.marked_line(&mut channel.output) => Ok(line?.map_or(Message::End, Message::Line)),
            question = question(&mut *channel.exit, seen), if may_ask => {
                *asked = Some(question.clone());
                Ok(Message::Question(question))
            }
        }
    }

    /// Answers sudo, or returns an error if skep has no answer.
    async fn answer(&mut self, question: Question, passwords: &mut Tries<'_>) -> Result<(), Denied> {
        let Question { owner, complaint, .. } = question;
        if complaint.as_deref() == Some("") {
            return Err(Denied::second_question(self.user));
        }
        let password = passwords.next(&owner).await.ok_or_else(|| match complaint {
            Some(_) => Denied::wrong_password(&owner),
            None => Denied::password(self.user, &owner),
        })?;
        let line = SecretString::from(format!("{}\n", password.expose_secret()));
        // If sudo has ended in the meantime, its last message says why.
        let _ = self.channel.input.write_all(line.expose_secret().as_bytes()).await;
        let _ = self.channel.input.flush().await;
        Ok(())
    }

    /// Why the output ended without an agent.
    async fn ended(self, passwords: &Tries<'_>) -> Result<Bootstrap, Bootstrap> {
        let Self { channel, user, stage, lines, asked, .. } = self;
        let status = end(channel).await?;
        let wrong =
            ["incorrect password attempt", "try again"].iter().any(|words| status.stderr.contains(words));
        Ok(match asked {
            Some(Question { owner, .. }) if stage != Stage::Script && wrong && passwords.tried() => {
                Denied::wrong_password(&owner).into()
            }
            _ => Bootstrap::from_end(stage, user, lines.last.as_deref(), &status),
        })
    }
}

/// Waits until sudo asks. Ignores the first `seen` bytes of standard error.
async fn question(exit: &mut dyn Exit, mut seen: u64) -> Question {
    loop {
        let (at, stderr) = exit.stderr_beyond(seen).await;
        if let Some(owner) = asked_for(&stderr) {
            let complaint = complaint(&stderr).map(str::to_owned);
            return Question { owner: owner.to_owned(), complaint, at };
        }
        seen = at;
    }
}

/// Reads the lines of the script and the agent, and skips all others.
#[derive(Default)]
struct MarkedLines {
    /// The beginning of a line that has not ended yet.
    partial: Vec<u8>,
    /// How many bytes have been skipped since the last line of the script or the agent.
    noise: u64,
    /// The last line that was skipped.
    last: Option<String>,
}

impl MarkedLines {
    /// The next line of the script or the agent. None at the end of the output. Can be cancelled and called again.
    async fn marked_line(&mut self, output: &mut Output) -> Result<Option<String>, Bootstrap> {
        loop {
            let room = NOISE.saturating_sub(self.noise + self.partial.len() as u64);
            if room == 0 {
                return Err(Bootstrap::silent("the login's shell prints without end"));
            }
            let mut output = (&mut *output).take(room);
            let read = in_time("no output", output.read_until(b'\n', &mut self.partial)).await?;
            // How the command ended says more than an error of its output.
            let ended = read.unwrap_or(0) == 0;
            if !ended && !self.partial.ends_with(b"\n") {
                continue;
            }
            let line = std::mem::take(&mut self.partial);
            let text = String::from_utf8_lossy(&line);
            if text.starts_with(MARK) && !ended {
                self.noise = 0;
                return Ok(Some(text.trim_end().to_owned()));
            }
            self.noise += line.len() as u64;
            let text = text.trim();
            if !text.is_empty() {
                self.last = Some(text.to_owned());
            }
            if ended {
                return Ok(None);
            }
        }
    }
}

async fn push(channel: &mut Channel, build: &Build, on_push: OnPush<'_>) -> std::io::Result<()> {
    let gzip = build.gzip();
    let (mut done, total) = (0, gzip.len() as u64);
    on_push(done, total);
    channel.input.write_all(format!("{total}\n").as_bytes()).await?;
    for piece in gzip.chunks(PIECE) {
        channel.input.write_all(piece).await?;
        done += piece.len() as u64;
        on_push(done, total);
    }
    channel.input.flush().await
}

/// How the command ended. Waits no longer than for a line.
pub(super) async fn end(channel: Channel) -> Result<Status, Bootstrap> {
    let Channel { input, mut exit, .. } = channel;
    drop(input);
    Ok(in_time("it did not end", exit.wait()).await??)
}

async fn in_time<F: Future>(failure: &str, work: F) -> Result<F::Output, Bootstrap> {
    let late = |_| Bootstrap::silent(&format!("{failure} within {} s", SILENCE_LIMIT.as_secs()));
    timeout(SILENCE_LIMIT, work).await.map_err(late)
}
