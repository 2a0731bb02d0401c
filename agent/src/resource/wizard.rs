//! The setup steps of Armbian's first-login wizard, for hosts on which the wizard is not run.

mod dietpi;

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::sshd::{self, CONFIG as SSHD_CONFIG};
use crate::host::{Fault, Host, consoles, systemd, text};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

/// If this file exists, Armbian starts its wizard at the next login. The file may have the answers for the wizard.
pub const MARKER: &str = "/root/.not_logged_in_yet";

/// A first login leaves this empty file if it has removed [`MARKER`] before the wizard's end.
pub(crate) const SKIPPED: &str = "/var/lib/skep/wizard-skipped";

/// A first login lists here the passwords that it could not check or replace, as their lines begin in /etc/shadow.
pub(crate) const PRESET_USERS: &str = "/var/lib/skep/preset-users";

/// With a user's name after it: the input of `chpasswd -e` that a first login has prepared for one of these users.
pub(crate) const REPLACEMENT: &str = "/var/lib/skep/replacement-";

/// What the wizard would have done for the system: consoles no longer log anybody in without a password, the network is
/// waited for at boot, the greeting is shown, the SSH server accepts the language of its clients, and the wizard never
/// starts. It cannot be undone, because the image lets anybody log in at its console.
pub enum Wizard {}

/// The directory with the host keys of the SSH server.
const KEYS: &str = "/etc/ssh";

/// The scripts of the greeting. They are not executable in the image.
const MOTD: &str = "/etc/update-motd.d";

/// Units that manage the network, each with the unit that waits for it.
const NETWORKS: [(&str, &str); 2] = [
    ("NetworkManager.service", "NetworkManager-wait-online.service"),
    ("systemd-networkd.service", "systemd-networkd-wait-online.service"),
];

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Observed {
    /// Whether it is an Armbian system at all.
    pub armbian: bool,
    /// Whether the wizard starts at the next login.
    pub marker: bool,
    /// Whether skep has kept the wizard from running to its end, and has yet to do its steps.
    #[serde(default)]
    pub skipped: bool,
    /// Users with sudo who may have the password of a preset.
    #[serde(default)]
    pub preset_users: Vec<String>,
    /// Drop-ins that log somebody in on consoles.
    pub autologin: Vec<PathBuf>,
    /// Consoles on which somebody is logged in without a password. The wizard removes the drop-ins first and then waits
    /// there for an answer, as root.
    #[serde(default)]
    pub open: Vec<String>,
    /// The unit that should wait for the network and is disabled.
    pub waits_not: Option<String>,
    /// Scripts of the greeting that are not executable.
    pub silent: Vec<PathBuf>,
    /// The text of the SSH server's configuration, if the server does not accept the language of its clients.
    pub deaf: Option<String>,
    /// Empty host keys of the SSH server. A power cut during the first boot leaves them behind.
    #[serde(default)]
    pub empty_keys: Vec<PathBuf>,
}

/// The steps that the wizard did not do.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Change {
    /// Drop-ins that are removed.
    pub autologin: Vec<PathBuf>,
    /// Consoles on which the login is ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub open: Vec<String>,
    /// The unit that is enabled.
    pub wait: Option<String>,
    /// Files that are made executable.
    pub motd: Vec<PathBuf>,
    /// The change of the SSH server's configuration.
    pub accept_env: Option<TextChange>,
    /// Empty host keys that are replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub empty_keys: Vec<PathBuf>,
    /// Users whose password may come from a preset, and is replaced. Only the plan knows which passwords skep needs, so
    /// it makes a step of its own for these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passwords: Vec<String>,
    /// Whether skep's note of the skipped wizard is removed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skipped: bool,
    /// Whether the marker is removed, after all else.
    pub marker: bool,
}

impl Kind for Wizard {
    type Key = ();
    type Desired = ();
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key((): &()) {}

    fn observe_one((): &(), host: &Host) -> Result<Observed, Fault> {
        if host.metadata("/etc/armbian-release")?.is_none() {
            return Ok(Observed { preset_users: preset_users(host), ..Observed::default() });
        }
        let config = host.read_text(SSHD_CONFIG)?.unwrap_or_default();
        let accepts = config.lines().any(|line| line.trim_start().starts_with("AcceptEnv "));
        Ok(Observed {
            armbian: true,
            marker: host.metadata(MARKER)?.is_some(),
            autologin: autologins(host)?,
            open: consoles::open(host),
            skipped: host.metadata(SKIPPED)?.is_some(),
            preset_users: preset_users(host),
            waits_not: waits_not(host)?,
            silent: silent(host)?,
            deaf: (!accepts && with_accept_env(&config) != config).then_some(config),
            empty_keys: empty_keys(host)?,
        })
    }

    fn diff((): &(), observed: &Observed) -> Result<Option<Change>, Problem> {
        let Observed { marker, skipped, .. } = *observed;
        let Observed { autologin, open, waits_not, silent, deaf, empty_keys, .. } = observed.clone();
        // If the wizard has run, somebody may have switched off these things on purpose.
        let accept_env = deaf
            .filter(|_| marker || skipped)
            .and_then(|text| TextChange::between(SSHD_CONFIG, Some(&text), Some(&with_accept_env(&text))));
        let motd = if marker || skipped { silent } else { Vec::new() };
        let (wait, passwords) = (waits_not, Vec::new());
        let change =
            Change { autologin, open, wait, motd, accept_env, empty_keys, passwords, skipped, marker };
        Ok((observed.armbian && change != Change::default()).then_some(change))
    }

    fn apply(change: &Change, host: &Host, _: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        for path in &change.autologin {
            host.remove_file(path)?;
        }
        if !change.autologin.is_empty() || !change.open.is_empty() {
            systemd::daemon_reload(host)?;
            consoles::restart(host)?;
        }
        if let Some(unit) = &change.wait {
            systemd::set_enabled(host, unit, true)?;
        }
        for path in &change.motd {
            let mode = fs::Permissions::from_mode(0o755);
            fs::set_permissions(host.path(path), mode).map_err(|error| Fault::new(path.display(), error))?;
        }
        if let Some(file) = &change.accept_env {
            file.make(host)?;
            sshd::take_up(&file.path, Some(file), host)?;
        }
        if !change.empty_keys.is_empty() {
            replace_host_keys(&change.empty_keys, host)?;
        }
        for user in &change.passwords {
            replace_password(user, host)?;
        }
        if change.marker || change.skipped {
            host.remove_file(MARKER)?;
            host.remove_file(SKIPPED)?;
            write_out(host);
        }
        Ok(change.clone())
    }

    fn key_of(_: &Change) -> Option<()> {
        Some(())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        if !change.passwords.is_empty() {
            let mut left = change.clone();
            left.passwords.retain(|user| observed.preset_users.contains(user));
            return Remainder::of((!left.passwords.is_empty()).then_some(left));
        }
        let now = Self::diff(&(), observed).ok().flatten();
        Remainder::of(now.filter(|_| *change != Change::default()))
    }

    fn describe(change: &Change) -> Description {
        if !change.passwords.is_empty() {
            let users = change.passwords.join(" and of ");
            return Description::line(format!("replace the password of {users}, which {}", origin(&users)));
        }
        let shown = |paths: &[PathBuf]| {
            paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ")
        };
        let parts = [
            (!change.autologin.is_empty()).then(|| {
                format!("no login without a password on consoles (remove {})", shown(&change.autologin))
            }),
            (!change.open.is_empty())
                .then(|| format!("end the login without a password on {}", change.open.join(", "))),
            change.wait.as_ref().map(|unit| format!("enable {unit}")),
            (!change.motd.is_empty()).then(|| format!("show the greeting ({MOTD})")),
            change
                .accept_env
                .as_ref()
                .map(|_| format!("accept the language of SSH clients (AcceptEnv in {SSHD_CONFIG})")),
            (!change.empty_keys.is_empty())
                .then(|| format!("replace empty host keys ({})", shown(&change.empty_keys))),
            change.skipped.then(|| "end the first boot".to_owned()),
            change.marker.then(|| format!("remove {MARKER}")),
        ];
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        Description {
            text: change.accept_env.clone(),
            ..Description::line(format!("do what Armbian's wizard would: {}", parts.join("; ")))
        }
    }
}

/// The text with the distribution's own `AcceptEnv` line enabled.
fn with_accept_env(text: &str) -> String {
    let open = |line: &str| match line.strip_prefix('#') {
        // Only the line that distributions have. Other comments stay comments.
        Some(rest) if rest.trim_start().starts_with("AcceptEnv LANG") => rest.trim_start().to_owned(),
        _ => line.to_owned(),
    };
    text.split('\n').map(open).collect::<Vec<_>>().join("\n")
}

/// The users in [`PRESET_USERS`] whose password has not changed since, and that of DietPi if it has its published one.
pub(crate) fn preset_users(host: &Host) -> Vec<String> {
    let is_unchanged = |noted: &&str| text(host, "/etc/shadow").lines().any(|line| line.starts_with(noted));
    let user = |noted: &str| Some(noted.split_once(':')?.0.to_owned());
    let of_dietpi = dietpi::is_open(host).then(|| dietpi::USER.to_owned());
    text(host, PRESET_USERS).lines().filter(is_unchanged).filter_map(user).chain(of_dietpi).collect()
}

/// Whether [`PRESET_USERS`] names the user, whatever the password is now.
pub(super) fn is_preset_user(name: &str, host: &Host) -> bool {
    text(host, PRESET_USERS).lines().any(|noted| noted.split(':').next() == Some(name))
}

/// Replaces the password of a user in [`PRESET_USERS`], unless somebody has changed it since the plan.
fn replace_password(user: &str, host: &Host) -> Result<(), Fault> {
    let input = PathBuf::from(format!("{REPLACEMENT}{user}"));
    if preset_users(host).iter().any(|noted| noted == user) {
        // No password matches `*`. A lock would also refuse keys on SSH servers without PAM.
        let line = host.read(&input)?.unwrap_or_else(|| format!("{user}:*\n").into_bytes());
        host.command("chpasswd")
            .args(["-e"])
            .input(line)
            .run()?
            .expect_success(format!("password of {user}"))
            .map_err(|fault| fault.help(preset_password(user).help))?;
        write_out(host);
    }
    host.remove_file(&input).map(drop)
}

fn origin(user: &str) -> &'static str {
    if user == dietpi::USER {
        "is the published one of the image"
    } else {
        "may come from the presets on the SD card"
    }
}

/// What plans and audits say about such a user.
pub fn preset_password(user: &str) -> Problem {
    let message = format!("{user} may use sudo, with a password that {}", origin(user));
    let help =
        format!("on the host, set another one with `passwd {user}`, or lock it with `passwd -l {user}`");
    Problem { message, help }
}

/// Host keys of the SSH server without content. Only the private ones count.
fn empty_keys(host: &Host) -> Result<Vec<PathBuf>, Fault> {
    let mut found = Vec::new();
    for name in host.names(KEYS)? {
        let path = PathBuf::from(KEYS).join(&name);
        let is_key = name.starts_with("ssh_host_") && name.ends_with("_key");
        if is_key && host.metadata(&path)?.is_some_and(|there| there.len() == 0) {
            found.push(path);
        }
    }
    Ok(found)
}

/// Removes empty host keys, has new ones made, and lets the server read them.
fn replace_host_keys(empty: &[PathBuf], host: &Host) -> Result<(), Fault> {
    for key in empty {
        host.remove_file(key)?;
        host.remove_file(key.with_extension("pub"))?;
    }
    host.run("ssh-keygen", &["-A"])?.expect_success("ssh-keygen -A")?;
    write_out(host);
    sshd::take_up(Path::new(SSHD_CONFIG), None, host)
}

/// Writes everything to the card at once. Armbian writes it every ten minutes only, and a power cut in between would
/// leave the first boot half done.
pub(crate) fn write_out(host: &Host) {
    if let Ok(root) = File::open(host.path("/")) {
        // Only makes a power cut harmless, so an error does not matter.
        let _ = crate::host::platform::sync_file_system(root);
    }
}

/// Drop-ins that let a console log somebody in without a password. Armbian's images have some until the wizard has run.
pub(crate) fn autologins(host: &Host) -> Result<Vec<PathBuf>, Fault> {
    let mut found = Vec::new();
    for folder in host.names(systemd::UNITS)? {
        let is_console = ["getty@", "serial-getty@", "kmsconvt@"].iter().any(|unit| folder.starts_with(unit));
        if !is_console || !folder.ends_with(".service.d") {
            continue;
        }
        let folder = format!("{}/{folder}", systemd::UNITS);
        for name in host.names(&folder)? {
            let path = format!("{folder}/{name}");
            let text = if name.ends_with(".conf") { host.read_text(&path)? } else { None };
            // Either getty's option `--autologin`, or Armbian's program `armbian-autologin-agetty`, which adds it.
            let logs_in =
                |line: &str| line.trim_start().starts_with("ExecStart") && line.contains("autologin");
            if text.is_some_and(|text| text.lines().any(logs_in)) {
                found.push(PathBuf::from(path));
            }
        }
    }
    Ok(found)
}

fn waits_not(host: &Host) -> Result<Option<String>, Fault> {
    let units: Vec<&str> = NETWORKS.iter().flat_map(|(keeper, waiter)| [*keeper, waiter]).collect();
    let states = systemd::show(host, &units, "UnitFileState")?;
    let state = |place: usize| states[place].get("UnitFileState").map(String::as_str);
    let mut pairs = NETWORKS.iter().enumerate();
    let found = pairs
        .find(|(place, _)| state(2 * place) == Some("enabled") && state(2 * place + 1) == Some("disabled"));
    Ok(found.map(|(_, (_, waiter))| (*waiter).to_owned()))
}

fn silent(host: &Host) -> Result<Vec<PathBuf>, Fault> {
    let mut found = Vec::new();
    for name in host.names(MOTD)? {
        let path = PathBuf::from(MOTD).join(name);
        let there = host.metadata(&path)?;
        if there.is_some_and(|there| there.is_file() && there.permissions().mode() & 0o111 == 0) {
            found.push(path);
        }
    }
    Ok(found)
}
