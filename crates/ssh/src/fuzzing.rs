//! The fuzz target of this crate.

use crate::known_hosts::{HostRecords, Names, Verdict, line};

/// An ed25519 public key that no host has.
const KEY: &str = "AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

/// A first line with a host and its port, then a known_hosts file.
pub fn known_hosts(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (first, file) = text.split_once('\n').unwrap_or((&text, ""));
    let (host, port) = first.rsplit_once(' ').unwrap_or((first, "22"));
    let port = port.parse().unwrap_or(22);
    let Ok(key) = russh::keys::parse_public_key_base64(KEY) else { unreachable!("the key is a key") };
    let names = Names::of(host, port, None);
    let before = HostRecords::find(file, &names);
    let verdict = before.judge(&key);
    before.algorithms().for_each(drop);
    before.authority();
    HostRecords::revocations(file);
    // If the name can be that of a host, the line that skep adds for it must be found again.
    let plain = |c: char| c.is_ascii_alphanumeric() || ".:-".contains(c);
    if verdict == Verdict::Unknown && !host.is_empty() && host.chars().all(plain) {
        let more = format!("{file}{}", line(names.own(), &key, !file.is_empty() && !file.ends_with('\n')));
        assert_eq!(HostRecords::find(&more, &names).judge(&key), Verdict::Known, "{more}");
    }
}
