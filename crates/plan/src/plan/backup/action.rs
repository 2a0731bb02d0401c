//! The steps of backups, restores and moves of volumes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skep_agent::backup::folders::label_key;
use skep_agent::backup::peers::{Peer, USER};
use skep_agent::backup::{Purpose, Unrepairable};
use skep_base::words::{count, list, rough_time, shortened};
use skep_inventory::model::NodeName;

use crate::cluster::volume_labels::Place;
use crate::plan::Exclusion;

/// A step about the data in volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BackupAction {
    /// Gives the node its program, settings and timer, and opens or makes its repository.
    Install {
        /// The place with the repositories.
        target: String,
        /// The time of the day. None if the node gets no timer.
        at: Option<String>,
        /// The seconds between two copies, for the rules with `every`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        every: BTreeMap<String, u64>,
        /// The texts of the settings, the service and the timer. A `before` command may contain a password.
        #[serde(skip)]
        texts: [String; 3],
        /// Whether it asks the target for its repository even if its settings are the same.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        rechecks: bool,
    },
    /// Takes program, settings, password and timer from the node.
    Remove,
    /// Lets all nodes log in to a folder with repositories. Those in an earlier folder move there.
    Hold {
        /// The folder.
        folder: PathBuf,
        /// The settings of sshd, and the keys.
        #[serde(skip)]
        texts: [String; 2],
    },
    /// Fetches a repository from its holder, checks it, and removes it there.
    Adopt {
        /// The node whose backups it has.
        of: String,
        /// The holder.
        from: Peer,
        /// The folder that gets it.
        folder: PathBuf,
    },
    /// Takes that login away.
    EndHolding,
    /// Gives a service that waits for its data the image that has written them.
    SetImage {
        /// The service.
        service: String,
        /// The image.
        image: String,
    },
    /// Restores the volumes of the machine that this one replaces.
    RestoreAwaited {
        /// Their names, as far as they are known before the repository is opened.
        known: Vec<String>,
        /// The volumes that are on other nodes.
        moved: Vec<String>,
    },
    /// Copies volumes into the node's repository.
    Copy {
        /// Their names. Empty for all.
        volumes: Vec<String>,
        /// Why they are copied.
        purpose: Purpose,
    },
    /// Does the weekly test.
    Check,
    /// Stores the backup of the swarm that the node was sent.
    KeepSwarm,
    /// Checks that the node could fetch volumes, before their services stop.
    Prepare {
        /// The node whose repository has them.
        of: NodeName,
        /// The volumes.
        volumes: Vec<String>,
    },
    /// Restores a backup beside a volume.
    Fetch {
        /// The volume.
        volume: String,
        /// The node whose repository has the backup.
        of: NodeName,
        /// The backup. None for the one that this node has just made.
        snapshot: Option<Chosen>,
    },
    /// Stops the containers of a Compose project.
    StopProject {
        /// Its name.
        project: String,
    },
    /// Starts them again, and waits until they run.
    StartProject {
        /// Its name.
        project: String,
        /// The keys of the services that had not finished.
        services: Vec<String>,
    },
    /// Waits until no container of the node uses these volumes.
    AwaitStop {
        /// Their names.
        volumes: Vec<String>,
    },
    /// Puts what was fetched in the place of a volume.
    Swap {
        /// The volume.
        volume: String,
        /// Whether the node has such a volume.
        replaces: bool,
        /// The labels for a new volume. They may contain a password.
        #[serde(skip)]
        labels: BTreeMap<String, String>,
    },
    /// Sets or removes the labels of volumes on a member. An undo leaves them, because it does not move data back.
    Label {
        /// The member.
        node_id: String,
        /// Its name.
        name: String,
        /// The volumes.
        volumes: Vec<String>,
        /// The value. None removes the labels.
        value: Option<String>,
    },
    /// Lets a service run only on the node that has the labels of these volumes.
    Pin {
        /// The service.
        service: String,
        /// The volumes.
        volumes: Vec<String>,
    },
    /// Waits until these services run on the node.
    AwaitServices {
        /// Their names.
        services: Vec<String>,
    },
    /// Removes a volume that has moved to another node.
    RemoveCopy {
        /// Its name.
        volume: String,
    },
    /// Notes that the node has the real copy of these volumes.
    Record {
        /// Their names.
        volumes: Vec<String>,
        /// The number of the generation that begins.
        #[serde(default)]
        generation: u64,
    },
    /// Closes the repositories of a removed node to its machine.
    Retire {
        /// That node.
        of: NodeName,
    },
    /// Opens the node's repositories to it again, if it was removed or replaced before.
    Claim,
    /// Takes a copy that is not the real one out of use, and keeps its files.
    SetAside {
        /// The volume.
        volume: String,
    },
    /// Makes an empty volume that counts as the real one.
    StartEmpty {
        /// The volume.
        volume: String,
        /// The volumes with dumps of its data.
        dumps: Vec<String>,
    },
    /// Restores a file or folder into a volume.
    FetchPart {
        /// The volume.
        volume: String,
        /// The repository that has the backup.
        of: NodeName,
        /// The backup.
        snapshot: Chosen,
        /// The path in the snapshot. Its first part stands for the volume.
        path: String,
    },
    /// Replaces what is damaged in the node's repositories.
    Repair {
        /// What happens to incomplete backups of volumes that the node no longer has.
        unrepairable: Unrepairable,
    },
}

/// The backup that a restore takes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chosen {
    /// The ID of its snapshot.
    pub id: String,
    /// When it was made, for people.
    pub time: String,
    /// How old it was when the plan was made, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age: Option<u64>,
}

impl Chosen {
    /// `2026-12-24 03:00:20 (5 h old, snapshot 4f2a9c01)`.
    fn described(&self) -> String {
        let age = self.age.map(|age| format!("{} old, ", rough_time(age))).unwrap_or_default();
        format!("{} ({age}snapshot {:.8})", self.time, self.id)
    }
}

impl BackupAction {
    pub(in crate::plan) fn title(&self) -> String {
        match self {
            Self::Install { target, at, every, .. } => {
                format!("set up backups to {target}, {}", times(at.as_deref(), every))
            }
            Self::Hold { folder, .. } => {
                format!("keep backups of nodes in {}, behind the login {USER}", folder.display())
            }
            Self::Adopt { of, from, .. } => format!(
                "take the backups of {of} over from {}, which keeps them until they are whole",
                from.name
            ),
            Self::EndHolding => {
                format!("remove the login {USER}; backups that have no other holder stay in its folder")
            }
            Self::SetImage { service, image } => format!(
                "give {service} its earlier image {}",
                shortened(image, image.find('@').map_or(200, |at| at + 21))
            ),
            Self::Remove => "end the backups of this node; those that were made stay".to_owned(),
            Self::RestoreAwaited { known, .. } if known.is_empty() => {
                "restore the volumes of an earlier machine with this name, if it has left backups".to_owned()
            }
            Self::RestoreAwaited { known, .. } => format!("restore {} from the earlier machine", list(known)),
            Self::Copy { volumes, .. } if volumes.is_empty() => "back up all volumes".to_owned(),
            Self::Copy { volumes, .. } => format!("back up {}", list(volumes)),
            Self::Check => "test the repository, and the restore of one volume".to_owned(),
            Self::KeepSwarm => "store the backup of the swarm beside those of the volumes".to_owned(),
            Self::Prepare { of, .. } => format!("check that it has room, and can read the backups of {of}"),
            Self::Fetch { volume, of, snapshot: Some(chosen) } => {
                format!("fetch {volume} as it was on {of} at {}", chosen.described())
            }
            Self::Fetch { volume, of, .. } => format!("fetch {volume} from that backup of {of}"),
            Self::StopProject { project } => format!("stop the project {project}"),
            Self::StartProject { project, services } if services.is_empty() => {
                format!("leave the project {project} stopped")
            }
            Self::StartProject { project, .. } => {
                format!("start the project {project}, and wait until it runs")
            }
            Self::AwaitStop { volumes } => format!("wait until no container uses {}", list(volumes)),
            Self::Swap { volume, replaces: true, .. } => {
                format!("replace {volume}, and keep its files in an old copy")
            }
            Self::Swap { volume, .. } => format!("put the files into {volume}"),
            Self::Label { name, volumes, value, .. } => label_title(name, volumes, value.as_deref()),
            Self::Pin { service, volumes } => {
                format!("let {service} run only on the node with {}", list(volumes))
            }
            Self::AwaitServices { services } => format!("wait for {} to run", list(services)),
            Self::Record { volumes, .. } => format!("note that it has the real copy of {}", list(volumes)),
            Self::Retire { of } => {
                format!("stop the machine of {of} from adding backups; those that were made stay")
            }
            Self::Claim => "check that its backups are open to it".to_owned(),
            Self::SetAside { volume } => {
                format!("take its copy of {volume} out of use, and keep the files in an old copy")
            }
            Self::StartEmpty { volume, dumps } if dumps.is_empty() => {
                format!("make {volume} without any files")
            }
            Self::StartEmpty { volume, dumps } => {
                format!(
                    "make {volume} without any files, and keep the dump in {} until you have loaded it",
                    list(dumps)
                )
            }
            Self::FetchPart { volume, of, snapshot, path } => {
                let path = path.splitn(3, '/').last().unwrap_or_default();
                format!(
                    "put {path} into {volume} as it was on {of} at {}, and keep the replaced files beside it",
                    snapshot.described()
                )
            }
            Self::Repair { unrepairable } => format!(
                "read all backups, replace damaged data from the volumes, and remove {} that stay incomplete",
                if *unrepairable == Unrepairable::Keep { "their older backups" } else { "all backups" }
            ),
            Self::RemoveCopy { volume } if volume.starts_with('/') => {
                format!("rename its copy of {volume}; its backups stay")
            }
            Self::RemoveCopy { volume } => format!("remove its copy of {volume}; its backups stay"),
        }
    }

    /// Whether it is a part of a move, a restore or a choice.
    pub fn is_about_data(&self) -> bool {
        self.exclusion() == Exclusion::Data
    }

    /// How the step affects those of other nodes.
    pub(in crate::plan) fn exclusion(&self) -> Exclusion {
        match self {
            Self::Install { .. }
            | Self::Remove
            | Self::Retire { .. }
            | Self::Claim
            | Self::EndHolding
            | Self::RestoreAwaited { .. }
            | Self::Check
            | Self::Repair { .. }
            | Self::KeepSwarm => Exclusion::None,
            Self::Copy { purpose: Purpose::Usual | Purpose::Forced, .. } => Exclusion::None,
            // The settings of the other nodes rely on them.
            Self::Hold { .. } | Self::Adopt { .. } => Exclusion::Interrupt,
            _ => Exclusion::Data,
        }
    }
}

fn times(at: Option<&str>, every: &BTreeMap<String, u64>) -> String {
    let frequent = match Vec::from_iter(every)[..] {
        [] => None,
        [(volume, seconds)] => Some(format!("{volume} every {}", rough_time(*seconds))),
        _ => Some(format!("{} more often", count(every.len(), "volume"))),
    };
    let all: Vec<_> = at.map(|at| format!("daily at {at}")).into_iter().chain(frequent).collect();
    if all.is_empty() { "without a timer".to_owned() } else { all.join(", and ") }
}

fn label_title(node: &str, volumes: &[String], value: Option<&str>) -> String {
    let keys = volumes.iter().map(|volume| label_key(volume));
    let Some(value) = value else {
        return format!("remove the label {} from {node}", list(&Vec::from_iter(keys)));
    };
    let labels: Vec<_> = keys.map(|key| format!("{key}={value}")).collect();
    let effect = if Place::read(value) == Some(Place::Here) { "run there" } else { "stop" };
    format!("label {node} {}, so that the services {effect}", labels.join(" "))
}
