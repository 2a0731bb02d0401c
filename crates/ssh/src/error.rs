//! Why a connection failed, and what to do about it.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use skep_agent::host::Fault;
use skep_base::words::list;
use thiserror::Error;

use super::auth::{self, Attempt};
use super::known_hosts::KnownHostsError;
use super::target::{Route, Target, UnknownKey};

/// A failed connection: to which host, why, and what to do about it.
#[derive(Debug, Error)]
#[error("{}; {}", self.sentence(), self.help())]
pub struct ConnectError {
    /// The host and the login that were tried. Without the route, because a proxy's command may hold a password.
    pub target: Box<Target>,
    /// Why the connection failed.
    #[source]
    pub cause: Box<ConnectFailure>,
}

/// Why a connection failed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ConnectFailure {
    /// No SSH server answers there.
    #[error(transparent)]
    Unreachable(#[from] Unreachable),
    /// The host's key is not known, and the user has not confirmed it.
    #[error("its {} host key {} is not known in {}{}", .0.algorithm, .0.fingerprint, .0.known_hosts.display(), certificate_note(.0))]
    HostKeyUnknown(Box<UnknownKey>),
    /// A different key is recorded for the host: the host was reinstalled, or somebody intercepts the connection.
    #[error("the host offers the {algorithm} host key {fingerprint}, but {}:{line} records another {} key for it", known_hosts.display(), recorded)]
    HostKeyChanged {
        /// Fingerprint of the key that it offers.
        fingerprint: String,
        /// Algorithm of the key that it offers.
        algorithm: String,
        /// Algorithm of the key that is recorded.
        recorded: String,
        /// The name under which it is recorded.
        recorded_as: Box<str>,
        /// The file with the recorded key.
        known_hosts: PathBuf,
        /// The line with the recorded key, counted from 1.
        line: usize,
    },
    /// The host's key, or the key that signed its certificate, is recorded as revoked.
    #[error("its {what} {fingerprint} is revoked by {}:{line}", known_hosts.display())]
    HostKeyRevoked {
        /// Which of the two: `host key` or `certificate authority`.
        what: &'static str,
        /// Fingerprint of the key.
        fingerprint: String,
        /// The file that revokes it.
        known_hosts: PathBuf,
        /// The line that revokes it, counted from 1.
        line: usize,
    },
    /// The host's certificate does not prove its name. The text says why.
    #[error("{0}")]
    HostCertificate(String),
    /// None of the host's keys has the fingerprint that the inventory requires.
    #[error("none of its host keys has the pinned fingerprint {pinned}; it offers {}", offered.join(", "))]
    HostKeyMismatch {
        /// The required fingerprint.
        pinned: String,
        /// `algorithm fingerprint` of each key that it offered.
        offered: Vec<String>,
    },
    /// A known_hosts file cannot be read or written.
    #[error(transparent)]
    KnownHosts(#[from] KnownHostsError),
    /// The host refuses this login, whichever method is tried.
    #[error("the host refuses the login{}{}; tried: {}", accepts(offered), said(server_said), listed(tried))]
    AuthFailed {
        /// What was tried, in order, and with which result.
        tried: Vec<Attempt>,
        /// The methods that the server would still accept, in its own words.
        offered: Vec<String>,
        /// What the server said: its banner, or why it closed the connection.
        server_said: Option<String>,
        /// Whether the connection broke off during the login, as it does if the host shuts down. Then the host has not
        /// refused the login.
        cut: bool,
    },
    /// The login works, but its password must be changed before anything else.
    #[error("the password of this login has expired{}", said(server_said))]
    PasswordExpired {
        /// What the server said.
        server_said: Option<String>,
    },
    /// The host and skep have no algorithm of this kind in common.
    #[error("the host offers no {kind} that skep supports; it offers {}", offered.join(", "))]
    NoCommonAlgorithm {
        /// What for: `host key`, `key exchange`, `cipher` …
        kind: String,
        /// What the host offers.
        offered: Vec<String>,
    },
    /// The jump host does not lead to the host.
    #[error("{}", source.sentence())]
    Jump {
        /// The name to give to `ssh` for the jump host.
        hop: String,
        /// Why the jump host has no session.
        source: Arc<ConnectError>,
    },
    /// The jump host does not forward connections for this login.
    #[error("jump host {hop} does not forward the connection ({why})")]
    Forwarding {
        /// The name to give to `ssh` for the jump host.
        hop: String,
        /// The jump host's reason.
        why: String,
    },
    /// The ProxyCommand did not lead to an SSH server.
    #[error("the ProxyCommand did not lead to an SSH server{}", said(last_words))]
    ProxyCommand {
        /// The last line that the command wrote to its standard error.
        last_words: Option<String>,
    },
    /// The host does not follow the SSH protocol.
    #[error("the SSH protocol failed: {0}")]
    Protocol(String),
}

/// Why no SSH server answered.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum Unreachable {
    /// Its name has no address.
    #[error("the name does not resolve: {0}")]
    Name(io::Error),
    /// No connection: refused, no route …
    #[error("no connection: {0}")]
    Connection(io::Error),
    /// No answer in time.
    #[error("no answer to {doing} within {} s", after.as_secs_f32())]
    Timeout {
        /// What got no answer.
        doing: &'static str,
        /// How long skep waited.
        after: Duration,
    },
    /// The jump host cannot connect to the host.
    #[error("jump host {hop} cannot connect to the host")]
    Beyond {
        /// The name to give to `ssh` for the jump host.
        hop: String,
        /// The arguments with which `ssh` logs in to the jump host.
        login: String,
    },
    /// The connection to the jump host was lost.
    #[error("the connection to jump host {hop} was lost")]
    JumpLost {
        /// The name to give to `ssh` for the jump host.
        hop: String,
    },
    /// The server closed the connection before the login: it is still booting, too busy, or not an SSH server.
    #[error("the host closed the connection before the login{}", said(server_said))]
    Closed {
        /// Why, in the server's words.
        server_said: Option<String>,
    },
}

impl Unreachable {
    fn help(&self, target: &Target) -> String {
        let Target { host, port, asked, configured, .. } = target;
        let server = format!("that its SSH server runs: `ssh {} true`", target.arguments());
        match self {
            Self::Beyond { login, .. } => format!(
                "check that the host is switched on, then test the connection from the jump host: \
                 `ssh {login} getent hosts {host}`, `ssh {login} nc -vz {host} {port}`"
            ),
            Self::Name(_) => match configured.contains(&"HostName") {
                true => format!("check HostName in `ssh -G {asked}`, or `getent hosts {host}`"),
                false => format!("check the address in the inventory, or `getent hosts {host}`"),
            },
            Self::Connection(error) if error.kind() == io::ErrorKind::ConnectionRefused => format!(
                "check {server}; with `ufw limit`, wait 30 s after five logins; \
                 if the power was cut during the first boot, its host keys may be empty: on \
                 its console, run `find /etc/ssh -name 'ssh_host_*' -empty -delete; ssh-keygen -A; systemctl restart ssh`"
            ),
            _ => format!("check that the host is switched on and {server}"),
        }
    }
}

impl ConnectFailure {
    /// Whether the host may have another address by now: nothing answers at this one, or a different host does.
    pub(super) fn may_be_elsewhere(&self) -> bool {
        matches!(self, Self::Unreachable(_) | Self::HostKeyChanged { .. } | Self::HostKeyMismatch { .. })
    }
}

impl ConnectError {
    pub(super) fn new(target: &Target, cause: ConnectFailure) -> Self {
        let target = Target { route: Route::Direct, ..target.clone() };
        Self { target: Box::new(target), cause: Box::new(cause) }
    }

    /// Whether a host that is still booting can cause this, so that it is worth trying again.
    pub fn is_transient(&self) -> bool {
        match &*self.cause {
            ConnectFailure::Unreachable(_) | ConnectFailure::ProxyCommand { .. } => true,
            ConnectFailure::Jump { source, .. } => source.is_transient(),
            ConnectFailure::AuthFailed { server_said, cut, .. } => {
                *cut || server_said.as_deref().is_some_and(is_booting)
            }
            _ => false,
        }
    }

    /// Whether the host is there but its SSH server is not, as while the server restarts.
    pub fn is_restart(&self) -> bool {
        match &*self.cause {
            ConnectFailure::Unreachable(Unreachable::Closed { .. }) => true,
            ConnectFailure::Unreachable(Unreachable::Connection(error)) => {
                matches!(error.kind(), io::ErrorKind::ConnectionRefused | io::ErrorKind::ConnectionReset)
            }
            _ => false,
        }
    }

    /// Whether the SSH server closes every connection without a reason. A server without host keys does that.
    pub fn hangs_up(&self) -> bool {
        match &*self.cause {
            ConnectFailure::Unreachable(Unreachable::Closed { server_said: None }) => true,
            ConnectFailure::Unreachable(Unreachable::Connection(error)) => {
                error.kind() == io::ErrorKind::ConnectionReset
            }
            _ => false,
        }
    }

    /// Whether the host is there and trusted, but refuses this login or first wants its password changed. A freshly
    /// flashed host does that.
    pub fn is_refused_login(&self) -> bool {
        match &*self.cause {
            ConnectFailure::AuthFailed { .. } => !self.is_transient(),
            ConnectFailure::PasswordExpired { .. } => true,
            _ => false,
        }
    }

    /// What the user can do about it.
    pub fn help(&self) -> String {
        let arguments = self.target.arguments();
        let scan = format!("ssh-keyscan -p {} {}", self.target.port, self.target.host);
        match &*self.cause {
            ConnectFailure::Jump { source, .. } => source.help(),
            ConnectFailure::Forwarding { .. } => {
                "look for AllowTcpForwarding, PermitOpen and DisableForwarding in its sshd_config, and for \
                 `restrict` and `no-port-forwarding` in its authorized_keys"
                    .into()
            }
            ConnectFailure::ProxyCommand { .. } => {
                format!("try the command by itself, or `ssh -v {arguments}`")
            }
            ConnectFailure::Unreachable(why) => why.help(&self.target),
            ConnectFailure::HostCertificate(_) => {
                "have the host's key signed again: `ssh-keygen -s CA -h -I NAME -n HOSTNAME KEY.pub`".into()
            }
            ConnectFailure::HostKeyUnknown(key) => format!(
                "compare the fingerprint on the host (`ssh-keygen -lf /etc/ssh/ssh_host_{}_key.pub`), then \
                 {}pin it in the inventory",
                key_file_word(&key.algorithm),
                // The option does not apply to a host that was found by its hardware address.
                if key.found { "" } else { "pass --accept-new-host-keys or " }
            ),
            ConnectFailure::HostKeyChanged { known_hosts, algorithm, recorded, recorded_as, .. } => {
                let remove = format!("ssh-keygen -f {} -R '{recorded_as}'", known_hosts.display());
                let forget = format!("if the host was reinstalled, remove the old key: `{remove}`");
                match algorithm == recorded {
                    true => forget,
                    false => {
                        format!("if this key belongs to the host too, record it as well: `{scan}`; {forget}")
                    }
                }
            }
            ConnectFailure::HostKeyRevoked { what: "certificate authority", .. } => {
                "have another certificate authority sign the host's key".into()
            }
            ConnectFailure::HostKeyRevoked { .. } => {
                "remove the old host keys on the host, then create new ones there: `ssh-keygen -A`".into()
            }
            ConnectFailure::HostKeyMismatch { .. } => {
                format!("check the pinned fingerprint against the host: `{scan} | ssh-keygen -lf -`")
            }
            ConnectFailure::KnownHosts(error) => {
                format!("check the file's owner and mode: `ls -l {}`", error.path.display())
            }
            ConnectFailure::AuthFailed { tried, .. } => auth::help(&arguments, tried),
            ConnectFailure::PasswordExpired { .. } => format!("change it first: `ssh {arguments}`"),
            ConnectFailure::NoCommonAlgorithm { kind, .. } if kind == "host key" => {
                "make an ed25519 key on the host: `ssh-keygen -A`, then restart its SSH server".into()
            }
            ConnectFailure::NoCommonAlgorithm { kind, .. } => {
                let (name, option) = match kind.as_str() {
                    "key exchange" => ("curve25519-sha256", "KexAlgorithms"),
                    "cipher" => ("aes256-gcm@openssh.com", "Ciphers"),
                    "message authentication" => ("hmac-sha2-256-etm@openssh.com", "MACs"),
                    _ => return "allow connections without compression in the host's SSH server".into(),
                };
                format!("add `{name}` to `{option}` in the host's sshd_config, or update its SSH server")
            }
            ConnectFailure::Protocol(_) => format!("check whether OpenSSH can connect: `ssh -v {arguments}`"),
        }
    }

    /// The same as a fault of the node.
    pub fn fault(&self) -> Fault {
        Fault::new(&self.target.node, self.what()).help(self.help())
    }

    /// What was tried and why it failed, without the name of the node and without help.
    pub fn what(&self) -> String {
        let (Target { user, host, port, .. }, cause) = (&*self.target, &self.cause);
        format!("cannot log in as {user} on {host} port {port}{}: {cause}", self.origin())
    }

    /// The same with the name of the node or the jump host.
    pub(super) fn sentence(&self) -> String {
        format!("{}: {}", self.target.node, self.what())
    }

    /// Which of user, host and port come from ssh's configuration. Empty if all come from the inventory.
    fn origin(&self) -> String {
        match self.target.configured.as_slice() {
            [] => String::new(),
            options => format!(" ({} from the ssh configuration for {})", list(options), self.target.asked),
        }
    }
}

/// Whether this is what pam_nologin says while systemd is booting or shutting down.
fn is_booting(server_said: &str) -> bool {
    ["System is booting up", "System is going down"].iter().any(|text| server_said.contains(text))
}

/// Whether this is what pam_unix says about a login whose password must be changed.
pub(super) fn is_expired(server_said: &str) -> bool {
    server_said.contains("required to change your password immediately")
}

pub(super) fn said(text: &Option<String>) -> String {
    text.as_ref().map(|text| format!(" (it said: {text})")).unwrap_or_default()
}

fn listed(tried: &[Attempt]) -> String {
    tried.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

fn accepts(methods: &[String]) -> String {
    if methods.is_empty() { String::new() } else { format!(" (it accepts {})", methods.join(", ")) }
}

fn certificate_note(key: &UnknownKey) -> String {
    key.certificate.as_ref().map(|why| format!(" ({why})")).unwrap_or_default()
}

/// `ed25519` for `ssh-ed25519`, as in the names of sshd's key files.
fn key_file_word(algorithm: &str) -> &str {
    match algorithm {
        "ssh-ed25519" => "ed25519",
        "ssh-rsa" => "rsa",
        ecdsa if ecdsa.starts_with("ecdsa-") => "ecdsa",
        _ => "*",
    }
}
