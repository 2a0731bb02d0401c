//! The network `docker_gwbridge`, which connects the overlay networks of a member to its host.

use serde_json::Value;

/// The answer to `/networks/docker_gwbridge`.
#[derive(Debug, Clone, Copy)]
pub struct GatewayBridge<'a>(pub &'a Value);

impl GatewayBridge<'_> {
    /// Whether the routing mesh takes packets from the host at this address.
    pub fn leads_to_mesh(self, address: &str) -> bool {
        let endpoint = &self.0["Containers"]["ingress-sbox"];
        let own = |key: &str| endpoint[key].as_str()?.split('/').next();
        [own("IPv4Address"), own("IPv6Address")].contains(&Some(address))
    }
}
