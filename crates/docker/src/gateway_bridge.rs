//! The network `docker_gwbridge`, which connects the overlay networks of a member to its host.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::json::{items, owned};

/// The options that an engine gives the network if it creates it itself.
const USUAL_OPTIONS: [(&str, &str); 3] = [
    ("com.docker.network.bridge.name", GatewayBridge::NAME),
    ("com.docker.network.bridge.enable_icc", "false"),
    ("com.docker.network.bridge.enable_ip_masquerade", "true"),
];

/// The answer to `/networks/docker_gwbridge`.
#[derive(Debug, Clone, Copy)]
pub struct GatewayBridge<'a>(pub &'a Value);

impl GatewayBridge<'_> {
    /// The name of the network, and of its interface.
    pub const NAME: &'static str = "docker_gwbridge";

    /// The request that creates the network. `own_options` come on top of the usual ones.
    pub fn request(subnets: &[String], own_options: &BTreeMap<String, String>) -> Value {
        let mut options = BTreeMap::from(USUAL_OPTIONS);
        options.extend(own_options.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        json!({
            "Name": Self::NAME, "Driver": "bridge", "CheckDuplicate": true, "Options": options,
            "EnableIPv6": subnets.iter().any(|subnet| subnet.contains(':')),
            "IPAM": {"Config": Vec::from_iter(subnets.iter().map(|subnet| json!({"Subnet": subnet})))},
        })
    }

    /// Its subnets, as CIDRs.
    pub fn subnets(self) -> Vec<String> {
        items(&self.0["IPAM"]["Config"]).map(|range| owned(&range["Subnet"])).collect()
    }

    /// The options that an engine does not give it by itself.
    pub fn own_options(self) -> BTreeMap<String, String> {
        let all = self.0["Options"].as_object().into_iter().flatten();
        let mut options = BTreeMap::from_iter(all.map(|(name, value)| (name.clone(), owned(value))));
        // Newer engines repeat here which families the network has.
        options.retain(|name, value| {
            !USUAL_OPTIONS.contains(&(name, value)) && !name.starts_with("com.docker.network.enable_ipv")
        });
        options
    }

    /// Whether the routing mesh takes packets from the host at this address.
    pub fn leads_to_mesh(self, address: &str) -> bool {
        let endpoint = &self.0["Containers"]["ingress-sbox"];
        let own = |key: &str| endpoint[key].as_str()?.split('/').next();
        [own("IPv4Address"), own("IPv6Address")].contains(&Some(address))
    }
}
