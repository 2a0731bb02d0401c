//! An export and a mount that were made by hand become a share, and nothing is unmounted for that.

use skep_lab::{Arch, Spec};

use super::nfs::NODES;
use super::support::{Bench, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_an_export_and_a_mount_are_imported_and_stay_mounted", run)]
}

fn run() {
    let (machines, packages) = (vec![Arch::Amd64; 2], &["nfs-kernel-server"]);
    let bench = &Bench::up("old-nfs", Spec { machines, engine: true, packages, ..Spec::default() });
    bench.inventory(&NODES, "");
    bench.skep(&["up", "--yes"]).exits(0);
    let (subnet, server) = (bench.lab().subnet(), bench.address("n1"));
    bench.on("n1", &format!("mkdir /srv/old; echo '/srv/old {subnet}(rw,no_subtree_check)' >/etc/exports; exportfs -ra; systemctl enable --now nfs-server"));
    bench.on("n2", &format!("mkdir /mnt/old; echo '{server}:/srv/old /mnt/old nfs defaults' >>/etc/fstab; systemctl daemon-reload; mount /mnt/old"));
    bench.on("n2", &format!("mkdir /mnt/older; echo '{server}:/srv/old /mnt/older nfs vers=3,nolock' >>/etc/fstab; systemctl daemon-reload; mount /mnt/older"));
    // As after a mount that has fallen back to that version, only the kernel knows it.
    bench.on("n2", "sed -i s/vers=3,nolock/defaults/ /etc/fstab; systemctl daemon-reload");
    let state = || {
        NODES.map(|(node, _)| {
            bench.on(node, "pidof dockerd; findmnt -rn -t nfs,nfs4 -o ID,TARGET,FSTYPE; cat /etc/exports")
        })
    };
    let before = state();

    let written = bench.init_from("n2");
    let inventory = std::fs::read_to_string(bench.inventory_path()).unwrap();
    assert!(
        inventory.contains("path: /srv/old") && inventory.contains("{at: /mnt/old, on: [n2]}"),
        "{inventory}{}{before:?}",
        written.stderr
    );
    assert!(!inventory.contains("/mnt/older"), "{inventory}");
    written.says("/mnt/older").says("which has a version of NFS before 4");
    bench.skep(&["up", "--yes", "--trust-inventory"]).exits(0);
    bench.skep(&["plan", "--exit-code"]).exits(0);
    assert_eq!(state(), before);
}
