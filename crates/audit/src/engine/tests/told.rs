//! What the engine reports about itself, and where its data are.

use super::*;

#[test]
fn what_it_tells() {
    table(
        &CGROUPS,
        vec![
            (healthy(), "ok n1: limits are set through systemd"),
            (
                runs(|engine| engine.settings.cgroup_driver = "cgroupfs".into()),
                "warning n1: the engine writes to cgroups that systemd manages",
            ),
            (
                runs(|engine| engine.settings.cgroup_driver = "cgroupfs".into())
                    .facts("n1", |facts| facts.kernel.cgroup = 1),
                "ok n1: limits are set through cgroupfs",
            ),
            (
                runs(|engine| engine.settings.cgroup_driver = "none".into()),
                "error n1: the engine cannot limit containers at all",
            ),
            (single(), ""),
            (runs(|engine| engine.settings = Settings::default()), ""),
        ],
    );
    let security = |options: &[&str]| {
        let options = options.iter().map(|option| (*option).to_owned()).collect();
        runs(|engine| engine.settings.security = options)
    };
    table(
        &SECURITY,
        vec![
            (healthy(), "ok n1: seccomp restricts containers"),
            (
                security(&["name=seccomp,profile=builtin", "name=rootless"]),
                "error n1: the engine runs without root: overlay networks do not work",
            ),
            (security(&["name=apparmor"]), "warning n1: seccomp does not restrict containers"),
            (
                security(&["name=seccomp,profile=unconfined"]),
                "warning n1: seccomp does not restrict containers: its profile is unconfined",
            ),
            (security(&[]), ""),
            (single(), ""),
        ],
    );
    let registries = |list: &[&str]| {
        let list = list.iter().map(|entry| (*entry).to_owned()).collect();
        runs(|engine| engine.settings.insecure_registries = list)
    };
    table(
        &REGISTRIES,
        vec![
            (healthy(), "ok n1: images come over verified TLS only"),
            (
                registries(&["nas.lan:5000"]),
                "note n1: images from nas.lan:5000 may be forged: the engine does not verify TLS",
            ),
            (
                registries(&["nas.lan:5000", "0.0.0.0/0"]),
                "warning n1: images from anywhere (0.0.0.0/0) may be forged: the engine does not verify TLS",
            ),
            (single(), ""),
        ],
    );
    let warned = |list: &[&str]| {
        let list = list.iter().map(|entry| (*entry).to_owned()).collect();
        runs(|engine| engine.settings.warnings = list)
    };
    table(
        &WARNINGS,
        vec![
            (healthy(), "ok n1: the engine reports no problems"),
            (
                warned(&["WARNING: No swap limit support", "WARNING: No cpu shares support"]),
                "note n1: the engine reports: No swap limit support; No cpu shares support",
            ),
            (
                warned(&["WARNING: bridge-nf-call-iptables is disabled", "WARNING: No swap limit support"]),
                "warning n1: the engine reports: bridge-nf-call-iptables is disabled\nnote n1: the engine reports: No swap limit support",
            ),
            (
                warned(&["WARNING: IPv4 forwarding is disabled"]),
                "warning n1: the engine reports: IPv4 forwarding is disabled",
            ),
            (
                warned(&["WARNING: API is accessible on http://0.0.0.0:2375 without encryption.\n  Access…"]),
                "ok n1: the engine reports no problems",
            ),
            (single(), ""),
        ],
    );
}

#[test]
fn how_it_stores() {
    let driver = |name: &str, d_type: &str| {
        let (name, d_type) = (name.to_owned(), d_type.to_owned());
        runs(|engine| {
            engine.storage_driver = name;
            engine.settings.storage.insert("Supports d_type".into(), d_type);
        })
    };
    table(
        &DRIVER,
        vec![
            (healthy(), "ok n1: overlay2 stores images"),
            (driver("overlayfs", "true"), "ok n1: overlayfs stores images"),
            (
                driver("overlay2", "false"),
                "error n1: overlay2 is on extfs without d_type: removed files come back",
            ),
            (
                driver("vfs", "true"),
                "warning n1: vfs copies each layer as a whole: it is slow and fills the disk",
            ),
            (
                driver("fuse-overlayfs", "true"),
                "warning n1: fuse-overlayfs is slow: each access goes through a process",
            ),
            (
                driver("devicemapper", "true"),
                "warning n1: devicemapper is missing in newer engines: after an upgrade they do not find the images",
            ),
            (driver("stargz", "true"), "note n1: stargz stores images, but skep does not know this driver"),
            (driver("", "true"), "unknown n1: the engine does not report its storage driver"),
            (single(), ""),
        ],
    );
}

#[test]
fn where_its_data_lie() {
    let on = |directory: &str, fstype: &str, source: &str| DataDirectory {
        directory: directory.into(),
        point: "/".into(),
        fstype: fstype.into(),
        source: source.into(),
    };
    let places = |audited: Audited, places: Vec<DataDirectory>| {
        audited.inspection("n1", |inspection| inspection.engine.places = places)
    };
    let docker = |fstype: &str, source: &str| places(healthy(), vec![on("/var/lib/docker", fstype, source)]);
    table(
        &PLACE,
        vec![
            (healthy(), ""),
            (docker("ext4", "/dev/sda1"), "ok n1: /var/lib/docker is on ext4"),
            (
                docker("nfs4", "nas:/d"),
                "error n1: /var/lib/docker is on nfs4: images and the swarm's state need a local disk",
            ),
            (
                docker("tmpfs", "tmpfs"),
                "error n1: /var/lib/docker is on tmpfs: everything is lost at a reboot, even the node's membership in the swarm",
            ),
            (
                docker("ext4", "/dev/zram1"),
                "error n1: /var/lib/docker is on ext4 in compressed RAM: everything is lost at a reboot, even the node's membership in the swarm",
            ),
            (
                docker("overlay", "overlay"),
                "error n1: /var/lib/docker is on overlay: overlay2 does not work on an overlay, and data may be lost at a reboot",
            ),
            (
                docker("vfat", "/dev/sda1"),
                "error n1: /var/lib/docker is on vfat: it does not support the owners and links of Linux",
            ),
            (
                docker("bcachefs", "/dev/sda1"),
                "note n1: /var/lib/docker is on bcachefs, which skep does not know",
            ),
            (docker("", ""), "unknown n1: cannot tell which file system /var/lib/docker is on"),
            (
                places(single(), vec![on("/mnt/ssd", "tmpfs", "tmpfs")]),
                "error n1: /mnt/ssd is on tmpfs: everything is lost at a reboot, even the node's membership in the swarm",
            ),
            (
                places(
                    healthy(),
                    vec![
                        on("/var/lib/docker", "ext4", "/dev/sda1"),
                        on("/var/lib/containerd", "tmpfs", "tmpfs"),
                    ],
                ),
                "ok n1: /var/lib/docker is on ext4",
            ),
            (
                places(
                    runs(|engine| {
                        drop(
                            engine
                                .settings
                                .storage
                                .insert("driver-type".into(), "io.containerd.snapshotter.v1".into()),
                        )
                    }),
                    vec![
                        on("/var/lib/docker", "ext4", "/dev/sda1"),
                        on("/var/lib/containerd", "tmpfs", "tmpfs"),
                    ],
                ),
                "error n1: /var/lib/containerd is on tmpfs: everything is lost at a reboot, even the node's membership in the swarm",
            ),
        ],
    );
}
