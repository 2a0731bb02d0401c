//! Logs in: with keys and certificates from files and the agent, with the password, or with answers to the server's
//! questions. If the server wants several of these, the login takes several steps.
//!
//! The user is asked as late as possible: for a passphrase after the server has accepted the key, for a password after
//! the server has refused all keys.

mod attempt;
mod offer;
mod prompts;
mod refusal;
mod signing;

use std::path::Path;

use jiff::Timestamp;
use russh::client::Handle;
use russh::keys::agent::AgentIdentity;
use russh::keys::agent::client::AgentClient;
use russh::{MethodKind, MethodSet};
use secrecy::SecretString;
use tokio::net::UnixStream;

use super::ask::SecretPrompt;
use super::error::{ConnectFailure, is_expired};
use super::handler::{ConnectionState, Watcher};
use super::identity::Identities;
use super::target::Target;
use attempt::{Outcome, outcome};
use offer::{Credential, Holdings, Offer, PasswordFrom, credentials, plural};
use refusal::Remedy;
use signing::Unsigned;

pub use refusal::Attempt;
pub(super) use refusal::help;

/// How many steps a server may ask for.
const MOST_STEPS: usize = 4;

/// Why a login did not lead to a session.
pub(super) enum LoginEnd {
    Refused(Box<ConnectFailure>),
    /// The server closed the connection before the user answered. The answer is kept for the next connection.
    TooLate,
}

/// The state of the password after a successful login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PasswordStanding {
    /// The password can be used, or the server did not ask for it.
    Good,
    /// The password was changed to [`Target::renew`], since the server asked for that.
    Renewed,
    /// The password must be changed before the server runs any command.
    Expired,
}

/// The state of one login.
pub(super) struct Authentication<'a> {
    handle: &'a mut Handle<Watcher>,
    target: &'a Target,
    identities: &'a Identities,
    asker: SecretPrompt<'a>,
    agent: Option<AgentClient<UnixStream>>,
    credentials: Vec<Credential>,
    /// What the server accepts next. None before the server's first answer.
    allowed: Option<MethodSet>,
    tried: Vec<Attempt>,
    /// Whether skep has waited for the user since the server's last answer.
    waited: bool,
    /// Whether the password was changed during the login.
    renewed: bool,
}

impl<'a> Authentication<'a> {
    /// Collects all ways to log in to `target`.
    pub(super) async fn prepare(
        handle: &'a mut Handle<Watcher>,
        target: &'a Target,
        identities: &'a Identities,
        asker: SecretPrompt<'a>,
    ) -> Self {
        let mut login = Self {
            handle,
            target,
            identities,
            asker,
            agent: None,
            credentials: Vec::new(),
            allowed: None,
            tried: Vec::new(),
            waited: false,
            renewed: false,
        };
        let agent = match identities.agent_socket(target) {
            Some(socket) => login.connect_agent(socket).await,
            None => Vec::new(),
        };
        let holdings = Holdings {
            files: identities.key_files(&target.keys),
            named: !target.keys.is_empty(),
            certificates: identities.certificates(target),
            agent,
            only_named: target.identities_only,
        };
        let (credentials, notes) =
            credentials(holdings, login.password_from(), &target.user, Timestamp::now());
        let keyless = notes.is_empty()
            && !credentials.iter().any(Credential::is_key)
            && login.known_password().is_none();
        login.credentials = credentials;
        login.tried.extend(notes.into_iter().chain(keyless.then(no_key)));
        login
    }

    fn password_from(&self) -> PasswordFrom {
        match self.known_password() {
            Some(_) => PasswordFrom::Known,
            None if self.asker.ask.is_some() && !self.target.keys_only => PasswordFrom::Asking,
            None => PasswordFrom::Nowhere,
        }
    }

    fn known_password(&self) -> Option<SecretString> {
        let typed = || self.identities.typed_password(self.target).filter(|_| !self.target.keys_only);
        self.target.password.clone().or_else(typed)
    }

    /// Opens the agent and lists its keys. If the agent does not answer, notes that and goes on without it.
    async fn connect_agent(&mut self, socket: &Path) -> Vec<AgentIdentity> {
        let listed = async {
            let mut agent = AgentClient::connect_uds(socket).await?;
            if let Some(binding) = self.handle.agent_session_binding() {
                // Agents before OpenSSH 8.9 do not know bindings and do not need them.
                let _ = agent.bind_session(binding, false).await;
            }
            let held = agent.request_identities().await?;
            Ok::<_, russh::keys::Error>((agent, held))
        };
        match listed.await {
            Ok((agent, held)) => {
                self.agent = Some(agent);
                held
            }
            Err(error) => {
                let attempt = Attempt::new(format!("agent at {}", socket.display()), error.to_string());
                let remedy = Remedy::say("start the agent (`ssh-agent`), or unset SSH_AUTH_SOCK");
                self.tried.push(attempt.remedy(remedy));
                Vec::new()
            }
        }
    }

    /// Logs in, or returns why that failed.
    pub(super) async fn run(mut self, seen: &ConnectionState) -> Result<PasswordStanding, LoginEnd> {
        let mut credentials = std::mem::take(&mut self.credentials);
        for number in 0..MOST_STEPS {
            match self.step(&credentials, number == 0, seen).await? {
                Step::Done => return self.standing(seen),
                Step::NeedsMore(used) => {
                    credentials.remove(used);
                }
                Step::Refused => break,
            }
        }
        Err(LoginEnd::Refused(Box::new(ConnectFailure::AuthFailed {
            tried: self.tried,
            offered: self.allowed.iter().flat_map(|set| set.iter()).map(String::from).collect(),
            server_said: seen.server_said(),
            cut: seen.cut(),
        })))
    }

    /// Tries one credential after the other until the server accepts one.
    async fn step(
        &mut self,
        credentials: &[Credential],
        first: bool,
        seen: &ConnectionState,
    ) -> Result<Step, LoginEnd> {
        let mut unwanted = 0;
        for (index, credential) in credentials.iter().enumerate() {
            if !self.is_allowed(credential.method()) {
                unwanted += usize::from(credential.is_key());
                continue;
            }
            self.waited = false;
            let what = credential.what();
            tracing::debug!(node = self.target.node, "trying {what}");
            let outcome = match self.ask_methods(credential).await {
                Some(outcome) => outcome,
                None if self.is_allowed(credential.method()) => self.attempt(credential).await,
                None => continue,
            };
            match outcome {
                Outcome::Accepted => return Ok(Step::Done),
                Outcome::Partial(methods) => {
                    self.tried.push(Attempt::new(what, "accepted as one step of several"));
                    self.allowed = Some(methods);
                    return Ok(Step::NeedsMore(index));
                }
                Outcome::Rejected(methods, why) => {
                    self.allowed = methods.or(self.allowed.take());
                    self.note(credential, what, why);
                }
                Outcome::Abandoned(why) => {
                    self.note(credential, what, Some(why));
                    return Ok(Step::Refused);
                }
                Outcome::HungUp => return self.hung_up(&credentials[index..], seen).await,
                Outcome::PasswordExpired => {
                    let failure = ConnectFailure::PasswordExpired { server_said: None };
                    return Err(LoginEnd::Refused(Box::new(failure)));
                }
            }
        }
        if first && unwanted > 0 {
            self.tried.push(Attempt::new(
                plural(unwanted, "key", "keys"),
                "not offered, since the server accepts no keys",
            ));
        }
        Ok(Step::Refused)
    }

    fn is_allowed(&self, method: MethodKind) -> bool {
        self.allowed.as_ref().is_none_or(|allowed| allowed.contains(&method))
    }

    /// Asks the server what it accepts, if that is not known yet. This happens before a password is sent or the user is
    /// asked for one. Returns an outcome only if the login is decided by that.
    async fn ask_methods(&mut self, credential: &Credential) -> Option<Outcome> {
        if self.allowed.is_some() || !matches!(credential, Credential::Password | Credential::Prompts) {
            return None;
        }
        match outcome(self.handle.authenticate_none(&self.target.user).await) {
            Outcome::Rejected(methods, _) => {
                self.allowed = methods;
                None
            }
            outcome => Some(outcome),
        }
    }

    /// Notes that `credential` was not accepted.
    fn note(&mut self, credential: &Credential, what: String, why: Option<Unsigned>) {
        let attempt = match (why, credential) {
            (Some(Unsigned { why, remedy }), _) => Attempt::new(what, why).remedy(remedy),
            (None, Credential::Key(offer)) => refused(what, offer),
            (None, Credential::Sealed(path, _)) => {
                Attempt::new(what, "refused").remedy(Remedy::Install(path.clone()))
            }
            (None, _) if self.target.password.is_some() => Attempt::new(what, "refused")
                .remedy(Remedy::say("check the source of `password` in the inventory")),
            (None, _) => {
                Attempt::new(what, "refused").remedy(Remedy::say("run skep again and retype the password"))
            }
        };
        // Several methods take a password. That no password is known is only noted once.
        let said = |before: &Attempt| before.what == "password" && before.result == attempt.result;
        if attempt.result == "refused" || !self.tried.iter().any(said) {
            self.tried.push(attempt);
        }
    }

    /// The server closed the connection when the first of `left` was tried.
    async fn hung_up(&mut self, left: &[Credential], seen: &ConnectionState) -> Result<Step, LoginEnd> {
        // The connection's task may be about to note the reason.
        let _ = (&mut *self.handle).await;
        let too_many = seen.farewell().is_some_and(|farewell| farewell.contains("oo many"));
        if self.waited && !too_many {
            return Err(LoginEnd::TooLate);
        }
        if let [credential, left @ ..] = left {
            self.tried.push(Attempt::new(credential.what(), "the server closed the connection"));
            let keys = left.iter().filter(|credential| credential.is_key()).count();
            if keys > 0 {
                let attempt = Attempt::new(plural(keys, "more key", "more keys"), "not offered any more");
                let remedy =
                    Remedy::say("name the right key as `key` in the inventory, so that it is tried first");
                self.tried.push(attempt.remedy(remedy));
            }
        }
        if self.password_could_do(left) {
            let (password, _) = self.identities.ask_password(self.target, self.asker).await;
            if password.is_some() {
                return Err(LoginEnd::TooLate);
            }
        }
        Ok(Step::Refused)
    }

    /// Whether a password might still work: it was not tried yet, the server accepts one, and the user can be asked for
    /// it.
    fn password_could_do(&self, left: &[Credential]) -> bool {
        let untried = left.iter().skip(1).any(|credential| matches!(credential, Credential::Password));
        let taken = self.allowed.as_ref().is_some_and(|allowed| {
            allowed.contains(&MethodKind::Password) || allowed.contains(&MethodKind::KeyboardInteractive)
        });
        untried && taken && self.password_from() == PasswordFrom::Asking
    }
}

impl Authentication<'_> {
    /// A login with an expired password succeeds, but the server runs no command.
    fn standing(&self, seen: &ConnectionState) -> Result<PasswordStanding, LoginEnd> {
        if self.renewed {
            return Ok(PasswordStanding::Renewed);
        }
        match seen.server_said() {
            Some(said) if is_expired(&said) && self.target.renew.is_some() => Ok(PasswordStanding::Expired),
            Some(said) if is_expired(&said) => {
                let failure = ConnectFailure::PasswordExpired { server_said: Some(said) };
                Err(LoginEnd::Refused(Box::new(failure)))
            }
            _ => Ok(PasswordStanding::Good),
        }
    }
}

/// The result of one round through the credentials.
enum Step {
    Done,
    /// The credential with this index was accepted, and the server wants another one.
    NeedsMore(usize),
    Refused,
}

impl Credential {
    fn is_key(&self) -> bool {
        matches!(self, Self::Key(_) | Self::Sealed(..))
    }

    fn method(&self) -> MethodKind {
        match self {
            Self::Key(_) | Self::Sealed(..) => MethodKind::PublicKey,
            Self::Password => MethodKind::Password,
            Self::Prompts => MethodKind::KeyboardInteractive,
        }
    }

    fn what(&self) -> String {
        match self {
            Self::Key(offer) => offer.what.clone(),
            Self::Sealed(path, _) => format!("key {}", path.display()),
            Self::Password => "password".into(),
            Self::Prompts => "keyboard-interactive".into(),
        }
    }
}

/// The note about a key that the server refused.
fn refused(what: String, offer: &Offer) -> Attempt {
    if let Some(objection) = &offer.objection {
        return Attempt::new(what, format!("refused ({objection})"));
    }
    let install = match (&offer.certificate, &offer.file) {
        (None, Some(file)) => Some(Remedy::Install(file.clone())),
        _ => None,
    };
    Attempt::new(what, "refused").remedy(install)
}

fn no_key() -> Attempt {
    let make = "make one (`ssh-keygen -t ed25519`), or name yours as `key` in the inventory";
    Attempt::new("keys", "there is none to offer").remedy(Remedy::say(make))
}
