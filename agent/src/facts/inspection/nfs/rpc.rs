//! Asks an NFS server whether it answers and which versions it serves. This needs no mount.
//!
//! The question is the procedure NULL of the RPC program NFS. Every server answers it for everybody (RFC 5531, RFC
//! 8881).

use std::collections::{BTreeMap, BTreeSet};
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};
use std::{fmt, thread};

use nix::net::if_::if_nametoindex;
use serde::{Deserialize, Serialize};

use crate::host::Host;
use crate::host::http::left;
use crate::host::mounts::MountInfo;
use crate::host::system_error::in_words;

/// The default port of NFS servers.
pub const PORT: u16 = 2049;

/// How long a server may take for all questions. If the first packet is lost, the second one is sent after one second.
const SERVER_ANSWER_LIMIT: Duration = Duration::from_secs(3);

/// The number of the RPC program NFS.
const NFS: u32 = 100_003;

/// The versions that are asked about.
const VERSIONS: [u32; 2] = [4, 3];

/// Limit for an answer to NULL, in bytes.
const MAX_ANSWER: usize = 1024;

/// An NFS server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Server {
    /// An address without brackets, or a host name.
    pub address: String,
    /// The TCP port.
    pub port: u16,
}

/// The result of asking a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// It serves NFS in these versions.
    Serves(Vec<u32>),
    /// It serves NFS, but neither version 3 nor 4. The numbers are its lowest and its highest version.
    OtherVersions(u32, u32),
    /// It speaks RPC, but does not serve NFS.
    NoNfs,
    /// The host answers, but nothing listens on the port.
    Refused,
    /// There was no connection, for this reason.
    Unreachable(String),
    /// It accepted the connection, but did not answer in time.
    Silent,
    /// Its answer is not valid RPC, for this reason.
    Garbled(String),
    /// Its name has no address, for this reason.
    Unresolved(String),
}

impl Server {
    /// The server at an address or a name, with or without brackets.
    pub fn at(address: &str, port: u16) -> Self {
        Self { address: address.trim_start_matches('[').trim_end_matches(']').to_owned(), port }
    }

    /// The server of a mount. None if the mount does not use TCP.
    pub fn of(mount: &MountInfo) -> Option<Self> {
        let option = |name: &str| mount.options.iter().find_map(|option| option.strip_prefix(name));
        if option("proto=").is_some_and(|proto| !proto.starts_with("tcp")) {
            return None;
        }
        let named = mount.source.split_once(":/").map(|(server, _)| server);
        // The kernel reports 0 if no port was given.
        let port = option("port=").and_then(|port| port.parse().ok()).filter(|port| *port != 0);
        Some(Self::at(option("addr=").or(named)?, port.unwrap_or(PORT)))
    }
}

/// `192.168.2.1:2049`, `[fd00::1]:2049`.
impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address.contains(':') {
            true => write!(f, "[{}]:{}", self.address, self.port),
            false => write!(f, "{}:{}", self.address, self.port),
        }
    }
}

impl From<Server> for String {
    fn from(server: Server) -> Self {
        server.to_string()
    }
}

impl TryFrom<String> for Server {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parts = text.rsplit_once(':').and_then(|(address, port)| Some((address, port.parse().ok()?)));
        parts.map(|(address, port)| Self::at(address, port)).ok_or_else(|| format!("not a server: `{text}`"))
    }
}

/// Servers that have been asked, but may not have answered yet.
pub(super) struct Asked {
    answers: Receiver<(Server, Answer)>,
    waiting: BTreeSet<Server>,
    until: Instant,
}

/// Asks all servers at once.
pub(super) fn ask_all(host: &Host, servers: BTreeSet<Server>) -> Asked {
    let (sender, answers) = mpsc::channel();
    for server in servers.clone() {
        let (host, sender) = (host.clone(), sender.clone());
        // Each server has a thread of its own, because each may take all of the time.
        thread::spawn(move || {
            let answer = ask(&host, &server, SERVER_ANSWER_LIMIT);
            let _ = sender.send((server, answer));
        });
    }
    Asked {
        answers,
        waiting: servers,
        until: Instant::now() + SERVER_ANSWER_LIMIT + Duration::from_millis(500),
    }
}

impl Asked {
    /// Waits for the answers.
    pub(super) fn wait(mut self) -> BTreeMap<Server, Answer> {
        let mut all = BTreeMap::new();
        while !self.waiting.is_empty()
            && let Ok((server, answer)) =
                self.answers.recv_timeout(self.until.saturating_duration_since(Instant::now()))
        {
            self.waiting.remove(&server);
            all.insert(server, answer);
        }
        let late = "looking up its name took too long";
        all.extend(self.waiting.into_iter().map(|server| (server, Answer::Unresolved(late.to_owned()))));
        all
    }
}

/// Asks one server. This takes at most `limit`.
fn ask(host: &Host, server: &Server, limit: Duration) -> Answer {
    let until = Instant::now() + limit;
    let addresses = match addresses(host, server, limit) {
        Ok(addresses) => addresses,
        Err(cause) => return Answer::Unresolved(cause),
    };
    let mut answer = Answer::Unresolved("the host found none".to_owned());
    for address in addresses {
        answer = match left(until).and_then(|left| TcpStream::connect_timeout(&address, left)) {
            Ok(stream) => return versions(&stream, until),
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => Answer::Refused,
            Err(error) if is_timeout(&error) => late(limit),
            Err(error) => Answer::Unreachable(in_words(&error)),
        };
    }
    answer
}

/// The addresses of a server, in the order to try. Names are looked up with the host's own getent, because a static
/// program ignores what `/etc/nsswitch.conf` adds to DNS, such as mDNS names.
fn addresses(host: &Host, server: &Server, limit: Duration) -> Result<Vec<SocketAddr>, String> {
    /// The exit code of getent(1) for an unknown name.
    const UNKNOWN: i32 = 2;
    if let Some(address) = socket_address(&server.address, server.port) {
        return Ok(vec![address]);
    }
    let told = host.run_within(limit, "getent", &["ahosts", &server.address]).map_err(|fault| fault.cause)?;
    match told.status {
        0 | UNKNOWN => Ok(told.stdout.lines().filter_map(|line| of_line(line, server.port)).collect()),
        _ => Err(told.last_words()),
    }
}

/// Reads a line like `192.168.2.1     STREAM n1.lan`. Each address has a line for each socket type.
fn of_line(line: &str, port: u16) -> Option<SocketAddr> {
    let mut words = line.split_whitespace();
    let address = words.next()?;
    if words.next() == Some("STREAM") { socket_address(address, port) } else { None }
}

/// Reads `192.168.2.1`, `fd00::1` or `fe80::1%eth0`.
fn socket_address(text: &str, port: u16) -> Option<SocketAddr> {
    let (address, interface) = text.split_once('%').map_or((text, None), |(text, zone)| (text, Some(zone)));
    let mut address = SocketAddr::new(address.parse().ok()?, port);
    if let (SocketAddr::V6(address), Some(interface)) = (&mut address, interface) {
        let index = interface.parse().ok().or_else(|| if_nametoindex(interface).ok());
        address.set_scope_id(index?);
    }
    Some(address)
}

fn late(limit: Duration) -> Answer {
    Answer::Unreachable(format!("no answer within {} s", limit.as_secs()))
}

/// Asks which versions the server at the other end serves.
fn versions(stream: &TcpStream, until: Instant) -> Answer {
    let mut served = Vec::new();
    let mut last = Answer::NoNfs;
    for version in VERSIONS {
        match null(stream, version, until) {
            Ok(Reply::Done) => served.push(version),
            Ok(Reply::OtherVersions(low, high)) => last = Answer::OtherVersions(low, high),
            Ok(Reply::NoProgram) => last = Answer::NoNfs,
            Ok(Reply::Refused(why)) => last = Answer::Garbled(why),
            // Earlier answers still count.
            Err(_) if !served.is_empty() => break,
            Err(answer) => return answer,
        }
    }
    served.sort_unstable();
    if served.is_empty() { last } else { Answer::Serves(served) }
}

/// Calls NULL once.
fn null(mut stream: &TcpStream, version: u32, until: Instant) -> Result<Reply, Answer> {
    let id = u32::from(std::process::id() as u16) << 16 | version;
    let failed = |error: std::io::Error| match error.kind() {
        _ if is_timeout(&error) => Answer::Silent,
        ErrorKind::UnexpectedEof => Answer::Garbled("it closed the connection".to_owned()),
        _ => Answer::Garbled(in_words(&error)),
    };
    stream.set_write_timeout(left(until).ok()).map_err(failed)?;
    stream.write_all(&call(id, version)).map_err(failed)?;
    let mut reply = Vec::new();
    loop {
        let head = u32::from_be_bytes(exactly(stream, until).map_err(failed)?);
        let length = (head & !LAST) as usize;
        if reply.len() + length > MAX_ANSWER {
            return Err(Answer::Garbled(format!(
                "it answered {:?}",
                String::from_utf8_lossy(&head.to_be_bytes())
            )));
        }
        for _ in 0..length {
            let [byte] = exactly(stream, until).map_err(failed)?;
            reply.push(byte);
        }
        if head & LAST != 0 {
            break;
        }
    }
    parse(&reply, id).map_err(|cause| Answer::Garbled(cause.to_owned()))
}

fn exactly<const N: usize>(mut stream: &TcpStream, until: Instant) -> std::io::Result<[u8; N]> {
    let mut bytes = [0; N];
    stream.set_read_timeout(Some(left(until)?))?;
    stream.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn is_timeout(error: &std::io::Error) -> bool {
    matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock)
}

/// Marks the last fragment of a record.
const LAST: u32 = 1 << 31;

/// A call of NULL without credentials, as a record of one fragment.
fn call(id: u32, version: u32) -> [u8; 44] {
    const CALL: u32 = 0;
    const RPC: u32 = 2;
    const NULL: u32 = 0;
    let words = [LAST | 40, id, CALL, RPC, NFS, version, NULL, 0, 0, 0, 0];
    let mut bytes = [0; 44];
    for (place, word) in bytes.as_chunks_mut().0.iter_mut().zip(words) {
        *place = word.to_be_bytes();
    }
    bytes
}

/// A reply to a call.
#[derive(Debug, PartialEq, Eq)]
enum Reply {
    Done,
    OtherVersions(u32, u32),
    NoProgram,
    Refused(String),
}

/// Reads the body of a reply (RFC 5531, section 9).
fn parse(bytes: &[u8], id: u32) -> Result<Reply, &'static str> {
    const REPLY: u32 = 1;
    const SHORT: &str = "its answer ends too early";
    let mut words = bytes.as_chunks().0.iter().copied().map(u32::from_be_bytes);
    let mut word = || words.next().ok_or(SHORT);
    if word()? != id {
        return Err("its answer is to another question");
    }
    if word()? != REPLY {
        return Err("its answer is not an RPC reply");
    }
    match word()? {
        0 => {
            let _flavour = word()?;
            for _ in 0..word()?.min(MAX_ANSWER as u32).div_ceil(4) {
                word()?;
            }
            match word()? {
                0 => Ok(Reply::Done),
                1 => Ok(Reply::NoProgram),
                2 => Ok(Reply::OtherVersions(word()?, word()?)),
                other => Ok(Reply::Refused(format!("it refuses NULL (status {other} of RFC 5531)"))),
            }
        }
        1 => Ok(Reply::Refused("it denies RPC".to_owned())),
        _ => Err("its answer neither accepts nor denies the call"),
    }
}

#[cfg(test)]
mod tests;
