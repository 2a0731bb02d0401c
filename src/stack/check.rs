//! Finds conflicts between a stack and the swarm: networks with other options, and names and ports that are in use.

use serde_json::Value;

use super::convert::{NAMESPACE, Network, Stack};
use super::image::Image;
use super::local_files::{local_volumes, moves_between};
use super::plan::{Observed, Planned, ServiceChange, StackPlan, advice};
use super::tasks::{is_global, name, node_name, takes_tasks, text};
use super::{placement, plugins, published};
use crate::cluster::Finding;
use crate::words::list;

/// Plans the missing networks of the stack. Reports external networks that do not exist, and existing networks with
/// other options.
pub(super) fn networks(stack: &Stack, observed: &Observed, plan: &mut StackPlan) {
    for network in &stack.networks {
        let there = observed.networks.iter().find(|there| there["Name"] == network.name.as_str());
        match (there, &network.spec) {
            (None, Some(_)) => plan.networks.push(network.name.clone()),
            (None, None) if !network.is_of_the_node() => {
                let message = format!("the external network `{}` does not exist in the swarm", network.name);
                let help = format!(
                    "create it on a manager: `docker network create --driver overlay {}`",
                    network.name
                );
                plan.problems.push(advice(message, help));
            }
            (Some(there), _) if there["Ingress"] == true => {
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
fn other_options(network: &Network, there: &Value, wanted: &Value) -> Option<Finding> {
    let mut other = Vec::new();
    for (key, name) in [
        ("Driver", "driver"),
        ("Internal", "internal"),
        ("Attachable", "attachable"),
        ("EnableIPv6", "enable_ipv6"),
    ] {
        if there[key] != wanted[key] {
            other.push(format!(
                "`{name}` is {}",
                there[key].as_str().map_or_else(|| there[key].to_string(), str::to_owned)
            ));
        }
    }
    let options = wanted["Options"].as_object().into_iter().flatten();
    other.extend(
        options
            .filter(|(name, value)| there["Options"][name] != **value)
            .map(|(name, _)| format!("`{name}` is missing or different")),
    );
    let subnets = |network: &Value| -> Vec<String> {
        let pools = network["IPAM"]["Config"].as_array().into_iter().flatten();
        pools
            .filter_map(|pool| pool["Subnet"].as_str().filter(|subnet| !subnet.is_empty()).map(str::to_owned))
            .collect()
    };
    let (has, wants) = (subnets(there), subnets(wanted));
    if !wants.is_empty() && has != wants {
        other.push(format!("its subnet is {}", has.join(", ")));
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
pub(super) fn names(stack: &Stack, observed: &Observed, plan: &mut StackPlan) {
    for service in &stack.services {
        let taken = observed.services.iter().find(|there| there["Spec"]["Name"] == service.name.as_str());
        let owner = taken.map(|there| there["Spec"]["Labels"][NAMESPACE].as_str().unwrap_or_default());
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
pub(super) fn ports(observed: &Observed, planned: &mut Planned) {
    let changes = |there: &&Value| {
        planned.work.iter().any(|work| work.name() == name(there)) || planned.remove.contains(there)
    };
    let (changing, staying): (Vec<_>, Vec<_>) = observed.services.iter().partition(changes);
    let mut after: Vec<&Value> = staying.iter().map(|there| &there["Spec"]).collect();
    let has_mesh =
        observed.nodes.is_empty() || observed.networks.iter().any(|network| network["Ingress"] == true);
    for work in &mut planned.work {
        let holds = |there: &&&Value| {
            name(there) != work.name()
                && published::ports(&work.spec).any(|port| port.conflicts_with(&there["Spec"]))
        };
        work.takes_ports_of = changing.iter().filter(holds).map(|there| name(there).to_owned()).collect();
        for port in published::ports(&work.spec) {
            if let Some(owner) = after.iter().find(|other| port.conflicts_with(other)) {
                let message = format!("{}: port {port} is used by {}", work.name(), text(&owner["Name"]));
                planned.shown.problems.push(advice(message, "publish another port, such as `8081:80`"));
            } else if !port.on_host && !has_mesh {
                let message =
                    format!("{}: the swarm has no ingress network for published ports", work.name());
                planned.shown.problems.push(advice(
                    message,
                    "on a manager, run `docker network create -d overlay --ingress ingress`",
                ));
            }
        }
        after.push(&work.spec);
    }
}

/// Reports what keeps the scheduler from placing the tasks of a service.
pub(super) fn scheduling(work: &ServiceChange, observed: &Observed, plan: &mut StackPlan) {
    let spec = &work.spec;
    let mut report = |is_error: bool, (message, help): (String, String)| {
        let findings = if is_error { &mut plan.problems } else { &mut plan.warnings };
        findings.push(advice(format!("{}: {message}", work.name()), help));
    };
    let running = work
        .running
        .iter()
        .flat_map(|service| observed.tasks_of(service))
        .filter(|task| observed.runs(task))
        .count();
    let is_off = spec["Mode"]["Replicated"]["Replicas"] == 0;
    if let Some(why) = placement::why_none(spec, &observed.nodes) {
        return report(!is_off && (running > 0 || !placement::waits_for_a_node(spec, &observed.nodes)), why);
    }
    let mut nodes = placement::eligible(spec, &observed.nodes);
    nodes.retain(|node| takes_tasks(node));
    nodes.sort_by_key(|node| node_name(node));
    let driver = text(&spec["TaskTemplate"]["LogDriver"]["Name"]);
    let without: Vec<_> =
        nodes.iter().copied().filter(|node| !plugins::has(node, "Log", driver)).map(node_name).collect();
    if !["", "none"].contains(&driver) && !without.is_empty() {
        let message = format!("the log driver `{driver}` is missing on {}", list(&without));
        let help = "check its name, or install it there with `docker plugin install`";
        report(!is_off && (is_global(spec) || without.len() == nodes.len()), (message, help.to_owned()));
    }
    if spec["UpdateConfig"]["Order"] == "start-first" && fills(spec, spec, nodes.len()) {
        let blocks = work.running.as_ref().is_some_and(|old| fills(&old["Spec"], spec, nodes.len()));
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
fn fills(old: &Value, new: &Value, nodes: usize) -> bool {
    let is_held = |port: published::Port<'_>| {
        port.on_host && port.is_fixed() && published::ports(old).any(|own| own == port)
    };
    let limit = new["TaskTemplate"]["Placement"]["MaxReplicas"].as_u64().filter(|limit| *limit > 0);
    let Some(each) = published::ports(new).any(is_held).then_some(1).or(limit) else { return false };
    let tasks = |spec: &Value| spec["Mode"]["Replicated"]["Replicas"].as_u64().unwrap_or(nodes as u64);
    nodes > 0 && tasks(old).min(tasks(new)) >= each * nodes as u64
}

/// Warns about new services whose data stay behind when a task moves to another node.
pub(super) fn data_on_one_node(created: &[&ServiceChange], nodes: &[Value], plan: &mut StackPlan) {
    for work in created.iter().filter(|work| !moves_between(&work.spec, nodes).is_empty()) {
        let Some(volume) = local_volumes(&work.spec).next() else { continue };
        let service = work.spec["Name"].as_str().unwrap_or_default();
        let message = format!(
            "{service}: the files in `{volume}` stay on their node, so a task that moves starts without them"
        );
        let help = format!(
            "put the files on a share (`share: NAME/FOLDER`), or keep it with them: `placement: {{constraints: [{}]}}`",
            super::pins::constraint(volume)
        );
        plan.warnings.push(advice(message, help));
    }
}

/// Warns about new services that may cause trouble later: images without a fixed version, and updates that stop
/// halfway.
pub(super) fn risky_settings(created: &[&ServiceChange], plan: &mut StackPlan) {
    let name = |work: &&ServiceChange| work.spec["Name"].as_str().unwrap_or_default().to_owned();
    let floating: Vec<_> = created.iter().copied().filter(|work| Image::read(&work.image).floats()).collect();
    if !floating.is_empty() {
        let names = list(&floating.iter().map(name).collect::<Vec<_>>());
        let message = format!("{names}: the image has no fixed version, so each deploy may change it");
        plan.warnings.push(advice(
            message,
            "name a version, such as `nginx:1.29`, to decide yourself when the image changes",
        ));
    }
    let stops = |work: &&&ServiceChange| {
        work.spec["UpdateConfig"].is_null() && work.spec["Mode"]["Replicated"].is_object()
    };
    let stopping: Vec<_> = created.iter().filter(stops).collect();
    if !stopping.is_empty() {
        let names = list(&stopping.iter().map(|work| name(work)).collect::<Vec<_>>());
        let message = format!("{names}: a failed update stops halfway, because `update_config` is missing");
        plan.warnings.push(advice(
            message,
            "with `deploy: {update_config: {failure_action: rollback}}`, the swarm undoes a failed update",
        ));
    }
}
