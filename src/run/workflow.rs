//! What all commands that change hosts or services do: connect, read, ask, sum up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use skep_base::duration::millis;
use skep_docker::SwarmSnapshot;
use skep_event::{Command, Event, Summary};
use skep_exec::apply::stack::Manager;
use skep_exec::apply::{self, Accounts};
use skep_exec::fleet;
use skep_wait::stop::must_finish;

use skep_gate::{Allowed, Decision, Difference, StackChange};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::checks::due::Check;
use skep_plan::cluster::revisions::Revisions;
use skep_plan::cluster::{Cause, ClusterView, Finding};
use skep_plan::plan::{Plan, shutdown};
use skep_view::report::Cue;

use crate::run::checks::{cut_off, due, outcome};
use crate::run::console::{ask, own_texts};
use crate::run::end::End;
use crate::run::exit::Halt;
use crate::run::failure::Failure;
use crate::run::inputs::{choices, known_nodes};
use crate::run::nodes::connections::{Access, Connections};
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::{Fleet, Run, exit};

/// The usual question before a plan is executed.
pub(crate) const DO_THIS: &str = "Do this?";

/// A run that has read its hosts, and makes and executes one or more plans.
pub(crate) struct Workflow<'a> {
    pub(crate) run: Run<'a>,
    pub(crate) fleet: Fleet,
    pub(crate) accounts: Accounts,
    /// What is not as planned after the changes.
    pub(crate) findings: Vec<Finding>,
    /// What was not as its plan had promised. A later plan may end that.
    pub(crate) differences: Vec<Difference>,
    /// The results of the checks that stay due if they fail.
    pub(crate) checked: BTreeMap<Check, Vec<Finding>>,
    /// Whether the run has tried to bring a node back into the overlay networks. It does that once.
    pub(crate) has_tried_restart: bool,
    /// The IDs of the tasks whose placed files the run has changed.
    pub(crate) stale_tasks: BTreeSet<String>,
    /// The same for the containers of projects, each with its node.
    pub(crate) stale_containers: BTreeMap<String, NodeName>,
    /// Why no further plan is executed.
    pub(crate) halt: Option<Halt>,
    pub(crate) access: Access,
}

impl<'a> Workflow<'a> {
    /// Connects to all hosts and reads them. With `lock`, takes their run locks.
    pub(crate) async fn open(run: Run<'a>, lock: bool) -> Result<Self, Failure> {
        let fleet = run.observe(lock).await?;
        // The driver has more to compare, and shows its refusal as a plan.
        if lock
            && !run.policy.follows_inventory
            && let Some(roster) = &run.view(&fleet).membership().ours
        {
            run.refuse_old_inventory(&Revisions::of(&roster.cluster))?;
        }
        let halt = fleet.busy.then_some(Halt::Refused);
        Ok(Self { fleet, halt, ..Self::without_hosts(run) })
    }

    /// Opens a run that only reads the hosts, and shows nothing.
    pub(crate) async fn read_only(
        common: &'a Common,
        inventory: &'a Inventory,
        command: Command,
    ) -> Result<Self, Failure> {
        Self::open(Run::quietly(common, inventory, choices(common, &Default::default()), command)?, false)
            .await
    }

    /// A run that reads no hosts. It connects to a node when it first needs it.
    pub(crate) fn without_hosts(run: Run<'a>) -> Self {
        Self {
            run,
            fleet: Fleet::default(),
            accounts: Accounts::new(),
            findings: Vec::new(),
            differences: Vec::new(),
            checked: BTreeMap::new(),
            has_tried_restart: false,
            stale_tasks: BTreeSet::new(),
            stale_containers: BTreeMap::new(),
            halt: None,
            access: Access::default(),
        }
    }

    /// Opens a run that is about services: connects to one manager, and reads the swarm. It takes no run locks.
    pub(crate) async fn on_swarm(run: Run<'a>) -> Result<(Self, Manager, SwarmSnapshot), Failure> {
        let (session, manager, swarm) = manager::connect(&run).await?;
        let mut flow = Self::without_hosts(run);
        flow.fleet.sessions.insert(session.node().clone(), session);
        Ok((flow, manager, swarm))
    }

    /// The same for a command that changes services, so it has a journal.
    pub(crate) async fn begin_on_swarm(
        common: &'a Common,
        inventory: &'a Inventory,
        command: Command,
    ) -> Result<(Self, Manager, SwarmSnapshot), Failure> {
        let opened = Self::on_swarm(Run::about_services(common, inventory, command, true)?).await?;
        manager::refuse_old_inventory(&opened.0.run, &opened.1).await?;
        // It may wait for minutes, and must still learn how the services end.
        if !common.reconnect.is_zero() {
            for session in opened.0.fleet.sessions.values() {
                session.keep_unlocked(common.reconnect, Arc::clone(&opened.0.run.sink));
            }
        }
        Ok(opened)
    }

    /// Opens a change that does not follow from the inventory. `nodes` are those that the user named.
    pub(crate) async fn begin(
        common: &'a Common,
        inventory: &'a Inventory,
        command: Command,
        nodes: &[NodeName],
    ) -> Result<Self, Failure> {
        known_nodes(inventory, nodes, |unknown| format!("the inventory has no node {unknown}"))?;
        let mut run = Run::for_change(common, inventory, command)?;
        run.words = nodes.iter().map(ToString::to_string).collect();
        Self::open(run, true).await
    }

    pub(crate) fn connections(&self) -> Connections<'_> {
        Connections { run: &self.run, fleet: &self.fleet, access: &self.access }
    }

    pub(crate) fn view(&self) -> ClusterView<'_> {
        self.run.view(&self.fleet)
    }

    pub(crate) fn manager(&self) -> Option<Manager> {
        self.connections().manager()
    }

    pub(crate) async fn look_again(&mut self) {
        self.run.look_again_at(&mut self.fleet, |_| true).await;
    }

    /// Shows a plan. If it is refused, so is the run.
    pub(crate) fn show(&mut self, plan: &Plan) {
        if !self.run.common.json {
            self.run.reporter.cue(Cue::OwnTexts(own_texts::replaced_by(plan)));
        }
        self.run.unread.silent_engines(&self.fleet.hosts, plan);
        let mut shown = plan.clone();
        if self.run.policy.gives_nodes_up() {
            // The first plan has said what becomes of their work, and of their seats among the managers.
            shown.warnings.retain(|warning| {
                !matches!(warning.cause, Cause::Downtime | Cause::NoSpareManager)
                    && !warning.nodes.iter().any(|node| self.run.policy.given_up.contains(node))
            });
            shown.interruptions.clear();
        }
        shown.warnings.extend(self.run.unread.take());
        (self.run.sink)(Event::Planned { plan: shown });
        if !plan.refusals.is_empty() {
            self.halt = Some(Halt::Refused);
        }
    }

    /// Refuses the run for one reason.
    pub(crate) fn refuse(&mut self, refusal: Finding) {
        self.show(&Plan::refused(vec![refusal]));
    }

    /// Prints a failure. No further plan is executed.
    pub(crate) fn fail(&mut self, failure: &Failure) {
        self.run.print_failure(failure);
        self.halt = Some(Halt::Failed);
    }

    /// Shows a plan and asks. Returns the plan if it may be executed.
    pub(crate) fn agree(&mut self, question: &str, decision: Decision<Plan>) -> Option<Allowed<Plan>> {
        self.show(decision.plan());
        let plan = match decision {
            Decision::Allowed(plan) => plan,
            Decision::Refused(refused) => {
                // A missing image has one exit code, whether the plan finds that or the pull.
                if refused.lacks_image() {
                    self.halt = Some(Halt::Failed);
                }
                return None;
            }
        };
        if self.halt.is_some() {
            return None;
        }
        if !self.may_go_on(question, plan.is_empty()) {
            self.halt = Some(Halt::Declined);
            return None;
        }
        Some(plan)
    }

    /// Shows a plan of services and asks. Returns the plan if it may be executed.
    pub(crate) fn agree_on_services(
        &self,
        question: &str,
        decision: Decision<StackChange>,
    ) -> Option<Allowed<StackChange>> {
        self.run.show_stack(&decision.plan().planned.shown);
        let change = decision.allowed()?;
        self.may_go_on(question, change.planned.shown.is_empty()).then_some(change)
    }

    /// Asks about a change that the user has been shown.
    pub(crate) fn confirm(&self, question: &str) -> bool {
        self.may_go_on(question, false)
    }

    /// Asks about a plan, unless it changes nothing, or the user has agreed to it as a part of an earlier one.
    pub(crate) fn may_go_on(&self, question: &str, changes_nothing: bool) -> bool {
        if self.run.stop.is_asked() {
            return false;
        }
        match &self.run.common.dialogue {
            _ if changes_nothing => true,
            Some(dialogue) => dialogue.allows(|| self.ask(question)),
            None => self.ask(question),
        }
    }

    /// Asks a question whose answer holds for no other part.
    pub(super) fn ask(&self, question: &str) -> bool {
        let declined =
            if self.accounts.is_empty() { "nothing was changed" } else { "nothing more was changed" };
        ask::go_ahead(&self.run, question, declined)
    }

    /// Whether everything was done so far.
    pub(crate) fn is_well(&self) -> bool {
        self.halt.is_none() && !apply::any_failed(&self.accounts) && !self.run.stop.is_asked()
    }

    /// Whether a step of this node has failed.
    pub(crate) fn has_failed(&self, node: &NodeName) -> bool {
        self.accounts.get(node).is_some_and(|account| account.fault.is_some())
    }

    /// Sends the summary of a run that has changed nothing. Returns `code`, unless the run is halted.
    pub(crate) fn finish(&self, code: u8) -> u8 {
        self.run.finish(&self.result(Some(code)))
    }

    /// Without a halt or a `code`, the steps and the findings make the exit code.
    fn result(&self, code: Option<u8>) -> End<'_> {
        let Self { fleet, accounts, findings, halt, .. } = self;
        End { unreachable: &fleet.unreachable, accounts, findings, code: halt.map(Halt::code).or(code) }
    }

    /// Ends the run, and returns the exit code. It does not matter if other nodes are off.
    pub(crate) async fn end(mut self) -> u8 {
        Box::pin(cut_off::cure(&mut self)).await;
        let code = self.is_well().then_some(exit::OK);
        self.close(code).await
    }

    /// Ends a run that is about all nodes. If some were not reached, the exit code says so.
    pub(crate) async fn end_for_all(mut self) -> u8 {
        Box::pin(cut_off::cure(&mut self)).await;
        self.close(None).await
    }

    async fn close(mut self, code: Option<u8>) -> u8 {
        // After a stop, the user still has to learn what is left.
        let _summary = must_finish();
        // A reboot is the advice for blocked overlay networks.
        let mut still_due = Vec::new();
        if self.run.policy.retries_network && self.is_well() {
            still_due = Box::pin(due::try_network_again(&mut self)).await;
        }
        Box::pin(due::keep(&mut self)).await;
        Box::pin(self.name_drained_nodes()).await;
        let differences = std::mem::take(&mut self.differences);
        let mut differences = Box::pin(outcome::remaining(self.connections(), differences)).await;
        differences.extend(still_due);
        self.run.finish_with(&self.result(code), differences)
    }

    /// After Ctrl-C, the user has to know what stays out of service.
    async fn name_drained_nodes(&mut self) {
        if !self.run.stop.is_asked() || self.accounts.is_empty() {
            return;
        }
        self.run.look_again_within(&mut self.fleet, fleet::SILENCE).await;
        if let Some((finding, _)) = shutdown::not_started(&self.view()) {
            self.run.warn(&finding);
        }
    }

    /// Ends a run that is about services, so its summary has no nodes. `next` is the command that shows more.
    pub(crate) fn end_on_swarm(self, exit_code: u8, next: Option<String>) -> u8 {
        self.run.print_unread();
        let next = next.iter().map(|command| self.run.on_this_inventory(command)).collect();
        let summary = Summary { exit_code, ms: millis(self.run.begun.elapsed()), nodes: Vec::new(), next };
        (self.run.sink)(Event::Finished { summary });
        exit_code
    }
}
