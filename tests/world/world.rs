//! An invented inventory with the facts of its hosts, for tests.

#![cfg_attr(not(test), expect(missing_docs, reason = "only tests use it, and the names say it all"))]

// The tests of `skep-plan` include this file as a module, and take this one from the crate.
#[cfg(not(test))]
pub mod inspected;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use skep_agent::facts::engine::{Cluster, DATA_PATH_PORT, Running, Settings, Setup, Trust};
use skep_agent::facts::{
    Clock, Engine, Facts, Interface, Kernel, Surroundings, SwarmFiles, SwarmNode, SwarmState, SwarmView,
    System,
};
use skep_agent::host::Fault;
use skep_docker::{Availability, MemberRole, MemberState, NODE_LABEL, Reachability};
use skep_inventory::model::{self, EngineSource, Inventory, Login, Node, NodeName, Position, Role};
use skep_inventory::serve::{GitRepository, ImageRule, PORT, ServePolicy};
use skep_plan::cluster::{Choices, ClusterView, Host, SWARM_LABEL};
use skep_plan::plan::{Plan, desire, make};

/// The address of the `n`th node of the inventory, counted from 1: 192.168.2.`n`.
pub fn ip(n: usize) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(192, 168, 2, u8::try_from(n).unwrap()))
}

/// An inventory, and the facts of its hosts that answer.
#[derive(Debug, Clone)]
pub struct World {
    pub inventory: Inventory,
    pub hosts: BTreeMap<NodeName, Host>,
    pub fresh: BTreeSet<NodeName>,
    pub owed: BTreeMap<NodeName, Fault>,
    pub missed_members: BTreeSet<NodeName>,
    pub obstacles: skep_plan::cluster::Obstacles,
    pub password_logins: BTreeMap<NodeName, skep_plan::cluster::open_hosts::PasswordLogin>,
    pub choices: Choices,
    pub history: skep_plan::cluster::LocalHistory,
}

impl World {
    pub fn new(name: &str) -> Self {
        let engine = model::Engine {
            source: EngineSource::Distro,
            source_is_named: false,
            version: None,
            hold: None,
            repository: None,
            proxy: model::Proxy::default(),
            group: Vec::new(),
            options: serde_json::Map::new(),
        };
        let inventory = Inventory {
            path: "cluster.yml".into(),
            name: name.to_owned(),
            nodes: Vec::new(),
            engine,
            shares: Vec::new(),
            files: Vec::new(),
            swarm: model::Swarm::default(),
            projects: Default::default(),
            accepted: Vec::new(),
            authorities: Default::default(),
            floating: Vec::new(),
            firewall: None,
            hardware: Default::default(),
            boot: model::Boot::default(),
            templates: model::Templates::default(),
            hooks: Vec::new(),
            backup: None,
            serve: None,
            notify: Default::default(),
            plugins: Vec::new(),
            stacks: Vec::new(),
        };
        Self {
            inventory,
            hosts: BTreeMap::new(),
            fresh: BTreeSet::new(),
            owed: BTreeMap::new(),
            missed_members: BTreeSet::new(),
            obstacles: BTreeMap::new(),
            password_logins: BTreeMap::new(),
            choices: Choices::default(),
            history: Default::default(),
        }
    }

    /// What the planner is given. In the tests of `skep-plan`, an audit must also find each fault that stops `skep up`.
    pub fn view(&self) -> ClusterView<'_> {
        #[cfg(test)]
        crate::audited::assert_no_stopped_node_is_ready(self);
        self.view_without_audit()
    }

    /// For tests with thousands of worlds.
    pub fn view_without_audit(&self) -> ClusterView<'_> {
        ClusterView {
            membership: Default::default(),
            inventory: &self.inventory,
            hosts: &self.hosts,
            fresh: &self.fresh,
            owed: &self.owed,
            missed_members: &self.missed_members,
            obstacles: &self.obstacles,
            password_logins: &self.password_logins,
            choices: self.choices.clone(),
            history: &self.history,
            run: "r1",
        }
    }

    /// What `skep up` would do. Resources that the test has not set up cannot be read; the plan does not report that.
    pub fn plan_what_is_set_up(&self) -> Plan {
        const NOT_SET_UP: &str = "not set up";
        let mut world = self.clone();
        for node in &self.inventory.nodes {
            let Some(host) = world.hosts.get_mut(&node.name) else { continue };
            for key in desire::keys(&self.inventory, node, &self.choices) {
                host.observed.entry(key).or_insert_with(|| Err(Fault::new("test", NOT_SET_UP)));
            }
        }
        let mut plan = make(&world.view_without_audit());
        plan.problems.retain(|problem| !problem.message.contains(NOT_SET_UP));
        plan
    }

    /// Adds a bare host that should become a manager.
    pub fn manager(self, name: &str) -> Self {
        self.node(name, Role::Manager)
    }

    /// Adds a bare host that should become a worker.
    pub fn worker(self, name: &str) -> Self {
        self.node(name, Role::Worker)
    }

    fn node(mut self, name: &str, role: Role) -> Self {
        let place = self.inventory.nodes.len() + 1;
        self.inventory.nodes.push(node(name, role, place));
        let host = Host { facts: facts(name, ip(place)), observed: BTreeMap::new(), clock_offset_ms: 0 };
        self.hosts.insert(name.into(), host);
        self
    }

    /// Switches a host off.
    pub fn off(mut self, name: &str) -> Self {
        self.hosts.remove(&NodeName::from(name)).expect("the host was on");
        self
    }

    pub fn engine(mut self, name: &str, engine: Engine) -> Self {
        self.facts_mut(name).engine = engine;
        if let Engine::Running(running) = &mut self.facts_mut(name).engine {
            running.id = format!("engine-{name}");
        }
        self
    }

    /// What the host's engine reports about the swarm.
    pub fn engine_view(&mut self, name: &str) -> &mut SwarmView {
        let Engine::Running(running) = &mut self.facts_mut(name).engine else {
            panic!("the engine of {name} is off")
        };
        &mut running.swarm
    }

    pub fn facts_mut(&mut self, name: &str) -> &mut Facts {
        &mut self.hosts.get_mut(&NodeName::from(name)).expect("the host is on").facts
    }

    /// The state of a host.
    pub fn host_mut(&mut self, name: &str) -> &mut Host {
        self.hosts.get_mut(&NodeName::from(name)).expect("the host is on")
    }

    /// Sets what the host's engine reports about the swarm.
    pub fn sees(self, name: &str, view: SwarmView) -> Self {
        self.engine(name, running(view))
    }

    /// Makes a healthy swarm of these hosts, with this ID and label. The node ID of host `n1` is `id-n1`. The first
    /// manager leads.
    pub fn swarm(self, id: &str, label: Option<&str>, members: &[(&str, Role)]) -> Self {
        let nodes = members.iter().map(|(name, role)| self.member(name, *role)).collect::<Vec<_>>();
        self.roster(id, label, lead(nodes))
    }

    /// Makes a swarm of these records. Each host that is on and whose node ID (`id-NAME`) is among them reports the
    /// swarm.
    pub fn roster(mut self, id: &str, label: Option<&str>, nodes: Vec<SwarmNode>) -> Self {
        let managers: Vec<String> = nodes
            .iter()
            .filter(|node| node.role == MemberRole::Manager)
            .map(|node| format!("{}:2377", node.addr))
            .collect();
        let names: Vec<NodeName> = self.hosts.keys().cloned().collect();
        for name in names {
            let Some(node) = nodes.iter().find(|node| node.id == format!("id-{name}")) else { continue };
            let manager = node.role == MemberRole::Manager;
            let view = SwarmView {
                node_id: node.id.clone(),
                node_addr: node.addr.clone(),
                control: manager,
                managers: managers.clone(),
                cluster: manager.then(|| cluster(id, label, nodes.clone())),
                ..outside(SwarmState::Active)
            };
            self = self.sees(&name.0, view);
        }
        self
    }

    /// The record of a healthy member that skep has labelled.
    pub fn member(&self, name: &str, role: Role) -> SwarmNode {
        let place =
            self.inventory.nodes.iter().position(|node| node.name.0 == name).expect("in the inventory") + 1;
        SwarmNode {
            labels: BTreeMap::from([(NODE_LABEL.to_owned(), name.to_owned())]),
            ..record(&format!("id-{name}"), role, ip(place))
        }
    }

    /// Changes the swarm's options as all managers see them.
    pub fn options(mut self, change: impl Fn(&mut Cluster)) -> Self {
        for host in self.hosts.values_mut() {
            if let Engine::Running(running) = &mut host.facts.engine
                && let Some(cluster) = &mut running.swarm.cluster
            {
                change(cluster);
            }
        }
        self
    }

    pub fn node_mut(&mut self, name: &str) -> &mut Node {
        self.inventory.nodes.iter_mut().find(|node| node.name.0 == name).expect("in the inventory")
    }
}

/// Changes the managers' record of a member.
pub fn know(world: World, id: &str, change: impl Fn(&mut SwarmNode)) -> World {
    world.options(|cluster| {
        let nodes = cluster.nodes.as_mut().unwrap();
        change(nodes.iter_mut().find(|node| node.id == id).unwrap());
    })
}

/// Makes the first manager the leader.
pub fn lead(mut nodes: Vec<SwarmNode>) -> Vec<SwarmNode> {
    if let Some(first) = nodes.iter_mut().find(|node| node.role == MemberRole::Manager) {
        first.leader = true;
    }
    nodes
}

/// The record of a healthy member without labels.
pub fn record(id: &str, role: Role, addr: IpAddr) -> SwarmNode {
    SwarmNode {
        id: id.to_owned(),
        hostname: "board".to_owned(),
        role: MemberRole::read(&role.to_string()),
        availability: Availability::Active,
        state: MemberState::Ready,
        addr: addr.to_string(),
        leader: false,
        reachability: (role == Role::Manager).then_some(Reachability::Reachable),
        labels: BTreeMap::new(),
        engine_version: "20.10.24".to_owned(),
        architecture: "x86_64".to_owned(),
        certificate: Trust::Ready,
    }
}

/// The same record, of a node that is off.
pub fn down(node: SwarmNode) -> SwarmNode {
    SwarmNode {
        state: MemberState::Down,
        leader: false,
        reachability: node.reachability.map(|_| Reachability::Unreachable),
        ..node
    }
}

pub fn cluster(id: &str, label: Option<&str>, nodes: Vec<SwarmNode>) -> Cluster {
    Cluster {
        id: id.to_owned(),
        labels: label.map(|label| (SWARM_LABEL.to_owned(), label.to_owned())).into_iter().collect(),
        task_history: Some(5),
        address_pool: vec!["10.0.0.0/8".to_owned()],
        subnet_size: 24,
        data_path_port: DATA_PATH_PORT,
        autolock: false,
        rotating: false,
        nodes: Ok(nodes),
    }
}

/// What an engine in this state reports if it knows nothing else.
pub fn outside(state: SwarmState) -> SwarmView {
    SwarmView {
        state,
        node_id: String::new(),
        node_addr: String::new(),
        control: false,
        error: String::new(),
        managers: Vec::new(),
        cluster: None,
    }
}

pub fn running(swarm: SwarmView) -> Engine {
    Engine::Running(Box::new(Running {
        version: "20.10.24".to_owned(),
        id: "engine".to_owned(),
        storage_driver: "overlay2".to_owned(),
        live_restore: false,
        runs_containers: false,
        started_unix_ms: 0,
        swarm,
        settings: Settings::default(),
    }))
}

pub fn interface(name: &str, addresses: &[&str]) -> Interface {
    let addresses = addresses
        .iter()
        .map(|text| text.parse::<ipnet::IpNet>().expect("an address with its prefix length"))
        .map(|net| (net.addr(), net.prefix_len()))
        .collect();
    Interface { name: name.to_owned(), addresses, mac: String::new() }
}

fn node(name: &str, role: Role, place: usize) -> Node {
    Node {
        name: name.into(),
        place: Position { line: place as u64, column: 3 },
        address: ip(place).to_string(),
        host_name: None,
        role,
        login: Login::default(),
        first_login: None,
        mac: None,
        advertise: None,
        labels: BTreeMap::new(),
    }
}

fn facts(name: &str, ip: IpAddr) -> Facts {
    Facts {
        resize: None,
        system: System {
            hostname: name.to_owned(),
            machine_id: String::new(),
            boot_id: String::new(),
            id: "debian".to_owned(),
            id_like: Vec::new(),
            codename: "bookworm".to_owned(),
            ubuntu_codename: None,
            debian_codename: None,
            pretty_name: "Debian".to_owned(),
            armbian_board: None,
            variant: None,
            architecture: "amd64".to_owned(),
            systemd: true,
            memory: 0,
            processors: 1,
            free_disk: 0,
        },
        kernel: Kernel {
            release: String::new(),
            machine: "x86_64".to_owned(),
            cgroup: 2,
            controllers: Vec::new(),
            apparmor: false,
            options: BTreeMap::new(),
        },
        clock: Clock { unix_ms: 0, boot_ms: 1000, synchronised: true },
        network: vec![interface("eth0", &[&format!("{ip}/24")])],
        engine: Engine::Absent { swarm: false },
        engine_setup: Setup::default(),
        storage: Vec::new(),
        surroundings: Surroundings::default(),
        inspection: None,
        usage: None,
        backup: None,
        swarm_files: SwarmFiles::default(),
        own_mounts: Default::default(),
        placed: Vec::new(),
        shares: None,
        unmounted: Vec::new(),
    }
}

/// `skep serve` on n1 and n2, with a repository.
pub fn policy() -> ServePolicy {
    let url = "git@git.lan:home/stacks.git".to_owned();
    ServePolicy {
        on: vec!["n1".into(), "n2".into()],
        repository: Some(GitRepository { url, branch: "main".into(), inventory: None, host_key: None }),
        every: "5m".into(),
        images: [("web/*".to_owned(), ImageRule::Update)].into(),
        window: None,
        port: PORT,
        hosts: false,
        commands: false,
        page: None,
    }
}

/// Three managers, and this section `serve` unless it is empty.
pub fn serving(serve: &str) -> Inventory {
    let nodes = (1..=3).map(|n| format!("  n{n}: {{address: 192.168.2.{n}, role: manager}}\n"));
    let serve = if serve.is_empty() { String::new() } else { format!("serve: {serve}\n") };
    let text = format!("nodes:\n{}{serve}", nodes.collect::<String>());
    let here =
        skep_inventory::Surroundings { folder: "".into(), home: Some("/".into()), user: "root".into() };
    skep_inventory::read("cluster.yml".as_ref(), &text, &here).unwrap().inventory
}
