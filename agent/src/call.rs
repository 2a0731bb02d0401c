//! Requests that may take long or hang, so each gets an agent of its own. The request is its input, and the answer its output,
//! both in JSON.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::host::{Fault, Host};

/// A request with the type of its answer.
pub trait Call: Serialize + DeserializeOwned {
    /// The arguments of the agent.
    const COMMAND: &str;
    /// What the agent prints.
    type Answer: Serialize + DeserializeOwned;

    /// Runs in the agent.
    fn answer(self, host: &Host) -> Result<Self::Answer, Fault>;
}
