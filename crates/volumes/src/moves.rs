//! Moves volumes to another node, through the repository of the node that has them.
//!
//! The labels say how far a move has come. Until the new node has the label `here`, the old node has the valid data, and
//! a repeated move begins again. After that, only the old copy is left to remove.

use skep_agent::backup::Purpose;
use skep_agent::backup::folders::{is_folder, overlap};
use skep_agent::backup::volume::{Volume, VolumeKind};
use skep_base::words::{list, typed_word};
use skep_docker::{Member, Service};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::hardware::of_disk;
use skep_plan::cluster::local_files::written_folders;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{PhaseName, Plan, Step};
use skep_stack::pins;

use super::catalog::{NO_BACKUP, only};
use super::failing::left_by_move;
use super::hold::Hold;
use super::{Catalog, Repositories, step};

/// What the user wants to move.
#[derive(Debug, Clone)]
pub struct Move {
    /// The volume. The other volumes of its services move with it.
    pub volume: String,
    /// The node that has it, if several do.
    pub of: Option<NodeName>,
    /// The node that gets it.
    pub to: NodeName,
    /// Whether the files in anonymous volumes may be lost.
    pub force: bool,
}

/// Plans a move, or what is left of one. A move to the node that has the volume only pins the services to it.
pub fn plan(catalog: &Catalog, wanted: &Move) -> Plan {
    let mut plan = make(catalog, wanted).unwrap_or_else(|refusal| Plan::refused(vec![refusal]));
    plan.warn(super::stopped_containers::warnings(catalog, &plan));
    plan
}

/// Lets the services run on the old node again, if a move has failed before the new node had the data.
pub fn give_up(catalog: &Catalog, wanted: &Move) -> Plan {
    let moving = Place::MovingTo(wanted.to.0.clone());
    let is_open =
        |from: &NodeName| *from != wanted.to && catalog.has_label(from, &wanted.volume, moving.clone());
    match catalog.valid_on(&wanted.volume).into_iter().find(is_open) {
        Some(from) => plan(catalog, &Move { of: Some(from.clone()), to: from, ..wanted.clone() }),
        None => Plan::default(),
    }
}

fn make(catalog: &Catalog, wanted: &Move) -> Result<Plan, Finding> {
    // Without backups, a move can only pin the services to a node that has the volume.
    let is_elsewhere = catalog.valid_on(&wanted.volume).iter().any(|node| *node != wanted.to);
    if catalog.is_unwanted && (is_elsewhere || catalog.volume(&wanted.to, &wanted.volume).is_none()) {
        return Err(Finding::new(&[], NO_BACKUP, how_to_get_backups(&wanted.volume)));
    }
    let (from, to) = (&source(catalog, wanted)?, &wanted.to);
    let volumes = &moving_together(catalog, from, &wanted.volume);
    let nested = volumes.iter().find_map(|inner| {
        Some((
            inner,
            volumes
                .iter()
                .find(|outer| *outer != inner && overlap(outer, inner) && outer.len() < inner.len())?,
        ))
    });
    if let Some((inner, outer)) = nested.filter(|_| from != to) {
        let help = format!(
            "write `{inner}: skip` under `backup.volumes`; it is copied and moved as a part of {outer}"
        );
        return Err(Finding::of(from, format!("{inner} is in {outer}, and both are copied"), help));
    }
    let hold = Hold::of(catalog, volumes, to);
    let (old, new) = (catalog.check_member(from)?, catalog.check_member(to)?);
    hold.check_pins(|_| format!("give it the constraint `{}` first", pins::constraint(&wanted.volume)))?;
    let mut steps = hold.pin(&[old]);
    if from == to {
        steps.extend(finish(catalog, &hold, volumes, (to, new), steps.is_empty()));
        return Ok(Plan::of(PhaseName::Backup, steps));
    }
    let is_third = |(member, _): &(&Member, Place)| *member != old && *member != new;
    let mut open = catalog.labelled(&wanted.volume).into_iter().filter(is_third);
    if let Some(command) = open.find_map(|(_, place)| place.unfinished(&wanted.volume)) {
        let message = format!("an earlier move of {} is not finished", wanted.volume);
        return Err(Finding::new(&[], message, format!("run `{command}` again")));
    }
    if pins::place(old, &wanted.volume) == Some(Place::MovingTo(to.0.clone()))
        && !catalog.volumes.contains_key(to)
    {
        let help = format!(
            "switch {to} on, or give the move up: `skep volume move {} {from}`",
            typed_word(&wanted.volume)
        );
        return Err(Finding::of(to, format!("skep cannot read {to}, so the move cannot go on"), help));
    }
    for node in [from, to] {
        catalog.check_ready(node)?;
        hold.check_stop(node, wanted.force)?;
    }
    catalog.check_any_holder(from)?;
    // The old copy only goes after a backup of the new one. Data must get off a failing board all the same.
    if catalog.failing(from).is_none() {
        catalog.check_any_holder(to)?;
    }
    catalog.check_sound(to)?;
    if !new.takes_tasks() {
        return Err(Finding::of(
            to,
            format!("{to} takes no tasks"),
            format!("run `skep node activate {to}` first"),
        ));
    }
    let copy = |node| step(node, BackupAction::Copy { volumes: volumes.clone(), purpose: Purpose::Move });
    steps.splice(
        ..0,
        [copy(from), step(to, BackupAction::Prepare { of: from.clone(), volumes: volumes.clone() })],
    );
    if catalog.volumes[to].iter().any(|own| volumes.contains(&own.name) && own.alive().next().is_some()) {
        let message = format!("containers on {to} use its own copy of {}", wanted.volume);
        return Err(Finding::of(to, message, "stop them first, or choose another node"));
    }
    // A move back may follow a move that has not removed its old copy.
    steps.extend(hold.label(new, None));
    steps.push(hold.relabel(old, Some(Place::MovingTo(to.0.clone()))));
    steps.extend([step(from, BackupAction::AwaitStop { volumes: volumes.clone() }), copy(from)]);
    steps.extend(transfer(catalog, volumes, from, to));
    steps.extend(catalog.begin(to, volumes).into_iter().chain([hold.relabel(new, Some(Place::Here))]));
    steps.extend(hold.await_services());
    steps.extend(end_of_old_copies(catalog, volumes, std::slice::from_ref(from), to));
    steps.push(hold.relabel(old, None));
    let mut plan = Plan::of(PhaseName::Backup, steps);
    plan.warn(hold.services.iter().filter_map(|service| paths_that_stay(service, volumes, from)));
    plan.warn(volumes.iter().filter_map(|volume| left_by_move(catalog, volume, from)));
    Ok(plan)
}

/// All that the inventory needs before a volume or folder can move.
fn how_to_get_backups(volume: &str) -> String {
    let rule = if is_folder(volume) { format!(", volumes: {{{volume}: freeze}}") } else { String::new() };
    format!(
        "add `backup: {{to: nodes, password: {{file: backup.password}}{rule}}}`, write a password into that file \
         beside the inventory, and run `skep up`"
    )
}

/// An old copy only goes once the new one has a backup. One on a read-only disk stays.
fn end_of_old_copies(catalog: &Catalog, volumes: &[String], old: &[NodeName], to: &NodeName) -> Vec<Step> {
    let purpose =
        if old.iter().all(|from| catalog.is_read_only(from)) { Purpose::Arrived } else { Purpose::Move };
    let mut steps = vec![step(to, BackupAction::Copy { volumes: volumes.to_vec(), purpose })];
    for from in old.iter().filter(|from| catalog.ready.contains(from) && !catalog.is_read_only(from)) {
        steps.extend(
            volumes.iter().map(|volume| step(from, BackupAction::RemoveCopy { volume: volume.clone() })),
        );
    }
    steps
}

/// If the label has gone with a node, only that node's repository shows whether the other copies are old.
fn refuse_unread_history(catalog: &Catalog, volume: &str) -> Result<(), Finding> {
    match &catalog.repositories {
        Repositories::Failed(fault) if catalog.is_followed(volume) => Err(Finding::new(
            &[],
            format!("the newest data of {volume} may be in a repository that cannot be read: {fault}"),
            "run the same command when it can be read; `--of NODE` takes the copy of one node",
        )),
        _ => Ok(()),
    }
}

/// The node with the valid data.
fn source(catalog: &Catalog, Move { volume, of, to, .. }: &Move) -> Result<NodeName, Finding> {
    if catalog.labelled(volume).iter().any(|(_, place)| *place == Place::Restoring) {
        let message = format!("the restore of {volume} is not finished");
        return Err(Finding::new(&[], message, format!("run `skep volume restore {volume}` again")));
    }
    let mut nodes = catalog.meant_nodes(volume);
    let valid = catalog.valid_on(volume);
    match of {
        // A move that is repeated names the node that it began on.
        Some(_) if valid == [to.clone()] => {}
        Some(of) if !valid.is_empty() && !valid.contains(of) => {
            let message = format!("{of} has an old copy of {volume}; the valid one is on {}", list(&valid));
            return Err(Finding::of(of, message, "leave out `--of`"));
        }
        Some(of) => nodes = vec![of.clone()],
        None if valid.is_empty() => refuse_unread_history(catalog, volume)?,
        None => {}
    }
    let unknown = || {
        let message = format!("no node that answers has the volume {volume}");
        match catalog.newest_backup(volume) {
            Some(_) => {
                Finding::new(&[], message, catalog.words_for(volume, &catalog.whereabouts(volume), &to.0))
            }
            None => catalog.unknown(volume, message),
        }
    };
    let from = only(nodes, &format!("a volume {volume}"), "--of")?.ok_or_else(unknown)?;
    if let Some(unmounted) = catalog.missing_disk(&from, volume).and_then(|disk| of_disk(&from, disk)) {
        return Err(unmounted);
    }
    let on =
        if catalog.volumes.contains_key(to) { to.0.clone() } else { catalog.other_node(volume, Some(&from)) };
    let restore = format!("if it is lost, {}", catalog.way_back(volume, Some(&from), &on));
    match catalog.volume(&from, volume).map(|volume| volume.kind) {
        Some(VolumeKind::Folder) if !catalog.is_copied(volume) => {
            let help = format!("write `{volume}: freeze` under `backup.volumes`, and run `skep up`");
            Err(Finding::of(
                &from,
                format!("{volume} has no backups, through which skep moves folders"),
                help,
            ))
        }
        // Its backup would outrank the real data.
        Some(_) if catalog.is_awaited(&from, volume) => Err(catalog
            .missed(volume)
            .unwrap_or_else(|| Finding::of(&from, format!("{from} has not got {volume} back"), restore))),
        Some(kind) if kind.is_movable() => Ok(from),
        Some(_) => Err(Finding::of(
            &from,
            format!("{volume} is not a named local volume or a folder of the node"),
            "only those can move",
        )),
        None if catalog.volumes.contains_key(&from) => {
            Err(Finding::of(&from, format!("{from} has no {volume}"), restore))
        }
        None => {
            let help = catalog.help_while_it_runs(&from).unwrap_or(restore);
            Err(Finding::of(&from, format!("{from} has {volume}, but skep cannot read that node"), help))
        }
    }
}

/// The volume, and all others of the node that its services need.
pub(super) fn moving_together(catalog: &Catalog, node: &NodeName, volume: &str) -> Vec<String> {
    let mut together = vec![volume.to_owned()];
    let moves = |own: &&Volume| {
        own.kind == VolumeKind::Local || (own.kind == VolumeKind::Folder && catalog.is_copied(&own.name))
    };
    let local = || catalog.volumes[node].iter().filter(moves).map(|own| &own.name);
    loop {
        let services: Vec<_> = together.iter().flat_map(|volume| catalog.services(volume)).collect();
        let is_needed =
            |own: &&String| !together.contains(own) && services.iter().any(|one| catalog.uses(one, own));
        match local().find(is_needed) {
            Some(more) => together.push(more.clone()),
            None => return together,
        }
    }
}

/// Fetches all volumes before the first is replaced.
fn transfer(catalog: &Catalog, volumes: &[String], from: &NodeName, to: &NodeName) -> Vec<Step> {
    let fetch =
        |volume: &String| BackupAction::Fetch { volume: volume.clone(), of: from.clone(), snapshot: None };
    let swap = |volume: &String| BackupAction::Swap {
        volume: volume.clone(),
        replaces: catalog.volume(to, volume).is_some(),
        labels: catalog.volume(from, volume).map(|volume| volume.labels.clone()).unwrap_or_default(),
    };
    volumes.iter().map(fetch).chain(volumes.iter().map(swap)).map(|action| step(to, action)).collect()
}

/// What is left if the valid data are on the wanted node. `is_unchanged` is whether no earlier step labels it.
fn finish(
    catalog: &Catalog,
    hold: &Hold<'_>,
    volumes: &[String],
    (to, new): (&NodeName, &Member),
    is_unchanged: bool,
) -> Vec<Step> {
    let moving = Some(Place::MovingTo(to.0.clone()));
    let mut left = hold.labelled();
    left.retain(|member| member.id() != new.id() && pins::place(member, &volumes[0]) == moving);
    let was_held =
        volumes.iter().any(|volume| pins::place(new, volume).is_some_and(|place| place != Place::Here));
    // The other node may have begun a generation before the move was given up.
    let is_outranked = volumes.iter().any(|volume| catalog.recorded(volume).is_some_and(|real| real != *to));
    let mut steps = Vec::new();
    if was_held || is_outranked {
        steps.extend(catalog.begin(to, volumes));
    }
    if is_unchanged || was_held {
        steps.extend(hold.label(new, Some(Place::Here)));
    }
    // Also if nothing is left to change, "all is well" must be about what runs.
    let is_down =
        hold.services.iter().any(|one| !catalog.swarm.tasks_of(one).any(|task| catalog.swarm.runs(task)));
    steps.extend(hold.await_services().filter(|_| is_down || was_held || !left.is_empty()));
    if !left.is_empty() {
        steps.extend(end_of_old_copies(
            catalog,
            volumes,
            &Vec::from_iter(left.iter().map(|old| old.name().into())),
            to,
        ));
    }
    steps.extend(left.into_iter().map(|old| hold.relabel(old, None)));
    steps
}

fn paths_that_stay(service: &Service, moved: &[String], from: &NodeName) -> Option<Finding> {
    let paths: Vec<_> = written_folders(service.spec()).filter(|path| !moved.contains(path)).collect();
    let message =
        format!("{} also binds {}, which skep does not take along from {from}", service.name(), list(&paths));
    (!paths.is_empty()).then(|| Finding::new(&[], message, "the new node needs these paths too"))
}
