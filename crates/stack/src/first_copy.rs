//! Gives an empty volume on a share the files that the image has at its path.
//!
//! The engine would do that itself, but it then gives them to the image's users, which a server that squashes users refuses
//! (moby/moby#34543). So tasks get `nocopy`, and skep copies once, before they start.

use crate::trial::{self, Volume};

/// The copy for one mount of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstCopy {
    /// The name of the service.
    pub service: String,
    /// Its image, as the nodes know it.
    pub image: String,
    /// The volume.
    pub volume: Volume,
    /// The folder of the volume that is mounted. Empty for the whole volume.
    pub subpath: String,
    /// The path of the mount in the container.
    pub target: String,
}

/// What a node has done about a [`FirstCopy`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Copied {
    /// The volume has got the files.
    Done,
    /// The volume has files already, or the image has none there.
    Unchanged,
    /// The node cannot mount the volume, for this reason.
    Unmounted(String),
    /// The node lacks the image. This is what its engine said.
    NoImage(String),
    /// The server refuses to write to the volume, for this reason.
    Refused(String),
}

impl FirstCopy {
    /// The script that makes the copy on a node.
    pub fn script(&self) -> String {
        let mut volume = self.volume.clone();
        if !self.subpath.is_empty() {
            volume.device = format!("{}/{}", volume.device.trim_end_matches('/'), self.subpath);
        }
        trial::script_in(&volume, include_str!("first_copy.sh"), &[&self.image, &self.target])
    }
}

impl Copied {
    /// Reads what the script has printed. None if that is something else.
    pub fn read(printed: &str) -> Option<Self> {
        let (word, rest) = printed.trim().split_once(' ').unwrap_or((printed.trim(), ""));
        Some(match word {
            "copied" => Self::Done,
            "unchanged" => Self::Unchanged,
            "unmounted" => Self::Unmounted(trial::reason(&rest.replace('\n', " "))),
            "no-image" => Self::NoImage(rest.to_owned()),
            "refused" => Self::Refused(rest.to_owned()),
            _ => return None,
        })
    }
}

/// Whether an engine reports that it could not give a volume the owner of the image's folder.
pub(crate) fn is_refused_owner(error: &str) -> bool {
    let is_refused =
        ["operation not permitted", "permission denied"].iter().any(|words| error.contains(words));
    is_refused && error.contains("chown") && error.contains("/_data")
}
