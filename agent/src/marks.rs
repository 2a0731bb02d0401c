//! Empty files with which the agent remembers something until the next boot.

/// skep has restarted the engine as a cure, and not for a new setting.
pub const ENGINE_RESTARTED: &str = "/run/skep-engine-restarted";

/// skep has set the clock, because nothing else did.
pub const CLOCK_SET: &str = "/run/skep-clock-set";
