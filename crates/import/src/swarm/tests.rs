//! Three hosts that all have the host name `board`.

use skep_agent::facts::inspection::nfs::{File, Nfs, declared::Declared};
use skep_agent::host::mounts::{MountInfo, Row};
use skep_agent::resource::{Key, Observed, daemon};
use skep_inventory::Inventory;
use skep_inventory::model::Role::{self, Manager, Worker};
use skep_world::{World, down, ip, lead, record};

use super::*;

fn world(roles: [Role; 3], change: impl Fn(&mut Vec<SwarmNode>)) -> World {
    let names = ["board", "board-2", "board-3"];
    let mut records =
        lead((0..3).map(|at| record(&format!("id-{}", names[at]), roles[at], ip(at + 1))).collect());
    change(&mut records);
    names.iter().fold(World::new("x"), |world, name| world.worker(name)).roster("abc", None, records)
}

/// The inventory, and the lines about what is left out.
fn written(world: &World) -> (Inventory, String) {
    let cluster = cluster(&world.hosts[&NodeName::from("board")]).unwrap();
    let members = members(cluster.nodes.as_ref().unwrap(), &"pi@board.lan:2222".parse().unwrap(), "id-board");
    let Written { text, left_out, adopt } = inventory("home", &members, &world.hosts, Some(cluster));
    assert_eq!(adopt.as_deref(), Some("abc"));
    let path = Path::new("cluster.yml");
    let loaded = read(path, &text, &Surroundings::of(path)).unwrap_or_else(|why| panic!("{why}\n{text}"));
    (loaded.inventory, left_out.iter().map(|it| format!("{}\n", it.message)).collect())
}

#[test]
fn members_keep_their_roles_labels_and_addresses() {
    let (inventory, left_out) = written(&world([Manager, Manager, Worker], |records| {
        records[2].labels = [("room", "$hall \"a\"\n"), ("skep.volume.db", "here")]
            .map(|(key, it)| (key.to_owned(), it.to_owned()))
            .into();
        records.push(down(record("old", Worker, ip(3))));
    }));
    let nodes = inventory
        .nodes
        .iter()
        .map(|it| format!("{} {} {} {:?} {:?}", it.name, it.address, it.role, it.advertise, it.login.port));
    let expected = [
        format!("board board.lan manager Some({}) Some(2222)", ip(1)),
        format!("board-2 {} worker None Some(2222)", ip(2)),
        format!("board-3 {} worker None Some(2222)", ip(3)),
    ];
    assert_eq!(Vec::from_iter(nodes), expected);
    assert!(left_out.starts_with("the role of board-2"), "{left_out}");
    let label = inventory.nodes[2].labels.get("room");
    assert!(
        label.is_some_and(|it| it == "$hall \"a\"\n") != left_out.contains("the label `room`"),
        "{label:?} {left_out}"
    );
}

#[test]
fn only_options_that_cause_no_restart_are_written() {
    let with = |stale, off: Option<&str>| {
        let mut world = world([Manager, Worker, Worker], |_| ());
        for (name, host) in &mut world.hosts {
            let text = format!(
                r#"{{"log-opts": {{"max-file": "3"}}, "labels": ["{name}"], "proxies": {{"http-proxy": "http://me:word@proxy"}}}}"#
            );
            let file = daemon::Observed { text: Some(text), running: true, stale, written: Vec::new() };
            host.observed.insert(Key::Daemon(()), Ok(Observed::Daemon(file)));
        }
        let (inventory, left_out) = written(&off.into_iter().fold(world, World::off));
        (serde_json::json!(inventory.engine.options).to_string(), left_out)
    };
    let (options, left_out) = with(false, None);
    assert_eq!(options, r#"{"log-opts":{"max-file":"3"}}"#);
    assert!(
        left_out.contains("`labels`, which differs") && left_out.contains("`proxies`, which has a secret"),
        "{left_out}"
    );
    assert_eq!([with(true, None).0, with(false, Some("board-3")).0], ["{}", "{}"]);
}

#[test]
fn exports_and_mounts_become_shares() {
    let mut world = world([Manager, Worker, Worker], |_| ());
    let text = "/srv/media 192.168.2.0/24(rw,all_squash)\n/srv/mixed a.lan(rw) b.lan(ro)\n".to_owned();
    world.facts_mut("board").shares =
        Some(Box::new(Nfs { files: vec![File { path: "/etc/exports".into(), text }], ..Nfs::default() }));
    let mut client = Nfs::default();
    for (source, at, version) in [
        (format!("{}:/srv/media", ip(1)), "/mnt/media", "4.2"),
        ("nas:/a".into(), "/mnt/nas", "4.1"),
        ("nas:/b".into(), "/mnt/old", "3"),
    ] {
        let (by, fstype, options) =
            ("/etc/fstab:1".to_owned(), "nfs".to_owned(), vec!["defaults".to_owned()]);
        client.declared.push(Declared {
            by,
            at: at.into(),
            source: source.clone(),
            fstype: fstype.clone(),
            options,
        });
        let info = MountInfo { source, fstype, options: vec![format!("vers={version}")] };
        client.mounts.push(Row { device: String::new(), root: "/".into(), at: at.into(), info });
    }
    world.facts_mut("board-2").shares = Some(Box::new(client));
    let (inventory, left_out) = written(&world);
    let shares = inventory.shares.iter().map(|share| {
        let mount = share.mount.as_ref().unwrap();
        let source = skep_inventory::sharing::source(&inventory, share, mount);
        format!(
            "{source} {} {} {:?} {}",
            mount.at.display(),
            list(&mount.on),
            mount.options,
            share.clients.join(" ")
        )
    });
    let expected = [
        format!("{}:/srv/media /mnt/media board-2 [] 192.168.2.0/24", ip(1)),
        r#"nas:/a /mnt/nas board-2 ["vers=4.1"] "#.to_owned(),
    ];
    assert_eq!(Vec::from_iter(shares), expected, "{left_out}");
    assert!(
        left_out.contains("/mnt/old on board-2, which has a version")
            && left_out.contains("/srv/mixed on board, whose clients"),
        "{left_out}"
    );
}
