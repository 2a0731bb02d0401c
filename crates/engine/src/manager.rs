//! Requests that only managers answer: the swarm's members and its options.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::facts::SwarmNode;
use skep_docker::{Member, MemberRole, Reachability, Settings};
use skep_inventory::model::Role;
use skep_plan::cluster::TASK_HISTORY_LABEL;
use skep_plan::cluster::membership::{can_vote, is_manager, is_reachable, is_ready};
use skep_plan::cluster::quorum::{Managers, Shift};

use super::{Engine, Error};

impl Engine {
    /// The addresses at which nodes can join: `IP:port` of each manager that answers. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine is not a manager, or if the swarm has no leader.
    pub async fn manager_addresses(&self) -> Result<Vec<String>, Error> {
        const DOING: &str = "list the managers";
        let nodes = self.list(DOING).await?;
        let reachable = nodes.iter().filter(|node| node.reachability() == Some(Reachability::Reachable));
        let addresses = reachable.map(Member::manager_address).filter(|address| !address.is_empty());
        let addresses = Vec::from_iter(addresses.map(str::to_owned));
        (!addresses.is_empty()).then_some(addresses).ok_or(Error::answer(DOING, "no manager is reachable"))
    }

    /// All members of the swarm. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine is not a manager, or if the swarm has no leader.
    pub async fn nodes(&self) -> Result<Vec<SwarmNode>, Error> {
        Ok(self.list("list the nodes").await?.iter().map(SwarmNode::from).collect())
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
        let ready =
            |node: &SwarmNode| is_ready(node) && (node.role != MemberRole::Manager || is_reachable(node));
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
        let set = |member: &mut Settings| {
            for key in remove {
                member.remove_label(key);
            }
            for (key, value) in labels {
                member.set_label(key, value);
            }
        };
        Ok(self.update_node("label the node", node_id, set).await?.labels().to_map())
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
        let promoted = |member: &mut Settings| member.set_role(MemberRole::Manager);
        let before = self.update_node("promote the node", node_id, promoted).await?;
        self.await_ready(node_id).await?;
        Ok(if before.role() == MemberRole::Manager { Role::Manager } else { Role::Worker })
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
            match self.api.delete(DOING, &format!("/nodes/{node_id}?force={force}")).await {
                Ok(()) => Ok(Some(())),
                // The node has left and will never notice its demotion, so skep does not wait for that.
                Err(error) if force && error.wants_a_worker() => {
                    self.update_node(DOING, node_id, demoted).await.map(|_| None)
                }
                Err(error) => Err(error),
            }
        });
        removed.await
    }

    /// Sets a label of the swarm itself. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn label_swarm(&self, key: &str, value: &str) -> Result<(), Error> {
        let label = |swarm: &mut Settings| swarm.set_label(key, value);
        self.update_swarm("label the swarm", label).await.map(drop)
    }

    /// Removes a label of the swarm. The engine must be a manager.
    pub async fn unlabel_swarm(&self, key: &str) -> Result<(), Error> {
        let unlabel = |swarm: &mut Settings| drop(swarm.remove_label(key));
        self.update_swarm("remove the label of the swarm", unlabel).await.map(drop)
    }

    /// Sets how many finished tasks the swarm keeps per slot. Returns the number before. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn configure(&self, task_history: i64) -> Result<Option<i64>, Error> {
        let keep = |swarm: &mut Settings| {
            let before = swarm.task_history();
            swarm.set_task_history(task_history);
            // The label lets a later run go back, if the inventory no longer has a number.
            let original = swarm.remove_label(TASK_HISTORY_LABEL).or(before.map(|number| number.to_string()));
            if let Some(original) = original.filter(|original| *original != task_history.to_string()) {
                swarm.set_label(TASK_HISTORY_LABEL, &original);
            }
        };
        Ok(self.update_swarm("set the swarm's options", keep).await?.task_history())
    }

    /// The records of all members. A manager that is just becoming or no longer the leader may return an empty list
    /// without an error. The list must contain at least that manager, so skep asks again.
    pub(super) async fn list(&self, doing: &'static str) -> Result<Vec<Member>, Error> {
        let listed = self.limits.settled(doing, async || {
            let nodes: Vec<Member> = self.api.objects(doing, "/nodes").await?;
            Ok((!nodes.is_empty()).then_some(nodes))
        });
        listed.await
    }

    /// Changes the settings of a member. Returns those before the change.
    pub(super) async fn update_node(
        &self,
        doing: &'static str,
        node_id: &str,
        change: impl Fn(&mut Settings),
    ) -> Result<Settings, Error> {
        self.update(doing, &format!("/nodes/{node_id}"), "", &change).await
    }

    /// Changes the settings of the swarm. Returns the settings before the change.
    pub(super) async fn update_swarm(
        &self,
        doing: &'static str,
        change: impl Fn(&mut Settings),
    ) -> Result<Settings, Error> {
        self.update(doing, "/swarm", "", &change).await
    }

    /// Reads settings, changes them and writes them back. Tries again if somebody else has changed them in between. With
    /// `options` for its query, the request is sent although the settings stay.
    pub(super) async fn update(
        &self,
        doing: &'static str,
        object: &str,
        options: &str,
        change: &impl Fn(&mut Settings),
    ) -> Result<Settings, Error> {
        let updated = self.limits.settled(doing, async || {
            let before = Settings::of(&self.api.get(doing, object).await?);
            let mut after = before.clone();
            change(&mut after);
            if after != before || !options.is_empty() {
                let path = format!("{object}/update?version={}{options}", before.version);
                self.api.post(doing, &path, &after.json, None).await?;
            }
            Ok(Some(before))
        });
        updated.await
    }
}

fn demoted(member: &mut Settings) {
    member.set_role(MemberRole::Worker);
}
