//! Records packets from other hosts. Its raw sockets get a copy of each packet that passes the host's packet filter
//! (raw(7)), whatever program has the port, and answer nothing.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{AddressFamily, Protocol, RecvFlags, SocketType, ipproto, recvfrom};

use super::sender;
use crate::host::{locked, platform};
use crate::wire::reach::{Datagram, Heard, Knock};

/// Listening ends after this time, even if the controller forgets to end it.
const LIMIT: Duration = Duration::from_secs(60);

/// How long it takes to notice that listening has ended.
const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };

/// Receive buffer in bytes. All hosts send at once, so packets can arrive faster than they are read.
const BUFFER: usize = 4 << 20;

/// Limit for each kind of record. More packets are not an audit but a flood.
const MAX_RECORDS: usize = 100_000;

/// Bytes to read of each packet: the longest headers and the mark.
const READ_SIZE: usize = 60 + 60 + super::MARK;

/// An open listener, which is closed when dropped.
pub(in crate::server) struct Listener {
    noticed: Arc<Mutex<Noticed>>,
    closed: Arc<AtomicBool>,
    /// The sockets close when the thread that reads them ends.
    sockets: Weak<Sockets>,
}

struct Sockets {
    /// Each with its protocol, and whether it is for IPv6.
    all: Vec<(bool, Protocol, OwnedFd)>,
    filter: Filter,
}

#[derive(Default)]
struct Noticed {
    datagrams: BTreeSet<Datagram>,
    knocks: BTreeSet<Knock>,
}

/// The packets to record.
struct Filter {
    token: u64,
    tcp: Vec<u16>,
}

impl Listener {
    /// Listens for datagrams of the audit `token`, and for connections to the ports `tcp`.
    ///
    /// # Errors
    /// Fails if the system refuses a raw socket, such as if the agent is not root.
    pub(in crate::server) fn open(token: u64, tcp: Vec<u16>) -> io::Result<Self> {
        let mut sockets = Vec::new();
        for protocol in [ipproto::UDP, ipproto::TCP] {
            sockets.push((false, protocol, raw(AddressFamily::INET, protocol)?));
            // A kernel may have no IPv6.
            sockets.extend(raw(AddressFamily::INET6, protocol).ok().map(|socket| (true, protocol, socket)));
        }
        let sockets = Arc::new(Sockets { all: sockets, filter: Filter { token, tcp } });
        let listener =
            Self { noticed: Arc::default(), closed: Arc::default(), sockets: Arc::downgrade(&sockets) };
        let (noticed, closed) = (Arc::clone(&listener.noticed), Arc::clone(&listener.closed));
        thread::spawn(move || listen(&sockets, &noticed, &closed));
        Ok(listener)
    }

    /// What arrived so far.
    pub(in crate::server) fn heard(&self) -> Heard {
        // On a busy host, the thread may not have run since the packets came.
        if let Some(sockets) = self.sockets.upgrade() {
            sockets.read(&self.noticed);
        }
        let noticed = locked(&self.noticed);
        Heard {
            datagrams: noticed.datagrams.iter().cloned().collect(),
            knocks: noticed.knocks.iter().cloned().collect(),
            holders: Vec::new(),
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.closed.store(true, Ordering::Release);
    }
}

fn raw(family: AddressFamily, protocol: Protocol) -> io::Result<OwnedFd> {
    let socket = platform::socket(family, SocketType::RAW, protocol)?;
    // Only root of the whole computer may exceed the limit. The default size is enough for a few hosts.
    let _ = platform::force_receive_buffer(&socket, BUFFER);
    Ok(socket)
}

fn listen(sockets: &Sockets, noticed: &Mutex<Noticed>, closed: &AtomicBool) {
    let end = Instant::now() + LIMIT;
    while !closed.load(Ordering::Acquire) && Instant::now() < end {
        let mut fds: Vec<_> =
            sockets.all.iter().map(|(_, _, socket)| PollFd::new(socket, PollFlags::IN)).collect();
        if matches!(poll(&mut fds, Some(&POLL_INTERVAL)), Ok(ready) if ready > 0) {
            sockets.read(noticed);
        }
    }
}

impl Sockets {
    /// Records the packets that wait. Stops after a full buffer of them, because a busy server never runs out.
    fn read(&self, noticed: &Mutex<Noticed>) {
        let filter = &self.filter;
        for (v6, protocol, socket) in &self.all {
            let mut packet = [0; READ_SIZE];
            for _ in 0..BUFFER / READ_SIZE {
                // With the lock, no packet is between the socket and the records when another thread looks.
                let mut noticed = locked(noticed);
                let Ok((read, _, from)) = recvfrom(socket, &mut packet[..], RecvFlags::DONTWAIT) else {
                    break;
                };
                let from = from.and_then(|from| SocketAddr::try_from(from).ok()).map(|from| from.ip());
                let Some(segment) = Segment::of(&packet[..read], v6.then_some(from).flatten()) else {
                    continue;
                };
                match *protocol == ipproto::UDP {
                    true => keep(&mut noticed.datagrams, filter.datagram(&segment)),
                    false => keep(&mut noticed.knocks, filter.knock(&segment)),
                }
            }
        }
    }
}

fn keep<T: Ord>(set: &mut BTreeSet<T>, item: Option<T>) {
    if set.len() < MAX_RECORDS {
        set.extend(item);
    }
}

/// What an IP packet carries, and what its header says about it.
struct Segment<'a> {
    from: IpAddr,
    /// Bytes of the IP header. A raw socket of IPv6 does not show the header.
    header: usize,
    /// Bytes of the whole packet. None if the header is not shown.
    total: Option<u32>,
    payload: &'a [u8],
}

impl<'a> Segment<'a> {
    /// Reads a packet from a raw socket. An IPv4 packet begins with its IP header. An IPv6 packet comes without one, so
    /// `v6` names its sender.
    fn of(packet: &'a [u8], v6: Option<IpAddr>) -> Option<Self> {
        if let Some(from) = v6 {
            return Some(Self { from, header: 40, total: None, payload: packet });
        }
        let [first, _, high, low, ..] = *packet else { return None };
        let header = usize::from(first & 0x0f) * 4;
        let source: [u8; 4] = *packet.get(12..)?.first_chunk()?;
        Some(Self {
            from: Ipv4Addr::from(source).into(),
            header,
            total: Some(u16::from_be_bytes([high, low]).into()),
            payload: packet.get(header..)?,
        })
    }

    /// The destination port, which UDP and TCP have in the same place.
    fn port(&self) -> Option<u16> {
        Some(u16::from_be_bytes(*self.payload.get(2..)?.first_chunk()?))
    }
}

impl Filter {
    fn datagram(&self, segment: &Segment<'_>) -> Option<Datagram> {
        let from = sender(segment.payload.get(8..)?, self.token)?;
        let own: [u8; 2] = *segment.payload.get(4..)?.first_chunk()?;
        let bytes = segment.total.unwrap_or(segment.header as u32 + u32::from(u16::from_be_bytes(own)));
        Some(Datagram { from, port: segment.port()?, bytes })
    }

    /// An attempt to connect: a segment with SYN and without ACK.
    fn knock(&self, segment: &Segment<'_>) -> Option<Knock> {
        let (port, flags) = (segment.port()?, *segment.payload.get(13)?);
        (flags & 0x12 == 0x02 && self.tcp.contains(&port)).then_some(Knock { from: segment.from, port })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::reach::mark;

    fn v4(options: usize, protocol: &[u8]) -> Vec<u8> {
        let header = 20 + options;
        let mut packet = vec![0; header];
        packet[0] = 0x40 | u8::try_from(header / 4).unwrap();
        packet[2..4].copy_from_slice(&u16::try_from(header + protocol.len()).unwrap().to_be_bytes());
        packet[12..16].copy_from_slice(&[192, 168, 2, 1]);
        packet.extend(protocol);
        packet
    }

    fn udp(port: u16, payload: &[u8]) -> Vec<u8> {
        let mut datagram = vec![0x80, 0, 0, 0, 0, 0, 0, 0];
        datagram[2..4].copy_from_slice(&port.to_be_bytes());
        datagram[4..6].copy_from_slice(&u16::try_from(8 + payload.len()).unwrap().to_be_bytes());
        datagram.extend(payload);
        datagram
    }

    fn tcp(port: u16, flags: u8) -> Vec<u8> {
        let mut segment = vec![0; 20];
        segment[2..4].copy_from_slice(&port.to_be_bytes());
        segment[13] = flags;
        segment
    }

    const LISTENER: fn() -> Filter = || Filter { token: 7, tcp: vec![2377, 7946] };

    #[test]
    fn marked_datagrams_are_noticed_with_the_size_of_their_packet() {
        let mut payload = mark(7, 3).to_vec();
        payload.resize(1472, 0);
        let datagram = udp(4789, &payload);
        let noticed = |packet: &[u8], v6| LISTENER().datagram(&Segment::of(packet, v6)?);
        assert_eq!(noticed(&v4(0, &datagram), None), Some(Datagram { from: 3, port: 4789, bytes: 1500 }));
        assert_eq!(noticed(&v4(8, &datagram), None), Some(Datagram { from: 3, port: 4789, bytes: 1508 }));
        let v6 = "fd00::1".parse().ok();
        assert_eq!(noticed(&datagram, v6), Some(Datagram { from: 3, port: 4789, bytes: 1520 }));
        // Only the beginning of a packet is read.
        assert_eq!(noticed(&v4(0, &datagram)[..60], None).map(|datagram| datagram.bytes), Some(1500));
        for other in [&b""[..], b"skep", &mark(8, 3), b"\x08\0\0\0\0\0\x01\0"] {
            assert_eq!(noticed(&v4(0, &udp(4789, other)), None), None, "{other:?}");
        }
    }

    #[test]
    fn only_beginnings_of_connections_to_the_ports_are_noticed() {
        let noticed = |packet: &[u8], v6| LISTENER().knock(&Segment::of(packet, v6)?);
        let n1 = "192.168.2.1".parse().unwrap();
        assert_eq!(noticed(&v4(0, &tcp(2377, 0x02)), None), Some(Knock { from: n1, port: 2377 }));
        let v6 = "fd00::1".parse().unwrap();
        assert_eq!(noticed(&tcp(7946, 0xc2), Some(v6)), Some(Knock { from: v6, port: 7946 }));
        for (port, flags) in [(2377, 0x12), (2377, 0x10), (2377, 0x04), (22, 0x02)] {
            assert_eq!(noticed(&v4(0, &tcp(port, flags)), None), None, "{port} {flags:#x}");
        }
    }

    #[test]
    fn cut_packets_are_no_reason_to_panic() {
        let whole = v4(40, &udp(4789, &mark(7, 3)));
        for end in 0..whole.len() {
            for v6 in [None, "fd00::1".parse().ok()] {
                let segment = Segment::of(&whole[..end], v6);
                assert!(segment.as_ref().and_then(|segment| LISTENER().datagram(segment)).is_none(), "{end}");
                let _ = segment.and_then(|segment| LISTENER().knock(&segment));
            }
        }
    }
}
