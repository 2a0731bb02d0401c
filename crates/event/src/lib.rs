//! Everything that happens in a run, as plain data.
//!
//! The code that does the work sends events and never prints. The terminal, plain lines, JSON and the journal all read
//! this one stream. The JSON form is public: one event per line, with its kind under `event`. Names and meanings do not
//! change.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod agreement;
mod command;
pub mod part;

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skep_agent::host::Fault;
use skep_agent::resource::{Progress, Receipt};
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Obstacle};
use skep_plan::plan::swarm::SwarmReceipt;
use skep_plan::plan::{PhaseName, Plan};
use skep_stack::plan::StackPlan;

pub use command::Command;

/// Something that happened.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Event {
    /// A run begins. This is the first event.
    Started {
        /// The run's ID. IDs sort by time.
        run: String,
        /// The command: `up`, `plan`, `status`, `undo`.
        command: Command,
        /// Version of skep.
        version: String,
        /// All nodes the run looks at.
        nodes: Vec<NodeName>,
        /// The inventory file; empty in journals of older versions.
        #[serde(default)]
        inventory: PathBuf,
        /// The inventory's name; empty in journals of older versions.
        #[serde(default)]
        cluster: String,
        /// The run that this one undoes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        undoes: Option<String>,
    },
    /// skep connects to a node.
    Connecting {
        /// The node.
        node: NodeName,
    },
    /// skep tries again to connect: the last attempt failed for a reason that may pass, or a connection was lost.
    Retrying {
        /// The node.
        node: NodeName,
        /// Why.
        cause: String,
    },
    /// The agent is being copied to a node that does not have it.
    Pushing {
        /// The node.
        node: NodeName,
        /// Bytes sent.
        done: u64,
        /// Bytes in total.
        total: u64,
    },
    /// A node's agent answers.
    Connected {
        /// The node.
        node: NodeName,
        /// Milliseconds it took.
        ms: u64,
    },
    /// A node's facts have been read.
    Surveyed {
        /// The node.
        node: NodeName,
        /// A hash of the machine-id, which differs between any two installations of a system.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        machine: Option<String>,
    },
    /// skep could not reach a node, or cannot work on it at all.
    Unreachable {
        /// The node.
        node: NodeName,
        /// The cause and the fix.
        fault: Fault,
        /// The kind of cause. None if the node does not answer.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        obstacle: Option<Obstacle>,
    },
    /// The plan is ready.
    Planned {
        /// The plan.
        plan: Plan,
    },
    /// A phase begins.
    PhaseStarted {
        /// Which one.
        phase: PhaseName,
    },
    /// A phase has ended. Some of its steps may have failed.
    PhaseDone {
        /// Which one.
        phase: PhaseName,
        /// Milliseconds it took.
        ms: u64,
    },
    /// A step begins.
    StepStarted {
        /// The node.
        node: NodeName,
        /// Its phase.
        phase: PhaseName,
        /// The step's place in the phase.
        step: usize,
        /// What it does: `install docker.io`.
        title: String,
    },
    /// A step reports its progress.
    StepProgress {
        /// The node.
        node: NodeName,
        /// How far it has come.
        progress: Progress,
    },
    /// The connection was lost during a step and is back.
    Resumed {
        /// The node.
        node: NodeName,
        /// What happened to the step, and how the run continues.
        how: String,
    },
    /// A step is done.
    StepDone {
        /// The node.
        node: NodeName,
        /// Its phase.
        phase: PhaseName,
        /// The step's place in the phase.
        step: usize,
        /// Milliseconds it took.
        ms: u64,
        /// What was there before, if the step changed a resource.
        receipt: Option<Receipt>,
        /// What was there before, if the step changed the swarm.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        swarm: Option<SwarmReceipt>,
    },
    /// A step failed. Its node does nothing more in this run, with one exception: a first login that did everything
    /// except change the image's password.
    StepFailed {
        /// The node.
        node: NodeName,
        /// Its phase.
        phase: PhaseName,
        /// The step's place in the phase.
        step: usize,
        /// The cause and the fix.
        fault: Fault,
    },
    /// The plan for a stack is ready.
    StackPlanned {
        /// The plan.
        plan: StackPlan,
    },
    /// A node begins to get an image.
    ImageStarted {
        /// The node.
        node: NodeName,
        /// The name of the image in the services.
        image: String,
    },
    /// More of an image has arrived at a node.
    ImageProgress {
        /// The node.
        node: NodeName,
        /// The name of the image in the services.
        image: String,
        /// Bytes of the layers that have begun.
        progress: Progress,
    },
    /// A node has an image.
    ImageDone {
        /// The node.
        node: NodeName,
        /// The name of the image in the services.
        image: String,
        /// Whether it came from this computer.
        shared: bool,
        /// Milliseconds it took.
        ms: u64,
    },
    /// A node did not get an image.
    ImageFailed {
        /// The node.
        node: NodeName,
        /// The name of the image in the services.
        image: String,
        /// The cause and the fix.
        fault: Fault,
    },
    /// A service of a stack is being created, changed or removed.
    ServiceStarted {
        /// Its name in the swarm.
        service: String,
    },
    /// The tasks of a service are starting.
    ServiceProgress {
        /// Its name in the swarm.
        service: String,
        /// How many tasks run, of how many, and what the others wait for.
        progress: Progress,
    },
    /// A service matches the compose files.
    ServiceDone {
        /// Its name in the swarm.
        service: String,
        /// `3/3 running`, `finished, 1 task`, `removed`.
        how: String,
        /// Milliseconds it took.
        ms: u64,
    },
    /// A service does not run.
    ServiceFailed {
        /// Its name in the swarm.
        service: String,
        /// Why.
        cause: String,
        /// The last lines that a failed task printed.
        log: Vec<String>,
    },
    /// A stack runs, and has services that people can reach.
    StackReachable {
        /// The addresses of each such service.
        addresses: std::collections::BTreeMap<String, Vec<String>>,
    },
    /// The user asked to stop. Running steps are finished, and no others begin.
    Stopping,
    /// The user has not agreed to the plan, or could not be asked.
    Declined,
    /// skep has checked the cluster again after the changes.
    Verified {
        /// What is not as planned. Empty if everything is.
        findings: Vec<Finding>,
    },
    /// The run ended. This is the last event.
    Finished {
        /// How.
        summary: Summary,
    },
}

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// skep's exit code.
    pub exit_code: u8,
    /// Milliseconds it took in total.
    pub ms: u64,
    /// Each node, in the order of the inventory.
    pub nodes: Vec<NodeSummary>,
    /// Commands to run next, if something is left to do.
    pub next: Vec<String>,
}

/// How a run ended for one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSummary {
    /// The node.
    pub node: NodeName,
    /// How it ended.
    pub outcome: Outcome,
    /// Steps done.
    pub changed: usize,
    /// Milliseconds spent in its steps.
    pub ms: u64,
}

/// How a run ended for one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// Nothing was left to do.
    Ok,
    /// Everything planned was done.
    Changed,
    /// Not worked on: outside `--limit`.
    Skipped,
    /// Steps were left undone because the run was stopped.
    Stopped,
    /// A step failed, or the plan has something that skep cannot do on this node.
    Failed {
        /// The cause and the fix.
        fault: Fault,
    },
    /// Could not be reached.
    Unreachable {
        /// The cause and the fix.
        fault: Fault,
    },
}

/// Takes events. Cheap to clone; safe to call from any task.
pub type Sink = std::sync::Arc<dyn Fn(Event) + Send + Sync>;
