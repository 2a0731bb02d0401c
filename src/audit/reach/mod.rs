//! Tries all ports and packet sizes between all nodes.
//!
//! [`trial`] decides what each node sends to the others, and judges what arrived. It does no input or output. [`drive`] asks the
//! agents. A second and a third round repeat what did not arrive, because any datagram may get lost, and find the
//! largest size of packets that arrives.

mod drive;
mod holders;
mod trial;

pub(crate) use drive::{drive, drive_newcomers};
pub(crate) use holders::{PortOwner, hold};

/// The port at which managers control the swarm.
const CONTROL: u16 = crate::cluster::PORT;
