//! Boards with the wizard of Armbian 26.08, presets and a script of their owner, which skep meets at random moments.
//!
//! `SKEP_RANDOM_RUNS=10 cargo test --test lab presets` runs each case at ten moments.

use std::time::Duration;
use std::{fs, thread};

use skep_lab::Spec;

use super::killed_at;
use crate::common::random::{Random, number};
use crate::support::{Bench, Run};

pub(super) mod penalties;

const PRESETS: &str = "PRESET_ROOT_PASSWORD=preset-root\nPRESET_USER_NAME=bee\nPRESET_USER_PASSWORD=preset-user\n\
                       PRESET_DEFAULT_REALNAME=Bee\nPRESET_TIMEZONE=UTC\nPRESET_LOCALE=C.UTF-8\n\
                       SET_LANG_BASED_ON_LOCATION=n\n";
const UP: [&str; 3] = ["up", "--yes", "--accept-new-host-keys"];
const CONSOLE: &str = "serial-getty@pts-$(cat /run/console.number)";
const FIRST_BOOT: &str = "touch /run/go-on; systemctl start --no-block armbian-firstrun";
const WARNING: &str = "bee may use sudo";
const OFFER: &str = "replace the password of bee, which may come from the presets";

fn board(release: &str) -> Bench {
    let bench = Bench::up("presets", Spec { nodes: 1, release: Some(release.to_owned()), ..Spec::default() });
    let (wizard, script) = (include_str!("wizard.sh"), include_str!("provisioning.sh"));
    bench.on("n1", &format!(
        "set -e; mkdir /usr/lib/armbian; mkfifo /run/slow-card
         printf 'PermitRootLogin yes\\nPasswordAuthentication yes\\n' >/etc/ssh/sshd_config.d/50-image.conf
         echo '[ ! -f /root/.not_logged_in_yet ] || bash /usr/lib/armbian/armbian-firstlogin' >/etc/profile.d/wizard.sh
         cat >/usr/lib/armbian/armbian-firstlogin <<'END'\n{wizard}END
         cat >/root/provisioning.sh <<'END'\n{script}END\n{}",
        include_str!("console.sh")
    ));
    fs::write(bench.file("preset"), "preset-root\n").unwrap();
    inventory(&bench, "root", "");
    bench
}

fn inventory(bench: &Bench, user: &str, more: &str) {
    let (address, key) = (bench.address("n1"), bench.lab().key());
    let login = format!(
        "user: {user}, key: {}, known_hosts: known_hosts, first_login: {{password: {{file: preset}}{more}}}",
        key.display()
    );
    fs::write(
        bench.inventory_path(),
        format!("nodes:\n  n1: {{address: {address}, role: manager, {login}}}\n"),
    )
    .unwrap();
}

/// Makes the board new again, apart from its engine. Neither its console nor its first boot has started.
fn flash(bench: &Bench, presets: &str) {
    let _ = fs::remove_file(bench.file("known_hosts"));
    bench.on("n1", &format!(
        "systemctl stop {CONSOLE}; userdel -r bee; echo root:1234 | chpasswd
         rm -rf /root/.ssh /root/provisioned /run/go-on /var/lib/skep/first-login-root /etc/ssh/sshd_config.d/00-skep.conf
         systemctl reset-failed; systemctl restart ssh\n{}
         printf '{presets}' >/root/.not_logged_in_yet",
        include_str!("../../common/armbian.sh")
    ));
}

fn switch_on(bench: &Bench) {
    bench.on("n1", &format!("systemctl start {CONSOLE}; {FIRST_BOOT}"));
    bench.settles_to("n1", "ls /etc/systemd/system/serial-getty@.service.d", "");
}

/// Ends after the first login, as with the answer "no" to the second question.
fn first_login_only(bench: &Bench) -> Run {
    bench.skep(&[&UP[..], &["--adopt", "nothing"]].concat()).exits(6)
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
            case(&bench, moment);
            is_closed_and_whole(&bench);
        }
        eprintln!("presets on Debian {release}: seed {seed} passed");
    }
    after_the_wizard(&bench);
    is_named(&bench);
    // A password that somebody has changed since is left alone.
    let locked = bench.on("n1", "passwd -ql bee; grep ^bee: /etc/shadow");
    bench.skep(&UP).exits(0).never(WARNING).never(OFFER);
    assert_eq!(bench.on("n1", "grep ^bee: /etc/shadow"), locked);
    is_closed_and_whole(&bench);
    console_left_open(&bench);
}

fn at_work(bench: &Bench, moment: Duration) {
    flash(bench, PRESETS);
    switch_on(bench);
    thread::sleep(moment);
    bench.skep(&UP).exits(0);
}

fn at_a_question(bench: &Bench, moment: Duration) {
    let missing =
        if moment.as_millis().is_multiple_of(4) { "PRESET_DEFAULT_REALNAME" } else { "PRESET_TIMEZONE" };
    flash(bench, &PRESETS.replace(missing, "#"));
    switch_on(bench);
    thread::sleep(moment);
    bench.skep(&UP).exits(0).never(WARNING);
}

/// The first boot is slow, the console late, and the run ends after the first login, as with the answer "no".
fn before_the_console(bench: &Bench, moment: Duration) {
    flash(bench, PRESETS);
    killed_at(bench, "n1", "waiting up to ");
    assert_eq!(passwords(bench), "", "before the first boot is over");
    thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(moment);
            switch_on(bench);
        });
        first_login_only(bench);
    });
    bench.on("n1", "bash --login -c true");
    assert_eq!(passwords(bench), "", "after a login");
    bench.on("n1", "! pgrep -x login");
    bench.skep(&UP).exits(0).never(WARNING);
}

/// The presets are gone, so skep cannot know the user's password. It stays until the second plan is accepted.
fn after_the_wizard(bench: &Bench) {
    flash(bench, PRESETS);
    switch_on(bench);
    bench.settles_to("n1", "test -e /root/.not_logged_in_yet || echo gone", "gone");
    first_login_only(bench).prints(WARNING);
    assert_eq!(passwords(bench), "preset-user");
}

fn is_named(bench: &Bench) {
    bench.skep(&["audit", "--no-ports"]).prints(WARNING);
    bench.skep(&["plan"]).prints("passwd -l bee").prints(OFFER);
}

/// The wizard's user is also the account that skep logs in with.
pub(super) fn too_late() {
    let bench = board("13");
    fs::write(bench.file("new"), "chosen-anew\n").unwrap();
    let more = ", account: bee, new_password: {file: new}";
    inventory(&bench, "root", more);
    after_the_wizard(&bench);
    bench.skep(&UP).exits(0).prints(OFFER).prints("let bee use sudo without a password");
    let opens = "perl -e '$hash = (getpwnam q(bee))[1]; exit(crypt(q(chosen-anew), $hash) ne $hash)'";
    bench.on("n1", &format!("{opens} && su bee -c 'sudo -n true' && ! ls /var/lib/skep/replacement-*"));
    inventory(&bench, "bee", more);
    is_closed_and_whole(&bench);

    // An older skep has named the user, and prepared no password.
    bench.on(
        "n1",
        "echo bee:preset-user | chpasswd; grep -o '^bee:[^:]*:' /etc/shadow >/var/lib/skep/preset-users",
    );
    bench.skep(&UP).exits(0).prints(OFFER);
    is_closed_and_whole(&bench);
}

fn is_closed_and_whole(bench: &Bench) {
    assert_eq!(passwords(bench), "");
    assert_eq!(bench.on("n1", "wc -l </root/provisioned"), "300\n");
    bench.on("n1", "! pgrep -x login && ! grep -rqE 'preset-(root|user)$' /root /var/lib/skep");
    bench.skep(&["plan", "--exit-code"]).exits(0).never(WARNING);
    bench
        .skep(&["audit", "--no-ports", "-v"])
        .never(WARNING)
        .never("anybody can type")
        .never("first questions");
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
    bench.skep(&UP).exits(0);
    is_closed_and_whole(bench);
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
        let up = bench.skep(&UP).exits(1).says("`skep scan`").says("`mac:`");
        up.says("fix the errors above; then").never("--assume-new");
    });
    assert_eq!(passwords(&bench), "");
}
