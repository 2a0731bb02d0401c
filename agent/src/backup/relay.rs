//! `skep-agent backup relay COMMAND…`: stands between restic and the `ssh` to a holder, and adds two requests of SFTP.
//!
//! - Each written file is flushed before restic gives it its name. Otherwise a power cut of the holder could leave empty
//!   files in the repository: Armbian keeps writes in memory for two minutes.
//! - The holder's free room is read at the start and after each file. A backup ends before that disk is full.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use super::peers::MOST_RESERVED;
use crate::host::Fault;

/// The variable with the bytes that a backup needs at least. Without it, the room does not matter: the removal of old
/// backups must work on a full disk.
pub(super) const NEEDED: &str = "SKEP_NEEDED_BYTES";
/// What its own failures begin with.
pub(super) const PREFIX: &str = "skep-relay";
/// How long it stays after it has printed a failure. restic drops the unread errors of a command that has ended.
pub(super) const TIME_TO_READ: Duration = Duration::from_millis(500);
/// What it prints if `ssh` has failed.
const ENDED: &str = "no session with the holder";
/// OpenSSH takes a quarter of this.
const LARGEST_PACKET: usize = 1 << 20;

const INIT: u8 = 1;
const CLOSE: u8 = 4;
const WRITE: u8 = 6;
const EXTENDED: u8 = 200;
const EXTENDED_REPLY: u8 = 201;
/// The IDs of the added requests. restic counts its own from 1.
const FLUSH: [u8; 4] = [0xff; 4];
const ROOM: [u8; 4] = [0xfe; 4];

/// A packet of SFTP: its length, its type, its ID, and the rest.
struct Packet(Vec<u8>);

pub(super) fn run(program: &str, arguments: &[&str]) -> Result<(), Fault> {
    let fault = |error| Fault::new(PREFIX, error);
    let mut command = Command::new(program);
    let mut ssh =
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(fault)?;
    let Some((mut requests, mut replies)) = ssh.stdin.take().zip(ssh.stdout.take()) else { return Ok(()) };
    thread::spawn(move || pass_requests(&mut io::stdin(), &mut requests));
    let needed = std::env::var(NEEDED).ok().and_then(|bytes| bytes.parse().ok());
    let ended =
        pass_replies(&mut replies, &mut io::stdout(), needed).and_then(|()| ssh.wait()).map_err(fault)?;
    if ended.code() == Some(255) { Err(Fault::new("ssh", ENDED)) } else { Ok(()) }
}

/// Whether these errors of restic say that its relay is gone. restic would go on trying, while containers may be frozen.
pub(super) fn has_ended(errors: &str) -> bool {
    errors.contains(PREFIX) || errors.contains(ENDED)
}

/// Passes any bytes in both directions, for the fuzz target.
pub fn fuzz_relay(bytes: &[u8]) {
    let _ = pass_requests(&mut &bytes[..], &mut io::sink());
    let _ = pass_replies(&mut &bytes[..], &mut io::sink(), Some(0));
}

fn pass_requests(restic: &mut dyn Read, server: &mut dyn Write) -> io::Result<()> {
    let ask_room = Packet::extended(ROOM, "statvfs@openssh.com", b"/");
    let mut written = BTreeSet::new();
    while let Some(packet) = Packet::read(restic) {
        if packet.kind() == WRITE {
            written.insert(crate::host::hex(packet.handle()));
        }
        let ends_a_file = packet.kind() == CLOSE && written.remove(&crate::host::hex(packet.handle()));
        if ends_a_file {
            Packet::extended(FLUSH, "fsync@openssh.com", packet.handle()).send(server)?;
        }
        packet.send(server)?;
        if ends_a_file || packet.kind() == INIT {
            ask_room.send(server)?;
        }
    }
    Ok(())
}

fn pass_replies(server: &mut dyn Read, restic: &mut dyn Write, mut needed: Option<u64>) -> io::Result<()> {
    while let Some(packet) = Packet::read(server) {
        if packet.id() == ROOM {
            if let Some(needed) = &mut needed {
                check_room(&packet, std::mem::take(needed))?;
            }
        } else if packet.id() != FLUSH {
            packet.send(restic)?;
        } else if packet.number(0, 4) != 0 {
            return Err(io::Error::other("its disk has failed to store a file"));
        }
    }
    Ok(())
}

/// The reply has the fields of statvfs(3).
fn check_room(reply: &Packet, needed: u64) -> io::Result<()> {
    let bytes = |field: usize| reply.number(8, 8).saturating_mul(reply.number(8 * field, 8));
    let reserve = MOST_RESERVED.min(bytes(2) / 10);
    let free = bytes(4);
    if reply.kind() != EXTENDED_REPLY || free >= reserve + needed {
        return Ok(());
    }
    let more =
        if needed >> 20 > 0 { format!(", and {} MiB are to be copied", needed >> 20) } else { String::new() };
    Err(io::Error::other(format!(
        "no space left: {} MiB are free, of which {} MiB must stay{more}",
        free >> 20,
        reserve >> 20
    )))
}

impl Packet {
    /// None at the end of the stream, or if it has something else than SFTP.
    fn read(stream: &mut dyn Read) -> Option<Self> {
        let mut head = [0; 4];
        stream.read_exact(&mut head).ok()?;
        let length = u32::from_be_bytes(head) as usize;
        if !(5..=LARGEST_PACKET).contains(&length) {
            return None;
        }
        let mut bytes = vec![0; 4 + length];
        bytes[..4].copy_from_slice(&head);
        stream.read_exact(&mut bytes[4..]).ok()?;
        Some(Self(bytes))
    }

    fn extended(id: [u8; 4], name: &str, argument: &[u8]) -> Self {
        Self(with_length(
            &[&[EXTENDED], &id[..], &with_length(name.as_bytes()), &with_length(argument)].concat(),
        ))
    }

    fn send(&self, stream: &mut dyn Write) -> io::Result<()> {
        stream.write_all(&self.0)?;
        stream.flush()
    }

    fn kind(&self) -> u8 {
        self.0[4]
    }

    fn id(&self) -> &[u8] {
        &self.0[5..9]
    }

    /// So many bytes at a place after the ID. Empty if the packet is shorter.
    fn bytes(&self, place: usize, length: usize) -> &[u8] {
        self.0.get(9 + place..9 + place + length).unwrap_or_default()
    }

    fn number(&self, place: usize, length: usize) -> u64 {
        self.bytes(place, length).iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
    }

    fn handle(&self) -> &[u8] {
        self.bytes(4, self.number(0, 4) as usize)
    }
}

fn with_length(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn request(kind: u8, handle: &[u8]) -> Vec<u8> {
        with_length(&[&[kind, 0, 0, 0, 1], &with_length(handle)[..]].concat())
    }

    /// The reply for a disk of 1000 MiB.
    fn room(free: u64) -> Vec<u8> {
        let fields = [4096, 1 << 20, 1000, 1000, free].map(u64::to_be_bytes).concat();
        with_length(&[&[EXTENDED_REPLY], &ROOM[..], &fields].concat())
    }

    #[test]
    fn only_a_written_file_is_flushed_and_before_it_is_closed() {
        let before = [request(WRITE, b"a"), request(CLOSE, b"b")].concat();
        let mut sent = Vec::new();
        pass_requests(&mut &[before.clone(), request(CLOSE, b"a")].concat()[..], &mut sent).unwrap();
        let flush = Packet::extended(FLUSH, "fsync@openssh.com", b"a").0;
        assert!(sent.starts_with(&[before, flush, request(CLOSE, b"a")].concat()));
    }

    #[test]
    fn a_backup_ends_at_the_reserve_and_other_commands_do_not() {
        let passes = |free: [u64; 2], needed: Option<u64>| {
            pass_replies(&mut &free.map(room).concat()[..], &mut Vec::new(), needed.map(|mib| mib << 20))
                .is_ok()
        };
        assert!(passes([300, 100], Some(200)));
        assert!(!passes([299, 299], Some(200)));
        assert!(!passes([300, 99], Some(0)));
        assert!(passes([1, 0], None));
    }

    #[test]
    fn a_failed_flush_ends_the_session() {
        let status = |code| with_length(&[&[101], &FLUSH[..], &[0, 0, 0, code]].concat());
        assert!(pass_replies(&mut &status(0)[..], &mut Vec::new(), None).is_ok());
        assert!(pass_replies(&mut &status(4)[..], &mut Vec::new(), None).is_err());
    }

    proptest! {
        #[test]
        fn all_other_packets_pass_unchanged(packets: Vec<(u8, Vec<u8>)>) {
            let packet = |(kind, rest): &(u8, Vec<u8>)| with_length(&[&[kind % 8, 0, 0, 0, 1], &rest[..]].concat());
            let stream: Vec<_> = packets.iter().flat_map(packet).collect();
            let mut sent = Vec::new();
            pass_requests(&mut &stream[..], &mut sent).unwrap();
            let mut rest = &sent[..];
            let own = std::iter::from_fn(|| Packet::read(&mut rest)).filter(|packet| packet.kind() != EXTENDED);
            prop_assert_eq!(&Vec::from_iter(own.flat_map(|packet| packet.0)), &stream);
            let mut answered = Vec::new();
            pass_replies(&mut &stream[..], &mut answered, Some(0)).unwrap();
            prop_assert_eq!(answered, stream);
        }
    }
}
