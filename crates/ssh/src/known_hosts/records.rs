//! Reads the lines of known_hosts files and collects what they say about one host. Pure functions.

use std::fmt;
use std::path::{Path, PathBuf};

use russh::keys::{Algorithm, Certificate, PublicKey, parse_public_key_base64};

use super::Names;
use super::pattern::field_matches;
use crate::host_key::fingerprint;

/// What known_hosts files say about one host, in the order of the files.
#[derive(Debug, Clone, Default)]
pub(crate) struct HostRecords(Vec<Record>);

#[derive(Debug, Clone)]
struct Record {
    place: KnownLine,
    marker: Option<Marker>,
    key: PublicKey,
    /// Whether the line is for the host's name without its port.
    is_bare: bool,
}

/// A line of a known_hosts file, counted from 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KnownLine {
    pub(crate) path: PathBuf,
    pub(crate) line: usize,
}

impl fmt::Display for KnownLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.path.display(), self.line)
    }
}

/// What the records say about a key that the host offers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// This key is recorded for this host.
    Known,
    /// Nothing is recorded that this key could contradict.
    Unknown,
    /// Other keys are recorded for this host, but not this one.
    ///
    /// A key of another algorithm counts as changed too, as in OpenSSH. Otherwise somebody who intercepts the
    /// connection could offer an algorithm that was never recorded, and pass for a new host.
    Changed { place: KnownLine, recorded: Algorithm },
    /// This key is recorded as revoked.
    Revoked(KnownLine),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Marker {
    CertAuthority,
    Revoked,
}

impl HostRecords {
    /// What `text`, the content of a known_hosts file, says about a host. Invalid lines are skipped, as in OpenSSH: the
    /// file is shared with other programs.
    pub(crate) fn find(text: &str, names: &Names) -> Self {
        let of = |(name, is_bare)| {
            text.split('\n').zip(1..).filter_map(move |(line, number)| {
                // Some editors begin a file with a byte-order mark.
                let entry = split(line.trim_start_matches('\u{feff}'));
                // The name is checked first: decoding a key costs more than comparing names.
                let (marker, _, key) = entry.filter(|(_, hosts, _)| field_matches(hosts, name))?;
                Record::new(number, marker, key, is_bare)
            })
        };
        let bare = names.bare.as_deref().map(|name| (name, true));
        Self([(names.own(), false)].into_iter().chain(bare).flat_map(of).collect())
    }

    /// What `text`, a list of keys with one per line, revokes for all hosts.
    pub(crate) fn revocations(text: &str) -> Self {
        let record =
            |(line, number): (&str, _)| Record::new(number, Some(Marker::Revoked), line.trim(), false);
        Self(text.lines().zip(1..).filter_map(record).collect())
    }

    /// Adds the records of the file at `path`.
    pub(super) fn add(&mut self, path: &Path, mut file: Self) {
        file.0.iter_mut().for_each(|record| record.place.path = path.to_owned());
        self.0.extend(file.0);
    }

    /// What the records say about `key`. The name without a port can confirm or revoke a key, but not contradict it:
    /// another port may lead to another machine behind the same address.
    pub(crate) fn judge(&self, key: &PublicKey) -> Verdict {
        if let Some(place) = self.revoked(key) {
            return Verdict::Revoked(place);
        }
        let (bare, own): (Vec<_>, Vec<_>) = self.marked(None).partition(|record| record.is_bare);
        if (if own.is_empty() { &bare } else { &own }).iter().any(|record| same(&record.key, key)) {
            return Verdict::Known;
        }
        // If there are several, report the one with the same algorithm: that is the line to replace.
        match own.iter().find(|record| record.key.algorithm() == key.algorithm()).or(own.first()) {
            Some(Record { place, key, .. }) => {
                Verdict::Changed { place: place.clone(), recorded: key.algorithm() }
            }
            None => Verdict::Unknown,
        }
    }

    /// The algorithms of the recorded keys. The host is asked for these first.
    pub(crate) fn algorithms(&self) -> impl Iterator<Item = Algorithm> {
        self.marked(None).map(|record| record.key.algorithm())
    }

    /// The recorded keys, as `ssh-keygen -l` prints them.
    pub(crate) fn fingerprints(&self) -> Vec<String> {
        self.marked(None).map(|record| fingerprint(&record.key)).collect()
    }

    /// Where `key` is revoked. It may be the key of a host or of an authority.
    pub(crate) fn revoked(&self, key: &PublicKey) -> Option<KnownLine> {
        self.place(Marker::Revoked, |revoked| same(revoked, key))
    }

    /// Where the authority that signed `certificate` is trusted for this host.
    pub(crate) fn authority_of(&self, certificate: &Certificate) -> Option<KnownLine> {
        self.place(Marker::CertAuthority, |key| key.key_data() == certificate.signature_key())
    }

    /// Where any certificate authority is trusted for this host.
    pub(crate) fn authority(&self) -> Option<KnownLine> {
        self.place(Marker::CertAuthority, |_| true)
    }

    fn place(&self, marker: Marker, fits: impl Fn(&PublicKey) -> bool) -> Option<KnownLine> {
        self.marked(Some(marker)).find(|record| fits(&record.key)).map(|record| record.place.clone())
    }

    fn marked(&self, marker: Option<Marker>) -> impl Iterator<Item = &Record> {
        self.0.iter().filter(move |record| record.marker == marker)
    }
}

impl Record {
    fn new(line: usize, marker: Option<Marker>, key: &str, is_bare: bool) -> Option<Self> {
        let place = KnownLine { path: "known_hosts".into(), line };
        Some(Self { place, marker, key: parse_key(key)?, is_bare })
    }
}

/// `text` without the records of `keys` for `name`. Patterns stay, because they also apply to other hosts.
pub(crate) fn without(text: &str, name: &str, keys: &[PublicKey]) -> String {
    let rest = |line: &str| {
        let Some((None, hosts, key)) = split(line.trim_end_matches('\n')) else {
            return Some(line.to_owned());
        };
        let goes = parse_key(key).is_some_and(|key| keys.iter().any(|other| same(other, &key)));
        if !goes || !field_matches(hosts, name) {
            return Some(line.to_owned());
        }
        let others = |host: &&str| !host.starts_with("|1|") && !host.eq_ignore_ascii_case(name);
        let left: Vec<&str> = hosts.split(',').filter(others).collect();
        (!left.is_empty()).then(|| line.replacen(hosts, &left.join(","), 1))
    };
    text.split_inclusive('\n').filter_map(rest).collect()
}

/// Ignores the comments of the keys.
fn same(a: &PublicKey, b: &PublicKey) -> bool {
    a.key_data() == b.key_data()
}

/// Marker, hosts field, and the rest (key type, key, comment).
fn split(line: &str) -> Option<(Option<Marker>, &str, &str)> {
    let line = line.trim_matches([' ', '\t', '\r']);
    if line.is_empty() || line.starts_with('#') {
        return None;
    }
    let (first, rest) = field(line)?;
    let marker = match first {
        "@cert-authority" => Some(Marker::CertAuthority),
        "@revoked" => Some(Marker::Revoked),
        unknown if unknown.starts_with('@') => return None,
        hosts => return Some((None, hosts, rest)),
    };
    let (hosts, rest) = field(rest)?;
    Some((marker, hosts, rest))
}

/// The first field, and the text after it without leading blanks.
fn field(text: &str) -> Option<(&str, &str)> {
    let (first, rest) = text.split_once([' ', '\t'])?;
    Some((first, rest.trim_start_matches([' ', '\t'])))
}

/// `type base64 [comment]`; the type must be that of the key.
fn parse_key(text: &str) -> Option<PublicKey> {
    let (kind, rest) = field(text)?;
    let encoded = rest.split([' ', '\t']).next()?;
    let key = parse_public_key_base64(encoded).ok()?;
    (key.algorithm().as_str() == kind).then_some(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const ED1: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJdD7y3aLq454yWBdwLWbieU1ebz9/cu7/QEXn9OIeZJ";
    const ED2: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA6rWI3G1sz07DnfFlrouTcysQlj2P+jpNSOEWD9OJ3X";
    const EC: &str = "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBMxBTpMIGvo7CnordO7wP0QQRqpBwUjOLl4eMhfucfE1sjTYyK5wmTl1UqoSDS1PtRVTBdl+0+9pquFb46U7fwg=";

    fn key(line: &str) -> PublicKey {
        parse_key(line).expect("a key of the tests")
    }

    fn at(line: usize) -> KnownLine {
        KnownLine { path: "known_hosts".into(), line }
    }

    fn judge(text: &str, offered: &str) -> Verdict {
        HostRecords::find(text, &Names::only("pi")).judge(&key(offered))
    }

    #[test]
    fn verdicts() {
        let changed =
            |line, recorded: &str| Verdict::Changed { place: at(line), recorded: key(recorded).algorithm() };
        for (text, offered, expected) in [
            (String::new(), ED1, Verdict::Unknown),
            (format!("pi {ED1}\n"), ED1, Verdict::Known),
            (format!("pi {ED1}"), ED1, Verdict::Known),
            (format!("pi {ED1} a comment\r\n"), ED1, Verdict::Known),
            (format!(" \t pi \t {} \r\n", ED1.replace(' ', "\t ")), ED1, Verdict::Known),
            (format!("# pi {ED2}\n\n\npi {ED1}\n"), ED1, Verdict::Known),
            (format!("other {ED2}\n"), ED1, Verdict::Unknown),
            (format!("# note\n\npi {ED2}\n"), ED1, changed(3, ED2)),
            (format!("pi {ED2}\npi {ED1}\n"), ED1, Verdict::Known),
            (format!("pi {EC}\n"), ED1, changed(1, EC)),
            (format!("pi {EC}\npi {ED2}\n"), ED1, changed(2, ED2)),
            (format!("@revoked * {ED1}\npi {ED1}\n"), ED1, Verdict::Revoked(at(1))),
            (format!("@revoked * {ED2}\npi {ED1}\n"), ED1, Verdict::Known),
            (format!("@revoked * {ED2}\n"), ED1, Verdict::Unknown),
            (format!("@cert-authority * {ED1}\n"), ED1, Verdict::Unknown),
            (format!("@unheard-of pi {ED2}\n"), ED1, Verdict::Unknown),
            ("pi\npi ssh-ed25519\npi ssh-ed25519 AAAA\n".into(), ED1, Verdict::Unknown),
            (format!("pi {}\n", ED2.replace("ssh-ed25519", "ssh-rsa")), ED1, Verdict::Unknown),
        ] {
            assert_eq!(judge(&text, offered), expected, "{text:?}");
        }
    }

    #[test]
    fn algorithms_and_authorities_are_told() {
        let text = format!("pi {EC}\npi {ED1}\nother {ED2}\n@cert-authority p* {ED2}\n");
        let records = HostRecords::find(&text, &Names::only("pi"));
        let algorithms: Vec<_> = records.algorithms().collect();
        assert_eq!(algorithms, [key(EC).algorithm(), Algorithm::Ed25519]);
        assert_eq!(records.authority(), Some(at(4)));
        assert_eq!(HostRecords::find(&text, &Names::only("other")).authority(), None);
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_without_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..400), name in ".{0,12}") {
            let text = String::from_utf8_lossy(&bytes);
            HostRecords::find(&text, &Names::only(&name)).judge(&key(ED1));
        }

        #[test]
        fn near_misses_are_read_without_a_panic(fields in prop::collection::vec(
            prop_oneof!["[@|!*?,1\\[\\]: \t#a-z-]{0,8}", Just(ED1.to_owned()), Just("@revoked".to_owned()), Just("|1|".to_owned())], 0..6)) {
            HostRecords::find(&fields.join(" "), &Names::only("pi")).judge(&key(ED1));
        }

        #[test]
        fn a_recorded_key_is_known_whatever_stands_around_it(before in "[ -~\n]{0,80}", after in "[ -~\n]{0,80}") {
            let text = format!("{before}\npi {ED1}\n{after}");
            prop_assume!(!text.contains("@revoked"));
            prop_assert_eq!(judge(&text, ED1), Verdict::Known);
        }
    }
}
