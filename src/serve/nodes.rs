//! Reads the state of all nodes, over the login that `skep up` has given to `skep serve`.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join_all};
use jiff::Timestamp;
use skep_agent::facts::{Engine, Facts};
use skep_agent::host::{Fault, Host, unix_ms};
use skep_agent::resource::{Key, Observed};
use skep_agent::wire::{self, Answer, Reply};
use skep_base::words::shortened;
use skep_docker::Member;
use skep_exec::fleet::AgentStarter;
use skep_exec::fleet::agent_commands::{AgentCommands, Answers};
use skep_exec::fleet::frames;
use skep_inventory::model::{self, EngineSource, Inventory, Login, Node, NodeName};
use skep_plan::cluster::revisions::Revisions;
use skep_plan::cluster::{self, SWARM_LABEL};
use skep_plan::old_machines::is_deserted;
use skep_plan::plan::serve::{AGENT, HOST_KEYS, KnownNode, NODES_FILE, Settings};
use skep_ssh::{ConnectError, ConnectFailure, Exec, Identities, Target, Unreachable};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Mutex, RwLock};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, timeout_at};

use super::{Installation, installed};
use crate::run::failure::Failure;

/// The pauses after a refused login, in seconds. The last one repeats. Frequent tries would fill the node's log, and
/// could get this manager banned there.
const PAUSES: [u64; 4] = [5, 30, 120, 300];
/// How many bytes the start-up files of root's shell may print.
const NOISE: u64 = 64 << 10;
/// The most that is read of an answer, in bytes. It may have the largest file of a stack.
const LONGEST_ANSWER: u64 = 128 << 20;

/// The nodes, and the connections to them.
pub(super) struct Nodes {
    inventory: Inventory,
    /// When `skep up` installed their list.
    listed: Timestamp,
    readers: BTreeMap<NodeName, NodeReader>,
}

impl Nodes {
    pub(super) fn open(installation: &Installation) -> Result<Self, Failure> {
        let path = installed(NODES_FILE);
        let read = || -> Result<(Vec<KnownNode>, Timestamp), Box<dyn std::error::Error>> {
            Ok((serde_json::from_slice(&fs::read(&path)?)?, fs::metadata(&path)?.modified()?.try_into()?))
        };
        let (known, listed) = read().map_err(|error| {
            Failure::usage(format!("cannot read {}: {error}", path.display())).help("run `skep up`")
        })?;
        let options = skep_ssh::Options::new(Arc::new(Identities::new(None, None)));
        let reader =
            |node: &KnownNode| NodeReader::new(node, node.name == installation.node, options.clone());
        let readers = known.iter().map(|node| (node.name.clone(), reader(node))).collect();
        Ok(Self { inventory: inventory(&installation.settings, known), listed, readers })
    }

    /// The swarm's name and the nodes with their roles, as of the last `skep up`: enough for `cluster::ClusterView` and
    /// `Health::findings`. A look may change it.
    pub(super) fn inventory(&self) -> &Inventory {
        &self.inventory
    }

    /// All nodes at once, each within `limit`. Connections stay open between looks; lost ones are made again.
    pub(super) async fn look(
        &mut self,
        limit: Duration,
    ) -> (BTreeMap<NodeName, cluster::Host>, BTreeMap<NodeName, Fault>) {
        let mut looks = Vec::new();
        for (name, reader) in &mut self.readers {
            looks.push(async move { (name.clone(), reader.read(limit).await) });
        }
        let (asked_ms, mut hosts, mut faults) = (unix_ms(), BTreeMap::new(), BTreeMap::new());
        for (name, read) in join_all(looks).await {
            match read {
                Ok(Report { facts, observed }) => {
                    let clock_offset_ms = facts.clock.unix_ms - asked_ms;
                    hosts.insert(name, cluster::Host { facts, observed, clock_offset_ms });
                }
                Err(fault) => drop(faults.insert(name, fault)),
            }
        }
        follow_revisions(&mut self.inventory, self.listed, &hosts);
        hosts.retain(|name, _| self.inventory.node(name).is_some());
        faults.retain(|name, _| self.inventory.node(name).is_some());
        self.readers.retain(|name, _| self.inventory.node(name).is_some());
        (hosts, faults)
    }

    /// The ways to the nodes that have answered in the last look.
    pub(super) fn agents(&self) -> BTreeMap<NodeName, AgentStarter> {
        self.readers.iter().filter_map(|(name, reader)| Some((name.clone(), reader.starter()?))).collect()
    }

    /// Whether this node's fault in the last look is one of the login. Such a fault says nothing about the node's
    /// health. After any other fault, the node does not answer.
    pub(super) fn lacks_login(&self, node: &NodeName) -> bool {
        self.readers.get(node).is_some_and(|reader| reader.refusal.is_some())
    }

    /// Whether the last look has shown that the home has given this manager up. The other nodes have then left its swarm, and
    /// take only the key of the new `skep serve`.
    pub(super) fn is_replaced(&self, members: &[Member]) -> bool {
        let own = self.readers.iter().find(|(_, reader)| reader.is_own).map(|(node, _)| node);
        let refuses_key = |reader: &NodeReader| {
            !reader.is_own && reader.refusal.as_ref().is_some_and(|refusal| refusal.is_of_key)
        };
        own.is_some_and(|own| is_deserted(members, own)) && self.readers.values().any(refuses_key)
    }
}

/// The nodes for all parts of one look at commit and images. None if `skep up` has given this manager no login.
pub(super) struct SharedNodes(Option<RwLock<Nodes>>);

impl SharedNodes {
    pub(super) fn open(installation: &Installation) -> Result<Self, Failure> {
        installed(NODES_FILE)
            .exists()
            .then(|| Nodes::open(installation).map(RwLock::new))
            .transpose()
            .map(Self)
    }

    pub(super) async fn look(&self) -> BTreeMap<NodeName, cluster::Host> {
        let Some(nodes) = &self.0 else { return BTreeMap::new() };
        nodes.write().await.look(Duration::from_secs(20)).await.0
    }

    /// See [`Nodes::is_replaced`]. Asks no node while another member of the swarm is up.
    pub(super) async fn is_replaced(&self, members: &[Member], own: &NodeName) -> bool {
        let Some(nodes) = self.0.as_ref().filter(|_| is_deserted(members, own)) else { return false };
        self.look().await;
        nodes.read().await.is_replaced(members)
    }
}

impl AgentCommands for SharedNodes {
    fn run<'a>(
        &'a self,
        which: &'a dyn Fn(&NodeName) -> bool,
        arguments: &'a str,
        input: &'a str,
    ) -> LocalBoxFuture<'a, Answers> {
        Box::pin(async move {
            let Some(nodes) = &self.0 else { return Vec::new() };
            let nodes = nodes.read().await;
            let chosen = nodes.readers.iter().filter(|(name, _)| which(name));
            join_all(chosen.map(async |(name, reader)| (name.clone(), reader.run(arguments, input).await)))
                .await
        })
    }
}

/// Takes over the roles and removals of a later `skep up`, such as that of a commit. The swarm has them on record, so a
/// manager that stands by learns of them too.
fn follow_revisions(inventory: &mut Inventory, listed: Timestamp, hosts: &BTreeMap<NodeName, cluster::Host>) {
    let mut clusters = hosts.values().filter_map(|host| host.engine()?.swarm.cluster.as_ref());
    let ours = clusters.find(|cluster| cluster.labels.get(SWARM_LABEL) == Some(&inventory.name));
    let Revisions { nodes: roles, list, .. } = ours.map(Revisions::of).unwrap_or_default();
    if list.first().is_some_and(|newest| newest.when > listed) {
        inventory.nodes.retain_mut(|node| roles.get(&node.name).map(|role| node.role = *role).is_some());
    }
}

fn inventory(settings: &Settings, known: Vec<KnownNode>) -> Inventory {
    let node = |KnownNode { name, role, address, port }| Node {
        name,
        place: Default::default(),
        address,
        host_name: None,
        role,
        mac: None,
        advertise: None,
        login: Login { port: Some(port), ..Login::default() },
        first_login: None,
        labels: BTreeMap::new(),
    };
    Inventory {
        path: settings.file_name.clone().into(),
        name: settings.cluster.clone(),
        nodes: known.into_iter().map(node).collect(),
        engine: model::Engine { source: EngineSource::Keep, ..Default::default() },
        ..Inventory::default()
    }
}

/// What a node has answered.
struct Report {
    facts: Facts,
    observed: BTreeMap<Key, Result<Observed, Fault>>,
}

/// Why a node was not read.
enum Missed {
    NoAnswer(Fault),
    NoLogin(Fault),
    /// The node has the known host key, and does not take the key of `skep serve`.
    KeyRefused(Fault),
}

impl Missed {
    fn fault(self) -> Fault {
        let (Self::NoAnswer(fault) | Self::NoLogin(fault) | Self::KeyRefused(fault)) = self;
        fault
    }
}

/// The last of several refused logins in a row.
struct Refusal {
    fault: Fault,
    is_of_key: bool,
    count: usize,
    next_try: Instant,
}

/// Reads one node.
struct NodeReader {
    target: Target,
    options: skep_ssh::Options,
    /// Whether this process runs on the node.
    is_own: bool,
    agent: Option<RunningAgent>,
    /// The connection of the last command.
    session: Mutex<Option<Arc<skep_ssh::Session>>>,
    refusal: Option<Refusal>,
    /// The thread that reads the own node without a login, until it has ended.
    thread: Option<JoinHandle<Facts>>,
}

impl NodeReader {
    fn new(
        KnownNode { name, address, port, .. }: &KnownNode,
        is_own: bool,
        options: skep_ssh::Options,
    ) -> Self {
        let target = Target::new(&name.0, "root", address, *port, installed(&format!("{HOST_KEYS}{name}")));
        let target = Target { keys: super::login_keys(), identities_only: true, keys_only: true, ..target };
        Self { target, options, is_own, agent: None, session: Mutex::default(), refusal: None, thread: None }
    }

    async fn read(&mut self, limit: Duration) -> Result<Report, Fault> {
        let deadline = Instant::now() + limit;
        // That leaves time to read the own node without a login.
        self.target.connect_timeout = Some(if self.is_own { limit / 2 } else { limit });
        let read = async {
            match self.over_login().await {
                Err(fault) if self.is_own => self.without_login().await.ok_or(fault),
                read => read,
            }
        };
        timeout_at(deadline, read).await.unwrap_or_else(|_| {
            self.refusal = None;
            Err(Fault::new(&self.target.node, format!("it does not answer within {} s", limit.as_secs_f32())))
        })
    }

    async fn over_login(&mut self) -> Result<Report, Fault> {
        if let Some(refusal) = self.refusal.as_ref().filter(|refusal| Instant::now() < refusal.next_try) {
            return Err(refusal.fault.clone());
        }
        let count = self.refusal.take().map_or(0, |refusal| refusal.count);
        self.ask_agent().await.map_err(|missed| {
            let is_of_key = matches!(missed, Missed::KeyRefused(_));
            if let Missed::NoAnswer(fault) = missed {
                return fault;
            }
            let next_try = Instant::now() + Duration::from_secs(PAUSES[count.min(PAUSES.len() - 1)]);
            let fault = missed.fault();
            self.refusal = Some(Refusal { fault: fault.clone(), is_of_key, count: count + 1, next_try });
            fault
        })
    }

    /// Runs another agent. That of an older skep reports on its node for each line, so `input` must have no line end.
    async fn run(&self, arguments: &str, input: &str) -> Result<String, Fault> {
        let mut kept = self.session.lock().await;
        let open = kept.take().or_else(|| Some(Arc::clone(&self.agent.as_ref()?.session)));
        let started = RunningAgent::start(&self.target, &self.options, open, arguments).await;
        let RunningAgent { mut exec, session } = started.map_err(Missed::fault)?;
        *kept = Some(session);
        let _ = exec.stdin.write_all(input.as_bytes()).await;
        let _ = exec.stdin.shutdown().await;
        drop(exec.stdin);
        let mut printed = String::new();
        let _ = exec.stdout.take(LONGEST_ANSWER).read_to_string(&mut printed).await;
        Ok(printed)
    }

    fn starter(&self) -> Option<AgentStarter> {
        let way = (self.target.clone(), self.options.clone(), Arc::clone(&self.agent.as_ref()?.session));
        Some(Arc::new(move |words| {
            let (target, options, session) = way.clone();
            Box::pin(async move {
                match RunningAgent::start(&target, &options, Some(session), &words).await {
                    Ok(RunningAgent { exec, .. }) => {
                        Ok(Box::new(tokio::io::join(exec.stdout, exec.stdin)) as _)
                    }
                    Err(missed) => Err(std::io::Error::other(missed.fault().to_string())),
                }
            })
        }))
    }

    /// If this is cancelled, the connection ends. So no look gets the late answer to another.
    async fn ask_agent(&mut self) -> Result<Report, Missed> {
        if let Some(mut agent) = self.agent.take()
            && let Some(facts) = agent.facts().await
        {
            self.agent = Some(agent);
            return Ok(facts);
        }
        let mut agent = RunningAgent::start(&self.target, &self.options, None, "look").await?;
        let facts = agent.facts().await.ok_or_else(|| lost(&self.target))?;
        self.agent = Some(agent);
        Ok(facts)
    }

    /// The unit hides the engine's process and files from this user, but its socket answers.
    async fn without_login(&mut self) -> Option<Report> {
        let read = || Facts { engine: Engine::ask(&Host::real()), ..skep_agent::server::look::facts() };
        let facts = self.thread.get_or_insert_with(|| spawn_blocking(read)).await;
        self.thread = None;
        Some(Report { facts: facts.ok()?, observed: BTreeMap::new() })
    }
}

/// The agent on a node.
struct RunningAgent {
    exec: Exec,
    session: Arc<skep_ssh::Session>,
}

impl RunningAgent {
    async fn start(
        target: &Target,
        options: &skep_ssh::Options,
        open: Option<Arc<skep_ssh::Session>>,
        arguments: &str,
    ) -> Result<Self, Missed> {
        let session = match open.filter(|session| !session.is_closed()) {
            Some(session) => session,
            None => Arc::new(skep_ssh::connect(target, options).await.map_err(|error| missed(&error))?),
        };
        let mut exec = session.exec(&format!("{AGENT} {arguments}")).await.map_err(|_| lost(target))?;
        let mut lines = (&mut exec.stdout).take(NOISE).split(b'\n');
        let mut last = String::new();
        while let Some(line) = lines.next_segment().await.map_err(|_| lost(target))? {
            last = String::from_utf8_lossy(&line).into_owned();
            if wire::parse_hello(&last).is_some() {
                break;
            }
        }
        let cause = match wire::parse_hello(&last) {
            Some((wire::PROTOCOL, _)) => return Ok(Self { exec, session }),
            Some((_, version)) => format!("its agent is from another version of skep, {version}"),
            None => {
                drop(exec.stdin);
                let _ = exec.exit.wait().await;
                let errors = exec.exit.stderr();
                let said = errors.lines().last().unwrap_or(&last).replace(char::is_control, " ");
                format!("the login of `skep serve` does not start the agent: {}", shortened(&said, 200))
            }
        };
        Err(Missed::NoLogin(Fault::new(&target.node, cause).help("run `skep up`")))
    }

    /// None if the connection is lost.
    async fn facts(&mut self) -> Option<Report> {
        self.exec.stdin.write_all(b"\n").await.ok()?;
        self.exec.stdin.flush().await.ok()?;
        match frames::receive::<Reply>(&mut self.exec.stdout).await.ok()??.body {
            Answer::Survey { facts, observed } => {
                Some(Report { facts: *facts, observed: observed.into_iter().collect() })
            }
            _ => None,
        }
    }
}

fn lost(target: &Target) -> Missed {
    Missed::NoAnswer(Fault::new(&target.node, "the connection was lost"))
}

fn missed(error: &ConnectError) -> Missed {
    let Target { node, host, port, .. } = &*error.target;
    let at = format!("root must be able to log in with a key at the node's `address`, {host} port {port}");
    let (cause, help) = match &*error.cause {
        // Only the ssh configuration of the user may know this name.
        ConnectFailure::Unreachable(Unreachable::Name(_)) => (error.cause.to_string(), at),
        _ if error.is_transient() => return Missed::NoAnswer(error.fault()),
        ConnectFailure::HostKeyUnknown(_) | ConnectFailure::HostKeyChanged { .. } => {
            ("`skep serve` does not know its host key".to_owned(), "run `skep up` while it is on".to_owned())
        }
        _ if error.is_refused_login() => {
            let help = format!(
                "{at}: run `skep up`, and check `PermitRootLogin` and `AllowUsers` in its sshd_config"
            );
            return Missed::KeyRefused(Fault::new(node, "it refuses the login of `skep serve`").help(help));
        }
        _ => (error.what(), at),
    };
    Missed::NoLogin(Fault::new(node, cause).help(help))
}

#[cfg(test)]
mod tests;
