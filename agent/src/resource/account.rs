//! A user who may become root, with the SSH keys of another user.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::wizard::is_preset_user;
use crate::host::folder::Missing;
use crate::host::{Fault, Host};
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// A user that should exist. The user may log in with the SSH keys of the image's user. The user has no password, and
/// so may use sudo without one. A user that exists already keeps the password, groups and keys, and gets the other keys
/// as well. If Armbian's wizard created the user, sudo needs no password either. Undo does not remove the user, because
/// there may be files of theirs by then.
pub enum Account {}

/// A user as it should be.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Desired {
    /// Their name.
    pub name: String,
    /// The user whose SSH keys they get in addition to their own.
    pub keys_of: String,
}

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Observed {
    /// Whether the user exists.
    pub known: bool,
    /// Whether skep's own rule for sudo names the user, or the group `sudo` or `wheel` is enough.
    pub sudo: bool,
    /// Whether they have all keys of the other user.
    pub keys: bool,
    /// Whether sudo is installed.
    pub has_sudo: bool,
}

/// What to do for a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The user, and whose keys they get.
    pub account: Desired,
    /// Whether the user is created.
    pub make: bool,
    /// Whether the user is allowed to use sudo.
    pub sudo: bool,
    /// Whether the user gets the missing keys.
    pub keys: bool,
}

/// Groups for administrators. A new user joins those that exist on the host.
const GROUPS: [&str; 4] = ["sudo", "adm", "netdev", "systemd-journal"];

impl Kind for Account {
    type Key = Desired;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(desired: &Desired) -> Desired {
        desired.clone()
    }

    fn observe_one(key: &Desired, host: &Host) -> Result<Observed, Fault> {
        let entry = entry(&key.name, host)?;
        let groups = host.read_text("/etc/group")?.unwrap_or_default();
        let in_group = groups.lines().filter_map(|line| line.split_once(':')).any(|(group, rest)| {
            let members = rest.rsplit(':').next().unwrap_or_default();
            ["sudo", "wheel"].contains(&group) && members.split(',').any(|member| member == key.name)
        });
        let keys = match &entry {
            Some(entry) => missing_keys(&key.keys_of, entry, host)?.is_empty(),
            None => false,
        };
        let has_rule = host.metadata(sudoers(&key.name))?.is_some();
        let has_sudo = host.metadata("/etc/sudoers.d")?.is_some();
        // A user of the image can use sudo through the group. A user that skep created has no password, and needs the rule.
        // So does the wizard's user, whose password skep replaces.
        let by_group = entry.is_some() && in_group && !is_preset_user(&key.name, host);
        Ok(Observed { sudo: has_rule || by_group, known: entry.is_some(), keys, has_sudo })
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        let Observed { known, sudo, keys, has_sudo } = *observed;
        if !sudo && !has_sudo {
            let message = format!("sudo is not installed, so {} could not become root", desired.name);
            return Err(Problem::new(message, "run `apt-get install sudo` on the host"));
        }
        let change = Change { account: desired.clone(), make: !known, sudo: !sudo, keys: !keys };
        Ok((change.make || change.sudo || change.keys).then_some(change))
    }

    fn apply(change: &Change, host: &Host, _: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        let Desired { name, keys_of } = &change.account;
        let now = Self::observe_one(&change.account, host)?;
        // The sudo rule comes first. A new user is in the group `sudo`, so after a run that was killed between the two
        // steps, the next run would not see that the rule is missing.
        if change.sudo && !now.sudo {
            allow_sudo(name, host)?;
        }
        if change.make && !now.known {
            make(name, host)?;
        }
        if change.keys && !now.keys {
            copy_keys(keys_of, name, host)?;
        }
        Ok(change.clone())
    }

    fn key_of(change: &Change) -> Option<Desired> {
        Some(change.account.clone())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let (make, sudo) = (change.make && !observed.known, change.sudo && !observed.sudo);
        let keys = change.keys && !observed.keys;
        let left = Change { make, sudo, keys, ..change.clone() };
        Remainder::of((make || sudo || keys).then_some(left))
    }

    fn describe(change: &Change) -> Description {
        let Desired { name, keys_of } = &change.account;
        let parts = [
            change.make.then(|| format!("create the user {name}")),
            change.sudo.then(|| format!("let {name} use sudo without a password")),
            change.keys.then(|| format!("give {name} the keys of {keys_of}")),
        ];
        Description::line(parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }
}

fn sudoers(name: &str) -> PathBuf {
    // sudo ignores files with a dot in their name.
    PathBuf::from(format!("/etc/sudoers.d/skep-{}", name.replace('.', "_")))
}

/// A line of `/etc/passwd`.
struct PasswdLine {
    uid: u32,
    gid: u32,
    home: String,
}

fn entry(name: &str, host: &Host) -> Result<Option<PasswdLine>, Fault> {
    let text = host.read_text("/etc/passwd")?.unwrap_or_default();
    let fields = text.lines().map(|line| line.split(':').collect::<Vec<_>>());
    let found = fields.into_iter().find(|fields| fields.first() == Some(&name));
    Ok(found.and_then(|fields| {
        let number = |place: usize| fields.get(place)?.parse().ok();
        Some(PasswdLine { uid: number(2)?, gid: number(3)?, home: (*fields.get(5)?).to_owned() })
    }))
}

fn keys_file(home: &str) -> PathBuf {
    Path::new(home).join(".ssh/authorized_keys")
}

/// The keys that are accepted for the user `from`, but not yet for the user of `to`.
fn missing_keys(from: &str, to: &PasswdLine, host: &Host) -> Result<Vec<String>, Fault> {
    let Some(source) = entry(from, host)? else { return Ok(Vec::new()) };
    let wanted = host.read_text(keys_file(&source.home))?.unwrap_or_default();
    let there = host.read_text(keys_file(&to.home))?.unwrap_or_default();
    let is_key = |line: &&str| !line.is_empty() && !line.starts_with('#') && !is_login_of_serve(line);
    let there: Vec<&str> = there.lines().map(str::trim).collect();
    let wanted = wanted.lines().map(str::trim).filter(is_key);
    Ok(wanted.filter(|key| !there.contains(key)).map(str::to_owned).collect())
}

/// That key belongs to a program, and must end with its line in the file of root.
fn is_login_of_serve(line: &str) -> bool {
    line.starts_with("restrict") && (line.ends_with(" skep-serve-login") || line.ends_with(" skep-serve"))
}

fn allow_sudo(name: &str, host: &Host) -> Result<(), Fault> {
    let text = format!("# Written by skep.\n{name} ALL=(ALL:ALL) NOPASSWD: ALL\n");
    let (uid, gid) = host.owner()?;
    let path = sudoers(name);
    host.write_atomically(&path, text.as_bytes(), 0o440, uid, gid)?;
    if host.has_program("visudo") {
        let checked = host.run("visudo", &["-c", "-f", &path.to_string_lossy()])?;
        if !checked.success() {
            // With one invalid file, sudo may stop working for everybody.
            host.remove_file(&path)?;
            return Err(Fault::new("visudo -c", checked.last_words()).help("run `visudo -c` on the host"));
        }
    }
    Ok(())
}

fn make(name: &str, host: &Host) -> Result<(), Fault> {
    let there = host.read_text("/etc/group")?.unwrap_or_default();
    let has = |group: &&str| there.lines().any(|line| line.split(':').next() == Some(group));
    let groups: Vec<&str> = GROUPS.into_iter().filter(has).collect();
    // `*` means that no password matches. The account is not locked: SSH servers without PAM refuse locked accounts.
    let mut args = vec!["--create-home", "--shell", "/bin/bash", "--password", "*"];
    let groups = groups.join(",");
    if !groups.is_empty() {
        args.extend(["--groups", &groups]);
    }
    args.extend(["--", name]);
    let what = format!("user {name}");
    host.run("useradd", &args)?
        .expect_success(&what)
        .map(drop)
        .map_err(|fault| fault.help(format!("run `useradd --create-home {name}` on the host for details")))
}

fn copy_keys(from: &str, to: &str, host: &Host) -> Result<(), Fault> {
    let what = || format!("keys of {to}");
    let gone = |name: &str| Fault::new(what(), format!("there is no user {name} on the host"));
    let source = entry(from, host)?.ok_or_else(|| gone(from))?;
    let target = entry(to, host)?.ok_or_else(|| gone(to))?;
    let missing = missing_keys(from, &target, host)?;
    let PasswdLine { uid, gid, home } = target;
    if host.read_text(keys_file(&source.home))?.is_none() {
        return Err(Fault::new(what(), format!("{from} has no keys either")).help("run `skep up` again"));
    }
    let added = || {
        let folder = host.folder(home.as_ref(), Missing::Fail)?.child(".ssh".as_ref(), Missing::Create)?;
        folder.set_rights(0o700, uid, gid)?;
        let file = "authorized_keys".as_ref();
        let mut text = folder.read(file)?.unwrap_or_default();
        if text.last().is_some_and(|last| *last != b'\n') {
            text.push(b'\n');
        }
        text.extend(missing.iter().flat_map(|key| key.bytes().chain(*b"\n")));
        folder.write(file, &text, 0o600, uid, gid)
    };
    added().map_err(|error| Fault::new(keys_file(&home).display(), error))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn the_group_is_not_enough_for_the_user_of_armbians_wizard() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        for (path, text) in [
            ("/etc/passwd", "be:x:1000:1000::/home/be:/bin/sh\nbee:x:1001:1001::/home/bee:/bin/sh\n"),
            ("/etc/group", "sudo:x:27:be,bee\n"),
            ("/var/lib/skep/preset-users", "bee:$y$hash:\n"),
        ] {
            host.write_system_file(path, text).unwrap();
        }
        let sudo = |name: &str| {
            Account::observe_one(&Desired { name: name.into(), keys_of: "root".into() }, &host).unwrap().sudo
        };
        assert_eq!(["be", "bee"].map(sudo), [true, false]);
    }

    #[test]
    fn a_user_gets_sudo_and_keys_and_is_then_left_alone() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        let (uid, gid) = host.owner().unwrap();
        let passwd = format!("root:x:0:0::/root:/bin/sh\npi:x:{uid}:{gid}::/home/pi:/bin/sh\n");
        for (path, text) in [
            ("/etc/passwd", passwd.as_str()),
            ("/etc/group", "root:x:0:\nsudo:x:27:other\n"),
            ("/etc/sudoers.d/README", ""),
            ("/root/.ssh/authorized_keys", "ssh-ed25519 AAAA me\n"),
            ("/home/pi/.profile", ""),
        ] {
            host.write_system_file(path, text).unwrap();
        }
        let desired = Desired { name: "pi".into(), keys_of: "root".into() };
        let see = || Account::observe(std::slice::from_ref(&desired), &host).unwrap().remove(0);
        let change = Account::diff(&desired, &see()).unwrap().unwrap();
        assert_eq!((change.make, change.sudo, change.keys), (false, true, true));
        // A rule that visudo rejects is removed.
        let visudo = |exit: u8| {
            let text = format!(
                "#!/bin/sh\ntest -s {root}$3 && test $3 = /etc/sudoers.d/skep-pi && echo \"$3:1: bad\" >&2; exit {exit}\n",
                root = root.path().display()
            );
            crate::host::tests::write_program(&host.path("/usr/sbin/visudo"), &text);
        };
        visudo(1);
        let fault = Account::apply(&change, &host, &mut |_| ()).unwrap_err();
        assert_eq!(
            (fault.what.as_str(), fault.cause.as_str()),
            ("visudo -c", "/etc/sudoers.d/skep-pi:1: bad")
        );
        assert!(!see().sudo);
        visudo(0);
        Account::apply(&change, &host, &mut |_| ()).unwrap();
        assert_eq!(Account::diff(&desired, &see()), Ok(None));
        let read = |path: &str| host.read_text(path).unwrap().unwrap();
        assert_eq!(read("/home/pi/.ssh/authorized_keys"), "ssh-ed25519 AAAA me\n");
        assert!(read("/etc/sudoers.d/skep-pi").contains("\npi ALL=(ALL:ALL) NOPASSWD: ALL\n"));
        let mode = |path: &str| host.metadata(path).unwrap().unwrap().permissions().mode() & 0o777;
        assert_eq!((mode("/home/pi/.ssh"), mode("/etc/sudoers.d/skep-pi")), (0o700, 0o440));
        // The user's own keys stay, and the keys that skep logs in with are added.
        host.write_system_file("/home/pi/.ssh/authorized_keys", "ssh-ed25519 BBBB other").unwrap();
        let change = Account::diff(&desired, &see()).unwrap().unwrap();
        assert_eq!(Account::describe(&change).title, "give pi the keys of root");
        Account::apply(&change, &host, &mut |_| ()).unwrap();
        let keys = host.read_text("/home/pi/.ssh/authorized_keys").unwrap().unwrap();
        assert!(keys.starts_with("ssh-ed25519 BBBB other\n") && keys.lines().count() > 1, "{keys}");
        assert_eq!(Account::diff(&desired, &see()), Ok(None));
    }
}
