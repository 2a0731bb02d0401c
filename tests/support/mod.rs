//! What several test files need.

mod left_out;
pub(crate) mod packages;
pub(crate) mod sshd;

pub(crate) use left_out::left_out;
