//! The hardware of a home: power, cables, cards, a disk, and a server outside the swarm with registry, backups and git.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::thread;

use jiff::Timestamp;
use skep_lab::{NodeStatus, Spec};

use super::others;
use crate::common::checker::view::View;
use crate::common::registry;
use crate::hardware;
use crate::stacks::plugins;
use crate::support::{Bench, OLDER, sh};

pub(super) const SERVER: &str = "n1";
pub(super) const BOARDS: [&str; 5] = ["n2", "n3", "n4", "n5", "n6"];
/// The tags of each image. The service `side` ends at once with the last one, and a store also loses its rows.
pub(super) const TAGS: [&str; 4] = ["v1", "v2", "v3", "broken"];

/// What a blank card has.
const CARD: &str = "etc/hostname etc/hosts etc/ssh/ssh_host_ed25519_key* root/.ssh/authorized_keys";

/// A fault that lasts until it is healed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    Power(&'static str),
    Cable(&'static str),
    Disk,
    Registry,
    /// The server's SSH, so backups and git.
    Target,
}

pub(super) struct Machines {
    pub(super) bench: Bench,
    pub(super) faults: BTreeSet<Fault>,
    /// When the last faults have ended.
    pub(super) healed: Timestamp,
    /// The device of the disk, and the board that it belongs to.
    pub(super) disk: (String, Option<&'static str>),
    /// The boards that have their second address.
    moved: BTreeSet<&'static str>,
    /// The boards that are on. Asking the lab takes longer than reading them.
    nodes: Vec<NodeStatus>,
    registry_user: String,
}

impl Machines {
    pub(super) fn new(release: &str) -> Self {
        let packages = &["busybox-static", "docker-registry", "python3", "git", "e2fsprogs"];
        let mut bench = Bench::up("lives", Spec { nodes: 1, packages, ..Spec::default() });
        const PACKAGES: [&str; 7] =
            ["docker-compose", "restic", "keepalived", "nftables", "git", "e2fsprogs", "python3"];
        let packages = if release == OLDER { &PACKAGES[1..] } else { &PACKAGES[..] };
        let release = Some(release.to_owned());
        bench.grow_to(Spec { nodes: 1 + BOARDS.len(), engine: true, release, packages, ..Spec::default() });
        BOARDS.iter().for_each(|board| bench.lab().stop_node(board).expect("the board goes off"));
        registry::start(&bench, SERVER);
        bench.on(
            SERVER,
            "mkdir -p /tmp/i/bin; cd /tmp/i; cp /bin/busybox bin; bin/busybox --install -s bin
             for link in bin/*; do [ -L $link ] && ln -sf busybox $link; done
             for name in db app side; do tar -cf /srv/$name.tar bin; done",
        );
        for (name, tag) in ["db", "app", "side"].into_iter().flat_map(|name| TAGS.map(|tag| (name, tag))) {
            registry::publish(&bench, SERVER, &format!("{name}/{tag}"), tag);
        }
        offer_plugins(&bench);
        let disk = (hardware::attach(&bench, SERVER, "300M", "e2fsprogs"), None);
        let (faults, healed, moved) = Default::default();
        let machines =
            Self { bench, faults, healed, disk, moved, nodes: Vec::new(), registry_user: "pi".to_owned() };
        let mut known = fs::read_to_string(machines.bench.lab().known_hosts()).expect("the host keys");
        for board in BOARDS {
            sh(&format!("cd upper; tar -cf ../card.tar {CARD}"), &machines.folder(board));
            let key =
                fs::read_to_string(machines.folder(board).join("upper/etc/ssh/ssh_host_ed25519_key.pub"));
            known += &format!("{} {}", machines.bench.ip(110 + number(board)), key.expect("a host key"));
        }
        fs::write(machines.bench.lab().known_hosts(), known).expect("the host keys are written");
        machines
    }

    /// All boards are off and blank afterwards, and so are the disk, the server's folders and the user's.
    pub(super) fn reset(&mut self) {
        BOARDS.into_iter().for_each(|board| self.flash(board));
        self.faults.retain(|fault| matches!(fault, Fault::Registry | Fault::Target));
        self.heal();
        self.set_registry_user("pi".to_owned());
        (self.moved, self.disk.1) = Default::default();
        let disk = &self.disk.0;
        self.bench
            .on(SERVER, &format!("rm -rf /srv/backup /srv/git; mkdir /srv/backup; blkdiscard -f {disk}"));
        sh("find . -mindepth 1 -maxdepth 1 ! -name cache -exec rm -r {} +", &self.bench.file(""));
    }

    /// The registry reads its users again when their file changes.
    pub(super) fn set_registry_user(&mut self, user: String) {
        self.bench.on(SERVER, &format!("sed -i 's/^[^:]*/{user}/' /srv/users"));
        self.registry_user = user;
    }

    /// The files of a node on this computer.
    pub(super) fn folder(&self, node: &str) -> PathBuf {
        self.bench.lab().dir().join("nodes").join(node)
    }

    pub(super) fn address(&self, node: &str) -> String {
        self.bench.ip(number(node) + if self.moved.contains(node) { 110 } else { 10 })
    }

    /// The board that has or had this address.
    pub(super) fn board(&self, address: &str) -> Option<&'static str> {
        BOARDS
            .into_iter()
            .find(|board| [10, 110].iter().any(|first| self.bench.ip(first + number(board)) == address))
    }

    pub(super) fn is_on(&self, board: &str) -> bool {
        self.nodes.iter().any(|node| node.name == board)
    }

    pub(super) fn answers(&self, board: &str) -> bool {
        self.is_on(board)
            && !self.faults.iter().any(|fault| matches!(fault, Fault::Cable(own) if *own == board))
    }

    pub(super) fn view(&self) -> View {
        View::read(&self.nodes)
    }

    pub(super) fn hosts(&self) -> View {
        View::of_hosts(&self.nodes)
    }

    /// Runs a script on a board, which may be going down. Returns whether it has succeeded.
    pub(super) fn try_on(&self, board: &str, script: &str) -> bool {
        self.bench.try_on(board, script).is_some()
    }

    pub(super) fn switch_off(&mut self, board: &'static str) {
        self.bench.lab().stop_node(board).expect("the board goes off");
        self.nodes.retain(|node| node.name != board);
        self.faults.remove(&Fault::Cable(board));
    }

    /// Switches a board off, and gives it a blank card with an engine and the same host key.
    pub(super) fn flash(&mut self, board: &'static str) {
        self.switch_off(board);
        let options = serde_json::json!({"max-download-attempts": 4, "insecure-registries": [format!("{}:5000", self.address(SERVER))]});
        sh(            &format!(
                "all='upper work docker containerd srv'; rm -rf $all || {{ chattr -Rf -i $all || true; rm -rf $all; }}
                 mkdir $all srv/notes; cd upper; tar -xf ../card.tar; mkdir etc/docker etc/network
                 mkdir -p etc/systemd/system.conf.d
                 printf '[Manager]\\nDefaultDeviceTimeoutSec=10s\\n' >etc/systemd/system.conf.d/disk.conf
                 echo '{options}' >etc/docker/daemon.json"
            ), &self.folder(board));
        others::plant_on_card(&self.folder(board).join("upper"));
    }

    /// Switches a board off. It gets its other address at the next boot.
    pub(super) fn readdress(&mut self, board: &'static str) {
        self.switch_off(board);
        if !self.moved.remove(board) {
            self.moved.insert(board);
        }
    }

    /// Waits until they accept logins, and their engines have tried to start.
    pub(super) fn switch_on(&mut self, boards: &[&'static str]) {
        for &board in boards {
            let (address, gateway) = (self.address(board), self.bench.ip(1));
            let network = format!(
                "auto lo\niface lo inet loopback\nauto host0\niface host0 inet static\n address {address}/24\n gateway {gateway}\n"
            );
            fs::write(self.folder(board).join("upper/etc/network/interfaces"), network)
                .expect("the address is written");
            self.faults.remove(&Fault::Power(board));
            // The lab waits at the first address of a node, so this may only end by its time limit.
            let lab = self.bench.lab().clone();
            thread::spawn(move || lab.start_node(board));
        }
        if let Some(board) =
            self.disk.1.filter(|it| boards.contains(it) && !self.faults.contains(&Fault::Disk))
        {
            // The kernel does not announce the disk to a node that boots, and its systemd hears of devices only in a reload. On a
            // real board, the device starts the mount; the group `udev` tests that.
            let number = self.disk.0.trim_start_matches("/dev/loop");
            let plug = format!(
                "mknod /dev/loop{number} b 7 {number}; echo add >/sys/block/loop{number}/uevent; sleep 1; systemctl daemon-reload
                 systemctl is-active dev-loop{number}.device && {{ ! systemctl is-enabled mnt-disk.mount || systemctl start mnt-disk.mount; }}"
            );
            self.bench.succeeds_on(board, &plug);
        }
        for board in boards {
            let boot = "timeout 90 systemctl is-system-running --wait; systemctl is-active ssh";
            self.bench.succeeds_on(board, boot);
        }
        self.find_boards();
    }

    /// A board has another first process after each boot.
    pub(super) fn find_boards(&mut self) {
        self.nodes = self.bench.lab().nodes();
        self.nodes.retain(|node| node.pid.is_some() && node.name != SERVER);
    }

    pub(super) fn reboot(&mut self, boards: &[&'static str]) {
        boards.iter().for_each(|board| self.switch_off(board));
        self.switch_on(boards);
    }

    fn set_link(&self, board: &str, state: &str) {
        let peer = fs::read_to_string(self.bench.path_on(board, "/sys/class/net/host0/iflink"));
        let find = format!("grep -lx {} */ifindex | cut -d/ -f1", peer.expect("the other end").trim());
        sh(&format!("ip link set $({find}) {state}"), "/sys/class/net".as_ref());
    }

    /// A board only notices its disk at a boot.
    fn reboot_with_the_disk(&mut self) {
        self.reboot(&Vec::from_iter(self.disk.1.filter(|board| self.is_on(board))));
    }

    pub(super) fn cause(&mut self, fault: Fault) {
        self.faults.insert(fault);
        match fault {
            Fault::Power(board) => self.switch_off(board),
            Fault::Cable(board) => self.set_link(board, "down"),
            Fault::Disk => self.reboot_with_the_disk(),
            Fault::Registry => drop(self.bench.on(SERVER, "systemctl stop docker-registry")),
            Fault::Target => drop(self.bench.on(SERVER, "systemctl stop ssh")),
        }
    }

    pub(super) fn heal(&mut self) {
        let mut off = Vec::new();
        for fault in std::mem::take(&mut self.faults) {
            match fault {
                Fault::Power(board) => off.push(board),
                Fault::Cable(board) => self.set_link(board, "up"),
                Fault::Disk => self.reboot_with_the_disk(),
                Fault::Registry => {
                    registry::configure(&self.bench, SERVER, "");
                    self.set_registry_user(self.registry_user.clone());
                }
                Fault::Target => drop(self.bench.on(SERVER, "systemctl reset-failed; systemctl start ssh")),
            }
        }
        self.switch_on(&off);
        self.healed = Timestamp::now();
    }
}

/// The server has one plugin as a program, and as the images `shelf:v1` and `shelf:v2`.
fn offer_plugins(bench: &Bench) {
    let script = format!(
        "mkdir -p /srv/files; cat >/srv/files/shelf.py <<'END'\n{}END
         systemd-run -q --working-directory=/srv/files python3 -m http.server
         root=/srv/plugin; mkdir -p $root/run/docker/plugins $root/data; cp /srv/files/shelf.py $root
         {}
         tar -cf /srv/shelf.tar -C $root .",
        plugins::SHELF,
        plugins::COPY_PYTHON
    );
    bench.on(SERVER, &script);
    for tag in ["v1", "v2"] {
        registry::publish(bench, SERVER, &format!("shelf/{tag}"), "plugin");
    }
}

fn number(node: &str) -> u8 {
    node[1..].parse().expect("the name of a lab node")
}
