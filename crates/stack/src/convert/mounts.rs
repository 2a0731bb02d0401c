//! Converts the mounts of a service's containers: volumes, paths of the nodes, and memory (tmpfs).

use serde_json::{Value, json};

use super::Context;
use super::read::Section;
use crate::long_form::UNUSED_OPTION;

const KNOWN: [&str; 10] =
    ["type", "source", "target", "read_only", "consistency", "bind", "volume", "tmpfs", "image", "cluster"];

impl Context<'_> {
    pub(super) fn mounts(&self, service: Section<'_>) -> Vec<Value> {
        service.sections("volumes", &KNOWN).filter_map(|mount| self.mount(mount)).collect()
    }

    fn mount(&self, mount: Section<'_>) -> Option<Value> {
        const TYPES: [&str; 6] = ["bind", "volume", "tmpfs", "image", "cluster", "npipe"];
        let place = &mount.node.place;
        let Some(kind) = mount.word("type", &TYPES) else {
            let help = "write `type: volume`, `type: bind` or `type: tmpfs`";
            mount.error(place, "this volume has no known `type`", help);
            return None;
        };
        let source = mount.text("source").filter(|source| !source.is_empty());
        let target = mount.text("target");
        if target.as_ref().is_none_or(|target| !target.starts_with('/')) {
            let help = "write the full path in the container, such as `target: /data`";
            mount.refuse(place, "this volume needs a `target` that begins with `/`", help);
        }
        if let Some(option) = mount.text(UNUSED_OPTION) {
            mount.warn(place, format!("the option `{option}` has no effect here in a swarm"), "remove it");
        }
        let is_anonymous = kind == "volume" && source.is_none();
        mount.ignore(&TYPES.into_iter().filter(|other| *other != kind || is_anonymous).collect::<Vec<_>>());
        let mut spec = json!({
            "Type": kind,
            "Source": source,
            "Target": target,
            "ReadOnly": mount.boolean("read_only"),
            "Consistency": mount.text("consistency"),
        });
        match (kind, &source) {
            ("volume", Some(key)) => self.volume(mount, key, &mut spec),
            ("tmpfs", None) => {
                if let Some(memory) = mount.section("tmpfs", &["size", "mode"]) {
                    spec["TmpfsOptions"] = json!({ "SizeBytes": memory.size("size") });
                    if let Some(mode) = memory.file_mode() {
                        spec["TmpfsOptions"]["Mode"] = mode.into();
                    }
                }
            }
            ("image" | "npipe", _) => {
                let help = "use a volume or a config, or copy the files into the service's image";
                mount.refuse(place, format!("this swarm cannot mount `type: {kind}`"), help);
            }
            ("bind", Some(_)) => {
                spec["Source"] = self.project.path(mount.node.nearest("source")).display().to_string().into();
                if let Some(bind) =
                    mount.section("bind", &["propagation", "create_host_path", "selinux", "recursive"])
                {
                    bind.ignore(&["create_host_path", "selinux", "recursive"]);
                    let known = ["private", "rprivate", "shared", "rshared", "slave", "rslave"];
                    spec["BindOptions"] = json!({ "Propagation": bind.word("propagation", &known) });
                }
            }
            ("cluster", Some(_)) | ("volume", None) => {}
            ("tmpfs", Some(_)) => {
                mount.error(place, "a tmpfs mount cannot have a source", "remove `source`");
            }
            _ => {
                let help = "add `source`: the name or path to mount";
                mount.error(place, format!("this {kind} mount has no `source`"), help);
            }
        }
        Some(spec)
    }

    fn volume(&self, mount: Section<'_>, key: &str, spec: &mut Value) {
        const KNOWN: [&str; 6] = ["share", "name", "driver", "driver_opts", "external", "labels"];
        let Some(declared) = self.declared("volumes", key) else {
            let message = format!("the volume `{key}` is not declared");
            let help = format!("add `{key}:` under `volumes:` at the top; begin a folder with `./` or `/`");
            mount.error(mount.node, message, help);
            return;
        };
        let volume = self.top.open(declared, &KNOWN);
        let options = mount.part("volume", &["nocopy", "subpath", "labels"]);
        spec["VolumeOptions"] = json!({
            "NoCopy": options.boolean("nocopy"),
            "Subpath": options.text("subpath"),
        });
        options.ignore(&["labels"]);
        let (name, is_external) = self.name(key, volume);
        spec["Source"] = name.into();
        if is_external {
            return;
        }
        spec["VolumeOptions"]["Labels"] = self.labels(volume);
        let driver = volume.text("driver");
        if driver.is_some() || volume.get("driver_opts").is_some() {
            let options = volume.options("driver_opts");
            spec["VolumeOptions"]["DriverConfig"] = json!({ "Name": driver, "Options": options });
        }
    }
}
