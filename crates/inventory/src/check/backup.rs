//! Section `backup`.

use std::collections::BTreeMap;

use super::nodes::either;
use super::{Checker, is_word};
use crate::backup::{
    Backup, BackupKeys, BackupTarget, FurtherTarget, TargetKeys, Targets, UnreadSecret, VolumeRule,
};
use crate::located_value::value;
use crate::model::Share;
use crate::serve::time_of_day;
use crate::{Diagnostic, Spot};
use skep_agent::backup::folders::{folder_name, is_folder};
use skep_agent::backup::volume::SHARE;
use skep_agent::mask::userinfos;
use skep_base::duration;

const TARGETS: &str = "write `nodes`, a mounted folder such as `/mnt/nas/backup`, `sftp:me@nas.lan:/backup`, or \
                       `s3:https://s3.lan/bucket`";

impl Checker<'_> {
    pub(super) fn backup(&mut self, shares: &[Share]) -> Option<Backup> {
        let keys = self.file.backup.as_ref()?;
        if keys.password.is_none() {
            self.error(keys, "the backups have no password", "add `password: {file: backup.password}`");
        }
        let longest_freeze = self.time_limit(keys.longest_freeze.as_ref());
        let (targets, password) = (self.backup_targets(keys, shares), self.secret(keys.password.as_ref()));
        let (at, volumes) =
            (self.backup_time(keys), self.volume_rules(keys, shares, targets.as_deref().unwrap_or_default()));
        let every = self.backup_intervals(keys);
        let mut further = targets?;
        let on_nodes = self.backups_on_nodes(keys, &further, &volumes, shares);
        let FurtherTarget { to, credentials } = further.remove(0);
        Some(Backup {
            credentials,
            at,
            keep: keys.keep.as_ref().map(value).unwrap_or_default(),
            longest_freeze,
            volumes,
            secrets: Err(UnreadSecret::NotAsked),
            to,
            further,
            on_nodes,
            every,
            password: password?,
        })
    }

    fn backup_targets(&mut self, keys: &Spot<BackupKeys>, shares: &[Share]) -> Option<Vec<FurtherTarget>> {
        let Some(Targets(written)) = &keys.to else {
            self.error(keys, "the backups have no target: `to` is missing", TARGETS);
            return None;
        };
        let targets: Vec<_> = written.iter().map(|one| self.backup_target(one, keys, shares)).collect();
        let targets: Vec<_> = targets.into_iter().collect::<Option<_>>()?;
        let needs_a_login = targets.iter().any(|target| takes_a_login(&target.to));
        for (place, (one, target)) in written.iter().zip(&targets).enumerate() {
            let general = keys.credentials.as_ref().filter(|_| place == 0 && !needs_a_login);
            if let Some(path) = one.credentials.as_ref().or(general) {
                let on_share = "put `credentials` to its share under `shares`";
                match target.to {
                    BackupTarget::Nodes => {
                        self.error(path, "the target `nodes` needs no login", "remove `credentials`")
                    }
                    BackupTarget::Folder(_) => self.error(path, "a folder needs no login", on_share),
                    BackupTarget::Sftp { .. } | BackupTarget::S3(_) => {}
                }
            }
            if targets[..place].iter().any(|earlier| earlier.to == target.to) {
                self.error(&one.to, "this target is in the list twice", "remove one");
            }
        }
        let nodes: Option<Vec<_>> = targets.iter().map(|target| self.node_with(&target.to, shares)).collect();
        if let Some([node, ..]) = nodes.as_deref().filter(|nodes| nodes.iter().all(|node| *node == nodes[0]))
        {
            let message = format!("the backups are on {node}, so they are lost together with that node");
            self.warn(&written[0].to, message, "add a NAS or a bucket to `to`, which takes a list");
        }
        Some(targets)
    }

    fn backup_target(
        &mut self,
        one: &TargetKeys,
        keys: &BackupKeys,
        shares: &[Share],
    ) -> Option<FurtherTarget> {
        let text = &one.to;
        let to = BackupTarget::read(text)
            .inspect_err(|trouble| {
                let secret = userinfos(text).any(|login| text[login].contains(':'));
                self.problems.push(Diagnostic {
                    secret,
                    ..Diagnostic::error(text, format!("this {trouble}"), TARGETS)
                });
            })
            .ok()?;
        if let Some((message, help)) = to.doubt(text) {
            self.warn(text, message, help);
        }
        let login = either(&one.credentials, &keys.credentials).filter(|_| takes_a_login(&to));
        if matches!(to, BackupTarget::S3(_)) && login.is_none() {
            let help = "add `credentials: s3.env`, with `AWS_ACCESS_KEY_ID=` and `AWS_SECRET_ACCESS_KEY=`";
            self.error(text, "the bucket has no login", help);
        }
        if let Some(share) = share_with(&to, shares) {
            self.backups_on_share(text, share);
        }
        Some(FurtherTarget { to, credentials: login.map(|path| self.local_path(path)) })
    }

    /// The node that has the files of a target. None if it is not one of the inventory.
    fn node_with(&self, target: &BackupTarget, shares: &[Share]) -> Option<String> {
        let Some(host) = target.host() else {
            return share_with(target, shares)
                .filter(|share| share.elsewhere.is_none())
                .map(|share| share.server.0.clone());
        };
        let is_host = |text: &str| text.rsplit('@').next().is_some_and(|own| own.eq_ignore_ascii_case(host));
        let mut nodes = self.file.nodes();
        let node = nodes.find(|(name, node)| {
            is_host(name) || node.address.as_ref().is_some_and(|address| is_host(address))
        });
        let is_own = ["localhost", "127.0.0.1", "::1"].contains(&host);
        node.map(|(name, _)| name.value.clone()).or(is_own.then(|| "each node itself".to_owned()))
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
    }

    fn backup_time(&mut self, keys: &BackupKeys) -> Option<String> {
        let Some(text) = &keys.at else { return Some("03:00".to_owned()) };
        let time = time_of_day(text);
        if time.is_none() && !text.trim().eq_ignore_ascii_case("never") {
            self.refuse(text, "is not a time of the day", "write `\"03:00\"`, or `never`");
        }
        time.map(|time| time.strftime("%H:%M").to_string())
    }

    fn volume_rules(
        &mut self,
        keys: &BackupKeys,
        shares: &[Share],
        targets: &[FurtherTarget],
    ) -> BTreeMap<String, VolumeRule> {
        for (name, rule) in keys.volumes.iter() {
            match name.strip_prefix(SHARE) {
                Some(share) if !shares.iter().any(|one| one.name == share && one.elsewhere.is_none()) => {
                    self.refuse(
                        name,
                        "is not a share of a node",
                        "write `shares/` and a name under `shares`",
                    );
                }
                Some(_) if !fits_a_share(rule) => {
                    self.error(
                        rule,
                        "a share is copied while it is used",
                        "write `skip`, or remove this line",
                    );
                }
                None if is_folder(name) && rule.is_copied() && folder_name(name).is_none() => {
                    self.refuse(
                        name,
                        "belongs to the system, and has no data of a service",
                        "name the folder that a service binds",
                    );
                }
                None if is_folder(name)
                    && rule.is_copied()
                    && targets.iter().any(|one| one.to.is_in(name.value.as_ref())) =>
                {
                    self.refuse(name, "has the backups themselves", "name the folders in it that have data");
                }
                None if !is_folder(name) && !is_word(name, "._-") => {
                    self.refuse(
                        name,
                        "is not the name of a volume, or a full path",
                        "`skep volume ls` lists them: `web_db`, `/srv/photos`",
                    );
                }
                None if rule.dump().is_some_and(|command| command.trim().is_empty()) => {
                    self.error(
                        rule,
                        "the command is empty",
                        "write `{before: COMMAND}`, with a command that dumps into this volume",
                    );
                }
                _ => {}
            }
        }
        keys.volumes.iter().map(|(name, rule)| (plain_name(name), rule.nightly())).collect()
    }

    fn backup_intervals(&mut self, keys: &BackupKeys) -> BTreeMap<String, u64> {
        let mut every = BTreeMap::new();
        for (name, rule) in keys.volumes.iter() {
            let VolumeRule::Frequent(frequent) = &rule.value else { continue };
            let seconds = duration::read(&frequent.every).unwrap_or_default().as_secs();
            if !(60..=86_400).contains(&seconds) || !seconds.is_multiple_of(60) {
                self.error(
                    rule,
                    "`every` is not a time in whole minutes, from a minute to a day",
                    "write `1m`, `15m` or `6h`",
                );
            }
            every.insert(plain_name(name), seconds);
        }
        every
    }
}

fn takes_a_login(target: &BackupTarget) -> bool {
    !matches!(target, BackupTarget::Folder(_) | BackupTarget::Nodes)
}

fn plain_name(name: &Spot<String>) -> String {
    folder_name(name).unwrap_or_else(|| value(name))
}

fn fits_a_share(rule: &VolumeRule) -> bool {
    matches!(rule, VolumeRule::Skip | VolumeRule::Live | VolumeRule::Frequent(_)) && rule.dump().is_none()
}

fn share_with<'s>(target: &BackupTarget, shares: &'s [Share]) -> Option<&'s Share> {
    shares.iter().find(|share| share.mount.as_ref().is_some_and(|mount| target.is_in(&mount.at)))
}
