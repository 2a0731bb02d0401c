//! Sums up what `cargo test` has left out. Cargo tests packages in the order of their names, so this one comes last.

#[expect(dead_code, reason = "the other programs write the list")]
#[path = "../../tests/support/left_out.rs"]
mod left_out;

use std::collections::BTreeSet;
use std::fs;

fn main() {
    let Ok(list) = fs::read_to_string(left_out::list()) else { return };
    eprintln!("\nSome tests have not run whole, although they count as passed. This computer lacks:");
    for what in BTreeSet::from_iter(list.lines()) {
        eprintln!("{:>5} × {what}", list.lines().filter(|line| *line == what).count());
    }
    eprintln!("As root on Debian, `cargo test` installs missing packages by itself.\n");
    fs::remove_file(left_out::list()).expect("the list is removed");
}
