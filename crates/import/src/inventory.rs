//! Adds a stack to the text of an inventory. Everything else stays as the user wrote it.

use std::path::{Path, PathBuf};

use skep_inventory::yaml::{Dialect, documents};
use skep_inventory::{Surroundings, read, without_empty_end};

use crate::document::{Part, scalar};
use crate::stack::Imported;

/// The entry of `stacks` for the files in a folder, whose path is relative to the inventory's folder.
pub fn stack_entry(name: &str, folder: &Path, imported: &Imported) -> String {
    let paths = |files: &[String]| Part::list(files.iter().map(|file| path(folder.join(file))));
    let entry = Part::map([
        ("files", paths(&imported.compose_files)),
        ("env_files", paths(&imported.env_files)),
        ("compose_on", imported.compose_on.as_ref().map(|node| Part::text(&node.0)).unwrap_or_default()),
        ("folder", imported.folder.as_ref().map(path).unwrap_or_default()),
        ("needs", Part::list(imported.needs.iter().map(|stack| Part::text(stack)))),
    ]);
    format!("{}: {}", scalar(name), entry.line())
}

/// The entry of `stacks` for the user's own files.
pub fn entry_of_files(name: &str, files: &[PathBuf], env_files: &[PathBuf]) -> String {
    let paths = |files: &[PathBuf]| Part::list(files.iter().map(path));
    let entry = Part::map([("files", paths(files)), ("env_files", paths(env_files))]);
    format!("{}: {}", scalar(name), entry.line())
}

fn path(path: impl AsRef<Path>) -> Part {
    Part::Template(path.as_ref().display().to_string())
}

/// The text with one more stack. None unless it then means the old inventory and that stack, and nothing else.
pub fn with_stack(path: &Path, text: &str, name: &str, entry: &str) -> Option<String> {
    let new = inserted(text, entry)?;
    let file_of = |text: &str| Some(read(path, text, &Surroundings::of(path)).ok()?.file);
    let mut written = file_of(&new)?;
    let place = written.stacks.0.iter().position(|(other, _)| other.value == name)?;
    written.stacks.0.remove(place);
    (written == file_of(text)?).then_some(new)
}

/// The text in which a stack has one more file, beside its last one. None unless nothing else changes.
pub fn with_file(path: &Path, text: &str, stack: &str, name: &str) -> Option<String> {
    let file_of = |text: &str| Some(read(path, text, &Surroundings::of(path)).ok()?.file);
    let before = file_of(text)?;
    let added = scalar(before.stacks.get(stack)?.files.last()?.with_file_name(name).to_str()?);
    let root = documents(text, Dialect::Edited).ok()?.into_iter().next()?;
    let last = &root.get("stacks")?.get(stack)?.get("files")?.items().last()?.place.span;
    let start_of_line = text.get(..last.start)?.rsplit('\n').next()?;
    let eol = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let between = if start_of_line.trim() == "-" { format!("{eol}{start_of_line}") } else { ", ".to_owned() };
    let new = format!("{}{between}{added}{}", text.get(..last.end)?, text.get(last.end..)?);
    let mut after = file_of(&new)?;
    after.stacks.0.iter_mut().find(|(own, _)| own.value == stack)?.1.files.pop();
    (after == before).then_some(new)
}

/// In a block, the entry comes first: the end of the last entry may have comments that belong to the next key.
fn inserted(text: &str, entry: &str) -> Option<String> {
    let eol = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let at =
        |place: usize, added: String| Some(format!("{}{added}{}", text.get(..place)?, text.get(place..)?));
    let root = documents(text, Dialect::Edited).ok()?.into_iter().next()?;
    let Some(stacks) = root.entries().iter().find(|section| section.key == "stacks") else {
        let body = without_empty_end(text);
        let end = if body.ends_with('\n') { "" } else { eol };
        return at(body.len(), format!("{end}{eol}stacks:{eol}  {entry}{eol}"));
    };
    let (first, start) = (stacks.value.entries().first(), stacks.value.place.span.start);
    if text.get(start..)?.starts_with('{') {
        return at(start + 1, format!("{entry}{}", if first.is_some() { ", " } else { "" }));
    }
    let indent = text.get(..first?.place.span.start)?.rsplit('\n').next()?;
    let key = stacks.place.span.start;
    at(key + text.get(key..)?.find('\n')? + 1, format!("{indent}{entry}{eol}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stack_is_added_in_the_style_of_the_file() {
        let (nodes, new) = ("nodes: {n1: {address: 192.168.2.1, role: manager}}", "web: {files: [w.yml]}");
        for (before, after) in [
            ("\n", format!("\n\nstacks:\n  {new}\n")),
            ("", format!("\n\nstacks:\n  {new}\n")),
            ("\n---\n", format!("\n\nstacks:\n  {new}\n---\n")),
            ("\r\n", format!("\r\n\r\nstacks:\r\n  {new}\r\n")),
            ("\nstacks: {}\n", format!("\nstacks: {{{new}}}\n")),
            ("\nstacks: {a: {files: [a]}}\n", format!("\nstacks: {{{new}, a: {{files: [a]}}}}\n")),
            (
                "\nstacks:\n    # mine\n    a:\n        files: [a]\n",
                format!("\nstacks:\n    {new}\n    # mine\n    a:\n        files: [a]\n"),
            ),
        ] {
            let added = with_stack("cluster.yml".as_ref(), &format!("{nodes}{before}"), "web", new);
            assert_eq!(added, Some(format!("{nodes}{after}")), "{before:?}");
        }
        assert_eq!(with_stack("cluster.yml".as_ref(), &format!("{{{nodes}}}"), "web", new), None);
    }

    #[test]
    fn a_file_is_added_to_either_kind_of_list() {
        let text = |files: &str| {
            format!(
                "name: home\nnodes: {{n1: {{address: 192.0.2.1, role: manager}}}}\nstacks:\n  web:\n    files:{files}\n"
            )
        };
        for (before, after) in
            [(" ['a/b.yml']", " ['a/b.yml', a/c.yml]"), ("\n      - b.yml", "\n      - b.yml\n      - c.yml")]
        {
            assert_eq!(with_file(Path::new("cluster.yml"), &text(before), "web", "c.yml"), Some(text(after)));
        }
    }
}
