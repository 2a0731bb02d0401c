//! Armbian's wizard for the first login, which the image starts on its consoles.
//!
//! With complete presets, the wizard works alone, and skep waits: a wizard that is killed half-way leaves half a user or
//! half a package. Any other wizard waits for a person sooner or later, so skep ends it. Both are decided from Armbian's
//! marker, lock and presets, and not from what a process seems to do.

use std::path::Path;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use skep_wait::Wait;

use super::owners_script;
use super::presets::{OpenQuestions, Presets};
use crate::host::{Fault, Host, consoles, processes, systemd, text, unix_ms};
use crate::resource::wizard::{MARKER, SKIPPED, autologins};

const SCRIPT: &str = "/usr/lib/armbian/armbian-firstlogin";

/// Since Armbian 26.11, the wizard that is at work has this file open.
const LOCK: &str = "/run/armbian-firstlogin.lock";

/// The wizard with pages, on a console or on a desktop.
const GUI: &str = "armbian-firstrun-gui";
const GUI_UNIT: &str = "armbian-firstrun-gui.service";

/// A wizard is at work this soon after the boot, or after its own start, in milliseconds.
const START_LIMIT: i64 = 120_000;

/// How long a wizard may take to end after a hang-up.
const HANG_UP_LIMIT: Duration = Duration::from_secs(5);

pub(super) fn exists(host: &Host) -> bool {
    host.path(SCRIPT).exists() || host.path(MARKER).exists()
}

/// Whether a wizard is at work, or about to begin, and needs no person.
pub(super) fn finishes_alone(host: &Host) -> Result<bool, Fault> {
    if host.path(SKIPPED).exists() && !host.path(MARKER).exists() {
        return Ok(false);
    }
    let script = text(host, SCRIPT);
    let open_questions =
        if script.contains("unattended") { OpenQuestions::GetDefaults } else { OpenQuestions::AreAsked };
    let needs_no_person = match Presets::read(host)? {
        Some(presets) => presets.are_complete(open_questions, host),
        // Wizards before Armbian 26.08 remove the marker first, and then run the owner's script.
        None => owners_script::exists(host),
    };
    Ok(needs_no_person && (is_at_work(host) || is_about_to_begin(host)?))
}

fn is_at_work(host: &Host) -> bool {
    if text(host, SCRIPT).contains(LOCK) {
        // A daemon that the owner's script has started may keep the lock open for ever.
        host.path(MARKER).exists() && processes::all(host).any(|pid| has_lock_open(host, pid))
    } else {
        processes::all(host).any(|pid| is_wizard(host, pid))
    }
}

/// A wizard that has begun holds the lock, and removes the automatic logins.
fn is_about_to_begin(host: &Host) -> Result<bool, Fault> {
    if !host.path(SCRIPT).exists() || !host.path(MARKER).exists() {
        return Ok(false);
    }
    let is_young =
        |pid| processes::started_at(host, pid).is_some_and(|start| unix_ms() - start < START_LIMIT);
    let console_may_start_one = is_young(1) && !autologins(host)?.is_empty();
    Ok(console_may_start_one || processes::all(host).any(|pid| is_wizard(host, pid) && is_young(pid)))
}

/// An attempt to take the lock could turn away a wizard that starts at that moment.
fn has_lock_open(host: &Host, pid: u32) -> bool {
    processes::open_files(host, pid).any(|file| file == Path::new(LOCK))
}

/// A script is the first argument of its interpreter.
fn is_wizard(host: &Host, pid: u32) -> bool {
    let command = text(host, &format!("/proc/{pid}/cmdline"));
    let mut words = command.split('\0');
    let (program, script) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let is_gui = |word: &str| Path::new(word).ends_with(GUI);
    (program.ends_with("sh") && script == SCRIPT) || is_gui(program) || is_gui(script)
}

/// Ends the wizard for good, in whatever form it runs, and closes the consoles.
pub(super) fn end(host: &Host) -> Result<(), Fault> {
    let is_unfinished = host.path(MARKER).exists() || is_at_work(host);
    let wizards = if is_unfinished { with_children(host) } else { Vec::new() };
    if is_unfinished {
        host.write_private(Path::new(SKIPPED), b"")?;
        owners_script::take_over(host)?;
        // Without the marker, no other wizard begins.
        host.remove_file(MARKER)?;
        systemd::set_enabled(host, GUI_UNIT, false)?;
    }
    let autologins = autologins(host)?;
    for path in &autologins {
        host.remove_file(path)?;
    }
    if !autologins.is_empty() {
        systemd::daemon_reload(host)?;
    }
    systemd::turn(host, "stop", GUI_UNIT)?;
    hang_up(host, &wizards);
    let may_be_open = is_unfinished || !autologins.is_empty() || consoles::has_root(host);
    // If skep itself runs on this host, a console may be its own. The plan then lists the open ones.
    if may_be_open && !processes::runs(host, "skep") {
        consoles::restart(host)?;
    }
    Ok(())
}

/// The wizards of all consoles and logins, with everything that they have started.
fn with_children(host: &Host) -> Vec<u32> {
    let mut found = Vec::from_iter(processes::all(host).filter(|pid| is_wizard(host, *pid)));
    let mut next = 0;
    while let Some(&parent) = found.get(next) {
        let new = Vec::from_iter(processes::children(host, parent).filter(|child| !found.contains(child)));
        found.extend(new);
        next += 1;
    }
    found
}

fn hang_up(host: &Host, pids: &[u32]) {
    let living = || pids.iter().copied().filter(|pid| processes::is_alive(host, *pid));
    let send = |signal| living().for_each(|pid| _ = kill(Pid::from_raw(pid.cast_signed()), signal));
    send(Signal::SIGHUP);
    let wait = Wait::new("the wizard to end", HANG_UP_LIMIT).every(Duration::from_millis(50));
    while living().next().is_some() && wait.goes_on_blocking() {}
    send(Signal::SIGKILL);
}
