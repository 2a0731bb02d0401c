//! Changes an inventory's text: adds and removes nodes, and changes their roles. Everything else stays as the user wrote
//! it: comments, order, style.

mod change;
mod clients;
mod outline;

use std::path::Path;

use self::outline::{Form, Outline, WrittenNode, outline};
use super::HostArg;
use super::address::machine;
use super::diagnostic::Diagnostics;
use super::file::{self, File};
use super::load::{Loaded, Surroundings, read};
use super::located_value::Spot;
use super::model::{Inventory, Role};
use super::parse::parse;
use super::yaml::scalar;

pub use change::{HostName, add_first_login};
pub use change::{remove_node, set_host, set_role};
pub use clients::add_to_clients;

/// A node to add. Missing values come from the inventory's defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewNode {
    /// Its name; [`free_name`] finds one.
    pub name: String,
    /// Its address, user and port.
    pub at: HostArg,
    /// Role in the swarm.
    pub role: Option<Role>,
}

/// Why an inventory was not changed.
#[derive(Debug, thiserror::Error)]
pub enum EditError {
    /// The inventory has errors, before or after the change.
    #[error("the inventory stays as it is, because it has errors or would have them:\n{0}")]
    Invalid(Diagnostics),
    /// The inventory has no node with this name.
    #[error("the inventory has no node `{0}`")]
    Unknown(String),
    /// skep cannot change a text safely that is written like this.
    #[error("cannot find the place of `{name}` in this file; {change} by hand, then run `skep up`")]
    ByHand {
        /// The node.
        name: String,
        /// What to do.
        change: String,
    },
    /// There is already a node with this name.
    #[error("there is already a node `{0}`; choose another name with `--name`")]
    NameTaken(String),
    /// There is already a node with this address.
    #[error("`{node}` already has the address {address}; `skep up --limit {node}` sets it up")]
    AddressTaken {
        /// The address.
        address: String,
        /// The node that has it.
        node: String,
    },
    /// skep cannot add a node safely to a text that is written like this.
    #[error("cannot find the place for `{name}` in this file; add this line by hand under `nodes`: {line}")]
    NoPlace {
        /// The new node.
        name: String,
        /// What to add.
        line: String,
    },
}

/// Returns the text with the node at the end of `nodes`, in the style of the other nodes. `path` is for messages.
///
/// # Errors
/// See [`EditError`]. skep reads the new text again before returning it: it must contain the old inventory and the new
/// node, and nothing else.
pub fn add_node(path: &Path, text: &str, node: &NewNode) -> Result<String, EditError> {
    let Loaded { inventory: old, file, .. } = load(path, text)?;
    refuse_taken(&old, &file, node)?;
    let outline = outline(text);
    let no_place = || {
        let line = match outline.as_ref().map(|outline| outline.form) {
            Some(Form::List) => format!("- {}", flow_entry(node, "", Form::List)),
            _ => flow_entry(node, "", Form::Mapping),
        };
        EditError::NoPlace { name: node.name.clone(), line }
    };
    let new = outline.as_ref().and_then(|outline| insert(text, outline, node));
    confirm(path, new, &with(file, node), no_place)
}

/// Checks a text. Paths in it do not matter here.
fn load(path: &Path, text: &str) -> Result<Loaded, EditError> {
    read(path, text, &Surroundings::any()).map_err(EditError::Invalid)
}

/// Returns the new text if it says what is wanted and has no errors. `no_place` is the error if it says anything else.
fn confirm(
    path: &Path,
    new: Option<String>,
    wanted: &File,
    no_place: impl Fn() -> EditError,
) -> Result<String, EditError> {
    let new = new.ok_or_else(&no_place)?;
    match parse(&new) {
        Ok(written) if written == *wanted => load(path, &new).map(|_| new),
        _ => Err(no_place()),
    }
}

fn refuse_taken(old: &Inventory, file: &File, node: &NewNode) -> Result<(), EditError> {
    if old.nodes.iter().any(|other| other.name.0 == node.name) {
        return Err(EditError::NameTaken(node.name.clone()));
    }
    let new = machine(&node.at.host, node.at.port.or(file.defaults.port.as_deref().copied()));
    let same = old.nodes.iter().find(|other| machine(&other.address, other.login.port) == new);
    same.map_or(Ok(()), |other| {
        Err(EditError::AddressTaken { address: node.at.host.clone(), node: other.name.0.clone() })
    })
}

/// What the file must contain afterwards.
fn with(mut file: File, node: &NewNode) -> File {
    let spot = |text: &String| Spot::new(text.clone(), 0..0);
    let added = file::NodeKeys {
        address: Some(spot(&node.at.host)),
        role: node.role,
        user: node.at.user.as_ref().map(spot),
        port: node.at.port.map(|port| Spot::new(port, 0..0)),
        ..file::NodeKeys::default()
    };
    if let Some(nodes) = &mut file.nodes {
        nodes.value.0.push((spot(&node.name), added));
    }
    file
}

fn insert(text: &str, outline: &Outline, node: &NewNode) -> Option<String> {
    match (outline.flow, outline.entries.last()) {
        (false, last) => insert_in_block(text, outline, last?, node),
        (true, Some(last)) => insert_in_flow(text, outline, last, node),
        (true, None) => {
            let at = outline.braces.start + 1;
            Some(format!("{}{}{}", &text[..at], flow_entry(node, "", outline.form), &text[at..]))
        }
    }
}

fn insert_in_block(text: &str, outline: &Outline, last: &WrittenNode, node: &NewNode) -> Option<String> {
    let eol = line_end_of(text);
    let before = before(text, last.start);
    // In a list, `- ` stands before each node.
    let indent = if outline.form == Form::List { before.trim_end().strip_suffix('-')? } else { before };
    if !is_blank(indent) {
        return None;
    }
    let mut at = next_line(text, last.end);
    at += deeper_comments(&text[at..], indent.len());
    let name = scalar(&node.name);
    let written = match last.block(text) {
        Some(_) if outline.form == Form::List => {
            format!("name: {name}{}", lines(node, &" ".repeat(before.len()), eol))
        }
        Some(inner) => format!("{name}:{}", lines(node, indent_at(text, inner)?, eol)),
        None => flow_entry(node, padding(&text[last.start..last.end]), outline.form),
    };
    let gap = if blank_line_before(text, &outline.entries) { eol } else { "" };
    Some(if text[..at].ends_with('\n') {
        format!("{}{gap}{before}{written}{eol}{}", &text[..at], &text[at..])
    } else {
        format!("{text}{eol}{gap}{before}{written}")
    })
}

fn insert_in_flow(text: &str, outline: &Outline, last: &WrittenNode, node: &NewNode) -> Option<String> {
    let closing = outline.braces.end.checked_sub(1)?;
    let written = flow_entry(node, padding(&text[last.start..last.end]), outline.form);
    // Ignore a comma in a comment.
    let tail = text[last.end..closing].split('#').next().unwrap_or_default();
    let comma = tail.find(',').map(|at| last.end + at);
    let after = comma.map_or(last.end, |at| at + 1);
    let (left, comma) = (&text[..last.end], if comma.is_some() { &text[last.end..after] } else { "," });
    let Some(indent) = indent_at(text, last.start) else {
        return Some(format!("{left}, {written}{}", &text[last.end..]));
    };
    // Each node has its own line, so the new one gets one too: below the last node and the rest of its line.
    let eol = line_end_of(text);
    let rest_of_line =
        text[after..closing].find('\n').map_or("", |newline| text[after..after + newline].trim_end());
    let trailing = if after > last.end { "," } else { "" };
    let tail = &text[after + rest_of_line.len()..];
    Some(format!("{left}{comma}{rest_of_line}{eol}{indent}{written}{trailing}{tail}"))
}

fn line_end_of(text: &str) -> &'static str {
    if text.contains("\r\n") { "\r\n" } else { "\n" }
}

/// Where the line after `at` begins.
fn next_line(text: &str, at: usize) -> usize {
    text[at..].find('\n').map_or(text.len(), |newline| at + newline + 1)
}

/// The part of the line before `at`.
fn before(text: &str, at: usize) -> &str {
    let before = &text[..at];
    before.rfind('\n').map_or(before, |newline| &before[newline + 1..])
}

fn is_blank(text: &str) -> bool {
    text.chars().all(|c| c == ' ')
}

/// The spaces before `at`. None if its line has anything else before it.
fn indent_at(text: &str, at: usize) -> Option<&str> {
    Some(before(text, at)).filter(|line| is_blank(line))
}

/// Length of the comment lines that are indented deeper than a node's name: they belong to the node above.
fn deeper_comments(text: &str, indent: usize) -> usize {
    let deeper = |line: &&str| {
        let comment = line.trim_start_matches(' ');
        comment.starts_with('#') && line.len() - comment.len() > indent
    };
    text.split_inclusive('\n').take_while(deeper).map(str::len).sum()
}

fn blank_line_before(text: &str, entries: &[WrittenNode]) -> bool {
    let [.., before, last] = entries else { return false };
    text[before.end..last.start].replace("\r\n", "\n").contains("\n\n")
}

/// The space after an opening brace, as in the neighbouring node.
fn padding(neighbour: &str) -> &'static str {
    if neighbour.contains("{ ") { " " } else { "" }
}

fn fields(node: &NewNode) -> Vec<(&'static str, String)> {
    let mut fields = vec![("address", scalar(&node.at.host))];
    fields.extend(node.role.map(|role| ("role", role.to_string())));
    fields.extend(node.at.user.as_ref().map(|user| ("user", scalar(user))));
    fields.extend(node.at.port.map(|port| ("port", port.to_string())));
    fields
}

/// The node on one line. In a list, the name is one of its fields.
fn flow_entry(node: &NewNode, padding: &str, form: Form) -> String {
    let fields: Vec<_> = fields(node).into_iter().map(|(key, value)| format!("{key}: {value}")).collect();
    let (name, fields) = (scalar(&node.name), fields.join(", "));
    match form {
        Form::List => format!("{{{padding}name: {name}, {fields}{padding}}}"),
        Form::Mapping => format!("{name}: {{{padding}{fields}{padding}}}"),
    }
}

fn lines(node: &NewNode, inner: &str, eol: &str) -> String {
    fields(node).into_iter().map(|(key, value)| format!("{eol}{inner}{key}: {value}")).collect()
}

/// A name that is not in `names`: the last name with a higher number (`n4` after `n3`), else `n` and a number.
pub fn free_name<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.into_iter().collect();
    let digits = |name: &str| name.len() - name.trim_end_matches(|c: char| c.is_ascii_digit()).len();
    let last = names.last().copied().unwrap_or("n0");
    let (stem, number) = last.split_at(last.len() - digits(last));
    let (stem, width, start) = match number.parse::<u64>() {
        Ok(number) => (stem, last.len() - stem.len(), number.saturating_add(1)),
        Err(_) => ("n", 1, 1),
    };
    (start..=u64::MAX)
        .map(|number| format!("{stem}{number:0width$}"))
        .find(|name| !names.contains(&name.as_str()))
        .unwrap_or_else(|| format!("{last}-1"))
}

#[cfg(test)]
mod tests;
