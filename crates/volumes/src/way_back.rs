//! The words for data that are not where their service needs them, and the command that brings them back.

use skep_base::words::{list, typed_word};
use skep_docker::Member;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::hardware::of_disk;
use skep_plan::cluster::volume_backups::age;
use skep_plan::cluster::volume_labels::Place;

use super::copies::how_to_choose;
use super::{Catalog, Repositories, Whereabouts, new_place};

/// Why a service waits, and what helps.
pub(super) struct Absence {
    /// The words after "it waits for".
    pub(super) awaited: String,
    pub(super) help: String,
}

impl Catalog {
    /// None if the data are on their node, or a restore is about to bring them there.
    pub(super) fn absence(&self, volume: &str) -> Option<Absence> {
        let (word, home, labelled) = (typed_word(volume), self.home(volume), self.labelled(volume));
        if labelled.iter().any(|(member, place)| *place == Place::Restoring && !member.is_down()) {
            return None;
        }
        let on_member = |node: &NodeName| self.member(node).is_some_and(|member| !member.is_down());
        if let Some(absence) = home
            .iter()
            .filter(|home| !on_member(home))
            .find_map(|home| self.absence_on_failing_board(volume, home))
        {
            return Some(absence);
        }
        let (awaited, help) = match self.whereabouts(volume) {
            Whereabouts::OnItsNode(node) if on_member(&node) => return None,
            Whereabouts::OnItsNode(node) | Whereabouts::OnOtherNode(node) if !on_member(&node) => {
                (format!("{node}, which has {volume} and is not in the swarm"), "run `skep up`".to_owned())
            }
            Whereabouts::OnItsNode(node) | Whereabouts::OnOtherNode(node)
                if Some(&node) == home.as_ref() || home.is_none() =>
            {
                (
                    format!("{volume}, which is on {node} without its label"),
                    format!("run `skep volume use {word} {node}`"),
                )
            }
            Whereabouts::Away(node, Some(disk)) => {
                let connect = of_disk(&node, &disk).map(|it| it.help()).unwrap_or_default();
                let lost = self.way_back(volume, Some(&node), &self.other_node(volume, Some(&node)));
                (
                    format!("{volume}, whose disk for {} on {node} is not mounted", disk.at.display()),
                    format!("{connect}; if the disk is lost, give {node} a new one in `disks`, or {lost}"),
                )
            }
            Whereabouts::Away(node, None) => {
                let alone = || self.way_back(volume, Some(&node), &self.other_node(volume, Some(&node)));
                let lost = self.way_to_take_over(&node, volume).unwrap_or_else(alone);
                match self.member(&node) {
                    Some(_) => (
                        format!("{node}, which is down and has {volume}"),
                        format!("switch {node} on; if it is lost, {lost}"),
                    ),
                    None => (
                        format!("{node}, which has {volume} and is not in the swarm"),
                        format!("switch {node} on, and run `skep up`; if it is lost, {lost}"),
                    ),
                }
            }
            Whereabouts::Unsure(nodes) if home.as_ref().is_some_and(|home| nodes.contains(home)) => (
                format!(
                    "{volume}, because the files on {} may not be those of the earlier machine",
                    nodes[0]
                ),
                self.words_for(volume, &Whereabouts::Unsure(nodes.clone()), &nodes[0].0),
            ),
            found => {
                let home = home.filter(on_member).filter(|home| !self.has_files(home, volume));
                let awaited = match &home {
                    Some(home) => format!("{volume}, which {home} does not have"),
                    None => format!("{volume}, whose node has left the swarm"),
                };
                let on = home.map_or_else(|| self.other_node(volume, None), |home| home.0);
                (awaited, self.words_for(volume, &found, &on))
            }
        };
        Some(Absence { awaited, help })
    }

    /// The same as a finding, if a service needs the volume.
    pub(super) fn missed(&self, volume: &str) -> Option<Finding> {
        let Absence { awaited, help } = self.absence(volume).filter(|_| self.is_followed(volume))?;
        let services = Vec::from_iter(self.services(volume).into_iter().map(skep_docker::Service::name));
        let verb = if services.len() == 1 { "waits" } else { "wait" };
        Some(Finding::new(
            self.home(volume).as_slice(),
            format!("{} {verb} for {awaited}", list(&services)),
            help,
        ))
    }

    /// A node that can run the services of a volume.
    pub(super) fn other_node(&self, volume: &str, but: Option<&NodeName>) -> String {
        let fits = self.swarm.members.iter().filter(|member| self.allows(volume, member));
        let names = fits
            .map(Member::name)
            .filter(|name| but.is_none_or(|but| but.0 != *name) && self.failing(&(*name).into()).is_none());
        names
            .min_by_key(|name| (self.layout.missing_disk(volume, name).is_some(), *name))
            .unwrap_or("NODE")
            .to_owned()
    }

    /// Whether the services of a volume can start on a member, once their data are there.
    pub(super) fn allows(&self, volume: &str, member: &Member) -> bool {
        member.takes_tasks()
            && new_place::allows(member, self.services(volume).into_iter().map(|it| it.spec()))
    }

    /// The command that starts the services of a volume with the best data that exist without the node `lost`.
    pub(super) fn way_back(&self, volume: &str, lost: Option<&NodeName>, on: &str) -> String {
        self.words_for(volume, &self.without(volume, lost), on)
    }

    /// Only here does skep advise `--empty` for a volume that has had data.
    pub(super) fn words_for(&self, volume: &str, found: &Whereabouts, on: &str) -> String {
        let word = typed_word(volume);
        let backup = self.way_to_backup(volume, on);
        let dumps = self.dumps_of(volume, self.swarm.specs());
        match found {
            Whereabouts::OnItsNode(node) | Whereabouts::OnOtherNode(node) => {
                format!("`skep volume use {word} {node}` starts it with the copy that {node} has")
            }
            Whereabouts::Away(node, _) => format!("switch {node} on, which has a copy"),
            Whereabouts::Unsure(nodes) => match (&nodes[..], backup) {
                ([], Some(backup)) if self.known_missing_holder(volume).is_some() => backup,
                ([], _) if self.may_have_other_backups(volume) => {
                    "`skep volume ls` compares its copies with the backups, and names the way".to_owned()
                }
                ([], _) => {
                    format!("`skep volume use {word} {on}` looks for a copy there, and names the other ways")
                }
                ([node], Some(backup)) => {
                    format!("`skep volume use {word} {node}` keeps the files on {node}; {backup}")
                }
                ([node], None) => format!("`skep volume use {word} {node}` keeps the files on {node}"),
                _ => format!("{} have files in it; {}", list(nodes), how_to_choose(volume, nodes)),
            },
            Whereabouts::InBackups => backup.unwrap_or_else(|| {
                format!(
                    "`skep volume restore {word} --on {on}` starts it from its newest backup, if it has one"
                )
            }),
            Whereabouts::Nowhere if !dumps.is_empty() => {
                format!("run `skep volume use {word} {on} --empty`, and load its dump in {}", list(&dumps))
            }
            Whereabouts::Nowhere => {
                format!(
                    "it has no backup, so `skep volume use {word} {on} --empty` starts it without its data"
                )
            }
        }
    }

    /// How the services of a volume get its newest backup. None if skep knows of no backup.
    fn way_to_backup(&self, volume: &str, on: &str) -> Option<String> {
        let restore = format!("`skep volume restore {} --on {on}", typed_word(volume));
        let at_target =
            |target: usize| format!("{restore} --target {target}` starts it from its newest backup there");
        let other_target = self.at_other_target.get(volume).map(|place| at_target(place + 1));
        if let Some((target, _)) = self.newer_at_other_target(volume) {
            return Some(at_target(target));
        }
        if let Some(holder) = self.known_missing_holder(volume) {
            let has_the_data = self.whereabouts(volume) == Whereabouts::Away(holder.node.clone(), None);
            let help = if has_the_data { holder.help_without_it(volume) } else { holder.help(volume) };
            return Some(other_target.unwrap_or(help));
        }
        let newest = self.newest_backup(volume).filter(|(of, last)| !self.has_vanished(of, last));
        let way = format!("{restore}` starts it from its newest backup");
        match (newest, self.missing_holder(volume)) {
            (None, _) if other_target.is_some() => other_target,
            (_, Some(holder)) => Some(format!("{way}, unless {} keeps that backup", holder.node)),
            (Some((_, last)), None) if self.repositories == Repositories::Read => {
                Some(format!("{way}, which is {}", age(last, self.now)))
            }
            (Some(_), None) => Some(way),
            (None, None) => None,
        }
    }
}
