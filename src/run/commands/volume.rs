//! `skep volume backup`, `repair`, `use` and `move`.

pub(crate) mod remove;
pub(crate) mod restore;
pub(crate) mod take_back;

use skep_agent::backup::folders::is_folder;
use skep_agent::backup::places::LAST_CHECK;
use skep_agent::backup::{Purpose, Unrepairable};
use skep_base::words::typed_word;
use skep_event::Command;
use skep_exec::fleet::HostSession;
use skep_inventory::did_you_mean;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_backups::{damaged, shrunk};
use skep_plan::cluster::{Finding, Severity};
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, Plan};
use skep_volumes::choice::{self, Choice};
use skep_volumes::moves::{self, Move};
use skep_volumes::{copy, folders};

use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::volume::catalog::{self, History, Sizes, Wanted};
use crate::run::volume::{arrivals, warn_of_failed_backups, with_backups};
use crate::run::workflow::Workflow;
use crate::run::{driver, execute, gate};

/// Copies these volumes, or all. With `check`, the weekly test follows.
pub(crate) async fn back_up(
    common: &Common,
    names: &[String],
    purpose: Purpose,
    check: bool,
) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::VolumeBackup, &[]).await?;
    if flow.fleet.busy {
        return Ok(flow.end_for_all().await);
    }
    flow.run.words = names.iter().map(|name| typed_word(name)).collect();
    flow.run.words.extend((purpose == Purpose::Forced).then(|| "--force".to_owned()));
    flow.run.words.extend(check.then(|| "--check".to_owned()));
    // No container shows a chosen folder that is not bound.
    let rules = inventory.backup.iter().flat_map(|backup| &backup.volumes);
    let chosen = rules.filter(|(name, rule)| is_folder(name) && rule.is_copied()).map(|(name, _)| name);
    let sought: Vec<_> = names.iter().chain(chosen).cloned().collect();
    let wanted = Wanted { names: &sought, history: History::OfNodesThatAnswer, ..Wanted::default() };
    let catalog = catalog::read_for(flow.connections(), &wanted).await;
    let names = &Vec::from_iter(names.iter().map(|name| catalog.data_name(name)));
    let view = flow.view();
    let reached = view.chosen().map(|node| node.name.clone()).filter(|node| view.hosts.contains_key(node));
    let mut plan = copy::plan(&catalog, &Vec::from_iter(reached), names, purpose, check);
    if catalog.volumes.len() == inventory.nodes.len() {
        let known: Vec<_> = catalog.volumes.values().flatten().map(|volume| volume.name.as_str()).collect();
        let rules = inventory.backup.iter().flat_map(|backup| backup.volumes.keys());
        plan.warn(
            rules.filter(|name| !known.iter().any(|own| std::path::Path::new(own).starts_with(name))).map(
                |name| {
                    let message = format!(
                        "`{name}` under `backup.volumes` has no effect, because no node has such a volume"
                    );
                    Finding::new(&[], message, did_you_mean(name, &known).unwrap_or_default())
                },
            ),
        );
    }
    let specs = catalog.swarm.specs();
    plan.warn(folders::warning(specs, &inventory).filter(|_| names.is_empty()));
    // A backup takes nothing away, so only the loss of a safeguard needs a question.
    if purpose == Purpose::Forced {
        execute::in_full(&mut flow, plan).await;
    } else {
        let decision = gate::for_hosts(flow.connections(), plan).await;
        flow.show(decision.plan());
        if let Some(plan) = decision.allowed()
            && flow.is_well()
        {
            execute::steps(&mut flow, &plan).await;
            flow.findings.clone_from(&plan.problems);
            report_flaws(&mut flow).await;
            report_checks(&flow, &plan).await;
        }
    }
    Ok(flow.end_for_all().await)
}

/// Says how much each test has read.
async fn report_checks(flow: &Workflow<'_>, plan: &Plan) {
    let has_passed = |node: &NodeName| {
        !flow.has_failed(node)
            && plan
                .steps()
                .any(|(_, step)| step.node == *node && step.action == Action::Backup(BackupAction::Check))
    };
    let read = async |session: &HostSession| {
        session.output_of(&format!("cat {LAST_CHECK}* && rm {LAST_CHECK}*"), 1 << 16).await
    };
    for (_, lines) in flow.connections().answers("how much the test has read", has_passed, read).await {
        flow.run.note(String::from_utf8_lossy(&lines).trim());
    }
}

async fn report_flaws(flow: &mut Workflow<'_>) {
    flow.look_again().await;
    for (node, host) in &flow.fleet.hosts {
        let entries = host.facts.backup.iter().flat_map(|has| &has.state.volumes);
        entries.filter_map(|(name, entry)| shrunk(node, name, entry)).for_each(|it| flow.run.warn(&it));
        // A new backup shares its data with the older ones.
        if flow.accounts.get(node).is_some_and(|account| account.fault.is_none()) {
            let damage = host.facts.backup.iter().flat_map(|has| damaged(node, has));
            flow.findings.extend(damage.map(|it| it.counted_as(Severity::Error)));
        }
    }
}

/// Repairs the repositories that are known to be damaged. If none is, or with `--limit`, it reads those of all chosen nodes.
pub(crate) async fn repair(common: &Common, unrepairable: Unrepairable) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::VolumeRepair, &[]).await?;
    let catalog = catalog::read(flow.connections(), History::OfNodesThatAnswer).await;
    let hosts = &flow.fleet.hosts;
    let mut nodes: Vec<_> =
        flow.view().chosen().map(|node| node.name.clone()).filter(|node| hosts.contains_key(node)).collect();
    let is_damaged = |node: &NodeName| {
        hosts[node].facts.backup.iter().flat_map(|has| has.states()).any(|state| state.damage.is_some())
    };
    if common.limit.is_empty() && nodes.iter().any(is_damaged) {
        nodes.retain(is_damaged);
    }
    execute::in_full(&mut flow, copy::repair(&catalog, &nodes, unrepairable)).await;
    Ok(flow.end_for_all().await)
}

/// Makes one copy of a volume the real one.
pub(crate) async fn choose(common: &Common, choice: Choice, words: Vec<String>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut flow =
        Workflow::begin(common, &inventory, Command::VolumeUse, std::slice::from_ref(&choice.node)).await?;
    flow.run.words = words;
    let names = std::slice::from_ref(&choice.volume);
    let catalog =
        catalog::read_for(flow.connections(), &Wanted { names, sizes: Sizes::Yes, ..Wanted::default() })
            .await;
    let plan = choice::plan(&catalog, &Choice { volume: catalog.data_name(&choice.volume), ..choice });
    let arrivals = arrivals([&plan]);
    if execute::in_full(&mut flow, plan).await && !arrivals.is_empty() {
        warn_of_failed_backups(&mut flow, &arrivals).await;
    }
    driver::follow_data(&mut flow).await;
    Ok(flow.end().await)
}

/// Moves a volume. If that fails before the new node has the data, its services run on the old node again.
pub(crate) async fn move_volume(common: &Common, wanted: &Move, words: Vec<String>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let nodes = [vec![wanted.to.clone()], Vec::from_iter(wanted.of.clone())].concat();
    let mut flow = Workflow::begin(common, &inventory, Command::VolumeMove, &nodes).await?;
    flow.run.words = words;
    let names = std::slice::from_ref(&wanted.volume);
    let catalog =
        catalog::read_for(flow.connections(), &Wanted { names, sizes: Sizes::Yes, ..Wanted::default() })
            .await;
    let wanted = &Move { volume: catalog.data_name(&wanted.volume), ..wanted.clone() };
    if !execute::in_full(&mut flow, moves::plan(&catalog, wanted)).await
        && flow.halt.is_none()
        && !flow.run.stop.is_asked()
    {
        flow.look_again().await;
        let plan =
            moves::give_up(&catalog::read(flow.connections(), History::OfNodesThatAnswer).await, wanted);
        if !plan.is_empty() {
            execute::unasked(&mut flow, plan).await;
        }
    }
    driver::follow_data(&mut flow).await;
    Ok(flow.end().await)
}
