//! Boards that log root in on their consoles and start Armbian's wizard there, with and without presets.

use std::fs;

use super::board::IMAGE;
use crate::support::Bench;

/// The passwords of the presets.
const PRESETS: [&str; 2] = ["preset-root-31", "preset-user-32"];

const ARMBIAN: &str = include_str!("../../common/armbian.sh");
const CONSOLE: &str = concat!(include_str!("older-wizard.sh"), include_str!("console.sh"));

/// The boards after the first boot's start: one password, no keys, a console on which the wizard runs.
fn flash(bench: &Bench) {
    let presets = format!(
        "PRESET_ROOT_PASSWORD=\"{}\"\nPRESET_USER_NAME=\"Bee\"\nPRESET_USER_PASSWORD='{}'\n\
         PRESET_DEFAULT_REALNAME=Bee\nPRESET_LOCALE=C.UTF-8\nSET_LANG_BASED_ON_LOCATION=y\n",
        PRESETS[0], PRESETS[1]
    );
    for (node, presets) in [("n1", presets.as_str()), ("n2", "")] {
        let script = format!(
            "{ARMBIAN}
             rm -rf /root/.ssh; echo root:{IMAGE} | chpasswd
             printf 'PermitRootLogin yes\\nPasswordAuthentication yes\\n' > /etc/ssh/sshd_config.d/50-image.conf
             systemctl restart ssh; systemctl start --no-block armbian-firstrun
             cat > /root/.not_logged_in_yet <<'END'\n{presets}END\n{CONSOLE}"
        );
        bench.on(node, &script);
    }
    bench.on("n2", "touch /run/go-on; until grep -q 'Create root password' /run/console; do sleep 0.1; done");
    fs::write(bench.file("image"), format!("{IMAGE}\n")).unwrap();
    let nodes = [("n1", "manager", "{account: bee}"), ("n2", "worker", "{}")];
    let nodes = nodes.map(|(node, role, first)| {
        format!("  {node}: {{address: {}, role: {role}, first_login: {first}}}\n", bench.address(node))
    });
    let text = format!(
        "name: test\ndefaults:\n  user: root\n  key: {}\n  known_hosts: known_hosts\n  \
         first_login: {{password: {{file: image}}}}\nnodes:\n{}",
        bench.lab().key().display(),
        nodes.concat()
    );
    fs::write(bench.inventory_path(), text).unwrap();
}

/// Which of the known passwords open an account.
fn open_with(bench: &Bench, node: &str, user: &str) -> String {
    let program = "my $hash = (getpwnam(shift))[1]; print grep { crypt($_, $hash) eq $hash } @ARGV";
    let passwords = [IMAGE, PRESETS[0], PRESETS[1], ""].map(|password| format!("'{password}'")).join(" ");
    bench.on(node, &format!("perl -e '{program}' {user} {passwords}"))
}

/// Fails if anybody is logged in without a password, or the wizard runs.
fn consoles_ask(bench: &Bench, node: &str) {
    bench.on(node, "! pgrep -ax login && ! pgrep -af '[a]rmbian-firstlogin'");
    bench.settles_to(node, "tail -c 7 /run/console", "login:");
}

pub(super) fn consoles() {
    let bench = Bench::with_engine("consoles", 2);
    flash(&bench);
    assert_eq!(open_with(&bench, "n1", "root"), IMAGE);
    let run = bench.skep(&["up", "--yes", "--json", "--accept-new-host-keys"]).exits(0);
    for (node, user) in [("n1", "root"), ("n1", "bee"), ("n2", "root")] {
        assert_eq!(open_with(&bench, node, user), "", "{user} of {node}");
        consoles_ask(&bench, node);
    }
    // The wizard has done what the presets said, and skep has waited for it.
    bench.on(
        "n1",
        "test -e /run/wizard-is-over && su bee -c 'sudo -n true' && test ! -e /var/lib/skep/presets",
    );
    let told = format!("{}{}", run.stdout, run.stderr);
    assert!(told.contains("waiting up to 900 s for Armbian's first-login wizard"), "{told}");
    let everywhere =
        "grep -rlE 'preset-(root|user)-3' /root /home /etc /var/lib/skep /var/log /run 2>/dev/null";
    assert_eq!(bench.on("n1", &format!("{everywhere} || true")), "");
    assert!(!PRESETS.iter().any(|password| told.contains(password)), "{told}");
    bench.skep(&["plan", "--exit-code"]).exits(0);
    left_open(&bench);
    // A board outside the limit that refuses the login does not make a run incomplete.
    bench.on("n2", "mv /root/.ssh /root/away");
    bench.skep(&["up", "--yes", "--limit", "n1"]).exits(0);
}

/// A console whose automatic login was switched off later is still open, and every command says so.
fn left_open(bench: &Bench) {
    let console = bench.on("n2", "cat /run/console.number");
    bench.on(
        "n2",
        "cd /etc/systemd/system/serial-getty@.service.d
         printf '[Service]\\nExecStart=\\nExecStart=-/sbin/agetty --autologin root %%I $TERM\\n' > override.conf
         systemctl daemon-reload; systemctl restart 'serial-getty@*'; rm override.conf; systemctl daemon-reload
         until pgrep -x login; do sleep 0.1; done",
    );
    let open = format!("/dev/pts/{console}");
    bench
        .skep(&["plan", "--exit-code"])
        .exits(3)
        .prints(&format!("end the login without a password on {open}"));
    bench.skep(&["audit", "--no-ports"]).prints(&format!("anybody can type commands on {open}"));
    bench.skep(&["up", "--yes"]).exits(0);
    consoles_ask(bench, "n2");
}
