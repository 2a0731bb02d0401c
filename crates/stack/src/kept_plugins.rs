//! Compares the volume plugins of the inventory with those of a node.

use serde_json::Value;
use skep_docker::{Spec, SwarmSnapshot, Volume};
use skep_inventory::model::{Plugin, PluginKind};
use skep_plan::plan::volumes::VolumeAction;

use super::image::Image;
use super::plugins::{drivers, is_among};
use super::program;

/// Notes a plugin before skep installs it, so that a killed run forgets none.
pub const NOTE: &str = r#"set -e
name=@NAME@ notes=@NOTES@
mkdir -p "${notes%/*}"
{ grep -svxF "$name" "$notes" || true; echo "$name"; } >"$notes.new"
sync -d "$notes.new"
mv "$notes.new" "$notes"
"#;

/// Removes a plugin of either kind, and then its note. The engine refuses if a volume still needs it.
pub const REMOVE: &str = r#"set -e
name=@NAME@ notes=@NOTES@
unit=/etc/systemd/system/skep-plugin-$name
if [ -e "$unit.service" ]; then
    systemctl disable --now --quiet "skep-plugin-$name-use.service" "skep-plugin-$name.service" || true
    rm -f @PROGRAM@ "/run/docker/plugins/$name.sock" "$unit-use.service" "$unit.service"
    systemctl daemon-reload
elif enabled=$(docker plugin inspect -f '{{.Enabled}}' "$name" 2>/dev/null); then
    [ "$enabled" = false ] || docker plugin disable "$name" >/dev/null
    docker plugin rm "$name" >/dev/null
fi
if grep -vxF "$name" "$notes" >"$notes.new"; then mv "$notes.new" "$notes"; else rm "$notes.new" "$notes"; fi
"#;

/// The services of the swarm, and the volumes of a node, that need a plugin. `volumes` is the engine's list.
pub fn users<'a>(plugin: &str, swarm: &'a SwarmSnapshot, volumes: &'a Value) -> Vec<&'a str> {
    let is_it = |driver: &str| is_among(driver, &[plugin]);
    let services = swarm.specs().filter(|spec| drivers(spec).any(is_it)).map(Spec::name);
    services.chain(Volume::all(volumes).filter(|volume| is_it(volume.driver())).map(Volume::name)).collect()
}

/// What a node has.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct InstalledPlugins {
    /// Its architecture, by dpkg's name for it.
    pub architecture: String,
    /// The plugins that its engine runs, as the engine lists them.
    pub images: Value,
    /// What [`program::script`] printed.
    pub programs: String,
}

/// What a node needs for a plugin. None if it has it.
///
/// # Errors
/// Fails with the architecture if the plugin has no program for it.
pub fn missing(plugin: &Plugin, seen: &InstalledPlugins) -> Result<Option<VolumeAction>, String> {
    let name = plugin.name.clone();
    match &plugin.kind {
        PluginKind::Image { image, settings } => {
            let local = Image::read(&name).familiar();
            let own = skep_docker::Plugin::all(&seen.images).find(|plugin| plugin.name() == local);
            let missing = !own.is_some_and(|own| {
                own.is_enabled()
                    && Image::read(own.image()).familiar() == Image::read(image).familiar()
                    && settings.iter().all(|setting| own.has(setting))
            });
            Ok(missing.then(|| VolumeAction::Plugin {
                name,
                image: image.clone(),
                settings: settings.clone(),
                rights: Value::Null,
                update: own.is_some(),
            }))
        }
        PluginKind::Program { downloads, arguments } => {
            let download = downloads.get(&seen.architecture).ok_or_else(|| seen.architecture.clone())?;
            let state = program::state(&seen.programs, &name, &download.sha256, arguments);
            Ok((state != program::Installation::Current).then(|| VolumeAction::Program {
                name,
                url: download.url.clone(),
                sha256: download.sha256.clone(),
                arguments: arguments.clone(),
                update: state == program::Installation::Other,
            }))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;
    use skep_inventory::plugins::Download;

    use super::*;

    #[test]
    fn plugins_of_engines_are_compared_with_image_and_settings() {
        let settings = vec!["DEBUG=1".to_owned(), "keys.source=/root/.ssh".to_owned()];
        let plugin =
            Plugin { name: "fs".into(), kind: PluginKind::Image { image: "vieux/sshfs".into(), settings } };
        let own = |reference: &str, debug: &str, enabled: bool| {
            let settings = json!({"Env": [debug], "Mounts": [{"Name": "keys", "Source": "/root/.ssh"}]});
            json!([{"Name": "fs:latest", "PluginReference": reference, "Enabled": enabled, "Settings": settings}])
        };
        let update = |images: Value| match missing(
            &plugin,
            &InstalledPlugins { images, ..InstalledPlugins::default() },
        ) {
            Ok(Some(VolumeAction::Plugin { update, .. })) => Some(update),
            other => {
                assert_eq!(other, Ok(None));
                None
            }
        };
        assert_eq!(update(own("docker.io/vieux/sshfs:latest", "DEBUG=1", true)), None);
        assert_eq!(update(own("docker.io/vieux/sshfs:1.3", "DEBUG=1", true)), Some(true));
        assert_eq!(update(own("docker.io/vieux/sshfs:latest", "DEBUG=0", true)), Some(true));
        assert_eq!(update(own("docker.io/vieux/sshfs:latest", "DEBUG=1", false)), Some(true));
        assert_eq!(update(json!([])), Some(false));
    }

    #[test]
    fn each_architecture_needs_its_program() {
        let download = Download { url: "https://x/y".into(), sha256: "abc".into() };
        let downloads = BTreeMap::from([("arm64".to_owned(), download)]);
        let plugin =
            Plugin { name: "fs".into(), kind: PluginKind::Program { downloads, arguments: Vec::new() } };
        let on = |architecture: &str| {
            missing(
                &plugin,
                &InstalledPlugins { architecture: architecture.into(), ..InstalledPlugins::default() },
            )
        };
        assert_eq!(on("amd64"), Err("amd64".to_owned()));
        assert!(matches!(on("arm64"), Ok(Some(VolumeAction::Program { update: false, .. }))));
    }
}
