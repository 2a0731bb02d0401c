//! Restores volumes: which backup goes to which node, and the steps.

mod routes;

use std::collections::BTreeSet;

use skep_agent::backup::Purpose;
use skep_agent::backup::folders::{is_folder, rule_for};
use skep_agent::backup::volume::{SHARE, VolumeKind, tied_groups};
use skep_base::words::list;
use skep_docker::{Member, Service};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, PhaseName, Plan, Step};
use skep_stack::image::Image;
use skep_stack::pins;

pub use self::routes::routes;
pub use self::routes::source_of;
use super::failing::{newer_copy, shrunk_backup};
use super::hold::Hold;
use super::snapshots::Listed;
use super::{Catalog, Whereabouts, step};

/// What the user wants back.
#[derive(Debug, Clone, Default)]
pub struct Restore {
    /// The volumes. Empty for all that are lost.
    pub volumes: Vec<String>,
    /// The node whose backups are taken.
    pub of: Option<NodeName>,
    /// The node that gets them.
    pub on: Option<NodeName>,
    /// The name of a second volume, which gets the files instead.
    pub into: Option<String>,
    /// Whether the files in anonymous volumes may be lost.
    pub force: bool,
    /// Whether it is a part of a rollback, which ends with a backup of its own.
    pub is_rollback: bool,
}

/// One volume to restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// Its name.
    pub volume: String,
    /// The node whose repository has it.
    pub of: NodeName,
    /// The node that gets it.
    pub on: NodeName,
}

/// Plans the restore of these backups. With `--all`, what cannot be restored does not stop the rest.
pub fn plan(catalog: &Catalog, wanted: &Restore, chosen: Vec<Result<(Route, Listed), Finding>>) -> Plan {
    plans(catalog, wanted, chosen).0
}

/// The same plan, and its parts. If one part fails, the others can still be done.
pub fn plans(
    catalog: &Catalog,
    wanted: &Restore,
    chosen: Vec<Result<(Route, Listed), Finding>>,
) -> (Plan, Vec<Plan>) {
    let mut steps = Vec::new();
    let mut warnings = Vec::new();
    let mut failures: Vec<_> = chosen.iter().filter_map(|one| one.clone().err()).collect();
    for group in groups(catalog, chosen.into_iter().flatten().collect()) {
        match steps_of(catalog, wanted, &group) {
            Ok(own) => steps.push(own),
            Err(failure) => failures.push(failure),
        }
        if wanted.into.is_none() {
            warnings.extend(group.iter().flat_map(|one| doubts(catalog, one, &group)));
        }
    }
    failures.dedup();
    if !failures.is_empty() && !wanted.volumes.is_empty() {
        return (Plan::refused(failures), Vec::new());
    }
    let mut plan = Plan { problems: failures, ..Plan::of(PhaseName::Backup, steps.concat()) };
    plan.warn(warnings);
    (plan, steps.into_iter().map(|steps| Plan::of(PhaseName::Backup, steps)).collect())
}

/// Plans the restore of one file or folder into a volume. `path` is below the volume, and begins with a slash.
pub fn part(catalog: &Catalog, (Route { volume, of, on }, snapshot): &Backup, path: &str) -> Plan {
    let lacks =
        || Finding::of(on, format!("{on} does not have {volume}"), "restore all of it, without `--path`");
    if let Err(refusal) = catalog.check_ready(on).and_then(|()| catalog.volume(on, volume).ok_or_else(lacks))
    {
        return Plan::refused(vec![refusal]);
    }
    let of = snapshot.repository.as_ref().unwrap_or(of).clone();
    // A container would keep the replaced files.
    let (stop, start) =
        catalog.around_projects(on, &catalog.replaced_with(on, volume, path.trim_start_matches('/')));
    let path = format!("{}{path}", snapshot.top);
    let action =
        BackupAction::FetchPart { volume: volume.clone(), of, snapshot: snapshot.chosen(catalog.now), path };
    let backup = closing_backup(catalog, on, std::slice::from_ref(volume));
    Plan::of(PhaseName::Backup, [vec![step(on, action)], stop, start, backup].concat())
}

/// Backs up restored volumes, so that the loss of their node does not bring back what the user has thrown away. The
/// command of a rule would overwrite a restored dump before the user has loaded it.
fn closing_backup(catalog: &Catalog, on: &NodeName, restored: &[String]) -> Vec<Step> {
    let has_dump = |volume: &str| rule_for(&catalog.rules, volume).is_some_and(|rule| rule.dump().is_some());
    let volumes =
        Vec::from_iter(restored.iter().filter(|it| catalog.is_copied(it) && !has_dump(it)).cloned());
    if volumes.is_empty() {
        return Vec::new();
    }
    vec![step(on, BackupAction::Copy { volumes, purpose: Purpose::Arrived })]
}

/// Whether a part copies a volume that an earlier part had to restore.
pub fn backs_up_after(part: &Plan, earlier: &Plan) -> bool {
    let is_restored = |name: &String| {
        earlier.steps().any(|(_, step)| matches!(&step.action, Action::Backup(BackupAction::Swap { volume, .. }) if volume == name))
    };
    part.steps().all(|(_, step)| matches!(&step.action, Action::Backup(BackupAction::Copy { volumes, .. }) if volumes.iter().any(is_restored)))
}

type Backup = (Route, Listed);

/// Volumes of one service are restored together, so that it stops only once, and never runs with a part of them.
fn groups(catalog: &Catalog, backups: Vec<Backup>) -> Vec<Vec<Backup>> {
    tied_groups(backups, |(one, _), (other, _)| {
        let projects = catalog.projects_with(&one.on, std::slice::from_ref(&one.volume));
        let share_a_project = projects.iter().any(|project| project.note.storage.contains(&other.volume));
        let share_a_service = catalog.services(&one.volume).iter().any(|it| catalog.uses(it, &other.volume));
        one.on == other.on && (share_a_service || share_a_project)
    })
}

fn steps_of(catalog: &Catalog, wanted: &Restore, group: &[Backup]) -> Result<Vec<Step>, Finding> {
    let on = &group[0].0.on;
    catalog.check_ready(on)?;
    // A node with errors may need its own backup.
    if catalog.failing(on).is_some_and(|failing| failing.stops_writes() || group[0].0.of != *on) {
        catalog.check_sound(on)?;
    }
    let mut fetches = Vec::new();
    let mut swaps = Vec::new();
    for (route, snapshot) in group {
        let volume = destination(catalog, wanted, route)?;
        let own = catalog.entry(&route.of, &route.volume).filter(|_| wanted.into.is_none());
        let labels = own.map(|entry| entry.labels.clone()).unwrap_or_default();
        let replaces = catalog.volume(on, &volume).is_some_and(|it| it.kind.is_movable());
        swaps.push(step(on, BackupAction::Swap { volume: volume.clone(), replaces, labels }));
        let of = snapshot.repository.as_ref().unwrap_or(&route.of).clone();
        let snapshot = Some(snapshot.chosen(catalog.now));
        fetches.push(step(on, BackupAction::Fetch { volume, of, snapshot }));
    }
    let first = &group[0].0.volume;
    if wanted.into.is_some() {
        return Ok([fetches, swaps].concat());
    }
    let volumes: Vec<_> = group.iter().map(|(route, _)| route.volume.clone()).collect();
    let backup = if wanted.is_rollback { Vec::new() } else { closing_backup(catalog, on, &volumes) };
    if first.starts_with(SHARE) {
        return Ok([fetches, swaps, backup].concat());
    }
    if catalog.is_unbound(first) {
        // A container would keep the replaced files.
        let (stop, start) = catalog.around_projects(on, &catalog.replaced_with(on, first, ""));
        return Ok([fetches, stop, swaps, start, backup].concat());
    }
    let (stop, start) = around(catalog, &volumes, on, wanted.force)?;
    for other in catalog.projects.keys().filter(|other| *other != on && group[0].0.of == **other) {
        catalog.refuse_project(other, &volumes)?;
    }
    let (stop_projects, start_projects) = catalog.around_projects(on, &volumes);
    let stop = [stop_projects, stop].concat();
    let start = [start, start_projects].concat();
    // A backup of another node leaves this one without any, until the next night.
    let is_foreign = group.iter().any(|(route, _)| {
        let is_outranked = catalog.newest_backup(&route.volume).is_some_and(|(of, _)| of != on);
        route.of != *on || (is_outranked && catalog.is_single(&route.volume))
    });
    let single = Vec::from_iter(volumes.iter().filter(|volume| catalog.is_single(volume)).cloned());
    let backup = if is_foreign {
        vec![step(on, BackupAction::Copy { volumes, purpose: Purpose::Arrived })]
    } else {
        backup
    };
    Ok([fetches, stop, swaps, Vec::from_iter(catalog.begin(on, &single)), start, backup].concat())
}

/// The name of the volume that gets the files.
fn destination(
    catalog: &Catalog,
    wanted: &Restore,
    Route { volume, of, on }: &Route,
) -> Result<String, Finding> {
    let is_share = volume.starts_with(SHARE);
    if is_folder(volume) && wanted.into.is_none() && !catalog.is_copied(volume) {
        let help = format!(
            "write `{volume}: freeze` under `backup.volumes` and run `skep up`, or restore it with `--as NAME`"
        );
        return Err(Finding::of(
            on,
            format!("the inventory does not choose the folder {volume} for backups"),
            help,
        ));
    }
    if catalog.is_own_folder(on, volume) && of != on && wanted.into.is_none() {
        let help = format!(
            "`skep volume restore {volume} --of {of} --on {on} --as NAME` puts those of {of} into a volume"
        );
        return Err(Finding::of(on, format!("{on} has files of its own in {volume}"), help));
    }
    if is_share && catalog.volume(on, volume).is_none() {
        return Err(Finding::of(on, format!("{on} does not serve {volume}"), "name its server with `--on`"));
    }
    let name = match &wanted.into {
        Some(folder) if is_share => format!("{volume}/{folder}"),
        into => into.as_ref().unwrap_or(volume).clone(),
    };
    match catalog.volume(on, &name).map(|volume| volume.kind) {
        Some(_) if wanted.into.is_some() => {
            let help = format!("choose another name, or remove it: `skep volume rm {name} --limit {on}`");
            Err(Finding::of(on, format!("{on} has a volume {name} already"), help))
        }
        Some(VolumeKind::Elsewhere) => Err(Finding::of(
            on,
            format!("{name} on {on} is not a local volume"),
            "restore it with `--as NAME`",
        )),
        _ => Ok(name),
    }
}

/// The steps that stop the services of the volumes, and those that start them on this node.
fn around(
    catalog: &Catalog,
    volumes: &[String],
    on: &NodeName,
    force: bool,
) -> Result<(Vec<Step>, Vec<Step>), Finding> {
    refuse_open_move(catalog, volumes)?;
    let mut hold = Hold::of(catalog, volumes, on);
    hold.stops_projects = true;
    let target = catalog.member(on);
    let stays_away = |service: &Service| {
        let is_there = catalog.swarm.occupied_by(service).iter().any(|member| Some(*member) == target);
        let cannot_come = service.spec().is_job() || !target.is_some_and(Member::takes_tasks);
        service.spec().is_off() || (!hold.can_pin(service) && !is_there && cannot_come)
    };
    let held = hold.services.iter().copied().filter(|one| hold.unpinned(one).is_empty() || !stays_away(one));
    hold.services = held.collect();
    let (siblings, is_whole) = hold.take_siblings()?;
    hold.check_pins(|service| {
        if service.spec().is_global() || service.spec().is_job() {
            format!("run `skep node drain {on}` first, and `skep node activate {on}` afterwards")
        } else {
            format!("stop it first: `docker service scale {}=0`", service.name())
        }
    })?;
    hold.check_stop(on, force)?;
    let Some(target) = target else { return Ok(Default::default()) };
    let running: Vec<_> =
        hold.services.iter().flat_map(|service| catalog.swarm.occupied_by(service)).collect();
    // If the node has the label, other labelled nodes have data of their own, for the tasks of a global service.
    let is_home =
        volumes.iter().all(|volume| pins::place(target, volume).is_some() && !catalog.is_single(volume));
    let is_other = |member: &&Member| {
        *member != target
            && if hold.labelled().contains(member) { !is_home } else { running.contains(member) }
    };
    let others: Vec<_> = catalog.swarm.members.iter().filter(is_other).collect();
    let is_only = volumes.iter().all(|volume| catalog.nodes_with(volume).iter().all(|node| *node == on));
    if hold.services.is_empty() && others.is_empty() && !is_only && hold.labelled().is_empty() {
        return Ok(Default::default());
    }
    let now_on: Vec<_> = catalog.swarm.members.iter().filter(|member| running.contains(member)).collect();
    let mut stop = hold.pin(&now_on);
    stop.extend(others.iter().map(|member| hold.relabel(member, None)));
    stop.push(hold.relabel(target, Some(Place::Restoring)));
    let names = others.iter().map(|member| NodeName::from(member.name())).chain([on.clone()]);
    for node in names.filter(|node| catalog.ready.contains(node)).collect::<BTreeSet<_>>() {
        if node != *on {
            hold.check_stop(&node, force)?;
        }
        stop.push(step(&node, BackupAction::AwaitStop { volumes: volumes.to_vec() }));
    }
    let start = siblings.into_iter().chain([hold.relabel(target, Some(Place::Here))]);
    Ok((stop, start.chain(hold.await_services().filter(|_| is_whole)).collect()))
}

pub(super) fn refuse_open_move(catalog: &Catalog, volumes: &[String]) -> Result<(), Finding> {
    for volume in volumes {
        for (member, place) in catalog.labelled(volume) {
            // A move whose data are lost cannot be finished.
            if let (Place::MovingTo(to), Whereabouts::OnItsNode(_)) = (place, catalog.whereabouts(volume))
                && catalog.volume(&member.name().into(), volume).is_some()
            {
                let help = format!("run `skep volume move {volume} {to}` again");
                return Err(Finding::new(&[], format!("the move of {volume} is not finished"), help));
            }
        }
    }
    Ok(())
}

/// A warning if the only service with the volume, in the swarm or in a project, has another image than the backup.
fn other_image(catalog: &Catalog, Route { volume, on, .. }: &Route, snapshot: &Listed) -> Option<Finding> {
    let services = catalog.services(volume).into_iter();
    let mut users =
        Vec::from_iter(services.map(|service| (service.name().to_owned(), service.spec().image())));
    let containers = catalog.volume(on, volume).into_iter().flat_map(|own| &own.users);
    for user in containers {
        let mut of_projects = catalog.projects.get(on).into_iter().flat_map(|has| &has.containers);
        let own = of_projects.find(|container| container.id == user.id);
        users.extend(own.map(|own| (format!("{}_{}", own.project, own.service), own.image.as_str())));
    }
    let [(name, image)] = &users[..] else { return None };
    if snapshot.is_of(image) {
        return None;
    }
    let then = snapshot.image.as_ref()?;
    let message =
        format!("{name} runs {}, but {then} has written this backup of {volume}", Image::read(image).short());
    let help = format!(
        "a database may refuse or spoil files of another version: run `skep stack stop {name}` before this restore, \
         and deploy that image before `skep stack start {name}`"
    );
    Some(Finding::new(&[], message, help))
}

/// Why a service may not work with the restored files.
fn doubts(catalog: &Catalog, (route, snapshot): &Backup, group: &[Backup]) -> Vec<Finding> {
    let Route { volume, on, .. } = route;
    let mut doubts =
        Vec::from_iter(newer_copy(catalog, route).into_iter().chain(shrunk_backup(catalog, route, snapshot)));
    let left_out = catalog.entry(&route.of, volume).and_then(|entry| entry.left_out.as_ref());
    let left_out = left_out.into_iter().flatten().map(|inner| format!("{volume}/{}", inner.display()));
    let is_restored = |name: &String| group.iter().any(|(route, _)| route.volume == *name);
    let apart: Vec<_> =
        left_out.filter(|name| catalog.volume(on, name).is_some() && !is_restored(name)).collect();
    if !apart.is_empty() {
        let message = format!("the backups of {volume} leave out {}, so that stays as it is", list(&apart));
        doubts.push(Finding::new(&[], message, "restore each such folder by its own name"));
    }
    doubts.extend(other_image(catalog, route, snapshot));
    for service in catalog.services(volume) {
        let service_name = service.name();
        let local = catalog
            .volumes
            .get(on)
            .into_iter()
            .flatten()
            .filter(|own| own.kind.is_movable() && catalog.is_copied(&own.name));
        let others = local.map(|own| &own.name).filter(|own| catalog.uses(service, own));
        let others: Vec<_> =
            others.filter(|own| group.iter().all(|(route, _)| route.volume != **own)).collect();
        if !others.is_empty() {
            let message = format!("{service_name} also uses {}, which is not restored", list(&others));
            doubts.push(Finding::new(&[], message, "if the files belong together, name all these volumes"));
        }
    }
    doubts
}
