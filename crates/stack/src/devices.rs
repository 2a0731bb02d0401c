//! Turns the `devices` of a compose file into binds and constraints, if nodes list these devices.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use skep_docker::{Spec, SwarmSnapshot};
use skep_inventory::hardware::{self, is_exclusive};
use skep_inventory::model::Inventory;
use skep_inventory::yaml::{self, Yaml};
use skep_inventory::{Diagnostic, Location};
use skep_plan::cluster::Finding;

use super::convert::{Service, Stack};
use super::load::Project;
use super::scalar;

/// An entry of `devices` that nodes list.
pub struct Wanted {
    /// The key of its service.
    service: String,
    /// Its name in the inventory.
    name: String,
    /// The label of the nodes that list it.
    label: String,
    source: PathBuf,
    target: String,
    is_read_only: bool,
    /// How many nodes list it.
    nodes: usize,
    place: Location,
}

/// Takes the listed devices out of a project. The others stay, and get their warning.
pub fn take(project: &mut Project, inventory: Option<&Inventory>) -> Vec<Wanted> {
    let listed: Vec<_> = inventory
        .iter()
        .flat_map(|it| it.nodes.iter().flat_map(|node| &it.hardware(&node.name).devices))
        .collect();
    let mut all = Vec::new();
    for service in project.root.get_mut("services").into_iter().flat_map(Yaml::entries_mut) {
        let Some(Yaml { value: yaml::Value::List(entries), .. }) = service.value.get_mut("devices") else {
            continue;
        };
        let before = all.len();
        entries.retain(|entry| {
            // The wrapper grants no path with `..`.
            let Some((source, target, permissions)) =
                parts(entry).filter(|(source, ..)| !source.contains(".."))
            else {
                return true;
            };
            let nodes: Vec<_> =
                listed.iter().filter(|(_, path)| Path::new(&source).starts_with(path)).collect();
            all.extend(nodes.first().map(|(name, listed)| Wanted {
                label: hardware::label(listed),
                service: service.key.clone(),
                name: (*name).clone(),
                source: source.into(),
                target,
                is_read_only: !permissions.contains('w'),
                nodes: nodes.len(),
                place: entry.place.clone(),
            }));
            nodes.is_empty()
        });
        if entries.is_empty() && all.len() > before {
            service.value.take("devices");
        }
    }
    all
}

/// The source, the target and the permissions. Names in `/dev/serial/by-path` have colons, which only the long form can say.
fn parts(entry: &Yaml) -> Option<(String, String, String)> {
    let [source, target, permissions] = match entry.as_map() {
        Some(_) => ["source", "target", "permissions"].map(|key| entry.get(key).and_then(scalar::text)),
        None => {
            let text = scalar::text(entry)?;
            let mut parts = text.splitn(3, ':').map(str::to_owned);
            match [parts.next(), parts.next(), parts.next()] {
                [source, Some(permissions), None] if !permissions.starts_with('/') => {
                    [source, None, Some(permissions)]
                }
                parts => parts,
            }
        }
    };
    Some((source.clone()?, target.or(source)?, permissions.unwrap_or("rwm".to_owned())))
}

/// Adds them to the services. Returns what cannot work.
pub fn add(stack: &mut Stack, devices: &[Wanted]) -> Vec<Diagnostic> {
    let (mut errors, mut users) = (Vec::new(), BTreeMap::new());
    for device in devices {
        let Some(service) = stack.services.iter_mut().find(|service| service.key == device.service) else {
            continue;
        };
        let mut constraints: Vec<_> = service.spec().constraints().map(str::to_owned).collect();
        let own = format!("node.labels.{} == true", device.label);
        constraints.extend(Some(own).filter(|own| !constraints.contains(own)));
        let spec = service.spec_mut();
        spec.set_constraints(constraints);
        spec.add_bind(&device.source.to_string_lossy(), &device.target, device.is_read_only);
        if is_exclusive(&device.source) {
            if service.spec().tasks_at_once().is_some_and(|tasks| tasks > 1) {
                service.spec_mut().allow_one_task_per_node();
            }
            let other =
                (!service.spec().is_off()).then(|| users.insert(&device.source, &device.service)).flatten();
            errors.extend(conflict(service, device, other.filter(|_| device.nodes == 1)));
        }
    }
    errors
}

fn conflict(service: &Service, device: &Wanted, other: Option<&String>) -> Option<Diagnostic> {
    let spec = service.spec();
    let (cause, help) = match (other, spec.tasks_at_once()) {
        (Some(other), _) if *other != service.key => {
            (format!("`{other}` has it too"), "give it to one service")
        }
        (_, Some(tasks)) if tasks > device.nodes as u64 => {
            (format!("`{}` has {tasks} tasks", service.key), "set `replicas: 1`")
        }
        _ if spec.may_start_first() => (
            "`start-first` starts a second one".to_owned(),
            "use `order: stop-first` for updates and rollbacks",
        ),
        _ => return None,
    };
    Some(Diagnostic::error(
        &device.place,
        format!("only one task can use the device `{}`, but {cause}", device.name),
        help,
    ))
}

/// The services of other stacks that have a serial device of this stack already.
pub fn taken(stack: &Stack, swarm: &SwarmSnapshot, inventory: &Inventory) -> Vec<Finding> {
    let is_single = |path: &Path| {
        inventory.hardware.values().filter(|it| it.devices.values().any(|own| path.starts_with(own))).count()
            == 1
    };
    let sticks = |spec: &Spec| -> Vec<PathBuf> {
        let sources = spec.mounts().filter_map(|mount| mount.bound_path().map(PathBuf::from));
        sources.filter(|path| !spec.is_off() && is_exclusive(path) && is_single(path)).collect()
    };
    let mut findings = Vec::new();
    for other in swarm.services.iter().filter(|other| other.labels().stack() != Some(&stack.name)) {
        for service in &stack.services {
            let both = sticks(service.spec()).into_iter().find(|path| sticks(other.spec()).contains(path));
            findings.extend(both.map(|path| {
                let statement =
                    format!("only one task can use {}, and {} has it", path.display(), other.name());
                Finding::of_service(&service.name, statement, "take the device away from that service first")
            }));
        }
    }
    findings
}
