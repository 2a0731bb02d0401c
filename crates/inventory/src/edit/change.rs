//! Changes the role and the host of a node in an inventory's text, and removes nodes from it.

use std::ops::Range;
use std::path::Path;

use super::outline::{Outline, WrittenNode, outline};
use super::{EditError, before, confirm, deeper_comments, indent_at, line_end_of, load, next_line};
use crate::HostArg;
use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::file::{File, FirstLogin};
use crate::located_value::Spot;
use crate::model::Role;
use crate::yaml::scalar;

/// Returns the text with another role for the node `name`. `path` is for messages.
///
/// # Errors
/// See [`EditError`]. As for a new node, skep reads the new text again before returning it.
pub fn set_role(path: &Path, text: &str, name: &str, role: Role) -> Result<String, EditError> {
    let (mut file, place) = find(path, text, name)?;
    let node = &mut file.nodes.as_mut().expect("the node was found there").value.0[place].1;
    if node.role == Some(role) {
        return Ok(text.to_owned());
    }
    (node.role, node.only_address) = (Some(role), false);
    let new = outline(text)
        .and_then(|outline| with_value(text, outline.entries.get(place)?, "role", &role.to_string()));
    let by_hand =
        || EditError::ByHand { name: name.to_owned(), change: format!("write `role: {role}` there") };
    confirm(path, new, &file, by_hand)
}

/// Returns the text with another machine as the node `name`. `path` is for messages.
///
/// # Errors
/// See [`EditError`]. Also fails if the node has keys that only fit the old machine.
pub fn set_host(path: &Path, text: &str, name: &str, host: &HostArg) -> Result<String, EditError> {
    let (mut file, place) = find(path, text, name)?;
    let node = &mut file.nodes.as_mut().expect("the node was found there").value.0[place].1;
    let kept = [("mac", &node.mac), ("advertise", &node.advertise), ("host_key", &node.host_key)];
    let kept: Vec<_> = kept.into_iter().filter(|(_, value)| value.is_some()).map(|(key, _)| key).collect();
    let by_hand = |change: String| EditError::ByHand { name: name.to_owned(), change };
    if !kept.is_empty() {
        return Err(by_hand(format!("remove {} of the old machine", kept.join(", "))));
    }
    node.address = Some(Spot::new(host.host.clone(), 0..0));
    let mut values = vec![("address", scalar(&host.host))];
    if let Some(user) = &host.user {
        node.user = Some(Spot::new(user.clone(), 0..0));
        values.push(("user", scalar(user)));
    }
    if let Some(port) = host.port {
        node.port = Some(Spot::new(port, 0..0));
        values.push(("port", port.to_string()));
    }
    if values.len() > 1 {
        node.only_address = false;
    }
    let mut new = Some(text.to_owned());
    for (key, value) in &values {
        let with = |text: String| with_value(&text, outline(&text)?.entries.get(place)?, key, value);
        new = new.and_then(with);
    }
    confirm(path, new, &file, || by_hand(format!("write `address: {}` there", host.host)))
}

/// What a first login does with the host name.
#[derive(Debug, Clone, Copy)]
pub enum HostName {
    /// It becomes the node's name.
    OfNode,
    /// The host name stays as it is.
    Keep,
}

/// Returns the text with the key `first_login` for the node `name`, which must not have it yet.
pub fn add_first_login(
    path: &Path,
    text: &str,
    name: &str,
    host_name: HostName,
) -> Result<String, EditError> {
    let (mut file, place) = find(path, text, name)?;
    let node = &mut file.nodes.as_mut().expect("the node was found there").value.0[place].1;
    let (hostname, value) = match host_name {
        HostName::OfNode => (None, "{}"),
        HostName::Keep => (Some(Spot::new("keep".to_owned(), 0..0)), "{hostname: keep}"),
    };
    (node.first_login, node.only_address) = (Some(FirstLogin { hostname, ..FirstLogin::default() }), false);
    let new =
        outline(text).and_then(|outline| with_value(text, outline.entries.get(place)?, "first_login", value));
    let by_hand =
        || EditError::ByHand { name: name.to_owned(), change: format!("write `first_login: {value}` there") };
    confirm(path, new, &file, by_hand)
}

/// Returns the text without the node `name`. `path` is for messages.
///
/// # Errors
/// See [`EditError`]. Also fails if another part of the inventory names the node.
pub fn remove_node(path: &Path, text: &str, name: &str) -> Result<String, EditError> {
    let (mut file, place) = find(path, text, name)?;
    file.nodes.as_mut().expect("the node was found there").value.0.remove(place);
    let new = outline(text).and_then(|outline| without(text, &outline, place));
    let by_hand = || EditError::ByHand { name: name.to_owned(), change: "remove it".to_owned() };
    let kept = new.iter().flat_map(|new| new.bytes()).zip(text.bytes()).take_while(|(a, b)| a == b).count();
    let cut = kept..kept + new.as_ref().map_or(0, |new| text.len().saturating_sub(new.len()));
    confirm(path, new, &file, by_hand).map_err(|error| match error {
        EditError::Invalid(found) => {
            let found = found.iter().map(|one| before_removal(one.clone(), text, &cut, name)).collect();
            EditError::Invalid(Diagnostics::in_file(path, text, found))
        }
        other => other,
    })
}

/// Turns an error of the text without the bytes `cut` into one of `text`, which the user has and which has the node.
fn before_removal(mut one: Diagnostic, text: &str, cut: &Range<usize>, name: &str) -> Diagnostic {
    if one.span.start >= cut.start {
        one.span = one.span.start + cut.len()..one.span.end + cut.len();
    }
    if text.get(one.span.clone()).is_some_and(|marked| marked.trim_matches(['"', '\'']) == name) {
        one.message = format!("`{name}` is still needed here");
        one.help = Some("first give its job to another node, or take it out here, and run `skep up`".into());
    }
    one
}

/// The file, and the place of a node in its `nodes`.
fn find(path: &Path, text: &str, name: &str) -> Result<(File, usize), EditError> {
    let file = load(path, text)?.file;
    let place = file.nodes().position(|(other, _)| other.value == name);
    place.map(|place| (file, place)).ok_or_else(|| EditError::Unknown(name.to_owned()))
}

/// The text with another value for a key of a node. Adds the key if the node does not have it.
fn with_value(text: &str, entry: &WrittenNode, key: &str, value: &str) -> Option<String> {
    let replace =
        |old: &Range<usize>, new: &str| Some(format!("{}{new}{}", &text[..old.start], &text[old.end..]));
    if let Some(old) = entry.value.get(key) {
        return replace(&old.place.span, value);
    }
    let Some(last) = entry.value.entries().last().map(|last| last.value.place.span.end) else {
        // The node is only its address.
        let old = &entry.value.place.span;
        let both = format!("{{address: {}, {key}: {value}}}", &text[old.clone()]);
        return replace(old, if key == "address" { value } else { &both });
    };
    let Some(first) = entry.block(text) else { return replace(&(last..last), &format!(", {key}: {value}")) };
    let eol = line_end_of(text);
    let indent = " ".repeat(before(text, first).chars().count());
    let (start, end) = text.split_at(next_line(text, last));
    Some(match start.ends_with('\n') {
        true => format!("{start}{indent}{key}: {value}{eol}{end}"),
        false => format!("{start}{eol}{indent}{key}: {value}"),
    })
}

fn without(text: &str, outline: &Outline, place: usize) -> Option<String> {
    let entry = outline.entries.get(place)?;
    let (start, rest) = (&text[..entry.start], &text[entry.end..]);
    let after = rest.trim_start_matches(' ').strip_prefix(',').map(|after| after.trim_start_matches(' '));
    let is_alone = indent_at(text, entry.start).is_some()
        && after.unwrap_or(rest).trim_start_matches(' ').starts_with(['\n', '\r', '#']);
    Some(match after {
        _ if !outline.flow || is_alone => without_lines(text, entry),
        Some(after) => format!("{start}{after}"),
        None => format!("{}{rest}", start.trim_suffix(", ")),
    })
}

/// The text without all lines of a node, and without the comments that belong to it.
fn without_lines(text: &str, entry: &WrittenNode) -> String {
    let line = before(text, entry.start);
    let indent = line.len() - line.trim_start_matches(' ').len();
    let mut end = next_line(text, entry.end);
    end += deeper_comments(&text[end..], indent);
    format!("{}{}", &text[..entry.start - line.len()], &text[end..])
}
