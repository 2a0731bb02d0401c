//! Typed views of Docker's objects. With the conversion of compose files and its inverse, this is the only place that
//! names the fields of the engine's API.
//!
//! A view borrows the JSON as the engine sent it: `Service(&json).spec().image()`. So a service that skep changes and
//! sends back keeps the fields that skep does not know, and two specifications can be compared exactly. A missing field
//! reads as empty, `false` or `None`.

/// Declares a view of JSON.
macro_rules! view {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub struct $name<'a>(pub &'a serde_json::Value);
    };
}

mod container;
mod info;
mod json;
mod labels;
pub mod member_file;
mod node;
pub mod request;
mod stored_image;
#[cfg(feature = "controller")]
mod swarm;
mod volume;

pub use container::{Container, ContainerFile, ContainerMount, Exec};
pub use info::{ClusterInfo, Info, Membership};
pub use json::{id, text};
pub use labels::{COMPOSE_PROJECT, IMAGE, Labels, NAMESPACE, NODE_LABEL, VERSION_OF};
pub use node::{Node, Platform};
pub use stored_image::StoredImage;
#[cfg(feature = "controller")]
pub use swarm::*;
pub use volume::{Volume, VolumeFile, VolumeOptions, is_anonymous};
