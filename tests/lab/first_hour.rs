//! `docs/first-hour.md` on three boards.

use std::env::consts::ARCH;

use super::laptop::{self, Laptop};
use super::support::{Bench, Test, controller};

pub(crate) fn trials() -> Vec<Test> {
    vec![("the_first_hour_goes_as_its_page_says", first_hour)]
}

fn first_hour() {
    let mut bench = Bench::up("first-hour", laptop::spec());
    bench.grow(4, false);
    let (skep, agent) = (controller(), controller().with_file_name("skep-agent"));
    let files = [(skep.as_path(), "bin/skep"), (&agent, "bin/skep-agent")];
    let files: Vec<_> = files.into_iter().filter(|(file, _)| file.exists()).collect();
    let laptop = Laptop::new(&bench, &files, &["n2", "n3", "n4"]);
    laptop.publish(laptop::NODE, if ARCH == "x86_64" { "amd64" } else { "arm64" }, "1");

    laptop.follow_and_compare("Write the inventory");
    laptop.follow_and_compare("Make the swarm");
    laptop.assert_boards_are_closed();
    assert_eq!(bench.members("n2"), ["n1 Ready Leader", "n2 Ready Reachable", "n3 Ready Reachable"]);
    laptop.follow_and_compare("Run a page");
    laptop.follow_and_compare("Look at it");
}
