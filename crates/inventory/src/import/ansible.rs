//! Turns Ansible's hosts and variables into candidates: what each variable means, and which hosts are left out.

use super::draft::{Candidate, Draft};
use super::findings::Findings;
use super::groups::{ALL, Groups, ResolvedHost, UNGROUPED, Var};
use super::secrets::Placeholder;
use super::word::Word;
use super::{roles, ssh_args, template};
use crate::Diagnostic;
use crate::mask::is_secret_key;
use crate::model::{Role, Sudo};
use crate::yaml::{Dialect, Pair, Yaml, documents};

// Names of variables with the same meaning. If a host has several, the first name here wins, whatever group or host it
// is set for. In Ansible, that is the older one.
const ADDRESS: &[&str] = &["ansible_ssh_host", "ansible_host"];
const PORT: &[&str] = &["ansible_ssh_port", "ansible_port"];
const USER: &[&str] = &["ansible_ssh_user", "ansible_user"];
const KEY: &[&str] = &["ansible_ssh_private_key_file", "ansible_private_key_file"];
const PASSWORD: &[&str] = &["ansible_ssh_password", "ansible_ssh_pass", "ansible_password"];
const SUDO_PASSWORD: &[&str] =
    &["ansible_sudo_pass", "ansible_sudo_password", "ansible_become_pass", "ansible_become_password"];
const KEY_PASSPHRASE: &[&str] = &["ansible_ssh_private_key_passphrase", "ansible_private_key_passphrase"];
const BECOME: &[&str] = &["ansible_sudo", "ansible_become"];
const BECOME_METHOD: &[&str] = &["ansible_become_method"];
const BECOME_USER: &[&str] = &["ansible_sudo_user", "ansible_become_user"];
const CONNECTION: &[&str] = &["ansible_connection"];
/// Arguments that Ansible gives to ssh before those that it makes from other variables. ssh takes the first.
const FIRST_SSH_ARGS: &[&str] = &["ansible_ssh_args"];
/// Arguments that follow them, in this order.
const LAST_SSH_ARGS: &[&str] = &["ansible_ssh_common_args", "ansible_ssh_extra_args"];
const ADVERTISE: &[&str] =
    &["docker_swarm_advertise_addr", "docker_swarm_advertise_address", "swarm_advertise_addr"];
const LABELS: &[&str] = &["docker_swarm_labels", "swarm_labels", "swarm_node_labels"];
const ROLE: &[&str] = &["docker_swarm_role", "swarm_role", "swarm_node_role", "node_role", "role"];
/// Variables that are true for managers and false for workers.
const IS_MANAGER: &[&str] =
    &["docker_swarm_manager", "swarm_manager", "is_swarm_manager", "is_manager", "manager"];
/// Already applied when the hosts were resolved.
const FOLLOWED: &[&str] = &["ansible_group_priority"];

/// The keys of the inventory for secrets, with their variables.
const SECRETS: [(&str, &[&str]); 3] =
    [("password", PASSWORD), ("key_passphrase", KEY_PASSPHRASE), ("sudo_password", SUDO_PASSWORD)];

const KNOWN: &[&[&str]] = &[
    ADDRESS,
    PORT,
    USER,
    KEY,
    PASSWORD,
    SUDO_PASSWORD,
    KEY_PASSPHRASE,
    BECOME,
    BECOME_METHOD,
    BECOME_USER,
    CONNECTION,
    FIRST_SSH_ARGS,
    LAST_SSH_ARGS,
    ADVERTISE,
    LABELS,
    ROLE,
    IS_MANAGER,
    FOLLOWED,
];

/// Connection types that use SSH to the host itself.
const SSH_CONNECTIONS: &[&str] = &["ssh", "smart", "paramiko", "paramiko_ssh"];

/// The candidates among the hosts of `groups`.
pub(super) fn draft(groups: &Groups, findings: &mut Findings) -> Result<Draft, Diagnostic> {
    let resolved = groups.resolve()?;
    if resolved.is_empty() {
        return Err(Diagnostic::error(
            &(0..0),
            "this file names no hosts",
            "name the file with the hosts, or run `ansible-inventory -i FOLDER --list --yaml > hosts.yml` and import hosts.yml",
        ));
    }
    let (mut hosts, present): (Vec<_>, Vec<_>) =
        resolved.iter().filter_map(|host| Some((HostReader { host, findings }.candidate()?, host))).unzip();
    let is_kubernetes = roles::is_kubernetes(groups.names());
    roles::from_groups(&mut hosts, &present, is_kubernetes, findings);
    unknown_variables(groups, findings);
    other_groups(groups, is_kubernetes, findings);
    Ok(Draft { hosts, ..Draft::default() })
}

fn unknown_variables(groups: &Groups, findings: &mut Findings) {
    for var in groups.vars().filter(|var| !KNOWN.iter().any(|names| names.contains(&var.name.value.as_str())))
    {
        let help = match var.name.value.as_str() {
            "ansible_python_interpreter" => "skep needs no Python on the hosts",
            name if is_secret_key(name) => "store it elsewhere; skep's inventories contain no secrets",
            name if name.starts_with("ansible_") => "skep has no such key",
            _ => "skep does not use variables for playbooks",
        };
        findings.skipped(&var.name, format!("`{}`", var.name.shown()), help);
    }
}

fn other_groups(groups: &Groups, is_kubernetes: bool, findings: &mut Findings) {
    let is_known = |name: &Word| {
        [ALL, UNGROUPED].contains(&name.value.as_str())
            || roles::of_group(&name.value, is_kubernetes).is_some()
    };
    for name in groups.names().filter(|name| !is_known(name)) {
        let message = format!("the group `{}` is not carried over", name.shown());
        let help = format!("use a label instead, such as `labels: {{{}: \"true\"}}`", name.shown());
        findings.note(name, message, help);
    }
}

struct HostReader<'a> {
    host: &'a ResolvedHost<'a>,
    findings: &'a mut Findings,
}

impl HostReader<'_> {
    /// The host as a candidate. None if Ansible does not reach it by SSH.
    fn candidate(mut self) -> Option<Candidate> {
        let name = self.host.name().clone();
        if !self.is_reached_by_ssh() {
            return None;
        }
        let address = match self.var(ADDRESS) {
            None => name.clone(),
            // A host without an address is left out. `fit` reports that with the place of the variable.
            Some(var) => {
                self.value(&var).unwrap_or_else(|| Word::new(String::new(), var.value.place.span.clone()))
            }
        };
        let mut candidate = Candidate { name, address, ..Candidate::default() };
        self.ssh_arguments(FIRST_SSH_ARGS, &mut candidate);
        candidate.node.user = candidate.node.user.take().or_else(|| self.word(USER));
        candidate.port = candidate.port.take().or_else(|| self.word(PORT));
        candidate.keys.extend(self.word(KEY));
        self.ssh_arguments(LAST_SSH_ARGS, &mut candidate);
        user_in_address(&mut candidate);
        candidate.secrets = SECRETS.iter().filter_map(|(key, names)| self.placeholder(key, names)).collect();
        candidate.node.advertise = self.word(ADVERTISE);
        candidate.node.labels.0 = self.labels();
        candidate.node.role = self.role();
        self.privilege(&mut candidate);
        Some(candidate)
    }

    fn role(&mut self) -> Option<Role> {
        let named = self.word(ROLE).and_then(|role| roles::of_group(&role.value, false));
        named.or_else(|| match self.word(IS_MANAGER)?.value {
            text if is_yes(&text) => Some(Role::Manager),
            text if is_no(&text) => Some(Role::Worker),
            _ => None,
        })
    }

    fn ssh_arguments(&mut self, names: &[&str], candidate: &mut Candidate) {
        for name in names {
            if let Some(arguments) = self.word(&[name]) {
                ssh_args::apply(&arguments, candidate, self.findings);
            }
        }
    }

    /// The first of these variables that is set.
    fn var(&self, names: &[&str]) -> Option<Var> {
        names.iter().filter_map(|name| self.host.var(name)).find(|var| !is_unset(&var.value)).cloned()
    }

    /// The text of a variable, with its template filled in. If that is not possible, returns None and reports why.
    fn word(&mut self, names: &[&str]) -> Option<Word> {
        let var = self.var(names)?;
        self.value(&var)
    }

    fn value(&mut self, var: &Var) -> Option<Word> {
        let name = var.name.shown();
        let span = &var.value.place.span;
        if var.value.is_vault() {
            let message = format!("`{name}` is encrypted by ansible-vault and is not carried over");
            self.findings.secret(span, message, "`ansible-vault view` shows it; write it into the result");
            return None;
        }
        let Some(word) = var.value.word() else {
            self.findings.note(span, format!("`{name}` is not a single text and is not carried over"), "");
            return None;
        };
        let text = template::fill(&word, self.host);
        if text.is_none() {
            let message = format!(
                "`{name}` contains a template that only Ansible can fill in, and is not carried over"
            );
            let help = "`ansible-inventory -i FILE --list --yaml` does not fill it in either: write the value into the result";
            self.findings.note(span, message, help);
        }
        text.map(|text| word.with(text))
    }

    fn is_reached_by_ssh(&mut self) -> bool {
        let name = self.host.name().clone();
        if let Some(connection) = self.word(CONNECTION) {
            let short = connection.value.trim_prefix("ansible.builtin.");
            if !SSH_CONNECTIONS.contains(&short) {
                let message =
                    format!("`{}` is left out: Ansible uses `{}` for it", name.shown(), connection.shown());
                self.findings.note(&name, message, "skep only reaches hosts by SSH");
                return false;
            }
        } else if name.value == "localhost" && self.var(ADDRESS).is_none() {
            let message = "`localhost` is left out: it is the computer that runs Ansible";
            self.findings.note(&name, message, "to make it a node, give it `ansible_host` with an address");
            return false;
        }
        true
    }

    /// A source that replaces a password. Passwords are never copied.
    fn placeholder(&self, key: &'static str, names: &[&str]) -> Option<Placeholder> {
        let var = self.var(names)?;
        let variable = var.value.word().and_then(|word| template::environment(&word.value));
        Some(Placeholder { key, variable, scope: var.scope.to_string(), span: var.value.place.span.clone() })
    }

    fn labels(&mut self) -> Vec<(Word, Word)> {
        let Some(var) = self.var(LABELS) else { return Vec::new() };
        let parsed = dictionary(&var.value);
        let pairs = parsed.as_ref().unwrap_or(&var.value).entries();
        if pairs.is_empty() {
            let message = format!("`{}` is not a mapping and is not carried over", var.name.shown());
            self.findings.note(&var.name, message, "write `labels: {NAME: VALUE}` into the result");
        }
        let label = |pair: &Pair| {
            let place = if parsed.is_some() { &var.value.place } else { &pair.place };
            let key = Word::new(pair.key.clone(), place.span.clone());
            let text = pair.value.word().and_then(|word| template::fill(&word, self.host));
            if text.is_none() {
                let help = "its value is not plain text; write it into the result";
                self.findings.skipped(&key, format!("the label `{}`", key.shown()), help);
            }
            text.map(|text| (key.clone(), key.with(text)))
        };
        pairs.iter().filter_map(label).collect()
    }

    /// skep works as root, with sudo for other users. Variables that ask for the same need no key.
    fn privilege(&mut self, candidate: &mut Candidate) {
        let is_root = candidate.node.user.as_ref().is_some_and(|user| user.value == "root");
        if let Some(method) = self.word(BECOME_METHOD) {
            match method.value.rsplit('.').next() {
                Some("sudo") => {}
                Some("doas") => candidate.node.sudo = Some(Sudo::Doas),
                _ => {
                    self.findings.skipped(
                        &method,
                        format!("the become method `{}`", method.shown()),
                        "skep uses sudo or doas: see docs/login.md",
                    );
                }
            }
        }
        if let Some(user) = self.word(BECOME_USER).filter(|user| user.value != "root") {
            self.findings.skipped(
                &user,
                format!("the user `{}` for `become`", user.shown()),
                "skep works as root",
            );
        }
        if let Some(become_) = self.word(BECOME).filter(|value| !is_root && is_no(&value.value)) {
            self.findings.skipped(
                &become_,
                "the setting not to become root",
                "skep works as root; it uses sudo or doas unless the user is root",
            );
        }
    }
}

/// Whether a variable has no value. Ansible reads `None` in an INI file as Python does.
fn is_unset(value: &Yaml) -> bool {
    value.is_null() || value.word().is_some_and(|word| word.value == "None")
}

/// Splits an address that also names the user, `pi@192.168.2.1`, as ssh does.
fn user_in_address(candidate: &mut Candidate) {
    let address = candidate.address.clone();
    if let Some((user, host)) = address.value.rsplit_once('@') {
        candidate.address = address.with(host);
        candidate.node.user.get_or_insert_with(|| address.with(user));
    }
}

fn is_yes(text: &str) -> bool {
    ["true", "yes", "on", "y", "t", "1", "1.0"].contains(&text.to_lowercase().as_str())
}

fn is_no(text: &str) -> bool {
    ["false", "no", "off", "n", "f", "0", "0.0"].contains(&text.to_lowercase().as_str())
}

/// Reads a mapping that is text, as in the INI format: `{'disk': 'ssd'}`. Its places are not those of the file.
fn dictionary(value: &Yaml) -> Option<Yaml> {
    let text = value.word().filter(|text| text.starts_with('{') && !text.starts_with("{{"))?;
    Some(documents(&text, Dialect::Imported).ok()?.remove(0))
}
