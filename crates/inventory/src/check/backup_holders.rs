//! The keys of `backup` that belong to the target `nodes`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use skep_agent::backup::folders::folder_name;
use skep_agent::backup::peers::USUAL_FOLDER;

use super::Checker;
use crate::Spot;
use crate::backup::{BackupKeys, BackupTarget, FurtherTarget, OnNodes, VolumeRule};
use crate::model::Share;

const EXAMPLE: &str = "write a folder of its own, such as `/mnt/disk/backups`";

impl Checker<'_> {
    pub(super) fn backups_on_nodes(
        &mut self,
        keys: &Spot<BackupKeys>,
        targets: &[FurtherTarget],
        rules: &BTreeMap<String, VolumeRule>,
        shares: &[Share],
    ) -> Option<OnNodes> {
        if targets.iter().all(|target| target.to != BackupTarget::Nodes) {
            for key in keys.holders.iter().flatten().take(1).chain(&keys.folder) {
                self.error(
                    key,
                    "this key belongs to the target `nodes`",
                    "add `nodes` to `to`, or remove the key",
                );
            }
            return None;
        }
        if keys.holders.as_ref().is_some_and(Vec::is_empty) {
            self.error(keys, "`holders` has no node", "name two nodes or more, or remove the key");
        }
        let holders = self.chosen_nodes(keys.holders.as_deref());
        let folder =
            keys.folder.as_ref().map_or(USUAL_FOLDER.into(), |text| self.holders_folder(text, rules, shares));
        Some(OnNodes { holders, folder })
    }

    fn holders_folder(
        &mut self,
        text: &Spot<String>,
        rules: &BTreeMap<String, VolumeRule>,
        shares: &[Share],
    ) -> PathBuf {
        let folder: PathBuf = Path::new(text.as_str()).components().collect();
        let is_in = |share: &Share| {
            (share.elsewhere.is_none() && folder.starts_with(&share.path))
                || share.mount.iter().any(|mount| folder.starts_with(&mount.at))
        };
        // sshd reads these signs in its settings.
        if text.contains(|sign: char| sign.is_control() || "\"\\%@".contains(sign))
            || text.split('/').any(|part| part == "..")
        {
            self.refuse(text, "contains `..`, a control character, or one of `\"\\%@`", EXAMPLE);
        } else if folder_name(text).is_none() {
            self.refuse(text, "is not a full path, or belongs to the system", EXAMPLE);
        } else if shares.iter().any(is_in) {
            self.refuse(text, "is in a share, but each holder needs a folder on its own disk", EXAMPLE);
        } else if rules.keys().any(|name| Path::new(name).starts_with(&folder)) {
            self.refuse(text, "has the data of services", EXAMPLE);
        }
        folder
    }
}
