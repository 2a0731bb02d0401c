//! Finds conflicts between a stack and the swarm: networks with other options, and names and ports that are in use.

use skep_base::words::list;
use skep_docker::{Member, Port, Service, Spec, SwarmSnapshot};
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::may_start_on;

use super::convert::{Network, Stack};
use super::plan::{Planned, ServiceChange, StackPlan, advice};
use super::{networks, placement, plugins};

/// Plans the missing networks of the stack. Reports external networks that do not exist, and existing networks with
/// other options.
pub(super) fn networks(stack: &Stack, observed: &SwarmSnapshot, plan: &mut StackPlan) {
    for network in &stack.networks {
        let there = observed.networks.iter().find(|there| there.name() == network.name);
        let wanted = network.wanted();
        let wanted = wanted.as_ref();
        plan.warnings.extend(there.or(wanted).into_iter().flat_map(|it| networks::warnings(it, observed)));
        let own = stack.services.iter().map(|service| service.spec());
        let others = observed.specs().filter(|spec| spec.labels().stack() != Some(&stack.name));
        let full =
            there.or(wanted).and_then(|it| networks::too_full(it, own.chain(others), &observed.members));
        plan.warnings.extend(full);
        match (there, wanted) {
            (Some(there), _) if there.is_unallocated() => {
                let help = "engines cannot change a network: use one with another name, and with a free IPv4 subnet or none";
                plan.problems.push(advice(networks::unallocated(wanted.unwrap_or(there), observed), help));
            }
            (None, Some(spec)) => {
                let services = stack.services.iter().map(|service| service.spec());
                plan.problems.extend(networks::too_small(spec, services));
                plan.networks.push(network.name.clone());
            }
            (None, None) if !network.is_of_the_node() => {
                let message = format!("the external network `{}` does not exist in the swarm", network.name);
                let help = format!(
                    "create it on a manager: `docker network create --driver overlay {}`",
                    network.name
                );
                plan.problems.push(advice(message, help));
            }
            (Some(there), _) if there.is_ingress() => {
                plan.problems.push(advice(
                    format!("services cannot join the network `{}`", network.name),
                    "publish a port instead",
                ));
            }
            (Some(there), Some(spec)) => plan.warnings.extend(other_options(network, there, spec)),
            _ => {}
        }
    }
}

/// Compares an existing network with the wanted one. A difference is only a warning, because engines cannot change a
/// network.
fn other_options(
    network: &Network,
    there: &skep_docker::Network,
    wanted: &skep_docker::Network,
) -> Option<Finding> {
    let mut other = Vec::new();
    for ((name, has), (_, wants)) in there.settings().into_iter().zip(wanted.settings()) {
        if has != wants {
            other
                .push(format!("`{name}` is {}", has.as_str().map_or_else(|| has.to_string(), str::to_owned)));
        }
    }
    other.extend(there.other_options(wanted).iter().map(|name| format!("`{name}` is missing or different")));
    let has = networks::subnets(there);
    if !networks::subnets(wanted).iter().all(|subnet| has.contains(subnet)) {
        other.push(format!("its subnet is {}", there.subnets().join(", ")));
    }
    (!other.is_empty()).then(|| {
        let message = format!(
            "the network `{}` already exists, and its options differ: {}",
            network.name,
            other.join(", ")
        );
        advice(
            message,
            "engines cannot change a network: give it another name in the file, or remove the stack first",
        )
    })
}

/// Reports names of services that exist outside of this stack. For example, the service `b_c` of the stack `a` has the
/// same full name as the service `c` of the stack `a_b`.
pub(super) fn names(stack: &Stack, observed: &SwarmSnapshot, plan: &mut StackPlan) {
    for service in &stack.services {
        let owner = observed.service(&service.name).map(|there| there.labels().stack().unwrap_or_default());
        if let Some(owner) = owner.filter(|owner| *owner != stack.name) {
            let of = if owner.is_empty() {
                "belongs to no stack".to_owned()
            } else {
                format!("belongs to the stack `{owner}`")
            };
            let message = format!("the service `{}` already exists and {of}", service.name);
            plan.problems.push(advice(message, "give the service or the stack another name"));
        }
    }
}

/// Reports ports that another service publishes after the deploy, and notes those that it gives up during the deploy.
pub(super) fn ports(observed: &SwarmSnapshot, planned: &mut Planned) {
    let changes = |there: &&Service| {
        planned.work.iter().any(|work| work.name() == there.name()) || planned.remove.contains(there)
    };
    let (changing, staying): (Vec<_>, Vec<_>) = observed.services.iter().partition(changes);
    let mut after: Vec<_> = staying.iter().map(|there| there.spec()).collect();
    let has_mesh =
        observed.members.is_empty() || observed.networks.iter().any(|network| network.is_ingress());
    for work in &mut planned.work {
        let holds = |there: &&&Service| {
            there.name() != work.name() && work.spec.ports().any(|port| port.conflicts_with(there.spec()))
        };
        work.takes_ports_of = changing.iter().filter(holds).map(|there| there.name().to_owned()).collect();
        for port in work.spec.ports() {
            if let Some(owner) = after.iter().find(|other| port.conflicts_with(other)) {
                let statement = format!("port {port} is used by {}", owner.name());
                planned.shown.problems.push(Finding::of_service(
                    work.name(),
                    statement,
                    "publish another port, such as `8081:80`",
                ));
            } else if !port.on_host && !has_mesh {
                planned.shown.problems.push(Finding::of_service(
                    work.name(),
                    "the swarm has no ingress network for published ports",
                    "on a manager, run `docker network create -d overlay --ingress ingress`",
                ));
            }
        }
        after.push(&work.spec);
    }
}

/// Reports what keeps the scheduler from placing the tasks of a service.
pub(super) fn scheduling(work: &ServiceChange, observed: &SwarmSnapshot, plan: &mut StackPlan) {
    let spec = &work.spec;
    let mut report = |is_error: bool, (message, help): (String, String)| {
        let findings = if is_error { &mut plan.problems } else { &mut plan.warnings };
        findings.push(Finding::of_service(work.name(), message, help));
    };
    let running = work
        .running
        .iter()
        .flat_map(|service| observed.tasks_of(service))
        .filter(|task| observed.runs(task))
        .count();
    let is_off = spec.is_off();
    if let Some(why) = placement::why_none(spec, &observed.members) {
        return report(
            !is_off && (running > 0 || !placement::waits_for_a_node(spec, &observed.members)),
            why,
        );
    }
    let mut nodes = may_start_on(spec, &observed.members);
    nodes.sort_by_key(|node| node.name());
    let driver = spec.template().log_driver();
    let without: Vec<_> = nodes
        .iter()
        .copied()
        .filter(|node| !plugins::is_among(driver, &node.log_drivers()))
        .map(Member::name)
        .collect();
    if !["", "none"].contains(&driver) && !without.is_empty() {
        let message = format!("the log driver `{driver}` is missing on {}", list(&without));
        let help = "check its name, or install it there with `docker plugin install`";
        report(!is_off && (spec.is_global() || without.len() == nodes.len()), (message, help.to_owned()));
    }
    if spec.updates_start_first() && fills(spec, spec, nodes.len()) {
        let blocks = work.running.as_ref().is_some_and(|old| fills(old.spec(), spec, nodes.len()));
        let message =
            "an update with `order: start-first` never ends, because no node has room for a second task";
        let help = "use `order: stop-first` with host ports and with `max_replicas_per_node`";
        report(
            blocks && work.restarts && !work.replace && running > 0,
            (message.to_owned(), help.to_owned()),
        );
    }
}

/// Whether the tasks of `old` leave no room for one of `new` on so many nodes.
fn fills(old: &Spec, new: &Spec, nodes: usize) -> bool {
    let is_held = |port: Port<'_>| port.on_host && port.is_fixed() && old.ports().any(|own| own == port);
    let limit = new.tasks_per_node();
    let Some(each) = new.ports().any(is_held).then_some(1).or(limit) else { return false };
    let tasks = |spec: &Spec| spec.replicas().unwrap_or(nodes as u64);
    nodes > 0 && tasks(old).min(tasks(new)) >= each * nodes as u64
}
