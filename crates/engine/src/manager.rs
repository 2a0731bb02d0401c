//! Requests that only managers answer: the swarm's members and its options.

use std::collections::{BTreeMap, BTreeSet};

use bollard::models::{Node, NodeSpec, NodeSpecRoleEnum, SwarmSpec};
use bollard::query_parameters::{
    DeleteNodeOptionsBuilder, ListNodesOptions, UpdateNodeOptionsBuilder, UpdateSwarmOptionsBuilder,
};
use skep_agent::facts::SwarmNode;
use skep_inventory::model::Role;
use skep_plan::cluster::membership::{can_vote, is_manager, is_reachable, is_ready};
use skep_plan::cluster::quorum::{Managers, Shift};
use skep_plan::cluster::{SWARM_LABEL, TASK_HISTORY_LABEL};

use super::keys::Replace;
use super::{Engine, Error, convert};

impl Engine {
    /// The addresses at which nodes can join: `IP:port` of each manager that answers. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine is not a manager, or if the swarm has no leader.
    pub async fn manager_addresses(&self) -> Result<Vec<String>, Error> {
        const DOING: &str = "list the managers";
        let nodes = self.list(DOING).await?;
        let addresses: Vec<String> = nodes.iter().filter_map(convert::manager_address).collect();
        (!addresses.is_empty()).then_some(addresses).ok_or(Error::answer(DOING, "no manager is reachable"))
    }

    /// All members of the swarm. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine is not a manager, or if the swarm has no leader.
    pub async fn nodes(&self) -> Result<Vec<SwarmNode>, Error> {
        Ok(self.list("list the nodes").await?.into_iter().map(convert::node).collect())
    }

    /// The record of a member. None if the swarm has none with this ID.
    ///
    /// # Errors
    /// Fails like [`Self::nodes`].
    pub async fn record(&self, node_id: &str) -> Result<Option<SwarmNode>, Error> {
        Ok(self.nodes().await?.into_iter().find(|record| record.id == node_id))
    }

    /// Whether a member is ready. A manager must also be reachable for the other managers. The engine must be a manager.
    ///
    /// # Errors
    /// Fails like [`Self::nodes`].
    pub async fn sees_ready(&self, node_id: &str) -> Result<bool, Error> {
        // This checks the role on record. A node that should be a manager is one only when the others reach it.
        let ready = |node: &SwarmNode| is_ready(node) && (node.role != "manager" || is_reachable(node));
        Ok(self.nodes().await?.iter().any(|node| node.id == node_id && ready(node)))
    }

    /// Waits until a member is ready, as [`Self::sees_ready`] means it.
    ///
    /// # Errors
    /// Fails if the member is not ready in time.
    pub async fn await_ready(&self, node_id: &str) -> Result<(), Error> {
        let is_ready = async || Ok(self.sees_ready(node_id).await?.then_some(()));
        self.limits.settled("report the node as ready", is_ready).await
    }

    /// Sets node labels, and removes those in `remove`. Other labels stay. Returns all labels that the node had before.
    /// The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn set_labels(
        &self,
        node_id: &str,
        labels: &BTreeMap<String, String>,
        remove: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, String>, Error> {
        let set = |spec: &mut NodeSpec| {
            let all = spec.labels.get_or_insert_default();
            all.retain(|key, _| !remove.contains(key));
            all.extend(labels.iter().map(|(key, value)| (key.clone(), value.clone())));
        };
        let before = self.update_node("label the node", node_id, set).await?;
        Ok(before.labels.unwrap_or_default().into_iter().collect())
    }

    /// Changes the role of a member, and waits until the member has it. Returns the role that it had before. The engine
    /// must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses, or if a demotion would leave too few managers that answer.
    pub async fn set_role(&self, node_id: &str, role: Role) -> Result<Role, Error> {
        if role == Role::Worker {
            return self.demote(node_id).await;
        }
        let promoted = |spec: &mut NodeSpec| spec.role = Some(NodeSpecRoleEnum::MANAGER);
        let before = self.update_node("promote the node", node_id, promoted).await?;
        self.await_ready(node_id).await?;
        Ok(if before.role == Some(NodeSpecRoleEnum::MANAGER) { Role::Manager } else { Role::Worker })
    }

    /// Demotes a manager, if the others then have a quorum. The plan checked this too, but an earlier step may have
    /// failed since.
    async fn demote(&self, node_id: &str) -> Result<Role, Error> {
        let nodes = self.nodes().await?;
        let managers = Managers::on_record(&nodes);
        let Some(record) = nodes.iter().find(|node| node.id == node_id && is_manager(node)) else {
            return Ok(Role::Worker);
        };
        if managers.after(Shift::loss(can_vote(record, &nodes))).is_none() {
            return Err(Error::Quorum { managers });
        }
        self.update_node("demote the node", node_id, demoted).await?;
        let is_it = |node: &SwarmNode| node.id == node_id && is_manager(node);
        let has_stepped_down = async || match self.nodes().await {
            Ok(nodes) => Ok((!nodes.iter().any(is_it)).then_some(Role::Manager)),
            // The engine has demoted its own node.
            Err(error) if error.is_no_manager() => Ok(Some(Role::Manager)),
            Err(error) => Err(error),
        };
        self.limits.settled("demote the node", has_stepped_down).await
    }

    /// Removes the record of a member that is not a manager, as soon as the managers see it as down. `force` is for a
    /// member that is known to have left: its record is removed at once, whatever its role was. The engine must be a
    /// manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn remove_node(&self, node_id: &str, force: bool) -> Result<(), Error> {
        const DOING: &str = "remove the node's record";
        let removed = self.limits.settled(DOING, async || {
            let options = DeleteNodeOptionsBuilder::default().force(force).build();
            match self.limits.request(DOING, self.docker.delete_node(node_id, Some(options))).await {
                Ok(()) => Ok(Some(())),
                Err(error) if error.is_unknown() => Ok(Some(())),
                // The node has left and will never notice its demotion, so skep does not wait for that.
                Err(error) if force && error.wants_a_worker() => {
                    self.update_node(DOING, node_id, demoted).await.map(|_| None)
                }
                Err(error) => Err(error),
            }
        });
        removed.await
    }

    /// Sets the label that assigns the swarm to the inventory `name`. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn adopt(&self, name: &str) -> Result<(), Error> {
        self.label_swarm(SWARM_LABEL, name).await
    }

    /// Sets a label of the swarm itself. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn label_swarm(&self, key: &str, value: &str) -> Result<(), Error> {
        let label = |spec: &mut SwarmSpec| {
            spec.labels.get_or_insert_default().insert(key.to_owned(), value.to_owned());
        };
        self.update_swarm("label the swarm", Replace::default(), label).await.map(drop)
    }

    /// Removes the label of [`Engine::adopt`]. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn release(&self) -> Result<(), Error> {
        self.unlabel_swarm(SWARM_LABEL).await
    }

    /// Removes a label of the swarm. The engine must be a manager.
    pub async fn unlabel_swarm(&self, key: &str) -> Result<(), Error> {
        let unlabel = |spec: &mut SwarmSpec| drop(spec.labels.get_or_insert_default().remove(key));
        self.update_swarm("remove the label of the swarm", Replace::default(), unlabel).await.map(drop)
    }

    /// Sets how many finished tasks the swarm keeps per slot. Returns the number before. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn configure(&self, task_history: i64) -> Result<Option<i64>, Error> {
        let keep = |spec: &mut SwarmSpec| {
            let before =
                spec.orchestration.get_or_insert_default().task_history_retention_limit.replace(task_history);
            // The label lets a later run go back, if the inventory no longer has a number.
            let labels = spec.labels.get_or_insert_default();
            let original = labels.remove(TASK_HISTORY_LABEL).or(before.map(|number| number.to_string()));
            if let Some(original) = original.filter(|original| *original != task_history.to_string()) {
                labels.insert(TASK_HISTORY_LABEL.to_owned(), original);
            }
        };
        let before = self.update_swarm("set the swarm's options", Replace::default(), keep).await?;
        Ok(before.orchestration.and_then(|orchestration| orchestration.task_history_retention_limit))
    }

    /// The records of all members. A manager that is just becoming or no longer the leader may return an empty list
    /// without an error. The list must contain at least that manager, so skep asks again.
    pub(super) async fn list(&self, doing: &'static str) -> Result<Vec<Node>, Error> {
        let listed = self.limits.settled(doing, async || {
            let nodes = self.limits.request(doing, self.docker.list_nodes(None::<ListNodesOptions>)).await?;
            Ok((!nodes.is_empty()).then_some(nodes))
        });
        listed.await
    }

    /// Reads a node's specification, changes it and writes it back. Tries again if somebody else has changed it in
    /// between. Returns the specification before the change.
    pub(super) async fn update_node(
        &self,
        doing: &'static str,
        node_id: &str,
        change: impl Fn(&mut NodeSpec),
    ) -> Result<NodeSpec, Error> {
        let updated = self.limits.settled(doing, async || {
            let node = self.limits.request(doing, self.docker.inspect_node(node_id)).await?;
            let version = convert::version(doing, node.version)?;
            let before = node.spec.unwrap_or_default();
            let mut spec = before.clone();
            change(&mut spec);
            if spec == before {
                return Ok(Some(before));
            }
            let options = UpdateNodeOptionsBuilder::default().version(version).build();
            let update = self.docker.update_node(node_id, spec, options);
            self.limits.request(doing, update).await.map(|()| Some(before))
        });
        updated.await
    }

    /// Reads the swarm's specification, changes it and writes it back, and replaces secrets if wanted. Tries again if
    /// somebody else has changed it in between. Returns the specification before the change.
    pub(super) async fn update_swarm(
        &self,
        doing: &'static str,
        replace: Replace,
        change: impl Fn(&mut SwarmSpec),
    ) -> Result<SwarmSpec, Error> {
        let updated = self.limits.settled(doing, async || {
            let swarm = self.limits.request(doing, self.docker.inspect_swarm()).await?;
            let version = convert::version(doing, swarm.version)?;
            let before = swarm.spec.unwrap_or_default();
            let mut spec = before.clone();
            change(&mut spec);
            if spec == before && replace == Replace::default() {
                return Ok(Some(before));
            }
            let options = UpdateSwarmOptionsBuilder::default()
                .version(version)
                .rotate_worker_token(replace.tokens)
                .rotate_manager_token(replace.tokens)
                .rotate_manager_unlock_key(replace.unlock_key)
                .build();
            let update = self.docker.update_swarm(spec, options);
            self.limits.request(doing, update).await.map(|()| Some(before))
        });
        updated.await
    }
}

fn demoted(spec: &mut NodeSpec) {
    spec.role = Some(NodeSpecRoleEnum::WORKER);
}
