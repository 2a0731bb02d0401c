//! A NAS as it is, with nfs-ganesha as its server, and a new node that the servers do not let in yet.

use skep_lab::{Arch, Spec};

use super::squash::{BUILDER as NAS, START, deploy, give_images};
use super::support::{Bench, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_a_nas_is_taken_with_its_highest_version_and_asked_before_a_node_joins", nas)]
}

const MEMBER: &str = "n2";
const NEW: &str = "n3";

/// Lets the NAS serve `/volume1/NAME` up to this version, to these nodes. It maps all users to its own 1024.
fn serve(bench: &Bench, name: &str, version: &str, clients: &[&str]) {
    let (protocols, minor) = match version {
        "3" => ("3", "0"),
        "4.0" => ("3, 4", "0"),
        "4.1" => ("3, 4", "0, 1"),
        _ => ("3, 4", "0, 1, 2"),
    };
    let clients = Vec::from_iter(clients.iter().map(|node| bench.address(node))).join(", ");
    let script = format!(
        "set -e; install -d -o 1024 -g 100 /volume1/{name} /volume1/{name}/app; cat >/etc/ganesha/ganesha.conf <<END
NFS_CORE_PARAM {{ Protocols = {protocols}; Enable_RQUOTA = false; }}
NFSV4 {{ Minor_Versions = {minor}; Graceless = true; Only_Numeric_Owners = true; }}
EXPORT {{
    Export_Id = 1; Path = /volume1/{name}; Pseudo = /volume1/{name}; Protocols = {protocols}; Access_Type = None; SecType = sys;
    Squash = All_Squash; Anonymous_Uid = 1024; Anonymous_Gid = 100; FSAL {{ Name = VFS; }}
    CLIENT {{ Clients = {clients}; Access_Type = RW; }}
}}
END
        systemctl start rpcbind; systemctl restart nfs-ganesha
        for second in $(seq 30); do ss -Hltn | grep -q ':2049 ' && exit; sleep 1; done
        systemctl status nfs-ganesha || tail -20 /var/log/ganesha/ganesha.log; false"
    );
    bench.on(NAS, &script);
}

fn share_of_nas(bench: &Bench, name: &str) -> String {
    format!(
        "shares:\n  {name}: {{from: '{}:/volume1/{name}', mount: {{at: /mnt/{name}}}}}\n",
        bench.address(NAS)
    )
}

fn nas() {
    // The newer nfs-ganesha of Debian 13 does not run on a lab node.
    let release = Some("bookworm".to_owned());
    let bench = Bench::up(
        "nas",
        Spec { nodes: 1, machines: vec![Arch::Amd64; 2], engine: true, release, ..Spec::default() },
    );
    bench.on(
        NAS,
        "set -e; export DEBIAN_FRONTEND=noninteractive; apt-get update -qq
         apt-get install -qq --no-install-recommends nfs-ganesha nfs-ganesha-vfs; mkdir /volume1; mount -t tmpfs disk /volume1",
    );
    give_images(&bench, MEMBER, "amd64", "app");
    for (name, version) in [("three", "3"), ("zero", "4.0"), ("two", "4.2"), ("one", "4.1")] {
        is_taken_as_it_is(&bench, name, version);
    }
    a_new_node_is_tried_first(&bench);
    a_share_outside_the_inventory_is_no_local_folder(&bench);
}

fn is_taken_as_it_is(bench: &Bench, name: &str, version: &str) {
    serve(bench, name, version, &[MEMBER]);
    bench.inventory(&[(MEMBER, "manager")], &share_of_nas(bench, name));
    bench.skep(&["up", "--yes"]).exits(0);
    let service = "image: 'localhost/app:1', volumes: ['data:/config'], environment: {PUID: 1024, PGID: 100}";
    let volume = format!("share: {name}/app");
    deploy(bench, name, service, &volume).exits(0);
    deploy(bench, name, service, &volume).exits(0).prints("matches its files");
    bench.skep(&["plan", "--exit-code"]).exits(0);
    let versions = bench.on(MEMBER, "findmnt -rn -t nfs,nfs4 -o OPTIONS | grep -o ',vers=[0-9.]*'");
    assert_eq!(versions, format!(",vers={version}\n").repeat(2), "of the mount and the volume");
    assert_eq!(bench.on(NAS, &format!("stat -c %u:%g /volume1/{name}/app/defaults/app.conf")), "1024:100\n");
    bench.on(MEMBER, &format!("docker service rm {name}_app"));
    bench.settles_within(START, MEMBER, "findmnt -rn -t nfs,nfs4 | wc -l", "1");
    // The next server is another one.
    bench.on(MEMBER, &format!("systemctl stop mnt-{name}.mount"));
    eprintln!("NFS {version} works");
}

fn a_new_node_is_tried_first(bench: &Bench) {
    let own = format!(
        "  own: {{server: {MEMBER}, path: /srv/own, clients: [{}], mount: {{at: /mnt/own}}}}\n",
        bench.ip(99)
    );
    bench.inventory(&[(MEMBER, "manager")], &(share_of_nas(bench, "one") + &own));
    bench.skep(&["status"]).exits(1).prints("/srv/own) is not served").prints("is not mounted on n2");
    bench.skep(&["up", "--yes"]).exits(0);

    let (address, inventory) =
        (bench.address(NEW), || std::fs::read_to_string(bench.inventory_path()).unwrap());
    let (before, add) = (inventory(), ["node", "add", &address, "--name", NEW, "--yes"]);
    let help = format!("on the NAS, allow {address} in the NFS permissions of /volume1/one");
    bench.skep(&add).exits(6).prints("n3 cannot mount the share `one`").prints(&help);
    assert_eq!(inventory(), before);
    assert_eq!(bench.on(NEW, "grep -c ' nfs4\\? ' /proc/mounts || true"), "0\n");
    let with_it =
        before.replace("shares:", &format!("  {NEW}: {{address: {address}, role: worker}}\nshares:"));
    std::fs::write(bench.inventory_path(), with_it).unwrap();
    bench.skep(&["audit", "--no-ports"]).exits(4).prints(&help).prints("n3 cannot mount the share `own`");
    std::fs::write(bench.inventory_path(), &before).unwrap();

    serve(bench, "one", "4.1", &[MEMBER, NEW]);
    bench.skep(&add).exits(0).says("and to the clients of the share `own`");
    assert_eq!(bench.on(NEW, "findmnt -rn -t nfs,nfs4 -o TARGET | sort"), "/mnt/one\n/mnt/own\n");
    bench.skep(&["status"]).exits(0);
}

fn a_share_outside_the_inventory_is_no_local_folder(bench: &Bench) {
    let source = format!("{}:/volume1/one", bench.address(NAS));
    give_images(bench, NEW, "amd64", "app");
    bench.on(
        MEMBER,
        &format!(
            "set -e; echo '{source} /mnt/media nfs noauto,x-systemd.automount 0 0' >>/etc/fstab
             systemctl daemon-reload; systemctl start mnt-media.automount; ls /mnt/media
             docker service create -qd --no-resolve-image --name films --mode global --network host --stop-signal KILL \\
                 --mount type=bind,src=/mnt/media/app,dst=/films localhost/app:1 sleep infinity"
        ),
    );
    let rejected = "docker service ps films --no-trunc --format '{{.Error}}' | grep -c 'does not exist' | sed 's/^[3-9]$/3/'";
    bench.settles_within(START, MEMBER, rejected, "3");
    let line = format!("media: {{from: \"{source}\", mount: {{at: /mnt/media, on: [{NEW}]}}}}");
    bench.skep(&["status"]).exits(1).prints(&line).never("copy or create");

    bench.on(NEW, "mkdir -p /mnt/media/app");
    bench.settles_within(START, MEMBER, "docker service ls -f name=films --format '{{.Replicas}}'", "2/2");
    bench.skep(&["status"]).exits(1).prints("it binds a local /mnt/media/app on n3").prints(&line);
}
