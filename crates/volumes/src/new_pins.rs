//! Decides which node has the real copy of each volume that a deployment needs. If that is not certain, the user decides.

use std::collections::BTreeSet;
use std::path::Path;

use skep_agent::backup::folders::{is_folder, rule_for};
use skep_base::words::{list, typed_word};
use skep_docker::{Member, Service, Spec, SwarmSnapshot, TaskState};
use skep_inventory::backup::VolumeRule;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Finding;
use skep_plan::cluster::hardware::of_disk;
use skep_plan::cluster::local_files::{data_of, own_data, uses};
use skep_plan::cluster::volume_backups::contents;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::layout::Layout;
use skep_plan::plan::{PhaseName, Plan};
use skep_stack::pins::{self, NewLabel};

use super::copies::{how_to_choose, is_unique, used_on, warning};
use super::hold::Hold;
use super::new_place::{self, allows, followers};
use super::{Catalog, Repositories, Whereabouts};

/// What a deployment does about its volumes.
#[derive(Debug, Default)]
pub struct NewPins {
    /// The labels that it gives to nodes.
    pub labels: Vec<NewLabel>,
    /// Why it must not begin.
    pub problems: Vec<Finding>,
    /// The volumes that services use without a pin, and whose real copy is not known, each with the question to the user.
    pub undecided: Vec<(String, Finding)>,
    /// The folders that need no pin, because they are on a file server.
    pub on_servers: BTreeSet<String>,
    /// What the user should know.
    pub warnings: Vec<Finding>,
    /// What the nodes have answered, if they were asked.
    pub catalog: Option<Catalog>,
}

/// The volumes and folders of these services that the inventory calls caches.
pub fn caches<'s>(specs: impl Iterator<Item = &'s Spec>, inventory: &Inventory) -> Vec<String> {
    let is_cache = |name: &String| {
        inventory.backup.iter().any(|backup| rule_for(&backup.volumes, name) == Some(&VolumeRule::Cache))
    };
    specs.flat_map(data_of).filter(is_cache).collect()
}

/// The volumes that these services are to be pinned to.
pub fn wanted(specs: &[Spec], swarm: &SwarmSnapshot, inventory: &Inventory) -> BTreeSet<String> {
    let named_in_files = specs.iter().flat_map(pins::of);
    named_in_files.chain(with_one_copy(specs, swarm, inventory)).collect()
}

/// Each volume and folder that should exist only once gets a pin.
fn with_one_copy(specs: &[Spec], swarm: &SwarmSnapshot, inventory: &Inventory) -> Vec<String> {
    let staying = swarm.specs().filter(|running| specs.iter().all(|spec| spec.name() != running.name()));
    let data = Vec::from_iter(specs.iter().flat_map(own_data));
    let has_some = |spec: &&Spec| data.iter().any(|name| uses(spec, name) || pins::of(spec).contains(name));
    let all: Vec<_> = specs.iter().chain(staying.filter(has_some)).cloned().collect();
    let layout = Layout::of(inventory);
    let matters = |name: &String| layout.stays_behind(name) || is_chosen_folder(name, inventory);
    // Services that the user keeps apart only have volumes with the same name.
    let has_common_node =
        |name: &String| swarm.members.iter().any(|member| allows(member, followers(name, &all)));
    data.into_iter()
        .filter(|name| matters(name) && is_unique(name, all.iter()) && has_common_node(name))
        .collect()
}

/// Whether the inventory gives a folder backups.
pub fn is_chosen_folder(name: &str, inventory: &Inventory) -> bool {
    let mut rules = inventory.backup.iter().filter_map(|backup| rule_for(&backup.volumes, name));
    is_folder(name) && rules.any(VolumeRule::is_copied)
}

/// Whether the services of a volume run on its labelled node, and nowhere else. No node has to be asked then.
pub fn is_settled(volume: &str, swarm: &SwarmSnapshot) -> bool {
    let is_labelled = |node: &NodeName| {
        swarm.members.iter().any(|member| member.name() == node.0 && pins::place(member, volume).is_some())
    };
    let used = used_on(volume, swarm);
    !used.is_empty() && used.iter().all(is_labelled)
}

/// Whether only a look at the nodes can tell where a folder belongs: no node has its label, and no task uses it.
pub fn is_unplaced_folder(name: &str, swarm: &SwarmSnapshot) -> bool {
    is_folder(name) && !pins::is_labelled(&swarm.members, name) && used_on(name, swarm).is_empty()
}

/// Whether a folder is in a share of the inventory, which has the same files on all nodes.
pub fn is_in_share(name: &str, inventory: &Inventory) -> bool {
    let mut mounts = inventory.shares.iter().filter_map(|share| share.mount.as_ref());
    mounts.any(|mount| Path::new(name).starts_with(&mount.at))
}

/// Decides about these volumes of these services. `silent` are the nodes about whose volumes nothing is known.
pub fn plan(volumes: &BTreeSet<String>, specs: &[Spec], catalog: &Catalog, silent: &[NodeName]) -> NewPins {
    let mut found = NewPins::default();
    let mut new = Vec::new();
    let label = |volume: &String, member: &Member| NewLabel {
        volume: volume.clone(),
        node: member.name().to_owned(),
        node_id: member.id().to_owned(),
    };
    for volume in volumes {
        match (Question { volume, specs, catalog, silent }).answer() {
            Ok(Answer::Labelled) => {}
            Ok(Answer::On(member)) => found.labels.push(label(volume, member)),
            Ok(Answer::New) => new.push(volume),
            Err(question) if is_used_without_pin(volume, specs, &catalog.swarm) => {
                found.undecided.push((volume.clone(), question));
            }
            Err(problem) => found.problems.push(problem),
        }
    }
    if !new.is_empty() && !silent.is_empty() {
        let message =
            format!("skep takes {} for new, but cannot see the volumes of {}", list(&new), list(silent));
        found
            .warnings
            .push(Finding::warning(message).remedy("if your data are there, deploy while all nodes are on"));
    }
    let unchecked: Vec<_> = new.iter().filter(|volume| catalog.is_copied(volume)).collect();
    if let Repositories::Failed(fault) = &catalog.repositories
        && !unchecked.is_empty()
    {
        let message =
            format!("skep takes {} for new, but cannot read the backups: {fault}", list(&unchecked));
        found
            .warnings
            .push(Finding::warning(message).remedy("if your data are there, deploy while the target is on"));
    }
    for volume in new {
        // If no node fits, the plan names the constraint that none meets.
        found.labels.extend(
            new_place::choose(volume, specs, catalog, &found.labels).map(|member| label(volume, member)),
        );
    }
    found
}

/// Whether all services of a volume have it already, and nothing ties it to a node yet. They can go on as they are.
fn is_used_without_pin(volume: &str, specs: &[Spec], swarm: &SwarmSnapshot) -> bool {
    let has_it_so = |spec: &Spec| {
        let running = swarm.service(spec.name()).map(Service::spec);
        running.is_some_and(|running| uses(running, volume) && pins::of(running).is_empty())
    };
    !pins::is_labelled(&swarm.members, volume) && followers(volume, specs).all(has_it_so)
}

/// Pins services that run already, without a deployment. `via` does the steps.
pub fn of_running(volumes: &BTreeSet<String>, catalog: &Catalog, via: &NodeName) -> Plan {
    let specs: Vec<_> = catalog.swarm.specs().cloned().collect();
    let mut steps = Vec::new();
    let mut asked = Vec::new();
    for volume in volumes {
        let mut hold = Hold::of(catalog, std::slice::from_ref(volume), via);
        hold.services.retain(|service| followers(volume, &specs).any(|spec| spec == service.spec()));
        hold.services.retain(|service| !service.spec().runs_at_each_update());
        match (Question { volume, specs: &specs, catalog, silent: &[] }).answer() {
            Ok(Answer::On(member)) => {
                steps.extend(hold.label(member, Some(Place::Here)).into_iter().chain(hold.pin(&[])))
            }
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
    On(&'c Member),
    New,
}

/// Where the real copy of one volume is.
struct Question<'a> {
    volume: &'a str,
    specs: &'a [Spec],
    catalog: &'a Catalog,
    silent: &'a [NodeName],
}

impl<'a> Question<'a> {
    fn answer(&self) -> Result<Answer<'a>, Finding> {
        let Self { volume, catalog, .. } = *self;
        let used = used_on(volume, &catalog.swarm);
        let labelled = catalog.valid_on(volume);
        let copies = self.copies(&used, &labelled);
        if !labelled.is_empty() {
            return self.confirm_label(labelled, &used, copies);
        }
        let recorded = catalog.recorded(volume);
        if let Some(node) = &recorded
            && used.is_empty()
            && !copies.contains(node)
        {
            self.check_backups(Some(node))?;
        }
        // The copy that the backups name counts, unless a service runs on another one.
        let copies = match recorded {
            Some(node) if copies.contains(&node) && used.iter().all(|own| *own == node) => {
                BTreeSet::from([node])
            }
            _ => copies,
        };
        self.choose_among(copies, &used)
    }

    /// The nodes with a copy. An empty copy that is neither in use nor labelled counts only if all are empty.
    fn copies(&self, used: &[NodeName], labelled: &[NodeName]) -> BTreeSet<NodeName> {
        let Self { volume, catalog, .. } = *self;
        let mut copies: BTreeSet<_> = catalog.copies(volume).into_iter().chain(used.to_vec()).collect();
        let has_data = |node: &NodeName| used.contains(node) || !catalog.is_empty(node, volume);
        if copies.iter().any(has_data) {
            copies.retain(|node| has_data(node) || labelled.contains(node));
        }
        copies
    }

    /// Fails if the labelled node has lost the data, or a service runs on another copy.
    fn confirm_label(
        &self,
        labelled: Vec<NodeName>,
        used: &[NodeName],
        copies: BTreeSet<NodeName>,
    ) -> Result<Answer<'a>, Finding> {
        let has_lost_its_copy = used.is_empty() && labelled.iter().all(|node| !copies.contains(node));
        // A labelled node that does not answer still has it, and its services wait.
        if has_lost_its_copy && self.catalog.answers(&labelled[0]) {
            self.check_backups(labelled.first())?;
        }
        if used.iter().any(|node| !labelled.contains(node)) {
            return Err(self.ask(copies.into_iter().chain(labelled)));
        }
        Ok(Answer::Labelled)
    }

    /// The answer for a volume without a label.
    fn choose_among(&self, copies: BTreeSet<NodeName>, used: &[NodeName]) -> Result<Answer<'a>, Finding> {
        let Self { volume, catalog, .. } = *self;
        let has_no_files = used.is_empty() && copies.iter().all(|node| catalog.is_empty(node, volume));
        if used.is_empty() {
            self.check_silent()?;
        }
        if has_no_files {
            self.check_folders_above()?;
        }
        match Vec::from_iter(&copies)[..] {
            [] => self.check_backups(None).map(|()| Answer::New),
            [node] => match catalog.member(node) {
                Some(member) => Ok(Answer::On(member)),
                None => Err(self.missing(Some(node), &format!("{node} is not in the swarm"))),
            },
            // A task that cannot start leaves an empty volume on each node that tried it.
            _ if has_no_files && self.check_backups(None).is_ok() => Ok(Answer::New),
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
        let mut question =
            described.map_or_else(plain, |found| Finding::new(&[], &found.message, found.help()));
        if is_folder(volume) && !catalog.is_copied(volume) {
            question.remedy =
                vec![format!("{}; if services only read it, bind it with `:ro`", question.help())];
        }
        question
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
            let other = new_place::choose(volume, specs, catalog, &[]).map_or("NODE", Member::name);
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
    fn check_backups(&self, real: Option<&NodeName>) -> Result<(), Finding> {
        let Self { volume, catalog, specs, .. } = *self;
        let has_backup =
            |name: &str| catalog.newest_backup(name).is_some() || catalog.at_other_target.contains_key(name);
        let has_dump = catalog.dumps_of(volume, specs.iter()).iter().any(|dump| has_backup(dump));
        let has_run = real.is_none()
            && catalog.services(volume).iter().any(|service| may_have_run(service, volume, &catalog.swarm));
        let is_lost =
            real.is_some() && catalog.labelled(volume).iter().any(|(_, place)| *place == Place::Lost);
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
        let with_dump = dumps.iter().flat_map(|dump| catalog.nodes_with(dump)).next();
        let free = || new_place::choose(volume, specs, catalog, &[]).map_or("NODE", Member::name).to_owned();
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
fn may_have_run(service: &Service, volume: &str, swarm: &SwarmSnapshot) -> bool {
    let spec = service.spec();
    let tasks = || swarm.tasks_of(service);
    pins::of(spec).contains(volume)
        || tasks().any(|task| task.container_id().is_some())
        || !(spec.is_off()
            || tasks().any(|task| matches!(task.state(), TaskState::Rejected | TaskState::Pending)))
}
