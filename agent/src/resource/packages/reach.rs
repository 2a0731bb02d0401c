//! Checks whether a host can reach its package servers. This takes seconds, while apt would need minutes.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::names;
use super::proxy::{self, Proxies};
use crate::host::{Fault, Host, at_once};
use crate::resource::repository::sources;

/// How long looking up a name may take, with all name servers that the host asks in turn.
const LOOKUP: Duration = Duration::from_secs(8);

/// How long a server may take to accept a connection. TCP makes its third attempt after 3 s.
const CONNECT: Duration = Duration::from_secs(5);

/// How many addresses of one name are tried.
const ADDRESSES: usize = 8;

/// Why a host can reach none of the servers that it needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreachable {
    /// The server: `deb.debian.org`.
    pub server: String,
    /// Whether the address of the server was not found.
    pub unnamed: bool,
    /// The cause.
    pub cause: String,
    /// What to do about it.
    pub help: String,
}

impl From<Unreachable> for Fault {
    fn from(Unreachable { server, cause, help, .. }: Unreachable) -> Self {
        Self::new(server, cause).help(help)
    }
}

/// A server, by name or address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Server {
    pub(super) name: String,
    pub(super) port: u16,
}

impl Server {
    /// The server of one of apt's URIs. None if the URI needs no network, or if skep does not know how apt connects.
    pub(super) fn of(uri: &str) -> Option<Self> {
        let (scheme, rest) = uri.split_once("://")?;
        // The last part counts, as in `mirror+http`.
        let port = match scheme.rsplit('+').next()? {
            "http" | "mirror" if !scheme.starts_with("tor") => 80,
            "https" if !scheme.starts_with("tor") => 443,
            _ => return None,
        };
        let place = rest.split(['/', '?']).next()?.rsplit('@').next()?;
        let (name, port) = match place.rsplit_once(':') {
            Some((name, digits)) if !digits.ends_with(']') => (name, digits.parse().ok()?),
            _ => (place, port),
        };
        let name = name.trim_matches(['[', ']']).to_owned();
        (!name.is_empty()).then_some(Self { name, port })
    }
}

/// Tries the servers of apt's sources, or of one file of them; see [`trouble`].
pub(crate) fn of_sources(host: &Host, file: Option<&str>) -> Option<Unreachable> {
    let sources = sources::all(host);
    let sources = sources.iter().filter(|source| file.is_none_or(|file| source.file == file));
    trouble(host, sources.map(|source| source.entry.uri.as_str()))
}

/// Tries the servers of these URIs, or their proxies. None if one of them can be reached, or if no network is needed.
pub(crate) fn trouble<'u>(host: &Host, uris: impl IntoIterator<Item = &'u str>) -> Option<Unreachable> {
    let uris: BTreeSet<&str> = uris.into_iter().filter(|uri| Server::of(uri).is_some()).collect();
    if uris.is_empty() {
        return None;
    }
    let proxies = Proxies::read(host)?;
    let servers: BTreeSet<Server> = uris.iter().filter_map(|uri| Server::of(proxies.way_to(uri))).collect();
    let tried = at_once(&Vec::from_iter(servers), |server| reach(host, server));
    if tried.iter().any(Result::is_ok) {
        return None;
    }
    let mut trouble = tried.into_iter().find_map(Result::err)?;
    if uris.iter().all(|uri| proxies.way_to(uri) != *uri) {
        trouble.help = "that is apt's proxy: start it, or take it out of `engine.proxy` or of the file that \
                    `grep -ri proxy /etc/apt` names on the host"
            .to_owned();
    } else if proxies.is_empty()
        && let Some(help) = proxy::dropped(host)
    {
        trouble.help = help;
    }
    Some(trouble)
}

fn reach(host: &Host, server: &Server) -> Result<(), Unreachable> {
    let name = &server.name;
    let addresses = match name.parse() {
        Ok(address) => vec![address],
        Err(_) => addresses(host, name),
    };
    if addresses.is_empty() {
        let (cause, help) = names::explain(host, name);
        return Err(Unreachable { server: name.clone(), unnamed: true, cause, help });
    }
    let connect = |address: &IpAddr| {
        let place = SocketAddr::new(*address, server.port);
        TcpStream::connect_timeout(&place, CONNECT).map(drop).map_err(|error| (place, error.kind()))
    };
    let tried = at_once(&addresses, connect);
    if tried.iter().any(Result::is_ok) {
        return Ok(());
    }
    // A host without IPv6 has no route to the IPv6 addresses. That says nothing about the others, so it comes last.
    let mut failures: Vec<_> = tried.into_iter().filter_map(Result::err).collect();
    failures.sort_by_key(|(_, kind)| is_no_route(*kind));
    let (place, kind) = failures[0];
    let cause = match kind {
        kind if is_no_route(kind) => format!("the host has no route to it ({})", place.ip()),
        ErrorKind::ConnectionRefused => format!("it refuses connections at {place}"),
        _ => format!("it does not answer at {place}"),
    };
    let help = "check `ip route` on the host, and that no firewall is in between; behind a proxy, write \
                `engine: {proxy: {http: http://PROXY:PORT}}` in the inventory";
    Err(Unreachable { server: name.clone(), unnamed: false, cause, help: help.to_owned() })
}

fn is_no_route(kind: ErrorKind) -> bool {
    matches!(kind, ErrorKind::NetworkUnreachable | ErrorKind::HostUnreachable)
}

/// The addresses of a name, looked up as apt does: as /etc/nsswitch.conf says.
fn addresses(host: &Host, name: &str) -> Vec<IpAddr> {
    let asked =
        host.command("getent").args(["ahosts", "--", name]).env("RES_OPTIONS", "timeout:3 attempts:2");
    let found = asked.limit(LOOKUP).run().map(|output| output.stdout).unwrap_or_default();
    let address = |line: &str| line.split_whitespace().next()?.parse().ok();
    let addresses: BTreeSet<IpAddr> = found.lines().filter_map(address).collect();
    addresses.into_iter().take(ADDRESSES).collect()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn servers_of_uris() {
        for (uri, expected) in [
            ("http://deb.debian.org/debian", Some(("deb.debian.org", 80))),
            ("https://user:secret@mirror.example:8443/x?y", Some(("mirror.example", 8443))),
            ("mirror+https://mirrors.example/list", Some(("mirrors.example", 443))),
            ("http://[fd00::1]:3142", Some(("fd00::1", 3142))),
            ("http://[fd00::1]/debian", Some(("fd00::1", 80))),
            ("http://192.168.2.1", Some(("192.168.2.1", 80))),
            ("tor+http://x.onion/debian", None),
            ("file:/srv/debian", None),
            ("cdrom:[Debian 12]/", None),
            ("http:///", None),
        ] {
            let server = Server::of(uri);
            let server = server.as_ref().map(|server| (server.name.as_str(), server.port));
            assert_eq!(server, expected, "{uri}");
        }
    }

    fn host() -> (tempfile::TempDir, Host) {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        for (program, text) in [("apt-config", "#!/bin/sh\n"), ("getent", "#!/bin/sh\nexit 2\n")] {
            crate::host::tests::install(&host, program, text);
        }
        (root, host)
    }

    #[test]
    fn one_server_that_answers_is_enough() {
        let (_root, host) = host();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let good = format!("http://127.0.0.1:{port}/debian");
        let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let refused = format!("http://{closed}/debian");
        assert_eq!(trouble(&host, [good.as_str(), &refused, "http://nowhere.invalid/"]), None);
        assert_eq!(trouble(&host, ["file:/srv/debian"]), None);
        assert_eq!(trouble(&host, []), None);
        let told = trouble(&host, [refused.as_str()]).expect("nobody listens there");
        assert_eq!((told.server.as_str(), told.unnamed), ("127.0.0.1", false));
        assert_eq!(told.cause, format!("it refuses connections at {closed}"));
    }

    #[test]
    fn a_name_without_an_address_is_told_as_such() {
        let (_root, host) = host();
        let told = trouble(&host, ["http://nowhere.invalid/debian"]).expect("it has no address");
        assert!(told.unnamed && told.cause.contains("/etc/resolv.conf"), "{told:?}");
    }
}
