//! The stages of `skep up`.

pub(super) mod first_login;
pub(super) mod first_tasks;
pub(crate) mod floating;
pub(crate) mod fresh_boards;
pub(super) mod placed;
pub(crate) mod plugins;
pub(super) mod restoring;
pub(crate) mod serve_setup;
pub(crate) mod taken_out;
