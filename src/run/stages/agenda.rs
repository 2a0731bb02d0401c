//! What a run has read before its stages, and what one stage leaves for a later one.

use std::collections::{BTreeMap, BTreeSet};

use skep_event::part::Part;
use skep_inventory::model::{Inventory, NodeName, Stack};
use skep_inventory::sharing;
use skep_plan::absent::Loss;
use skep_plan::cluster::{Choices, Finding};
use skep_plan::plan::{Phase, Step};

use super::outcome::Outcomes;
use super::{Need, Stage};
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::policy::{Deploys, Policy};
use crate::run::stack::compose::saved::SavedVersions;
use crate::run::stack::{self, Stacks};

#[derive(Default)]
pub(in crate::run) struct Agenda {
    /// The stacks that this run deploys.
    pub(in crate::run) stacks: Stacks,
    /// The others that it should deploy, whose files have errors.
    pub(in crate::run) unread_stacks: BTreeSet<String>,
    /// What the projects of lost nodes have run.
    pub(in crate::run) saved_projects: SavedVersions,
    /// The warnings about the projects of a replaced machine whose data have no copy.
    pub(in crate::run) missed_data: BTreeMap<String, Finding>,
    /// The errors about services that run without the data of a lost node.
    pub(in crate::run) passed_over: Vec<Finding>,
    /// The steps that wait for services with restored data. Those may first need the new server of a share.
    pub(in crate::run) awaited_services: Vec<Step>,
    /// The nodes to whose first login the user has agreed already.
    pub(in crate::run) agreed_logins: Vec<NodeName>,
    /// The nodes that are within the limit only while the hosts are changed and verified. Their work in later stages need
    /// not follow from the edit.
    pub(in crate::run) followers: BTreeSet<NodeName>,
    /// The restarts that their changed files will cause.
    pub(in crate::run) restarts: Option<Part>,
    pub(in crate::run) last_hooks: Vec<Phase<Vec<Step>>>,
    /// Whether a new member has not got the image of a global service.
    pub(in crate::run) lacks_images: bool,
    pub(in crate::run) loss: Loss,
    /// Whether services of lost nodes are deployed stopped, which only this run knows.
    pub(in crate::run) holds_back: bool,
    /// The shares whose new servers have got their files.
    pub(in crate::run) arrived_shares: BTreeSet<String>,
    /// The shares whose exports or mounts this run has changed.
    pub(in crate::run) changed_shares: BTreeSet<String>,
    /// The backups of data that have come to another node. No service waits for them.
    pub(in crate::run) first_backups: Vec<Step>,
    pub(in crate::run) outcomes: Outcomes,
}

impl Agenda {
    pub(in crate::run) fn read(
        common: &Common,
        inventory: &Inventory,
        policy: &Policy,
    ) -> Result<Self, Failure> {
        if policy.awaits_data || policy.deploys != Deploys::Everything {
            let is_wanted = |stack: &Stack| is_concerned(stack, inventory, &common.limit);
            let (stacks, failures) = Stacks::readable(common, inventory, is_wanted);
            failures.iter().for_each(|failure| failure.print(&common.printer()));
            let unread = inventory
                .stacks
                .iter()
                .filter(|stack| is_wanted(stack) && stacks.project(&stack.name).is_none());
            let unread_stacks = unread.map(|stack| stack.name.clone()).collect();
            return Ok(Self { stacks, unread_stacks, ..Self::default() });
        }
        let has_projects = inventory.stacks.iter().any(|stack| stack.compose_on.is_some());
        // A node command gives a new node the files of the swarm's stacks.
        let leaves_out = if policy.has_users_limit { !inventory.stacks.is_empty() } else { has_projects };
        if leaves_out && !common.limit.is_empty() {
            common
                .printer()
                .note("note: a run for some nodes neither deploys nor checks stacks; `skep up` does");
        }
        let stacks = stack::read_wanted(common, inventory)?;
        if !policy.only_plans {
            stacks.check_for_serve(inventory)?;
        }
        Ok(Self { stacks, ..Self::default() })
    }

    /// Whether `skep up` could do the rest. A stack that fails for its own reasons must not keep the loss open.
    pub(in crate::run) fn has_replaced_lost_nodes(&self) -> bool {
        let is_done = |stage| self.outcomes.meet(&[Need::Done(stage)]);
        is_done(Stage::LostData) && (!self.holds_back || (is_done(Stage::Stacks) && is_done(Stage::WhatRan)))
    }

    /// Whether this run has tried to give a new machine its projects. One that fails must not hold up `skep up`.
    pub(in crate::run) fn has_ended_replacement(&self) -> bool {
        self.loss.replacement.is_some() && self.outcomes.has_tried(Stage::WhatRan)
    }

    pub(in crate::run) fn include_followers(&self, choices: &mut Choices) {
        choices.limit = choices.limit.as_ref().map(|limit| limit | &self.followers);
    }

    pub(in crate::run) fn exclude_followers(&self, choices: &mut Choices) {
        choices.limit = choices.limit.as_ref().map(|limit| limit - &self.followers);
    }
}

/// Whether a stack may depend on the nodes of a limit. Any stack may use their shares.
fn is_concerned(stack: &Stack, inventory: &Inventory, limit: &[NodeName]) -> bool {
    let needs = |node: &NodeName| {
        stack.compose_on.as_ref() == Some(node) || sharing::served(inventory, node).next().is_some()
    };
    limit.is_empty() || limit.iter().any(needs)
}
