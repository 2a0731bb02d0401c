//! What each change of the swarm does. Every action has one arm here, so a new one does not compile without its work.

use skep_agent::host::Fault;
use skep_agent::resource::Change;
use skep_agent::resource::swarm_addresses::Addresses;
use skep_engine::{Engine, Error};
use skep_gate::Moment;
use skep_inventory::model::{NodeName, Role};
use skep_plan::cluster::{Holdings, SWARM_LABEL};
use skep_plan::plan::swarm::{SwarmAction, SwarmReceipt};

use super::{Attempt, StepError, keep_labels, labels_receipt};
use crate::apply::Executor;
use crate::apply::state_files::{NODE_KEY, StateFiles};
use crate::scheduler;

type Done = Result<Option<SwarmReceipt>, Fault>;

impl Executor<'_> {
    /// Does a step. A new manager has to vote before the step counts as done.
    pub(in crate::apply) async fn change_swarm(&self, node: &NodeName, action: &SwarmAction) -> Done {
        let receipt = Box::pin(self.perform(node, action)).await?;
        if action.adds_manager() {
            self.through(node, async |again| self.swarm.await_vote(node, again).await).await?;
        }
        Ok(receipt)
    }

    /// Until the scheduler has tried again, tasks report that no node takes them.
    async fn await_scheduler(&self, node: &NodeName) -> Result<(), Fault> {
        self.on_manager(node, async |manager| Ok(scheduler::await_places(manager.api()).await?)).await
    }

    async fn perform(&self, node: &NodeName, action: &SwarmAction) -> Done {
        use SwarmAction::*;
        let swarm = &self.swarm;
        match action {
            &Init { advertise, ref name, ref address_pool, subnet_size, task_history } => {
                let init = skep_engine::Init { advertise, name, address_pool, subnet_size, task_history };
                self.enter(node, async |at| at.init(&init).await).await
            }
            Join { role, advertise } => {
                let join = async |at: Attempt<'_>| {
                    if *role == Role::Manager && !at.again {
                        at.managers_reach_after_join(*advertise).await?;
                    }
                    at.join(*role, *advertise).await
                };
                self.enter(node, join).await
            }
            &FinishJoin { ref node_id, role, advertise } => {
                self.enter(node, async |at| Box::pin(self.finish_join(at, node_id, role, advertise)).await)
                    .await
            }
            &Rejoin { ref node_id, role, advertise } => {
                self.enter(node, async |at| Box::pin(self.rejoin(at, node_id, role, advertise)).await).await
            }
            AwaitJoin => {
                self.run(node, async |at| at.own.await_active().await.map_err(|error| at.not_joined(error)))
                    .await
            }
            Recover { advertise } => self.run(node, async |at| at.lead_alone(*advertise).await).await,
            Leave { node_id, .. } => self.on_node(node, async |at| at.leave(node_id).await).await,
            Dissolve { swarm, .. } => {
                self.on_node(node, async |at| at.dissolve(swarm, Holdings::default()).await).await
            }
            End { swarm, holds, .. } => self.on_node(node, async |at| at.dissolve(swarm, *holds).await).await,
            Demote { node_id } => self.on_node(node, async |at| at.demote(node_id).await.map(Some)).await,
            Promote { node_id } => self.on_node(node, async |at| at.promote(node_id).await.map(Some)).await,
            Remove { node_id, .. } => self.run(node, async |at| at.remove(node_id).await).await,
            Label { node_id, labels, remove } => {
                let label = async |at: Attempt<'_>| {
                    let manager = at.manager().await?;
                    let node_id = match node_id {
                        Some(known) => known.clone(),
                        None => at.own.node_id().await?,
                    };
                    let before = manager.set_labels(&node_id, labels, remove).await?;
                    Ok(Some(labels_receipt(node_id, &before, labels, remove)))
                };
                self.on_node(node, label).await
            }
            Forget { node_id, manager: is_manager } => {
                let forget = async |manager: &Engine| {
                    if *is_manager {
                        manager.set_role(node_id, Role::Worker).await?;
                    }
                    manager.remove_node(node_id, false).await
                };
                self.tell(node, forget).await
            }
            Drain { node_id } => self.drain(node, node_id).await.map(|()| None),
            Undrain { node_id } => Box::pin(self.end_turn(node, node_id)).await.map(|()| None),
            SetAvailability { node_id, availability, .. } => {
                self.tell(node, async |manager| manager.set_availability(node_id, *availability).await).await
            }
            PauseTasks => {
                self.tell(node, Engine::pause_tasks).await?;
                // Each service must keep a task that waits for the next start.
                self.compare_in_turn(node, Moment::NodeIsAway).await.map(|()| None)
            }
            ResumeTasks { node_ids } => {
                self.tell(node, async |manager| manager.resume_tasks(node_ids).await).await
            }
            EndRestore { node_ids } => {
                self.tell(node, async |manager| manager.end_restore(node_ids).await).await?;
                Box::pin(self.await_scheduler(node)).await.map(|()| None)
            }
            ReplaceTokens => self.tell(node, Engine::replace_tokens).await,
            SetLock { on } => self.tell(node, async |manager| manager.set_autolock(*on).await).await,
            ReplaceUnlockKey => self.tell(node, Engine::replace_unlock_key).await,
            Adopt { name } | Rename { to: name, .. } => {
                self.tell(node, async |manager| manager.label_swarm(SWARM_LABEL, name).await).await
            }
            KeepLabels { name, labels } => {
                self.tell(node, async |manager| keep_labels(manager, name, labels).await).await
            }
            Release { .. } => self.tell(node, async |manager| manager.unlabel_swarm(SWARM_LABEL).await).await,
            Configure { task_history } => {
                let before = self.ask(node, async |manager| manager.configure(*task_history).await).await?;
                Ok(before.map(|before| SwarmReceipt::TaskHistory { before }))
            }
            ReplaceRoot => {
                self.through(node, async |_| {
                    swarm.replace_root(node, &self.reporter(node)).await.map(|()| None)
                })
                .await
            }
            RestartEngine { node_id } => self.restart_engine(node, node_id).await.map(|()| None),
            &Readdress { ref root, advertise, ref managers, log, locked } => {
                let folder = root.join("swarm");
                let own =
                    || if locked { NODE_KEY.into() } else { folder.join("certificates/swarm-node.key") };
                let key_file = log.then(own);
                let addresses = Addresses { folder, own: advertise, managers: managers.clone(), key_file };
                self.change(node, &Change::SwarmAddresses(addresses)).await?;
                swarm.await_engine(node).await;
                Ok(None)
            }
            SaveState { root } => self.save_state(node, root).await.map(|()| None),
            SetAside { root } => self.set_aside(node, root).await.map(|()| None),
            &Revive { ref root, advertise, from_backup, locked } => {
                self.revive(node, StateFiles { root, from_backup, locked }, advertise).await.map(|()| None)
            }
        }
    }

    /// Does a step of which an undo needs nothing.
    async fn run(&self, node: &NodeName, act: impl AsyncFn(Attempt<'_>) -> Result<(), StepError>) -> Done {
        self.on_node(node, act).await.map(|()| None)
    }

    /// Makes the node a member, and records which one.
    async fn enter(&self, node: &NodeName, act: impl AsyncFn(Attempt<'_>) -> Result<(), StepError>) -> Done {
        let enter = async |at: Attempt<'_>| {
            act(at).await?;
            let (node_id, swarm) = (at.own.node_id().await?, at.swarm.ours.lock().await.clone());
            Ok(swarm.map(|swarm| SwarmReceipt::Member { swarm, node_id }))
        };
        self.on_node(node, enter).await
    }

    /// Sends a request to any manager. It must be safe to repeat.
    async fn ask<T>(
        &self,
        node: &NodeName,
        request: impl AsyncFn(&Engine) -> Result<T, Error>,
    ) -> Result<T, Fault> {
        self.on_node(node, async |at| Ok(request(&*at.manager().await?).await?)).await
    }

    /// The same, if an undo needs nothing of the answer.
    async fn tell<T>(&self, node: &NodeName, request: impl AsyncFn(&Engine) -> Result<T, Error>) -> Done {
        self.ask(node, request).await.map(|_| None)
    }

    pub(in crate::apply) async fn drain(&self, node: &NodeName, node_id: &str) -> Result<(), Fault> {
        self.note_services(node).await?;
        self.tell(node, async |manager| manager.vacate(node_id).await).await?;
        self.swarm.drained.lock().await.insert(node.clone());
        self.compare_in_turn(node, Moment::NodeIsAway).await
    }

    pub(in crate::apply) async fn undrain(&self, node: &NodeName, node_id: &str) -> Result<(), Fault> {
        self.swarm.drained.lock().await.remove(node);
        self.tell(node, async |manager| manager.undrain(node_id).await).await.map(drop)
    }
}
