//! Finds consoles on which anybody can type commands. An automatic login goes on after its setting was removed.

use std::fs;

use crate::host::processes::{children, search, started_at};
use crate::host::{Fault, Host, text};

/// An automatic login has started its shell this soon after the console, in milliseconds, even on a slow card.
const AT_ONCE: i64 = 60_000;

/// The consoles with a login that needed no password, such as `/dev/tty1`.
///
/// The login program of Debian 13 hides its arguments. So root's session counts whatever they are, unless the console has
/// waited for a person first.
pub(crate) fn open(host: &Host) -> Vec<String> {
    let file = |pid: u32, name: &str| text(host, &format!("/proc/{pid}/{name}"));
    let console = |login: u32| {
        // The login program itself may have closed the console. Its child, the shell, has it.
        let shell = children(host, login).next();
        let has_waited = |shell| {
            started_at(host, shell)
                .zip(started_at(host, login))
                .is_some_and(|(shell, login)| shell - login > AT_ONCE)
        };
        let is_open = shell.is_some_and(|shell| is_root(host, shell) && !has_waited(shell))
            || file(login, "cmdline").split('\0').any(|word| word == "-f");
        let console = shell.and_then(|pid| fs::read_link(host.path(format!("/proc/{pid}/fd/0"))).ok());
        is_open.then(|| console.map_or_else(|| "a console".to_owned(), |path| path.display().to_string()))
    };
    let mut found: Vec<String> = search(host, "login").into_iter().filter_map(console).collect();
    found.sort();
    found
}

/// Whether root is logged in on a console, with or without a password.
pub(crate) fn has_root(host: &Host) -> bool {
    search(host, "login")
        .into_iter()
        .flat_map(|login| children(host, login))
        .any(|shell| is_root(host, shell))
}

fn is_root(host: &Host, pid: u32) -> bool {
    text(host, &format!("/proc/{pid}/status")).contains("\nUid:\t0\t")
}

/// Hangs up all consoles. This ends their logins, and what runs in them.
pub(crate) fn restart(host: &Host) -> Result<(), Fault> {
    host.run("systemctl", &["try-restart", "*getty@*.service", "kmsconvt@*.service"]).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    #[test]
    fn a_console_is_open_unless_a_person_has_logged_in() {
        let stat =
            |parent: u32, seconds: u32| format!("6 (a) b) S {parent}{} {} 0", " 0".repeat(17), seconds * 100);
        for (arguments, user, seconds, is_open) in [
            ("login -- root", 0, 3, true),
            ("login -- root", 0, 600, false),
            ("login -- pi", 1000, 3, false),
            ("/bin/login\0-f\0pi\0", 1000, 600, true),
        ] {
            let (_root, host) = host(&[
                ("proc/stat", "btime 1\n"),
                ("proc/5/comm", "login\n"),
                ("proc/5/cmdline", arguments),
                ("proc/5/stat", &stat(1, 1)),
                ("proc/6/stat", &stat(5, seconds)),
                ("proc/6/status", &format!("Name:\tbash\nUid:\t{user}\t{user}\n")),
                ("proc/6/fd/1", ""),
            ]);
            std::os::unix::fs::symlink("/dev/tty1", host.path("/proc/6/fd/0")).expect("a link");
            assert_eq!(
                open(&host),
                Vec::from_iter(is_open.then_some("/dev/tty1")),
                "{arguments:?} {seconds}"
            );
        }
    }
}
