//! Does steps about volumes and volume plugins.

use skep_agent::host::Fault;
use skep_base::fetch::{Asker, Cause};
use skep_engine::Plugin;
use skep_inventory::model::NodeName;
use skep_plan::plan::volumes::{OWN_PLUGINS, VolumeAction};
use skep_stack::image::Image;
use skep_stack::login::Logins;
use skep_stack::{kept_plugins, program};

use super::Executor;
use super::engine_steps::StepError;
use super::script::Script;
use super::swarm::Attempt;

/// How long the download of a program may take, in seconds.
const DOWNLOAD: u64 = 600;

impl Executor<'_> {
    async fn plugin_script(&self, node: &NodeName, verb: &str, name: &str, text: &str) -> Result<(), Fault> {
        let script = Script {
            name: &format!("{verb} {}", name.replace(|c: char| !c.is_ascii_alphanumeric(), "-")),
            text,
            values: &[("@NAME@", name), ("@NOTES@", OWN_PLUGINS), ("@PROGRAM@", &program::path(name))],
            limit: 120,
            help: "`docker plugin ls` and `docker volume ls` on the node show what it has",
        };
        self.script(node, &script).await
    }

    pub(super) async fn volumes(&self, node: &NodeName, action: &VolumeAction) -> Result<(), Fault> {
        match action {
            VolumeAction::Forget { names } => {
                let forget = async |at: Attempt<'_>| {
                    for name in names {
                        at.own.api().remove_volume(name).await?;
                    }
                    Ok(())
                };
                self.on_node(node, forget).await
            }
            VolumeAction::Plugin { name, image, settings, rights, update } => {
                let login = Logins::of_environment().to(&Image::read(image).registry);
                let plugin = Plugin { name, image, settings, rights, update: *update };
                let add = async |at: Attempt<'_>| {
                    let added = at.own.api().add_plugin(&plugin, login.as_ref()).await;
                    added.map_err(|error| {
                        let help = Cause::of_engine(&error.to_string()).help(Asker::Engine);
                        StepError::of(node, error, help.map(str::to_owned))
                    })
                };
                if !update {
                    self.plugin_script(node, "note", name, kept_plugins::NOTE).await?;
                }
                self.on_node(node, add).await
            }
            VolumeAction::RemovePlugin { name } => {
                self.plugin_script(node, "remove", name, kept_plugins::REMOVE).await
            }
            VolumeAction::Program { name, url, sha256, arguments, .. } => {
                self.plugin_script(node, "note", name, kept_plugins::NOTE).await?;
                let [unit, first_use] = program::units(name, arguments);
                let (url, login) = program::split_login(url);
                let script = Script {
                    name: &format!("install {name}"),
                    text: program::INSTALL,
                    values: &[
                        ("@NAME@", name),
                        ("@PROGRAM@", &program::path(name)),
                        ("@URL@", &url),
                        ("@LOGIN@", &login),
                        ("@SHA256@", sha256),
                        ("@UNIT@", &unit),
                        ("@FIRST_USE@", &first_use),
                    ],
                    limit: DOWNLOAD,
                    help: "check `plugins` in the inventory, and `journalctl -u 'skep-plugin-*'` on the node",
                };
                self.script(node, &script).await
            }
        }
    }
}
