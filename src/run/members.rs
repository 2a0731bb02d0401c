//! `skep node rm`, `drain` and `activate`, `skep swarm leave`, and a check of `skep node replace`.

use std::time::Duration;

use skep_base::words::count;
use skep_event::Command;
use skep_inventory::edit::remove_node;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::{View, join};
use skep_plan::plan::swarm::removal::{LabelsAfter, availability, with_labels};
use skep_plan::plan::{Plan, backup, firewall, floating};

use crate::run::failure::Failure;
use crate::run::gate::one_plan;
use crate::run::inputs::load;
use crate::run::inventory_change::{InventoryChange, push_advice};
use crate::run::options::Common;
use crate::run::undo::purge;
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{Run, exit, serve_setup};

/// What stays on a host that leaves the inventory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remains {
    /// Everything.
    All,
    /// Only what skep has not put there.
    Foreign,
}

/// Lets nodes leave the swarm, then removes them from the inventory.
pub(crate) async fn remove(common: &Common, nodes: &[NodeName], remains: Remains) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let edit = InventoryChange::prepare(common, |path, text| {
        nodes.iter().try_fold(text.to_owned(), |text, name| remove_node(path, &text, &name.0))
    })?;
    let mut flow = Workflow::begin(common, &inventory, Command::NodeRm, nodes).await?;
    let serve = serve_setup::removal(&flow, &edit.inventory, nodes).await;
    let whole = |view: &View<'_>| {
        let mut plan = with_labels(view, nodes, LabelsAfter::Forgotten);
        if plan.refusals.is_empty() {
            plan.phases.extend(
                Plan::new(vec![floating::after_removal(view, nodes), firewall::after_removal(view, nodes)])
                    .phases,
            );
            plan.phases.extend(backup::removal(view, nodes).phases);
            plan.phases.extend(serve.phases);
            plan.warnings.extend(serve.warnings);
        }
        plan
    };
    let is_done = flow.make(DO_THIS, whole).await;
    if is_done {
        flow.run.remember(&flow.observation, &edit.inventory, edit.file_state().as_ref()).await;
    }
    let code = flow.end().await;
    if !is_done {
        return Ok(code);
    }
    let left = match remains {
        Remains::All => "Docker and its data stay on the host".to_owned(),
        Remains::Foreign => {
            let (runs, code) = purge(common, nodes).await?;
            if code != exit::OK {
                return Ok(code);
            }
            format!("undid {} there; data in Docker's volumes stay on the host", count(runs, "run"))
        }
    };
    edit.write()?;
    common.printer().note(&format!("removed {} from {}; {left}", join(nodes), common.inventory.display()));
    push_advice(&edit.inventory).iter().for_each(|advice| common.printer().note(advice));
    Ok(code)
}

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
    let observation = run.observe(false).await?;
    run.leave(&observation.sessions).await;
    if observation.hosts.values().all(|host| host.facts.swarm_files.certificate.is_empty()) {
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

/// Moves the tasks of nodes to others, or lets nodes run tasks again.
pub(crate) async fn set_availability(
    common: &Common,
    nodes: &[NodeName],
    wanted: &'static str,
) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let command = if wanted == "drain" { Command::NodeDrain } else { Command::NodeActivate };
    one_plan(common, &inventory, command, nodes, |view| availability(view, nodes, wanted)).await
}
