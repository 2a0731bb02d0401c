//! Installs `skep serve` as the inventory says.

mod checks;
mod instructions;

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::host::Fault;
use skep_event::part::Intention;
use skep_exec::apply::Accounts;
use skep_exec::apply::serve::{FileSources, Programs};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::checks::due::Check;
use skep_plan::cluster::{Finding, membership};
use skep_plan::edit::serve_settings;
use skep_plan::old_machines::Machines;
use skep_plan::plan::serve::{self, Installed, KnownNode, Rights, ServeAction, ServeInput, needs_agents};
use skep_plan::plan::{Action, PhaseName, Plan, Step};
use skep_stack::jobs;

pub(crate) use instructions::{Instructions, SecretIs, page_address};

use super::Outcome;
use crate::run::execute;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::early_answers::CLUSTER;
use crate::run::nodes::serving::{OnHosts, libraries};
use crate::run::options::Caller;
use crate::run::planned::Planned;
use crate::run::stack::served;
use crate::run::workflow::Workflow;

/// What the hosts have, and the plan that follows from it.
#[derive(Default)]
struct Setup {
    installed: BTreeMap<NodeName, Installed>,
    plan: Plan,
}

/// Plans what is missing, or has to go. `skep serve` never changes itself.
pub(super) async fn plan(connections: Connections<'_>) -> Vec<Planned> {
    let plan = Setup::for_up(connections).await.plan;
    if plan == Plan::default() { Vec::new() } else { vec![Planned::pending(plan)] }
}

pub(super) fn intention(inventory: &Inventory) -> Option<Intention> {
    let nodes = inventory.serve.as_ref()?.policy.on.clone();
    Some(Intention { phases: vec![PhaseName::Serve], ..Intention::new("serve", nodes, "run `skep serve`") })
}

/// The serving nodes for which this computer has no skep. `skep up` installs `skep serve` last, but the user should
/// know this before the first change.
pub(crate) async fn missing_programs(connections: Connections<'_>) -> Vec<Finding> {
    let Connections { run, fleet, .. } = connections;
    let mut programs = Programs::new(run.common.agent_dir.as_deref());
    let missing = libraries(connections, run.inventory).await.into_iter().filter_map(|(node, library)| {
        let machine = &fleet.hosts.get(&node)?.facts.kernel.machine;
        Some(serve::problem(&node, programs.for_node(&node, machine, library).err()?))
    });
    missing.collect()
}

pub(super) async fn apply(flow: &mut Workflow<'_>) -> Outcome {
    // If no host has changed, the deployment of the stacks notes this without a request of its own.
    if flow.run.choices.limit.is_none() && !flow.accounts.is_empty() {
        served::note_hosts(flow.connections()).await;
    }
    let setup = Setup::for_up(flow.connections()).await;
    let before = flow.accounts.clone();
    let went_well = setup.plan == Plan::default() || execute::whole(flow, setup.plan.clone()).await;
    let is_untried = !setup.plan.is_empty() || checks::are_due(&flow.view());
    if went_well && is_untried && flow.run.common.caller == Caller::User {
        Box::pin(checks::run(flow)).await;
    }
    // Also after a failure or Ctrl-C, because the next run no longer takes an installation for new.
    setup.advise(flow, &installs_done(&setup.plan, &before, &flow.accounts)).await;
    Outcome::of(went_well)
}

/// The nodes on which the installation was done, each with the files that have changed. A node does its steps in order.
fn installs_done<'p>(
    plan: &'p Plan,
    before: &Accounts,
    after: &Accounts,
) -> Vec<(&'p NodeName, Vec<String>)> {
    let mut planned = before.clone();
    let done = plan.steps().filter_map(|(_, Step { node, action })| {
        let count = &mut planned.entry(node.clone()).or_default().changed;
        *count += 1;
        let Action::Serve(ServeAction::Install { files, removed, .. }) = action else { return None };
        (after.get(node)?.changed >= *count).then(|| (node, [&files[..], removed].concat()))
    });
    done.collect()
}

/// The steps for hosts that leave the inventory: they lose the login, and `skep serve` stops looking for them.
/// `after` is the inventory without them. Nothing here keeps a host from leaving, so there are only warnings.
pub(crate) async fn removal(connections: Connections<'_>, after: &Inventory, nodes: &[NodeName]) -> Plan {
    let Setup { installed, mut plan } =
        Setup::of(connections, after, nodes.iter().cloned().collect(), Others::LearnNodes).await;
    let problems = std::mem::take(&mut plan.problems);
    plan.warn(problems);
    // If a serving node answers, the plan knows of these hosts already.
    if Rights::of(after).is_some() && installed.values().all(|has| has.nodes.is_empty()) {
        let known = KnownNode::all(connections.run.inventory);
        let off =
            known.iter().filter(|host| nodes.contains(&host.name) && !installed.contains_key(&host.name));
        plan.warn(off.map(serve::login_stays));
    }
    plan
}

/// What happens on the serving nodes that a run is not about.
#[derive(Clone, Copy, PartialEq)]
enum Others {
    Stay,
    /// They get the new list of nodes and what follows from it, and nothing else.
    LearnNodes,
}

impl Setup {
    async fn for_up(connections: Connections<'_>) -> Self {
        let chosen = connections.view().chosen().map(|node| node.name.clone()).collect();
        // `skep node` limits its run by itself. The user's own `--limit` is strict.
        let others = if connections.run.policy.has_users_limit { Others::Stay } else { Others::LearnNodes };
        Self::of(connections, connections.run.inventory, chosen, others).await
    }

    async fn of(
        connections: Connections<'_>,
        inventory: &Inventory,
        chosen: BTreeSet<NodeName>,
        others: Others,
    ) -> Self {
        let run = connections.run;
        let known = connections.access.early.take(CLUSTER);
        let on_hosts = if known.is_some() { known } else { OnHosts::read(connections, inventory).await };
        let Some(OnHosts { looks, libraries }) = on_hosts else { return Self::default() };
        let mut installed = BTreeMap::new();
        let mut faults = Vec::new();
        for (name, look) in looks {
            match look {
                Ok(has) => drop(installed.insert(name.clone(), has)),
                Err(fault) => faults.push((name.clone(), fault)),
            }
        }
        let (files, agents) = Default::default();
        let mut input = ServeInput { inventory, installed: &installed, chosen, files, agents };
        if let Some(mut sources) = FileSources::of(inventory, run.common.agent_dir.as_deref()) {
            sources.libraries.extend(libraries.into_iter().filter_map(|(node, has)| Some((node, has?))));
            for node in installed.keys().filter(|node| inventory.node(node).is_some()) {
                let added = add_wanted(connections, &mut input, &mut sources, node, others).await;
                faults.extend(added.err().map(|fault| (node.clone(), fault)));
            }
        }
        let mut plan = serve::plan(&input);
        leave_out_lost(&mut plan, connections);
        plan.problems.extend(faults.into_iter().map(|(node, fault)| serve::problem(&node, fault)));
        if inventory.serve.is_none()
            && !plan.is_empty()
            && let Some(manager) = connections.manager()
            && let Some(swarm) =
                run.unread.note("whether jobs need `skep serve`", manager.job_snapshot().await)
        {
            plan.warn(jobs::unserved(&swarm, inventory));
        }
        Self { installed, plan }
    }

    /// Prints what the user has to do next, and where a new page is.
    async fn advise(&self, flow: &Workflow<'_>, installs: &[(&NodeName, Vec<String>)]) {
        let Workflow { run, fleet, .. } = flow;
        let Some(policy) = run.inventory.serve.as_ref().map(|serve| &serve.policy) else { return };
        let is_new = self.installed.values().all(|has| !has.is_complete);
        let knows_server = self.installed.values().any(|has| has.sums.contains_key("git_hosts"));
        let follows_now = match serve::git_server(policy) {
            Some(_) => is_new || !knows_server,
            None => is_new && (policy.repository.is_some() || !policy.images.is_empty()),
        };
        let first = installs.first().and_then(|(node, _)| fleet.sessions.get(*node));
        if let Some(session) = first.filter(|_| follows_now) {
            let secret = if run.common.printer().live() { SecretIs::Shown } else { SecretIs::Hidden };
            if let Ok(settings) = Instructions::read(run.inventory, session, secret).await {
                run.note(&settings.to_string());
            }
        } else if let Some(has) = self.installed.values().find(|has| has.key_is_refused)
            && serve::git_server(policy).is_some()
        {
            run.note(&instructions::refused_key(&has.public_key));
        }
        let is_about_page = |name: &String| name == "settings.json" || name.starts_with("page-");
        let mut chosen = installs.iter().filter(|(node, _)| run.choices.includes(node));
        let changed = chosen.find(|(_, files)| is_new || files.iter().any(is_about_page));
        let with_new_page = match flow.checked.get(&Check::Page).map(Vec::as_slice) {
            Some([_, ..]) => None,
            Some([]) if Check::Page.is_due(&flow.view()) => policy.on.first(),
            _ => changed.map(|(node, _)| *node),
        };
        if let Some(text) = with_new_page.and_then(|node| page_address(run.inventory, node)) {
            run.note(&text);
        }
    }
}

/// Adds what one node should get from this computer.
async fn add_wanted(
    connections: Connections<'_>,
    input: &mut ServeInput<'_>,
    sources: &mut FileSources<'_>,
    node: &NodeName,
    others: Others,
) -> Result<(), Fault> {
    let Some(host) = connections.fleet.hosts.get(node) else { return Ok(()) };
    let (machine, is_chosen) = (&host.facts.kernel.machine, input.chosen.contains(node));
    if is_chosen && needs_agents(input.inventory) {
        let agent = sources.agents()?.get(machine);
        input.agents.extend(agent.map(|agent| (node.clone(), agent.clone())));
    }
    if input.inventory.serve.as_ref().is_none_or(|serve| !serve.policy.on.contains(node)) {
        return Ok(());
    }
    let mut files = sources.about_nodes(input.installed);
    let knows_nodes = !input.installed[node].nodes.is_empty() && Rights::of(input.inventory).is_some();
    if is_chosen {
        files.extend(
            sources.files(node, machine, &membership::ours(&connections.view()).unwrap_or_default()).await?,
        );
    }
    let edited = connections
        .run
        .file
        .before
        .and_then(|before| serve_settings(&input.installed[node], before, input.inventory));
    if is_chosen || edited.is_some() || (others == Others::LearnNodes && knows_nodes) {
        files.extend(edited);
        input.files.insert(node.clone(), files);
    }
    Ok(())
}

/// A machine that was given up is off, so its login stays until it is purged.
fn leave_out_lost(plan: &mut Plan, connections: Connections<'_>) {
    let known = Machines::of(&connections.view()).unwrap_or_default().machines;
    let is_lost = |node: &NodeName| {
        connections.run.policy.given_up.contains(node) || known.iter().any(|machine| machine.name == *node)
    };
    let is_at_lost = |step: &Step| matches!(&step.action, Action::Serve(ServeAction::RevokeAt { host }) if is_lost(&host.name));
    let steps = plan.steps().map(|(_, step)| step.clone()).filter(|step| !is_at_lost(step));
    plan.phases = Plan::of(PhaseName::Serve, steps.collect()).phases;
}
