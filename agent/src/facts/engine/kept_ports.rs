//! Ports that an engine keeps for containers that are gone.
//!
//! If the power fails while a task starts, the next engine takes its ports again, removes the container, and never frees
//! them. Each successor then fails with "port is already allocated", until the engine is restarted.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;
use skep_docker::Container;

use crate::host::http::{self, SOCKET};
use crate::host::{Host, processes, text, unix_ms};

/// The container of a younger proxy may be starting.
const YOUNG_MS: i64 = 5000;

/// `engine_ms` is when the engine has started. Each port of the host has a `docker-proxy`.
pub(super) fn read(host: &Host, engine_ms: i64) -> Vec<String> {
    let proxy =
        |pid| Some((port(&text(host, &format!("/proc/{pid}/cmdline")))?, processes::started_at(host, pid)?));
    let proxies = processes::search(host, "docker-proxy");
    let list = || http::get(&host.path(SOCKET), "/containers/json?all=1", Duration::from_secs(5)).ok();
    let Some(listed) = (!proxies.is_empty()).then(list).flatten().filter(Value::is_array) else {
        return Vec::new();
    };
    let containers: Vec<_> = Container::all(&listed).collect();
    // The proxies are read afterwards, so those of containers that have just ended are gone.
    let old = proxies.into_iter().filter_map(proxy).filter(|(_, started)| unix_ms() - started > YOUNG_MS);
    let kept =
        old.filter(|(port, started)| !containers.iter().any(|one| may_have(one, port, engine_ms, *started)));
    BTreeSet::from_iter(kept.map(|(port, _)| port)).into_iter().collect()
}

/// The port in the command line of a proxy.
fn port(command: &str) -> Option<String> {
    let value = |flag| command.split('\0').skip_while(|word| *word != flag).nth(1);
    Some(format!("{}/{}", value("-host-port")?, value("-proto")?))
}

/// A container that still waits for its volumes has its ports already, but does not list them.
fn may_have(container: &Container, port: &str, engine_ms: i64, proxy_ms: i64) -> bool {
    match container.waits_since() {
        Some(created) => (engine_ms - 1000..=proxy_ms + 1000).contains(&(created * 1000)),
        None => !container.has_exited() && container.ports().any(|own| own == port),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_container_that_runs_or_starts_has_a_port() {
        let port = port("docker-proxy\0-proto\0udp\0-host-ip\0::\0-host-port\u{0}53\0").unwrap();
        for (state, created, protocol, has) in [
            ("running", 50, "udp", true),
            ("running", 50, "tcp", false),
            ("exited", 50, "udp", false),
            ("created", 150, "", true),
            ("created", 50, "", false),
            ("created", 250, "", false),
        ] {
            let container =
                json!({"State": state, "Created": created, "Ports": [{"PublicPort": 53, "Type": protocol}]});
            assert_eq!(may_have(&Container::from(&container), &port, 100_000, 200_000), has, "{container}");
        }
    }
}
