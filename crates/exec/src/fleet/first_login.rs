//! The first login on a freshly flashed host. It begins with the image's user and password, and ends with a key that
//! opens the host and a random password.
//!
//! Each part checks what has been done already and does the rest. So the next run can continue after a run that was
//! killed at any point. [`password`] explains which password is set in the meantime, and [`replace`] how skep knows
//! that nothing is left to do.

mod command;
mod halfway;
pub(super) mod keys;
pub mod password;
mod replace;
mod settle;
mod wizard;

use std::sync::Arc;
use std::time::Duration;

use password::{ARMBIAN, PasswdResult, transition};
use secrecy::{ExposeSecret, SecretString};
use skep_agent::host::Fault;
use skep_agent::resource::Progress;
use skep_event::{Event, Sink};
use skep_inventory::model::{FirstLogin, NodeName};
use skep_ssh::{ConnectError, ExecError, PasswordStanding, Session, Target};

use super::connect::AgentOpener;

pub(super) use halfway::is_left_halfway;
#[cfg(all(test, target_os = "linux"))]
pub(super) use halfway::sudo_takes;
pub(super) use replace::{KnownPasswords, replace};
pub(super) use settle::{is_interrupted, own_host_keys, settle};
pub(super) use wizard::outlast;

/// How long a host may take to restart its SSH server, or to get another address.
const SSHD_RESTART_LIMIT: Duration = Duration::from_secs(90);

/// A freshly flashed host, and what is needed to log in to it.
pub(super) struct FirstLoginRun<'a> {
    pub(super) node: &'a NodeName,
    pub(super) first: &'a FirstLogin,
    /// How skep logs in to the host after this.
    pub(super) target: Target,
    pub(super) ssh: skep_ssh::Options,
    /// The image's password.
    pub(super) image: SecretString,
    /// The password that replaces it. If None, a random one. sudo may ask for it.
    pub(super) new: Option<SecretString>,
    pub(super) sink: &'a Sink,
    pub(super) opener: &'a AgentOpener<'a>,
}

/// A host after a successful login.
struct LoggedIn {
    session: Session,
    target: Target,
    /// Whether the image's password opened the host, or the temporary one that follows it.
    by_image_password: bool,
}

impl FirstLoginRun<'_> {
    /// Installs the keys. Returns a session as the image's user, opened with a key, and the target to open another one.
    /// Root's password is replaced at once. All others are left to [`replace`], which needs root's rights.
    pub(super) async fn enter(mut self) -> Result<(Session, Target), Fault> {
        self.ssh.retry_for = self.ssh.retry_for.max(SSHD_RESTART_LIMIT);
        // Shared by all connections, so that the user is asked only once about the host's key.
        self.target.pin_later.get_or_insert_default();
        self.check_user()?;
        let lines = self.public_keys()?;
        self.tell("logging in with the image's password");
        let LoggedIn { session, target, by_image_password } = self.log_in().await?;
        let kept = wizard::keep_presets(&session).await;
        self.tell("installing keys");
        keys::install(&session, self.node, &lines).await?;
        // If the disk takes no files, the fault of the keys says more.
        kept.map_err(|cause| Fault::new(self.node, cause).help("check that its SD card has room"))?;
        let target = match self.replace_root_password().await {
            // A wizard may still replace the keys, and then sets the password of the presets.
            true => Target { password: Some(self.image.clone()), ..target },
            false => target,
        };
        let session = Arc::new(session);
        // Another user may need a password for sudo, so their wizard has to wait until that is set.
        let session = if self.first.user == "root" {
            outlast(session, &target, &self.ssh, self.opener, &lines).await?
        } else {
            session
        };
        keys::install(&*session, self.node, &lines).await?;
        let session = settle(session, &target, &self.ssh, self.sink).await?;
        // Again, because the first boot can replace them too.
        keys::install(&*session, self.node, &lines).await?;
        drop(session);
        let target = self.by_key();
        let session = self.connect(&target).await.map_err(|error| self.keys_refused(&error))?;
        self.set_password_for_sudo(&session, by_image_password).await?;
        Ok((session, target))
    }

    /// Replaces root's password before the first boot is over, if a key opens the host. Returns whether that was done.
    /// If not, later steps try again and report the cause.
    async fn replace_root_password(&self) -> bool {
        if self.first.user != "root" {
            return false;
        }
        let by_key = Target { pin_later: self.target.pin_later.clone(), ..self.by_key() };
        let Ok(session) = self.connect(&by_key).await else { return false };
        let Ok(agent) = self.opener.open(Arc::new(session), "root").await else { return false };
        let known = KnownPasswords { image: self.image.clone(), new: self.new.clone(), needed: None };
        let is_done = replace::early(&agent, &known).await.is_ok();
        agent.close().await;
        is_done
    }

    /// Checks that the user of later logins will exist by then.
    fn check_user(&self) -> Result<(), Fault> {
        let (user, first) = (&self.target.user, self.first);
        if *user == first.user || first.account.as_ref() == Some(user) {
            return Ok(());
        }
        let cause = format!("skep logs in as {user}, but the image only has {}", first.user);
        Err(self.fault(cause).help(format!(
            "write `user: {}` or `user: {user}` for the node, so that the inventory names the user",
            first.user
        )))
    }

    /// The public keys to install. They always include those that skep logs in with.
    fn public_keys(&self) -> Result<Vec<String>, Fault> {
        let mut lines = self.ssh.identities.public_lines(&self.target.keys);
        if !self.first.keys.is_empty() {
            let named = self.ssh.identities.public_lines(&self.first.keys);
            if named.len() < self.first.keys.len() {
                let cause = "not all files of `first_login.keys` hold a public key";
                return Err(self.fault(cause).help("name files such as ~/.ssh/id_ed25519.pub"));
            }
            lines.extend(named);
        }
        lines.sort();
        lines.dedup();
        match lines.is_empty() {
            false => Ok(lines),
            true => Err(self.fault("there is no public key to install").help(
                "make a key (`ssh-keygen -t ed25519`), or name public keys as `first_login.keys` in the inventory",
            )),
        }
    }

    /// Logs in with a key from an earlier run, with the image's password, or with the password that a killed run left.
    /// Makes sure that the host runs commands.
    ///
    /// Servers charge for each connection that fails, so the keys get none of their own: they come before each password.
    async fn log_in(&self) -> Result<LoggedIn, Fault> {
        let left = transition(&self.first.user, &self.image);
        let mut refused = None;
        // With presets, root has Armbian's password until the wizard sets theirs. The passwords are tried in the order in
        // which the host has them, so a change between two tries does no harm.
        let armbian = SecretString::from(ARMBIAN);
        let has_presets = self.first.user == "root" && self.image.expose_secret() != ARMBIAN;
        let passwords = has_presets.then_some(&armbian).into_iter().chain([&self.image, &left]);
        for password in passwords {
            let target = self.by_password(password, &left);
            match self.connect(&target).await {
                Ok(session) if session.is_opened_by_key() => {
                    let target = Target { pin_later: target.pin_later, ..self.by_key() };
                    let logged_in = LoggedIn { session, target, by_image_password: false };
                    return self.ensure_commands_run(logged_in, &self.image, &left).await;
                }
                Ok(session) => {
                    let logged_in = LoggedIn { session, target, by_image_password: true };
                    return self.ensure_commands_run(logged_in, password, &left).await;
                }
                Err(error) if error.is_refused_login() => refused = refused.or(Some(error)),
                Err(error) => return Err(error.fault()),
            }
        }
        let cause = refused.map_or_else(String::new, |error| format!(": {}", error.what()));
        Err(self.fault(format!("neither a key nor the image's password opens it{cause}")).help(format!(
            "name the password of {} as `first_login.password` in the inventory (with presets on the SD card: that of \
             PRESET_ROOT_PASSWORD), or flash the image again",
            self.first.user
        )))
    }

    /// Changes the password if it has expired, in the way that the host asks for.
    async fn ensure_commands_run(
        &self,
        LoggedIn { session, target, by_image_password }: LoggedIn,
        current: &SecretString,
        left: &SecretString,
    ) -> Result<LoggedIn, Fault> {
        // The password was changed during the login: the one that was offered is no longer valid.
        let renewed = session.password_standing() == PasswordStanding::Renewed;
        let target = if renewed { self.by_password(left, left) } else { target };
        let by_image_password = by_image_password || renewed;
        if session.password_standing() != PasswordStanding::Expired {
            match command::run(&session, "`true`", "true").await {
                Ok(_) => return Ok(LoggedIn { session, target, by_image_password }),
                // A server without PAM only says this now.
                Err(ExecError::PasswordExpired) => {}
                Err(error) => return Err(self.fault(error)),
            }
        }
        self.tell("changing the expired password");
        // The server runs `passwd` instead of the command, or before it.
        let change = password::change(&session, "true", current, left).await;
        let change = change.map_err(|error| self.fault(error))?;
        session.close().await;
        let target = self.by_password(left, left);
        let session = self.connect(&target).await.map_err(|error| match error.is_refused_login() {
            true => self.not_changed(&change),
            false => error.fault(),
        })?;
        match command::run(&session, "`true`", "true").await {
            Ok(_) => Ok(LoggedIn { session, target, by_image_password: true }),
            Err(ExecError::PasswordExpired) => Err(self.not_changed(&change)),
            Err(error) => Err(self.fault(error)),
        }
    }

    /// If sudo asks for the user's password, the final one must be set before anything is done as root.
    async fn set_password_for_sudo(&self, session: &Session, by_image_password: bool) -> Result<(), Fault> {
        let user = &self.first.user;
        if user == "root" {
            return Ok(());
        }
        let may = command::run(session, "sudo", "sudo -n true").await;
        if may.map_err(|error| self.fault(error))?.status.success() {
            return Ok(());
        }
        let Some(new) = &self.new else {
            // If a key opened the host, somebody may have set it up earlier and know its password.
            if !by_image_password {
                return Ok(());
            }
            let cause = format!("sudo wants the password of {user}, so it cannot be a random one");
            return Err(self.fault(cause).help(format!(
                "give `first_login.new_password` a source in the inventory, or let {user} use sudo without \
                 one (NOPASSWD)"
            )));
        };
        self.tell("changing the password");
        let left = transition(user, &self.image);
        let mut last = None;
        for current in [&left, &self.image, new] {
            let change = password::change(session, "env LC_ALL=C passwd", current, new).await;
            let change = change.map_err(|error| self.fault(error))?;
            // If the new password is already set, there is nothing to change.
            if change.done || (change.current_taken && std::ptr::eq(current, new)) {
                return Ok(());
            }
            if change.current_taken {
                return Err(self.not_changed(&change));
            }
            last = Some(change);
        }
        Err(last
            .map_or_else(|| self.fault("the password cannot be changed"), |change| self.not_changed(&change)))
    }

    async fn connect(&self, target: &Target) -> Result<Session, ConnectError> {
        skep_ssh::connect(target, &self.ssh).await
    }

    fn by_password(&self, password: &SecretString, left: &SecretString) -> Target {
        Target {
            user: self.first.user.clone(),
            password: Some(password.clone()),
            renew: Some(left.clone()),
            ..self.target.clone()
        }
    }

    fn by_key(&self) -> Target {
        Target {
            user: self.first.user.clone(),
            password: None,
            keys_only: true,
            pin_later: None,
            ..self.target.clone()
        }
    }

    fn tell(&self, what: &str) {
        tell(self.sink, self.node, what);
    }

    fn fault(&self, cause: impl ToString) -> Fault {
        Fault::new(self.node, cause)
    }

    fn not_changed(&self, change: &PasswdResult) -> Fault {
        self.fault(format!("the password of {} could not be changed: {}", self.first.user, change.words))
            .help("look at the rules for passwords in /etc/pam.d/common-password there")
    }

    fn keys_refused(&self, error: &ConnectError) -> Fault {
        self.fault(format!("the keys were installed, but do not work: {}", error.what())).help(format!(
            "look for PubkeyAuthentication and AuthorizedKeysFile in its sshd_config, and at `journalctl -u ssh` there; {}",
            error.help()
        ))
    }
}

pub(super) fn tell(sink: &Sink, node: &NodeName, what: &str) {
    sink(Event::StepProgress { node: node.clone(), progress: Progress::text(what) });
}

/// The fault for a host that has answered before. Its first boot may have given it another address.
fn gone(error: &ConnectError) -> Fault {
    let help = "it may have another address now: `skep scan` lists the hosts, and with `mac:` in the inventory, skep \
                finds it by itself";
    if error.is_transient() { error.fault().help(help) } else { error.fault() }
}
