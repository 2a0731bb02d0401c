//! The plans of moves and restores, for a swarm of three nodes.

mod home;
mod labels;
mod lives;
mod lost_data;
mod moves;
mod old_labels;
mod removals;
mod restores;
mod standby;

use serde_json::{Value, json};
use skep_agent::backup::volume::{Container, Volume, VolumeKind};
use skep_agent::backup::{Entry, Presence, Snapshot};
use skep_inventory::model::NodeName;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, Plan, Step};
use skep_stack::pins;

use super::Catalog;

const NOW: u64 = 1_800_000_000;

/// Three nodes without volumes.
pub(crate) fn swarm() -> Catalog {
    let mut catalog = Catalog { now: NOW, ..Catalog::default() };
    for node in ["n1", "n2", "n3"] {
        catalog.volumes.insert(node.into(), Vec::new());
        catalog.states.insert(node.into(), Default::default());
        catalog.ready.insert(node.into());
        let spec = json!({"Availability": "active", "Labels": {"skep.node": node}});
        catalog.swarm.members.push(json!({"ID": node, "Spec": spec, "Status": {"State": "ready"}}).into());
    }
    catalog
}

/// The service `db` runs on n2 with the volume `data`, which has a backup.
fn database() -> Catalog {
    swarm().has("n2", "data").service("db", &["data"]).runs("db", "n2").backup("n2", "data", Presence::Here)
}

impl Catalog {
    pub(crate) fn has(mut self, node: &str, volume: &str) -> Self {
        let volumes = self.volumes.entry(node.into()).or_default();
        volumes.push(Volume { name: volume.to_owned(), ..Volume::default() });
        self
    }

    pub(crate) fn backup(mut self, node: &str, volume: &str, presence: Presence) -> Self {
        let backup = Some(Snapshot { time: NOW - 5 * 3600, ..Snapshot::default() });
        let state = self.states.entry(node.into()).or_default();
        state.volumes.insert(volume.to_owned(), Entry { presence, backup, ..Entry::default() });
        self
    }

    fn service(mut self, name: &str, volumes: &[&str]) -> Self {
        let mounts: Vec<_> =
            volumes.iter().map(|volume| json!({"Type": "volume", "Source": volume})).collect();
        let task = json!({"ContainerSpec": {"Image": "db:16", "Mounts": mounts}});
        let spec = json!({"Name": name, "Mode": {"Replicated": {"Replicas": 1}}, "TaskTemplate": task});
        self.swarm.services.push(json!({"ID": name, "Spec": spec}).into());
        self
    }

    /// Gives a service a task, whose container has those of its volumes that the node has.
    fn runs(mut self, service: &str, node: &str) -> Self {
        let task = json!({"ID": format!("{service}-{node}"), "ServiceID": service, "NodeID": node,
                          "DesiredState": "running", "Status": {"State": "running"}});
        self.swarm.tasks.push(task.into());
        let spec = self.swarm.service(service).unwrap().json()["Spec"].to_string();
        let volumes = self.volumes.get_mut(&node.into()).unwrap().iter_mut();
        for volume in volumes.filter(|volume| spec.contains(&format!("\"{}\"", volume.name))) {
            volume.users.push(container(Some(service)));
        }
        self
    }

    /// Ends all tasks.
    fn stopped(mut self) -> Self {
        self.swarm.tasks.clear();
        self.volumes.values_mut().flatten().for_each(|volume| volume.users.clear());
        self
    }

    fn change(mut self, change: impl FnOnce(&mut Value)) -> Self {
        self.swarm.services[0].edit(|json| change(&mut json["Spec"]));
        self
    }

    fn pinned(self) -> Self {
        self.change(|spec| _ = pins::add(skep_docker::Spec::of_mut(spec), &["data".to_owned()]))
    }

    fn node(mut self, node: &str, change: impl FnOnce(&mut Value)) -> Self {
        self.swarm.members.iter_mut().find(|member| member.id() == node).unwrap().edit(change);
        self
    }

    pub(crate) fn label(self, node: &str, value: &str) -> Self {
        self.node(node, |member| member["Spec"]["Labels"]["skep.volume.data"] = value.into())
    }

    pub(crate) fn off(mut self, node: &str) -> Self {
        self.volumes.remove(&node.into());
        self.ready.remove(&NodeName::from(node));
        self.node(node, |member| member["Status"]["State"] = "down".into())
    }

    fn with_volume(mut self, node: &str, kind: VolumeKind, name: &str, user: Option<&str>) -> Self {
        let volume =
            Volume { name: name.to_owned(), kind, users: vec![container(user)], ..Volume::default() };
        self.volumes.get_mut(&node.into()).unwrap().push(volume);
        self
    }
}

fn container(service: Option<&str>) -> Container {
    Container {
        id: "c0ffee".to_owned(),
        service: service.map(str::to_owned),
        is_alive: true,
        ..Container::default()
    }
}

/// The steps in short words, or the refusal.
fn steps(plan: &Plan) -> String {
    use BackupAction::*;
    let short = |Step { node, action }: &Step| match action {
        Action::Backup(Copy { volumes, .. }) => format!("copy {} on {node}", volumes.join("+")),
        Action::Backup(Prepare { .. }) => format!("prepare {node}"),
        Action::Backup(Fetch { volume, of, .. }) => format!("fetch {volume} {of}>{node}"),
        Action::Backup(AwaitStop { .. }) => format!("stopped on {node}"),
        Action::Backup(Swap { volume, .. }) => format!("swap {volume}"),
        Action::Backup(Label { name, value, .. }) => format!("{name}={}", value.as_deref().unwrap_or("")),
        Action::Backup(Pin { service, .. }) => format!("pin {service}"),
        Action::Backup(AwaitServices { services }) => format!("await {}", services.join("+")),
        Action::Backup(RemoveCopy { volume }) => format!("remove {volume} on {node}"),
        Action::Backup(Record { .. }) => format!("begin on {node}"),
        Action::Backup(StartEmpty { .. }) => format!("empty on {node}"),
        Action::Backup(SetAside { .. }) => format!("aside on {node}"),
        other => panic!("{other:?}"),
    };
    let findings =
        plan.refusals.iter().chain(&plan.problems).map(|it| format!("{}: {}", it.message, it.help()));
    plan.steps().map(|(_, step)| short(step)).chain(findings).collect::<Vec<_>>().join(", ")
}

#[track_caller]
fn assert_refused(plan: &Plan, text: &str) {
    assert!(plan.is_empty() && steps(plan).contains(text), "{text:?} is not in {:?}", steps(plan));
}
