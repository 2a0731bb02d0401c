//! What an audit reads on a healthy host.

use std::net::Ipv4Addr;

use skep_agent::facts::inspection::access::{Account, Sshd};
use skep_agent::facts::inspection::boot::Names;
use skep_agent::facts::inspection::network::{Link, Network, Route};
use skep_agent::facts::inspection::space_and_memory::Disk;
use skep_agent::facts::inspection::{Access, Boot, Packages, Room, Time};
use skep_agent::facts::{Facts, Inspection, Storage, Support};
use skep_agent::resource::repository::sources::{Source, SourceEntry};

/// Sets the facts of a healthy host that [`World`](crate::World) does not set. `place` makes its IDs unique.
pub fn make_healthy(facts: &mut Facts, place: usize, kernel_options: &[String]) {
    facts.system.machine_id = format!("{place:032x}");
    facts.system.memory = 4 << 30;
    facts.system.processors = 4;
    facts.system.free_disk = 20 << 30;
    facts.kernel.release = "6.1.0-44-amd64".to_owned();
    for interface in &mut facts.network {
        interface.mac = format!("02:00:00:00:00:{place:02x}");
    }
    facts.storage = ["/etc", "/usr", "/var/lib"].map(disk).into();
    facts.inspection = Some(Box::new(Inspection {
        access: access(),
        boot: boot(&facts.system.hostname, &facts.kernel.release),
        time: Time { running: vec!["systemd-timesyncd.service".to_owned()], rtc: true, ..Time::default() },
        room: room(),
        packages: packages(),
        network: network(),
        ..Inspection::default()
    }));
    set_kernel(facts, kernel_options);
}

/// Root logs in with a key.
fn access() -> Access {
    let options = [
        ("permitrootlogin", "without-password"),
        ("pubkeyauthentication", "yes"),
        ("passwordauthentication", "yes"),
        ("kbdinteractiveauthentication", "no"),
        ("maxsessions", "10"),
        ("maxstartups", "10:30:100"),
        ("maxauthtries", "6"),
        ("logingracetime", "120"),
        ("allowtcpforwarding", "yes"),
        ("disableforwarding", "no"),
        ("permitopen", "any"),
        ("forcecommand", "none"),
        ("chrootdirectory", "none"),
    ];
    let options = options.map(|(name, value)| (name.to_owned(), vec![value.to_owned()]));
    let account = Account {
        user: "root".to_owned(),
        local: true,
        groups: vec!["root".to_owned()],
        ..Account::default()
    };
    Access { root: true, account, sshd: Sshd::Options(options.into()), ..Access::default() }
}

fn boot(hostname: &str, kernel: &str) -> Boot {
    Boot {
        modular: true,
        kernels: vec![kernel.to_owned()],
        names: Names {
            kernel: hostname.to_owned(),
            hosts: format!("127.0.1.1 {hostname}"),
            lookup: "hosts: files dns".to_owned(),
        },
        ..Boot::default()
    }
}

fn room() -> Room {
    let holds = ["/", "/etc", "/usr", "/boot", "/var/lib", "/var/log", "/var/lib/docker"];
    let root = Disk {
        holds: holds.into_iter().map(Into::into).collect(),
        kind: "ext4".to_owned(),
        source: "/dev/sda1".to_owned(),
        size: 40 << 30,
        files: Some(2_000_000),
        storage: disk("/"),
    };
    Room { disks: vec![root], memory: 4 << 30, available: 3 << 30, swaps: Vec::new(), ram_log: 0 }
}

fn packages() -> Packages {
    let entry = SourceEntry {
        uri: "http://deb.debian.org/debian".to_owned(),
        suite: "bookworm".to_owned(),
        signed_by: String::new(),
    };
    let source = Source { file: "/etc/apt/sources.list".to_owned(), entry };
    Packages { sources: vec![source], ..Packages::default() }
}

fn network() -> Network {
    let link = Link { name: "eth0".into(), mtu: 1500, up: true, ..Link::default() };
    let router = "192.168.2.254".parse().expect("an address");
    let out = Route { to: (Ipv4Addr::UNSPECIFIED.into(), 0), link: "eth0".into(), router: Some(router) };
    Network {
        links: vec![link],
        routes: vec![out],
        resolvers: Some(vec![router.to_string()]),
        ..Network::default()
    }
}

/// A file system with much free space.
fn disk(directory: &str) -> Storage {
    Storage {
        directory: directory.into(),
        read_only: false,
        noexec: false,
        free: 20 << 30,
        free_files: Some(1_000_000),
    }
}

/// Gives a host a kernel with all options, cgroup controllers and parameters.
fn set_kernel(facts: &mut Facts, options: &[String]) {
    let kernel = &mut facts.kernel;
    kernel.options = options
        .iter()
        .filter(|option| !option.starts_with("LEGACY_VSYSCALL"))
        .map(|option| (option.clone(), Support::BuiltIn))
        .collect();
    for unwanted in ["LEGACY_VSYSCALL_NATIVE", "LEGACY_VSYSCALL_NONE"] {
        kernel.options.insert(unwanted.to_owned(), Support::Missing);
    }
    kernel.controllers = ["cpuset", "cpu", "io", "memory", "pids"].map(str::to_owned).into();
    kernel.apparmor = true;
    let release = kernel.release.clone();
    let Some(inspection) = facts.inspection.as_mut() else { return };
    let kernel = &mut inspection.kernel;
    kernel.configuration = Some(format!("/boot/config-{release}"));
    kernel.modules_installed = true;
    kernel.apparmor_parser = true;
    kernel.iptables = Some("/usr/sbin/xtables-nft-multi".to_owned());
    kernel.parameters = [
        ("kernel.keys.root_maxkeys", "1000000"),
        ("kernel.modules_disabled", "0"),
        ("net.bridge.bridge-nf-call-iptables", "1"),
        ("net.ipv4.ip_forward", "1"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into();
}
