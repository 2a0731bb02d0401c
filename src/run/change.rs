//! Changes that do not follow from the inventory: the user asks for each by a command.

use crate::apply::{Accounts, add, any_failed};
use crate::cluster::View;
use crate::event::Command;
use crate::event::Event;
use crate::inventory::model::{Inventory, NodeName};
use crate::plan::Plan;
use crate::run::failure::Failure;
use crate::run::inputs::choices;
use crate::run::options::Common;
use crate::run::up::{execute, finish, name_interrupted};
use crate::run::{Observation, Run, ask, exit};

/// A run that makes one or more plans, asks, and executes them.
pub(crate) struct Change<'a> {
    pub(crate) run: Run<'a>,
    pub(crate) observation: Observation,
    accounts: Accounts,
    /// Why nothing more is done.
    refusal: Option<u8>,
}

impl<'a> Change<'a> {
    /// Connects to all hosts and takes their run locks. `nodes` are those that the user named.
    ///
    /// # Errors
    /// Fails if the inventory lacks one of the nodes, or if skep cannot try any host.
    pub(crate) async fn begin(
        common: &'a Common,
        inventory: &'a Inventory,
        command: Command,
        nodes: &[NodeName],
    ) -> Result<Self, Failure> {
        if let Some(unknown) = nodes.iter().find(|name| inventory.node(name).is_none()) {
            let names: Vec<_> = inventory.nodes.iter().map(|node| node.name.0.as_str()).collect();
            let message = format!("the inventory has no node {unknown}");
            return Err(Failure::new(exit::USAGE, message).help(format!("it has {}", names.join(", "))));
        }
        let mut run = Run::begin(common, inventory, choices(common, &Default::default()), command, true)?;
        run.words = nodes.iter().map(ToString::to_string).collect();
        let observation = run.observe(true).await?;
        let refusal = observation.busy.then_some(exit::REFUSED);
        Ok(Self { run, observation, accounts: Accounts::new(), refusal })
    }

    /// Sets what the user typed after the command, if that is not only the names of nodes.
    pub(crate) fn typed(&mut self, words: Vec<String>) {
        self.run.words = words;
    }

    /// Shows a plan.
    pub(crate) async fn show(&mut self, plan: impl FnOnce(&View<'_>) -> Plan) -> Plan {
        let (run, observation) = (&self.run, &self.observation);
        let mut plan = plan(&run.view(observation));
        name_interrupted(run, observation, &mut plan).await;
        (run.sink)(Event::Planned { plan: plan.clone() });
        if !plan.refusals.is_empty() {
            self.refusal = Some(exit::REFUSED);
        }
        plan
    }

    /// Shows a plan, asks and executes it. Returns whether everything was done, in earlier plans too.
    pub(crate) async fn make(&mut self, question: &str, plan: impl FnOnce(&View<'_>) -> Plan) -> bool {
        if let Some(plan) = self.agree(question, plan).await {
            self.execute(&plan).await;
        }
        self.is_well()
    }

    /// Shows a plan and asks. Returns the plan if it may be executed.
    pub(crate) async fn agree(
        &mut self,
        question: &str,
        plan: impl FnOnce(&View<'_>) -> Plan,
    ) -> Option<Plan> {
        if !self.is_well() {
            return None;
        }
        let plan = self.show(plan).await;
        let asked_to_stop = self.run.stop.is_asked();
        if self.refusal.is_none()
            && (asked_to_stop || (!plan.is_empty() && !ask::go_ahead(&self.run, question)))
        {
            self.refusal = Some(exit::FAILED);
        }
        self.refusal.is_none().then_some(plan)
    }

    /// Executes a plan.
    pub(crate) async fn execute(&mut self, plan: &Plan) {
        add(&mut self.accounts, execute(&self.run, plan, &self.observation).await);
    }

    /// Whether everything was done so far.
    pub(crate) fn is_well(&self) -> bool {
        self.refusal.is_none() && !any_failed(&self.accounts) && !self.run.stop.is_asked()
    }

    /// Whether any step was tried.
    pub(crate) fn has_begun(&self) -> bool {
        !self.accounts.is_empty()
    }

    /// Ends the run, and returns the exit code. It does not matter if other nodes are off.
    pub(crate) async fn end(self) -> u8 {
        let code = self.refusal.or(self.is_well().then_some(exit::OK));
        self.end_with(code).await
    }

    /// Ends a run that is about all nodes. If some were not reached, the exit code says so.
    pub(crate) async fn end_for_all(self) -> u8 {
        let code = self.refusal;
        self.end_with(code).await
    }

    /// Ends the run with this exit code, or else with the one that follows from its steps.
    pub(crate) async fn end_with(self, code: Option<u8>) -> u8 {
        let code = finish(&self.run, &self.observation, &self.accounts, &[], code);
        self.run.leave(&self.observation.sessions).await;
        code
    }
}
