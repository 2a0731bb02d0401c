//! The key `backup`: where the volumes of the nodes are copied to, and when.

mod forms;
mod secrets;
mod target;

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use forms::{TargetKeys, Targets};
pub(super) use secrets::credentials;
pub use secrets::s3_login;
pub use secrets::{Secrets, UnreadSecret};
pub use target::BackupTarget;

use super::model::NodeName;
use super::secret::Secret;
use super::{Entries, SecretSource, Spot};

/// Backups of volumes and shares, with restic. Each node has a timer, and a repository of its own.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Backup")]
pub struct BackupKeys {
    /// Where the repositories are: `nodes` for the other nodes, a mounted share such as `/mnt/nas/backup`,
    /// `sftp:me@nas.lan:/backup`, or `s3:https://s3.lan/bucket`. With a list, each target gets all backups.
    #[schemars(required)]
    pub to: Option<Targets>,
    /// Where the password of the repositories comes from. Without it, the backups cannot be read.
    #[schemars(required)]
    pub password: Option<Spot<Secret>>,
    /// A file of your computer. For S3 it has the lines `AWS_ACCESS_KEY_ID=` and `AWS_SECRET_ACCESS_KEY=`. For SFTP it is
    /// a private key without a passphrase. Default for SFTP: the keys of root on each node.
    pub credentials: Option<Spot<PathBuf>>,
    /// For `to: nodes`: the nodes that keep backups. Default: all.
    pub holders: Option<Vec<Spot<String>>>,
    /// For `to: nodes`: the folder in which they keep them. Default: `/var/backups/skep`.
    pub folder: Option<Spot<String>>,
    /// The time of the day, in the time zone of each node, or `never`. Default: `"03:00"`.
    pub at: Option<Spot<String>>,
    /// How many backups of each volume stay. All backups of the last two days stay too.
    pub keep: Option<Spot<Keep>>,
    /// After this time, frozen containers run again, even if that fails their backup. Default: `10m`.
    #[serde(default, deserialize_with = "super::forms::seconds")]
    #[schemars(schema_with = "super::forms::seconds_schema")]
    pub longest_freeze: Option<Spot<u64>>,
    /// Volumes that are not copied as usual, by their names in the engine, such as `web_cache`. A share is `shares/NAME`.
    /// A folder that services bind is its path, and is only copied if it is here, or a folder above it.
    #[serde(default)]
    pub volumes: Entries<Spot<VolumeRule>>,
}

/// How many backups of each volume stay. Each key takes a number or `unlimited`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Keep {
    /// The last one of so many days. Default: 7.
    #[serde(deserialize_with = "super::forms::count")]
    #[schemars(schema_with = "super::forms::count_schema")]
    pub daily: u16,
    /// The last one of so many weeks. Default: 4.
    #[serde(deserialize_with = "super::forms::count")]
    #[schemars(schema_with = "super::forms::count_schema")]
    pub weekly: u16,
    /// The last one of so many months. Default: 6.
    #[serde(deserialize_with = "super::forms::count")]
    #[schemars(schema_with = "super::forms::count_schema")]
    pub monthly: u16,
    /// The last one of so many years. Default: 0.
    #[serde(deserialize_with = "super::forms::count")]
    #[schemars(schema_with = "super::forms::count_schema")]
    pub yearly: u16,
}

impl Default for Keep {
    fn default() -> Self {
        Self { daily: 7, weekly: 4, monthly: 6, yearly: 0 }
    }
}

/// How a volume is copied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum VolumeRule {
    /// Its containers are frozen for the last pass. This is the default.
    Freeze,
    /// Its containers keep running. A database in it would be copied damaged.
    Live,
    /// It is not copied.
    Skip,
    /// This shell command runs first, in a container that has the volume, and writes a dump there. Nothing is frozen.
    Before(String),
    /// It is not copied, and its services may start on any node without it.
    Cache,
    /// As `before`, but in a container of this service.
    #[serde(untagged)]
    BeforeIn {
        /// The shell command.
        before: String,
        /// The service, such as `web_db`.
        service: String,
    },
    /// It is also copied between the nights.
    #[serde(untagged)]
    Frequent(FrequentRule),
}

/// A rule with an interval.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FrequentRule {
    /// The time between two copies, from `1m` to `24h`.
    pub every: String,
    /// Whether its containers keep running, as with the rule `live`. Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub live: Option<bool>,
    /// A shell command that writes a dump first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    /// The service in which that command runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
}

/// Where the target `nodes` has its repositories.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OnNodes {
    /// The nodes that may get some.
    pub holders: Vec<NodeName>,
    /// The folder on each of them.
    pub folder: PathBuf,
}

impl VolumeRule {
    /// The same rule without its interval. A checked inventory has only such rules.
    pub(crate) fn nightly(&self) -> Self {
        let Self::Frequent(FrequentRule { live, before, service, .. }) = self.clone() else {
            return self.clone();
        };
        match before {
            Some(before) => Self::dumped(before, service),
            None if live == Some(true) => Self::Live,
            None => Self::Freeze,
        }
    }

    /// The inverse of [`Self::nightly`].
    pub(crate) fn with_interval(&self, seconds: u64) -> Self {
        Self::Frequent(FrequentRule {
            every: format!("{}m", seconds / 60),
            live: (*self == Self::Live).then_some(true),
            before: self.dump().map(str::to_owned),
            service: if let Self::BeforeIn { service, .. } = self { Some(service.clone()) } else { None },
        })
    }

    fn dumped(before: String, service: Option<String>) -> Self {
        match service {
            Some(service) => Self::BeforeIn { before, service },
            None => Self::Before(before),
        }
    }

    /// Whether the volume gets backups.
    pub fn is_copied(&self) -> bool {
        !matches!(self, Self::Skip | Self::Cache)
    }

    /// The command that writes a dump into the volume.
    pub fn dump(&self) -> Option<&str> {
        match self {
            Self::Before(command) | Self::BeforeIn { before: command, .. } => Some(command),
            Self::Frequent(rule) => rule.before.as_deref(),
            _ => None,
        }
    }
}

/// A target after the first one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FurtherTarget {
    /// Where the backups go.
    pub to: BackupTarget,
    /// The file with the login to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credentials: Option<PathBuf>,
}

/// The backups, with all defaults.
#[derive(Debug, Clone, Serialize)]
pub struct Backup {
    /// Where they go.
    pub to: BackupTarget,
    /// Where the password comes from.
    pub password: SecretSource,
    /// The file with the login to the target.
    pub credentials: Option<PathBuf>,
    /// The time of the day, `03:00`. None: only by hand.
    pub at: Option<String>,
    /// What stays.
    pub keep: Keep,
    /// How long containers may be frozen, in seconds.
    pub longest_freeze: u64,
    /// The exceptions.
    pub volumes: BTreeMap<String, VolumeRule>,
    /// The password and the login. Nodes keep theirs if this computer does not have them.
    #[serde(skip)]
    pub secrets: Result<Secrets, UnreadSecret>,
    /// The targets after the first one.
    #[serde(skip)]
    pub further: Vec<FurtherTarget>,
    /// None unless a target is `nodes`.
    #[serde(flatten)]
    pub on_nodes: Option<OnNodes>,
    /// The seconds between two copies, for the rules with `every`.
    #[serde(skip)]
    pub every: BTreeMap<String, u64>,
}

impl Backup {
    /// All targets, each with the file of its login.
    pub fn targets(&self) -> impl Iterator<Item = (&BackupTarget, Option<&PathBuf>)> {
        let further = self.further.iter().map(|one| (&one.to, one.credentials.as_ref()));
        [(&self.to, self.credentials.as_ref())].into_iter().chain(further)
    }
}
