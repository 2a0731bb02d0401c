//! Runs scripts on a host whose output is data, and sends files to it. Neither needs the running agent.

use std::io;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use skep_agent::call::Call;
use skep_agent::host::{Fault, hex};
use skep_agent::project::{PIECE, PIECES_AHEAD};
use skep_engine::Stream;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::failure::Bootstrap;
use super::remote::{Channel, Exit, Output, Status};
use super::script::Program;
use super::session::HostSession;

/// Starts the agent of one node with these words. It ends together with its stream.
pub type AgentStarter = Arc<dyn Fn(String) -> BoxFuture<'static, io::Result<Box<dyn Stream>>> + Send + Sync>;

impl HostSession {
    /// Runs a shell script with the agent's rights, and returns its output. The script gets no input.
    ///
    /// # Errors
    /// Fails if the connection is lost, if the script ends with an exit code other than 0, or if it prints more than
    /// `most` bytes.
    pub async fn output_of(&self, script: &str, most: u64) -> Result<Vec<u8>, Fault> {
        let mut printed = Vec::new();
        self.success(self.run_script(script, most, &mut printed).await?).map(|()| printed)
    }

    /// Runs another agent with these plain words, and returns what it prints after its greeting.
    ///
    /// # Errors
    /// Fails if the connection is lost, or if the agent fails.
    pub async fn output_of_agent(&self, arguments: &str, text: &str) -> Result<String, Fault> {
        let Channel { mut input, output, exit } = self.start_agent(arguments, text).await?;
        let _ = input.shutdown().await;
        drop(input);
        let mut printed = String::new();
        let _ = output.take(128 << 20).read_to_string(&mut printed).await;
        self.success(self.end(exit).await?).map(|()| printed)
    }

    /// Lets another agent answer a request. Fails if it gives no answer at all.
    pub async fn call<C: Call>(&self, call: &C) -> Result<C::Answer, Fault> {
        let printed = self.output_of_agent(C::COMMAND, &serde_json::json!(call).to_string()).await?;
        // The error of the parser could repeat a secret.
        serde_json::from_str(&printed).map_err(|_| Fault::new(self.node(), "its answer is not complete"))
    }

    /// The agent's answer to a question of [`skep_agent::server::ask`]. None for "no", and if it is not known.
    pub async fn ask_agent(&self, question: &str, input: &str) -> Option<String> {
        let printed = self.output_of_agent(question, input).await.ok()?;
        Some(printed.trim().to_owned()).filter(|answer| !answer.is_empty())
    }

    /// Runs an agent here and one on another host. Each gets its text, and the other one then the output of this one.
    /// Returns how this one has ended, and what the other one prints.
    pub(crate) async fn pipe_agents(
        &self,
        other: &Self,
        arguments: &str,
        [own_text, other_text]: [&str; 2],
    ) -> Result<(Result<(), Fault>, String), Fault> {
        let mut source = self.start_agent(arguments, own_text).await?;
        let mut sink = other.start_agent(arguments, other_text).await?;
        let mut output = tokio::io::BufReader::with_capacity(256 << 10, source.output);
        let copy = async {
            // The source may have ended, and its last pieces are still on their way.
            let mut listens = source.input.write_all(&[0; PIECES_AHEAD]).await.is_ok();
            while tokio::io::copy_buf(&mut (&mut output).take(PIECE), &mut sink.input).await? == PIECE {
                listens = listens && source.input.write_all(&[0]).await.is_ok();
            }
            io::Result::Ok(())
        };
        let copied = copy.await;

        drop((source.input, sink.input));
        let mut printed = String::new();
        let _ = sink.output.take(1 << 20).read_to_string(&mut printed).await;
        other.success(other.end(sink.exit).await?)?;
        let sent = match copied {
            Ok(()) => self.success(self.end(source.exit).await?),
            Err(error) => Err(Fault::new(self.node(), error)),
        };
        Ok((sent, printed))
    }

    async fn start_agent(&self, arguments: &str, text: &str) -> Result<Channel, Fault> {
        let started = self.shared.link().launcher.start(Program::Agent(arguments), &mut |_, _| ()).await;
        let mut channel = started.map_err(|error| Fault::new(self.node(), error))?;
        let _ = channel.input.write_all(text.as_bytes()).await;
        let _ = channel.input.flush().await;
        Ok(channel)
    }

    /// Starts further agents on this host.
    pub fn agent_starter(&self) -> AgentStarter {
        let shared = Arc::clone(&self.shared);
        Arc::new(move |words| {
            let link = shared.link();
            Box::pin(async move {
                let started = link.launcher.start(Program::Agent(&words), &mut |_, _| ()).await;
                let channel = started.map_err(|error| io::Error::other(error.to_string()))?;
                Ok(Box::new(tokio::io::join(channel.output, channel.input)) as _)
            })
        })
    }

    /// Like [`Self::output_of`], for output that may not fit into memory. The caller judges how the script has ended.
    pub(crate) async fn run_script(
        &self,
        script: &str,
        most: u64,
        to: &mut (impl AsyncWrite + Unpin),
    ) -> Result<Status, Fault> {
        let script = perl_text(script.as_bytes());
        let program = format!("open STDIN, '<', '/dev/null'; exec 'sh', '-c', {script}; exit 127");
        let started = self.start_perl(&[program.as_bytes()]).await;
        let (output, exit) = started.map_err(|error| Fault::new(self.node(), error))?;
        let copied = tokio::io::copy(&mut output.take(most.saturating_add(1)), to).await;
        if copied.map_err(|error| Fault::new(self.node(), error))? > most {
            return Err(Fault::new(self.node(), format!("a script there prints more than {most} bytes")));
        }
        self.end(exit).await
    }

    /// Writes a file that only root can read.
    ///
    /// # Errors
    /// Fails if the connection is lost, or if the file cannot be written.
    pub async fn send_file(&self, path: &str, content: &[u8]) -> Result<(), Fault> {
        // Perl reads what follows `__END__` from the same stream as the program.
        let program = format!(
            "umask 077; my $path = {}; my $size = {}; binmode DATA;\n\
             (my $folder = $path) =~ s{{/[^/]*$}}{{}}; mkdir $folder;\n\
             open my $file, '>', \"$path.new\" or die \"$path: $!\\n\"; binmode $file;\n\
             while (read DATA, my $part, 65536) {{ print $file $part or die \"$path: $!\\n\"; $size -= length $part }}\n\
             die \"$path: only a part has arrived\\n\" if $size;\n\
             close $file or die \"$path: $!\\n\"; rename \"$path.new\", $path or die \"$path: $!\\n\";\n__END__\n",
            perl_text(path.as_bytes()),
            content.len()
        );
        let started = self.start_perl(&[program.as_bytes(), content]).await;
        let (_output, exit) = started.map_err(|error| Fault::new(self.node(), error))?;
        self.success(self.end(exit).await?)
    }

    /// Starts the host's own perl with the agent's rights, and sends it these parts of its program.
    pub(super) async fn start_perl(&self, parts: &[&[u8]]) -> Result<(Output, Box<dyn Exit>), Bootstrap> {
        let started = self.shared.link().launcher.start(Program::Perl, &mut |_, _| ()).await?;
        let Channel { mut input, output, exit } = started;
        // How perl ended says more than a broken pipe.
        for part in parts {
            let _ = input.write_all(part).await;
        }
        let _ = input.shutdown().await;
        Ok((output, exit))
    }

    async fn end(&self, mut exit: Box<dyn Exit>) -> Result<Status, Fault> {
        exit.wait().await.map_err(|error| Fault::new(self.node(), error))
    }

    /// Fails unless a command has ended with 0.
    pub(crate) fn success(&self, status: Status) -> Result<(), Fault> {
        let cause = match status.code {
            Some(0) => return Ok(()),
            Some(code) => &format!("ended with exit code {code}: {}", status.stderr.trim()),
            None => "the connection was lost",
        };
        Err(Fault::new(self.node(), cause))
    }
}

/// An expression whose value is these bytes. No byte of them can end it.
fn perl_text(bytes: &[u8]) -> String {
    format!("pack('H*', '{}')", hex(bytes))
}
