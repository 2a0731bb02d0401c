//! Writes the manual's table of compose keys from the lists that the conversion uses.

use std::collections::{BTreeMap, BTreeSet};

use super::service::CONVERTED;
use super::unsupported::{HARMLESS, IGNORED, REFUSED};
use super::{TOP, deploy};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/compose-keys.md");
const MARK: &str = "<!-- The rest is generated: SKEP_BLESS=1 cargo test --lib key_table -->\n";

/// The keys for which skep does more than pass them on, or less: what a swarm does, and what skep does.
const SPECIAL: &[(&str, &str, &str)] = &[
    ("configs", "mounts them; they cannot change", "makes a new version if the content changes"),
    ("cpus", "limits CPUs", "takes it as `deploy.resources.limits.cpus`"),
    ("credential_spec", "uses it on Windows only", "warns"),
    ("depends_on", "starts services in any order", "deploys in this order, and waits for a `condition`"),
    (
        "devices",
        "has no devices",
        "grants those that [the inventory lists](../hardware.md), and warns of others",
    ),
    ("env_file", "knows only `environment`", "reads the files on your computer"),
    ("expose", "opens all ports inside a network", "accepts it"),
    ("image", "runs it", "asks for its digest, and [brings it to the nodes](../downloads.md)"),
    ("label_file", "knows only `labels`", "reads the files on your computer"),
    ("labels", "gives them to containers", "warns if Traefik needs them under `deploy.labels`"),
    ("mem_limit", "limits memory", "takes it as `deploy.resources.limits.memory`"),
    ("mem_reservation", "reserves memory", "takes it as `deploy.resources.reservations.memory`"),
    (
        "network_mode",
        "puts containers into the stack's networks",
        "refuses `service:`, `container:` and `none`. For `host`, add an external network named `host` under `networks`",
    ),
    (
        "networks",
        "attaches tasks, and chooses their addresses",
        "creates the networks, and warns of fixed addresses",
    ),
    ("pids_limit", "limits processes", "takes it as `deploy.resources.limits.pids`"),
    (
        "ports",
        "publishes them on all addresses",
        "refuses a port with an address, and one that another service has",
    ),
    ("profiles", "does not know them", "deploys the service only with `--profile` or `COMPOSE_PROFILES`"),
    ("restart", "knows only `deploy.restart_policy`", "converts it, and warns of `\"no\"`"),
    ("runtime", "uses the engine's `default-runtime`", "warns of `runc` and `nvidia`, and refuses others"),
    ("scale", "knows only `deploy.replicas`", "converts it"),
    ("secrets", "mounts them; they cannot change", "makes a new version if the content changes"),
    ("security_opt", "applies some options", "warns of the others"),
    (
        "volumes",
        "mounts what the node of the task has",
        "checks the paths, and [keeps a service with its data](../volumes.md)",
    ),
];

/// The same for the keys at the top of a file.
const AT_THE_TOP: &[(&str, &str, &str)] = &[
    ("configs", "stores them", "reads their content on your computer"),
    ("models", "starts no model", "accepts it"),
    ("name", "does not know it", "takes it as the stack's name if you give none"),
    ("networks", "makes overlay networks, which cannot change", "creates them, and warns if options differ"),
    ("secrets", "stores them encrypted", "reads them from [a file, a variable or a command](../stacks.md)"),
    ("services", "runs them", "compares them, and changes only those that differ"),
    ("version", "does not need it", "accepts it"),
    (
        "volumes",
        "makes one on each node that needs it",
        "adds `share`, for a folder of [a share](../sharing.md)",
    ),
];

/// What a swarm and skep do with a key. None if both just apply it.
fn of_service(key: &str) -> Option<String> {
    if let Some((_, swarm, skep)) = SPECIAL.iter().find(|(own, ..)| *own == key) {
        return Some(cells(swarm, skep));
    }
    for (rows, verb) in [(IGNORED, "warns"), (REFUSED, "refuses")] {
        if let Some((_, effect, help)) = rows.iter().find(|(keys, ..)| keys.contains(&key)) {
            let skep = format!("{verb}: {help}");
            return Some(cells(&format!("ignores it: {effect}"), skep.trim_end_matches(": ")));
        }
    }
    assert!(!HARMLESS.contains(&key), "{key} needs a line in SPECIAL");
    None
}

fn cells(swarm: &str, skep: &str) -> String {
    format!("{swarm} | {skep}")
}

/// Keys with the same cells share a row, and those without cells a sentence.
fn table(heading: &str, keys: impl Iterator<Item = (String, Option<String>)>) -> String {
    let mut keys_of = BTreeMap::<_, Vec<_>>::new();
    for (key, cells) in BTreeMap::from_iter(keys) {
        keys_of.entry(cells).or_default().push(format!("`{key}`"));
    }
    let plain =
        keys_of.remove(&None).map(|keys| format!("These work as in Docker: {}.\n\n", keys.join(", ")));
    let row = |(cells, keys): (Option<String>, Vec<String>)| {
        Some(format!("| {} | {} |\n", keys.join(", "), cells?))
    };
    let rows = String::from_iter(BTreeSet::from_iter(keys_of.into_iter().filter_map(row)));
    format!("\n## {heading}\n\n{}| key | a swarm | skep |\n|---|---|---|\n{rows}", plain.unwrap_or_default())
}

#[test]
fn the_manual_lists_all_compose_keys() {
    let keys = Vec::from_iter(CONVERTED.into_iter().chain(HARMLESS).chain(super::unsupported::keys()));
    assert!(SPECIAL.iter().all(|(key, ..)| keys.contains(key)));
    let of_deploy = deploy::KEYS.map(|key| format!("deploy.{key}"));
    let services = keys.into_iter().filter(|key| *key != "deploy").map(str::to_owned).chain(of_deploy);
    let services = services.map(|key| (key.clone(), of_service(&key)));
    let top = TOP.into_iter().map(|key| {
        let (_, swarm, skep) = AT_THE_TOP.iter().find(|(own, ..)| *own == key).expect("each key has a line");
        (key.to_owned(), Some(cells(swarm, skep)))
    });
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (opening, _) = page.split_once(MARK).unwrap();
    let wanted =
        [opening, MARK, &table("In a service", services), &table("At the top of a file", top)].concat();
    if std::env::var_os("SKEP_BLESS").is_some() {
        std::fs::write(PAGE, &wanted).unwrap();
    }
    assert_eq!(std::fs::read_to_string(PAGE).unwrap(), wanted, "run SKEP_BLESS=1 cargo test --lib key_table");
}
