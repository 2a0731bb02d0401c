//! The effects that outlast their key in the inventory, because ending them could cost data or a login, or is not possible.
//!
//! The swarm remembers those of the last `skep up`, so that the next plan can say what stays.

mod words;

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skep_inventory::model::{EngineSource, FirstLogin, Inventory, Node, NodeName, PluginKind};
use skep_inventory::sharing::served;

/// One such effect.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lasting {
    /// The services of a stack.
    Stack(String),
    /// The copies at the targets, and the pins.
    Backup,
    /// The ranges and the size of overlay networks.
    AddressPool,
    /// Docker's own packages, and their source.
    DockerPackages,
    /// A plugin, and the name of one of its settings.
    PluginSetting(String, String),
    /// The folder of a share.
    Share(PathBuf),
    /// Its owner.
    ShareOwner(PathBuf),
    /// Its mode.
    ShareMode(PathBuf),
    /// The mount of a disk.
    Disk(PathBuf),
    /// The address of a member.
    Advertise,
    /// All that a first login has set up.
    FirstLogin,
    /// Its user with sudo.
    Account(String),
    /// One of its public keys, by the name of the file.
    PublicKey(PathBuf),
    /// Its time zone.
    TimeZone,
    /// Its locale.
    Locale,
}

/// The effects of one inventory, each with its nodes. One of the whole swarm has none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastingEffects(Vec<(Lasting, Vec<NodeName>)>);

impl LastingEffects {
    pub(super) fn of(inventory: &Inventory) -> Self {
        let mut all: BTreeMap<_, _> =
            of_swarm(inventory).into_iter().map(|effect| (effect, Vec::new())).collect();
        for node in &inventory.nodes {
            for effect in of_node(inventory, node) {
                all.entry(effect).or_default().push(node.name.clone());
            }
        }
        Self(all.into_iter().collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Those that a later inventory does not have. A node that has left it gets a finding of its own.
    pub fn taken_out(&self, inventory: &Inventory) -> Vec<(Lasting, Vec<NodeName>)> {
        let mut gone = Vec::new();
        for (effect, nodes) in &self.0 {
            let has_lost_it = |name: &&NodeName| {
                inventory.node(name).is_some_and(|node| effect.has_left_node(inventory, node))
            };
            let lost_on: Vec<_> = nodes.iter().filter(has_lost_it).cloned().collect();
            let is_gone =
                if nodes.is_empty() { effect.has_left_swarm(inventory) } else { !lost_on.is_empty() };
            if is_gone {
                gone.push((effect.clone(), lost_on));
            }
        }
        gone
    }
}

impl Lasting {
    fn has_left_swarm(&self, inventory: &Inventory) -> bool {
        let is_ended_by_plan = match self {
            Self::Stack(name) => inventory.stacks.iter().any(|stack| stack.was.as_ref() == Some(name)),
            Self::DockerPackages => inventory.engine.source_is_named,
            Self::PluginSetting(plugin, _) => inventory.plugins.iter().all(|own| own.name != *plugin),
            _ => false,
        };
        !is_ended_by_plan && !of_swarm(inventory).contains(self)
    }

    /// If a whole section is taken out, its parts are not named too.
    fn has_left_node(&self, inventory: &Inventory, node: &Node) -> bool {
        let now = of_node(inventory, node);
        let has_its_section = match self {
            Self::ShareOwner(path) | Self::ShareMode(path) => now.contains(&Self::Share(path.clone())),
            Self::Account(_) | Self::PublicKey(_) | Self::TimeZone | Self::Locale => {
                now.contains(&Self::FirstLogin)
            }
            _ => true,
        };
        has_its_section && !now.contains(self)
    }
}

fn of_swarm(inventory: &Inventory) -> Vec<Lasting> {
    let mut all: Vec<_> = inventory.stacks.iter().map(|stack| Lasting::Stack(stack.name.clone())).collect();
    if inventory.backup.is_some() {
        all.push(Lasting::Backup);
    }
    if !inventory.swarm.address_pool.is_empty() || inventory.swarm.subnet_size.is_some() {
        all.push(Lasting::AddressPool);
    }
    if inventory.engine.source == EngineSource::Docker {
        all.push(Lasting::DockerPackages);
    }
    for plugin in &inventory.plugins {
        let PluginKind::Image { settings, .. } = &plugin.kind else { continue };
        for (name, _) in settings.iter().filter_map(|setting| setting.split_once('=')) {
            all.push(Lasting::PluginSetting(plugin.name.clone(), name.to_owned()));
        }
    }
    all
}

fn of_node(inventory: &Inventory, node: &Node) -> Vec<Lasting> {
    let mut all: Vec<_> = inventory.hardware(&node.name).disks.keys().cloned().map(Lasting::Disk).collect();
    for share in served(inventory, &node.name) {
        all.push(Lasting::Share(share.path.clone()));
        if !share.keeps_owner {
            all.push(Lasting::ShareOwner(share.path.clone()));
        }
        if !share.keeps_mode {
            all.push(Lasting::ShareMode(share.path.clone()));
        }
    }
    if node.advertise.is_some() {
        all.push(Lasting::Advertise);
    }
    all.extend(node.first_login.iter().flat_map(of_first_login));
    all
}

fn of_first_login(first: &FirstLogin) -> Vec<Lasting> {
    let mut all = vec![Lasting::FirstLogin];
    all.extend(first.account.clone().map(Lasting::Account));
    // The folder differs from one computer to the next.
    all.extend(
        first.keys.iter().filter_map(|path| path.file_name()).map(|name| Lasting::PublicKey(name.into())),
    );
    if first.time_zone.is_some() {
        all.push(Lasting::TimeZone);
    }
    if first.locale.is_some() {
        all.push(Lasting::Locale);
    }
    all
}

#[cfg(test)]
mod tests;
