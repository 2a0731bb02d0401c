//! `skep-agent backup states`: reads the states in the repositories of a target, also of nodes that no inventory has.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::State;
use super::cause::is_foreign;
use super::places::{SETTINGS, repository_name};
use super::restic::Restic;
use crate::call::Call;
use crate::host::{Fault, Host, at_once};

/// Each restic needs some 80 MB to derive its key.
pub(super) const AT_ONCE: usize = 3;

/// Which states the controller wants.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Question {
    /// The number of the target, from 0.
    pub target: usize,
    /// These nodes, also if the target cannot be listed.
    pub named: BTreeSet<String>,
    /// All other nodes, except for these. None for no others.
    pub all_but: Option<BTreeSet<String>>,
    /// The nodes that are given up, with the repositories that they hold.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub given_up: BTreeSet<String>,
}

/// What the target has.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Answer {
    /// The states, by node.
    pub states: BTreeMap<String, State>,
    /// Why some may be missing.
    pub fault: Option<Fault>,
}

impl Call for Question {
    const COMMAND: &str = "backup states";
    type Answer = Answer;

    fn answer(self, host: &Host) -> Result<Answer, Fault> {
        Ok(answer(&Restic::of(host, SETTINGS)?, self))
    }
}

fn answer(restic: &Restic<'_>, Question { target, mut named, all_but, given_up }: Question) -> Answer {
    let (restic, mut answer) = (&restic.at(target), Answer::default());
    match all_but.map(|known| Ok(&BTreeSet::from_iter(restic.folders()?) - &known)) {
        Some(Err(fault)) => answer.fault = Some(fault),
        others => named.extend(others.into_iter().flatten().flatten()),
    }
    let read = |node: &String| {
        let name = &repository_name(node, target);
        let has_lost_its_holder = restic.holder(name).is_some_and(|holder| given_up.contains(&holder.name));
        match restic.or_at_stand_in(name, restic.state_in(name)) {
            Ok(None) => restic.at_earlier_stand_in(name),
            Err(fault) if has_lost_its_holder => restic.at_earlier_stand_in(name)?.map(Some).ok_or(fault),
            read => read,
        }
    };
    for nodes in Vec::from_iter(named).chunks(AT_ONCE) {
        for (node, state) in nodes.iter().zip(at_once(nodes, read)) {
            match state {
                Ok(state) => answer.states.extend(state.map(|state| (node.clone(), state))),
                Err(fault) if is_foreign(&fault.cause) => {}
                Err(fault) => answer.fault = Some(fault),
            }
        }
    }
    answer
}
