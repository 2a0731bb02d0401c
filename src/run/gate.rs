//! The only way from a plan to its executor: reads the facts that the gate needs, and does what it has added.

use std::time::Duration;

use skep_event::Command;
use skep_exec::apply::stack::change::{StackExecutor, task_files};
use skep_exec::apply::stack::{Manager, Waiting};
use skep_exec::apply::{self, ExecuteOptions};
use skep_gate::{Checked, GateInput, StackChange, Subject};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::{Finding, View, membership};
use skep_plan::plan::Plan;
use skep_plan::plan::layout::Layout;
use skep_stack::plan::Observed;
use skep_volumes::left_behind::Departure;

use crate::run::failure::Failure;
use crate::run::image::{ensure, obtainable};
use crate::run::options::Common;
use crate::run::stack::hosts;
use crate::run::volume::ages;
use crate::run::volume::catalog::{self, History};
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{exit, manager, restoring};

impl Workflow<'_> {
    /// Lets the gate judge a plan of hosts. Asks nobody if the plan leaves all tasks alone.
    pub(crate) async fn check(&self, mut plan: Plan) -> Checked<Plan> {
        if let Some(manager) = self.manager_for(&plan) {
            match Box::pin(manager.observe()).await {
                Ok(mut swarm) => {
                    if restoring::is_due(self) {
                        restoring::drop_tasks_of_backup(&mut swarm);
                    }
                    return Box::pin(self.check_on(&manager, &swarm, &plan)).await;
                }
                // A restart may be what the swarm needs.
                Err(error) => plan.warn([Finding::warning(format!(
                    "skep cannot check what this does to services: {error}"
                ))]),
            }
        }
        skep_gate::check(&plan, &self.gate_input(&Observed::default()))
    }

    /// The same for any plan, if the swarm is known.
    pub(crate) async fn check_on<P: Subject>(
        &self,
        manager: &Manager,
        swarm: &Observed,
        plan: &P,
    ) -> Checked<P> {
        let mut input = self.gate_input(swarm);
        let forecast =
            if plan.is_refused() { skep_gate::Forecast::default() } else { plan.forecast(&input, &[]) };
        input.files = task_files(self, forecast.stopping()).await;
        let mut leaving = forecast.departures();
        if restoring::is_due(self) {
            // The labels say where the volumes were at the time of the backup. They are corrected later in this run.
            leaving.retain(|_, departure| *departure != Departure::Replacement);
        }
        if !leaving.is_empty() {
            let knows =
                |node| self.observation.hosts.get(node).is_some_and(|host| host.facts.backup.is_some());
            let history = if leaving.keys().all(knows) { History::OfNodesThatAnswer } else { History::Whole };
            let mut catalog = Box::pin(catalog::read(self, history)).await;
            // A drain or a shutdown loses no volume, and must not wait for a target that is off.
            let for_good = leaving.iter().filter(|(_, departure)| departure.is_for_good());
            let for_good: Vec<_> = for_good.map(|(node, _)| node.clone()).collect();
            Box::pin(catalog::confirm_backups(self, &mut catalog, &for_good, 0)).await;
            input
                .catalog
                .insert(catalog)
                .volumes
                .retain(|node, _| leaving.get(node) != Some(&Departure::Replacement));
        }
        let first = skep_gate::check(plan, &input);
        (input.unobtainable, input.absent) = tokio::join!(
            Box::pin(obtainable::obstacles(self, manager, &first.verdict().questions)),
            Box::pin(hosts::absent(self, &first.verdict().paths))
        );
        if input.unobtainable.is_empty() && input.absent.is_empty() {
            first
        } else {
            skep_gate::check(plan, &input)
        }
    }

    fn gate_input<'s>(&'s self, swarm: &'s Observed) -> GateInput<'s> {
        GateInput::new(swarm, Layout::of(self.run.inventory), &self.observation.hosts)
    }

    fn manager_for(&self, plan: &Plan) -> Option<Manager> {
        manager::of(&self.run, &self.observation).filter(|_| skep_gate::concerns_tasks(plan))
    }

    /// Makes a plan if all is well so far, shows it and asks. Returns the plan if it may be executed.
    pub(crate) async fn propose(
        &mut self,
        question: &str,
        plan: impl FnOnce(&View<'_>) -> Plan,
    ) -> Option<Checked<Plan>> {
        let plan = self.check(self.is_well().then(|| plan(&self.view()))?).await;
        self.agree(question, &plan).then_some(plan)
    }

    /// Proposes a plan and executes it. Returns whether everything was done, in earlier plans too.
    pub(crate) async fn make(&mut self, question: &str, plan: impl FnOnce(&View<'_>) -> Plan) -> bool {
        if let Some(plan) = self.propose(question, plan).await {
            self.execute(&plan).await;
        }
        self.is_well()
    }

    /// Shows a plan that needs no question, and executes it.
    pub(crate) async fn make_unasked(&mut self, plan: Plan) -> bool {
        let plan = self.check(plan).await;
        self.show(&plan);
        !plan.is_refused() && self.execute(&plan).await
    }

    /// Executes a plan. Returns whether none of its steps failed.
    pub(crate) async fn execute(&mut self, plan: &Checked<Plan>) -> bool {
        let Ok(before) =
            Box::pin(self.prepare(plan)).await.inspect_err(|failure| self.print_failure(failure))
        else {
            self.code = Some(exit::FAILED);
            return false;
        };
        let (run, view) = (&self.run, self.view());
        let options = ExecuteOptions {
            sessions: &self.observation.sessions,
            swarm: membership::ours(&view),
            managers: membership::managers(&view),
            inventory: run.inventory,
            run: run.id(),
            forks: usize::from(run.common.forks),
            sink: &run.sink,
            stop: &run.stop,
            downloads: &run.downloads,
        };
        let (ask, mut asked) = tokio::sync::mpsc::unbounded_channel::<apply::Restarted>();
        let refill = async {
            while let Some((node, answer)) = asked.recv().await {
                let Some((manager, swarm)) = &before else { continue };
                let _ = answer.send(Box::pin(ensure::refill(self, manager, swarm, &node)).await);
            }
        };
        let (accounts, ()) = tokio::join!(Box::pin(apply::execute_checked(plan, options, ask)), refill);
        let went_well = !apply::any_failed(&accounts);
        apply::add(&mut self.accounts, accounts);
        Box::pin(ages::print_restored(self, plan)).await;
        went_well
    }

    /// Brings the images and makes the ties. Returns the swarm before the first step, if that matters.
    async fn prepare(&self, plan: &Checked<Plan>) -> Result<Option<(Manager, Observed)>, Failure> {
        if let Some(refusal) = plan.refusals.first() {
            return Err(Failure::failed(&refusal.message).help(refusal.help()));
        }
        let Some(manager) = self.manager_for(plan) else { return Ok(None) };
        ensure::ensure(self, &manager, plan.verdict().needs.clone()).await?;
        manager.tie(&plan.verdict().ties).await?;
        Ok(manager.observe().await.ok().map(|swarm| (manager, swarm)))
    }

    /// The executor of a plan of services, which waits for each of them up to `limit`.
    pub(crate) fn executor<'e>(
        &'e self,
        manager: &'e Manager,
        change: &'e Checked<StackChange>,
        limit: Duration,
    ) -> StackExecutor<'e> {
        StackExecutor {
            manager,
            nodes: self,
            change,
            waiting: Waiting { limit, sink: &self.run.sink, stop: &self.run.stop },
        }
    }

    /// Brings the images of a plan of services, and then does `work`. Returns whether all run.
    pub(crate) async fn with_images(
        &self,
        executor: &StackExecutor<'_>,
        work: impl Future<Output = Result<bool, skep_engine::Error>>,
    ) -> bool {
        let all = async {
            ensure::ensure(self, executor.manager, executor.change.verdict().needs.clone()).await?;
            Ok(work.await?)
        };
        all.await.inspect_err(|failure| self.print_failure(failure)).unwrap_or_default()
    }
}

/// Runs a command that has one plan and nothing else.
pub(crate) async fn one_plan(
    common: &Common,
    inventory: &Inventory,
    command: Command,
    nodes: &[NodeName],
    plan: impl FnOnce(&View<'_>) -> Plan,
) -> Result<u8, Failure> {
    let mut flow = Workflow::begin(common, inventory, command, nodes).await?;
    flow.make(DO_THIS, plan).await;
    Ok(flow.end().await)
}
