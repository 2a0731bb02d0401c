//! The promised items of the library keep their signatures, fields, variants and traits.
//!
//! `tests/cli/library.rs` lists them, and `tests/fixtures/library.txt` has their shapes. `SKEP_SHAPES_OF=FOLDER` writes that
//! file from the sources of a release.

mod modules;
mod shapes;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use self::modules::Modules;
use crate::files::root;

fn shapes_in(folder: &Path) -> BTreeSet<String> {
    let promised = fs::read_to_string(folder.join("tests/cli/library.rs")).unwrap();
    shapes::of(&Modules::of_workspace(folder), &promised)
}

#[test]
fn the_promised_items_have_their_shapes() {
    let file = root().join("tests/fixtures/library.txt");
    if let Some(release) = std::env::var_os("SKEP_SHAPES_OF") {
        fs::write(&file, String::from_iter(shapes_in(release.as_ref()).into_iter().map(|line| line + "\n")))
            .unwrap();
    }
    let promised = fs::read_to_string(file).unwrap();
    assert!(promised.lines().count() > 1000);
    let present = shapes_in(root());
    let broken = Vec::from_iter(promised.lines().filter(|line| !present.contains(*line)));
    assert!(
        broken.is_empty(),
        "these need an adapter, or the change needs another type:\n{}",
        broken.join("\n")
    );
}

const SAMPLE: &str = "
    pub use inner::*;
    mod other { pub struct Node; }
    mod inner {
        #[derive(Clone)]
        pub struct Node { pub name: String }
        pub struct Session { socket: u8 }
        pub enum Role { Manager, Worker { tasks: u8 } }
        pub trait Reporter { fn event(&self); }
        pub fn join(node: &Node) -> bool { true }
        mod methods {
            impl super::Node { pub fn leave(&self) {} }
            impl Default for crate::Role {}
        }
    }";

fn breaks(old: &str, new: &str) -> bool {
    assert!(SAMPLE.contains(old), "{old}");
    let shapes =
        |code| shapes::of(&Modules::of_text(code), "use skep::{Node, Reporter, Role, Session, join};");
    !shapes(SAMPLE).is_subset(&shapes(&SAMPLE.replace(old, new)))
}

#[test]
fn each_kind_of_break_is_found() {
    for (old, new) in [
        ("pub fn leave", "fn leave"),
        ("leave(&self)", "leave(&mut self)"),
        ("pub fn join", "pub async fn join"),
        ("node: &Node", "node: &crate::other::Node"),
        ("-> bool", "-> u8"),
        ("name: String", "name: String, pub port: u16"),
        ("name: String", "name: String, port: u16"),
        ("name: String", "name: Box<str>"),
        ("Manager,", "Manager, Leader,"),
        ("tasks: u8", "tasks: u8, cores: u8"),
        ("#[derive(Clone)]", ""),
        ("pub enum", "#[non_exhaustive] pub enum"),
        ("impl Default", "impl Drop"),
        ("fn event(&self);", "fn event(&self); fn end(&self);"),
    ] {
        assert!(breaks(old, new), "{old} to {new}");
    }
}

#[test]
fn what_no_program_can_see_may_change() {
    for (old, new) in [
        ("inner", "moved"),
        ("node: &Node", "one: &crate::Node,"),
        ("socket: u8", "a: u8, b: u8"),
        ("true", "false"),
    ] {
        assert!(!breaks(old, new), "{old} to {new}");
    }
}
