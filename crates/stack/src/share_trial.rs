//! Asks the server of a share whether a node may mount it, and with which version of NFS. The question is a real mount, which no
//! other process sees. So host names, netmasks and options of the server need no rules here.

use std::collections::BTreeSet;

use skep_agent::resource::Change;
use skep_inventory::model::{Inventory, NodeName, Share};
use skep_inventory::nfs_options::{options, version_of};
use skep_inventory::sharing::{self, asked_path, negotiates, server_address};
use skep_plan::cluster::{ClusterView, Finding, Host};
use skep_plan::plan::{Action, PhaseName, Plan};

use crate::trial::{Volume, VolumeTrouble};
use crate::volumes::volume_options;

/// The versions to try with a NAS, best first.
const VERSIONS: [&str; 4] = ["4.2", "4.1", "4.0", "3"];

/// Why a node cannot mount a share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// The server lacks the version.
    Version,
    /// The server does not let the node in.
    Denied,
    /// The server shows the node no such path. NFS 4 also says that to a client that it does not let in.
    NoPath,
    /// The server was not reached, or the mount failed for this other reason.
    Other(String),
    /// The node cannot try it: its kernel has no NFS, or skep lacks the rights.
    Untried,
}

/// The trial of one share on one node.
#[derive(Debug)]
pub struct Trial<'i> {
    /// The share.
    pub share: &'i Share,
    /// The mounts that are still to be tried, the next one last.
    attempts: Vec<Volume>,
    /// The version that has worked, or the obstacle that says the most.
    pub result: Result<String, Obstacle>,
}

impl<'i> Trial<'i> {
    /// A trial that has not begun.
    pub fn of(share: &'i Share, inventory: &Inventory) -> Self {
        let own = volume_options(share, inventory);
        let mut all = vec![own.clone()];
        if negotiates(share) {
            all = VERSIONS.iter().rev().map(|version| with_version(&own, version)).collect();
        }
        let attempt = |options: String| {
            Some(Volume {
                name: format!("skep-trial-{}", share.name),
                kind: "nfs".to_owned(),
                // Locks of version 3 need programs that a new node does not have yet.
                options: format!("{options},nolock"),
                // The kernel may keep this name for the real mount.
                device: format!(
                    "{}:{}",
                    server_address(inventory, share),
                    asked_path(share, inventory)?.display()
                ),
            })
        };
        Self {
            share,
            attempts: all.into_iter().filter_map(attempt).collect(),
            result: Err(Obstacle::Untried),
        }
    }

    /// The mount to try next. None if the trial is over.
    pub fn next_attempt(&self) -> Option<&Volume> {
        self.attempts.last()
    }

    /// Takes the result of the next attempt from the faults of [`crate::trial::faults`].
    pub fn record(&mut self, faults: &BTreeSet<(Volume, VolumeTrouble)>) {
        let Some(attempt) = self.attempts.pop() else { return };
        let mut own = faults.iter().filter(|(volume, _)| *volume == attempt);
        let Some(obstacle) = own.find_map(|(_, trouble)| Obstacle::of(trouble)) else {
            self.attempts.clear();
            self.result =
                Ok(skep_inventory::nfs_options::version(&attempt.options).unwrap_or_default().to_owned());
            return;
        };
        if matches!(obstacle, Obstacle::Other(_) | Obstacle::Untried) {
            self.attempts.clear();
        }
        if matches!(self.result, Err(Obstacle::Untried | Obstacle::Version)) || obstacle == Obstacle::Denied {
            self.result = Err(obstacle);
        }
    }

    /// The error if the node cannot mount the share.
    pub fn finding(&self, node: &NodeName, inventory: &Inventory) -> Option<Finding> {
        let Share { name, server, .. } = self.share;
        let path = asked_path(self.share, inventory)?;
        let path = path.display();
        let address = inventory.node(node).map(sharing::reached_at)?;
        let is_nas = self.share.elsewhere.is_some();
        let allow = if is_nas {
            format!(
                "on the NAS, allow {address} in the NFS permissions of {path}; behind NAT, also allow non-privileged ports"
            )
        } else {
            format!(
                "add {address} to the `clients` of the share; behind NAT, also add `insecure` to its `options`"
            )
        };
        let (cause, help) = match self.result.as_ref().err()? {
            Obstacle::Untried => return None,
            Obstacle::Denied => (format!("{server} does not let it in"), allow),
            Obstacle::NoPath if is_nas => {
                (format!("{server} shows it no {path}"), format!("correct the path in `from`; or {allow}"))
            }
            Obstacle::NoPath => (format!("{server} shows it no {path}"), allow),
            Obstacle::Version => {
                (format!("{server} lacks its version of NFS"), self.help_with_version().to_owned())
            }
            Obstacle::Other(reason) => (
                reason.clone(),
                format!(
                    "check that {server} is on and serves NFS, and that no firewall blocks its TCP port 2049"
                ),
            ),
        };
        let finding = Finding::of(node, format!("{node} cannot mount the share `{name}`: {cause}"), help);
        Some(finding.seen(format!("a trial mount of {server}:{path}"), "it has failed"))
    }

    fn help_with_version(&self) -> &'static str {
        match &self.share.elsewhere {
            Some(_) if negotiates(self.share) => "switch on NFS 4 or 3 in the settings of the NAS",
            Some(_) => {
                "remove `vers=` from the `options` of the share's `mount`; skep then uses the highest version of the NAS"
            }
            None => {
                "switch it on in /etc/nfs.conf on the server, or write another `vers=` in the `options` of the share's `mount`"
            }
        }
    }
}

impl Obstacle {
    /// Reads the words of mount(8). None if the volume was mounted.
    fn of(trouble: &VolumeTrouble) -> Option<Self> {
        let reason = match trouble {
            VolumeTrouble::Other => return None,
            VolumeTrouble::NoDirectory => return Some(Self::NoPath),
            VolumeTrouble::Mount(reason) => reason,
        };
        let says = |words: &[&str]| words.iter().any(|words| reason.to_lowercase().contains(words));
        Some(if says(&["unknown filesystem type", "no such device", "unshare", "must be superuser"]) {
            Self::Untried
        } else if says(&["protocol not supported"]) {
            Self::Version
        } else if says(&["permission denied", "not permitted"]) {
            Self::Denied
        } else {
            Self::Other(reason.clone())
        })
    }
}

/// Mount options with another version of NFS, in the place of the old one.
pub(crate) fn with_version(text: &str, version: &str) -> String {
    let wanted = format!("vers={version}");
    let replaced =
        options(text).map(|option| if version_of(option).is_some() { wanted.as_str() } else { option });
    Vec::from_iter(replaced).join(",")
}

/// The NFS shares that a node should be able to mount and does not have, if their servers are ready. A server whose exports the
/// plan changes is not.
pub fn missing_on<'v>(view: &ClusterView<'v>, plan: &Plan, node: &NodeName, host: &Host) -> Vec<&'v Share> {
    let is_ready = |share: &Share| {
        let changes =
            plan.steps().any(|(phase, step)| phase == PhaseName::Exports && step.node == share.server);
        let serves = |server: &Host| {
            server.exports().is_some_and(|now| now.served.iter().any(|it| it.path == share.path))
        };
        share.elsewhere.is_some() || (!changes && view.hosts.get(&share.server).is_some_and(serves))
    };
    let lacks = |share: &Share| match &share.mount {
        Some(mount) => {
            mount.on.contains(node)
                && host.facts.surroundings.hardware.shares.iter().all(|own| own.at != mount.at)
        }
        // Its server may be closed to itself, and needs it only if a task runs there.
        None => share.server != *node,
    };
    view.inventory.shares.iter().filter(|share| !share.is_smb() && lacks(share) && is_ready(share)).collect()
}

/// The names of the NFS shares whose exports, directories or mounts a plan changes.
pub fn changed_by(plan: &Plan, inventory: &Inventory) -> BTreeSet<String> {
    let changes = |share: &&Share| {
        plan.steps().any(|(phase, step)| match &step.action {
            Action::Change(Change::Mount(change)) => {
                share.mount.as_ref().is_some_and(|mount| mount.at == change.at)
            }
            Action::Change(_) => phase == PhaseName::Exports && step.node == share.server,
            _ => false,
        })
    };
    inventory
        .shares
        .iter()
        .filter(|share| !share.is_smb())
        .filter(changes)
        .map(|share| share.name.clone())
        .collect()
}

#[cfg(test)]
mod tests {
    use skep_inventory::Surroundings;

    use super::*;

    /// Tries a NAS that gives these answers in turn. Returns the version, or the message with its help.
    fn tried(options: &str, answers: &[&str]) -> Result<String, String> {
        let text = format!(
            "nodes: {{n1: {{address: 10.0.0.1, role: manager}}}}\n\
             shares: {{m: {{from: 'nas:/m', mount: {{at: /mnt/m, options: [{options}]}}}}}}"
        );
        let inventory = skep_inventory::read("c.yml".as_ref(), &text, &Surroundings::of("c.yml".as_ref()))
            .unwrap()
            .inventory;
        let mut trial = Trial::of(&inventory.shares[0], &inventory);
        for answer in answers {
            let attempt = trial.next_attempt().expect("it goes on").clone();
            let fault = (!answer.is_empty()).then(|| (attempt, VolumeTrouble::Mount((*answer).to_owned())));
            trial.record(&BTreeSet::from_iter(fault));
        }
        assert_eq!(trial.next_attempt(), None);
        let said = trial.finding(&"n1".into(), &inventory).map(|it| format!("{}; {}", it.message, it.help()));
        trial.result.map_err(|_| said.unwrap_or_default())
    }

    const OLD: &str = "Protocol not supported";

    #[test]
    fn the_highest_version_of_a_nas_is_taken() {
        assert_eq!(tried("", &[""]).unwrap(), "4.2");
        assert_eq!(tried("soft", &[OLD, ""]).unwrap(), "4.1");
        assert_eq!(tried("", &[OLD, OLD, OLD, ""]).unwrap(), "3");
        assert_eq!(tried("vers=3", &[""]).unwrap(), "3");
    }

    #[test]
    fn advice_names_the_settings_of_the_nas() {
        let denied = "permission denied";
        for (options, answers, words) in [
            (
                "",
                &[OLD, denied, denied, "Connection refused"][..],
                "on the NAS, allow 10.0.0.1 in the NFS permissions of /m",
            ),
            ("", &[OLD; 4], "switch on NFS 4 or 3"),
            ("vers=4.2", &[OLD], "remove `vers=`"),
            ("", &["No route to host"], "No route to host; check that nas is on"),
        ] {
            let said = tried(options, answers).unwrap_err();
            assert!(said.contains(words), "{said}");
        }
        assert_eq!(tried("", &["unknown filesystem type 'nfs'"]), Err(String::new()));
    }
}
