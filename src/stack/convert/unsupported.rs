//! Reports the keys of a compose file that have no effect in a swarm.

use crate::inventory::Severity;
use crate::stack::source::Problem;
use crate::stack::tree::{Map, Node, Value};

use super::read::Problems;

/// Keys of a service that have no effect in a swarm, each with a severity, the consequence and an alternative.
const KEYS: [(&str, Severity, &str, &str); 48] = {
    use Severity::{Error, Warning};
    [
        ("annotations", Warning, "containers get no annotations", "use `labels`"),
        ("attach", Warning, "only `docker compose up` uses it", ""),
        ("blkio_config", Warning, "reading and writing are not limited", ""),
        (
            "build",
            Warning,
            "a swarm does not build images",
            "build it, push it to a registry that all nodes reach, and name it with `image`",
        ),
        ("cgroup", Warning, "containers get the engine's default control groups", ""),
        ("cgroup_parent", Warning, "containers get the engine's default control groups", ""),
        ("cgroupns_mode", Warning, "containers get the engine's default control groups", ""),
        (
            "container_name",
            Warning,
            "the swarm names the containers",
            "other services reach this one by its service name",
        ),
        ("cpu_count", Warning, "it does not limit processors", "use `deploy.resources.limits.cpus`"),
        ("cpu_percent", Warning, "it does not limit processors", "use `deploy.resources.limits.cpus`"),
        ("cpu_period", Warning, "it does not limit processors", "use `deploy.resources.limits.cpus`"),
        ("cpu_quota", Warning, "it does not limit processors", "use `deploy.resources.limits.cpus`"),
        ("cpu_rt_period", Warning, "it does not limit processors", "use `deploy.resources.limits.cpus`"),
        ("cpu_rt_runtime", Warning, "it does not limit processors", "use `deploy.resources.limits.cpus`"),
        ("cpu_shares", Warning, "it does not limit processors", "use `deploy.resources.limits.cpus`"),
        ("cpuset", Warning, "it does not limit processors", "use `deploy.resources.limits.cpus`"),
        ("develop", Warning, "only `docker compose watch` uses it", ""),
        (
            "device_cgroup_rules",
            Warning,
            "containers get no devices",
            "run services that need a device outside the swarm",
        ),
        (
            "devices",
            Warning,
            "containers get no devices",
            "a mounted device cannot be opened either; use `docker run --device` on its node with an `attachable` network, or ser2net for a serial stick",
        ),
        ("domainname", Warning, "containers get no domain name", "use `hostname`"),
        ("external_links", Warning, "containers are not linked", "put both services into one network"),
        ("gpus", Warning, "containers get no GPUs", "use `deploy.resources.reservations.generic_resources`"),
        ("ipc", Warning, "containers have their own shared memory", ""),
        ("links", Warning, "containers are not linked", "services in one network reach each other by name"),
        ("mac_address", Warning, "the engine chooses the MAC addresses", ""),
        ("mem_swappiness", Warning, "it does not limit swapping", ""),
        ("memswap_limit", Warning, "it does not limit swapping", ""),
        ("models", Warning, "no model is started", "run its server as a service"),
        (
            "network_mode",
            Warning,
            "containers are in the stack's networks",
            "for the host's network, declare an external network named `host` and add it under `networks`",
        ),
        ("oom_kill_disable", Warning, "the kernel may stop containers that need too much memory", ""),
        ("pid", Warning, "containers see only their own processes", ""),
        (
            "platform",
            Warning,
            "the swarm chooses nodes by the platforms of the image",
            "use the constraint `node.platform.arch == x86_64` or `aarch64`",
        ),
        ("post_start", Warning, "nothing runs after the start", ""),
        (
            "pre_start",
            Warning,
            "nothing runs before the start",
            "use a job, and `depends_on` with a condition",
        ),
        ("pre_stop", Warning, "nothing runs before the stop", ""),
        (
            "privileged",
            Warning,
            "containers get no extra rights",
            "use `cap_add` for single rights, or run the service outside the swarm",
        ),
        ("provider", Error, "a swarm runs only containers", ""),
        ("pull_policy", Warning, "nodes pull an image only if they do not have it", ""),
        ("pull_refresh_after", Warning, "each deploy asks the registry", ""),
        (
            "runtime",
            Warning,
            "containers get the engine's default runtime",
            "set `default-runtime` in the engine's options",
        ),
        (
            "security_opt",
            Warning,
            "containers get the engine's default security options",
            "set them in the engine's options, such as `no-new-privileges`",
        ),
        (
            "shm_size",
            Warning,
            "containers get 64 MiB of shared memory",
            "mount a volume of `type: tmpfs` at `/dev/shm`",
        ),
        ("storage_opt", Warning, "the size of containers is not limited", ""),
        (
            "tmpfs",
            Warning,
            "nothing is mounted there",
            "write it under `volumes`, with `type: tmpfs` and `target`",
        ),
        ("use_api_socket", Warning, "containers get no socket", "mount `/var/run/docker.sock`"),
        ("userns_mode", Warning, "containers get the engine's own user namespace", ""),
        ("uts", Warning, "containers have their own host name", "use `hostname: \"{{.Node.Hostname}}\"`"),
        (
            "volumes_from",
            Error,
            "containers cannot share the volumes of others",
            "name the same volume in both services",
        ),
    ]
};

/// Keys that need no warning: they are read elsewhere, or their effect is not missed.
pub(super) const HARMLESS: [&str; 6] = ["expose", "restart", "scale", "profiles", "env_file", "label_file"];

/// The keys of [`KEYS`].
pub(super) fn keys() -> impl Iterator<Item = &'static str> {
    KEYS.iter().map(|(key, ..)| *key)
}

/// Reports the keys of a service that have no effect in a swarm.
pub(super) fn check(service: &Node, problems: &mut Problems) {
    let Value::Map(Map(entries)) = &service.value else { return };
    for entry in entries.iter().filter(|entry| !asks_for_nothing(&entry.value)) {
        if let Some((key, severity, effect, help)) = KEYS.iter().find(|(key, ..)| *key == entry.key) {
            let message = format!("`{key}` has no effect in a swarm: {effect}");
            problems.push(Problem { severity: *severity, ..Problem::refused(&entry.place, message, *help) });
        }
    }
}

/// Whether a value asks for nothing, such as `privileged: false` or an empty list.
fn asks_for_nothing(node: &Node) -> bool {
    match &node.value {
        Value::Null => true,
        Value::List(items) => items.is_empty(),
        Value::Map(Map(entries)) => entries.is_empty(),
        Value::Plain(text) | Value::Text(text) => text == "false" || text.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_are_sorted_and_known_once() {
        assert!(keys().collect::<Vec<_>>().is_sorted_by(|a, b| a < b));
        assert!(keys().all(|key| !HARMLESS.contains(&key)));
    }
}
