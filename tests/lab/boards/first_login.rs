//! Freshly flashed boards are taken in: from the image's password, expired in each form that servers have for it, to a
//! swarm that only keys open.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use crate::support::{Bench, Run, Test};
use board::{BOARDS, IMAGE, NEW, inventory, shadow};

mod board;
mod consoles;
mod presets;
mod refusals;
mod unannounced;

pub(super) fn trials() -> Vec<Test> {
    vec![
        ("freshly_flashed_boards_become_a_swarm", || boards(&Bench::with_engine("flash", 4))),
        ("freshly_flashed_boards_of_the_next_release_become_a_swarm", || {
            boards(&Bench::with_registry("flash", 4, Some(crate::support::NEWEST)))
        }),
        ("no_console_of_a_new_board_stays_open_and_no_known_password_valid", consoles::consoles),
        ("presets_leave_nothing_open_and_nothing_cut_off_on_debian_12", || presets::at_random_moments("12")),
        ("presets_leave_nothing_open_and_nothing_cut_off_on_debian_13", || presets::at_random_moments("13")),
        ("a_first_login_stays_below_the_penalties_of_sshd", presets::penalties::stay_below),
        ("a_user_from_presets_that_skep_never_saw_gets_another_password_and_sudo", presets::too_late),
        ("a_board_that_is_gone_in_its_first_boot_has_no_known_password", presets::gone),
        ("init_and_up_close_a_fresh_board_for_a_user_without_a_key", unannounced::by_the_readme),
        ("a_fresh_board_is_recognised_by_its_marker_or_its_password_alone", unannounced::by_one_sign),
        ("a_first_login_keeps_an_ssh_server_with_a_socket_alive", with_ssh_socket),
        ("a_host_that_answers_is_never_to_be_switched_on", refusals::each_obstacle),
    ]
}

fn boards(bench: &Bench) {
    board::flash_all(bench);
    plan_changes_no_password(bench);
    killed_between_the_passwords(bench);
    killed_before_the_last_password(bench);
    taken_in(bench);
    opened_by_a_key_before(bench);
    as_the_new_user(bench);
    found_at_another_address(bench);
}

fn with_ssh_socket() {
    let bench = Bench::with_engine("socket", 1);
    bench.on("n1", "systemctl disable --now ssh.service; systemctl enable --now ssh.socket");
    bench.inventory(&[("n1", "manager")], "");
    let text = fs::read_to_string(bench.inventory_path()).unwrap();
    fs::write(bench.inventory_path(), text.replace("defaults:\n", "defaults:\n  first_login: {}\n")).unwrap();
    bench.skep(&["up", "--yes"]).exits(0).prints("for the SSH server");
    bench.on("n1", "systemctl is-active ssh.service && ! journalctl -u ssh.service | grep -i fatal");
    bench.skep(&["plan", "--exit-code"]).exits(0);
}

fn plan_changes_no_password(bench: &Bench) {
    let before = BOARDS.map(|(node, user, _)| shadow(bench, node, user));
    bench
        .skep(&["plan", "--accept-new-host-keys", "--exit-code"])
        .exits(3)
        .prints("log in for the first time as root with the image's password")
        .prints("log in for the first time as pi");
    assert_eq!(BOARDS.map(|(node, user, _)| shadow(bench, node, user)), before);
    assert!(!bench.file("known_hosts").exists(), "no key is recorded before the first boot is over");
    bench.skep(&["status", "--accept-new-host-keys"]).says("skep up --limit n1");
}

/// Runs `up` for one board and kills it once it tells of something.
fn killed_at(bench: &Bench, node: &str, what: &str) {
    let mut child = bench.start(&["up", "--yes", "--json", "--accept-new-host-keys", "--limit", node]);
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let mut seen = Vec::new();
    for line in lines.map_while(Result::ok) {
        let found = line.contains(what);
        seen.push(line);
        if found {
            break;
        }
    }
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(seen.last().is_some_and(|line| line.contains(what)), "{what:?} was not told: {seen:#?}");
    assert!(!seen.concat().contains(IMAGE));
}

/// The expired password is changed, and no key is there yet.
fn killed_between_the_passwords(bench: &Bench) {
    let before = shadow(bench, "n1", "root");
    bench.on("n1", "touch /root/.ssh; systemctl start --no-block armbian-firstrun");
    killed_at(bench, "n1", "the keys could not be installed");
    assert_ne!(shadow(bench, "n1", "root"), before);
    bench.on("n1", "rm /root/.ssh");
    killed_at(bench, "n1", "waiting up to 300 s for armbian-firstrun");
    bench.on("n1", "touch /run/go-on");
    killed_at(bench, "n4", "waiting up to 300 s for cloud-final");
    bench.on("n4", "touch /run/cloud-init/result.json");
}

/// Keys open it, so that later runs would not notice the password.
fn killed_before_the_last_password(bench: &Bench) {
    bench.on("n1", &format!("echo root:{IMAGE} | chpasswd"));
    let before = shadow(bench, "n1", "root");
    bench.on("n1", "mv /usr/sbin/chpasswd /usr/sbin/chpasswd.real; printf '#!/bin/sh\nsleep 3; exit 1\n' > /usr/sbin/chpasswd; chmod 755 /usr/sbin/chpasswd");
    killed_at(bench, "n1", "checking the password");
    // A program that was on its way to the host must not find the real chpasswd.
    bench.succeeds_on("n1", "! pgrep -f '[r]oot@notty|[s]kep/agent-'");
    bench.on("n1", "mv /usr/sbin/chpasswd.real /usr/sbin/chpasswd; test -s /root/.ssh/authorized_keys");
    assert_eq!(shadow(bench, "n1", "root"), before);
    bench.skep(&["plan", "--limit", "n1", "--accept-new-host-keys"]).prints("replace the password of root");
}

fn taken_in(bench: &Bench) {
    let boot = |node| bench.on(node, "cat /proc/sys/kernel/random/boot_id");
    let (before, first_boot) = (shadow(bench, "n1", "root"), boot("n3"));
    let Run { code, stdout, stderr } = bench.skep(&["up", "--yes", "--json", "--accept-new-host-keys"]);
    assert_eq!(code, 0, "{stdout}\n{stderr}");
    assert_ne!(shadow(bench, "n1", "root"), before);
    for (node, user, _) in BOARDS {
        let home = if user == "root" { "/root" } else { "/home/pi" };
        bench.on(
            node,
            &format!("test -s {home}/.ssh/authorized_keys && test -e /var/lib/skep/first-login-{user}"),
        );
        bench.on(node, &format!("test $(hostname) = {node} && grep -qx {node} /etc/hostname"));
        bench.on(node, "sshd -T | grep -iqx 'passwordauthentication no'");
        bench.on(node, "sshd -T | grep -iqx 'kbdinteractiveauthentication no'");
        assert!(!shadow(bench, node, user).contains(":0:0:99999"), "{node}: its password is expired still");
        let recorded = fs::read_to_string(bench.file("known_hosts")).unwrap();
        let own = bench.on(node, "cut -d' ' -f2 /etc/ssh/ssh_host_ed25519_key.pub");
        assert!(recorded.contains(own.trim()), "{node}: {recorded}");
    }
    assert_ne!(boot("n3"), first_boot, "it was to be rebooted");
    // CAP_SYS_TIME has number 25. With it, a time zone that is set in a node can move this computer's clock.
    let may_set_clock = "echo $((0x$(sed -n 's/CapBnd:\t//p' /proc/$pid/status) >> 25 & 1))";
    for pid in ["1", "$$"] {
        assert_eq!(bench.on("n3", &may_set_clock.replace("$pid", pid)).trim(), "0", "{pid}");
    }
    bench.on("n1", "ssh-keygen -lf /etc/ssh/ssh_host_ecdsa_key");
    bench.on("n1", "test ! -e /root/.not_logged_in_yet && test -x /etc/update-motd.d/10-armbian-header");
    bench.on("n1", "! ls /etc/systemd/system/*getty@.service.d/override.conf 2>/dev/null");
    bench.on(
        "n1",
        "grep -q '^AcceptEnv LANG' /etc/ssh/sshd_config && grep -qx LANG=C.UTF-8 /etc/default/locale",
    );
    assert_eq!(bench.members("n1"), ["n1 Ready Leader", "n2 Ready", "n3 Ready", "n4 Ready"]);
    let journal = Command::new("grep")
        .arg("-rlE")
        .arg(format!("{IMAGE}|{NEW}|looked-for-9"))
        .arg(bench.state())
        .output();
    assert_eq!(String::from_utf8_lossy(&journal.unwrap().stdout), "", "passwords in the journal");
    assert!(![IMAGE, NEW, "looked-for-9"].iter().any(|word| stdout.contains(word) || stderr.contains(word)));
    bench.skep(&["plan", "--exit-code"]).exits(0);
}

/// A key that came with the image does not save the image's password, nor one that sudo wants; one that its owner chose
/// stays. And where the SSH server heeds another file, that is told.
fn opened_by_a_key_before(bench: &Bench) {
    let owners = [("n2", "pi", IMAGE), ("n3", "root", "chosen-by-hand-9"), ("n4", "root", IMAGE)];
    for (node, user, password) in owners {
        bench.on(node, &format!("echo {user}:{password} | chpasswd; rm /var/lib/skep/first-login-{user}"));
    }
    let before = owners.map(|(node, user, _)| shadow(bench, node, user));
    let folder = "/etc/ssh/sshd_config.d";
    bench.on(
        "n4",
        &format!("rm {folder}/00-skep.conf; echo PasswordAuthentication yes > {folder}/00-image.conf"),
    );
    bench
        .skep(&["plan", "--exit-code"])
        .exits(3)
        .prints("log in for the first time as pi")
        .prints("replace the password of root, if it is the image's");
    let Run { code, stdout, stderr } = bench.skep(&["up", "--yes"]);
    assert!(
        code == 1 && format!("{stdout}{stderr}").contains(&format!("{folder}/00-image.conf, line 1")),
        "{stdout}\n{stderr}"
    );
    let after = owners.map(|(node, user, _)| shadow(bench, node, user));
    assert_eq!([0, 1, 2].map(|place| before[place] == after[place]), [false, true, false]);
    bench.on("n4", &format!("test ! -e {folder}/00-skep.conf && rm {folder}/00-image.conf"));
    bench.skep(&["up", "--yes"]).exits(0);
    bench.skep(&["plan", "--exit-code"]).exits(0);
}

/// The user that was made is let in by the same key and becomes root, and finds nothing left to do.
fn as_the_new_user(bench: &Bench) {
    inventory(bench, ", user: berry");
    bench.skep(&["plan", "--exit-code"]).exits(0);
    bench.on("n1", "id -nG berry | grep -qw sudo");
}

/// A board that has another address after its first boot is found by its name, which is looked up at each try.
fn found_at_another_address(bench: &Bench) {
    let text = fs::read_to_string(bench.inventory_path()).unwrap();
    let address = bench.address("n1");
    fs::write(bench.inventory_path(), text.replace(&format!("address: {address},"), "address: board.test,"))
        .unwrap();
    let hosts = bench.file("hosts");
    // Nobody has that address in the lab's network.
    let nobody = address.rsplit_once('.').unwrap().0.to_owned() + ".250";
    fs::write(&hosts, format!("{nobody} board.test\n")).unwrap();
    // A view of /etc/hosts of its own.
    let script = "mount --bind \"$1\" /etc/hosts && shift && exec \"$@\"";
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", script, "sh"]).arg(&hosts).arg(env!("CARGO_BIN_EXE_skep"));
    command.arg("--inventory").arg(bench.inventory_path());
    command.args(["plan", "--json", "--exit-code", "--wait", "60", "--accept-new-host-keys"]);
    let mut child =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().expect("util-linux has unshare");
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
    let mut seen = Vec::new();
    seen.extend(lines.by_ref().take_while(|line| !line.contains("\"retrying\"")));
    fs::write(&hosts, format!("{address} board.test\n")).unwrap();
    seen.extend(lines);
    assert_eq!(child.wait().unwrap().code(), Some(0), "{seen:#?}");
}
