//! The script that Armbian's wizard runs at its end. If skep ends a wizard that has presets, skep runs the script.

use std::path::Path;

use super::presets::{KEPT, Presets};
use crate::host::{Fault, Host, systemd};

const SCRIPT: &str = "/root/provisioning.sh";

/// Exists from the end of the wizard until the script has started.
const DUE: &str = "/var/lib/skep/provisioning-due";

const UNIT: &str = "skep-provisioning.service";

pub(super) fn exists(host: &Host) -> bool {
    host.path(SCRIPT).is_file()
}

/// Notes that no wizard will run the script.
pub(super) fn take_over(host: &Host) -> Result<(), Fault> {
    if exists(host) && Presets::read(host)?.is_some_and(|presets| presets.are_of_an_owner()) {
        host.write_private(Path::new(DUE), b"")?;
    }
    Ok(())
}

pub(super) fn runs(host: &Host) -> Result<bool, Fault> {
    let state = systemd::property(host, UNIT, "ActiveState")?;
    Ok(state == "active" || state == "activating")
}

/// Starts the script with the variables of the presets, as the wizard does. Returns whether it was due.
pub(super) fn start_if_due(host: &Host) -> Result<bool, Fault> {
    if !host.path(DUE).exists() {
        return Ok(false);
    }
    let unit = format!("--unit={UNIT}");
    let service =
        ["--quiet", "--collect", &unit, "--uid=root", "--working-directory=/root", "-pKillMode=process"];
    let script = format!(". {KEPT} 2>/dev/null; . {SCRIPT}");
    // The note goes first, because the script may reboot the host at once, and must not run twice.
    host.remove_file(DUE)?;
    host.command("systemd-run").args(service).args(["bash", "-c", &script]).run()?.expect_success(SCRIPT)?;
    Ok(true)
}
