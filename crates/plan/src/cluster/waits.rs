//! How long a swarm may take to find a leader and to settle. All waits for that take their limit from here.

use std::time::Duration;

/// Managers that run elect a leader, and the new one answers for the swarm.
pub const ELECTION: Duration = Duration::from_secs(15);

/// Engines start after their hosts, and then find a leader.
pub const START: Duration = Duration::from_secs(90);

/// A new leader hears from each node at its next heartbeat, five seconds later at most. An engine that has just started
/// may need longer to answer.
pub const HEARTBEATS: Duration = Duration::from_secs(45);

/// The managers notice a change, or that others are gone.
pub const NOTICE: Duration = Duration::from_secs(60);
