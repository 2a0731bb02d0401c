//! `skep volume rm`: which copies go, and which must stay.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use skep_agent::backup::folders::is_folder;
use skep_agent::backup::old_copies::Found;
use skep_agent::backup::peers::NODES;
use skep_agent::backup::volume::VolumeKind;
use skep_agent::backup::{Entry, Presence, unreadable};
use skep_agent::resource::file::sha256;
use skep_base::words::{list, shell_word, typed_word};
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::cluster::{ClusterView, Finding};
use skep_plan::plan::Step;
use skep_plan::script;

use super::Catalog;
use super::listing::{RowState, rows};

/// What the user wants to remove.
#[derive(Debug, Clone, Default)]
pub struct Wanted {
    /// Volumes, folders, or single old copies. Empty for all.
    pub names: Vec<String>,
    /// Whether only their old copies are meant.
    pub only_old: bool,
}

/// What goes.
#[derive(Debug, Default)]
pub struct Removal {
    /// The copies.
    pub items: Vec<Item>,
    /// If there is one, nothing goes.
    pub refusals: Vec<Finding>,
    /// About the old copies that stay.
    pub warnings: Vec<Finding>,
}

/// One copy.
#[derive(Debug, Clone, Serialize)]
pub struct Item {
    /// Its node.
    pub node: NodeName,
    /// What it is.
    pub kind: Kind,
    /// Whether it is an old copy that was written to after its last backup.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_unsaved_writes: bool,
    /// What that node says about it.
    #[serde(flatten)]
    pub found: Found,
}

/// What a copy is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// It has the data that count.
    Real,
    /// Another node has the real copy.
    Old,
    /// A restore, a move or a choice has replaced it.
    SetAside,
    /// A repository that a newer one has replaced.
    Backups,
}

/// The folders in and beside which nodes look for old copies. A folder may have left its node.
pub fn folders(catalog: &Catalog) -> BTreeSet<String> {
    let all = catalog.volumes.values().flatten();
    let present = all
        .filter(|one| matches!(one.kind, VolumeKind::Folder | VolumeKind::Share))
        .map(|one| one.path.display().to_string());
    let noted = catalog.states.values().flat_map(|state| state.volumes.keys()).filter(|name| is_folder(name));
    present.chain(noted.cloned()).collect()
}

/// Chooses among what the nodes have found.
pub fn plan(catalog: &Catalog, found: BTreeMap<NodeName, Vec<Found>>, wanted: &Wanted) -> Removal {
    let all = items(catalog, found);
    let mut removal = Removal::default();
    for name in wanted.names.iter().filter(|name| !all.iter().any(|item| item.belongs_to(name))) {
        if catalog.nodes_with(name).is_empty() {
            removal.refusals.push(catalog.unknown(name, format!("no node that answers has {name}")));
        }
    }
    for name in wanted
        .names
        .iter()
        .filter(|name| !wanted.only_old && is_folder(name) && !catalog.nodes_with(name).is_empty())
    {
        removal.refusals.push(Finding::new(
            &[],
            format!("{name} is your own folder, which skep does not delete"),
            only_old(name),
        ));
    }
    if wanted.only_old {
        removal.warnings.extend(old_folders(catalog, &wanted.names));
    }
    for item in all {
        let is_named = wanted.names.contains(&item.found.name) && !wanted.only_old;
        let is_meant = wanted.names.is_empty() || wanted.names.iter().any(|name| item.belongs_to(name));
        let is_swept = wanted.only_old && is_meant && item.kind != Kind::Real;
        if !is_named && !is_swept {
            continue;
        }
        let doubt = if is_named { None } else { item.doubt(catalog) };
        match item.obstacle(catalog).or(doubt) {
            None => removal.items.push(item),
            Some(refusal) if is_named => removal.refusals.push(refusal),
            Some(warning) => removal.warnings.push(warning),
        }
    }
    removal
}

fn items(catalog: &Catalog, found: BTreeMap<NodeName, Vec<Found>>) -> Vec<Item> {
    let rows = rows(catalog);
    let mut all = Vec::new();
    for (node, found) in
        found.into_iter().flat_map(|(node, all)| all.into_iter().map(move |one| (node.clone(), one)))
    {
        let kind = match &found.of {
            None => Kind::Backups,
            Some(of) if *of != found.name => Kind::SetAside,
            Some(of)
                if rows
                    .iter()
                    .any(|row| row.node == node && row.volume == *of && row.state == RowState::OldCopy) =>
            {
                Kind::Old
            }
            Some(_) => Kind::Real,
        };
        let is_unsaved = found.changed >= saved_before(catalog.entry(&node, &found.name));
        let has_unsaved_writes = kind == Kind::Old && catalog.layout.has_backups() && is_unsaved;
        all.push(Item { node, kind, has_unsaved_writes, found });
    }
    all
}

/// The second before which the last backup of a copy has all its writes. A copy without files has the time 0.
fn saved_before(entry: Option<&Entry>) -> u64 {
    match entry.and_then(|entry| Some((entry.presence, entry.backup.as_ref()?))) {
        None => 1,
        // A move stops the writers before its last backup.
        Some((Presence::Gone, backup)) => backup.time + 1,
        Some((_, backup)) if backup.flushed > 0 => backup.flushed,
        Some((_, backup)) => backup.time.max(1),
    }
}

/// Other programs may use such a folder too, so only its owner deletes it.
fn old_folders(catalog: &Catalog, names: &[String]) -> Vec<Finding> {
    let mut old = rows(catalog);
    old.retain(|row| row.state == RowState::OldCopy && is_folder(&row.volume));
    old.retain(|row| names.is_empty() || names.contains(&row.volume));
    let warnings = old.iter().map(|row| {
        let message = format!("{} stays on {}: it is an old copy, but your own folder", row.volume, row.node);
        Finding::of(&row.node, message, format!("if nothing on {} needs it, delete it there", row.node))
    });
    warnings.collect()
}

fn only_old(name: &str) -> String {
    format!("`skep volume rm --old {}` removes only its old copies", typed_word(name))
}

impl Item {
    /// The step that deletes it.
    pub fn step(&self, view: &ClusterView<'_>) -> Step {
        let name = &self.found.name;
        let text = format!(
            "# delete {}\nexec /proc/$PPID/exe backup remove-copy {}\n",
            name.escape_debug(),
            shell_word(name)
        );
        script::step(view, &self.node, &format!("delete-{:.8}", sha256(name.as_bytes())), text)
    }

    fn belongs_to(&self, name: &str) -> bool {
        self.found.name == name || self.found.of.as_deref() == Some(name)
    }

    fn stays(&self, why: &str, help: impl Into<String>) -> Finding {
        Finding::of(&self.node, format!("{} stays on {}: {why}", self.found.name, self.node), help)
    }

    /// Why it must stay, even if the user names it.
    fn obstacle(&self, catalog: &Catalog) -> Option<Finding> {
        let Self { node, kind, found, .. } = self;
        let users = catalog.users(node, &found.name);
        let is_unfinished = |of: &String| {
            catalog
                .labelled(of)
                .iter()
                .any(|(_, place)| matches!(place, Place::MovingTo(_) | Place::Restoring))
        };
        if catalog.swarm.members.is_empty() && matches!(kind, Kind::Real | Kind::Old) {
            return Some(
                self.stays("without the swarm, skep does not know what uses it", "look at `skep status`"),
            );
        }
        if *kind != Kind::Old && !users.is_empty() && (*kind == Kind::Real || !is_folder(&found.name)) {
            return Some(
                self.stays(&format!("it is the real copy for {}", list(&users)), only_old(&found.name)),
            );
        }
        // A move between holders may have been killed before this node has got its new settings.
        let is_in_use = |(of, holder): (&NodeName, &NodeName)| {
            found.name.ends_with(&format!("/{NODES}/{of}"))
                && (holder == node || !catalog.on_holders.contains_key(of))
        };
        if *kind == Kind::Backups && catalog.holder_of.iter().any(is_in_use) {
            return Some(self.stays("no other holder that answers has this repository", "run `skep up`"));
        }
        if found.is_used {
            // A container that has bound a path before it was renamed does not have the new name.
            let help = match &found.of {
                Some(of) if is_folder(&found.name) => {
                    format!("restart the services that bind files in {of} on {node}")
                }
                _ => format!(
                    "on {node}, `docker ps -a --filter volume={}` shows which",
                    typed_word(&found.name)
                ),
            };
            return Some(self.stays("a container has it", help));
        }
        if found.of.as_ref().is_some_and(is_unfinished) {
            return Some(
                self.stays("a move or a restore is not finished", "`skep status` names the command"),
            );
        }
        catalog
            .is_read_only(node)
            .then(|| self.stays("its disk is read-only", "`skep status` names the cure"))
    }

    /// Why it may still be needed. Then it only goes if the user names it.
    fn doubt(&self, catalog: &Catalog) -> Option<Finding> {
        let is_sound = |home: &NodeName, of: &str| {
            let is_flawed = catalog.entry(home, of).is_some_and(|it| {
                it.larger.is_some() || it.missing.is_some() || unreadable::in_entry(it).is_some()
            });
            catalog.has_files(home, of) && catalog.failing(home).is_none() && !is_flawed
        };
        let why = match &self.found.of {
            Some(of) if !catalog.current(of).iter().any(|home| is_sound(home, of)) => {
                format!("no node that answers has a sound copy of {of}")
            }
            Some(_) if self.has_unsaved_writes => "it has writes that no backup has".to_owned(),
            Some(_) => return None,
            None => "no other repository has these backups".to_owned(),
        };
        Some(self.stays(
            &why,
            format!(
                "if you do not need it, run `skep volume rm {} --limit {}`",
                typed_word(&self.found.name),
                self.node
            ),
        ))
    }
}
