//! The engine's options that a swarm accepts only from newer engines (moby, `IsSwarmCompatible` in `daemon/config/config_linux.go`).

use serde_json::{Map, Value};

/// The feature that lets engines before 29.10 with the nftables backend into a swarm.
const FEATURE: &str = "swarm-nftables";

/// The first engine that knows [`FEATURE`].
pub const FEATURE_SINCE: &str = "29.6";

/// Whether these options choose the nftables backend, but not the feature that engines before 29.10 need for it in a swarm.
pub fn refuses_nftables(options: &Map<String, Value>) -> bool {
    has_nftables(options) && !has_feature(options)
}

/// Whether a swarm accepts these options only from engines since [`FEATURE_SINCE`].
pub fn needs_feature(options: &Map<String, Value>) -> bool {
    has_nftables(options) && has_feature(options)
}

/// Whether the engine writes its rules with nftables. With `iptables: false` it writes none, and may have any backend.
pub(crate) fn has_nftables(options: &Map<String, Value>) -> bool {
    options.get("firewall-backend").is_some_and(|backend| backend == "nftables")
        && options.get("iptables") != Some(&Value::Bool(false))
}

fn has_feature(options: &Map<String, Value>) -> bool {
    options.get("features").is_some_and(|features| features[FEATURE] == true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_a_swarm() {
        for (text, refuses, needs) in [
            ("{}", false, false),
            (r#"{"firewall-backend": "iptables"}"#, false, false),
            (r#"{"firewall-backend": "nftables"}"#, true, false),
            (r#"{"firewall-backend": "nftables", "features": {"swarm-nftables": false}}"#, true, false),
            (r#"{"firewall-backend": "nftables", "features": {"swarm-nftables": true}}"#, false, true),
            (r#"{"firewall-backend": "nftables", "iptables": false}"#, false, false),
            (r#"{"features": {"swarm-nftables": true}}"#, false, false),
        ] {
            let options = serde_json::from_str(text).unwrap();
            assert_eq!((refuses_nftables(&options), needs_feature(&options)), (refuses, needs), "{text}");
        }
    }
}
