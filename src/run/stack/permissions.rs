//! Finds the containers of failing services on shares, and asks their nodes what a share has refused them.

use skep_docker::{Service, SwarmSnapshot, Task, TaskState};
use skep_exec::apply::permissions::explain;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Finding;
use skep_stack::permissions::has_share;

use crate::run::nodes::connections::Connections;

/// The node and the container of the last task that has failed since the last change of a service. None without a share.
pub(crate) fn failed_container<'s>(
    service: &'s Service,
    swarm: &'s SwarmSnapshot,
    inventory: &Inventory,
) -> Option<(NodeName, &'s str)> {
    let specs = [Some(service.spec()), service.previous()];
    specs.into_iter().flatten().find(|spec| has_share(spec, inventory))?;
    let has_failed = |task: &&Task| task.state() == TaskState::Failed && task.container_id().is_some();
    let is_of_last_change =
        |task: &&Task| service.rollback().is_some() || task.template().is_same(service.spec().template());
    let task = swarm
        .tasks_of(service)
        .filter(has_failed)
        .filter(is_of_last_change)
        .max_by_key(|task| task.created())?;
    Some((swarm.member_of(task)?.inventory_name()?.into(), task.container_id()?))
}

/// Prints what shares have refused to the services of a stack that has failed.
pub(super) async fn print_for_services(connections: Connections<'_>, names: &[&str], swarm: &SwarmSnapshot) {
    let inventory = connections.run.inventory;
    for service in names.iter().filter_map(|name| swarm.service(name)) {
        let Some((node, id)) = failed_container(service, swarm, inventory) else { continue };
        let read = async |session: &HostSession| Ok(explain(session, id, inventory).await);
        if let Some((_, Ok(Some(found)))) = connections.on_nodes(|name| *name == node, read).await.pop() {
            connections.run.print_error(&Finding::of_service(service.name(), found.cause, found.help));
        }
    }
}
