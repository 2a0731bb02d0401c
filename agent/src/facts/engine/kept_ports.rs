//! Ports that an engine keeps for containers that are gone.
//!
//! If the power fails while a task starts, the next engine takes its ports again, removes the container, and never frees
//! them. Each successor then fails with "port is already allocated", until the engine is restarted.
//!
//! A proxy without a container proves nothing: from Docker 29.8 on, each port of the routing mesh has one. So a port only
//! counts if a container has really failed to get it.

use std::collections::BTreeSet;
use std::time::Duration;

use skep_docker::{Container, ContainerFile, GatewayBridge};

use crate::host::http::{self, SOCKET};
use crate::host::{Host, processes, text, unix_ms};

/// The container of a younger proxy may be starting.
const YOUNG_MS: i64 = 5000;

/// A `docker-proxy`. Each published port of the host has one.
struct Proxy {
    number: String,
    protocol: String,
    /// The address to which it passes connections.
    target: String,
    started_ms: i64,
}

impl Proxy {
    fn of(command: &str, started_ms: i64) -> Option<Self> {
        let value = |flag| command.split('\0').skip_while(|word| *word != flag).nth(1).map(str::to_owned);
        Some(Self {
            number: value("-host-port")?,
            protocol: value("-proto")?,
            target: value("-container-ip")?,
            started_ms,
        })
    }

    fn port(&self) -> String {
        format!("{}/{}", self.number, self.protocol)
    }
}

/// `engine_ms` is when the engine has started. None if the engine does not answer.
pub(super) fn read(host: &Host, engine_ms: i64) -> Option<BTreeSet<String>> {
    let ask = |path: &str| http::get(&host.path(SOCKET), path, Duration::from_secs(5));
    let get = |path: &str| ask(path).ok();
    let pids = processes::search(host, "docker-proxy");
    if pids.is_empty() {
        return Some(BTreeSet::new());
    }
    let containers = Vec::from_iter(Container::all(&get("/containers/json?all=1")?));
    // The proxies are read afterwards, so those of containers that have just ended are gone.
    let read_proxy =
        |pid| Proxy::of(&text(host, &format!("/proc/{pid}/cmdline")), processes::started_at(host, pid)?);
    let mut proxies = Vec::from_iter(pids.into_iter().filter_map(read_proxy));
    proxies.retain(|proxy| unix_ms() - proxy.started_ms > YOUNG_MS);
    proxies.retain(|proxy| {
        !containers.iter().any(|one| may_have(one, &proxy.port(), engine_ms, proxy.started_ms))
    });
    if !proxies.is_empty() {
        match ask("/networks/docker_gwbridge") {
            Ok(bridge) => proxies.retain(|proxy| !GatewayBridge(&bridge).leads_to_mesh(&proxy.target)),
            // An engine outside of a swarm lacks this network.
            Err(cause) if cause.ends_with("not found") => {}
            Err(_) => return None,
        }
    }
    if proxies.is_empty() {
        return Some(BTreeSet::new());
    }
    let stopped = containers.iter().filter(|container| !container.is_running());
    let details = Vec::from_iter(stopped.filter_map(|one| get(&format!("/containers/{}/json", one.id()))));
    proxies.retain(|proxy| details.iter().any(|one| ContainerFile(one).was_denied_port(&proxy.number)));
    Some(proxies.iter().map(Proxy::port).collect())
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
        let command = "docker-proxy -proto udp -host-ip :: -host-port 53 -container-ip 172.18.0.3";
        let port = Proxy::of(&command.replace(' ', "\0"), 0).unwrap().port();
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
