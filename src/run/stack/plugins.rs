//! Installs the volume plugins that a stack needs on the nodes that may run it.

use std::time::Duration;

use skep_agent::host::Fault;
use skep_base::words::shell_word;
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_stack::image::Image;
use skep_stack::login::Logins;
use skep_stack::plan::Planned;
use skep_stack::plugins::{Plugin, missing};
use skep_wait::Wait;

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;

/// How long managers may take to hear of new plugins. Nodes report theirs every 20 seconds.
const KNOWN: Duration = Duration::from_secs(45);

/// The most that the first use of a plugin may print, in bytes.
const MOST_PRINTED: u64 = 64 << 10;

/// A plugin with the rights that it wants, or why these are not known.
pub(in crate::run) async fn with_rights(
    manager: &Manager,
    name: &str,
    logins: &Logins,
) -> Result<Plugin, String> {
    let login = logins.to(&Image::read(name).registry);
    let rights =
        manager.api().plugin_rights(name, login.as_ref()).await.map_err(|error| error.to_string())?;
    Ok(Plugin { rights, ..Plugin::without_rights(name) })
}

/// Installs the missing plugins, and waits until the swarm knows them.
pub(crate) async fn install(
    connections: Connections<'_>,
    manager: &Manager,
    planned: &Planned,
    logins: &Logins,
) -> Result<(), Failure> {
    for plugin in &planned.shown.plugins {
        let login = logins.to(&Image::read(&plugin.name).registry);
        let install = async |session: &HostSession| one(session, plugin, login.as_ref()).await;
        for (node, done) in connections.on_nodes(|node| plugin.nodes.contains(node), install).await {
            done.map_err(|fault| does_not_work(plugin, &node, &fault))?;
        }
    }
    let mut wait = Wait::new("the swarm to know the plugins", KNOWN);
    while !planned.shown.plugins.is_empty() && !connections.run.stop.is_asked() {
        if missing(&planned.work, &manager.api().members().await?).is_empty() || !wait.goes_on().await {
            break;
        }
    }
    Ok(())
}

fn does_not_work(plugin: &Plugin, node: &NodeName, fault: &Fault) -> Failure {
    let message = format!("the volume plugin `{}` does not work on {node}: {fault}", plugin.name);
    Failure::failed(message).help(match Plugin::is_managed(&plugin.name) {
        true => "`journalctl -u docker` on the node shows more",
        false => "add it to `plugins` in the inventory, and run `skep up`",
    })
}

async fn one(
    session: &HostSession,
    plugin: &Plugin,
    login: Option<&secrecy::SecretString>,
) -> Result<(), Fault> {
    if Plugin::is_managed(&plugin.name) {
        let api = Manager::new(session);
        let Plugin { name, rights, .. } = plugin;
        let wanted = skep_engine::Plugin { name, image: name, settings: &[], rights, update: false };
        let added = api.api().add_plugin(&wanted, login).await;
        return added.map_err(|error| Fault::new(session.node(), error));
    }
    // An engine reports a plugin of this kind to the swarm only after its first use (moby issue 32480).
    let driver = shell_word(&plugin.name);
    let script = format!(
        "name=skep-first-use-$(hostname) && docker volume create -d {driver} \"$name\" && docker volume rm \"$name\""
    );
    session.output_of(&script, MOST_PRINTED).await.map(|_| ())
}
