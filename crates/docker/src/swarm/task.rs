//! Tasks, as managers report them.

use jiff::Timestamp;

use super::filled;
use super::{Port, Template, time};
use crate::Node;
use crate::json::text;

view! {
    /// An item of `/tasks`.
    Task
}

impl<'a> Task<'a> {
    /// Its ID.
    pub fn id(self) -> &'a str {
        text(&self.0["ID"])
    }

    /// The ID of its service.
    pub fn service_id(self) -> &'a str {
        text(&self.0["ServiceID"])
    }

    /// The ID of its node. None until the scheduler has chosen one.
    pub fn node_id(self) -> Option<&'a str> {
        filled(&self.0["NodeID"])
    }

    /// Whether it belongs to this node.
    pub fn is_on(self, node: Node<'_>) -> bool {
        self.node_id() == Some(node.id())
    }

    /// The number of its replica. None for a global service.
    pub fn slot(self) -> Option<u64> {
        self.0["Slot"].as_u64().filter(|slot| *slot > 0)
    }

    /// What it runs.
    pub fn template(self) -> Template<'a> {
        Template(&self.0["Spec"])
    }

    /// When it was made.
    pub fn created(self) -> Timestamp {
        time(&self.0["CreatedAt"])
    }

    /// Its state, such as `running`.
    pub fn state(self) -> &'a str {
        text(&self.0["Status"]["State"])
    }

    /// Since when it has that state, as the engine writes it.
    pub fn since_text(self) -> &'a str {
        text(&self.0["Status"]["Timestamp"])
    }

    /// Since when it has that state.
    pub fn since(self) -> Timestamp {
        self.since_text().parse().unwrap_or_default()
    }

    /// The state that the swarm wants it to reach.
    pub fn desired_state(self) -> &'a str {
        text(&self.0["DesiredState"])
    }

    /// Whether it will never run again.
    pub fn has_ended(self) -> bool {
        ["complete", "shutdown", "failed", "rejected", "remove", "orphaned"].contains(&self.state())
    }

    /// Whether the swarm wants it to run, now or after a delay.
    pub fn should_run(self) -> bool {
        ["ready", "running", "complete"].contains(&self.desired_state()) && !self.has_ended()
    }

    /// Whether its node has begun with it, and it has not ended. A task that is only assigned is removed at once.
    pub fn is_at_work(self) -> bool {
        ["preparing", "ready", "starting", "running"].contains(&self.state())
    }

    /// Whether the scheduler has found no node for it.
    pub fn is_unplaced(self) -> bool {
        self.state() == "pending" && self.error().is_some()
    }

    /// Whether it waits for its addresses.
    pub fn is_unallocated(self) -> bool {
        self.state() == "new" && self.should_run()
    }

    /// Whether the swarm has ended it because its node has lost a label, as in the move of a volume.
    pub fn is_evicted(self) -> bool {
        self.state() == "rejected" && self.error() == Some("assigned node no longer meets constraints")
    }

    /// Whether it has stopped as it should, and the engine could then not remove its network. Two tasks that stop at once
    /// both try that.
    pub fn failed_in_clean_up(self) -> bool {
        !self.should_run() && self.error().is_some_and(|error| error.contains("while removing network"))
    }

    /// What went wrong.
    pub fn error(self) -> Option<&'a str> {
        filled(&self.0["Status"]["Err"])
    }

    /// What its node does with it.
    pub fn message(self) -> Option<&'a str> {
        self.0["Status"]["Message"].as_str()
    }

    /// The ID of its container, once it has had one.
    pub fn container_id(self) -> Option<&'a str> {
        filled(&self.0["Status"]["ContainerStatus"]["ContainerID"])
    }

    /// The exit code of its container.
    pub fn exit_code(self) -> Option<i64> {
        self.0["Status"]["ContainerStatus"]["ExitCode"].as_i64()
    }

    /// The ports that it has on its node.
    pub fn ports(self) -> impl Iterator<Item = Port<'a>> {
        Port::all(&self.0["Status"]["PortStatus"])
    }
}
