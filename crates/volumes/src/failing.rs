//! What a failing board, or one that only skep cannot read, means for moves and restores.

use skep_agent::backup::folders::is_folder;
use skep_agent::backup::{Entry, unreadable};
use skep_agent::host::failing::Failing;
use skep_base::words::typed_word;
use skep_inventory::model::NodeName;
use skep_plan::cluster::failing::{described, with_way_out};
use skep_plan::cluster::volume_backups::{age, contents};
use skep_plan::cluster::volume_labels::{Place, all_places};
use skep_plan::cluster::{ClusterView, DataRisk, Finding};

use super::Catalog;
use super::restore::Route;
use super::snapshots::Listed;
use super::way_back::Absence;

impl Catalog {
    pub(super) fn failing(&self, node: &NodeName) -> Option<&Failing> {
        self.layout.failing.get(node)
    }

    pub(super) fn is_read_only(&self, node: &NodeName) -> bool {
        matches!(self.failing(node), Some(Failing::ReadOnly(_)))
    }

    /// Fails if a node must get no data of other nodes.
    pub(super) fn check_sound(&self, node: &NodeName) -> Result<(), Finding> {
        let Some(cause) = self.failing(node).map(|failing| described(node, failing)) else { return Ok(()) };
        Err(Finding::of(
            node,
            format!("{node} gets no data: {}", cause.message),
            "choose another node; `skep status` names the cure",
        ))
    }

    /// The help if skep cannot get at the data of a node whose services may still write to them.
    pub(super) fn help_while_it_runs(&self, node: &NodeName) -> Option<String> {
        if self.failing(node) == Some(&Failing::HungEngine) {
            return Some(described(node, &Failing::HungEngine).help());
        }
        // Only a manager knows that a node is down.
        let may_run = self.member(node).map_or(self.swarm.members.is_empty(), |member| !member.is_down());
        (may_run && !self.answers(node)).then(|| {
            format!("its services may still write, so bring its SSH login back; if {node} is broken, switch it off, and `skep status` then names the way")
        })
    }

    /// Why the services of a volume wait, if its home is failing.
    pub(super) fn absence_on_failing_board(&self, volume: &str, home: &NodeName) -> Option<Absence> {
        let failing = self.failing(home)?;
        let cure = described(home, failing).help();
        let (state, help) = match failing {
            Failing::Errors(_) => return None,
            Failing::HungEngine => ("whose engine hangs; its last task may still run there", cure),
            Failing::Full(..) | Failing::NoInodes(..) => ("whose disk is full", cure),
            Failing::ReadOnly(_) if self.is_unwanted => ("whose disk is read-only", cure),
            Failing::ReadOnly(_) => {
                ("whose disk is read-only", format!("run {}", self.move_away(volume, home)))
            }
        };
        Some(Absence { awaited: format!("{home}, which has {volume}, and {state}"), help })
    }

    /// A project moves by its `compose_on`, and a folder only through its backups.
    fn is_movable(&self, node: &NodeName, volume: &str) -> bool {
        self.projects_with(node, &[volume.to_owned()]).is_empty()
            && (!is_folder(volume) || self.entry(node, volume).is_some())
    }

    fn move_away(&self, volume: &str, home: &NodeName) -> String {
        format!("`skep volume move {} {}`", typed_word(volume), self.other_node(volume, Some(home)))
    }
}

/// The error of a failing board. It advises only a move that the services allow.
pub fn way_out(catalog: &Catalog, view: &ClusterView<'_>, node: &NodeName) -> Option<Finding> {
    let own = all_places(view).filter(|(name, _, place)| *name == node.0 && *place == Place::Here);
    let mut movable = own.map(|(_, volume, _)| volume).filter(|volume| catalog.is_movable(node, volume));
    let next_move = movable.find_map(|volume| {
        let other = catalog.other_node(&volume, Some(node));
        let takes_it = view.hosts.contains_key(&other.as_str().into())
            && catalog.layout.missing_disk(&volume, &other).is_none();
        takes_it.then(|| format!("volume move {} {other}", typed_word(&volume)))
    });
    with_way_out(view, node, next_move)
}

/// Warns that a move leaves the files behind which the last backup could not read.
pub(super) fn left_by_move(catalog: &Catalog, volume: &str, from: &NodeName) -> Option<Finding> {
    let files = unreadable::in_entry(catalog.entry(from, volume)?)?;
    let word = typed_word(volume);
    let help = format!(
        "{from} keeps its copy and its older backups; afterwards, `skep volume restore {word} --path FILE --from ID` brings a file back"
    );
    Some(
        Finding::warning(format!("{volume} moves without what {from} cannot read: {files}"))
            .remedy(help)
            .risking(DataRisk::StayBehind),
    )
}

/// Warns of a restore on another node while the real copy is still on a node that runs.
pub(super) fn newer_copy(catalog: &Catalog, Route { volume, on, .. }: &Route) -> Option<Finding> {
    let home = catalog.home(volume).filter(|home| home != on && catalog.is_single(volume))?;
    let by_move = || format!("`skep volume move {} {on}` loses nothing", typed_word(volume));
    let help =
        catalog.help_while_it_runs(&home).or_else(|| catalog.has_files(&home, volume).then(by_move))?;
    let runs = if catalog.swarm.members.is_empty() { "may still run" } else { "still runs" };
    let message = format!(
        "{home} {runs}, and has newer data of {volume} than any backup; its services go on without them"
    );
    Some(Finding::warning(message).remedy(help).risking(DataRisk::Replaced))
}

/// Warns of a backup that was made after its volume had shrunk.
pub(super) fn shrunk_backup(
    catalog: &Catalog,
    Route { volume, of, on }: &Route,
    chosen: &Listed,
) -> Option<Finding> {
    let larger = catalog.entry(of, volume)?.larger.as_ref()?;
    if chosen.id.starts_with(&larger.id) || chosen.time.timestamp().as_second().unsigned_abs() < larger.time {
        return None;
    }
    let message = format!(
        "{volume} had shrunk before this backup; one that is {} has {}",
        age(larger, catalog.now),
        contents(larger.bytes, larger.files)
    );
    let help = format!(
        "if it had lost data, run `skep volume restore {} --of {of} --on {on} --from {:.8}`",
        typed_word(volume),
        larger.id
    );
    Some(Finding::warning(message).remedy(help).risking(DataRisk::Replaced))
}

/// What follows the age of a volume's newest backup. Empty if nothing speaks against it.
pub(super) fn flaw(entry: Option<&Entry>) -> String {
    let shrunk = entry
        .and_then(|entry| entry.larger.as_ref())
        .map(|larger| format!(", but it had shrunk; {:.8} is from before that", larger.id));
    let incomplete = entry.and_then(unreadable::in_entry).map(|files| format!(", but without {files}"));
    incomplete.or(shrunk).unwrap_or_default()
}
