//! Kernel parameters that enable cgroup controllers. Containers need these controllers, and many boards boot without
//! them.
//!
//! The running kernel alone shows whether a controller is missing. The boot files only decide what the next boot gets.

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::reboot::boot_id;
use crate::host::{Fault, Host};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

mod edit;
pub mod outlook;
mod place;
pub mod switch;
#[cfg(test)]
pub(super) mod tests;

pub use outlook::BootAction;
pub(crate) use place::FILES;
pub use place::{BootSettings, Loader};

/// Controllers that a kernel parameter can enable. All others depend on the kernel's configuration.
pub const SWITCHED: [&str; 2] = ["memory", "cpuset"];

/// This file records in which boot the boot files were last changed. It holds the version of its format, and the
/// kernel's ID of that boot. The times of the boot files are not enough: the clock may have been wrong, and anybody may
/// touch a file.
const NOTE: &str = "/var/lib/skep/boot";
/// The format version of the note. Notes of other versions are ignored.
const NOTE_FORM: &str = "1 ";

/// skep reads only the words of a command line that contain this. Other words may be secret.
const CGROUP_PREFIX: &str = "cgroup_";

/// The cgroup controllers that the running kernel should have. skep enables them in the file that holds the command
/// line of the next boot. The change takes effect with a reboot, which is a separate step.
pub enum Boot {}

/// What to observe.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Key {
    /// The running kernel, and the boot files if the kernel lacks a controller.
    Running,
    /// These boot files, even if the kernel lacks nothing.
    Files(BootSettings),
}

/// The controllers that the running kernel should have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// Their names, from [`SWITCHED`].
    pub controllers: Vec<String>,
}

/// The observed state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// Controllers of [`SWITCHED`] that the running kernel lacks.
    pub missing: Vec<String>,
    /// The running kernel's release.
    pub release: String,
    /// Words of the running kernel's command line that are about cgroups.
    pub command_line: Vec<String>,
    /// The file with the next boot's command line. None if skep finds no boot file that it knows.
    pub place: Option<BootSettings>,
    /// The texts of the files of `place`, in their order.
    pub texts: Vec<Option<String>>,
    /// Words about cgroups in the file that the boot loader's program generates from the files of `place`.
    pub made: Vec<String>,
    /// Whether the host was rebooted since the files were changed. None without a valid note about that.
    pub rebooted: Option<bool>,
}

/// A change of the boot files, or a check of the running kernel after a reboot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Change the boot files.
    Edit(Edit),
    /// Check that the running kernel has these controllers.
    Check {
        /// Their names.
        controllers: Vec<String>,
    },
}

/// A change of the files that hold the next boot's command line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    /// The boot loader and its file.
    pub place: BootSettings,
    /// The controllers to enable.
    pub controllers: Vec<String>,
    /// The changes of the files. Empty if only the boot loader's program has to run, or only the boot has to be noted.
    pub files: Vec<TextChange>,
    /// Whether this restores the former files.
    #[serde(default)]
    pub back: bool,
}

impl Kind for Boot {
    type Key = Key;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(_: &Desired) -> Key {
        Key::Running
    }

    fn observe_one(key: &Key, host: &Host) -> Result<Observed, Fault> {
        let missing = missing(host);
        let place = match key {
            Key::Running if missing.is_empty() => return Ok(Observed::default()),
            Key::Running => BootSettings::of(|path| host.path(path).exists(), model(host).as_deref()),
            Key::Files(place) => Some(place.clone()),
        };
        observe(missing, place, host)
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        match outlook::outlook(&desired.controllers, observed)? {
            BootAction::Edit(edit) => Ok(Some(Change::Edit(edit))),
            BootAction::Fine | BootAction::Due(_) | BootAction::Unfixable(_) => Ok(None),
        }
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        match change {
            Change::Edit(edit) => make(edit, host, progress)?,
            Change::Check { controllers } => check(controllers, host)?,
        }
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        let Change::Edit(edit) = receipt else { return None };
        let files: Vec<_> = edit.files.iter().map(TextChange::reversed).collect();
        (!files.is_empty()).then(|| Change::Edit(Edit { files, back: !edit.back, ..edit.clone() }))
    }

    fn key_of(change: &Change) -> Option<Key> {
        Some(match change {
            Change::Edit(edit) => Key::Files(edit.place.clone()),
            Change::Check { .. } => Key::Running,
        })
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let edit = match change {
            Change::Edit(edit) => edit,
            Change::Check { controllers } => {
                let lacks = controllers.iter().any(|name| observed.missing.contains(name));
                return Remainder::of(lacks.then(|| change.clone()));
            }
        };
        let mut foreign = Vec::new();
        let paths = edit.place.files();
        let now = |file: &TextChange| {
            let place = paths.iter().position(|path| Path::new(path) == file.path);
            place.and_then(|place| observed.texts.get(place)?.as_deref())
        };
        let files: Vec<_> = edit.files.iter().filter_map(|file| file.rest(now(file), &mut foreign)).collect();
        // The files were changed, but the run ended before the boot loader's program had run.
        let knows = edit.place.knows(&observed.made, &edit.controllers);
        let stale = foreign.is_empty() && edit.place.program().is_some() && knows == edit.back;
        let unnoted = foreign.is_empty() && !edit.back && observed.rebooted.is_none();
        let needed = !files.is_empty() || stale || unnoted;
        Remainder { change: needed.then(|| Change::Edit(Edit { files, ..edit.clone() })), foreign }
    }

    fn describe(change: &Change) -> Description {
        let edit = match change {
            Change::Edit(edit) => edit,
            Change::Check { controllers } => {
                return Description::line(format!("check the kernel for {}", controllers_named(controllers)));
            }
        };
        let named = controllers_named(&edit.controllers);
        let what = match (edit.back, &edit.files[..], edit.place.program()) {
            (false, [], None) => format!("note that the next boot should enable {named}"),
            (false, ..) => format!("enable {named} at boot"),
            (true, ..) => format!("no longer enable {named} at boot"),
        };
        let run = edit.place.program().map(|program| format!(", with {program}")).unwrap_or_default();
        Description { text: edit.files.first().cloned(), ..Description::line(format!("{what}{run}")) }
    }
}

/// `the memory controller of cgroups`.
pub fn controllers_named(controllers: &[String]) -> String {
    let plural = if controllers.len() == 1 { "" } else { "s" };
    format!("the {} controller{plural} of cgroups", controllers.join(" and "))
}

fn missing(host: &Host) -> Vec<String> {
    let (_, has) = crate::host::cgroups::controllers(host);
    SWITCHED.into_iter().filter(|name| !has.iter().any(|has| has == name)).map(str::to_owned).collect()
}

/// The model name that the firmware gives the machine.
fn model(host: &Host) -> Option<String> {
    let model = host.read_text("/proc/device-tree/model").ok()??;
    Some(model.trim_end_matches('\0').trim().to_owned())
}

fn observe(missing: Vec<String>, place: Option<BootSettings>, host: &Host) -> Result<Observed, Fault> {
    let paths = place.as_ref().map(BootSettings::files).unwrap_or_default();
    let made = place.as_ref().and_then(BootSettings::made);
    Ok(Observed {
        missing,
        release: host.read_text("/proc/sys/kernel/osrelease")?.unwrap_or_default().trim().to_owned(),
        command_line: cgroup_words(&host.read_text("/proc/cmdline")?.unwrap_or_default()),
        texts: paths.iter().map(|path| host.read_text(path)).collect::<Result<_, _>>()?,
        made: made
            .map_or(Ok(None), |path| host.read_text(path))?
            .map(|text| cgroup_words(&text))
            .unwrap_or_default(),
        rebooted: rebooted(host)?,
        place,
    })
}

/// The words about cgroups, each once.
fn cgroup_words(text: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for word in text.split_whitespace().filter(|word| word.contains(CGROUP_PREFIX)) {
        if !words.iter().any(|known| known == word) {
            words.push(word.to_owned());
        }
    }
    words
}

/// Whether the host was rebooted since the note was written. None without a valid note.
fn rebooted(host: &Host) -> Result<Option<bool>, Fault> {
    let note = host.read_text(NOTE)?;
    let noted = note.as_deref().and_then(|note| note.strip_prefix(NOTE_FORM)).map(str::trim);
    noted.map(|noted| Ok(noted != boot_id(host)?)).transpose()
}

/// Changes the files, with a backup next to each, and runs the boot loader's program. If that fails, the former files
/// are restored.
fn make(edit: &Edit, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<(), Fault> {
    if let Some(program) = edit.place.program()
        && !host.has_program(program)
    {
        return Err(Fault::new(
            program,
            "is not installed, but the boot loader needs it; nothing was changed",
        )
        .help(
            "install it, or write `boot: {manage: false}` in the inventory \
                   and change the command line by hand",
        ));
    }
    // The note comes before the files. If the run is killed in between, the next plan changes the files. If an old note
    // were still there after the files have changed, skep would believe that a reboot had not helped.
    host.write_system_file(NOTE, &format!("{NOTE_FORM}{}\n", boot_id(host)?))?;
    for file in &edit.files {
        if !edit.back {
            back_up(file, host)?;
        }
        file.make(host)?;
    }
    if let Some(program) = edit.place.program() {
        progress(Progress::text(format!("running {program}")));
        refresh(edit, program, host).map_err(|fault| roll_back(edit, host, fault))?;
    }
    if edit.back {
        for file in &edit.files {
            drop_backup(file, host)?;
        }
        host.remove_file(NOTE)?;
    }
    Ok(())
}

fn refresh(edit: &Edit, program: &str, host: &Host) -> Result<(), Fault> {
    host.run(program, &[])?.expect_success(program)?;
    let made = edit.place.made().map_or(Ok(None), |path| host.read_text(path))?.unwrap_or_default();
    if edit.back || edit.place.knows(&cgroup_words(&made), &edit.controllers) {
        return Ok(());
    }
    let path = edit.place.made().unwrap_or_default();
    Err(Fault::new(path, format!("{program} did not enable {}", controllers_named(&edit.controllers))).help(
        format!(
            "find out what else sets the kernel's command line: \
             `grep -rnE 'PARAMETERS|CMDLINE' /etc/default`, `{program}`"
        ),
    ))
}

/// Where the former text of a boot file is kept.
fn backup(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".before-skep");
    name.into()
}

/// The backup is next to the file. If the board does not boot, people find the backup with a card reader.
fn back_up(file: &TextChange, host: &Host) -> Result<(), Fault> {
    let (Some(before), Some(there)) = (&file.before, host.metadata(&file.path)?) else { return Ok(()) };
    // After an interrupted run, the file is changed already, and the backup exists.
    if host.read_text(&file.path)?.as_ref() != Some(before) {
        return Ok(());
    }
    let mode = there.permissions().mode() & 0o7777;
    host.write_atomically(backup(&file.path), before.as_bytes(), mode, there.uid(), there.gid())
}

/// Removes the backup of a file that has its former text again.
fn drop_backup(file: &TextChange, host: &Host) -> Result<(), Fault> {
    let backup = backup(&file.path);
    if host.read_text(&backup)? == file.after { host.remove_file(backup) } else { Ok(()) }
}

fn roll_back(edit: &Edit, host: &Host, fault: Fault) -> Fault {
    let back = edit.files.iter().try_for_each(|file| file.reversed().make(host));
    // If the program fails again, it leaves its own file unchanged, and that file is still right.
    let _ = edit.place.program().map(|program| host.run(program, &[]));
    let outcome = match back {
        Ok(()) => "the files are as they were before".to_owned(),
        Err(second) => format!("restoring the files failed too: {}", second.cause),
    };
    Fault { cause: format!("{}\n{outcome}", fault.cause), ..fault }
}

/// Checks the running kernel, not the boot files.
fn check(controllers: &[String], host: &Host) -> Result<(), Fault> {
    let missing: Vec<_> = missing(host).into_iter().filter(|name| controllers.contains(name)).collect();
    if missing.is_empty() {
        // The note is no longer needed. It must not count for a later change of the files.
        return host.remove_file(NOTE);
    }
    let place = BootSettings::of(|path| host.path(path).exists(), model(host).as_deref());
    let seen = observe(missing.clone(), place, host)?;
    let Problem { message, help } = outlook::still_lacking(&missing, &seen);
    Err(Fault::new(controllers_named(&missing), message).help(help))
}
