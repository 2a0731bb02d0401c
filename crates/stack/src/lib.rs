//! Reads the compose files of stacks and plans what the swarm needs to match them.
//!
//! [`load`] reads the files as one project, [`convert`] turns it into the engine's specifications, and [`plan`]
//! compares these with the swarm. Only [`load`], [`login`] and [`sync::local`] read files or start programs.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod addresses;
pub mod compare;
pub mod compose;
pub mod config;
pub mod converge;
pub mod convert;
pub mod devices;
pub mod disks;
pub mod first_copy;
pub mod health;
pub mod hosts;
pub mod image;
pub mod image_needs;
pub mod image_store;
pub mod jobs;
pub mod kept_plugins;
pub mod listeners;
pub mod load;
pub mod local_files;
pub mod login;
pub mod moved_ports;
pub mod moved_shares;
pub mod networks;
pub mod on_purpose;
pub mod order;
pub mod permissions;
pub mod pins;
pub mod placed;
pub mod placement;
pub mod plan;
pub mod plugins;
pub mod program;
pub mod project;
pub mod pushed;
pub mod reach;
pub mod removals;
pub mod replaced_images;
pub mod replaces;
pub mod risks;
pub mod room;
pub mod share_trial;
pub mod share_users;
pub mod share_volumes;
pub mod slow_stop;
pub mod source;
pub mod spread;
pub mod stopped_update;
pub mod style;
pub mod sync;
pub mod tags;
pub mod taken_back;
pub mod tasks;
pub mod trial;
pub mod troubles;
pub mod twins;
pub mod volumes;
pub mod workloads;

mod check;
pub mod env_file;
mod features;
pub mod ledger;
mod long_form;
mod merge;

mod ports;
pub mod recovery;
mod replicas;
mod scalar;
mod servers;
mod units;
pub mod unmatched;
mod variables;
mod volume_faults;
pub mod writers;
