//! Files that services would lose or spoil.

pub(super) mod backups;
pub(super) mod databases;
pub(super) mod moved;
pub(super) mod replaced;
#[cfg(test)]
mod tests;
pub(super) mod writers;
