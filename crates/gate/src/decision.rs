//! What the gate decides about a plan.

use std::collections::BTreeSet;
use std::ops::Deref;

use skep_docker::{Service, Spec, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::layout::Address;
use skep_plan::plan::task_effect::Interruption;
use skep_plan::plan::{Phase, Plan, Step};
use skep_stack::compose::Note;
use skep_stack::image_needs::Needs;
use skep_stack::pins::Pin;
use skep_stack::twins;

use crate::promises::Fate;
use crate::safeguards::{OF_FILES, OF_TASKS};
use crate::{
    Expectations, Forecast, GateInput, HandOver, ImageQuestion, Origin, Paths, Promises, StackChange,
};

/// A plan of hosts or of services.
pub trait Subject: Clone {
    /// What it does to tasks, after these pins were made.
    fn forecast(&self, input: &GateInput<'_>, pins: &[Pin]) -> Forecast;
    /// The pins that it has planned itself. Those of a plan of hosts are steps instead, because they must come at their moment
    /// in a move or a restore.
    fn own_pins(&self) -> Vec<Pin> {
        Vec::new()
    }
    /// Takes over the table, the findings and the pins.
    fn record(&mut self, verdict: &Verdict);
    /// The services that it makes, changes or removes, and watches by itself.
    fn own_services(&self) -> Vec<&str> {
        Vec::new()
    }
    /// Whether its planner or a safeguard has found a reason not to execute it.
    fn has_refusals(&self) -> bool;
}

/// What the safeguards add to a plan.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Verdict {
    /// The images that nodes get first.
    pub needs: Needs,
    /// The pins that are made first, including those of the plan itself.
    pub pins: Vec<Pin>,
    /// The removed services whose tasks must have ended before others start.
    pub stop_first: BTreeSet<String>,
    /// The addresses that move before a step.
    pub hand_overs: Vec<HandOver>,
    /// The addresses that must move at a moment that the swarm chooses.
    pub guarded: Vec<Address>,
    /// The services of Compose projects that have to run afterwards, with their nodes.
    pub projects: Vec<(NodeName, Note)>,
    /// Asks the collector whether nodes have images, or can get them.
    pub(crate) questions: Vec<ImageQuestion>,
    /// Asks it whether nodes have these paths, and their disks and devices.
    pub(crate) paths: Paths,
    /// Whether a task may move to a node without its image.
    pub(crate) lacks_image: bool,
    /// The services that leave all their nodes.
    pub(crate) moved: BTreeSet<String>,
    pub(crate) expected: Expectations,
    pub(crate) table: Vec<Interruption>,
    pub(crate) warnings: Vec<Finding>,
    pub(crate) refusals: Vec<Finding>,
}

impl Verdict {
    /// Whether the plan is refused, by its planner or by a safeguard. Then it stops no task.
    pub(crate) fn refuses(&self, plan: &impl Subject) -> bool {
        plan.has_refusals() || !self.refusals.is_empty()
    }

    /// Lets the collector look for a path on these nodes.
    pub(crate) fn ask_for(&mut self, path: &str, nodes: &[&NodeName]) {
        for node in nodes {
            self.paths.entry((*node).clone()).or_default().insert(path.into());
        }
    }
}

/// What the gate has decided. Both kinds have the plan to show, with its table and findings.
#[derive(Debug, Clone)]
#[must_use]
pub enum Decision<P> {
    /// It may be executed.
    Allowed(Allowed<P>),
    /// It must not.
    Refused(Refused<P>),
}

/// A plan that no safeguard refuses. It cannot be changed any more, but for taking out its last hooks.
#[derive(Debug, Clone)]
pub struct Allowed<P> {
    plan: P,
    verdict: Verdict,
    /// The IDs of the services that the safeguards have seen.
    seen: BTreeSet<String>,
}

/// A plan that can only be shown.
#[derive(Debug, Clone)]
pub struct Refused<P> {
    plan: P,
    verdict: Verdict,
}

/// Lets all safeguards judge a plan by the facts that are known.
#[cfg(test)]
pub(crate) fn check<P: Subject>(plan: &P, input: &GateInput<'_>) -> Decision<P> {
    let mut verdict = judge_files(plan, input.origin);
    if !verdict.refuses(plan) {
        verdict = judge_tasks(plan, input, verdict);
    }
    Decision::of(plan, verdict, input)
}

/// The verdict of the safeguards that need no answer of a node.
pub(crate) fn judge_files(plan: &impl Subject, origin: Origin<'_>) -> Verdict {
    let mut verdict = Verdict::default();
    for safeguard in OF_FILES {
        safeguard.judge(origin, &mut verdict);
    }
    Verdict { pins: plan.own_pins(), ..verdict }
}

/// Adds what the safeguards of tasks find.
pub(crate) fn judge_tasks(plan: &impl Subject, input: &GateInput<'_>, mut verdict: Verdict) -> Verdict {
    let mut forecast = plan.forecast(input, &verdict.pins);
    for judge in OF_TASKS {
        let known_pins = verdict.pins.len();
        judge(input, &forecast, &mut verdict);
        if verdict.pins.len() > known_pins {
            forecast = plan.forecast(input, &verdict.pins);
        }
    }
    verdict
}

impl<P: Subject> Decision<P> {
    pub(crate) fn of(plan: &P, mut verdict: Verdict, input: &GateInput<'_>) -> Self {
        let mut plan = plan.clone();
        plan.record(&verdict);
        if plan.has_refusals() {
            return Self::Refused(Refused { plan, verdict });
        }
        // The forecast knows nothing about a service that begins to run while the user reads the plan.
        let idle = input.swarm.services.iter().filter(|service| input.swarm.runs_on(service).is_empty());
        let fates = &mut verdict.expected.fates;
        for service in idle {
            if fates.get(service.name()) != Some(&Fate::Starts) {
                fates.insert(service.name().to_owned(), Fate::NotCompared);
            }
        }
        fates.extend(plan.own_services().into_iter().map(|name| (name.to_owned(), Fate::NotCompared)));
        verdict.expected.layout = input.layout.clone();
        let seen = input.swarm.services.iter().map(|service| service.id().to_owned()).collect();
        Self::Allowed(Allowed { plan, verdict, seen })
    }
}

impl<P> Decision<P> {
    /// The plan to show.
    pub fn plan(&self) -> &P {
        match self {
            Self::Allowed(Allowed { plan, .. }) | Self::Refused(Refused { plan, .. }) => plan,
        }
    }

    /// The images that nodes get first, or would get.
    pub fn needs(&self) -> &Needs {
        &self.verdict().needs
    }

    /// The plan to execute. None if it is refused.
    pub fn allowed(self) -> Option<Allowed<P>> {
        match self {
            Self::Allowed(allowed) => Some(allowed),
            Self::Refused(_) => None,
        }
    }

    pub(crate) fn verdict(&self) -> &Verdict {
        match self {
            Self::Allowed(Allowed { verdict, .. }) | Self::Refused(Refused { verdict, .. }) => verdict,
        }
    }
}

impl<P> Refused<P> {
    /// The plan, with the reasons.
    pub fn plan(&self) -> &P {
        &self.plan
    }

    /// Whether a reason is that a task may move to a node without its image.
    pub fn lacks_image(&self) -> bool {
        self.verdict.lacks_image
    }
}

impl<P> Allowed<P> {
    /// What has to run afterwards. `before` is the swarm right before the first step.
    pub fn promises(&self, before: &SwarmSnapshot) -> Promises {
        self.verdict.expected.promises(before)
    }

    /// What has to be done in addition to the plan.
    pub fn verdict(&self) -> &Verdict {
        &self.verdict
    }
}

impl Allowed<StackChange> {
    /// Leaves the services of these stacks to their own plans, which are executed at the same time.
    pub fn runs_beside(&mut self, stacks: BTreeSet<String>) {
        self.verdict.expected.other_stacks = stacks;
    }

    /// Whether another run has made this service since the check, and it has the files of `new`.
    pub fn is_overtaken_by(&self, other: &Service, new: &Spec) -> bool {
        let is_planned = self.planned.work.iter().any(|work| work.name() == other.name());
        !self.seen.contains(other.id()) && !is_planned && twins::are_alike(other.spec(), new)
    }
}

impl Allowed<Plan> {
    /// As [`Plan::take_last_hooks`]. No verdict depends on a hook.
    pub fn take_last_hooks(&mut self) -> Vec<Phase<Vec<Step>>> {
        Vec::from_iter(self.plan.take_last_hooks())
    }
}

impl<P> Deref for Allowed<P> {
    type Target = P;

    fn deref(&self) -> &P {
        &self.plan
    }
}
