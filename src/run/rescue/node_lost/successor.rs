//! Chooses the successor of lost nodes among those that have the devices and the free ports for their projects.

use std::collections::BTreeSet;

use skep_agent::host::Fault;
use skep_base::words::shell_word;
use skep_docker::{Container, SwarmSnapshot};
use skep_engine::{Api, SOCKET};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::loss::Reassignment;
use skep_stack::compose::Document;
use skep_stack::listeners;
use skep_stack::project::parts;

use crate::run::nodes::connections::Connections;

/// Also returns a warning for each project that cannot start there, because no node fits or the user has `chosen` that one.
pub(super) async fn choose(
    connections: Connections<'_>,
    swarm: &SwarmSnapshot,
    projects: &[Document],
    chosen: Option<&NodeName>,
) -> Result<(Reassignment, Vec<Finding>), Finding> {
    let view = &connections.view();
    let lost = &connections.run.policy.given_up;
    let best = Reassignment::of(view, swarm, lost, chosen)?;
    let warnings = obstacles(connections, &best, projects).await;
    if warnings.is_empty() || chosen.is_some() {
        return Ok((best, warnings));
    }
    for other in view.hosts.keys().filter_map(|node| Reassignment::of(view, swarm, lost, Some(node)).ok()) {
        if other != best && obstacles(connections, &other, projects).await.is_empty() {
            return Ok((other, Vec::new()));
        }
    }
    Ok((best, warnings))
}

async fn obstacles(
    connections: Connections<'_>,
    reassignment: &Reassignment,
    projects: &[Document],
) -> Vec<Finding> {
    let mut all = Vec::new();
    for project in projects {
        let name = project.name();
        let Some(successor) =
            connections.run.inventory.compose_on(name).and_then(|old| reassignment.successors.get(old))
        else {
            continue;
        };
        let ask = async |session: &HostSession| lacks(session, project).await;
        let what = format!("that {name} can run");
        for (node, causes) in connections.answers(&what, |node| node == successor, ask).await {
            for cause in causes {
                let help = format!("change that on {node} first, or choose another node with `--to`");
                all.push(Finding::warning(format!("{name} cannot start on {node}: {cause}")).remedy(help));
            }
        }
    }
    all
}

/// Why a project cannot start on a node. Sends no request if it needs no device and no port.
async fn lacks(session: &HostSession, project: &Document) -> Result<Vec<String>, Fault> {
    let mut causes = Vec::new();
    for device in BTreeSet::from_iter(project.services().flat_map(parts::devices)) {
        if !session.output_of(&format!("[ -e {} ] || echo missing", shell_word(device)), 64).await?.is_empty()
        {
            causes.push(format!("it has no device {device}"));
        }
    }
    let ports = project.services().flat_map(parts::ports);
    let ports = BTreeSet::from_iter(ports.filter(|(_, address)| address.is_none()).map(|(port, _)| port));
    if !ports.is_empty() {
        causes.extend(
            (&ports & &used_ports(session).await?).iter().map(|port| format!("the port {port} is in use")),
        );
    }
    Ok(causes)
}

async fn used_ports(session: &HostSession) -> Result<BTreeSet<String>, Fault> {
    let containers = Api::new(session.dialer(SOCKET)).all_containers().await;
    let containers = containers.map_err(|error| Fault::new(session.node(), error))?;
    let printed = session.output_of(listeners::SCRIPT, 1 << 20).await?;
    let of_programs =
        listeners::read(&String::from_utf8_lossy(&printed)).into_iter().map(|listener| listener.port);
    Ok(containers.iter().flat_map(Container::ports).chain(of_programs).collect())
}
