//! The commands that make a run.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The command of a run. In events and messages it is written as the user types it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "each is described by its `--help`")]
pub enum Command {
    Up,
    Plan,
    Status,
    Audit,
    Ssh,
    Undo,
    #[serde(rename = "undo --plan")]
    UndoPlan,
    Upgrade,
    #[serde(rename = "upgrade --plan")]
    UpgradePlan,
    Shutdown,
    Start,
    #[serde(rename = "node add")]
    NodeAdd,
    #[serde(rename = "node rm")]
    NodeRm,
    #[serde(rename = "node replace")]
    NodeReplace,
    #[serde(rename = "node promote")]
    NodePromote,
    #[serde(rename = "node demote")]
    NodeDemote,
    #[serde(rename = "node drain")]
    NodeDrain,
    #[serde(rename = "node activate")]
    NodeActivate,
    #[serde(rename = "node reboot")]
    NodeReboot,
    #[serde(rename = "swarm leave")]
    SwarmLeave,
    #[serde(rename = "swarm lock")]
    SwarmLock,
    #[serde(rename = "swarm unlock")]
    SwarmUnlock,
    #[serde(rename = "swarm rotate-tokens")]
    SwarmRotateTokens,
    #[serde(rename = "swarm rotate-ca")]
    SwarmRotateCa,
    #[serde(rename = "swarm backup")]
    SwarmBackup,
    #[serde(rename = "swarm restore")]
    SwarmRestore,
    #[serde(rename = "swarm recover")]
    SwarmRecover,
    #[serde(rename = "stack deploy")]
    StackDeploy,
    #[serde(rename = "stack diff")]
    StackDiff,
    #[serde(rename = "stack rm")]
    StackRm,
    #[serde(rename = "stack ls")]
    StackLs,
    #[serde(rename = "stack ps")]
    StackPs,
    #[serde(rename = "stack logs")]
    StackLogs,
    #[serde(rename = "stack exec")]
    StackExec,
    #[serde(rename = "stack spread")]
    StackSpread,
    #[serde(rename = "stack rollback")]
    StackRollback,
    #[serde(rename = "stack restart")]
    StackRestart,
    #[serde(rename = "stack recreate-volumes")]
    StackRecreateVolumes,
    #[serde(rename = "volume ls")]
    VolumeLs,
    #[serde(rename = "volume backup")]
    VolumeBackup,
    #[serde(rename = "volume restore")]
    VolumeRestore,
    #[serde(rename = "volume move")]
    VolumeMove,
    #[serde(rename = "volume use")]
    VolumeUse,
    #[serde(rename = "volume repair")]
    VolumeRepair,
    #[serde(rename = "image push")]
    ImagePush,
    #[serde(rename = "image rm")]
    ImageRm,
    #[serde(rename = "image ls")]
    ImageLs,
    #[serde(rename = "image prune")]
    ImagePrune,
    #[serde(rename = "node away")]
    NodeAway,
    #[serde(rename = "node lost")]
    NodeLost,
    #[serde(rename = "stack start")]
    StackStart,
    #[serde(rename = "stack stop")]
    StackStop,
    #[serde(rename = "volume rm")]
    VolumeRm,
    Bundle,
    Outdated,
    Serve,
    /// A command in the journal of another version of skep.
    #[serde(untagged)]
    Other(String),
}

use Command::*;

impl Command {
    /// Whether it makes the hosts as the inventory says, or shows how it would.
    pub fn follows_inventory(&self) -> bool {
        matches!(self, Plan | Up | NodeAdd | NodePromote | NodeDemote | NodeReplace | NodeLost)
    }

    /// Whether its result is a plan.
    pub fn only_plans(&self) -> bool {
        matches!(self, Plan | UndoPlan | UpgradePlan | StackDiff)
    }

    /// Whether one more node can run tasks afterwards.
    pub fn makes_room(&self) -> bool {
        matches!(self, NodeActivate | NodeAdd | NodeReplace | NodeReboot)
    }

    /// Whether `--limit` chooses its nodes. Other commands name them, or mean all.
    pub fn heeds_limit(&self) -> bool {
        matches!(
            self,
            Up | Plan
                | Status
                | Audit
                | Undo
                | Upgrade
                | UpgradePlan
                | StackRecreateVolumes
                | VolumeBackup
                | VolumeRepair
                | ImageLs
                | ImagePrune
                | Bundle
        )
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_stored_and_shown_as_typed_even_if_unknown() {
        for (command, typed) in
            [(Up, "up"), (UndoPlan, "undo --plan"), (Other("node polish".into()), "node polish")]
        {
            assert_eq!(command.to_string(), typed);
            assert_eq!(serde_json::to_value(&command).unwrap(), typed);
            assert_eq!(serde_json::from_value::<Command>(typed.into()).unwrap(), command);
        }
    }
}
