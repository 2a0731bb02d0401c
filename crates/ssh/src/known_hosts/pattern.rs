//! Decides whether the first field of a known_hosts line applies to a host. Pure functions, after sshd(8),
//! "SSH_KNOWN_HOSTS FILE FORMAT".

use hmac::{Hmac, KeyInit, Mac};
use russh::keys::ssh_encoding::base64::{Base64, Encoding};
use sha1::Sha1;
use skep_base::glob::glob_matches;

/// The port whose hosts are recorded without a port.
const DEFAULT_PORT: u16 = 22;

/// The name under which a host is recorded: `host`, or `[host]:port` for ports other than 22.
pub(super) fn recorded_name(host: &str, port: u16) -> String {
    let host = host.to_ascii_lowercase();
    if port == DEFAULT_PORT { host } else { format!("[{host}]:{port}") }
}

/// Whether the hosts field `field` applies to `name`, which is in the form of [`recorded_name`].
pub(super) fn field_matches(field: &str, name: &str) -> bool {
    // `|1|salt|hash`, both in base64, is always one name and never a list.
    let Some(rest) = field.strip_prefix("|1|") else {
        return list_matches(field.to_ascii_lowercase().split(','), name);
    };
    let salt = rest.split_once('|').and_then(|(salt, _)| Base64::decode_vec(salt).ok());
    salt.is_some_and(|salt| hashed(name, &salt) == field)
}

/// The hosts field for `name`, hashed with `salt`.
pub(super) fn hashed(name: &str, salt: &[u8]) -> String {
    // HMAC takes keys of any length.
    let mac = Hmac::<Sha1>::new_from_slice(salt).expect("a key").chain_update(name);
    format!("|1|{}|{}", Base64::encode_string(salt), Base64::encode_string(&mac.finalize().into_bytes()))
}

/// Whether some pattern matches a name, and no pattern after a `!` does. ssh's configuration has such lists too.
pub(crate) fn list_matches<'p>(patterns: impl Iterator<Item = &'p str> + Clone, name: &str) -> bool {
    let matches = |pattern| glob_matches(pattern, name);
    let mut excluded = patterns.clone().filter_map(|pattern| pattern.strip_prefix('!'));
    let mut included = patterns.filter(|pattern| !pattern.starts_with('!'));
    included.any(matches) && !excluded.any(matches)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_lower_case_and_carry_a_port_only_away_from_22() {
        assert_eq!(recorded_name("Pi.Local", 22), "pi.local");
        assert_eq!(recorded_name("192.168.2.1", 2222), "[192.168.2.1]:2222");
        assert_eq!(recorded_name("::1", 22), "::1");
        assert_eq!(recorded_name("::1", 23), "[::1]:23");
    }

    #[test]
    fn lists_wildcards_and_negations() {
        for (field, name, expected) in [
            ("pi", "pi", true),
            ("pi", "pi2", false),
            ("PI", "pi", true),
            ("a,pi,b", "pi", true),
            ("pi*", "pi.local", true),
            ("*", "", true),
            ("", "pi", false),
            ("p?", "pi", true),
            ("p?", "p", false),
            ("*.local,!pi.local", "pi.local", false),
            ("!pi.local,*.local", "pi.local", false),
            ("*.local,!pi.local", "n1.local", true),
            ("!other", "pi", false),
            ("*a*a*a*b", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", false),
            ("192.168.2.*", "192.168.2.7", true),
            ("[192.168.2.7]:2222", "[192.168.2.7]:2222", true),
            ("[192.168.2.?]:*", "[192.168.2.7]:2222", true),
            ("192.168.2.7", "[192.168.2.7]:2222", false),
            ("[pi]:22", "pi", false),
        ] {
            assert_eq!(field_matches(field, name), expected, "{field} for {name}");
        }
    }

    #[test]
    fn hashed_names() {
        // Written by `ssh-keygen -H` for the name 192.168.2.1.
        let field = "|1|Nm0fKvmBSWeIEh6+0E9AVdV3cYw=|B8vTOFNokYHSaTlij235Ehd6vkU=";
        assert!(field_matches(field, "192.168.2.1"));
        assert!(!field_matches(field, "192.168.2.2"));
        let ours = hashed("192.168.2.1", &[7; 20]);
        assert!(field_matches(&ours, "192.168.2.1") && !field_matches(&ours, "192.168.2.2"), "{ours}");
        for broken in ["|1|", "|1||", "|1|abc", "|1|!!|!!", "|2|a|b"] {
            assert!(!field_matches(broken, "192.168.2.1"), "{broken}");
        }
    }
}
