//! First boots on a host that is a folder. Its processes are files below `/proc`, and its programs write to `/calls`.
//! The processes have no `stat`, so they count as ended, and get no signal.

use std::fs;
use std::os::unix::fs::symlink;

use super::Awaited::{OwnersScript, Wizard};
use super::*;
use crate::host::tests::{host, program};
use crate::host::{text, unix_ms};
use crate::resource::wizard::{MARKER, SKIPPED};

const SCRIPT: &str = "/usr/lib/armbian/armbian-firstlogin";
const AUTOLOGIN: &str = "/etc/systemd/system/getty@.service.d/override.conf";
const OWNERS: &str = "/root/provisioning.sh";

/// What skep looks for in the wizards of Armbian 26.11 and 26.08.
const NEW: &str = "/run/armbian-firstlogin.lock unattended";
const OLD: &str = "";

const CREDENTIALS: &str = "PRESET_ROOT_PASSWORD=a\nPRESET_USER_NAME=bee\nPRESET_USER_PASSWORD=b\n";
const PARTIAL: &str = "PRESET_USER_NAME=bee\n";

#[derive(Debug, Clone, Copy)]
enum Console {
    HasNotStarted,
    RunsWizard,
    HoldsLock,
}

/// A board that has booted this many seconds ago.
fn board(wizard: &str, presets: &str, console: Console, uptime: i64) -> (tempfile::TempDir, Host) {
    let stat = format!("1 (init) S 0{} 0 0", " 0".repeat(17));
    let (root, host) = host(&[
        (SCRIPT, wizard),
        (MARKER, presets),
        (AUTOLOGIN, "ExecStart=-/sbin/agetty --autologin root"),
        ("run/systemd/system/.keep", ""),
        ("proc/stat", &format!("btime {}\n", unix_ms() / 1000 - uptime)),
        ("proc/1/stat", &stat),
    ]);
    let systemctl = "if [ $1 = show ]; then echo LoadState=not-found; cat state 2>/dev/null || true; \
                     else echo \"$@\" >>calls; fi";
    program(&host, "systemctl", systemctl);
    program(&host, "systemd-run", "echo script >>calls; echo ActiveState=active >state");
    if !matches!(console, Console::HasNotStarted) {
        fs::create_dir_all(host.path("/proc/7/fd")).unwrap();
        fs::write(host.path("/proc/7/cmdline"), format!("bash\0{SCRIPT}\0")).unwrap();
    }
    if matches!(console, Console::HoldsLock) {
        symlink("/run/armbian-firstlogin.lock", host.path("/proc/7/fd/9")).unwrap();
    }
    (root, host)
}

fn step(host: &Host) -> Option<Awaited> {
    advance(host, &mut |_| ()).unwrap()
}

#[test]
fn only_a_wizard_that_needs_no_person_is_waited_for() {
    use Console::*;
    let all =
        format!("{CREDENTIALS}PRESET_DEFAULT_REALNAME=B\nPRESET_LOCALE=C\nSET_LANG_BASED_ON_LOCATION=y\n");
    for (wizard, presets, console, uptime, is_awaited) in [
        (NEW, "", RunsWizard, 10, false),
        (NEW, "", HoldsLock, 10, false),
        (NEW, PARTIAL, HoldsLock, 10, false),
        (NEW, CREDENTIALS, HoldsLock, 600, true),
        (NEW, CREDENTIALS, HasNotStarted, 10, true),
        (NEW, CREDENTIALS, HasNotStarted, 600, false),
        (NEW, "PRESET_CONFIGURATION=http://off", RunsWizard, 600, false),
        (OLD, "", RunsWizard, 10, false),
        (OLD, CREDENTIALS, RunsWizard, 10, false),
        (OLD, &all, RunsWizard, 600, true),
    ] {
        let (_root, host) = board(wizard, presets, console, uptime);
        let case = format!("{wizard:?} {presets:?} {console:?} {uptime}");
        assert_eq!(step(&host), is_awaited.then_some(Wizard), "{case}");
        for path in [MARKER, AUTOLOGIN] {
            assert_eq!(host.path(path).exists(), is_awaited, "{path}: {case}");
        }
        assert_eq!(host.path(SKIPPED).exists(), !is_awaited, "{case}");
        assert_eq!(text(&host, "/calls").contains("try-restart *getty@*"), !is_awaited, "{case}");
    }
}

#[test]
fn a_wizard_that_starts_long_after_the_boot_gets_time_to_take_its_lock() {
    let (_root, host) = board(NEW, CREDENTIALS, Console::RunsWizard, 600);
    let ticks_after_the_boot = 599 * 100;
    fs::write(host.path("/proc/7/stat"), format!("7 (bash) S 0{} {ticks_after_the_boot} 0", " 0".repeat(17)))
        .unwrap();
    assert_eq!(step(&host), Some(Wizard));
}

#[test]
fn a_copy_of_the_images_own_settings_counts_as_no_presets() {
    let (_root, host) = board(OLD, "", Console::RunsWizard, 600);
    host.remove_file(MARKER).unwrap();
    host.write_private(KEPT_PRESETS.as_ref(), b"SET_LANG_BASED_ON_LOCATION=n\n").unwrap();
    fs::write(host.path(OWNERS), "").unwrap();
    assert_eq!(step(&host), Some(Wizard));
}

#[test]
fn the_owners_script_runs_once_if_skep_ends_a_wizard_with_presets() {
    for (presets, runs) in [(PARTIAL, 1), ("SET_LANG_BASED_ON_LOCATION=n\n", 0)] {
        let (_root, host) = board(NEW, presets, Console::RunsWizard, 10);
        fs::write(host.path(OWNERS), "").unwrap();
        assert_eq!([step(&host), step(&host)], [(runs == 1).then_some(OwnersScript); 2]);
        host.remove_file("/state").unwrap();
        assert_eq!(step(&host), None);
        assert_eq!(text(&host, "/calls").matches("script").count(), runs);
    }
}

#[test]
fn a_wizard_that_has_finished_is_not_repeated_although_a_daemon_keeps_its_lock() {
    let (_root, host) = board(NEW, CREDENTIALS, Console::HoldsLock, 10);
    fs::write(host.path(OWNERS), "").unwrap();
    assert_eq!(step(&host), Some(Wizard));
    host.remove_file(MARKER).unwrap();
    assert_eq!(step(&host), None);
    assert!(!host.path(SKIPPED).exists() && !text(&host, "/calls").contains("script"));
}

#[test]
fn an_old_wizard_without_its_marker_may_run_the_owners_script() {
    let (_root, host) = board(OLD, "", Console::RunsWizard, 600);
    host.remove_file(MARKER).unwrap();
    fs::write(host.path(OWNERS), "").unwrap();
    assert_eq!(step(&host), Some(Wizard));
    host.remove_file(OWNERS).unwrap();
    assert_eq!(step(&host), None);
}

#[test]
fn another_system_is_left_alone() {
    let (_root, host) = host(&[(AUTOLOGIN, "ExecStart=-/sbin/agetty --autologin pi")]);
    assert_eq!(step(&host), None);
    assert!(host.path(AUTOLOGIN).exists());
}
