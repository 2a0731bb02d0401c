//! The host name of a board: it must outlast a boot, and must not change the address of the board.

use skep_agent::resource::{Key, Observed, Resource, directory, file};
use skep_inventory::model::Node;

use crate::cluster::membership::NodeStanding;
use crate::cluster::{ClusterView, Finding, Host};

const CLOUD_FOLDER: &str = "/etc/cloud/cloud.cfg.d";
const CLOUD_FILE: &str = "/etc/cloud/cloud.cfg.d/99-skep-hostname.cfg";

pub(in crate::plan) fn keys(node: &Node) -> Vec<Key> {
    match of_inventory(node) {
        Some(_) => vec![Key::Directory(CLOUD_FOLDER.into()), Key::File(CLOUD_FILE.into())],
        None => Vec::new(),
    }
}

fn of_inventory(node: &Node) -> Option<&String> {
    node.first_login.as_ref()?.hostname.as_ref()
}

/// The name that skep sets. None if the host keeps its own.
pub(super) fn wanted<'n>(node: &'n Node, host: Option<&Host>) -> Option<&'n String> {
    if host.is_some_and(|host| would_lose_address(node, host)) { None } else { of_inventory(node) }
}

fn address(node: &Node) -> &str {
    node.host_name.as_ref().unwrap_or(&node.address)
}

/// mDNS and the DNS of a router make their names from the host name.
fn would_lose_address(node: &Node, host: &Host) -> bool {
    let old = &host.facts.system.hostname;
    // avahi adds a number if another board has the name.
    let has_number = (2..=9).any(|number| address(node) == format!("{old}-{number}.local"));
    (is_made_from(address(node), old) || has_number)
        && of_inventory(node).is_some_and(|new| !is_made_from(address(node), new))
}

fn is_made_from(address: &str, host_name: &str) -> bool {
    let first_label = |name: &str| name.split('.').next().map(str::to_ascii_lowercase);
    first_label(address) == first_label(host_name)
}

/// cloud-init would set the name from its user data at each boot. It also writes `/etc/hosts`, with the `fqdn` in it.
pub(super) fn against_cloud_init(node: &Node, host: &Host) -> Option<Resource> {
    let name = wanted(node, Some(host))?;
    let folder = host.observed.get(&Key::Directory(CLOUD_FOLDER.into()))?;
    if matches!(folder, Ok(Observed::Directory(directory::Observed::Absent))) {
        return None;
    }
    let text = format!(
        "# Written by skep: the host name must outlast a boot.\npreserve_hostname: true\nfqdn: \"{name}\"\n"
    );
    Some(Resource::File(file::Desired { path: CLOUD_FILE.into(), text, mode: 0o644, uid: 0, gid: 0 }))
}

/// Warns of members that get another host name, and of hosts that cannot get theirs.
pub(in crate::plan) fn warnings(view: &ClusterView<'_>) -> Vec<Finding> {
    view.chosen().filter_map(|node| warning(view, node)).collect()
}

fn warning(view: &ClusterView<'_>, node: &Node) -> Option<Finding> {
    let name = &node.name;
    let host = view.hosts.get(name)?;
    let old = &host.facts.system.hostname;
    let new = of_inventory(node).filter(|new| *new != old)?;
    let is_member = matches!(view.membership().standing(name), NodeStanding::Member { .. });
    if would_lose_address(node, host) {
        let message =
            format!("{name} keeps the host name {old}, because its address {} depends on it", address(node));
        let help = format!("to call it {new}, write its IP address as the `address` of {name}");
        let is_default = *new == name.0;
        return (!is_member || !is_default).then(|| Finding::of(name, message, help));
    }
    let message = format!(
        "{name} gets the host name {new}, so tasks with the constraint `node.hostname == {old}` stop there"
    );
    let help = format!("to keep the host name, add `hostname: keep` to the `first_login` of {name}");
    is_member.then(|| Finding::of(name, message, help))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_mdns_and_of_routers_are_made_from_the_host_name() {
        for address in ["raspberrypi.local", "RaspberryPi.fritz.box", "raspberrypi"] {
            assert!(is_made_from(address, "raspberrypi"), "{address}");
        }
        for address in ["10.0.0.2", "fd00::2", "n1.local", "raspberrypi4.lan"] {
            assert!(!is_made_from(address, "raspberrypi"), "{address}");
        }
    }
}
