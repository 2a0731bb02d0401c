//! Requests that an audit sends to agents after the inspection.

use std::time::Duration;

use skep_agent::wire::{Answer, Body};
use skep_exec::fleet::HostSession;
use tokio::time::timeout;

/// Sends a request to an agent. Fails if the agent does not answer within `limit`.
pub(super) async fn ask(agent: &HostSession, body: Body, limit: Duration) -> Result<Answer, String> {
    match timeout(limit, agent.request(body, |_| ())).await {
        Ok(answer) => answer.map_err(|error| error.to_string()),
        Err(_) => Err(format!("{} does not answer any more", agent.node())),
    }
}

/// The reason why a request did not get the expected answer.
pub(super) fn why(answer: Result<Answer, String>) -> String {
    match answer {
        Err(why) => why,
        Ok(Answer::Fault(fault)) => fault.to_string(),
        Ok(_) => "its agent gave an unexpected answer".to_owned(),
    }
}
