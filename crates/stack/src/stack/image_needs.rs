//! Finds the images that nodes should have before a stack changes.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::image::Image;
use super::placement::eligible;
use super::plan::{ImageSource, Images, Observed, Planned, ServiceAction};
use super::pushed;
use super::tasks::{inventory_name, is_down};
use crate::docker::{Node, Service, Spec};
use crate::inventory::model::NodeName;

/// An image, and the nodes that need it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Need {
    /// Its digest.
    pub digest: String,
    /// Whether nodes can only get it from skep.
    pub only_from_skep: bool,
    /// Whether it comes from `skep image push`.
    pub is_pushed: bool,
    /// The nodes that may run it. A task that moves there later must find it too.
    pub allowed: BTreeSet<NodeName>,
    /// Those of them that stop a task for it.
    pub replacing: BTreeSet<NodeName>,
}

/// The needs by the names of the images in the services. Leaves out images whose digest is not known, and those that
/// nodes can pull by themselves if no task starts now or the user does not wait.
pub fn needs(
    planned: &Planned,
    observed: &Observed,
    images: &Images,
    detach: bool,
) -> BTreeMap<String, Need> {
    let starts = |work: &super::plan::ServiceChange| !detach && (work.running.is_none() || work.restarts);
    let changed = planned.work.iter().map(|work| (&work.spec, work.running.as_ref(), starts(work)));
    let unchanged = planned.shown.services.iter().filter(|service| service.fate == ServiceAction::Unchanged);
    let unchanged = unchanged
        .filter_map(|service| Some((Service(observed.service(&service.name)?).spec().0, None, false)));
    let mut needs: BTreeMap<String, Need> = BTreeMap::new();
    for (spec, running, starts) in changed.chain(unchanged) {
        let (name, written) = (Spec(spec).image(), Spec(spec).written_image().unwrap_or_default());
        let image = Image::read(name);
        let resolved = images.get(written);
        let is_far = resolved
            .is_some_and(|resolved| resolved.as_ref().is_ok_and(|one| one.source != ImageSource::Registry));
        let only_from_skep = is_far || image.digest.is_none();
        let Some(digest) = image.exact_digest().filter(|_| only_from_skep || starts) else { continue };
        let may_run = |node: &&Value| !is_down(node) && (only_from_skep || !Node(node).is_drained());
        let allowed = names(eligible(spec, &observed.nodes).into_iter().filter(may_run));
        let tasks = running.into_iter().flat_map(|running| observed.tasks_of(running));
        let used = names(
            tasks.filter(|task| starts && observed.runs(task)).filter_map(|task| observed.node_of(task)),
        );
        let is_pushed = pushed::find(observed, written).is_some_and(|(_, one)| one.digest == digest);
        let need = needs.entry(name.to_owned()).or_insert(Need {
            digest,
            only_from_skep,
            is_pushed,
            ..Need::default()
        });
        need.replacing.extend(used.intersection(&allowed).cloned());
        need.allowed.extend(allowed);
    }
    needs
}

fn names<'n>(nodes: impl Iterator<Item = &'n Value>) -> BTreeSet<NodeName> {
    nodes.filter_map(inventory_name).map(NodeName::from).collect()
}
