//! Docker's objects as types. With the conversion of compose files and its inverse, this is the only place that names the
//! fields of the engine's API.
//!
//! Services, tasks, members, networks, configs and containers keep their JSON, and their methods read it. A missing field
//! reads as empty, `false` or `None`. Only the fields that searches compare for each task are read in advance.
//!
//! A `Spec` stays a document: a service that skep changes and sends back must keep the fields that skep does not know, and
//! the swarm compares specifications exactly. Views such as `Mount<'_>` borrow a part of such a document.

/// Declares a view of JSON.
macro_rules! view {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub struct $name<'a>(pub &'a serde_json::Value);
    };
}

/// Declares the states of an object, each with the engine's word for it.
macro_rules! states {
    ($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $state:ident = $word:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        pub enum $name {
            $($(#[$about])* #[serde(rename = $word)] $state,)*
            /// The engine does not know it, or has a word that skep does not know.
            #[serde(rename = "unknown", other)]
            Unknown,
        }

        impl $name {
            /// The state with this word.
            pub fn read(word: &str) -> Self {
                match word {
                    $($word => Self::$state,)*
                    _ => Self::Unknown,
                }
            }

            /// The engine's word.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$state => $word,)*
                    Self::Unknown => "unknown",
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }
    };
}

/// Lets an object give back the JSON in its field `json`.
macro_rules! keeps_json {
    ($name:ident) => {
        impl $name {
            /// The object as the engine has sent it.
            pub fn json(&self) -> &serde_json::Value {
                &self.json
            }

            /// Changes its JSON and reads it again, so that both always agree.
            pub fn edit(&mut self, change: impl FnOnce(&mut serde_json::Value)) {
                let mut json = self.json().clone();
                change(&mut json);
                *self = Self::from(json);
            }
        }
    };
}

mod activity;
mod container;
mod container_file;
mod gateway_bridge;
mod info;
mod json;
mod labels;
mod member;
pub mod member_file;
mod platform;
pub mod request;
mod resources;
mod stored_image;
#[cfg(feature = "controller")]
mod swarm;
mod volume;

pub use activity::Activity;
pub use container::{Container, ContainerDetails, ContainerMount, ContainerState, Exec};
pub use container_file::ContainerFile;
pub use gateway_bridge::GatewayBridge;
pub use info::{ClusterInfo, END_LIVE_RESTORE, Info, Membership};
pub use json::{id, items, read_all, text};
pub use labels::{
    AWAY, COMPOSE_HASH, COMPOSE_PROJECT, IMAGE, Labelled, Labels, NAMESPACE, NODE_LABEL, PROJECT_ON_NODE,
    VERSION_OF, of_stack,
};
pub use member::{Availability, Member, MemberRole, MemberState, Reachability};
pub use platform::Platform;
pub use resources::Resources;
pub use stored_image::StoredImage;
#[cfg(feature = "controller")]
pub use swarm::*;
pub use volume::{Volume, VolumeFile, VolumeOptions, is_anonymous};
