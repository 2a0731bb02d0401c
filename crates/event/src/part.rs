//! The parts of one plan. A command plans each part when the ones before it are done, but shows all before it asks.

use skep_inventory::model::NodeName;
use skep_plan::plan::{PhaseName, Plan};
use skep_stack::plan::StackPlan;

use crate::Event;

/// One part of a command's work.
#[derive(Debug, Clone, PartialEq)]
pub enum Part {
    /// Steps on hosts, or in the swarm.
    Hosts(Box<Plan>),
    /// A change of services.
    Stack(Box<StackPlan>),
    /// What cannot be planned before the earlier parts are done.
    Intended(Intention),
}

/// A line that stands for steps which are not known yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Intention {
    /// What it is about, in the place of a phase's name.
    pub heading: &'static str,
    /// The nodes. Empty if it is about the whole swarm.
    pub nodes: Vec<NodeName>,
    /// What will be true.
    pub title: String,
    /// The phases whose steps need no lines of their own later.
    pub phases: Vec<PhaseName>,
    /// The same for stacks.
    pub stacks: Vec<String>,
    /// How many steps it stands for, as far as that is known.
    pub steps: usize,
}

impl Intention {
    /// One whose steps are still shown once they are known.
    pub fn new(heading: &'static str, nodes: Vec<NodeName>, title: impl Into<String>) -> Self {
        Self { heading, nodes, title: title.into(), phases: Vec::new(), stacks: Vec::new(), steps: 0 }
    }
}

impl Part {
    /// The part that an event announces.
    pub fn of(event: &Event) -> Option<Self> {
        match event {
            Event::Planned { plan } => Some(plan.clone().into()),
            Event::StackPlanned { plan } => Some(plan.clone().into()),
            _ => None,
        }
    }

    /// Whether it changes something.
    pub fn has_steps(&self) -> bool {
        match self {
            Self::Hosts(plan) => !plan.is_empty(),
            Self::Stack(plan) => !plan.is_empty(),
            Self::Intended(_) => true,
        }
    }
}

impl From<Plan> for Part {
    fn from(plan: Plan) -> Self {
        Self::Hosts(Box::new(plan))
    }
}

impl From<StackPlan> for Part {
    fn from(plan: StackPlan) -> Self {
        Self::Stack(Box::new(plan))
    }
}
