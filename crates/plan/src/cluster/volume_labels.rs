//! The node labels that keep services together with their volumes.
//!
//! A service with the constraint `node.labels.skep.volume.web_db == here` runs only on a node with that label. While
//! skep moves or restores the volume, no node has that value. So the service waits, and never starts without its data.

use std::fmt;

use skep_agent::backup::folders::labelled_volume;
use skep_base::words::typed_word;

use super::{ClusterView, Finding, NextCommand, labelled_name};

/// What the label of a node says about its volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// This node has the valid data.
    Here,
    /// This node has the valid data until the other node has the label [`Place::Here`].
    MovingTo(String),
    /// A backup is being restored.
    Restoring,
    /// An earlier machine had the data, and this one has not got them back.
    Lost,
}

impl Place {
    /// The label of a new machine that takes the place of one with this label. A restore that was about to fill the old
    /// machine says nothing about where the data are.
    pub fn of_successor(self) -> Option<Self> {
        (self != Self::Restoring).then_some(Self::Lost)
    }

    /// Reads the value of a label. None for a value that skep does not write.
    pub fn read(value: &str) -> Option<Self> {
        match value {
            "here" => Some(Self::Here),
            "restoring" => Some(Self::Restoring),
            "lost" => Some(Self::Lost),
            other => Some(Self::MovingTo(other.strip_prefix("moving-to-")?.to_owned())),
        }
    }

    /// The command that finishes the work on a volume. Returns None if nothing is unfinished.
    pub fn unfinished(&self, volume: &str) -> Option<String> {
        Some(format!("skep {}", self.rest(volume)?))
    }

    fn rest(&self, volume: &str) -> Option<String> {
        let volume = typed_word(volume);
        match self {
            Self::Here | Self::Lost => None,
            Self::MovingTo(node) => Some(format!("volume move {volume} {node}")),
            Self::Restoring => Some(format!("volume restore {volume}")),
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Here => f.write_str("here"),
            Self::MovingTo(node) => write!(f, "moving-to-{node}"),
            Self::Restoring => f.write_str("restoring"),
            Self::Lost => f.write_str("lost"),
        }
    }
}

/// The labels of all members: the node's name in the inventory, the volume or folder, and what the label says.
pub fn all_places<'v>(view: &'v ClusterView<'_>) -> impl Iterator<Item = (&'v str, String, Place)> {
    view.membership().records().flat_map(|record| {
        let node = labelled_name(record).unwrap_or(&record.hostname);
        record
            .labels
            .iter()
            .filter_map(move |(key, value)| Some((&**node, labelled_volume(key)?, Place::read(value)?)))
    })
}

/// Moves and restores that were interrupted.
pub fn unfinished(view: &ClusterView<'_>) -> Vec<Finding> {
    let finding = |(node, volume, place): (&str, String, Place)| {
        let next = NextCommand::Finish(place.rest(&volume)?);
        let work = if place == Place::Restoring { "restore" } else { "move" };
        let message = format!("the {work} of the volume {volume} is not finished");
        Some(Finding::warning(message).about([node.into()]).then_run(next))
    };
    let can_go_on = |(.., place): &(_, _, Place)| match place {
        Place::MovingTo(to) => view.membership().records().any(|record| labelled_name(record) == Some(to)),
        _ => true,
    };
    all_places(view).filter(can_go_on).filter_map(finding).collect()
}
