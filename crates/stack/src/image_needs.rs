//! Finds the images that nodes should have before tasks stop or start.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_docker::{Node, Service, Spec};
use skep_inventory::model::NodeName;

use super::image::Image;
use super::placement::eligible;
use super::plan::{ImageSource, Images, Observed, Planned, ServiceAction};
use super::pushed;
use super::tasks::{inventory_name, is_down};

/// An image, and the nodes that need it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Need {
    /// Its digest, or its tag if the digest is not known.
    pub digest: String,
    /// Whether nodes can only get it from skep.
    pub only_from_skep: bool,
    /// Whether it comes from `skep image push`.
    pub is_pushed: bool,
    /// The nodes that may run it. A task that moves there later must find it too.
    pub allowed: BTreeSet<NodeName>,
    /// Those of them that must have it before a task stops.
    pub replacing: BTreeSet<NodeName>,
    /// Those of them that may get the successor of a task that stops. They must have it, or be able to get it.
    pub candidates: BTreeSet<NodeName>,
    /// Whether tasks start with it now.
    pub starts: bool,
}

/// Needs by the names of the images in the services.
pub type Needs = BTreeMap<String, Need>;

impl Need {
    /// The need of a service, while none of its tasks stops or starts.
    pub fn of(spec: Spec<'_>, observed: &Observed) -> Self {
        let (image, written) = (Image::read(spec.image()), spec.written_image().unwrap_or_default());
        let exact = image.exact_digest();
        Self {
            only_from_skep: image.digest.is_none() && exact.is_some(),
            is_pushed: pushed::find(observed, written).is_some_and(|(_, one)| Some(one.digest) == exact),
            digest: exact.or(image.tag).unwrap_or_else(|| "latest".to_owned()),
            allowed: names(eligible(spec.0, &observed.nodes).into_iter().filter(|node| !is_down(node))),
            ..Self::default()
        }
    }

    /// Whether the name stands for exactly one image. Otherwise skep cannot give it to a node.
    pub fn is_exact(&self) -> bool {
        self.digest.contains(':')
    }

    /// The need if new tasks take the place of those of `running`, or are the first ones.
    #[must_use]
    pub fn instead_of(mut self, running: Option<&Value>, observed: &Observed) -> Self {
        let (active, used) =
            (self.active(observed), running.map(|it| nodes_of(Service(it), observed)).unwrap_or_default());
        if !used.is_empty() {
            let staying = &used & &active;
            self.replacing = if staying.is_empty() { active.clone() } else { staying };
            self.candidates.clone_from(&active);
        }
        Self { allowed: if self.only_from_skep { self.allowed } else { active }, starts: true, ..self }
    }

    /// The need if the tasks may go to any node that takes tasks, whether they have started yet or not.
    #[must_use]
    pub fn anywhere(self, observed: &Observed) -> Self {
        let active = self.active(observed);
        Self { replacing: active.clone(), candidates: active, ..self.instead_of(None, observed) }
    }

    fn active(&self, observed: &Observed) -> BTreeSet<NodeName> {
        &self.allowed - &names(observed.nodes.iter().filter(|node| Node(node).is_drained()))
    }

    /// Adds it to those of other services.
    pub fn add_to(mut self, needs: &mut Needs, spec: Spec<'_>) {
        if !self.is_exact() {
            // The user may have built it on some nodes only.
            self.allowed.clone_from(&self.replacing);
            self.candidates.clone_from(&self.replacing);
        }
        if !self.allowed.is_empty() {
            let all = needs.entry(spec.image().to_owned()).or_insert_with(|| self.clone());
            all.allowed.extend(self.allowed);
            all.replacing.extend(self.replacing);
            all.candidates.extend(self.candidates);
            all.starts |= self.starts;
        }
    }
}

/// The needs of a deploy. Leaves out the images that nodes can pull by themselves if no task starts now or the user does
/// not wait.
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
    let mut needs = Needs::new();
    for (spec, running, starts) in changed.chain(unchanged) {
        let resolved = images.get(Spec(spec).written_image().unwrap_or_default());
        let mut need = Need::of(Spec(spec), observed);
        need.only_from_skep |= resolved
            .is_some_and(|resolved| resolved.as_ref().is_ok_and(|one| one.source != ImageSource::Registry));
        if starts {
            need.instead_of(running, observed).add_to(&mut needs, Spec(spec));
        } else if need.only_from_skep {
            need.add_to(&mut needs, Spec(spec));
        }
    }
    needs
}

/// The nodes on which tasks of a service run.
pub fn nodes_of(service: Service<'_>, observed: &Observed) -> BTreeSet<NodeName> {
    names(
        observed
            .tasks_of(service.0)
            .filter(|task| observed.runs(task))
            .filter_map(|task| observed.node_of(task)),
    )
}

fn names<'n>(nodes: impl Iterator<Item = &'n Value>) -> BTreeSet<NodeName> {
    nodes.filter_map(inventory_name).map(NodeName::from).collect()
}
