//! The volumes of one engine.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};

use crate::Labels;
use crate::json::{items, text};

view! {
    /// A volume.
    Volume
}

impl<'a> Volume<'a> {
    /// Those in the answer to `/volumes` or `/system/df`. Engine 29 has moved the list of the latter.
    pub fn all(answer: &'a Value) -> impl Iterator<Item = Self> {
        let list = &answer["Volumes"];
        items(if list.is_array() { list } else { &answer["VolumeUsage"]["Items"] }).map(Self)
    }

    /// The answer to `/volumes` with these items.
    pub fn list(items: Vec<Value>) -> Value {
        json!({"Volumes": items})
    }

    /// Its name.
    pub fn name(self) -> &'a str {
        text(&self.0["Name"])
    }

    /// `local`, or the name of its plugin.
    pub fn driver(self) -> &'a str {
        text(&self.0["Driver"])
    }

    /// Its folder.
    pub fn path(self) -> &'a str {
        text(&self.0["Mountpoint"])
    }

    /// Its labels.
    pub fn labels(self) -> Labels<'a> {
        Labels::of(self.0)
    }

    /// The options that it was created with.
    pub fn options(self) -> VolumeOptions<'a> {
        VolumeOptions(&self.0["Options"])
    }

    /// Whether its files are in the engine's data directory.
    pub fn is_plain(self) -> bool {
        self.0["Driver"] == "local" && self.options().device().is_none()
    }

    /// Its size, if the engine has measured it.
    pub fn bytes(self) -> Option<u64> {
        self.0["UsageData"]["Size"].as_u64()
    }
}

view! {
    /// The options of a volume of the driver `local`: the arguments of a mount.
    VolumeOptions
}

impl<'a> VolumeOptions<'a> {
    /// The file system. `none` binds a path.
    pub fn file_system(self) -> Option<&'a str> {
        self.0["type"].as_str()
    }

    /// The options of the mount.
    pub fn mount_options(self) -> &'a str {
        text(&self.0["o"])
    }

    /// What is mounted.
    pub fn device(self) -> Option<&'a str> {
        self.0["device"].as_str()
    }

    /// The path of the node that it binds.
    pub fn bound_path(self) -> Option<&'a str> {
        let binds = self.mount_options().split(',').any(|option| ["bind", "rbind"].contains(&option.trim()));
        self.device().filter(|_| binds || self.file_system() == Some("none"))
    }
}

view! {
    /// The options of a volume as the engine keeps them on its disk, in `opts.json`.
    VolumeFile
}

impl<'a> VolumeFile<'a> {
    /// The item that `/volumes` would have for a volume with these options.
    pub fn listed(self, name: &str, path: &Path, labels: &BTreeMap<String, String>) -> Value {
        let device = Some(self.device()).filter(|device| !device.is_empty());
        let options = json!({"type": self.file_system(), "o": self.mount_options(), "device": device});
        json!({"Name": name, "Driver": "local", "Mountpoint": path.to_string_lossy(), "Labels": labels, "Options": options})
    }

    /// The file system.
    pub fn file_system(self) -> &'a str {
        text(&self.0["MountType"])
    }

    /// The options of the mount.
    pub fn mount_options(self) -> &'a str {
        text(&self.0["MountOpts"])
    }

    /// What is mounted.
    pub fn device(self) -> &'a str {
        text(&self.0["MountDevice"])
    }
}

/// Whether an engine has chosen this name for a volume.
pub fn is_anonymous(name: &str) -> bool {
    name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}
