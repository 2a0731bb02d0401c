//! Section `swarm`. Everything except the task history is fixed when the swarm is created, so a mistake is hard to fix.

use std::net::IpAddr;

use ipnet::IpNet;
use skep_base::subnets::{Purpose, Taken};

use super::Checker;
use crate::located_value::Spot;
use crate::model::Swarm;

const LARGEST_SUBNET_SIZE: u8 = 29;

impl<'f> Checker<'f> {
    pub(super) fn swarm(&mut self) -> Swarm {
        let swarm = &self.file.swarm;
        let pools: Vec<_> =
            swarm.address_pool.iter().filter_map(|text| Some((text, self.pool(text)?))).collect();
        for (index, &(text, pool)) in pools.iter().enumerate() {
            if let Some((_, other)) =
                pools[..index].iter().find(|(_, other)| pool.contains(other) || other.contains(&pool))
            {
                self.error(
                    text,
                    format!("`{pool}` and `{other}` overlap"),
                    "remove one, or make them smaller",
                );
            }
            self.pool_holds_no_node(text, &pool);
            self.subnets_fit(text, &pool);
        }
        if pools.is_empty() {
            self.default_pool_holds_no_node();
        }
        if let Some(size) =
            swarm.subnet_size.as_ref().filter(|size| !(8..=LARGEST_SUBNET_SIZE).contains(&size.value))
        {
            let message = format!("overlay networks cannot have the prefix length {}", size.value);
            self.error(size, message, "Docker accepts 8 to 29; its default is 24");
        }
        Swarm {
            address_pool: pools.into_iter().map(|(_, pool)| pool).collect(),
            subnet_size: swarm.subnet_size.as_ref().map(|size| size.value),
            task_history: swarm.task_history,
            keep_images: swarm.keep_images,
            one_writer: swarm.one_writer,
        }
    }

    fn pool(&mut self, text: &Spot<String>) -> Option<IpNet> {
        let Ok(pool) = text.parse::<IpNet>() else {
            self.refuse(text, "is not a network", "write it as address and prefix length: `10.200.0.0/16`");
            return None;
        };
        if pool.trunc() != pool {
            let message = format!("`{pool}` is an address in a network, not the network itself");
            self.error(text, message, format!("the network is `{}`", pool.trunc()));
        }
        Some(pool.trunc())
    }

    /// The addresses of nodes in the file, with their places.
    pub(super) fn node_addresses(&self) -> Vec<(&'f Spot<String>, IpAddr)> {
        let written = self.file.nodes().flat_map(|(_, node)| node.address.iter().chain(&node.advertise));
        written.filter_map(|text| Some((text, text.parse().ok()?))).collect()
    }

    fn pool_holds_no_node(&mut self, text: &Spot<String>, pool: &IpNet) {
        let inside = self.node_addresses().into_iter().find(|(_, address)| pool.contains(address));
        if let Some((_, address)) = inside {
            let message = format!("the pool `{pool}` contains the address of a node, {address}");
            self.error(
                text,
                message,
                "overlay networks would hide your own network; choose a network that you do not use",
            );
        }
    }

    fn default_pool_holds_no_node(&mut self) {
        let docker = Swarm::DEFAULT_POOL;
        let inside = self.node_addresses().into_iter().find(|(_, address)| docker.contains(address));
        let Some((text, address)) = inside else { return };
        let message = format!("{address} is in {docker}, from which Docker takes overlay networks");
        let taken: Taken = self.node_addresses().into_iter().map(|(_, address)| address.into()).collect();
        let free = taken.propose(Purpose::Overlays).map_or_else(|| "…".to_owned(), |free| free.to_string());
        let help =
            format!("set `swarm: {{address_pool: [{free}]}}` to a free network; it cannot be changed later");
        self.warn(text, message, help);
    }

    fn subnets_fit(&mut self, text: &Spot<String>, pool: &IpNet) {
        let size = self.file.swarm.subnet_size.as_ref().map_or(Swarm::DEFAULT_SUBNET_SIZE, |size| size.value);
        if pool.prefix_len() > size {
            let message = format!("no network of /{size} fits into the pool `{pool}`");
            self.error(text, message, "enlarge the pool, or raise `subnet_size`");
        }
    }
}
