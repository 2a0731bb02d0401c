//! Boards with today's Armbian, as skep meets them. `SKEP_ARMBIAN=DIR cargo test --test lab first_boot` runs these tests
//! on the scripts of a checkout of armbian/build.

use std::fs;
use std::io::{BufRead, BufReader};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use crate::common::image::{self, assert_closed};
use crate::common::laptop::{self, Laptop, NODE, with_skep};
use crate::common::traits::CLOUD_INIT;
use crate::support::{Bench, Run, Test};

pub(super) fn trials() -> Vec<Test> {
    vec![
        ("a_first_boot_ends_whoever_is_at_the_console", whoever_is_at_the_console),
        ("a_first_boot_with_presets_runs_the_owners_script_once", with_presets),
        ("a_first_boot_gives_the_card_its_full_size_before_any_package", full_size),
        ("a_first_boot_that_never_ends_does_not_hold_up_a_stop", stopped),
        ("the_first_boot_of_a_card_from_an_imager_needs_only_init_and_up", imagers),
    ]
}

const UP: [&str; 4] = ["up", "--yes", "--accept-new-host-keys", "--json"];

const KNOWN: &str = "1234 preset-root preset-user";

const PARTIAL: &str = "PRESET_USER_NAME=bee\nPRESET_USER_PASSWORD=preset-user\n";

/// What Armbian's imager writes, apart from a key. That is enough for the wizards of all releases.
const COMPLETE: &str = "PRESET_LOCALE=\"C.UTF-8\"\nPRESET_TIMEZONE=\"UTC\"\nSET_LANG_BASED_ON_LOCATION=\"n\"\n\
    PRESET_ROOT_PASSWORD=\"preset-root\"\nPRESET_USER_NAME=\"bee\"\nPRESET_USER_PASSWORD=\"preset-user\"\n\
    PRESET_USER_SHELL=\"bash\"\nPRESET_DEFAULT_REALNAME=\"Bee\"\nPRESET_CONNECT_WIRELESS=\"n\"\n";

/// Boards without keys, each with these presets. The first one is the manager.
fn boards(bench: &Bench, presets: &[&str]) {
    let mut nodes = String::new();
    for (number, presets) in (1..).zip(presets) {
        let node = &format!("n{number}");
        image::flash(bench, node, presets);
        bench.on(node, "rm -r /root/.ssh");
        let role = if number == 1 { "manager" } else { "worker" };
        let password =
            if presets.contains("preset-root") { "password: {command: echo preset-root}" } else { "" };
        nodes += &format!(
            "  {node}: {{address: {}, role: {role}, first_login: {{{password}}}}}\n",
            bench.address(node)
        );
    }
    let key = bench.lab().key();
    let login = format!("user: root, key: {}, known_hosts: known_hosts", key.display());
    fs::write(bench.inventory_path(), format!("name: test\ndefaults: {{{login}}}\nnodes:\n{nodes}")).unwrap();
}

/// All boards are closed members, and nothing is left to do.
fn assert_done(bench: &Bench) {
    let nodes = bench.lab().nodes();
    nodes.iter().for_each(|node| assert_closed(bench, &node.name, KNOWN));
    assert_eq!(bench.members("n1").iter().filter(|member| member.contains(" Ready")).count(), nodes.len());
    bench.skep(&["up", "--yes"]).exits(0).prints("Nothing to do");
    let audit = bench.skep(&["audit", "--no-ports"]);
    ["first start", "first questions", "anybody can type", "SD card"].into_iter().fold(audit, Run::never);
}

fn await_question(bench: &Bench, node: &str) {
    bench.succeeds_on(node, "grep -qE 'Press Enter|Create root password' /run/console-1");
}

fn whoever_is_at_the_console() {
    let bench = &Bench::with_engine("console", 3);
    boards(bench, &["", "", ""]);
    for node in ["n1", "n2", "n3"] {
        image::switch_on(bench, node);
        await_question(bench, node);
    }
    // No person is at n1. Somebody is at the first question of n2, and n3 has a desktop.
    bench.on("n2", "grep -q 'Create root' /run/console-1 || echo >/run/keys-1");
    bench.succeeds_on("n2", "grep -q 'Create root password' /run/console-1");
    bench.on("n3", "systemctl start armbian-firstrun-gui");
    let events = bench.skep(&UP).exits(0).never("first-login wizard").events();
    let is_login = |event: &&Value| event["event"] == "step_done" && event["phase"] == "first_login";
    for event in events.iter().filter(is_login).take(3) {
        eprintln!("the first login to {} took {} ms", event["node"], event["ms"]);
    }
    assert_done(bench);
}

fn with_presets() {
    let bench = &Bench::with_engine("presets", 2);
    boards(bench, &[COMPLETE, PARTIAL]);
    for node in ["n1", "n2"] {
        // It lasts until skep waits for it, and needs the room of the whole card.
        let script = "echo begins $PRESET_USER_NAME $(ls /root/full-size) >>/root/provisioned
            until [ -e /run/go-on ]; do sleep 0.2; done; echo ends >>/root/provisioned";
        bench.on(node, &format!("echo '{script}' >/root/provisioning.sh"));
        image::switch_on(bench, node);
    }
    await_question(bench, "n2");
    bench.succeeds_on("n1", "test -e /root/provisioned");
    let mut up = bench.start(&UP);
    let mut events = String::new();
    let mut awaited = Vec::new();
    for line in BufReader::new(up.stdout.take().unwrap()).lines().map_while(Result::ok) {
        let event: Value = serde_json::from_str(&line).unwrap();
        let text = event["progress"]["text"].as_str().unwrap_or_default();
        if let Some(what) = text.strip_prefix("waiting up to 900 s for ") {
            let node = event["node"].as_str().unwrap();
            bench.on(node, "touch /run/go-on");
            awaited.push(format!("{node} {what}"));
        }
        events += &line;
    }
    assert!(up.wait().unwrap().success() && !events.contains("preset-"), "{events}");
    awaited.sort();
    awaited.dedup();
    assert_eq!(awaited, ["n1 Armbian's first-login wizard", "n2 /root/provisioning.sh"]);
    for node in ["n1", "n2"] {
        assert_eq!(bench.on(node, "cat /root/provisioned"), "begins bee /root/full-size\nends\n", "{node}");
        bench.on(node, "! grep -rqE 'preset-(root|user)' /root /var/lib/skep/[!a]*");
    }
    bench.on("n1", "id bee");
    assert_done(bench);
}

/// Each installation fails on these boards while the card is small.
fn full_size() {
    let bench = &Bench::bare("size", 1);
    boards(bench, &[""]);
    bench.on("n1", "touch /root/needs-reboot");
    image::switch_on(bench, "n1");
    bench.skep(&UP).exits(0).prints("reboot, so that the root file system fills the SD card");
    assert_done(bench);

    // An earlier skep has removed the marker and left the flag. Images before 26.11 have no such flag.
    if bench.try_on("n1", "grep -q defer_rootfs_resize /usr/lib/armbian/armbian-resize-filesystem").is_none()
    {
        return eprintln!("left out: a deferred resize, because this release of Armbian has none");
    }
    let left_small =
        "rm /root/full-size; touch /root/.defer_rootfs_resize; systemctl -q enable armbian-resize-filesystem";
    bench.on("n1", left_small);
    bench.skep(&["audit", "--no-ports"]).prints("has yet to grow to the whole SD card");
    bench.skep(&UP).exits(0).prints("enlarge the root file system").never("reboot,");
    assert_done(bench);

    // A member is rebooted only if the user allows it.
    bench.on("n1", &format!("{left_small}; touch /root/needs-reboot"));
    let boot = bench.on("n1", "cat /proc/sys/kernel/random/boot_id");
    bench.skep(&["up", "--yes"]).exits(1).says("run `skep up --reboot`");
    assert_eq!(bench.on("n1", "cat /proc/sys/kernel/random/boot_id"), boot);
    bench.skep(&["up", "--yes", "--reboot"]).exits(0);
    assert_done(bench);
}

fn stopped() {
    let bench = &Bench::with_engine("stopped", 1);
    boards(bench, &[COMPLETE]);
    bench.on("n1", "echo 'until [ -e /run/go-on ]; do sleep 0.2; done' >/root/provisioning.sh");
    image::switch_on(bench, "n1");
    bench.succeeds_on("n1", "pgrep -f '^sleep 0.2'");
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        let mut up = bench.start(&UP);
        let mut lines = BufReader::new(up.stdout.take().unwrap()).lines().map_while(Result::ok);
        assert!(lines.any(|line| line.contains("for Armbian's first-login wizard")));
        kill(Pid::from_raw(up.id().cast_signed()), signal).unwrap();
        let rest = Vec::from_iter(lines);
        // The wait prints a line each second, so its limit would show here as hundreds.
        assert!(rest.iter().filter(|line| line.contains("waiting up to")).count() <= 3, "{rest:#?}");
        let end: Value = serde_json::from_str(rest.last().unwrap()).unwrap();
        assert_eq!(end["summary"]["nodes"][0]["outcome"], "stopped", "{rest:#?}");
        assert_eq!(end["summary"]["nodes"][0]["changed"], 0, "{rest:#?}");
        assert_eq!(up.wait().unwrap().code(), Some(1));
    }
    bench.on("n1", "touch /run/go-on");
    bench.skep(&UP).exits(0);
    assert_done(bench);
}

/// Each card has the user bee, and sudo asks for a password. The wizard of n2 has ended, those of n3 and n5 run the owner's
/// script, and n4 is a Raspberry Pi. All but n5 have the laptop's key.
fn imagers() {
    let mut bench = Bench::up("imagers", laptop::spec());
    bench.grow(5, true);
    let bench = &bench;
    let laptop = with_skep(|files| Laptop::beside(bench, files, &laptop::BOARDS));
    laptop.run("ssh-keygen -qt ed25519 -N '' -f ~/.ssh/id_ed25519");
    let key = bench.on(NODE, "cat ~pi/.ssh/id_ed25519.pub");
    let presets = COMPLETE.replace("preset-user", "open barley") + "PRESET_USER_KEY=\"file:///root/.keys\"";
    for node in ["n2", "n3"] {
        image::flash(bench, node, &presets);
        bench.on(node, &format!("echo '{key}' >/root/.keys"));
    }
    image::flash(bench, "n5", &COMPLETE.replace("preset-user", "open barley"));
    for node in ["n3", "n5"] {
        bench
            .on(node, "echo 'until [ -e /var/lib/skep/presets ]; do sleep 0.2; done' >/root/provisioning.sh");
    }
    for node in ["n2", "n3", "n5"] {
        image::switch_on(bench, node);
    }
    CLOUD_INIT.give(bench, "n4");
    bench.on(
        "n4",
        &format!(
            "useradd -m -G sudo bee; echo 'bee:open barley' | chpasswd
             su bee -c \"mkdir ~/.ssh; echo '{key}' >~/.ssh/authorized_keys\"; systemctl reboot --no-block"
        ),
    );
    bench.succeeds_on("n2", "test ! -e /root/.not_logged_in_yet");
    bench.succeeds_on("n3", "test -s ~bee/.ssh/authorized_keys -a -e /root/full-size");
    bench.succeeds_on("n5", "pgrep -f '^sleep 0.2'");
    bench.succeeds_on("n4", "test $(hostname) = raspi");

    let hosts = ["n2", "n3", "n4", "n5"].map(|board| format!("bee@{}", bench.address(board))).join(" ");
    laptop.run(&format!("skep init {hosts}"));
    let up = laptop.run("skep up");
    assert!(up.contains("verified") && up.matches("wants the password of bee").count() <= 1, "{up}");
    assert_eq!(bench.members("n2").len(), 4);
    // skep has seen the presets only on n3 and n5. On n2, the owner's passwords are no longer on the card, and stay.
    assert_closed(bench, "n2", "1234");
    for node in ["n3", "n5"] {
        assert_closed(bench, node, "1234 preset-root 'open barley'");
    }
    assert!(laptop.run("skep up").contains("Nothing to do"));
}
