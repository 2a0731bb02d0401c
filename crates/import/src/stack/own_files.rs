//! Takes the files of a Compose project as they are, and adds one with what a swarm needs besides them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use skep_agent::project::compose_file::PRIVATE;
use skep_base::words::list;
use skep_docker::{Spec, SwarmSnapshot, text};
use skep_inventory::yaml::Yaml;
use skep_plan::cluster::Finding;
use skep_stack::convert::Stack;
use skep_stack::image::Image;
use skep_stack::plan::{Images, advice};
use skep_stack::replaces;

use super::container::Inspected;
use super::project::{Project, conditions};
use super::project_networks::TRAEFIK_NETWORK;
use super::secrets::has_secret;
use super::values::{items, words};
use super::variables::Variables;
use super::{Imported, Writer};
use crate::document::Part;

/// The name of the added file.
pub const SWARM_FILE: &str = "swarm.yml";

/// The name of the added file of a project that stays with Compose.
pub const NODE_FILE: &str = "on-node.yml";

const HEADING: &str = "# What a swarm needs in addition to the other files. Values here win.\n\n";

/// Keys that only cause warnings, because the added file says the same in another way.
const SAID_OTHERWISE: [&str; 7] =
    ["build", "container_name", "links", "network_mode", "shm_size", "tmpfs", "volumes_from"];

/// Where the labels of a project say that its files are.
#[derive(Clone)]
pub struct Origin {
    /// Their folder on the node.
    pub folder: PathBuf,
    /// The compose files in it.
    pub compose_files: Vec<String>,
    /// The files after `--env-file`.
    pub env_files: Vec<String>,
}

impl Origin {
    /// The same files, as the folder above has them.
    pub fn above(&self) -> Option<Self> {
        let folder = self.folder.parent()?.to_owned();
        let lifted = |files: &[String]| {
            files.iter().map(|file| below(&folder, &self.folder.join(file))).collect::<Option<_>>()
        };
        Some(Self {
            compose_files: lifted(&self.compose_files)?,
            env_files: lifted(&self.env_files)?,
            folder,
        })
    }
}

/// The path in a folder, if it stays in there, and means the same to git and on any computer.
pub fn below(folder: &Path, path: &Path) -> Option<String> {
    let rest = path.strip_prefix(folder).ok()?.to_str()?;
    let is_plain = |part: &str| {
        !["", ".", "..", ".git", ".gitignore", SWARM_FILE, NODE_FILE]
            .contains(&part.to_ascii_lowercase().as_str())
            && part.chars().all(|sign| sign.is_ascii_alphanumeric() || "._-".contains(sign))
    };
    rest.split('/').all(is_plain).then(|| rest.to_owned())
}

impl Project<'_> {
    /// None if it is a single container. The error says why its files cannot be copied.
    pub fn origin(&self) -> Option<Result<Origin, String>> {
        let newest = self.all().max_by_key(|one| text(&one.container["Created"]))?;
        let label = |key: &str| {
            newest.label(&format!("com.docker.compose.project.{key}")).filter(|it| !it.is_empty())
        };
        let (folder, named) = (PathBuf::from(label("working_dir")?), label("config_files")?);
        let paths = |list: Option<&str>| -> Result<Vec<_>, _> {
            let each = list.into_iter().flat_map(|list| list.split(','));
            each.map(|path| {
                // The folder has a link to the file that skep has written.
                let link = Path::new(path).file_name().filter(|_| Path::new(path).starts_with(PRIVATE));
                below(&folder, &folder.join(link.unwrap_or(path.as_ref())))
                    .ok_or_else(|| format!("{path} is not a plain path in {}", folder.display()))
            })
            .collect()
        };
        let origin = || {
            Ok(Origin {
                compose_files: paths(Some(named))?,
                env_files: paths(label("environment_file"))?,
                folder: folder.clone(),
            })
        };
        Some(origin())
    }

    /// The folder with the project's `files`, whose merged content is `own`.
    ///
    /// # Errors
    /// If the added file would need a secret.
    pub fn with_own_files(
        &self,
        (stack, registries): (&str, &Images),
        origin: &Origin,
        files: BTreeMap<String, Vec<u8>>,
        own: &Yaml,
    ) -> Result<Imported, String> {
        let swarm = SwarmSnapshot::default();
        let (mut whole, mut added) = (Writer::new(stack, &swarm), Writer::new(stack, &swarm));
        let key_of = |name: &str| {
            let mut declared = own.get("networks").into_iter().flat_map(Yaml::entries);
            let named =
                declared.find(|it| it.value.get("name").and_then(Yaml::as_str).unwrap_or(&it.key) == name);
            named.map_or_else(|| self.network_key(name), |it| it.key.clone())
        };
        let mut services = Vec::new();
        for (key, first) in self.each() {
            let written = own
                .get("services")
                .and_then(|all| all.get(key))
                .ok_or_else(|| format!("they have no service {key}"))?;
            let spec = self.specification(stack, key, registries);
            let all = whole.of_container(key, &spec);
            let has_image = written
                .get("image")
                .and_then(Yaml::as_str)
                .is_some_and(|it| is_same_image(it, Spec::of(&spec).image()));
            // Under another name, the files mean other volumes.
            let is_renamed = |mount: &Value| stack != self.name && mount["Type"] == "volume";
            let mounts = mounts_of(&spec).filter(|mount| is_renamed(mount) || !has_mount(written, mount));
            let mounts = mounts.map(|mount| added.mount(key, &plain(mount)));
            let deploy = ["replicas", "endpoint_mode", "placement", "restart_policy", "labels"];
            let deploy = Part::map(deploy.map(|key| (key, all.get("deploy").get(key))));
            let for_traefik = self.network_for_traefik(stack, first, &key_of);
            let settings = [
                ("image", if has_image { Part::Absent } else { all.get("image") }),
                ("ports", all.get("ports")),
                ("volumes", Part::list(Vec::from_iter(mounts))),
                ("networks", self.attachments(key, &key_of)),
                ("depends_on", conditions(self.awaited_health(first))),
                ("labels", Part::map(for_traefik.map(|name| (TRAEFIK_NETWORK, Part::text(&name))))),
                (
                    "deploy",
                    deploy.with([("resources", without_reserved_memory(written).unwrap_or_default())]),
                ),
            ];
            let taken = SAID_OTHERWISE
                .into_iter()
                .chain(meant_otherwise(first))
                .filter(|key| written.get(key).is_some());
            services
                .push((key, Part::map(taken.map(|key| (key, Part::Absent.overriding())).chain(settings))));
        }
        if !added.variables.is_empty() {
            return Err("a volume with a password is not in them".to_owned());
        }
        let is_declared = |key: &str| own.get("networks").and_then(|all| all.get(key)).is_some();
        let networks = self.declarations(stack, &key_of).into_iter();
        let networks = networks
            .map(|(key, part)| if is_declared(&key) { (key, part.overriding()) } else { (key, part) });
        let document = Part::map([
            ("services", Part::map(services)),
            ("networks", Part::map(networks)),
            ("volumes", added.volumes.written()),
        ]);

        let mut imported = Imported {
            warnings: self.warnings(stack),
            env_files: origin.env_files.clone(),
            ..Imported::default()
        };
        imported.compose_files =
            origin.compose_files.iter().cloned().chain([SWARM_FILE.to_owned()]).collect();
        imported.add_copies(files, own, &whole.variables);
        imported.add(SWARM_FILE, format!("{HEADING}{}", document.to_yaml()).into(), false);
        Ok(imported.with_ignore_file())
    }

    /// The first thing in which a stack is not what runs. Its files may have been edited since, or got variables from a shell.
    pub fn difference(&self, registries: &Images, stack: &Stack, own: &Yaml) -> Option<String> {
        let keys = BTreeSet::from_iter(stack.services.iter().map(|service| service.key.as_str()));
        if !keys.into_iter().eq(self.service_names()) {
            return Some("they have other services than the node".to_owned());
        }
        stack.services.iter().find_map(|service| {
            let (key, first) = (&service.key, self.services[&service.key][0]);
            let written = own.get("services")?.get(key)?;
            let [wanted, runs] = [&service.spec, &self.specification(&stack.name, key, registries)]
                .map(|it| effect(it, first, written));
            let (what, _) = wanted.into_iter().zip(runs).find(|(one, other)| one != other)?.0;
            Some(format!("{key} runs with another `{what}` than they say"))
        })
    }

    /// The warning if a service would not run as the container that it replaces. The gate compares images and files.
    pub fn drift(&self, service: &Spec) -> Option<Finding> {
        let (key, first) =
            self.each().find(|(_, it)| replaces::of(service).any(|old| old.name == it.name()))?;
        let runs = self.specification(service.labels().stack()?, key, &Images::new());
        let pairs = settings(service.json(), first).into_iter().zip(settings(&runs, first));
        let keys =
            Vec::from_iter(pairs.filter(|(one, other)| one != other).map(|((key, _), _)| format!("`{key}`")));
        (!keys.is_empty()).then(|| {
            advice(
                format!("{} differs from the container {} in {}", service.name(), first.name(), list(&keys)),
                "if the container has changed since the import, make that change in the stack's files too",
            )
        })
    }
}

impl Imported {
    /// Adds the files of a project, whose merged content is `own`. Only those that are known to have no secret may go into git.
    pub(super) fn add_copies(&mut self, files: BTreeMap<String, Vec<u8>>, own: &Yaml, secrets: &Variables) {
        for (path, content) in files {
            let text = String::from_utf8_lossy(&content);
            let is_compose =
                [".yml", ".yaml"].iter().any(|end| path.ends_with(end)) && text.contains("services:");
            let mut configs = own
                .get("configs")
                .into_iter()
                .flat_map(Yaml::entries)
                .filter_map(|it| it.value.get("file")?.as_str());
            let is_plain_config =
                configs.any(|file| file.trim_start_matches("./") == path) && !has_secret(&text);
            let is_private = !(is_compose || is_plain_config) || secrets.are_in(&text);
            self.add(&path, content, is_private);
        }
    }
}

/// The keys that would mean something else in a swarm.
fn meant_otherwise(container: Inspected<'_>) -> Vec<&'static str> {
    let mut keys = vec!["mem_reservation"];
    if container.restart_policy() == "no" {
        keys.push("restart");
    }
    keys
}

/// For Compose, reserved memory is only a soft limit. None if the service reserves none.
fn without_reserved_memory(service: &Yaml) -> Option<Part> {
    service.get("deploy")?.get("resources")?.get("reservations")?.get("memory")?;
    Some(Part::map([("reservations", Part::map([("memory", Part::Absent.overriding())]))]))
}

fn is_same_image(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(Image::read);
    one.familiar() == other.familiar() && one.digest == other.digest
}

fn mounts_of(spec: &Value) -> impl Iterator<Item = &Value> {
    items(&spec["TaskTemplate"]["ContainerSpec"]["Mounts"])
}

/// A mount as the writer takes it.
fn plain(mount: &Value) -> Value {
    let spec = json!({"TaskTemplate": {"ContainerSpec": {"Mounts": [mount]}}});
    let usual = skep_docker::compare::without_defaults(Spec::of(&spec), &BTreeMap::new(), &[], str::to_owned);
    mounts_of(usual.json()).next().cloned().unwrap_or_default()
}

fn path(value: &Value) -> PathBuf {
    text(value).into()
}

/// Compose binds the files of configs and secrets. A swarm puts them at the same place by itself.
fn is_config(service: &Yaml, target: &Path) -> bool {
    [("configs", "/"), ("secrets", "/run/secrets")].into_iter().any(|(key, folder)| {
        let named = service.get(key).into_iter().flat_map(Yaml::items);
        named
            .filter_map(|it| it.get("target").or(it.get("source"))?.as_str())
            .any(|own| Path::new(folder).join(own) == target)
    })
}

/// Whether the files mean this mount on any computer. A relative path would start from the wrong folder.
fn has_mount(service: &Yaml, mount: &Value) -> bool {
    let target = path(&mount["Target"]);
    let is_it = |own: &Yaml| {
        let part = |key: &str| own.get(key).and_then(Yaml::as_str);
        part("target").is_some_and(|own| Path::new(own) == target)
            && match part("type") {
                Some("bind") => part("source").is_some_and(|own| Path::new(own) == path(&mount["Source"])),
                Some("volume") => part("source").is_some_and(|name| !name.is_empty()),
                _ => true,
            }
    };
    is_config(service, &target) || service.get("volumes").into_iter().flat_map(Yaml::items).any(is_it)
}

/// What decides which program runs on which files.
fn effect(spec: &Value, container: Inspected<'_>, written: &Yaml) -> Vec<(&'static str, Value)> {
    let is_added = |mount: &&Value| {
        is_config(written, &path(&mount["Target"]))
            || container.device_paths().any(|device| mount["Source"] == device)
    };
    let mounts = mounts_of(spec).filter(|mount| !is_added(mount)).map(|mount| {
        let [source, target] = ["Source", "Target"].map(|key| text(&mount[key]).trim_end_matches('/'));
        (target, source, mount["ReadOnly"] == true)
    });
    let image = Image::read(Spec::of(spec).image());
    let image = [("image", json!([image.familiar(), image.digest]))];
    let rest =
        [("volumes", json!(BTreeSet::from_iter(mounts))), ("replicas", Spec::of(spec).replicas().into())];
    [&image[..], &settings(spec, container), &rest].concat()
}

/// How the program is started and reached, with the defaults of the image.
fn settings(spec: &Value, container: Inspected<'_>) -> [(&'static str, Value); 5] {
    let (own, usual) = (&spec["TaskTemplate"]["ContainerSpec"], &container.image["Config"]);
    let or = |key: &str, of_image: &str| {
        Some(text(&own[key])).filter(|it| !it.is_empty()).unwrap_or(text(&usual[of_image]))
    };
    let lists = [&own["Command"], &own["Args"], &usual["Entrypoint"], &usual["Cmd"]]
        .map(|list| Vec::from_iter(words(list)));
    let command = match lists {
        [command, arguments, ..] if !command.is_empty() => [command, arguments],
        [_, arguments, entrypoint, _] if !arguments.is_empty() => [entrypoint, arguments],
        [.., entrypoint, command] => [entrypoint, command],
    };
    let variables = words(&usual["Env"]).chain(words(&own["Env"])).filter_map(|one| one.split_once('='));
    let ports = Spec::of(spec).ports().map(|port| (port.to_string(), port.on_host));
    [
        ("command", command.concat().into()),
        ("environment", json!(BTreeMap::from_iter(variables))),
        ("user", or("User", "User").into()),
        ("working_dir", or("Dir", "WorkingDir").into()),
        ("ports", json!(BTreeSet::from_iter(ports))),
    ]
}
