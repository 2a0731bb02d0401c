//! Recognises a swarm whose managers are all on, but have lost its state. Only a backup brings it back.

use skep_base::words::typed_word;
use skep_inventory::model::NodeName;

use crate::cluster::membership::{Membership, NodeStanding};
use crate::cluster::on_disk::ip;
use crate::cluster::{ClusterView, Finding, join};

impl Membership {
    /// The problem if workers wait for managers that are all in no swarm.
    pub fn lost_state(&self, view: &ClusterView<'_>) -> Option<Finding> {
        let is_outside = |name: &NodeName| *self.standing(name) == NodeStanding::Outside;
        let has_forgotten = |manager: &String| {
            self.addresses
                .iter()
                .any(|(name, own)| is_outside(name) && own.iter().any(|own| own == ip(manager)))
        };
        let mut workers = Vec::new();
        for (name, standing) in &self.standings {
            match standing {
                NodeStanding::Unplaced { managers, .. } if !managers.iter().all(has_forgotten) => {
                    return None;
                }
                NodeStanding::Unplaced { .. } | NodeStanding::Pending | NodeStanding::Error { .. } => {
                    workers.push(name.clone())
                }
                NodeStanding::Outside | NodeStanding::Unknown(_) => {}
                _ => return None,
            }
        }
        let managers: Vec<NodeName> = view.inventory.managers().map(|node| node.name.clone()).collect();
        let is_known = |name: &NodeName| {
            self.on_disk.contains_key(name)
                || matches!(self.standing(name), NodeStanding::Unplaced { managers, .. } if !managers.is_empty())
        };
        let is_lost = workers.iter().any(is_known)
            && managers.iter().all(is_outside)
            && self.on_disk.values().all(|files| !files.manager);
        is_lost.then(|| {
            let message = format!("the swarm has lost its state: its managers are on, but in no swarm ({})", join(&managers));
            let help = format!(
                "{}. If there is no backup and no other manager, run `docker swarm leave` on {}; `skep up` then makes \
                 an empty swarm",
                restore(view),
                join(&workers)
            );
            Finding::new(&workers, message, help)
        })
    }

    /// The warning if no host is in a swarm, although this computer has a backup of one.
    pub(crate) fn unused_backup(&self, view: &ClusterView<'_>) -> Option<Finding> {
        view.history.backup.as_ref()?;
        self.standings.values().all(|standing| *standing == NodeStanding::Outside).then(|| {
            let message =
                "no host is in a swarm, and the one that `skep up` makes has no services, secrets or configs";
            Finding::new(&[], message, format!("to get the old swarm back instead, {}", restore(view)))
        })
    }
}

pub(crate) fn restore(view: &ClusterView<'_>) -> String {
    match &view.history.backup {
        None => "restore a backup with `skep swarm restore FILE`; this computer knows none".to_owned(),
        Some((made, path)) => format!(
            "run `skep swarm restore {}`: it is the newest backup that this computer knows, of {}",
            typed_word(&path.to_string_lossy()),
            made.strftime("%Y-%m-%d")
        ),
    }
}
