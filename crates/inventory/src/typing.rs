//! Mistakes of typing and of copying from web pages, which YAML takes for something else or refuses without the reason.

mod bare_keys;
mod characters;
mod guesses;
mod lookalikes;
mod rewrite;
mod slips;
mod tags;

pub(super) use bare_keys::bare_keys;
pub(super) use characters::{is_lookalike, is_unseen};
pub(super) use lookalikes::lookalikes;
pub(super) use slips::slip;
pub(super) use tags::ignored_tags;
