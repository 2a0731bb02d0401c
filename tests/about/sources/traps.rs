//! `docs/contributing/traps.md` has one row a trap, `tests/traps.txt` names the tests of each, and every test and file named exists.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use crate::files::{crates, root, sources};

const PAGE: &str = include_str!("../../../docs/contributing/traps.md");
const PROOFS: &str = include_str!("../../traps.txt");

/// How many traps there are.
const TRAPS: usize = 178;

/// A line of `traps.txt`.
struct Proof {
    number: usize,
    /// Tests, and the files that they read.
    names: Vec<&'static str>,
    comment: &'static str,
}

fn proofs() -> Vec<Proof> {
    PROOFS.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(proof).collect()
}

fn proof(line: &'static str) -> Proof {
    let (words, comment) = line.split_once('#').unwrap_or((line, ""));
    let mut words = words.split_whitespace();
    let number = words.next().and_then(|word| word.parse().ok());
    let number = number.unwrap_or_else(|| panic!("a line without a number: {line}"));
    Proof { number, names: words.collect(), comment: comment.trim() }
}

/// The number of a row of the page; `None` if the line is not a row.
fn row(line: &str) -> Option<usize> {
    let cells: Vec<_> = line.strip_prefix('|')?.split('|').map(str::trim).collect();
    let number = cells[0].parse().ok()?;
    let [_, trap, answer, ""] = cells[..] else { panic!("{number} does not have three cells: {line}") };
    assert!(!trap.is_empty() && !answer.is_empty(), "{line}");
    Some(number)
}

fn is_file(name: &str) -> bool {
    name.contains('/')
}

/// Whether a text has a function of that name that is a test.
fn has_test(text: &str, name: &str) -> bool {
    let function = format!("fn {name}(");
    let mut is_test = false;
    for line in text.lines().map(str::trim) {
        if line.contains(&function) {
            return is_test;
        }
        match line {
            _ if line.starts_with("#[") => is_test |= line.contains("test"),
            _ if line.starts_with("//") => {}
            _ => is_test = false,
        }
    }
    false
}

/// A unit test by its whole name: `audit::clock::tests::clocks_that_differ`.
fn is_unit_test(module: &str, name: &str) -> bool {
    let path = module.replace("::", "/");
    // The first part is a module of a crate, or the crate itself.
    let (first, rest) = path.split_once('/').unwrap_or((&path, ""));
    let inside = crates().into_iter().map(|src| root().join(src).join(&path));
    let paths: Vec<_> = inside.chain([root().join(format!("crates/{first}/src/{rest}"))]).collect();
    let files = |path: &PathBuf| {
        // `mod tests` may stand at the end of its module's own file.
        let parent = path.parent().filter(|_| path.ends_with("tests"));
        let within = parent.map(|module| [module.with_extension("rs"), module.join("lib.rs")]);
        [path.with_extension("rs")].into_iter().chain(within.into_iter().flatten())
    };
    let mut texts = paths.iter().flat_map(files).filter_map(|file| fs::read_to_string(file).ok());
    texts.any(|text| has_test(&text, name))
}

/// A test of `tests`; those on lab nodes and machines are listed by name.
fn is_integration_test(name: &str) -> bool {
    static TEXTS: LazyLock<Vec<(bool, String)>> = LazyLock::new(|| {
        let nodes = ["lab", "machines"].map(|folder| root().join("tests").join(folder));
        let on_nodes = |path: &Path| nodes.iter().any(|folder| path.starts_with(folder));
        let read = |path: PathBuf| (on_nodes(&path), fs::read_to_string(path).unwrap());
        let folders = crates().into_iter().map(|src| root().join(src).with_file_name("tests"));
        folders.filter(|folder| folder.is_dir()).flat_map(|folder| sources(&folder)).map(read).collect()
    });
    let listed = format!("\"{name}\",");
    TEXTS.iter().any(|(on_nodes, text)| has_test(text, name) || (*on_nodes && text.contains(&listed)))
}

#[test]
fn each_trap_has_a_row_and_a_line() {
    let all: Vec<_> = (1..=TRAPS).collect();
    let mut rows: Vec<_> = PAGE.lines().filter_map(row).collect();
    rows.sort_unstable();
    assert_eq!(rows, all, "docs/contributing/traps.md");
    assert_eq!(proofs().iter().map(|proof| proof.number).collect::<Vec<_>>(), all, "tests/traps.txt");
}

#[test]
fn each_line_names_a_test_or_gives_the_reason() {
    for Proof { number, names, comment } in proofs() {
        let has_test = names.iter().any(|name| !is_file(name));
        let has_reason = names.is_empty() && !comment.is_empty();
        assert!(has_test || has_reason, "{number}: neither a test nor a reason");
    }
}

#[test]
fn each_test_and_file_that_is_named_exists() {
    let exists = |name: &str| match name.rsplit_once("::") {
        _ if is_file(name) => root().join(name).exists(),
        Some((module, name)) => is_unit_test(module, name),
        None => is_integration_test(name),
    };
    let mut missing = Vec::new();
    for Proof { number, names, .. } in proofs() {
        let unknown = names.into_iter().filter(|name| !exists(name));
        missing.extend(unknown.map(|name| format!("{number}: {name}")));
    }
    assert!(missing.is_empty(), "tests/traps.txt names what does not exist: {missing:#?}");
}

#[test]
fn what_is_no_test_is_not_taken_for_one() {
    let text = "#[test]\n/// Why.\nfn one() {}\nfn two() {}\n#[tokio::test]\nasync fn three() {}\n#[inline]\nfn four() {}\n";
    let found = ["one", "two", "three", "four", "five"].map(|name| has_test(text, name));
    assert_eq!(found, [true, false, true, false, false]);
    assert!(!is_unit_test("audit::clock::tests", "off_by") && !is_integration_test("each_trap"));
}
