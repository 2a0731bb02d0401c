//! Replaces the passwords that others may know: those of images, and those of the presets on the SD card.
//!
//! They are compared on the host. An attempt to log in says less, and servers count those.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::presets::{self, KEPT, Presets};
use crate::host::accounts::{self, Hash};
use crate::host::{Fault, Host};
use crate::resource::wizard::{PRESET_USERS, REPLACEMENT, write_out};

/// Exists from the early change of root's password until the first login ends, or the host reboots.
pub const BEGUN: &str = "/run/skep-first-login";

/// Exists during a first login if root had a known password. If a person has chosen root's password, the others do not
/// come from presets either.
const ROOT_WAS_OPEN: &str = "/var/lib/skep/root-was-open";

/// The users and published passwords of other images: Raspberry Pi OS until 2022, DietPi, Orange Pi, Ubuntu.
pub const OTHER_IMAGES: [(&str, &str); 6] = [
    ("pi", "raspberry"),
    ("root", "dietpi"),
    ("dietpi", "dietpi"),
    ("root", "orangepi"),
    ("orangepi", "orangepi"),
    ("ubuntu", "ubuntu"),
];

/// A password, which no log shows.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Password(pub String);

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

/// Which passwords are replaced, and by what.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// The image's user.
    pub user: String,
    /// The passwords that the image's user may have at first.
    pub known: Vec<Password>,
    /// The new password of the image's user. None if it has to stay.
    pub new: Option<Password>,
    /// None at the beginning of a first login, while the wizard may still create accounts.
    pub others: Option<OtherAccounts>,
}

/// The accounts of other images and of presets, at the end of a first login.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherAccounts {
    /// Their new password.
    pub new: Password,
    /// The user whose password skep needs. It stays valid.
    pub needed: Option<String>,
    /// The account of `first_login`.
    pub account: Option<String>,
    /// The file with which the host remembers the first login.
    pub note: PathBuf,
}

/// What has become of the password of the image's user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It was a known one.
    Replaced,
    /// Somebody has chosen it, or no password opens the account.
    NotKnown,
    /// It is a known one, but the request has no new one.
    Kept,
}

/// Replaces the passwords. The host remembers that, unless the image's user has kept a known one.
pub(crate) fn replace(host: &Host, replacement: &Replacement) -> Result<Outcome, Fault> {
    let Replacement { user, known, new, others } = replacement;
    presets::keep(host)?;
    let presets = Presets::read(host)?.filter(Presets::are_of_an_owner);
    let mut passwords = Vec::from_iter(known.iter().map(|password| password.0.as_bytes()));
    passwords.extend(presets.iter().flat_map(Presets::passwords));
    let known = KnownPasswords { host, passwords };

    let outcome = match new {
        _ if !known.open(user)? => Outcome::NotKnown,
        None => Outcome::Kept,
        Some(_) => Outcome::Replaced,
    };
    if outcome != Outcome::NotKnown && user == "root" {
        host.write_private(Path::new(ROOT_WAS_OPEN), b"")?;
    }
    let mut changes = BTreeMap::new();
    if let (Outcome::Replaced, Some(new)) = (outcome, new) {
        changes.insert(user.clone(), new);
    }
    match others {
        Some(others) => replace_with_others(&known, user, others, presets.as_ref(), changes)?,
        None => change(host, &changes)?,
    }
    if outcome != Outcome::Kept {
        remember(host, others.as_ref())?;
    }
    Ok(outcome)
}

struct KnownPasswords<'a> {
    host: &'a Host,
    passwords: Vec<&'a [u8]>,
}

impl KnownPasswords<'_> {
    /// Whether one of them opens the account, or none is needed.
    fn open(&self, user: &str) -> Result<bool, Fault> {
        let Some(hash) = Hash::of(self.host, user)? else { return Ok(false) };
        let passwords = [self.passwords.clone(), published(user)].concat();
        Ok(hash.0.is_empty() || hash.is_of_any(self.host, &passwords)?)
    }
}

fn published(user: &str) -> Vec<&'static [u8]> {
    OTHER_IMAGES.iter().filter(|(name, _)| *name == user).map(|(_, password)| password.as_bytes()).collect()
}

fn replace_with_others<'a>(
    known: &KnownPasswords<'_>,
    user: &str,
    others: &'a OtherAccounts,
    presets: Option<&Presets>,
    mut changes: BTreeMap<String, &'a Password>,
) -> Result<(), Fault> {
    let host = known.host;
    let is_needed = |name: &str| others.needed.as_deref() == Some(name);
    let admins = Vec::from_iter(users_of_the_wizard(host)?.into_iter().filter(|name| name != user));
    let mut suspects = BTreeSet::from_iter(admins.iter().cloned().chain(with_published_password(host)?));
    if let Some(presets) = presets {
        suspects.extend(presets.user_names());
        suspects.insert("root".to_owned());
    }
    for name in suspects {
        if name != user && !is_needed(&name) && known.open(&name)? {
            changes.insert(name, &others.new);
        }
    }
    change(host, &changes)?;

    let root_was_open = host.path(ROOT_WAS_OPEN).exists();
    let mut noted = String::new();
    for name in admins.iter().filter(|name| !changes.contains_key(*name)) {
        let may_be_of_unseen_presets = presets.is_none() && root_was_open && !is_needed(name);
        let Some(hash) = Hash::of(host, name)?.filter(Hash::is_of_a_password) else { continue };
        if !may_be_of_unseen_presets && !known.open(name)? {
            continue;
        }
        // A person may have chosen the password, so only a step of the plan replaces it, by the one that root has got.
        noted += &format!("{name}:{}:\n", hash.0);
        if user == "root" && root_was_open && !is_needed(name) {
            prepare_replacement(host, name)?;
        }
    }
    if !noted.is_empty() {
        host.write_private(Path::new(PRESET_USERS), noted.as_bytes())?;
    }
    // As a member of this group, skep's account would need its random password. The plan gives it a rule instead.
    if let Some(account) =
        others.account.as_deref().filter(|name| *name != user && changes.contains_key(*name))
    {
        host.run("gpasswd", &["-d", account, "sudo"])?;
    }
    Ok(())
}

/// Armbian's wizard gives its user the group `sudo`. It may have ended, and removed the presets, before skep came.
fn users_of_the_wizard(host: &Host) -> Result<Vec<String>, Fault> {
    if host.path("/etc/armbian-release").exists() { accounts::members(host, "sudo") } else { Ok(Vec::new()) }
}

fn with_published_password(host: &Host) -> Result<Vec<String>, Fault> {
    let mut found = Vec::new();
    for (user, password) in OTHER_IMAGES {
        if let Some(hash) = Hash::of(host, user)?
            && hash.is_of_any(host, &[password.as_bytes()])?
        {
            found.push(user.to_owned());
        }
    }
    Ok(found)
}

fn prepare_replacement(host: &Host, name: &str) -> Result<(), Fault> {
    let Some(Hash(of_root)) = Hash::of(host, "root")? else { return Ok(()) };
    host.write_private(Path::new(&format!("{REPLACEMENT}{name}")), format!("{name}:{of_root}\n").as_bytes())
}

fn change(host: &Host, changes: &BTreeMap<String, &Password>) -> Result<(), Fault> {
    if changes.is_empty() {
        return Ok(());
    }
    let lines = String::from_iter(changes.iter().map(|(user, password)| format!("{user}:{}\n", password.0)));
    // chpasswd does not repeat its input in messages.
    host.command("chpasswd").input(lines).run()?.expect_success("chpasswd").map(drop)
}

fn remember(host: &Host, others: Option<&OtherAccounts>) -> Result<(), Fault> {
    // The passwords are on the SD card before anything says so.
    write_out(host);
    let Some(others) = others else { return host.write_private(Path::new(BEGUN), b"") };
    host.write_private(&others.note, b"")?;
    [KEPT, BEGUN, ROOT_WAS_OPEN].iter().try_for_each(|path| host.remove_file(path))
}

#[cfg(test)]
mod tests {
    use super::Outcome::{Kept, NotKnown, Replaced};
    use super::*;
    use crate::host::tests::{host, program};
    use crate::host::text;

    /// The hash of `1234`, by crypt(3) with SHA-512 and few rounds.
    const IMAGE: &str = "$6$rounds=1000$skepskep$JE0.XOApa.yYWc4kZU5vHZc86.701HxpuUeomap57muWZfS0TqwUJZ.SbxhYZrbOB0jcTQJCv.A9qAg.VivBX0";
    const NOTE: &str = "/var/lib/skep/first-login-pi";

    /// A host whose `chpasswd` and `gpasswd` write what they get to `/given`.
    fn board(hashes: &[(&str, &str)], files: &[(&str, &str)]) -> (tempfile::TempDir, Host) {
        let shadow =
            String::from_iter(hashes.iter().map(|(user, hash)| format!("{user}:{hash}:1:0:9:7:::\n")));
        let (root, host) = host(&[&[("etc/shadow", shadow.as_str())], files].concat());
        program(&host, "perl", "exec /usr/bin/perl \"$@\"");
        program(&host, "chpasswd", "cat >>given");
        program(&host, "gpasswd", "echo \"$@\" >>given");
        (root, host)
    }

    fn replacement(user: &str, known: &str, new: Option<&str>, needed: Option<&str>) -> Replacement {
        let password = |text: &str| Password(text.to_owned());
        let others = OtherAccounts {
            new: password("other"),
            needed: needed.map(str::to_owned),
            account: Some("bee".to_owned()),
            note: NOTE.into(),
        };
        Replacement {
            user: user.to_owned(),
            known: vec![password(known)],
            new: new.map(password),
            others: Some(others),
        }
    }

    #[test]
    fn only_a_known_password_is_replaced() {
        for (hash, known, new, outcome, given) in [
            (IMAGE, "1234", Some("new"), Replaced, "pi:new\n"),
            (IMAGE, "12345", Some("new"), NotKnown, ""),
            (IMAGE, "1234", None, Kept, ""),
            ("", "x", Some("new"), Replaced, "pi:new\n"),
            // No password opens these accounts.
            ("*", "*", Some("new"), NotKnown, ""),
            ("!", "", Some("new"), NotKnown, ""),
        ] {
            let (_root, host) = board(&[("pi", hash), ("root", IMAGE)], &[]);
            assert_eq!(replace(&host, &replacement("pi", known, new, None)), Ok(outcome), "{hash} {known}");
            assert_eq!(text(&host, "/given"), given, "{hash} {known}");
            assert_eq!(host.path(NOTE).exists(), outcome != Kept, "{hash} {known}");
        }
    }

    #[test]
    fn a_comparison_that_fails_proves_nothing() {
        let (_root, host) = board(&[("pi", IMAGE)], &[]);
        program(&host, "perl", "exit 1");
        assert!(replace(&host, &replacement("pi", "1234", Some("new"), None)).is_err());
        assert!(!host.path(NOTE).exists());
    }

    #[test]
    fn another_account_loses_only_its_published_password() {
        let of_dietpi =
            std::process::Command::new("perl").args(["-e", "print crypt 'dietpi', '$5$a$'"]).output();
        let of_dietpi = String::from_utf8(of_dietpi.unwrap().stdout).unwrap();
        for (needed, given) in [(None, "dietpi:other\n"), (Some("dietpi"), "")] {
            let (_root, host) = board(&[("pi", "*"), ("dietpi", &of_dietpi), ("ubuntu", IMAGE)], &[]);
            replace(&host, &replacement("pi", "1234", Some("new"), needed)).unwrap();
            assert_eq!(text(&host, "/given"), given);
        }
    }

    #[test]
    fn passwords_of_presets_are_replaced_in_every_account_that_has_one() {
        let accounts = [("pi", IMAGE), ("root", IMAGE), ("bee", IMAGE), ("ant", IMAGE)];
        let all = "bee:other\npi:new\nroot:other\n-d bee sudo\n";
        for (presets, needed, given) in [
            ("PRESET_ROOT_PASSWORD=1234\nPRESET_USER_NAME=Bee\n", None, all),
            ("PRESET_USER_PASSWORD=1234\nPRESET_USER_NAME='b-ee'\n", None, all),
            ("PRESET_USER_PASSWORD=1234\nPRESET_USER_NAME=bee\n", Some("bee"), "pi:new\nroot:other\n"),
            ("PRESET_USER_PASSWORD=4321\nPRESET_USER_NAME=bee\n", None, ""),
        ] {
            let (_root, host) = board(&accounts, &[(KEPT, presets)]);
            replace(&host, &replacement("pi", "x", Some("new"), needed)).unwrap();
            assert_eq!(text(&host, "/given"), given, "{presets}");
            assert!(!host.path(KEPT).exists(), "the copy is removed at the end");
        }
    }

    #[test]
    fn an_early_change_leaves_the_other_accounts_and_the_presets() {
        let presets = "PRESET_USER_PASSWORD=1234\nPRESET_USER_NAME=bee\n";
        let (_root, host) =
            board(&[("root", IMAGE), ("bee", IMAGE)], &[("root/.not_logged_in_yet", presets)]);
        let early = Replacement { others: None, ..replacement("root", "1234", Some("new"), None) };
        assert_eq!(replace(&host, &early), Ok(Replaced));
        assert_eq!(text(&host, "/given"), "root:new\n");
        assert!(host.path(BEGUN).exists() && text(&host, KEPT).starts_with(presets));
    }

    #[test]
    fn a_user_of_presets_that_skep_never_saw_is_left_to_the_plan() {
        let files = [("etc/armbian-release", ""), ("etc/group", "sudo:x:27:bee\n")];
        for (known, noted) in [("1234", "bee:$6$chosen:\n"), ("x", "")] {
            let (_root, host) = board(&[("root", IMAGE), ("bee", "$6$chosen")], &files);
            replace(&host, &replacement("root", known, Some("new"), None)).unwrap();
            assert_eq!(text(&host, PRESET_USERS), noted);
            assert_eq!(host.path(format!("{REPLACEMENT}bee")).exists(), !noted.is_empty());
            assert!(!text(&host, "/given").contains("bee"));
        }
    }

    #[test]
    fn a_request_shows_no_password() {
        let shown = format!("{:?}", replacement("pi", "old-secret", Some("new-secret"), None));
        assert!(!shown.contains("secret") && !shown.contains("other\""), "{shown}");
    }
}
