//! `docs/first-hour.md` on three boards.

use std::env::consts::ARCH;

use regex_lite::Regex;

use super::laptop::{self, Laptop};
use super::support::{Bench, Test, controller};

pub(crate) fn trials() -> Vec<Test> {
    vec![("the_first_hour_goes_as_its_page_says", first_hour)]
}

/// What differs between two runs: times, sizes, versions, fingerprints, and the name of the swarm.
const VARIES: &str = r"SHA256:\S+|home-\w{4}|\d+(\.\d+)* ?(ms\b|s\b|[MG]iB|%)|\d+\.\d+\.\d+\+\S+";

fn first_hour() {
    let mut bench = Bench::up("first-hour", laptop::spec());
    bench.grow(4, false);
    let (skep, agent) = (controller(), controller().with_file_name("skep-agent"));
    let files = [(skep.as_path(), "bin/skep"), (&agent, "bin/skep-agent")];
    let files: Vec<_> = files.into_iter().filter(|(file, _)| file.exists()).collect();
    let laptop = Laptop::new(&bench, &files, &["n2", "n3", "n4"]);
    laptop.publish(laptop::NODE, if ARCH == "x86_64" { "amd64" } else { "arm64" }, "1");

    compare(laptop.follow("Write the inventory"));
    compare(laptop.follow("Make the swarm"));
    laptop.assert_boards_are_closed();
    assert_eq!(bench.members("n2"), ["n1 Ready Leader", "n2 Ready Reachable", "n3 Ready Reachable"]);
    compare(laptop.follow("Run a page"));
    compare(laptop.follow("Look at it"));
}

/// Asserts that the page shows what the commands have printed. `…` stands for what it leaves out.
fn compare(outputs: Vec<(String, String)>) {
    for (shown, printed) in outputs {
        let all = comparable(&printed);
        let missing: Vec<_> =
            shown.split(['\n', '…']).filter(|part| !all.contains(&comparable(part))).collect();
        assert!(!shown.trim().is_empty(), "the page shows nothing of:\n{printed}");
        assert!(missing.is_empty(), "the page shows {missing:#?}, but the command has printed:\n{printed}");
    }
}

fn comparable(text: &str) -> String {
    let masked = Regex::new(VARIES).expect("it is valid").replace_all(text, "#");
    masked.split_whitespace().collect::<Vec<_>>().join(" ")
}
