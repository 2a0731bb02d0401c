//! Section `nodes`, with `defaults` filled in.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;

use super::{Checker, is_lower_name, is_word};
use crate::address::{address_trouble, is_user_name, machine};
use crate::host_arg::HostArgError;
use crate::located_value::{Entries, Spot, value};
use crate::model::{Connection, Jump, Login, Node, NodeName, Role};
use crate::secret::{Secret, SecretSource};
use crate::{Diagnostic, file, schema};

/// In `on:`, this stands for every node, so no node can have this name.
pub(super) const ALL: &str = "all";

impl Checker<'_> {
    pub(super) fn nodes(&mut self) -> Vec<Node> {
        let file = self.file;
        let Some(entries) = file.nodes.as_ref().filter(|nodes| !nodes.0.is_empty()) else {
            let span = file.nodes.as_ref().map_or(0..0, |nodes| nodes.span.clone());
            let help = "add `nodes: {n1: {address: 192.168.2.1, role: manager}}`, or start from `skep init`";
            self.error(&span, "the inventory has no nodes", help);
            return Vec::new();
        };
        self.defaults();
        let nodes: Vec<_> = entries.iter().map(|(name, node)| self.node(name, node)).collect();
        self.each_once(entries, &nodes);
        self.local_nodes(entries);
        if entries.iter().all(|(_, node)| self.role_of(node) == Some(Role::Worker)) {
            let at = &entries.0[0].0;
            self.error(at, "no node is a manager", "give one node, or three, `role: manager`");
        }
        nodes
    }

    fn node(&mut self, name: &Spot<String>, node: &file::NodeKeys) -> Node {
        self.node_name(name);
        if node.only_address && schema::keys()["Node"].contains(&name.value) {
            let message = format!("`{}` is read as the name of a node here", name.value);
            let help = "indent it deeper than the name of its node, or write it under `defaults`";
            self.error(name, message, help);
        }
        if self.role_of(node).is_none() {
            let message = format!("`{}` has no role", name.value);
            self.error(name, message, "add `role: manager` or `role: worker`, here or under `defaults`");
        }
        self.labels(&node.labels);
        let labels = self.file.defaults.labels.iter().chain(node.labels.iter());
        let login = self.login(node);
        Node {
            name: NodeName(name.value.clone()),
            place: name.place,
            address: self.address(name, node),
            host_name: None,
            mac: node.mac.as_ref().and_then(|text| self.mac(text)),
            role: self.role_of(node).unwrap_or(Role::Worker),
            first_login: self.first_login(name, node, &login),
            login,
            advertise: self.advertise(node),
            labels: labels.map(|(key, text)| (value(key), value(text))).collect(),
        }
    }

    fn role_of(&self, node: &file::NodeKeys) -> Option<Role> {
        node.role.or(self.file.defaults.role)
    }

    fn node_name(&mut self, name: &Spot<String>) {
        if name.is_empty() {
            self.error(name, "this node has no name", "add `name:` with a name of your choice: `name: n1`");
        } else if name.value == ALL {
            self.error(name, "no node can be called `all`: it stands for every node", "choose another name");
        } else if !is_lower_name(name, ".-", 63) {
            let help = "use up to 63 lower-case letters, digits, `.` and `-`; begin with a letter or digit";
            self.refuse(name, "cannot be the name of a node", help);
        }
    }

    fn address(&mut self, name: &Spot<String>, node: &file::NodeKeys) -> String {
        let Some(address) = &node.address else {
            let message = format!("`{}` has no address", name.value);
            self.error(name, message, "add `address:` with the IP address or host name for SSH");
            return String::new();
        };
        if let Some((trouble, help)) = address_trouble(address) {
            self.refuse(address, trouble, help);
        }
        address.value.clone()
    }

    pub(super) fn advertise(&mut self, node: &file::NodeKeys) -> Option<IpAddr> {
        let text = node.advertise.as_ref()?;
        let Ok(address) = text.parse::<IpAddr>() else {
            self.refuse(
                text,
                "is not an IP address",
                "write one of the node's IP addresses, without a port; a host name is not possible",
            );
            return None;
        };
        if address.is_unspecified() || address.is_loopback() || address.is_multicast() {
            let message = format!("no other node can reach `{address}`");
            self.error(text, message, "use the address that `ip address` shows on the node's network card");
        }
        Some(address)
    }

    fn mac(&mut self, text: &Spot<String>) -> Option<String> {
        let mac = mac(text);
        if mac.is_none() {
            let message = format!("`{}` is not the hardware address of a network card", text.escape_debug());
            let help =
                "write six pairs of hexadecimal digits, such as `dc:a6:32:01:02:03`; `skep scan` shows them";
            self.error(text, message, help);
        }
        mac
    }

    pub(super) fn login(&mut self, node: &file::NodeKeys) -> Login {
        let defaults = &self.file.defaults;
        let port = either(&node.port, &defaults.port);
        if let Some(port) = port.filter(|port| port.value == 0) {
            self.error(port, "0 is not a valid port", "the SSH server usually listens on 22");
        }
        // A node's own keys replace those of `defaults`.
        let keys = if node.key.is_some() || node.keys.is_some() { node } else { defaults };
        let (jump, proxy_command) = self.proxy(node);
        Login {
            connection: node.connection.as_ref().map(value),
            is_this_computer: false,
            user: either(&node.user, &defaults.user).map(|user| self.user(user)),
            port: port.map(value),
            keys: self.local_paths(keys.key.iter().chain(&keys.keys).flat_map(|paths| &paths.0)),
            password: self.secret(either(&node.password, &defaults.password)),
            key_passphrase: self.secret(either(&node.key_passphrase, &defaults.key_passphrase)),
            host_key: node.host_key.as_ref().map(|text| self.fingerprint(text)),
            known_hosts: either(&node.known_hosts, &defaults.known_hosts).map(|path| self.local_path(path)),
            jump,
            proxy_command,
            sudo: node.sudo.or(defaults.sudo).unwrap_or_default(),
            sudo_password: self.secret(either(&node.sudo_password, &defaults.sudo_password)),
        }
    }

    /// A node's own `jump` or `proxy_command` replaces both of `defaults`.
    fn proxy(&mut self, node: &file::NodeKeys) -> (Option<Jump>, Option<String>) {
        let own = node.jump.is_some() || node.proxy_command.is_some();
        let file::NodeKeys { jump, proxy_command: command, .. } =
            if own { node } else { &self.file.defaults };
        if let (Some(_), Some(command)) = (jump, command) {
            let message = "`jump` and `proxy_command` cannot be used together";
            self.error(command, message, "remove one of them: each is a complete way to the host");
        }
        if let Some(command) = command.as_ref().filter(|command| command.trim().is_empty()) {
            let help = "write a command such as `nc -X 5 -x PROXY %h %p`, or remove the key";
            self.error(command, "`proxy_command` is empty", help);
        }
        (jump.as_ref().and_then(|jump| self.jump(jump)), command.as_ref().map(value))
    }

    fn jump(&mut self, text: &Spot<String>) -> Option<Jump> {
        if text.value == "none" {
            return Some(Jump::None);
        }
        let hops: Result<_, HostArgError> = text.split(',').map(|hop| hop.trim().parse()).collect();
        let help = "write `jump: USER@HOST:PORT`, with commas between several hosts, or `jump: none`";
        hops.map(Jump::Via).map_err(|error| self.error(text, error.to_string(), help)).ok()
    }

    pub(super) fn user(&mut self, user: &Spot<String>) -> String {
        self.require(user, is_user_name(user), "cannot be a user name", "write only the name: `user: pi`")
    }

    pub(super) fn secret(&mut self, secret: Option<&Spot<Secret>>) -> Option<SecretSource> {
        let forms =
            "write where it comes from: `{env: NAME}`, `{file: PATH}` or `{command: \"pass show pi\"}`";
        let secret = secret?;
        match &secret.value {
            Secret::Source(SecretSource::File(path)) => {
                return Some(SecretSource::File(self.local_path(&secret.with(path))));
            }
            Secret::Source(source) => return Some(source.clone()),
            Secret::Plain => self.problems.push(Diagnostic {
                label: Some("anyone who can read this file knows it".to_owned()),
                secret: true,
                ..Diagnostic::error(secret, "the inventory contains a password", forms)
            }),
            Secret::Unusable(why) => {
                self.error(secret, format!("this is not a source of a password: {why}"), forms)
            }
        }
        None
    }

    fn fingerprint(&mut self, text: &Spot<String>) -> String {
        // SHA-256 is 32 bytes, 43 characters of unpadded base64.
        let fits = text.strip_prefix("SHA256:").is_some_and(|hash| hash.len() == 43 && is_word(hash, "+/"));
        let help = "it looks like `SHA256:` and 43 characters; on the node, \
                    `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` prints it";
        self.require(text, fits, "is not the fingerprint of a host key", help)
    }

    fn defaults(&mut self) {
        let defaults = &self.file.defaults;
        for (key, value) in defaults.keys_of_one_machine() {
            let message = format!("`{key}` cannot be the same for all nodes");
            self.error(value, message, "write it at the node that it belongs to");
        }
        self.labels(&defaults.labels);
    }

    pub(super) fn labels(&mut self, labels: &Entries<Spot<String>>) {
        for (key, value) in labels.iter() {
            if key.is_empty() || key.contains(|c: char| c.is_whitespace() || c.is_control() || c == '=') {
                self.refuse(key, "cannot be the name of a label", "use letters, digits, `.`, `_`, `-`");
            } else if key.starts_with("skep.") {
                let message = format!("the label `{}` is reserved for skep", key.value);
                self.error(
                    key,
                    message,
                    "skep uses labels that begin with `skep.` to recognise its nodes; choose another name",
                );
            }
            if key.ends_with("arch") && ["arm64", "amd64"].contains(&value.as_str()) {
                let real = if value.value == "arm64" { "aarch64" } else { "x86_64" };
                let help = format!(
                    "`node.platform.arch == {real}` matches without any label; `{}` never does",
                    value.value
                );
                self.warn(key, "Swarm already knows each node's architecture", help);
            }
        }
    }

    /// skep recognises its own node by the address, so no other computer may have that address.
    fn local_nodes(&mut self, entries: &Entries<file::NodeKeys>) {
        let mut first = None;
        for (name, node) in entries.iter() {
            let Some(at) = node.connection.as_ref().filter(|at| at.value == Connection::Local) else {
                continue;
            };
            if let Some(address) = node.address.as_ref().filter(|address| is_loopback(address)) {
                let help =
                    "write the address at which other computers reach this node; skep recognises it by that";
                self.refuse(address, "is an address of every computer", help);
            }
            if let Some(first) = first {
                let message = format!("`{}` and `{first}` both have `connection: local`", name.value);
                self.error(at, message, "keep it at the node on which you run skep");
            }
            first.get_or_insert(&name.value);
        }
    }

    /// Refuses what two nodes cannot have in common.
    fn each_once(&mut self, entries: &Entries<file::NodeKeys>, nodes: &[Node]) {
        let (mut names, mut machines, mut advertised, mut cards) = Default::default();
        for ((name, written), node) in entries.iter().zip(nodes) {
            let (own, address) = (&node.name, &node.address);
            // The YAML parser refuses a name that appears twice in a mapping, but not in a list.
            if !name.is_empty() && first_with(&mut names, own, own).is_some() {
                self.error(
                    name,
                    format!("`{own}` appears here for the second time"),
                    "each node needs its own name",
                );
            }
            if let Some(at) = written.address.as_ref().filter(|address| !address.is_empty())
                && let Some(first) = first_with(&mut machines, machine(address, node.login.port), own)
            {
                let message = format!("`{own}` and `{first}` have the same address `{address}`");
                self.error(at, message, "each node must be another machine; correct one address or port");
            }
            if let Some((at, address)) = written.advertise.as_ref().zip(node.advertise)
                && let Some(first) = first_with(&mut advertised, address, own)
            {
                let message = format!("`{own}` and `{first}` advertise the same address `{address}`");
                self.error(at, message, "each node needs its own address");
            }
            if let Some((at, mac)) = written.mac.as_ref().zip(node.mac.as_ref())
                && let Some(first) = first_with(&mut cards, mac, own)
            {
                let message = format!("`{own}` and `{first}` have the same hardware address");
                self.error(at, message, "each network card has its own; correct one of them");
            }
        }
    }
}

fn is_loopback(address: &str) -> bool {
    let name = address.to_lowercase();
    let is_name = name.split('.').any(|part| part == "localhost");
    is_name || address.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
}

/// A node's own value, or else that of `defaults`.
pub(super) fn either<'f, T>(own: &'f Option<T>, default: &'f Option<T>) -> Option<&'f T> {
    own.as_ref().or(default.as_ref())
}

/// The earlier node with this key. If there is none, `node` is the first.
fn first_with<'n, K: Eq + Hash>(
    seen: &mut HashMap<K, &'n NodeName>,
    key: K,
    node: &'n NodeName,
) -> Option<&'n NodeName> {
    let first = seen.get(&key).copied();
    seen.entry(key).or_insert(node);
    first
}

/// Writes a hardware address in a fixed form. None if the text is not one, or not the address of a single card.
fn mac(text: &str) -> Option<String> {
    let pairs: Vec<&str> = text.split([':', '-']).collect();
    let bytes = pairs.iter().map(|pair| u8::from_str_radix(pair, 16).ok().filter(|_| pair.len() == 2));
    let bytes: Vec<u8> = bytes.collect::<Option<_>>().filter(|bytes: &Vec<u8>| bytes.len() == 6)?;
    let is_group = bytes[0] & 1 == 1 || bytes.iter().all(|byte| *byte == 0);
    (!is_group).then(|| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(":"))
}
