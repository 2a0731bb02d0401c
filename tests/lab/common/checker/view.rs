//! What runs on the nodes of a lab. It is read through `/proc` and the engines' sockets, because a command on each node
//! would cost more than the step that is checked.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use nix::sys::statvfs::{FsFlags, statvfs};
use serde_json::Value;
use skep_lab::NodeStatus;

#[derive(Default)]
pub(crate) struct View {
    pub(crate) at: Timestamp,
    /// The nodes that are on, by their names in the lab.
    pub(crate) hosts: BTreeMap<String, Host>,
    /// None if no manager has a leader.
    pub(crate) swarm: Option<Swarm>,
}

pub(crate) struct Host {
    pub(crate) root: PathBuf,
    pub(crate) has_link: bool,
    pub(crate) addresses: BTreeSet<String>,
    pub(crate) identity: Option<Identity>,
    /// None if the engine does not answer.
    pub(crate) containers: Option<Vec<Container>>,
}

/// What the certificate of a member says. Unlike `docker info`, it needs no leader.
#[derive(Clone, PartialEq)]
pub(crate) struct Identity {
    pub(crate) swarm: String,
    pub(crate) id: String,
    pub(crate) is_manager: bool,
    /// The address with which it has joined.
    pub(crate) address: String,
}

/// A container that runs. `task` and `service` are empty unless it is a task.
#[derive(Clone, PartialEq)]
pub(crate) struct Container {
    pub(crate) id: String,
    pub(crate) task: String,
    pub(crate) service: String,
    pub(crate) labels: Value,
}

#[derive(Clone, PartialEq)]
pub(crate) struct Swarm {
    pub(crate) tokens: Vec<String>,
    pub(crate) members: Vec<Member>,
    pub(crate) services: Vec<Service>,
    pub(crate) tasks: Vec<Task>,
}

#[derive(Clone, PartialEq)]
pub(crate) struct Member {
    pub(crate) id: String,
    pub(crate) hostname: String,
    pub(crate) is_ready: bool,
    pub(crate) is_down: bool,
    /// None for a worker.
    pub(crate) is_reachable: Option<bool>,
    pub(crate) spec: Value,
}

#[derive(Clone, PartialEq)]
pub(crate) struct Service {
    pub(crate) id: String,
    pub(crate) name: String,
    /// Whether the swarm replaces each task that ends.
    pub(crate) restarts: bool,
    pub(crate) update: String,
    pub(crate) spec: Value,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Task {
    pub(crate) id: String,
    pub(crate) service: String,
    pub(crate) node: String,
    pub(crate) state: String,
    pub(crate) is_wanted: bool,
    pub(crate) error: String,
    pub(crate) since: Timestamp,
}

impl View {
    pub(crate) fn read(nodes: &[NodeStatus]) -> Self {
        let Self { at, hosts, .. } = Self::of_hosts(nodes);
        let is_manager =
            |host: &&Host| host.has_link && host.identity.as_ref().is_some_and(|it| it.is_manager);
        // A manager without a leader takes seconds to say so.
        let swarm = std::thread::scope(|scope| {
            let managers = hosts.values().filter(is_manager);
            let asked =
                Vec::from_iter(managers.map(|host| scope.spawn(move || Some((host, host.members()?)))));
            let answers = asked.into_iter().filter_map(|answer| answer.join().expect("no panic"));
            let (host, members) =
                answers.max_by_key(|(_, all)| all.iter().filter(|it| it.is_ready).count())?;
            host.swarm(members)
        });
        Self { at, hosts, swarm }
    }

    /// Without the swarm.
    pub(crate) fn of_hosts(nodes: &[NodeStatus]) -> Self {
        let nodes = nodes.iter().filter(|node| node.machine.is_none());
        let hosts = nodes.filter_map(|node| Some((node.name.clone(), Host::read(node.pid?)?))).collect();
        Self { at: Timestamp::now(), hosts, swarm: None }
    }

    pub(crate) fn member(&self, host: &str) -> Option<&Member> {
        let id = &self.hosts.get(host)?.identity.as_ref()?.id;
        self.swarm.as_ref()?.members.iter().find(|member| member.id == *id)
    }

    pub(crate) fn services(&self) -> &[Service] {
        self.swarm.as_ref().map_or(&[], |swarm| &swarm.services)
    }

    /// The containers of the hosts that have a cable, each with its host.
    pub(crate) fn containers(&self) -> impl Iterator<Item = (&str, &Container)> {
        let hosts = self.hosts.iter().filter(|(_, host)| host.has_link);
        hosts.flat_map(|(name, host)| host.containers.iter().flatten().map(move |it| (name.as_str(), it)))
    }

    /// Whether the swarm wants this container.
    pub(crate) fn wants(&self, container: &Container) -> bool {
        self.swarm.iter().flat_map(|swarm| &swarm.tasks).any(|it| it.id == container.task && it.is_wanted)
    }

    /// Whether the engines run as many containers of a service as it should have.
    pub(crate) fn runs(&self, service: &Service) -> bool {
        let replicas = service.spec["Mode"]["Replicated"]["Replicas"].as_u64();
        let wanted = replicas.map_or_else(|| self.places(service), |it| it as usize);
        self.running(service) >= wanted
    }

    /// How many containers of a service run that the swarm wants.
    pub(crate) fn running(&self, service: &Service) -> usize {
        self.containers().filter(|(_, it)| it.service == service.name && self.wants(it)).count()
    }

    /// How many tasks a service without replicas should have. The swarm may have given up the one of a node.
    fn places(&self, service: &Service) -> usize {
        let Some(swarm) = &self.swarm else { return 0 };
        let runs_everywhere = service.spec["Mode"]["Global"].is_object()
            && service.spec["TaskTemplate"]["Placement"]["Constraints"].is_null();
        let takes_tasks = |node: &str| {
            swarm.members.iter().any(|it| it.id == node && it.is_ready && it.spec["Availability"] == "active")
        };
        let tasks = swarm.tasks.iter().filter(|task| task.service == service.id);
        let needed = tasks.filter(|task| task.is_wanted || (runs_everywhere && takes_tasks(&task.node)));
        BTreeSet::from_iter(needed.map(|task| &task.node)).len()
    }

    pub(crate) fn holders(&self, address: &str) -> Vec<&str> {
        let holders = self.hosts.iter().filter(|(_, host)| host.has_link && host.addresses.contains(address));
        holders.map(|(name, _)| name.as_str()).collect()
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

impl Host {
    /// Whether its engine was stopped by a signal.
    pub(crate) fn hangs(&self) -> bool {
        let read = |path: &str| fs::read_to_string(self.root.join(path)).unwrap_or_default();
        read(&format!("proc/{}/stat", read("run/docker.pid").trim())).contains("(dockerd) T")
    }

    fn read(init: u32) -> Option<Self> {
        let root = PathBuf::from(format!("/proc/{init}/root"));
        let routes = fs::read_to_string(format!("/proc/{init}/net/fib_trie")).ok()?;
        let lines = Vec::from_iter(routes.lines().map(str::trim));
        let own = lines.array_windows().filter(|[_, kind]| *kind == "/32 host LOCAL");
        let addresses = own.map(|[line, _]| line.trim_start_matches("|-- ").to_owned()).collect();
        let carrier = fs::read_to_string(root.join("sys/class/net/host0/carrier"));
        let has_link = !carrier.is_ok_and(|carrier| carrier.trim() == "0");
        let mut host = Self { root, has_link, addresses, identity: None, containers: None };
        host.identity = host.identity();
        host.containers = host.list("/containers/json", |container| {
            let labels = container["Labels"].clone();
            let [task, service] =
                ["task.id", "service.name"].map(|it| text(&labels[format!("com.docker.swarm.{it}")]));
            Container { id: text(&container["Id"]), task, service, labels }
        });
        // On a read-only disk, the engine cannot note that a container has ended.
        if host.is_read_only() {
            let groups = host.groups_of_processes();
            host.containers.iter_mut().for_each(|all| all.retain(|one| groups.contains(&one.id)));
        }
        Some(host)
    }

    fn is_read_only(&self) -> bool {
        let disk = statvfs(&self.root.join("var/lib/docker"));
        disk.is_ok_and(|disk| disk.flags().contains(FsFlags::ST_RDONLY))
    }

    /// The control groups of all its processes, as one text.
    fn groups_of_processes(&self) -> String {
        let processes = fs::read_dir(self.root.join("proc")).into_iter().flatten().flatten();
        processes.filter_map(|process| fs::read_to_string(process.path().join("cgroup")).ok()).collect()
    }

    fn json(&self, path: &str) -> Value {
        serde_json::from_slice(&fs::read(self.root.join(path)).unwrap_or_default()).unwrap_or_default()
    }

    /// Whether it is a member, and has lost the address that the swarm knows.
    pub(crate) fn has_moved(&self) -> bool {
        self.identity
            .as_ref()
            .is_some_and(|it| !it.address.is_empty() && !self.addresses.contains(&it.address))
    }

    fn identity(&self) -> Option<Identity> {
        let options = self.json("etc/docker/daemon.json");
        let data = options["data-root"].as_str().unwrap_or("/var/lib/docker").trim_start_matches('/');
        let file = fs::read_to_string(self.root.join(data).join("swarm/certificates/swarm-node.crt")).ok()?;
        let body = String::from_iter(file.lines().skip(1).take_while(|line| !line.starts_with('-')));
        let certificate = STANDARD.decode(body).ok()?;
        // The organisation and the common name of the subject: the attribute's number, a type, and 25 letters.
        let field = |number: u8| {
            let found = certificate.windows(30).find(|it| it[..3] == [0x55, 4, number] && it[4] == 25)?;
            Some(String::from_utf8_lossy(&found[5..]).into_owned())
        };
        let is_manager = certificate.windows(13).any(|it| it == b"swarm-manager");
        let address = text(&self.json(&format!("{data}/swarm/docker-state.json"))["AdvertiseAddr"]);
        let address = address.split(':').next()?.to_owned();
        Some(Identity { swarm: field(10)?, id: field(3)?, is_manager, address })
    }

    /// None if the engine does not answer in time, or with an error. A stopped engine is not asked, which would start it.
    pub(crate) fn get(&self, path: &str) -> Option<Value> {
        if self.hangs() {
            return None;
        }
        let engine = fs::read_to_string(self.root.join("run/docker.pid")).ok()?;
        fs::metadata(self.root.join("proc").join(engine.trim())).ok()?;
        let mut socket = UnixStream::connect(self.root.join("run/docker.sock")).ok()?;
        socket.set_read_timeout(Some(Duration::from_secs(4))).ok()?;
        socket.write_all(format!("GET {path} HTTP/1.0\r\nHost: docker\r\n\r\n").as_bytes()).ok()?;
        let mut answer = String::new();
        socket.read_to_string(&mut answer).ok()?;
        let (head, body) = answer.split_once("\r\n\r\n")?;
        serde_json::from_str(head.contains(" 200 ").then_some(body)?).ok()
    }

    fn list<T>(&self, path: &str, read: impl Fn(&Value) -> T) -> Option<Vec<T>> {
        Some(self.get(path)?.as_array()?.iter().map(read).collect())
    }

    /// During an election, a manager may list no member at all.
    fn members(&self) -> Option<Vec<Member>> {
        let member = |node: &Value| Member {
            id: text(&node["ID"]),
            hostname: text(&node["Description"]["Hostname"]),
            is_ready: node["Status"]["State"] == "ready",
            is_down: node["Status"]["State"] == "down",
            is_reachable: node["ManagerStatus"]["Reachability"].as_str().map(|it| it == "reachable"),
            spec: node["Spec"].clone(),
        };
        self.list("/nodes", member).filter(|members| !members.is_empty())
    }

    fn swarm(&self, members: Vec<Member>) -> Option<Swarm> {
        let service = |service: &Value| {
            let (spec, policy) = (&service["Spec"], &service["Spec"]["TaskTemplate"]["RestartPolicy"]);
            let is_job = spec["Mode"].to_string().contains("Job");
            Service {
                id: text(&service["ID"]),
                name: text(&spec["Name"]),
                restarts: !is_job && policy["Condition"].as_str().is_none_or(|when| when == "any"),
                update: text(&service["UpdateStatus"]["State"]),
                spec: spec.clone(),
            }
        };
        let task = |task: &Value| Task {
            id: text(&task["ID"]),
            service: text(&task["ServiceID"]),
            node: text(&task["NodeID"]),
            state: text(&task["Status"]["State"]),
            is_wanted: task["DesiredState"] == "running" || task["DesiredState"] == "ready",
            error: text(&task["Status"]["Err"]),
            since: text(&task["Status"]["Timestamp"]).parse().unwrap_or_default(),
        };
        let tokens = self.get("/swarm")?["JoinTokens"].as_object()?.values().map(text).collect();
        Some(Swarm {
            tokens,
            members,
            services: self.list("/services", service)?,
            tasks: self.list("/tasks", task)?,
        })
    }
}
