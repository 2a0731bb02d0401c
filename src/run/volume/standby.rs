//! Gives the node that stands by for a volume with `every` the images of its services. Their registry may be lost too.

use std::collections::BTreeSet;

use skep_agent::backup::standby::COMMAND;
use skep_base::words::list;
use skep_docker::SwarmSnapshot;
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::agent_commands::AgentCommands;
use skep_inventory::model::NodeName;
use skep_plan::plan::layout::Layout;
use skep_stack::image::Image;
use skep_stack::image_needs::Needs;
use skep_volumes::Catalog;
use skep_volumes::sources::Sources;
use skep_volumes::standby::Standby;

use crate::run::image::ensure::ensure;
use crate::run::nodes::connections::Connections;

/// Tells the chosen nodes what services need, and returns the images that those which stand by lack.
pub(crate) async fn needs(
    nodes: &dyn AgentCommands,
    is_chosen: impl Fn(&NodeName) -> bool,
    swarm: SwarmSnapshot,
    layout: Layout,
) -> Needs {
    let up: Vec<NodeName> =
        swarm.members.iter().filter(|member| !member.is_down()).map(|member| member.name().into()).collect();
    let ask = async |wanted: &str| {
        let answers =
            nodes.run(&|node| up.contains(node) && is_chosen(node), COMMAND, wanted).await.into_iter();
        answers
            .filter_map(|(node, printed)| Some((node, serde_json::from_str(&printed.ok()?).ok()?)))
            .collect()
    };
    let mut catalog =
        Catalog::new(&Sources { swarm, layout, readiness: ask("").await, ..Sources::default() });
    let mut needs = Needs::new();
    let wanted: BTreeSet<_> = Standby::all(&catalog).iter().flat_map(Standby::wanted).collect();
    if !wanted.is_empty() {
        catalog.readiness = ask(&serde_json::json!(wanted).to_string()).await;
        Standby::all(&catalog).iter().for_each(|standby| standby.add_needs(&mut needs));
    }
    needs
}

/// The services run all the same, so a failure is only noted. The status keeps warning of it.
pub(crate) async fn prepare(connections: Connections<'_>, manager: &Manager) {
    let run = connections.run;
    if run.inventory.backup.iter().all(|backup| backup.every.is_empty()) || run.stop.is_asked() {
        return;
    }
    manager.api().pipeline_snapshots();
    let swarm = manager.snapshot().await;
    let Some(swarm) = run.unread.note("the nodes that stand by", swarm) else { return };
    for (image, need) in
        needs(&connections, |node| run.choices.includes(node), swarm, Layout::of(run.inventory)).await
    {
        let nodes = list(&Vec::from_iter(&need.replacing));
        let name = Image::read(&image).short();
        match Box::pin(ensure(connections, manager, [(image, need)].into())).await {
            Ok(()) => run.note(&format!("standing by with the image {name}: {nodes}")),
            Err(failure) => run.note(&format!("{nodes} cannot stand by: {}", failure.text().trim())),
        }
    }
}
