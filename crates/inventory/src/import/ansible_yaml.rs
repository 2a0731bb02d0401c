//! Reads Ansible's YAML inventories: nested groups with hosts, children and variables.

use std::borrow::Cow;
use std::rc::Rc;

use super::findings::Findings;
use super::format::LIST_HOSTS;
use super::groups::{Groups, Var};
use super::ini::add_hosts;
use super::word::{Word, shown};
use crate::Diagnostic;
use crate::yaml::{Pair, Value, Yaml};

/// How many groups may be read. Aliases can repeat a group, and each repetition counts.
const MAX_VISITS: usize = 5_000;

const GROUP_KEYS: &str = "a group has the keys `hosts`, `children` and `vars`";

/// Reads the groups of a document.
pub(super) fn read(document: &Yaml, findings: &mut Findings) -> Result<Groups, Diagnostic> {
    refuse_others(document)?;
    let mut reader = GroupReader { groups: Groups::default(), findings, visits: 0 };
    for group in document.entries().iter().filter(|group| group.key != "_meta") {
        reader.group(group, None)?;
    }
    Ok(reader.groups)
}

/// Refuses YAML files of Ansible that are not inventories.
fn refuse_others(document: &Yaml) -> Result<(), Diagnostic> {
    let (message, help) = match &document.value {
        Value::Map(_) if document.get("plugin").is_some() => {
            ("this configures a plugin that finds hosts, but names no hosts itself", LIST_HOSTS)
        }
        Value::Map(_) => return Ok(()),
        Value::List(_) => (
            "this is a list, perhaps a playbook, and not an inventory",
            "import the file that `ansible-playbook -i` names",
        ),
        _ => (
            "this is not an inventory: expected a mapping of groups",
            "an inventory begins with `all:`, with `hosts:` below it",
        ),
    };
    Err(Diagnostic::error(&document.start(), message, help))
}

struct GroupReader<'a> {
    groups: Groups,
    findings: &'a mut Findings,
    visits: usize,
}

impl GroupReader<'_> {
    fn group(&mut self, written: &Pair, parent: Option<usize>) -> Result<(), Diagnostic> {
        self.visits += 1;
        if self.visits > MAX_VISITS {
            return Err(Diagnostic::error(
                written,
                "there are too many groups, or aliases repeat them too often",
                "",
            ));
        }
        let group = self.groups.group(&written.name())?;
        if let Some(parent) = parent {
            self.groups.child(parent, group);
        }
        if !matches!(written.value.value, Value::Map(_) | Value::Null) {
            let message = format!("`{}` is not a group: expected a mapping", shown(&written.key));
            return Err(Diagnostic::error(&written.value, message, GROUP_KEYS));
        }
        written.value.entries().iter().try_for_each(|part| self.part(part, group, &written.key))
    }

    fn part(&mut self, part: &Pair, group: usize, scope: &str) -> Result<(), Diagnostic> {
        match part.key.as_str() {
            "hosts" => {
                for host in members(part)?.iter() {
                    add_hosts(&mut self.groups, group, &host.name(), &variables(host)?)?;
                }
            }
            "children" => members(part)?.iter().try_for_each(|child| self.group(child, Some(group)))?,
            "vars" => {
                for (name, value) in variables(part)? {
                    self.groups.group_var(group, Var { name, value, scope: scope.into() });
                }
            }
            other => self.findings.skipped(part, format!("`{}`", shown(other)), GROUP_KEYS),
        }
        Ok(())
    }
}

/// The hosts or children of a group. Some files have a list or a single name where a mapping is usual.
fn members(part: &Pair) -> Result<Cow<'_, [Pair]>, Diagnostic> {
    let names = part.value.items().iter().filter_map(Yaml::word);
    let bare: Vec<_> = names.map(|name| Pair::new(&name.value, Yaml::new(Value::Null, &name))).collect();
    Ok(if bare.is_empty() { mapping(part)?.into() } else { bare.into() })
}

fn variables(of: &Pair) -> Result<Vec<(Word, Rc<Yaml>)>, Diagnostic> {
    Ok(mapping(of)?.iter().map(|var| (var.name(), Rc::new(var.value.clone()))).collect())
}

fn mapping(pair: &Pair) -> Result<&[Pair], Diagnostic> {
    if !matches!(pair.value.value, Value::Map(_) | Value::Null) {
        let message = format!("a mapping belongs below `{}`", shown(&pair.key));
        return Err(Diagnostic::error(
            &pair.value,
            message,
            "write `name: value` on separate, indented lines",
        ));
    }
    Ok(pair.value.entries())
}
