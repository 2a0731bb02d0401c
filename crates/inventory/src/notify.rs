//! The keys `notify`, `heartbeat`, `quiet_hours` and `messages_per_day`: where messages go, and when.
//!
//! Addresses and commands may contain secrets. Their types show only the service and its host.

mod address;
mod keys;

use std::fmt;

use jiff::civil::Time;
use secrecy::ExposeSecret;
use serde::{Deserialize, Serialize};
use skep_agent::host::Fault;
use skep_base::user_file;

pub use self::address::{Address, Service};
pub use self::keys::{AddressKey, TargetKey, TargetKeys};
use super::serve::{is_within, window};
use super::{SecretError, SecretSource};

/// The default of `messages_per_day`.
pub const MESSAGES_PER_DAY: u32 = 30;
/// The version of [`NotifySettings`] as JSON.
const VERSION: u32 = 1;

/// Where messages go, as the inventory says. Addresses in files have not been read.
pub type Notify = Messages<AddressSource>;

/// [`Notify`] with its secrets.
pub type NotifySettings = Messages<Address>;

/// Where messages go, and when.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Messages<A> {
    /// Each of them gets every message.
    pub targets: Vec<Target<A>>,
    /// What is called while the checks succeed.
    pub heartbeat: Option<A>,
    /// When warnings wait: `22:00-07:00`.
    pub quiet_hours: Option<String>,
    /// The most messages of one day.
    pub messages_per_day: u32,
}

/// An address, or where it comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressSource {
    /// It stands in the inventory.
    Written(Address),
    /// It is read like a password.
    Secret(SecretSource),
}

/// What gets messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Target<A = Address> {
    /// A server.
    Url(A),
    /// A command that reads a message from its standard input.
    Command(ShellCommand),
}

/// A command for `sh -c`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShellCommand(pub String);

/// Nothing is sent.
impl<A> Default for Messages<A> {
    fn default() -> Self {
        Self { targets: Vec::new(), heartbeat: None, quiet_hours: None, messages_per_day: MESSAGES_PER_DAY }
    }
}

impl Notify {
    /// Whether there is a target or a heartbeat.
    pub fn is_set(&self) -> bool {
        !self.targets.is_empty() || self.heartbeat.is_some()
    }

    /// Reads the addresses from their files, variables and commands.
    ///
    /// # Errors
    /// Names the key and the source that has failed, never an address.
    pub async fn resolve(&self) -> Result<NotifySettings, Unresolved> {
        let mut targets = Vec::new();
        for target in &self.targets {
            let found = match target {
                Target::Url(source) => {
                    source.resolve("`notify`", Address::read).await?.into_iter().map(Target::Url).collect()
                }
                Target::Command(command) => vec![Target::Command(command.clone())],
            };
            for target in found {
                if !targets.contains(&target) {
                    targets.push(target);
                }
            }
        }
        let heartbeat = match &self.heartbeat {
            Some(url) => url.resolve("`heartbeat`", Address::read_plain).await?.into_iter().next(),
            None => None,
        };
        Ok(NotifySettings {
            targets,
            heartbeat,
            quiet_hours: self.quiet_hours.clone(),
            messages_per_day: self.messages_per_day,
        })
    }
}

/// Reads an address, or says what is wrong with it.
pub(super) type AddressReader = fn(&str) -> Result<Address, &'static str>;

impl AddressSource {
    /// At least one address. A file may have more, and notes below the first one.
    async fn resolve(&self, key: &str, read: AddressReader) -> Result<Vec<Address>, Unresolved> {
        let source = match self {
            Self::Written(address) => return Ok(vec![address.clone()]),
            Self::Secret(source) => source,
        };
        let unread =
            |error: SecretError| Unresolved { is_missing: error.is_missing(), fault: Fault::new(key, error) };
        let text = source.whole().await.map_err(unread)?;
        let mut addresses = user_file::values(text.expose_secret()).map(|(_, line)| read(line));
        let first =
            addresses.next().ok_or_else(|| unread(SecretError::Empty(source.clone())))?.map_err(|help| {
                let fault = Fault::new(key, format!("cannot use the address from {source}")).help(help);
                Unresolved { fault, is_missing: false }
            })?;
        Ok([first].into_iter().chain(addresses.flatten()).collect())
    }
}

/// Why the addresses are not known.
#[derive(Debug)]
pub struct Unresolved {
    /// The cause.
    pub fault: Fault,
    /// Whether this computer only lacks a file or a variable.
    pub is_missing: bool,
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u32,
    #[serde(flatten)]
    content: T,
}

impl NotifySettings {
    /// The content of their file, with all secrets. The same settings give the same bytes.
    pub fn to_json(&self) -> Vec<u8> {
        let mut json =
            serde_json::to_vec_pretty(&Versioned { version: VERSION, content: self }).unwrap_or_default();
        json.push(b'\n');
        json
    }

    /// Reads what [`Self::to_json`] wrote.
    ///
    /// # Errors
    /// Says why, without any of the content.
    pub fn from_json(json: &[u8]) -> Result<Self, String> {
        // The parser's own message may quote a value.
        let damaged = |error: serde_json::Error| {
            format!("the settings of messages are damaged (line {}); run `skep up`", error.line())
        };
        match serde_json::from_slice::<Versioned<()>>(json).map_err(damaged)?.version {
            VERSION => serde_json::from_slice(json).map_err(damaged),
            other => Err(format!(
                "the settings of messages have version {other}, but this skep reads {VERSION}; run `skep up`"
            )),
        }
    }

    /// Whether warnings wait at this time of the day.
    pub fn is_quiet(&self, now: Time) -> bool {
        self.quiet_hours.as_deref().and_then(window).is_some_and(|window| is_within(window, now))
    }
}

/// `ntfy at ntfy.lan`, `the command mail`.
impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Url(address) => address.fmt(f),
            Self::Command(command) => write!(f, "the command {}", command.program().unwrap_or("in `notify`")),
        }
    }
}

impl ShellCommand {
    /// Its first word, if that is the name of a program.
    pub(super) fn program(&self) -> Option<&str> {
        let is_name = |word: &&str| word.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c));
        self.0.split_whitespace().next().filter(is_name)
    }

    /// The command with `***` for its arguments.
    pub(super) fn masked(&self) -> String {
        match self.program() {
            Some(program) if program == self.0 => program.to_owned(),
            Some(program) => format!("{program} ***"),
            None => "***".to_owned(),
        }
    }
}

impl fmt::Debug for ShellCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.masked())
    }
}

#[cfg(test)]
mod tests;
