//! Reaches a host as the user's own `ssh` does. Values come from the inventory; if it leaves one out, from
//! ssh_config(5).
//!
//! skep asks `ssh -G`, since only `ssh` itself understands `Match`, canonical names and future options. If the
//! configuration files contain only simple options, skep reads them itself, and needs no `ssh`.

mod error;
mod files;
mod hop;
mod program;
mod settings;
mod surroundings;
mod tokens;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use secrecy::SecretString;
use skep_agent::host::locked;
use skep_agent::resource::Problem;
use skep_inventory::model::{Jump, Login};
use tokio::sync::OnceCell;

use super::target::{Route, Target};
use files::Files;
use program::SshProgram;
use settings::{Proxy, Settings};
use surroundings::LocalUser;
use tokens::Tokens;

/// The system's configuration file.
const SYSTEM: &str = "/etc/ssh/ssh_config";

/// The most jump hosts in a row. If there are more, they refer to each other in a circle.
const MOST_HOPS: usize = 16;

/// What the inventory says about a host. It takes precedence over ssh's configuration.
#[derive(Debug, Clone, Default)]
pub struct Given {
    /// The inventory's name for the host, for messages.
    pub node: String,
    /// The name to give to `ssh`: an address, a host name or an alias from ssh's configuration.
    pub address: String,
    /// How to log in. The keys are also tried on jump hosts for which ssh's configuration names no keys, and the
    /// known_hosts file is theirs too.
    pub login: Login,
    /// Password of the login. Never sent to a jump host.
    pub password: Option<SecretString>,
    /// Passphrase of encrypted key files, also for the jump hosts.
    pub key_passphrase: Option<SecretString>,
    /// How long the host may take to answer.
    pub connect_timeout: Option<Duration>,
}

/// What the command line of `ssh` would contain.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct HostQuery {
    host: String,
    user: Option<String>,
    port: Option<u16>,
    jump: Option<Jump>,
}

/// The ssh configuration of this user. Each host is looked up only once.
pub struct SshConfig {
    /// Asked first. None if it is not known which files `ssh` reads.
    files: Option<Files>,
    /// None if `ssh` is missing.
    program: Option<SshProgram>,
    here: LocalUser,
    answers: Mutex<HashMap<HostQuery, Arc<OnceCell<Lookup>>>>,
}

type Lookup = Result<Arc<Settings>, Problem>;

impl SshConfig {
    /// The configuration of the user who runs this process.
    pub fn of_user() -> Self {
        Self::new(program::find(), std::env::home_dir(), Path::new(SYSTEM))
    }

    /// The configuration in `home` and in the file `system`. If there is a program `ssh`, it interprets the
    /// configuration.
    pub fn new(ssh: Option<PathBuf>, home: Option<PathBuf>, system: &Path) -> Self {
        let here = LocalUser::of_process(home.filter(|home| !home.as_os_str().is_empty()));
        // `ssh` refuses to run for a user without an account.
        let (files, program) = match ssh.filter(|_| here.account_home.is_some()) {
            Some(ssh) => (Files::beside(&ssh, &here, system), Some(SshProgram::new(ssh, &here, system))),
            None => (Some(Files::alone(&here, system)), None),
        };
        Self { files, program, here, answers: Mutex::default() }
    }

    /// How to reach the host and log in.
    ///
    /// # Errors
    /// Fails if ssh's configuration cannot be understood.
    pub async fn target(&self, given: Given) -> Result<Target, Problem> {
        let Login { user, port, keys, host_key, jump, proxy_command, .. } = given.login.clone();
        let jump = if proxy_command.is_some() { Some(Jump::None) } else { jump };
        let question = HostQuery { host: given.address.clone(), user, port, jump };
        let settings = self.settings(&question).await?;
        let route = match &proxy_command {
            Some(command) => Route::Command(self.command(&settings, command)?),
            None => self.route(&question, &settings, &given, Vec::new()).await?,
        };
        let mut target = self.target_from(&question, &settings, &given, route);
        target.node = given.node;
        if proxy_command.is_some() {
            // Not repeated in messages, because the command may contain a password for the proxy.
            target.asked_with = None;
        }
        if !keys.is_empty() {
            target.keys = keys;
        }
        target.password = given.password;
        target.host_key = host_key;
        target.connect_timeout = given.connect_timeout.or(target.connect_timeout);
        Ok(target)
    }

    /// The route to the host of `question`. `before` holds the questions that led to this one.
    fn route<'a>(
        &'a self,
        question: &'a HostQuery,
        settings: &'a Settings,
        given: &'a Given,
        mut before: Vec<HostQuery>,
    ) -> BoxFuture<'a, Result<Route, Problem>> {
        async move {
            let hops = match &settings.proxy {
                Proxy::None => return Ok(Route::Direct),
                Proxy::Command(command) => return self.command(settings, command).map(Route::Command),
                Proxy::Jump(hops) => hops,
            };
            let Some((last, first)) = hops.split_last() else { return Ok(Route::Direct) };
            // As `ssh` does: the last jump host is reached through those before it, the first one as its own
            // configuration says.
            let hop = HostQuery {
                host: last.host.clone(),
                user: last.user.clone(),
                port: last.port,
                jump: (!first.is_empty()).then(|| Jump::Via(first.to_vec())),
            };
            before.push(question.clone());
            if before.contains(&hop) || before.len() > MOST_HOPS {
                return Err(error::circle(&before, &hop.host));
            }
            let settings = self.settings(&hop).await?;
            let route = self.route(&hop, &settings, given, before).await?;
            let mut target = self.target_from(&hop, &settings, given, route);
            if target.keys.is_empty() {
                target.keys = given.login.keys.clone();
            }
            target.node = format!("jump host {}", hop.host);
            target.jump_host = true;
            Ok(Route::Jump(Arc::new(target)))
        }
        .boxed()
    }

    fn command(&self, settings: &Settings, command: &str) -> Result<String, Problem> {
        let tokens = Tokens { target: &settings.target, here: &self.here };
        tokens.percent(command).map_err(|why| error::bad_value(&settings.target.asked, "ProxyCommand", &why))
    }

    /// The target with all values from `settings`.
    fn target_from(&self, question: &HostQuery, settings: &Settings, given: &Given, route: Route) -> Target {
        let mut target = Target {
            asked_with: question.jump.as_ref().map(|jump| format!("-o {}", hop::option(jump))),
            configured: self.configured(question, settings),
            route,
            key_passphrase: given.key_passphrase.clone(),
            ..settings.target.clone()
        };
        if let Some(file) = &given.login.known_hosts {
            target.known_hosts.files = vec![file.clone()];
        }
        target
    }

    /// The options whose values come neither from `question` nor from ssh's defaults.
    fn configured(&self, question: &HostQuery, settings: &Settings) -> Vec<&'static str> {
        let proxy = match settings.proxy {
            _ if question.jump.is_some() => None,
            Proxy::None => None,
            Proxy::Jump(_) => Some("ProxyJump"),
            Proxy::Command(_) => Some("ProxyCommand"),
        };
        let named = [
            (settings.target.host != question.host).then_some("HostName"),
            (question.port.is_none() && settings.target.port != settings::SSH_PORT).then_some("Port"),
            (question.user.is_none() && settings.target.user != self.here.user).then_some("User"),
            proxy,
        ];
        named.into_iter().flatten().collect()
    }

    async fn settings(&self, question: &HostQuery) -> Lookup {
        let cell = Arc::clone(locked(&self.answers).entry(question.clone()).or_default());
        cell.get_or_init(|| self.look_up(question)).await.clone()
    }

    async fn look_up(&self, question: &HostQuery) -> Lookup {
        let read = self.files.as_ref().map(|files| files.ask(question));
        let settings = match (read, &self.program) {
            (Some(Ok(options)), _) => Settings::of(&options, &Default::default(), question, &self.here),
            (_, Some(program)) => {
                let (options, defaults) = tokio::join!(program.ask(question), program.defaults());
                Settings::of(&options?, defaults, question, &self.here)
            }
            (read, None) => Err(error::needs_ssh(&read.and_then(Result::err).unwrap_or_default())),
        };
        settings.map(Arc::new)
    }
}

#[cfg(test)]
mod tests;
