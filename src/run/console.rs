//! What a run asks the user, and where it prints.

pub(crate) mod ask;
pub(crate) mod candidates;
pub(super) mod dialogue;
pub(crate) mod file_warnings;
pub(crate) mod hidden_input;
pub(crate) mod log;
pub(super) mod own_texts;
pub(crate) mod shared_reporter;
pub(super) mod signals;
pub(crate) mod ssh_key;
pub(crate) mod terminal;
