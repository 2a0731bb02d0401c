//! Prints an inventory as skep understands it: with every default, and with the origin of each value. Of a secret, only
//! the source is shown.
//!
//! The keys and values are those that the types of [`super::model`] serialize. This module adds the comments.

use std::path::{Path, PathBuf};

use serde::Serialize;

use super::backup::{BackupTarget, FurtherTarget};
use super::check::{KEEP, check};
use super::file::{self, File};
use super::load::Surroundings;
use super::model::{Engine, Hook, Inventory, Node, Placed, Share};
use super::notify::{AddressSource, Notify, Target};
use super::sharing;
use super::yaml::{Comment, Value, Yaml};
use skep_agent::mask::masked_output;

/// What applies if a key is not set. Other such keys are not shown.
type Notes = &'static [(&'static str, &'static str)];

// skep only reads the user's ssh configuration to connect.
const NODE: Notes = &[
    ("advertise", "found on the node"),
    ("user", "from your ssh configuration, else your own user name"),
    ("port", "from your ssh configuration, else 22"),
    ("keys", "from your ssh configuration, else the SSH agent and ~/.ssh/id_*"),
    ("password", "you are asked if it is needed"),
    ("key_passphrase", "you are asked if it is needed"),
    ("host_key", "as in known_hosts"),
    ("known_hosts", "from your ssh configuration, else ~/.ssh/known_hosts"),
    ("jump", "from your ssh configuration, else none"),
    ("sudo_password", "you are asked if sudo wants one"),
];
const FIRST_LOGIN: Notes = &[
    ("password", "the one of Armbian's images"),
    ("keys", "the ones that skep logs in with"),
    ("new_password", "a random one"),
    ("account", "none"),
    ("time_zone", "unchanged"),
    ("locale", "unchanged"),
];
const ENGINE: Notes = &[
    ("source", "distro if a node has no engine; an installed engine stays"),
    ("version", "whatever the source has"),
    ("hold", "unchanged"),
];
const REPOSITORY: Notes =
    &[("suite", "the code name of the node's release"), ("key_fingerprint", "the one of Docker's own key")];
const FILES: Notes =
    &[("owner", "0:0 for new files"), ("mode", "0755 for programs, else 0644; private files stay private")];
const SWARM: Notes = &[
    ("address_pool", "Docker's own, 10.0.0.0/8"),
    ("subnet_size", "Docker's own, 24"),
    ("task_history", "Docker's own, 5"),
];

/// The inventory of a valid file. As YAML, it can be loaded again and means the same, except for hidden values.
///
/// If the folder of `surroundings` is absolute, the shown paths stay correct when the text is copied elsewhere.
pub fn show(file: &File, surroundings: &Surroundings) -> Yaml {
    // Only paths that are text can be serialized.
    let text = |path: &PathBuf| PathBuf::from(path.display().to_string());
    let (folder, home) = (text(&surroundings.folder), surroundings.home.as_ref().map(text));
    let (inventory, _) = check(file, Path::new(""), &Surroundings { folder, home, ..surroundings.clone() });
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
        projects: _,
        accepted,
        authorities,
        floating,
        firewall,
        hardware: _,
        boot,
        templates,
        hooks,
        backup,
        serve,
        notify,
    } = &inventory;
    let nodes = nodes
        .iter()
        .zip(file.nodes())
        .map(|(one, (_, written))| (&one.name.0, node(one, written, file, inventory.hardware(&one.name))));
    let shares = shares
        .iter()
        .zip(file.shares.iter())
        .map(|(one, (_, written))| (&one.name, share(one, written, &inventory)));
    // Logins of shares are shown there.
    let files = files.iter().filter(|one| !one.credentials).map(|one| (&one.name, placed(one)));
    let stacks = stacks.iter().map(|one| (&one.name, Yaml::of(one).without_unset(&[])));
    let plugins = plugins.iter().map(|one| (&one.name, without_secrets(&one.kind).without_unset(&[])));
    let hooks = hooks.iter().zip(&file.hooks).map(|(one, written)| hook(one, written));
    let mut boot = Yaml::of(boot);
    mark_default(&mut boot, "manage", &file.boot.manage);
    mark_default(&mut boot, "reboot", &file.boot.reboot);
    let mut shown = Yaml::mapping([
        ("name", Yaml::of(name)),
        ("nodes", Yaml::mapping(nodes)),
        ("engine", self::engine(engine, &file.engine)),
        ("shares", Yaml::mapping(shares)),
        ("files", Yaml::mapping(files)),
        ("stacks", Yaml::mapping(stacks)),
        ("plugins", Yaml::mapping(plugins)),
        ("swarm", Yaml::of(swarm).without_unset(SWARM)),
        ("ca", Yaml::of(&authorities.file)),
        ("floating", Yaml::mapping(floating.iter().map(|one| (&one.name, Yaml::of(one))))),
        ("firewall", Yaml::of(firewall)),
        ("accept", Yaml::of(accepted)),
        ("boot", boot),
        ("templates", Yaml::of(&templates.folder)),
        ("hooks", Yaml::new(Value::List(hooks.collect()), &(0..0))),
        ("backup", backup.as_ref().map_or_else(|| Yaml::of(&()), self::backup)),
        ("serve", serve.as_ref().map_or_else(|| Yaml::of(serve), self::serve)),
        ("notify", Yaml::new(Value::List(notify.targets.iter().map(target).collect()), &(0..0))),
        ("heartbeat", notify.heartbeat.as_ref().map_or_else(|| Yaml::of(&()), address)),
        ("quiet_hours", Yaml::of(&notify.quiet_hours)),
        ("messages_per_day", Yaml::of(&(*notify != Notify::default()).then_some(notify.messages_per_day))),
    ]);
    mark_default(&mut shown, "messages_per_day", &file.messages_per_day);
    mark_default(&mut shown, "name", &file.name);
    shown.without_unset(&[])
}

/// Some nodes of what [`show`] returns, by name.
pub fn some_nodes<'n>(shown: &Yaml, names: impl Iterator<Item = &'n str>) -> Yaml {
    Yaml::mapping(names.filter_map(|name| Some((name, shown.get("nodes")?.get(name)?.clone()))))
}

fn node(node: &Node, written: &file::NodeKeys, file: &File, hardware: &super::hardware::Hardware) -> Yaml {
    let mut shown = Yaml::of(node);
    for (key, value) in [("disks", Yaml::of(&hardware.disks)), ("devices", Yaml::of(&hardware.devices))] {
        if !value.is_empty() {
            shown.set(key, value);
        }
    }
    shown.set("labels", without_secrets(&node.labels));
    if let Some(first) = shown.get_mut("first_login").filter(|first| first.nearest("hostname").is_null()) {
        first.set("hostname", Yaml::of(&KEEP));
    }
    explain(&mut shown, "first_login", FIRST_LOGIN);
    let own = Yaml::of(written);
    for pair in shown.entries_mut() {
        let origin = match pair.key.as_str() {
            "labels" if node.labels.len() > written.labels.0.len() => "some or all from `defaults`",
            "keys" if written.key.is_some() => continue,
            key if !own.nearest(key).is_null() => continue,
            "sudo" if file.defaults.sudo.is_none() => "default",
            _ => "from `defaults`",
        };
        pair.comment = Some(Comment::Beside(origin));
    }
    shown.without_unset(NODE)
}

fn backup(backup: &super::backup::Backup) -> Yaml {
    let mut shown = Yaml::of(backup);
    let mut rules = backup.volumes.clone();
    for (name, seconds) in &backup.every {
        rules.entry(name.clone()).and_modify(|rule| *rule = rule.with_interval(*seconds));
    }
    shown.set("volumes", without_secrets(&rules));
    if !backup.further.is_empty() {
        let target = |(to, login): (&BackupTarget, Option<&_>)| FurtherTarget {
            to: to.clone(),
            credentials: login.cloned(),
        };
        shown.set("to", Yaml::of(&Vec::from_iter(backup.targets().map(target))));
        shown.take("credentials");
    }
    shown.set("at", Yaml::of(&backup.at.as_deref().unwrap_or("never")));
    shown.without_unset(&[])
}

fn serve(serve: &super::serve::Serve) -> Yaml {
    let mut shown = Yaml::of(serve);
    explain(&mut shown, "repository", &[("host_key", "the key at the first `skep up`")]);
    if let Some(page) = &serve.policy.page {
        let proxy = [("from", Yaml::of(&page.proxy_from)), ("secret", Yaml::of(&serve.page_proxy_secret))];
        let page = Yaml::mapping([
            ("port", Yaml::of(&page.port)),
            ("names", Yaml::of(&page.names)),
            ("password", Yaml::of(&serve.page_password)),
            ("proxy", Yaml::mapping(proxy).without_unset(&[])),
        ]);
        shown.set("page", page.without_unset(&[]));
    }
    shown.without_unset(&[("window", "always")])
}

fn target(target: &Target<AddressSource>) -> Yaml {
    match target {
        Target::Url(source) => Yaml::mapping([("url", address(source))]),
        Target::Command(command) => Yaml::mapping([("command", Yaml::of(&command.masked()))]),
    }
}

fn address(source: &AddressSource) -> Yaml {
    match source {
        AddressSource::Written(address) => Yaml::of(&address.masked()),
        AddressSource::Secret(source) => Yaml::of(source),
    }
}

fn engine(engine: &Engine, written: &file::Engine) -> Yaml {
    let mut shown = without_secrets(engine);
    // If the default were printed, skep would refuse engines from other sources.
    shown.set("source", Yaml::of(&written.source));
    mark_default(&mut shown, "hold", &written.hold);
    explain(&mut shown, "repository", REPOSITORY);
    explain(&mut shown, "proxy", &[]);
    if *shown.nearest("options") != Yaml::of(&engine.options) {
        shown.comment("options", Comment::Beside("*** replaces what looks secret"));
    }
    shown.without_unset(ENGINE)
}

fn share(share: &Share, written: &file::Share, inventory: &Inventory) -> Yaml {
    let mount = ("mount", Yaml::of(&share.mount).without_unset(&[]));
    if share.elsewhere.is_some() {
        let credentials = sharing::credentials(inventory, share).map(|login| &login.from);
        let from = sharing::source_of(inventory, share, &share.path);
        let keys = [("from", Yaml::of(&from)), ("credentials", Yaml::of(&credentials)), mount];
        return Yaml::mapping(keys).without_unset(&[]);
    }
    let (owner, mode) = (String::from(share.owner), octal(share.mode));
    let keys = [
        ("server", Yaml::of(&share.server)),
        ("path", Yaml::of(&share.path)),
        ("clients", Yaml::of(&share.clients)),
        ("options", Yaml::of(&share.options)),
        ("owner", Yaml::of(&owner)),
        ("mode", Yaml::of(&mode)),
    ];
    let mut shown = Yaml::mapping(keys.into_iter().chain(share.mount.is_some().then_some(mount)));
    mark_default(&mut shown, "options", &written.options);
    // If these defaults were printed, skep would change existing directories.
    for (key, value, keeps) in [("owner", owner, share.keeps_owner), ("mode", mode, share.keeps_mode)] {
        if keeps {
            shown.comment(
                key,
                Comment::Instead(value + " for a new directory; an existing one keeps its own"),
            );
        }
    }
    shown
}

fn placed(placed: &Placed) -> Yaml {
    let mut shown = Yaml::of(placed);
    shown.set("mode", Yaml::of(&placed.mode.map(octal)));
    shown.without_unset(FILES)
}

fn hook(hook: &Hook, written: &file::Hook) -> Yaml {
    let keys = [
        ("name", Yaml::of(&hook.name)),
        ("on", written.on.as_ref().map_or_else(|| Yaml::of(&["all"]), Yaml::of)),
        ("when", Yaml::of(&hook.when)),
        ("phase", Yaml::of(&hook.phase)),
        ("script", Yaml::of(&hook.script)),
        ("run", Yaml::of(&written.run.as_ref().map(|command| masked_output(command)))),
        ("timeout", Yaml::of(&hook.limit.as_secs())),
    ];
    Yaml::mapping(keys).without_unset(&[])
}

/// Masked JSON is still JSON.
fn without_secrets(value: &impl Serialize) -> Yaml {
    Yaml::of_json(&masked_output(&serde_json::to_string(value).unwrap_or_default()))
}

/// Explains the keys of an inner mapping that are not set.
fn explain(shown: &mut Yaml, key: &str, notes: Notes) {
    shown.set(key, shown.nearest(key).clone().without_unset(notes));
}

fn mark_default<T>(shown: &mut Yaml, key: &str, written: &Option<T>) {
    if written.is_none() {
        shown.comment(key, Comment::Beside("default"));
    }
}

fn octal(mode: u32) -> String {
    format!("{mode:04o}")
}

#[cfg(test)]
mod tests;
