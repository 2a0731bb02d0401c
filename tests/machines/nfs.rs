//! A share between two kernels: who owns what is written, and what becomes of it when either side goes.

use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use skep_lab::{Arch, Spec};

use super::support::{Bench, Run, Test};
use super::{traps, ways};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_a_share_outlives_reboots_of_both_sides_and_no_container_starts_beside_it", share)]
}

/// A share of n1 with these options.
pub(crate) fn shares(bench: &Bench, root: &str) -> String {
    format!(
        "shares:\n  shared:\n    server: n1\n    path: /var/shared/folder\n    clients: [{}]\n    \
         options: [rw, {root}sync, crossmnt, no_subtree_check, all_squash, anonuid=1000, anongid=1000]\n    \
         owner: 1000:1000\n    mount: {{at: /mnt/shared}}\n",
        bench.lab().subnet()
    )
}

/// Longer than Docker waits for a mount, on a computer that does other things too.
const BOOT: Duration = Duration::from_mins(10);

pub(crate) const NODES: [(&str, &str); 2] = [("n1", "worker"), ("n2", "manager")];

/// All parts use the same two machines, because their boots and their swarm take minutes.
fn share() {
    let (machines, packages) = (vec![Arch::Amd64; 2], &["python3", "samba"]);
    let bench = Bench::up("kernel-nfs", Spec { machines, engine: true, packages, ..Spec::default() });
    first_run(&bench);
    // No service here publishes a port, and each start of an engine would set this network up for half a minute.
    bench.on("n2", "echo y | docker network rm ingress");
    outlives_reboots(&bench);
    moves(&bench);
    ways::service_moves(&bench);
}

/// The client's clock is years behind, and another root of NFSv4 hides the share. The client still makes the swarm.
fn first_run(bench: &Bench) {
    bench.inventory(&NODES, &shares(bench, ""));
    // Nothing keeps its time, as on a board that starts at the date of its image.
    bench.on("n2", "date --set=@1577836800; ! systemctl is-active systemd-timesyncd");
    let own_server =
        r"printf '[Time]\nNTP=127.0.0.1\nFallbackNTP=\n' >/etc/systemd/timesyncd.conf.d/lab.conf";
    bench.on("n2", &format!("mkdir -p /etc/systemd/timesyncd.conf.d; {own_server}"));
    bench.skep(&["audit", "--no-ports"]).exits(4).prints("behind the other nodes");
    let root = format!("/srv/root {}(ro,fsid=0,no_subtree_check)", bench.lab().subnet());
    bench.on("n1", &format!("mkdir /srv/root; echo '{root}' >/etc/exports"));
    let up = bench.skep(&["up", "--yes"]).exits(1);
    up.prints("set the clock (").prints("the share shared is not mounted: /srv/root on n1");
    let time = bench.on("n2", "date +%s").trim().parse::<u64>().unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    assert!(time.abs_diff(now) < 60, "n2 has {time}, and it is {now}");
    bench.on("n2", "systemctl is-enabled systemd-timesyncd && systemctl is-active systemd-timesyncd");
    // An emulated member may miss a heartbeat, and is down until its next one.
    bench.settles("n2", |members| members == ["n1 Ready", "n2 Ready Leader"]);
    bench.on("n1", ": >/etc/exports; exportfs -ra");
}

fn outlives_reboots(bench: &Bench) {
    bench.inventory(&NODES, &shares(bench, "fsid=0, "));
    bench.skep(&["up", "--yes"]).exits(0);
    bench.skep(&["plan", "--exit-code"]).exits(0);
    let server = bench.address("n1");

    paths_below_a_root(bench, &server);
    squashed(bench);
    used(bench);
    database(bench);
    // Where the others have the share, its server has it too.
    assert_eq!(bench.on("n1", "findmnt -n -o FSROOT /mnt/shared").trim(), "/var/shared/folder");
    let writer =
        "--mount type=bind,src=/mnt/shared,dst=/data --network host --constraint node.labels.skep.node==n2";
    bench.on(
        "n2",
        &format!(
            "install -d -o 999 -g 999 /run/image/data; tar -C / -ch usr/bin/busybox -C /run/image data | docker import - box:1
             docker service create --quiet --detach --no-resolve-image --name writer {writer} --restart-delay 15s \
             box:1 /usr/bin/busybox sh -c 'while :; do echo alive >/data/alive; sleep 3; done'"
        ),
    );
    beats(bench);
    eprintln!("the service writes through the share");

    // The server falls while it is mounted, and will come back without its exports.
    bench.on("n1", "mv /etc/exports.d/skep.exports /root; sync");
    bench.lab().stop_node("n1").unwrap();
    told(bench, &server);
    // Its client falls too, and comes back first.
    bench.lab().stop_node("n2").unwrap();
    bench.lab().start_node("n2").unwrap();
    bench.settles_within(BOOT, "n2", "systemctl is-active docker || true", "active");
    eprintln!("Docker runs without the server");
    let refused = "docker service ps writer --no-trunc --format '{{.Error}}' | grep -m1 -o 'source path does not exist' || true";
    bench.settles_within(BOOT, "n2", refused, "source path does not exist");
    let nothing = "docker ps --quiet; ls -d /mnt/shared 2>/dev/null || true";
    assert_eq!(bench.on("n2", nothing), "", "nothing runs, and nothing can be written beside the share");
    bench.lab().start_node("n1").unwrap();
    kept_out(bench);
    beats(bench);
    eprintln!("client first: it is mounted again");

    // The server alone; then both at once, as after a power cut.
    bench.lab().stop_node("n1").unwrap();
    bench.lab().start_node("n1").unwrap();
    beats(bench);
    eprintln!("server alone: the service goes on");
    bench.settles_within(BOOT, "n1", "systemctl is-active docker || true", "active");
    bench.skep(&["plan", "--exit-code"]).exits(0);

    // Without a root of its own the share is mounted by its whole path. A container would keep the old one.
    gone(bench, "writer");
    bench.inventory(&NODES, &shares(bench, ""));
    bench.skep(&["up", "--yes"]).exits(0);
    bench.skep(&["plan", "--exit-code"]).exits(0);
    let source = bench.on("n2", "findmnt -n -o SOURCE /mnt/shared");
    assert_eq!(source.trim(), format!("{server}:/var/shared/folder"));
    squashed(bench);
    traps::spring(bench, &server);
    traps::translate(bench, |options| bench.inventory(&NODES, &shares(bench, options)));
    squashed(bench);
}

/// While the server refuses a share, there is no mount point that a container could write to.
fn kept_out(bench: &Bench) {
    bench.settles_within(BOOT, "n1", "systemctl is-active nfs-server || true", "active");
    // Longer than it waits between two tries.
    bench.on("n2", "for i in 1 2 3 4 5 6 7 8; do test ! -e /mnt/shared; sleep 2; done");
    bench.on("n1", "mv /root/skep.exports /etc/exports.d; exportfs -ra");
    bench.settles_within(BOOT, "n2", "findmnt -n -o FSTYPE /mnt/shared || true", "nfs4");
    eprintln!("refused: nothing is written beside the share");
}

/// A share that is renamed, moved to where it was mounted, and given up leaves nothing behind but its files.
fn moves(bench: &Bench) {
    let write = |server: &str, path: &str, at: &str| {
        let share = format!(
            "shares:\n  shared:\n    server: {server}\n    path: {path}\n    clients: [{}]\n    \
             options: [rw, insecure, sync, no_subtree_check, all_squash, anonuid=1000, anongid=1000]\n    \
             mount: {{at: {at}}}\n",
            bench.lab().subnet()
        );
        bench.inventory(&NODES, &share);
    };
    let up = || {
        bench.skep(&["up", "--yes"]).exits(0);
        bench.skep(&["plan", "--exit-code"]).exits(0);
    };
    write("n1", "/var/shared/folder", "/mnt/other");
    up();
    let left = "findmnt -rn -t nfs4 -o TARGET; ls /etc/systemd/system/*.mount 2>/dev/null; ls -d /mnt/shared 2>/dev/null || true";
    assert_eq!(bench.on("n2", left), "/mnt/other\n/etc/systemd/system/mnt-other.mount\n");
    let reader =
        "--mode global --network host --mount type=bind,src=/mnt/all,dst=/data --stop-grace-period 1s";
    write("n1", "/var/shared/folder", "/mnt/all");
    up();
    bench.on(
        "n2",
        &format!("docker service create --quiet --detach --no-resolve-image --name reader {reader} box:1 /usr/bin/busybox sleep 99999"),
    );
    bench.settles_within(BOOT, "n2", "docker ps --quiet --filter name=reader | wc -l", "1");
    write("n1", "/var/shared/next", "/mnt/all");
    let moved = bench.skep(&["up", "--yes"]).exits(1);
    moved
        .prints("but its files stay in /var/shared/folder")
        .says("`reader` keeps the old mount of ")
        .says("docker service update --force reader");
    gone(bench, "reader");
    up();
    bench.on("n2", "echo x > /mnt/all/first");
    write("n2", "/mnt/other", "/mnt/all");
    up();
    bench.on("n1", "echo x > /mnt/all/moved");
    assert_eq!(bench.on("n2", "stat -c %u /mnt/other/moved").trim(), "1000");
    // Its new directory is the old mount point of its new server.
    write("n1", "/mnt/all", "/mnt/all");
    up();
    bench.on("n2", "echo x > /mnt/all/back");
    assert_eq!(bench.on("n1", "ls /mnt/all"), "back\nfirst\nmoved\n");

    bench.inventory(&NODES, "");
    up();
    for node in ["n1", "n2"] {
        let units = "findmnt -rn -t nfs4 -o TARGET; ls /etc/systemd/system/*.mount /etc/exports.d/skep.exports \
                     /etc/systemd/system/docker.service.d/10-skep-mounts.conf /usr/local/sbin/skep-* 2>/dev/null || true";
        assert_eq!(bench.on(node, units), "", "{node}");
    }
    eprintln!("moved and given up: nothing is left");
}

/// Removes a service, and waits for its container to end.
fn gone(bench: &Bench, service: &str) {
    bench.on("n2", &format!("docker service rm {service}"));
    bench.settles_within(BOOT, "n2", &format!("docker ps --quiet --filter name={service} | wc -l"), "0");
}

/// With `fsid=0` NFSv4 clients see the share as `/` and nowhere else, those of version 3 by its whole path.
fn paths_below_a_root(bench: &Bench, server: &str) {
    let source = bench.on("n2", "findmnt -n -o SOURCE,FSTYPE /mnt/shared");
    assert_eq!(source.split_whitespace().collect::<Vec<_>>(), [&format!("{server}:/"), "nfs4"]);
    bench.on("n2", "mkdir -p /run/try");
    let mount = |version: &str, path: &str| {
        let command = format!("mount -t nfs -o vers={version},retry=0,nolock {server}:{path} /run/try 2>&1");
        bench.on("n2", &format!("if {command}; then umount /run/try; echo mounted; fi"))
    };
    assert!(mount("4.2", "/var/shared/folder").contains("No such file"), "a root hides its own path");
    assert_eq!(mount("3", "/var/shared/folder").trim(), "mounted");
}

/// Whoever writes, it is user 1000 who wrote.
fn squashed(bench: &Bench) {
    for user in ["0", "1000", "4242", "65534"] {
        let write = format!("mkdir /mnt/shared/dir-{user} && echo x >/mnt/shared/file-{user}");
        bench.on("n2", &format!("setpriv --reuid {user} --regid {user} --clear-groups sh -c '{write}'"));
    }
    let owners =
        "stat -c %u:%g /var/shared/folder/dir-* /var/shared/folder/file-* | sort | uniq -c | tr -s ' '";
    assert_eq!(bench.on("n1", owners).trim(), "8 1000:1000");
    bench.on("n2", "rm -r /mnt/shared/dir-* /mnt/shared/file-*");
    assert_eq!(bench.on("n1", "ls /var/shared/folder | grep -c -- - || true").trim(), "0");
}

/// An audit uses the share, as root and as a stranger, and leaves nothing behind.
fn used(bench: &Bench) {
    let run = bench.skep(&["audit", "--no-ports", "--deep", "--json"]);
    let report = run.events().into_iter().find(|event| event["event"] == "audit").expect("a report");
    let verdicts = report["verdicts"].as_array().expect("verdicts");
    let used: Vec<_> = verdicts.iter().filter(|verdict| verdict["check"] == "nfs-used").collect();
    let [verdict] = used[..] else { panic!("{used:#?}") };
    assert_eq!(
        (verdict["severity"].as_str(), verdict["message"].as_str()),
        (Some("ok"), Some("files in /mnt/shared can be written, locked, renamed and removed")),
        "{verdict:#}"
    );
    assert_eq!(verdict["evidence"].as_array().map(Vec::len), Some(2), "as two users: {verdict:#}");
    assert_eq!(bench.on("n1", "ls -A /var/shared/folder | grep skep || true"), "");
}

/// A program opens a database on the share, and goes on until its node falls.
fn database(bench: &Bench) {
    let open = "exec 3<>/mnt/shared/app.sqlite; exec sleep infinity";
    bench.on("n2", &format!("systemd-run --quiet --unit=database sh -c '{open}'; sleep 1"));
    ends(bench, "audit").prints("the database /mnt/shared/app.sqlite of `sleep` is on a network share");
}

/// The service writes, and what it writes is user 1000's.
fn beats(bench: &Bench) {
    bench.on("n1", "rm -f /var/shared/folder/alive");
    let owner = "stat -c %u:%g /var/shared/folder/alive 2>/dev/null || true";
    bench.settles_within(BOOT, "n1", owner, "1000:1000");
}

/// A dead server is told of, and nothing waits for it: each command ends, long before an NFS client gives up.
fn told(bench: &Bench, server: &str) {
    let audit = ends(bench, "audit");
    let audit = audit.prints(&format!("the file server {server}:2049 does not answer"));
    audit.prints("the database /mnt/shared/app.sqlite of `sleep`");
    let status = ends(bench, "status");
    assert!(status.stdout.contains("n1") && status.code != 0, "{status:?}");
    eprintln!("the dead server is told of:\n{}", status.stdout);
}

/// Runs a command of skep, which has to end.
fn ends(bench: &Bench, command: &str) -> Run {
    let limited = Command::new("timeout")
        .args(["120", env!("CARGO_BIN_EXE_skep"), "--inventory"])
        .arg(bench.inventory_path())
        .args([command, "--connect-timeout", "5"])
        .env("XDG_STATE_HOME", bench.state())
        .stdin(Stdio::null())
        .output();
    let run = Run::of(&limited.expect("skep runs"));
    assert_ne!(run.code, 124, "skep {command} did not end: {run:?}");
    run
}
