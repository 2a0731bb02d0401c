//! A Compose project with folders on a share that squashes all users.

use std::fs;

use skep_lab::{Arch, Spec};

use super::support::{Bench, Run, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_a_project_on_a_share_never_gets_a_local_folder", run)]
}

const SERVER: &str = "n1";
const CLIENT: &str = "n2";

const SQUASH: &str = "all_squash, anonuid=1000, anongid=1000";

/// The image's `/data` belongs to 999.
const PROJECT: &str = "services:
  app:
    image: localhost/sleeper:1
    network_mode: host
    stop_signal: SIGKILL
    restart: unless-stopped
    volumes: ['/mnt/shared/new/bound:/bound', 'data:/data', 'empty:/empty:nocopy']
volumes:
  data: {share: shared/data}
  empty: {share: shared/empty}
";

/// Prints the file systems at the container's three paths.
const FILE_SYSTEMS: &str =
    "cd /proc/$(docker inspect -f '{{.State.Pid}}' home-app-1)/root; stat -f -c %T bound data empty | xargs";

fn run() {
    let spec = Spec { nodes: 0, machines: vec![Arch::Amd64; 2], engine: true, ..Spec::default() };
    let bench = &Bench::up("shared-project", spec);
    bench.give_sleeper(&[CLIENT]);
    bench.on(CLIENT, "docker tag sleeper localhost/sleeper:1");
    fs::write(bench.file("home.yml"), PROJECT).expect("written");

    a_node_without_the_mount_is_refused(bench);
    a_mount_follows_a_volume_of_the_same_folder(bench);
    without_the_share_it_does_not_start(bench);
    a_container_that_was_too_early_is_named(bench);
    a_failed_write_is_remembered(bench);
}

fn up(bench: &Bench, mounted_on: &str) -> Run {
    let sections = format!(
        "stacks: {{home: {{files: [home.yml], compose_on: {CLIENT}}}}}\n\
         shares: {{shared: {{server: {SERVER}, path: /srv/shared, clients: [{}], options: [rw, {SQUASH}], \
         mount: {{at: /mnt/shared, on: [{mounted_on}]}}}}}}\n",
        bench.lab().subnet()
    );
    bench.inventory(&[(SERVER, "manager"), (CLIENT, "worker")], &sections);
    bench.skep(&["up", "--yes"])
}

fn a_node_without_the_mount_is_refused(bench: &Bench) {
    let refused = up(bench, "");
    let all = format!("{}{}", refused.stdout, refused.stderr);
    assert!(all.contains("add n2 to `on` in the `mount` of the share `shared`"), "{all}");
    bench.on(CLIENT, "test ! -e /mnt/shared");
}

/// The kernel then shows the volume's source for the mount too.
fn a_mount_follows_a_volume_of_the_same_folder(bench: &Bench) {
    let server = bench.address(SERVER);
    bench.on(
        CLIENT,
        &format!("mkdir /run/volume; mount -i -t nfs -o addr={server},vers=4.2 :/srv/shared /run/volume"),
    );
    up(bench, CLIENT).exits(0);
    assert_eq!(bench.on(CLIENT, "findmnt -no SOURCE /mnt/shared; umount /run/volume").trim(), ":/srv/shared");
    assert_eq!(bench.on(CLIENT, FILE_SYSTEMS).trim(), "nfs nfs nfs");
    assert_eq!(
        bench.on(SERVER, "cd /srv/shared; stat -c %u new/bound data empty | xargs").trim(),
        "1000 1000 1000"
    );
    bench.skep(&["plan", "--exit-code"]).exits(0);
}

fn without_the_share_it_does_not_start(bench: &Bench) {
    bench.on(CLIENT, "docker stop home-app-1; systemctl stop mnt-shared.mount");
    assert_eq!(bench.try_on(CLIENT, "docker start home-app-1"), None);
    bench.on(CLIENT, "test ! -e /mnt/shared/new");
    bench.skep(&["status"]).exits(1).prints("is not mounted on n2");
    up(bench, CLIENT).exits(0);
    assert_eq!(bench.on(CLIENT, FILE_SYSTEMS).trim(), "nfs nfs nfs");
}

fn a_container_that_was_too_early_is_named(bench: &Bench) {
    bench.on(
        CLIENT,
        "systemctl stop mnt-shared.mount
         docker run -d --name early --network none -v /mnt/shared:/shared sleeper
         systemctl start mnt-shared.mount",
    );
    bench.skep(&["status"]).exits(1).prints("was mounted, and got a local folder instead");
    bench.on(CLIENT, "docker rm -f early");
}

/// The client mounts the share through a read-only export around it.
fn a_failed_write_is_remembered(bench: &Bench) {
    const CAUSE: &str = "the options of the export /srv apply to it";
    const FSTAB: &str = "/srv/shared /srv/shared none bind";
    const MOUNT: &str = "mount /srv/shared && exportfs -f";
    const UNMOUNT: &str = "docker stop home-app-1; systemctl stop mnt-shared.mount";
    let outer = format!("/srv {}(ro,{},no_subtree_check)", bench.lab().subnet(), SQUASH.replace(' ', ""));
    bench.on(CLIENT, UNMOUNT);
    bench.on(SERVER, &format!("echo '{outer}' >/etc/exports.d/own.exports; exportfs -ra"));
    up(bench, CLIENT).exits(1).says(CAUSE);
    bench.skep(&["status"]).exits(1).prints(CAUSE);
    up(bench, CLIENT).exits(1).says(CAUSE).says(FSTAB).says(MOUNT);
    bench.on(SERVER, &format!("echo '{FSTAB}' >>/etc/fstab; {MOUNT}"));
    // As a reboot does.
    bench.on(CLIENT, UNMOUNT);
    up(bench, CLIENT).exits(0);
    bench.skep(&["status"]).exits(0);
}
