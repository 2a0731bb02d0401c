//! Chooses the node for a volume that a stack follows, if no node has its label.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::cluster::Finding;
use crate::cluster::volume_labels::VOLUME_LABEL;
use crate::docker::{Node, Service, Task, id};
use crate::inventory::model::NodeName;
use crate::stack::convert::Stack;
use crate::stack::local_files::local_volumes;
use crate::stack::pins::{self, NewLabel};
use crate::stack::placement::eligible;
use crate::stack::plan::Observed;
use crate::stack::tasks::{inventory_name, node_name, state, takes_tasks};
use crate::words::list;

/// The names of the volumes of each node. None for a node that was not asked, or did not answer.
pub type Holders = BTreeMap<NodeName, Option<BTreeSet<String>>>;

/// The labels for these volumes, and why some get none.
pub fn choose(
    volumes: &BTreeSet<String>,
    stack: &Stack,
    observed: &Observed,
    holders: &Holders,
) -> (Vec<NewLabel>, Vec<Finding>) {
    let (mut labels, mut problems, mut new) = (Vec::new(), Vec::new(), Vec::new());
    let label = |volume: &String, member: &Value| NewLabel {
        volume: volume.clone(),
        node: node_name(member).to_owned(),
        node_id: id(member).to_owned(),
    };
    for volume in volumes {
        match holder(volume, observed, holders) {
            Ok(Some(member)) => labels.push(label(volume, member)),
            Ok(None) => new.push(volume),
            Err(problem) => problems.push(problem),
        }
    }
    for volume in new {
        // If no node fits, the plan names the constraint that none meets.
        labels
            .extend(free_node(volume, volumes, stack, observed, &labels).map(|member| label(volume, member)));
    }
    (labels, problems)
}

/// The member that has the data. None if the volume is new.
fn holder<'o>(volume: &str, observed: &'o Observed, holders: &Holders) -> Result<Option<&'o Value>, Finding> {
    let users = || {
        observed.services.iter().filter(|one| local_volumes(Service(one).spec().0).any(|own| own == volume))
    };
    let runs_there = |member: &&Value| {
        let mut tasks = users().flat_map(|service| observed.tasks_of(service));
        tasks.any(|task| Task(task).is_on(Node(member)) && observed.runs(task))
    };
    let has_it = |member: &&Value| {
        let own = inventory_name(member).and_then(|name| holders.get(&name.into())?.as_ref());
        own.is_some_and(|own| own.contains(volume))
    };
    let mut found: Vec<_> = observed.nodes.iter().filter(runs_there).collect();
    let silent: Vec<_> = holders.iter().filter(|(_, own)| own.is_none()).map(|(node, _)| node).collect();
    let by_hand =
        format!("`docker node update --label-add {VOLUME_LABEL}{volume}=here NODE` chooses a node by hand");
    if found.is_empty() && !silent.is_empty() {
        let message =
            format!("no node has the label of the volume {volume}, and {} may have its data", list(&silent));
        return Err(Finding::new(
            &[],
            message,
            format!("deploy again from your computer while all nodes are on; {by_hand}"),
        ));
    }
    if found.is_empty() {
        found = observed.nodes.iter().filter(has_it).collect();
    }
    match found[..] {
        [] if users().any(|service| may_have_run(service, volume, observed)) => Err(Finding::new(
            &[],
            format!("a service uses the volume {volume}, but no node has it"),
            format!(
                "if it has a backup, run `skep volume restore {volume} --on NODE`; to start without its data, {by_hand}"
            ),
        )),
        [_, _, ..] => {
            let names: Vec<_> = found.iter().map(|member| node_name(member)).collect();
            Err(Finding::new(&[], format!("{} have a volume {volume}", list(&names)), by_hand))
        }
        _ => Ok(found.pop()),
    }
}

/// False only if it is certain that a service has written nothing to a volume: the nodes have refused all its tasks. The
/// swarm forgets the tasks of a node that is removed, so the lack of tasks proves nothing.
fn may_have_run(service: &Value, volume: &str, observed: &Observed) -> bool {
    let had_container = |task: &Value| Task(task).container_id().is_some();
    pins::of(Service(service).spec().0).contains(volume)
        || observed.tasks_of(service).any(had_container)
        || !observed.tasks_of(service).any(|task| state(task) == "rejected")
}

/// A node on which all services of a new volume may run. Among those, the one with the fewest volumes.
fn free_node<'o>(
    volume: &str,
    unlabelled: &BTreeSet<String>,
    stack: &Stack,
    observed: &'o Observed,
    chosen: &[NewLabel],
) -> Option<&'o Value> {
    let specs =
        || stack.services.iter().map(|service| &service.spec).filter(|spec| pins::of(spec).contains(volume));
    let fits = |member: &&Value| {
        specs().all(|spec| {
            let is_apart =
                |label: &NewLabel| pins::of(spec).contains(&label.volume) && id(member) != label.node_id;
            let free = pins::without(spec, &Vec::from_iter(unlabelled.iter().cloned()));
            !chosen.iter().any(is_apart) && !eligible(&free, std::slice::from_ref(member)).is_empty()
        })
    };
    let load = |member: &&'o Value| {
        let keys = Node(member).labels().pairs().map(|(key, _)| key);
        let planned = chosen.iter().filter(|label| id(member) == label.node_id).count();
        (keys.filter(|key| key.starts_with(VOLUME_LABEL)).count() + planned, node_name(member))
    };
    observed.nodes.iter().filter(|member| takes_tasks(member)).filter(fits).min_by_key(load)
}
