//! Ansible's groups, hosts and variables, from both of its formats. Finds the variables that apply to each host.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::rc::Rc;

use super::ranges::MAX_HOSTS;
use super::word::Word;
use crate::Diagnostic;
use crate::yaml::Yaml;

/// The group that every host is in.
pub(super) const ALL: &str = "all";
/// The group of hosts that are in no other.
pub(super) const UNGROUPED: &str = "ungrouped";
const MAX_GROUPS: usize = 1000;

/// A variable, as it is set for one host or group.
#[derive(Debug, Clone)]
pub(super) struct Var {
    pub(super) name: Word,
    pub(super) value: Rc<Yaml>,
    /// The host or group that it is set for.
    pub(super) scope: Rc<str>,
}

/// Variables by name. If a variable is set twice, the last value wins.
type Vars = BTreeMap<String, Var>;

/// The groups and hosts as written in the file.
#[derive(Debug, Default)]
pub(super) struct Groups {
    hosts: Table,
    groups: Table,
}

/// The hosts or the groups, in the order of the file.
#[derive(Debug, Default)]
struct Table {
    entries: Vec<Entry>,
    indices: HashMap<String, usize>,
}

/// A host or a group.
#[derive(Debug)]
struct Entry {
    name: Word,
    vars: Vars,
    /// Indices of the groups that name it.
    parents: BTreeSet<usize>,
}

impl Table {
    /// The index of the entry with this name. Adds it if it is new, unless the table has `most` entries.
    fn add(&mut self, name: &Word, most: usize, what: &str) -> Result<usize, Diagnostic> {
        if let Some(index) = self.indices.get(&name.value) {
            return Ok(*index);
        }
        if self.entries.len() >= most {
            return Err(Diagnostic::error(name, format!("there are more than {most} {what}"), ""));
        }
        self.indices.insert(name.value.clone(), self.entries.len());
        self.entries.push(Entry { name: name.clone(), vars: Vars::new(), parents: BTreeSet::new() });
        Ok(self.entries.len() - 1)
    }
}

/// A host with all groups that it belongs to.
#[derive(Debug, Clone)]
pub(super) struct ResolvedHost<'a> {
    host: &'a Entry,
    /// Its groups and their parents, the most general first.
    groups: Vec<&'a Entry>,
}

impl ResolvedHost<'_> {
    /// Its name in the file.
    pub(super) fn name(&self) -> &Word {
        &self.host.name
    }

    /// Its groups' names, the most general first.
    pub(super) fn groups(&self) -> impl Iterator<Item = &Word> {
        self.groups.iter().map(|group| &group.name)
    }

    /// The variable with this name that applies to the host.
    pub(super) fn var(&self, name: &str) -> Option<&Var> {
        let of_groups = || self.groups.iter().rev().find_map(|group| group.vars.get(name));
        self.host.vars.get(name).or_else(of_groups)
    }
}

impl Groups {
    /// The group with this name. Adds it if it is new.
    pub(super) fn group(&mut self, name: &Word) -> Result<usize, Diagnostic> {
        self.groups.add(name, MAX_GROUPS, "groups")
    }

    /// The host with this name. Adds it if it is new, and adds it to the group.
    pub(super) fn host(&mut self, name: &Word, group: usize) -> Result<usize, Diagnostic> {
        let index = self.hosts.add(name, MAX_HOSTS, "hosts")?;
        self.hosts.entries[index].parents.insert(group);
        Ok(index)
    }

    /// Sets a variable of a host. The last value wins.
    pub(super) fn host_var(&mut self, host: usize, var: Var) {
        self.hosts.entries[host].vars.insert(var.name.value.clone(), var);
    }

    /// Sets a variable of a group. The last value wins.
    pub(super) fn group_var(&mut self, group: usize, var: Var) {
        self.groups.entries[group].vars.insert(var.name.value.clone(), var);
    }

    /// Makes one group the child of another.
    pub(super) fn child(&mut self, parent: usize, child: usize) {
        self.groups.entries[child].parents.insert(parent);
    }

    /// The hosts in the order of the file, each with its groups. `all` comes first, then the other groups by depth,
    /// `ansible_group_priority` and name. Later groups override earlier ones, and the host overrides all.
    pub(super) fn resolve(&self) -> Result<Vec<ResolvedHost<'_>>, Diagnostic> {
        let depths = self.depths()?;
        let mut order: Vec<usize> = (0..self.groups.entries.len()).collect();
        order.sort_by_key(|index| {
            let group = &self.groups.entries[*index];
            (group.name.value != ALL, depths[*index], group.priority(), &group.name.value)
        });
        Ok(self.hosts.entries.iter().map(|host| self.resolved(host, &order)).collect())
    }

    fn resolved<'a>(&'a self, host: &'a Entry, order: &[usize]) -> ResolvedHost<'a> {
        let mut of = HashSet::new();
        let mut open = Vec::from_iter(host.parents.iter().copied());
        open.extend(self.groups.indices.get(ALL));
        while let Some(index) = open.pop() {
            if of.insert(index) {
                open.extend(&self.groups.entries[index].parents);
            }
        }
        let groups = order
            .iter()
            .filter(|index| of.contains(index))
            .map(|index| &self.groups.entries[*index])
            .collect();
        ResolvedHost { host, groups }
    }

    /// All variables of all groups and hosts.
    pub(super) fn vars(&self) -> impl Iterator<Item = &Var> {
        let of_groups = self.groups.entries.iter().flat_map(|group| group.vars.values());
        of_groups.chain(self.hosts.entries.iter().flat_map(|host| host.vars.values()))
    }

    /// The names of all groups.
    pub(super) fn names(&self) -> impl Iterator<Item = &Word> {
        self.groups.entries.iter().map(|group| &group.name)
    }

    /// The greatest depth of each group below `all`. Fails if a group contains itself.
    fn depths(&self) -> Result<Vec<usize>, Diagnostic> {
        let mut depths = vec![1; self.groups.entries.len()];
        // Every group is below `all`, whether the file says so or not.
        self.groups.indices.get(ALL).into_iter().for_each(|all| depths[*all] = 0);
        let mut children = vec![Vec::new(); self.groups.entries.len()];
        for (child, group) in self.groups.entries.iter().enumerate() {
            group.parents.iter().for_each(|parent| children[*parent].push(child));
        }
        let mut waiting: Vec<usize> = self.groups.entries.iter().map(|group| group.parents.len()).collect();
        let mut ready: Vec<usize> = (0..waiting.len()).filter(|index| waiting[*index] == 0).collect();
        while let Some(parent) = ready.pop() {
            for child in &children[parent] {
                depths[*child] = depths[*child].max(depths[parent] + 1);
                waiting[*child] -= 1;
                if waiting[*child] == 0 {
                    ready.push(*child);
                }
            }
        }
        match waiting.iter().position(|left| *left > 0) {
            None => Ok(depths),
            Some(index) => {
                let name = &self.groups.entries[index].name;
                let message = format!("the group `{}` contains itself, through its children", name.shown());
                Err(Diagnostic::error(&name.span, message, "remove one of its `children`"))
            }
        }
    }
}

impl Entry {
    fn priority(&self) -> i64 {
        let set = self.vars.get("ansible_group_priority");
        set.and_then(|var| var.value.word()?.value.parse().ok()).unwrap_or(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn word(text: &str) -> Word {
        Word::new(text.into(), 0..1)
    }

    fn var(name: &str, value: &str) -> Var {
        Var { name: word(name), value: Yaml::text(value, &(0..1)).into(), scope: "x".into() }
    }

    fn value(host: &ResolvedHost<'_>, name: &str) -> String {
        host.var(name).expect("set").value.word().expect("a word").value
    }

    #[test]
    fn the_nearer_group_counts_and_the_host_most() {
        let mut groups = Groups::default();
        let [all, top, below, beside] =
            [ALL, "top", "below", "beside"].map(|name| groups.group(&word(name)).expect("a group"));
        groups.child(top, below);
        groups.child(all, top);
        let host = groups.host(&word("h"), below).expect("a host");
        groups.host(&word("h"), beside).expect("a host");
        for (group, names) in [(below, "abcd"), (top, "abc"), (all, "ab"), (beside, "e")] {
            for name in names.chars() {
                groups.group_var(group, var(&name.to_string(), &group.to_string()));
            }
        }
        groups.host_var(host, var("d", "host"));
        let resolved = groups.resolve().expect("no circle");
        let host = &resolved[0];
        assert_eq!(value(host, "a"), below.to_string());
        assert_eq!((value(host, "d"), value(host, "e")), ("host".into(), beside.to_string()));
        let names: Vec<_> = host.groups().map(|group| group.value.as_str()).collect();
        assert_eq!(names, [ALL, "beside", "top", "below"]);
    }

    #[test]
    fn groups_of_one_depth_count_by_priority_then_name() {
        let mut groups = Groups::default();
        let [b, a] = ["b", "a"].map(|name| groups.group(&word(name)).expect("a group"));
        groups.host(&word("h"), a).expect("a host");
        groups.host(&word("h"), b).expect("a host");
        groups.group_var(a, var("v", "a"));
        groups.group_var(b, var("v", "b"));
        assert_eq!(value(&groups.resolve().expect("no circle")[0], "v"), "b");
        groups.group_var(a, var("ansible_group_priority", "10"));
        assert_eq!(value(&groups.resolve().expect("no circle")[0], "v"), "a");
    }

    #[test]
    fn circles_are_refused() {
        let mut groups = Groups::default();
        let [a, b] = ["a", "b"].map(|name| groups.group(&word(name)).expect("a group"));
        groups.child(a, b);
        groups.child(b, a);
        assert!(groups.resolve().is_err());
    }
}
