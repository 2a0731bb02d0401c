//! Sets up the backups of volumes on each node, and gives a new machine the volumes of the one that it replaces.

mod action;
mod holders;
mod on_nodes;

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::backup::folders::rule_for;
use skep_agent::backup::peers::Peer;
use skep_agent::backup::places::PROGRAM;
use skep_agent::backup::volume::SHARE;
use skep_agent::backup::{Installed, Mode, Presence, Purpose, Settings, State, Target};
use skep_agent::resource::mount::unit_name;
use skep_base::words::list;
use skep_inventory::backup::{Backup, BackupTarget, Keep, OnNodes, UnreadSecret, VolumeRule};
use skep_inventory::model::{Inventory, NodeName, Share};
use skep_inventory::sharing::served;

pub use action::{BackupAction, Chosen};

use self::holders::{Assignment, is_read_only};
use super::draft::Draft;
use super::{Action, PhaseName, Plan, Step};
use crate::cluster::membership::{CutOff, NodeStanding};
use crate::cluster::volume_labels::{Place, all_places};
use crate::cluster::{ClusterView, DataRisk, Finding, volume_backups};

/// The packages that nodes need.
pub(super) fn packages(inventory: &Inventory) -> BTreeSet<&'static str> {
    let needed = |(target, _): (&BackupTarget, _)| match target {
        BackupTarget::Sftp { .. } | BackupTarget::Nodes => &["restic", "openssh-client"][..],
        // A repair deletes damaged packs with curl.
        BackupTarget::S3(_) => &["restic", "ca-certificates", "curl"],
        BackupTarget::Folder(_) => &["restic"],
    };
    inventory.backup.iter().flat_map(Backup::targets).flat_map(needed).copied().collect()
}

/// Adds the steps of all hosts.
pub(super) fn arrange(view: &ClusterView<'_>, draft: &mut Draft) {
    let losers = nodes_without_repository(view);
    if !losers.is_empty() && view.inventory.backup.is_some() {
        let message = format!(
            "the backups of {} are gone from the target, so each node checks its repository, and makes a new one if needed",
            list(&losers)
        );
        draft.plan.warn([Finding::warning(message).remedy("run `skep volume backup` afterwards")]);
    }
    let wanted = on_nodes(view.inventory);
    let assignment = wanted.map(|wanted| Assignment::of(view, wanted, &[])).unwrap_or_default();
    draft.plan.warn(assignment.warnings(view));
    let mut steps = wanted.map(|wanted| assignment.first_steps(view, wanted)).unwrap_or_default();
    // A host with Dropbear has a refusal of its own.
    for (node, host) in view.seen().filter(|(_, host)| !super::dropbear::serves(host)) {
        let rechecks = !losers.is_empty() && host.facts.backup.is_some();
        let node = &node.name;
        let has = host.facts.backup.as_deref();
        if Peer::holder_of(&assignment.peers, &node.0).is_none_or(|holder| holder.name == node.0) {
            draft.plan.warn(has.and_then(|has| volume_backups::on_node(node, has)));
        }
        let actions = match &view.inventory.backup {
            None => Ok(Vec::from_iter(has.map(|_| BackupAction::Remove))),
            Some(backup) => set_up(view, backup, node, &assignment, rechecks)
                .map(|actions| actions.into_iter().chain(restore(view, node, has, draft)).collect()),
        };
        match actions {
            Ok(actions) => steps.extend(actions.into_iter().map(|action| step(node, action))),
            // Without its backups, a new machine would join the swarm with empty volumes.
            Err(refusal) => refusal.merge_into(&mut draft.plan.refusals),
        }
    }
    for Step { node, action } in
        steps.into_iter().chain(assignment.last_steps(view)).filter(|step| !is_read_only(view, &step.node))
    {
        draft.add(PhaseName::Backup, &node, action);
    }
}

/// Whether a step outside `--limit` lets a chosen machine take its place among the holders.
pub(super) fn serves_chosen(view: &ClusterView<'_>, Step { node, action }: &Step) -> bool {
    use BackupAction::{Adopt, Copy, EndHolding, Hold, Install};
    matches!(action, Action::Backup(Hold { .. } | Adopt { .. } | Install { .. } | Copy { .. } | EndHolding))
        && on_nodes(view.inventory).is_some()
        && holders::must_follow_chosen(view, node)
}

fn on_nodes(inventory: &Inventory) -> Option<&OnNodes> {
    inventory.backup.as_ref()?.on_nodes.as_ref()
}

fn step(node: &NodeName, action: BackupAction) -> Step {
    Step { node: node.clone(), action: Action::Backup(action) }
}

/// Gives a node its settings. If its holder was lost, it does not wait for the night.
fn set_up(
    view: &ClusterView<'_>,
    backup: &Backup,
    node: &NodeName,
    assignment: &Assignment,
    rechecks: bool,
) -> Result<Vec<BackupAction>, Finding> {
    if backup.on_nodes.is_some()
        && let Some(refusal) = assignment.refusal(view, node)
    {
        return Err(refusal);
    }
    let has = view.hosts[node].facts.backup.as_deref();
    let rechecks = rechecks || (has.is_some() && assignment.lost.contains_key(&node.0));
    let mut actions =
        Vec::from_iter(install(view.inventory, backup, node, has, &assignment.peers, rechecks)?);
    if assignment.needs_first_backup(view, node) {
        actions.push(BackupAction::Copy { volumes: Vec::new(), purpose: Purpose::Usual });
    }
    Ok(actions)
}

/// Gives other holders what these nodes keep, before they leave the inventory. Their keys open nothing afterwards.
pub fn hand_over(view: &ClusterView<'_>, leaving: &[NodeName]) -> Plan {
    let Some((backup, wanted)) = view.inventory.backup.as_ref().zip(on_nodes(view.inventory)) else {
        let mut steps = Assignment::default().last_steps(view);
        steps.retain(|step| leaving.contains(&step.node));
        return Plan::of(PhaseName::Backup, steps);
    };
    let assignment = Assignment::of(view, wanted, leaving);
    let mut steps = assignment.first_steps(view, wanted);
    let mut warnings = assignment.warnings(view);
    for (node, _) in
        view.seen().filter(|(node, host)| !leaving.contains(&node.name) && host.facts.backup.is_some())
    {
        match set_up(view, backup, &node.name, &assignment, false) {
            Ok(actions) => steps.extend(actions.into_iter().map(|action| step(&node.name, action))),
            Err(problem) => warnings.push(problem),
        }
    }
    steps.extend(assignment.last_steps(view));
    steps.retain(|step| !is_read_only(view, &step.node));
    let mut plan = Plan::of(PhaseName::Backup, steps);
    plan.warn(warnings);
    plan
}

/// The chosen nodes whose last job has found no repository. The other nodes may not have noticed the same loss yet.
fn nodes_without_repository<'v>(view: &ClusterView<'v>) -> Vec<&'v NodeName> {
    // The facts have a lost state without a repository if the node's own file is missing.
    let is_gone = |state: &State| state.is_lost && !state.repository.is_empty();
    let chosen = view.hosts.iter().filter(|(node, _)| view.choices.includes(node));
    let losers =
        chosen.filter(|(_, host)| host.facts.backup.iter().flat_map(|has| has.states()).any(is_gone));
    losers.map(|(node, _)| node).collect()
}

/// Takes the backups, with their password, from hosts that leave the inventory. For one that is off, another node closes its
/// repository.
pub fn removal(view: &ClusterView<'_>, nodes: &[NodeName]) -> Plan {
    let writer = view.hosts.iter().filter(|(node, _)| !nodes.contains(node));
    let writer = writer
        .filter_map(|(node, host)| Some((host.facts.backup.as_ref()?.state.failure.is_some(), node)))
        .min();
    let end = |node: &NodeName| {
        let (node, action) = match view.hosts.get(node) {
            Some(host) if !is_read_only(view, node) => {
                (host.facts.backup.as_ref().and(Some(node))?, BackupAction::Remove)
            }
            _ => (writer?.1, BackupAction::Retire { of: node.clone() }),
        };
        Some(step(node, action))
    };
    Plan::of(PhaseName::Backup, nodes.iter().filter_map(end).collect())
}

fn install(
    inventory: &Inventory,
    backup: &Backup,
    node: &NodeName,
    has: Option<&Installed>,
    peers: &[Peer],
    rechecks: bool,
) -> Result<Option<BackupAction>, Finding> {
    let own = has.map(|has| &has.secrets).filter(|hash| !hash.is_empty());
    let secrets = match (&backup.secrets, own) {
        (Ok(secrets), _) => &secrets.hash,
        (Err(UnreadSecret::NotAsked | UnreadSecret::Missing(_)), Some(own)) => own,
        (Err(UnreadSecret::Missing(fault) | UnreadSecret::Wrong(fault)), _) => {
            let help = fault.help.as_deref().unwrap_or("correct it, or `backup` in the inventory");
            return Err(Finding::of(node, fault.to_string(), help));
        }
        (Err(UnreadSecret::NotAsked), None) => {
            return Err(Finding::of(
                node,
                "the backups are not set up",
                "run `skep up` where the password is",
            ));
        }
    };
    let settings = format!("{:#}\n", serde_json::json!(settings(inventory, backup, node, secrets, peers)));
    let texts = [settings, service(backup), timer(backup)];
    let sum = Installed::sum_of(texts.each_ref().map(String::as_str));
    let is_whole = has.is_some_and(|has| {
        has.sum == sum && has.is_current && has.states().all(|state| !state.is_lost && !state.is_replaced)
    });
    let place = |to: &BackupTarget| match Peer::holder_of(peers, &node.0) {
        Some(holder) if *to == BackupTarget::Nodes => holder.name.clone(),
        _ => to.to_string(),
    };
    let target = list(&Vec::from_iter(backup.targets().map(|(to, _)| place(to))));
    let install =
        BackupAction::Install { target, at: backup.at.clone(), every: backup.every.clone(), texts, rechecks };
    Ok((rechecks || !is_whole).then_some(install))
}

/// A machine gets the volumes before it joins the swarm, so that no service starts without them.
fn restore(
    view: &ClusterView<'_>,
    node: &NodeName,
    has: Option<&Installed>,
    draft: &mut Draft,
) -> Option<BackupAction> {
    let volumes = has.into_iter().flat_map(|has| &has.state.volumes);
    let awaited = volumes.filter(|(_, entry)| entry.presence == Presence::Awaited && !entry.is_found);
    let known: Vec<_> = awaited.map(|(name, _)| name.clone()).collect();
    let knows_all = has.is_some_and(|has| is_state_of(node, &has.state) && !has.state.is_replaced);
    if !is_newcomer(view, node) || (knows_all && known.is_empty()) {
        return None;
    }
    let labelled = || all_places(view).filter(|(_, _, place)| matches!(place, Place::Here | Place::Lost));
    if view.choices.no_restore {
        let own: Vec<_> =
            labelled().filter(|(name, ..)| *name == node.0).map(|(_, volume, _)| volume).collect();
        let message = format!("the services of {} start with empty volumes on {node}", list(&own));
        let help = "`skep volume restore --all` restores them later";
        draft
            .plan
            .warn((!own.is_empty()).then(|| Finding::of(node, message, help).risking(DataRisk::Replaced)));
        return None;
    }
    let is_own = |volume: &str| labelled().any(|(name, own, _)| name == node.0 && own == volume);
    let moved = labelled().map(|(_, volume, _)| volume).filter(|volume| !is_own(volume));
    Some(BackupAction::RestoreAwaited { known, moved: moved.collect() })
}

/// Whether a host is in no swarm, or in one that has removed it.
fn is_newcomer(view: &ClusterView<'_>, node: &NodeName) -> bool {
    let standing = view.membership().standing(node);
    !view.hosts[node].has_joined() || matches!(standing, NodeStanding::CutOff { why: CutOff::Removed, .. })
}

/// A machine that had another name learns what it awaits only when it opens the repository of this one.
fn is_state_of(node: &NodeName, state: &State) -> bool {
    state.repository.rsplit_once('/').is_none_or(|(_, name)| name == node.0)
}

fn settings(
    inventory: &Inventory,
    backup: &Backup,
    node: &NodeName,
    secrets: &str,
    peers: &[Peer],
) -> Settings {
    let Keep { daily, weekly, monthly, yearly } = backup.keep;
    let keep = [("daily", daily), ("weekly", weekly), ("monthly", monthly), ("yearly", yearly)];
    let keep = keep.map(|(period, count)| format!("--keep-{period}={count}"));
    let mode = |rule: &VolumeRule| match rule {
        VolumeRule::Freeze | VolumeRule::Frequent(_) => Mode::Freeze,
        VolumeRule::Live => Mode::Live,
        VolumeRule::Skip => Mode::Skip,
        VolumeRule::Cache => Mode::Cache,
        VolumeRule::Before(command) | VolumeRule::BeforeIn { before: command, .. } => {
            Mode::Before(command.clone())
        }
    };
    let dumping = backup.volumes.iter().filter_map(|(name, rule)| match rule {
        VolumeRule::BeforeIn { service, .. } => Some((name.clone(), service.clone())),
        _ => None,
    });
    let shares =
        served(inventory, node).filter(|share| backup.targets().all(|(to, _)| !has_target(share, to)));
    let placed = inventory.files.iter().filter(|files| {
        files.on.contains(node) && rule_for(&backup.volumes, &files.to.to_string_lossy()).is_some()
    });
    let every =
        backup.volumes.keys().map(|name| (name.clone(), backup.every.get(name).copied().unwrap_or(0)));
    Settings {
        node: node.0.clone(),
        target: backup.to.to_string(),
        server: backup.to.server(),
        is_scheduled: backup.at.is_some(),
        // Otherwise a backup by hand would replace the one of the night before it.
        keep: keep.into_iter().chain(["--keep-within=2d".to_owned()]).collect(),
        longest_freeze: backup.longest_freeze,
        volumes: backup.volumes.iter().map(|(name, rule)| (name.clone(), mode(rule))).collect(),
        shares: BTreeMap::from_iter(
            shares.map(|share| (format!("{SHARE}{}", share.name), share.path.clone())),
        ),
        secrets: secrets.to_owned(),
        further: backup
            .further
            .iter()
            .map(|one| Target { folder: one.to.to_string(), server: one.to.server() })
            .collect(),
        dumping: dumping.collect(),
        placed: placed.map(|files| files.to.clone()).collect(),
        peers: peers.to_vec(),
        every: if backup.every.is_empty() { BTreeMap::new() } else { every.collect() },
    }
}

/// Whether the backups are in this share. It is not copied then, because each backup would contain all earlier ones.
pub fn has_target(share: &Share, target: &BackupTarget) -> bool {
    let mut folders = share.mount.iter().map(|mount| &mount.at).chain([&share.path]);
    folders.any(|folder| target.is_in(folder))
}

/// The unit only wants the mounts. If it required them, a missing share would prevent the job that reports it.
fn service(backup: &Backup) -> String {
    let folders = backup
        .targets()
        .filter_map(|(to, _)| if let BackupTarget::Folder(folder) = to { Some(folder) } else { None });
    let folders = folders.flat_map(|folder| folder.ancestors()).filter(|folder| folder.parent().is_some());
    let mounts: Vec<_> = folders.map(unit_name).collect();
    // Otherwise systemd writes three lines to the journal each minute.
    let quiet = if backup.every.is_empty() { "" } else { "LogLevelMax=notice\nSyslogLevel=notice\n" };
    include_str!("backup/skep-backup@.service")
        .replace("@PROGRAM@", PROGRAM)
        .replace("@MOUNTS@", &mounts.join(" "))
        + quiet
}

fn timer(backup: &Backup) -> String {
    let text = backup.at.as_ref().map(|at| include_str!("backup/skep-backup.timer").replace("@AT@", at));
    text.unwrap_or_default()
}

#[cfg(test)]
mod tests;
