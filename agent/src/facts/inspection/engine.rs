//! The engine's settings, its storage, and the certificate of its node in the swarm.
//!
//! Certificates are public. The keys beside them are never opened. Nothing on a mount of another machine is touched.

mod lease;
pub(in crate::facts) mod order;
mod place;

use std::fs;
use std::io::Read;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::facts::read::mount_table;
use crate::host::{Host, engine_data, processes, text};

pub use order::Line;
pub use place::{DataDirectory, is_remote};

/// The engine's settings and the certificate of its node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Engine {
    /// Where its data are: the engine's own directories, and containerd's if it has one.
    pub places: Vec<DataDirectory>,
    /// Flags that say who reaches the running engine and what it may do: `--host=fd://`. If no engine is running, the
    /// flags in its unit.
    pub flags: Vec<String>,
    /// What its unit waits for, line by line.
    pub order: Vec<Line>,
    /// The users in the group `docker`. None if the group does not exist.
    pub group: Option<Vec<String>>,
    /// Whether containerd runs.
    pub containerd: bool,
    /// Whether the engine runs, but the packet filter lacks its rules for published ports.
    pub rules_missing: bool,
    /// The certificate of its node in the swarm, as PEM. None if it is in no swarm.
    pub certificate: Option<Pem>,
    /// The certificate of the swarm's root.
    pub root: Option<Pem>,
    /// Addresses that the host got from a DHCP server.
    pub leased: Vec<IpAddr>,
}

/// A file of certificates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pem {
    /// Its path.
    pub path: PathBuf,
    /// The certificates in the file and nothing else, or the reason why it cannot be read.
    pub text: Result<String, String>,
}

/// containerd's directory for images and containers. Engines from 29.0 on use it, unless they already had data
/// elsewhere.
const CONTAINERD: &str = "/var/lib/containerd";

/// Limit for a file of certificates, in bytes. Every chain of certificates is shorter.
const MAX_LENGTH: u64 = 64 << 10;

impl Engine {
    /// Reads the engine's settings. What cannot be read is empty, or an error in a [`Pem`].
    pub fn read(host: &Host) -> Self {
        let table = mount_table(host, "self");
        let roots = engine_data::roots(host).unwrap_or_else(|| vec![engine_data::DEFAULT_DATA_ROOT.into()]);
        let is_moved = |line: &str| line.starts_with("root") && !line.contains(CONTAINERD);
        let is_used = host.path(CONTAINERD).is_dir()
            && !text(host, "/etc/containerd/config.toml").lines().any(is_moved);
        let containerd = is_used.then(|| PathBuf::from(CONTAINERD));
        let mut places: Vec<DataDirectory> = Vec::new();
        for directory in roots.into_iter().chain(containerd) {
            if places.iter().all(|place| place.directory != directory) {
                places.push(DataDirectory::of(host, &table, directory));
            }
        }
        // The running engine may still use the default directory if its options were changed since it started.
        let usual = DataDirectory::of(host, &table, engine_data::DEFAULT_DATA_ROOT.into());
        let pem = |name: &str| {
            let local = places.iter().chain([&usual]).filter(|place| !is_remote(&place.fstype));
            local.filter_map(|place| pem(host, &place.directory.join("swarm/certificates").join(name))).next()
        };
        let (certificate, root) = (pem("swarm-node.crt"), pem("swarm-root-ca.crt"));
        let order = order::lines(host);
        let words = processes::engine_command_line(host).unwrap_or_else(|| order::started_with(&order));
        Self {
            flags: flags(&words),
            order: order.into_iter().filter(Line::is_order).collect(),
            group: members(&text(host, "/etc/group")),
            containerd: processes::runs(host, "containerd"),
            leased: lease::read(host),
            // The question may load modules of the kernel, so it is only asked while the engine runs.
            rules_missing: processes::find(host).is_some() && lacks_rules(host),
            places,
            certificate,
            root,
        }
    }
}

/// The flags that say who reaches the engine and what it may do. If a flag's value is a word of its own, both are
/// joined. Other flags are left out, because some contain passwords of proxies. So do some options of logs.
pub(in crate::facts) fn flags(words: &[String]) -> Vec<String> {
    const VALUED: [&str; 8] = [
        "--host",
        "--bip",
        "--bridge",
        "--fixed-cidr",
        "--log-driver",
        "--log-opt",
        "--firewall-backend",
        "--default-address-pool",
    ];
    const SWITCHES: [&str; 7] = [
        "--tls",
        "--tlsverify",
        "--live-restore",
        "--iptables",
        "--ip-forward",
        "--ip-masq",
        "--userland-proxy",
    ];
    let mut flags = Vec::new();
    let mut words = words.iter().map(String::as_str).peekable();
    while let Some(word) = words.next() {
        let (name, value) = match (word.strip_prefix("-H"), word.split_once('=')) {
            (Some(""), _) => ("--host", None),
            (Some(value), _) => ("--host", Some(value.trim_prefix('='))),
            (None, Some((name, value))) => (name, Some(value)),
            (None, None) => (word, None),
        };
        if SWITCHES.contains(&name) {
            flags.push(format!("{name}={}", value.unwrap_or("true")));
        } else if VALUED.contains(&name) {
            let Some(value) = value.or_else(|| words.next()) else { break };
            if name != "--log-opt" || value.starts_with("max-size=") {
                flags.push(format!("{name}={value}"));
            }
        }
    }
    flags
}

fn lacks_rules(host: &Host) -> bool {
    let lacks_chain = host
        .run("iptables", &["-w", "2", "-t", "nat", "-S"])
        .is_ok_and(|rules| !rules.stdout.lines().any(|line| line == "-N DOCKER"));
    // An engine with `firewall-backend: nftables` has a table instead.
    lacks_chain
        && !host.run("nft", &["list", "table", "ip", "docker-bridges"]).is_ok_and(|table| table.success())
}

/// The users in the group `docker`, as in group(5).
fn members(groups: &str) -> Option<Vec<String>> {
    let line = groups.lines().find(|line| line.starts_with("docker:"))?;
    let users = line.split(':').nth(3).unwrap_or_default();
    Some(users.split(',').map(str::trim).filter(|user| !user.is_empty()).map(str::to_owned).collect())
}

fn pem(host: &Host, path: &Path) -> Option<Pem> {
    let read = || -> std::io::Result<String> {
        let mut text = String::new();
        fs::File::open(host.path(path))?.take(MAX_LENGTH).read_to_string(&mut text)?;
        Ok(text)
    };
    match read() {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
        text => Some(Pem {
            path: path.to_owned(),
            text: text.map(|text| certificates(&text)).map_err(|error| error.to_string()),
        }),
    }
}

/// The certificates in a PEM text, without anything between them, such as a key.
fn certificates(text: &str) -> String {
    let mut inside = false;
    let kept = text.lines().filter(|line| {
        inside |= line.starts_with("-----BEGIN CERTIFICATE-----");
        let keep = inside;
        inside &= !line.starts_with("-----END");
        keep
    });
    kept.flat_map(|line| [line, "\n"]).collect()
}

#[cfg(test)]
mod tests;
