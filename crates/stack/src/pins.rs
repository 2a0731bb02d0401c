//! The constraints that keep a service on the node with its volume.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_agent::backup::folders::{label_key, labelled_volume};
use skep_base::words::typed_word;
use skep_docker::{EditSpec, Node, Service, Spec};
use skep_plan::cluster::volume_labels::Place;

use super::local_files::data_of;
use super::observed::Observed;
use super::placement::{constraints, eligible, required_label};

/// The label of a service that may start on any node, without the files that it had on another one.
const ANYWHERE: &str = "skep.anywhere";

/// A label that a deployment gives to a node, because a service wants it and no node has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewLabel {
    /// The volume.
    pub volume: String,
    /// The node's name.
    pub node: String,
    /// Its ID in the swarm.
    pub node_id: String,
}

/// The swarm as it will be with these labels.
pub fn with_labels(swarm: &Observed, labels: &[NewLabel]) -> Observed {
    let mut swarm = swarm.clone();
    for NewLabel { volume, node_id, .. } in labels {
        for node in swarm.nodes.iter_mut().filter(|node| Node(node).id() == node_id) {
            Node::set_label(node, &label_key(volume), &Place::Here.to_string());
        }
    }
    swarm
}

/// The constraint for a volume.
pub fn constraint(volume: &str) -> String {
    format!("node.labels.{} == {}", label_key(volume), Place::Here)
}

fn volume_of(constraint: &str) -> Option<String> {
    let (label, value) = required_label(constraint)?;
    labelled_volume(&label).filter(|_| Place::read(&value) == Some(Place::Here))
}

/// The volumes that a service follows.
pub fn of(spec: &Value) -> BTreeSet<String> {
    constraints(spec).iter().filter_map(|text| volume_of(text)).collect()
}

/// Lets a service follow these volumes. Returns whether that has changed it.
pub fn add(spec: &mut Value, volumes: &[String]) -> bool {
    let known = of(spec);
    let new: Vec<_> =
        volumes.iter().filter(|volume| !known.contains(*volume)).map(|one| constraint(one)).collect();
    if !new.is_empty() {
        let all = [constraints(spec), new.clone()].concat();
        EditSpec(spec).set_constraints(all);
    }
    !new.is_empty()
}

/// The service as it would be if it did not follow these volumes.
pub fn without(spec: &Value, volumes: &[String]) -> Value {
    let mut others = constraints(spec);
    others.retain(|text| volume_of(text).is_none_or(|volume| !volumes.contains(&volume)));
    let mut spec = spec.clone();
    EditSpec(&mut spec).set_constraints(others);
    spec
}

/// The service as it would be if it followed no volume.
pub fn untied(spec: Spec<'_>) -> Value {
    without(spec.0, &Vec::from_iter(of(spec.0)))
}

/// What the label of a node says about a volume.
pub fn place(node: &Value, volume: &str) -> Option<Place> {
    Place::read(Node(node).labels().get(&label_key(volume))?)
}

/// Whether a service has one task at most, which keeps running.
pub fn is_single(spec: Spec<'_>) -> bool {
    !spec.is_global() && !spec.is_job() && spec.replicas() <= Some(1)
}

/// Whether the user lets a service start without its files.
pub fn runs_anywhere(spec: Spec<'_>) -> bool {
    spec.labels().get(ANYWHERE).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// Lets a service follow its labelled volumes, even if its file does not say so. Otherwise the next deployment after a
/// move could start it on a node without its data. A service for several nodes is left alone, unless it follows already.
/// It does not follow `caches`.
pub(super) fn follow(spec: &mut Value, running: Option<&Value>, nodes: &[Value], caches: &[String]) {
    let followed = running.map(|running| of(Service(running).spec().0)).unwrap_or_default();
    let is_labelled = |volume: &str| nodes.iter().any(|node| place(node, volume).is_some());
    // The label is lost if its node is removed. The service must wait for a restore then.
    let mut volumes: BTreeSet<_> = data_of(spec)
        .filter(|volume| followed.contains(volume) || (is_single(Spec(spec)) && is_labelled(volume)))
        .collect();
    volumes.retain(|volume| !runs_anywhere(Spec(spec)) && !caches.contains(volume));
    add(spec, &Vec::from_iter(volumes));
}

/// Why a service cannot run although each of its constraints can be met, if its volumes are the cause.
pub(super) fn conflict(spec: Spec<'_>, nodes: &[Value]) -> Option<(String, String)> {
    let volumes = Vec::from_iter(of(spec.0));
    let wanted = Node(eligible(&untied(spec), nodes).first()?);
    let volume = volumes.iter().find(|volume| place(wanted.0, volume).is_none())?;
    let holder = Node(nodes.iter().find(|node| place(node, volume).is_some())?).name();
    let help = format!(
        "deploy it without constraints of your own, and run `skep volume move {} {}`; if its files do not matter, give it \
         the label `{ANYWHERE}: \"true\"` under `deploy`",
        typed_word(volume),
        wanted.name()
    );
    Some((format!("{volume} is on {holder}, but its other constraints or its image need another node"), help))
}

/// How to get a node with this label. None if it is not the label of a volume.
pub(super) fn help(label: &str, nodes: &[Value]) -> Option<String> {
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
        assert_eq!(Vec::from_iter(of(&pinned)), ["web_db"]);
        assert!(!add(&mut pinned, &["web_db".to_owned()]));
        assert!(of(&without(&pinned, &["web_db".to_owned()])).is_empty());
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
            follow(&mut wanted, running, nodes, &[]);
            assert_eq!(!of(&wanted).is_empty(), follows, "{wanted}");
        }
    }
}
