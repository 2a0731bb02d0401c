//! Reads small files and folders. What cannot be read is empty.

use std::collections::BTreeMap;
use std::fs;

use crate::host::mounts::{Row, rows};
use crate::host::{Host, text};

/// The names in a folder, sorted.
pub(super) fn names_in(host: &Host, folder: &str) -> Vec<String> {
    let entries = fs::read_dir(host.path(folder)).into_iter().flatten().flatten();
    let mut names: Vec<_> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort_unstable();
    names
}

/// The text of a file with one value, without the blanks around it.
pub(super) fn value(host: &Host, path: &str) -> String {
    text(host, path).trim().to_owned()
}

/// The mount table of a process, or of `self`.
pub(super) fn mount_table(host: &Host, process: &str) -> Vec<Row> {
    rows(&text(host, &format!("/proc/{process}/mountinfo"))).collect()
}

/// The names that pass a test.
pub(super) fn those<'n, C: FromIterator<String>>(
    names: impl IntoIterator<Item = &'n str>,
    test: impl Fn(&str) -> bool,
) -> C {
    names.into_iter().filter(|name| test(name)).map(str::to_owned).collect()
}

/// The paths of the `*.conf` files in these folders, by name. A file hides files of the same name in later folders.
pub(super) fn drop_ins(host: &Host, folders: &[String]) -> impl Iterator<Item = String> + use<> {
    let mut files = BTreeMap::new();
    for folder in folders.iter().rev() {
        for name in names_in(host, folder).into_iter().filter(|name| name.ends_with(".conf")) {
            files.insert(name.clone(), format!("{folder}/{name}"));
        }
    }
    files.into_values()
}
