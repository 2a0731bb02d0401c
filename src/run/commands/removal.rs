//! `skep node rm`: nodes leave the swarm and the inventory. With `--purge`, everything of skep leaves their hosts.

mod by_address;

use std::collections::BTreeSet;

use futures_util::future::join_all;
use skep_engine::Engine;
use skep_event::{Command, Event};
use skep_inventory::edit::remove_node;
use skep_inventory::model::{Inventory, Node, NodeName};
use skep_plan::cluster::{ClusterView, Finding, join};
use skep_plan::edit::{Touched, carried_along};
use skep_plan::plan::swarm::removal::{self, LabelsAfter};
use skep_plan::plan::{Plan, backup, desire, firewall, floating, make, purge};

use crate::run::exit::Halt;
use crate::run::failure::Failure;
use crate::run::inputs::{known_nodes, load, other_version};
use crate::run::inventory_change::{InventoryChange, push_advice};
use crate::run::nodes::{history, old_machines};
use crate::run::options::Common;
use crate::run::stages::{Agenda, serve_setup};
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{Run, driver, execute};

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
    if let ([word], Remains::Foreign) = (nodes, remains)
        && inventory.node(word).is_none()
    {
        return Box::pin(by_address::purge(common, &inventory, word)).await;
    }
    known_nodes(&inventory, nodes, |unknown| format!("the inventory has no node `{unknown}`"))?;
    let removal = Removal { nodes, remains, is_by_address: false };
    if inventory.nodes.iter().all(|node| nodes.contains(&node.name)) {
        return removal.end_swarm(common, &inventory).await;
    }
    let edit = InventoryChange::prepare(common, |path, text| {
        nodes.iter().try_fold(text.to_owned(), |text, name| remove_node(path, &text, &name.0))
    })?;
    let after = other_version(common, edit.inventory.clone(), &inventory).await?;
    let limited = Common { limit: nodes.to_vec(), ..common.clone() };
    let mut flow = removal.open(common, &inventory).await?;
    flow.run.file.before = common.limit.is_empty().then_some(&inventory);
    let leaving = removal::with_labels(&flow.view(), nodes, LabelsAfter::Forgotten);
    if !removal.carry_out(&mut flow, leaving, &after).await {
        return Ok(flow.end().await);
    }
    flow.run.remember(&flow.fleet, &after, edit.file_state().as_ref()).await;
    let off = flow.run.nodes(|node| nodes.contains(node) && !flow.fleet.hosts.contains_key(node));
    let machines = join_all(off.iter().map(|node| old_machines::left_behind(flow.connections(), node))).await;
    old_machines::remember(flow.connections(), &machines).await;
    let written = edit.write();
    if written.is_ok() {
        Box::pin(let_others_follow(&mut flow, &limited, &after)).await;
    }
    let code = flow.end().await;
    written?;
    let left = match remains {
        Remains::All => "Docker and its data stay on the host",
        Remains::Foreign => "the data in volumes and shares stay on the host",
    };
    common.printer().note(&format!("removed {} from {}; {left}", join(nodes), common.inventory.display()));
    if let Some(advice) = push_advice(&edit.inventory) {
        common.printer().note(advice);
    }
    Ok(code)
}

/// Runs the stages for what the shorter inventory changes on the other nodes, such as files that list all nodes. The limit
/// of `limited` has the nodes that have left.
async fn let_others_follow<'a>(flow: &mut Workflow<'a>, limited: &'a Common, after: &'a Inventory) {
    let Some(before) = flow.run.file.before else { return };
    for node in &limited.limit {
        flow.fleet.hosts.remove(node);
        flow.fleet.disconnect(node).await;
    }
    flow.run.common = limited;
    flow.run.inventory = after;
    flow.run.choices.limit = Some(BTreeSet::new());
    flow.run.reading.keys = None;
    flow.run.file.state = history::file_state(&limited.inventory);
    flow.fleet.history.file.clone_from(&flow.run.file.state);
    flow.look_again().await;
    let touched = Touched::by_edit(&flow.view(), before);
    if touched.following.is_empty() {
        touched.warning().iter().for_each(|warning| flow.run.warn(warning));
    } else {
        let halt = driver::apply(flow, &mut Agenda::default()).await;
        if halt.is_some() || !flow.is_well() || !flow.findings.is_empty() {
            // The nodes have left, so this is not a refusal, and `skep up` does the rest.
            flow.halt = Some(Halt::Failed);
            flow.run.command = Command::Up;
            flow.run.words.clear();
        }
    }
    // The summary is about all nodes.
    flow.run.inventory = before;
    flow.run.choices.limit = None;
}

struct Removal<'a> {
    nodes: &'a [NodeName],
    remains: Remains,
    is_by_address: bool,
}

impl Removal<'_> {
    /// Removes the last nodes. The file stays as it is, because an inventory needs a node.
    async fn end_swarm(&self, common: &Common, inventory: &Inventory) -> Result<u8, Failure> {
        if self.remains == Remains::All {
            let help = "`--purge` ends the swarm, and takes skep off the hosts; docs/leave.md says how to keep the swarm";
            return Err(Failure::usage("the inventory would have no node left").help(help));
        }
        let mut flow = self.open(common, inventory).await?;
        let holds = flow.connections().ask_manager(Engine::holdings).await?.unwrap_or_default();
        let leaving = removal::of_all(&flow.view(), holds);
        let after = Inventory { nodes: Vec::new(), serve: None, ..inventory.clone() };
        let is_done = self.carry_out(&mut flow, leaving, &after).await;
        let code = flow.end().await;
        if is_done {
            common.printer().note(&format!(
                "skep has left {}; the data in volumes and shares stay there, and {} is not changed",
                join(self.nodes),
                common.inventory.display()
            ));
        }
        Ok(code)
    }

    async fn open<'a>(&self, common: &'a Common, inventory: &'a Inventory) -> Result<Workflow<'a>, Failure> {
        let mut run = Run::for_change(common, inventory, Command::NodeRm)?;
        run.words = self.nodes.iter().map(ToString::to_string).collect();
        if self.remains == Remains::Foreign {
            let keys = |node: &Node| {
                let mut keys = desire::keys(inventory, node, &run.choices);
                if self.nodes.contains(&node.name) {
                    keys.extend(purge::keys());
                }
                (node.name.clone(), keys)
            };
            run.reading.keys = Some(inventory.nodes.iter().map(keys).collect());
            run.words.push("--purge".to_owned());
        }
        Workflow::open(run, true).await
    }

    /// Plans, asks and executes. `after` is the inventory without the nodes. Returns whether all is done.
    async fn carry_out(&self, flow: &mut Workflow<'_>, leaving: Plan, after: &Inventory) -> bool {
        let serve = serve_setup::removal(flow.connections(), after, self.nodes).await;
        let had_containers = purge::with_containers(&flow.view());
        execute::if_agreed(flow, DO_THIS, |view| self.whole_plan(view, leaving, serve)).await;
        if self.remains == Remains::Foreign {
            self.finish_purge(flow, &had_containers).await;
        }
        flow.is_well()
    }

    fn whole_plan(&self, view: &ClusterView<'_>, leaving: Plan, serve: Plan) -> Plan {
        let nodes = self.nodes;
        let purge = match self.remains {
            Remains::All => Plan::default(),
            Remains::Foreign => purge::plan(view, nodes),
        };
        if !purge.refusals.is_empty() {
            return purge;
        }
        if !leaving.refusals.is_empty() {
            return leaving;
        }
        let network =
            Plan::new(vec![floating::after_removal(view, nodes), firewall::after_removal(view, nodes)]);
        // The copies move first, so that a failure leaves the node as it is.
        let mut plan = Plan { phases: Vec::new(), warnings: Vec::new(), ..leaving.clone() };
        for part in
            [backup::hand_over(view, nodes), leaving, network, backup::removal(view, nodes), serve, purge]
        {
            plan.phases.extend(part.phases);
            plan.warnings.extend(part.warnings);
        }
        plan.warn(carried_along(&plan, &make(view), |node| nodes.contains(node)));
        plan
    }

    /// Checks that nothing is left. Then it ends the sessions, because a further request would send the agent again.
    async fn finish_purge(&self, flow: &mut Workflow<'_>, had_containers: &[NodeName]) {
        if self.nodes.iter().any(|node| flow.fleet.unreachable.contains_key(node)) && !flow.fleet.busy {
            flow.halt = Some(Halt::Unreachable);
        }
        if !flow.is_well() {
            return;
        }
        flow.look_again().await;
        if self.is_by_address {
            by_address::spare_old_swarm(flow);
        }
        let findings = leftovers(purge::rest(&flow.view(), self.nodes, had_containers));
        if !findings.is_empty() {
            (flow.run.sink)(Event::Verified { findings: findings.clone() });
            flow.findings = findings;
            flow.halt = Some(Halt::Failed);
        }
        for node in self.nodes {
            flow.fleet.disconnect(node).await;
        }
    }
}

/// What a second purge would still find.
fn leftovers(again: Plan) -> Vec<Finding> {
    let steps = again.steps().map(|(_, step)| {
        let message = format!("{} is not finished: {}", step.node, step.action.describe().title);
        Finding::of(&step.node, message, "run the same command again")
    });
    steps.chain(again.refusals.iter().cloned()).collect()
}
