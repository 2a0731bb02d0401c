//! Finds out why a host cannot resolve a name, by asking each of its name servers.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use crate::host::{Host, at_once};

/// How long a name server may take for an answer; it is asked twice.
const TIME_LIMIT: Duration = Duration::from_secs(1);

/// Where the host's name servers are listed.
const FILE: &str = "/etc/resolv.conf";

/// How a name server answers. If there are several name servers, the message is about the answer that comes last here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DnsReply {
    /// The host cannot even send to it.
    NoRoute,
    /// Nobody listens there.
    Refusal,
    /// Nothing comes back.
    Silence,
    /// It has no answer, for example because its upstream servers are silent.
    Failure,
    /// It says that there is no such name.
    Unknown,
    /// It knows the address, so something else is wrong.
    Address,
}

/// The cause, and what to do about it.
pub(super) fn explain(host: &Host, name: &str) -> (String, String) {
    let text = host.read_text(FILE).ok().flatten().unwrap_or_default();
    let servers = name_servers(&text);
    cause_and_help(name, &at_once(&servers, |server| (*server, ask(SocketAddr::new(*server, 53), name))))
}

fn name_servers(text: &str) -> Vec<IpAddr> {
    // `fe80::1%eth0`: what follows is the interface.
    let address = |server: &String| server.split('%').next()?.parse().ok();
    crate::host::name_servers(text).iter().filter_map(address).collect()
}

fn cause_and_help(name: &str, asked: &[(IpAddr, DnsReply)]) -> (String, String) {
    let set = format!(
        "add a name server that answers to {FILE} (`nameserver ADDRESS`), or to the network's configuration"
    );
    let Some((server, answer)) = asked.iter().max_by_key(|(_, answer)| *answer) else {
        return (format!("its address is not found: {FILE} names no name server"), set);
    };
    let silent = |words: &str| match asked {
        [_] => format!("its address is not found: the name server {server} {words}"),
        _ => {
            let all: Vec<_> = asked.iter().map(|(server, _)| server.to_string()).collect();
            format!("its address is not found: none of the name servers {} answers", all.join(", "))
        }
    };
    match answer {
        DnsReply::Silence => (silent("does not answer"), set),
        DnsReply::Refusal => (silent("does not answer: nothing listens there"), set),
        DnsReply::NoRoute => {
            (silent("does not answer: the host has no route to it"), "see `ip route` on the host".to_owned())
        }
        DnsReply::Unknown => (
            format!("the name server {server} does not know {name}"),
            "correct the name in the package sources (/etc/apt), or ask another name server".to_owned(),
        ),
        DnsReply::Failure => (
            format!("its address is not found: the name server {server} has no answer"),
            "check that it can reach its upstream servers: `resolvectl status`, if it is on the host"
                .to_owned(),
        ),
        DnsReply::Address => (
            "its address is not found, though the name server has one".to_owned(),
            format!("see what `getent ahosts {name}` and /etc/nsswitch.conf say on the host"),
        ),
    }
}

fn ask(server: SocketAddr, name: &str) -> DnsReply {
    let question = question(name);
    let ask = || -> io::Result<DnsReply> {
        let any: IpAddr = if server.is_ipv6() { [0_u16; 8].into() } else { [0, 0, 0, 0].into() };
        let socket = UdpSocket::bind(SocketAddr::new(any, 0))?;
        socket.connect(server)?;
        socket.set_read_timeout(Some(TIME_LIMIT))?;
        socket.send(&question)?;
        let mut answer = [0; 512];
        let length = socket.recv(&mut answer)?;
        Ok(read(&answer[..length]))
    };
    ask().or_else(|_| ask()).unwrap_or_else(|error| match error.kind() {
        ErrorKind::ConnectionRefused => DnsReply::Refusal,
        ErrorKind::NetworkUnreachable | ErrorKind::HostUnreachable => DnsReply::NoRoute,
        _ => DnsReply::Silence,
    })
}

/// The question for the IPv4 address of a name, as in RFC 1035 (4.1).
fn question(name: &str) -> Vec<u8> {
    let mut question = vec![b's', b'k', 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in name.split('.').filter(|label| !label.is_empty()) {
        // A label has at most 63 bytes. A longer one is cut, and no server will find it.
        question.push(u8::try_from(label.len().min(63)).unwrap_or(63));
        question.extend(label.bytes().take(63));
    }
    question.extend([0, 0, 1, 0, 1]);
    question
}

/// Reads the response code, from the last four bits of the fourth byte, and the number of answers.
fn read(answer: &[u8]) -> DnsReply {
    match answer {
        [_, _, _, flags, _, _, high, low, ..] => match (flags & 15, high | low) {
            (0, 1..) => DnsReply::Address,
            (0 | 3, _) => DnsReply::Unknown,
            _ => DnsReply::Failure,
        },
        _ => DnsReply::Failure,
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    fn server(code: u8, answers: u8) -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        thread::spawn(move || {
            let mut question = [0; 512];
            let (length, from) = socket.recv_from(&mut question).unwrap();
            assert_eq!(question[..length], *b"sk\x01\0\0\x01\0\0\0\0\0\0\x03deb\x07example\0\0\x01\0\x01");
            question[3] = 0x80 | code;
            question[7] = answers;
            socket.send_to(&question[..length], from).unwrap();
        });
        address
    }

    #[test]
    fn answers_of_servers() {
        for (code, answers, expected) in [
            (0, 1, DnsReply::Address),
            (0, 0, DnsReply::Unknown),
            (3, 0, DnsReply::Unknown),
            (2, 0, DnsReply::Failure),
            (5, 0, DnsReply::Failure),
        ] {
            assert_eq!(ask(server(code, answers), "deb.example"), expected, "{code} {answers}");
        }
        let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
        assert_eq!(ask(silent.local_addr().unwrap(), "deb.example"), DnsReply::Silence);
        let gone = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        assert_eq!(ask(gone, "deb.example"), DnsReply::Refusal);
    }

    #[test]
    fn each_cause_in_words() {
        let one: IpAddr = [10, 0, 0, 1].into();
        let two: IpAddr = [10, 0, 0, 2].into();
        for (asked, expected) in [
            (&[][..], "names no name server"),
            (&[(one, DnsReply::Silence)], "the name server 10.0.0.1 does not answer"),
            (&[(one, DnsReply::NoRoute)], "10.0.0.1 does not answer: the host has no route to it"),
            (
                &[(one, DnsReply::NoRoute), (two, DnsReply::Silence)],
                "none of the name servers 10.0.0.1, 10.0.0.2 answers",
            ),
            (&[(one, DnsReply::Silence), (two, DnsReply::Unknown)], "10.0.0.2 does not know deb.example"),
            (&[(one, DnsReply::Failure)], "the name server 10.0.0.1 has no answer"),
        ] {
            let (cause, help) = cause_and_help("deb.example", asked);
            assert!(cause.contains(expected) && !help.is_empty(), "{cause} for {expected}");
        }
    }

    #[test]
    fn name_servers_are_read() {
        let text =
            "search lan\n# nameserver 1.1.1.1\nnameserver 10.0.0.1\nnameserver fe80::1%eth0\nnameserver x\n";
        assert_eq!(name_servers(text), [IpAddr::from([10, 0, 0, 1]), "fe80::1".parse().unwrap()]);
    }
}
