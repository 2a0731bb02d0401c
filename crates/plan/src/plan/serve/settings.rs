//! The settings that `skep up` gives `skep serve`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_inventory::model::{Inventory, NodeName, Proxy, Role};
use skep_inventory::serve::ServePolicy;

use super::{ONLY_BY_UP, host_sums};
use crate::plan::layout::Layout;

/// Version of [`Settings`].
pub const SETTINGS_VERSION: u32 = 1;

/// Whether `skep serve` watches the cluster.
pub fn watches(inventory: &Inventory) -> bool {
    inventory.serve.as_ref().is_some_and(|serve| serve.policy.page.is_some() || inventory.notify.is_set())
}

/// Whether `skep serve` has a login to all nodes and an agent there: to watch them, or to look after their images.
pub fn needs_agents(inventory: &Inventory) -> bool {
    let updates = |policy: &ServePolicy| policy.repository.is_some() || !policy.images.is_empty();
    watches(inventory) || inventory.serve.as_ref().is_some_and(|serve| updates(&serve.policy))
}

/// The ports on which other computers reach `skep serve`.
pub fn ports(inventory: &Inventory) -> impl Iterator<Item = u16> {
    inventory.serve.iter().flat_map(|serve| {
        let is_open = serve.page_password.is_some() || serve.page_proxy_secret.is_some();
        serve
            .policy
            .page
            .as_ref()
            .filter(|_| is_open)
            .map(|page| page.port)
            .into_iter()
            .chain([serve.policy.port])
    })
}

/// The content of `settings.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// See [`SETTINGS_VERSION`].
    pub version: u32,
    /// The name of the swarm.
    pub cluster: String,
    /// The name of the inventory's file.
    pub file_name: String,
    /// The section `serve`.
    pub policy: ServePolicy,
    /// What the hosts were given; see [`host_sums`]. Only those of `serve` and `notify` if pushes change the rest.
    pub host_sums: BTreeMap<String, String>,
    /// See [`watches`].
    #[serde(default)]
    pub watches: bool,
    /// Whether images that updates replace stay on the nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_images: bool,
    /// The proxy of the engines, which `skep serve` uses too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<Proxy>,
    /// What the gate needs for updates of images, and the page for its floating addresses. None if neither needs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layout: Option<Layout>,
}

impl Settings {
    /// The settings that an inventory wants.
    pub fn of(inventory: &Inventory, policy: &ServePolicy) -> Self {
        let mut host_sums = host_sums(inventory);
        host_sums.retain(|part, _| ONLY_BY_UP.contains(&part.as_str()) || !policy.changes_hosts(inventory));
        Self {
            version: SETTINGS_VERSION,
            cluster: inventory.name.clone(),
            file_name: inventory.path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            policy: policy.clone(),
            host_sums,
            watches: watches(inventory),
            layout: (!policy.images.is_empty() || (policy.page.is_some() && !inventory.floating.is_empty()))
                .then(|| Layout::of(inventory)),
            keep_images: inventory.swarm.keep_images,
            proxy: Some(inventory.engine.proxy.clone())
                .filter(|proxy| proxy.http.is_some() || proxy.https.is_some()),
        }
    }
}

/// A node to which `skep serve` has a login. The list is a file of its own, because `skep node` changes only that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownNode {
    /// Its name in the inventory.
    pub name: NodeName,
    /// Its role in the inventory.
    pub role: Role,
    /// Its address in the inventory.
    pub address: String,
    /// The port of its SSH server.
    pub port: u16,
}

impl KnownNode {
    /// The nodes of an inventory, in its order.
    pub fn all(inventory: &Inventory) -> Vec<Self> {
        let known = inventory.nodes.iter().map(|node| Self {
            name: node.name.clone(),
            role: node.role,
            address: node.address.clone(),
            port: node.login.port.unwrap_or(22),
        });
        known.collect()
    }
}
