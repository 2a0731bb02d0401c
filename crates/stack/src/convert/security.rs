//! Converts `security_opt`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use skep_inventory::yaml::Yaml;

use super::Context;
use super::read::Section;
use crate::load::seccomp_file;
use crate::scalar;

impl Context<'_> {
    /// Without options it is empty. Docker's own command sends that too; without it, a later `docker stack deploy` would
    /// restart all tasks.
    pub(super) fn privileges(&self, service: Section<'_>) -> Value {
        let mut privileges = json!({});
        for item in service.items("security_opt") {
            let text = scalar::text(item).unwrap_or_default();
            let (name, value) = text.split_once([':', '=']).unwrap_or((&text, "true"));
            let (key, setting) = match (name.trim(), value.trim()) {
                ("no-new-privileges", value) if value.eq_ignore_ascii_case("false") => continue,
                ("no-new-privileges", value) if value.eq_ignore_ascii_case("true") => {
                    ("NoNewPrivileges", json!(true))
                }
                ("seccomp", "unconfined") => ("Seccomp", json!({"Mode": "unconfined"})),
                ("seccomp", "builtin" | "default") => ("Seccomp", json!({"Mode": "default"})),
                ("seccomp", _) => ("Seccomp", self.seccomp_profile(item, service)),
                ("apparmor", "unconfined") => ("AppArmor", json!({"Mode": "disabled"})),
                ("apparmor", "docker-default") => ("AppArmor", json!({"Mode": "default"})),
                ("label", "disable") => ("SELinuxContext", json!({"Disable": true})),
                _ => {
                    let help = "a swarm knows `no-new-privileges:true`, `seccomp:FILE`, `seccomp:unconfined`, \
                                `apparmor:unconfined` and `label:disable`";
                    service.warn(item, "this option has no effect in a swarm", help);
                    continue;
                }
            };
            privileges[key] = setting;
        }
        privileges
    }

    fn seccomp_profile(&self, item: &Yaml, service: Section<'_>) -> Value {
        let path = seccomp_file(item).map(|written| self.project.path(&written));
        let profile = path.and_then(|path| self.project.seccomp_profiles.get(&path));
        match profile.map(|text| serde_json::from_str::<Value>(text)) {
            Some(Ok(profile)) => {
                return json!({"Mode": "custom", "Profile": STANDARD.encode(profile.to_string())});
            }
            Some(Err(error)) => service.refuse(item, format!("the profile is not JSON: {error}"), ""),
            None => service.refuse(
                item,
                "the profile cannot be read",
                "name a file, relative to the compose file",
            ),
        }
        Value::Null
    }
}
