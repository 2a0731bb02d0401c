use std::collections::BTreeMap;

use skep_inventory::{Surroundings, read};

use super::*;
use crate::convert::convert;
use crate::volumes;

/// The messages about a service with these keys.
fn risks_of(keys: &str, runtime: Runtime) -> Vec<String> {
    let text =
        "nodes: {n1: {address: n1, role: manager}}\nshares: {shared: {from: 'nas:/s', mount: {at: /mnt/s}}}";
    let inventory = read("c.yml".as_ref(), text, &Surroundings::of("c.yml".as_ref())).unwrap().inventory;
    let image = if keys.contains("image:") { "" } else { "image: app, " };
    let text = format!(
        "services: {{db: {{{image}{keys}}}}}\nvolumes: {{data: {{}}, nfs: {{share: shared/db}}}}\n\
         networks: {{private: {{driver_opts: {{com.docker.network.bridge.host_binding_ipv4: 127.0.0.1}}}}}}"
    );
    let mut project = Project::of_text(&text, BTreeMap::from([("SET".to_owned(), "1".to_owned())]));
    volumes::prepare(&mut project, Some(&inventory));
    let (mut stack, problems) = convert(&project, "web");
    project.problems.extend(problems);
    add(&mut project, &mut stack, runtime, Some(&inventory));
    assert!(project.is_usable(), "{text}: {:?}", project.problems);
    assert_eq!(project.risks.len(), stack.risks.len(), "{text}");
    stack.risks.iter().map(|risk| risk.finding.message.clone()).collect()
}

#[test]
fn each_risk_is_found_and_the_lines_of_its_help_end_it() {
    const REPLICAS: &str = "volumes: ['data:/data'], deploy: {replicas: 2";
    let cases: &[(&str, &str, bool, &[&str])] = &[
        (
            "ports: ['127.0.0.1:80:80']",
            "not only on 127.0.0.1",
            false,
            &["ports: ['80:80']", "ports: ['0.0.0.0:80:80']"],
        ),
        ("network_mode: 'service:vpn'", "would bypass `vpn`", false, &["network_mode: host"]),
        ("network_mode: none", "would get a network", false, &[]),
        ("runtime: runsc", "outside `runsc`", false, &["runtime: runc"]),
        (
            "environment: {A: '${PASSWORD}'}",
            "`PASSWORD` is not set",
            true,
            &["environment: {A: '${PASSWORD:-}$SET'}"],
        ),
        ("environment: ['A=${PASSWORD}']", "`PASSWORD` is not set", true, &[]),
        ("command: run $MODE", "`MODE` is not set", true, &[]),
        ("environment: ['TZ = UTC']", "the blank before `=`", true, &["environment: ['TZ=UTC']"]),
        (
            &format!("{REPLICAS}}}"),
            "two tasks can write to `web_data`",
            true,
            &[
                &format!("{REPLICAS}, labels: {{skep.several-writers: 'true'}}}}"),
                "volumes: ['data:/data:ro'], deploy: {replicas: 2}",
                "volumes: ['nfs:/data'], deploy: {replicas: 2}",
            ],
        ),
        (
            "volumes: ['/srv/db:/data'], deploy: {update_config: {order: start-first}}",
            "with `start-first`",
            false,
            &["volumes: ['./app.py:/app.py'], deploy: {update_config: {order: start-first}}"],
        ),
        (
            "volumes: ['nfs:/var/lib/postgresql/data']",
            "would be on a share",
            true,
            &["volumes: ['nfs:/var/lib/mysql'], deploy: {labels: {skep.database-on-share: 'true'}}"],
        ),
        (
            "volumes: ['nfs:/db'], environment: {PGDATA: /db/16}",
            "would be on a share",
            true,
            &["volumes: ['nfs:/db']"],
        ),
        (
            "image: 'postgres:17', volumes: ['data:/var/lib/postgres/data']",
            "/var/lib/postgresql/data, which has no volume",
            false,
            &[
                "image: 'postgres:17', volumes: ['data:/var/lib/postgresql/data']",
                "image: 'postgres:18', volumes: ['data:/var/lib/postgresql']",
                "image: 'postgres', volumes: ['data:/var/lib/postgresql/data']",
                "image: 'postgres:17', deploy: {labels: {skep.may-be-empty: /var/lib/postgresql/data}}",
                "image: 'postgres:17', command: pg_dump -h db",
            ],
        ),
        ("image: 'nas:5000/library/mysql:8'", "has no volume", false, &[]),
        (
            "image: mongo, volumes: ['data:/data']",
            "has no volume",
            false,
            &["image: mongo, volumes: ['data:/data/db']"],
        ),
        (
            "image: 'pgvector/pgvector:pg16'",
            "/var/lib/postgresql/data, which",
            false,
            &["image: bitnami/postgresql"],
        ),
        ("networks: [private], ports: ['80:80']", "not only on 127.0.0.1", false, &["networks: [private]"]),
        ("image: 'postgres:17', volumes: ['data:/var/lib/postgresql']", "has no volume", false, &[]),
        (
            "image: mariadb, volumes: [/var/lib/mysql]",
            "has no volume",
            false,
            &["image: linuxserver/mariadb"],
        ),
    ];
    for (keys, words, is_also_of_compose, safe) in cases {
        let found = risks_of(keys, Runtime::Swarm);
        assert!(matches!(&found[..], [only] if only.contains(words)), "{keys}: {found:?}");
        assert_eq!(risks_of(keys, Runtime::Compose).len(), usize::from(*is_also_of_compose), "{keys}");
        for keys in *safe {
            assert_eq!(risks_of(keys, Runtime::Swarm), [""; 0], "{keys}");
        }
    }
}

#[test]
fn a_variable_concerns_only_the_services_that_use_it() {
    let services_at_risk = |text: &str| {
        let mut project = Project::of_text(text, BTreeMap::new());
        let (mut stack, _) = convert(&project, "web");
        add(&mut project, &mut stack, Runtime::Swarm, None);
        stack.risks.into_iter().flat_map(|risk| risk.services).collect::<Vec<_>>()
    };
    assert_eq!(services_at_risk("services: {a: {image: a, user: $U}, b: {image: b}}"), ["web_a"]);
    assert_eq!(
        services_at_risk("services: {a: {image: a, user: $U, profiles: [off]}, b: {image: b}}"),
        [""; 0]
    );
    assert_eq!(
        services_at_risk("services: {a: {image: a}, b: {image: b}}\nvolumes: {v: {name: $V}}"),
        ["web_a", "web_b"]
    );
}

#[test]
fn two_servers_of_one_stack_have_different_files() {
    for (second, risks) in [
        ("volumes: ['data:/var/lib/mysql']", 2),
        ("volumes: ['/srv/other:/var/lib/mysql']", 0),
        ("volumes: ['data:/var/lib/mysql'], command: mariadb-backup", 0),
        ("volumes: ['data:/var/lib/mysql'], deploy: {replicas: 0}", 0),
        ("volumes: ['data:/var/lib/mysql'], deploy: {labels: {skep.several-writers: 'true'}}", 0),
    ] {
        let first = "image: mariadb, volumes: ['data:/var/lib/mysql']";
        let text =
            format!("services: {{a: {{{first}}}, b: {{image: mariadb, {second}}}}}\nvolumes: {{data: {{}}}}");
        let mut project = Project::of_text(&text, BTreeMap::new());
        let (mut stack, _) = convert(&project, "web");
        add(&mut project, &mut stack, Runtime::Swarm, None);
        assert_eq!(stack.risks.len(), risks, "{second}");
    }
}
