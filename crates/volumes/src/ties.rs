//! Decides which node has the real copy of each volume that a deployment needs. If that is not certain, the user decides.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;
use skep_agent::backup::folders::{is_folder, rule_for};
use skep_base::words::{list, typed_word};
use skep_docker::{Service, Spec, Task, id};
use skep_inventory::backup::VolumeRule;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Finding;
use skep_plan::cluster::hardware::of_disk;
use skep_plan::cluster::volume_backups::contents;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::{PhaseName, Plan};
use skep_stack::local_files::{data_of, local_volumes, written_folders};
use skep_stack::pins::{self, NewLabel};
use skep_stack::plan::Observed;
use skep_stack::tasks::{node_name, state};

use super::copies::{how_to_choose, is_unique, used_on, warning};
use super::hold::Hold;
use super::new_place::{self, allows, followers};
use super::{Catalog, Repositories, Whereabouts};

/// What a deployment does about its volumes.
#[derive(Debug, Default)]
pub struct Ties {
    /// The labels that it gives to nodes.
    pub labels: Vec<NewLabel>,
    /// Why it must not begin.
    pub problems: Vec<Finding>,
    /// What the user should know.
    pub warnings: Vec<Finding>,
    /// What the nodes have answered, if they were asked.
    pub catalog: Option<Catalog>,
}

/// The volumes and folders of these services that the inventory calls caches.
pub fn caches<'s>(specs: impl Iterator<Item = &'s Value>, inventory: &Inventory) -> Vec<String> {
    let is_cache = |name: &String| {
        inventory.backup.iter().any(|backup| rule_for(&backup.volumes, name) == Some(&VolumeRule::Cache))
    };
    specs.flat_map(data_of).filter(is_cache).collect()
}

/// The volumes that these services follow: those that their files name, and with backups all that exist only once.
pub fn wanted(specs: &[Value], swarm: &Observed, inventory: &Inventory) -> BTreeSet<String> {
    let running = swarm.services.iter().map(|service| Service(service).spec().0);
    let running =
        running.filter(|running| specs.iter().all(|spec| Spec(spec).name() != Spec(running).name()));
    let all: Vec<_> = specs.iter().chain(running).cloned().collect();
    let is_tied = |name: &String| {
        let Some(backup) = &inventory.backup else { return false };
        let counts = match rule_for(&backup.volumes, name) {
            Some(rule) if is_folder(name) => rule.is_copied(),
            rule => !is_folder(name) && rule != Some(&VolumeRule::Cache),
        };
        // Services that the user keeps apart only have volumes with the same name.
        counts
            && is_unique(name, all.iter())
            && swarm.nodes.iter().any(|member| allows(skep_docker::Node(member), followers(name, &all)))
    };
    let data =
        specs.iter().flat_map(|spec| local_volumes(spec).map(str::to_owned).chain(written_folders(spec)));
    // A node that has left the swarm and joined again has its files, but not their label.
    let followed = specs.iter().filter(|spec| !pins::runs_anywhere(Spec(spec))).flat_map(|spec| {
        let running =
            swarm.service(Spec(spec).name()).map(|it| pins::of(Service(it).spec().0)).unwrap_or_default();
        data_of(spec).filter(move |name| running.contains(name))
    });
    let followed = followed.filter(|name| {
        inventory.backup.is_none() && swarm.nodes.iter().all(|it| pins::place(it, name).is_none())
    });
    data.filter(is_tied).chain(followed).chain(specs.iter().flat_map(pins::of)).collect()
}

/// Whether the services of a volume run on its labelled node, and nowhere else. No node has to be asked then.
pub fn is_settled(volume: &str, swarm: &Observed) -> bool {
    let is_labelled = |node: &NodeName| {
        swarm.nodes.iter().any(|member| node_name(member) == node.0 && pins::place(member, volume).is_some())
    };
    let used = used_on(volume, swarm);
    !used.is_empty() && used.iter().all(is_labelled)
}

/// Whether only a look at the nodes can tell where a folder belongs: no node has its label, and no task uses it.
pub fn is_unplaced_folder(name: &str, swarm: &Observed) -> bool {
    let is_labelled = swarm.nodes.iter().any(|member| pins::place(member, name).is_some());
    is_folder(name) && !is_labelled && used_on(name, swarm).is_empty()
}

/// Whether a folder is in a share of the inventory, which has the same files on all nodes.
pub fn is_in_share(name: &str, inventory: &Inventory) -> bool {
    let mut mounts = inventory.shares.iter().filter_map(|share| share.mount.as_ref());
    mounts.any(|mount| Path::new(name).starts_with(&mount.at))
}

/// Decides about these volumes of these services. `silent` are the nodes about whose volumes nothing is known.
pub fn plan(volumes: &BTreeSet<String>, specs: &[Value], catalog: &Catalog, silent: &[NodeName]) -> Ties {
    let (mut ties, mut new) = (Ties::default(), Vec::new());
    let label = |volume: &String, member: &Value| NewLabel {
        volume: volume.clone(),
        node: node_name(member).to_owned(),
        node_id: id(member).to_owned(),
    };
    for volume in volumes {
        match (Question { volume, specs, catalog, silent }).answer() {
            Ok(Answer::Labelled) => {}
            Ok(Answer::On(member)) => ties.labels.push(label(volume, member)),
            Ok(Answer::New) => new.push(volume),
            Err(problem) => ties.problems.push(problem),
        }
    }
    if !new.is_empty() && !silent.is_empty() {
        let message =
            format!("skep takes {} for new, but cannot see the volumes of {}", list(&new), list(silent));
        ties.warnings
            .push(Finding::warning(message).remedy("if your data are there, deploy while all nodes are on"));
    }
    let unchecked: Vec<_> = new.iter().filter(|volume| catalog.is_copied(volume)).collect();
    if let Repositories::Failed(fault) = &catalog.repositories
        && !unchecked.is_empty()
    {
        let message =
            format!("skep takes {} for new, but cannot read the backups: {fault}", list(&unchecked));
        ties.warnings
            .push(Finding::warning(message).remedy("if your data are there, deploy while the target is on"));
    }
    for volume in new {
        // If no node fits, the plan names the constraint that none meets.
        ties.labels.extend(
            new_place::choose(volume, specs, catalog, &ties.labels).map(|member| label(volume, member)),
        );
    }
    ties
}

/// Ties services that run already, without a deployment. `via` does the steps.
pub fn of_running(volumes: &BTreeSet<String>, catalog: &Catalog, via: &NodeName) -> Plan {
    let specs: Vec<_> = catalog.specs().cloned().collect();
    let (mut steps, mut asked) = (Vec::new(), Vec::new());
    for volume in volumes {
        let mut hold = Hold::of(catalog, std::slice::from_ref(volume), via);
        hold.services
            .retain(|service| followers(volume, &specs).any(|spec| spec == Service(service).spec().0));
        match (Question { volume, specs: &specs, catalog, silent: &[] }).answer() {
            Ok(Answer::On(member)) => steps.extend(
                hold.label(skep_docker::Node(member), Some(Place::Here)).into_iter().chain(hold.pin(&[])),
            ),
            Ok(Answer::Labelled) => steps.extend(hold.pin(&[])),
            Ok(Answer::New) => {}
            Err(question) => asked.push(question),
        }
    }
    let mut plan = Plan::of(PhaseName::Labels, steps);
    plan.warn(asked);
    plan
}

enum Answer<'c> {
    Labelled,
    /// This member has the only copy, or the real one.
    On(&'c Value),
    New,
}

/// Where the real copy of one volume is.
struct Question<'a> {
    volume: &'a str,
    specs: &'a [Value],
    catalog: &'a Catalog,
    silent: &'a [NodeName],
}

impl<'a> Question<'a> {
    fn answer(&self) -> Result<Answer<'a>, Finding> {
        let Self { volume, catalog, .. } = *self;
        let (used, labelled) = (used_on(volume, &catalog.swarm), catalog.valid_on(volume));
        let is_empty = |node: &NodeName| {
            catalog.measures.get(&(node.clone(), volume.to_owned())).is_some_and(|own| own.files == 0)
        };
        let mut copies: BTreeSet<_> = catalog.copies(volume).into_iter().chain(used.clone()).collect();
        if copies.iter().any(|node| used.contains(node) || !is_empty(node)) {
            copies.retain(|node| used.contains(node) || labelled.contains(node) || !is_empty(node));
        }
        let real =
            if labelled.is_empty() { Vec::from_iter(catalog.recorded(volume)) } else { labelled.clone() };
        let is_lost = catalog.labelled(volume).iter().any(|(_, place)| *place == Place::Lost);
        if let Some(node) =
            real.first().filter(|_| used.is_empty() && real.iter().all(|node| !copies.contains(node)))
        {
            // A labelled node that does not answer still has it, and its services wait.
            if catalog.volumes.contains_key(node) || labelled.is_empty() {
                self.check_backups(Some(node), is_lost)?;
            }
        }
        let has_strays = used.iter().any(|node| !real.contains(node));
        if !labelled.is_empty() {
            return if has_strays {
                Err(self.ask(copies.into_iter().chain(labelled)))
            } else {
                Ok(Answer::Labelled)
            };
        }
        if real.iter().any(|node| copies.contains(node)) && !has_strays {
            copies = real.into_iter().collect();
        }
        if used.is_empty() {
            self.check_silent()?;
        }
        if used.is_empty() && copies.iter().all(is_empty) {
            self.check_folders_above()?;
        }
        match Vec::from_iter(&copies)[..] {
            [] => self.check_backups(None, false).map(|()| Answer::New),
            [node] => catalog
                .member(node)
                .map(Answer::On)
                .ok_or_else(|| self.missing(Some(node), &format!("{node} is not in the swarm"))),
            // A task that cannot start leaves an empty volume on each node that tried it.
            _ if used.is_empty()
                && copies.iter().all(is_empty)
                && self.check_backups(None, false).is_ok() =>
            {
                Ok(Answer::New)
            }
            _ => Err(self.ask(copies.into_iter())),
        }
    }

    fn ask(&self, nodes: impl Iterator<Item = NodeName>) -> Finding {
        let Self { volume, catalog, .. } = *self;
        let nodes = Vec::from_iter(nodes.collect::<BTreeSet<_>>());
        let plain = || {
            let help = how_to_choose(volume, &nodes);
            Finding::new(&[], format!("{} have a volume {volume}", list(&nodes)), help)
        };
        let described = warning(volume, &nodes, &catalog.swarm, &catalog.measures, catalog.now)
            .filter(|_| !catalog.measures.is_empty());
        described.map_or_else(plain, |found| Finding::new(&[], &found.message, found.help()))
    }

    /// A volume that a file names, or that a service has used, may be on a node that does not answer.
    fn check_silent(&self) -> Result<(), Finding> {
        let Self { volume, catalog, silent, .. } = *self;
        let is_named = self.specs.iter().any(|spec| pins::of(spec).contains(volume));
        if silent.is_empty() || (!is_named && catalog.services(volume).is_empty()) {
            return Ok(());
        }
        let message =
            format!("no node has the label of the volume {volume}, and {} may have its data", list(silent));
        let help = format!(
            "deploy again from your computer while all nodes are on; `skep volume use {} NODE` chooses a node",
            typed_word(volume)
        );
        Err(Finding::new(&[], message, help))
    }

    /// Fails if a node that does not answer has files in a chosen folder above this one. Its state does not list them.
    fn check_folders_above(&self) -> Result<(), Finding> {
        let Self { volume, catalog, specs, .. } = *self;
        let is_off = |node: &NodeName| !catalog.volumes.contains_key(node) && !catalog.former.contains(node);
        for (node, state) in catalog.states.iter().filter(|(node, _)| is_off(node)) {
            let is_above = |folder: &&String| is_folder(folder) && Path::new(volume).starts_with(folder);
            let Some(folder) =
                state.volumes.keys().filter(is_above).find(|it| catalog.is_own_folder(node, it))
            else {
                continue;
            };
            let other = new_place::choose(volume, specs, catalog, &[]).map_or("NODE", node_name);
            let message = format!(
                "no node that answers has files in {volume}, and {node} may have them: it has {folder}"
            );
            let help = format!(
                "switch {node} on, and deploy again; if the folder is new, run `skep volume use {} {other} --empty`",
                typed_word(volume)
            );
            return Err(Finding::new(&[], message, help));
        }
        Ok(())
    }

    /// Fails if a volume that no node has, or not its `real` node, has had data.
    fn check_backups(&self, real: Option<&NodeName>, is_lost: bool) -> Result<(), Finding> {
        let Self { volume, catalog, specs, .. } = *self;
        let has_backup =
            |name: &str| catalog.newest_backup(name).is_some() || catalog.at_other_target.contains_key(name);
        let has_dump = catalog.dumps_of(volume, specs.iter()).iter().any(|dump| has_backup(dump));
        let has_run = real.is_none()
            && catalog
                .services(volume)
                .iter()
                .any(|service| may_have_run(Service(service), volume, &catalog.swarm));
        if (has_backup(volume) && catalog.is_copied(volume)) || has_dump || has_run || is_lost {
            return Err(self.missing(real, "it would start empty"));
        }
        Ok(())
    }

    fn missing(&self, real: Option<&NodeName>, effect: &str) -> Finding {
        let Self { volume, catalog, specs, .. } = *self;
        let newest = catalog.newest_backup(volume);
        let answers = |node: &&NodeName| catalog.volumes.contains_key(node);
        let dumps = catalog.dumps_of(volume, specs.iter());
        let with_dump = dumps.iter().flat_map(|dump| catalog.holders(dump)).next();
        let free = || new_place::choose(volume, specs, catalog, &[]).map_or("NODE", node_name).to_owned();
        let on = real
            .filter(answers)
            .or(newest.map(|(node, _)| node).filter(answers))
            .or(with_dump)
            .map_or_else(free, |node| node.0.clone());
        let lacks = match real {
            Some(node) if answers(&node) => format!("{node} does not have"),
            Some(_) => "no node that answers has".to_owned(),
            None => "no node has".to_owned(),
        };
        let first = match catalog.whereabouts(volume) {
            Whereabouts::Away(node, None) => {
                format!("switch {node} on, which has it, and run `skep up`; if it is lost, ")
            }
            _ => String::new(),
        };
        let found = match catalog.whereabouts(volume) {
            Whereabouts::Away(node, Some(disk)) => {
                let message = format!("{volume} is on a disk of {node} that is not mounted");
                return Finding::of(
                    &node,
                    message,
                    of_disk(&node, &disk).map(|it| it.help()).unwrap_or_default(),
                );
            }
            Whereabouts::OnOtherNode(node) if catalog.member(&node).is_none() => {
                return Finding::of(
                    &node,
                    format!("{node} has {volume}, but is not in the swarm"),
                    "run `skep up`",
                );
            }
            // The swarm does not have the services yet that tell what its dump is.
            Whereabouts::OnItsNode(node) | Whereabouts::Away(node, _) => catalog.without(volume, Some(&node)),
            found => found,
        };
        let help = format!("{first}{}; then deploy again", catalog.words_for(volume, &found, &on));
        match (newest, found) {
            (_, Whereabouts::Unsure(nodes)) if real.is_some_and(|real| nodes.contains(real)) => Finding::new(
                &[],
                format!("the files in {volume} on {on} may not be those of the earlier machine"),
                help,
            ),
            (Some((_, last)), _) => Finding::new(
                &[],
                format!(
                    "{lacks} {volume}, so {effect}; it has a backup with {}",
                    contents(last.bytes, last.files)
                ),
                help,
            ),
            (None, Whereabouts::Nowhere) if !dumps.is_empty() => Finding::new(
                &[],
                format!("{lacks} {volume}, so {effect}; its data are in the dump in {}", list(&dumps)),
                format!(
                    "run `skep volume use {} {on} --empty`, deploy again, and load the dump",
                    typed_word(volume)
                ),
            ),
            _ => Finding::new(&[], format!("a service uses the volume {volume}, but {lacks} it"), help),
        }
    }
}

/// Whether a service may have written to a volume. The swarm forgets the tasks of a node that is removed, so the lack of
/// tasks proves nothing, unless the service is not meant to have any.
fn may_have_run(service: Service<'_>, volume: &str, swarm: &Observed) -> bool {
    let (spec, tasks) = (service.spec(), || swarm.tasks_of(service.0));
    pins::of(spec.0).contains(volume)
        || tasks().any(|task| Task(task).container_id().is_some())
        || !(spec.is_off() || tasks().any(|task| ["rejected", "pending"].contains(&state(task))))
}
