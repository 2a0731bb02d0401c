//! Debian 13's sshd blocks a computer after a few refused logins. A first login must stay below that.

use std::fs;

use super::{CONSOLE, FIRST_BOOT, PRESETS, UP, WARNING, board, first_login_only, flash, passwords};
use crate::support::Bench;

/// Holds the wizard back until skep is in. Its restart of sshd would wipe the penalties.
const HELD: &str = "until [ -s /root/.ssh/authorized_keys ]; do sleep 0.2; done\n";

pub(in crate::boards::first_login) fn stay_below() {
    let bench = board("13");
    bench.on("n1", include_str!("race.sh"));
    for moment in ["after", "before"] {
        password_changes_during_the_first_try(&bench, moment);
    }
    refused_again_and_again(&bench);
}

fn boot(bench: &Bench) {
    flash(bench, &format!("{PRESETS}{HELD}"));
    bench.on("n1", &format!("systemctl start {CONSOLE}; {FIRST_BOOT}"));
    bench.settles_to("n1", "systemctl is-enabled armbian-firstrun || true", "disabled");
}

/// Root gets the password of the presets just before or just after sshd checks the first password.
fn password_changes_during_the_first_try(bench: &Bench, moment: &str) {
    boot(bench);
    bench.on("n1", &format!("touch /run/change-{moment}"));
    let up = first_login_only(bench);
    bench.on("n1", &format!("test ! -e /run/change-{moment}"));
    was_never_blocked(bench);
    up.never(WARNING);
    assert_eq!(passwords(bench), "", "{moment}");
    bench.on("n1", "id bee");
}

/// Each of these runs alone stays below the limit.
fn refused_again_and_again(bench: &Bench) {
    boot(bench);
    bench.on("n1", "echo root:preset-root | chpasswd");
    for _ in 0..5 {
        bench.skep(&["plan", "--accept-new-host-keys"]).prints("log in for the first time");
    }
    was_never_blocked(bench);
    fs::write(bench.file("preset"), "mistyped\n").unwrap();
    bench.skep(&UP).exits(1).says("neither a key nor the image's password opens it");
    fs::write(bench.file("preset"), "preset-root\n").unwrap();
    first_login_only(bench).never(WARNING);
    was_never_blocked(bench);
    assert_eq!(passwords(bench), "");
}

fn was_never_blocked(bench: &Bench) {
    let log = bench.on("n1", "journalctl --sync; journalctl -o cat -u ssh | grep -i penalt");
    assert!(log.contains("deferred penalty of 5 seconds"), "sshd does not count:\n{log}");
    assert!(!log.contains("activating") && !log.contains("drop connection"), "{log}");
}
