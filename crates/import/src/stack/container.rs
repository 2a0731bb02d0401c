//! Turns a container into the task of a service, without what it has from its image or its engine.

use std::collections::BTreeSet;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use skep_docker::{COMPOSE_PROJECT, Info, text};
use skep_inventory::model::Inventory;
use skep_stack::compose::VERSION_LABEL;
use skep_stack::convert::literal;

use super::project::Engine;
use super::values::{items, pairs, words};
use crate::document::Part;

/// The shared memory that a container has by default.
pub(super) const SHARED_MEMORY: u64 = 64 << 20;

/// All details of a container and of its image.
#[derive(Clone, Copy)]
pub(super) struct Inspected<'a> {
    pub(super) container: &'a Value,
    pub(super) image: &'a Value,
}

impl<'a> Inspected<'a> {
    pub(super) fn name(self) -> &'a str {
        text(&self.container["Name"]).trim_start_matches('/')
    }

    pub(super) fn image_name(self) -> &'a str {
        text(&self.container["Config"]["Image"])
    }

    pub(super) fn label(self, key: &str) -> Option<&'a str> {
        self.container["Config"]["Labels"][key].as_str()
    }

    /// Its project and its service. An image that Compose has built gives these labels to any container, but not the hash.
    pub(super) fn place_in_compose(self) -> Option<(&'a str, &'a str)> {
        self.label("com.docker.compose.config-hash")?;
        self.label(COMPOSE_PROJECT).zip(self.label("com.docker.compose.service"))
    }

    /// The command of its own health check, or of its image's.
    pub(super) fn health_check(self) -> Option<String> {
        let command = Vec::from_iter(words(&self.container["Config"]["Healthcheck"]["Test"]).skip(1));
        (!command.is_empty()).then(|| command.join(" "))
    }

    pub(super) fn host(self) -> &'a Value {
        &self.container["HostConfig"]
    }

    pub(super) fn runs(self) -> bool {
        self.container["State"]["Running"] == true
    }

    /// As `--restart` takes it.
    pub(super) fn restart_policy(self) -> String {
        let policy = &self.host()["RestartPolicy"];
        match (text(&policy["Name"]), policy["MaximumRetryCount"].as_u64().unwrap_or_default()) {
            ("", _) => "no".to_owned(),
            (name @ "on-failure", tries @ 1..) => format!("{name}:{tries}"),
            (name, _) => name.to_owned(),
        }
    }

    /// A setting of the container. Null if it is that of the image.
    fn own(self, key: &str) -> &'a Value {
        Some(&self.container["Config"][key])
            .filter(|own| **own != self.image["Config"][key])
            .unwrap_or(&Value::Null)
    }

    /// Everything but mounts, networks and placement.
    pub(super) fn task(self, image: &str, engine: &Engine, inventory: &Inventory) -> Value {
        let (config, host) = (&self.container["Config"], self.host());
        let (command, arguments) = self.command();
        let hostname = Some(text(&config["Hostname"]))
            .filter(|name| !text(&self.container["Id"]).starts_with(name) && host["NetworkMode"] != "host");
        let hosts = words(&host["ExtraHosts"]).filter_map(|line| line.split_once([':', '=']));
        let restart = &host["RestartPolicy"];
        let condition = match text(&restart["Name"]) {
            "always" | "unless-stopped" => "any",
            "on-failure" => "on-failure",
            // A drain stops a task, which it has never done to the container. With `none`, the task would not come back.
            _ if self.runs() => "any",
            _ => "none",
        };
        json!({
            "ContainerSpec": {
                "Image": image,
                "Command": command,
                "Args": arguments,
                "Hostname": hostname.map(literal),
                // A swarm would read `{{` as the start of a template.
                "Env": Vec::from_iter(self.environment().into_iter().map(literal)),
                "Labels": self.labels(),
                "User": self.own("User"),
                "Dir": self.own("WorkingDir"),
                "Healthcheck": self.own("Healthcheck"),
                "StopSignal": self.own("StopSignal"),
                "StopGracePeriod": config["StopTimeout"].as_u64().map(|seconds| seconds.saturating_mul(1_000_000_000)),
                "TTY": config["Tty"],
                "OpenStdin": config["OpenStdin"],
                "Groups": host["GroupAdd"],
                "Init": host["Init"],
                "ReadOnly": host["ReadonlyRootfs"],
                "Hosts": Vec::from_iter(hosts.map(|(name, address)| format!("{address} {name}"))),
                "DNSConfig": {"Nameservers": host["Dns"], "Search": host["DnsSearch"], "Options": host["DnsOptions"]},
                "CapabilityAdd": host["CapAdd"],
                "CapabilityDrop": host["CapDrop"],
                "Sysctls": host["Sysctls"],
                "Ulimits": host["Ulimits"],
                "OomScoreAdj": host["OomScoreAdj"],
                "Privileges": self.privileges(),
            },
            "Resources": self.resources(),
            "RestartPolicy": {"Condition": condition, "MaxAttempts": restart["MaximumRetryCount"]},
            "LogDriver": self.logging(engine, inventory),
        })
    }

    /// An entrypoint of the service takes the place of the image's command too. A service cannot empty the entrypoint.
    fn command(self) -> (Vec<&'a str>, Vec<&'a str>) {
        let [own, usual] = [self.container, self.image]
            .map(|of| ["Entrypoint", "Cmd"].map(|key| Vec::from_iter(words(&of["Config"][key]))));
        let [mut entrypoint, command] = own;
        if entrypoint == [""] {
            entrypoint.clear();
        }
        match () {
            () if entrypoint == usual[0] => {
                (Vec::new(), if command == usual[1] { Vec::new() } else { command })
            }
            () if entrypoint.is_empty() => (command, Vec::new()),
            () => (entrypoint, command),
        }
    }

    pub(super) fn environment(self) -> Vec<&'a str> {
        let usual = BTreeSet::from_iter(words(&self.image["Config"]["Env"]));
        words(&self.container["Config"]["Env"])
            .filter(|one| one.contains('=') && !usual.contains(one))
            .collect()
    }

    fn labels(self) -> Map<String, Value> {
        let is_own = |(key, value): &(&str, &str)| {
            !["com.docker.compose.", VERSION_LABEL, "desktop.docker.io/"]
                .iter()
                .any(|tool| key.starts_with(tool))
                && self.image["Config"]["Labels"][key] != *value
        };
        pairs(&self.container["Config"]["Labels"])
            .filter(is_own)
            .map(|(key, value)| (key.to_owned(), value.into()))
            .collect()
    }

    fn privileges(self) -> Value {
        let mut found = json!({});
        for option in words(&self.host()["SecurityOpt"]) {
            match option.split_once([':', '=']).unwrap_or((option, "true")) {
                ("no-new-privileges", "true") => found["NoNewPrivileges"] = true.into(),
                ("seccomp", "unconfined") => found["Seccomp"]["Mode"] = "unconfined".into(),
                ("seccomp", profile) if profile.starts_with('{') => {
                    found["Seccomp"]["Profile"] = STANDARD.encode(profile).into()
                }
                ("apparmor", "unconfined") => found["AppArmor"]["Mode"] = "disabled".into(),
                ("label", "disable") => found["SELinuxContext"]["Disable"] = true.into(),
                _ => {}
            }
        }
        found
    }

    fn resources(self) -> Value {
        let number = |key: &str| self.host()[key].as_u64().filter(|number| *number > 0);
        let share = number("CpuQuota")
            .map(|quota| quota.saturating_mul(1_000_000_000) / number("CpuPeriod").unwrap_or(100_000));
        json!({
            "Limits": {"NanoCPUs": number("NanoCpus").or(share), "MemoryBytes": number("Memory"), "Pids": number("PidsLimit")},
        })
    }

    fn logging(self, engine: &Engine, inventory: &Inventory) -> Value {
        let log = &self.host()["LogConfig"];
        let usual = inventory.engine.options.get("log-opts").unwrap_or(&Value::Null);
        let is_usual = log["Type"] == Info(&engine.info).log_driver()
            && pairs(&log["Config"]).all(|(key, value)| usual[key] == value);
        if is_usual { Value::Null } else { json!({"Name": log["Type"], "Options": log["Config"]}) }
    }

    /// By their targets. Anonymous volumes are mounted by their names, so their files stay.
    pub(super) fn mounts(self, volume_options: impl Fn(&str) -> Value) -> Vec<Value> {
        let one = |mount: &Value| {
            let asked = items(&self.host()["Mounts"])
                .find(|it| Path::new(text(&it["Target"])) == Path::new(text(&mount["Destination"])))
                .unwrap_or(&Value::Null);
            let mut spec = json!({"Type": mount["Type"], "Target": literal(text(&mount["Destination"])), "ReadOnly": mount["RW"] == false});
            match text(&mount["Type"]) {
                "volume" => {
                    spec["Source"] = mount["Name"].clone();
                    spec["VolumeOptions"] = volume_options(text(&mount["Name"]));
                    ["NoCopy", "Subpath"]
                        .iter()
                        .for_each(|key| spec["VolumeOptions"][key] = asked["VolumeOptions"][key].clone());
                }
                "tmpfs" => spec["TmpfsOptions"] = asked["TmpfsOptions"].clone(),
                _ => {
                    spec["Source"] = literal(text(&mount["Source"])).into();
                    let propagation =
                        mount["Propagation"].as_str().filter(|it| !["", "rprivate"].contains(it));
                    spec["BindOptions"] = json!({"Propagation": propagation});
                }
            }
            spec
        };
        let in_memory = pairs(&self.host()["Tmpfs"]).map(|(target, options)| {
            let option = |name: &str| options.split(',').find_map(|one| one.strip_prefix(name));
            memory(
                target,
                option("size=").and_then(bytes),
                option("mode=").and_then(|it| u32::from_str_radix(it, 8).ok()),
            )
        });
        let shared = self.host()["ShmSize"].as_u64().filter(|size| ![0, SHARED_MEMORY].contains(size));
        let mut all = Vec::from_iter(items(&self.container["Mounts"]).map(one).chain(in_memory));
        all.extend(shared.map(|size| memory("/dev/shm", Some(size), None)));
        all.sort_by(|one, other| text(&one["Target"]).cmp(text(&other["Target"])));
        all.dedup_by(|one, other| one["Target"] == other["Target"]);
        all
    }

    pub(super) fn device_paths(self) -> impl Iterator<Item = &'a str> {
        items(&self.host()["Devices"]).map(|device| text(&device["PathOnHost"]))
    }

    pub(super) fn devices(self) -> Part {
        Part::list(items(&self.host()["Devices"]).map(|device| {
            let [source, target, rights] =
                ["PathOnHost", "PathInContainer", "CgroupPermissions"].map(|key| text(&device[key]));
            match rights {
                _ if format!("{source}{target}").contains(':') => Part::map(
                    [("source", source), ("target", target), ("permissions", rights)]
                        .map(|(key, it)| (key, Part::text(it))),
                ),
                "rwm" | "" => Part::text(&format!("{source}:{target}")),
                _ => Part::text(&format!("{source}:{target}:{rights}")),
            }
        }))
    }
}

fn memory(target: &str, size: Option<u64>, mode: Option<u32>) -> Value {
    json!({"Type": "tmpfs", "Target": literal(target), "TmpfsOptions": {"SizeBytes": size, "Mode": mode}})
}

/// A size as mount(8) takes it: `64m`.
fn bytes(size: &str) -> Option<u64> {
    let digits = size.trim_end_matches(char::is_alphabetic);
    let place =
        ["", "k", "m", "g"].iter().position(|unit| unit.eq_ignore_ascii_case(&size[digits.len()..]))?;
    digits.parse::<u64>().ok()?.checked_mul(1 << (10 * place))
}
