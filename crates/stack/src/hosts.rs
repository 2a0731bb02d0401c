//! Finds out what nodes lack for a stack: paths that its services mount, and kernel support for published ports.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use skep_base::words::list;
use skep_docker::Member;
use skep_docker::Spec;
use skep_inventory::model::NodeName;
use skep_inventory::nfs_options::address;
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;
use skep_plan::rules::kernel::NO_IP_VS;
use skep_plan::rules::kernel::WITHOUT_IP_VS;

use super::listeners::Listener;

use super::plan::{ServiceChange, advice};
use super::plugins::{Plugin, missing};

use super::share_trial::is_rejected_by_kernel;
use super::tasks::hint;
use super::trial::{Volume, VolumeTrouble, volumes};

/// What was found on a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HostAnswer {
    /// Paths that do not exist.
    pub missing: BTreeSet<PathBuf>,
    /// Whether its kernel lacks IP_VS, which distributes requests to the tasks.
    pub lacks_ip_vs: bool,
    /// Whether its kernel lacks ESP, which carries encrypted networks.
    pub lacks_esp: bool,
    /// The ports of its programs.
    pub listeners: BTreeSet<Listener>,
    /// The volume plugins that are programs beside its engine. None if that is not known.
    pub plugins: Option<BTreeSet<String>>,
    /// What is wrong with NFS volumes.
    pub volumes: BTreeSet<(Volume, VolumeTrouble)>,
}

/// What to look for on a node. It is always checked for IP_VS and for ports and plugins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Question {
    /// Paths that services mount.
    pub paths: BTreeSet<PathBuf>,
    /// NFS volumes to try.
    pub volumes: BTreeSet<Volume>,
}

/// The nodes to check, by their names in the inventory.
pub fn questions(work: &[ServiceChange], nodes: &[Member]) -> BTreeMap<NodeName, Question> {
    let mut questions: BTreeMap<NodeName, Question> = BTreeMap::new();
    questions.extend(missing(work, nodes).into_values().flatten().map(|name| (name, Question::default())));
    for work in work {
        if work.spec.ports().any(|port| port.is_fixed()) {
            for name in publishers(&work.spec, nodes) {
                questions.entry(name).or_default();
            }
        }
        let paths = binds(&work.spec);
        let volumes = volumes(&work.spec);
        if !paths.is_empty() || !volumes.is_empty() || publishes_on_all_nodes(&work.spec) {
            for node in eligible(&work.spec, nodes) {
                let Some(name) = name(node) else { continue };
                let question = questions.entry(name).or_default();
                question.paths.extend(paths.iter().cloned());
                // A drained node starts no task, so it has to mount nothing now.
                if !node.is_drained() {
                    question.volumes.extend(volumes.iter().cloned());
                }
            }
        }
    }
    questions
}

/// Returns errors and warnings. It is an error if no node has a path or can mount a volume, because the service cannot
/// run then. `unmounted` has the disks that are missing, each with its finding.
pub fn findings(
    work: &[ServiceChange],
    nodes: &[Member],
    seen: &BTreeMap<NodeName, HostAnswer>,
    unmounted: &[(&std::path::Path, Finding)],
) -> (Vec<Finding>, Vec<Finding>) {
    let mut errors = unknown_plugins(work, nodes, seen);
    let mut warnings = Vec::new();
    for work in work {
        let service = work.name();
        let all: Vec<_> =
            names(&work.spec, nodes).into_iter().filter(|name| seen.contains_key(name)).collect();
        for (is_error, finding) in taken_ports(&work.spec, nodes, seen) {
            (if is_error { &mut errors } else { &mut warnings }).push(finding);
        }
        for path in binds(&work.spec) {
            let without: Vec<_> = all.iter().filter(|name| seen[*name].missing.contains(&path)).collect();
            if without.is_empty() {
                continue;
            }
            let help = match path.starts_with("/dev") {
                true => {
                    "connect the device, or correct its path; `skep node hardware` lists what is connected"
                }
                false => {
                    "create it there, place it with `files` in the inventory, or use a share; or name the nodes that \
                        have it in `placement.constraints`"
                }
            };
            let statement =
                format!("there is no {} on {}, where its tasks may run", path.display(), list(&without));
            let of = if without.len() == all.len() { &mut errors } else { &mut warnings };
            let cause = unmounted
                .iter()
                .find(|(at, it)| path.starts_with(at) && without.iter().any(|node| it.nodes.contains(node)));
            of.push(Finding::of_service(
                service,
                statement,
                cause.map_or(help.to_owned(), |(_, it)| format!("{}: {}", it.message, it.help())),
            ));
        }
        let mut faulty: BTreeMap<&(Volume, VolumeTrouble), Vec<&NodeName>> = BTreeMap::new();
        for name in &all {
            for fault in seen[name].volumes.iter().filter(|(volume, _)| volumes(&work.spec).contains(volume))
            {
                faulty.entry(fault).or_default().push(name);
            }
        }
        for ((volume, fault), on) in faulty {
            let (statement, help) = about_volume(volume, fault, &list(&on));
            let fails = on.len() == all.len() && *fault != VolumeTrouble::Other;
            (if fails { &mut errors } else { &mut warnings })
                .push(Finding::of_service(service, statement, help));
        }
        let without: Vec<_> = all.iter().filter(|name| seen[*name].lacks_ip_vs).collect();
        if publishes_on_all_nodes(&work.spec) && !without.is_empty() {
            let statement = format!("the kernel of {} lacks IP_VS: {NO_IP_VS}", list(&without));
            warnings.push(Finding::of_service(service, statement, WITHOUT_IP_VS));
        }
    }
    (errors, warnings)
}

/// The nodes on which these services may run.
pub fn nodes_of<'w>(work: impl Iterator<Item = &'w ServiceChange>, nodes: &[Member]) -> BTreeSet<NodeName> {
    work.flat_map(|work| names(&work.spec, nodes)).collect()
}

/// Refuses an encrypted network between nodes of which one lacks ESP. The tasks would run, and reach no other node.
pub fn without_esp(
    network: &str,
    on: &BTreeSet<NodeName>,
    seen: &BTreeMap<NodeName, HostAnswer>,
) -> Option<Finding> {
    let without = Vec::from_iter(on.iter().filter(|name| seen.get(*name).is_some_and(|it| it.lacks_esp)));
    let message = format!(
        "the encrypted network `{network}` would carry nothing: the kernel of {} lacks CONFIG_INET_ESP",
        list(&without)
    );
    let help = "boot a kernel that has it, or use a network without `encrypted`";
    (on.len() > 1 && !without.is_empty()).then(|| advice(message, help))
}

fn unknown_plugins(
    work: &[ServiceChange],
    nodes: &[Member],
    seen: &BTreeMap<NodeName, HostAnswer>,
) -> Vec<Finding> {
    let programs = missing(work, nodes).into_iter().filter(|(plugin, _)| !Plugin::is_managed(plugin));
    let unknown = |(plugin, on): (String, BTreeSet<NodeName>)| {
        let lacks = |name: &&NodeName| {
            seen.get(*name).and_then(|seen| seen.plugins.as_ref()).is_some_and(|own| !own.contains(&plugin))
        };
        let on: Vec<_> = on.iter().filter(lacks).collect();
        let message = format!("the volume plugin `{plugin}` is missing on {}", list(&on));
        (!on.is_empty()).then(|| advice(message, "add it to `plugins` in the inventory, and run `skep up`"))
    };
    programs.filter_map(unknown).collect()
}

/// The published ports that programs of the nodes have, each with whether that prevents the deploy.
fn taken_ports(spec: &Spec, nodes: &[Member], seen: &BTreeMap<NodeName, HostAnswer>) -> Vec<(bool, Finding)> {
    let service = spec.name();
    let mut findings = Vec::new();
    for port in spec.ports() {
        let all = if port.on_host { names(spec, nodes) } else { names(&Spec::default(), nodes) };
        let mut programs: BTreeMap<&str, Vec<&NodeName>> = BTreeMap::new();
        for (name, seen) in seen.iter().filter(|(name, _)| all.contains(name)) {
            if let Some(own) = seen.listeners.iter().find(|own| {
                own.port == port.to_string()
                    && (port.on_host || !own.is_local || mesh_needs_free_ports(nodes))
            }) {
                programs.entry(&own.program).or_default().push(name);
            }
        }
        for (program, on) in programs {
            // The kernel cuts the name of a program.
            let help = if program == "systemd-resolve" { RESOLVED } else { OTHER_PORT };
            let (is_error, effect, help) = match program {
                "sshd" => (true, "you could no longer log in", "publish another port, such as `2222:22`"),
                _ if port.on_host => {
                    (spec.is_global() || on.len() == all.len(), "tasks cannot start there", help)
                }
                _ if mesh_needs_free_ports(nodes) => (false, NO_MESH, help),
                _ => (false, "would get no more connections", help),
            };
            let statement = format!("{program} has the port {} on {}, and {effect}", port.number, list(&on));
            findings.push((is_error, Finding::of_service(service, statement, help)));
        }
    }
    findings
}

/// Older engines take the packets of a port although another program has it.
fn mesh_needs_free_ports(nodes: &[Member]) -> bool {
    nodes
        .iter()
        .any(|node| skep_plan::plan::upgrade::known::release(node.engine_version()) >= Some((29, 8, 0)))
}

const NO_MESH: &str = "the routing mesh of Docker 29.8 and newer cannot get it there";

pub(crate) const RESOLVED: &str = "on these nodes, write the lines `[Resolve]` and `DNSStubListener=no` to \
    /etc/systemd/resolved.conf.d/no-stub.conf, then run `ln -sf /run/systemd/resolve/resolv.conf /etc/resolv.conf` and \
    `systemctl restart systemd-resolved`; they keep their name servers";

const OTHER_PORT: &str = "publish another port, or move that program to another port";

/// The nodes on which a service may publish ports.
fn publishers(spec: &Spec, nodes: &[Member]) -> Vec<NodeName> {
    if publishes_on_all_nodes(spec) { names(&Spec::default(), nodes) } else { names(spec, nodes) }
}

fn about_volume(volume: &Volume, fault: &VolumeTrouble, nodes: &str) -> (String, String) {
    let Volume { name, device, options, .. } = volume;
    let server = address(options).unwrap_or_default();
    match fault {
        VolumeTrouble::NoDirectory => (
            format!("the server {server} has no directory `{device}`"),
            "create it there, or correct the path".to_owned(),
        ),
        VolumeTrouble::Mount(reason) if is_rejected_by_kernel(reason) => (
            format!(
                "{nodes} cannot mount `{device}` of {server}: the kernel rejects an option of `{options}`"
            ),
            "if the kernel has only NFS 4.0, write `vers=4.0` in the options of the volume or its share; \
             `dmesg` on the node names a wrong option"
                .to_owned(),
        ),
        VolumeTrouble::Mount(reason) => (
            format!("{nodes} cannot mount `{device}` of {server}: {reason}"),
            hint(reason)
                .unwrap_or("check the server with `skep audit`, and that its exports name these nodes")
                .to_owned(),
        ),
        VolumeTrouble::Other => (
            format!("{nodes} would keep the old options of the volume `{name}`"),
            "after the deploy, run `skep stack recreate-volumes STACK`; or write `share: NAME`".to_owned(),
        ),
    }
}

fn names(spec: &Spec, nodes: &[Member]) -> Vec<NodeName> {
    let mut names: Vec<NodeName> = eligible(spec, nodes).into_iter().filter_map(name).collect();
    names.sort();
    names
}

fn name(node: &Member) -> Option<NodeName> {
    node.inventory_name().filter(|_| !node.is_down()).map(NodeName::from)
}

fn binds(spec: &Spec) -> BTreeSet<PathBuf> {
    spec.mounts().filter_map(|mount| mount.bound_path()).map(PathBuf::from).collect()
}

/// Whether the service publishes ports on all nodes, not only on those with its tasks.
fn publishes_on_all_nodes(spec: &Spec) -> bool {
    spec.ports().any(|port| !port.on_host)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use serde_json::json;
    use skep_docker::NODE_LABEL;

    use super::*;

    fn work(spec: Value) -> Vec<ServiceChange> {
        vec![ServiceChange { spec: spec.into(), ..ServiceChange::default() }]
    }

    #[test]
    fn paths_are_looked_for_where_tasks_may_run() {
        let node = |name: &str, role: &str| json!({"ID": name, "Spec": {"Role": role, "Labels": {NODE_LABEL: name}}});
        let nodes = [node("n1", "manager"), node("n2", "worker"), node("n3", "worker")].map(Member::from);
        let spec = |constraint: &str| {
            json!({"Name": "s_web", "TaskTemplate": {
                "ContainerSpec": {"Mounts": [{"Type": "bind", "Source": "/srv/x"}, {"Type": "volume", "Source": "v"}]},
                "Placement": {"Constraints": [constraint]},
            }})
        };
        let workers = work(spec("node.role == worker"));
        let asked = questions(&workers, &nodes);
        assert_eq!(asked.keys().map(|name| name.0.as_str()).collect::<Vec<_>>(), ["n2", "n3"]);
        let missing =
            HostAnswer { missing: asked[&NodeName::from("n2")].paths.clone(), ..HostAnswer::default() };
        let seen =
            |n3: &HostAnswer| BTreeMap::from([("n2".into(), missing.clone()), ("n3".into(), n3.clone())]);
        let (errors, warnings) = findings(&workers, &nodes, &seen(&missing), &[]);
        assert!(errors[0].message.contains("no /srv/x on n2 and n3") && warnings.is_empty(), "{errors:?}");
        let (errors, warnings) = findings(&workers, &nodes, &seen(&HostAnswer::default()), &[]);
        assert!(warnings[0].message.contains("no /srv/x on n2,") && errors.is_empty(), "{warnings:?}");
    }

    #[test]
    fn the_stub_of_resolved_is_switched_off_and_encryption_needs_esp() {
        let nodes = [json!({"ID": "n1", "Spec": {"Labels": {NODE_LABEL: "n1"}}})].map(Member::from);
        let port = json!({"PublishMode": "host", "PublishedPort": 53, "Protocol": "udp"});
        let dns = work(json!({"Name": "s_dns", "EndpointSpec": {"Ports": [port]}}));
        let listeners = crate::listeners::read(
            r#"udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=1))"#,
        );
        let seen = BTreeMap::from([(
            "n1".into(),
            HostAnswer { listeners, lacks_esp: true, ..HostAnswer::default() },
        )]);
        assert!(findings(&dns, &nodes, &seen, &[]).0[0].help().contains("DNSStubListener=no"));
        assert_eq!(without_esp("safe", &["n1".into()].into(), &seen), None, "nothing leaves the node");
        let refusal = without_esp("safe", &["n1".into(), "n2".into()].into(), &seen).unwrap();
        assert!(refusal.message.contains("of n1 lacks CONFIG_INET_ESP"));
    }

    #[test]
    fn the_new_mesh_cannot_share_a_port_with_a_local_program() {
        let dns = work(
            json!({"Name": "s_dns", "EndpointSpec": {"Ports": [{"PublishedPort": 53, "Protocol": "udp"}]}}),
        );
        let listeners =
            crate::listeners::read(r#"udp UNCONN 0 0 127.0.0.53:53 *:* users:(("systemd-resolve",pid=1))"#);
        let seen = BTreeMap::from([("n1".into(), HostAnswer { listeners, ..HostAnswer::default() })]);
        for (version, warnings) in [("29.7.2", 0), ("29.8.0", 1)] {
            let node = json!({"Spec": {"Labels": {NODE_LABEL: "n1"}}, "Description": {"Engine": {"EngineVersion": version}}});
            assert_eq!(findings(&dns, &[node.into()], &seen, &[]).1.len(), warnings, "{version}");
        }
    }

    #[test]
    fn ports_of_the_mesh_need_a_kernel_that_can() {
        let nodes = [json!({"ID": "n1", "Spec": {"Labels": {NODE_LABEL: "n1"}}})].map(Member::from);
        let port = |mode: &str| {
            work(
                json!({"Name": "s_web", "EndpointSpec": {"Ports": [{"PublishMode": mode, "TargetPort": 80}]}}),
            )
        };
        assert!(questions(&port("host"), &nodes).is_empty());
        let seen = BTreeMap::from([("n1".into(), HostAnswer { lacks_ip_vs: true, ..HostAnswer::default() })]);
        assert!(findings(&port("ingress"), &nodes, &seen, &[]).1[0].message.contains("lacks IP_VS"));
    }
}
