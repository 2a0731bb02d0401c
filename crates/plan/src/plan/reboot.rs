//! Hosts that need a reboot. If reboots are allowed, the hosts are rebooted one after another. Otherwise the plan has a
//! warning.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::facts::kernel_options::built_without;
use skep_agent::facts::{Engine, Facts};
use skep_agent::resource::boot::outlook::{BootAction, outlook};
use skep_agent::resource::boot::{self, SWITCHED, controllers_named};
use skep_agent::resource::{Change, Resource, reboot};
use skep_base::words::list;
use skep_inventory::model::{Node, NodeName, RebootPolicy};

use super::draft::Draft;
use super::in_turn::{Absence, may_be_away, warn_of_lock, while_drained};
use crate::cluster::membership::Membership;
use crate::cluster::{ClusterView, Finding, Host};
use crate::plan::{PhaseName, Step, clones};

/// The boot settings that enable these cgroup controllers. None if skep does not manage boot settings.
pub(super) fn wanted(manage: bool, controllers: &[&str]) -> Option<Resource> {
    let controllers = controllers.iter().map(|name| (*name).to_owned()).collect();
    manage.then_some(Resource::Boot(boot::Desired { controllers }))
}

/// Why a host needs a reboot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Due {
    /// The cgroup controllers that the reboot enables.
    controllers: Vec<String>,
    /// Whether some of its programs still use an old machine-id.
    machine_id: bool,
}

/// The controllers that boot settings may enable: all but those that the kernel is known to be built without.
pub(super) fn possible(facts: &Facts) -> Vec<&'static str> {
    SWITCHED.into_iter().filter(|name| built_without(&facts.kernel.options, name).is_none()).collect()
}

/// The nodes that need a reboot and that skep can reboot, each with the reason.
pub fn due(view: &ClusterView<'_>) -> BTreeMap<NodeName, Due> {
    needed(view).into_iter().filter(|(name, _)| !is_this_computer(view, name)).collect()
}

pub(super) fn is_this_computer(view: &ClusterView<'_>, name: &NodeName) -> bool {
    view.inventory.node(name).is_some_and(|node| node.login.is_this_computer)
}

/// The warning for the node on which skep runs. Its reboot would end the run.
pub(super) fn left_to_user(name: &NodeName, what_for: &str) -> Finding {
    let message = format!("{name} needs a reboot {what_for}, but skep runs on it and does not reboot it");
    let help =
        format!("after this run: `skep node drain {name}`, `sudo reboot`, `skep node activate {name}`");
    Finding::warning_of(name, message, help)
}

/// The nodes that need a reboot, now or after a change of their boot files.
fn needed(view: &ClusterView<'_>) -> BTreeMap<NodeName, Due> {
    let due = |host: &Host| Due {
        controllers: lacking(host).unwrap_or_default(),
        machine_id: clones::awaits_reboot(host),
    };
    let all = view.chosen().filter_map(|node| Some((node.name.clone(), due(view.hosts.get(&node.name)?))));
    all.filter(|(_, due)| *due != Due::default()).collect()
}

impl Due {
    fn what_for(&self) -> String {
        let controllers = (!self.controllers.is_empty())
            .then(|| format!("the kernel has {}", controllers_named(&self.controllers)));
        let machine_id = self.machine_id.then(|| "all programs use the new machine-id".to_owned());
        let both: Vec<_> = controllers.into_iter().chain(machine_id).collect();
        format!("so that {}", both.join(", and "))
    }
}

/// Whether this run may reboot hosts.
pub(super) fn allowed(view: &ClusterView<'_>) -> bool {
    match view.inventory.boot.reboot {
        RebootPolicy::Auto => true,
        RebootPolicy::Ask => view.choices.reboot,
        RebootPolicy::Never => false,
    }
}

/// The controllers that a reboot will enable. None if it will not enable any.
fn lacking(host: &Host) -> Option<Vec<String>> {
    match outlook_of(host)? {
        BootAction::Edit(edit) => Some(edit.controllers),
        BootAction::Due(controllers) => Some(controllers),
        BootAction::Fine | BootAction::Unfixable(_) => None,
    }
}

/// What can be done about the controllers that a host lacks. None if skep does not manage its boot settings, or if they
/// have a problem that is reported elsewhere.
fn outlook_of(host: &Host) -> Option<BootAction> {
    outlook(&possible(&host.facts), host.boot()?).ok()
}

/// Adds the reboots to the end of the kernel phase. A node is drained before its reboot and made available again
/// afterwards.
pub(super) fn arrange(view: &ClusterView<'_>, Draft { phases, plan }: &mut Draft) {
    plan.warn(hopeless(view));
    let own = needed(view).into_iter().filter(|(name, _)| is_this_computer(view, name));
    plan.warn(own.map(|(name, due)| left_to_user(&name, &due.what_for())));
    let due = due(view);
    if !allowed(view) {
        return plan.warn(put_off(view, &due));
    }
    let membership = view.membership();
    for (node, host) in view.seen() {
        if let Some(due) = due.get(&node.name)
            && may_be_away(&node.name, Absence::Reboot, membership, plan)
        {
            warn_of_lock(&node.name, membership, plan);
            phases.entry(PhaseName::Kernel).or_default().extend(turn(node, host, due, membership));
        }
    }
}

/// The reboot of one node. A member is drained meanwhile.
pub(super) fn steps(node: &NodeName, host: &Host, what_for: String, membership: &Membership) -> Vec<Step> {
    let reboot = Change::Reboot(reboot::Desired {
        boot_id: host.facts.system.boot_id.clone(),
        what_for,
        engine: matches!(host.facts.engine, Engine::Running(_)),
    });
    while_drained(node, vec![Step::change(node, reboot)], membership)
}

/// One node's reboot, and the check that it has helped.
fn turn(node: &Node, host: &Host, due: &Due, membership: &Membership) -> Vec<Step> {
    let check = Change::Boot(boot::Change::Check { controllers: due.controllers.clone() });
    let mut steps = steps(&node.name, host, due.what_for(), membership);
    steps.extend((!due.controllers.is_empty()).then(|| Step::change(&node.name, check)));
    steps
}

/// Warns of hosts that need a reboot, if this run does not reboot them.
fn put_off(view: &ClusterView<'_>, due: &BTreeMap<NodeName, Due>) -> Vec<Finding> {
    let help = match view.inventory.boot.reboot {
        RebootPolicy::Never => {
            "`skep node reboot NODE…` reboots them in turn; with `boot: {reboot: auto}` in the inventory, skep does it"
        }
        RebootPolicy::Ask | RebootPolicy::Auto => {
            "`skep up --reboot` drains and reboots them, one node after another"
        }
    };
    let told = |whose: fn(&Due) -> bool, what: &dyn Fn(bool) -> String| {
        let nodes: Vec<NodeName> =
            due.iter().filter(|(_, due)| whose(due)).map(|(name, _)| name.clone()).collect();
        let verb = if nodes.len() == 1 { "has" } else { "have" };
        let message = format!("{} {verb} to be rebooted before {}", list(&nodes), what(nodes.len() == 1));
        (!nodes.is_empty()).then(|| Finding::new(&nodes, message, help))
    };
    let controllers: BTreeSet<&String> = due.values().flat_map(|due| &due.controllers).collect();
    let controllers: Vec<String> = controllers.into_iter().cloned().collect();
    let kernels = |one| {
        let kernels = if one { "its kernel has" } else { "their kernels have" };
        format!("{kernels} {}", controllers_named(&controllers))
    };
    let lack = told(|due| !due.controllers.is_empty(), &kernels);
    let machine_id = told(|due| due.machine_id, &|_| "all programs use the new machine-id".to_owned());
    lack.into_iter().chain(machine_id).collect()
}

/// Warns of hosts that lack controllers which no change can enable. Nodes with the same message share one finding.
fn hopeless(view: &ClusterView<'_>) -> Vec<Finding> {
    let mut found: BTreeMap<(String, String), Vec<NodeName>> = BTreeMap::new();
    for (name, host) in view.hosts {
        if let Some(BootAction::Unfixable(problem)) = outlook_of(host) {
            found.entry((problem.message, problem.help)).or_default().push(name.clone());
        }
    }
    let finding = |((message, help), nodes): (_, Vec<NodeName>)| {
        Finding::new(&nodes, format!("{}: {message}", list(&nodes)), help)
    };
    found.into_iter().map(finding).collect()
}
