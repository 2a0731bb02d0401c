//! skep on machines with kernels of their own: what nodes that share this computer's kernel cannot show.
//!
//! Machines are emulated, so these tests take minutes. They run if `SKEP_MACHINES=1` or `SKEP_REQUIRE=all` is set, and are
//! listed as ignored otherwise.

mod board;
mod nfs;
#[expect(dead_code, reason = "what the tests on lab nodes need besides")]
#[path = "../lab/support.rs"]
mod support;
mod traps;
mod ways;

use std::fs;
use std::process::ExitCode;
use std::time::Duration;

use libtest_mimic::Arguments;
use skep::lab::{self, Arch};

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // Each test keeps about one processor busy.
    arguments.test_threads.get_or_insert(3);
    let left_out = (!arguments.list).then(left_out).flatten();
    if let Some(reason) = &left_out {
        eprintln!("left out: tests on machines: {reason}");
        if is_set("SKEP_REQUIRE", "all") {
            eprintln!("SKEP_REQUIRE=all: they should have run");
            return ExitCode::FAILURE;
        }
    } else if !arguments.list {
        support::remove_leftovers();
    }
    support::run(
        &arguments,
        [nfs::trials(), board::trials(), ways::trials()].concat(),
        USUAL,
        left_out.is_some(),
    )
}

/// How long it takes until one more test is done, on two processors.
const USUAL: Duration = Duration::from_secs(350);

/// Gives the machines of a lab `weight` times the processor time of other work, if there is not enough for all. They are
/// slow anyway, and would exceed time limits beside other tests.
fn prefer(bench: &support::Bench, weight: u32) {
    let pid = bench.lab().console("n2").expect("n2 is a machine").with_file_name("machine.pid");
    let pid = fs::read_to_string(pid).expect("the emulator has written its process ID");
    let groups = fs::read_to_string(format!("/proc/{}/cgroup", pid.trim())).expect("the emulator runs");
    let lab =
        groups.split('/').find(|group| group.starts_with("skep-lab-")).expect("the lab has a control group");
    // One of them exists, depending on the version of cgroups.
    let _ = fs::write(format!("/sys/fs/cgroup/{lab}/cpu.weight"), (100 * weight).to_string());
    let _ = fs::write(format!("/sys/fs/cgroup/cpu/{lab}/cpu.shares"), (1024 * weight).to_string());
}

fn is_set(name: &str, value: &str) -> bool {
    std::env::var(name).is_ok_and(|is| is == value)
}

/// Why no machine can or shall run here, after installing what one needs.
fn left_out() -> Option<String> {
    if !is_set("SKEP_MACHINES", "1") && !is_set("SKEP_REQUIRE", "all") {
        return Some("they take minutes; SKEP_MACHINES=1 runs them".to_owned());
    }
    if let Some(reason) = lab::unavailable() {
        return Some(reason);
    }
    let mut missing = lab::missing();
    missing.extend(lab::missing_for(&[Arch::Amd64, Arch::Arm64]));
    support::install(&missing, "machines need")
}
