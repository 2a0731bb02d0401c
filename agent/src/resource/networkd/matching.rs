//! Finds the `.network` file that systemd-networkd applies to the interfaces of containers; see systemd.network(5).

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::host::{Host, text};

/// The directories with `.network` files. A file hides those of the same name in later directories.
const FOLDERS: [&str; 5] = [
    "/etc/systemd/network",
    "/run/systemd/network",
    "/usr/local/lib/systemd/network",
    "/usr/lib/systemd/network",
    "/lib/systemd/network",
];

/// Interfaces that Docker makes: name, type and kind, as `networkctl` shows them.
const INTERFACES: [(&str, &str, &str); 4] = [
    ("docker0", "bridge", "bridge"),
    ("docker_gwbridge", "bridge", "bridge"),
    ("br-0123456789ab", "bridge", "bridge"),
    ("veth0123abc", "ether", "veth"),
];

/// The first file by which systemd-networkd configures any of [`INTERFACES`].
pub(super) fn taken_by(host: &Host) -> Option<PathBuf> {
    let files: Vec<(PathBuf, NetworkFile)> = files(host)
        .into_values()
        .map(|path| (path.clone(), NetworkFile::parse(&text(host, &path.to_string_lossy()))))
        .collect();
    INTERFACES.iter().find_map(|interface| {
        let (path, file) = files.iter().find(|(_, file)| file.applies_to(interface))?;
        (!file.unmanaged).then(|| path.clone())
    })
}

/// The `.network` files by name, in the order in which systemd-networkd tries them.
fn files(host: &Host) -> BTreeMap<String, PathBuf> {
    let mut files = BTreeMap::new();
    for folder in FOLDERS {
        for name in host.names(folder).unwrap_or_default() {
            if name.ends_with(".network") {
                files.entry(name).or_insert_with_key(|name| PathBuf::from(folder).join(name));
            }
        }
    }
    files
}

/// What a `.network` file says about the interfaces that it is for.
#[derive(Debug, Default, PartialEq)]
struct NetworkFile {
    /// The keys of `[Match]`, with all their values.
    conditions: BTreeMap<String, Vec<String>>,
    /// Whether systemd-networkd leaves these interfaces alone.
    unmanaged: bool,
    /// Whether the file has a `[Match]` section. Without it, the file applies to no interface.
    matches: bool,
}

impl NetworkFile {
    fn parse(text: &str) -> Self {
        let mut file = Self::default();
        let mut section = "";
        for line in text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])) {
            if let Some(name) = line.strip_circumfix('[', ']') {
                section = name;
                file.matches |= name == "Match";
            }
            let Some((key, value)) = line.split_once('=') else { continue };
            let (key, value) = (key.trim(), value.trim());
            match section {
                "Match" if value.is_empty() => drop(file.conditions.remove(key)),
                "Match" => {
                    let values = file.conditions.entry(key.to_owned()).or_default();
                    values.extend(value.split_whitespace().map(str::to_owned));
                }
                "Link" if key == "Unmanaged" => {
                    file.unmanaged =
                        ["1", "yes", "true", "on"].iter().any(|yes| yes.eq_ignore_ascii_case(value));
                }
                _ => {}
            }
        }
        file
    }

    fn applies_to(&self, (name, kind_of_link, kind): &(&str, &str, &str)) -> bool {
        self.matches
            && self.conditions.iter().all(|(key, patterns)| match key.as_str() {
                "Name" => fits(patterns, name),
                "Type" => fits(patterns, kind_of_link),
                "Kind" | "Driver" => fits(patterns, kind),
                // Conditions of the host. systemd's own files are for containers, others are for the host that has them.
                "Host" | "Virtualization" | "KernelCommandLine" | "KernelVersion" | "Architecture" => {
                    patterns.first().is_none_or(|first| first != "container")
                }
                // Hardware addresses, paths and properties, which interfaces of containers do not have in common.
                _ => false,
            })
    }
}

/// Whether a value fits one of the patterns. `!` before the first one inverts the result.
fn fits(patterns: &[String], value: &str) -> bool {
    let is_inverted = patterns.first().is_some_and(|first| first.starts_with('!'));
    let mut patterns = patterns.iter().map(|pattern| pattern.trim_prefix('!'));
    patterns.any(|pattern| fits_pattern(pattern.as_bytes(), value.as_bytes())) != is_inverted
}

/// Compares a value with a pattern of glob(7). Tries the last `*` again with one more character, so the time is at most
/// the product of both lengths.
pub(super) fn fits_pattern(pattern: &[u8], value: &[u8]) -> bool {
    let (mut at, mut from) = (0, 0);
    let mut star: Option<(usize, usize)> = None;
    while from < value.len() {
        match one(&pattern[at..], value[from]) {
            Some(_) if pattern[at] == b'*' => {
                star = Some((at, from));
                at += 1;
            }
            Some(length) => (at, from) = (at + length, from + 1),
            None => {
                let Some((place, begun)) = star else { return false };
                star = Some((place, begun + 1));
                (at, from) = (place + 1, begun + 1);
            }
        }
    }
    pattern[at..].iter().all(|rest| *rest == b'*')
}

/// The length of the first part of a pattern, if this character fits it.
fn one(pattern: &[u8], character: u8) -> Option<usize> {
    match pattern {
        [b'*' | b'?', ..] => Some(1),
        [b'[', rest @ ..] => match rest.iter().skip(1).position(|end| *end == b']') {
            Some(end) => in_class(&rest[..=end], character).then_some(end + 3),
            None => (character == b'[').then_some(1),
        },
        [literal, ..] => (*literal == character).then_some(1),
        [] => None,
    }
}

/// Whether a character is in a class such as `0-9a-f` or `!x`.
fn in_class(class: &[u8], character: u8) -> bool {
    let (class, is_inverted) = match class {
        [b'!' | b'^', rest @ ..] if !rest.is_empty() => (rest, true),
        class => (class, false),
    };
    let mut rest = class;
    let mut found = false;
    while let [first, after @ ..] = rest {
        match after {
            [b'-', last, beyond @ ..] => {
                found |= (*first..=*last).contains(&character);
                rest = beyond;
            }
            _ => {
                found |= *first == character;
                rest = after;
            }
        }
    }
    found != is_inverted
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::host::tests::host;

    /// Files with their texts, and the one that takes the interfaces.
    type Case<'a> = (&'a [(&'a str, &'a str)], Option<&'a str>);

    #[test]
    fn files_of_images_and_of_users() {
        let netplan = "/run/systemd/network/10-netplan-all-eth-interfaces.network";
        let own = "/etc/systemd/network/05-own.network";
        let table: &[Case<'_>] = &[
            (&[], None),
            (&[(netplan, "[Match]\nName=*\n\n[Network]\nDHCP=yes\n")], Some(netplan)),
            (&[(netplan, "[Match]\nName=e*\n\n[Network]\nDHCP=yes\n")], None),
            (&[(netplan, "[Match]\nType=ether\n[Network]\nDHCP=yes\n")], Some(netplan)),
            (&[(netplan, "[Match]\nMACAddress=02:00:00:00:00:01\n")], None),
            (&[(netplan, "[Match]\nName=!wl* lo\n")], Some(netplan)),
            (&[(netplan, "[Network]\nDHCP=yes\n")], None),
            (&[(netplan, "[Match]\n")], Some(netplan)),
            (&[(netplan, "[Match]\nVirtualization=container\nName=host0\n")], None),
            (
                &[
                    (netplan, "[Match]\nName=*\n"),
                    (own, "[Match]\nName=docker* br-* veth*\n[Link]\nUnmanaged=yes\n"),
                ],
                None,
            ),
            (
                &[(netplan, "[Match]\nName=*\n"), (own, "[Match]\nName=docker0\n[Link]\nUnmanaged=yes\n")],
                Some(netplan),
            ),
            (
                &[
                    ("/usr/lib/systemd/network/80-all.network", "[Match]\nName=*\n"),
                    ("/etc/systemd/network/80-all.network", ""),
                ],
                None,
            ),
        ];
        for (files, expected) in table {
            let (_root, host) = host(files);
            assert_eq!(taken_by(&host), expected.map(PathBuf::from), "{files:?}");
        }
    }

    #[test]
    fn patterns() {
        let table = [
            ("*", "docker0", true),
            ("docker?", "docker0", true),
            ("docker?", "docker", false),
            ("*0", "docker0", true),
            ("*er*0*", "docker0", true),
            ("br-[0-9a-f]*", "br-0123", true),
            ("br-[!0-9]*", "br-0123", false),
            ("br-[0-9a-f]", "br-lan", false),
            ("[ab", "[ab", true),
            ("[]a]", "]", true),
            ("", "", true),
            ("", "a", false),
        ];
        for (pattern, value, expected) in table {
            assert_eq!(fits_pattern(pattern.as_bytes(), value.as_bytes()), expected, "{pattern} {value}");
        }
    }

    proptest! {
        #[test]
        fn any_text_is_read(text in "(\\[Match\\]\n)?(Name=)?\\PC{0,40}", name in "\\PC{0,20}") {
            let file = NetworkFile::parse(&text);
            for interface in &INTERFACES {
                file.applies_to(interface);
            }
            fits_pattern(text.as_bytes(), name.as_bytes());
        }

        #[test]
        fn a_star_stands_for_anything(before in "[a-z]{0,5}", middle in "[a-z]{0,5}", after in "[a-z]{0,5}") {
            let value = format!("{before}{middle}{after}");
            let pattern = format!("{before}*{after}");
            prop_assert!(fits_pattern(pattern.as_bytes(), value.as_bytes()), "{} {}", pattern, value);
        }
    }
}
