//! What each change of the swarm does. Every action has one arm here, so a new one does not compile without its work.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::sleep;

use super::{PAUSE, StepError, failed_join_help, labels_receipt, stuck};
use crate::apply::Executor;
use crate::apply::state_files::StateFiles;
use crate::engine::{self, Engine};
use crate::event::Event;
use crate::host::Fault;
use crate::inventory::model::{NodeName, Role};
use crate::plan::swarm::{SwarmAction, SwarmReceipt};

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

    async fn perform(&self, node: &NodeName, action: &SwarmAction) -> Done {
        use SwarmAction::*;
        let swarm = &self.swarm;
        match action {
            Init { advertise, name, address_pool, subnet_size, task_history } => {
                let (advertise, subnet_size, task_history) = (*advertise, *subnet_size, *task_history);
                let init = engine::Init { advertise, name, address_pool, subnet_size, task_history };
                self.enter(node, async |own, again| swarm.init(node, own, &init, again).await).await
            }
            Join { role, advertise } => {
                let join = async |own: &Engine, again: bool| {
                    if *role == Role::Manager && !again {
                        swarm.managers_reach(node, *advertise).await?;
                    }
                    swarm.join(node, own, *role, *advertise, again).await
                };
                self.enter(node, join).await
            }
            FinishJoin { node_id, role, advertise } => {
                let how = (*role, *advertise);
                self.enter(node, async |own, again| swarm.finish_join(node, own, node_id, how, again).await)
                    .await
            }
            Rejoin { node_id, role, advertise } => {
                let how = (*role, *advertise);
                self.enter(node, async |own, again| swarm.rejoin(node, own, node_id, how, again).await).await
            }
            AwaitJoin => {
                let failed = |error| stuck(node, error).help(failed_join_help(node));
                self.on_node(node, async |own, _| own.await_active().await.map(|()| None).map_err(failed))
                    .await
            }
            Recover { advertise } => {
                self.on_node(node, async |_, _| swarm.lead_alone(node, *advertise).await.map(|()| None)).await
            }
            Leave { node_id, .. } => {
                self.on_node(node, async |own, again| swarm.leave(node, own, node_id, again).await).await
            }
            Dissolve { swarm: id, .. } => {
                self.on_node(node, async |own, _| swarm.dissolve(node, own, id).await).await
            }
            Demote { node_id } => {
                self.on_node(node, async |own, again| swarm.demote(node, own, node_id, again).await).await
            }
            Promote { node_id } => self.promote(node, node_id).await,
            Remove { node_id, .. } => self.remove(node, node_id).await,
            Label { node_id, labels, remove } => self.label(node, node_id.as_ref(), labels, remove).await,
            Forget { node_id, manager: is_manager } => {
                let forget = async |manager: &Engine| {
                    if *is_manager {
                        manager.set_role(node_id, Role::Worker).await?;
                    }
                    manager.remove_node(node_id, false).await
                };
                self.tell(node, forget).await
            }
            Drain { node_id } => {
                let running = self.ask(node, async |manager| manager.drain(node_id).await).await?;
                swarm.running.lock().await.insert(node.clone(), running);
                Ok(None)
            }
            Undrain { node_id } => {
                self.tell(node, async |manager| self.undrain(node, manager, node_id).await).await
            }
            SetAvailability { node_id, availability, .. } => {
                self.tell(node, async |manager| manager.set_availability(node_id, availability).await).await
            }
            PauseTasks => self.tell(node, Engine::pause_tasks).await,
            ResumeTasks { node_ids } => {
                self.tell(node, async |manager| manager.resume_tasks(node_ids).await).await
            }
            ReplaceTokens => self.tell(node, Engine::replace_tokens).await,
            SetLock { on } => self.tell(node, async |manager| manager.set_autolock(*on).await).await,
            ReplaceUnlockKey => self.tell(node, Engine::replace_unlock_key).await,
            Adopt { name } | Rename { to: name, .. } => {
                self.tell(node, async |manager| manager.adopt(name).await).await
            }
            Release { .. } => self.tell(node, Engine::release).await,
            Configure { task_history } => {
                let before = self.ask(node, async |manager| manager.configure(*task_history).await).await?;
                Ok(before.map(|before| SwarmReceipt::TaskHistory { before }))
            }
            ReplaceRoot => {
                let report = |progress| (self.sink)(Event::StepProgress { node: node.clone(), progress });
                self.through(node, async |_| swarm.replace_root(node, &report).await.map(|()| None)).await
            }
            RestartEngine { node_id } => self.restart_engine(node, node_id).await.map(|()| None),
            SaveState { root } => self.save_state(node, root).await.map(|()| None),
            SetAside { root } => self.set_aside(node, root).await.map(|()| None),
            Revive { root, advertise, from_backup, locked } => {
                let files = StateFiles { root, from_backup: *from_backup, locked: *locked };
                self.revive(node, &files, *advertise).await.map(|()| None)
            }
        }
    }

    async fn promote(&self, node: &NodeName, node_id: &str) -> Done {
        let promote = async |own: &Engine, again: bool| {
            let (_, manager) = self.swarm.manager(node, again).await?;
            if !again && let Ok(address) = own.local().await.map_err(|error| stuck(node, error))?.addr.parse()
            {
                self.swarm.managers_reach(node, address).await?;
            }
            manager.set_role(node_id, Role::Manager).await.map_err(|error| stuck(node, error))
        };
        let before = self.on_node(node, promote).await?;
        self.swarm.managers.lock().await.insert(node.clone());
        Ok(Some(SwarmReceipt::Role { node_id: node_id.to_owned(), before }))
    }

    async fn remove(&self, node: &NodeName, node_id: &str) -> Done {
        let remove = async |_: &Engine, again| {
            let (_, manager) = self.swarm.manager(node, again).await?;
            self.swarm.managers_decide_without(node, &manager, node_id).await?;
            self.swarm.remove(&manager, node_id).await.map_err(|error| stuck(node, error))
        };
        self.on_node(node, remove).await.map(|()| None)
    }

    async fn undrain(&self, node: &NodeName, manager: &Engine, node_id: &str) -> Result<(), engine::Error> {
        manager.undrain(node_id).await?;
        // The tasks of global services start on the node a moment later.
        sleep(PAUSE).await;
        let before = self.swarm.running.lock().await.remove(node).unwrap_or_default();
        manager.await_tasks(&before, false).await
    }

    async fn label(
        &self,
        node: &NodeName,
        node_id: Option<&String>,
        labels: &BTreeMap<String, String>,
        remove: &BTreeSet<String>,
    ) -> Done {
        let label = async |own: &Engine, again| {
            let (_, manager) = self.swarm.manager(node, again).await?;
            let node_id = match node_id {
                Some(known) => known.clone(),
                None => own.node_id().await.map_err(|error| stuck(node, error))?,
            };
            let before =
                manager.set_labels(&node_id, labels, remove).await.map_err(|error| stuck(node, error))?;
            Ok(Some(labels_receipt(node_id, &before, labels, remove)))
        };
        self.on_node(node, label).await
    }

    /// Like [`Self::through`], with the node's own engine.
    async fn on_node<T>(
        &self,
        node: &NodeName,
        act: impl AsyncFn(&Engine, bool) -> Result<T, StepError>,
    ) -> Result<T, Fault> {
        Box::pin(self.through(node, async |again| act(&*self.swarm.engine(node).await?, again).await)).await
    }

    /// Makes the node a member, and records which one.
    async fn enter(
        &self,
        node: &NodeName,
        act: impl AsyncFn(&Engine, bool) -> Result<(), StepError>,
    ) -> Done {
        let enter = async |own: &Engine, again| {
            act(own, again).await?;
            self.swarm.membership(node, own).await
        };
        self.on_node(node, enter).await
    }

    /// Sends a request to any manager. It must be safe to repeat.
    async fn ask<T>(
        &self,
        node: &NodeName,
        request: impl AsyncFn(&Engine) -> Result<T, engine::Error>,
    ) -> Result<T, Fault> {
        let ask = async |_: &Engine, again| {
            let (_, manager) = self.swarm.manager(node, again).await?;
            request(&manager).await.map_err(|error| stuck(node, error))
        };
        self.on_node(node, ask).await
    }

    /// The same, if an undo needs nothing of the answer.
    async fn tell<T>(
        &self,
        node: &NodeName,
        request: impl AsyncFn(&Engine) -> Result<T, engine::Error>,
    ) -> Done {
        self.ask(node, request).await.map(|_| None)
    }
}
