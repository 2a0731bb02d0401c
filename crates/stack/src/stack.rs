//! Reads the compose files of stacks and plans what the swarm needs to match them.
//!
//! [`load`] reads the files as one project, [`convert`] turns it into the engine's specifications, and [`plan`]
//! compares these with the swarm. Only [`load`] and [`login`] read files or start programs.

pub mod addresses;
pub mod compare;
pub mod config;

pub mod converge;
pub mod convert;
#[doc(hidden)]
pub mod devices;
#[doc(hidden)]
pub mod disks;
pub mod health;
pub mod hosts;
pub mod image;
pub mod image_needs;
pub mod image_store;
pub mod kept_plugins;
pub mod listeners;
pub mod load;
pub mod local_files;
pub mod login;
#[doc(hidden)]
pub mod networks;
pub mod pins;
pub mod placed;
pub mod placement;
pub mod plan;
pub mod plugins;
pub mod program;
pub mod pushed;
#[doc(hidden)]
pub mod replaced_images;
pub mod share_users;
pub mod source;
pub mod spread;
pub mod tasks;
pub mod trial;
pub mod troubles;
pub mod volumes;

mod check;
#[doc(hidden)]
pub mod env_file;
mod features;
#[doc(hidden)]
pub mod ledger;
mod long_form;
mod merge;
mod observed;
mod ports;
#[doc(hidden)]
pub mod recovery;
mod replicas;
mod scalar;
mod units;
#[doc(hidden)]
pub mod unmatched;
mod variables;
mod volume_faults;
#[doc(hidden)]
pub mod writers;
