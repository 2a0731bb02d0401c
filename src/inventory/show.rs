//! Prints an inventory as skep understands it: with every default, and with the origin of each value. Of a secret, only
//! the source is shown.

mod first_login;

use std::path::{Path, PathBuf};

use super::document::{Entry, Value};
use super::elsewhere::OtherServer;
use super::file::{self, File};
use super::model::{
    Engine, EngineSource, Hook, HookPhase, Inventory, Jump, Login, Node, NodeName, Placed, Plugin, Proxy,
    Repository, RepositoryKey, Share, ShareMount, Stack, Sudo, Swarm,
};
use super::secret::SecretSource;
use crate::mask::masked;

/// Prints an inventory as skep understands it.
#[derive(Debug)]
pub struct Show<'a> {
    /// The file as written.
    pub file: &'a File,
    /// The inventory with all defaults. The other files that it names have not been read.
    pub inventory: &'a Inventory,
    /// The current folder, where relative paths start. Shown paths are absolute, so that they stay correct if the text
    /// is copied elsewhere.
    pub folder: &'a Path,
}

/// Where a value comes from if the node does not set it.
const FROM_DEFAULTS: &str = "from `defaults`";
pub(super) const DEFAULT: &str = "default";
/// Stands for every node, and for every phase.
const ALL: &str = "all";

impl Show<'_> {
    /// The whole inventory. As YAML, it can be loaded again and means the same, except for hidden values.
    pub fn all(&self) -> Value {
        let Inventory {
            path: _,
            name,
            nodes,
            engine,
            shares,
            files,
            stacks,
            plugins,
            swarm,
            boot,
            templates,
            hooks,
        } = self.inventory;
        let mut sections = vec![
            Entry::new("name", Value::text(name)).beside(self.file.name.is_none().then_some(DEFAULT)),
            Entry::new("nodes", Value::Map(nodes.iter().map(|node| self.named(node)).collect())),
            Entry::new("engine", self.engine(engine)),
        ];
        if !shares.is_empty() {
            let shares = shares.iter().map(|share| Entry::new(&share.name, self.share(share)));
            sections.push(Entry::new("shares", Value::Map(shares.collect())));
        }
        // Logins of shares are shown there.
        let files: Vec<_> = files.iter().filter(|placed| !placed.credentials).collect();
        if !files.is_empty() {
            let files = files.into_iter().map(|placed| Entry::new(&placed.name, self.placed(placed)));
            sections.push(Entry::new("files", Value::Map(files.collect())));
        }
        if !stacks.is_empty() {
            let stacks = stacks.iter().map(|stack| Entry::new(&stack.name, self.stack(stack)));
            sections.push(Entry::new("stacks", Value::Map(stacks.collect())));
        }
        if !plugins.is_empty() {
            sections.push(Entry::new("plugins", Value::Map(plugins.iter().map(Plugin::show).collect())));
        }
        sections.push(Entry::new("swarm", self::swarm(swarm)));
        sections.push(Entry::new("boot", self.file.boot.show(*boot)));
        if let Some(folder) = &templates.folder {
            sections.push(Entry::new("templates", Value::text(self.path(folder))));
        }
        if !hooks.is_empty() {
            let hooks =
                hooks.iter().enumerate().map(|(index, hook)| self.hook(hook, self.file.hooks.get(index)));
            sections.push(Entry::new("hooks", Value::List(hooks.collect())));
        }
        Value::Map(sections)
    }

    /// Some nodes, by name.
    pub fn nodes(&self, names: &[NodeName]) -> Value {
        Value::Map(
            names.iter().filter_map(|name| self.inventory.node(name)).map(|node| self.named(node)).collect(),
        )
    }

    fn named(&self, node: &Node) -> Entry {
        Entry::new(&node.name.0, self.node(node))
    }

    fn node(&self, node: &Node) -> Value {
        let unwritten = file::Node::default();
        let nodes = self.file.nodes.as_ref().map(|nodes| &nodes.value);
        let written = nodes.and_then(|nodes| nodes.get(&node.name.0)).unwrap_or(&unwritten);
        let Node {
            name: _,
            place: _,
            address,
            host_name: _,
            mac,
            role,
            login,
            first_login,
            advertise,
            labels,
        } = node;
        let mut entries = vec![
            Entry::new("address", Value::text(address)),
            Entry::new("role", Value::text(role.to_string()))
                .beside(written.role.is_none().then_some(FROM_DEFAULTS)),
        ];
        entries.extend(mac.as_ref().map(|mac| Entry::new("mac", Value::text(mac))));
        entries.push(match advertise {
            Some(address) => Entry::new("advertise", Value::text(address.to_string())),
            None => Entry::comment("advertise: found on the node"),
        });
        self.login(login, written, &mut entries);
        let inherited = written.first_login.is_none().then_some(FROM_DEFAULTS);
        entries.extend(first_login.as_ref().map(|first| self.first_login(first).beside(inherited)));
        if !labels.is_empty() {
            let own = |key: &str| written.labels.get(key).is_some();
            let inherited = labels.keys().any(|key| !own(key));
            let labels = labels.iter().map(|(key, value)| Entry::new(key, Value::text(value)));
            entries.push(
                Entry::new("labels", Value::Map(labels.collect()))
                    .beside(inherited.then_some("some or all from `defaults`")),
            );
        }
        Value::Map(entries)
    }

    fn login(&self, login: &Login, written: &file::Node, entries: &mut Vec<Entry>) {
        let defaults = &self.file.defaults;
        let Login {
            user,
            port,
            keys,
            password,
            key_passphrase,
            host_key,
            known_hosts,
            jump,
            proxy_command,
            sudo,
            sudo_password,
        } = login;
        let secret = |source: &SecretSource| self.secret(source);
        let text = |text: &String| Value::text(text);
        let own_way = written.jump.is_some() || written.proxy_command.is_some();
        // Missing values come from the user's ssh configuration, which skep only reads to connect.
        let rows = [
            Row::new(
                "user",
                user.as_ref().map(text),
                written.user.is_some(),
                "from your ssh configuration, else your own user name",
            ),
            Row::new(
                "port",
                port.map(|port| Value::Plain(port.into())),
                written.port.is_some(),
                "from your ssh configuration, else 22",
            ),
            Row::new(
                "keys",
                self.keys(keys),
                written.key.is_some() || written.keys.is_some(),
                "from your ssh configuration, else the SSH agent and ~/.ssh/id_*",
            ),
            Row::new(
                "password",
                password.as_ref().map(secret),
                written.password.is_some(),
                "you are asked if it is needed",
            ),
            Row::new(
                "key_passphrase",
                key_passphrase.as_ref().map(secret),
                written.key_passphrase.is_some(),
                "you are asked if it is needed",
            ),
            Row::new("host_key", host_key.as_ref().map(text), true, "as in known_hosts"),
            Row::new(
                "known_hosts",
                known_hosts.as_ref().map(|path| Value::text(self.path(path))),
                written.known_hosts.is_some(),
                "from your ssh configuration, else ~/.ssh/known_hosts",
            ),
            Row::new(
                "jump",
                jump.as_ref().map(jump_value),
                own_way,
                "from your ssh configuration, else none",
            ),
            Row::new("proxy_command", proxy_command.as_ref().map(text), own_way, ""),
            Row::new("sudo", Some(Value::text(sudo_name(*sudo))), written.sudo.is_some(), ""),
            Row::new(
                "sudo_password",
                sudo_password.as_ref().map(secret),
                written.sudo_password.is_some(),
                "you are asked if sudo wants one",
            ),
        ];
        let unwritten = |key: &str| key == "sudo" && defaults.sudo.is_none();
        entries.extend(rows.into_iter().filter_map(|row| row.entry(&unwritten)));
    }

    fn keys(&self, keys: &[PathBuf]) -> Option<Value> {
        (!keys.is_empty()).then(|| Value::texts(keys.iter().map(|key| self.path(key))))
    }

    pub(super) fn secret(&self, source: &SecretSource) -> Value {
        let (key, value) = match source {
            SecretSource::Env(name) => ("env", name.clone()),
            SecretSource::File(path) => ("file", self.path(path)),
            SecretSource::Command(command) => ("command", command.clone()),
        };
        Value::Map(vec![Entry::new(key, Value::Text(value))])
    }

    fn engine(&self, engine: &Engine) -> Value {
        let Engine { source, source_is_named, version, hold, repository, proxy, group, options } = engine;
        let mut entries = Vec::new();
        entries.push(match source_is_named {
            true => Entry::new("source", Value::text(source_name(*source))),
            // If the key were printed, skep would refuse engines from other sources.
            false => Entry::comment("source: distro if a node has no engine; an installed engine stays"),
        });
        entries.push(match version {
            Some(version) => Entry::new("version", Value::text(version)),
            None => Entry::comment("version: whatever the source has"),
        });
        entries.push(match hold {
            Some(hold) => Entry::new("hold", Value::Plain((*hold).into()))
                .beside(self.file.engine.hold.is_none().then_some(DEFAULT)),
            None => Entry::comment("hold: unchanged"),
        });
        entries.extend(
            repository.as_ref().map(|repository| Entry::new("repository", self.repository(repository))),
        );
        if *proxy != Proxy::default() {
            entries.push(Entry::new("proxy", self::proxy(proxy)));
        }
        if !group.is_empty() {
            entries.push(Entry::new("group", Value::texts(group)));
        }
        if !options.is_empty() {
            let plain = serde_json::Value::Object(options.clone());
            let text = plain.to_string();
            let shown = masked(&text);
            let hidden = (shown != text).then_some("*** replaces what looks secret");
            // Masked JSON is still JSON.
            let shown: serde_json::Value = serde_json::from_str(&shown).unwrap_or_default();
            entries.push(Entry::new("options", shown.into()).beside(hidden));
        }
        Value::Map(entries)
    }

    fn repository(&self, repository: &Repository) -> Value {
        let Repository { url, suite, key, fingerprint } = repository;
        let mut entries = vec![Entry::new("url", Value::text(masked(url)))];
        entries.push(match suite {
            Some(suite) => Entry::new("suite", Value::text(suite)),
            None => Entry::comment("suite: the code name of the node's release"),
        });
        entries.push(match key {
            RepositoryKey::Url(url) => Entry::new("key", Value::text(masked(url))),
            RepositoryKey::File(path) => Entry::new("key", Value::text(self.path(path))),
            RepositoryKey::Text(_) => Entry::comment("key: read from a file"),
        });
        entries.push(match fingerprint {
            Some(digits) => Entry::new("key_fingerprint", Value::text(digits)),
            None => Entry::comment("key_fingerprint: the one of Docker's own key"),
        });
        Value::Map(entries)
    }

    fn hook(&self, hook: &Hook, written: Option<&file::Hook>) -> Value {
        let Hook { name, place: _, when, phase, script, text, limit } = hook;
        let on = written.and_then(|written| written.on.as_ref());
        let on = on.map_or_else(|| vec![ALL], |on| on.iter().map(|name| name.as_str()).collect());
        let run = match script {
            Some(path) => Entry::new("script", Value::text(self.path(path))),
            None => Entry::new("run", Value::text(masked(text))),
        };
        Value::Map(vec![
            Entry::new("name", Value::text(name)),
            Entry::new("on", Value::texts(on)),
            Entry::new("when", Value::text(when.to_string())),
            Entry::new("phase", Value::text(phase_name(*phase))),
            run,
            Entry::new("timeout", Value::Plain(limit.as_secs().into())),
        ])
    }

    fn share(&self, share: &Share) -> Value {
        let written = self.file.shares.get(&share.name);
        let is_default = |says: fn(&file::Share) -> bool| (!written.is_some_and(says)).then_some(DEFAULT);
        if let Some(server) = &share.elsewhere {
            return self.elsewhere(share, server);
        }
        let Share {
            name: _,
            place: _,
            server,
            path,
            clients,
            options,
            owner,
            mode,
            keeps_owner,
            keeps_mode,
            mount,
            elsewhere: _,
        } = share;
        // If the key were printed, skep would change existing directories.
        let only_if_new = |key: &str, value: String, keeps: bool| match keeps {
            true => {
                Entry::comment(format!("{key}: {value} for a new directory; an existing one keeps its own"))
            }
            false => Entry::new(key, Value::text(value)),
        };
        let mut entries = vec![
            Entry::new("server", Value::text(&server.0)),
            Entry::new("path", Value::text(path.display().to_string())),
            Entry::new("clients", Value::texts(clients)),
            Entry::new("options", Value::texts(options)).beside(is_default(|share| share.options.is_some())),
            only_if_new("owner", format!("{}:{}", owner.uid, owner.gid), *keeps_owner),
            only_if_new("mode", format!("{mode:04o}"), *keeps_mode),
        ];
        entries.extend(mount.as_ref().map(share_mount));
        Value::Map(entries)
    }

    fn elsewhere(&self, share: &Share, server: &OtherServer) -> Value {
        let path = share.path.display();
        let from = match (server.smb, server.address.contains(':')) {
            (true, _) => format!("//{}{path}", server.address),
            (false, true) => format!("[{}]:{path}", server.address),
            (false, false) => format!("{}:{path}", server.address),
        };
        let credentials =
            self.inventory.files.iter().find(|placed| placed.credentials && placed.name == share.name);
        let mut entries = vec![Entry::new("from", Value::text(from))];
        entries
            .extend(credentials.map(|login| Entry::new("credentials", Value::text(self.path(&login.from)))));
        entries.extend(share.mount.as_ref().map(share_mount));
        Value::Map(entries)
    }

    fn placed(&self, placed: &Placed) -> Value {
        let Placed { from, to, on, owner, mode, template, restart, .. } = placed;
        Value::Map(vec![
            Entry::new("from", Value::text(self.path(from))),
            Entry::new("to", Value::text(to.display().to_string())),
            Entry::new("on", Value::texts(on.iter().map(|node| &node.0))),
            match owner {
                Some(owner) => Entry::new("owner", Value::text(format!("{}:{}", owner.uid, owner.gid))),
                None => Entry::comment("owner: 0:0 for new files"),
            },
            match mode {
                Some(mode) => Entry::new("mode", Value::text(format!("{mode:04o}"))),
                None => Entry::comment("mode: 0755 for programs, else 0644; private files stay private"),
            },
            Entry::new("template", Value::Plain((*template).into())),
            Entry::new("restart", Value::Plain((*restart).into())),
        ])
    }

    fn stack(&self, stack: &Stack) -> Value {
        let Stack { name: _, files, env_files, needs } = stack;
        let paths = |paths: &[PathBuf]| Value::texts(paths.iter().map(|path| self.path(path)));
        let mut entries = vec![Entry::new("files", paths(files))];
        entries.extend((!env_files.is_empty()).then(|| Entry::new("env_files", paths(env_files))));
        entries.extend((!needs.is_empty()).then(|| Entry::new("needs", Value::texts(needs))));
        Value::Map(entries)
    }

    fn path(&self, path: &Path) -> String {
        self.folder.join(path).display().to_string()
    }
}

fn swarm(swarm: &Swarm) -> Value {
    let Swarm { address_pool, subnet_size, task_history } = swarm;
    let mut entries = Vec::new();
    entries.push(if address_pool.is_empty() {
        Entry::comment("address_pool: Docker's own, 10.0.0.0/8")
    } else {
        Entry::new("address_pool", Value::texts(address_pool.iter().map(ToString::to_string)))
    });
    entries.push(match subnet_size {
        Some(size) => Entry::new("subnet_size", Value::Plain((*size).into())),
        None => Entry::comment("subnet_size: Docker's own, 24"),
    });
    entries.push(match task_history {
        Some(count) => Entry::new("task_history", Value::Plain((*count).into())),
        None => Entry::comment("task_history: Docker's own, 5"),
    });
    Value::Map(entries)
}

fn proxy(proxy: &Proxy) -> Value {
    let Proxy { http, https, no_proxy } = proxy;
    let mut entries = Vec::new();
    entries.extend(http.as_ref().map(|url| Entry::new("http", Value::text(masked(url)))));
    entries.extend(https.as_ref().map(|url| Entry::new("https", Value::text(masked(url)))));
    if !no_proxy.is_empty() {
        entries.push(Entry::new("no_proxy", Value::texts(no_proxy)));
    }
    Value::Map(entries)
}

/// A key of a login.
struct Row {
    key: &'static str,
    value: Option<Value>,
    /// Whether the node sets it itself.
    own: bool,
    /// What applies if the key is not set anywhere. If this text is empty, such a key is not shown.
    otherwise: &'static str,
}

impl Row {
    fn new(key: &'static str, value: Option<Value>, own: bool, otherwise: &'static str) -> Self {
        Self { key, value, own, otherwise }
    }

    /// The key with its value and origin. If it has no value: a comment on what applies instead. `unwritten` tells if a
    /// key has a default value.
    fn entry(self, unwritten: &dyn Fn(&str) -> bool) -> Option<Entry> {
        let origin = match (self.own, unwritten(self.key)) {
            (true, _) => None,
            (false, true) => Some(DEFAULT),
            (false, false) => Some(FROM_DEFAULTS),
        };
        match self.value {
            Some(value) => Some(Entry::new(self.key, value).beside(origin)),
            None if self.otherwise.is_empty() => None,
            None => Some(Entry::comment(format!("{}: {}", self.key, self.otherwise))),
        }
    }
}

fn jump_value(jump: &Jump) -> Value {
    match jump {
        Jump::None => Value::text("none"),
        Jump::Via(hops) => Value::text(hops.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")),
    }
}

fn source_name(source: EngineSource) -> &'static str {
    match source {
        EngineSource::Docker => "docker",
        EngineSource::Distro => "distro",
        EngineSource::Keep => "keep",
    }
}

fn phase_name(phase: HookPhase) -> &'static str {
    match phase {
        HookPhase::Packages => "packages",
        HookPhase::Kernel => "kernel",
        HookPhase::Engine => "engine",
        HookPhase::Exports => "exports",
        HookPhase::Mounts => "mounts",
        HookPhase::Files => "files",
        HookPhase::Swarm => "swarm",
        HookPhase::Labels => "labels",
        HookPhase::All => ALL,
    }
}

fn sudo_name(sudo: Sudo) -> &'static str {
    match sudo {
        Sudo::Auto => "auto",
        Sudo::Always => "always",
        Sudo::Never => "never",
        Sudo::Doas => "doas",
    }
}

fn share_mount(mount: &ShareMount) -> Entry {
    let ShareMount { at, on, options, remote } = mount;
    let mut inner = vec![
        Entry::new("at", Value::text(at.display().to_string())),
        Entry::new("on", Value::texts(on.iter().map(|node| &node.0))),
    ];
    if !options.is_empty() {
        inner.push(Entry::new("options", Value::texts(options)));
    }
    inner.push(Entry::new("remote", Value::text(remote.display().to_string())));
    Entry::new("mount", Value::Map(inner))
}

#[cfg(test)]
mod tests;
