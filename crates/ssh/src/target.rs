//! What to connect to, and how.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use secrecy::SecretString;
use skep_agent::host::locked;

use super::ask::AskSecret;
use super::error::ConnectError;
use super::identity::Identities;
use super::jump::Jumps;
use super::known_hosts::Names;

/// One host and the login on it. [`SshConfig`](super::SshConfig) fills it in as the user's own `ssh` would.
#[derive(Debug, Clone, Default)]
pub struct Target {
    /// The inventory's name for the host, for messages.
    pub node: String,
    /// The name to give to `ssh` for the host, for messages: its address in the inventory.
    pub asked: String,
    /// More arguments that `ssh` needs to take the same route, for messages: `-o ProxyJump=…`.
    pub asked_with: Option<String>,
    /// Which values come from ssh's configuration and not from the inventory, for messages: `HostName`, `Port` …
    pub configured: Vec<&'static str>,
    /// Name or address to connect to.
    pub host: String,
    /// TCP port, usually 22.
    pub port: u16,
    /// The user to log in as.
    pub user: String,
    /// The route to the host.
    pub route: Route,
    /// Whether this is a jump host, which is not part of the swarm. Passwords that were typed for the hosts of the
    /// swarm are never sent to it, and passwords for it are never sent to them.
    pub jump_host: bool,
    /// Private key files to try, in this order. If empty, the usual ones in `~/.ssh`.
    pub keys: Vec<PathBuf>,
    /// Certificates of the user's keys, in addition to those that lie next to their keys as `KEY-cert.pub`.
    pub certificates: Vec<PathBuf>,
    /// Offer only [`keys`](Self::keys), even if an agent holds other keys.
    pub identities_only: bool,
    /// The agent to ask for keys.
    pub agent: WhichAgent,
    /// Password of the login, tried after the keys. If None, the user is asked when the host wants a password.
    pub password: Option<SecretString>,
    /// Never ask the user for a password, even if the host accepts none of the keys.
    pub keys_only: bool,
    /// The new password to set if the server demands a change during the login. With it, a login with an expired
    /// password opens a session, whether the server demands the change or not. If None, an expired password ends the
    /// login.
    pub renew: Option<SecretString>,
    /// If this is set, an unknown key of the host is trusted as usual, but only [`super::Session::pin`] records it.
    pub pin_later: Option<PinLater>,
    /// How to find the host if it is no longer at [`host`](Self::host). Only for hosts that are reached directly.
    pub whereabouts: Option<CurrentAddress>,
    /// The host's own address, if the host was found at another one by its hardware address. The keys and certificates
    /// that are known for its own address apply. An unknown key is never accepted there without asking, since anybody
    /// can use that hardware address.
    pub found_for: Option<String>,
    /// Passphrase of encrypted key files. If it is None or wrong, the user is asked when a passphrase is needed.
    pub key_passphrase: Option<SecretString>,
    /// Fingerprint (`SHA256:…`) that the host's key must have. It replaces an entry in known_hosts. If an entry
    /// contradicts it, the host is still refused.
    pub host_key: Option<String>,
    /// Where the keys of hosts are recorded, and under which name.
    pub known_hosts: KnownHosts,
    /// What to do with an unknown key, unless [`Options::accept_new_host_keys`] decides that.
    pub new_host_keys: NewHostKeys,
    /// The only algorithms of host keys to accept, best first, by OpenSSH's names. If None, all that skep supports.
    pub host_key_algorithms: Option<Vec<String>>,
    /// How long the TCP connection and the key exchange may take together. If None, [`Options::connect_timeout`]
    /// applies.
    pub connect_timeout: Option<Duration>,
}

impl Target {
    /// A host that is reached directly, with the usual keys. The file `known_hosts` records its key.
    pub fn new(node: &str, user: &str, host: &str, port: u16, known_hosts: PathBuf) -> Self {
        let [node, user, host, asked] = [node, user, host, host].map(str::to_owned);
        Self { node, user, host, asked, port, known_hosts: KnownHosts::file(known_hosts), ..Self::default() }
    }

    /// The arguments with which `ssh` connects in the same way.
    pub(super) fn arguments(&self) -> String {
        let Self { user, port, asked, asked_with, .. } = self;
        let with = asked_with.as_ref().map(|with| format!("{with} ")).unwrap_or_default();
        format!("{with}-p {port} {user}@{asked}")
    }

    /// Which logins share a password: all hosts of the swarm with the same user. Each jump host has its own.
    pub(super) fn password_owner(&self) -> String {
        let Self { user, host, port, .. } = self;
        if self.jump_host { format!("{user}@{host}:{port}") } else { user.clone() }
    }

    /// The name that the host's certificate must contain.
    pub(super) fn certified_name(&self) -> &str {
        self.known_hosts.alias.as_deref().unwrap_or(self.place())
    }

    /// The names under which the host's keys are recorded.
    pub(super) fn recorded(&self) -> Names {
        Names::of(self.place(), self.port, self.known_hosts.alias.as_deref())
    }

    /// The host's own address, even if the host was found at another one.
    fn place(&self) -> &str {
        self.found_for.as_ref().unwrap_or(&self.host)
    }
}

/// The key of a host that creates a new one in its first minutes. It is trusted now and recorded later. Shared by all
/// connections to the host, so that the user is asked once.
#[derive(Debug, Clone, Default)]
pub struct PinLater(Arc<Mutex<Option<String>>>);

impl PinLater {
    /// The fingerprint that the user has accepted.
    pub(super) fn accepted(&self) -> Option<String> {
        locked(&self.0).clone()
    }

    pub(super) fn accept(&self, fingerprint: &str) {
        *locked(&self.0) = Some(fingerprint.to_owned());
    }
}

/// The address at which a host was found after its own address had changed. Shared by all connections to the host.
#[derive(Debug, Clone)]
pub struct CurrentAddress {
    /// The hardware address by which the host is found.
    pub mac: String,
    /// The address, and when the host was last searched for.
    seen: Arc<Mutex<(Option<IpAddr>, Option<Instant>)>>,
}

/// The pause between two searches for one host. Each search asks a whole network.
const SEARCH_PAUSE: Duration = Duration::from_secs(10);

impl CurrentAddress {
    /// For the host with this hardware address, `aa:bb:cc:dd:ee:ff`.
    pub fn by(mac: &str) -> Self {
        Self { mac: mac.to_owned(), seen: Arc::default() }
    }

    /// The target at the address where the host was found last. The keys that are known for its own address still
    /// apply: a host with the right hardware address must still prove its identity.
    pub(super) fn target(&self, target: &Target) -> Target {
        let Some(found) = locked(&self.seen).0 else { return target.clone() };
        Target { host: found.to_string(), found_for: Some(target.host.clone()), ..target.clone() }
    }

    /// Whether to search for the host now. If so, notes the time of the search.
    pub(super) fn begin_search(&self) -> bool {
        let mut seen = locked(&self.seen);
        let due = seen.1.is_none_or(|last| last.elapsed() >= SEARCH_PAUSE);
        if due {
            seen.1 = Some(Instant::now());
        }
        due
    }

    /// Notes the host's address. Returns whether the address has changed.
    pub(super) fn found(&self, address: IpAddr) -> bool {
        locked(&self.seen).0.replace(address) != Some(address)
    }
}

/// Searches for a host by its hardware address.
pub type Find = Arc<dyn Fn(Target) -> BoxFuture<'static, Option<IpAddr>> + Send + Sync>;

/// The route to a host.
#[derive(Debug, Clone, Default)]
pub enum Route {
    /// A TCP connection.
    #[default]
    Direct,
    /// Through the SSH server of this jump host, which has its own route. Hosts behind the same jump host share one
    /// connection to it.
    Jump(Arc<Target>),
    /// Over the standard streams of a command that the user's shell runs.
    Command(String),
}

impl Target {
    /// Whether a session on one target can be used for the other.
    pub(super) fn same_login(&self, other: &Self) -> bool {
        (&self.host, self.port, &self.user, &self.agent)
            == (&other.host, other.port, &other.user, &other.agent)
            && self.keys == other.keys
            && self.certificates == other.certificates
            && self.identities_only == other.identities_only
            && self.host_key == other.host_key
            && self.found_for == other.found_for
            && self.known_hosts == other.known_hosts
            && match (&self.route, &other.route) {
                (Route::Direct, Route::Direct) => true,
                (Route::Jump(one), Route::Jump(two)) => one.same_login(two),
                (Route::Command(one), Route::Command(two)) => one == two,
                _ => false,
            }
    }
}

/// Which agent to ask for keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum WhichAgent {
    /// The agent of [`Identities`].
    #[default]
    Usual,
    /// The agent behind this socket.
    At(PathBuf),
    /// No agent.
    None,
}

/// Where the keys of hosts are recorded.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KnownHosts {
    /// The user's files, which need not exist. New keys are recorded in the first.
    pub files: Vec<PathBuf>,
    /// The system's files, which are only read.
    pub global: Vec<PathBuf>,
    /// A file with keys that no host may have.
    pub revoked: Option<PathBuf>,
    /// Whether names are recorded as hashes.
    pub hash: bool,
    /// The name under which the host is recorded, instead of its address and port.
    pub alias: Option<String>,
}

impl KnownHosts {
    /// One file, with plain names.
    pub fn file(path: PathBuf) -> Self {
        Self { files: vec![path], ..Self::default() }
    }

    /// The file that new keys are recorded in.
    pub(super) fn written(&self) -> &Path {
        self.files.first().map_or(Path::new("/dev/null"), PathBuf::as_path)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &PathBuf> {
        self.files.iter().chain(&self.global)
    }
}

/// What to do with an unknown host key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum NewHostKeys {
    /// Ask the user. Refuse the key if skep cannot ask.
    #[default]
    Ask,
    /// Trust and record the key.
    Accept,
    /// Refuse the key.
    Refuse,
}

/// Shows an unknown host key to the user. The result is whether the user accepts it.
///
/// Many hosts may ask at once. A function that asks on a terminal must show the questions one after the other.
pub type AskHostKey = Arc<dyn Fn(UnknownKey) -> BoxFuture<'static, bool> + Send + Sync>;

/// Called with the reason why a try failed, before the next try.
pub type OnRetry = Arc<dyn Fn(&ConnectError) + Send + Sync>;

/// How to connect: the same for all hosts of a run.
#[derive(Clone)]
pub struct Options {
    /// How long the TCP connection and the key exchange may take together.
    pub connect_timeout: Duration,
    /// How long the login may take. Servers look up names and slow down failed passwords, and a key in an agent may
    /// wait for a touch.
    pub login_timeout: Duration,
    /// After this time without data from the host, send a keepalive. Three unanswered keepalives end the session.
    pub keepalive: Duration,
    /// How long to try again while the host may still be booting. Zero means one try.
    pub retry_for: Duration,
    /// Called before a failed try is repeated.
    pub on_retry: Option<OnRetry>,
    /// Trust and record unknown host keys.
    pub accept_new_host_keys: bool,
    /// Asks the user about unknown host keys. If None, they are refused.
    pub ask: Option<AskHostKey>,
    /// Asks the user for passphrases, passwords and codes. If None, whatever needs them is skipped.
    pub ask_secret: Option<AskSecret>,
    /// Searches for hosts whose address has changed. If None, they are not found.
    pub find: Option<Find>,
    /// The user's key files and agent, loaded once for all hosts.
    pub identities: Arc<Identities>,
    /// The sessions on jump hosts, shared by all hosts behind them.
    pub jumps: Arc<Jumps>,
}

impl Options {
    /// The defaults: ten seconds to connect, one try, unknown hosts refused.
    pub fn new(identities: Arc<Identities>) -> Self {
        Self {
            connect_timeout: Duration::from_secs(10),
            login_timeout: Duration::from_secs(60),
            keepalive: Duration::from_secs(15),
            retry_for: Duration::ZERO,
            on_retry: None,
            accept_new_host_keys: false,
            ask: None,
            ask_secret: None,
            find: None,
            identities,
            jumps: Arc::default(),
        }
    }
}

/// An unknown host key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownKey {
    /// The inventory's name for the host.
    pub node: String,
    /// Name or address connected to.
    pub host: String,
    /// Port connected to.
    pub port: u16,
    /// Whether the host was found at this address by its hardware address. Its own address is another one.
    pub found: bool,
    /// The key's algorithm, such as `ssh-ed25519`.
    pub algorithm: String,
    /// The key's fingerprint, `SHA256:…`, as `ssh-keygen -l` prints it.
    pub fingerprint: String,
    /// The file in which the key would be recorded.
    pub known_hosts: PathBuf,
    /// Why no certificate proved the host's name, if an authority is trusted for the host.
    pub certificate: Option<String>,
}
