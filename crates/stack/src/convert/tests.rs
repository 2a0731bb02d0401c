//! Tests which specifications and problems follow from compose files.

use serde_json::{Value, json};
use skep_inventory::{Diagnostic, Severity};

use super::{Stack, convert};
use crate::load::{Project, Request, load};

/// Reads a project whose only compose file is this text.
fn project(text: &str) -> Project {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("stack.yml");
    std::fs::write(&file, text).expect("written");
    let environment = [("SET", "from the caller"), ("HOME", "/home/pi")];
    let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    load(&Request { files: vec![file], environment, ..Request::default() })
}

fn stack(text: &str) -> (Stack, Vec<Diagnostic>) {
    let project = project(text);
    assert_eq!(project.problems, [], "{text}");
    convert(&project, "demo")
}

/// A part of the specification of the only service.
fn part(service: &str, pointer: &str) -> Value {
    let indented = service.replace('\n', "\n    ");
    let (stack, problems) = stack(&format!(
        "services:\n  web:\n    image: nginx\n    {indented}\nvolumes: {{data: , old: {{external: true}}}}\n"
    ));
    let errors: Vec<_> = problems.iter().filter(|problem| problem.severity == Severity::Error).collect();
    assert!(errors.is_empty(), "{service}: {errors:?}");
    stack.services[0].spec.pointer(pointer).cloned().unwrap_or_default()
}

#[test]
fn keys_become_what_the_engine_is_sent() {
    let container = |service: &str, key: &str| part(service, &format!("/TaskTemplate/ContainerSpec/{key}"));
    for (service, key, value) in [
        ("command: a 'b c'", "Args", json!(["a", "b c"])),
        ("entrypoint: [x, y]", "Command", json!(["x", "y"])),
        (
            "environment:\n  - B=2\n  - A=1\n  - SET\n  - GONE\n  - HOME=",
            "Env",
            json!(["A=1", "B=2", "GONE", "HOME=", "SET=from the caller"]),
        ),
        ("environment: {N: 5, F: 1.5, E: ''}", "Env", json!(["E=", "F=1.5", "N=5"])),
        ("extra_hosts: ['db:10.0.0.1']", "Hosts", json!(["10.0.0.1 db"])),
        (
            "cap_add: [net_admin, CAP_SYS_TIME]\ncap_drop: [all, net_admin]",
            "CapabilityAdd",
            json!(["CAP_NET_ADMIN", "CAP_SYS_TIME"]),
        ),
        ("cap_drop: [all, net_admin]", "CapabilityDrop", json!(["ALL"])),
        ("healthcheck: {disable: true}", "Healthcheck/Test", json!(["NONE"])),
        ("healthcheck: {test: curl x, interval: 1m}", "Healthcheck/Interval", json!(60_000_000_000_i64)),
        ("stop_grace_period: 1m30s", "StopGracePeriod", json!(90_000_000_000_i64)),
        (
            "volumes: ['/a:/b:ro']",
            "Mounts/0",
            json!({"Type": "bind", "Source": "/a", "Target": "/b", "ReadOnly": true, "Consistency": null}),
        ),
        ("volumes: ['~/a:/b']", "Mounts/0/Source", json!("/home/pi/a")),
        ("volumes: [data:/b]", "Mounts/0/Source", json!("demo_data")),
        (
            "volumes: [data:/b]",
            "Mounts/0/VolumeOptions/Labels",
            json!({"com.docker.stack.namespace": "demo"}),
        ),
        ("volumes: [old:/b]", "Mounts/0/Source", json!("old")),
        (
            "volumes: [{type: tmpfs, target: /b, tmpfs: {size: 64M}}]",
            "Mounts/0/TmpfsOptions",
            json!({"SizeBytes": 64 << 20}),
        ),
        ("read_only: yes", "ReadOnly", json!(true)),
        ("init: 'true'", "Init", json!(true)),
    ] {
        assert_eq!(container(service, key), value, "{service}");
    }
}

#[test]
fn deployment_is_converted_too() {
    for (service, pointer, value) in [
        ("deploy: {mode: global}", "/Mode", json!({"Global": {}})),
        ("deploy: {replicas: 3}", "/Mode", json!({"Replicated": {"Replicas": 3}})),
        ("user: a", "/Mode", json!({"Replicated": {"Replicas": 1}})),
        ("scale: 2", "/Mode", json!({"Replicated": {"Replicas": 2}})),
        (
            "deploy: {mode: replicated-job, replicas: 2}",
            "/Mode",
            json!({"ReplicatedJob": {"MaxConcurrent": 2, "TotalCompletions": 2}}),
        ),
        (
            "deploy: {resources: {limits: {cpus: '0.5', memory: 64M}}}",
            "/TaskTemplate/Resources/Limits",
            json!({"NanoCPUs": 500_000_000, "MemoryBytes": 64 << 20, "Pids": null}),
        ),
        ("mem_limit: 1g", "/TaskTemplate/Resources/Limits/MemoryBytes", json!(1 << 30)),
        (
            "restart: on-failure:3",
            "/TaskTemplate/RestartPolicy",
            json!({"Condition": "on-failure", "MaxAttempts": 3}),
        ),
        (
            "deploy: {placement: {constraints: [node.role == manager]}}",
            "/TaskTemplate/Placement/Constraints",
            json!(["node.role == manager"]),
        ),
        (
            "deploy: {labels: [a=b]}",
            "/Labels",
            json!({"a": "b", "com.docker.stack.image": "nginx", "com.docker.stack.namespace": "demo"}),
        ),
        (
            "ports: ['8080:80']",
            "/EndpointSpec/Ports",
            json!([{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080, "PublishMode": "ingress"}]),
        ),
        (
            "ports: [{target: 80, published: '81', mode: host}]",
            "/EndpointSpec/Ports/0/PublishMode",
            json!("host"),
        ),
        (
            "user: a",
            "/TaskTemplate/Networks",
            json!([{"Target": "demo_default", "Aliases": ["web"], "DriverOpts": {}}]),
        ),
    ] {
        assert_eq!(part(service, pointer), value, "{service}");
    }
}

#[test]
fn complaints_name_the_thing_its_line_and_what_helps() {
    for (text, line, part, help) in [
        ("services:\n  web:\n    imag: x", 3, "unknown key `imag`", "`image`"),
        ("services:\n  web:\n    image: x\n    ports: [a]", 4, "`a` is not a port", "8080:80"),
        (
            "services:\n  web:\n    image: x\n    volumes: [data:/x]",
            4,
            "volume `data` is not declared",
            "volumes:",
        ),
        ("services:\n  web:\n    image: x\n    networks: [a]", 4, "network `a` is not declared", "networks:"),
        ("services:\n  web:\n    image: x\n    privileged: true", 4, "no effect in a swarm", "cap_add"),
        (
            "services:\n  web:\n    image: x\n    deploy:\n      replicas: two",
            5,
            "expected a whole number",
            "",
        ),
        ("services:\n  web:\n    image: x\n    stop_grace_period: 10", 4, "expected a duration", "30s"),
        ("services:\n  web:\n    image: x\n    environment: {V: 1.10}", 4, "becomes `1.1`", "\"1.10\""),
        ("services:\n  web:\n    image: x\n    environment: ['A={{x']", 4, "as a template", "two braces"),
        ("services:\n  web:\n    build: .", 2, "has no `image`", "image"),
        ("services:\n  web:\n    image: x\n    depends_on: [db]", 4, "depends on `db`", "without waiting"),
        (
            "services:\n  web:\n    image: x\n    deploy: {mode: global, replicas: 2}",
            4,
            "one task on each node",
            "replicas",
        ),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("stack.yml");
        std::fs::write(&file, text).expect("written");
        let project = load(&Request { files: vec![file], ..Request::default() });
        let problems = [project.problems.clone(), convert(&project, "demo").1].concat();
        let found = problems.iter().find(|problem| problem.message.contains(part));
        let found = found.unwrap_or_else(|| panic!("{text}: {problems:?}"));
        assert_eq!(project.sources.diagnostic(found).line, line, "{text}");
        assert!(found.help.as_deref().unwrap_or_default().contains(help), "{text}: {:?}", found.help);
    }
}

#[test]
fn names_that_engines_refuse_are_refused_first() {
    let long = "x".repeat(60);
    let (_, problems) = stack(&format!("services:\n  {long}:\n    image: x"));
    assert!(problems.iter().any(|problem| problem.message.contains("65 characters")), "{problems:?}");
}

#[test]
fn networks_configs_and_secrets_are_gathered() {
    let (stack, problems) = stack(
        "services:
  web:
    image: x
    networks: {apps: {aliases: [w]}, host: }
    configs: [{source: conf, target: /etc/x, mode: 0440}]
    secrets: [key, theirs]
networks:
  apps: {attachable: true}
  unused:
  host: {external: true, name: host}
configs:
  conf: {content: hello}
  there: {external: true}
secrets:
  key: {environment: SET}
  theirs: {external: true, name: other}
",
    );
    assert_eq!(problems, []);
    let networks: Vec<_> = stack.networks.iter().map(|one| (one.name.as_str(), one.spec.is_some())).collect();
    assert_eq!(networks, [("demo_apps", true), ("host", false)]);
    assert_eq!(stack.networks[0].spec.as_ref().expect("ours")["Attachable"], true);
    let container = &stack.services[0].spec["TaskTemplate"]["ContainerSpec"];
    assert_eq!(
        container["Configs"],
        json!([{"ConfigName": "demo_conf", "File": {"Name": "/etc/x", "UID": "0", "GID": "0", "Mode": 0o440}}])
    );
    let names: Vec<_> = stack.secrets.iter().map(|one| (one.name.as_str(), one.content.is_some())).collect();
    assert_eq!(names, [("demo_key", true), ("other", false)]);
    assert_eq!(stack.configs.len(), 1, "a config of others that nobody uses is no matter");
}
