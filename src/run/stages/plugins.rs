//! Installs the volume plugins of the inventory, once the nodes have engines.

use std::collections::BTreeMap;

use serde_json::Value;
use skep_base::fetch::engine_help;
use skep_base::words::list;
use skep_event::part::{Intention, Part};
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{Inventory, NodeName, PluginKind};
use skep_plan::cluster::{Finding, Host};
use skep_plan::plan::Plan;
use skep_plan::plan::volumes::{self, OWN_PLUGINS, VolumeAction};
use skep_stack::kept_plugins::{self, InstalledPlugins, missing};
use skep_stack::login::Logins;
use skep_stack::program;

use super::{Agenda, Outcome, Stage, outlook};
use crate::run::nodes::connections::Connections;
use crate::run::planned::Planned;
use crate::run::workflow::Workflow;
use crate::run::{Run, execute, gate};

/// The most that the look at a node's programs may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;

pub(super) async fn plan(connections: Connections<'_>) -> Vec<Planned> {
    let mut planned = Vec::new();
    if let Some(plan) = differences(connections).await {
        let plan = gate::for_hosts(connections, plan).await.plan().clone();
        planned.push(if plan.problems.is_empty() { Planned::steps(plan) } else { Planned::pending(plan) });
    }
    planned.extend(without_engine(connections).map(Planned::Foreseen));
    planned
}

pub(super) async fn apply(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    let Some(plan) = differences(flow.connections()).await else { return Outcome::Done };
    if !plan.is_empty() {
        outlook::foresee(flow.connections(), agenda, Stage::Plugins).await;
    }
    Outcome::of(execute::whole(flow, plan).await)
}

pub(super) fn intention(inventory: &Inventory) -> Option<Intention> {
    let names = Vec::from_iter(inventory.plugins.iter().map(|plugin| &plugin.name));
    (!names.is_empty()).then(|| Intention::new("plugins", Vec::new(), format!("install {}", list(&names))))
}

/// Only an engine can say which plugins it has, and which rights they want.
fn without_engine(Connections { run, fleet, .. }: Connections<'_>) -> Option<Part> {
    let bare =
        fleet.hosts.iter().filter(|(node, host)| run.choices.includes(node) && host.engine().is_none());
    let nodes = Vec::from_iter(bare.map(|(node, _)| node.clone()));
    if nodes.is_empty() {
        return None;
    }
    let steps = nodes.len() * run.inventory.plugins.len();
    Some(Part::Intended(Intention { steps, nodes, ..intention(run.inventory)? }))
}

/// Compares the plugins of the inventory with those of the nodes, and plans what differs. None if nothing does.
async fn differences(connections: Connections<'_>) -> Option<Plan> {
    let Connections { run, fleet, .. } = connections;
    let taken_out = taken_out(connections);
    if run.inventory.plugins.is_empty() && taken_out.is_empty() {
        return None;
    }
    let is_ready = |name: &NodeName| {
        run.choices.includes(name) && fleet.hosts.get(name).and_then(Host::engine).is_some()
    };
    let read = async |name: &NodeName, session: &HostSession| {
        look(run, session, fleet.hosts[name].facts.system.architecture.clone()).await
    };
    let mut plan = Plan::default();
    let mut changes = Vec::new();
    for (name, seen) in fleet.on_sessions(is_ready, read).await {
        match seen {
            Ok(seen) => compare(run, &name, &seen, &mut changes, &mut plan),
            Err(cause) => plan.problems.push(Finding::of(
                &name,
                format!("the volume plugins of {name} are not known: {cause}"),
                "look at `journalctl -u docker` there",
            )),
        }
    }
    if let Some((_, session)) = fleet.sessions.iter().find(|(name, _)| is_ready(name)) {
        add_rights(session, &mut changes, &mut plan).await;
    }
    for (node, name) in taken_out {
        match users(connections, &node, &name).await {
            Some(users) if users.is_empty() => changes.push((node, VolumeAction::RemovePlugin { name })),
            Some(users) => stays(&node, &name, &users).merge_into(&mut plan.warnings),
            None => {}
        }
    }
    plan.phases = volumes::plugins(&connections.view(), changes).phases;

    (plan != Plan::default()).then_some(plan)
}

/// The plugins that skep has installed on nodes, and that the inventory no longer has.
fn taken_out(Connections { run, fleet, .. }: Connections<'_>) -> Vec<(NodeName, String)> {
    let is_wanted = |name: &&str| run.inventory.plugins.iter().any(|plugin| plugin.name == *name);
    let mut all = Vec::new();
    for (node, host) in fleet.hosts.iter().filter(|(node, _)| run.choices.includes(node)) {
        let noted = host.text(OWN_PLUGINS).unwrap_or_default();
        all.extend(noted.lines().filter(|name| !is_wanted(name)).map(|name| (node.clone(), name.to_owned())));
    }
    all
}

/// The services and volumes that need a plugin of a node. None if that cannot be read.
async fn users(connections: Connections<'_>, node: &NodeName, plugin: &str) -> Option<Vec<String>> {
    let manager = connections.manager()?;
    let engine = Manager::new(connections.fleet.sessions.get(node)?);
    let answers = tokio::try_join!(manager.task_snapshot(), engine.api().get("list the volumes", "/volumes"));
    let (swarm, volumes) =
        connections.run.unread.note(&format!("whether {node} needs the plugin {plugin}"), answers)?;
    Some(kept_plugins::users(plugin, &swarm, &volumes).into_iter().map(str::to_owned).collect())
}

fn stays(node: &NodeName, plugin: &str, users: &[String]) -> Finding {
    let message = format!("the plugin {plugin} is not in the inventory, but stays for {}", list(users));
    Finding::warning_of(
        node,
        message,
        "list it again under `plugins`; `skep up` removes it once no service or volume needs it",
    )
}

async fn look(
    run: &Run<'_>,
    session: &HostSession,
    architecture: String,
) -> Result<InstalledPlugins, String> {
    let images = Manager::new(session).api().get("list the plugins", "/plugins").await;
    let images = images.map_err(|error| error.to_string())?;
    let is_program = |kind: &PluginKind| matches!(kind, PluginKind::Program { .. });
    let programs = run.inventory.plugins.iter().filter(|plugin| is_program(&plugin.kind));
    let programs: Vec<_> = programs.map(|plugin| plugin.name.as_str()).collect();
    let printed = match programs.is_empty() {
        true => Vec::new(),
        false => {
            let printed = session.output_of(&program::script(&programs), MOST_PRINTED).await;
            printed.map_err(|fault| fault.to_string())?
        }
    };
    Ok(InstalledPlugins { architecture, images, programs: String::from_utf8_lossy(&printed).into_owned() })
}

fn compare(
    run: &Run<'_>,
    node: &NodeName,
    seen: &InstalledPlugins,
    changes: &mut Vec<(NodeName, VolumeAction)>,
    plan: &mut Plan,
) {
    for plugin in &run.inventory.plugins {
        match missing(plugin, seen) {
            Ok(action) => changes.extend(action.map(|action| (node.clone(), action))),
            Err(architecture) => {
                let message = format!("the plugin {} has no program for {architecture}", plugin.name);
                Finding::of(node, message, "add it to `program` in the inventory")
                    .merge_into(&mut plan.problems);
            }
        }
    }
}

/// Adds the rights that plugins want. Plugins are not installed if the registry does not know them.
async fn add_rights(session: &HostSession, changes: &mut Vec<(NodeName, VolumeAction)>, plan: &mut Plan) {
    let manager = Manager::new(session);
    let logins = Logins::of_environment();
    let mut known: BTreeMap<String, Value> = BTreeMap::new();
    for (_, action) in changes.iter_mut() {
        let VolumeAction::Plugin { name, image, rights, .. } = action else { continue };
        if !known.contains_key(image) {
            let found = crate::run::stack::plugins::with_rights(&manager, image, &logins)
                .await
                .map(|plugin| plugin.rights)
                .unwrap_or_else(|cause| {
                    let message = format!("the plugin {name} cannot be installed: {cause}");
                    plan.problems.push(Finding::new(&[], message, engine_help(&cause)));
                    Value::Null
                });
            known.insert(image.clone(), found);
        }
        rights.clone_from(&known[image]);
    }
    plan.warn(logins.warnings());
    changes.retain(|(_, action)| !matches!(action, VolumeAction::Plugin { rights: Value::Null, .. }));
}
