//! The keys `disks` and `devices` of nodes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::{Checker, is_lower_name};
use crate::file::NodeKeys;
use crate::hardware::{Disk, Hardware};
use crate::located_value::Spot;
use crate::model::NodeName;

impl Checker<'_> {
    /// Only the nodes that have any.
    pub(super) fn hardware(&mut self) -> BTreeMap<NodeName, Hardware> {
        let (file, mut known) = (self.file, Vec::new());
        let mut all = BTreeMap::new();
        for (name, node) in file.nodes() {
            let devices = file.defaults.devices.iter().chain(node.devices.iter());
            let devices = devices
                .map(|(name, path)| (name.value.clone(), self.device(name, path, &mut known)))
                .collect();
            all.insert(NodeName(name.value.clone()), Hardware { disks: self.disks(node), devices });
        }
        all.retain(|_, hardware| *hardware != Hardware::default());
        all
    }

    fn disks(&mut self, node: &NodeKeys) -> BTreeMap<PathBuf, Disk> {
        const LIST: &str = "`skep node hardware` lists the IDs";
        let mut disks = BTreeMap::<PathBuf, Disk>::new();
        for (written, keys) in node.disks.iter() {
            let at = self.mount_point(written);
            let Some(id) = &keys.id else {
                self.refuse(written, "names no disk", format!("add `id:`; {LIST}"));
                continue;
            };
            let name = id.trim_prefix("/dev/");
            if id.is_empty()
                || id.contains(char::is_control)
                || id.contains("..")
                || (id.contains('/') && name == id.value)
            {
                self.refuse(id, "is not the ID of a disk", LIST);
            } else if ["sd", "nvme0", "nvme1", "mmcblk", "vd"].iter().any(|start| name.starts_with(start))
                && !name.contains('-')
            {
                self.refuse(
                    id,
                    "can be another disk after each boot",
                    format!("use its name in /dev/disk/by-id; {LIST}"),
                );
            } else if disks.values().any(|other| other.id == usual(id)) {
                self.refuse(id, "has two mount points", "remove one of them");
            } else if disks.keys().any(|other| other.starts_with(&at) || at.starts_with(other)) {
                self.refuse(
                    written,
                    "is in the mount point of another disk, or around it",
                    "give each disk a folder of its own",
                );
            }
            disks.insert(at, Disk { id: usual(id), format: keys.format });
        }
        disks
    }

    /// A path in a compose file must lead to one label.
    fn device(&mut self, name: &Spot<String>, written: &Spot<String>, known: &mut Vec<PathBuf>) -> PathBuf {
        let help = "use 1 to 40 lower-case letters, digits, `-` and `_`";
        self.require(name, is_lower_name(name, "-_", 40), "cannot be the name of a device", help);
        let path = self.node_path(written, "device");
        let overlaps =
            |other: &&PathBuf| **other != path && (other.starts_with(&path) || path.starts_with(other));
        if !path.starts_with("/dev")
            || path == Path::new("/dev")
            || written.contains(['*', '?'])
            || written.contains(":/")
        {
            self.refuse(
                written,
                "is not a device",
                "name one device below /dev, or a folder such as /dev/dri",
            );
        } else if let Some(other) = known.iter().find(overlaps) {
            self.refuse(
                written,
                &format!("and `{}` overlap", other.display()),
                "list the folder or the single devices, in the same way on all nodes",
            );
        }
        known.push(path.clone());
        path
    }
}

/// An ID as udev writes it. Only the short UUIDs of FAT and NTFS have capitals.
fn usual(id: &str) -> String {
    match id.split_once('=').filter(|(tag, _)| tag.eq_ignore_ascii_case("UUID")) {
        Some((_, uuid)) if uuid.len() >= 36 => format!("UUID={}", uuid.to_lowercase()),
        Some((_, uuid)) => format!("UUID={}", uuid.to_uppercase()),
        None => id.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_uuid_means_the_same_in_any_letter_case() {
        let ext4 = "UUID=0a1b2c3d-0000-4000-8000-00000000000f";
        assert_eq!(super::usual(&ext4.to_uppercase()), ext4);
        assert_eq!(super::usual("uuid=ab12-cd34"), "UUID=AB12-CD34");
        assert_eq!(super::usual("usb-Samsung_T7"), "usb-Samsung_T7");
    }
}
