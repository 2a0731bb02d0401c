//! The one collector of facts about tasks. Every command gets its decision here, so no command can leave a question out. A
//! deployment also brings what it has read to make its plan, for the safeguards of its files.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join;
use skep_agent::server::task_files::TaskFiles;
use skep_inventory::model::NodeName;
use skep_stack::listeners::Listener;
use skep_volumes::Catalog;
use skep_volumes::left_behind::Departure;

use crate::decision::{judge_files, judge_tasks};
use crate::safeguards::ports;
use crate::{Decision, Facts, GateInput, ImageQuestion, Obstacles, Paths, Subject, Survey, Verdict};

/// Answers the questions of the gate. An answer leaves out the nodes that could not be asked.
#[expect(async_fn_in_trait, reason = "a run stays on one thread")]
pub trait Source {
    /// What the tasks of these services have on these nodes. Every login may ask that.
    async fn task_files(
        &self,
        services: &[&str],
        nodes: &BTreeSet<NodeName>,
    ) -> BTreeMap<NodeName, TaskFiles>;

    /// Looks for these paths. The limited login of `skep serve` cannot.
    async fn survey(&self, paths: &Paths) -> BTreeMap<NodeName, Survey>;

    /// The volumes of the nodes that leave, with their backups.
    async fn catalog(&self, departures: BTreeMap<NodeName, Departure>) -> Option<Catalog>;

    /// The ports of the Compose projects on these nodes.
    async fn project_ports(&self, nodes: &BTreeSet<NodeName>) -> BTreeMap<NodeName, Vec<Listener>>;

    /// Which of these images a node neither has nor can get.
    async fn unobtainable(&self, questions: &[ImageQuestion]) -> Obstacles;
}

/// Collects the facts that a plan concerns, and lets all safeguards judge it.
pub async fn decide<P: Subject>(plan: &P, mut input: GateInput<'_>, source: &impl Source) -> Decision<P> {
    Decision::of(plan, collect(plan, &mut input, source).await, &input)
}

/// Adds the facts to `input`, and returns the verdict that follows from them.
pub(crate) async fn collect(plan: &impl Subject, input: &mut GateInput<'_>, source: &impl Source) -> Verdict {
    let of_files = judge_files(plan, input.origin);
    if of_files.refuses(plan) {
        return of_files;
    }
    read_stopping_tasks(plan, input, source).await;
    // The files decide which services get a pin. Only then is it known where tasks go, and what they need there.
    let first = judge_tasks(plan, input, of_files.clone());
    if first.questions.is_empty() && first.paths.is_empty() {
        return first;
    }
    answer_questions(&first, input, source).await;
    judge_tasks(plan, input, of_files)
}

async fn read_stopping_tasks(plan: &impl Subject, input: &mut GateInput<'_>, source: &impl Source) {
    let forecast = plan.forecast(input, &plan.own_pins());
    let (services, nodes) = forecast.stopping();
    for (node, files) in source.task_files(&services, &nodes).await {
        input.facts.add_surroundings(&node, &files);
        input.facts.files.insert(node, files);
    }
    input.facts.unread_files =
        nodes.into_iter().filter(|node| !input.facts.files.contains_key(node)).collect();
    input.facts.ports = source.project_ports(&ports::nodes(&forecast)).await;
    let departures = forecast.departures();
    if !departures.is_empty() {
        input.facts.catalog = source.catalog(departures).await;
    }
}

async fn answer_questions(verdict: &Verdict, input: &mut GateInput<'_>, source: &impl Source) {
    let Verdict { questions, paths, .. } = verdict;
    let (unobtainable, surveys) = join(source.unobtainable(questions), source.survey(paths)).await;
    input.facts.unobtainable = unobtainable;
    // A node that gives no survey, as to the limited login, still reports its hardware with the files of no task.
    let mut unread = BTreeSet::from_iter(paths.keys().filter(|node| !surveys.contains_key(node)).cloned());
    for (node, files) in source.task_files(&[], &unread).await {
        input.facts.add_surroundings(&node, &files);
        unread.remove(&node);
    }
    input.facts.unread_paths = unread;
    for (node, Survey { absent, hardware }) in surveys {
        input.facts.absent.entry(node.clone()).or_default().extend(absent);
        input.facts.hardware.insert(node, hardware);
    }
}

impl Facts {
    /// Takes what a node says about its paths without being asked for any.
    fn add_surroundings(&mut self, node: &NodeName, files: &TaskFiles) {
        self.absent.entry(node.clone()).or_default().extend(files.lost_binds.clone());
        if let Some(hardware) = &files.hardware {
            self.hardware.insert(node.clone(), hardware.clone());
        }
    }
}
