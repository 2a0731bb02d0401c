//! Checks addresses and user names, by the same rules in the inventory and on the command line.

use std::net::IpAddr;

use super::check::is_word;
use super::typing::is_lookalike;

/// Whether a user can have this name. Allows many odd names, but no characters that are special in a shell or in
/// `user@host`.
pub(super) fn is_user_name(user: &str) -> bool {
    let odd = |c: char| {
        c.is_whitespace()
            || c.is_control()
            || is_lookalike(c)
            || is_wide(c)
            || "@:/'\"`$;&|<>(){}#,\\".contains(c)
    };
    !user.is_empty() && !user.starts_with('-') && !user.contains(odd)
}

/// Whether the character is a letter, digit or sign of ASCII as Asian keyboards type it in full width: `ｐｉ`.
fn is_wide(character: char) -> bool {
    ('\u{ff01}'..='\u{ff5e}').contains(&character)
}

/// What tells machines apart: address and port, in one spelling. The user's ssh configuration is not known here.
pub(super) fn machine(address: &str, port: Option<u16>) -> (String, u16) {
    (address.parse::<IpAddr>().map_or(address.to_lowercase(), |ip| ip.to_string()), port.unwrap_or(22))
}

/// What is wrong with an address, and the fix. None if the address is good.
pub(super) fn address_trouble(address: &str) -> Option<(&'static str, &'static str)> {
    const WANTED: &str = "write an IP address (`192.168.2.1`, `fd00::1`) or a host name";
    if let Ok(ip) = address.parse::<IpAddr>() {
        let nobody = ip.is_unspecified() || ip.is_multicast();
        return nobody.then_some(("is not the address of a machine", WANTED));
    }
    if address.contains('@') {
        return Some(("contains a user name", "write the user with the key `user:`"));
    }
    if address.starts_with('[') {
        return Some((
            "contains brackets",
            "write an IPv6 address without brackets, and the port with the key `port:`",
        ));
    }
    if address.contains('/') {
        return Some(("is a network or a path", "write the machine's own address, without `/`"));
    }
    if address.matches(':').count() == 1 {
        return Some(("contains a port", "write the port with the key `port:`"));
    }
    let label = |part: &str| is_word(part, "-_") && part.len() <= 63 && !part.starts_with('-');
    let name = address.trim_suffix('.');
    let number = name.rsplit('.').next().is_some_and(|last| last.chars().all(|c| c.is_ascii_digit()));
    (number || name.len() > 253 || !name.split('.').all(label))
        .then_some(("is neither an IP address nor a host name", WANTED))
}

/// Splits `2222/backup` or `2222:/backup`, which follows `HOST:` if somebody has put a port into the short form of scp.
pub(super) fn leading_port(path: &str) -> Option<(u16, &str)> {
    let (port, rest) = path.split_once(['/', ':'])?;
    Some((port.parse().ok()?, rest.trim_start_matches('/')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_that_only_look_right_are_in_no_user_name() {
        assert!(is_user_name("pi") && is_user_name("jürgen"));
        for copied in ["“pi”", "pi\u{200b}", "pi\u{a0}", "ｐｉ"] {
            assert!(!is_user_name(copied), "{copied}");
        }
    }

    #[test]
    fn addresses_are_ips_or_host_names() {
        for good in
            ["192.168.2.1", "fd00::1", "n1", "n1.lan", "pi_4.local", "Board-3.example.org.", "127.0.0.1"]
        {
            assert_eq!(address_trouble(good), None, "{good}");
        }
        for (bad, why) in [
            ("pi@n1", "user"),
            ("[fd00::1]", "brackets"),
            ("n1:2222", "port"),
            ("192.168.2.0/24", "network"),
            ("192.168.2.300", "neither"),
            ("192.168.2", "neither"),
            ("", "neither"),
            ("a..b", "neither"),
            ("-a", "neither"),
            ("a b", "neither"),
            ("0.0.0.0", "not the address"),
            ("::", "not the address"),
            ("224.0.0.1", "not the address"),
        ] {
            let trouble = address_trouble(bad).unwrap_or_else(|| panic!("{bad} passed"));
            assert!(trouble.0.contains(why), "{bad}: {}", trouble.0);
        }
    }
}
