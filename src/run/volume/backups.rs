//! Finds the backups of a volume, and the one that the user means.

use std::collections::BTreeMap;

use jiff::ZonedDateTime;
use serde_json::Value;
use skep_agent::backup::owner::Tagged;
use skep_agent::backup::places::{FETCHED, repository_name};
use skep_agent::backup::{stand_in, unreadable};
use skep_agent::host::Fault;
use skep_base::words::{count, typed_word};
use skep_exec::apply::backup::listed_snapshots;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Finding;
use skep_volumes::restore::Route;
use skep_volumes::snapshots::{Listed, Moment, of_same_freeze, one_history, pick};
use skep_volumes::{Catalog, vanished};

use super::catalog;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;

/// The number of a target from 0, for the value of `--target`.
pub(crate) fn target(inventory: &Inventory, typed: Option<usize>) -> Result<usize, Failure> {
    let targets = inventory.backup.as_ref().map_or(1, |backup| backup.targets().count());
    let number = typed.unwrap_or(1).checked_sub(1).filter(|number| *number < targets);
    number.ok_or_else(|| {
        Failure::usage(format!("`backup.to` has {}", count(targets, "target")))
            .help("`--target` counts them from 1")
    })
}

/// Reads each repository once.
pub(crate) struct Backups<'a> {
    pub(in crate::run) connections: Connections<'a>,
    pub(in crate::run) catalog: &'a Catalog,
    target: usize,
    read: BTreeMap<NodeName, Result<Value, Fault>>,
}

impl<'a> Backups<'a> {
    pub(crate) fn new(connections: Connections<'a>, catalog: &'a Catalog, target: usize) -> Self {
        Self { connections, catalog, target, read: BTreeMap::new() }
    }

    /// The same with a list that was read already.
    pub(crate) fn knowing(mut self, repository: NodeName, listed: Option<Value>) -> Self {
        self.read.extend(listed.map(|listed| (repository, Ok(listed))));
        self
    }

    /// Those that a node has made, also under its earlier names. The oldest comes first.
    pub(crate) async fn of(&mut self, node: &NodeName, volume: &str) -> Result<Vec<Listed>, Fault> {
        let (state, mut all) = (self.catalog.states.get(node), Vec::new());
        let newest_in = state.and_then(|state| state.volumes.get(volume)?.backup.as_ref()?.node.as_ref());
        let needed = newest_in.filter(|name| stand_in::of_repository(name).is_some()).unwrap_or(&node.0);
        for name in [&node.0].into_iter().chain(state.into_iter().flat_map(|state| &state.earlier)) {
            let repository = NodeName(repository_name(name, self.target));
            if !self.read.contains_key(&repository) {
                let listed = match catalog::reader(self.connections) {
                    Some(reader) => listed_snapshots(reader, &repository).await,
                    None => Err(Fault::new("the backups", "they are not set up on any node that answers")
                        .help("run `skep up`")),
                };
                self.read.insert(repository.clone(), listed);
            }
            let listed = match &self.read[&repository] {
                Ok(listed) => {
                    let (tagged, mut all) =
                        (Tagged::all(listed), Listed::all(listed, volume, ZonedDateTime::now().time_zone()));
                    let own = state.map(|state| state.backups_among(&tagged, volume));
                    all.retain(|one| own.as_ref().is_none_or(|own| own.iter().any(|it| it.id == one.id)));
                    all
                }
                Err(fault) if name == needed => return Err(fault.clone()),
                Err(fault) if *name == node.0 => {
                    self.connections.run.unread.failed(&format!("the older backups of {node}"), fault);
                    Vec::new()
                }
                // The user may have removed the repository of an earlier name.
                Err(_) => Vec::new(),
            };
            all.extend(listed.into_iter().map(|one| Listed { repository: Some(repository.clone()), ..one }));
        }
        for noted in state
            .and_then(|state| state.volumes.get(volume))
            .into_iter()
            .flat_map(|entry| entry.history.iter().chain(&entry.backup))
            .filter(|noted| noted.time > 0)
        {
            all.iter_mut()
                .filter(|one| one.id.starts_with(&noted.id))
                .for_each(|one| one.contents = Some((noted.bytes, noted.files)));
        }
        all.sort_by_key(|listed| listed.time.timestamp());
        Ok(all)
    }

    /// The files that a backup lacks, because its node could not read them.
    pub(crate) fn lacking(&self, backup: &Listed) -> Option<String> {
        unreadable::in_snapshot(&self.repositories().flatten().find(|one| one.id == backup.id)?)
    }

    /// The warnings about a backup that is incomplete, or whose repository is known to be damaged.
    pub(in crate::run) fn flaws(&self, Route { volume, of, .. }: &Route, backup: &Listed) -> Vec<Finding> {
        let damage = self.catalog.states.get(of).and_then(|state| state.damage.as_ref());
        let damaged = damage.map(|fault| format!("this backup of {volume} may be damaged: {fault}"));
        let incomplete = self
            .lacking(backup)
            .map(|files| format!("this backup of {volume} lacks what {of} could not read: {files}"));
        let help = format!(
            "`skep volume ls {}` lists older ones, from which `--path` restores single files",
            typed_word(volume)
        );
        damaged.into_iter().chain(incomplete).map(|message| Finding::warning(message).remedy(&help)).collect()
    }

    /// An ID names all volumes of its freeze.
    fn in_same_freeze(&self, moment: &Moment, volume: &str) -> Option<Moment> {
        let Moment::Id(id) = moment else { return None };
        self.repositories().find_map(|all| Some(Moment::Id(of_same_freeze(&all, id, volume)?.id.clone())))
    }

    fn repositories(&self) -> impl Iterator<Item = Vec<Tagged>> {
        self.read.values().flatten().map(Tagged::all)
    }

    /// The backup with which an interrupted restore has begun. The newest one may have the very data that it should replace.
    pub(super) async fn fetched_last(&mut self, route: &Route) -> Option<Listed> {
        let session = self.connections.fleet.sessions.get(&route.on)?;
        let printed = session.output_of(&format!("cat {FETCHED}"), 1 << 20).await.ok()?;
        let id = serde_json::from_slice::<BTreeMap<String, String>>(&printed).ok()?.remove(&route.volume)?;
        self.choose(route, Some(&Moment::Id(id)), false).await.ok()
    }

    /// The backup that the user means. An earlier one may be from a node that had the volume before, unless they name a node.
    pub(crate) async fn choose(
        &mut self,
        route @ Route { volume, of, .. }: &Route,
        moment: Option<&Moment>,
        is_named: bool,
    ) -> Result<Listed, Finding> {
        let has_further = self.target == 0
            && self.connections.run.inventory.backup.iter().any(|backup| !backup.further.is_empty());
        let refusal = |fault: Fault| {
            let help = fault
                .help
                .iter()
                .map(String::as_str)
                .chain(has_further.then_some("`--target 2` reads the second target"));
            Finding::new(&[], fault.to_string(), Vec::from_iter(help).join("; "))
        };
        let mut all = self.of(of, volume).await.map_err(refusal)?;
        if let Some(moment) = moment.filter(|_| !is_named) {
            let mut others = Vec::new();
            for other in self.catalog.earlier_nodes(volume, of) {
                others.extend(self.of(other, volume).await.map_err(refusal)?);
            }
            all = if let Moment::Id(_) = moment { [all, others].concat() } else { one_history(all, others) };
        }
        let newest = self
            .catalog
            .states
            .get(of)
            .and_then(|state| Some(&*state.volumes.get(volume)?.backup.as_ref()?.id));
        if all.is_empty() {
            return Err(vanished::refusal(self.catalog, route));
        }
        let sibling = moment.and_then(|moment| self.in_same_freeze(moment, volume));
        pick(&all, sibling.as_ref().or(moment), newest, &ZonedDateTime::now()).cloned().ok_or_else(|| {
            let help = format!("`skep volume ls {}` lists them", typed_word(volume));
            Finding::new(&[], format!("{of} has no such backup of {volume}"), help)
        })
    }
}
