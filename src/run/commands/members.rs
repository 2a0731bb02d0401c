//! `skep node drain`, `away`, `activate` and `reboot`, `skep swarm leave`, and a check of `skep node replace`.

use std::time::Duration;

use skep_event::Command;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::away;
use skep_plan::plan::node_reboot;
use skep_plan::plan::swarm::removal::{LabelsAfter, availability, with_labels};

use crate::run::execute::one_plan;
use crate::run::failure::Failure;
use crate::run::inputs::load;
use crate::run::options::Common;
use crate::run::{Run, exit};

/// Fails if the only node of an inventory still has its swarm, and is to be replaced by the machine at `new`. No other
/// node can report that, and the new machine would make a second swarm.
pub(crate) async fn check_only_node_is_off(
    common: &Common,
    old: &Inventory,
    new: &str,
) -> Result<(), Failure> {
    let [node] = old.nodes.as_slice() else { return Ok(()) };
    if node.address == new {
        return Ok(());
    }
    let common = Common { wait: Some(Duration::ZERO), ..common.clone() };
    let run = Run::quietly(&common, old, Default::default(), Command::Status)?;
    let fleet = run.observe(false).await?;
    run.leave(&fleet.sessions).await;
    if fleet.hosts.values().all(|host| host.facts.swarm_files.certificate.is_empty()) {
        return Ok(());
    }
    let (name, address) = (&node.name, &node.address);
    let help = "to move the swarm, run `skep swarm backup`, switch the old machine off, give the new one its address, \
                and run `skep swarm restore FILE`";
    Err(Failure::new(exit::REFUSED, format!("{name} is still on at {address}, and has the swarm")).help(help))
}

/// Lets nodes leave the swarm. They stay in the inventory.
pub(crate) async fn leave(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    one_plan(common, &load(common)?, Command::SwarmLeave, nodes, |view| {
        with_labels(view, nodes, LabelsAfter::Kept)
    })
    .await
}

/// Reboots nodes, one after another.
pub(crate) async fn reboot(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    one_plan(common, &load(common)?, Command::NodeReboot, nodes, |view| node_reboot::reboot(view, nodes))
        .await
}

/// Moves the tasks of nodes to others.
pub(crate) async fn drain(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    one_plan(common, &load(common)?, Command::NodeDrain, nodes, |view| availability(view, nodes, "drain"))
        .await
}

/// The same for nodes that are, or will be, off on purpose.
pub(crate) async fn send_away(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    let command = Command::Other("node away".to_owned());
    one_plan(common, &load(common)?, command, nodes, |view| away::leave(view, nodes)).await
}

/// Lets nodes run tasks again.
pub(crate) async fn activate(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    one_plan(common, &load(common)?, Command::NodeActivate, nodes, |view| away::activate(view, nodes)).await
}
