//! Checks that the nodes have what a stack needs. Asks only nodes on which its changed services run or publish ports.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use skep_agent::facts::Support;
use skep_agent::facts::hardware::Hardware;
use skep_agent::facts::projects::Projects;
use skep_agent::host::Fault;
use skep_agent::resource::{Key, Observed, directory};
use skep_docker::{Member, SwarmSnapshot};
use skep_engine::{Api, SOCKET};
use skep_exec::fleet::HostSession;
use skep_gate::deployment::DeploymentFacts;
use skep_gate::{Paths, Survey};
use skep_inventory::model::NodeName;
use skep_stack::hosts::{HostAnswer, Question, questions};
use skep_stack::listeners::Listener;
use skep_stack::plan::ServiceChange;
use skep_stack::workloads::Workload;
use skep_stack::{listeners, plugins, workloads};

use crate::run::nodes::connections::Connections;
use crate::run::nodes::share_trials;

/// The most that the trial of a node's volumes may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;

/// Adds the answers of the nodes to the facts, and those of the nodes `also`.
pub(crate) async fn ask(
    connections: Connections<'_>,
    work: &[ServiceChange],
    members: &[Member],
    also: impl Iterator<Item = NodeName>,
    facts: &mut DeploymentFacts,
) {
    let mut questions = questions(work, members);
    for node in also {
        questions.entry(node).or_default();
    }
    let ask = async |session: &HostSession| look(session, questions[session.node()].clone(), work).await;
    let is_asked = |node: &NodeName| questions.contains_key(node);
    for (node, (answer, hardware)) in connections.answers("the paths and ports", is_asked, ask).await {
        facts.hardware.insert(node.clone(), hardware);
        facts.hosts.insert(node, answer);
    }
}

/// Looks for these paths. Leaves out the nodes that do not answer.
pub(crate) async fn survey(connections: Connections<'_>, paths: &Paths) -> BTreeMap<NodeName, Survey> {
    let ask = async |session: &HostSession| {
        let found =
            session.survey(paths[session.node()].iter().cloned().map(Key::Directory).collect()).await?;
        let absent = found.observed.into_iter().filter_map(if_absent).collect();
        Ok(Survey { absent, hardware: found.facts.surroundings.hardware })
    };
    connections.answers("the bound paths", |node| paths.contains_key(node), ask).await.into_iter().collect()
}

/// The shares and disks of the nodes that the run has read, and of the other members that are up.
pub(crate) async fn hardware(
    connections: Connections<'_>,
    swarm: &SwarmSnapshot,
) -> BTreeMap<NodeName, Hardware> {
    let read = &connections.fleet.hosts;
    let up = swarm.members.iter().filter(|member| !member.is_down());
    let unread =
        up.filter_map(Member::inventory_name).map(NodeName::from).filter(|node| !read.contains_key(node));
    let surveys = survey(connections, &unread.map(|node| (node, Default::default())).collect()).await;
    let known = read.iter().map(|(node, host)| (node.clone(), host.facts.surroundings.hardware.clone()));
    known.chain(surveys.into_iter().map(|(node, survey)| (node, survey.hardware))).collect()
}

fn if_absent<E>(answer: (Key, Result<Observed, E>)) -> Option<PathBuf> {
    match answer {
        (Key::Directory(path), Ok(Observed::Directory(directory::Observed::Absent))) => Some(path),
        _ => None,
    }
}

/// Looks for the paths on a node, and tries the volumes.
async fn look(
    session: &HostSession,
    question: Question,
    work: &[ServiceChange],
) -> Result<(HostAnswer, Hardware), Fault> {
    let Question { paths, volumes } = question;
    let survey = session.survey(paths.into_iter().map(Key::Directory).collect());
    let script = [listeners::SCRIPT, plugins::SCRIPT].join("\n");
    let (survey, printed) = tokio::join!(survey, session.output_of(&script, MOST_PRINTED));
    let survey = survey?;
    let printed = String::from_utf8_lossy(&printed?).into_owned();
    let mut listeners = listeners::read(&printed);
    // A stack that switches into the swarm gives up its own ports.
    let may_clash = |project: &Workload<'_>| {
        work.iter()
            .any(|one| one.spec.ports().next().is_some() && one.spec.labels().stack() != project.stack())
    };
    listeners.extend(ports_of_projects(session, &survey.facts.surroundings.projects, may_clash).await?);
    let volumes = share_trials::try_volumes(session, &volumes).await?;
    let missing = survey.observed.into_iter().filter_map(if_absent).collect();
    let lacks = |option| {
        matches!(survey.facts.kernel.options.get(option), Some(Support::Missing | Support::ModuleMissing))
    };
    let (lacks_ip_vs, lacks_esp) = (lacks("IP_VS"), lacks("INET_ESP"));
    let plugins = Some(plugins::programs(&printed));
    Ok((
        HostAnswer { missing, lacks_ip_vs, lacks_esp, listeners, plugins, volumes },
        survey.facts.surroundings.hardware,
    ))
}

/// The ports of all projects on those of these nodes that the run has read.
pub(crate) async fn project_ports(
    connections: Connections<'_>,
    nodes: &BTreeSet<NodeName>,
) -> BTreeMap<NodeName, Vec<Listener>> {
    let hosts = &connections.fleet.hosts;
    let ask = async |session: &HostSession| {
        ports_of_projects(session, &hosts[session.node()].facts.surroundings.projects, |_| true).await
    };
    let is_asked = |node: &NodeName| nodes.contains(node) && hosts.contains_key(node);
    connections.answers("the ports", is_asked, ask).await.into_iter().collect()
}

/// The swarm knows only the ports of services.
async fn ports_of_projects(
    session: &HostSession,
    projects: &Projects,
    counts: impl Fn(&Workload<'_>) -> bool,
) -> Result<Vec<Listener>, Fault> {
    let node = session.node();
    let no_services = SwarmSnapshot::default();
    let mut others = workloads::all(&no_services, [(node, projects)], None);
    others.retain(counts);
    if others.is_empty() {
        return Ok(Vec::new());
    }
    let containers =
        Api::new(session.dialer(SOCKET)).all_containers().await.map_err(|error| Fault::new(node, error))?;
    let mut listeners = Vec::new();
    for other in others {
        let listener =
            |port| Listener { port, program: format!("the project {}", other.name()), is_local: false };
        listeners.extend(other.ports_on(node, &no_services, &containers).into_iter().map(listener));
    }
    Ok(listeners)
}
