//! The engine's options that a swarm refuses (moby, `IsSwarmCompatible` in `daemon/config/config_linux.go`).

use serde_json::{Map, Value};

use super::live_restore;

/// The feature that lets engines with the nftables backend into a swarm.
const FEATURE: &str = "swarm-nftables";

/// The first engine that knows [`FEATURE`].
pub const FEATURE_SINCE: &str = "29.6";

/// An option that a swarm refuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Refused {
    pub(crate) name: &'static str,
    /// What to do instead of removing the option, as the end of a sentence. Empty if there is nothing else.
    pub(crate) instead: &'static str,
}

/// The first option that a swarm refuses.
pub(crate) fn refused(options: &Map<String, Value>) -> Option<Refused> {
    if options.get(live_restore::OPTION) == Some(&Value::Bool(true)) {
        return Some(Refused { name: live_restore::OPTION, instead: "" });
    }
    let instead = ", or add `\"features\": {\"swarm-nftables\": true}` if the engine is 29.6 or newer";
    refuses_nftables(options).then_some(Refused { name: "firewall-backend", instead })
}

/// Whether these options choose the nftables backend, but not the feature that a swarm needs for it.
pub fn refuses_nftables(options: &Map<String, Value>) -> bool {
    has_nftables(options) && !has_feature(options)
}

/// Whether a swarm accepts these options only from engines since [`FEATURE_SINCE`].
pub fn needs_feature(options: &Map<String, Value>) -> bool {
    has_nftables(options) && has_feature(options)
}

/// Whether the engine writes its rules with nftables. With `iptables: false` it writes none, and may have any backend.
fn has_nftables(options: &Map<String, Value>) -> bool {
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
        for (text, name, needs) in [
            ("{}", None, false),
            (r#"{"live-restore": true}"#, Some("live-restore"), false),
            (r#"{"live-restore": false, "firewall-backend": "iptables"}"#, None, false),
            (r#"{"firewall-backend": "nftables"}"#, Some("firewall-backend"), false),
            (
                r#"{"firewall-backend": "nftables", "features": {"swarm-nftables": false}}"#,
                Some("firewall-backend"),
                false,
            ),
            (r#"{"firewall-backend": "nftables", "features": {"swarm-nftables": true}}"#, None, true),
            (r#"{"firewall-backend": "nftables", "iptables": false}"#, None, false),
            (r#"{"live-restore": true, "features": {"swarm-nftables": true}}"#, Some("live-restore"), false),
        ] {
            let options = serde_json::from_str(text).unwrap();
            assert_eq!(refused(&options).map(|refused| refused.name), name, "{text}");
            assert_eq!(needs_feature(&options), needs, "{text}");
        }
    }
}
