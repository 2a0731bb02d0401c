//! `skep node replace`.

use std::collections::BTreeMap;
use std::time::Duration;

use skep_event::Command;
use skep_inventory::HostArg;
use skep_inventory::edit::set_host;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::absent::{Loss, Replacement};
use skep_plan::cluster::{Choices, Finding};
use skep_plan::plan::swarm::replacement;
use skep_volumes::lost_data::LostData;

use super::lost_work::{self, LostProjects};
use crate::run::Run;
use crate::run::commands::node_edit;
use crate::run::driver::Request;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::inventory_change::InventoryChange;
use crate::run::options::Common;
use crate::run::policy::{Deploys, Policy};
use crate::run::stack::compose::saved::SavedVersions;
use crate::run::volume::catalog;
use crate::run::workflow::Workflow;

/// Gives a node the address of another machine, then sets that machine up. The swarm still has the record of the old one,
/// which must be down, and from which the new one gets its labels.
pub(crate) async fn run(
    common: &Common,
    node: NodeName,
    host: HostArg,
    no_restore: bool,
) -> Result<u8, Failure> {
    let old = load_without_files(common)?;
    let change = InventoryChange::prepare(common, |path, text| set_host(path, text, &node.0, &host))?;
    check_only_node_is_off(common, &old, &host.host).await?;
    let Replaced { mut loss, saved_projects, missed_data } =
        Box::pin(Replaced::read(common, &old, &node, no_restore)).await?;
    // Without projects, `skep up` can finish the run.
    if !loss.projects.is_empty() {
        loss.words = words(&node, &host, no_restore);
        loss.replacement = Some(Replacement { node: node.clone(), address: host.host.clone() });
    }
    let stopped = |name: &String| (name.clone(), loss.stopped.get(name).cloned().unwrap_or_default());
    let policy = Policy {
        has_new_machine: true,
        // The swarm is lost with its only node.
        deploys: if old.nodes.len() == 1 { Deploys::Everything } else { Deploys::NoEdit },
        restored_projects: loss.projects.iter().map(stopped).collect(),
        ..super::policy(&Command::NodeReplace)
    };
    let note = format!("{node} is {} now, in {}", host.host, common.inventory.display());
    node_edit::bring_up(common, vec![node], &change.by(Command::NodeReplace, note), |request| Request {
        choices: Choices { no_restore, ..request.choices },
        policy: Some(policy),
        loss,
        saved_projects,
        missed_data,
        refusals: replacement::refusals,
        ..request
    })
    .await
}

/// What the user has typed after the command.
fn words(node: &NodeName, host: &HostArg, no_restore: bool) -> Vec<String> {
    let words =
        [Some(node.to_string()), Some(host.to_string()), no_restore.then(|| "--no-restore".to_owned())];
    words.into_iter().flatten().collect()
}

/// What has run on the old machine.
#[derive(Default)]
struct Replaced {
    /// It names no node, because none leaves the inventory.
    loss: Loss,
    saved_projects: SavedVersions,
    missed_data: BTreeMap<String, Finding>,
}

impl Replaced {
    /// Asks the other nodes. The first backup of the new machine no longer has the versions of the projects.
    async fn read(
        common: &Common,
        old: &Inventory,
        node: &NodeName,
        no_restore: bool,
    ) -> Result<Self, Failure> {
        if old.nodes.len() == 1 {
            return Ok(Self::default());
        }
        let common = &Common { wait: Some(Duration::ZERO), limit: Vec::new(), ..common.clone() };
        let mut run = Run::quietly(common, old, Default::default(), Command::NodeReplace)?;
        run.reading.left_out = vec![node.clone()];
        run.policy.given_up = vec![node.clone()];
        let flow = Workflow::open(run, false).await?;
        let connections = flow.connections();
        let (catalog, target) = catalog::with_backups_of(connections, std::slice::from_ref(node)).await;
        let own = old.stacks.iter().filter(|stack| stack.compose_on.as_ref() == Some(node));
        let mut loss = Loss { projects: own.map(|stack| stack.name.clone()).collect(), ..Loss::default() };
        lost_work::note(connections, &catalog.swarm, &mut loss);
        let LostProjects { saved, needs, .. } =
            lost_work::read_projects(connections, &catalog, target, &mut loss).await?;
        let lost_data = LostData {
            catalog: &catalog,
            needs: &needs,
            has_unread_services: false,
            members: Vec::new(),
            lost: std::slice::from_ref(node),
            successors: &Default::default(),
        };
        let mut missed_data = BTreeMap::new();
        for project in &needs.projects {
            if !no_restore && let Some(warning) = lost_data.about_missed(project) {
                missed_data.insert(project.name.clone(), warning);
                loss.stopped.insert(project.name.clone(), project.keys.clone());
            }
        }
        Ok(Self { loss, saved_projects: saved, missed_data })
    }
}

/// Fails if the only node of an inventory still has its swarm, and is to be replaced by the machine at `new`. No other
/// node can report that, and the new machine would make a second swarm.
async fn check_only_node_is_off(common: &Common, old: &Inventory, new: &str) -> Result<(), Failure> {
    let [node] = old.nodes.as_slice() else { return Ok(()) };
    if node.address == new {
        return Ok(());
    }
    let common = Common { wait: Some(Duration::ZERO), ..common.clone() };
    let run = Run::quietly(&common, old, Default::default(), Command::Status)?;
    let fleet = run.observe(false).await?;
    if fleet.hosts.values().all(|host| host.facts.swarm_files.certificate.is_empty()) {
        return Ok(());
    }
    let (name, address) = (&node.name, &node.address);
    let help = "to move the swarm, run `skep swarm backup`, switch the old machine off, give the new one its address, \
                and run `skep swarm restore FILE`";
    Err(Failure::refused(format!("{name} is still on at {address}, and has the swarm")).help(help))
}
