//! `skep stack recreate-volumes`: replaces network volumes that nodes keep with old options.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use skep_base::words::list;
use skep_docker::{Member, SwarmSnapshot, VolumeOptions, of_stack};
use skep_engine::Error;
use skep_event::Command;
use skep_exec::apply::stack::Manager;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;
use skep_plan::plan::volumes::{OldVolume, recreate};
use skep_stack::trial::{Volume, is_same, volumes};

use crate::run::execute;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::stack::compose::select::refuse;
use crate::run::workflow::Workflow;

/// The volumes that each node may need.
type Wanted = BTreeMap<NodeName, BTreeSet<Volume>>;

/// Those that differ on each node, by name.
type OldVolumes = BTreeMap<NodeName, BTreeMap<String, OldVolume>>;

pub(crate) async fn run(common: &Common, stack: &str) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    refuse(
        &inventory,
        stack,
        "stack recreate-volumes",
        "give a volume with new options a new name, and deploy the project",
    )?;
    let mut flow = Workflow::begin(common, &inventory, Command::StackRecreateVolumes, &[]).await?;
    flow.run.words = vec![stack.to_owned()];
    let mut old = match flow.manager() {
        Some(manager) => {
            let swarm = manager.snapshot().await?;
            if of_stack(&swarm.services, stack).next().is_none() {
                return Err(super::unknown_stack(stack));
            }
            find(flow.connections(), &wanted(stack, &swarm)).await?
        }
        None => BTreeMap::new(),
    };
    let held = leave_out_held(flow.connections(), &mut old).await?;
    let mut plan = recreate(&flow.view(), &old);
    plan.problems.extend(held);
    execute::in_full(&mut flow, plan).await;
    Ok(flow.end().await)
}

fn wanted(stack: &str, swarm: &SwarmSnapshot) -> Wanted {
    let mut wanted = Wanted::new();
    for service in of_stack(&swarm.services, stack) {
        let spec = service.spec();
        let nodes = &swarm.members;
        let names = eligible(spec, nodes).into_iter().filter_map(Member::inventory_name);
        for name in names {
            wanted.entry(name.into()).or_default().extend(volumes(spec));
        }
    }
    wanted
}

/// Finds volumes that are not as the services want them.
async fn find(connections: Connections<'_>, wanted: &Wanted) -> Result<OldVolumes, Error> {
    let sessions =
        connections.fleet.sessions.iter().filter(|(name, _)| connections.run.choices.includes(name));
    let looks = sessions.filter_map(|(name, session)| Some((name, session, wanted.get(name)?)));
    let looks = looks.map(|(name, session, volumes)| async move {
        let manager = Manager::new(session);
        let mut old = BTreeMap::new();
        for volume in volumes {
            let Some(own) = manager.api().volume_options(&volume.name).await? else { continue };
            if !is_same(volume, VolumeOptions(&own)) {
                old.insert(volume.name.clone(), kind(&manager, &volume.name, VolumeOptions(&own)).await?);
            }
        }
        Ok((name.clone(), old))
    });
    join_all(looks).await.into_iter().collect()
}

/// Takes out the volumes that containers of the user have, and returns a problem for each. The engine removes a volume
/// only after all its containers, and only tasks are skep's to remove.
async fn leave_out_held(connections: Connections<'_>, old: &mut OldVolumes) -> Result<Vec<Finding>, Error> {
    let mut problems = Vec::new();
    for (node, session) in connections.fleet.sessions.iter() {
        let Some(volumes) = old.get_mut(node) else { continue };
        let manager = Manager::new(session);
        for (name, kind) in volumes.clone() {
            let containers = manager.api().standalone_containers_with(&name).await?;
            if containers.is_empty() || kind == OldVolume::Directory {
                continue;
            }
            volumes.remove(&name);
            let message = format!(
                "the volume {name} on {node} has containers that are not tasks: {}",
                list(&containers)
            );
            let help = "remove them there if you do not need them, then run the same command again";
            problems.push(Finding::of(node, message, help));
        }
    }
    Ok(problems)
}

async fn kind(manager: &Manager, name: &str, own: VolumeOptions<'_>) -> Result<OldVolume, Error> {
    // Without a device, the files are on the node itself.
    if own.device().is_none_or(str::is_empty) {
        return Ok(OldVolume::Directory);
    }
    let is_used = manager.api().is_volume_in_use(name).await?;
    Ok(if is_used { OldVolume::Used } else { OldVolume::Unused })
}
