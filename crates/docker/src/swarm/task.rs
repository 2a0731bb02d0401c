//! Tasks, as managers report them.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::{Port, Template, filled, time};
use crate::Member;
use crate::json::{owned, text};

states! {
    /// How far a task is, in the order of its life.
    TaskState {
        /// It waits for its addresses.
        New = "new",
        /// It has them.
        Allocated = "allocated",
        /// It waits for a node.
        Pending = "pending",
        /// The scheduler has chosen its node.
        Assigned = "assigned",
        /// Its node knows of it.
        Accepted = "accepted",
        /// Its node pulls the image and creates the container.
        Preparing = "preparing",
        /// It waits for its start, as during the delay of a restart.
        Ready = "ready",
        /// Its container is starting, or is not healthy yet.
        Starting = "starting",
        /// Its container runs.
        Running = "running",
        /// Its program has ended with 0.
        Complete = "complete",
        /// The swarm has stopped it.
        Shutdown = "shutdown",
        /// Its program has ended with an error.
        Failed = "failed",
        /// Its node could not start it.
        Rejected = "rejected",
        /// Its service was removed or scaled down.
        Remove = "remove",
        /// Its node has been down for a long time.
        Orphaned = "orphaned",
    }
}

/// Whether a message of an engine says that it cannot get an image. From 29.7 on, it reports the failed pull instead of
/// "No such image".
pub fn names_missing_image(message: &str) -> bool {
    const SIGNS: [&str; 4] =
        ["No such image", "failed to resolve reference", "pull access denied", "manifest unknown"];
    SIGNS.iter().any(|sign| message.contains(sign))
}

/// An item of `/tasks`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    id: String,
    service_id: String,
    node_id: Option<String>,
    created: Timestamp,
    state: TaskState,
    since: Timestamp,
    desired_state: TaskState,
    json: Arc<Value>,
}

impl From<Value> for Task {
    fn from(json: Value) -> Self {
        let status = &json["Status"];
        Self {
            id: owned(&json["ID"]),
            service_id: owned(&json["ServiceID"]),
            node_id: filled(&json["NodeID"]).map(str::to_owned),
            created: time(&json["CreatedAt"]),
            state: TaskState::read(text(&status["State"])),
            since: time(&status["Timestamp"]),
            desired_state: TaskState::read(text(&json["DesiredState"])),
            json: Arc::new(json),
        }
    }
}

keeps_json!(Task);

impl Task {
    /// Its ID.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The ID of its service.
    pub fn service_id(&self) -> &str {
        &self.service_id
    }

    /// The ID of its node. None until the scheduler has chosen one.
    pub fn node_id(&self) -> Option<&str> {
        self.node_id.as_deref()
    }

    /// Whether it belongs to this member.
    pub fn is_on(&self, member: &Member) -> bool {
        self.node_id() == Some(member.id())
    }

    /// The number of its replica. None for a global service.
    pub fn slot(&self) -> Option<u64> {
        self.json["Slot"].as_u64().filter(|slot| *slot > 0)
    }

    /// What it runs.
    pub fn template(&self) -> Template<'_> {
        Template(&self.json["Spec"])
    }

    /// When it was made.
    pub fn created(&self) -> Timestamp {
        self.created
    }

    /// How far it is. The swarm keeps the last state of a task whose node is down.
    pub fn state(&self) -> TaskState {
        self.state
    }

    /// Since when it has that state.
    pub fn since(&self) -> Timestamp {
        self.since
    }

    /// The same as the engine writes it.
    pub fn since_text(&self) -> &str {
        text(&self.json["Status"]["Timestamp"])
    }

    /// The state that the swarm wants it to reach.
    pub fn desired_state(&self) -> TaskState {
        self.desired_state
    }

    /// Whether it will never run again.
    pub fn has_ended(&self) -> bool {
        use TaskState::{Complete, Failed, Orphaned, Rejected, Remove, Shutdown};
        matches!(self.state, Complete | Shutdown | Failed | Rejected | Remove | Orphaned)
    }

    /// Whether the swarm wants it to run, now or after a delay.
    pub fn should_run(&self) -> bool {
        use TaskState::{Complete, Ready, Running};
        matches!(self.desired_state, Ready | Running | Complete) && !self.has_ended()
    }

    /// Whether it waits until the delay of its restart is over. A drain does not move it before that.
    pub fn is_delayed(&self) -> bool {
        self.desired_state == TaskState::Ready && !self.has_ended()
    }

    /// Whether its node has begun with it, and it has not ended. A task that is only assigned is removed at once.
    pub fn is_at_work(&self) -> bool {
        use TaskState::{Preparing, Ready, Running, Starting};
        matches!(self.state, Preparing | Ready | Starting | Running) && !self.is_delayed()
    }

    /// Whether its engine has ended it. An engine reports 255 after a reboot, and 143 for a container that it has stopped
    /// with itself. If it has also removed that container, it reports no code.
    pub fn has_ended_with_engine(&self) -> bool {
        let was_stopped = matches!(self.exit_code(), Some(255 | 143)) && !self.error_has("unhealthy");
        was_stopped || self.error_has("No such container")
    }

    /// Whether it was killed, as after it has ignored the signal to stop.
    pub fn was_killed(&self) -> bool {
        self.exit_code() == Some(137) && !self.error_has("unhealthy")
    }

    /// Whether its node could not get its image.
    pub fn lacks_image(&self) -> bool {
        self.error().is_some_and(names_missing_image)
    }

    /// Whether the scheduler has found no node for it.
    pub fn is_unplaced(&self) -> bool {
        self.state == TaskState::Pending && self.error().is_some()
    }

    /// Whether the scheduler has found no node with its volume plugin.
    pub fn lacks_plugin(&self) -> bool {
        self.is_unplaced() && self.error_has("missing plugin")
    }

    /// Whether it waits for its addresses.
    pub fn is_unallocated(&self) -> bool {
        self.state == TaskState::New && self.should_run()
    }

    /// Whether the swarm has ended it because its node has lost a label, as in the move of a volume.
    pub fn is_evicted(&self) -> bool {
        self.state == TaskState::Rejected && self.error() == Some("assigned node no longer meets constraints")
    }

    /// Whether it has stopped as it should, and the engine could then not remove its network. Two tasks that stop at once
    /// both try that.
    pub fn failed_in_clean_up(&self) -> bool {
        !self.should_run() && self.error_has("while removing network")
    }

    /// Whether its node lacks a path that it binds.
    pub fn lacks_bound_path(&self) -> bool {
        self.error_has("bind source path does not exist")
    }

    /// What went wrong, in the words of the engine.
    pub fn error(&self) -> Option<&str> {
        filled(&self.json["Status"]["Err"])
    }

    /// Whether these words are in its error.
    pub fn error_has(&self, words: &str) -> bool {
        self.error().is_some_and(|error| error.contains(words))
    }

    /// What its node does with it.
    pub fn message(&self) -> Option<&str> {
        self.json["Status"]["Message"].as_str()
    }

    /// The ID of its container, once it has had one.
    pub fn container_id(&self) -> Option<&str> {
        filled(&self.json["Status"]["ContainerStatus"]["ContainerID"])
    }

    /// The exit code of its container.
    pub fn exit_code(&self) -> Option<i64> {
        self.json["Status"]["ContainerStatus"]["ExitCode"].as_i64()
    }

    /// The ports that it has on its node.
    pub fn ports(&self) -> impl Iterator<Item = Port<'_>> {
        Port::all(&self.json["Status"]["PortStatus"])
    }
}
