//! The Rust files of this repository, for tests that read them.

use std::fs;
use std::path::{Path, PathBuf};

pub(crate) fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// All Rust files below a folder.
pub(crate) fn sources(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let (folders, files): (Vec<_>, Vec<_>) = entries.partition(|path| path.is_dir());
    let rust = files.into_iter().filter(|path| path.extension().is_some_and(|extension| extension == "rs"));
    rust.chain(folders.iter().flat_map(|folder| sources(folder))).collect()
}

/// The folder `src` of each crate of the product, from the root.
pub(crate) fn crates() -> Vec<String> {
    let names = fs::read_dir(root().join("crates")).unwrap().map(|entry| entry.unwrap().file_name());
    let all = names.map(|name| format!("crates/{}/src", name.display()));
    let mut all: Vec<_> = all.chain(["src", "agent/src"].map(str::to_owned)).collect();
    all.sort();
    all
}

/// The sources of all these crates without their tests: the path from the root, and the text.
pub(crate) fn code() -> Vec<(String, String)> {
    const FOR_TESTS: [&str; 7] =
        ["/tests", "/world.rs", "/audited.rs", "/samples.rs", "/fake.rs", "/systems.rs", "/steps/model"];
    let read = |path: PathBuf| {
        let file = path.strip_prefix(root()).unwrap().display().to_string();
        let text = fs::read_to_string(&path).unwrap();
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned();
        (!FOR_TESTS.iter().any(|part| file.contains(part))).then_some((file, code))
    };
    let mut all: Vec<_> =
        crates().iter().flat_map(|src| sources(&root().join(src))).filter_map(read).collect();
    all.sort();
    all
}
