//! Makes a draft valid: renames what needs another name, and leaves out what the inventory's checks refuse.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::path::PathBuf;

use super::draft::{Candidate, Draft};
use super::findings::Findings;
use super::word::{Word, shown};
use super::{roles, secrets};
use crate::address::{address_trouble, machine};
use crate::check::node_mistake;
use crate::file::NodeKeys;
use crate::forms::Paths;
use crate::yaml::joined;
use crate::{Diagnostic, Entries, Spot};

/// A valid name for the swarm, made from the name in the file.
pub(super) fn swarm_name(draft: &Draft, otherwise: &str, findings: &mut Findings) -> String {
    let Some(word) = &draft.name else { return otherwise.to_owned() };
    let dashed = word.replace(|c: char| !c.is_ascii_alphanumeric() && !"._".contains(c), "-");
    let name: String = dashed.trim_start_matches('-').chars().take(63).collect();
    if name.is_empty() || word.value.contains('$') {
        findings.skipped(word, format!("the name `{}`", word.shown()), "write `name:` into the result");
        return otherwise.to_owned();
    }
    if name != word.value {
        let message = format!("`{}` becomes `{name}`", word.shown());
        findings.note(word, message, "the name of a swarm has letters, digits, `.`, `_`, `-`");
    }
    name
}

/// Turns the candidates into valid nodes, or removes them.
pub(super) fn nodes(hosts: &mut Vec<Candidate>, findings: &mut Findings) -> Result<(), Diagnostic> {
    let mut seen = HashMap::new();
    hosts.retain(|host| usable(host, &mut seen, findings));
    if hosts.is_empty() {
        let help = "the findings say why; `skep init USER@HOST HOST HOST` writes a new inventory";
        return Err(Diagnostic::error(&(0..0), "no host in this file can become a node", help));
    }
    roles::decide(hosts, findings);
    roles::quorum(hosts, findings);
    secrets::replace(hosts, findings);
    let mut fitter = Fitter { findings, names: HashSet::new(), advertised: HashSet::new() };
    hosts.iter_mut().for_each(|host| fitter.fit(host));
    Ok(())
}

/// Whether the host has a valid address that no other host has.
fn usable(host: &Candidate, seen: &mut HashMap<(String, u16), String>, findings: &mut Findings) -> bool {
    let (address, shown_address) = (&host.address, host.address.shown());
    let machine = machine(address, host.port.as_ref().and_then(port));
    let (at, why, help) = if address.contains('$') || address.is_empty() {
        let help = "fill it in first, for example with `envsubst`, or run `skep node add USER@HOST` later";
        (address, "its address is not in this file".to_owned(), help)
    } else if let Some((trouble, help)) = address_trouble(address) {
        (address, format!("its address `{shown_address}` {trouble}"), help)
    } else if let Some(first) = seen.get(&machine) {
        let why = format!("`{shown_address}` is already the address of `{}`", shown(first));
        (&host.name, why, "each node must be another machine")
    } else {
        seen.insert(machine, host.name.value.clone());
        return true;
    };
    findings.note(at, format!("`{}` is left out: {why}", host.name.shown()), help);
    false
}

fn port(word: &Word) -> Option<u16> {
    word.trim().parse().ok().filter(|port| *port > 0)
}

struct Fitter<'a> {
    findings: &'a mut Findings,
    names: HashSet<String>,
    advertised: HashSet<IpAddr>,
}

impl Fitter<'_> {
    fn fit(&mut self, host: &mut Candidate) {
        host.name.value = self.name(&host.name);
        let node = &mut host.node;
        node.address = Some(host.address.clone());
        self.check(node, "advertise", |node| &mut node.advertise);
        self.check(node, "user", |node| &mut node.user);
        self.check(node, "jump", |node| &mut node.jump);
        self.check(node, "proxy_command", |node| &mut node.proxy_command);
        node.proxy_command.take_if(|_| node.jump.is_some());
        node.advertise.take_if(|address| self.is_advertised(address));
        node.port = host.port.as_ref().and_then(|word| self.port(word));
        node.known_hosts = host.known_hosts.as_ref().and_then(|word| self.path(word));
        let keys = host.keys.iter().filter_map(|word| self.path(word));
        let keys = joined(keys, |key| Some(key.display().to_string()), |_, _| ());
        let key = if keys.len() == 1 { &mut node.key } else { &mut node.keys };
        *key = Some(Paths(keys));
        let labels = std::mem::take(&mut node.labels.0).into_iter().filter(|label| self.is_label(label));
        node.labels.0 = joined(labels, |(key, _)| Some(key.value.clone()), |old, new| *old = new);
    }

    /// Whether the inventory's checks accept these keys. The finding has only their help, because their message repeats
    /// the value, which may contain a password.
    fn accepts(&mut self, keys: &NodeKeys, what: &str) -> bool {
        let Some(mistake) = node_mistake(keys) else { return true };
        self.findings.skipped(&mistake.span, what, mistake.help.unwrap_or_default());
        false
    }

    /// Removes a key that the inventory's checks refuse.
    fn check(&mut self, node: &mut NodeKeys, key: &str, field: fn(&mut NodeKeys) -> &mut Option<Word>) {
        let mut alone = NodeKeys::default();
        field(&mut alone).clone_from(field(node));
        field(node).take_if(|_| !self.accepts(&alone, &format!("this value for `{key}`")));
    }

    fn is_label(&mut self, label: &(Word, Word)) -> bool {
        let alone = NodeKeys { labels: Entries(vec![label.clone()]), ..NodeKeys::default() };
        self.accepts(&alone, &format!("the label `{}`", label.0.shown()))
    }

    /// A valid name that no other node has.
    fn name(&mut self, word: &Word) -> String {
        let dashed = word.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
        let base =
            Some(dashed.trim_start_matches(['.', '-'])).filter(|base| !base.is_empty()).unwrap_or("node");
        let ending = |end: &str| {
            format!("{}{end}", base[..base.len().min(63 - end.len())].trim_end_matches(['.', '-']))
        };
        let mut names = std::iter::once(ending("")).chain((2..).map(|number| ending(&format!("-{number}"))));
        // `all` stands for every node.
        let name = names.find(|name| name != "all" && self.names.insert(name.clone())).unwrap_or_default();
        if name != word.value {
            let help = "each node needs its own name, with up to 63 lower-case letters, digits, `.` and `-`";
            self.findings.note(word, format!("`{}` becomes `{name}`", word.shown()), help);
        }
        name
    }

    fn port(&mut self, word: &Word) -> Option<Spot<u16>> {
        let port = port(word);
        if port.is_none() {
            let message = format!("`{}` is not a port and is not carried over", word.shown());
            self.findings.note(word, message, "write `port:` into the result: 1 to 65535");
        }
        port.map(|port| word.with(port))
    }

    /// Whether an earlier node advertises this address.
    fn is_advertised(&mut self, word: &Word) -> bool {
        let Some(address) = word.parse().ok().filter(|address| !self.advertised.insert(*address)) else {
            return false;
        };
        let message = format!("another node already advertises `{address}`, so it is not carried over");
        self.findings.note(word, message, "each node needs its own address");
        true
    }

    /// A path on this computer. Other tools fill in variables in it, and skep does not.
    fn path(&mut self, word: &Word) -> Option<Spot<PathBuf>> {
        let rest = ["$HOME/", "${HOME}/"].into_iter().find_map(|home| word.strip_prefix(home));
        let path = rest.map_or_else(|| word.value.clone(), |rest| format!("~/{rest}"));
        let what = format!("the path `{}`", word.shown());
        let alone = NodeKeys { known_hosts: Some(word.with(&path)), ..NodeKeys::default() };
        if path.is_empty() || path.contains('$') || node_mistake(&alone).is_some() {
            self.findings.skipped(word, what, "write the full path into the result");
            return None;
        }
        if !path.starts_with(['/', '~']) {
            let help = "in the result, it starts at the inventory's folder; check that it is correct";
            self.findings.note(word, format!("{what} is relative"), help);
        }
        alone.known_hosts
    }
}
