//! Settings of the SSH server.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::host::{Fault, Host, systemd};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

/// A file of settings that the SSH server should read. The settings are checked before the server reads them. If
/// another file overrides them, the change is reverted. Open connections stay open.
pub enum Sshd {}

/// The directory of the file. Distributions include it before all other settings, and the first value of a setting
/// counts.
const FOLDER: &str = "/etc/ssh/sshd_config.d";

pub(super) const CONFIG: &str = "/etc/ssh/sshd_config";

/// A file that the server writes when it starts and when it reads its settings again.
const PID_FILE: &str = "/run/sshd.pid";

/// Names of the server's unit, on Debian and elsewhere.
const UNITS: [&str; 2] = ["ssh.service", "sshd.service"];

/// A file as it should be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// Its name: `00-skep.conf`.
    pub name: String,
    /// Its whole text.
    pub text: String,
}

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The file's text. None if the file does not exist.
    pub text: Option<String>,
    /// Whether the server reads the folder at all.
    pub included: bool,
    /// Whether the file was written after the running server had read its settings.
    pub stale: bool,
    /// The file and line that give one of its settings another value, and that the server reads first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overridden: Option<String>,
}

/// A file that is written or, by undo, removed. The server then reads its settings again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The file's name.
    pub name: String,
    /// The change of the file. None if the server only has to read it.
    pub file: Option<TextChange>,
}

impl Kind for Sshd {
    type Key = String;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(desired: &Desired) -> String {
        desired.name.clone()
    }

    fn observe_one(name: &String, host: &Host) -> Result<Observed, Fault> {
        let included = host.read_text(CONFIG)?.unwrap_or_default().lines().any(includes);
        let written = modified(host, &path(name))?;
        let read = modified(host, &PathBuf::from(PID_FILE))?;
        let stale = written.zip(read).is_some_and(|(written, read)| read < written);
        let text = host.read_text(path(name))?;
        let mut overridden = None;
        for setting in settings(text.as_deref().unwrap_or_default()) {
            overridden = overridden.or(winner(setting, &path(name), host)?);
        }
        Ok(Observed { text, included, stale, overridden })
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        if !observed.included {
            return Err(Problem {
                message: format!("the SSH server reads no settings from {FOLDER}"),
                help: format!("make `Include {FOLDER}/*.conf` the first line of /etc/ssh/sshd_config there"),
            });
        }
        if let Some(winner) = &observed.overridden {
            let own = path(&desired.name);
            return Err(Problem {
                message: format!("the SSH server reads {winner} first, which overrides {}", own.display()),
                help: "remove that line and run `systemctl restart ssh` there; to allow passwords, add `keys_only: \
                       false` to `first_login`"
                    .to_owned(),
            });
        }
        let file = TextChange::between(path(&desired.name), observed.text.as_deref(), Some(&desired.text));
        Ok((file.is_some() || observed.stale).then(|| Change { name: desired.name.clone(), file }))
    }

    fn apply(change: &Change, host: &Host, _: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        if let Some(file) = &change.file {
            file.make(host)?;
        }
        take_up(&path(&change.name), change.file.as_ref(), host)?;
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        let file = receipt.file.as_ref()?.reversed();
        Some(Change { name: receipt.name.clone(), file: Some(file) })
    }

    fn key_of(change: &Change) -> Option<String> {
        Some(change.name.clone())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let mut foreign = Vec::new();
        let file = change.file.as_ref().and_then(|file| file.rest(observed.text.as_deref(), &mut foreign));
        let needed = file.is_some() || (foreign.is_empty() && observed.stale);
        Remainder { change: needed.then(|| Change { name: change.name.clone(), file }), foreign }
    }

    fn describe(change: &Change) -> Description {
        let title = match &change.file {
            None => "make the SSH server read its settings again".to_owned(),
            Some(file) => format!("{} {}, for the SSH server", file.verb(), file.path.display()),
        };
        Description { text: change.file.clone(), ..Description::line(title) }
    }
}

/// The path of the file with this name.
pub fn path(name: &str) -> PathBuf {
    PathBuf::from(format!("{FOLDER}/{name}"))
}

/// Makes the running server read its settings again. They are checked first. `own` is the file with skep's settings. If
/// the check fails, `made`, the change that was just made, is reverted.
pub(super) fn take_up(own: &Path, made: Option<&TextChange>, host: &Host) -> Result<(), Fault> {
    if let Err(fault) = check(own, host) {
        if let Some(made) = made {
            made.reversed().make(host)?;
        }
        return Err(fault);
    }
    for unit in UNITS {
        if systemd::property(host, unit, "ActiveState")? == "active" {
            // With a socket from systemd, the server of Debian 13 dies at a reload. Open sessions outlast a restart.
            if systemd::property(host, &unit.replace(".service", ".socket"), "ActiveState")? == "active" {
                return systemd::turn(host, "restart", unit);
            }
            let what = format!("systemctl reload {unit}");
            return host.run("systemctl", &["reload", "--", unit])?.expect_success(what).map(drop);
        }
    }
    Ok(())
}

/// Checks that the server accepts its settings, and that the settings of skep's drop-in are in force.
fn check(own: &Path, host: &Host) -> Result<(), Fault> {
    let in_force = host.run("sshd", &["-T"])?.expect_success("sshd -T");
    let help = "correct the settings of the SSH server first, then run the same command again";
    let in_force = in_force.map_err(|fault| fault.help(help))?;
    if !own.starts_with(FOLDER) {
        return Ok(());
    }
    let text = host.read_text(own)?.unwrap_or_default();
    let lost = settings(&text).find(|wanted| !in_force.lines().any(|line| line.eq_ignore_ascii_case(wanted)));
    let Some(lost) = lost else { return Ok(()) };
    let winner = winner(lost, own, host)?.unwrap_or_else(|| CONFIG.to_owned());
    let cause = format!("the SSH server reads this first, so `{lost}` of {} does not count", own.display());
    Err(Fault::new(winner, cause).help("remove that line on the host, then run the same command again"))
}

fn settings(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.starts_with('#') && !line.is_empty())
}

/// The file and line that the server reads before the drop-in `own`, and that give a setting another value.
fn winner(setting: &str, own: &Path, host: &Host) -> Result<Option<String>, Fault> {
    let name_and_value = |line: &str| {
        let mut words = line.split([' ', '\t', '=', '"']).filter(|word| !word.is_empty());
        [words.next(), words.next()].map(|word| word.unwrap_or_default().to_lowercase())
    };
    let [name, value] = name_and_value(setting);
    let mut earlier: Vec<_> = host.names(FOLDER)?.iter().map(|file| path(file)).collect();
    earlier.retain(|file| file.extension().is_some_and(|end| end == "conf") && file.as_path() < own);
    earlier.sort();
    for file in [PathBuf::from(CONFIG)].into_iter().chain(earlier) {
        let text = host.read_text(&file)?.unwrap_or_default();
        // Lines after the one that includes the directory come too late. Those after `Match` are about some logins only.
        let lines = text.lines().take_while(|line| !includes(line)).map(name_and_value);
        let first = lines.take_while(|[name, _]| name != "match").enumerate().find(|(_, it)| it[0] == name);
        if let Some((line, [_, other])) = first {
            return Ok((other != value).then(|| format!("{}, line {}", file.display(), line + 1)));
        }
    }
    Ok(None)
}

/// Whether a line includes the directory.
fn includes(line: &str) -> bool {
    let mut words = line.split_whitespace();
    words.next().is_some_and(|first| first.eq_ignore_ascii_case("Include"))
        && words.any(|path| path == "/etc/ssh/sshd_config.d/*.conf")
}

fn modified(host: &Host, path: &PathBuf) -> Result<Option<std::time::SystemTime>, Fault> {
    let there = host.metadata(path)?;
    there.map(|there| there.modified().map_err(|error| Fault::new(path.display(), error))).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAIN: &str = "Port 22\nInclude /etc/ssh/sshd_config.d/*.conf\nPasswordAuthentication yes\n";

    /// A host with these files. `in_force` is the server's value of `PasswordAuthentication`.
    fn host(root: &Path, in_force: &str, files: &[(&str, &str)]) -> Host {
        let host = Host::at(root);
        let sshd = format!("#!/bin/sh\necho 'port 22\npasswordauthentication {in_force}'\n");
        for (program, text) in
            [("sshd", sshd.as_str()), ("systemctl", "#!/bin/sh\necho ActiveState=inactive\n")]
        {
            crate::host::tests::write_program(&host.path(format!("/usr/sbin/{program}")), text);
        }
        host.write_system_file("/run/systemd/system/x", "").unwrap();
        for (path, text) in files {
            host.write_system_file(path, text).unwrap();
        }
        host
    }

    #[test]
    fn where_another_file_wins_it_is_named_and_ours_is_taken_back() {
        let drop_in = |name: &str| format!("{FOLDER}/{name}");
        for (in_force, main, other, winner) in [
            ("no", MAIN, "10-other.conf", None),
            ("yes", MAIN, "00-image.conf", Some("/etc/ssh/sshd_config.d/00-image.conf, line 2")),
            (
                "yes",
                "#PasswordAuthentication no\npasswordauthentication=yes\n",
                "x",
                Some("/etc/ssh/sshd_config, line 2"),
            ),
            // Found nowhere, for example because another `Include` sets it.
            ("yes", MAIN, "x", Some("/etc/ssh/sshd_config")),
        ] {
            let root = tempfile::tempdir().unwrap();
            let files =
                [(CONFIG, main), (&drop_in(other), "X11Forwarding no\n\tPasswordAuthentication  yes\n")];
            let host = host(root.path(), in_force, &files);
            let file =
                TextChange::between(path("00-skep.conf"), None, Some("# Ours\nPasswordAuthentication no\n"));
            let change = Change { name: "00-skep.conf".to_owned(), file };
            let fault = Sshd::apply(&change, &host, &mut |_| ()).err();
            assert_eq!(fault.as_ref().map(|fault| fault.what.as_str()), winner, "{fault:?}");
            assert_eq!(host.read_text(path("00-skep.conf")).unwrap().is_some(), winner.is_none());
            // It is the same after a run that was killed before the server read the file.
            change.file.as_ref().unwrap().make(&host).unwrap();
            let again = Sshd::apply(&Change { file: None, ..change }, &host, &mut |_| ());
            assert_eq!(again.is_err(), winner.is_some());
        }
    }

    #[test]
    fn a_file_that_overrides_ours_later_on_is_a_problem() {
        let desired =
            Desired { name: "00-skep.conf".to_owned(), text: "PasswordAuthentication no\n".to_owned() };
        for (name, text, is_problem) in [
            ("00-image.conf", "passwordauthentication=YES\n", true),
            ("00-image.conf", "PasswordAuthentication No\n", false),
            ("00-image.conf", "Match User backup\n  PasswordAuthentication yes\n", false),
            ("50-cloud-init.conf", "PasswordAuthentication yes\n", false),
        ] {
            let root = tempfile::tempdir().unwrap();
            let (own, other) = (format!("{FOLDER}/{}", desired.name), format!("{FOLDER}/{name}"));
            let host = host(root.path(), "no", &[(CONFIG, MAIN), (&own, &desired.text), (&other, text)]);
            let observed = Sshd::observe(&[Sshd::key(&desired)], &host).unwrap();
            let problem = Sshd::diff(&desired, &observed[0]).err().map(|problem| problem.message);
            assert_eq!(problem.is_some(), is_problem, "{name}: {text}");
            assert!(problem.is_none_or(|message| message.contains(&format!("{other}, line 1"))));
        }
    }
}
