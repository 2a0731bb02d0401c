//! The gate that each plan passes before a task stops. Nothing here does input or output.
//!
//! A plan leads to a [`Forecast`] of its disruptions. Each of the [`SAFEGUARDS`] judges that, and adds work, warns or
//! refuses. Executors take only a [`Checked`] plan, which nothing but [`check`] can make.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

mod address;
pub mod anonymous;
mod binds;
mod data;
pub mod deployment;
mod forecast;
mod hardware;
mod host_plan;
mod image;
mod place;
mod placed_files;
mod removed_files;
mod stack_change;
pub mod switch;
#[cfg(test)]
mod tests;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::path::PathBuf;

use skep_docker::{Service, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Host};
use skep_plan::plan::layout::{Address, Layout};
use skep_plan::plan::task_effect::Interruption;
use skep_plan::plan::{Phase, Plan, Step};
use skep_stack::image_needs::Needs;
use skep_stack::plan::Observed;
use skep_stack::twins;
use skep_volumes::Catalog;

pub use address::HandOver;
pub use data::Tie;
pub use forecast::Forecast;
pub use image::ImageQuestion;
use removed_files::RemovedFiles;
use skep_agent::server::task_files::TaskFiles;
pub use stack_change::StackChange;

type Safeguard = fn(&GateInput<'_>, &Forecast, &mut Verdict);

/// Each promise about running services. The first one ties services to nodes, and the others see the forecast with these
/// ties.
const SAFEGUARDS: [Safeguard; 9] = [
    data::judge,
    place::judge,
    image::judge,
    anonymous::judge,
    writer::judge,
    hardware::judge,
    binds::judge,
    placed_files::judge,
    address::judge,
];

/// Everything that the gate knows.
pub struct GateInput<'a> {
    /// The swarm before the plan.
    pub swarm: &'a Observed,
    /// What the inventory says.
    pub layout: Layout,
    /// The hosts that the run has read.
    pub hosts: &'a BTreeMap<NodeName, Host>,
    /// The answers to [`Forecast::stopping`]. Of a node without one, the gate assumes that it has files.
    pub files: BTreeMap<NodeName, TaskFiles>,
    /// The volumes of the nodes in [`Forecast::departures`].
    pub catalog: Option<Catalog>,
    /// Why nodes cannot get the images of [`Verdict::questions`], by node and image.
    pub unobtainable: BTreeMap<(NodeName, String), String>,
    /// The paths of [`Verdict::paths`] that do not exist.
    pub absent: Paths,
}

/// Files and folders, by node.
pub type Paths = BTreeMap<NodeName, BTreeSet<PathBuf>>;

impl<'a> GateInput<'a> {
    /// The input before any node was asked.
    pub fn new(swarm: &'a Observed, layout: Layout, hosts: &'a BTreeMap<NodeName, Host>) -> Self {
        let (files, catalog, unobtainable, absent) = Default::default();
        Self { swarm, layout, hosts, files, catalog, unobtainable, absent }
    }
}

/// What the safeguards add to a plan.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Verdict {
    /// The images that nodes get first.
    pub needs: Needs,
    /// The images that nodes must have, or be able to get.
    pub questions: Vec<ImageQuestion>,
    /// What the tasks bind that nodes may get.
    pub paths: Paths,
    /// Whether it is refused because a task may move to a node without its image.
    pub lacks_image: bool,
    /// The services that are tied to their nodes first.
    pub ties: Vec<Tie>,
    /// The removed services whose tasks must have ended before others start.
    pub stop_first: BTreeSet<String>,
    /// The addresses that move before a step.
    pub hand_overs: Vec<HandOver>,
    /// The addresses that must move at a moment that the swarm chooses.
    pub guarded: Vec<Address>,
    /// The services that leave all their nodes.
    moved: BTreeSet<String>,
    table: Vec<Interruption>,
    warnings: Vec<Finding>,
    refusals: Vec<Finding>,
}

/// A plan of hosts or of services.
pub trait Subject: Clone {
    /// What it does to tasks, after these ties were made.
    fn forecast(&self, input: &GateInput<'_>, ties: &[Tie]) -> Forecast;
    /// Takes over the table, the findings and the ties.
    fn record(&mut self, verdict: &Verdict);
    /// Whether it must not be executed.
    fn is_refused(&self) -> bool;
}

/// A plan that the gate has judged. It cannot be changed any more.
#[derive(Debug, Clone)]
pub struct Checked<P> {
    plan: P,
    verdict: Verdict,
    /// The IDs of the services that the safeguards have seen.
    seen: BTreeSet<String>,
}

/// Lets all safeguards judge a plan. One that is refused already stops no task.
pub fn check<P: Subject>(plan: &P, input: &GateInput<'_>) -> Checked<P> {
    let (mut plan, mut verdict) = (plan.clone(), Verdict::default());
    if !plan.is_refused() {
        let mut forecast = plan.forecast(input, &[]);
        for judge in SAFEGUARDS {
            let ties = verdict.ties.len();
            judge(input, &forecast, &mut verdict);
            if verdict.ties.len() > ties {
                forecast = plan.forecast(input, &verdict.ties);
            }
        }
        plan.record(&verdict);
    }
    let seen = input.swarm.services.iter().map(|service| Service(service).id().to_owned()).collect();
    Checked { plan, verdict, seen }
}

/// Whether the gate needs to know the swarm for this plan.
pub fn concerns_tasks(plan: &Plan) -> bool {
    use skep_plan::plan::task_effect::TaskEffect::{Joins, Labels, None as Nothing};
    if plan.is_refused() {
        return false;
    }
    let leaves_tasks_alone =
        plan.steps().all(|(_, step)| matches!(step.action.on_tasks(), Nothing | Joins(_) | Labels(None, _)));
    !leaves_tasks_alone || !RemovedFiles::of_plan(plan).is_empty()
}

impl<P> Checked<P> {
    /// What has to be done in addition to the plan.
    pub fn verdict(&self) -> &Verdict {
        &self.verdict
    }
}

impl Checked<StackChange> {
    /// Whether another run has made this service since the check, and it has the files of `new`.
    pub fn is_overtaken_by(&self, other: Service<'_>, new: Spec<'_>) -> bool {
        !self.seen.contains(other.id())
            && self.planned.work.iter().all(|work| work.name() != other.name())
            && twins::are_alike(other.spec(), new)
    }
}

impl Checked<Plan> {
    /// As [`Plan::take_last_hooks`]. No verdict depends on a hook.
    pub fn take_last_hooks(&mut self) -> Vec<Phase<Vec<Step>>> {
        Vec::from_iter(self.plan.take_last_hooks())
    }
}

impl<P> Deref for Checked<P> {
    type Target = P;

    fn deref(&self) -> &P {
        &self.plan
    }
}
