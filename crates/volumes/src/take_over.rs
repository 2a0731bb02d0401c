//! `skep volume restore --lost NODE`: starts all services of a lost node on other ones, from the copies of their data.

use std::collections::BTreeSet;

use skep_agent::backup::{Entry, Snapshot};
use skep_base::words::{list, typed_word};
use skep_docker::Service;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_backups::age;
use skep_plan::cluster::volume_labels::Place;
use skep_stack::pins;

use super::failing::flaw;
use super::restore::{self, Restore, Route};
use super::standby::Standby;
use super::{Catalog, Whereabouts};

/// Where each volume of a lost node goes. `on` is the user's choice for all of them.
pub fn routes(catalog: &Catalog, lost: &NodeName, on: Option<&NodeName>) -> Vec<Result<Route, Finding>> {
    let mut routes = Vec::new();
    for volume in catalog.left_by(lost).into_iter().filter(|volume| catalog.is_copied(volume)) {
        let route = route(catalog, lost, &volume, on);
        if !routes.contains(&route) {
            routes.push(route);
        }
    }
    routes
}

fn route(catalog: &Catalog, lost: &NodeName, volume: &str, on: Option<&NodeName>) -> Result<Route, Finding> {
    let on = match catalog.restoring_on(volume).or(on.cloned()) {
        Some(on) => on,
        None => Standby::of(catalog, volume, lost).receiver()?.clone(),
    };
    let wanted = Restore { volumes: vec![volume.to_owned()], on: Some(on), ..Restore::default() };
    restore::routes(catalog, &wanted).remove(0)
}

/// Why the node does not count as lost. The swarm stops no task of a node that it cannot reach, so clients may still write there.
/// `answers` is whether its SSH server does.
pub fn refusal(catalog: &Catalog, lost: &NodeName, answers: bool) -> Option<Finding> {
    if catalog.swarm.members.is_empty() {
        return Some(Finding::new(
            &[],
            "the swarm has no leader, so no service can start",
            "`skep status` names the way",
        ));
    }
    let volumes = catalog.left_by(lost);
    let first = volumes.iter().find(|volume| catalog.restoring_on(volume).is_none())?;
    let services = volumes.iter().flat_map(|volume| catalog.services(volume)).map(Service::name);
    let services = list(&Vec::from_iter(BTreeSet::from_iter(services)));
    let is_member = catalog.member(lost).is_some_and(|member| !member.is_down());
    let (message, help) = match (answers, is_member || catalog.is_read_only(lost)) {
        (false, false) => return None,
        (true, true) => (
            format!("{lost} answers, and has newer data of {services} than any copy"),
            format!(
                "`skep volume move {} {}` loses nothing; if {lost} is broken, switch it off first",
                typed_word(first),
                catalog.other_node(first, Some(lost))
            ),
        ),
        (true, false) => (
            format!("the swarm has given {lost} up, but it answers, and may still run {services}"),
            format!("`skep status` shows what brings it back; if it is broken, switch {lost} off first"),
        ),
        (false, true) => (
            format!("the swarm still has {lost} as ready, so it may run {services}"),
            "if it is off, the swarm notices that within a minute; then run the same command again"
                .to_owned(),
        ),
    };
    Some(Finding::of(lost, message, help))
}

/// What a message about a node that is down adds. None unless the command would start a service.
pub fn advice(catalog: &Catalog, lost: &NodeName) -> Option<String> {
    let volumes =
        Vec::from_iter(catalog.left_by(lost).into_iter().filter(|volume| catalog.is_copied(volume)));
    volumes.iter().find(|volume| catalog.can_take_over(lost, volume))?;
    let copies = volumes.iter().map(|volume| format!("{volume} ({})", catalog.age_of_copy(lost, volume)));
    Some(format!(
        "if it is lost, {} starts its services on other nodes, from these copies: {}",
        command(lost),
        Vec::from_iter(copies).join(", ")
    ))
}

fn command(lost: &NodeName) -> String {
    format!("`skep node lost {lost}`")
}

impl Catalog {
    /// The volumes that services wait for on a node, and those that a killed run has begun to take from it.
    fn left_by(&self, lost: &NodeName) -> Vec<String> {
        let followed: BTreeSet<_> = self.swarm.specs().flat_map(pins::of).collect();
        let is_left = |volume: &String| match &self.valid_on(volume)[..] {
            [only] if self.restoring_on(volume).is_none() => only == lost,
            [] | [_] => self.newest_backup(volume).is_some_and(|(of, _)| of == lost),
            _ => false,
        };
        followed.into_iter().filter(is_left).collect()
    }

    pub(super) fn restoring_on(&self, volume: &str) -> Option<NodeName> {
        let (member, _) = self
            .labelled(volume)
            .into_iter()
            .find(|(member, place)| *place == Place::Restoring && !member.is_down())?;
        Some(member.name().into())
    }

    /// A node's newest backup of a volume, as its state or its holder has it.
    pub(super) fn newest_copy(&self, node: &NodeName, volume: &str) -> Option<&Snapshot> {
        self.noted_entry(node, volume)?.backup.as_ref()
    }

    fn noted_entry(&self, node: &NodeName, volume: &str) -> Option<&Entry> {
        self.entry(node, volume).or_else(|| self.on_holders.get(node)?.1.volumes.get(volume))
    }

    fn can_take_over(&self, lost: &NodeName, volume: &str) -> bool {
        let has_copy = if self.on_holders.contains_key(lost) {
            self.newest_copy(lost, volume).is_some()
        } else {
            self.is_frequent(volume)
        };
        has_copy
            && self.missing_holder(volume).is_none()
            && self.valid_on(volume) == [lost.clone()]
            && self.without(volume, Some(lost)) == Whereabouts::InBackups
            && Standby::of(self, volume, lost).receiver().is_ok()
    }

    fn age_of_copy(&self, lost: &NodeName, volume: &str) -> String {
        match self.newest_copy(lost, volume) {
            Some(copy) => age(copy, self.now) + &flaw(self.noted_entry(lost, volume)),
            None if self.on_holders.contains_key(lost) => "none".to_owned(),
            None => "`skep volume ls` shows its age".to_owned(),
        }
    }

    /// The way back for one volume of a node that is down, if that is this command.
    pub(super) fn way_to_take_over(&self, lost: &NodeName, volume: &str) -> Option<String> {
        self.can_take_over(lost, volume).then(|| {
            format!("{} starts it from its copy ({})", command(lost), self.age_of_copy(lost, volume))
        })
    }
}
