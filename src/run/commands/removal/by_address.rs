//! `skep node rm ADDRESS --purge`: takes skep off a machine that has left the inventory.

use jiff::Timestamp;
use skep_agent::resource::{Key, Observed};
use skep_event::Command;
use skep_inventory::HostArg;
use skep_inventory::model::{Inventory, Node, NodeName};
use skep_plan::cluster::membership::{self, is_ready};
use skep_plan::cluster::on_disk::OnDisk;
use skep_plan::cluster::{ClusterView, Finding, Host};
use skep_plan::loss::swarm::set_aside;
use skep_plan::old_machines::{self, Machine, Machines};
use skep_plan::plan::{PhaseName, Plan};

use super::{Remains, Removal};
use crate::run::Run;
use crate::run::failure::Failure;
use crate::run::inputs::known_nodes;
use crate::run::nodes::{self, history};
use crate::run::options::Common;
use crate::run::workflow::Workflow;

/// `word` is its address, or the name that it had.
pub(super) async fn purge(common: &Common, inventory: &Inventory, word: &NodeName) -> Result<u8, Failure> {
    // A mistyped name of a node must not be taken for that of a host.
    if !word.0.contains(['.', ':', '@']) && !history::has_had(&common.inventory, word) {
        known_nodes(inventory, std::slice::from_ref(word), |unknown| {
            format!("the inventory has no node `{unknown}`")
        })?;
    }
    let home = Workflow::read_only(common, inventory, Command::Status).await?;
    Box::pin(purge_beside(&home, word)).await
}

async fn purge_beside(home: &Workflow<'_>, word: &NodeName) -> Result<u8, Failure> {
    let Run { common, inventory, .. } = home.run;
    let machine = find(&home.view(), word)?;
    let own = of_one(inventory, machine.as_node(inventory));
    let removal = Removal {
        nodes: std::slice::from_ref(&machine.name),
        remains: Remains::Foreign,
        is_by_address: true,
    };
    let mut flow = removal.open(common, &own).await?;
    flow.run.words = vec![word.0.clone(), "--purge".to_owned()];
    let Some(host) = flow.fleet.hosts.get(&machine.name) else { return Ok(flow.end_for_all().await) };
    let mut leaving = Plan::refused(Vec::from_iter(refusal(&home.view(), &machine, host)));
    if leaving.refusals.is_empty() {
        leaving = Plan::of(PhaseName::Engine, old_machines::end_work(&flow.view(), &machine.name));
        leaving.phases.extend(set_aside(&flow.view(), |_| true).phases);
    }
    flow.run.reading.ignores_tasks = true;
    // Its projects stop for good, so nothing must wait for them.
    flow.fleet.hosts.values_mut().for_each(|host| host.facts.surroundings.projects.containers.clear());
    spare_old_swarm(&mut flow);
    // Its old `skep serve` must not take the nodes of the home for hosts that have left.
    let after = Inventory { nodes: inventory.nodes.clone(), ..own.clone() };
    let is_done = removal.carry_out(&mut flow, leaving, &after).await;
    let code = flow.end().await;
    if is_done {
        nodes::old_machines::change(home.connections(), |known| {
            known.retain(|old| old.address != machine.address)
        })
        .await;
        common
            .printer()
            .note(&format!("skep has left {}; the data in volumes and shares stay there", machine.address));
    }
    Ok(code)
}

/// Keeps the state of the machine's swarm out of the purge. It may have the only copy of a secret.
pub(super) fn spare_old_swarm(flow: &mut Workflow<'_>) {
    for host in flow.fleet.hosts.values_mut() {
        if let Some(Ok(Observed::Footprint(footprint))) = host.observed.get_mut(&Key::Footprint(())) {
            footprint.files.retain(|path, _| !path.to_string_lossy().contains("/swarm.skep-old"));
        }
    }
}

fn find(view: &ClusterView<'_>, word: &NodeName) -> Result<Machine, Failure> {
    let HostArg { user, host, port } = word.0.parse().map_err(Failure::usage)?;
    let nodes = &view.inventory.nodes;
    if let Some(Node { name, .. }) =
        nodes.iter().find(|node| node.address == host && (port.is_none() || port == node.login.port))
    {
        return Err(Failure::usage(format!("{host} is the node {name}"))
            .help(format!("run `skep node rm {name} --purge`")));
    }
    if view.manager().is_none() {
        let failure = Failure::refused(format!("the swarm has no leader, so it may still need {host}"));
        return Err(failure.help("`skep status` names the way"));
    }
    let machine = match Machines::of(view)
        .map_err(Failure::failed)?
        .machines
        .into_iter()
        .rfind(|known| known.address == host || known.name == *word)
    {
        Some(known) => known,
        None if !word.0.contains(['.', ':', '@']) => {
            return Err(Failure::usage(format!("the inventory has no node `{word}`"))
                .help("name the address of its machine"));
        }
        None => Machine {
            name: host.as_str().into(),
            address: host,
            ..Machine::of(view, &nodes[0], Timestamp::now())
        },
    };
    Ok(Machine { user: user.or(machine.user), port: port.or(machine.port), ..machine })
}

/// An inventory that wants nothing but an engine of this node.
fn of_one(inventory: &Inventory, node: Node) -> Inventory {
    Inventory {
        nodes: vec![node],
        projects: Default::default(),
        hardware: Default::default(),
        shares: Vec::new(),
        files: Vec::new(),
        stacks: Vec::new(),
        hooks: Vec::new(),
        backup: None,
        serve: None,
        ..inventory.clone()
    }
}

/// Why a host is not an old machine of this home.
fn refusal(home: &ClusterView<'_>, machine: &Machine, host: &Host) -> Option<Finding> {
    let files = OnDisk::read(host)?;
    let address = &machine.address;
    if machine.is_reused(host) && membership::ours(home) != Some(files.swarm) {
        return Some(Finding::new(
            &[],
            format!("{address} is in another swarm"),
            "check the address, or purge it with the inventory of that swarm",
        ));
    }
    // The node that has started its backup has the same ID.
    let has_address = |own: &str| {
        host.facts.network.iter().flat_map(|link| &link.addresses).any(|(ip, _)| ip.to_string() == own)
    };
    let is_member = home
        .membership()
        .records()
        .any(|record| record.id == files.node_id && is_ready(record) && has_address(&record.addr));
    let is_node = home.hosts.values().any(|own| {
        own.facts.system.machine_id == host.facts.system.machine_id
            && own.facts.swarm_files.certificate == host.facts.swarm_files.certificate
    });
    (is_member || is_node).then(|| {
        Finding::new(
            &[],
            format!("{address} works in the swarm"),
            "remove it by its name in the inventory; if it has none, add it first",
        )
    })
}
