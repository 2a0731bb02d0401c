//! The files in which a manager keeps the state of its swarm, and how to give the managers in them other addresses.
//! [`hold`] changes their objects too.
//!
//! Docker has no command for this: a manager keeps the address that it had when it joined, even after
//! `--force-new-cluster`. The addresses are in the entries of the log that add a manager, and in the snapshots. Raft
//! compares only the term and the index of an entry, so each manager can change its own files.
//!
//! The formats are those of etcd (`walpb`, `raftpb`, `snappb`) and of swarmkit (`api`). Their fields are named here by
//! their numbers.

pub mod hold;
pub(crate) mod protobuf;
pub mod secretbox;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use crc::{CRC_32_ISCSI, Crc};
use sha2::{Digest, Sha256};
use skep_docker::member_file::with_host;

use protobuf::{bytes, number, replace, with_bytes, with_number};

/// The record type for the manager that owns the log.
const OWNER: u64 = 1;
/// The record type for entries.
pub(crate) const ENTRY: u64 = 2;
/// The record type that begins a file, with the checksum of the files before it.
const CHECKSUM: u64 = 4;
/// The entry type that changes objects, such as nodes and tasks.
const OF_OBJECTS: u64 = 0;
/// The entry type that changes who is a manager.
pub(crate) const OF_MEMBERS: u64 = 1;
/// The algorithm of encrypted data, unless the engine is in FIPS mode.
const SECRETBOX: u64 = 1;

/// The length of a record and of its padding, from the eight bytes before it. The lowest 56 bits are the length. If the
/// highest bit is set, the lowest three bits of the highest byte count the padding.
pub(crate) fn frame_lengths(head: [u8; 8]) -> (u64, u64) {
    let head = u64::from_le_bytes(head);
    (head & ((1 << 56) - 1), if head >> 63 == 1 { (head >> 56) & 7 } else { 0 })
}

fn frame(record: &[u8]) -> Vec<u8> {
    let padding = record.len().next_multiple_of(8) - record.len();
    let mark = if padding > 0 { (0x80 | padding as u64) << 56 } else { 0 };
    [&(record.len() as u64 | mark).to_le_bytes(), record, &[0; 7][..padding]].concat()
}

/// CRC-32C of `data`, continued from the checksum of what came before.
fn checksum(before: u32, data: &[u8]) -> u32 {
    static CRC: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);
    let mut digest = CRC.digest_with_initial((!before).reverse_bits());
    digest.update(data);
    digest.finalize()
}

/// Changes the addresses in the files of one manager. Each method returns None if a file is damaged, or if no key fits.
pub struct Readdresser<'a> {
    /// The keys of the log. There are two while the key is being replaced.
    keys: Vec<Vec<u8>>,
    /// The addresses by node ID.
    managers: &'a BTreeMap<String, IpAddr>,
    /// The checksums of the old and of the new log so far.
    sums: Option<(u32, u32)>,
    /// The last entry that a snapshot replaces. Up to there, the engine reads none, and they may have a key that is gone.
    covered: u64,
    /// None if all objects stay as they are.
    objects: Option<&'a hold::Hold<'a>>,
}

impl<'a> Readdresser<'a> {
    /// `key_file` is the text of the manager's `swarm-node.key`, without a lock.
    pub fn new(key_file: &str, managers: &'a BTreeMap<String, IpAddr>) -> Self {
        let key = |line: &str| {
            let (_, header) = line.split_once(": ").filter(|(name, _)| name.starts_with("raft-dek"))?;
            bytes(&STANDARD.decode(header.trim()).ok()?, 2).map(<[u8]>::to_vec)
        };
        Self {
            keys: key_file.lines().filter_map(key).collect(),
            managers,
            sums: None,
            covered: 0,
            objects: None,
        }
    }

    /// The next file of the log. A last record that a power cut has left incomplete is dropped, as the engine does.
    pub fn segment(&mut self, mut rest: &[u8]) -> Option<Vec<u8>> {
        let mut written = Vec::new();
        while let Some((head, after)) = rest.split_first_chunk().filter(|(head, _)| **head != [0; 8]) {
            let (length, padding) = frame_lengths(*head);
            let record = after.get(..usize::try_from(length).ok()?);
            rest = after.get(usize::try_from(length + padding).ok()?..).unwrap_or_default();
            let Some(record) = record.filter(|record| self.is_whole(record)) else { break };
            written.extend(frame(&self.record(record)?));
        }
        rest.iter().all(|byte| *byte == 0).then_some(written)
    }

    fn is_whole(&self, record: &[u8]) -> bool {
        let sum = |(old, _)| u64::from(checksum(old, bytes(record, 3).unwrap_or_default()));
        self.sums.map_or(number(record, 1) == CHECKSUM, |sums| sum(sums) == number(record, 2))
    }

    /// A record has a type, a checksum and data.
    fn record(&mut self, record: &[u8]) -> Option<Vec<u8>> {
        let (kind, old) = (number(record, 1), u32::try_from(number(record, 2)).ok()?);
        let data = match (kind, bytes(record, 3)) {
            (OWNER, Some(member)) => Some(self.member(member)?),
            (ENTRY, Some(entry)) => Some(self.entry(entry)?),
            (_, data) => data.map(<[u8]>::to_vec),
        };
        let new = self.sums.map_or(old, |(_, new)| checksum(new, data.as_deref().unwrap_or_default()));
        self.sums = Some((old, new));
        let data = data.map(|data| with_bytes(3, &data)).unwrap_or_default();
        Some([with_number(1, kind), with_number(2, new.into()), data].concat())
    }

    /// An entry has a type, a term, an index and data.
    fn entry(&self, entry: &[u8]) -> Option<Vec<u8>> {
        let with_address = |change: &[u8]| replace(change, 4, |member| self.member(member));
        let changed = match (number(entry, 1), self.objects) {
            (OF_MEMBERS, _) => replace(entry, 4, |sealed| self.inside(sealed, with_address)),
            (OF_OBJECTS, Some(objects)) => {
                replace(entry, 4, |sealed| self.inside(sealed, |request| objects.request(request)))
            }
            _ => Some(entry.to_vec()),
        };
        if changed.is_none() && number(entry, 3) <= self.covered {
            return Some(entry.to_vec());
        }
        changed
    }

    /// The state in a snapshot has a version, the managers and the objects.
    fn state(&self, state: &[u8]) -> Option<Vec<u8>> {
        let state = replace(state, 2, |members| replace(members, 1, |member| self.member(member)))?;
        match self.objects {
            Some(objects) => replace(&state, 3, |store| objects.store(store)),
            None => Some(state),
        }
    }

    /// A snapshot, before the log. One with a wrong checksum stays as it is, because the engine does not use it.
    pub fn snapshot(&mut self, file: &[u8]) -> Option<Vec<u8>> {
        let Some(old) = bytes(file, 2).filter(|data| u64::from(checksum(0, data)) == number(file, 1)) else {
            return Some(file.to_vec());
        };
        let new = replace(old, 1, |sealed| self.inside(sealed, |state| self.state(state)))?;
        self.covered = number(bytes(old, 2)?, 2);
        Some([with_number(1, checksum(0, &new).into()), with_bytes(2, &new)].concat())
    }

    /// A member has a raft ID, a node ID and an address. It keeps its port.
    fn member(&self, member: &[u8]) -> Option<Vec<u8>> {
        let id = String::from_utf8_lossy(bytes(member, 2).unwrap_or_default());
        let Some(ip) = self.managers.get(&*id) else { return Some(member.to_vec()) };
        replace(member, 3, |old| Some(with_host(&String::from_utf8_lossy(old), *ip).into_bytes()))
    }

    /// Changes encrypted data. They have an algorithm, the data and a nonce.
    fn inside(&self, sealed: &[u8], change: impl Fn(&[u8]) -> Option<Vec<u8>>) -> Option<Vec<u8>> {
        let (data, nonce) = (bytes(sealed, 2).filter(|_| number(sealed, 1) == SECRETBOX)?, bytes(sealed, 3)?);
        let (key, old) = self.keys.iter().find_map(|key| Some((key, secretbox::open(data, nonce, key)?)))?;
        let new = change(&old)?;
        if new == old {
            return Some(sealed.to_vec());
        }
        // A nonce must never be used for other data.
        let nonce = &Sha256::new().chain_update(nonce).chain_update(key).chain_update(&new).finalize()[..24];
        let data = secretbox::seal(&new, nonce, key)?;
        Some([with_number(1, SECRETBOX), with_bytes(2, &data), with_bytes(3, nonce)].concat())
    }
}
