//! The inventory: what the user wants, from one YAML file.
//!
//! [`load`] is the entry point. It parses the text into a [`file::File`], which is the file as written. `check` turns
//! this into an [`Inventory`], which has all defaults, and reports everything that is wrong as [`Diagnostic`]s.
//!
//! [`scaffold`] writes the first inventory, and [`import`] makes one from another tool's. [`edit`] adds a node and
//! changes nothing else. [`show`] prints an inventory with all defaults.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod backup;
pub mod diagnostic;
pub mod edit;
pub mod file;
pub mod import;
pub mod notify;
pub mod scaffold;
pub mod schema;
pub mod secret;
pub mod serve;
pub mod show;
pub mod yaml;

mod address;
mod attached;
mod authorities;
pub mod boot;
mod check;
pub mod external_shares;
pub mod firewall;
pub mod floating;
mod forms;
pub mod fuzzing;
pub mod hardware;
mod host_arg;
mod load;
mod located_value;
mod mask;
pub mod model;
mod nearest;
pub mod nfs_options;
mod parse;
pub(crate) mod placed;
pub mod plugins;
pub mod sharing;
mod typing;

pub use attached::{TEMPLATE_SUFFIX, attach};
pub use check::clients::{is_everyone, network};
pub(crate) use check::nfs4_path;
pub use diagnostic::{Diagnostic, Diagnostics, Located, Location, Severity};
pub use host_arg::{HostArg, HostArgError};
pub use load::{DEFAULT_PATH, Loaded, Surroundings, load, load_alone, read};
pub use located_value::{Entries, Spot};
pub use model::Inventory;
pub use nearest::nearest;
pub use parse::{did_you_mean, suggestion, without_empty_end};
pub use secret::{SecretError, SecretSource};
