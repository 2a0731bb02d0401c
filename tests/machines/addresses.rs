//! Two machines with shares on a FUSE pool get new addresses.

use std::fs;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use skep_lab::{Arch, Spec};

use super::nfs::NODES;
use super::support::{Bench, Run, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_shares_of_a_pool_follow_the_new_addresses_of_all_nodes", new_router)]
}

const STACK: &str = r#"
networks: {host: {external: true}}
volumes: {films: {share: films}}
services:
  writer:
    image: localhost/box
    command: [/usr/bin/busybox, sh, -c, "while :; do date +%s >/music/alive; date +%s >/films/alive; sleep 3; done"]
    networks: [host]
    stop_grace_period: 0s
    volumes: ["/mnt/music:/music", "films:/films"]
    deploy: {placement: {constraints: [node.role == manager]}, restart_policy: {delay: 15s}}
"#;

fn inventory(bench: &Bench, [music, films]: [&str; 2], stacks: &str) {
    let share = |name: &str, fsid: &str| {
        let (clients, options) =
            (bench.lab().subnet(), "rw, sync, no_subtree_check, all_squash, anonuid=1000, anongid=1000");
        format!(
            "{{server: n1, path: /srv/pool/{name}, clients: [{clients}], options: [{options}{fsid}], owner: '1000:1000'"
        )
    };
    let (music, films) = (share("music", music), share("films", films));
    let shares = format!("shares:\n  music: {music}, mount: {{at: /mnt/music}}}}\n  films: {films}}}\n");
    bench.inventory(&NODES, &(shares + stacks));
}

fn new_router() {
    let (machines, packages) = (vec![Arch::Amd64; 2], &["bindfs"]);
    let bench = &Bench::up("new-router", Spec { machines, engine: true, packages, ..Spec::default() });
    let skep = |arguments: &str| bench.skep(&Vec::from_iter(arguments.split(' ').chain(["--yes"])));
    let own = format!("/srv/own {}(ro,fsid=1,no_subtree_check)", bench.lab().subnet());
    bench.on(
        "n1",
        &format!(
            "mkdir -p /srv/disk /srv/pool /srv/own; echo '{own}' >>/etc/exports
        echo '/srv/disk /srv/pool fuse.bindfs defaults 0 0' >>/etc/fstab; mount /srv/pool"
        ),
    );
    inventory(bench, ["", ""], "");
    skep("plan").exits(6).prints("add `fsid=2`").prints("add `fsid=3`");
    inventory(bench, [", fsid=2"; 2], "");
    bench.skep(&["inventory", "check"]).exits(2).says("have the same `fsid`");
    inventory(bench, [", fsid=1", ", fsid=2"], "");
    skep("plan").exits(6).prints("both /srv/own and /srv/pool/music have `fsid=1`").prints("write `fsid=3`");
    inventory(bench, [", fsid=3", ", fsid=2"], "");
    skep("up").exits(0);
    // No service here publishes a port, and each start of an engine would set this network up for half a minute.
    bench.on(
        "n2",
        "echo y | docker network rm ingress; tar -C / -ch usr/bin/busybox | docker import - localhost/box",
    );
    fs::write(bench.file("media.yml"), STACK).unwrap();
    inventory(bench, [", fsid=3", ", fsid=2"], "stacks: {media: {files: [media.yml]}}\n");
    skep("up").exits(0);

    let new =
        |node: &str| bench.address(node).rsplit_once('.').map(|(net, own)| format!("{net}.1{own}")).unwrap();
    let on = |node: &str, script: &str| {
        let words = bench.lab().ssh_command(node).unwrap().into_iter();
        let words = Vec::from_iter(words.map(|word| word.replace(&bench.address(node), &new(node))));
        Run::of(&Command::new(&words[0]).args(&words[1..]).arg(script).output().unwrap())
    };
    let awaits = |node: &str, script: &str| {
        let holds = (0..120).any(|_| {
            on(node, script).code == 0 || {
                sleep(Duration::from_secs(5));
                false
            }
        });
        assert!(holds, "{script}: {:?}", on(node, script));
    };
    for (node, _) in NODES {
        let (old, new) = (bench.address(node), new(node));
        bench.on(node, &format!("sed -i 's|{old}/|{new}/|' /etc/network/interfaces; sync; systemd-run --on-active=5 systemctl reboot -ff"));
        for file in [bench.inventory_path(), bench.lab().known_hosts()] {
            fs::write(&file, fs::read_to_string(&file).unwrap().replace(&old, &new)).unwrap();
        }
    }
    NODES.iter().for_each(|(node, _)| awaits(node, "systemctl is-active docker"));
    skep("status").exits(1).prints("n1 has the address").prints("n2 has the address");
    skep("up").exits(0);
    assert_eq!(on("n2", "findmnt -rn -t nfs4 -o SOURCE | cut -d: -f1 | sort -u").stdout.trim(), new("n1"));
    on("n1", "rm -f /srv/disk/*/alive").exits(0);
    awaits("n1", "ls /srv/disk/music/alive /srv/disk/films/alive");
    skep("plan --exit-code").exits(0);
    skep("status").exits(0);
}
