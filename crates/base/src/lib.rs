//! Small tools that all crates of skep use. They are not part of its library.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod atomic;
pub mod duration;
pub mod encoding;
pub mod fetch;
pub mod file_edits;
pub mod glob;
pub mod subnets;
pub mod user_file;
pub mod words;
