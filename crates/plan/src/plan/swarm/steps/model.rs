//! All swarms of a few nodes, and everything that can happen to them: the user changes roles, hosts go off, come back or
//! are reinstalled, runs are killed after any step, joins are slow. From each state that this reaches, skep's own planner
//! decides what the next run does.
//!
//! No step takes a swarm's quorum, no second swarm is made, and once all hosts are on, every state becomes the wanted
//! one.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::facts::{SwarmNode, SwarmState};
use skep_docker::MemberState;
use skep_inventory::model::NodeName;
use skep_inventory::model::Role::{self, Manager, Worker};

use super::steps;
use crate::cluster::quorum::{Managers, Shift};
use crate::plan::Action;
use crate::plan::swarm::SwarmAction;
use crate::world::{World, down, lead, outside};

/// What a host is in the swarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Is {
    Outside,
    /// It joins in the background.
    Joining,
    Member(Role),
    /// It was reinstalled. The managers still have its old record, with this role.
    Reinstalled(Role),
}

/// A node. The order of the fields decides in which order equal nodes stand.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ModelNode {
    wanted: Role,
    is: Is,
    on: bool,
}

/// The nodes in order. Which of two equal nodes is which does not matter.
type State = Vec<ModelNode>;

fn sorted(mut state: State) -> State {
    state.sort_unstable();
    state
}

/// The managers that raft counts: old records count too.
fn managers(state: &State) -> Managers {
    let counts = |node: &&ModelNode| matches!(node.is, Is::Member(Manager) | Is::Reinstalled(Manager));
    let answers = |node: &&ModelNode| node.on && node.is == Is::Member(Manager);
    Managers { total: state.iter().filter(counts).count(), reachable: state.iter().filter(answers).count() }
}

fn name(place: usize) -> String {
    format!("n{}", place + 1)
}

/// What skep sees of this state.
fn world(state: &State) -> World {
    let mut world =
        state.iter().enumerate().fold(World::new("home"), |world, (place, node)| match node.wanted {
            Manager => world.manager(&name(place)),
            Worker => world.worker(&name(place)),
        });
    if managers(state).decide() {
        let record = |(place, node): (usize, &ModelNode)| -> Option<SwarmNode> {
            match node.is {
                Is::Member(role) if node.on => Some(world.member(&name(place), role)),
                Is::Member(role) => Some(down(world.member(&name(place), role))),
                Is::Reinstalled(role) => {
                    let id = format!("old-{}", name(place));
                    Some(down(SwarmNode { id, ..world.member(&name(place), role) }))
                }
                Is::Outside | Is::Joining => None,
            }
        };
        let mut records: Vec<SwarmNode> = state.iter().enumerate().filter_map(record).collect();
        // A manager that is off does not lead.
        records.sort_by_key(|record| record.state != MemberState::Ready);
        world = world.roster("c1", Some("home"), lead(records));
    }
    for (place, node) in state.iter().enumerate() {
        let name = name(place);
        if !node.on {
            world = world.off(&name);
        } else if node.is == Is::Joining {
            world = world.sees(&name, outside(SwarmState::Pending));
        } else if matches!(node.is, Is::Member(_)) && !managers(state).decide() {
            let mut view = outside(SwarmState::Active);
            view.node_id = format!("id-{name}");
            view.error = "The swarm does not have a leader.".to_owned();
            view.managers = vec!["192.168.2.1:2377".to_owned()];
            world = world.sees(&name, view);
        }
    }
    world
}

/// What a run does, according to the planner: the place of each node and its action.
fn run(state: &State) -> Vec<(usize, SwarmAction)> {
    let world = world(state);
    let place =
        |node: &NodeName| state.iter().enumerate().position(|(place, _)| name(place) == node.0).unwrap();
    let plan = steps(&world.view_without_audit());
    let action = |action: &Action| match action {
        Action::Swarm(action) => action.clone(),
        other => panic!("{other:?}"),
    };
    plan.steps.iter().map(|step| (place(&step.node), action(&step.action))).collect()
}

/// Does a step as the engines do it. None if it fails, which ends the run.
fn done(state: &State, place: usize, action: &SwarmAction) -> Option<State> {
    let mut after = state.clone();
    let node = &mut after[place];
    let before = managers(state);
    if let SwarmAction::Init { .. } = action {
        let in_a_swarm = |node: &ModelNode| matches!(node.is, Is::Member(_) | Is::Joining);
        assert!(!state.iter().any(in_a_swarm), "a second swarm: {state:?}");
        node.is = Is::Member(Manager);
        return node.on.then_some(after);
    }
    if !node.on || !before.decide() {
        return None;
    }
    // The engine checks a demotion again, as in `Engine::set_role`.
    let may = |shift| before.after(shift).is_some();
    match action {
        SwarmAction::Join { role, .. } | SwarmAction::FinishJoin { role, .. } => node.is = Is::Member(*role),
        SwarmAction::Promote { .. } => node.is = Is::Member(Manager),
        SwarmAction::Demote { .. } if may(Shift::Demote) => node.is = Is::Member(Worker),
        SwarmAction::Forget { manager: true, .. } if may(Shift::Forget) => node.is = Is::Outside,
        SwarmAction::Forget { manager: false, .. } => node.is = Is::Outside,
        SwarmAction::Demote { .. } | SwarmAction::Forget { .. } => return None,
        other => panic!("{other:?} in {state:?}"),
    }
    assert!(managers(&after).decide(), "the quorum is lost by {action:?} on node {place} of {state:?}");
    Some(after)
}

/// Does the steps of a run, and calls `seen` with the state after each.
fn execute(state: &State, steps: &[(usize, SwarmAction)], mut seen: impl FnMut(usize, &State)) -> State {
    let mut state = state.clone();
    for (count, (place, action)) in steps.iter().enumerate() {
        let Some(after) = done(&state, *place, action) else { break };
        state = after;
        seen(count + 1, &state);
    }
    state
}

/// The states that follow without skep.
fn events(state: &State) -> Vec<State> {
    let mut next = Vec::new();
    for place in 0..state.len() {
        let node = state[place];
        let mut with = |changed: ModelNode| {
            let mut after = state.clone();
            after[place] = changed;
            next.push(after);
        };
        with(ModelNode { on: !node.on, ..node });
        match node.is {
            Is::Member(role) if node.on => with(ModelNode { is: Is::Reinstalled(role), ..node }),
            // The join ends at last.
            Is::Joining if managers(state).decide() && node.on => {
                with(ModelNode { is: Is::Member(Worker), ..node })
            }
            _ => {}
        }
        // The inventory has an odd number of managers, so the roles of two nodes change together.
        for other in place + 1..state.len() {
            let mut after = state.clone();
            for place in [place, other] {
                after[place].wanted = if after[place].wanted == Manager { Worker } else { Manager };
            }
            if after.iter().any(|node| node.wanted == Manager) {
                next.push(after);
            }
        }
    }
    next
}

/// All states that can follow from a run: it is killed after any step, any host goes off before any step, and any join is
/// slow.
fn outcomes(state: &State, steps: &[(usize, SwarmAction)]) -> BTreeSet<State> {
    let mut outcomes = BTreeSet::new();
    let mut stages = vec![(0, state.clone())];
    execute(state, steps, |count, after| stages.push((count, after.clone())));
    for (count, stage) in stages {
        outcomes.insert(sorted(stage.clone()));
        let Some((place, action)) = steps.get(count) else { continue };
        if matches!(action, SwarmAction::Join { .. }) && stage[*place].on {
            let mut slow = stage.clone();
            slow[*place].is = Is::Joining;
            outcomes.insert(sorted(slow));
        }
        for lost in (0..stage.len()).filter(|lost| stage[*lost].on) {
            let mut less = stage.clone();
            less[lost].on = false;
            outcomes.insert(sorted(execute(&less, &steps[count..], |_, _| ())));
        }
    }
    outcomes
}

/// Whether a swarm can work again at all: old records of reinstalled managers may have taken the quorum for good.
fn is_rescuable(state: &State) -> bool {
    let all_on: State = state.iter().map(|node| ModelNode { on: true, ..*node }).collect();
    managers(&all_on).total == 0 || managers(&all_on).decide()
}

/// Runs skep until nothing is left to do, with all hosts on.
fn assert_converges(state: &State, settled: &mut BTreeSet<State>) {
    let mut now = sorted(state.iter().map(|node| ModelNode { on: true, ..*node }).collect());
    let mut passed = Vec::new();
    while settled.insert(now.clone()) {
        let steps = run(&now);
        if steps.is_empty() {
            let is_wanted = |node: &ModelNode| node.is == Is::Member(node.wanted);
            assert!(now.iter().all(is_wanted), "{state:?} ends as {now:?}");
            return;
        }
        passed.push(now.clone());
        now = sorted(execute(&now, &steps, |_, _| ()));
        assert!(!passed.contains(&now), "{state:?} never ends: {now:?}");
    }
}

/// Explores everything from bare hosts on, and returns the number of states.
fn explore(nodes: usize) -> usize {
    let wanted = |place| if place == 0 { Manager } else { Worker };
    let bare =
        (0..nodes).map(|place| ModelNode { wanted: wanted(place), is: Is::Outside, on: true }).collect();
    let mut known: BTreeMap<State, ()> = BTreeMap::new();
    let mut settled = BTreeSet::new();
    let mut open = vec![sorted(bare)];
    while let Some(state) = open.pop() {
        if known.insert(state.clone(), ()).is_some() {
            continue;
        }
        if is_rescuable(&state) {
            assert_converges(&state, &mut settled);
        }
        let next = events(&state).into_iter().map(sorted).chain(outcomes(&state, &run(&state)));
        open.extend(next.filter(|next| !known.contains_key(next)));
    }
    known.len()
}

#[test]
fn no_sequence_of_events_loses_a_swarm() {
    // More nodes take minutes; `SKEP_MODEL=7` explores up to seven.
    let most = std::env::var("SKEP_MODEL").map_or(4, |nodes| nodes.parse().expect("a number of nodes"));
    for nodes in 1..=most {
        let begun = std::time::Instant::now();
        println!("{nodes} nodes: {} states in {:?}", explore(nodes), begun.elapsed());
    }
}
