//! Each check on made-up facts, with one fault at a time.

use std::path::Path;

use serde_json::{Value, json};
use skep_agent::facts::inspection::nfs::databases::Database;
use skep_agent::facts::inspection::nfs::kept::Kept;
use skep_agent::host::mounts::rows;
use skep_docker::{SwarmSnapshot, read_all};
use skep_inventory::Surroundings;
use skep_inventory::model::Placed;

use super::databases::DATABASES;
use super::moved::MOVED;
use super::replaced::REPLACED;
use crate::audited::{Audited, cluster};

/// The service `shop_db` with these mounts and constraints. Its task runs on n2.
fn services(mode: &str, mounts: Value, constraints: &[&str]) -> SwarmSnapshot {
    let node = |name: &str, role: &str| json!({"ID": format!("id-{name}"), "Spec": {"Role": role, "Labels": {"skep.node": name}}});
    let container = json!({"Mounts": mounts});
    let template = json!({"ContainerSpec": container, "Placement": {"Constraints": constraints}});
    let spec = json!({"Name": "shop_db", "Mode": {mode: {}}, "TaskTemplate": template});
    SwarmSnapshot {
        services: read_all([json!({"ID": "s1", "Spec": spec})]),
        tasks: read_all([
            json!({"ServiceID": "s1", "NodeID": "id-n2"}),
            json!({"ServiceID": "s2", "NodeID": "id-n1"}),
        ]),
        members: read_all([node("n1", "manager"), node("n2", "worker"), node("n3", "worker")]),
        ..SwarmSnapshot::default()
    }
}

fn bind(path: &str) -> Value {
    json!([{"Type": "bind", "Source": path, "Target": "/data"}])
}

fn moved(audited: Audited, services: SwarmSnapshot) -> Vec<String> {
    audited.services(Ok(services)).said(&MOVED)
}

#[test]
fn files_that_stay_behind_when_a_service_moves() {
    let volume = json!([{"Type": "volume", "Source": "data", "Target": "/data"}]);
    let found = cluster().services(Ok(services("Replicated", volume.clone(), &[]))).verdicts(&MOVED);
    let [found] = &found[..] else { panic!("{found:#?}") };
    assert_eq!(found.message, "if `shop_db` moves to another node, it starts without its files in `data`");
    assert_eq!(found.nodes, ["n2".into()]);
    assert_eq!(found.evidence[0].text, "it runs on n2, and may run on n1, n2 and n3");
    assert!(found.remedy[0].contains("[node.labels.skep.node == n2]"), "{:?}", found.remedy);
    assert!(
        found.remedy[1].contains("--constraint-add node.labels.skep.node==n2 shop_db"),
        "{:?}",
        found.remedy
    );

    let mut unused = services("Replicated", volume.clone(), &[]);
    unused.tasks.clear();
    let found = &cluster().services(Ok(unused)).verdicts(&MOVED)[0];
    assert!(found.nodes.is_empty() && found.remedy[0].contains("== NODE]"), "{found:#?}");

    let pinned = ["node.labels.skep.node == n2"];
    assert_eq!(moved(cluster(), services("Replicated", volume.clone(), &pinned)), [""; 0]);
    assert_eq!(moved(cluster(), services("Global", volume.clone(), &[])), [""; 0]);
    let warned = moved(cluster(), services("Replicated", volume, &["node.role == worker"]));
    assert_eq!(warned.len(), 1, "two workers may run it");
    let failed = cluster().services(Err("no leader".to_owned()));
    assert_eq!(failed.said(&MOVED), ["unknown: the services could not be read"]);
}

#[test]
fn bound_paths_that_are_the_same_everywhere_are_fine() {
    let warns =
        |audited: Audited, path: &str| !moved(audited, services("Replicated", bind(path), &[])).is_empty();
    for (path, warned) in [
        ("/srv/db", true),
        ("/etc/letsencrypt", true),
        ("/var/run/docker.sock", false),
        ("/etc/localtime", false),
        ("/proc", false),
        ("/", false),
    ] {
        assert_eq!(warns(cluster(), path), warned, "{path}");
    }
    let mounted = |audited: Audited, node: &str| {
        let row = rows("40 22 0:50 / /mnt/nas rw - cifs //nas/films rw\n").next().expect("a row");
        audited.inspection(node, |inspection| inspection.nfs.mounts.push(row))
    };
    let two = mounted(mounted(cluster(), "n1"), "n2");
    assert!(warns(two.clone(), "/mnt/nas/web"), "n3 does not have it");
    assert!(!warns(mounted(two, "n3"), "/mnt/nas/web"));
}

#[test]
fn shares_and_files_of_the_inventory_are_the_same_everywhere() {
    let text = "nodes:\n  n1: {address: 192.168.2.1, user: root, role: manager}\nshares:\n  \
                shared: {server: n1, path: /srv/x, clients: [192.168.2.0/24], mount: {at: /mnt/shared}}\n";
    let path = Path::new("cluster.yml");
    let shares = skep_inventory::read(path, text, &Surroundings::of(path)).expect("valid").inventory.shares;
    let placed = |on: &[&str]| Placed {
        name: "site".to_owned(),
        place: shares[0].place,
        from: "site".into(),
        to: "/srv/site".into(),
        on: on.iter().map(|name| (*name).into()).collect(),
        owner: None,
        mode: None,
        template: false,
        credentials: false,
        restart: false,
        files: Vec::new(),
    };
    let warns = |path: &str, on: &[&str]| {
        let audited = cluster().inventory(|inventory| {
            inventory.shares = shares.clone();
            inventory.files = vec![placed(on)];
        });
        !moved(audited, services("Replicated", bind(path), &[])).is_empty()
    };
    let all = ["n1", "n2", "n3"];
    assert!(!warns("/mnt/shared/web", &all) && !warns("/srv/site/img", &all));
    assert!(warns("/srv/x/web", &all), "only the server has this path");
    assert!(warns("/srv/site/img", &all[..2]));
}

#[test]
fn a_service_that_writes_to_a_share_as_two_users() {
    let text = "defaults: {user: root, role: manager}\nnodes: {n1: {address: 192.168.2.1}, n2: {address: 192.168.2.2}}\n\
                shares:\n  shared: {server: n1, path: /srv/x, clients: [192.168.2.0/24], mount: {at: /mnt/shared},\n    \
                options: [rw, all_squash, anonuid=1000, anongid=1000]}\n";
    let path = Path::new("cluster.yml");
    let shares = skep_inventory::read(path, text, &Surroundings::of(path)).expect("valid").inventory.shares;
    let audited = cluster().inventory(|inventory| inventory.shares = shares.clone());
    assert_eq!(
        moved(audited, services("Global", bind("/mnt/shared"), &[])),
        [
            "warning n1: `shop_db`: files that tasks create in the share `shared` on n1 may be read-only on other \
          nodes, where tasks write as 1000:1000"
        ]
    );
}

#[test]
fn containers_that_still_see_an_old_file() {
    let said = |from: &str, gone: bool| {
        let replaced = Kept {
            id: "3f4e8a9b0c1d".to_owned(),
            name: "web_app".to_owned(),
            service: true,
            source: format!("{from}//deleted"),
            from: from.into(),
            gone,
        };
        let audited = cluster().inspection("n2", |inspection| inspection.nfs.replaced.push(replaced));
        let [verdict] = &audited.verdicts(&REPLACED)[..] else { panic!("one verdict") };
        (audited.said(&REPLACED).concat(), verdict.remedy.concat())
    };
    let (line, remedy) = said("/srv/app.conf", false);
    assert_eq!(
        line,
        "warning n2: `web_app` still sees the old /srv/app.conf, which was replaced after it started"
    );
    assert!(remedy.starts_with("docker service update --force web_app"), "{remedy}");
    let (line, remedy) = said("/srv/app.conf", true);
    assert_eq!(line, "warning n2: `web_app` cannot start again, because /srv/app.conf was deleted");
    assert!(remedy.starts_with("create /srv/app.conf again"), "{remedy}");
    assert!(said("/etc/localtime", false).0.starts_with("note n2"));
}

#[test]
fn databases_on_network_shares() {
    let uses = |audited: Audited, node: &str, name: &str| {
        let (path, source) = ("/data/app.db".into(), "192.168.2.1:/srv/app.db".to_owned());
        let database = Database { path, source, pid: 90, name: name.to_owned() };
        audited.inspection(node, |inspection| inspection.nfs.databases.push(database))
    };
    let one = uses(uses(cluster(), "n2", "wiki"), "n2", "backup");
    assert_eq!(
        one.said(&DATABASES),
        [
            "warning n2: the database /data/app.db of `backup` and `wiki` is on a network share, where locks are \
             unreliable"
        ]
    );
    assert_eq!(
        uses(one, "n3", "wiki").said(&DATABASES),
        [
            "error n2 n3: the database /data/app.db of `backup` and `wiki` is open on several nodes, which may damage \
             it"
        ]
    );
}
