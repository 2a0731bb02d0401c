//! `skep node lost`: gives all work of lost nodes to the others.
//!
//! A first run has the old inventory. It asks, stops what the nodes still do, and gives the swarm a leader. Then the inventory is
//! written, and the stages do the rest. After a kill, the same command carries on with the saved [`Loss`].

mod outline;
mod successor;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use skep_base::words::typed_word;
use skep_event::Command;
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::sharing;
use skep_plan::absent::{Absent, Loss};
use skep_plan::cluster::{Finding, join};
use skep_plan::loss::swarm;
use skep_plan::plan::backup::has_target;
use skep_plan::plan::swarm::old_inventory;
use skep_view::report::Cue;
use skep_volumes::{Catalog, Repositories, lost_data};

use self::outline::Outline;
use super::leader::{Leader, SwarmSource};
use super::lost_work::LostProjects;
use super::{confirm, lost_work, stop_and_copy};
use crate::run::Run;
use crate::run::console::candidates;
use crate::run::driver::{self, Goal, Request};
use crate::run::exit::{self, Halt};
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices, known_nodes, other_version};
use crate::run::inventory_change::{InventoryChange, push_advice};
use crate::run::nodes::connections::Connections;
use crate::run::nodes::{history, loss, old_machines};
use crate::run::options::Common;
use crate::run::policy::{Deploys, Policy};
use crate::run::stack::served;
use crate::run::volume::catalog;
use crate::run::workflow::{DO_THIS, Workflow};

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The nodes
    #[arg(required = true, value_name = "NODE", add = ArgValueCandidates::new(candidates::nodes))]
    nodes: Vec<NodeName>,
    /// The node that gets their projects and shares [default: one that fits them, if possible with their backups]
    #[arg(long, value_name = "NODE", add = ArgValueCandidates::new(candidates::nodes))]
    to: Option<NodeName>,
    #[command(flatten)]
    swarm: SwarmSource,
}

impl Arguments {
    /// What the user has typed after the command.
    fn words(&self) -> Vec<String> {
        let path = |option, path: &Option<PathBuf>| {
            Some(format!("{option} {}", typed_word(path.as_ref()?.to_str()?)))
        };
        let options = [
            self.to.as_ref().map(|node| format!("--to {node}")),
            path("--backup", &self.swarm.backup),
            path("--identity", &self.swarm.identity),
            self.swarm.new_swarm.then(|| "--new-swarm".to_owned()),
        ];
        self.nodes.iter().map(ToString::to_string).chain(options.into_iter().flatten()).collect()
    }

    /// An earlier loss together with this one.
    fn add_to(&self, earlier: Loss, inventory: &Inventory) -> Loss {
        let mut loss = Loss { words: self.words(), ..earlier.still_open(inventory, &self.nodes) };
        loss.nodes.retain(|node| !self.nodes.contains(node));
        loss.nodes.extend_from_slice(&self.nodes);
        loss
    }
}

pub(crate) async fn run(common: &Common, arguments: &Arguments) -> Result<u8, Failure> {
    // Nodes that do not answer on such a day are off, and not booting.
    let common = &Common { wait: common.wait.or(Some(Duration::ZERO)), ..common.with_one_plan() };
    let mut inventory = WholeInventory::load(common).await?;
    let (listed, mut unknown): (Vec<_>, Vec<_>) =
        arguments.nodes.iter().cloned().partition(|node| inventory.node(node).is_some());
    let mut loss = match loss::on_computer(common)? {
        // Another computer may have begun it.
        None if listed.is_empty() => {
            let flow = Box::pin(Workflow::read_only(common, &inventory, Command::NodeLost)).await?;
            Absent::of(&flow.view()).loss.unwrap_or_default()
        }
        known => known.unwrap_or_default(),
    };
    unknown.retain(|node| !loss.nodes.contains(node) && !history::has_had(&common.inventory, node));
    unknown.extend(arguments.to.clone());
    known_nodes(&inventory, &unknown, |unknown| format!("the inventory has no node `{unknown}`"))?;

    loss = arguments.add_to(loss, &inventory);
    if !listed.is_empty() {
        let mut run = Run::for_change(common, &inventory, Command::NodeLost)?;
        run.words.clone_from(&loss.words);
        run.reading.left_out.clone_from(&listed);
        run.policy = policy(listed, Deploys::NoEdit);
        let mut flow = Workflow::open(run, true).await?;
        if let Some(begun) = Absent::of(&flow.view()).loss {
            loss = arguments.add_to(begun, &inventory);
        }
        let Some(after) = Box::pin(give_up(&mut flow, arguments, &mut loss)).await? else {
            return Ok(flow.end().await);
        };
        common.cue(Cue::Continues);
        flow.finish(exit::OK);
        drop(flow);
        inventory = inventory.replaced_by(after);
    }
    let policy = Some(policy(loss.nodes.clone(), Deploys::after(loss.comeback)));
    let request = Request { loss, policy, ..Request::of(&inventory, choices(common, &Default::default())) };
    let code = Box::pin(driver::run(common, request, Goal::Apply)).await?;
    common.printer().note(push_advice(&inventory).unwrap_or_default());
    Ok(code)
}

fn policy(given_up: Vec<NodeName>, deploys: Deploys) -> Policy {
    Policy { given_up, deploys, ..super::policy(&Command::NodeLost) }
}

/// The first run. Returns the new inventory, unless the run has halted or a step has failed.
async fn give_up(
    flow: &mut Workflow<'_>,
    arguments: &Arguments,
    loss: &mut Loss,
) -> Result<Option<Inventory>, Failure> {
    let common = flow.run.common;
    let before = flow.run.inventory;
    let lost = &flow.run.policy.given_up.clone();
    Box::pin(confirm::reach(flow)).await?;
    served::refuse_old_checkout(flow).await;
    if !flow.is_well() {
        return Ok(None);
    }
    let (catalog, target) = Box::pin(catalog::with_backups_of(flow.connections(), lost)).await;
    if let Err(refusal) = check(flow, &catalog) {
        flow.refuse(refusal);
        return Ok(None);
    }
    lost_work::note(flow.connections(), &catalog.swarm, loss);
    let LostProjects { saved, documents, .. } =
        Box::pin(lost_work::read_projects(flow.connections(), &catalog, target, loss)).await?;
    let chosen = successor::choose(flow.connections(), &catalog.swarm, &documents, arguments.to.as_ref());
    let (reassignment, obstacles) = match Box::pin(chosen).await {
        Ok(chosen) => chosen,
        Err(refusal) => {
            flow.refuse(refusal);
            return Ok(None);
        }
    };
    let edit = InventoryChange::during(&flow.run, |path, text| reassignment.edit(before, path, text))?;
    let after = other_version(common, edit.inventory.clone(), before).await?;
    let Some(leader) = Box::pin(Leader::choose(flow, &arguments.swarm, &catalog, &reassignment)).await?
    else {
        return Ok(None);
    };
    loss.comeback = loss.comeback.max(leader.comeback());
    let outline = Outline {
        loss,
        saved: &saved,
        connections: flow.connections(),
        catalog: &catalog,
        reassignment: &reassignment,
        leader: &leader,
        edit: &edit,
        after: &after,
    };
    let mut plan = outline.foresee();
    plan.warn(obstacles);
    flow.show(&plan);
    if flow.halt.is_some() || !flow.confirm(DO_THIS) {
        flow.halt.get_or_insert(Halt::Declined);
        return Ok(None);
    }

    loss.successors.extend(reassignment.successors.clone());
    note_machines(flow.connections(), loss).await;
    loss::save(flow.connections(), loss).await?;
    Box::pin(stop_and_copy::save_and_stop(flow, &reassignment)).await;
    Box::pin(leader.carry_out(flow, &reassignment)).await?;
    if !flow.is_well() {
        return Ok(None);
    }
    old_machines::remember(flow.connections(), &loss.machines).await;
    edit.write()?;
    flow.run.note(&format!("removed {} from {}", join(lost), common.inventory.display()));
    Ok(Some(after))
}

/// After a kill, the other nodes may no longer know the old swarm.
async fn note_machines(connections: Connections<'_>, loss: &mut Loss) {
    let view = &connections.view();
    let run = connections.run;
    for node in run.nodes(|node| {
        run.policy.given_up.contains(node) && loss.machines.iter().all(|known| known.name != *node)
    }) {
        let mut machine = old_machines::left_behind(connections, &node).await;
        if swarm::can_leave(view, &node.name) {
            machine.host_keys.clear();
        }
        loss.machines.push(machine);
    }
}

/// Fails if data that still exist would not come along.
fn check(flow: &Workflow<'_>, catalog: &Catalog) -> Result<(), Finding> {
    let lost = &flow.run.policy.given_up;
    if let Some(doubt) = old_inventory::doubt(&flow.view()) {
        return Err(doubt);
    }
    if flow.view().manager().is_some() && catalog.swarm.members.is_empty() {
        return Err(Finding::new(
            &[],
            "skep cannot read the services",
            "run this again when `skep status` shows them",
        ));
    }
    stop_and_copy::check(&flow.view(), lost)?;
    let inventory = flow.run.inventory;
    let targets = || inventory.backup.iter().flat_map(|backup| backup.targets());
    let mut shares = lost.iter().flat_map(|node| sharing::served(inventory, node));
    let is_target_lost = lost_data::are_backups_lost(catalog, lost)
        || shares.any(|share| targets().any(|(to, _)| has_target(share, to)));
    match (&catalog.repositories, lost.iter().find(|node| !catalog.states.contains_key(node))) {
        (Repositories::Failed(fault), Some(node)) if !is_target_lost => Err(Finding::new(
            &[],
            format!("the backups of {node} cannot be read: {fault}"),
            "switch on what keeps them; if that is a node which is lost too, name it as well",
        )),
        _ => Ok(()),
    }
}
