//! Disks and devices with udev and cgroup v2. The kernel of the lab has no USB, so its driver scsi_debug is the stick: it
//! comes and goes with events of udev, and has a name in `/dev/disk/by-id`.

use std::time::Duration;

use skep_lab::{Arch, Spec};

use super::support::{Bench, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_a_task_survives_a_replug_and_the_engine_waits_for_its_disk", run)]
}

const BOOT: Duration = Duration::from_secs(400);

fn inventory(bench: &Bench, keys: &str, rest: &str) {
    bench.inventory(&[("n1", &format!("manager, {keys}"))], rest);
}

fn run() {
    let spec = Spec {
        machines: vec![Arch::Amd64],
        nodes: 0,
        engine: true,
        packages: &["e2fsprogs", "lvm2", "cryptsetup-bin"],
        ..Spec::default()
    };
    let bench = &Bench::up("kernel-hardware", spec);
    bench.on("n1", "cd / && tar -c bin lib lib64 | docker import - localhost/app");
    let stick = bench.on(
        "n1",
        "modprobe scsi_debug; modprobe sd_mod; sleep 5; udevadm settle; ls /dev/disk/by-id/scsi-* | head -n1",
    );
    inventory(bench, "", "");
    bench.skep(&["node", "hardware"]).exits(0).prints("scsi_debug").prints("format: ext4");
    devices(bench, stick.trim());
    disk(bench);
    mapped_volumes(bench);
    errors(bench);
}

/// udev and lsblk have different names for a volume of LVM or LUKS.
fn mapped_volumes(bench: &Bench) {
    bench.on(
        "n1",
        "set -e; truncate -s 128M /srv/lvm; vgcreate -q vg $(losetup --find --show /srv/lvm)
        lvcreate -q -L 32M -n plain vg; lvcreate -q -L 64M -n closed vg; echo barley >/run/key
        cryptsetup -q luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000 /dev/vg/closed /run/key
        cryptsetup open -d /run/key /dev/vg/closed open; mkfs.ext4 -q /dev/mapper/open; udevadm settle",
    );
    bench.skep(&["node", "hardware"]).exits(0).prints(r#"{id: "/dev/mapper/vg-plain", format: ext4}"#);
    let disks = "disks: {/srv/plain: {id: /dev/vg/plain, format: ext4}, /srv/open: {id: dm-name-open}}";
    inventory(bench, disks, "engine: {options: {data-root: /srv/data/docker}}\n");
    bench.skep(&["up", "--yes", "--format-disk", "n1:/srv/plain"]).exits(0);
    let sources = bench.on("n1", "findmnt -no SOURCE /srv/plain; findmnt -no SOURCE /srv/open");
    assert_eq!(sources, "/dev/mapper/vg-plain\n/dev/mapper/open\n");
    bench.skep(&["plan", "--exit-code"]).exits(0);
}

fn devices(bench: &Bench, stick: &str) {
    let stack = format!(
        "networks: {{host: {{external: true}}}}\nservices: {{app: {{image: localhost/app, command: [sleep, infinity], \
         stop_grace_period: 0s, networks: [host], volumes: ['/usr:/usr:ro'], devices: ['{stick}:/dev/stick']}}}}\n"
    );
    std::fs::write(bench.file("web.yml"), stack).unwrap();
    inventory(bench, &format!("devices: {{stick: {stick}}}"), "stacks: {web: {files: [web.yml]}}\n");
    bench.skep(&["up", "--yes"]).exits(0);
    let read = "docker exec $(docker ps -q) head -c 512 /dev/stick | wc -c";
    assert_eq!(
        bench.on(
            "n1",
            &format!("docker info -f '{{{{.CgroupVersion}}}}'; {read}; systemctl daemon-reload; {read}")
        ),
        "2\n512\n512\n"
    );
    let old = bench.on("n1", "docker ps -q");
    bench.on("n1", "echo 1 >/sys/block/sda/device/delete; udevadm settle");
    bench.skep(&["status"]).prints("is not connected");
    bench.on("n1", "for host in /sys/class/scsi_host/*; do echo - - - >$host/scan; done");
    bench.settles_within(BOOT, "n1", &format!("docker ps -q | grep -v {} | wc -l", old.trim()), "1");
    assert_eq!(bench.on("n1", read), "512\n");
    bench.skep(&["stack", "rm", "web", "--yes"]).exits(0);
}

/// A file is the second drive. It is missing after a boot, until the test connects it.
fn disk(bench: &Bench) {
    const CONNECT: &str = "modprobe loop; losetup /dev/loop5 /srv/image; udevadm settle";
    const OWN: &str = "losetup /dev/loop6 /srv/own.image; udevadm settle";
    bench.on("n1", &format!("echo y | docker network rm ingress; truncate -s 1G /srv/image; {CONNECT}"));
    // The user's own disk, with a folder that a container binds.
    bench.on(
        "n1",
        &format!(
            "set -e; truncate -s 64M /srv/own.image; mkfs.ext4 -q /srv/own.image; {OWN}; mkdir /srv/own
            echo '/dev/loop6 /srv/own ext4 nofail 0 0' >>/etc/fstab; systemctl daemon-reload; mount /srv/own
            docker create --name own --network none -v /usr:/usr:ro -v /srv/own/app:/app localhost/app touch /app/mark"
        ),
    );
    inventory(
        bench,
        "disks: {/srv/data: {id: /dev/loop5, format: ext4}}",
        "engine: {options: {data-root: /srv/data/docker}}\n",
    );
    bench.skep(&["up", "--yes"]).exits(6);
    bench
        .skep(&["up", "--yes", "--format-disk", "n1:/srv/data"])
        .exits(0)
        .prints("format /dev/loop5 (model unknown, 1.0 GB");
    bench.skep(&["up", "--yes", "--format-disk", "n1:/srv/data"]).exits(0).prints("Nothing to do");
    let state = "docker info -f '{{.DockerRootDir}} {{.Swarm.ControlAvailable}}' 2>&1; readlink /var/lib/containerd; docker images -q | wc -l";
    let whole = "/srv/data/docker true\n/srv/data/skep-containerd\n1";
    bench.settles_within(BOOT, "n1", state, whole);

    bench.on("n1", "sync");
    bench.lab().stop_node("n1").unwrap();
    bench.lab().start_node("n1").unwrap();
    bench.settles_within(BOOT, "n1", "systemctl list-jobs --no-legend | wc -l", "0");
    assert_eq!(
        bench.on("n1", "systemctl is-active docker; mkdir /srv/data/docker 2>/dev/null; ls -A /srv/data"),
        "inactive\n"
    );
    bench.skep(&["status"]).exits(1).prints("the disk for /srv/data on n1 is not mounted");
    bench.on("n1", CONNECT);
    bench.settles_within(BOOT, "n1", "systemctl list-jobs --no-legend | grep -c srv-own.mount; true", "1");
    assert_eq!(
        bench.on("n1", "systemctl is-active docker; mkdir /srv/own/app 2>/dev/null; ls -A /srv/own"),
        "activating\n"
    );
    bench.on("n1", OWN);
    bench.settles_within(BOOT, "n1", "systemctl is-active docker; true", "active");
    bench.settles_within(BOOT, "n1", state, whole);
    assert_eq!(
        bench.on("n1", "docker start -a own; findmnt -no SOURCE -T /srv/own/app/mark"),
        "/dev/loop6\n"
    );
    assert!(bench.on("n1", "journalctl -b -u 'systemd-fsck@*'").contains("loop5"));

    inventory(bench, "", "engine: {options: {data-root: /srv/data/docker}}\n");
    bench.skep(&["up", "--yes"]).exits(0).prints("Nothing to do");
}

fn errors(bench: &Bench) {
    bench.on("n1", "echo 1 >/sys/fs/ext4/loop5/trigger_fs_error; sleep 5");
    bench.skep(&["plan"]).exits(0).prints("the disk for /srv/data on n1 is read-only, or has errors");
    bench
        .skep(&["audit", "--no-ports"])
        .exits(4)
        .prints("the disk for /srv/data on n1 is read-only, or has errors");
}
