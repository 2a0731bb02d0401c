//! Checks of the swarm as a whole, and of each node's membership. Plans use the same rules for membership, quorum and
//! health, from [`crate::cluster`] and [`crate::plan::swarm`].

mod address;
mod certificate;
mod ingress;
mod members;
mod pool;
mod quorum;
mod spread;
mod underlay;

pub(super) use address::ADDRESS;
pub(super) use certificate::{CERTIFICATE, ROOT};
pub(super) use ingress::INGRESS;
pub(super) use members::{MEMBERS, NODE};
pub(super) use pool::POOL;
pub(super) use quorum::{LOCK, MANAGERS, SWARM};
pub(crate) use spread::PLACES;
pub(super) use spread::SPREAD;
pub(super) use underlay::UNDERLAY;

/// The source of members, roles and managers, for evidence.
const NODES: &str = "GET /nodes";

#[cfg(test)]
mod tests;
