//! Adds hooks to the steps of a plan. A hook only runs on nodes that have steps in its phase, so a plan without steps
//! runs no hooks.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::resource::{Change, hook};
use skep_inventory::model::{Hook, HookPhase, HookPlace, Inventory, NodeName, When};

use super::{Action, Phase, PhaseName, Plan, Step};

/// The node name of steps that run on the computer that skep runs on. No node can have this name.
pub const CONTROLLER: &str = "(controller)";

/// The phase of hooks that belong to all phases.
const ALL: &str = "all";

/// Adds the hooks. Hooks that run at the same point are in the order of the inventory.
pub(super) fn insert(inventory: &Inventory, run: &str, phases: &mut BTreeMap<PhaseName, Vec<Step>>) {
    phases.retain(|_, steps| !steps.is_empty());
    let nodes = |steps: &[Step]| steps.iter().map(|step| step.node.clone()).collect::<BTreeSet<_>>();
    // First logins come before all hooks, because a hook needs access to its host.
    let busy = phases.iter().filter(|(phase, _)| **phase != PhaseName::FirstLogin);
    let busy: BTreeMap<_, _> = busy.map(|(phase, steps)| (*phase, nodes(steps))).collect();
    let (Some(first), Some(last)) = (busy.keys().next(), busy.keys().next_back()) else { return };
    for (phase, nodes) in &busy {
        let steps = |when: When| -> Vec<Step> {
            let of_phase = |hook: &&Hook| hook.when == when && name(hook.phase) == Some(*phase);
            let of_phase = inventory.hooks.iter().filter(of_phase).flat_map(|hook| on(hook, nodes, run));
            let all: BTreeSet<NodeName> = busy.values().flatten().cloned().collect();
            let edge = if when == When::Before { first } else { last };
            let of_all = |hook: &&Hook| hook.when == when && hook.phase == HookPhase::All && edge == phase;
            let of_all = inventory.hooks.iter().filter(of_all).flat_map(|hook| on(hook, &all, run));
            match when {
                When::Before => of_all.chain(of_phase).collect(),
                When::After => of_phase.chain(of_all).collect(),
            }
        };
        let (before, after) = (steps(When::Before), steps(When::After));
        let own = phases.entry(*phase).or_default();
        own.splice(..0, before);
        own.extend(after);
    }
}

impl Plan {
    /// Removes the hooks that come after everything else, and returns them. None if there are none.
    pub fn take_last_hooks(&mut self) -> Option<Phase<Vec<Step>>> {
        let is_last = |step: &Step| match &step.action {
            Action::Local(hook) | Action::Change(Change::Hook(hook)) => {
                hook.id.phase == ALL && hook.id.when == When::After.to_string()
            }
            _ => false,
        };
        let phase = self.phases.last_mut()?;
        let mut steps = Vec::from(phase.steps.clone());
        let hooks = steps.split_off(steps.iter().position(is_last)?);
        phase.steps = steps.into();
        Some(Phase { name: phase.name, steps: hooks })
    }
}

/// The phase that a hook belongs to. None if it belongs to all phases.
fn name(phase: HookPhase) -> Option<PhaseName> {
    Some(match phase {
        HookPhase::Packages => PhaseName::Packages,
        HookPhase::Kernel => PhaseName::Kernel,
        HookPhase::Engine => PhaseName::Engine,
        HookPhase::Exports => PhaseName::Exports,
        HookPhase::Mounts => PhaseName::Mounts,
        HookPhase::Files => PhaseName::Files,
        HookPhase::Swarm => PhaseName::Swarm,
        HookPhase::Labels => PhaseName::Labels,
        HookPhase::All => return None,
    })
}

/// The steps of a hook. `busy` are the nodes that have other steps.
fn on(hook: &Hook, busy: &BTreeSet<NodeName>, run: &str) -> Vec<Step> {
    match &hook.place {
        HookPlace::Controller => {
            let node = NodeName::from(CONTROLLER);
            vec![Step { action: Action::Local(change(hook, &node, run)), node }]
        }
        HookPlace::Nodes(nodes) => {
            let nodes = nodes.iter().filter(|node| busy.contains(*node));
            nodes.map(|node| Step::change(node, Change::Hook(change(hook, node, run)))).collect()
        }
    }
}

fn change(hook: &Hook, node: &NodeName, run: &str) -> hook::Change {
    let phase = name(hook.phase).map_or_else(|| ALL.to_owned(), |phase| phase.to_string());
    let id = hook::Id { run: run.to_owned(), name: hook.name.clone(), when: hook.when.to_string(), phase };
    let (text, script) = (hook.text.clone(), hook.script.clone());
    hook::Change { id, node: node.0.clone(), text, script, limit: hook.limit.as_secs() }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::plan::make;
    use crate::plan::tests::on_bare_hosts;
    use crate::world::World;

    fn hook(name: &str, when: When, phase: HookPhase, place: HookPlace) -> Hook {
        let limit = Duration::from_secs(60);
        Hook { name: name.to_owned(), place, when, phase, script: None, text: format!("do {name}"), limit }
    }

    fn nodes(names: &[&str]) -> HookPlace {
        HookPlace::Nodes(names.iter().map(|name| NodeName::from(*name)).collect())
    }

    /// The steps of a phase on bare hosts, as `node title`.
    fn steps(hooks: Vec<Hook>, limit: Option<&str>, phase: PhaseName) -> Vec<String> {
        let mut world = World::new("home").manager("n1").worker("n2");
        world.inventory.hooks = hooks;
        world.choices.limit = limit.map(|node| BTreeSet::from([NodeName::from(node)]));
        let plan = make(&on_bare_hosts(world).view());
        plan.steps()
            .filter(|(of, _)| *of == phase)
            .map(|(_, step)| format!("{} {}", step.node, step.action.describe().title))
            .collect()
    }

    #[test]
    fn they_stand_around_the_phase_in_the_order_of_the_inventory() {
        let hooks = vec![
            hook("c", When::After, HookPhase::All, HookPlace::Controller),
            hook("a", When::Before, HookPhase::Packages, nodes(&["n1", "n2"])),
            hook("b", When::After, HookPhase::Packages, nodes(&["n2"])),
            hook("z", When::Before, HookPhase::All, nodes(&["n1", "n2"])),
        ];
        let packages = steps(hooks.clone(), None, PhaseName::Packages);
        let installs = packages.len() - 5;
        assert!(installs > 0, "{packages:?}");
        assert_eq!(
            packages[..4],
            [
                "n1 hook z, before all else: do z",
                "n2 hook z, before all else: do z",
                "n1 hook a, before packages: do a",
                "n2 hook a, before packages: do a"
            ]
        );
        assert_eq!(packages.last().unwrap(), "n2 hook b, after packages: do b");
        let labels = steps(hooks, None, PhaseName::Labels);
        assert_eq!(labels.last().unwrap(), "(controller) hook c, after all else: do c");
        assert_eq!(labels.iter().filter(|title| title.contains("hook")).count(), 1);
    }

    #[test]
    fn only_nodes_with_something_to_do_run_them() {
        let engine = |limit| {
            let hooks = vec![
                hook("a", When::Before, HookPhase::Engine, nodes(&["n1", "n2"])),
                hook("m", When::Before, HookPhase::Mounts, HookPlace::Controller),
            ];
            let titles = steps(hooks, limit, PhaseName::Engine);
            titles.iter().filter(|title| title.contains("hook")).cloned().collect::<Vec<_>>()
        };
        assert_eq!(engine(None), ["n1 hook a, before engine: do a", "n2 hook a, before engine: do a"]);
        assert_eq!(engine(Some("n2")), ["n2 hook a, before engine: do a"]);
        assert!(
            steps(
                vec![hook("m", When::Before, HookPhase::Mounts, HookPlace::Controller)],
                None,
                PhaseName::Mounts
            )
            .is_empty()
        );
    }

    #[test]
    fn a_plan_with_nothing_to_do_runs_none() {
        let mut inventory = World::new("home").manager("n1").inventory;
        inventory.hooks = vec![hook("a", When::Before, HookPhase::All, nodes(&["n1"]))];
        let mut phases = BTreeMap::from([(PhaseName::Packages, Vec::new())]);
        insert(&inventory, "r1", &mut phases);
        assert!(phases.is_empty());
    }
}
