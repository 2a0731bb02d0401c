//! Reads the configurations of k0sctl and launchpad. The hosts are in `spec.hosts`, each with a role and a login.

use super::Format;
use super::draft::{Candidate, Draft};
use super::findings::Findings;
use super::roles;
use super::ssh_args::IN_SSH_CONFIG;
use super::word::{Word, shown};
use crate::Diagnostic;
use crate::model::Role;
use crate::yaml::{Pair, Yaml};

/// The user that both tools log in as if the file names none.
const DEFAULT_USER: &str = "root";

/// The hosts of the first document that has any.
pub(super) fn draft(
    documents: &[Yaml],
    format: Format,
    findings: &mut Findings,
) -> Result<Draft, Diagnostic> {
    let found = documents.iter().find_map(|document| Some((document, document.get("spec")?.get("hosts")?)));
    let Some((document, list)) = found else {
        let help = "if the file has another format, name it with `--format`: ansible-ini, ansible-yaml";
        return Err(Diagnostic::error(&documents[0].start(), "there is no list `spec.hosts`", help));
    };
    let Some(hosts) = list.as_list().filter(|hosts| !hosts.is_empty()) else {
        let help = "each host has a `role` and `ssh: {address: …}`";
        return Err(Diagnostic::error(list, "`spec.hosts` is not a list of hosts", help));
    };
    let hosts = hosts
        .iter()
        .zip(1..)
        .filter_map(|(value, number)| ClusterHost { value, number, findings }.candidate());
    let name = document.get("metadata").and_then(|metadata| metadata.word_of("name"));
    let mut draft = Draft { name, hosts: hosts.collect(), engine: None };
    for part in document.nearest("spec").entries() {
        let help = "a Docker Swarm does not need it, or skep has no key for it";
        match (part.key.as_str(), format) {
            ("hosts", _) => {}
            ("mcr" | "engine", Format::Launchpad) => draft.engine = Some(engine(part, findings)),
            (key, _) => findings.skipped(part, format!("`spec.{}`", shown(key)), help),
        }
    }
    Ok(draft)
}

/// The name of the engine that launchpad installed. Reports that skep leaves it as it is.
fn engine(part: &Pair, findings: &mut Findings) -> String {
    let version = part.value.word_of("version").map(|version| format!(" {}", version.shown()));
    let what = format!("Mirantis Container Runtime{}", version.unwrap_or_default());
    let message = format!("`spec.{}` is not carried over: skep does not install {what}", part.key);
    findings.note(part, message, "`engine: {source: keep}` leaves the installed engine as it is");
    what
}

struct ClusterHost<'a> {
    value: &'a Yaml,
    number: usize,
    findings: &'a mut Findings,
}

impl ClusterHost<'_> {
    /// The host as a candidate. None if it is not reached by SSH.
    fn candidate(mut self) -> Option<Candidate> {
        let mut host = self.login()?;
        host.name = self.value.word_of("hostname").unwrap_or_else(|| self.name(&host.address));
        host.node.role = Some(self.role());
        host.node.advertise =
            self.value.word_of("privateAddress").or_else(|| self.value.word_of("swarmAddress"));
        host.node.labels.0 = self.labels();
        self.rest();
        Some(host)
    }

    /// The name in its address, else `n` and a number.
    fn name(&self, address: &Word) -> Word {
        let is_name = address.parse::<std::net::IpAddr>().is_err() && !address.contains('$');
        let short = address.split('.').next().filter(|name| is_name && !name.is_empty());
        address.with(short.map_or_else(|| format!("n{}", self.number), str::to_owned))
    }

    fn role(&mut self) -> Role {
        let Some(word) = self.value.word_of("role") else {
            let message = "this host has no role, so it becomes a worker";
            self.findings.note(&self.value.start(), message, "change `role` in the result to what you want");
            return Role::Worker;
        };
        let is_controller = ["controller", "controller+worker", "single"].contains(&word.as_str());
        is_controller.then_some(Role::Manager).or(roles::of_group(&word, false)).unwrap_or_else(|| {
            let message = format!("a swarm has no role `{}`: the host becomes a worker", word.shown());
            self.findings.note(&word, message, "change `role` in the result, or take the host out");
            Role::Worker
        })
    }

    /// A candidate with the address and the login of the host.
    fn login(&mut self) -> Option<Candidate> {
        let value = self.value;
        let (login, port, key) = match value.get("ssh").or(value.get("openSSH")) {
            Some(section) => (section, "port", "keyPath"),
            // The first versions of launchpad had these keys beside the role.
            None if value.get("address").is_some() => (value, "sshPort", "sshKeyPath"),
            None => return self.not_by_ssh(),
        };
        // With `openSSH`, the user comes from the ssh configuration.
        let is_open_ssh = value.get("ssh").is_none() && value.get("openSSH").is_some();
        let default_user = (!is_open_ssh).then(|| Word::new(DEFAULT_USER.into(), login.start()));
        // Launchpad up to `mke/v1.2` has the address beside `ssh`.
        let address = login.word_of("address").or_else(|| value.word_of("address"));
        let address = address.unwrap_or_else(|| Word::new(String::new(), value.start()));
        let mut host = Candidate { address, port: login.word_of(port), ..Candidate::default() };
        host.keys.extend(login.word_of(key));
        host.node.user = login.word_of("user").or(default_user);
        if !std::ptr::eq(login, value) {
            self.rest_of_login(login);
            host.node.jump = self.bastion(login);
        }
        Some(host)
    }

    fn not_by_ssh(&mut self) -> Option<Candidate> {
        let message = match ["localhost", "winRM"].into_iter().find(|key| self.value.get(key).is_some()) {
            Some(how) => format!("a host is left out: it is reached through `{how}`"),
            None => "a host is left out: it has no `ssh` with an address".to_owned(),
        };
        self.findings.note(&self.value.start(), message, "skep only reaches hosts by SSH");
        None
    }

    /// Reports each key of a login that is not carried over.
    fn rest_of_login(&mut self, login: &Yaml) {
        let fingerprint =
            "write the key's fingerprint as `host_key` into the result; `ssh-keygen -lf` prints it";
        for pair in login.entries() {
            match pair.key.as_str() {
                "address" | "user" | "port" | "keyPath" | "bastion" => {}
                "hostKey" => self.findings.skipped(&pair.value, "`hostKey`", fingerprint),
                other => self.findings.skipped(pair, format!("`{}`", shown(other)), IN_SSH_CONFIG),
            }
        }
    }

    /// The jump hosts of a login, the first one first.
    fn bastion(&mut self, login: &Yaml) -> Option<Word> {
        let bastion = login.get("bastion")?;
        let address = bastion.word_of("address")?;
        if let Some(key) = bastion.get("keyPath") {
            let help = "add it to ssh-agent, or name it for the bastion in ~/.ssh/config";
            self.findings.skipped(key, "the key of a bastion", help);
        }
        let user = bastion.word_of("user").map_or(DEFAULT_USER.to_owned(), |user| user.value);
        let port = bastion.word_of("port").map(|port| format!(":{}", port.value)).unwrap_or_default();
        let host = if address.contains(':') { format!("[{}]", address.value) } else { address.value.clone() };
        let before = self.bastion(bastion).map(|before| before.value + ",").unwrap_or_default();
        Some(address.with(format!("{before}{user}@{host}{port}")))
    }

    /// The host's own labels, and the labels in the installation flags of k0s.
    fn labels(&self) -> Vec<(Word, Word)> {
        let own = self.value.get("labels").into_iter().flat_map(Yaml::entries);
        let mut labels: Vec<_> = own.filter_map(|label| Some((label.name(), label.value.word()?))).collect();
        let flags = self.value.get("installFlags").into_iter().flat_map(Yaml::items);
        for list in flags.filter_map(labels_flag) {
            let pairs = list.split(',').filter_map(|label| label.split_once('='));
            labels.extend(pairs.map(|(key, value)| (list.with(key), list.with(value))));
        }
        labels
    }

    /// Reports each key that is not carried over.
    fn rest(&mut self) {
        for pair in self.value.entries() {
            let help = match pair.key.as_str() {
                "role" | "hostname" | "privateAddress" | "swarmAddress" | "labels" => continue,
                "ssh" | "openSSH" | "address" | "user" | "sshPort" | "sshKeyPath" => continue,
                "installFlags" if pair.value.items().iter().all(|flag| labels_flag(flag).is_some()) => {
                    continue;
                }
                "privateInterface" => {
                    "write the address of that interface as `advertise`, or let skep find one"
                }
                "noTaints" => "a manager of a swarm runs tasks unless it is drained",
                "hooks" => "skep does not run them",
                "environment" => "it is only for the services of the other tool",
                _ => "skep has no key for it",
            };
            self.findings.skipped(pair, format!("`{}`", shown(&pair.key)), help);
        }
    }
}

/// The list of a flag `--labels=a=b,c=d`.
fn labels_flag(flag: &Yaml) -> Option<Word> {
    let flag = flag.word()?;
    let list = flag.strip_prefix("--labels")?.strip_prefix(['=', ' '])?;
    Some(flag.with(list.trim().trim_matches(['"', '\''])))
}
