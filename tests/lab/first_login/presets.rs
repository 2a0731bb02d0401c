//! Boards with presets and a script of their owner, which skep meets at random moments.
//!
//! `SKEP_RANDOM_RUNS=10 cargo test --test lab presets` runs each case at ten moments.

use std::time::Duration;
use std::{fs, thread};

use skep::lab::Spec;

use super::killed_at;
use crate::random::{Random, number};
use crate::support::{Bench, Run};

const PRESETS: &str = "PRESET_ROOT_PASSWORD=preset-root\nPRESET_USER_NAME=bee\nPRESET_USER_PASSWORD=preset-user\n\
                       PRESET_DEFAULT_REALNAME=Bee\nPRESET_TIMEZONE=UTC\n";
const UP: [&str; 3] = ["up", "--yes", "--accept-new-host-keys"];
const CONSOLE: &str = "serial-getty@pts-$(cat /run/console.number)";
const FIRST_BOOT: &str = "touch /run/go-on; systemctl start --no-block armbian-firstrun";
const WARNING: &str = "bee may use sudo";

fn board(release: &str) -> Bench {
    let bench = Bench::up("presets", Spec { nodes: 1, release: Some(release.to_owned()), ..Spec::default() });
    let (wizard, script) = (include_str!("wizard.sh"), include_str!("provisioning.sh"));
    bench.on("n1", &format!(
        "set -e; command -v login || {{ apt-get -qq update && apt-get -qq install login; }}
         mkdir /usr/lib/armbian; mkfifo /run/slow-card
         printf 'PermitRootLogin yes\\nPasswordAuthentication yes\\n' >/etc/ssh/sshd_config.d/50-image.conf
         echo '[ ! -f /root/.not_logged_in_yet ] || bash /usr/lib/armbian/armbian-firstlogin' >/etc/profile.d/wizard.sh
         cat >/usr/lib/armbian/armbian-firstlogin <<'END'\n{wizard}END
         cat >/root/provisioning.sh <<'END'\n{script}END\n{}",
        include_str!("console.sh")
    ));
    fs::write(bench.file("preset"), "preset-root\n").unwrap();
    let (address, key) = (bench.address("n1"), bench.lab().key());
    let login = format!(
        "user: root, key: {}, known_hosts: known_hosts, first_login: {{password: {{file: preset}}}}",
        key.display()
    );
    fs::write(
        bench.inventory_path(),
        format!("nodes:\n  n1: {{address: {address}, role: manager, {login}}}\n"),
    )
    .unwrap();
    bench
}

/// Makes the board new again, apart from its engine. Neither its console nor its first boot has started.
fn flash(bench: &Bench, presets: &str) {
    let _ = fs::remove_file(bench.file("known_hosts"));
    bench.on("n1", &format!(
        "systemctl stop {CONSOLE}; userdel -r bee; echo root:1234 | chpasswd
         rm -rf /root/.ssh /root/provisioned /run/go-on /var/lib/skep/first-login-root /etc/ssh/sshd_config.d/00-skep.conf
         systemctl reset-failed; systemctl restart ssh\n{}
         printf '{presets}' >/root/.not_logged_in_yet",
        include_str!("../armbian.sh")
    ));
}

fn switch_on(bench: &Bench) {
    bench.on("n1", &format!("systemctl start {CONSOLE}; {FIRST_BOOT}"));
    bench.settles_to("n1", "ls /etc/systemd/system/serial-getty@.service.d", "");
}

/// The known passwords that open an account.
fn passwords(bench: &Bench) -> String {
    let program = "for $user (qw(root bee)) { $hash = (getpwnam $user)[1] // next; print grep { crypt($_, $hash) eq $hash } @ARGV }";
    bench.on("n1", &format!("perl -e '{program}' 1234 preset-root preset-user ''"))
}

pub(super) fn at_random_moments(release: &str) {
    let bench = board(release);
    let first = number("SKEP_RANDOM_SEED").unwrap_or_else(|| release.parse().unwrap());
    for seed in first..first + number("SKEP_RANDOM_RUNS").unwrap_or(1) {
        let mut random = Random(seed);
        for case in [at_work, at_a_question, before_the_console] {
            let moment = Duration::from_millis(random.below(6000));
            let up = case(&bench, moment);
            is_closed_and_whole(&bench, &up);
        }
        eprintln!("presets on Debian {release}: seed {seed} passed");
    }
    is_closed_and_whole(&bench, &after_the_wizard(&bench));
    console_left_open(&bench);
}

fn at_work(bench: &Bench, moment: Duration) -> Run {
    flash(bench, PRESETS);
    switch_on(bench);
    thread::sleep(moment);
    bench.skep(&UP).exits(0)
}

fn at_a_question(bench: &Bench, moment: Duration) -> Run {
    let missing =
        if moment.as_millis().is_multiple_of(4) { "PRESET_DEFAULT_REALNAME" } else { "PRESET_TIMEZONE" };
    flash(bench, &PRESETS.replace(missing, "#"));
    switch_on(bench);
    thread::sleep(moment);
    bench.skep(&UP).exits(0).never(WARNING)
}

/// The first boot is slow, the console late, and the run ends after the first login, as with the answer "no".
fn before_the_console(bench: &Bench, moment: Duration) -> Run {
    flash(bench, PRESETS);
    killed_at(bench, "n1", "waiting for ");
    assert_eq!(passwords(bench), "", "before the first boot is over");
    thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(moment);
            switch_on(bench);
        });
        bench.skep(&[&UP[..], &["--adopt", "nothing"]].concat()).exits(6);
    });
    bench.on("n1", "bash --login -c true");
    assert_eq!(passwords(bench), "", "after a login");
    bench.on("n1", "! pgrep -x login");
    bench.skep(&UP).exits(0).never(WARNING)
}

/// The presets are gone, so skep cannot know the user's password.
fn after_the_wizard(bench: &Bench) -> Run {
    flash(bench, PRESETS);
    switch_on(bench);
    bench.settles_to("n1", "test -e /root/.not_logged_in_yet || echo gone", "gone");
    bench.skep(&UP).exits(0).prints(WARNING)
}

fn is_closed_and_whole(bench: &Bench, up: &Run) {
    if up.stdout.contains(WARNING) {
        assert_eq!(passwords(bench), "preset-user");
        bench.skep(&["audit", "--no-ports"]).prints(WARNING);
        bench.skep(&["plan"]).prints("passwd -l bee");
        bench.on("n1", "passwd -l bee");
    }
    assert_eq!(passwords(bench), "");
    assert_eq!(bench.on("n1", "wc -l </root/provisioned"), "300\n");
    bench.on("n1", "! pgrep -x login && ! grep -rqE 'preset-(root|user)$' /root /var/lib/skep");
    bench.skep(&["plan", "--exit-code"]).exits(0).never(WARNING);
    bench.skep(&["audit", "--no-ports"]).never(WARNING).never("anybody can type").never("first questions");
}

fn console_left_open(bench: &Bench) {
    bench.on("n1", &format!(
        "cd /etc/systemd/system/serial-getty@.service.d
         printf '[Service]\\nExecStart=\\nExecStart=-/sbin/agetty --autologin root %%I $TERM\\n' >override.conf
         systemctl daemon-reload; systemctl restart {CONSOLE}; until pgrep -fx -- -bash; do sleep 0.1; done
         rm override.conf; systemctl daemon-reload"
    ));
    bench.skep(&["plan", "--exit-code"]).exits(3).prints("end the login without a password on /dev/pts/");
    bench.skep(&["audit", "--no-ports"]).prints("anybody can type commands on /dev/pts/");
    is_closed_and_whole(bench, &bench.skep(&UP).exits(0));
}

pub(super) fn gone() {
    let bench = board("12");
    flash(&bench, "");
    thread::scope(|scope| {
        scope.spawn(|| {
            bench.settles_to("n1", "ls /var/lib/skep 2>&1 | grep -c skipped || true", "1");
            thread::sleep(Duration::from_secs(10));
            bench.on("n1", "systemctl stop ssh; kill $(pgrep sshd)");
        });
        bench.skep(&UP).exits(1).says("`skep scan`").says("`mac:`");
    });
    assert_eq!(passwords(&bench), "");
}
