//! Tries all ports and packet sizes between all nodes.
//!
//! [`trial`] decides what each node sends to the others, and judges what arrived.  A second and a third round repeat what did not arrive, because any datagram may get lost, and find the
//! largest size of packets that arrives.

mod holders;
pub mod trial;

pub(crate) use holders::{PortOwner, hold};
