//! Opens the repository of a node with new settings. Only this makes a repository, and only `skep up` asks for it.

use super::places::SETTINGS;
use super::restic::Restic;
use super::{Settings, State, job, now};
use crate::host::Fault;

/// Makes the repository if there is none. A new machine takes over the state of the one before it.
pub(super) fn open(restic: &Restic<'_>) -> Result<(), Fault> {
    let Restic { host, settings, .. } = restic;
    check_version(&host.run("restic", &["version"])?.stdout)?;
    let repository = settings.repository(&settings.node);
    let knows_it =
        || State::read(host).ok().flatten().is_some_and(|own| own.repository == repository && !own.is_lost);
    // A new time or a new skep must not depend on a NAS that sleeps.
    let has_login = Settings::read(host, SETTINGS).is_ok_and(|old| old.secrets == settings.secrets);
    if has_login && knows_it() {
        return Ok(());
    }
    let _lock = job::lock(host, &|text| println!("{text}"))?;
    let existed = restic.exists(&settings.node)?;
    if existed && knows_it() {
        return Ok(());
    }
    let own = State::read(host).ok().flatten();
    if !existed {
        restic.run(&["init"])?;
    }
    let stored = if existed { restic.stored_state()? } else { None };
    let state = stored.unwrap_or_default().taken_over(own.as_ref());
    State { version: State::VERSION, repository, is_lost: false, ran: now(), ..state }.write(host)
}

fn check_version(printed: &str) -> Result<(), Fault> {
    let version = printed.split(' ').nth(1).unwrap_or_default();
    match version.strip_prefix("0.").and_then(|rest| rest.split('.').next()?.parse::<u32>().ok()) {
        Some(..14) => Err(Fault::new(format!("restic {version}"), "it is older than 0.14")
            .help("upgrade the system, or install a newer restic as /usr/bin/restic")),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn old_versions_are_refused() {
        let fits = |version| super::check_version(&format!("restic {version} compiled with go")).is_ok();
        assert_eq!(
            ["0.9.6", "0.12.1", "0.14.0", "0.19.1", "1.0.0"].map(fits),
            [false, false, true, true, true]
        );
    }
}
