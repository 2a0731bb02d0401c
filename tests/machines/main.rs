//! skep on machines with kernels of their own: what nodes that share this computer's kernel cannot show.
//!
//! Machines are emulated, so these tests take minutes. `tests/tiers.txt` says when they run. Their containers have no
//! network of their own unless a test is about that, because it would cost more than all the rest of a start.

mod addresses;
mod board;
mod card;
mod common;
mod edge;
mod first_hour;
mod hardware;
#[path = "../lab/harness.rs"]
mod harness;
mod import;
mod lost;
mod nas;
mod nfs;
mod outage;
mod shared_project;
mod squash;
#[expect(dead_code, reason = "what the tests on lab nodes need besides")]
#[path = "../lab/support.rs"]
mod support;
mod traps;
mod ways;
#[path = "../lab/guides/whole_output.rs"]
mod whole_output;

use std::process::ExitCode;
use std::time::Duration;

use harness::{Program, Suite};
use skep_lab::{self as lab, Arch};

/// The checker reads nodes through `/proc`, which does not show the inside of a machine.
fn broken_at_the_end(_: &support::Bench) -> Option<String> {
    None
}

fn main() -> ExitCode {
    harness::run(Suite {
        program: Program::Machines,
        tests: [
            nfs::trials(),
            squash::trials(),
            nas::trials(),
            shared_project::trials(),
            outage::trials(),
            card::trials(),
            lost::trials(),
            import::trials(),
            addresses::trials(),
            first_hour::trials(),
            board::trials(),
            edge::trials(),
            hardware::trials(),
            whole_output::trials(Program::Machines),
        ]
        .concat(),
        // Each test keeps about one processor busy. With less, Docker and systemd exceed their own time limits.
        most_at_once: harness::processors(),
        usual: Duration::from_secs(300),
        missing: || [lab::missing(), lab::missing_for(&[Arch::Amd64, Arch::Arm64])].concat(),
    })
}
