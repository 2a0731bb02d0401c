//! Reports the keys of a compose file that have no effect in a swarm.

use skep_inventory::yaml::Yaml;
use skep_inventory::{Diagnostic, Severity};

use super::read::Section;

/// Keys of a service, what happens instead, and an alternative.
type Row = (&'static [&'static str], &'static str, &'static str);

/// Keys that have no effect in a swarm.
pub(super) const IGNORED: &[Row] = &[
    (&["annotations"], "containers get no annotations", "use `labels`"),
    (&["attach"], "only `docker compose up` uses it", ""),
    (&["blkio_config"], "reading and writing are not limited", ""),
    (
        &["build"],
        "a swarm does not build images",
        "build it, push it to a registry that all nodes reach, and name it with `image`",
    ),
    (&["cgroup", "cgroup_parent", "cgroupns_mode"], "containers get the engine's default control groups", ""),
    (
        &["container_name"],
        "the swarm names the containers",
        "other services reach this one by its service name",
    ),
    (
        &[
            "cpu_count",
            "cpu_percent",
            "cpu_period",
            "cpu_quota",
            "cpu_rt_period",
            "cpu_rt_runtime",
            "cpu_shares",
            "cpuset",
        ],
        "it does not limit CPUs",
        "use `deploy.resources.limits.cpus`",
    ),
    (&["develop"], "only `docker compose watch` uses it", ""),
    (
        &["device_cgroup_rules"],
        "containers get no devices",
        "use `devices`, and list the device at its node in the inventory",
    ),
    (
        &["devices"],
        "containers get only the devices that the inventory lists",
        "list the device under `devices` of its node in the inventory, with the same path, and run `skep up`; `skep node hardware` proposes the line",
    ),
    (&["domainname"], "containers get no domain name", "use `hostname`"),
    (&["external_links"], "containers are not linked", "put both services into one network"),
    (&["gpus"], "containers get no GPUs", "use `deploy.resources.reservations.generic_resources`"),
    (&["ipc"], "containers have their own shared memory", ""),
    (&["links"], "containers are not linked", "services in one network reach each other by name"),
    (&["mac_address"], "the engine chooses the MAC addresses", ""),
    (&["mem_swappiness", "memswap_limit"], "it does not limit swapping", ""),
    (&["models"], "no model is started", "run its server as a service"),
    (
        &["network_mode"],
        "containers are in the stack's networks",
        "for the host's network, declare an external network named `host` and add it under `networks`",
    ),
    (&["oom_kill_disable"], "the kernel may stop containers that need too much memory", ""),
    (&["pid"], "containers see only their own processes", ""),
    (
        &["platform"],
        "the swarm chooses nodes by the platforms of the image",
        "use the constraint `node.platform.arch == x86_64` or `aarch64`",
    ),
    (&["post_start"], "nothing runs after the start", ""),
    (&["pre_start"], "nothing runs before the start", "use a job, and `depends_on` with a condition"),
    (&["pre_stop"], "nothing runs before the stop", ""),
    (
        &["privileged"],
        "containers get no extra rights",
        "use `cap_add` for single rights, or give the stack `compose_on`",
    ),
    (&["pull_policy"], "nodes pull an image only if they do not have it", ""),
    (&["pull_refresh_after"], "skep asks the registry when you say so", ""),
    (
        &["runtime"],
        "containers get the engine's default runtime",
        "set `default-runtime` in the engine's options",
    ),
    (
        &["shm_size"],
        "containers get 64 MiB of shared memory",
        "mount a volume of `type: tmpfs` at `/dev/shm`",
    ),
    (&["storage_opt"], "the size of containers is not limited", ""),
    (&["tmpfs"], "nothing is mounted there", "write it under `volumes`, with `type: tmpfs` and `target`"),
    (&["use_api_socket"], "containers get no socket", "mount `/var/run/docker.sock`"),
    (&["userns_mode"], "containers get the engine's own user namespace", ""),
    (&["uts"], "containers have their own host name", "use `hostname: \"{{.Node.Hostname}}\"`"),
];

/// Keys without whose effect a service cannot work.
pub(super) const REFUSED: &[Row] = &[
    (&["provider"], "a swarm runs only containers", ""),
    (
        &["volumes_from"],
        "containers cannot share the volumes of others",
        "name the same volume in both services",
    ),
];

/// Keys that need no warning: they are read elsewhere, or their effect is not missed.
pub(super) const HARMLESS: [&str; 6] = ["expose", "restart", "scale", "profiles", "env_file", "label_file"];

/// All keys that have no effect in a swarm.
pub(super) fn keys() -> impl Iterator<Item = &'static str> {
    IGNORED.iter().chain(REFUSED).flat_map(|(keys, ..)| keys.iter().copied())
}

/// Reports the keys of a service that have no effect in a swarm.
pub(super) fn check(service: Section<'_>) {
    for entry in service.node.entries().iter().filter(|entry| !asks_for_nothing(&entry.value)) {
        for (rows, severity) in [(IGNORED, Severity::Warning), (REFUSED, Severity::Error)] {
            if let Some((_, effect, help)) = rows.iter().find(|(keys, ..)| keys.contains(&entry.key.as_str()))
            {
                let message = format!("`{}` has no effect in a swarm: {effect}", entry.key);
                service.report(Diagnostic { severity, ..Diagnostic::refused(entry, message, *help) });
            }
        }
    }
}

/// Whether a value asks for nothing, such as `privileged: false` or an empty list.
fn asks_for_nothing(node: &Yaml) -> bool {
    node.is_empty() || matches!(node.as_str(), Some("false" | ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_are_sorted_and_known_once() {
        for rows in [IGNORED, REFUSED] {
            assert!(
                rows.is_sorted_by_key(|(keys, ..)| keys[0]) && rows.iter().all(|(keys, ..)| keys.is_sorted())
            );
        }
        assert_eq!(keys().collect::<std::collections::BTreeSet<_>>().len(), keys().count());
        assert!(keys().all(|key| !HARMLESS.contains(&key)));
    }
}
