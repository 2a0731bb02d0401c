//! Finds out what nodes lack for a stack: paths that its services mount, and kernel support for published ports.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::Value;

use super::local_files::mounts;
use super::placement::eligible;
use super::plan::{ServiceChange, advice};
use super::ssh_port::published;
use super::trial::{Fault, Volume, volumes};
use crate::cluster::{Finding, NODE_LABEL};
use crate::inventory::model::NodeName;
use crate::plan::WITHOUT_IP_VS;
use crate::stack::nfs_options::address;
use crate::words::list;

/// What was found on a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Seen {
    /// Paths that do not exist.
    pub missing: BTreeSet<PathBuf>,
    /// Whether its kernel lacks IP_VS, which distributes requests to the tasks.
    pub lacks_ip_vs: bool,
    /// The ports of its sshd.
    pub ssh_ports: BTreeSet<u64>,
    /// What is wrong with NFS volumes.
    pub volumes: BTreeSet<(Volume, Fault)>,
}

/// What to look for on a node. It is always checked for IP_VS and for the ports of sshd.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Question {
    /// Paths that services mount.
    pub paths: BTreeSet<PathBuf>,
    /// NFS volumes to try.
    pub volumes: BTreeSet<Volume>,
}

/// The nodes to check, by their names in the inventory.
pub fn questions(work: &[ServiceChange], nodes: &[Value]) -> BTreeMap<NodeName, Question> {
    let mut questions: BTreeMap<NodeName, Question> = BTreeMap::new();
    for work in work {
        if published(&work.spec).next().is_some() {
            for name in publishers(&work.spec, nodes) {
                questions.entry(name).or_default();
            }
        }
        let (paths, volumes) = (binds(&work.spec), volumes(&work.spec));
        if !paths.is_empty() || !volumes.is_empty() || publishes_on_all_nodes(&work.spec) {
            for node in eligible(&work.spec, nodes) {
                let Some(name) = name(node) else { continue };
                let question = questions.entry(name).or_default();
                question.paths.extend(paths.iter().cloned());
                // A drained node starts no task, so it has to mount nothing now.
                if node["Spec"]["Availability"] != "drain" {
                    question.volumes.extend(volumes.iter().cloned());
                }
            }
        }
    }
    questions
}

/// Returns errors and warnings. It is an error if no node has a path or can mount a volume, because the service cannot
/// run then.
pub fn findings(
    work: &[ServiceChange],
    nodes: &[Value],
    seen: &BTreeMap<NodeName, Seen>,
) -> (Vec<Finding>, Vec<Finding>) {
    let (mut errors, mut warnings) = (Vec::new(), Vec::new());
    for work in work {
        let service = work.spec["Name"].as_str().unwrap_or_default();
        let all: Vec<_> =
            names(&work.spec, nodes).into_iter().filter(|name| seen.contains_key(name)).collect();
        errors.extend(taken_from_sshd(&work.spec, nodes, seen));
        for path in binds(&work.spec) {
            let without: Vec<_> = all.iter().filter(|name| seen[*name].missing.contains(&path)).collect();
            if without.is_empty() {
                continue;
            }
            let path = path.display();
            let message =
                format!("{service}: there is no {path} on {}, where its tasks may run", list(&without));
            let help = "place it there with `files` in the inventory, or use a share; or name the nodes that \
                        have it in `placement.constraints`";
            let of = if without.len() == all.len() { &mut errors } else { &mut warnings };
            of.push(advice(message, help));
        }
        let mut faulty: BTreeMap<&(Volume, Fault), Vec<&NodeName>> = BTreeMap::new();
        for name in &all {
            for fault in seen[name].volumes.iter().filter(|(volume, _)| volumes(&work.spec).contains(volume))
            {
                faulty.entry(fault).or_default().push(name);
            }
        }
        for ((volume, fault), on) in faulty {
            let (message, help) = about_volume(service, volume, fault, &list(&on));
            let fails = on.len() == all.len() && *fault != Fault::Other;
            (if fails { &mut errors } else { &mut warnings }).push(advice(message, help));
        }
        let without: Vec<_> = all.iter().filter(|name| seen[*name].lacks_ip_vs).collect();
        if publishes_on_all_nodes(&work.spec) && !without.is_empty() {
            let message = format!(
                "{service}: the kernel of {} lacks IP_VS, so the published ports do not work there",
                list(&without)
            );
            warnings.push(advice(message, WITHOUT_IP_VS));
        }
    }
    (errors, warnings)
}

fn taken_from_sshd(spec: &Value, nodes: &[Value], seen: &BTreeMap<NodeName, Seen>) -> Option<Finding> {
    let (service, all) = (spec["Name"].as_str()?, publishers(spec, nodes));
    published(spec).find_map(|port| {
        let on: Vec<_> = all
            .iter()
            .filter(|name| seen.get(*name).is_some_and(|seen| seen.ssh_ports.contains(&port)))
            .collect();
        (!on.is_empty()).then(|| {
            let message = format!(
                "{service}: sshd has the port {port} on {}, and you could no longer log in",
                list(&on)
            );
            advice(message, "publish another port, such as `2222:22`")
        })
    })
}

/// The nodes on which a service may publish ports.
fn publishers(spec: &Value, nodes: &[Value]) -> Vec<NodeName> {
    names(if publishes_on_all_nodes(spec) { &Value::Null } else { spec }, nodes)
}

fn about_volume(service: &str, volume: &Volume, fault: &Fault, nodes: &str) -> (String, String) {
    let Volume { name, device, options, .. } = volume;
    let server = address(options).unwrap_or_default();
    match fault {
        Fault::NoDirectory => (
            format!("{service}: the server {server} has no directory `{device}`"),
            "create it there, or correct the path".to_owned(),
        ),
        Fault::Mount(reason) => (
            format!("{service}: {nodes} cannot mount `{device}` of {server}: {reason}"),
            "check the server with `skep audit`, and that its exports name these nodes".to_owned(),
        ),
        Fault::Other => (
            format!("{service}: {nodes} would keep the old options of the volume `{name}`"),
            "after the deploy, run `skep stack recreate-volumes STACK`; or write `share: NAME`".to_owned(),
        ),
    }
}

fn names(spec: &Value, nodes: &[Value]) -> Vec<NodeName> {
    let mut names: Vec<NodeName> = eligible(spec, nodes).into_iter().filter_map(name).collect();
    names.sort();
    names
}

fn name(node: &Value) -> Option<NodeName> {
    node["Spec"]["Labels"][NODE_LABEL].as_str().map(NodeName::from)
}

fn binds(spec: &Value) -> BTreeSet<PathBuf> {
    mounts(spec)
        .filter(|mount| mount["Type"] == "bind")
        .filter_map(|mount| mount["Source"].as_str())
        .map(PathBuf::from)
        .collect()
}

/// Whether the service publishes ports on all nodes, not only on those with its tasks.
fn publishes_on_all_nodes(spec: &Value) -> bool {
    let ports = spec["EndpointSpec"]["Ports"].as_array();
    ports.is_some_and(|ports| ports.iter().any(|port| port["PublishMode"] != "host"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn work(spec: Value) -> Vec<ServiceChange> {
        vec![ServiceChange {
            key: "web".into(),
            spec,
            current: None,
            running: None,
            replace: false,
            image: "x".into(),
        }]
    }

    #[test]
    fn paths_are_looked_for_where_tasks_may_run() {
        let node = |name: &str, role: &str| json!({"ID": name, "Spec": {"Role": role, "Labels": {NODE_LABEL: name}}});
        let nodes = [node("n1", "manager"), node("n2", "worker"), node("n3", "worker")];
        let spec = |constraint: &str| {
            json!({"Name": "s_web", "TaskTemplate": {
                "ContainerSpec": {"Mounts": [{"Type": "bind", "Source": "/srv/x"}, {"Type": "volume", "Source": "v"}]},
                "Placement": {"Constraints": [constraint]},
            }})
        };
        let workers = work(spec("node.role == worker"));
        let asked = questions(&workers, &nodes);
        assert_eq!(asked.keys().map(|name| name.0.as_str()).collect::<Vec<_>>(), ["n2", "n3"]);
        let missing = Seen { missing: asked[&NodeName::from("n2")].paths.clone(), ..Seen::default() };
        let seen = |n3: &Seen| BTreeMap::from([("n2".into(), missing.clone()), ("n3".into(), n3.clone())]);
        let (errors, warnings) = findings(&workers, &nodes, &seen(&missing));
        assert!(errors[0].message.contains("no /srv/x on n2 and n3") && warnings.is_empty(), "{errors:?}");
        let (errors, warnings) = findings(&workers, &nodes, &seen(&Seen::default()));
        assert!(warnings[0].message.contains("no /srv/x on n2,") && errors.is_empty(), "{warnings:?}");
    }

    #[test]
    fn ports_of_the_mesh_need_a_kernel_that_can() {
        let nodes = [json!({"ID": "n1", "Spec": {"Labels": {NODE_LABEL: "n1"}}})];
        let port = |mode: &str| {
            work(
                json!({"Name": "s_web", "EndpointSpec": {"Ports": [{"PublishMode": mode, "TargetPort": 80}]}}),
            )
        };
        assert!(questions(&port("host"), &nodes).is_empty());
        let seen = BTreeMap::from([("n1".into(), Seen { lacks_ip_vs: true, ..Seen::default() })]);
        assert!(findings(&port("ingress"), &nodes, &seen).1[0].message.contains("lacks IP_VS"));
    }
}
