//! What a step does to the containers of its host.

use std::path::PathBuf;

/// What a step does to the containers of its host. It decides whether nodes take turns, and whether they are drained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Containers notice nothing.
    None,
    /// The share at this path is away for a moment.
    Remounts(PathBuf),
    /// The share at this path is gone afterwards.
    Unmounts(PathBuf),
    /// This unit of systemd stops.
    Stops(String),
    /// The node's tasks start again on other nodes.
    MovesTasks,
    /// The engine stops and starts again.
    RestartsEngine,
    /// The host reboots.
    Reboots,
    /// The host is off afterwards.
    SwitchesOff,
}

impl Effect {
    /// The effect of a change that may need a restart of the engine.
    pub fn restart_if(restarts: bool) -> Self {
        if restarts { Self::RestartsEngine } else { Self::None }
    }

    /// Whether the swarm has to do without this node, at least for a moment.
    pub fn stops_engine(&self) -> bool {
        match self {
            Self::RestartsEngine | Self::Reboots | Self::SwitchesOff => true,
            Self::Stops(unit) => unit.starts_with("docker."),
            Self::None | Self::Remounts(_) | Self::Unmounts(_) | Self::MovesTasks => false,
        }
    }

    /// What a plan warns of. None if containers notice nothing.
    pub fn warning(&self) -> Option<String> {
        Some(match self {
            Self::None => return None,
            Self::Remounts(at) => format!("unmounts {} for a moment", at.display()),
            Self::Unmounts(at) => format!("unmounts {}", at.display()),
            Self::Stops(unit) => format!("stops {unit}"),
            Self::MovesTasks => "tasks move to other nodes".to_owned(),
            Self::RestartsEngine => "restarts docker, and every container on the host with it".to_owned(),
            Self::Reboots => "reboots the host, and stops every container on it meanwhile".to_owned(),
            Self::SwitchesOff => "stops its containers".to_owned(),
        })
    }
}
