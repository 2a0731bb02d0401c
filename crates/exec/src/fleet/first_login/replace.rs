//! Replaces the image's password, whether skep logged in with that password or with a key that was there before.

use secrecy::{ExposeSecret, SecretString};
use skep_agent::host::Fault;
use skep_event::Sink;
use skep_inventory::model::FirstLogin;
use skep_plan::plan::password_note;
use skep_ssh::Session;

use super::password::{ARMBIAN, random, transition};
use super::{command, tell};
use crate::fleet::fresh::OTHER_IMAGES;
use crate::fleet::session::HostSession;

/// Exists on a host from the early change of root's password until the first login ends, or the host reboots.
pub(super) const BEGUN: &str = "/run/skep-first-login";

/// Compares and replaces the password on the host itself. A try to log in says less, and servers count those.
const PROGRAM: &str = include_str!("replace.pl");

/// The passwords that the replacement needs.
pub(in crate::fleet) struct KnownPasswords<'a> {
    /// The image's password.
    pub(in crate::fleet) image: SecretString,
    /// The password that replaces it. If None, a random one.
    pub(in crate::fleet) new: Option<SecretString>,
    /// The user whose password the inventory has. It stays valid.
    pub(in crate::fleet) needed: Option<&'a str>,
}

/// Gives the image's user a new password if the image's, the temporary or a preset's one is still set, and the accounts
/// of the presets too. A password that somebody chose stays. The host remembers that this was done.
pub(in crate::fleet) async fn replace(
    session: &HostSession,
    first: &FirstLogin,
    known: KnownPasswords<'_>,
    sink: &Sink,
) -> Result<(), Fault> {
    let (node, user) = (session.node(), &first.user);
    tell(sink, node, &format!("checking the password of {user}"));
    // If sudo asks for this password, a random one would lock the user out.
    let new = known.new.clone().or_else(|| (!session.sudo_wants(user)).then(random));
    let program = program(first, &known, new.as_ref(), &password_note(user).to_string_lossy());
    let result = command::within(command::LIMIT, "`chpasswd`", session.perl(&program)).await;
    let (status, said) = result.map_err(|error| error.fault(node))?;
    match (said.trim(), new) {
        ("replaced", Some(new)) => session.password_changed(user, &new),
        ("another", _) => {}
        ("kept", _) => {
            let cause = format!("the password of {user} is still the image's, and sudo wants it");
            return Err(Fault::new(node, cause).help(
                "give `first_login.new_password` and `sudo_password` the same source in the inventory",
            ));
        }
        // Neither perl nor chpasswd repeats its input in messages, so these contain no password.
        _ => {
            let cause = format!("the password of {user} could not be changed: {}", status.stderr.trim());
            return Err(Fault::new(node, cause).help(
                "look at `ls -ld /etc /var/lib/skep` there, or choose another `first_login.new_password`",
            ));
        }
    }
    Ok(())
}

/// Replaces only root's password, in a session as root. Returns whether no known password opens the account now.
pub(super) async fn early(session: &Session, first: &FirstLogin, known: &KnownPasswords<'_>) -> bool {
    let program = program(first, known, Some(&known.new.clone().unwrap_or_else(random)), BEGUN);
    let output = command::run(session, "`chpasswd`", "perl -", program.expose_secret().as_bytes()).await;
    output.is_ok_and(|output| output.status.success())
}

/// The program, followed by its input. `note` is the file that it creates at its end.
fn program(
    first: &FirstLogin,
    known: &KnownPasswords<'_>,
    new: Option<&SecretString>,
    note: &str,
) -> SecretString {
    let user = &first.user;
    let left = transition(user, &known.image);
    let others = known.new.clone().unwrap_or_else(random);
    let published = OTHER_IMAGES.map(|(user, password)| format!("{user}:{password}")).join(" ");
    let lines = [
        user.as_str(),
        note,
        new.map_or("", |new| new.expose_secret()),
        known.needed.unwrap_or_default(),
        first.account.as_deref().unwrap_or_default(),
        others.expose_secret(),
        &published,
        ARMBIAN,
        known.image.expose_secret(),
        left.expose_secret(),
    ];
    SecretString::from(format!("{PROGRAM}{}\n", lines.join("\n")))
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::process::{Command, Stdio};

    use super::*;

    /// The hash of `1234`, by crypt(3) with SHA-512 and few rounds.
    const IMAGE: &str = "$6$rounds=1000$skepskep$JE0.XOApa.yYWc4kZU5vHZc86.701HxpuUeomap57muWZfS0TqwUJZ.SbxhYZrbOB0jcTQJCv.A9qAg.VivBX0";

    /// What a run of the program led to.
    #[derive(Debug, PartialEq)]
    struct Outcome {
        said: String,
        /// The input of `chpasswd`, and the arguments of `gpasswd`.
        changed: Option<String>,
        /// Whether the host remembers it.
        noted: bool,
    }

    /// Runs the program for the user pi, on a host with these hashes and presets.
    fn run(hashes: &[(&str, &str)], presets: &str, new: &str, needed: &str, old: &[&str]) -> Outcome {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).display().to_string();
        let given = path("given");
        for (name, script) in [("chpasswd", "cat >"), ("gpasswd", "echo \"$@\" >>")] {
            // The kernel runs no file that this process has open for writing, and a child of another test may inherit that.
            std::fs::write(path("text"), format!("#!/bin/sh\n{script} {given}\n")).unwrap();
            assert!(Command::new("install").args([path("text"), path(name)]).status().unwrap().success());
        }
        std::fs::write(path("presets"), presets).unwrap();
        // The accounts and files are simulated. The rest is the real program.
        let hashes: String = hashes.iter().map(|(user, hash)| format!("{user} => '{hash}', ")).collect();
        let played = [
            ("use strict;", format!("use strict; our %hashes = ({hashes});")),
            ("(getpwnam($_[0]))[1]", "$main::hashes{$_[0]}".to_owned()),
            ("if $>;", "if 0;".to_owned()),
            ("/root/.not_logged_in_yet", path("marker")),
            ("/var/lib/skep", folder.path().display().to_string()),
            ("/etc/armbian-release", path("release")),
            (BEGUN, path("begun")),
        ];
        let program = played.iter().fold(PROGRAM.to_owned(), |program, (real, simulated)| {
            assert!(program.contains(real), "{real}");
            program.replacen(real, simulated, 1)
        });
        let lines =
            ["pi", &path("notes/note"), new, needed, "bee", "other", "dietpi:1234 ubuntu:ubuntu", "usual"];
        let input = [&lines[..], old].concat().join("\n");
        let bin = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
        let mut perl = Command::new("perl");
        perl.arg("-").env("PATH", bin).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = perl.spawn().expect("perl is there");
        child.stdin.take().unwrap().write_all(format!("{program}{input}\n").as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        let noted = std::fs::exists(path("notes/note")).unwrap();
        assert_eq!(std::fs::exists(path("presets")).unwrap(), !noted, "the copy is removed at the end");
        Outcome {
            said: String::from_utf8(output.stdout).unwrap().trim().to_owned(),
            changed: std::fs::read_to_string(path("given")).ok(),
            noted,
        }
    }

    fn outcome(said: &str, changed: Option<&str>, noted: bool) -> Outcome {
        Outcome { said: said.to_owned(), changed: changed.map(str::to_owned), noted }
    }

    #[test]
    fn another_account_loses_only_its_published_password() {
        let hashes = [("pi", "*"), ("dietpi", IMAGE), ("ubuntu", IMAGE)];
        assert_eq!(run(&hashes, "", "new", "", &["x", "y"]).changed.as_deref(), Some("dietpi:other\n"));
        assert_eq!(run(&hashes, "", "new", "dietpi", &["x", "y"]).changed, None);
    }

    #[test]
    fn an_input_that_was_cut_short_changes_nothing() {
        for old in [&[][..], &["x"], &["x", "y", "z"]] {
            for hash in ["", "*"] {
                assert_eq!(run(&[("pi", hash)], "", "new", "", old), outcome("", None, false), "{old:?}");
            }
        }
    }

    #[test]
    fn only_a_known_password_is_replaced() {
        for (hash, new, old, said, changed, noted) in [
            (IMAGE, "new", ["x", "1234"], "replaced", Some("pi:new\n"), true),
            (IMAGE, "new", ["x", "12345"], "another", None, true),
            (IMAGE, "", ["1234", "x"], "kept", None, false),
            ("", "new", ["x", "1234"], "replaced", Some("pi:new\n"), true),
            // No password opens these accounts.
            ("*", "new", ["*", "1234"], "another", None, true),
            ("!", "new", ["!", ""], "another", None, true),
        ] {
            let seen = run(&[("pi", hash), ("root", IMAGE)], "", new, "", &old);
            assert_eq!(seen, outcome(said, changed, noted), "{hash:?} {old:?}");
        }
    }

    #[test]
    fn passwords_of_presets_are_replaced_in_every_account_that_has_one() {
        let accounts = [("pi", IMAGE), ("root", IMAGE), ("bee", IMAGE), ("ant", IMAGE)];
        let all = Some("bee:other\npi:new\nroot:other\n-d bee sudo\n");
        for (presets, needed, changed) in [
            ("PRESET_ROOT_PASSWORD=1234\nPRESET_USER_NAME=Bee\n", "", all),
            ("PRESET_USER_PASSWORD=\"12\\34\"\n", "", None),
            ("  export PRESET_USER_PASSWORD=\"1234\" # mine\r\nPRESET_USER_NAME='b-ee'\r\n", "", all),
            ("PRESET_USER_PASSWORD=12\\34; PRESET_X=\n", "", Some("pi:new\nroot:other\n")),
            ("PRESET_USER_PASSWORD='1234'\nPRESET_USER_NAME=bee\n", "bee", Some("pi:new\nroot:other\n")),
            ("#PRESET_ROOT_PASSWORD=1234\nPRESET_ROOT_PASSWORD=\"\"\n", "", None),
            ("", "", None),
        ] {
            let seen = run(&accounts, presets, "new", needed, &["x", "y"]);
            let said = if changed.is_some() { "replaced" } else { "another" };
            assert_eq!(seen, outcome(said, changed, true), "{presets:?}");
        }
        // The image's user keeps its password, because sudo asks for it. The other accounts do not.
        let seen = run(&accounts, "PRESET_ROOT_PASSWORD=1234\nPRESET_USER_NAME=bee\n", "", "", &["x", "y"]);
        assert_eq!(seen, outcome("kept", Some("bee:other\nroot:other\n-d bee sudo\n"), false));
    }
}
