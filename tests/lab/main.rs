//! skep on real nodes: Debian with its own systemd, sshd, apt and Docker, in namespaces of this computer.
//!
//! Where this computer can have no lab, each test is told as ignored with the reason; with `SKEP_REQUIRE=all` that is
//! a failure.

mod audit_data;
mod audit_engine;
mod audit_host;
mod audit_kernel;
mod audit_network;
mod audit_nfs;
mod bare;
mod boot;
mod clones;
mod data;
mod deploys;
mod downloads;
mod engine;
mod faults;
mod first_login;
mod harmless;
mod hooks;
mod interrupted;
mod lifecycle;
mod members;
mod obstacles;
mod placed;
mod plugins;
mod privilege;
mod processes;
mod random;
mod reached;
mod registry;
mod repository;
mod rescue;
mod scan;
mod serve;
mod stacks;
mod support;
mod survive;
mod swarm;
mod systems;
mod truthful;
mod undo;
mod volumes;
mod watch;

use std::process::ExitCode;
use std::time::Duration;

use libtest_mimic::Arguments;
use skep::lab;

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // The most tests at a time; `admission.rs` decides how many really run.
    arguments.test_threads.get_or_insert((4 * support::processors()).min(12));
    let left_out = (!arguments.list).then(left_out).flatten();
    if let Some(reason) = &left_out {
        eprintln!("left out: tests on lab nodes: {reason}");
        if std::env::var("SKEP_REQUIRE").is_ok_and(|required| required == "all") {
            eprintln!("SKEP_REQUIRE=all: they should have run");
            return ExitCode::FAILURE;
        }
    } else if !arguments.list {
        support::remove_leftovers();
    }
    // The long tests come first, and those that wait take turns with those that install packages.
    let rooms = [
        random::trials(),
        volumes::trials(),
        downloads::trials(),
        systems::trials(),
        watch::trials(),
        serve::trials(),
        members::trials(),
        bare::trials(),
        lifecycle::trials(),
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
        obstacles::trials(),
        audit_kernel::trials(),
    ];
    support::run(&arguments, rooms.concat(), USUAL, left_out.is_some())
}

/// How long it takes until one more test is done, on two processors.
const USUAL: Duration = Duration::from_secs(18);

/// Why no lab can run here, after installing what one needs.
fn left_out() -> Option<String> {
    if let Some(reason) = lab::unavailable() {
        return Some(reason);
    }
    support::install(&[lab::missing(), watch::missing()].concat(), "these tests need")
}
