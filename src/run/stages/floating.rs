//! Tests a floating address before its first use, and waits for its carrier afterwards.

use std::net::Ipv4Addr;
use std::time::Duration;

use futures_util::future::join_all;
use skep_agent::server::ask;
use skep_docker::{Port, SwarmSnapshot};
use skep_exec::fleet::HostSession;
use skep_inventory::floating::{Floating, Probe};
use skep_plan::away;
use skep_plan::cluster::{Finding, floating};
use skep_plan::plan::floating::{arguments, link, place};
use skep_plan::plan::{PhaseName, Plan, serve};
use skep_stack::on_purpose;
use skep_wait::Wait;

use crate::run::nodes::connections::Connections;
use crate::run::settle;
use crate::run::stack::Stacks;
use crate::run::workflow::Workflow;

/// Two checks of the service and three missed adverts take eight seconds.
const ELECTION: Duration = Duration::from_secs(20);

/// Refuses a plan with a new address that another machine has, or with a new port that nothing publishes.
pub(crate) async fn check(connections: Connections<'_>, stacks: &Stacks, plan: &mut Plan) {
    if !plan.refusals.is_empty() || plan.steps().all(|(phase, _)| phase != PhaseName::Floating) {
        return;
    }
    let inventory = connections.run.inventory;
    for floating in &inventory.floating {
        plan.refusals.extend(unknown_name(connections, floating).await);
    }
    let offered =
        || connections.fleet.hosts.values().flat_map(|host| &host.facts.surroundings.floating.offered);
    for floating in inventory.floating.iter().filter(|it| offered().all(|known| *known != it.socket())) {
        let address = floating.address;
        let place = place(inventory, floating);
        let candidates = candidates(connections, floating);
        // A node that skep cannot read may hold it by right.
        let is_new = offered().all(|known| *known.ip() != address);
        if let Some((session, _)) = candidates.first().filter(|_| is_new)
            && let Some(mac) = session.ask_agent(&format!("{} {address}", ask::OWNER), "").await
        {
            let help = "choose a free address, outside the range of your DHCP server";
            plan.refusals.push(Finding::new(
                &[],
                format!("{place}: the machine {mac} has the address {address}"),
                help,
            ));
        }
        if !is_served(connections, stacks, floating, &candidates).await {
            let port = format!("{}/{}", floating.socket().port(), floating.protocol());
            let message =
                format!("{place}: nothing publishes the port {port}, so no node would hold {address}");
            let help = "correct the port; or add its stack to `stacks` and run without `--limit`; or deploy it before \
                        you add the address";
            plan.refusals.push(Finding::new(&[], message, help));
        }
    }
}

/// With a name that the running servers do not know, all nodes would give up an address that works.
async fn unknown_name(connections: Connections<'_>, floating: &Floating) -> Option<Finding> {
    let Floating { probe: Probe::Dns(name), address, .. } = floating else { return None };
    let carriers =
        floating::carriers(&connections.view()).remove(address).filter(|carriers| !carriers.is_empty())?;
    let asked = Floating { on: [carriers, floating.on.clone()].concat(), ..floating.clone() };
    let message = format!(
        "{}: no DNS server knows `{name}`, so no node would hold {address}",
        place(connections.run.inventory, floating)
    );
    let help = "correct the name; or give it to the server first, with `skep stack deploy`";
    (!answers(floating, &candidates(connections, &asked)).await).then(|| Finding::new(&[], message, help))
}

/// The nodes that may hold an address, each with its own one in that network.
fn candidates<'f>(connections: Connections<'f>, floating: &Floating) -> Vec<(&'f HostSession, Ipv4Addr)> {
    let one = |name| {
        let node = connections.run.inventory.node(name)?;
        let host = connections.fleet.hosts.get(name)?;
        Some((connections.fleet.sessions.get(name)?, link(node, host, floating.address)?.1.addr()))
    };
    floating.on.iter().filter_map(one).collect()
}

async fn is_served(
    connections: Connections<'_>,
    stacks: &Stacks,
    floating: &Floating,
    candidates: &[(&HostSession, Ipv4Addr)],
) -> bool {
    let fits = |port: Port<'_>| {
        port.number == u64::from(floating.socket().port()) && port.protocol == floating.protocol()
    };
    if serve::ports(connections.run.inventory)
        .any(|port| floating.protocol() == "tcp" && port == floating.socket().port())
    {
        return true;
    }
    // A task in the host's network publishes nothing, and may listen anywhere.
    if stacks.specifications().any(|spec| spec.ports().any(fits)) || stacks.use_network("host") {
        return true;
    }
    if let Some(swarm) = connections.tasks_to_check("the published ports").await
        && swarm.services.iter().any(|service| service.ports().any(fits))
    {
        return true;
    }
    answers(floating, candidates).await
}

async fn answers(floating: &Floating, candidates: &[(&HostSession, Ipv4Addr)]) -> bool {
    let answers = async |(session, own): &(&HostSession, Ipv4Addr)| {
        session.ask_agent(&format!("{} {}", ask::ANSWERS, arguments(floating, *own)), "").await.is_some()
    };
    join_all(candidates.iter().map(answers)).await.contains(&true)
}

/// Waits until each address has one carrier. Returns whether it has. If that is so already, no host is read again.
pub(crate) async fn await_carriers(flow: &mut Workflow<'_>) -> bool {
    if flow.run.inventory.floating.is_empty() || !flow.run.common.limit.is_empty() {
        return true;
    }
    let mut swarm = SwarmSnapshot::default();
    if !floating::findings(&flow.view()).is_empty() {
        swarm = flow.connections().tasks_to_check("which services are stopped").await.unwrap_or_default();
    }
    let findings = |flow: &Workflow<'_>| {
        let view = &flow.view();
        away::floating_findings(view, &|_| false, |port| on_purpose::has_port(view, &swarm, port))
    };
    settle::look_until(flow, Wait::new("each floating address to have its node", ELECTION), |flow| {
        findings(flow).is_empty()
    })
    .await;
    let findings = findings(flow);
    findings.iter().for_each(|finding| flow.run.print_error(finding));
    for (address, carriers) in floating::carriers(&flow.view()) {
        if let ([carrier], false) = (carriers.as_slice(), flow.accounts.is_empty()) {
            flow.run.note(&format!("{address} is on {carrier}"));
        }
    }
    findings.is_empty()
}
