//! What a plan says about each step. Without `-v`, that is one line, and a text only if it is somebody's own.

use std::collections::BTreeSet;

use skep_agent::facts::floating;
use skep_agent::resource::packages::leftovers::{LEFTOVERS, Leftover};
use skep_agent::resource::{Change, Description, TextChange, own_unit, packages};
use skep_base::words::{count, list};
use skep_inventory::model::NodeName;
use skep_plan::plan::projects;
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::{Action, Origin, Plan, Step};

use crate::report::surface::Surface;

/// How many packages a line names. More are counted.
const PACKAGES: usize = 4;

/// The description of one step on one node.
#[derive(Clone)]
pub(super) struct Row {
    pub(super) node: NodeName,
    pub(super) what: Description,
    /// For each line of the text that the step writes: the line of the template that it comes from.
    pub(super) origin: Vec<String>,
    /// A remark about a value that is only known after earlier steps.
    pub(super) later: Option<&'static str>,
}

impl Row {
    pub(super) fn new(node: NodeName, what: Description) -> Self {
        Self { node, what, origin: Vec::new(), later: None }
    }

    /// `own_texts` are those that skep has written earlier.
    pub(super) fn of(step: &Step, plan: &Plan, own_texts: &BTreeSet<String>, surface: &Surface) -> Self {
        let Step { node, action } = step;
        let mut row = Self::new(node.clone(), action.describe());
        let path = row.what.text.as_ref().map(|text| &text.path);
        let origin = plan.origins.iter().find(|origin| origin.node == *node && Some(&origin.path) == path);
        if surface.verbose {
            row.origin = origin.map(|origin| origin.lines.clone()).unwrap_or_default();
            row.later = later(action);
            return row;
        }
        let is_users = is_written_by_user(action) || origin.is_some_and(Origin::is_users);
        // The lines that Armbian's wizard changes are from the image, and those of a leftover from its package.
        let is_systems = matches!(action, Action::Change(Change::Wizard(_))) || leftover(action).is_some();
        let is_shown = |text: &TextChange| is_users || (!is_systems && overwrites_others(text, own_texts));
        row.what.text.take_if(|text| !is_shown(text));
        if let Some(title) = short_title(action) {
            row.what.title = title;
        }
        row
    }

    pub(super) fn says_the_same(&self, other: &Self) -> bool {
        self.what == other.what && self.later == other.later
    }

    pub(super) fn changes_the_file_of(&self, other: &Self) -> bool {
        self.what.text.as_ref().zip(other.what.text.as_ref()).is_some_and(|(own, its)| own.path == its.path)
    }
}

fn later(action: &Action) -> Option<&'static str> {
    match action {
        Action::Swarm(SwarmAction::Label { node_id: None, .. }) => Some("node ID known after the join"),
        _ => None,
    }
}

/// The options of an engine come from the inventory, and only their text says why it restarts.
fn is_written_by_user(action: &Action) -> bool {
    match action {
        Action::Change(Change::Tree(_) | Change::Devices(_)) => true,
        Action::Change(Change::Daemon(change)) => change.restart,
        _ => false,
    }
}

/// Whether a line is lost that skep may not have written.
fn overwrites_others(text: &TextChange, own_texts: &BTreeSet<String>) -> bool {
    let Some(before) = text.before.as_ref().filter(|before| !own_texts.contains(*before)) else {
        return false;
    };
    let kept: BTreeSet<_> = text.after.iter().flat_map(|after| after.lines()).collect();
    before.lines().any(|line| !kept.contains(line))
}

/// None if the usual title is short, and says what will be true.
fn short_title(action: &Action) -> Option<String> {
    match action {
        Action::Change(Change::Packages(change)) => counted_packages(change),
        Action::Change(Change::OwnUnit(change)) => new_unit(change),
        _ => leftover(action)
            .map(|it| format!("remove {}, so that a purge of {} does no harm", it.path, it.package)),
    }
}

/// The file of a removed package that a step removes.
fn leftover(action: &Action) -> Option<&'static Leftover> {
    let Action::Change(Change::File(change)) = action else { return None };
    LEFTOVERS.iter().find(|leftover| change.after.is_none() && change.path.as_os_str() == leftover.path)
}

/// Packages that are removed are always named, and so is the engine.
fn counted_packages(change: &packages::Change) -> Option<String> {
    if change.install.len() <= PACKAGES || !change.remove.is_empty() || change.repair {
        return None;
    }
    let with_version = |name: &str| match (change.before.get(name), change.versions.get(name)) {
        (Some(before), Some(version)) => format!("{name} (from {before} to {version})"),
        (None, Some(version)) => format!("{name} ({version})"),
        (_, None) => name.to_owned(),
    };
    let engines = ["docker.io", "docker-ce"].into_iter().filter(|name| change.install.contains(*name));
    let mut parts = Vec::from_iter(engines.map(with_version));
    let noun = if parts.is_empty() { "package" } else { "more package" };
    parts.push(count(change.install.len() - parts.len(), noun));
    Some(format!("install {}", list(&parts)))
}

fn new_unit(change: &own_unit::Change) -> Option<String> {
    let name = change.after.name.as_str();
    let purpose = match name {
        projects::NAME => "start its Compose projects together with the engine",
        floating::NAME => "hold a floating address while its service answers",
        skep_plan::plan::firewall::NAME => "close the swarm's ports and NFS to other machines",
        _ => return None,
    };
    change.before.is_empty().then(|| format!("{purpose} ({name}.service)"))
}
