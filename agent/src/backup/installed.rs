//! What a node has of the backups. Plans, the status and audits read this.

use std::fs;

use serde::{Deserialize, Serialize};

use super::places::{PROGRAM, SERVICE, SETTINGS, TIMER};
use super::{Settings, State};
use crate::host::{Host, text};
use crate::resource::file::sha256;

const ENABLED: [&str; 2] = [
    "/etc/systemd/system/timers.target.wants/skep-backup.timer",
    "/etc/systemd/system/timers.target.wants/skep-backup-again.timer",
];

/// The backups of a node. This contains no secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installed {
    /// The [`Installed::sum_of`] its files.
    pub sum: String,
    /// The slow hash of its password and credentials. Empty if it has no password.
    pub secrets: String,
    /// Whether its program is the agent that reads this, and its timer is as the settings say.
    pub is_current: bool,
    /// Whether a timer should start the backups.
    pub is_scheduled: bool,
    /// The results so far.
    pub state: State,
    /// Those for the targets after the first one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further: Vec<State>,
}

impl Installed {
    /// None if the host has no settings, or if this process is not root and cannot read them.
    pub(crate) fn read(host: &Host) -> Option<Self> {
        fs::read_dir(host.path(SETTINGS)).ok()?;
        let settings = Settings::read(host, SETTINGS).unwrap_or_default();
        let [settings_text, service, timer] =
            [&format!("{SETTINGS}/settings.json"), SERVICE, TIMER].map(|path| text(host, path));
        let state = |target| {
            State::required(host, target).unwrap_or_else(|fault| State {
                is_lost: true,
                failure: Some(fault.help("run `skep up`")),
                ..State::default()
            })
        };
        let has_password = host.path(SETTINGS).join("password").is_file();
        Some(Self {
            sum: Self::sum_of([&settings_text, &service, &timer]),
            secrets: if has_password { settings.secrets } else { String::new() },
            is_current: ENABLED.iter().all(|link| host.path(link).exists() == settings.is_scheduled)
                && host.is_this_program(PROGRAM),
            is_scheduled: settings.is_scheduled,
            state: state(0),
            further: (1..=settings.further.len()).map(state).collect(),
        })
    }

    /// The results for each target.
    pub fn states(&self) -> impl Iterator<Item = &State> {
        [&self.state].into_iter().chain(&self.further)
    }

    /// One sum for the texts of the settings, the service and the timer.
    pub fn sum_of(texts: [&str; 3]) -> String {
        sha256(texts.concat().as_bytes())
    }
}
