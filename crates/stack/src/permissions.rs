//! Explains why a container was refused a `chown` or a write on a share, and names the line that ends it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use skep_agent::resource::exports::options::{effective, is_on};
use skep_base::words::{shell_word, typed_word};
use skep_docker::Spec;
use skep_inventory::model::{Inventory, Share};
use skep_inventory::nfs_options::address;
use skep_inventory::sharing::{asked_path, server_address};
use skep_plan::rules::nfs::export::anonymous;

use crate::image::Image;
use crate::trial::{self, Volume};

/// The variables with which images choose their user and group. Such an image must start as root.
const USER_VARIABLES: [(&str, &str); 5] = [
    ("PUID", "PGID"),
    ("USER_UID", "USER_GID"),
    ("USERMAP_UID", "USERMAP_GID"),
    ("PLEX_UID", "PLEX_GID"),
    ("USER_ID", "GROUP_ID"),
];

/// Programs that can lose data on a share. Their images have these names.
const DATABASES: [&str; 6] = ["postgres", "postgresql", "mysql", "mariadb", "mongo", "influxdb"];

/// A numeric user and group.
pub type Ids = (u32, u32);

/// A folder of a share, as a container has it.
#[derive(Debug, Clone)]
pub struct SharedFolder<'i> {
    share: &'i Share,
    /// Its path below the share.
    below: PathBuf,
    /// Its path in the container.
    target: String,
    /// None if the container binds it.
    volume: Option<Volume>,
}

/// What was read of a container that has failed.
#[derive(Debug, Default)]
pub struct FailedContainer {
    /// The name of its image.
    pub image: String,
    /// The user that it starts as. Empty for root.
    pub user: String,
    /// Its variables, with those of its image.
    pub variables: BTreeMap<String, String>,
    /// Its command, and the scripts that this names.
    pub start_script: String,
}

/// What the server has refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    Chown,
    Write,
}

/// A refusal that the log of a container shows.
#[derive(Debug)]
pub struct Refusal<'i> {
    operation: Operation,
    folder: SharedFolder<'i>,
}

/// A cause in words, and what ends it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation {
    /// Who was refused what, and why.
    pub cause: String,
    /// The fix.
    pub help: String,
}

/// Whether a service has a folder of an NFS share of the inventory.
pub fn has_share(spec: &Spec, inventory: &Inventory) -> bool {
    spec.mounts().any(|mount| {
        let bound = mount.bound_path().and_then(|path| SharedFolder::of_bind(path, "", inventory));
        bound.or_else(|| SharedFolder::of_volume(&trial::of_mount(mount)?, "", inventory)).is_some()
    })
}

impl<'i> SharedFolder<'i> {
    /// The folder of a path of a node. None unless that is on an NFS share.
    pub fn of_bind(path: &str, target: &str, inventory: &'i Inventory) -> Option<Self> {
        inventory.shares.iter().find_map(|share| Self::below(share, &share.mount.as_ref()?.at, path, target))
    }

    /// The folder of a volume, whoever has written its options. None unless that is on a share of the inventory.
    pub fn of_volume(volume: &Volume, target: &str, inventory: &'i Inventory) -> Option<Self> {
        let is_server = |share: &&Share| {
            address(&volume.options) == Some(server_address(inventory, share).trim_matches(['[', ']']))
        };
        let path = volume.device.split_once(':')?.1;
        let shares = inventory.shares.iter().filter(is_server);
        let folders =
            shares.filter_map(|share| Self::below(share, &asked_path(share, inventory)?, path, target));
        // A share may lie in another one.
        let folder = folders.min_by_key(|folder| folder.below.components().count())?;
        Some(Self { volume: Some(volume.clone()), ..folder })
    }

    fn below(share: &'i Share, root: &Path, path: &str, target: &str) -> Option<Self> {
        let below = Path::new(path).strip_prefix(root).ok().filter(|_| !share.is_smb())?;
        Some(Self {
            share,
            below: below.to_owned(),
            target: target.trim_end_matches('/').to_owned(),
            volume: None,
        })
    }

    fn is_named_in(&self, line: &str) -> bool {
        paths_in(line).any(|path| Path::new(path).starts_with(&self.target))
    }
}

fn paths_in(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| c.is_whitespace() || "'\"`‘’“”:,()[]".contains(c))
        .filter(|word| word.starts_with('/'))
}

impl<'i> Refusal<'i> {
    /// The last refusal in a log that is about one of these folders.
    pub fn find(log: &[String], folders: &[SharedFolder<'i>]) -> Option<Self> {
        log.iter().rev().find_map(|line| {
            let operation = Operation::refused_in(line)?;
            // Start scripts often change the owner of their working directory.
            let is_relative = operation == Operation::Chown && paths_in(line).next().is_none();
            let folder = folders.iter().find(|folder| is_relative || folder.is_named_in(line))?;
            Some(Self { operation, folder: folder.clone() })
        })
    }

    /// A script that prints the owner of the folder as a node sees it.
    pub fn script_for_owner(&self) -> Option<String> {
        let SharedFolder { share, below, volume, .. } = &self.folder;
        Some(match volume {
            Some(volume) => trial::script_in(volume, "stat -c %u:%g \"$point\"\n", &[]),
            None => {
                let path = share.mount.as_ref()?.at.join(below);
                format!("timeout -k 1 5 stat -c %u:%g -- {}", shell_word(&path.to_string_lossy()))
            }
        })
    }

    /// The words for it. `owner` is that of the folder, if it was read.
    pub fn explain(&self, container: &FailedContainer, owner: Option<Ids>) -> Explanation {
        let (rule, writer) = self.rule(owner);
        let target = &self.folder.target;
        let deed = match self.operation {
            Operation::Chown => "change the owner of",
            Operation::Write => "write to",
        };
        let cause = format!("its container runs as {}, and may not {deed} {target}: {rule}", container.who());
        Explanation { cause, help: self.help(container, writer, owner) }
    }

    /// What the server does with users, and the user who can own files there. None if there is none, or if that is not known.
    fn rule(&self, owner: Option<Ids>) -> (String, Option<Ids>) {
        let share = self.folder.share;
        let (name, options) = (&share.name, effective(&share.options));
        if share.elsewhere.is_some() {
            let whose = owner
                .map(|(uid, gid)| format!(", and the folder belongs to {uid}:{gid}"))
                .unwrap_or_default();
            return (
                format!("the NAS of the share `{name}` maps or checks its users{whose}"),
                owner.filter(|ids| ids.0 != 0),
            );
        }
        let (uid, gid) = anonymous(&options);
        if is_on(&options, "all_squash") {
            return (format!("the share `{name}` squashes all users to {uid}:{gid}"), Some((uid, gid)));
        }
        let owner = owner.or(Some((share.owner.uid, share.owner.gid))).filter(|ids| ids.0 != 0);
        if is_on(&options, "root_squash") {
            return (format!("the share `{name}` squashes root to {uid}:{gid}"), owner);
        }
        (format!("the share `{name}` keeps the users of containers"), owner)
    }

    fn help(&self, container: &FailedContainer, writer: Option<Ids>, owner: Option<Ids>) -> String {
        let SharedFolder { share, target, .. } = &self.folder;
        let local =
            format!("give {target} a local volume, such as `data: {{}}` under `volumes`, and back that up");
        if container.is_database() {
            return format!("no line makes a database safe on a share: {local}");
        }
        if share.elsewhere.is_none() && !is_on(&effective(&share.options), "rw") {
            return format!(
                "the share is read-only: write `rw` in the `options` of `{}`, and run `skep up`",
                share.name
            );
        }
        let Some((uid, gid)) = writer else { return self.help_without_writer() };
        let is_all_one = is_on(&effective(&share.options), "all_squash");
        let is_writer = container.uid() == Some(uid);
        let is_of_another_user = owner.is_some_and(|ids| ids.0 != uid);
        if is_of_another_user || (self.operation == Operation::Write && (is_all_one || is_writer)) {
            return self.help_with_owner((uid, gid));
        }
        if is_writer || (self.operation == Operation::Chown && container.always_changes_owners()) {
            return format!("no line helps, because its image insists on other owners: {local}");
        }
        match container.user_variables() {
            Some((user, group)) => format!(
                "write `{user}: {uid}` and `{group}: {gid}` under its `environment`, and deploy it again"
            ),
            None => format!("write `user: \"{uid}:{gid}\"` in the service, and deploy it again"),
        }
    }

    /// The fix if the files belong to another user than the one who writes.
    fn help_with_owner(&self, (uid, gid): Ids) -> String {
        let SharedFolder { share, below, .. } = &self.folder;
        if share.elsewhere.is_some() {
            return self.help_without_writer();
        }
        let folder = typed_word(&share.path.join(below).components().collect::<PathBuf>().to_string_lossy());
        // The whole share also has the files of others.
        let fix = if below.as_os_str().is_empty() {
            format!(
                "give that user the files in {folder} that this service writes, or give the service a new folder in the share"
            )
        } else {
            format!("run `chown -R {uid}:{gid} {folder}`")
        };
        format!(
            "no line of the service helps while these files are not those of {uid}:{gid}; on {}, {fix}",
            share.server
        )
    }

    fn help_without_writer(&self) -> String {
        let share = self.folder.share;
        if share.elsewhere.is_some() {
            return format!(
                "on the NAS, give {} to one user, and let its NFS permissions map all users to that one; or use a local volume",
                share.path.display()
            );
        }
        format!(
            "give the share `{}` the `options` `rw, all_squash, anonuid=1000, anongid=1000`, write `owner: \"1000:1000\"`, and run `skep up`",
            share.name
        )
    }
}

impl Operation {
    fn refused_in(line: &str) -> Option<Self> {
        let line = line.to_lowercase();
        let says = |words: &[&str]| words.iter().any(|words| line.contains(words));
        let is_refused = says(&["not permitted", "permission denied", "eacces", "eperm"]);
        // PostgreSQL only compares the owner.
        if says(&["wrong ownership"])
            || (is_refused && says(&["chown", "chgrp", "chmod", "ownership", "permissions of"]))
        {
            return Some(Self::Chown);
        }
        is_refused.then_some(Self::Write)
    }
}

impl FailedContainer {
    fn starts_as_root(&self) -> bool {
        ["", "root", "0"].contains(&self.user.split(':').next().unwrap_or_default())
    }

    /// The pair of [`USER_VARIABLES`] that its image knows.
    fn user_variables(&self) -> Option<(&'static str, &'static str)> {
        if !self.starts_as_root() {
            return None;
        }
        if self.image.contains("linuxserver/") || self.variables.contains_key("LSIO_FIRST_PARTY") {
            return Some(USER_VARIABLES[0]);
        }
        let mut words = self.start_script.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let in_script = words.find_map(|word| USER_VARIABLES.into_iter().find(|(user, _)| *user == word));
        in_script.or(USER_VARIABLES.into_iter().find(|(user, _)| self.variables.contains_key(*user)))
    }

    /// The user that its program has, or should get. None if only its image knows that.
    fn uid(&self) -> Option<u32> {
        match self.user_variables() {
            Some((user, _)) => self.variables.get(user)?.parse().ok(),
            None => self.user.split(':').next()?.parse().ok(),
        }
    }

    fn who(&self) -> String {
        if !self.starts_as_root() {
            return self.user.clone();
        }
        match self.user_variables().zip(self.uid()) {
            Some(((variable, _), uid)) => format!("root with {variable}={uid}"),
            None => "root".to_owned(),
        }
    }

    /// Whether the start script runs `chown` for a fixed owner, and does not check its own user first.
    fn always_changes_owners(&self) -> bool {
        let has = |words: &[&str]| words.iter().any(|words| self.start_script.contains(words));
        has(&["chown "]) && !has(&["id -u", "UID", "whoami"]) && self.user_variables().is_none()
    }

    fn is_database(&self) -> bool {
        let name = Image::read(&self.image).repository();
        let name = name.rsplit('/').next().unwrap_or_default();
        DATABASES.contains(&name) || self.variables.contains_key("PGDATA")
    }
}

#[cfg(test)]
mod tests;
