//! Converts the mounts of a service's containers: volumes, paths of the nodes, and memory (tmpfs).

use serde_json::{Value, json};

use super::read::{Problems, Section};
use super::{Context, external};
use crate::stack::long_form::UNUSED_OPTION;
use crate::stack::source::Problem;

const KNOWN: [&str; 10] =
    ["type", "source", "target", "read_only", "consistency", "bind", "volume", "tmpfs", "image", "cluster"];

impl Context<'_> {
    pub(super) fn mounts(&self, service: Section<'_>, problems: &mut Problems) -> Vec<Value> {
        let items = service.items("volumes", problems);
        items.iter().filter_map(|item| self.mount(Section::new(item, &KNOWN, problems), problems)).collect()
    }

    fn mount(&self, mount: Section<'_>, problems: &mut Problems) -> Option<Value> {
        const TYPES: [&str; 6] = ["bind", "volume", "tmpfs", "image", "cluster", "npipe"];
        let place = &mount.node.place;
        let Some(kind) = mount.word("type", &TYPES, problems) else {
            let help = "write `type: volume`, `type: bind` or `type: tmpfs`";
            problems.push(Problem::error(place, "this volume has no known `type`", help));
            return None;
        };
        let source = mount.text("source", problems).filter(|source| !source.is_empty());
        let target = mount.text("target", problems);
        if target.as_ref().is_none_or(|target| !target.starts_with('/')) {
            let help = "write the full path in the container, such as `target: /data`";
            problems.push(Problem::refused(place, "this volume needs a `target` that begins with `/`", help));
        }
        if let Some(option) = mount.text(UNUSED_OPTION, problems) {
            problems.push(Problem::warning(
                place,
                format!("the option `{option}` has no effect here in a swarm"),
                "remove it",
            ));
        }
        let is_anonymous = kind == "volume" && source.is_none();
        mount.ignore(
            &TYPES.into_iter().filter(|other| *other != kind || is_anonymous).collect::<Vec<_>>(),
            problems,
        );
        let mut spec = json!({
            "Type": kind,
            "Source": source,
            "Target": target,
            "ReadOnly": mount.boolean("read_only", problems),
            "Consistency": mount.text("consistency", problems),
        });
        match (kind, &source) {
            ("volume", Some(key)) => self.volume(mount, key, &mut spec, problems),
            ("tmpfs", None) => {
                if let Some(node) = mount.get("tmpfs") {
                    let memory = Section::new(node, &["size", "mode"], problems);
                    spec["TmpfsOptions"] = json!({ "SizeBytes": memory.size("size", problems) });
                    if let Some(mode) = memory.file_mode(problems) {
                        spec["TmpfsOptions"]["Mode"] = mode.into();
                    }
                }
            }
            ("image" | "npipe", _) => {
                let help = "use a volume or a config, or copy the files into the service's image";
                problems.push(Problem::refused(
                    place,
                    format!("this swarm cannot mount `type: {kind}`"),
                    help,
                ));
            }
            ("bind", Some(_)) => {
                spec["Source"] = self.project.path(mount.node.nearest("source")).display().to_string().into();
                if let Some(node) = mount.get("bind") {
                    let bind = Section::new(
                        node,
                        &["propagation", "create_host_path", "selinux", "recursive"],
                        problems,
                    );
                    bind.ignore(&["create_host_path", "selinux", "recursive"], problems);
                    let known = ["private", "rprivate", "shared", "rshared", "slave", "rslave"];
                    spec["BindOptions"] =
                        json!({ "Propagation": bind.word("propagation", &known, problems) });
                }
            }
            ("cluster", Some(_)) | ("volume", None) => {}
            ("tmpfs", Some(_)) => {
                problems.push(Problem::error(place, "a tmpfs mount cannot have a source", "remove `source`"));
            }
            _ => {
                let help = "add `source`: the name or path to mount";
                problems.push(Problem::error(place, format!("this {kind} mount has no `source`"), help));
            }
        }
        Some(spec)
    }

    fn volume(&self, mount: Section<'_>, key: &str, spec: &mut Value, problems: &mut Problems) {
        const KNOWN: [&str; 6] = ["share", "name", "driver", "driver_opts", "external", "labels"];
        let empty = crate::stack::tree::Node::map(&mount.node.place);
        let Some(declared) = self.top.get("volumes").and_then(|volumes| volumes.as_map()?.get(key)) else {
            let message = format!("the volume `{key}` is not declared");
            let help = format!("add `{key}:` under `volumes:` at the top; begin a folder with `./` or `/`");
            problems.push(Problem::error(&mount.node.place, message, help));
            return;
        };
        let volume = Section::new(declared, &KNOWN, problems);
        let options =
            Section::new(mount.get("volume").unwrap_or(&empty), &["nocopy", "subpath", "labels"], problems);
        spec["VolumeOptions"] = json!({
            "NoCopy": options.boolean("nocopy", problems),
            "Subpath": options.text("subpath", problems),
        });
        options.ignore(&["labels"], problems);
        let named = volume.text("name", problems);
        if let Some(name) = external(volume, problems) {
            spec["Source"] = named.or(name).unwrap_or_else(|| key.to_owned()).into();
            return;
        }
        spec["Source"] = named.unwrap_or_else(|| self.scope(key)).into();
        spec["VolumeOptions"]["Labels"] = self.labels(volume.pairs("labels", problems));
        let driver = volume.text("driver", problems);
        if driver.is_some() || volume.get("driver_opts").is_some() {
            let options = volume.options("driver_opts", problems);
            spec["VolumeOptions"]["DriverConfig"] = json!({ "Name": driver, "Options": options });
        }
    }
}
