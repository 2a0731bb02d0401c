//! The problems of a node that the swarm does not know about: its disks, its supply, its memory, its certificate,
//! its backups.

use skep_agent::backup::Installed;
use skep_agent::host::failing::Failing;
use skep_agent::resource::file::sha256;
use skep_base::words::typed_word;
use skep_inventory::model::NodeName;
use skep_plan::cluster::certificate::Certificate;
use skep_plan::cluster::{
    Cause, ClusterView, Finding, Host, Severity, causes, disk, failing, frequent_copies, hardware,
    volume_backups,
};
use skep_plan::rules::{restarts, source_address};

use super::{LookInput, both};
use crate::usage::NodeUsage;
use crate::{Problem, ProblemKind, Subject};

const NEARLY_FULL: u8 = 90;
const FULL: u8 = 95;
/// A certificate that should have been renewed is a problem from this many milliseconds before its end.
const LAST_DAYS_MS: i64 = 14 * 86_400_000;

pub(super) fn problems(input: &LookInput<'_>, name: &NodeName) -> Vec<Problem> {
    let usage = input.meter.usage(name);
    let host = input.view.hosts.get(name);
    let backups = host.and_then(|host| host.facts.backup.as_deref());
    let now = input.at.as_second().unsigned_abs();
    let found = [
        frozen(input, name).map(|finding| (ProblemKind::NodeDown, finding)),
        host.and_then(|host| skep_plan::plan::firewall::stopped(name, host))
            .map(|finding| (ProblemKind::FirewallOff, finding)),
        host.and_then(|host| causes::kept_ports(name, host)).map(|it| (ProblemKind::NoTask, it)),
        failing_board(input.view, name),
        failed_disk(input, name).map(|finding| (ProblemKind::DiskFailed, finding)),
        usage.and_then(|usage| full_disk(input.view, usage, name)),
        input
            .meter
            .had_under_voltage(name, input.at)
            .then(|| (ProblemKind::UnderVoltage, under_voltage(name))),
        input.meter.has_killed(name, input.at).then(|| (ProblemKind::OutOfMemory, out_of_memory(name))),
        not_in_effect(input, name).map(|finding| (ProblemKind::Differs, finding)),
        unrenewed(input, name).map(|finding| (ProblemKind::Certificate, finding)),
        backups
            .and_then(|has| failed_backups(input.view, name, has))
            .map(|finding| (ProblemKind::BackupFailed, finding)),
        shrunk_while_down(input.view, name).map(|finding| (ProblemKind::BackupFailed, finding)),
        backups
            .and_then(|has| {
                volume_backups::old(name, has, now).or_else(|| frequent_copies::late(name, has, now))
            })
            .map(|finding| (ProblemKind::OldBackup, finding)),
    ];
    let problem = |(kind, finding): (_, Finding)| {
        Problem::new(kind, Subject::Node(name.clone()), finding.about([name.clone()]))
    };
    let slowed = backups.into_iter().flat_map(|has| frequent_copies::slowed(name, has));
    found
        .into_iter()
        .flatten()
        .chain(slowed.map(|finding| (ProblemKind::Differs, finding)))
        .map(problem)
        .collect()
}

/// None if the swarm misses the node for this reason, and so has reported it.
fn failing_board(view: &ClusterView<'_>, name: &NodeName) -> Option<(ProblemKind, Finding)> {
    let finding =
        failing::finding(view, name).filter(|finding| !failing::is_why_it_is_down(view, name, finding))?;
    let kind = match failing::of(&view.hosts[name]) {
        Some(Failing::Full(..) | Failing::NoInodes(..)) => ProblemKind::DiskFull,
        Some(Failing::HungEngine) => ProblemKind::NodeDown,
        Some(Failing::ReadOnly(_) | Failing::Errors(_)) | None => ProblemKind::DiskFailed,
    };
    Some((kind, finding))
}

/// One finding for all causes. It has a sum of them, so that a further cause gets a message of its own.
fn failed_backups(view: &ClusterView<'_>, name: &NodeName, has: &Installed) -> Option<Finding> {
    let mut all = volume_backups::with_causes(name, has);
    if let Some(of_holder) = frequent_copies::without_copy(view, name) {
        let effects = volume_backups::failed_runs(name, has);
        all.retain(|(_, finding)| !effects.contains(finding));
        all.insert(0, ("holder".to_owned(), of_holder));
    }
    let (causes, findings): (String, Vec<_>) = all.into_iter().unzip();
    let sum = u16::from_str_radix(&sha256(causes.as_bytes())[..4], 16).unwrap_or_default();
    let joined = findings.into_iter().reduce(|first, next| both(first.remedy(next.help()), next))?;
    Some(joined.caused_by(Cause::Several(sum)))
}

fn shrunk_while_down(view: &ClusterView<'_>, name: &NodeName) -> Option<Finding> {
    if view.hosts.contains_key(name) {
        return None;
    }
    volume_backups::shrunk_by_holders(view, name).into_iter().reduce(both)
}

/// A reboot also restarts the engine. A run does both by itself.
fn not_in_effect(input: &LookInput<'_>, name: &NodeName) -> Option<Finding> {
    let host = input.view.hosts.get(name)?;
    if host.facts.usage.as_ref().is_some_and(|usage| usage.run.is_some()) {
        return None;
    }
    let node = input.view.inventory.node(name)?;
    source_address::finding(input.view.inventory, node, host)
        .or_else(|| restarts::pending_reboot(name, host))
        .or_else(|| restarts::outdated_engine(name, host))
}

/// The engine of a node that hangs may still send its heartbeats.
fn frozen(input: &LookInput<'_>, name: &NodeName) -> Option<Finding> {
    if input.view.obstacles.contains_key(name) {
        return None;
    }
    let fault =
        input.silent.get(name).filter(|_| input.health.member(name).is_some_and(|node| node.is_up()))?;
    let message = format!("{name} does not answer, although the swarm has it as ready: {}", fault.cause);
    Some(
        Finding::warning(message)
            .remedy(format!("try `skep ssh {name}` in a minute; its services may still run; if {name} or its sshd hangs, switch it off and on")),
    )
}

fn failed_disk(input: &LookInput<'_>, name: &NodeName) -> Option<Finding> {
    let services = input.running.into_iter().flatten().flat_map(|swarm| &swarm.services);
    let mounts = services.flat_map(|service| service.spec().mounts());
    let bound: Vec<_> = mounts.filter_map(|mount| Some(mount.path_of_node()?.into())).collect();
    let needed = hardware::needed_disks(input.view, name, input.view.hosts.get(name)?, &bound);
    needed.into_iter().filter_map(|disk| hardware::of_disk(name, disk)).reduce(both)
}

fn full_disk(view: &ClusterView<'_>, usage: &NodeUsage, name: &NodeName) -> Option<(ProblemKind, Finding)> {
    let (place, disk) = usage.disks.iter().enumerate().rev().max_by_key(|(_, disk)| disk.percent())?;
    let kind = match disk.percent() {
        FULL.. => ProblemKind::DiskFull,
        NEARLY_FULL.. => ProblemKind::DiskNearlyFull,
        _ => return None,
    };
    let path = disk.path.to_string_lossy();
    let (state, option) = match disk.bytes.percent() >= disk.inodes.percent() {
        true => (format!("is {} % full", disk.percent()), "-h"),
        false => (format!("has used {} % of its inodes", disk.percent()), "--inodes"),
    };
    let mut help = format!("on {name}, `du -x -d2 {option} {}` shows what uses it", typed_word(&path));
    if let Some(way) = disk::prune_images(view, name).filter(|_| place == 0) {
        help += &format!(", and {way}");
    }
    let finding = Finding::rated(Severity::Warning, format!("the disk {path} of {name} {state}"));
    Some((kind, finding.remedy(help)))
}

fn under_voltage(name: &NodeName) -> Finding {
    Finding::warning(format!("the supply of {name} is too weak, which can damage its SD card"))
        .remedy("use a stronger power supply or a shorter cable, and power USB disks separately")
}

fn out_of_memory(name: &NodeName) -> Finding {
    Finding::warning(format!("the kernel of {name} has killed a process for lack of memory")).remedy(format!(
        "on {name}, `journalctl -k -g 'Killed process'` names it; check the limits of its service"
    ))
}

/// The certificate of a node for its swarm.
pub fn certificate(host: &Host) -> Option<Certificate> {
    Certificate::parse(&host.facts.swarm_files.certificate).ok()
}

fn unrenewed(input: &LookInput<'_>, name: &NodeName) -> Option<Finding> {
    let (certificate, now) = (certificate(input.view.hosts.get(name)?)?, input.at.as_millisecond());
    let is_urgent = (0..LAST_DAYS_MS).contains(&(certificate.until_ms - now));
    certificate.unrenewed(name, now).filter(|_| is_urgent)
}
