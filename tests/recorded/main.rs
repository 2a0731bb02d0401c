//! Each changing command plans on the recorded answers of a whole home, and then each of its reads fails in turn.
//!
//! The real `skep` talks to SSH servers of this test, which play the nodes. `SKEP_RECORD=1` records their answers again, in a lab.

mod answers;
mod controller;
mod judge;
mod record;
mod scenes;
mod server;
#[expect(dead_code, reason = "other test programs use the rest")]
#[path = "../support/mod.rs"]
mod support;

use std::cmp::Reverse;
use std::env;
use std::sync::Arc;

use futures_util::{StreamExt, stream};

use crate::answers::{Answers, Failure, Recording};
use crate::judge::Run;
use crate::scenes::{Case, SCENES, Scene};

/// Some runs only wait.
const AT_ONCE: usize = 10;
/// All failures take minutes. Without `SKEP_FAILURES=all`, each command gets one in so many, and the next command other ones.
const SAMPLE: usize = 7;

/// A command, and what it has shown without a failure.
struct Baseline {
    scene: &'static Scene,
    case: Case,
    answers: Arc<Answers>,
    whole: Run,
}

#[tokio::test(flavor = "multi_thread")]
async fn no_failed_read_makes_a_plan_bolder_or_quieter_or_a_status_green() {
    if !support::packages::has("libfaketime", || controller::fake_time().exists()) {
        return;
    }
    if env::var_os("SKEP_RECORD").is_some() {
        record::all().await;
    }
    let mut baselines: Vec<Baseline> =
        stream::iter(cases()).map(Baseline::run).buffer_unordered(AT_ONCE).collect().await;
    baselines.sort_by_key(|one| (Reverse(one.scene.off.len()), one.scene.name, one.case.command));
    let mut wrong = Vec::from_iter(baselines.iter().flat_map(Baseline::faults));

    let step = if env::var("SKEP_FAILURES").is_ok_and(|which| which == "all") { 1 } else { SAMPLE };
    let failures = Vec::from_iter(baselines.iter().flat_map(Baseline::failures).step_by(step));
    println!("{} commands, {} failures", baselines.len(), failures.len());
    let runs = stream::iter(failures).map(|(baseline, failure)| baseline.fault_with(failure));
    let found: Vec<_> = runs.buffer_unordered(AT_ONCE).collect().await;
    wrong.extend(found.into_iter().flatten());
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The last scenes come first, because their commands wait longest.
fn cases() -> Vec<(&'static Scene, Arc<Recording>, Case)> {
    let only = env::var("SKEP_ONLY").unwrap_or_default();
    let mut all = Vec::new();
    for scene in SCENES.iter().rev() {
        let recording = Arc::new(Recording::read(scene));
        let chosen = scene.cases().filter(|case| case.command.starts_with(&only));
        all.extend(chosen.map(|case| (scene, Arc::clone(&recording), case)));
    }
    all
}

/// Runs a command without a failure. On a busy computer, the second manager may answer before the first one, and is then asked what
/// was never recorded. So only reads that each run lacks count.
async fn replay(
    scene: &'static Scene,
    recording: &Arc<Recording>,
    command: &'static str,
) -> (Run, Arc<Answers>) {
    let mut tries_left = 3;
    loop {
        let answers = Answers::new(recording, None);
        let run = controller::run(scene, &answers, command).await;
        tries_left -= 1;
        if answers.unknown().is_empty() || tries_left == 0 {
            return (run, answers);
        }
    }
}

impl Baseline {
    async fn run((scene, recording, case): (&'static Scene, Arc<Recording>, Case)) -> Self {
        let (whole, answers) = replay(scene, &recording, case.command).await;
        Self { whole, scene, case, answers }
    }

    fn faults(&self) -> Vec<String> {
        let unknown =
            self.answers.unknown().into_iter().map(|read| format!("needs SKEP_RECORD=1 for {read}"));
        unknown.chain(judge::whole(&self.case, &self.whole)).map(|what| self.about(&what)).collect()
    }

    fn failures(&self) -> impl Iterator<Item = (&Self, Failure)> {
        self.answers
            .possible_failures(self.case.command == "plan")
            .into_iter()
            .map(move |failure| (self, failure))
    }

    async fn fault_with(&self, failure: Failure) -> Option<String> {
        let title = format!("without {failure}");
        let answers = Answers::new(&self.answers.recording, Some(failure));
        let run = controller::run(self.scene, &answers, self.case.command).await;
        judge::with_failure(&self.case, &self.whole, &run).map(|what| self.about(&format!("{title}: {what}")))
    }

    fn about(&self, what: &str) -> String {
        format!("{}: `skep {}` {what}", self.scene.name, self.case.command)
    }
}
