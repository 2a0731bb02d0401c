//! Runs commands on this computer, for a node with `connection: local`.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use nix::unistd::{User, geteuid};
use skep_ssh::{ExecError, Tail};
use tokio::io::BufReader;
use tokio::process::{Child, Command};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::remote::{Channel, Exit, Remote, Status};
use super::tunnel::Listening;

/// The search path that root has on Debian.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// How long standard error may stay open after a command has ended. A program that it has started may keep it.
const LAST_WORDS: Duration = Duration::from_secs(2);

/// This computer in the place of a host. The user who runs skep is the login.
#[derive(Debug, Clone)]
pub struct Local {
    /// The user's name, or the ID if there is no account.
    pub(super) user: String,
    home: PathBuf,
    shell: PathBuf,
}

impl Local {
    /// As the user of this process.
    pub fn of_process() -> Self {
        match User::from_uid(geteuid()).ok().flatten() {
            Some(User { name, dir, shell, .. }) => {
                Self { user: name, home: if dir.is_dir() { dir } else { "/".into() }, shell }
            }
            None => Self { user: geteuid().to_string(), home: "/".into(), shell: "/bin/sh".into() },
        }
    }

    /// What sshd would start for a person: the command in the user's shell, or a login shell if it is empty.
    pub fn shell(&self, command: &str) -> std::process::Command {
        let mut shell = std::process::Command::new(&self.shell);
        match command {
            "" => shell.arg("-l"),
            command => shell.args(["-c", command]),
        };
        shell.current_dir(&self.home);
        shell
    }

    /// The command has no terminal, as over SSH. So Ctrl-C reaches only skep, which lets a step end, and sudo asks
    /// only skep. It also lacks skep's variables, which may have passwords.
    fn start(&self, command: &str) -> io::Result<Channel> {
        // `shutdown` ends the input of a socket, but not that of a pipe.
        let (input, theirs) = UnixStream::pair()?;
        input.set_nonblocking(true)?;
        let mut child = Command::new("setsid")
            .args(["/bin/sh", "-c", command])
            .env_clear()
            .envs([("PATH", PATH), ("USER", &self.user), ("LOGNAME", &self.user)])
            .env("HOME", &self.home)
            .current_dir(&self.home)
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let (output, errors) =
            child.stdout.take().zip(child.stderr.take()).ok_or(io::ErrorKind::BrokenPipe)?;
        let stderr = Tail::default();
        let reader = stderr.follow(errors);
        Ok(Channel {
            input: Box::new(tokio::net::UnixStream::from_std(input)?),
            output: BufReader::new(Box::new(output)),
            exit: Box::new(Running { child, stderr, reader }),
        })
    }
}

impl Remote for Local {
    fn exec<'a>(&'a self, command: &'a str) -> BoxFuture<'a, Result<Channel, ExecError>> {
        ready(self.start(command).map_err(|error| ExecError::Local(error.to_string()))).boxed()
    }

    fn listen(&self) -> BoxFuture<'_, Option<Listening>> {
        async {
            let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.ok()?;
            let port = socket.local_addr().ok()?.port();
            let accept = move |context: &mut std::task::Context<'_>| {
                socket.poll_accept(context).map(|accepted| Some(Box::new(accepted.ok()?.0) as _))
            };
            Some(Listening { port, connections: Box::pin(futures_util::stream::poll_fn(accept)) })
        }
        .boxed()
    }
}

/// A command. Dropping it does not kill it: an agent finishes its step, and ends with its input.
struct Running {
    child: Child,
    stderr: Tail,
    reader: JoinHandle<()>,
}

impl Exit for Running {
    fn wait(&mut self) -> BoxFuture<'_, Result<Status, ExecError>> {
        async {
            let status = self.child.wait().await.map_err(|error| ExecError::Local(error.to_string()))?;
            if !self.reader.is_finished() {
                let _ = timeout(LAST_WORDS, &mut self.reader).await;
            }
            Ok(Status { code: status.code().map(i32::cast_unsigned), stderr: self.stderr.text() })
        }
        .boxed()
    }

    fn stderr_beyond(&mut self, beyond: u64) -> BoxFuture<'_, (u64, String)> {
        self.stderr.beyond(beyond).boxed()
    }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn a_command_has_its_own_session_and_none_of_skeps_variables() {
        assert!(std::env::var_os("CARGO_PKG_NAME").is_some());
        let script =
            "printf why >&2; cat; echo $CARGO_PKG_NAME; [ $(cut -d' ' -f6 /proc/$$/stat) = $$ ] && exit 3";
        let Channel { mut input, mut output, mut exit } = Local::of_process().exec(script).await.unwrap();
        assert_eq!(exit.stderr_beyond(0).await, (3, "why".to_owned()));
        input.write_all(b"in").await.unwrap();
        input.shutdown().await.unwrap();
        let mut printed = String::new();
        output.read_to_string(&mut printed).await.unwrap();
        assert_eq!(printed, "in\n");
        assert_eq!(exit.wait().await.unwrap(), Status { code: Some(3), stderr: "why".to_owned() });
    }
}
