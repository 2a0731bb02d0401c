//! Reads the end of a manager's raft log. If no manager is the leader, the one with the longest log has lost the least.
//!
//! The log has etcd's format: frames with an eight-byte length and a protobuf record. swarmkit encrypts the data of an
//! entry, but not its term and index.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::host::entries;
use crate::raft::protobuf::{bytes, number};
use crate::raft::{ENTRY, OF_MEMBERS, frame_lengths};

/// The last entry of a raft log. Terms are compared first, as in Raft.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogEnd {
    /// The term of the leader that wrote the entry.
    pub term: u64,
    /// The position of the entry in the log.
    pub index: u64,
    /// The position of the entry that last changed who is a manager, as far as it is decided. 0 if it is not in the log.
    pub members: u64,
}

/// The record type for what the manager knows to be decided.
const STATE: u64 = 3;

/// How many bytes of a record to read: enough for its type, its checksum, and the term and index of an entry.
const HEAD: usize = 64;

/// Reads the end of the log in `folder`. None if the log does not exist or has no entries.
pub(super) fn end(folder: &Path) -> Option<LogEnd> {
    let mut segments = entries(folder);
    segments.retain(|path| path.extension().is_some_and(|end| end == "wal"));
    segments.sort_unstable();
    let mut log = Log::default();
    // The engine may remove an old segment meanwhile.
    for segment in segments.into_iter().filter_map(|segment| File::open(segment).ok()) {
        log.read(BufReader::new(segment));
    }
    log.end()
}

#[derive(Default)]
struct Log {
    last: Option<LogEnd>,
    /// The entries that change who is a manager.
    members: Vec<u64>,
    /// The last entry that is known to be decided.
    decided: u64,
}

impl Log {
    /// Reads one segment. Reading stops at the end of the log: at the zeros after it, or at an incomplete record.
    fn read(&mut self, mut segment: impl Read + Seek) {
        while let Ok(Some(record)) = next_record(&mut segment) {
            self.add(&record);
        }
    }

    /// Adds a record. All fields of interest are numbers.
    fn add(&mut self, record: &[u8]) {
        let Some(data) = bytes(record, 3) else { return };
        // An entry has a type, a term and an index. The third number of a state is the decided index.
        let index = number(data, 3);
        match number(record, 1) {
            STATE => self.decided = index,
            ENTRY if index > 0 => {
                self.last = Some(LogEnd { term: number(data, 2), index, members: 0 });
                if number(data, 1) == OF_MEMBERS {
                    self.members.push(index);
                }
            }
            _ => {}
        }
    }

    fn end(self) -> Option<LogEnd> {
        let members = self.members.into_iter().rfind(|index| *index <= self.decided);
        self.last.map(|last| LogEnd { members: members.unwrap_or_default(), ..last })
    }
}

/// The beginning of the next record. None at the end of the log.
fn next_record(segment: &mut (impl Read + Seek)) -> io::Result<Option<Vec<u8>>> {
    let mut length = [0; 8];
    segment.read_exact(&mut length)?;
    let (length, padding) = frame_lengths(length);
    if length == 0 {
        return Ok(None);
    }
    let head = usize::try_from(length).unwrap_or(HEAD).min(HEAD);
    let mut record = vec![0; head];
    segment.read_exact(&mut record)?;
    let rest = i64::try_from(length - head as u64 + padding).map_err(|_| io::ErrorKind::InvalidData)?;
    segment.seek_relative(rest)?;
    Ok(Some(record))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Cursor;

    use proptest::prelude::*;

    use super::*;

    fn number(mut value: u64) -> Vec<u8> {
        let mut bytes = Vec::new();
        while value >= 0x80 {
            bytes.push((value & 0x7f) as u8 | 0x80);
            value >>= 7;
        }
        bytes.push(value as u8);
        bytes
    }

    /// A frame as etcd writes it, padded to eight bytes.
    fn frame(kind: u64, data: &[u8]) -> Vec<u8> {
        let record =
            [vec![0x08], number(kind), vec![0x10, 7, 0x1a], number(data.len() as u64), data.to_vec()];
        let record = record.concat();
        let padding = (8 - record.len() % 8) % 8;
        let padded = if padding > 0 { (0x80 | padding as u64) << 56 } else { 0 };
        let length = record.len() as u64 | padded;
        [length.to_le_bytes().to_vec(), record, vec![0; padding]].concat()
    }

    fn written(term: u64, index: u64, size: usize) -> Vec<u8> {
        entry(0, term, index, size)
    }

    fn entry(kind: u8, term: u64, index: u64, size: usize) -> Vec<u8> {
        let data = [
            vec![0x08, kind, 0x10],
            number(term),
            vec![0x18],
            number(index),
            vec![0x22],
            number(size as u64),
        ];
        frame(ENTRY, &[data.concat(), vec![0xff; size]].concat())
    }

    fn last_entry(segment: Cursor<impl AsRef<[u8]>>) -> Option<LogEnd> {
        let mut log = Log::default();
        log.read(segment);
        log.end()
    }

    #[test]
    fn only_decided_changes_of_members_count() {
        let state = |decided: u8| frame(STATE, &[0x08, 2, 0x10, 0, 0x18, decided]);
        let log = [entry(1, 1, 1, 9), written(1, 2, 9), entry(1, 2, 3, 9), state(3), entry(1, 2, 4, 9)];
        let members = |log: &[Vec<u8>]| last_entry(Cursor::new(log.concat())).map(|end| end.members);
        assert_eq!(members(&log), Some(3));
        assert_eq!(members(&log[..3]), Some(0));
    }

    #[test]
    fn the_last_entry_counts_whatever_follows_it() {
        let (state, zeros) = (frame(3, &[0x08, 9, 0x10, 0, 0x18, 4]), vec![0; 4096]);
        let log = [written(2, 3, 10), written(2, 4, 70_000), written(3, 5, 0), state, zeros].concat();
        assert_eq!(last_entry(Cursor::new(&log)), Some(LogEnd { term: 3, index: 5, members: 0 }));
        assert_eq!(
            last_entry(Cursor::new(&log[..9000])),
            Some(LogEnd { term: 2, index: 4, members: 0 }),
            "torn"
        );
        assert_eq!(last_entry(Cursor::new(vec![0; 64])), None);
    }

    #[test]
    fn a_segment_without_entries_leaves_it_to_the_one_before() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        assert_eq!(end(&folder.path().join("none")), None);
        for (name, text) in
            [("0-0.wal", written(1, 8, 3)), ("1-9.wal", frame(4, &[1])), ("9.tmp", written(9, 9, 1))]
        {
            fs::write(folder.path().join(name), text).expect("a file");
        }
        assert_eq!(end(folder.path()), Some(LogEnd { term: 1, index: 8, members: 0 }));
    }

    proptest! {
        #[test]
        fn any_bytes_end(bytes in any::<Vec<u8>>()) {
            let _ = last_entry(Cursor::new(bytes));
        }

        #[test]
        fn any_entry_is_read(term in 1_u64.., index in 1_u64.., size in 0_usize..300) {
            prop_assert_eq!(last_entry(Cursor::new(written(term, index, size))), Some(LogEnd { term, index, members: 0 }));
        }
    }
}
