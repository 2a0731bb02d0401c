//! The state of packages, apt's sources, and automatic upgrades.

use std::collections::{BTreeMap, BTreeSet};

use super::{Check, Family};
use crate::cluster::Finding;
use crate::inventory::model::EngineSource;
use crate::inventory::sharing::needs_nfs;
use crate::resource::packages::Observed as Packages;
use crate::resource::packages::reach::Unreachable;
use crate::resource::{Key, Observed};
use crate::rules::InspectedHost;
use crate::rules::distribution;
use crate::words::list;

pub(super) const STATE: Check = Check {
    id: "packages-state",
    family: Family::System,
    title: "packages are fully installed",
    explanation: "If a power cut or a full disk interrupts dpkg, some packages stay unpacked but not \
        configured, and apt refuses to do anything else until they are. The check reads dpkg's own records \
        (/var/lib/dpkg/status and /var/lib/dpkg/updates) without running dpkg, so it also works while dpkg \
        is busy. It is a warning: `skep up` finishes the installation of these packages before it installs \
        anything else.",
    examine: |case| case.each(|subject| [state(subject)]),
};

pub(super) const HELD: Check = Check {
    id: "packages-held",
    family: Family::System,
    title: "packages have no unwanted hold",
    explanation: "apt does not change packages that are on hold (`apt-mark hold`), even if it upgrades \
        everything else. For the engine this is often intended, and skep does it itself if the inventory has \
        `engine.hold: true`. It is an error if a package is on hold that the inventory needs and that is not \
        installed yet, because apt will not install it. It is a note if the engine is on hold but the \
        inventory does not ask for that, because the engine then gets no security updates. The check reads \
        /var/lib/dpkg/status.",
    examine: |case| case.each(held),
};

pub(super) const SOURCES: Check = Check {
    id: "apt-sources",
    family: Family::System,
    title: "apt can read its sources",
    explanation: "apt does not work at all if two files list the same repository with different keys: \
        `Conflicting values set for option Signed-By`. This happens if Docker's script wrote docker.list, \
        and somebody also wrote docker.sources as in Docker's documentation (docker/for-linux#1349). The \
        check reads /etc/apt/sources.list and sources.list.d, in both formats. Different keys are an error. \
        They are only a warning if it is Docker's repository and the inventory installs the engine from \
        there, because `skep up` then keeps only one entry. It is also a warning if there are no sources, or \
        if none of their servers accepts a connection, or if the key of a source is missing.",
    examine: |case| case.each(sources),
};

pub(super) const UNATTENDED: Check = Check {
    id: "unattended-upgrades",
    family: Family::System,
    title: "the engine is not upgraded automatically",
    explanation: "unattended-upgrades installs security updates at night, including those of the \
        distribution's engine. Each of these restarts the engine and the node's containers, on all nodes at \
        about the same time. The check reads apt's configuration (`APT::Periodic::Unattended-Upgrade`). It \
        is a note if the engine comes from the distribution and is not on hold. unattended-upgrades does not \
        change packages from Docker's repository. With `engine.hold: true` in the inventory, only `skep up` \
        changes the engine.",
    examine: |case| case.each(unattended),
};

/// The packages that dpkg lists. Fails if they are unknown.
fn observed<'a>(subject: &InspectedHost<'a>) -> Result<&'a Packages, Finding> {
    let unknown =
        |cause: String| Finding::unknown("dpkg's record cannot be read").seen("/var/lib/dpkg/status", cause);
    match subject.host.observed.get(&Key::Packages(distribution::asked().into())) {
        Some(Ok(Observed::Packages(packages))) => Ok(packages),
        Some(Err(fault)) => Err(unknown(fault.to_string())),
        _ => Err(unknown("it was not read".to_owned())),
    }
}

fn state(subject: &InspectedHost<'_>) -> Finding {
    let packages = match observed(subject) {
        Ok(packages) => packages,
        Err(unknown) => return unknown,
    };
    let help = "`skep up` finishes the installation; by hand: `dpkg --configure -a && apt-get install -f` on the \
         host";
    match (&packages.unfinished[..], packages.interrupted) {
        ([], false) => Finding::ok("all packages are fully installed")
            .seen("/var/lib/dpkg/status", "nothing half installed"),
        ([], true) => Finding::warning("dpkg was interrupted, or is running now")
            .seen("/var/lib/dpkg/updates", "changes that are not recorded yet")
            .remedy(help),
        (unfinished, _) => {
            let names = first_names(unfinished);
            Finding::warning(format!("some packages are only half installed: {names}"))
                .seen("/var/lib/dpkg/status", names)
                .remedy(help)
        }
    }
}

/// The first names, and how many more there are.
fn first_names(names: &[String]) -> String {
    const SHOWN: usize = 5;
    let shown = names[..names.len().min(SHOWN)].join(", ");
    if names.len() > SHOWN { format!("{shown} and {} more", names.len() - SHOWN) } else { shown }
}

fn held(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let Ok(packages) = observed(subject) else { return Vec::new() };
    let held: BTreeSet<&str> = subject.inspection.packages.held.iter().map(String::as_str).collect();
    let place = "/var/lib/dpkg/status";
    let with_names =
        |finding: Finding, names: &[&str]| finding.seen(place, format!("hold {}", names.join(" ")));
    let needed = needed(subject, packages);
    let missing: Vec<_> = held.iter().copied().filter(|name| needed.contains(name)).collect();
    let mut found = Vec::new();
    if !missing.is_empty() {
        let names = missing.join(" ");
        let message = format!("apt will not install {names}: on hold");
        let remedy = format!("run `apt-mark unhold {names}` on the host");
        found.push(with_names(Finding::error(message), &missing).remedy(remedy));
    }
    let engines = distribution::engines();
    let engine: Vec<_> = held
        .iter()
        .copied()
        .filter(|name| engines.contains(*name) && packages.installed.contains_key(*name))
        .collect();
    let names = engine.join(" ");
    let on_hold = format!("{} {} on hold", list(&engine), if engine.len() == 1 { "is" } else { "are" });
    match subject.inventory.engine.hold {
        _ if engine.is_empty() => {}
        Some(true) => {}
        Some(false) => found.push(
            with_names(Finding::note(format!("{on_hold}, but the inventory has `hold: false`")), &engine)
                .remedy("run `skep up`"),
        ),
        None => found.push(
            with_names(Finding::note(format!("{on_hold}, without security updates")), &engine)
                .remedy(format!("if this is not intended, run `apt-mark unhold {names}` on the host")),
        ),
    }
    if found.is_empty() {
        let others =
            if held.is_empty() { "nothing is on hold".to_owned() } else { format!("hold {}", held.len()) };
        found.push(Finding::ok("packages have no unwanted hold").seen(place, others));
    }
    found
}

/// Packages that the inventory needs on this node and that are not installed yet. The engine's packages are left out,
/// because skep changes them even if they are on hold.
fn needed<'a>(subject: &InspectedHost<'_>, packages: &Packages) -> Vec<&'a str> {
    let nfs = needs_nfs(subject.inventory);
    let serves = subject.serves().next().is_some();
    let apparmor = subject.facts().kernel.apparmor;
    let always = distribution::BESIDES.iter().copied();
    let depending = [
        (apparmor, distribution::APPARMOR),
        (nfs, distribution::NFS_CLIENT),
        (serves, distribution::NFS_SERVER),
    ];
    let depending = depending.into_iter().filter(|(wanted, _)| *wanted).map(|(_, name)| name);
    always.chain(depending).filter(|name| !packages.installed.contains_key(*name)).collect()
}

fn sources(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let sources = &subject.inspection.packages.sources;
    let place = "/etc/apt/sources.list.d";
    if sources.is_empty() {
        return vec![
            Finding::warning("apt has no sources, so nothing can be installed")
                .seen(place, "no entry here or in /etc/apt/sources.list")
                .remedy("write the distribution's sources to /etc/apt/sources.list: see `man sources.list`"),
        ];
    }
    let mut places: BTreeMap<(&str, &str), BTreeMap<&str, &str>> = BTreeMap::new();
    for source in sources {
        let entry = &source.entry;
        let keys = places.entry((&entry.uri, &entry.suite)).or_default();
        keys.entry(&entry.signed_by).or_insert(&source.file);
    }
    let conflicts: Vec<_> = places
        .into_iter()
        .filter(|(_, keys)| keys.len() > 1)
        .map(|((uri, suite), keys)| conflict(subject, uri, suite, &keys))
        .chain(missing_keys(subject))
        .collect();
    if let Some(Unreachable { server, unnamed: false, cause, help }) =
        &subject.inspection.packages.unreachable
        && conflicts.is_empty()
    {
        let message = format!("apt cannot fetch anything from {server}");
        return vec![Finding::warning(message).seen(server, cause).remedy(help)];
    }
    if conflicts.is_empty() {
        return vec![
            Finding::ok("no two sources contradict each other")
                .seen(place, format!("{} entries, including /etc/apt/sources.list", sources.len())),
        ];
    }
    conflicts
}

fn missing_keys(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let packages = &subject.inspection.packages;
    let one = |key: &String| {
        let source = packages.sources.iter().find(|source| source.entry.signed_by.contains(key))?;
        let message = format!("apt cannot use {}: its key {key} is missing or empty", source.entry.uri);
        let remedy =
            format!("get the key from the source's makers, or take the entry out of {}", source.file);
        Some(Finding::warning(message).seen(&source.file, key).remedy(remedy))
    };
    packages.missing_keys.iter().collect::<BTreeSet<_>>().into_iter().filter_map(one).collect()
}

fn conflict(subject: &InspectedHost<'_>, uri: &str, suite: &str, keys: &BTreeMap<&str, &str>) -> Finding {
    let files: BTreeSet<&str> = keys.values().copied().collect();
    let message = format!("apt refuses its sources: {uri} {suite} is listed with several keys");
    let is_dockers =
        subject.inventory.engine.source == EngineSource::Docker && uri.starts_with(distribution::DOCKER_URL);
    let finding = if is_dockers { Finding::warning(message) } else { Finding::error(message) };
    let finding = keys.iter().fold(finding, |finding, (key, file)| {
        let key = if key.is_empty() { "no Signed-By" } else { key };
        finding.seen(*file, key)
    });
    match files.iter().next_back() {
        _ if is_dockers => finding.remedy("run `skep up`, which keeps one entry"),
        Some(file) if files.len() > 1 => finding.remedy(format!(
            "keep one of them: run `rm {file}` on the host if it contains nothing else, then `apt-get update`"
        )),
        _ => finding.remedy(format!("keep one of the entries in {}", files.into_iter().collect::<String>())),
    }
}

fn unattended(subject: &InspectedHost<'_>) -> Option<Finding> {
    let packages = observed(subject).ok()?;
    let inspected = &subject.inspection.packages;
    let engine = &subject.inventory.engine;
    let has = |name: &str| packages.installed.contains_key(name);
    let from_distribution = has(distribution::ENGINE)
        || (engine.source == EngineSource::Distro && !has(distribution::DOCKER_ENGINE));
    let Some(file) = inspected.unattended.as_ref().filter(|_| from_distribution) else {
        return Some(
            Finding::ok("the engine is not upgraded automatically")
                .seen("/etc/apt/apt.conf.d", "no automatic upgrades of this engine"),
        );
    };
    let held = engine.hold == Some(true) || inspected.held.iter().any(|name| name == distribution::ENGINE);
    let seen = |finding: Finding| finding.seen(file, "APT::Periodic::Unattended-Upgrade");
    Some(seen(if held {
        Finding::ok("the engine is on hold, so it is not upgraded automatically")
    } else {
        Finding::note(
            "unattended-upgrades may restart the engine at night, on all nodes at about the same time",
        )
        .remedy(format!("write `hold: true` under `engine` in {}", subject.inventory.path.display()))
    }))
}

#[cfg(test)]
mod tests;
