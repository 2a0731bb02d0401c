//! skep on real nodes: Debian with its own systemd, sshd, apt and Docker, in namespaces of this computer.
//!
//! Each module is a group of `tests/tiers.txt`, except `common`, `harness` and `support`. That file says which tests run when.
//! If this computer cannot have a lab, each of them is reported as ignored,
//! with the reason. With `SKEP_REQUIRE=all`, that is a failure.

mod addresses;
mod advice;
mod audit;
mod boards;
mod card;
mod common;
mod cuts;
mod downloads;
mod edge;
mod effect;
mod engine;
mod failing;
mod folders;
mod gate;
mod guides;
mod hardware;
mod harness;
mod heirs;
mod history;
mod hosts;
mod import;
mod interruptions;
mod jobs;
mod lives;
mod lost;
mod past;
mod power;
mod projects;
mod release;
mod releases;
mod rescue;
mod serve;
mod settings;
mod stacks;
mod standby;
mod support;
mod swarm;
mod updates;
mod volumes;

use std::process::ExitCode;
use std::time::Duration;

use harness::{Program, Suite};
use skep_lab as lab;

/// Each test ends with the rules of the checker.
fn broken_at_the_end(bench: &support::Bench) -> Option<String> {
    common::checker::at_the_end(bench).map(|broken| broken.to_string())
}

fn main() -> ExitCode {
    // The long tests come first, and those that wait take turns with those that install packages.
    let groups = [
        lives::trials(),
        card::trials(),
        heirs::trials(),
        releases::trials(),
        edge::trials(),
        volumes::trials(),
        history::trials(),
        standby::trials(),
        updates::trials(),
        cuts::trials(),
        failing::trials(),
        lost::trials(),
        downloads::trials(),
        addresses::trials(),
        power::trials(),
        hardware::trials(),
        gate::trials(),
        effect::trials(),
        projects::trials(),
        folders::trials(),
        serve::trials(),
        release::trials(),
        jobs::trials(),
        swarm::trials(),
        advice::trials(),
        hosts::trials(),
        boards::trials(),
        guides::trials(),
        rescue::trials(),
        past::trials(),
        settings::trials(),
        engine::trials(),
        interruptions::trials(),
        stacks::trials(),
        audit::trials(),
        import::trials(),
    ];
    harness::run(Suite {
        program: Program::Lab,
        tests: groups.concat(),
        // `admission.rs` decides how many really run.
        most_at_once: (4 * harness::processors()).min(12),
        usual: Duration::from_secs(18),
        missing: || [lab::missing(), serve::watch::missing()].concat(),
    })
}
