//! Runs restic. Only what version 0.14 has is used, so one way works on all distributions.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::places::{CACHE, STATE, STATE_FILE, STATE_TAG};
use super::volume::STAGED;
use super::{Settings, Snapshot, State, now};
use crate::host::{Command, CommandOutput, Fault, Host, http, last_lines, mounts, text};

/// The first backup of a large volume may take days.
pub(super) const LONG: Duration = Duration::from_secs(7 * 86_400);
/// The limit for a look at a repository. If the target is away, newer versions would try for a quarter of an hour.
const SHORT: Duration = Duration::from_secs(180);
/// restic's exit code if it has made a snapshot, but could not read all files.
const INCOMPLETE: i32 = 3;

/// restic with the settings of this node.
pub(super) struct Restic<'h> {
    pub(super) host: &'h Host,
    pub(super) settings: Settings,
    /// The folder with the settings.
    folder: &'static str,
}

impl<'h> Restic<'h> {
    pub(super) fn of(host: &'h Host, folder: &'static str) -> Result<Self, Fault> {
        let settings = Settings::read(host, folder)?;
        for folder in [CACHE, STATE] {
            fs::create_dir_all(host.path(folder)).map_err(|error| Fault::new(folder, error))?;
        }
        Ok(Self { host, settings, folder })
    }

    /// The options that all commands need for the repository of a node. Secrets are in files.
    fn options(&self, node: &str) -> Vec<String> {
        let Self { settings, folder, .. } = self;
        let mut options = vec![
            format!("--repo={}", settings.repository(node)),
            format!("--password-file={folder}/password"),
            format!("--cache-dir={CACHE}"),
        ];
        let login = text(self.host, &format!("{folder}/credentials"));
        options.extend(
            login
                .lines()
                .find_map(|line| Some(format!("--option=s3.region={}", line.strip_prefix("region = ")?))),
        );
        if !settings.server.is_empty() {
            let key = if !login.is_empty() {
                format!("-oIdentitiesOnly=yes -i {folder}/credentials")
            } else {
                String::new()
            };
            options.push(format!(
                "--option=sftp.command=ssh -oBatchMode=yes -oConnectTimeout=20 -oServerAliveInterval=15 \
                 -oServerAliveCountMax=8 -oStrictHostKeyChecking=accept-new -oLogLevel=ERROR \
                 -oUserKnownHostsFile={STATE}/known_hosts {key} {} -s sftp",
                settings.server
            ));
        }
        options
    }

    fn environment(&self) -> [(&'static str, String); 4] {
        [
            ("AWS_SHARED_CREDENTIALS_FILE", format!("{}/credentials", self.folder)),
            ("TMPDIR", CACHE.to_owned()),
            // Less memory for a little more time.
            ("GOGC", "20".to_owned()),
            // Otherwise signals interrupt its system calls on SMB shares.
            ("GODEBUG", "asyncpreemptoff=1".to_owned()),
        ]
    }

    fn command(&self, node: &str, arguments: &[&str], limit: Duration) -> Command<'h> {
        let command = self.host.command("restic").args(self.options(node)).args(arguments).limit(limit);
        self.environment().into_iter().fold(command, |command, (name, value)| command.env(name, value))
    }

    /// Runs a command for the repository of this node, and returns its output.
    pub(super) fn run(&self, arguments: &[&str]) -> Result<String, Fault> {
        self.run_at(&self.settings.node, arguments, LONG)
    }

    /// Runs a command that only reads the repository of any node. It takes no lock, which a lost machine might block,
    /// and which would stay behind if this node is switched off.
    pub(super) fn read(&self, node: &str, arguments: &[&str]) -> Result<String, Fault> {
        let limit = if arguments[0] == "cat" { SHORT } else { LONG };
        self.run_at(node, &[arguments, &["--no-lock"]].concat(), limit)
    }

    fn run_at(&self, node: &str, arguments: &[&str], limit: Duration) -> Result<String, Fault> {
        match self.command(node, arguments, limit).run() {
            Ok(output) if output.success() => Ok(output.stdout),
            Ok(output) => Err(self.fault(node, &cause(&output))),
            Err(fault) => Err(self.fault(node, &fault.cause)),
        }
    }

    fn fault(&self, node: &str, cause: &str) -> Fault {
        super::restic_fault(self.settings.repository(node), cause)
    }

    /// Whether a node has a repository. Fails if the target cannot be reached, or refuses the password.
    pub(super) fn exists(&self, node: &str) -> Result<bool, Fault> {
        self.check_mount()?;
        match self.read(node, &["cat", "config"]) {
            Err(fault) if is_absence(&fault.cause) => Ok(false),
            read => read.map(|_| true),
        }
    }

    /// A folder must not be on the system's disk. That is where it is while a share is not mounted.
    fn check_mount(&self) -> Result<(), Fault> {
        let target = Path::new(&self.settings.target);
        if !target.is_absolute() {
            return Ok(());
        }
        // A look at the path follows links, and starts an automount.
        let real = target.ancestors().find_map(|folder| self.host.path(folder).canonicalize().ok());
        let table: Vec<_> = mounts::rows(&text(self.host, "/proc/self/mountinfo")).collect();
        match real.and_then(|real| mounts::covering(&table, &real)) {
            Some(row) if row.at != Path::new("/") => Ok(()),
            _ => Err(Fault::new(target.display(), "nothing is mounted there").help(
                "mount the share or the disk; a backup on the system's own disk is lost together with it",
            )),
        }
    }

    /// Makes a snapshot. It has the folder or file itself, with its owner and mode, and not the path above it.
    /// `may_vanish` is whether files may be removed meanwhile.
    pub(super) fn backup(
        &self,
        path: &Path,
        tags: &[String],
        may_vanish: bool,
        limit: Duration,
    ) -> Result<Snapshot, Fault> {
        let (node, begun) = (&self.settings.node, Instant::now());
        let (Some(folder), Some(name), true) =
            (path.parent(), path.file_name(), self.host.path(path).exists())
        else {
            return Err(Fault::new(path.display(), "it does not exist"));
        };
        let arguments =
            ["backup", "--json", "--quiet", "--host", node, "--tag", &tags.join(","), "-e", STAGED, "--"];
        let command = self.command(node, &arguments, limit).args([name.to_string_lossy()]).folder(folder);
        let output = command.run().map_err(|fault| self.fault(node, &fault.cause))?;
        let Some(snapshot) = summary(&output.stdout) else { return Err(self.fault(node, &cause(&output))) };
        if output.success() || (output.status == INCOMPLETE && may_vanish && only_vanished(&output.stderr)) {
            return Ok(snapshot);
        }
        // Containers may still be frozen, so this has a limit too.
        self.run_at(node, &["forget", &snapshot.id], limit.saturating_sub(begun.elapsed()))?;
        Err(Fault::new(path.display(), cause(&output)).help("some files cannot be read; look at `dmesg`"))
    }

    /// The IDs of a node's snapshots with this tag.
    pub(super) fn tagged(&self, node: &str, tag: &str) -> Result<Vec<String>, Fault> {
        let list = self.json(node, &["snapshots", "--json", "--tag", tag])?;
        Ok(list
            .as_array()
            .into_iter()
            .flatten()
            .map(|snapshot| crate::docker::text(&snapshot["id"]).to_owned())
            .collect())
    }

    pub(super) fn json(&self, node: &str, arguments: &[&str]) -> Result<Value, Fault> {
        http::json(self.read(node, arguments)?.as_bytes()).map_err(|cause| self.fault(node, &cause))
    }

    /// The state in the repository of this node. None if it has none.
    pub(super) fn stored_state(&self) -> Result<Option<State>, Fault> {
        let node = &self.settings.node;
        if self.tagged(node, STATE_TAG)?.is_empty() {
            return Ok(None);
        }
        let text = self.read(node, &["dump", "--tag", STATE_TAG, "latest", STATE_FILE])?;
        State::parse(text.as_bytes()).map(Some)
    }

    /// Writes the state to the node and to its repository.
    pub(super) fn store_state(&self, state: &State) -> Result<(), Fault> {
        state.write(self.host)?;
        self.backup(&Path::new(STATE).join(STATE_FILE), &[STATE_TAG.to_owned()], false, LONG).map(drop)
    }

    /// Replaces this process by restic for the repository of a node. Returns only if that fails.
    pub(super) fn hand_over(&self, node: &str, arguments: &[&str]) -> Result<(), Fault> {
        use std::os::unix::process::CommandExt;
        self.check_mount()?;
        let mut restic = std::process::Command::new("restic");
        Err(Fault::new(
            "restic",
            restic.args(self.options(node)).args(arguments).envs(self.environment()).exec(),
        ))
    }
}

/// The snapshot in the output of `backup --json`.
fn summary(output: &str) -> Option<Snapshot> {
    let summary = http::json(output.lines().next_back()?.as_bytes()).ok()?;
    Some(Snapshot {
        id: summary["snapshot_id"].as_str()?.to_owned(),
        time: now(),
        bytes: summary["total_bytes_processed"].as_u64()?,
        files: summary["total_files_processed"].as_u64()?,
    })
}

/// Whether all errors of `backup --json` are about files that were removed while it ran.
fn only_vanished(errors: &str) -> bool {
    let mut errors = errors.lines().filter(|line| line.contains(r#""message_type":"error""#));
    errors.all(|line| line.contains(r#""Err":2}"#) || line.contains("no such file or directory"))
}

/// Whether restic has reached the target, and found no repository there.
fn is_absence(cause: &str) -> bool {
    let is_about_config = cause.contains("config file") || cause.contains("repository does not exist");
    is_about_config && (cause.contains("does not exist") || cause.contains("no such file"))
}

/// Why restic has failed. It prints each new try and, after an error, a trace of its own functions.
fn cause(output: &CommandOutput) -> String {
    let is_trace =
        |line: &&str| ["\t", "github.com/", "main.", "runtime."].iter().any(|at| line.starts_with(at));
    let mut lines: Vec<_> = output.stderr.lines().filter(|line| !is_trace(line)).collect();
    if lines.iter().any(|line| line.starts_with("Fatal")) {
        lines.retain(|line| !line.contains("retrying after"));
    }
    lines.truncate(lines.iter().position(|line| line.starts_with("Is there a repo")).unwrap_or(usize::MAX));
    match last_lines(lines.join("\n").trim()) {
        // The kernel does that if memory is short.
        _ if output.status == 137 => "restic was killed; the node may lack memory".to_owned(),
        text if text.is_empty() => output.last_words(),
        text => text.replace("Fatal: ", "").replace(['\r', '\n'], " "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restic_gets_a_cache_and_no_secret_and_never_a_missing_source() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        host.write_system_file("/settings/credentials", "aws_secret_access_key = barley\nregion = garage\n")
            .unwrap();
        let restic = Restic { host: &host, settings: Settings::default(), folder: "/settings" };
        let given = format!("{:?} {:?}", restic.options("n1"), restic.environment());
        assert!(
            ["--cache-dir=", "s3.region=garage", "asyncpreemptoff=1"].iter().all(|it| given.contains(it))
        );
        assert!(!given.contains("barley"));
        assert_eq!(
            restic.backup(Path::new("/gone/_data"), &[], true, LONG).unwrap_err().cause,
            "it does not exist"
        );
    }

    #[test]
    fn a_target_that_is_away_is_not_an_empty_one() {
        for (cause, is_absent) in [
            ("unable to open config file: stat /mnt/n1/config: no such file or directory", true),
            ("unable to open config file: Lstat: file does not exist", true),
            ("unable to open config file: Stat: The specified key does not exist.", true),
            (
                "repository does not exist: unable to open config file: stat /mnt/n1/config: no such file",
                true,
            ),
            ("unable to open config file: Stat: Access Denied.", false),
            (
                "unable to open config file: Stat: Get \"https://s3/\": dial tcp: lookup s3: no such host",
                false,
            ),
            ("unable to open repository at sftp:nas:/a: unable to start the sftp session, error: EOF", false),
            ("wrong password or no key found", false),
        ] {
            assert_eq!(is_absence(cause), is_absent, "{cause}");
        }
    }

    #[test]
    fn a_file_that_vanished_is_not_a_disk_that_fails() {
        let error =
            |error: &str| format!("{{\"message_type\":\"error\",\"error\":{error}}}\nWarning: at least one");
        assert!(only_vanished(&error(r#"{"Op":"lstat","Path":"a","Err":2}"#)));
        assert!(only_vanished(&error(r#"{"message":"lstat a: no such file or directory"}"#)));
        assert!(!only_vanished(&error(r#"{"Op":"read","Path":"a","Err":5}"#)));
        assert!(!only_vanished(&error(r#"{"Op":"read","Path":"a","Err":21}"#)));
    }

    #[test]
    fn the_cause_is_one_line_without_tries_and_traces() {
        let stderr = "Save(<data/1>) returned error, retrying after 1s: no space\nFatal: unable to save: no space\n\
                      github.com/restic/restic/internal.x\n\t/build/x.go:1\nmain.main\n";
        let output = CommandOutput { status: 1, stdout: String::new(), stderr: stderr.to_owned() };
        assert_eq!(cause(&output), "unable to save: no space");
    }
}
