//! A unit of systemd that belongs to skep, together with the files that it reads.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::text::changed_meanwhile;
use crate::host::{Fault, Host, systemd};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

/// The unit `NAME.service` with the folder `/etc/NAME`. It runs with exactly these files, or it does not exist.
pub enum OwnUnit {}

/// The texts of the unit's file and of the files in its folder, by their paths. Empty if there is no such unit.
pub type Files = BTreeMap<PathBuf, String>;

/// A unit as it should be.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// Its name without `.service`.
    pub name: String,
    /// Its files.
    pub files: Files,
    /// A script for `sh` that tests the new files before any is written. It runs in a folder with copies of them. Its
    /// output on standard error is the cause of a failure, and that on standard output the advice.
    pub check: String,
}

/// The observed state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// Its files.
    pub files: Files,
    /// Whether it runs with them, and starts at boot.
    pub runs: bool,
}

/// A unit to set up, to change, to start or to remove.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The unit afterwards.
    pub after: Desired,
    /// Its files before.
    pub before: Files,
}

/// The path of a unit's own file.
pub fn unit_file(name: &str) -> PathBuf {
    format!("{}/{name}.service", systemd::UNITS).into()
}

/// The folder with its other files.
pub fn folder(name: &str) -> PathBuf {
    format!("/etc/{name}").into()
}

/// Whether a unit exists and does not run. systemd removes its folder in `/run` when it stops.
pub(crate) fn is_off(name: &str, host: &Host) -> bool {
    host.path(unit_file(name)).exists() && !host.path(format!("/run/{name}")).exists()
}

/// This file exists while the unit may run with other files than those on the disk. A reboot ends both.
fn mark(name: &str) -> String {
    format!("/run/{name}.unread")
}

impl Kind for OwnUnit {
    type Key = String;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(desired: &Desired) -> String {
        desired.name.clone()
    }

    fn observe_one(name: &String, host: &Host) -> Result<Observed, Fault> {
        let (folder, mut files) = (folder(name), Files::new());
        let names = host.names(&folder.to_string_lossy())?;
        let own = names.iter().filter(|name| !name.starts_with('.')).map(|name| folder.join(name));
        for path in own.chain([unit_file(name)]) {
            files.extend(host.read_text(&path)?.map(|text| (path, text)));
        }
        if files.is_empty() {
            return Ok(Observed::default());
        }
        let state =
            systemd::show(host, &[&format!("{name}.service")], "UnitFileState,ActiveState")?.remove(0);
        let is =
            |key: &str, wanted: &[&str]| state.get(key).is_some_and(|value| wanted.contains(&value.as_str()));
        let runs = is("UnitFileState", &["enabled"]) && is("ActiveState", &["active", "reloading"]);
        Ok(Observed { files, runs: runs && host.metadata(mark(name))?.is_none() })
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        let is_right = desired.files == observed.files && (observed.runs || desired.files.is_empty());
        Ok((!is_right).then(|| Change { after: desired.clone(), before: observed.files.clone() }))
    }

    fn apply(change: &Change, host: &Host, _: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        let (Desired { name, files, .. }, before) = (&change.after, &change.before);
        let now = Self::observe_one(name, host)?;
        let is_foreign = |(path, text): &(&PathBuf, &String)| {
            ![before, files].iter().any(|known| known.get(*path) == Some(text))
        };
        if let Some((path, _)) = now.files.iter().find(is_foreign) {
            return Err(changed_meanwhile(path));
        }
        check(&change.after, host)?;
        switch(name, &now, files, host).inspect_err(|_| {
            let _ = Self::observe_one(name, host).and_then(|now| switch(name, &now, before, host));
        })?;
        Ok(change.clone())
    }

    fn undo(Change { after, before }: &Change) -> Option<Change> {
        let back = Desired { name: after.name.clone(), files: before.clone(), check: String::new() };
        (*before != after.files).then(|| Change { after: back, before: after.files.clone() })
    }

    fn key_of(change: &Change) -> Option<String> {
        Some(change.after.name.clone())
    }

    /// The files belong to skep, so a unit is removed also if a later run has changed them.
    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let Desired { name, files, .. } = &change.after;
        match files.is_empty() || [files, &change.before].contains(&&observed.files) {
            true => Remainder::of(Self::diff(&change.after, observed).ok().flatten()),
            false => Remainder::foreign(format!("{name}.service was changed since")),
        }
    }

    fn describe(Change { after: Desired { name, files, .. }, before }: &Change) -> Description {
        let verb = match () {
            () if files.is_empty() => "stop and remove",
            () if before.is_empty() => "set up and start",
            () if before == files => "enable and start",
            () => "change",
        };
        let text = |files: &'_ Files, path: &Path| files.get(path).cloned();
        let changes = before.keys().chain(files.keys()).filter_map(|path| {
            TextChange::between(path, text(before, path).as_deref(), text(files, path).as_deref())
        });
        let text = changes.min_by_key(|change| change.path.extension().is_none_or(|end| end != "conf"));
        Description { text, ..Description::line(format!("{verb} {name}.service")) }
    }
}

fn check(Desired { name, files, check }: &Desired, host: &Host) -> Result<(), Fault> {
    if check.is_empty() || files.is_empty() {
        return Ok(());
    }
    let copies = PathBuf::from(format!("/run/{name}.new"));
    for (path, text) in files {
        host.write_system_file(copies.join(path.file_name().unwrap_or_default()), text)?;
    }
    let output = host.command("sh").args(["-c", check]).folder(&host.path(&copies)).run();
    let _ = std::fs::remove_dir_all(host.path(&copies));
    let output = output?;
    if output.success() {
        return Ok(());
    }
    Err(Fault::new(format!("{name}.service is not changed"), output.last_words()).help(output.stdout.trim()))
}

/// Lets the unit run with these files. Without files, it stops first. The unit's own file is written last and removed
/// last, so a unit that exists has its other files, and a run that was killed finds what is left.
fn switch(name: &str, now: &Observed, files: &Files, host: &Host) -> Result<(), Fault> {
    let (unit, own) = (format!("{name}.service"), unit_file(name));
    if files.is_empty() {
        systemd::turn(host, "stop", &unit)?;
        systemd::set_enabled_before_reload(host, &unit, false)?;
    }
    host.write_system_file(mark(name), "")?;
    let mut paths: Vec<_> = now.files.keys().chain(files.keys()).collect();
    paths.sort_by_key(|path| (**path == own, *path));
    paths.dedup();
    for path in paths.into_iter().filter(|path| now.files.get(*path) != files.get(*path)) {
        files.get(path).map_or_else(|| host.remove_file(path), |text| host.write_system_file(path, text))?;
    }
    if files.is_empty() {
        let _ = std::fs::remove_dir(host.path(folder(name)));
        systemd::daemon_reload(host)?;
    } else if now.runs && now.files.get(&own) == files.get(&own) {
        systemd::turn(host, "reload", &unit)?;
    } else {
        systemd::set_enabled(host, &unit, true)?;
        systemd::turn(host, "restart", &unit)?;
    }
    host.remove_file(mark(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unit(text: &str) -> Desired {
        let files =
            [(folder("u").join("a.sh"), "a"), (folder("u").join("u.conf"), text), (unit_file("u"), "u")];
        let files =
            files.into_iter().filter(|_| !text.is_empty()).map(|(path, text)| (path, text.to_owned()));
        Desired { name: "u".to_owned(), files: files.collect(), check: String::new() }
    }

    fn has(text: &str, runs: bool) -> Observed {
        Observed { files: unit(text).files, runs }
    }

    #[test]
    fn the_plan_shows_the_configuration() {
        for (wanted, observed, title) in [
            ("", has("", false), None),
            ("1", has("1", true), None),
            ("1", has("1", false), Some("enable and start u.service")),
            ("1", has("", false), Some("set up and start u.service")),
            ("2", has("1", true), Some("change u.service")),
            ("", has("1", false), Some("stop and remove u.service")),
        ] {
            let shown =
                OwnUnit::diff(&unit(wanted), &observed).unwrap().map(|change| OwnUnit::describe(&change));
            assert_eq!(shown.as_ref().map(|shown| shown.title.as_str()), title);
            assert!(shown.and_then(|shown| shown.text).is_none_or(|text| text.path.ends_with("u.conf")));
        }
    }

    #[test]
    fn an_undo_removes_a_changed_unit_but_does_not_put_old_files_over_it() {
        let back = |before| OwnUnit::undo(&Change { after: unit("2"), before: unit(before).files }).unwrap();
        let removal = OwnUnit::rest(&back(""), &has("3", true)).change.unwrap();
        assert_eq!((removal.before, removal.after), (unit("3").files, unit("")));
        assert_eq!(OwnUnit::rest(&back("1"), &has("2", true)).change.unwrap().after, unit("1"));
        assert_eq!(OwnUnit::rest(&back("1"), &has("3", true)).foreign, ["u.service was changed since"]);
    }
}
