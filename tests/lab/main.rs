//! skep on real nodes: Debian with its own systemd, sshd, apt and Docker, in namespaces of this computer.
//!
//! `tests/tiers.txt` says which tests run when. If this computer cannot have a lab, each of them is reported as ignored,
//! with the reason. With `SKEP_REQUIRE=all`, that is a failure.

mod addresses;
mod advice;
mod advised;
mod audit_data;
mod audit_engine;
mod audit_host;
mod audit_kernel;
mod audit_network;
mod audit_nfs;
mod bare;
mod boot;
mod by_hand;
mod checker;
mod clones;
mod data;
mod deploys;
mod downloads;
mod due;
mod edge;
mod effect;
mod engine;
mod failing;
mod faults;
mod first_hour;
mod first_login;
mod flashed;
mod gate;
mod guides;
mod hardware;
mod harmless;
mod harness;
mod home;
mod hooks;
mod host_network;
mod import;
mod interrupted;
mod jobs;
mod journey;
mod laptop;
mod leaving;
mod lifecycle;
mod limit;
mod lives;
mod member_settings;
mod members;
mod metrics;
mod obstacles;
mod odd_managers;
mod only_own;
mod own_dns;
mod phone;
mod placed;
mod plugins;
mod power;
mod privilege;
mod processes;
mod projects;
mod pulls;
mod random;
mod reached;
mod registry;
mod repository;
mod rescue;
mod scan;
mod serve;
mod set_up;
mod stacks;
mod support;
mod survive;
mod swarm;
mod systems;
mod traits;
mod truthful;
mod undo;
mod volumes;
mod watch;
mod whole_output;

use std::process::ExitCode;
use std::time::Duration;

use harness::{Program, Suite};
use skep::lab;

/// Each test ends with the rules of the checker.
fn broken_at_the_end(bench: &support::Bench) -> Option<String> {
    checker::at_the_end(bench).map(|broken| broken.to_string())
}

fn main() -> ExitCode {
    // The long tests come first, and those that wait take turns with those that install packages.
    let rooms = [
        lives::trials(),
        home::trials(),
        own_dns::trials(),
        flashed::trials(),
        due::trials(),
        set_up::trials(),
        pulls::trials(),
        volumes::trials(),
        downloads::trials(),
        edge::trials(),
        addresses::trials(),
        power::trials(),
        hardware::trials(),
        gate::trials(),
        effect::trials(),
        projects::trials(),
        only_own::trials(),
        systems::trials(),
        watch::trials(),
        serve::trials(),
        jobs::trials(),
        metrics::trials(),
        members::trials(),
        advised::trials(),
        bare::trials(),
        first_hour::trials(),
        guides::trials(),
        whole_output::trials(Program::Lab),
        journey::trials(),
        lifecycle::trials(),
        leaving::trials(),
        limit::trials(),
        odd_managers::trials(),
        by_hand::trials(),
        member_settings::trials(),
        host_network::trials(),
        engine::trials(),
        rescue::trials(),
        survive::trials(),
        harmless::trials(),
        truthful::trials(),
        deploys::trials(),
        stacks::trials(),
        first_login::trials(),
        undo::trials(),
        reached::trials(),
        plugins::trials(),
        data::trials(),
        privilege::trials(),
        boot::trials(),
        faults::trials(),
        clones::trials(),
        interrupted::trials(),
        audit_network::trials(),
        audit_engine::trials(),
        placed::trials(),
        swarm::trials(),
        audit_nfs::trials(),
        audit_host::trials(),
        scan::trials(),
        hooks::trials(),
        import::trials(),
        obstacles::trials(),
        audit_kernel::trials(),
    ];
    harness::run(Suite {
        program: Program::Lab,
        tests: rooms.concat(),
        // `admission.rs` decides how many really run.
        most_at_once: (4 * harness::processors()).min(12),
        usual: Duration::from_secs(18),
        missing: || [lab::missing(), watch::missing()].concat(),
    })
}
