//! Asks the server of a share whether a node may mount it, and with which version of NFS. The question is a real mount, which no
//! other process sees. So host names, netmasks and options of the server need no rules here.

use std::collections::BTreeSet;

use skep_agent::resource::Change;
use skep_inventory::model::{Inventory, NodeName, Share};
use skep_inventory::nfs_options::{options, version, version_of};
use skep_inventory::sharing::{self, asked_path, negotiates, server_address};
use skep_plan::cluster::{ClusterView, Finding, Host};
use skep_plan::plan::{Action, PhaseName, Plan};

use crate::trial::{Volume, VolumeTrouble};
use crate::volumes::volume_options;

/// The versions to try with a NAS, best first. They compare as text.
pub const VERSIONS: [&str; 4] = ["4.2", "4.1", "4.0", "3"];

/// Why a node cannot mount a share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// The server lacks the version.
    Version,
    /// The node's kernel lacks the version, or does not know another option. It answers both with `EINVAL`.
    Kernel,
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

    /// Leaves out the versions above this one.
    #[must_use]
    pub fn at_most(mut self, highest: &str) -> Self {
        self.attempts.retain(|attempt| version(&attempt.options) <= Some(highest));
        self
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
            self.result = Ok(version(&attempt.options).unwrap_or_default().to_owned());
            return;
        };
        if matches!(obstacle, Obstacle::Other(_) | Obstacle::Untried) {
            self.attempts.clear();
        }
        let says_more = match &self.result {
            Err(Obstacle::Untried | Obstacle::Kernel) => true,
            Err(Obstacle::Version) => obstacle != Obstacle::Kernel,
            _ => obstacle == Obstacle::Denied,
        };
        if says_more {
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
            Obstacle::Kernel => (
                "its kernel rejects the version of NFS, or another option".to_owned(),
                self.help_with_kernel().to_owned(),
            ),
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

    fn help_with_kernel(&self) -> &'static str {
        if negotiates(self.share) {
            "check the `options` of the share's `mount`; `dmesg` on the node names a wrong one"
        } else {
            "if the kernel has only NFS 4.0, write `vers=4.0` in the `options` of the share's `mount`; `dmesg` on the node names a wrong option"
        }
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
        } else if is_rejected_by_kernel(reason) {
            Self::Kernel
        } else if says(&["permission denied", "not permitted"]) {
            Self::Denied
        } else {
            Self::Other(reason.clone())
        })
    }
}

/// Whether this is how mount(8) reports `EINVAL`.
pub(crate) fn is_rejected_by_kernel(reason: &str) -> bool {
    ["bad option", "invalid argument"].iter().any(|words| reason.to_lowercase().contains(words))
}

/// What the trials of one share on several nodes say about a version for all of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommonVersion {
    /// Each node that can mount the share has taken this version.
    Found(String),
    /// The nodes differ, and must try again from this version down. A kernel with a higher version may lack this one.
    AtMost(String),
    /// No node can mount the share.
    Unmounted,
    /// No node can mount the share, and other nodes would fail too.
    Unreachable,
}

impl CommonVersion {
    /// Compares trials that are over.
    pub fn of(trials: &[Trial<'_>]) -> Self {
        let mut taken = BTreeSet::from_iter(trials.iter().filter_map(|trial| trial.result.clone().ok()));
        let is_unreachable = trials.iter().any(|trial| matches!(trial.result, Err(Obstacle::Other(_))));
        match taken.pop_first() {
            Some(only) if taken.is_empty() => Self::Found(only),
            Some(lowest) => Self::AtMost(lowest),
            None if is_unreachable => Self::Unreachable,
            None => Self::Unmounted,
        }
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

    fn inventory(options: &str) -> Inventory {
        let text = format!(
            "nodes: {{n1: {{address: 10.0.0.1, role: manager}}}}\n\
             shares: {{m: {{from: 'nas:/m', mount: {{at: /mnt/m, options: [{options}]}}}}}}"
        );
        skep_inventory::read("c.yml".as_ref(), &text, &Surroundings::of("c.yml".as_ref())).unwrap().inventory
    }

    /// Tries a NAS that gives these answers in turn. Returns the version, or the message with its help.
    fn tried(options: &str, answers: &[&str]) -> Result<String, String> {
        let inventory = inventory(options);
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
    const EINVAL: &str = "bad option; for several filesystems (e.g. nfs, cifs) you might need a /sbin/mount.<type> helper program";

    #[test]
    fn a_kernel_with_only_4_0_gets_that_version() {
        assert_eq!(tried("", &[EINVAL, "Invalid argument", ""]).unwrap(), "4.0");
    }

    #[test]
    fn nodes_find_a_version_that_all_have() {
        use CommonVersion::{AtMost, Found, Unmounted};
        let inventory = inventory("");
        let on_kernel = |versions: &str, highest: &str| {
            let mut trial = Trial::of(&inventory.shares[0], &inventory).at_most(highest);
            while let Some(attempt) = trial.next_attempt().cloned() {
                let has_it = versions.split(' ').any(|own| version(&attempt.options) == Some(own));
                let fault = (!has_it).then(|| (attempt, VolumeTrouble::Mount(EINVAL.to_owned())));
                trial.record(&BTreeSet::from_iter(fault));
            }
            trial
        };
        for (kernels, highest, expected) in [
            (["4.2 4.0", "4.2"], "4.2", Found("4.2".into())),
            (["4.2 4.0", "4.0"], "4.2", AtMost("4.0".into())),
            (["4.2 4.0", "4.0"], "4.0", Found("4.0".into())),
            (["4.2 3", "4.0 3"], "4.0", AtMost("3".into())),
            (["", "4.1"], "4.2", Found("4.1".into())),
            (["", ""], "4.2", Unmounted),
        ] {
            let trials = kernels.map(|versions| on_kernel(versions, highest));
            assert_eq!(CommonVersion::of(&trials), expected, "{kernels:?} from {highest}");
        }
    }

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
            ("", &[EINVAL, EINVAL, OLD, EINVAL], "switch on NFS 4 or 3"),
            ("", &[EINVAL, EINVAL, denied, OLD], "on the NAS, allow 10.0.0.1"),
            ("", &[EINVAL; 4], "or another option; check the `options`"),
            ("vers=4.2", &[OLD], "remove `vers=`"),
            ("vers=4.2", &[EINVAL], "write `vers=4.0`"),
            ("", &["No route to host"], "No route to host; check that nas is on"),
        ] {
            let said = tried(options, answers).unwrap_err();
            assert!(said.contains(words), "{said}");
        }
        assert_eq!(tried("", &["unknown filesystem type 'nfs'"]), Err(String::new()));
    }
}
