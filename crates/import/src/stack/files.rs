//! Writes the configs and secrets of a service, and declares them.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use skep_base::words::list;
use skep_docker::{Config, ConfigKind, NAMESPACE, VERSION_OF, of_stack, text};
use skep_stack::plan::advice;

use super::Writer;
use super::secrets::has_secret;
use super::values::{file_mode, items, same, unless};
use crate::document::Part;

impl<'a> Writer<'a> {
    pub(super) fn references(&mut self, kind: ConfigKind, list: &Value) -> Part {
        Part::list(items(list).map(|reference| {
            let key = match kind {
                ConfigKind::Config => self.config(text(&reference["ConfigName"])),
                ConfigKind::Secret => self.secrets.external(text(&reference["SecretName"])),
            };
            let file = &reference["File"];
            let settings = [
                ("target", unless(&file["Name"], key.as_str())),
                ("uid", unless(&file["UID"], "0")),
                ("gid", unless(&file["GID"], "0")),
                ("mode", if file["Mode"] == 0o444 { Part::Absent } else { file_mode(&file["Mode"]) }),
            ];
            match settings.iter().any(|(_, part)| part.is_present()) {
                true => Part::map([("source", Part::text(&key))].into_iter().chain(settings)),
                false => Part::text(&key),
            }
        }))
    }

    /// Declares a config, and returns its key. A config that the stack did not create stays external: as a file, it would
    /// be created again, and the tasks would restart.
    fn config(&mut self, name: &str) -> String {
        let own = self.used(ConfigKind::Config);
        let found = own.iter().find(|config| config.name() == name);
        let Some((config, content)) = found.and_then(|it| Some((*it, STANDARD.decode(it.data()?).ok()?)))
        else {
            return self.configs.external(name);
        };
        // During an update, services may have two versions of one config.
        let is_only_version = own.iter().filter(|other| first_name(other) == first_name(config)).count() == 1;
        let name = if is_only_version { first_name(config) } else { name };
        let owner = self.own_key(name).unwrap_or(name);
        let labels = self.variables.mapping_without(owner, config.labels().0, &[NAMESPACE, VERSION_OF]);
        let key = self.configs.own(name, |key| {
            vec![
                ("file", Part::text(&format!("./configs/{key}"))),
                ("template_driver", same(&config.json()["Spec"]["Templating"]["Name"])),
                ("labels", labels.clone()),
            ]
        });
        let is_private = has_secret(&String::from_utf8_lossy(&content));
        self.imported.add(&format!("configs/{key}"), content, is_private);
        key
    }

    /// The stack's own configs or secrets that its services use.
    fn used(&self, kind: ConfigKind) -> Vec<&'a Config> {
        let services = of_stack(&self.swarm.services, self.stack);
        let names: BTreeSet<_> =
            services.flat_map(|one| one.spec().template().uses(kind)).map(|(name, _)| name).collect();
        let all = if kind == ConfigKind::Config { &self.swarm.configs } else { &self.swarm.secrets };
        of_stack(all, self.stack).filter(|one| names.contains(one.name())).collect()
    }

    pub(super) fn warn_of_secrets(&mut self) {
        let names: Vec<_> = self.used(ConfigKind::Secret).into_iter().map(Config::name).collect();
        if !names.is_empty() {
            let message = format!(
                "a swarm never shows its secrets, so no file has the content of {}, and `skep stack rm` would delete it",
                list(&names)
            );
            let help = "if you have the content, write `file: PATH` instead of `external: true`";
            self.imported.warnings.push(advice(message, help));
        }
    }
}

fn first_name(config: &Config) -> &str {
    config.labels().get(VERSION_OF).unwrap_or(config.name())
}
