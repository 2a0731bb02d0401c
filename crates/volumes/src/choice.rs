//! `skep volume use`: the user says which copy of a volume is the real one, or starts it empty.

use skep_agent::backup::Purpose;
use skep_base::words::typed_word;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{PhaseName, Plan, Step};
use skep_stack::pins;

use super::hold::Hold;
use super::moves::moving_together;
use super::restore::refuse_open_move;
use super::{Catalog, Whereabouts, step};

/// What the user has chosen.
#[derive(Debug, Clone)]
pub struct Choice {
    /// The volume or folder.
    pub volume: String,
    /// The node whose copy counts.
    pub node: NodeName,
    /// Whether it starts there without files.
    pub is_empty: bool,
    /// Whether the files in anonymous volumes may be lost.
    pub force: bool,
}

/// Plans the choice. No file is removed.
pub fn plan(catalog: &Catalog, choice: &Choice) -> Plan {
    let mut plan = steps(catalog, choice)
        .map_or_else(|refusal| Plan::refused(vec![refusal]), |steps| Plan::of(PhaseName::Backup, steps));
    plan.warn(super::stopped_containers::warnings(catalog, &plan));
    plan.warn(better_data(catalog, choice).filter(|_| !plan.is_empty()));
    plan
}

/// Warns if skep knows of data that are newer than the chosen ones.
fn better_data(catalog: &Catalog, Choice { volume, node, is_empty, .. }: &Choice) -> Option<Finding> {
    let found = catalog.whereabouts(volume);
    // A job has no volume before its first run.
    let is_unmade = |own| {
        catalog.answers(own)
            && catalog.volume(own, volume).is_none()
            && catalog.newest_backup(volume).is_none()
    };
    let place = match &found {
        Whereabouts::OnItsNode(own) if is_unmade(own) => return None,
        Whereabouts::OnItsNode(own) | Whereabouts::OnOtherNode(own) | Whereabouts::Away(own, _)
            if own != node =>
        {
            format!("on {own}")
        }
        Whereabouts::InBackups if catalog.newest_backup(volume).is_some() => "in its backups".to_owned(),
        _ => return None,
    };
    let effect = if *is_empty { "without any" } else { "with other ones" };
    let message = format!("the newest data of {volume} are {place}, and its services will run {effect}");
    Some(
        Finding::warning(message)
            .remedy(format!("to keep them, stop here: {}", catalog.words_for(volume, &found, &node.0))),
    )
}

fn steps(catalog: &Catalog, choice: &Choice) -> Result<Vec<Step>, Finding> {
    let Choice { volume, node, is_empty, force } = choice;
    check(catalog, choice)?;
    refuse_unread_home(catalog, volume)?;
    let member = catalog.check_member(node)?;
    let mut volumes = if *is_empty { vec![volume.clone()] } else { moving_together(catalog, node, volume) };
    volumes.retain(|one| one == volume || !catalog.is_awaited(node, one));
    refuse_open_move(catalog, &volumes)?;
    let mut hold = Hold::of(catalog, &volumes, node);
    let (siblings, is_whole) = hold.take_siblings()?;
    hold.check_pins(|_| format!("give it the constraint `{}` first", pins::constraint(volume)))?;
    let is_ready = catalog.ready.contains(node);
    let mut steps = Vec::new();
    if *is_empty && is_ready && catalog.volume(node, volume).is_none() {
        steps.push(step(
            node,
            BackupAction::StartEmpty { volume: volume.clone(), dumps: dumps(catalog, volume, node) },
        ));
    }
    let running: Vec<_> =
        hold.services.iter().flat_map(|service| catalog.swarm.occupied_by(service)).collect();
    let is_settled =
        |one: &String| catalog.recorded(one).as_ref() == Some(node) && !catalog.is_awaited(node, one);
    let begins =
        catalog.begin(node, &volumes).filter(|_| !steps.is_empty() || !volumes.iter().all(is_settled));
    let others = hold.labelled().into_iter().filter(|other| *other != member);
    steps.extend(others.map(|other| hold.relabel(other, None)).chain(begins.clone()));
    // A task that runs on the chosen node keeps running.
    steps.extend(hold.label(member, Some(Place::Here)));
    steps.extend(hold.pin(&[]).into_iter().chain(siblings));
    let is_moved = running.iter().all(|own| *own != member);
    for one in &volumes {
        for other in catalog.nodes_with(one).into_iter().filter(|other| *other != node) {
            hold.check_stop(other, *force)?;
            steps.push(step(other, BackupAction::SetAside { volume: one.clone() }));
        }
    }
    steps.extend(hold.await_services().filter(|_| is_moved && is_whole));
    let lacks_backup = |one: &&String| {
        catalog.is_copied(one)
            && (begins.is_some() || catalog.newest_backup(one).is_none_or(|(of, _)| of != node))
    };
    let volumes: Vec<_> = volumes.iter().filter(lacks_backup).cloned().collect();
    steps.extend(
        (is_ready && !is_empty && !volumes.is_empty())
            .then(|| step(node, BackupAction::Copy { volumes, purpose: Purpose::Arrived })),
    );
    Ok(steps)
}

/// Its tasks would stop without a check of their files, and its copy would not be set aside.
fn refuse_unread_home(catalog: &Catalog, volume: &str) -> Result<(), Finding> {
    let is_unread = |home: &NodeName| {
        !catalog.volumes.contains_key(home) && catalog.member(home).is_some_and(|member| !member.is_down())
    };
    let Some(home) = catalog.valid_on(volume).into_iter().find(is_unread) else { return Ok(()) };
    let message = format!(
        "skep cannot read {home}, which the swarm has as ready, and which has the real copy of {volume}"
    );
    Err(Finding::of(
        &home,
        message,
        format!("`skep status` shows why; if {home} is broken, switch it off, and wait a minute"),
    ))
}

fn check(catalog: &Catalog, Choice { volume, node, is_empty, .. }: &Choice) -> Result<(), Finding> {
    if let Some(finding) = catalog.about_replaced_files(volume) {
        return Err(finding);
    }
    let (word, files) =
        (typed_word(volume), catalog.measures.get(&(node.clone(), volume.clone())).map(|own| own.files));
    let is_labelled = catalog.has_label(node, volume, Place::Here);
    let (message, help) = match catalog.volume(node, volume) {
        _ if !catalog.volumes.contains_key(node) => {
            (format!("skep cannot read {node} or its engine"), "look at `skep status`".to_owned())
        }
        Some(own) if !own.kind.is_movable() => (
            format!("{volume} is not on a disk of {node}"),
            "only named local volumes and bound folders have copies".to_owned(),
        ),
        Some(_) if *is_empty && files != Some(0) && !is_labelled => {
            (format!("{volume} on {node} has files"), "leave out `--empty` to use them".to_owned())
        }
        None if !is_empty && catalog.nodes_with(volume).is_empty() && catalog.services(volume).is_empty() => {
            return Err(catalog.unknown(volume, format!("no node that answers has the volume {volume}")));
        }
        None if !is_empty => {
            let (condition, found) = match catalog.whereabouts(volume) {
                Whereabouts::Away(own, _) => {
                    (format!("if {own} is lost, "), catalog.without(volume, Some(&own)))
                }
                // A move would have nothing to bring.
                Whereabouts::OnItsNode(own)
                    if catalog.answers(&own) && catalog.volume(&own, volume).is_none() =>
                {
                    (String::new(), catalog.without(volume, Some(&own)))
                }
                found => (String::new(), found),
            };
            let help = match found {
                Whereabouts::OnItsNode(_) => format!("`skep volume move {word} {node}` brings it there"),
                // This command has looked at all nodes that answer.
                Whereabouts::Unsure(nodes) if nodes.is_empty() => format!(
                    "switch all nodes on; if those that are off are lost, {}",
                    catalog.words_for(volume, &Whereabouts::Nowhere, &node.0)
                ),
                found => condition + &catalog.words_for(volume, &found, &node.0),
            };
            (format!("{node} does not have {volume}"), help)
        }
        _ => return Ok(()),
    };
    Err(Finding::of(node, message, help))
}

/// The dumps that an empty volume would overwrite. Without its service, these are all on the node that nothing uses.
fn dumps(catalog: &Catalog, volume: &str, node: &NodeName) -> Vec<String> {
    let mut dumps = catalog.dumps_of(volume, catalog.swarm.specs());
    if catalog.services(volume).is_empty() && !catalog.is_copied(volume) {
        let all = catalog
            .rules
            .iter()
            .filter(|(name, rule)| rule.dump().is_some() && catalog.services(name).is_empty());
        dumps.extend(all.map(|(name, _)| name.clone()));
    }
    dumps.retain(|dump| catalog.volume(node, dump).is_some());
    dumps
}
