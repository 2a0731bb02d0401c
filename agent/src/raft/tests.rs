use std::net::SocketAddr;

use proptest::prelude::*;

use super::*;

const KEY: [u8; 32] = [7; 32];

fn key_file() -> String {
    format!(
        "-----BEGIN PRIVATE KEY-----\nkek-version: 0\nraft-dek: {}\n",
        STANDARD.encode(with_bytes(2, &KEY))
    )
}

fn sealed(data: &[u8]) -> Vec<u8> {
    let data = secretbox::seal(data, &[1; 24], &KEY).unwrap();
    [with_number(1, SECRETBOX), with_bytes(2, &data), with_bytes(3, &[1; 24])].concat()
}

fn opened(sealed: &[u8]) -> Vec<u8> {
    secretbox::open(bytes(sealed, 2).unwrap(), bytes(sealed, 3).unwrap(), &KEY).unwrap()
}

fn member(id: &str, address: &str) -> Vec<u8> {
    [with_number(1, 9), with_bytes(2, id.as_bytes()), with_bytes(3, address.as_bytes())].concat()
}

/// Two files. Each adds a manager, and has an entry with `other`.
fn log(other: &[u8]) -> [Vec<u8>; 2] {
    let mut sum = 77;
    ["a", "b"].map(|id| {
        let joins = [
            with_number(1, OF_MEMBERS),
            with_number(3, 5),
            with_bytes(4, &sealed(&with_bytes(4, &member(id, "10.0.0.1:7")))),
        ];
        let first = frame(&[with_number(1, CHECKSUM), with_number(2, u64::from(sum))].concat());
        let entries = [joins.concat(), with_bytes(4, other)].map(|entry| {
            sum = checksum(sum, &entry);
            frame(&[with_number(1, ENTRY), with_number(2, sum.into()), with_bytes(3, &entry)].concat())
        });
        [first, entries.concat()].concat()
    })
}

fn moved(files: &[Vec<u8>], id: &str, ip: IpAddr) -> Option<Vec<Vec<u8>>> {
    let managers = [(id.to_owned(), ip)].into();
    let mut readdresser = Readdresser::new(&key_file(), &managers);
    files.iter().map(|file| readdresser.segment(file)).collect()
}

/// The address in the second record of a file.
fn address(file: &[u8]) -> String {
    let skip = |at: usize| frame_lengths(file[at..at + 8].try_into().unwrap());
    let second = 8 + (skip(0).0 + skip(0).1) as usize;
    let entry = bytes(&file[second + 8..][..skip(second).0 as usize], 3).unwrap();
    let change = opened(bytes(entry, 4).unwrap());
    String::from_utf8(bytes(bytes(&change, 4).unwrap(), 3).unwrap().to_vec()).unwrap()
}

#[test]
fn the_checksum_is_crc_32c_and_goes_on() {
    assert_eq!(checksum(checksum(0, b"1234"), b"56789"), 0xe306_9283);
}

#[test]
fn only_an_incomplete_last_record_is_dropped() {
    let ([first, last], ip) = (log(b"other data"), [10, 0, 0, 2].into());
    let torn = [&last[..last.len() - 12], &[0; 64]].concat();
    let kept = moved(&[first.clone(), torn], "c", ip).unwrap();
    assert!(last.starts_with(&kept[1]) && kept[1].len() < last.len() && address(&kept[1]) == "10.0.0.1:7");
    let mut damaged = last;
    damaged[40] ^= 1;
    assert_eq!(moved(&[first.clone(), damaged], "c", ip), None);
    assert_eq!(Readdresser::new("raft-dek: EgEB", &BTreeMap::new()).segment(&first), None, "another key");
    let none = BTreeMap::new();
    let mut after_snapshot = Readdresser { covered: 5, ..Readdresser::new("raft-dek: EgEB", &none) };
    assert_eq!(after_snapshot.segment(&first), Some(first));
}

#[test]
fn a_snapshot_gets_the_address_and_keeps_its_store() {
    let state = |address| {
        let members = [with_bytes(1, &member("a", address)), with_bytes(1, &member("b", "10.0.0.1:7"))];
        [with_bytes(2, &members.concat()), with_bytes(3, b"store")].concat()
    };
    let data = [with_bytes(1, &sealed(&state("10.0.0.9:2377"))), with_bytes(2, b"index")].concat();
    let file = [with_number(1, checksum(0, &data).into()), with_bytes(2, &data)].concat();
    let managers = [("a".to_owned(), "fd00::1".parse().unwrap())].into();
    let file = Readdresser::new(&key_file(), &managers).snapshot(&file).unwrap();
    let data = bytes(&file, 2).unwrap();
    assert_eq!((number(&file, 1), bytes(data, 2)), (checksum(0, data).into(), Some(&b"index"[..])));
    assert_eq!(opened(bytes(data, 1).unwrap()), state("[fd00::1]:2377"));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: prop::test_runner::RngSeed::Fixed(62), ..Default::default() })]

    #[test]
    fn one_manager_moves_and_a_second_run_changes_nothing(other: Vec<u8>, ip: IpAddr, zeros in 0..40_usize) {
        let old = log(&other).map(|file| [file, vec![0; zeros]].concat());
        let new = moved(&old, "a", ip).unwrap();
        prop_assert_eq!([address(&new[0]), address(&new[1])], [SocketAddr::new(ip, 7).to_string(), "10.0.0.1:7".into()]);
        prop_assert_eq!(moved(&new, "a", ip), Some(new));
        prop_assert_eq!(moved(&old, "c", ip), Some(log(&other).to_vec()));
    }

    #[test]
    fn damaged_files_cause_no_panic(at: prop::sample::Index, noise: Vec<u8>) {
        let [file, _] = log(b"other");
        let file = [&file[..at.index(file.len())], &noise].concat();
        let _ = Readdresser::new(&key_file(), &BTreeMap::new()).snapshot(&file);
        let kept = moved(std::slice::from_ref(&file), "c", [10, 0, 0, 2].into());
        prop_assert!(kept.is_none_or(|kept| kept[0].len() <= file.len() + 8));
    }
}
