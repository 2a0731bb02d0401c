//! Adds rules for devices to the configuration of a container.

use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::libc::{major, minor};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A device as it is now. It has another inode after each replug.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Device {
    is_block: bool,
    number: u64,
    inode: u64,
    group: u32,
}

impl Device {
    /// Gives its group to the user at this pointer.
    pub(super) fn add_group(&self, config: &mut Value, user: &str) {
        if self.group != 0 {
            push(config, user, "additionalGids", self.group.into());
        }
    }
}

/// The source of a bind, with the devices that it had at the start of the container.
pub(super) type Granted = (PathBuf, Vec<Device>);

/// Grants the binds whose source is one of `listed`, or lies in one. An image cannot make a bind, and one of `/` or `/dev`
/// lies above them.
pub(super) fn add(config: &mut Value, listed: &[PathBuf]) -> Vec<Granted> {
    let mut granted = Vec::new();
    for mount in config["mounts"].as_array().cloned().unwrap_or_default() {
        let Some(source) = mount["source"].as_str().filter(|source| source.starts_with("/dev/")) else {
            continue;
        };
        // Another name of the device does not count: a deploy could not see that two services have one stick.
        if source.contains("..") || !listed.iter().any(|one| Path::new(source).starts_with(one)) {
            continue;
        }
        // From engine 25 on, the option is `rro`.
        let is_read_only =
            mount["options"].as_array().into_iter().flatten().any(|it| it == "ro" || it == "rro");
        let devices = below(Path::new(source));
        for device in &devices {
            let rule = json!({
                "allow": true,
                "type": if device.is_block { "b" } else { "c" },
                "major": major(device.number as _),
                "minor": minor(device.number as _),
                "access": if is_read_only { "r" } else { "rw" },
            });
            push(config, "/linux/resources", "devices", rule);
            // With its own range of IDs, a container cannot have a group of the host.
            if config.pointer("/linux/gidMappings").is_none() {
                device.add_group(config, "/process/user");
            }
        }
        granted.push((source.into(), devices));
    }
    granted
}

fn push(config: &mut Value, object: &str, key: &str, item: Value) {
    let list = config
        .pointer_mut(object)
        .and_then(Value::as_object_mut)
        .map(|it| it.entry(key).or_insert(json!([])));
    list.and_then(Value::as_array_mut).into_iter().for_each(|list| list.push(item.clone()));
}

/// The device at a path, or those in a folder. Links in a folder are not followed: they may lead to any device.
pub(super) fn below(path: &Path) -> Vec<Device> {
    let Ok(file) = fs::metadata(path) else { return Vec::new() };
    if file.file_type().is_block_device() || file.file_type().is_char_device() {
        let is_block = file.file_type().is_block_device();
        return vec![Device { is_block, number: file.rdev(), inode: file.ino(), group: file.gid() }];
    }
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    entries.filter(|entry| !entry.path().is_symlink()).flat_map(|entry| below(&entry.path())).collect()
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use super::*;

    fn rules(source: &str, options: &[&str]) -> Value {
        let mut config = json!({
            "mounts": [{"source": source, "options": options}],
            "process": {"env": ["DEVICES=/dev/null"]},
            "linux": {"resources": {"devices": []}},
        });
        add(&mut config, &["/dev/null".into()]);
        config["linux"]["resources"]["devices"].take()
    }

    #[test]
    fn only_a_bind_of_a_listed_device_grants_it() {
        let null = |access| json!([{"allow": true, "type": "c", "major": 1, "minor": 3, "access": access}]);
        assert_eq!(rules("/dev/null", &["rbind"]), null("rw"));
        assert_eq!(rules("/dev/null", &["rbind", "ro"]), null("r"));
        assert_eq!(rules("/dev/null", &["rbind", "rro"]), null("r"));
        for other in ["/", "/dev", "/dev/", "/dev/zero", "/dev/null/..", "tmpfs"] {
            assert_eq!(rules(other, &["rbind"]), json!([]), "{other}");
        }
    }

    #[test]
    fn a_configuration_of_another_shape_does_no_harm() {
        for mut config in
            [json!(7), json!({"mounts": 7}), json!({"mounts": [7, {"source": "/dev/null"}], "linux": 7})]
        {
            let before = config.clone();
            add(&mut config, &["/dev/null".into()]);
            assert_eq!(config, before);
        }
    }
}
