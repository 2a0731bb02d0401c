//! Reads configuration files without `ssh`.
//!
//! Starting `ssh` for each host costs more than the login itself. So skep reads simple files itself: those that systems
//! come with, and those that only set hosts, users, ports and keys. If the meaning of anything is uncertain, `ssh` is
//! asked.

use std::fs::{self, File};
use std::io::{ErrorKind, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use skep_base::glob::glob_matches;
use skep_inventory::model::Jump;

use super::HostQuery;
use super::settings::OptionValues;
use super::surroundings::LocalUser;
use crate::known_hosts::list_matches;

/// The paths of an `ssh` that reads [`SYSTEM`](super::SYSTEM). An `ssh` elsewhere may have been built to read other
/// files.
const PROGRAMS: [&str; 2] = ["/usr/bin/ssh", "/bin/ssh"];

/// How many levels deep files may include others.
const DEEPEST: usize = 4;

/// With so many named keys, they may be just those that `ssh` tries by default. Only `ssh` can tell.
const MANY_KEYS: usize = 3;

/// The configuration files of the user and of the system.
pub(super) struct Files {
    user: PathBuf,
    system: PathBuf,
    /// Whether `ssh` may read another file if `system` does not exist.
    elsewhere: bool,
    /// The directory for `~`.
    home: Option<PathBuf>,
    uid: u32,
    parsed: OnceLock<Result<[Vec<Item>; 2], String>>,
}

/// One line of a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Item {
    /// A section for hosts of these patterns begins.
    Host(Vec<String>),
    /// An option, its name in lower case.
    Option(String, String),
    /// Only `ssh` understands this line. It only matters if the section applies to the host.
    NeedsSsh,
    /// Nothing that concerns skep.
    Nothing,
    /// The lines of another file.
    Included(Vec<Item>),
}

impl Files {
    /// For the program at `ssh`. None if it is not known which files it reads.
    pub(super) fn beside(ssh: &Path, here: &LocalUser, system: &Path) -> Option<Self> {
        let usual = system == Path::new(super::SYSTEM);
        let known = !usual || PROGRAMS.iter().any(|program| ssh == Path::new(program));
        // `ssh` uses the home of the account for `~`, whatever HOME is.
        let home = here.account_home.clone();
        known.then(|| Self { elsewhere: usual, home, ..Self::alone(here, system) })
    }

    /// For a computer without `ssh`.
    pub(super) fn alone(here: &LocalUser, system: &Path) -> Self {
        Self {
            user: here.in_ssh("config"),
            system: system.to_owned(),
            elsewhere: false,
            home: here.home.clone(),
            uid: here.uid,
            parsed: OnceLock::new(),
        }
    }

    /// The options for this command line.
    ///
    /// # Errors
    /// Fails if `ssh` has to be asked. The text says why.
    pub(super) fn ask(&self, question: &HostQuery) -> Result<OptionValues, String> {
        let host = question.host.as_str();
        let files = self.parsed.get_or_init(|| self.parse()).as_ref().map_err(Clone::clone)?;
        // `ssh` may refuse the route through these jump hosts.
        let is_simple = is_plain_host(host) && !matches!(question.jump, Some(Jump::Via(_)));
        let has_lines = files.iter().any(|lines| !lines.is_empty());
        if has_lines && !is_simple {
            return Err(uncertain(host));
        }
        let mut found = OptionValues::default();
        for items in files {
            add(items, host, true, &mut found)?;
        }
        let keys = found.all("identityfile").len();
        if keys >= MANY_KEYS { Err(uncertain("IdentityFile")) } else { Ok(found) }
    }

    fn parse(&self) -> Result<[Vec<Item>; 2], String> {
        let user = self.file(&self.user, 0)?.unwrap_or_default();
        let system = match self.file(&self.system, 0)? {
            None if self.elsewhere => return Err(uncertain("the system's configuration")),
            system => system.unwrap_or_default(),
        };
        Ok([user, system])
    }

    /// The lines of a file. None if the file does not exist.
    fn file(&self, path: &Path, depth: usize) -> Result<Option<Vec<Item>>, String> {
        let fail = |why: &dyn std::fmt::Display| format!("{}: {why}", path.display());
        let mut file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(fail(&error)),
        };
        let metadata = file.metadata().map_err(|error| fail(&error))?;
        // `ssh` refuses files that others can write to.
        let is_safe = metadata.mode() & 0o22 == 0 && [0, self.uid].contains(&metadata.uid());
        if !metadata.is_file() || !is_safe {
            return Err(fail(&"it is not a plain file, or others can write to it"));
        }
        let mut text = String::new();
        file.read_to_string(&mut text).map_err(|error| fail(&error))?;
        let line = |line| self.line(line, depth).ok_or_else(|| uncertain("a line"));
        text.lines().map(line).collect::<Result<_, _>>().map(Some).map_err(|why| fail(&why))
    }

    /// Returns None if the meaning of the line is not certain.
    fn line(&self, line: &str, depth: usize) -> Option<Item> {
        let line = line.trim_matches([' ', '\t', '\r']);
        if line.is_empty() || line.starts_with('#') {
            return Some(Item::Nothing);
        }
        let first = line.split([' ', '\t', '=']).next()?;
        if IGNORED.split(' ').any(|name| name.eq_ignore_ascii_case(first)) {
            return Some(Item::Nothing);
        }
        let plain = |c: char| c.is_ascii_alphanumeric() || " \t._-/:*?!~,+@%".contains(c);
        let (name, value) = line.split_once([' ', '\t']).filter(|_| line.chars().all(plain))?;
        let (name, words) = (name.to_ascii_lowercase(), value.split_ascii_whitespace());
        let words: Vec<&str> = words.collect();
        match name.as_str() {
            "host" => Some(Item::Host(words.into_iter().map(str::to_owned).collect())),
            "include" => self.include(&words, depth).ok(),
            "proxycommand" | "proxyjump" | "proxyusefdpass" | "checkhostip" => Some(Item::NeedsSsh),
            "sendenv" => Some(Item::Nothing),
            _ => match words[..] {
                [word] if name == "userknownhostsfile" => Some(Item::Option(name, self.known_hosts(word)?)),
                [word] => option(name, word),
                _ => None,
            },
        }
    }

    /// The known_hosts file. For this option, and only for this one, `ssh -G` prints the directory instead of `~`.
    fn known_hosts(&self, word: &str) -> Option<String> {
        let path = match (word.strip_prefix('~'), &self.home) {
            (Some(rest), Some(home)) => format!("{}{rest}", home.to_str()?),
            _ => word.to_owned(),
        };
        is_plain_path(word).then_some(path)
    }

    /// The lines of the files with these patterns.
    fn include(&self, patterns: &[&str], depth: usize) -> Result<Item, String> {
        if depth >= DEEPEST {
            return Err(format!("files include each other more than {DEEPEST} levels deep"));
        }
        let mut items = Vec::new();
        for pattern in patterns {
            for file in self.matching(pattern)? {
                items.push(Item::Included(self.file(&file, depth + 1)?.unwrap_or_default()));
            }
        }
        Ok(Item::Included(items))
    }

    /// The files that a pattern names, sorted by name.
    fn matching(&self, pattern: &str) -> Result<Vec<PathBuf>, String> {
        let named = match (pattern.strip_prefix("~/"), &self.home) {
            (Some(rest), Some(home)) => home.join(rest),
            _ if Path::new(pattern).is_absolute() => PathBuf::from(pattern),
            _ => return Err(uncertain("Include")),
        };
        let (Some(folder), Some(name)) = (named.parent(), named.file_name().and_then(|name| name.to_str()))
        else {
            return Err(uncertain("Include"));
        };
        let is_literal = |text: &str| !text.contains(['*', '?', '%', '[']);
        if !is_literal(&folder.to_string_lossy()) || name.contains(['%', '[']) {
            return Err(format!("`Include {pattern}` has a pattern that skep does not know"));
        }
        if is_literal(name) {
            return Ok(vec![named]);
        }
        let entries = match fs::read_dir(folder) {
            Ok(entries) => entries,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(format!("{}: {error}", folder.display())),
        };
        let fits = |entry: &String| glob_matches(name, entry) && !entry.starts_with('.');
        let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
        let mut names: Vec<_> = names.filter(fits).collect();
        names.sort_unstable();
        Ok(names.into_iter().map(|name| folder.join(name)).collect())
    }
}

/// Options that skep does not use, and that change no other option.
const IGNORED: &str = "AddKeysToAgent Ciphers ControlMaster ControlPath ControlPersist DynamicForward EscapeChar \
    ExitOnForwardFailure FingerprintHash IPQoS KexAlgorithms LocalCommand LocalForward LogLevel MACs \
    ObscureKeystrokeTiming PermitLocalCommand PubkeyAcceptedAlgorithms PubkeyAcceptedKeyTypes RekeyLimit \
    RemoteCommand RemoteForward RequestTTY SetEnv UpdateHostKeys XAuthLocation";

/// The same for options that are `yes` or `no`.
const IGNORED_FLAGS: &str = "Compression ForwardAgent ForwardX11 ForwardX11Trusted GSSAPIAuthentication \
    GSSAPIDelegateCredentials TCPKeepAlive VisualHostKey";

fn uncertain(what: &str) -> String {
    format!("only `ssh` understands {what}")
}

/// An option with one value, if its meaning is certain.
fn option(name: String, word: &str) -> Option<Item> {
    let is_number = |most: u32| {
        word.bytes().all(|byte| byte.is_ascii_digit())
            && word.parse::<u32>().is_ok_and(|number| (1..=most).contains(&number))
    };
    let is_flag = ["yes", "no"].contains(&word);
    let (known, value) = match name.as_str() {
        "user" => (word.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c)), word.to_owned()),
        // As in `ssh`, host names are converted to lower case.
        "hostname" => (is_plain_host(&word.to_ascii_lowercase()), word.to_ascii_lowercase()),
        "port" => (is_number(65535), word.to_owned()),
        "connecttimeout" => (is_number(3600), word.to_owned()),
        "identityfile" => (is_plain_path(word), word.to_owned()),
        "identitiesonly" | "hashknownhosts" => (is_flag, word.to_owned()),
        "stricthostkeychecking" => (is_flag || ["ask", "accept-new"].contains(&word), word.to_owned()),
        name if IGNORED_FLAGS.split(' ').any(|flag| flag.eq_ignore_ascii_case(name)) => {
            return is_flag.then_some(Item::Nothing);
        }
        "serveraliveinterval" | "serveralivecountmax" => return is_number(86400).then_some(Item::Nothing),
        _ => return None,
    };
    known.then_some(Item::Option(name, value))
}

/// Whether `word` is a path from the root or from the user's home.
fn is_plain_path(word: &str) -> bool {
    let path = word.trim_prefix('~');
    path.starts_with('/') && !path.contains(['~', '%', '*', '?'])
}

/// Whether `host` is a name or address that `ssh` does not have to interpret.
fn is_plain_host(host: &str) -> bool {
    host.starts_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit())
        && host.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "._:-".contains(c))
}

/// Adds the options of these lines that apply to `host` and are not set yet. Fails if only `ssh` understands a line.
fn add(items: &[Item], host: &str, active: bool, found: &mut OptionValues) -> Result<(), String> {
    let mut here = active;
    for item in items {
        match item {
            Item::Host(patterns) => here = active && list_matches(patterns.iter().map(String::as_str), host),
            Item::Included(items) => add(items, host, here, found)?,
            Item::NeedsSsh if here => return Err(uncertain("a proxy")),
            Item::Option(name, value) if here && name == "identityfile" => found.add(name, value),
            Item::Option(name, value) if here => found.first(name, value.clone()),
            Item::Nothing | Item::NeedsSsh | Item::Option(..) => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
