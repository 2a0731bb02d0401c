//! Turns a node into a board with a freshly flashed image of today's Armbian.
//!
//! The scripts of its first boot are an imitation, unless `SKEP_ARMBIAN` names a checkout of armbian/build.

use std::path::PathBuf;

use crate::support::Bench;

/// What the image has from the checkout, below `packages/bsp/common`. Older releases lack [`AGETTY`].
const FILES: [&str; 8] = [
    "usr/lib/armbian/armbian-common",
    "usr/lib/armbian/armbian-firstlogin",
    "usr/lib/armbian/armbian-firstrun",
    "usr/lib/armbian/armbian-resize-filesystem",
    "lib/systemd/system/armbian-firstrun.service",
    "lib/systemd/system/armbian-resize-filesystem.service",
    "etc/profile.d/armbian-check-first-login.sh",
    AGETTY,
];

const AGETTY: &str = "usr/lib/armbian/armbian-autologin-agetty";

/// The numbers of a board's consoles, like its screen and its serial port. `/run/console-N` has the text of each.
pub(crate) const CONSOLES: [u8; 2] = [1, 2];

/// Writes the image, with this text in Armbian's marker. Its first boot has not begun.
pub(crate) fn flash(bench: &Bench, node: &str, presets: &str) {
    bench.on(node, "mkdir -p /usr/lib/armbian");
    match std::env::var_os("SKEP_ARMBIAN") {
        Some(checkout) => copy_scripts(bench, node, &PathBuf::from(checkout).join("packages/bsp/common")),
        None => _ = bench.on(node, include_str!("image/imitation.sh")),
    }
    let scripts = [
        include_str!("image/board.sh"),
        include_str!("image/stand_ins.sh"),
        include_str!("image/consoles.sh"),
    ];
    bench.on(node, &format!("{}cat >/root/.not_logged_in_yet <<'END'\n{presets}\nEND", scripts.concat()));
}

fn copy_scripts(bench: &Bench, node: &str, folder: &std::path::Path) {
    for file in FILES.into_iter().filter(|file| *file != AGETTY || folder.join(file).exists()) {
        bench.copy(&folder.join(file), node, &format!("/{file}"));
    }
}

/// Begins the first boot, and waits until the board has its own host keys. Returns the public one.
pub(crate) fn switch_on(bench: &Bench, node: &str) -> String {
    let script = "set -e; systemctl daemon-reload
        systemctl start --no-block armbian-resize-filesystem; systemctl start armbian-firstrun
        until [ $(systemctl show -p SubState --value armbian-firstrun) = exited ]; do sleep 0.2; done
        systemctl start console@1 console@2; cat /etc/ssh/ssh_host_ed25519_key.pub";
    bench.on(node, script)
}

/// Asserts that the card has its full size, that each console asks for a login, and that none of these passwords is valid.
pub(crate) fn assert_closed(bench: &Bench, node: &str, passwords: &str) {
    let compare =
        "while (($user, $hash) = getpwent) { die $user if grep { crypt($_, $hash) eq $hash } @ARGV }";
    bench.on(
        node,
        &format!(
            "set -e; perl -e '{compare}' {passwords}; test -e /root/full-size; test ! -e /root/.not_logged_in_yet
             if grep -rs autologin /etc/systemd/system/*getty@*.d; then exit 1; fi
             if pgrep -ax login || pgrep -af '[a]rmbian-first(login|run-gui)'; then exit 1; fi"
        ),
    );
    // A reboot ends the consoles of the test.
    for number in CONSOLES.into_iter().filter(|_| bench.try_on(node, "test -e /run/console-1").is_some()) {
        bench.settles_to(node, &format!("tail -c 7 /run/console-{number}"), "login:");
    }
}
