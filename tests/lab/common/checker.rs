//! The rules that always hold. The checker reads engines and hosts by itself, and takes nothing from skep's judgement.

pub(crate) mod view;

use std::fmt;
use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::support::{Bench, lasting};
use view::View;

/// `docs/contributing/README.md` says when each holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    Data,
    Truth,
    Plan,
    Swarm,
    Address,
    Advice,
    Secrets,
    Others,
    Effect,
    Warnings,
}

/// A rule that does not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Broken {
    pub(crate) rule: Rule,
    pub(crate) what: String,
}

impl Rule {
    pub(crate) fn broken(self, what: impl Into<String>) -> Broken {
        Broken { rule: self, what: what.into() }
    }
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the rule {:?} is broken: {}", self.rule, self.what)
    }
}

/// What a green status of these hosts must not hide.
pub(crate) fn against_green(view: &View, hosts: &[String]) -> Option<Broken> {
    let Some(swarm) = &view.swarm else {
        return Some(Rule::Truth.broken("the status is green, but no manager answers"));
    };
    let stranger = hosts.iter().find(|host| !view.member(host).is_some_and(|member| member.is_ready));
    let stranger = stranger.map(|host| format!("{host} is not a working member"));
    let down = swarm.services.iter().find(|service| service.restarts && !view.runs(service));
    let down = down.map(|service| {
        let tasks = Vec::from_iter(swarm.tasks.iter().filter(|task| task.service == service.id));
        format!("{} does not run at {}: {tasks:#?}", service.name, jiff::Timestamp::now())
    });
    let wrong = stranger.or(down)?;
    Some(Rule::Truth.broken(format!("the status is green, but {wrong}")))
}

pub(crate) fn second_swarm(view: &View, hosts: &[String]) -> Option<Broken> {
    let swarm = |host: &String| Some((host.clone(), view.hosts.get(host)?.identity.clone()?.swarm));
    let swarms = Vec::from_iter(hosts.iter().filter_map(swarm));
    let [one, other] = swarms.array_windows().find(|[one, other]| one.1 != other.1)?;
    Some(Rule::Swarm.broken(format!("{} and {} are in different swarms", one.0, other.0)))
}

pub(crate) fn second_holder(view: &View, address: &str) -> Option<Broken> {
    let holders = view.holders(address);
    (holders.len() > 1).then(|| Rule::Address.broken(format!("{holders:?} hold the floating address")))
}

/// A secret in a text. The message does not repeat it.
pub(crate) fn leak(place: &str, text: &str, secrets: &[String]) -> Option<Broken> {
    let number = secrets.iter().position(|secret| text.contains(secret))?;
    Some(Rule::Secrets.broken(format!("secret {number} is in {place}")))
}

/// Searches the journals of skep's runs, and the logs of the hosts that are on.
pub(crate) fn stored_leak(bench: &Bench, view: &View, secrets: &[String]) -> Option<Broken> {
    let in_file = |path: &Path| leak("a journal of skep", &fs::read_to_string(path).ok()?, secrets);
    let mut journals = fs::read_dir(bench.state().join("skep/runs")).into_iter().flatten().flatten();
    let in_log = |host: &String| {
        let log = bench.lab().enter_within(host, &["journalctl", "-qao", "cat"], Duration::from_secs(20));
        leak(&format!("the log of {host}"), &String::from_utf8_lossy(&log.ok()?.stdout), secrets)
    };
    journals.find_map(|file| in_file(&file.path())).or_else(|| view.hosts.keys().find_map(in_log))
}

/// The rules that need no knowledge of what a test has done. A test may end with a fault, but not with a green status then.
pub(crate) fn at_the_end(bench: &Bench) -> Option<Broken> {
    let read = || View::read(&bench.lab().nodes());
    let before = read();
    let leak = stored_leak(bench, &before, &before.swarm.as_ref()?.tokens);
    let status = bench.skep(&["status", "--json", "--connect-timeout=2", "--wait=0"]);
    if leak.is_some() || status.code != 0 {
        return leak;
    }
    let inventory = fs::read_to_string(bench.inventory_path()).expect("the inventory");
    let is_named = |address: &String| inventory.contains(&format!("{{address: {address}, role"));
    let hosts = before.hosts.iter().filter(|(_, host)| host.addresses.iter().any(is_named));
    let hosts = Vec::from_iter(hosts.map(|(name, _)| name.clone()));
    let events = status.events();
    let floating = events.iter().filter_map(|event| event["floating"].as_object()).flat_map(|it| it.keys());
    let broken = |view: &View| {
        let holder = || floating.clone().find_map(|address| second_holder(view, address));
        second_swarm(view, &hosts).or_else(|| against_green(view, &hosts)).or_else(holder)
    };
    broken(&before).and_then(|_| lasting(5, || broken(&read())))
}
