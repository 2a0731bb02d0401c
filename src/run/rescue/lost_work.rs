//! Reads what has run on the nodes that a rescue gives up, before anything changes.

use skep_docker::{SwarmSnapshot, Task};
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::sharing;
use skep_plan::absent::Loss;
use skep_plan::away;
use skep_stack::compose::{self, Document, Note};
use skep_stack::project::health::stopped;
use skep_volumes::Catalog;
use skep_volumes::lost_data::Needs;

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::stack::Stacks;
use crate::run::stack::compose::saved::{self, SavedVersions};
use crate::run::stages::what_ran;

/// Adds what the lost nodes have done, which the new inventory and the swarm will not know.
pub(super) fn note(connections: Connections<'_>, swarm: &SwarmSnapshot, loss: &mut Loss) {
    let inventory = connections.run.inventory;
    let lost = &connections.run.policy.given_up;
    for (name, node) in projects(inventory) {
        // The user may have given it a new node already.
        let was_on_lost = match compose::members(name, swarm).as_slice() {
            [] => swarm.members.is_empty() && lost.contains(node),
            members => members.iter().any(|member| lost.contains(&member.name().into())),
        };
        loss.projects.extend(was_on_lost.then(|| name.clone()));
    }
    let notes = swarm.members.iter().flat_map(Note::on_member);
    loss.stopped.extend(notes.map(|note| (note.name.clone(), stopped(&note).cloned().collect())));

    let is_on_lost =
        |task: &Task| swarm.member_of(task).is_some_and(|member| lost.contains(&member.name().into()));
    let services = swarm.services.iter().filter(|service| swarm.tasks_of(service).any(is_on_lost));
    loss.services.extend(services.map(|service| service.name().to_owned()));
    for share in lost.iter().flat_map(|node| sharing::served(inventory, node)) {
        loss.old_servers.insert(share.name.clone(), sharing::server_address(inventory, share));
    }
    loss.away.extend(away::all(&connections.view()));
    loss.away.retain(|node| !lost.contains(node));
}

fn projects(inventory: &Inventory) -> impl Iterator<Item = (&String, &NodeName)> {
    inventory.stacks.iter().filter_map(|stack| Some((&stack.name, stack.compose_on.as_ref()?)))
}

#[derive(Default)]
pub(super) struct LostProjects {
    /// Their versions in the backups.
    pub(super) saved: SavedVersions,
    /// What each of them will run.
    pub(super) documents: Vec<Document>,
    pub(super) needs: Needs,
}

pub(super) async fn read_projects(
    connections: Connections<'_>,
    catalog: &Catalog,
    target: usize,
    loss: &mut Loss,
) -> Result<LostProjects, Failure> {
    let run = connections.run;
    // Without a swarm, only the backups tell where a project has run that its node in the inventory lacks.
    let may_be_lost = |name: &str| {
        loss.projects.contains(name)
            || catalog.swarm.members.is_empty() && what_ran::has_project(connections, name) == Some(false)
    };
    let (stacks, _) = Stacks::readable(run.common, run.inventory, |stack| may_be_lost(&stack.name));
    let nodes: Vec<_> = run.policy.given_up.iter().filter(|node| catalog.states.contains_key(node)).collect();
    let saved = saved::read(connections, &nodes, target, &stacks, may_be_lost).await?;
    loss.projects.extend(saved.keys().cloned());
    let document = |name: &String| match saved.get(name) {
        Some(version) => Some(version.document.clone()),
        None => Some(Document::of(stacks.project(name)?, &run.inventory.files)),
    };
    let documents = loss.projects.iter().filter_map(document).collect();
    Ok(LostProjects { needs: stacks.needs(run.inventory, &saved), saved, documents })
}
