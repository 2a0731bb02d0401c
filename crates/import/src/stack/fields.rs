//! What becomes of each field of a container. A field that no rule here knows is named as lost.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_docker::text;

use self::Gap::{Lost, Needed, Protective};
use super::container::Inspected;
use super::project_networks::BRIDGE;
use super::values::{entries, items, pairs, words};

/// The fields of `HostConfig` that a service gets, that other rules judge, or that only the client has needed.
const KEPT_OF_HOST: &[&str] = &[
    "AutoRemove",
    "Binds",
    "CapAdd",
    "CapDrop",
    "ConsoleSize",
    "ContainerIDFile",
    "CpuPeriod",
    "CpuQuota",
    "Devices",
    "Dns",
    "DnsOptions",
    "DnsSearch",
    "ExtraHosts",
    "GroupAdd",
    "Init",
    "Isolation",
    "LogConfig",
    "MaskedPaths",
    "Memory",
    "Mounts",
    "NanoCpus",
    "OomScoreAdj",
    "PidsLimit",
    "PortBindings",
    "ReadonlyPaths",
    "ReadonlyRootfs",
    "RestartPolicy",
    "SecurityOpt",
    "ShmSize",
    "Sysctls",
    "Tmpfs",
    "Ulimits",
    "VolumeDriver",
    "VolumesFrom",
];

/// The same for `Config`.
const KEPT_OF_CONFIG: &[&str] = &[
    "ArgsEscaped",
    "AttachStderr",
    "AttachStdin",
    "AttachStdout",
    "Cmd",
    "Entrypoint",
    "Env",
    "ExposedPorts",
    "Healthcheck",
    "Hostname",
    "Image",
    "Labels",
    "OnBuild",
    "OpenStdin",
    "Shell",
    "StdinOnce",
    "StopSignal",
    "StopTimeout",
    "Tty",
    "User",
    "Volumes",
    "WorkingDir",
];

/// The same for its place in a network. The engine has chosen most of them.
const KEPT_OF_ENDPOINT: &[&str] = &[
    "Aliases",
    "DNSNames",
    "EndpointID",
    "Gateway",
    "GlobalIPv6Address",
    "GlobalIPv6PrefixLen",
    "IPAMConfig",
    "IPAddress",
    "IPPrefixLen",
    "IPv6Gateway",
    "Links",
    "MacAddress",
    "NetworkID",
];

/// The same for the options of a mount.
const KEPT_OF_MOUNT: &[&str] =
    &["CreateMountpoint", "DriverConfig", "Labels", "Mode", "NoCopy", "Propagation", "SizeBytes", "Subpath"];

/// What a service cannot have, by its key in a compose file. Unknown fields have the name that Docker gives them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Gap<'a> {
    /// The program most likely runs without it.
    Lost(&'a str),
    /// Containers rarely have it without need.
    Needed(&'a str),
    /// Without it, the program runs, but is less confined.
    Protective(&'a str),
}

impl<'a> Gap<'a> {
    /// The setting, such as `cgroup: host`.
    pub(super) fn setting(self) -> &'a str {
        let (Lost(setting) | Needed(setting) | Protective(setting)) = self;
        setting
    }

    /// Its first word.
    pub(super) fn key(self) -> &'a str {
        self.setting().split([':', ' ']).next().unwrap_or_default()
    }
}

impl<'a> Inspected<'a> {
    /// `engine` is the answer to `/info`, which has the defaults.
    pub(super) fn gaps(self, engine: &Value) -> BTreeSet<Gap<'a>> {
        let host = self.host();
        let mut gaps = BTreeSet::new();
        gaps.extend(other_fields(host, KEPT_OF_HOST).filter_map(|field| of_host(field, host, engine)));
        gaps.extend(other_fields(&self.container["Config"], KEPT_OF_CONFIG).map(of_config));
        for (_, endpoint) in self.networks() {
            gaps.extend(other_fields(endpoint, KEPT_OF_ENDPOINT).map(Lost));
            gaps.extend(other_fields(&endpoint["IPAMConfig"], &["IPv4Address", "IPv6Address"]).map(Lost));
        }
        for (_, options) in items(&host["Mounts"]).flat_map(entries) {
            gaps.extend(other_fields(options, KEPT_OF_MOUNT).map(Lost));
        }
        gaps.extend(words(&host["SecurityOpt"]).filter_map(of_security_option));
        gaps.extend(
            pairs(&host["Tmpfs"]).flat_map(|(_, options)| options.split(',')).filter_map(of_tmpfs_option),
        );
        // In these two fields, null is the default, and an empty value is a choice.
        if host["MaskedPaths"].as_array().is_some_and(Vec::is_empty) {
            gaps.insert(Needed("security_opt: systempaths"));
        }
        if host["MemorySwappiness"] == 0 {
            gaps.insert(Lost("mem_swappiness"));
        }
        gaps
    }
}

/// The fields that are set, and are not `kept`.
fn other_fields<'v>(object: &'v Value, kept: &[&str]) -> impl Iterator<Item = &'v str> {
    entries(object).filter(|(field, value)| is_set(value) && !kept.contains(field)).map(|(field, _)| field)
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is_on) => *is_on,
        Value::Number(_) => *value != 0,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}

/// None if this value is the engine's default, or if a service can have it.
fn of_host<'a>(field: &'a str, host: &Value, engine: &Value) -> Option<Gap<'a>> {
    let value = text(&host[field]);
    let has_private_cgroups = words(&engine["SecurityOptions"]).any(|option| option == "name=cgroupns");
    let is_in_default_bridge = ["default", BRIDGE].contains(&text(&host["NetworkMode"]));
    Some(match field {
        "CgroupnsMode" if value == "host" && has_private_cgroups => Needed("cgroup: host"),
        "IpcMode" if !["private", "shareable"].contains(&value) => Needed("ipc"),
        "Links" if is_in_default_bridge => Needed("--link"),
        "MemorySwap" if has_own_swap(host, engine) => Lost("memswap_limit"),
        "NetworkMode" if value.starts_with("container:") => Protective("network_mode: service:"),
        "NetworkMode" if value == "none" => Protective("network_mode: none"),
        "Runtime" if engine["DefaultRuntime"] != value => Protective("runtime"),
        "CgroupnsMode" | "IpcMode" | "Links" | "MemorySwap" | "NetworkMode" | "Runtime" => return None,

        "DeviceCgroupRules" => Needed("device_cgroup_rules"),
        "DeviceRequests" => Needed("gpus"),
        "PidMode" => Needed("pid"),
        "Privileged" => Needed("privileged"),
        "PublishAllPorts" => Needed("--publish-all"),
        "UTSMode" => Needed("uts"),
        "UsernsMode" => Needed("userns_mode"),

        "Annotations" => Lost("annotations"),
        "CgroupParent" => Lost("cgroup_parent"),
        "CpuRealtimePeriod" => Lost("cpu_rt_period"),
        "CpuRealtimeRuntime" => Lost("cpu_rt_runtime"),
        "CpuShares" => Lost("cpu_shares"),
        "CpusetCpus" | "CpusetMems" => Lost("cpuset"),
        // It is a soft limit. A reservation of the swarm would keep other tasks from the node.
        "MemoryReservation" => Lost("mem_reservation"),
        "MemorySwappiness" => Lost("mem_swappiness"),
        "OomKillDisable" => Lost("oom_kill_disable"),
        "StorageOpt" => Lost("storage_opt"),
        _ if field.starts_with("Blkio") => Lost("blkio_config"),
        unknown => Lost(unknown),
    })
}

/// By default, memory and swap together may have twice the limit of the memory.
fn has_own_swap(host: &Value, engine: &Value) -> bool {
    let usual = host["Memory"].as_i64().map(|bytes| bytes.saturating_mul(2));
    engine["SwapLimit"] == true && host["MemorySwap"].as_i64() != usual
}

fn of_config(field: &str) -> Gap<'_> {
    match field {
        "Domainname" => Lost("domainname"),
        "MacAddress" => Lost("mac_address"),
        "NetworkDisabled" => Protective("network_mode: none"),
        unknown => Lost(unknown),
    }
}

fn of_security_option(option: &str) -> Option<Gap<'_>> {
    match option.split_once([':', '=']).unwrap_or((option, "")) {
        ("no-new-privileges" | "seccomp", _) | ("apparmor", "unconfined") | ("label", "disable") => None,
        _ => Some(Lost(option)),
    }
}

fn of_tmpfs_option(option: &str) -> Option<Gap<'_>> {
    match option.split('=').next()? {
        "" | "size" | "mode" | "rw" | "noexec" | "nosuid" | "nodev" => None,
        "exec" => Some(Needed("tmpfs with exec")),
        "uid" => Some(Lost("tmpfs with uid")),
        "gid" => Some(Lost("tmpfs with gid")),
        _ => Some(Lost(option)),
    }
}
