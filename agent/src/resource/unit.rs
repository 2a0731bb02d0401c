//! The state of systemd units.

use serde::{Deserialize, Serialize};

use super::Effect;
use crate::host::{Fault, Host, systemd};
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// A systemd unit that should be enabled, running, or not.
pub enum Unit {}

/// A unit as it should be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// Its full name: `docker.service`.
    pub name: String,
    /// Whether it should start at boot. None leaves this as it is.
    pub enabled: Option<bool>,
    /// Whether it should run now. None leaves this as it is.
    pub active: Option<bool>,
}

/// The observed state, from systemd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// `LoadState`: `loaded`, `masked`, or `not-found` if its package is not installed yet.
    pub load: String,
    /// `UnitFileState`: `enabled`, `disabled`, `static`, …; empty if the unit has no file.
    pub enabled: String,
    /// `ActiveState`: `active`, `inactive`, `failed`, …. An engine that waits for other units is `activating` too.
    pub active: String,
    /// Whether it is masked only because its package was removed. The next package with this unit unmasks it.
    #[serde(default)]
    pub masked_by_package: bool,
}

/// Where Debian's packages note the units that they mask when they are removed.
pub(crate) const MASKED_BY_PACKAGES: &str = "/var/lib/systemd/deb-systemd-helper-masked";

/// A unit to enable or disable, to start or stop.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Its full name.
    pub name: String,
    /// Enable it, or disable it.
    pub enable: Option<bool>,
    /// Start it, or stop it.
    pub start: Option<bool>,
    /// The state before.
    pub before: Observed,
}

/// Whether systemd will start a unit once the units before it are done.
fn is_queued(host: &Host, name: &str) -> bool {
    let jobs = host.run("systemctl", &["list-jobs", "--no-legend", "--", name]);
    jobs.is_ok_and(|jobs| jobs.stdout.split_whitespace().any(|word| word == "start"))
}

impl Kind for Unit {
    type Key = String;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(desired: &Desired) -> String {
        desired.name.clone()
    }

    fn observe(keys: &[String], host: &Host) -> Result<Vec<Observed>, Fault> {
        let units: Vec<&str> = keys.iter().map(String::as_str).collect();
        let states = systemd::show(host, &units, "LoadState,UnitFileState,ActiveState")?;
        let observed = states.into_iter().zip(keys).map(|(mut state, name)| {
            let load = state.remove("LoadState").unwrap_or_default();
            let active = state.remove("ActiveState").unwrap_or_default();
            let may_wait = name == "docker.service" && load == "loaded" && active == "inactive";
            Ok(Observed {
                load,
                enabled: state.remove("UnitFileState").unwrap_or_default(),
                active: if may_wait && is_queued(host, name) { "activating".to_owned() } else { active },
                masked_by_package: host.metadata(format!("{MASKED_BY_PACKAGES}/{name}"))?.is_some(),
            })
        });
        observed.collect()
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        let wants_it = desired.enabled == Some(true) || desired.active == Some(true);
        if wants_it && observed.is_masked() {
            return Err(masked(&desired.name));
        }
        let enable = desired.enabled.filter(|enabled| *enabled != observed.starts_at_boot(*enabled));
        let start = desired.active.filter(|active| *active != observed.runs());
        let wanted = enable.is_some() || start.is_some();
        Ok(wanted.then(|| Change { name: desired.name.clone(), enable, start, before: observed.clone() }))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        if let Some(enable) = change.enable {
            systemd::set_enabled(host, &change.name, enable)?;
        }
        if let Some(start) = change.start {
            let (verb, doing) = if start { ("start", "starting") } else { ("stop", "stopping") };
            progress(Progress::text(format!("{doing} {}", change.name)));
            systemd::turn(host, verb, &change.name).inspect_err(|_| {
                // A unit that does not start now should not start at the next boot either, unless it was enabled
                // before.
                if let Some(enable) = change.enable {
                    let _ = systemd::set_enabled(host, &change.name, !enable);
                }
            })?;
        }
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        let reverse = |done: Option<bool>| done.map(|done| !done);
        let before = Observed {
            load: receipt.before.load.clone(),
            enabled: receipt
                .enable
                .map_or(receipt.before.enabled.clone(), |on| word(on, "enabled", "disabled")),
            active: receipt.start.map_or(receipt.before.active.clone(), |on| word(on, "active", "inactive")),
            masked_by_package: false,
        };
        (receipt.enable.is_some() || receipt.start.is_some()).then(|| Change {
            name: receipt.name.clone(),
            enable: reverse(receipt.enable),
            start: reverse(receipt.start),
            before,
        })
    }

    fn key_of(change: &Change) -> Option<String> {
        Some(change.name.clone())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        // A unit whose package is gone neither runs nor starts.
        if observed.load == "not-found" && change.enable != Some(true) && change.start != Some(true) {
            return Remainder::of(None);
        }
        let enable = change.enable.filter(|enable| *enable != observed.starts_at_boot(*enable));
        let start = change.start.filter(|start| *start != observed.runs());
        let needed = enable.is_some() || start.is_some();
        if needed && observed.is_masked() {
            return Remainder::foreign(format!("{} was masked since", change.name));
        }
        Remainder::of(needed.then(|| Change { enable, start, before: observed.clone(), ..change.clone() }))
    }

    fn describe(change: &Change) -> Description {
        let enable = change.enable.map(|on| word(on, "enable", "disable"));
        let start = change.start.map(|on| word(on, "start", "stop"));
        let verbs: Vec<String> = enable.into_iter().chain(start).collect();
        let effect =
            if change.start == Some(false) { Effect::Stops(change.name.clone()) } else { Effect::None };
        Description { effect, ..Description::line(format!("{} {}", verbs.join(" and "), change.name)) }
    }
}

impl Observed {
    /// Whether it starts at boot. Units that cannot be enabled (`static`, `generated`, …) need no change, so the answer
    /// is `wanted`.
    fn starts_at_boot(&self, wanted: bool) -> bool {
        match self.enabled.as_str() {
            "enabled" => true,
            // systemd only knows `linked` units, but does not start them at boot. A `-runtime` state is gone after the
            // next boot.
            "disabled" | "masked" | "linked" | "linked-runtime" | "enabled-runtime" | "" => false,
            _ => wanted,
        }
    }

    /// Whether somebody has masked the unit, so that it cannot start. If its package was removed, the mask does not
    /// count, because a new package removes it.
    pub fn is_masked(&self) -> bool {
        !self.masked_by_package && (self.load == "masked" || self.enabled.starts_with("masked"))
    }

    /// Whether the unit runs.
    pub fn runs(&self) -> bool {
        matches!(self.active.as_str(), "active" | "reloading" | "refreshing")
    }
}

/// The problem of a unit that somebody has masked.
pub fn masked(unit: &str) -> Problem {
    Problem {
        message: format!("{unit} is masked on the host, so it cannot start"),
        help: format!("run `systemctl unmask {unit}` there if skep may start it"),
    }
}

fn word(on: bool, yes: &str, no: &str) -> String {
    if on { yes } else { no }.to_owned()
}
