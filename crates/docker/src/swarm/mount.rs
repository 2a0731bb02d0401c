//! The mounts of a service.

use super::filled;
use crate::VolumeOptions;

view! {
    /// A mount in a specification.
    Mount
}

/// What is mounted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MountKind {
    /// A path of the node.
    Bind,
    /// A volume.
    Volume,
    /// Memory.
    Tmpfs,
    /// Something that skep does not know.
    Other,
}

impl<'a> Mount<'a> {
    /// What is mounted.
    pub fn kind(self) -> MountKind {
        match self.0["Type"].as_str() {
            Some("bind") => MountKind::Bind,
            Some("volume") => MountKind::Volume,
            Some("tmpfs") => MountKind::Tmpfs,
            _ => MountKind::Other,
        }
    }

    /// The path or the name of the volume. None for an anonymous volume.
    pub fn source(self) -> Option<&'a str> {
        filled(&self.0["Source"])
    }

    /// Its path in the container.
    pub fn target(self) -> &'a str {
        crate::json::text(&self.0["Target"]).trim_end_matches('/')
    }

    /// The path of the node, if it binds one.
    pub fn bound_path(self) -> Option<&'a str> {
        self.source().filter(|_| self.kind() == MountKind::Bind)
    }

    /// Whether tasks may write to it.
    pub fn is_writable(self) -> bool {
        self.0["ReadOnly"] != true
    }

    /// Whether the engine copies the image's files into the volume while that is empty.
    pub fn gets_files_of_image(self) -> bool {
        self.0["VolumeOptions"]["NoCopy"] != true
    }

    /// The folder of the volume that is mounted. None if it is the whole volume.
    pub fn subpath(self) -> Option<&'a str> {
        filled(&self.0["VolumeOptions"]["Subpath"])
    }

    /// The plugin that has the files of a volume. None if the engine itself has them.
    pub fn plugin(self) -> Option<&'a str> {
        filled(&self.0["VolumeOptions"]["DriverConfig"]["Name"]).filter(|name| *name != "local")
    }

    /// The options of its volume.
    pub fn options(self) -> VolumeOptions<'a> {
        VolumeOptions(&self.0["VolumeOptions"]["DriverConfig"]["Options"])
    }

    /// The name of its volume, if that has its files on the node itself.
    pub fn local_volume(self) -> Option<&'a str> {
        let options = self.options();
        self.source().filter(|_| {
            self.is_volume_of_engine() && options.file_system().or(options.bound_path()).is_none()
        })
    }

    /// The path of the node that it binds, also through a volume.
    pub fn path_of_node(self) -> Option<&'a str> {
        self.bound_path().or(self.options().bound_path().filter(|_| self.is_volume_of_engine()))
    }

    fn is_volume_of_engine(self) -> bool {
        self.kind() == MountKind::Volume && self.plugin().is_none()
    }
}
