//! `skep volume backup`, `restore` and `move`, and what other commands have to do with the data in volumes.

pub(crate) mod catalog;
pub(crate) mod swarm_file;

use std::collections::BTreeMap;

use jiff::Zoned;

use self::catalog::Sizes;
use crate::apply::backup::listed_snapshots;
use crate::backup::{Presence, Purpose};
use crate::cluster::Finding;
use crate::event::Command;
use crate::host::Fault;
use crate::inventory::did_you_mean;
use crate::inventory::model::{Inventory, NodeName};
use crate::plan::Plan;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::workflow::{DO_THIS, Workflow};
use crate::volumes::left_behind::{self, Departure};
use crate::volumes::moves::{self, Move};
use crate::volumes::restore::{self, Restore, Route};
use crate::volumes::snapshots::{Listed, Moment, pick};
use crate::volumes::{ADD_BACKUP, Catalog, NO_BACKUP, copy, restored};

/// Copies these volumes, or all. With `check`, the weekly test follows.
pub(crate) async fn back_up(
    common: &Common,
    names: &[String],
    purpose: Purpose,
    check: bool,
) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::VolumeBackup, &[]).await?;
    flow.run.words = names.to_vec();
    let catalog = catalog::read(&flow, &[], Sizes::No).await;
    let view = flow.view();
    let reached = view.chosen().map(|node| node.name.clone()).filter(|node| view.hosts.contains_key(node));
    let mut plan = copy::plan(&catalog, &Vec::from_iter(reached), names, purpose, check);
    if catalog.volumes.len() == inventory.nodes.len() {
        let known: Vec<_> = catalog.volumes.values().flatten().map(|volume| volume.name.as_str()).collect();
        let rules = inventory.backup.iter().flat_map(|backup| backup.volumes.keys());
        plan.warn(rules.filter(|name| !known.contains(&name.as_str())).map(|name| {
            let message =
                format!("`{name}` under `backup.volumes` has no effect, because no node has such a volume");
            Finding::new(&[], message, did_you_mean(name, &known).unwrap_or_default())
        }));
    }
    // A backup takes nothing away, so only the loss of a safeguard needs a question.
    if purpose == Purpose::Forced {
        make(&mut flow, plan).await;
    } else {
        flow.show(&plan);
        if flow.is_well() {
            flow.execute(&plan).await;
            flow.findings = plan.problems;
        }
    }
    Ok(flow.end_for_all().await)
}

/// Restores volumes. `words` is what the user typed after the command.
pub(crate) async fn restore(
    common: &Common,
    wanted: &Restore,
    moment: Option<&Moment>,
    words: Vec<String>,
) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::VolumeRestore, wanted.on.as_slice()).await?;
    flow.run.words = words;
    let others = [catalog::silent(&flow), Vec::from_iter(wanted.of.clone())].concat();
    let catalog = catalog::read(&flow, &others, Sizes::Yes).await;
    let (mut chosen, mut listings) = (Vec::new(), BTreeMap::new());
    for route in restore::routes(&catalog, wanted) {
        if let Some(Route { of, on, .. }) =
            route.as_ref().ok().filter(|route| !listings.contains_key(&route.of))
        {
            let reader = flow.observation.sessions.get(on).filter(|_| catalog.ready.contains(on));
            let listed = match reader {
                Some(reader) => listed_snapshots(reader, of).await,
                None => Err(Fault::new(on, "the backups are not set up there").help("run `skep up`")),
            };
            listings.insert(of.clone(), listed);
        }
        chosen.push(
            route.and_then(|route| {
                Ok((route.clone(), choose(&catalog, &route, &listings[&route.of], moment)?))
            }),
        );
    }
    let mut plan = restore::plan(&catalog, wanted, chosen);
    if wanted.volumes.is_empty() {
        plan.problems.extend(unread(&flow, &catalog, wanted));
    }
    let is_idle = plan == Plan::default();
    if make(&mut flow, plan).await && is_idle {
        flow.run.note("no volume is lost; name one to replace it by its backup");
    }
    Ok(flow.end().await)
}

/// The nodes of which it is not known whether they lack volumes.
fn unread(flow: &Workflow<'_>, catalog: &Catalog, wanted: &Restore) -> Vec<Finding> {
    let all = || flow.run.inventory.nodes.iter().map(|node| node.name.clone()).collect();
    let nodes = wanted.of.clone().map_or_else(all, |of| vec![of]);
    let problem = |node: &NodeName| {
        let help = match catalog.ready.is_empty() {
            true => "run `skep up`, which sets them up",
            false => "check the node's name, and that the target is on",
        };
        Finding::of(node, format!("the backups of {node} cannot be read"), help)
    };
    nodes.iter().filter(|node| !catalog.states.contains_key(node)).map(problem).collect()
}

fn choose(
    catalog: &Catalog,
    Route { volume, of, .. }: &Route,
    listing: &Result<serde_json::Value, Fault>,
    moment: Option<&Moment>,
) -> Result<Listed, Finding> {
    let refusal =
        |fault: &Fault| Finding::new(&[], fault.to_string(), fault.help.clone().unwrap_or_default());
    let now = Zoned::now();
    let all = Listed::all(listing.as_ref().map_err(refusal)?, volume, now.time_zone());
    let newest =
        catalog.states.get(of).and_then(|state| Some(&*state.volumes.get(volume)?.backup.as_ref()?.id));
    pick(&all, moment, newest, &now).cloned().ok_or_else(|| {
        let which = if all.is_empty() { "no backup" } else { "no such backup" };
        Finding::new(
            &[],
            format!("{of} has {which} of {volume}"),
            format!("`skep volume ls {volume}` lists them"),
        )
    })
}

/// Moves a volume. If that fails before the new node has the data, its services run on the old node again.
pub(crate) async fn move_volume(common: &Common, wanted: &Move, words: Vec<String>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let nodes = [vec![wanted.to.clone()], Vec::from_iter(wanted.of.clone())].concat();
    let mut flow = Workflow::begin(common, &inventory, Command::VolumeMove, &nodes).await?;
    flow.run.words = words;
    let plan = moves::plan(&catalog::read(&flow, &[], Sizes::Yes).await, wanted);
    if !make(&mut flow, plan).await && flow.code.is_none() && !flow.run.stop.is_asked() {
        flow.look_again().await;
        let plan = moves::give_up(&catalog::read(&flow, &[], Sizes::No).await, wanted);
        if !plan.is_empty() {
            flow.show(&plan);
            flow.execute(&plan).await;
        }
    }
    Ok(flow.end().await)
}

/// Shows a plan, asks and executes it. Returns whether everything was done.
async fn make(flow: &mut Workflow<'_>, plan: Plan) -> bool {
    let has_problems = !plan.problems.is_empty();
    if flow.make(DO_THIS, |_| plan).await && has_problems {
        flow.code = Some(exit::FAILED);
    }
    flow.is_well()
}

/// Reads an inventory that must have backups.
fn with_backups(common: &Common) -> Result<Inventory, Failure> {
    let inventory = load_without_files(common)?;
    match inventory.backup {
        Some(_) => Ok(inventory),
        None => Err(Failure::usage(NO_BACKUP).help(ADD_BACKUP)),
    }
}

/// Warnings about the volumes that stay on these nodes.
pub(super) async fn left_behind(
    flow: &Workflow<'_>,
    nodes: &[NodeName],
    departure: Departure,
) -> Vec<Finding> {
    let mut catalog = catalog::read(flow, nodes, Sizes::No).await;
    if departure == Departure::Replacement {
        catalog.volumes.retain(|node, _| !nodes.contains(node));
    }
    left_behind::warnings(&catalog, nodes, departure)
}

/// Ties services to the machines that have got their volumes back. Returns whether that is done.
pub(super) async fn follow_restored(flow: &mut Workflow<'_>) -> bool {
    let states = flow.observation.hosts.values().filter_map(|host| Some(&host.facts.backup.as_ref()?.state));
    let has_restored =
        states.flat_map(|state| state.volumes.values()).any(|it| it.presence == Presence::Restored);
    let Some(via) = flow.view().manager().filter(|_| has_restored) else { return true };
    let plan = restored::plan(&catalog::read(flow, &catalog::silent(flow), Sizes::No).await, &via);
    // The user has agreed to the restore. Without these steps, the services could start with empty volumes.
    plan.is_empty() || {
        flow.show(&plan);
        flow.execute(&plan).await
    }
}
