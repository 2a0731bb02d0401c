//! The engine of each host: whether it runs, its options, and where its data are.

pub(super) mod access;
pub(super) mod faults;
pub(super) mod info;
pub(super) mod logs;
pub(super) mod networks;
pub(super) mod options;
pub(super) mod packages;
pub(super) mod pools;
pub(super) mod state;
pub(super) mod storage;

use std::borrow::Cow;

use skep_agent::resource::daemon;
use skep_plan::rules::InspectedHost;
use skep_plan::rules::engine_options::{self, Options};

pub(super) use networks::addresses;

/// The file of the engine's options.
const FILE: &str = daemon::FILE;

/// The request for the engine's settings and state.
pub(super) const INFO: &str = "GET /info";

/// The unit with the engine's flags.
const UNIT: &str = "docker.service";

/// How to find the file that sets a flag.
const WHERE: &str = "`systemctl cat docker` shows the file";

/// Whether the host has an engine, running or not.
fn is_installed(subject: &InspectedHost<'_>) -> bool {
    subject.facts().engine.is_installed()
}

/// The options that the engine has after `skep up`: by its command line, the inventory or the file.
fn options(subject: &InspectedHost<'_>) -> Options {
    engine_options::all(subject.inventory, subject.host)
}

/// The flag that sets an option: `--iptables=false`.
fn flag<'a>(subject: &InspectedHost<'a>, option: &str) -> Option<&'a str> {
    engine_options::flag(subject.host, option)
}

/// Where an option is set: by the engine's unit, in the inventory, or else in the file.
fn source_of<'a>(subject: &InspectedHost<'a>, option: &str) -> Cow<'a, str> {
    match flag(subject, option) {
        Some(_) => UNIT.into(),
        None => configured_in(subject, option),
    }
}

/// Where an option is set, apart from the engine's unit.
fn configured_in<'a>(subject: &InspectedHost<'a>, option: &str) -> Cow<'a, str> {
    match subject.inventory.engine.options.contains_key(option) {
        true => format!("{}: engine.options", subject.inventory.path.display()).into(),
        false => FILE.into(),
    }
}

/// How to remove an option from the place that sets it.
fn removal(subject: &InspectedHost<'_>, option: &str) -> String {
    match flag(subject, option) {
        Some(flag) => format!("remove `{flag}` from the engine's unit ({WHERE})"),
        None => format!("remove `{option}` from {}", configured_in(subject, option)),
    }
}

/// The command that makes the engine read its options again.
fn restart(subject: &InspectedHost<'_>) -> String {
    format!("on {}: `systemctl restart docker` (restarts its containers)", subject.node.name)
}

#[cfg(test)]
mod tests;
