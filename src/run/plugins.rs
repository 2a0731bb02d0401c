//! Installs the volume plugins of the inventory, once the nodes have engines.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use serde_json::Value;

use crate::apply::stack::Manager;
use crate::apply::{self, Accounts};
use crate::cluster::Finding;
use crate::event::Event;
use crate::facts::Engine;
use crate::fleet::HostSession;
use crate::inventory::model::{NodeName, PluginKind};
use crate::plan::Plan;
use crate::plan::volumes::{self, VolumeAction};
use crate::run::up::{execute, name_interrupted};
use crate::run::{Observation, Run, ask, exit};
use crate::stack::image::Image;
use crate::stack::kept_plugins::{Seen, missing};
use crate::stack::login::Logins;
use crate::stack::program;

/// The most that the look at a node's programs may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;

/// Compares the plugins of the inventory with those of the nodes, and shows what is missing. None if nothing is.
pub(crate) async fn plan(run: &Run<'_>, observation: &Observation) -> Option<Plan> {
    if run.inventory.plugins.is_empty() {
        return None;
    }
    let is_ready = |name: &NodeName| {
        let engine = observation.hosts.get(name).map(|host| &host.facts.engine);
        run.choices.includes(name) && matches!(engine, Some(Engine::Running(_)))
    };
    let sessions: Vec<_> = observation.sessions.iter().filter(|(name, _)| is_ready(name)).collect();
    let looks = sessions.iter().map(|(name, session)| async {
        let architecture = observation.hosts[*name].facts.system.architecture.clone();
        ((*name).clone(), look(run, session, architecture).await)
    });
    let mut plan = Plan::new(Vec::new());
    let mut changes = Vec::new();
    for (name, seen) in join_all(looks).await {
        match seen {
            Ok(seen) => compare(run, &name, &seen, &mut changes, &mut plan),
            Err(cause) => plan.problems.push(Finding::of(
                &name,
                format!("the volume plugins of {name} are not known: {cause}"),
                "look at `journalctl -u docker` there",
            )),
        }
    }
    if let Some((_, session)) = sessions.first() {
        add_rights(session, &mut changes, &mut plan).await;
    }
    plan.phases = volumes::plugins(&run.view(observation), changes);
    name_interrupted(run, observation, &mut plan).await;
    let is_shown = !plan.is_empty() || !plan.problems.is_empty();
    if is_shown {
        (run.sink)(Event::Planned { plan: plan.clone() });
    }
    is_shown.then_some(plan)
}

/// Installs what is missing. Returns the exit code if the run ends here.
pub(crate) async fn set_up(run: &Run<'_>, observation: &Observation, accounts: &mut Accounts) -> Option<u8> {
    let plan = plan(run, observation).await?;
    if run.stop.is_asked() || (!plan.is_empty() && !ask::go_ahead(run, "Do this?")) {
        return Some(exit::FAILED);
    }
    apply::add(accounts, execute(run, &plan, observation).await);
    (apply::any_failed(accounts) || !plan.problems.is_empty()).then_some(exit::FAILED)
}

async fn look(run: &Run<'_>, session: &HostSession, architecture: String) -> Result<Seen, String> {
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
    Ok(Seen { architecture, images, programs: String::from_utf8_lossy(&printed).into_owned() })
}

fn compare(
    run: &Run<'_>,
    node: &NodeName,
    seen: &Seen,
    changes: &mut Vec<(NodeName, VolumeAction)>,
    plan: &mut Plan,
) {
    for plugin in &run.inventory.plugins {
        match missing(plugin, seen) {
            Ok(action) => changes.extend(action.map(|action| (node.clone(), action))),
            Err(architecture) => {
                let message = format!("the plugin {} has no program for {architecture}", plugin.name);
                match plan.problems.iter_mut().find(|known| known.message == message) {
                    Some(known) => known.nodes.push(node.clone()),
                    None => {
                        let help = "add it to `program` in the inventory";
                        plan.problems.push(Finding::of(node, message, help));
                    }
                }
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
            let found = async {
                let login = logins.to(&Image::read(image).registry);
                manager.api().plugin_rights(image, login.as_ref()).await.map_err(|error| error.to_string())
            };
            let found = found.await.unwrap_or_else(|cause| {
                plan.problems.push(Finding::new(
                    &[],
                    format!("the plugin {name} cannot be installed: {cause}"),
                    "check its `image`, and run `docker login` if its registry needs a login",
                ));
                Value::Null
            });
            known.insert(image.clone(), found);
        }
        rights.clone_from(&known[image]);
    }
    plan.warnings.extend(logins.warnings());
    let is_known =
        |action: &VolumeAction| !matches!(action, VolumeAction::Plugin { rights: Value::Null, .. });
    changes.retain(|(_, action)| is_known(action));
}
