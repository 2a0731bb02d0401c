//! Runs the tests on lab nodes or on machines: chooses them, installs what they need, and shows the progress.

#[path = "harness/admission.rs"]
mod admission;
#[path = "harness/selection.rs"]
mod selection;
#[path = "harness/timing.rs"]
mod timing;

use std::process::ExitCode;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use admission::Admission;
use libtest_mimic::{Arguments, Trial};
pub(crate) use selection::Program;
use selection::{Selection, select};
use skep_lab::{self as lab, Package};
use timing::Timing;

use crate::support::{self, Test};

/// The tests of a program.
pub(crate) struct Suite {
    pub(crate) program: Program,
    pub(crate) tests: Vec<Test>,
    pub(crate) most_at_once: usize,
    /// How long it takes until one more test is done, on two processors.
    pub(crate) usual: Duration,
    /// The packages that this computer lacks for them.
    pub(crate) missing: fn() -> Vec<Package>,
}

pub(crate) fn run(suite: Suite) -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(suite.most_at_once);
    let Selection { tests, is_plain } = match select(suite.program, &arguments, suite.tests) {
        Ok(selection) => selection,
        Err(problem) => {
            eprintln!("error: {problem}");
            return ExitCode::FAILURE;
        }
    };
    let needs_nodes = !arguments.list && !tests.is_empty();
    let left_out = needs_nodes.then(|| prepare(suite.missing).err()).flatten();
    if let Some(reason) = &left_out {
        eprintln!("left out: tests on nodes: {reason}");
        if must_run_all() {
            eprintln!("SKEP_REQUIRE=all: they should have run");
            return ExitCode::FAILURE;
        }
    }
    let total = if needs_nodes && left_out.is_none() {
        tests.iter().filter(|(name, _)| has_sources(name)).count()
    } else {
        0
    };
    let timing = Arc::new(Timing::begin(total, suite.usual));
    let admission = Arc::new(Admission::new(2 * processors()));
    let trial = |(name, test): Test| {
        let (timing, admission) = (Arc::clone(&timing), Arc::clone(&admission));
        let run = move || {
            admission.run(|| timing.measure(name, test));
            Ok(())
        };
        if needs_nodes && !has_sources(name) {
            eprintln!("left out: {name}: this computer has no apt sources for that release; see docs/lab.md");
        }
        Trial::test(name, run).with_ignored_flag(left_out.is_some() || !has_sources(name))
    };
    let conclusion = libtest_mimic::run(&arguments, tests.into_iter().map(trial).collect());
    timing.end();
    if is_plain && suite.program == Program::Lab {
        eprintln!("{}\n", about_the_tests::not_run());
    }
    conclusion.exit_code()
}

/// Few computers have the sources of two distributions. So a test on Ubuntu may be left out, also with `SKEP_REQUIRE`.
fn has_sources(test: &str) -> bool {
    test.split_once("_on_ubuntu_").is_none_or(|(_, release)| {
        let search = ["-rqsw", release, "/etc/apt/sources.list", "/etc/apt/sources.list.d"];
        std::process::Command::new("grep").args(search).status().is_ok_and(|status| status.success())
    })
}

/// Installs what is missing, and removes the labs of killed tests. Fails if this computer cannot have a lab.
fn prepare(missing: fn() -> Vec<Package>) -> Result<(), String> {
    lab::unavailable().map_or(Ok(()), Err)?;
    let missing = missing();
    if !missing.is_empty() {
        eprintln!("installing what these tests need: {missing:?}");
        lab::install(&missing, &mut |_| {}).map_err(|error| error.to_string())?;
    }
    support::remove_leftovers();
    Ok(())
}

/// Whether a part that cannot run here is a failure.
pub(crate) fn must_run_all() -> bool {
    std::env::var("SKEP_REQUIRE").is_ok_and(|required| required == "all")
}

pub(crate) fn processors() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}
