//! Stops the services of volumes while their data change, and starts them on the node that has the data afterwards.

use std::collections::BTreeSet;

use skep_agent::backup::volume::{Volume, VolumeKind};
use skep_base::words::typed_word;
use skep_docker::{Member, Service};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::Step;
use skep_plan::plan::backup::BackupAction;
use skep_stack::pins;
use skep_stack::placement::{Unfit, unfit};

use super::{Catalog, step};

/// The services that have to follow some volumes to a node.
pub(super) struct Hold<'c> {
    catalog: &'c Catalog,
    volumes: &'c [String],
    /// The node that has the data afterwards. It does the steps that change the swarm.
    target: &'c NodeName,
    pub(super) services: Vec<&'c Service>,
    /// Their other volumes whose labels come along.
    siblings: Vec<String>,
    /// Whether the caller stops the Compose projects of the target.
    pub(super) stops_projects: bool,
}

impl<'c> Hold<'c> {
    /// All services of the volumes.
    pub(super) fn of(catalog: &'c Catalog, volumes: &'c [String], target: &'c NodeName) -> Self {
        let uses = |service: &&Service| volumes.iter().any(|volume| catalog.uses(service, volume));
        Self {
            catalog,
            volumes,
            target,
            services: catalog.swarm.services.iter().filter(uses).collect(),
            siblings: Vec::new(),
            stops_projects: false,
        }
    }

    /// The other volumes that the services follow, and that no node has which answers. Returns the steps that bring their
    /// labels along, and whether the services can start then. They keep waiting for a volume whose data matter.
    pub(super) fn take_siblings(&mut self) -> Result<(Vec<Step>, bool), Finding> {
        let catalog = self.catalog;
        let mut steps = Vec::new();
        let mut is_whole = true;
        let Some(target) = catalog.member(self.target) else { return Ok((steps, true)) };
        let followed: BTreeSet<_> =
            self.services.iter().flat_map(|service| pins::of(service.spec())).collect();
        for volume in followed
            .into_iter()
            .filter(|one| !self.volumes.contains(one) && pins::place(target, one) != Some(Place::Here))
        {
            // The user has yet to decide about the files that a new machine has brought along.
            let is_undecided =
                |node: &NodeName| node == self.target && pins::place(target, &volume) == Some(Place::Lost);
            let has_it = |node: &&NodeName| catalog.volume(node, &volume).is_some() && !is_undecided(node);
            if let Some(node) = catalog.valid_on(&volume).iter().find(has_it) {
                let message = format!("{} belongs with {volume}, which is on {node}", self.volumes[0]);
                let help = format!(
                    "`skep volume move {} {}` takes all volumes of a service along",
                    typed_word(&volume),
                    self.target
                );
                return Err(Finding::new(&[], message, help));
            }
            let hold = Hold::of(catalog, std::slice::from_ref(&volume), self.target);
            let place = if catalog.may_be_lost(&volume) { Place::Here } else { Place::Lost };
            is_whole &= place == Place::Here;
            let others = hold.labelled().into_iter().filter(|other| *other != target);
            steps
                .extend(others.map(|other| hold.relabel(other, None)).chain(hold.label(target, Some(place))));
            self.siblings.push(volume);
        }
        Ok((steps, is_whole))
    }

    /// For a caller that labels each volume of the services itself.
    pub(super) fn ignore_other_volumes(&mut self) {
        self.siblings = self.services.iter().flat_map(|service| pins::of(service.spec())).collect();
    }

    /// The volumes that a service uses, but does not follow yet.
    pub(super) fn unpinned(&self, service: &Service) -> Vec<String> {
        let pinned = pins::of(service.spec());
        let lacks = |volume: &&String| self.catalog.uses(service, volume) && !pinned.contains(*volume);
        self.volumes.iter().filter(lacks).cloned().collect()
    }

    /// Whether a constraint may pin a service to one node. That would change what it is if it runs on several, and it
    /// would run a job again.
    pub(super) fn can_pin(&self, service: &Service) -> bool {
        let spec = service.spec();
        !spec.is_global() && !spec.runs_at_each_update() && self.catalog.swarm.occupied_by(service).len() < 2
    }

    /// Fails if a service cannot follow the volumes. `advice` says what the user can do about that instead.
    pub(super) fn check_pins(&self, advice: impl Fn(&Service) -> String) -> Result<(), Finding> {
        for service in &self.services {
            let spec = service.spec();
            if let (Some(volume), false) = (self.unpinned(service).first(), self.can_pin(service)) {
                let what = if spec.is_job() { "is a job" } else { "is meant for several nodes" };
                let message =
                    format!("{} uses {volume} and {what}, so skep cannot stop it for that", service.name());
                return Err(Finding::new(&[], message, advice(service)));
            }
            let Some(member) = self.catalog.member(self.target) else {
                let message = format!("{} is not a member of the swarm", self.target);
                return Err(Finding::of(self.target, message, "run `skep up`"));
            };
            let free = pins::without(spec, &[self.volumes, &self.siblings].concat());
            if let Some(unfit) = unfit(&free, std::slice::from_ref(member)) {
                return Err(self.cannot_run(service, &unfit));
            }
        }
        Ok(())
    }

    fn cannot_run(&self, service: &Service, unfit: &Unfit) -> Finding {
        let target = self.target;
        let cause = match unfit {
            Unfit::Constraint(text) => format!("it does not meet the constraint `{text}`"),
            Unfit::Combination => "the image is not made for its architecture".to_owned(),
        };
        let help = match unfit {
            // skep has written this constraint, for the `devices` of the compose file.
            Unfit::Constraint(text) if text.contains(skep_inventory::hardware::LABEL) => {
                format!(
                    "plug its device into {target}, list it under `devices` of {target}, and run `skep up`"
                )
            }
            // A deployment would be refused, because the data are missing.
            Unfit::Constraint(text) if self.catalog.nodes_with(&self.volumes[0]).is_empty() => {
                let add =
                    |volume: &String| format!(" --constraint-add {}", typed_word(&pins::constraint(volume)));
                format!(
                    "if it can do without that, take it out of your file, and run `docker service update --detach{} \
                     --constraint-rm {} {}` on a manager",
                    String::from_iter(self.unpinned(service).iter().map(add)),
                    typed_word(text),
                    service.name()
                )
            }
            _ => format!(
                "if a constraint only keeps it with its data, replace it by `{}` and deploy the stack",
                pins::constraint(&self.volumes[0])
            ),
        };
        Finding::new(&[], format!("{} cannot run on {target}: {cause}", service.name()), help)
    }

    /// Fails if the containers on a node would not stop, or would lose data if they did.
    pub(super) fn check_stop(&self, node: &NodeName, drops_anonymous: bool) -> Result<(), Finding> {
        let is_held = |service: &Option<String>| {
            self.services.iter().any(|held| service.as_deref() == Some(held.name()))
        };
        if !(self.stops_projects && node == self.target) {
            self.catalog.refuse_project(node, self.volumes)?;
        }
        let is_paused = self.catalog.member(node).is_some_and(|member| member.is_paused());
        for volume in self.catalog.volumes.get(node).into_iter().flatten() {
            let is_ours = self.volumes.contains(&volume.name);
            let name = &volume.name;
            for user in
                volume.alive().filter(|user| !self.catalog.is_in_project(node, self.volumes, &user.id))
            {
                let (message, help) = match (is_ours, is_held(&user.service)) {
                    (true, false) => (
                        format!(
                            "the container {:.12} on {node} uses {name}, and skep cannot stop it",
                            user.id
                        ),
                        format!(
                            "stop it first; if it is a task, `skep status` must show a leader: `docker stop {:.12}`",
                            user.id
                        ),
                    ),
                    (true, true) if is_paused => (
                        format!("{node} is paused, so the swarm would not stop its tasks"),
                        format!("run `skep node activate {node}` first"),
                    ),
                    (false, true) if !drops_anonymous && self.would_lose(node, volume) => (
                        format!(
                            "{} has files in the anonymous volume {name:.12} on {node}, which the engine removes \
                             together with its task",
                            user.service.as_deref().unwrap_or_default()
                        ),
                        "give that folder a named volume, or add `--force` if the files do not matter"
                            .to_owned(),
                    ),
                    _ => continue,
                };
                return Err(Finding::of(node, message, help));
            }
        }
        Ok(())
    }

    fn would_lose(&self, node: &NodeName, volume: &Volume) -> bool {
        volume.kind == VolumeKind::Anonymous && self.catalog.size(node, &volume.name) != Some(0)
    }

    /// Lets all services follow the volumes. `now_on` get the label first, so that no task is replaced.
    pub(super) fn pin(&self, now_on: &[&Member]) -> Vec<Step> {
        let pin = |service: &&Service| {
            let volumes = self.unpinned(service);
            let service = service.name().to_owned();
            (!volumes.is_empty()).then(|| step(self.target, BackupAction::Pin { service, volumes }))
        };
        let pins: Vec<_> = self.services.iter().filter_map(pin).collect();
        let is_unlabelled =
            |member: &&&Member| self.volumes.iter().all(|volume| self.is_free(member, volume));
        let first = now_on.iter().filter(|_| !pins.is_empty()).filter(is_unlabelled);
        first.filter_map(|member| self.label(member, Some(Place::Here))).chain(pins.clone()).collect()
    }

    /// Whether no interrupted run keeps the services of a volume from a member.
    fn is_free(&self, member: &Member, volume: &str) -> bool {
        pins::place(member, volume).is_none_or(|place| place == Place::Here)
    }

    /// Sets or removes the labels of a member, unless it has them so already.
    pub(super) fn label(&self, member: &Member, place: Option<Place>) -> Option<Step> {
        let differs = self.volumes.iter().any(|volume| pins::place(member, volume) != place);
        differs.then(|| self.relabel(member, place))
    }

    /// The same, for a member whose labels an earlier step has changed.
    pub(super) fn relabel(&self, member: &Member, place: Option<Place>) -> Step {
        let node_id = member.id().to_owned();
        let name = member.name().to_owned();
        let volumes = self.volumes.to_vec();
        let value = place.map(|place| place.to_string());
        step(self.target, BackupAction::Label { node_id, name, volumes, value })
    }

    /// The members that have a label for any of the volumes.
    pub(super) fn labelled(&self) -> Vec<&'c Member> {
        let has_one =
            |member: &&Member| self.volumes.iter().any(|volume| pins::place(member, volume).is_some());
        self.catalog.swarm.members.iter().filter(has_one).collect()
    }

    /// Waits for the services that should run.
    pub(super) fn await_services(&self) -> Option<Step> {
        let should_run = self.services.iter().filter(|one| !one.spec().is_off() && !one.spec().is_job());
        let services: Vec<_> = should_run.map(|service| service.name().to_owned()).collect();
        let can_run = self.catalog.member(self.target).is_some_and(Member::takes_tasks);
        (can_run && !services.is_empty()).then(|| step(self.target, BackupAction::AwaitServices { services }))
    }
}
