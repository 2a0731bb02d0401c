//! Sums of what an inventory wants of the hosts. They show whether a commit changes more than stacks.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skep_agent::resource::file::sha256;
use skep_inventory::SecretSource;
use skep_inventory::model::{Inventory, Node, Placed, Share};
use skep_inventory::notify::{AddressSource, Notify, Target};

/// A sum for each section, and for each entry of `files`. They are the same on every computer.
pub fn host_sums(inventory: &Inventory) -> BTreeMap<String, String> {
    // Without `..`, a new key does not compile until it is summed or left out here. `serve` deploys the stacks itself.
    let Inventory {
        nodes,
        engine,
        shares,
        files,
        plugins,
        swarm,
        boot,
        templates,
        backup,
        serve,
        notify,
        authorities,
        floating,
        firewall,
        hardware,
        projects,
        accepted: _,
        path: _,
        name: _,
        stacks: _,
        hooks: _,
    } = inventory;
    let nodes = nodes.iter().map(|node| {
        let Node {
            name,
            address,
            role,
            labels,
            place: _,
            host_name: _,
            mac: _,
            advertise: _,
            login: _,
            first_login: _,
        } = node;
        json!([name, address, role, labels])
    });
    let templates = templates.own.iter().map(|own| json!([own.name, own.text]));
    let sections = [
        ("nodes", nodes.collect()),
        ("engine", json!(engine)),
        ("shares", shares.iter().map(share).collect()),
        ("plugins", plugins.iter().map(|plugin| json!([plugin.name, plugin.kind])).collect()),
        ("swarm", json!(swarm)),
        ("boot", json!(boot)),
        ("templates", templates.collect()),
        (
            "serve",
            match serve {
                Some(serve) if !serve.files.is_empty() => json!([serve.policy, serve.files]),
                serve => json!(serve.as_ref().map(|serve| &serve.policy)),
            },
        ),
    ];
    let files = files.iter().filter(|placed| !placed.credentials).map(|one| (files_key(one), placed(one)));
    // The paths of the secrets differ between computers.
    let backup = backup.as_ref().map(|it| {
        let to = if it.further.is_empty() {
            json!(it.to)
        } else {
            it.targets().map(|(to, _)| json!(to)).collect()
        };
        let nightly = json!([to, it.at, it.keep, it.longest_freeze, it.volumes]);
        let has_more = it.on_nodes.is_some() || !it.every.is_empty();
        ("backup", if has_more { json!([nightly, it.on_nodes, it.every]) } else { nightly })
    });
    let notify = notify.is_set().then(|| ("notify", messages(notify)));
    let all = sections
        .into_iter()
        .chain(backup)
        .chain(notify)
        .chain(Some(hardware).filter(|all| !all.is_empty()).map(|all| ("disks and devices", json!(all))))
        .chain(
            Some(floating)
                .filter(|all| !all.is_empty())
                .map(|all| ("floating", all.iter().map(|one| json!([one.name, one])).collect())),
        )
        .chain(firewall.as_ref().map(|firewall| ("firewall", json!(firewall))))
        .chain(Some(&authorities.pem).filter(|pem| !pem.is_empty()).map(|pem| ("ca", json!(pem))))
        .map(|(name, value)| (name.to_owned(), value))
        .chain(files)
        .chain(projects.iter().map(|(stack, node)| (project_key(stack), json!(node))));
    all.map(|(name, value)| (name, sha256(value.to_string().as_bytes())[..16].to_owned())).collect()
}

/// The sections that only the user's own `skep up` gives to `skep serve`.
pub const ONLY_BY_UP: [&str; 2] = ["serve", "notify"];

/// The folders of secrets differ between computers.
fn messages(Notify { targets, heartbeat, quiet_hours, messages_per_day }: &Notify) -> Value {
    let address = |source: &AddressSource| match source {
        AddressSource::Written(address) => json!(address),
        AddressSource::Secret(SecretSource::File(path)) => {
            json!(path.file_name().and_then(|name| name.to_str()))
        }
        AddressSource::Secret(source) => json!(source),
    };
    let targets = targets.iter().map(|target| match target {
        Target::Url(source) => address(source),
        Target::Command(command) => json!(command),
    });
    json!([targets.collect::<Value>(), heartbeat.as_ref().map(address), quiet_hours, messages_per_day])
}

/// The name of the sum for an entry of `files`.
pub fn files_key(placed: &Placed) -> String {
    format!("files.{}", placed.name)
}

/// The name of the sum for the node of a project.
pub fn project_key(stack: &str) -> String {
    format!("stacks.{stack}.compose_on")
}

fn share(share: &Share) -> Value {
    let Share { name, server, path, clients, options, owner, mode, mount, .. } = share;
    json!([name, server, path, clients, options, owner, mode, mount])
}

/// Git keeps neither empty folders nor all bits of a mode, so these do not count.
fn placed(placed: &Placed) -> Value {
    let files = placed.files.iter().filter(|file| !file.folder);
    let files: BTreeMap<_, _> = files.map(|file| (&file.name, &file.sha256)).collect();
    json!([placed.to, placed.on, placed.owner, placed.mode, placed.template, files])
}
