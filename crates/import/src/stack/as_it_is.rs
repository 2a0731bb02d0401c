//! Writes the files of a project or a container that Compose keeps running on its node.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;
use skep_base::words::list;
use skep_docker::{COMPOSE_PROJECT, Labels, SwarmSnapshot, text};
use skep_inventory::yaml::Yaml;
use skep_plan::cluster::Finding;
use skep_stack::plan::{Images, advice};
use skep_stack::replaces;
use skep_stack::source::clean;

use super::container::{Inspected, SHARED_MEMORY};
use super::fields::Gap;
use super::losses::files_in_container;
use super::obstacles::{different_replicas, no_way_back};
use super::own_files::{NODE_FILE, Origin};
use super::project::{Project, plain_name};
use super::project_networks::BRIDGE;
use super::secrets::has_secret;
use super::values::{entries, items, pairs, same, size};
use super::{File, Imported, Writer};
use crate::document::Part;

const HEADING: &str = "# What the other files have taken from the shell of the node. Values here win.\n\n";

/// What a swarm cannot do and Compose can: the key, and the place of its value in a container.
const ONLY_COMPOSE: [(&str, &str); 16] = [
    ("cgroup", "/HostConfig/CgroupnsMode"),
    ("cgroup_parent", "/HostConfig/CgroupParent"),
    ("cpu_shares", "/HostConfig/CpuShares"),
    ("cpuset", "/HostConfig/CpusetCpus"),
    ("device_cgroup_rules", "/HostConfig/DeviceCgroupRules"),
    ("domainname", "/Config/Domainname"),
    ("ipc", "/HostConfig/IpcMode"),
    ("mac_address", "/Config/MacAddress"),
    ("mem_reservation", "/HostConfig/MemoryReservation"),
    ("memswap_limit", "/HostConfig/MemorySwap"),
    ("oom_kill_disable", "/HostConfig/OomKillDisable"),
    ("pid", "/HostConfig/PidMode"),
    ("privileged", "/HostConfig/Privileged"),
    ("runtime", "/HostConfig/Runtime"),
    ("userns_mode", "/HostConfig/UsernsMode"),
    ("uts", "/HostConfig/UTSMode"),
];

/// The keys that are always written with all that they have.
const WRITTEN_WHOLE: [&str; 2] = ["network_mode", "tmpfs"];

impl Project<'_> {
    /// Whether it is one container of `docker run`.
    pub fn is_single(&self) -> bool {
        self.all().all(|one| one.place_in_compose().is_none())
    }

    /// The other projects, containers and stacks whose networks it uses.
    pub fn needs(&self) -> BTreeSet<&str> {
        let labels = self.all().flat_map(Inspected::networks).map(|(name, _)| Labels::of(self.network(name)));
        let mut owners =
            BTreeSet::from_iter(labels.filter_map(|labels| labels.get(COMPOSE_PROJECT).or(labels.stack())));
        let hosts = self.all().filter_map(|one| self.network_owner(one));
        owners.extend(hosts.map(|host| host.place_in_compose().map_or(host.name(), |(project, _)| project)));
        owners.remove(self.name);
        owners
    }

    /// The folder with the project's own `files`, whose merged content is `own`. `bound` are those that its
    /// containers read, with their modes.
    pub fn with_files_as_they_are(
        &self,
        origin: &Origin,
        files: BTreeMap<String, Vec<u8>>,
        bound: BTreeMap<String, (u32, Vec<u8>)>,
        own: &Yaml,
    ) -> Imported {
        let swarm = SwarmSnapshot::default();
        let mut whole = Writer::new(self.name, &swarm);
        let mut services = Vec::new();
        for (key, first) in self.each() {
            whole.of_container(key, &self.specification(self.name, key, &Images::new()));
            let (_, name) = first.place_in_compose().unwrap_or_default();
            let written = own.get("services").and_then(|all| all.get(name));
            services.extend(written.map(|written| (name, from_the_shell(written, first, origin))));
        }
        let mut imported = Imported {
            compose_files: origin.compose_files.clone(),
            env_files: origin.env_files.clone(),
            compose_on: Some(self.engine.node.clone()),
            folder: Some(origin.folder.clone()),
            ..Imported::default()
        };
        imported.add_copies(files, own, &whole.variables);
        for (path, (mode, content)) in bound {
            let text = String::from_utf8_lossy(&content);
            let is_private = mode & 0o004 == 0 || has_secret(&text) || whole.variables.are_in(&text);
            imported.files.entry(path).or_insert(File { content, is_private, mode: Some(mode) });
        }
        let added = Part::map([("services", Part::map(services))]);
        if added.is_present() {
            imported.add(NODE_FILE, format!("{HEADING}{}", added.to_yaml()).into(), false);
            imported.warnings.push(advice(
                format!("{NODE_FILE} has what the project took from the shell, such as `~` or a profile, and its values win"),
                "to change such a value, edit that file",
            ));
            imported.compose_files.push(NODE_FILE.to_owned());
        }
        imported.with_ignore_file()
    }

    /// Writes a project from the containers, which are made again once.
    ///
    /// # Errors
    /// If the new containers would lack something that they need.
    pub fn for_compose(&self, stack: &str) -> Result<Imported, Vec<Finding>> {
        let obstacles = self.judge(&[no_way_back, different_replicas, needed_settings]);
        if !obstacles.is_empty() {
            return Err(obstacles);
        }
        let swarm = SwarmSnapshot::default();
        let mut writer = Writer::new(stack, &swarm);
        let services = Vec::from_iter(self.each().map(|(key, first)| {
            let name = first.place_in_compose().map_or(key, |(_, service)| service);
            (name, self.service_for_compose(&mut writer, key, first))
        }));
        let names =
            BTreeSet::from_iter(self.each().flat_map(|(_, first)| own_networks(first)).map(|(name, _)| name));
        let external = |name| {
            (plain_name(name), Part::map([("external", Part::plain(true)), ("name", Part::text(name))]))
        };
        writer.imported.warnings = self.judge(&[lost_settings, files_in_container]);
        writer.imported.compose_on = Some(self.engine.node.clone());
        Ok(writer.finish(Part::map(services), Part::map(names.into_iter().map(external))))
    }

    fn service_for_compose(&self, writer: &mut Writer<'_>, key: &str, container: Inspected<'_>) -> Part {
        let host = container.host();
        let mut spec = self.specification(writer.stack, key, &Images::new());
        let settings = &mut spec["TaskTemplate"]["ContainerSpec"];
        settings["Env"] = container.environment().into();
        let is_mount = |mount: &&Value| {
            items(&container.container["Mounts"]).any(|own| own["Destination"] == mount["Target"])
        };
        settings["Mounts"] = items(&settings["Mounts"]).filter(is_mount).cloned().collect();
        if self.network_owner(container).is_some() {
            settings["Hostname"] = Value::Null;
        }
        if self.is_single() {
            settings["Labels"][replaces::LABEL] =
                format!("{}={}", container.name(), container.restart_policy()).into();
        }
        let common = writer.of_container(key, &spec);
        let usual_name = format!("{}-{key}-1", self.name);
        let replicas = self.services[key].len();
        let in_memory = pairs(&host["Tmpfs"])
            .map(|(target, options)| Part::text(format!("{target}:{options}").trim_end_matches(':')));
        let own = [
            (
                "container_name",
                if replicas == 1 && container.name() != usual_name {
                    Part::text(container.name())
                } else {
                    Part::Absent
                },
            ),
            ("restart", Part::text(&container.restart_policy())),
            ("ports", ports(container)),
            ("tmpfs", Part::list(in_memory)),
            (
                "shm_size",
                if host["ShmSize"] == SHARED_MEMORY { Part::Absent } else { size(&host["ShmSize"]) },
            ),
            ("devices", container.devices()),
            ("network_mode", self.network_mode(container)),
            ("networks", self.endpoints(key, container)),
            ("depends_on", self.dependencies(container)),
            ("scale", if replicas == 1 { Part::Absent } else { Part::plain(replicas) }),
            ("deploy", Part::map([("resources", common.get("deploy").get("resources"))])),
        ];
        let gaps = container.gaps(&self.engine.info);
        let set = ONLY_COMPOSE.into_iter().filter(|(key, _)| gaps.iter().any(|gap| gap.key() == *key));
        let set = set.filter_map(|(key, place)| Some((key, same(container.container.pointer(place)?))));
        common.updated(own.into_iter().chain(set))
    }

    fn network_owner(&self, container: Inspected<'_>) -> Option<Inspected<'_>> {
        let owner = text(&container.host()["NetworkMode"]).strip_prefix("container:")?;
        self.engine
            .inspected()
            .find(|other| other.name() == owner || text(&other.container["Id"]).starts_with(owner))
    }

    fn network_mode(&self, container: Inspected<'_>) -> Part {
        if let Some(owner) = self.network_owner(container) {
            return Part::text(&match owner.place_in_compose() {
                Some((project, service)) if project == self.name => format!("service:{service}"),
                _ => format!("container:{}", owner.name()),
            });
        }
        match text(&container.host()["NetworkMode"]) {
            _ if own_networks(container).next().is_some() => Part::Absent,
            "default" => Part::text(BRIDGE),
            mode => Part::text(mode),
        }
    }

    fn endpoints(&self, key: &str, container: Inspected<'_>) -> Part {
        Part::map(own_networks(container).map(|(name, endpoint)| {
            // In an overlay network, the engine notes each address as if it was asked for.
            let asked = if self.is_usable(name) { &Value::Null } else { &endpoint["IPAMConfig"] };
            let aliases = self.aliases(key, name).into_iter().filter(|alias| *alias != container.name());
            let settings = [
                ("aliases", Part::list(aliases.map(Part::text))),
                ("ipv4_address", same(&asked["IPv4Address"])),
                ("ipv6_address", same(&asked["IPv6Address"])),
            ];
            (plain_name(name), Part::map(settings).or_null())
        }))
    }
}

/// The image that Compose has built, a profile that was chosen, and the binds that start from `~` or from a variable.
fn from_the_shell(written: &Yaml, container: Inspected<'_>, origin: &Origin) -> Part {
    let real_bind = |mount: &Yaml| {
        let part = |key: &str| mount.get(key).and_then(Yaml::as_str);
        let target = part("target")?;
        let is_it = |real: &&Value| {
            real["Type"] == "bind" && Path::new(text(&real["Destination"])) == Path::new(target)
        };
        let real = items(&container.container["Mounts"]).find(is_it)?;
        let source = text(&real["Source"]);
        let rights = if real["RW"] == false { ":ro" } else { "" };
        (clean(&origin.folder.join(part("source")?)) != Path::new(source))
            .then(|| Part::text(&format!("{source}:{target}{rights}")))
    };
    let binds = written.get("volumes").into_iter().flat_map(Yaml::items).filter_map(real_bind);
    let image =
        if written.get("image").is_some() { Part::Absent } else { Part::text(container.image_name()) };
    let has_profile = container.runs() && written.get("profiles").is_some();
    let profiles = if has_profile { Part::Absent.overriding() } else { Part::Absent };
    Part::map([("image", image), ("profiles", profiles), ("volumes", Part::list(binds))])
}

/// Its networks without those that each engine has.
fn own_networks(container: Inspected<'_>) -> impl Iterator<Item = (&str, &Value)> {
    container.networks().filter(|(name, _)| ![BRIDGE, "host", "none"].contains(name))
}

fn ports(container: Inspected<'_>) -> Part {
    let mut ports = Vec::new();
    for (inside, bindings) in entries(&container.host()["PortBindings"]) {
        for binding in items(bindings) {
            let address = text(&binding["HostIp"]);
            let address = if address.contains(':') { format!("[{address}]") } else { address.to_owned() };
            let port =
                format!("{address}:{}:{}", text(&binding["HostPort"]), inside.trim_end_matches("/tcp"));
            ports.push(Part::text(port.trim_start_matches(':')));
        }
    }
    Part::list(ports)
}

/// The settings of one kind that the written file lacks. None if there are none.
fn unwritten(
    project: &Project<'_>,
    container: Inspected<'_>,
    is_meant: fn(&Gap<'_>) -> bool,
) -> Option<String> {
    let is_written = |gap: &Gap<'_>| {
        WRITTEN_WHOLE.contains(&gap.key()) || ONLY_COMPOSE.iter().any(|(key, _)| *key == gap.key())
    };
    let gaps =
        container.gaps(&project.engine.info).into_iter().filter(|gap| is_meant(gap) && !is_written(gap));
    let names = Vec::from_iter(gaps.map(|gap| format!("`{}`", gap.setting())));
    (!names.is_empty()).then(|| list(&names))
}

fn needed_settings(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let settings = unwritten(project, container, |gap| !matches!(gap, Gap::Lost(_)))?;
    Some(advice(
        format!("{key} has {settings}, which skep cannot write"),
        "start it from a compose file, and import that project",
    ))
}

fn lost_settings(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let settings = unwritten(project, container, |gap| matches!(gap, Gap::Lost(_)))?;
    Some(advice(format!("{key} loses {settings}"), "add that to its file before `skep up`"))
}
