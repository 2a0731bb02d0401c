//! Finds the images that nodes should have before tasks stop or start.

use std::collections::{BTreeMap, BTreeSet};

use skep_docker::{Member, Service, Spec, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::placement::eligible;

use super::image::Image;
use super::plan::{ImageSource, Images, Planned, ServiceAction};
use super::pushed;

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
    pub fn of(spec: &Spec, swarm: &SwarmSnapshot) -> Self {
        let (image, written) = (Image::read(spec.image()), spec.written_image().unwrap_or_default());
        let exact = image.exact_digest();
        Self {
            only_from_skep: image.digest.is_none() && exact.is_some(),
            is_pushed: pushed::find(swarm, written).is_some_and(|(_, one)| Some(one.digest) == exact),
            digest: exact.or(image.tag).unwrap_or_else(|| "latest".to_owned()),
            allowed: names(eligible(spec, &swarm.members).into_iter().filter(|node| !node.is_down())),
            ..Self::default()
        }
    }

    /// Whether the name stands for exactly one image. Otherwise skep cannot give it to a node.
    pub fn is_exact(&self) -> bool {
        self.digest.contains(':')
    }

    /// The need if new tasks take the place of those of `running`, or are the first ones.
    #[must_use]
    pub fn in_place_of(mut self, running: Option<&Service>, swarm: &SwarmSnapshot) -> Self {
        let active = self.active(swarm);
        let used = names(running.into_iter().flat_map(|service| swarm.runs_on(service)));
        if !used.is_empty() {
            let staying = &used & &active;
            self.replacing = if staying.is_empty() { active.clone() } else { staying };
            self.candidates.clone_from(&active);
        }
        Self { allowed: if self.only_from_skep { self.allowed } else { active }, starts: true, ..self }
    }

    /// The need if the tasks may go to any node that takes tasks, whether they have started yet or not.
    #[must_use]
    pub fn on_any_node(self, swarm: &SwarmSnapshot) -> Self {
        let active = self.active(swarm);
        Self { replacing: active.clone(), candidates: active, ..self.in_place_of(None, swarm) }
    }

    fn active(&self, swarm: &SwarmSnapshot) -> BTreeSet<NodeName> {
        &self.allowed - &names(swarm.members.iter().filter(|node| node.is_drained()))
    }

    /// Adds it to those of other services.
    pub fn add_to(mut self, needs: &mut Needs, spec: &Spec) {
        if !self.is_exact() {
            // The user may have built it on some nodes only.
            self.allowed.clone_from(&self.replacing);
            self.candidates.clone_from(&self.replacing);
        } else if spec.is_name_server() {
            // Once its task is gone, no node may be able to pull.
            self.replacing.clone_from(&self.allowed);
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
    swarm: &SwarmSnapshot,
    images: &Images,
    detach: bool,
) -> BTreeMap<String, Need> {
    let starts = |work: &super::plan::ServiceChange| !detach && (work.running.is_none() || work.restarts);
    let changed = planned.work.iter().map(|work| (&work.spec, work.running.as_ref(), starts(work)));
    let unchanged = planned.shown.services.iter().filter(|service| service.fate == ServiceAction::Unchanged);
    let unchanged = unchanged.filter_map(|service| Some((swarm.service(&service.name)?.spec(), None, false)));
    let lacks_image = |spec: &Spec| {
        let own = planned.unsettled.iter().filter(|service| !detach && service.name() == spec.name());
        own.flat_map(|service| swarm.tasks_of(service)).any(|task| task.lacks_image())
    };
    let mut needs = Needs::new();
    for (spec, running, starts) in changed.chain(unchanged) {
        let resolved = images.get(spec.written_image().unwrap_or_default());
        let mut need = Need::of(spec, swarm);
        need.only_from_skep |= resolved
            .is_some_and(|resolved| resolved.as_ref().is_ok_and(|one| one.source != ImageSource::Registry));
        if starts {
            need.in_place_of(running, swarm).add_to(&mut needs, spec);
        } else if need.only_from_skep || spec.is_name_server() || lacks_image(spec) {
            need.add_to(&mut needs, spec);
        }
    }
    needs
}

fn names<'n>(nodes: impl Iterator<Item = &'n Member>) -> BTreeSet<NodeName> {
    nodes.filter_map(Member::inventory_name).map(NodeName::from).collect()
}
