//! What export options mean, in any of their spellings.

use std::collections::BTreeMap;

/// Options that are on or off: the name, the words for on and for off, and the default.
const SWITCHES: &[(&str, &[&str], &[&str], bool)] = &[
    ("rw", &["rw"], &["ro"], false),
    ("sync", &["sync"], &["async"], true),
    ("wdelay", &["wdelay"], &["no_wdelay"], true),
    ("hide", &["hide"], &["nohide"], true),
    ("crossmnt", &["crossmnt"], &["nocrossmnt"], false),
    ("subtree_check", &["subtree_check"], &["no_subtree_check"], false),
    ("secure", &["secure"], &["insecure"], true),
    ("secure_locks", &["secure_locks", "auth_nlm"], &["insecure_locks", "no_auth_nlm"], true),
    ("root_squash", &["root_squash"], &["no_root_squash"], true),
    ("all_squash", &["all_squash"], &["no_all_squash"], false),
    ("acl", &["acl"], &["no_acl"], true),
    ("pnfs", &["pnfs"], &["no_pnfs"], false),
    ("security_label", &["security_label"], &[], false),
    ("nordirplus", &["nordirplus"], &[], false),
    ("sign_fh", &["sign_fh"], &[], false),
];

/// What follows an option after `=`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value {
    /// Nothing.
    None,
    /// An absolute path, or nothing.
    Path,
    /// A user or group ID. `exportfs -s` prints the highest ones as negative numbers.
    Id,
    /// `0`, `root`, another number or a UUID.
    Fsid,
    /// One of these words.
    Word(&'static [&'static str]),
    /// Some of these words, with `:` between them.
    Words(&'static [&'static str]),
    /// Any text.
    Text,
}

/// Options with a value: the name, the value, and the default. None if the option is not set by default.
const VALUES: &[(&str, Value, Option<&str>)] = &[
    ("anonuid", Value::Id, Some("65534")),
    ("anongid", Value::Id, Some("65534")),
    ("sec", Value::Words(&["sys", "unix", "none", "null", "krb5", "krb5i", "krb5p"]), Some("sys")),
    ("fsid", Value::Fsid, None),
    ("mountpoint", Value::Path, None),
    ("mp", Value::Path, None),
    ("refer", Value::Text, None),
    ("replicas", Value::Text, None),
    ("reexport", Value::Word(&["none", "auto-fsidnum", "predefined-fsidnum"]), Some("none")),
    ("xprtsec", Value::Words(&["none", "tls", "mtls"]), None),
    ("squash_uids", Value::Text, None),
    ("squash_gids", Value::Text, None),
];

/// Options that `exportfs -s` does not always print, whether they are on or off. For example, nfs-utils 2.6.2 prints
/// `secure` only if the kernel's NFS server is loaded.
const MAY_BE_HIDDEN: &[&str] = &["secure", "squash_uids", "squash_gids"];

/// An option that `exportfs -s` prints if it is off and leaves out if it is on, although off is the default.
const HIDDEN_IF_ON: &str = "subtree_check";

/// The effective options of one entry, by name. Options without a value are `on` or `off`.
pub type Effective = BTreeMap<&'static str, String>;

/// The effective options, including the defaults of exports(5). If several words set one option, the last one counts.
/// Unknown options are left out.
pub fn effective(options: &[String]) -> Effective {
    let switches = SWITCHES.iter().map(|(name, _, _, on)| (*name, state(*on)));
    let values = VALUES.iter().filter_map(|(name, _, default)| Some((*name, (*default)?.to_owned())));
    let written = options.iter().filter_map(|option| meaning(option));
    switches.chain(values).chain(written).collect()
}

/// Whether these options make the export the root of all paths that NFSv4 clients see.
pub fn is_nfs4_root(options: &Effective) -> bool {
    options.get("fsid").is_some_and(|id| id == "0")
}

/// Whether a switch is on.
pub fn is_on(options: &Effective, switch: &str) -> bool {
    options.get(switch).is_some_and(|state| state == "on")
}

/// Whether the options that `exportfs -s` prints have the same effect as the wanted ones. Options that it does not
/// print are not compared.
pub(crate) fn agree(wanted: &[String], printed: &[String]) -> bool {
    let mentioned =
        |name: &str| printed.iter().any(|option| meaning(option).is_some_and(|(printed, _)| printed == name));
    let comparable = |effective: Effective| -> Effective {
        effective.into_iter().filter(|(name, _)| !MAY_BE_HIDDEN.contains(name) || mentioned(name)).collect()
    };
    let (wanted, mut in_force) = (effective(wanted), effective(printed));
    // With `reexport`, the server itself chooses the number.
    if wanted.get("reexport").is_some_and(|way| way != "none") && !wanted.contains_key("fsid") {
        in_force.remove("fsid");
    }
    if !mentioned(HIDDEN_IF_ON) {
        in_force.insert(HIDDEN_IF_ON, state(true));
    }
    comparable(wanted) == comparable(in_force)
}

/// Whether exportfs accepts this option. It reads paths in more forms than the inventory may have, such as `mp=disc`.
pub(super) fn is_known(option: &str) -> bool {
    let (word, value) = option.split_once('=').map_or((option, None), |(word, value)| (word, Some(value)));
    match value_of(word) {
        Some(kind @ (Value::Fsid | Value::Word(_) | Value::Words(_))) => kind.fits(value),
        _ => meaning(option).is_some(),
    }
}

/// The value that an option takes. None if exports(5) does not have the option.
pub fn value_of(word: &str) -> Option<Value> {
    let is_switch = SWITCHES.iter().any(|(_, on, off, _)| on.contains(&word) || off.contains(&word));
    let valued = || VALUES.iter().find(|(name, ..)| *name == word).map(|(_, value, _)| *value);
    if is_switch { Some(Value::None) } else { valued() }
}

/// All words of exports(5).
pub fn words() -> impl Iterator<Item = &'static str> {
    let switches = SWITCHES.iter().flat_map(|(_, on, off, _)| on.iter().chain(*off).copied());
    switches.chain(VALUES.iter().map(|(name, ..)| *name))
}

/// Options that an inventory may set with two different words. The later one counts.
const MAY_REPEAT: &[&str] = &["crossmnt", "secure_locks", "pnfs", "mountpoint"];

/// Whether two options of a share set the same thing, so that one of them is a mistake.
pub fn clash(one: &str, other: &str) -> bool {
    match (meaning(one), meaning(other)) {
        (Some((name, _)), Some((same, _))) if name == same => {
            one.split('=').next() == other.split('=').next() || !MAY_REPEAT.contains(&name)
        }
        _ => false,
    }
}

impl Value {
    /// Whether an option may have this value. None if the option has no `=`.
    pub fn fits(self, value: Option<&str>) -> bool {
        match (self, value) {
            (Self::None, value) => value.is_none(),
            (Self::Path, value) => value.is_none_or(|path| path.starts_with('/')),
            (_, None | Some("")) => false,
            (Self::Id, Some(id)) => is_id(id),
            (Self::Fsid, Some(fsid)) => fsid == "root" || fsid_number(fsid).is_some() || is_uuid(fsid),
            (Self::Word(known), Some(word)) => known.contains(&word),
            (Self::Words(known), Some(list)) => list.split(':').all(|word| known.contains(&word)),
            (Self::Text, Some(_)) => true,
        }
    }
}

fn is_id(text: &str) -> bool {
    text.parse::<u32>().is_ok() || text.parse::<i32>().is_ok()
}

/// The `fsid` of an export, unless it is the root of NFSv4.
pub fn own_fsid(options: &Effective) -> Option<String> {
    options.get("fsid").filter(|id| *id != "0").map(|id| match is_uuid(id) {
        true => id.to_lowercase().replace(|sign: char| !sign.is_ascii_hexdigit(), ""),
        false => id.clone(),
    })
}

/// Numbers for `fsid` that none of these exports has, from the lowest on.
pub fn free_fsids(all: impl IntoIterator<Item = Effective>) -> impl Iterator<Item = u32> {
    let taken: Vec<_> = all.into_iter().filter_map(|options| own_fsid(&options)).collect();
    (1..).filter(move |id: &u32| !taken.contains(&id.to_string()))
}

/// A file system ID as exportfs reads it: `010` is octal, and `0x10` is hexadecimal.
fn fsid_number(text: &str) -> Option<u32> {
    let (digits, base) = match (text.strip_prefix("0x"), text.starts_with('0')) {
        (Some(digits), _) => (digits, 16),
        (None, true) => (text, 8),
        (None, false) => (text, 10),
    };
    match text.starts_with('-') {
        true => text.parse().ok().map(i32::cast_unsigned),
        false => u32::from_str_radix(digits, base).ok(),
    }
}

/// Whether exportfs reads this as a UUID: 32 hexadecimal digits with anything between them.
fn is_uuid(text: &str) -> bool {
    text.chars().filter(char::is_ascii_hexdigit).count() == 32
}

/// Which option a word sets, and to what. Words and numbers that mean the same are equal.
fn meaning(option: &str) -> Option<(&'static str, String)> {
    for (name, on, off, _) in SWITCHES {
        if on.contains(&option) || off.contains(&option) {
            return Some((name, state(on.contains(&option))));
        }
    }
    let (word, value) = option.split_once('=').unwrap_or((option, ""));
    let (name, kind, _) = VALUES.iter().find(|(known, ..)| *known == word)?;
    let name = if *name == "mp" { "mountpoint" } else { name };
    let value = match (name, kind, value) {
        ("fsid", _, "root") => "0".to_owned(),
        (_, Value::Path, value) | ("replicas", _, value) => value.to_owned(),
        (_, _, "") => return None,
        ("sec", ..) => value.split(':').map(flavour).collect::<Vec<_>>().join(":"),
        ("fsid", _, value) => {
            fsid_number(value).map_or_else(|| value.to_owned(), |number| number.to_string())
        }
        (_, Value::Id, value) => {
            value.parse().map_or_else(|_| value.to_owned(), |signed: i32| signed.cast_unsigned().to_string())
        }
        (_, _, value) => value.to_owned(),
    };
    Some((name, value))
}

/// The usual name of a security flavour.
fn flavour(name: &str) -> &str {
    match name {
        "unix" => "sys",
        "null" => "none",
        usual => usual,
    }
}

fn state(on: bool) -> String {
    if on { "on" } else { "off" }.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(list: &str) -> Effective {
        effective(&list.split(',').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn two_ways_of_saying_one_thing_are_equal() {
        for (written, told) in [
            ("ro", "sync,wdelay,hide,no_subtree_check,sec=sys,ro,secure,root_squash,no_all_squash"),
            ("rw,fsid=root", "rw,fsid=0"),
            ("ro,rw", "rw"),
            ("rw,mp", "rw,mountpoint"),
            ("rw,auth_nlm", "rw,secure_locks"),
            ("rw,sec=unix:null", "rw,sec=sys:none"),
            ("rw,fsid=4294967295", "rw,fsid=-1"),
            ("rw,fsid=0x10", "rw,fsid=16"),
            ("rw,fsid=010", "rw,fsid=8"),
            ("rw,reexport=none", "rw"),
            (
                "rw,fsid=0,sync,crossmnt,no_subtree_check,all_squash,anonuid=1000,anongid=1000",
                "sync,wdelay,hide,crossmnt,no_subtree_check,fsid=0,anonuid=1000,anongid=1000,sec=sys,rw,root_squash,all_squash",
            ),
        ] {
            assert_eq!(of(written), of(told), "{written}");
        }
    }

    #[test]
    fn what_differs_is_not_equal() {
        for (one, other) in [
            ("rw", "ro"),
            ("rw", "rw,async"),
            ("rw", "rw,fsid=0"),
            ("rw,fsid=0", "rw,fsid=1"),
            ("rw,anonuid=1", "rw,anonuid=2"),
            ("rw", "rw,insecure"),
            ("rw", "rw,no_root_squash"),
            ("rw", "rw,subtree_check"),
        ] {
            assert_ne!(of(one), of(other), "{one} {other}");
        }
    }

    #[test]
    fn what_is_not_told_is_not_missed() {
        let list = |list: &str| list.split(',').map(str::to_owned).collect::<Vec<_>>();
        for (wanted, told, agreed) in [
            ("rw,insecure", "sync,wdelay,hide,no_subtree_check,sec=sys,rw,root_squash,no_all_squash", true),
            ("rw,squash_uids=0-10", "sync,wdelay,hide,no_subtree_check,sec=sys,rw", true),
            ("rw,nordirplus", "sync,wdelay,hide,no_subtree_check,sec=sys,rw", false),
            ("rw,nocrossmnt", "sync,wdelay,hide,no_subtree_check,sec=sys,rw", true),
            ("rw,subtree_check", "sync,wdelay,hide,no_subtree_check,sec=sys,rw", false),
            ("rw", "sync,wdelay,hide,sec=sys,rw", false),
            (
                "rw,reexport=auto-fsidnum",
                "sync,no_subtree_check,fsid=7,reexport=auto-fsidnum,sec=sys,rw",
                true,
            ),
            ("rw,reexport=none", "sync,no_subtree_check,fsid=7,sec=sys,rw", false),
        ] {
            assert_eq!(agree(&list(wanted), &list(told)), agreed, "{wanted} | {told}");
        }
    }

    /// What `exportfs -s` of Debian 12 (nfs-utils 2.6.2, kernel 6.1) printed for each.
    #[test]
    fn what_a_real_server_tells_agrees_with_what_was_written() {
        let list = |list: &str| list.split(',').map(str::to_owned).collect::<Vec<_>>();
        for (written, general, of_flavour) in [
            ("ro", "no_subtree_check", "ro,secure,root_squash,no_all_squash"),
            ("rw,insecure", "no_subtree_check", "rw,insecure,root_squash,no_all_squash"),
            ("rw,no_acl", "no_subtree_check,no_acl", "rw,secure,root_squash,no_all_squash"),
            ("rw,no_auth_nlm", "no_subtree_check,insecure_locks", "rw,secure,root_squash,no_all_squash"),
            ("rw,subtree_check", "", "rw,secure,root_squash,no_all_squash"),
            (
                "rw,fsid=3000000000",
                "no_subtree_check,fsid=-1294967296",
                "rw,secure,root_squash,no_all_squash",
            ),
            ("rw,mp", "no_subtree_check,mountpoint", "rw,secure,root_squash,no_all_squash"),
            ("rw,mp=/srv", "no_subtree_check,mountpoint=/srv", "rw,secure,root_squash,no_all_squash"),
            ("rw,fsid=root", "no_subtree_check,fsid=0", "rw,secure,root_squash,no_all_squash"),
            ("rw,anonuid=4294967294", "no_subtree_check,anonuid=-2", "rw,secure,root_squash,no_all_squash"),
            ("rw,nordirplus", "no_subtree_check,nordirplus", "rw,secure,root_squash,no_all_squash"),
            (
                "rw,sec=sys,rw,sec=krb5,ro",
                "no_subtree_check",
                "rw,secure,root_squash,no_all_squash,sec=krb5,ro,secure,root_squash,no_all_squash",
            ),
            (
                "rw,fsid=0,sync,crossmnt,no_subtree_check,all_squash,anonuid=1000,anongid=1000",
                "crossmnt,no_subtree_check,fsid=0,anonuid=1000,anongid=1000",
                "rw,secure,root_squash,all_squash",
            ),
        ] {
            let told: Vec<_> = ["sync,wdelay,hide", general, "sec=sys", of_flavour]
                .into_iter()
                .filter(|part| !part.is_empty())
                .flat_map(list)
                .collect();
            assert!(agree(&list(written), &told), "{written} | {told:?}");
            assert!(!agree(&list(&format!("{written},async")), &told), "{written} | {told:?}");
        }
    }

    #[test]
    fn one_word_may_not_contradict_another() {
        for (one, other, is_mistake) in [
            ("rw", "ro", true),
            ("sync", "sync", true),
            ("anonuid=1", "anonuid=2", true),
            ("crossmnt", "crossmnt", true),
            ("crossmnt", "nocrossmnt", false),
            ("secure_locks", "auth_nlm", false),
            ("rw", "sync", false),
        ] {
            assert_eq!(clash(one, other), is_mistake, "{one} {other}");
        }
    }

    #[test]
    fn unknown_ones_are_told() {
        for (option, known) in [
            ("rw", true),
            ("fsid=7", true),
            ("mp=/disc", true),
            ("snyc", false),
            ("fsid", false),
            ("anonuid=", false),
            ("anonuid=-2", true),
            ("sign_fh", true),
            ("no_security_label", false),
            ("sec=unix", true),
            ("sec=foo", false),
            ("fsid=0x10", true),
            ("fsid=08", false),
            ("reexport=none", true),
            ("reexport=auto-fsidnum:none", false),
            ("mp=disc", true),
        ] {
            assert_eq!(is_known(option), known, "{option}");
        }
    }
}
