//! The steps of the target `nodes`: the logins on the holders, and the moves of repositories between them.

use skep_agent::backup::peers::{KEYS_FILE, Peer, USER};
use skep_inventory::backup::OnNodes;
use skep_inventory::model::NodeName;

use super::holders::{Assignment, gets_settings};
use super::{BackupAction, is_newcomer, is_state_of, step};
use crate::cluster::frequent_copies::lost_stand_in;
use crate::cluster::{ClusterView, DataRisk, Finding, Severity};
use crate::plan::Step;

impl Assignment {
    /// The steps that come before any node gets its settings.
    pub(super) fn first_steps(&self, view: &ClusterView<'_>, wanted: &OnNodes) -> Vec<Step> {
        let texts = self.login(wanted);
        let mut steps = Vec::new();
        for (node, host) in
            view.seen().filter(|(node, _)| self.takes_backups(&node.name) || self.is_source(&node.name))
        {
            if host.facts.surroundings.holding.login != texts.concat() {
                steps.push(step(
                    &node.name,
                    BackupAction::Hold { folder: wanted.folder.clone(), texts: texts.clone() },
                ));
            }
        }
        for (of, from) in &self.moves {
            let action =
                BackupAction::Adopt { of: of.clone(), from: from.clone(), folder: wanted.folder.clone() };
            steps.extend(
                Peer::holder_of(&self.peers, of).map(|holder| step(&holder.name.as_str().into(), action)),
            );
        }
        steps
    }

    /// Takes the login from the nodes that are no longer holders.
    pub(super) fn last_steps(&self, view: &ClusterView<'_>) -> Vec<Step> {
        let with_login = view.seen().filter(|(node, host)| {
            !host.facts.surroundings.holding.login.is_empty() || self.is_source(&node.name)
        });
        let idle = with_login.filter(|(node, _)| !self.takes_backups(&node.name));
        idle.map(|(node, _)| step(&node.name, BackupAction::EndHolding)).collect()
    }

    /// Why a node cannot get its settings.
    pub(super) fn refusal(&self, view: &ClusterView<'_>, node: &NodeName) -> Option<Finding> {
        let Some(own) = self.peers.iter().find(|peer| peer.name == node.0) else {
            let message = format!("{node} has no Ed25519 host key, with which it logs in for its backups");
            return Some(Finding::of(
                node,
                message,
                "as root there, run `ssh-keygen -A; systemctl restart ssh`",
            ));
        };
        let Some(holder) = Peer::holder_of(&self.peers, &node.0) else {
            let message =
                format!("no node of `backup.holders` answers, so the backups of {node} have no place");
            return Some(Finding::of(node, message, "switch one on"));
        };
        let holder = &holder.name.as_str().into();
        let knows_it = view
            .hosts
            .get(holder)
            .is_none_or(|host| host.facts.surroundings.holding.login.contains(&own.key));
        (!knows_it && !gets_settings(view, holder)).then(|| {
            Finding::of(
                node,
                format!("{holder} has to keep the backups of {node}"),
                format!("add {holder} to `--limit`"),
            )
        })
    }

    pub(super) fn warnings(&self, view: &ClusterView<'_>) -> Vec<Finding> {
        let with_data = self.lost.iter().filter(|(node, _)| has_backups(view, &node.as_str().into()));
        let warning = |(node, holder): (&String, &String)| {
            let message = format!(
                "the backups that {node} had on {holder} are out of reach, so its backups begin again"
            );
            let help = format!("if you need the older ones, stop here and bring {holder} or its disk back");
            // A run that is limited to the holder's new machine must show it too.
            let nodes = [node, holder].map(|name| NodeName::from(name.as_str()));
            Finding::new(&nodes, message, help).counted_as(Severity::Warning).risking(DataRisk::StayBehind)
        };
        with_data.map(warning).collect()
    }

    /// Whether a node has data, and gets a new repository or has lost a stand-in. The repository of its earlier name may move
    /// to the node itself.
    pub(super) fn needs_first_backup(&self, view: &ClusterView<'_>, node: &NodeName) -> bool {
        let has_new_name = view.hosts[node].facts.backup.iter().any(|has| !is_state_of(node, &has.state));
        let is_renamed = has_new_name && !self.peers.is_empty() && !is_newcomer(view, node);
        let has_lost_backups = self.lost.contains_key(&node.0) || self.has_lost_stand_in(view, node);
        (has_lost_backups || is_renamed) && has_backups(view, node)
    }

    /// Whether a stand-in has taken a newest backup of a node with it, and the usual holder can take a new one.
    fn has_lost_stand_in(&self, view: &ClusterView<'_>, node: &NodeName) -> bool {
        let has_left = |holder: &NodeName| self.peers.iter().all(|peer| peer.name != holder.0);
        let holding = |holder: &NodeName| Some(&view.hosts.get(holder)?.facts.surroundings.holding);
        let entries = view.hosts[node].facts.backup.iter().flat_map(|has| has.state.volumes.values());
        let mut newest = entries.filter(|entry| entry.presence.is_copied()).flat_map(|entry| &entry.backup);
        let holder = Peer::holder_of(&self.peers, &node.0);
        holder.is_some_and(|holder| view.hosts.contains_key(&holder.name.as_str().into()))
            && newest.any(|backup| lost_stand_in(backup, has_left, holding).is_some())
    }

    fn takes_backups(&self, node: &NodeName) -> bool {
        self.peers.iter().any(|peer| peer.name == node.0 && peer.takes_backups())
    }

    fn is_source(&self, node: &NodeName) -> bool {
        self.moves.iter().any(|(_, from)| from.name == node.0)
    }

    /// The settings of sshd, and the keys.
    fn login(&self, wanted: &OnNodes) -> [String; 2] {
        let settings = include_str!("sshd.conf")
            .replace("@USER@", USER)
            .replace("@KEYS@", KEYS_FILE)
            .replace("@FOLDER@", &wanted.folder.to_string_lossy());
        [settings, self.peers.iter().map(|peer| format!("restrict {} {}\n", peer.key, peer.name)).collect()]
    }
}

fn has_backups(view: &ClusterView<'_>, node: &NodeName) -> bool {
    let has = view.hosts.get(node).and_then(|host| host.facts.backup.as_ref());
    has.is_some_and(|has| has.state.volumes.values().any(|entry| entry.presence.is_copied()))
}
