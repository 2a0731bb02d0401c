//! The one rule for which names have secret values. It holds for variables, labels, options, and keys of files.

/// A name is secret if it contains one of these.
const PARTS: [&str; 7] =
    ["passw", "passphrase", "passcode", "secret", "token", "credential", "authorization"];

/// Or if one of its words ends with one of these, also in the plural. They begin too many other words: `keymap`, `author`.
const ENDINGS: [&str; 6] = ["pass", "pwd", "pw", "key", "auth", "salt"];

/// Words with such an ending that mean something else.
const OTHER_WORDS: [&str; 8] =
    ["bypass", "hostkey", "maxkey", "monkey", "oldpwd", "pubkey", "publickey", "valkey"];

/// After these words, a key is public.
const PUBLIC: [&str; 3] = ["authorized", "host", "public"];

/// If a name ends with one of these words, its value only says which secret is meant, or how it is used.
const REFERENCES: [&str; 5] = ["file", "fingerprint", "of", "only", "path"];

/// Whether the value of this name is likely a secret.
pub fn is_secret_name(name: &str) -> bool {
    // A key of a mapping, and the folder of a shell.
    if ["key", "keys", "PWD"].contains(&name) {
        return false;
    }
    let words = split_name(name);
    let is_secret = |(place, word): (usize, &String)| {
        let word = word.strip_suffix('s').filter(|word| !word.ends_with('s')).unwrap_or(word);
        let is_public = word == "key" && words[..place].last().is_some_and(|it| PUBLIC.contains(&&**it));
        ENDINGS.iter().any(|ending| word.ends_with(ending)) && !OTHER_WORDS.contains(&word) && !is_public
    };
    let whole = words.concat();
    !words.last().is_some_and(|last| REFERENCES.contains(&&**last))
        && (PARTS.iter().any(|part| whole.contains(part)) || words.iter().enumerate().any(is_secret))
}

/// Whether a value is a switch, an IP address or the path of a file, and so no secret whatever its name is. `here` labels the
/// node that has a volume. Plans have addresses under node IDs, which may look like secret names by chance.
pub(super) fn is_harmless_value(value: &str) -> bool {
    const SWITCHES: [&str; 11] = ["0", "1", "false", "here", "m", "no", "off", "on", "true", "y", "yes"];
    const FOLDERS: [&str; 9] =
        ["/etc/", "/home/", "/mnt/", "/opt/", "/root/", "/run/", "/srv/", "/var/", "~/"];
    SWITCHES.iter().any(|switch| value.eq_ignore_ascii_case(switch))
        || value.parse::<std::net::IpAddr>().is_ok()
        || FOLDERS.iter().any(|folder| value.starts_with(folder))
}

/// The words of `DB_PASS2` or `apiKey`, in lower case.
fn split_name(name: &str) -> Vec<String> {
    let (mut words, mut before) = (Vec::<String>::new(), ' ');
    for letter in name.chars() {
        let continues =
            before.is_ascii_alphabetic() && !(before.is_ascii_lowercase() && letter.is_ascii_uppercase());
        match words.last_mut().filter(|_| continues) {
            _ if !letter.is_ascii_alphabetic() => {}
            Some(word) => word.push(letter.to_ascii_lowercase()),
            None => words.push(letter.to_ascii_lowercase().to_string()),
        }
        before = letter;
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_under_any_node_id_stays_readable() {
        let managers = r#"{"k3xpw7d0q2m5n8r1t4v6y9zab":"10.0.0.1"}"#;
        assert!(is_secret_name("k3xpw7d0q2m5n8r1t4v6y9zab"));
        assert_eq!(crate::mask::masked(managers), managers);
    }

    #[test]
    fn names_are_judged_by_their_words() {
        let secret = "API_KEY SECRET_KEY AWS_SECRET_ACCESS_KEY DB_PASS password PGPASSWORD PassWord MYSQL_PWD ADMIN_PW KEY \
                      SECRET_KEY_BASE APP_KEYS apikey apiKey2 requirepass identitytoken auth basicauth.users HASH_SALT";
        for name in secret.split_whitespace() {
            assert!(is_secret_name(name), "{name}");
        }
        let other = "key PWD TZ author KEYMAP keyutils KEYCLOAK_URL VALKEY_HOST host_key StrictHostKeyChecking passive \
                     DB_PASSWORD_FILE keyPath key_fingerprint keys_of keys_only";
        for name in other.split_whitespace() {
            assert!(!is_secret_name(name), "{name}");
        }
    }
}
