//! Finds the programs that listen on a port of the host, like `ss -lntup`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::facts::read::value;
use crate::host::{Host, processes, text};

/// The programs that listen on a port, on any address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortHolders {
    /// The port.
    pub port: u16,
    /// Programs that listen for TCP connections.
    pub tcp: Vec<Program>,
    /// Programs that listen for UDP datagrams.
    pub udp: Vec<Program>,
}

/// A running program. All fields are empty if the host does not show which program it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Program {
    /// Its name, at most 15 bytes.
    pub name: String,
    /// Its process ID.
    pub pid: u32,
    /// The systemd service that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
}

/// `TCP_LISTEN` in the column `st` of `/proc/net/tcp`.
const LISTENS: &str = "0A";

/// The programs that listen on each port, on any address of the host.
pub(crate) fn read(host: &Host, ports: &[u16]) -> Vec<PortHolders> {
    let sockets = |protocol: &str, state: Option<&str>| {
        let tables = [protocol.to_owned(), format!("{protocol}6")];
        let tables = tables.map(|table| text(host, &format!("/proc/net/{table}")));
        tables
            .iter()
            .flat_map(|table| table.lines())
            .filter_map(|line| socket(line, state))
            .collect::<Vec<_>>()
    };
    let (tcp, udp) = (sockets("tcp", Some(LISTENS)), sockets("udp", None));
    let wanted = tcp.iter().chain(&udp).filter(|socket| ports.contains(&socket.port));
    let programs = owners(host, wanted.map(|socket| socket.inode).collect());
    let of = |sockets: &[Socket], port: u16| {
        let own = sockets.iter().filter(|socket| socket.port == port);
        // Sockets of the kernel and of processes in other containers have no program here.
        let mut own: Vec<_> = own.map(|own| programs.get(&own.inode).cloned().unwrap_or_default()).collect();
        own.sort();
        own.dedup();
        own
    };
    ports.iter().map(|port| PortHolders { port: *port, tcp: of(&tcp, *port), udp: of(&udp, *port) }).collect()
}

#[derive(Debug, PartialEq, Eq)]
struct Socket {
    port: u16,
    inode: u64,
}

/// Reads a line of `/proc/net/tcp` or `/proc/net/udp` (proc_net(5)). None if the socket is not in `state`.
fn socket(line: &str, state: Option<&str>) -> Option<Socket> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [_, local, _, own_state, _, _, _, _, _, inode, ..] = fields[..] else { return None };
    let port = u16::from_str_radix(local.rsplit_once(':')?.1, 16).ok()?;
    let inode = inode.parse().ok()?;
    state.is_none_or(|state| state == own_state).then_some(Socket { port, inode })
}

/// The programs that own these sockets. The engine's open files are searched first, because it has the ports of a
/// healthy member, and the open files of all processes are many.
fn owners(host: &Host, mut sockets: BTreeSet<u64>) -> BTreeMap<u64, Program> {
    let mut owners = BTreeMap::new();
    for pid in processes::pids_engine_first(host) {
        if sockets.is_empty() {
            break;
        }
        let mut known = None;
        for inode in processes::open_files(host, pid).filter_map(|link| inode(link.to_str()?)) {
            if sockets.remove(&inode) {
                owners.insert(inode, known.get_or_insert_with(|| program(host, pid)).clone());
            }
        }
    }
    owners
}

/// The inode number in `socket:[12345]`.
fn inode(link: &str) -> Option<u64> {
    link.strip_circumfix("socket:[", ']')?.parse().ok()
}

fn program(host: &Host, pid: u32) -> Program {
    let groups = text(host, &format!("/proc/{pid}/cgroup"));
    let mut units = groups.lines().filter_map(|line| line.rsplit('/').next());
    Program {
        name: value(host, &format!("/proc/{pid}/comm")),
        pid,
        service: units.find(|unit| unit.ends_with(".service")).map(str::to_owned),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    const TCP: &str =
        "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";

    fn line(port: &str, state: &str, inode: u64) -> String {
        format!(
            "   0: 00000000:{port} 00000000:0000 {state} 00000000:00000000 00:00000000 00000000     0        0 {inode} 1 ff 100\n"
        )
    }

    fn host(tables: &[(&str, String)], programs: &[(u32, &str, u64, &str)]) -> (tempfile::TempDir, Host) {
        let root = tempfile::tempdir().expect("a temporary directory");
        let proc = root.path().join("proc");
        fs::create_dir_all(proc.join("net")).expect("a directory");
        for (table, lines) in tables {
            fs::write(proc.join("net").join(table), format!("{TCP}{lines}")).expect("a file");
        }
        for (pid, name, socket, group) in programs {
            let own = proc.join(pid.to_string());
            fs::create_dir_all(own.join("fd")).expect("a directory");
            fs::write(own.join("comm"), format!("{name}\n")).expect("a file");
            fs::write(own.join("cgroup"), group).expect("a file");
            symlink(format!("socket:[{socket}]"), own.join("fd/3")).expect("a link");
            symlink("/dev/null", own.join("fd/0")).expect("a link");
        }
        let host = Host::at(root.path());
        (root, host)
    }

    fn program(name: &str, pid: u32, service: Option<&str>) -> Program {
        Program { name: name.into(), pid, service: service.map(str::to_owned) }
    }

    #[test]
    fn listeners_are_named_with_their_services() {
        let tables = [
            ("tcp", line("1F0A", "0A", 11) + &line("0016", "0A", 99)),
            // An open connection from that port is not a listener.
            ("tcp6", line("1F0A", "01", 12)),
            ("udp", line("1F0A", "07", 13) + "broken\n"),
            ("udp6", line("1F0A", "07", 14)),
        ];
        let programs = [
            (7, "dockerd", 11, "0::/system.slice/docker.service\n"),
            (8, "speaker", 13, "2:cpu:/\n1:name=systemd:/system.slice/speaker.service\n"),
            (9, "sshd", 99, "0::/\n"),
        ];
        let (_root, host) = host(&tables, &programs);
        let engine = program("dockerd", 7, Some("docker.service"));
        let speaker = program("speaker", 8, Some("speaker.service"));
        let found = read(&host, &[7946, 4789]);
        assert_eq!(
            found[0],
            PortHolders { port: 7946, tcp: vec![engine], udp: vec![Program::default(), speaker] }
        );
        assert_eq!(found[1], PortHolders { port: 4789, tcp: vec![], udp: vec![] });
    }

    #[test]
    fn a_host_that_tells_nothing_has_no_listeners() {
        let (_root, host) = host(&[], &[]);
        assert_eq!(read(&host, &[7946]), [PortHolders { port: 7946, ..PortHolders::default() }]);
    }
}
