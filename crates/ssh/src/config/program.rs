//! Asks `ssh` itself what its configuration means.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use skep_agent::resource::Problem;
use tempfile::NamedTempFile;
use tokio::process::Command;
use tokio::sync::OnceCell;
use tokio::time::timeout;

use super::HostQuery;
use super::error::{failed, refused};
use super::hop;
use super::settings::OptionValues;
use super::surroundings::LocalUser;

/// How long `ssh -G` may take: `Match exec` runs commands, and canonical names are looked up.
const SSH_CONFIG_LIMIT: Duration = Duration::from_secs(30);

/// The user's `ssh`.
pub(super) struct SshProgram {
    path: PathBuf,
    /// The file that `ssh` must read instead of its usual ones, if those are not the user's.
    file: Result<Option<NamedTempFile>, String>,
    defaults: OnceCell<OptionValues>,
}

/// The `ssh` that a shell would run.
pub(super) fn find() -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|dir| dir.join("ssh")).find(|program| program.is_file())
}

impl SshProgram {
    pub(super) fn new(path: PathBuf, here: &LocalUser, system: &Path) -> Self {
        let usual = here.is_at_home() && system == Path::new(super::SYSTEM);
        let file = if usual { Ok(None) } else { includes(here, system).map(Some) };
        Self { path, file: file.map_err(|error| error.to_string()), defaults: OnceCell::new() }
    }

    /// The options that `ssh` would use for this command line.
    pub(super) async fn ask(&self, question: &HostQuery) -> Result<OptionValues, Problem> {
        let file = self.file.as_ref().map_err(|why| failed(&question.host, why))?;
        self.run(&question.host, file.as_ref().map(NamedTempFile::path), &flags(question)).await
    }

    /// The options that `ssh` would use without any configuration.
    pub(super) async fn defaults(&self) -> &OptionValues {
        // Without the defaults, every option looks as if the user had set it. That only makes messages longer.
        let ask = || async { self.run("localhost", Some("none".as_ref()), &[]).await.unwrap_or_default() };
        self.defaults.get_or_init(ask).await
    }

    async fn run(&self, host: &str, file: Option<&Path>, flags: &[String]) -> Result<OptionValues, Problem> {
        let mut command = Command::new(&self.path);
        // Without -T, `ssh` would warn that it has no terminal.
        command.args(["-G", "-T"]).args(file.into_iter().flat_map(|file| ["-F".as_ref(), file]));
        command.args(flags).args(["--", host]).stdin(Stdio::null()).kill_on_drop(true);
        let late = |_| failed(host, &format!("did not end within {} s", SSH_CONFIG_LIMIT.as_secs()));
        let output = timeout(SSH_CONFIG_LIMIT, command.output()).await.map_err(late)?;
        let output = output.map_err(|error| failed(host, &format!("cannot be run: {error}")))?;
        if output.status.success() {
            return Ok(OptionValues::parse(&String::from_utf8_lossy(&output.stdout)));
        }
        Err(refused(host, &error_messages(&String::from_utf8_lossy(&output.stderr))))
    }
}

/// A file that includes both configurations. `ssh` looks for the user's configuration in the home of the account,
/// whatever `HOME` is. If `ssh` gets a file with `-F`, it reads no other file.
fn includes(here: &LocalUser, system: &Path) -> std::io::Result<NamedTempFile> {
    let mut file = NamedTempFile::new()?;
    for path in [here.in_ssh("config"), system.to_owned()] {
        writeln!(file, "Include \"{}\"", path.display())?;
    }
    Ok(file)
}

fn flags(question: &HostQuery) -> Vec<String> {
    let mut flags = Vec::new();
    if let Some(user) = &question.user {
        flags.extend(["-l".to_owned(), user.clone()]);
    }
    if let Some(port) = question.port {
        flags.extend(["-p".to_owned(), port.to_string()]);
    }
    // The jump hosts too, since `ssh` refuses a jump host if its configuration leads to the same jump host again.
    if let Some(jump) = &question.jump {
        flags.extend(["-o".to_owned(), hop::option(jump)]);
    }
    flags
}

/// The error messages of `ssh`, without the count at the end.
fn error_messages(stderr: &str) -> String {
    let lines = stderr.lines().map(|line| line.trim_end_matches('\r').trim());
    let lines: Vec<_> = lines.filter(|line| !line.is_empty() && !line.contains(": terminating, ")).collect();
    if lines.is_empty() { "it gives no reason".to_owned() } else { lines.join("; ") }
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::Jump;

    use super::*;

    #[test]
    fn words_of_ssh() {
        for (stderr, expected) in [
            (
                "/h/config line 2: Bad configuration option: portt\n/h/config: terminating, 1 bad configuration options\n",
                "/h/config line 2: Bad configuration option: portt",
            ),
            ("jumphost loop via b\r\n", "jumphost loop via b"),
            ("", "it gives no reason"),
        ] {
            assert_eq!(error_messages(stderr), expected);
        }
    }

    #[test]
    fn the_command_line_says_what_the_inventory_says() {
        let bare = HostQuery { host: "pi".into(), user: None, port: None, jump: None };
        assert!(flags(&bare).is_empty());
        let full = HostQuery {
            user: Some("me".into()),
            port: Some(2222),
            jump: Some(hop::parse("a@b:3,c").unwrap()),
            ..bare
        };
        assert_eq!(flags(&full), ["-l", "me", "-p", "2222", "-o", "ProxyJump=a@b:3,c"]);
        let direct = HostQuery { jump: Some(Jump::None), user: None, port: None, host: "pi".into() };
        assert_eq!(flags(&direct), ["-o", "ProxyCommand=none"]);
    }
}
