//! Section `backup`.

use std::collections::BTreeMap;

use super::{Checker, is_word};
use crate::backup::{Backup, BackupKeys, BackupTarget, UnreadSecret, VolumeRule};
use crate::located_value::value;
use crate::model::Share;
use crate::serve::time_of_day;
use crate::{Diagnostic, Spot};
use skep_agent::backup::volume::SHARE;
use skep_agent::mask::userinfos;

const TARGETS: &str = "write a mounted folder such as `/mnt/nas/backup`, `sftp:me@nas.lan:/backup`, or \
                       `s3:https://s3.lan/bucket`";

impl Checker<'_> {
    pub(super) fn backup(&mut self, shares: &[Share]) -> Option<Backup> {
        let keys = self.file.backup.as_ref()?;
        if keys.password.is_none() {
            self.error(keys, "the backups have no password", "add `password: {file: backup.password}`");
        }
        if let Some(limit) = keys.longest_freeze.as_ref().filter(|limit| !(1..=86_400).contains(&limit.value))
        {
            self.error(limit, "this is not a time from a second to a day", "write `90s`, `10m` or `1h`");
        }
        let (to, password) = (self.backup_target(keys, shares), self.secret(keys.password.as_ref()));
        let (at, volumes) = (self.backup_time(keys), self.volume_rules(keys, shares));
        Some(Backup {
            credentials: keys.credentials.as_ref().map(|path| self.local_path(path)),
            at,
            keep: keys.keep.as_ref().map(value).unwrap_or_default(),
            longest_freeze: keys.longest_freeze.as_ref().map_or(600, value),
            volumes,
            secrets: Err(UnreadSecret::NotAsked),
            to: to?,
            password: password?,
        })
    }

    fn backup_target(&mut self, keys: &Spot<BackupKeys>, shares: &[Share]) -> Option<BackupTarget> {
        let Some(text) = &keys.to else {
            self.error(keys, "the backups have no target: `to` is missing", TARGETS);
            return None;
        };
        let target = BackupTarget::read(text).inspect_err(|trouble| {
            let secret = userinfos(text).any(|login| text[login].contains(':'));
            self.problems
                .push(Diagnostic { secret, ..Diagnostic::error(text, format!("this {trouble}"), TARGETS) });
        });
        if let Some((message, help)) = target.as_ref().ok()?.doubt(text) {
            self.warn(text, message, help);
        }
        match (target.as_ref().ok()?, &keys.credentials) {
            (BackupTarget::S3(_), None) => {
                let help =
                    "add `credentials: s3.env`, with `AWS_ACCESS_KEY_ID=` and `AWS_SECRET_ACCESS_KEY=`";
                self.error(text, "the bucket has no login", help);
            }
            (BackupTarget::Folder(_), Some(path)) => {
                self.error(path, "a folder needs no login", "put `credentials` to its share under `shares`");
            }
            _ => {}
        }
        if let Ok(BackupTarget::Folder(folder)) = &target {
            let has_it =
                |share: &&Share| share.mount.as_ref().is_some_and(|mount| folder.starts_with(&mount.at));
            if let Some(share) = shares.iter().find(has_it) {
                self.backups_on_share(text, share);
            }
        }
        target.ok()
    }

    fn backups_on_share(&mut self, text: &Spot<String>, share: &Share) {
        let has_it = |name: &str| {
            share.server.0 == name
                || share.mount.iter().flat_map(|mount| &mount.on).any(|node| node.0 == name)
        };
        if let Some((name, _)) = self.file.nodes().find(|(name, _)| !has_it(name)) {
            let message = format!("{} does not mount the share {}", name.value, share.name);
            self.error(text, message, format!("remove `on` from `shares.{}.mount`", share.name));
        }
        if share.elsewhere.is_none() {
            let message =
                format!("the backups are on {}, so they are lost together with that node", share.server);
            self.warn(text, message, "copy them elsewhere too, or choose a NAS or a bucket");
        }
    }

    fn backup_time(&mut self, keys: &BackupKeys) -> Option<String> {
        let Some(text) = &keys.at else { return Some("03:00".to_owned()) };
        let time = time_of_day(text);
        if time.is_none() && !text.trim().eq_ignore_ascii_case("never") {
            self.refuse(text, "is not a time of the day", "write `\"03:00\"`, or `never`");
        }
        time.map(|time| time.strftime("%H:%M").to_string())
    }

    fn volume_rules(&mut self, keys: &BackupKeys, shares: &[Share]) -> BTreeMap<String, VolumeRule> {
        for (name, rule) in keys.volumes.iter() {
            match name.strip_prefix(SHARE) {
                Some(share) if !shares.iter().any(|one| one.name == share && one.elsewhere.is_none()) => {
                    self.refuse(
                        name,
                        "is not a share of a node",
                        "write `shares/` and a name under `shares`",
                    );
                }
                Some(_) if !matches!(rule.value, VolumeRule::Skip | VolumeRule::Live) => {
                    self.error(
                        rule,
                        "a share is copied while it is used",
                        "write `skip`, or remove this line",
                    );
                }
                None if !is_word(name, "._-") => {
                    self.refuse(name, "is not the name of a volume", "`skep volume ls` lists them: `web_db`");
                }
                None if matches!(&rule.value, VolumeRule::Before(command) if command.trim().is_empty()) => {
                    self.error(rule, "the command is empty", "write one that dumps into this volume");
                }
                _ => {}
            }
        }
        keys.volumes.iter().map(|(name, rule)| (value(name), value(rule))).collect()
    }
}
