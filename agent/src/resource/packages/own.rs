//! Which packages skep has added to a host. Only these are skep's to remove.
//!
//! skep keeps a note of them. apt's log completes the note: it also has the work of an older skep and of a killed run,
//! and it shows if somebody else has installed a package again. The log alone is not enough, because boards cut it short.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Change, Receipt};
use crate::host::stanza::{self, Field, Stanza};
use crate::host::{Fault, Host, gzip, text};

const NOTE: &str = "/var/lib/skep/packages.json";
const NOTE_VERSION: u32 = 1;
const LOGS: &str = "/var/log/apt";

/// How skep has always called apt-get.
const SKEPS_COMMAND: &str = "apt-get -o APT::Status-Fd=3 -y -q -o Dpkg::Options::=--force-confdef \
                             -o Dpkg::Options::=--force-confold -o Dpkg::Use-Pty=0 ";

#[derive(Serialize, Deserialize)]
struct Note {
    version: u32,
    added: BTreeSet<String>,
}

/// One run of apt.
#[derive(Debug)]
struct Transaction {
    /// The packages that skep has asked for. Empty if somebody else has run apt.
    asked_by_skep: BTreeSet<String>,
    /// New packages, with their dependencies.
    installed: BTreeSet<String>,
    removed: BTreeSet<String>,
}

impl Transaction {
    /// What comes with an upgrade, such as a new kernel, belongs to the system. An engine that replaces the user's own is
    /// the user's.
    fn is_skeps_addition(&self, own: &BTreeSet<String>) -> bool {
        let only_adds = !self.asked_by_skep.is_empty() && self.asked_by_skep.is_subset(&self.installed);
        only_adds && self.removed.is_subset(own)
    }

    fn apply_to(&self, own: &mut BTreeSet<String>) {
        let is_addition = self.is_skeps_addition(own);
        own.retain(|name| !self.removed.contains(name) && !self.installed.contains(name));
        if is_addition {
            own.extend(self.installed.iter().cloned());
        }
    }
}

/// The packages that skep has added. Some may have been removed since.
pub(in crate::resource) fn read(host: &Host) -> BTreeSet<String> {
    let mut own = noted(host);
    for log in logs(host) {
        follow_apt_log(&log, &mut own);
    }
    own
}

/// Brings the list of skep's packages up to the end of a log of apt.
pub fn follow_apt_log(log: &[u8], own: &mut BTreeSet<String>) {
    for transaction in transactions(log) {
        transaction.apply_to(own);
    }
}

/// Adds a step to the note.
pub(super) fn note(change: &Change, receipt: &Receipt, host: &Host) -> Result<(), Fault> {
    let step = Transaction {
        asked_by_skep: change.install.clone(),
        installed: receipt.installed.keys().cloned().collect(),
        removed: receipt.removed.keys().cloned().collect(),
    };
    let before = noted(host);
    let mut added = before.clone();
    step.apply_to(&mut added);
    if added == before {
        return Ok(());
    }
    let note = serde_json::json!(Note { version: NOTE_VERSION, added });
    host.write_private(NOTE.as_ref(), note.to_string().as_bytes())
}

/// A note that cannot be read counts as empty, so its packages stay.
fn noted(host: &Host) -> BTreeSet<String> {
    match serde_json::from_str(&text(host, NOTE)) {
        Ok(Note { version: NOTE_VERSION, added }) => added,
        _ => BTreeSet::new(),
    }
}

/// The contents of apt's logs, the oldest first: `history.log.2.gz`, `history.log.1.gz`, `history.log`.
fn logs(host: &Host) -> Vec<Vec<u8>> {
    let age = |name: &String| name.split('.').find_map(|part| part.parse::<u32>().ok());
    let mut names = host.names(LOGS).unwrap_or_default();
    names.retain(|name| name.starts_with("history.log"));
    names.sort_by_key(|name| Reverse(age(name)));
    let content = |name: &String| {
        let bytes = host.read(format!("{LOGS}/{name}")).ok()??;
        if name.ends_with(".gz") { gzip::unpack(&bytes) } else { Some(bytes) }
    };
    names.iter().filter_map(content).collect()
}

fn transactions(log: &[u8]) -> Vec<Transaction> {
    let mut all = Vec::new();
    // Reading from memory cannot fail.
    let _ = stanza::each(log, |entry| {
        all.push(Transaction {
            asked_by_skep: asked_by_skep(&field(entry, "\nCommandline:")),
            installed: listed(&field(entry, "\nInstall:")),
            removed: &listed(&field(entry, "\nRemove:")) | &listed(&field(entry, "\nPurge:")),
        });
    });
    all
}

fn field(entry: &Stanza<'_>, name: &'static str) -> String {
    Field::new(name).of(entry).unwrap_or_default().into_owned()
}

/// The names in `docker.io:arm64 (26.1.5), runc:arm64 (1.1.15, automatic)`.
fn listed(packages: &str) -> BTreeSet<String> {
    let names = packages.split("), ").filter_map(|package| package.split_once(':'));
    names.map(|(name, _)| name.to_owned()).collect()
}

/// The names at the end of `apt-get … install -- docker-ce=5:28.5.2 docker.io-`, without those to remove.
fn asked_by_skep(command: &str) -> BTreeSet<String> {
    let Some((_, packages)) = command.strip_prefix(SKEPS_COMMAND).and_then(|rest| rest.split_once(" -- "))
    else {
        return BTreeSet::new();
    };
    let wanted = packages.split(' ').filter(|word| !word.ends_with('-'));
    wanted.filter_map(|word| word.split('=').next()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests;
