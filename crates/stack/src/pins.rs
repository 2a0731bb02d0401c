//! Pins: a label on the node that has a volume, and a constraint that keeps services on the node with that label.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use skep_agent::backup::folders::{label_key, labelled_volume};
use skep_base::words::typed_word;
use skep_docker::{Member, Service, Spec, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::local_files::data_of;
use skep_plan::cluster::placement::eligible;
use skep_plan::cluster::volume_labels::Place;

use super::placement::{constraints, required_label};

/// The label of a service that may start on any node, without the files that it had on another one.
pub const ANYWHERE: &str = "skep.anywhere";

/// Labels that a node gets, and constraints that keep services there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pin {
    /// The services that get the constraints. Empty if a deployment writes them, now or later.
    pub services: Vec<String>,
    /// The node with the files.
    pub node: NodeName,
    /// Its ID in the swarm.
    pub node_id: String,
    /// The volumes and folders.
    pub volumes: Vec<String>,
}

impl Pin {
    /// Gives the members the labels of these pins.
    pub fn label_members(pins: &[Self], members: &mut [Member]) {
        for pin in pins {
            for member in members.iter_mut().filter(|member| member.id() == pin.node_id) {
                for volume in &pin.volumes {
                    member.set_label(&label_key(volume), &Place::Here.to_string());
                }
            }
        }
    }

    /// Adds the constraints of those pins that are meant for this specification.
    pub fn constrain(pins: &[Self], spec: &mut Spec) {
        let own: Vec<_> = pins.iter().filter(|pin| pin.holds(spec.name())).collect();
        let is_pinned = |volume: &String| own.iter().any(|pin| pin.volumes.contains(volume));
        // In this order, the next deployment would write them.
        let volumes: BTreeSet<_> = data_of(spec).filter(is_pinned).collect();
        add(spec, &Vec::from_iter(volumes));
    }

    /// Whether it constrains this service.
    pub fn holds(&self, service: &str) -> bool {
        self.services.iter().any(|own| own == service)
    }
}

/// How the plan of a deployment shows a pin of one volume, also in JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewLabel {
    /// The volume.
    pub volume: String,
    /// The node's name.
    pub node: String,
    /// Its ID in the swarm.
    pub node_id: String,
}

impl NewLabel {
    /// The pin that it shows.
    pub fn pin(&self) -> Pin {
        Pin {
            services: Vec::new(),
            node: self.node.as_str().into(),
            node_id: self.node_id.clone(),
            volumes: vec![self.volume.clone()],
        }
    }
}

/// The swarm as it will be with the labels of these pins.
pub fn with_labels(swarm: &SwarmSnapshot, pins: &[Pin]) -> SwarmSnapshot {
    let mut swarm = swarm.clone();
    Pin::label_members(pins, &mut swarm.members);
    swarm
}

/// The constraint for a volume.
pub fn constraint(volume: &str) -> String {
    format!("node.labels.{} == {}", label_key(volume), Place::Here)
}

fn volume_of(constraint: &str) -> Option<String> {
    let (label, value) = required_label(constraint)?;
    if Place::read(&value) == Some(Place::Here) { labelled_volume(&label) } else { None }
}

/// The volumes that a service is pinned to.
pub fn of(spec: &Spec) -> BTreeSet<String> {
    spec.constraints().filter_map(volume_of).collect()
}

/// Pins a service to these volumes. Returns whether that has changed it.
pub fn add(spec: &mut Spec, volumes: &[String]) -> bool {
    let known = of(spec);
    let new: Vec<_> =
        volumes.iter().filter(|volume| !known.contains(*volume)).map(|volume| constraint(volume)).collect();
    if new.is_empty() {
        return false;
    }
    spec.set_constraints([constraints(spec), new].concat());
    true
}

/// The service as it would be if it were not pinned to these volumes.
pub fn without(spec: &Spec, volumes: &[String]) -> Spec {
    let mut others = constraints(spec);
    others.retain(|text| volume_of(text).is_none_or(|volume| !volumes.contains(&volume)));
    let mut spec = spec.clone();
    spec.set_constraints(others);
    spec
}

/// The service as it would be without any pin.
pub fn unpinned(spec: &Spec) -> Spec {
    without(spec, &Vec::from_iter(of(spec)))
}

/// What the label of a member says about a volume.
pub fn place(member: &Member, volume: &str) -> Option<Place> {
    Place::read(member.labels().get(&label_key(volume))?)
}

/// The members that have a label for a volume, whatever it says.
pub fn labelled<'m>(members: &'m [Member], volume: &str) -> Vec<&'m Member> {
    members.iter().filter(|member| place(member, volume).is_some()).collect()
}

/// Whether any member has a label for a volume.
pub fn is_labelled(members: &[Member], volume: &str) -> bool {
    !labelled(members, volume).is_empty()
}

/// Whether a service or a job has one task at most.
pub fn is_single(spec: &Spec) -> bool {
    !spec.is_global() && spec.tasks_in_all() <= Some(1)
}

/// Whether the user lets a service start without its files.
pub fn runs_anywhere(spec: &Spec) -> bool {
    spec.labels().get(ANYWHERE).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// Whether a service must stay with its files. Each task of a service for several nodes has files of its own.
pub fn needs_its_files(spec: &Spec) -> bool {
    is_single(spec) && !runs_anywhere(spec)
}

/// Pins a service to its labelled volumes, even if its file does not say so. Otherwise the next deployment after a move
/// could start it on a node without its data. A service for several nodes only keeps the pins that it has. Nothing is
/// pinned to `caches`.
pub(super) fn follow(spec: &mut Spec, running: Option<&Service>, members: &[Member], caches: &[String]) {
    if runs_anywhere(spec) {
        return;
    }
    // The label is lost if its node is removed. The service keeps its pin, and waits for a restore.
    let pinned = running.map(|running| of(running.spec())).unwrap_or_default();
    let is_due =
        |volume: &String| pinned.contains(volume) || (is_single(spec) && is_labelled(members, volume));
    let volumes: BTreeSet<_> =
        data_of(spec).filter(|volume| is_due(volume) && !caches.contains(volume)).collect();
    add(spec, &Vec::from_iter(volumes));
}

/// Why a service cannot run although each of its constraints can be met, if its volumes are the cause.
pub(super) fn conflict(spec: &Spec, members: &[Member]) -> Option<(String, String)> {
    let wanted = *eligible(&unpinned(spec), members).first()?;
    let volume = of(spec).into_iter().find(|volume| place(wanted, volume).is_none())?;
    let home = labelled(members, &volume).first()?.name();
    let help = format!(
        "deploy it without constraints of your own, and run `skep volume move {} {}`; if its files do not matter, give it \
         the label `{ANYWHERE}: \"true\"` under `deploy`",
        typed_word(&volume),
        wanted.name()
    );
    Some((format!("{volume} is on {home}, but its other constraints or its image need another node"), help))
}

/// How to get a node with this label. None if it is not the label of a volume.
pub(super) fn help(label: &str, nodes: &[Member]) -> Option<String> {
    let volume = &labelled_volume(label)?;
    Some(match nodes.iter().find_map(|node| place(node, volume)?.unfinished(volume)) {
        Some(command) => format!("if `{command}` does not run now, run it again"),
        None => format!(
            "`skep volume ls` shows where {volume} is; `skep volume move {volume} NODE` with that node labels it, and \
             `skep volume restore {volume} --on NODE` brings it back"
        ),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use serde_json::json;

    use super::*;

    fn spec(mode: Value, constraints: &[&str]) -> Value {
        let mounts = [json!({"Type": "volume", "Source": "web_db"})];
        let task = json!({"ContainerSpec": {"Mounts": mounts}, "Placement": {"Constraints": constraints}});
        json!({"Mode": mode, "TaskTemplate": task})
    }

    #[test]
    fn a_pin_is_known_in_each_spelling() {
        let mut pinned =
            spec(json!({}), &["NODE.LABELS.skep.volume.web_db==here", "node.labels.skep.volume.b != here"]);
        assert_eq!(Vec::from_iter(of(Spec::of(&pinned))), ["web_db"]);
        assert!(!add(Spec::of_mut(&mut pinned), &["web_db".to_owned()]));
        assert!(of(&without(Spec::of(&pinned), &["web_db".to_owned()])).is_empty());
    }

    #[test]
    fn a_deployment_keeps_a_single_task_with_its_volume() {
        let labelled = [json!({"Spec": {"Labels": {"skep.volume.web_db": "moving-to-n2"}}})];
        let replicas = |count: u8| json!({"Replicated": {"Replicas": count}});
        let running = json!({"Spec": spec(replicas(1), &[&constraint("web_db")])});
        for (mode, running, nodes, follows) in [
            (replicas(1), None, &labelled[..], true),
            (replicas(1), None, &[], false),
            (replicas(3), None, &labelled, false),
            (json!({"Global": {}}), None, &labelled, false),
            (replicas(3), Some(&running), &[], true),
        ] {
            let mut wanted = spec(mode, &[]);
            let running = running.cloned().map(Service::from);
            follow(Spec::of_mut(&mut wanted), running.as_ref(), &skep_docker::read_all(nodes.to_vec()), &[]);
            assert_eq!(!of(Spec::of(&wanted)).is_empty(), follows, "{wanted}");
        }
    }
}
