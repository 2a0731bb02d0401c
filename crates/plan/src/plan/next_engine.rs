//! The engine that a node has after a plan: its release, and the store of its images.

use std::path::Path;

use serde_json::Value;
use skep_agent::facts::engine::files::CLASSIC_DRIVERS;
use skep_agent::host::engine_data::DEFAULT_DATA_ROOT;
use skep_agent::resource::packages::version::plain;
use skep_agent::resource::{Change, Key, Observed};
use skep_base::words::list;
use skep_inventory::model::NodeName;

use super::draft::Draft;
use super::swarm::SwarmAction;
use super::upgrade::known::{self, NEWEST, Release, release};
use super::{Plan, Step, hardware};
use crate::checks::engines::way_to_newest;
use crate::cluster::{ClusterView, Finding, Host};
use crate::rules::distribution::{self, DOCKER_ENGINE, ENGINE};
use crate::rules::engine_options;

fn changes<'p>(steps: impl Iterator<Item = &'p Step>, node: &NodeName) -> Vec<&'p Change> {
    steps.filter(|step| step.node == *node).filter_map(|step| step.action.of_host()).collect()
}

fn running_release(host: &Host) -> Option<Release> {
    release(&host.engine()?.version)
}

/// The release of a host's engine, running or not. None if it is not known.
pub fn present_release(host: &Host) -> Option<Release> {
    running_release(host)
        .or_else(|| [DOCKER_ENGINE, ENGINE].iter().find_map(|it| release(plain(host.installed(it)?))))
}

/// The oldest release that a node runs during these steps. None if it is not known.
pub(super) fn oldest_release(host: &Host, steps: &[&Step]) -> Option<Release> {
    let changes = steps.iter().filter_map(|step| step.action.of_host());
    present_release(host).into_iter().chain(next_release(host, &Vec::from_iter(changes))).min()
}

/// None if it is not known.
fn next_release(host: &Host, changes: &[&Change]) -> Option<Release> {
    let installed = changes.iter().find_map(|change| {
        let Change::Packages(change) = change else { return None };
        let name = [DOCKER_ENGINE, ENGINE].into_iter().find(|name| change.install.contains(*name))?;
        Some((name, change.versions.get(name)))
    });
    let Some((name, wanted)) = installed else { return running_release(host) };
    let offered = match name {
        DOCKER_ENGINE => Some(NEWEST),
        _ => distribution::engine_version(&host.facts.system).map(|(major, minor)| (major, minor, 0)),
    };
    let numbers =
        wanted.iter().flat_map(|it| plain(it).split(['.', '~', '*']).map_while(|part| part.parse().ok()));
    // A pattern stands for the newest release that fits it.
    match Vec::from_iter(numbers)[..] {
        [] => offered,
        [major] => offered.filter(|it| it.0 == major).or(Some((major, u32::MAX, u32::MAX))),
        [major, minor] => Some((major, minor, u32::MAX)),
        [major, minor, patch, ..] => Some((major, minor, patch)),
    }
}

/// The options after these changes. None if the file stays as it is, as in a plain restart.
fn written_options(changes: &[&Change]) -> Option<Value> {
    changes.iter().find_map(|change| match change {
        Change::Daemon(change) if change.before != change.after => {
            Some(serde_json::from_str(change.after.as_deref().unwrap_or_default()).unwrap_or_default())
        }
        _ => None,
    })
}

/// The rule of moby's `daemon/image_store_choice.go`.
fn chooses_containerd((major, ..): Release, options: &Value, host: &Host) -> bool {
    let names_classic = CLASSIC_DRIVERS.iter().any(|driver| options["storage-driver"] == *driver);
    match options["features"]["containerd-snapshotter"].as_bool() {
        Some(is_wanted) => is_wanted && major >= 24,
        None => major >= 29 && !names_classic && !host.facts.swarm_files.has_classic_store,
    }
}

/// Whether the engine of a node has the containerd store after the plan. None if it keeps its images: each driver of a store
/// has its own.
pub fn changes_to_containerd(plan: &Plan, node: &NodeName, host: &Host) -> Option<bool> {
    let steps = || plan.steps().map(|(_, step)| step);
    steps().find(|step| step.node == *node)?;
    let (changes, options) = (changes(steps(), node), Value::from(engine_options::in_file(host)));
    let written = written_options(&changes);
    let now = present_release(host)?;
    let (has, driver) = match host.engine() {
        Some(engine) => {
            steps().find(|step| step.node == *node && step.action.effect().stops_engine())?;
            (engine.settings.has_containerd_store(), &*engine.storage_driver)
        }
        None if !host.has_joined() => return None,
        None => (
            chooses_containerd(now, &options, host),
            options["storage-driver"].as_str().unwrap_or("overlay2"),
        ),
    };
    let next_driver = written.as_ref().and_then(|options| options["storage-driver"].as_str());
    let gets = chooses_containerd(
        next_release(host, &changes).unwrap_or(now),
        written.as_ref().unwrap_or(&options),
        host,
    );
    let is_unread =
        matches!(host.observed.get(&Key::Daemon(())), Some(Ok(Observed::Daemon(file))) if file.stale);
    // If the file does not explain the store of the running engine, a flag has chosen it, and chooses it again.
    let is_new = gets != has && (is_unread || chooses_containerd(now, &options, host) == has);
    (is_new || !has && next_driver.is_some_and(|next| next != driver)).then_some(gets)
}

/// Whether the plan gives a running engine a release that allocates no overlay network with an IPv6 subnet.
pub fn breaks_ipv6_subnets(hosts: &std::collections::BTreeMap<NodeName, Host>, plan: &Plan) -> bool {
    hosts.iter().any(|(node, host)| {
        let next = next_release(host, &changes(plan.steps().map(|(_, step)| step), node));
        running_release(host).is_some_and(known::allocates_ipv6) && !next.is_none_or(known::allocates_ipv6)
    })
}

/// Warns of nodes that get a `data-root`, which the containerd store does not follow.
pub(super) fn warn_of_images_that_stay(view: &ClusterView<'_>, draft: &mut Draft) {
    let mut nodes = Vec::new();
    for (node, host) in view.hosts {
        let changes = changes(draft.phases.values().flatten(), node);
        let Some(options) = written_options(&changes) else { continue };
        let Some(root) = options["data-root"].as_str() else { continue };
        let is_new_place =
            root != DEFAULT_DATA_ROOT && host.facts.swarm_files.data_directory() != Path::new(root);
        let has_containerd =
            next_release(host, &changes).is_some_and(|next| chooses_containerd(next, &options, host));
        if is_new_place && has_containerd && hardware::containerd_folder(view.inventory, node).is_none() {
            nodes.push(node.clone());
        }
    }
    if !nodes.is_empty() {
        let message = format!(
            "the images of {} do not follow `data-root`: containerd keeps them, by default in /var/lib/containerd",
            list(&nodes)
        );
        draft.plan.warn([Finding::new(
            &nodes,
            message,
            "list the disk under `disks` of each node, and skep moves them too",
        )]);
    }
}

/// Warns if nodes join a swarm whose engines do not fit together.
pub(super) fn warn_of_mixed_swarm(view: &ClusterView<'_>, draft: &mut Draft) {
    let steps = || draft.phases.values().flatten();
    if !steps().any(|step| matches!(step.action.of_swarm(), Some(SwarmAction::Join { .. }))) {
        return;
    }
    let each = view
        .hosts
        .iter()
        .filter_map(|(node, host)| Some((next_release(host, &changes(steps(), node))?, &*node.0)));
    let engines: Vec<_> = each.collect();
    let effect = match known::parts_encrypted_networks(&engines) {
        true => "; encrypted networks carry no traffic between them",
        false if engines.iter().any(|(release, _)| release.0 != engines[0].0.0) => "",
        false => return,
    };
    let message = format!("the swarm has engines of different versions: {}{effect}", known::listed(&engines));
    let help = format!("for one version on all nodes, {}", way_to_newest(view.hosts.values()));
    draft.plan.warn([Finding::new(&[], message, help)]);
}

#[cfg(test)]
mod tests;
