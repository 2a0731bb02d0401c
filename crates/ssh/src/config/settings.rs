//! The options that `ssh -G` prints, and the settings that skep takes from them. Pure functions.

use std::collections::{BTreeMap, HashSet};
use std::path::PathBuf;
use std::time::Duration;

use skep_agent::resource::Problem;
use skep_inventory::HostArg;
use skep_inventory::model::Jump;

use super::HostQuery;
use super::error::bad_value;
use super::hop;
use super::surroundings::LocalUser;
use super::tokens::Tokens;
use crate::target::{KnownHosts, NewHostKeys, Target, WhichAgent};

/// The port of an SSH server, unless something else is configured.
pub(super) const SSH_PORT: u16 = 22;

/// Options by their names in lower case, each with its values in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct OptionValues(BTreeMap<String, Vec<String>>);

impl OptionValues {
    /// Reads lines of `option value`.
    pub(super) fn parse(text: &str) -> Self {
        let mut options = Self::default();
        for line in text.lines() {
            if let Some((option, value)) = line.split_once(' ') {
                options.add(option, value);
            }
        }
        options
    }

    pub(super) fn add(&mut self, option: &str, value: &str) {
        self.0.entry(option.to_ascii_lowercase()).or_default().push(value.to_owned());
    }

    /// Adds a value unless the option already has one.
    pub(super) fn first(&mut self, option: &str, value: String) {
        self.0.entry(option.to_ascii_lowercase()).or_insert(vec![value]);
    }

    pub(super) fn all(&self, option: &str) -> &[String] {
        self.0.get(option).map_or(&[], Vec::as_slice)
    }

    pub(super) fn one(&self, option: &str) -> Option<&str> {
        self.all(option).first().map(String::as_str)
    }

    fn is_yes(&self, option: &str) -> bool {
        self.one(option).is_some_and(|value| ["yes", "true"].contains(&value.to_ascii_lowercase().as_str()))
    }

    /// The values of an option, if they differ from those in `defaults`.
    fn named<'a>(&'a self, option: &str, defaults: &Self) -> Option<&'a [String]> {
        let values = self.all(option);
        (!values.is_empty() && values != defaults.all(option)).then_some(values)
    }
}

/// The part of an ssh configuration that skep uses, for one host.
#[derive(Debug, Clone)]
pub(super) struct Settings {
    /// The host, without its route.
    pub(super) target: Target,
    pub(super) proxy: Proxy,
}

/// What the connection to a host goes through.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Proxy {
    None,
    Jump(Vec<HostArg>),
    Command(String),
}

impl Settings {
    /// The settings for the host of `question`, taken from `options`. `defaults` are the options without any
    /// configuration.
    pub(super) fn of(
        options: &OptionValues,
        defaults: &OptionValues,
        question: &HostQuery,
        here: &LocalUser,
    ) -> Result<Self, Problem> {
        let reader = Reader { options, defaults, question, here };
        let user = question.user.as_deref().or(options.one("user")).unwrap_or(&here.user);
        let mut login =
            Target::new(&question.host, user, &reader.host_name(), reader.port()?, PathBuf::new());
        login.asked.clone_from(&question.host);
        login.known_hosts.alias = options.one("hostkeyalias").map(str::to_owned);
        let (proxy, tokens) = (reader.proxy()?, Tokens { target: &login, here });
        let keys = options.named("identityfile", defaults).unwrap_or_default();
        let target = Target {
            connect_timeout: reader.connect_timeout()?,
            keys: reader.paths("IdentityFile", keys, &tokens)?,
            certificates: reader.paths("CertificateFile", options.all("certificatefile"), &tokens)?,
            identities_only: options.is_yes("identitiesonly"),
            agent: reader.agent(&tokens)?,
            known_hosts: reader.known_hosts(&tokens)?,
            new_host_keys: reader.new_host_keys(),
            host_key_algorithms: reader.host_key_algorithms(),
            ..login
        };
        Ok(Self { target, proxy })
    }
}

struct Reader<'a> {
    options: &'a OptionValues,
    defaults: &'a OptionValues,
    question: &'a HostQuery,
    here: &'a LocalUser,
}

impl Reader<'_> {
    fn fail(&self, option: &str, why: String) -> Problem {
        bad_value(&self.question.host, option, &why)
    }

    /// `ssh` converts names to lower case. The spelling in the inventory is kept.
    fn host_name(&self) -> String {
        let asked = &self.question.host;
        let name = self.options.one("hostname").unwrap_or(asked);
        if name.eq_ignore_ascii_case(asked) { asked.clone() } else { name.to_owned() }
    }

    fn port(&self) -> Result<u16, Problem> {
        let configured = self.options.one("port").filter(|_| self.question.port.is_none());
        let read = configured.map(|text| text.parse().ok().filter(|port| *port > 0).ok_or(text));
        let read = read.transpose().map_err(|text| self.fail("Port", format!("`{text}` is not a port")))?;
        Ok(self.question.port.or(read).unwrap_or(SSH_PORT))
    }

    fn proxy(&self) -> Result<Proxy, Problem> {
        match &self.question.jump {
            Some(Jump::None) => return Ok(Proxy::None),
            Some(Jump::Via(hops)) => return Ok(Proxy::Jump(hops.clone())),
            None => {}
        }
        let jump = self.options.one("proxyjump").map(hop::parse).transpose();
        Ok(match (jump.map_err(|why| self.fail("ProxyJump", why))?, self.options.one("proxycommand")) {
            (Some(Jump::Via(hops)), _) => Proxy::Jump(hops),
            (_, Some(command)) if !command.eq_ignore_ascii_case("none") => Proxy::Command(command.to_owned()),
            _ => Proxy::None,
        })
    }

    fn paths(&self, option: &str, values: &[String], tokens: &Tokens<'_>) -> Result<Vec<PathBuf>, Problem> {
        // As in `ssh`, each file counts once.
        let mut seen = HashSet::new();
        let named = values.iter().filter(|value| !value.eq_ignore_ascii_case("none") && seen.insert(*value));
        named.map(|value| tokens.path(value).map_err(|why| self.fail(option, why))).collect()
    }

    fn agent(&self, tokens: &Tokens<'_>) -> Result<WhichAgent, Problem> {
        let value = self.options.one("identityagent").unwrap_or("SSH_AUTH_SOCK");
        Ok(match value.strip_prefix('$').filter(|name| !name.starts_with('{')) {
            Some(name) => {
                (self.here.variable)(name).map_or(WhichAgent::None, |path| WhichAgent::At(path.into()))
            }
            None if value.eq_ignore_ascii_case("none") => WhichAgent::None,
            None if value == "SSH_AUTH_SOCK" => WhichAgent::Usual,
            None => WhichAgent::At(tokens.path(value).map_err(|why| self.fail("IdentityAgent", why))?),
        })
    }

    fn known_hosts(&self, tokens: &Tokens<'_>) -> Result<KnownHosts, Problem> {
        let own = ["known_hosts", "known_hosts2"].map(|name| self.here.in_ssh(name));
        let global = ["/etc/ssh/ssh_known_hosts", "/etc/ssh/ssh_known_hosts2"].map(PathBuf::from);
        Ok(KnownHosts {
            revoked: self
                .paths("RevokedHostKeys", self.options.all("revokedhostkeys"), tokens)?
                .into_iter()
                .next(),
            files: self.files("UserKnownHostsFile", tokens)?.unwrap_or(own.into()),
            global: self.files("GlobalKnownHostsFile", tokens)?.unwrap_or(global.into()),
            hash: self.options.is_yes("hashknownhosts"),
            alias: tokens.target.known_hosts.alias.clone(),
        })
    }

    /// None if the option is not set. If the option is `none`, a file that is always empty.
    fn files(&self, option: &str, tokens: &Tokens<'_>) -> Result<Option<Vec<PathBuf>>, Problem> {
        let Some(values) = self.options.named(&option.to_ascii_lowercase(), self.defaults) else {
            return Ok(None);
        };
        let names: Vec<String> = values.iter().flat_map(|value| split_paths(value)).collect();
        let files = self.paths(option, &names, tokens)?;
        Ok(Some(if files.is_empty() { vec!["/dev/null".into()] } else { files }))
    }

    fn new_host_keys(&self) -> NewHostKeys {
        match self.options.one("stricthostkeychecking").map(str::to_ascii_lowercase).as_deref() {
            Some("yes" | "true") => NewHostKeys::Refuse,
            // `no` would also accept keys that have changed, which skep never does.
            Some("no" | "false" | "off" | "accept-new") => NewHostKeys::Accept,
            _ => NewHostKeys::Ask,
        }
    }

    fn host_key_algorithms(&self) -> Option<Vec<String>> {
        let named = self.options.named("hostkeyalgorithms", self.defaults)?;
        Some(named.iter().flat_map(|list| list.split(',')).map(str::to_owned).collect())
    }

    fn connect_timeout(&self) -> Result<Option<Duration>, Problem> {
        let text = self.options.one("connecttimeout").filter(|text| !["none", "0"].contains(text));
        let Some(text) = text else { return Ok(None) };
        let fail = |_| self.fail("ConnectTimeout", format!("`{text}` is not a number of seconds"));
        Ok(Some(Duration::from_secs(text.parse().map_err(fail)?)))
    }
}

/// Splits the paths that `ssh -G` joins with blanks, without quotes. A word that does not begin like a path belongs to
/// the path before it.
fn split_paths(text: &str) -> Vec<String> {
    let begins = |word: &str| word.starts_with(['/', '~']);
    let mut paths: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match paths.last_mut() {
            Some(last) if begins(last) && !begins(word) => {
                last.push(' ');
                last.push_str(word);
            }
            _ => paths.push(word.to_owned()),
        }
    }
    paths
}

#[cfg(test)]
mod tests;
