//! Gives the swarm a leader if the lost nodes have cost its quorum.

use std::path::PathBuf;

use clap::Args;
use skep_event::part::Intention;
use skep_inventory::sharing::{reached_at, served};
use skep_plan::absent::Comeback;
use skep_plan::cluster::{ClusterView, Finding};
use skep_plan::loss::Reassignment;
use skep_plan::loss::swarm::{self, Left};
use skep_plan::new_server::old_share;
use skep_plan::plan::Plan;
use skep_plan::plan::swarm::rescue;
use skep_volumes::Catalog;

use super::{stop_and_copy, swarm_backup};
use crate::run::commands::backup::file::Backup;
use crate::run::failure::Failure;
use crate::run::stages::shares;
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{Run, execute, settle, swarm_lock};

// The options that say where the swarm comes from.
#[derive(Debug, Args)]
pub(super) struct SwarmSource {
    /// If no manager is left: the backup of the swarm [default: the newest one that skep knows]
    #[arg(long, value_name = "FILE")]
    pub(super) backup: Option<PathBuf>,
    /// The file with the private key, if that backup is encrypted for a key
    #[arg(long, short = 'k', value_name = "FILE")]
    pub(super) identity: Option<PathBuf>,
    /// If no manager is left: make a new swarm from the inventory, although there is a backup
    #[arg(long, conflicts_with_all = ["backup", "identity"])]
    pub(super) new_swarm: bool,
}

/// Where the leader of the swarm comes from.
pub(super) enum Leader {
    Present,
    /// From the state of a manager.
    Recover,
    Restore(Box<Backup>),
    NewSwarm,
}

impl Leader {
    /// Chooses the leader. None if the run is refused.
    pub(super) async fn choose(
        flow: &mut Workflow<'_>,
        source: &SwarmSource,
        catalog: &Catalog,
        reassignment: &Reassignment,
    ) -> Result<Option<Self>, Failure> {
        let view = flow.view();
        let leader = match swarm::left(&view, &flow.run.policy.given_up) {
            Ok(Left::Quorum) => Self::Present,
            Ok(Left::Minority) => Self::Recover,
            Ok(Left::Workers) if source.new_swarm => Self::NewSwarm,
            Ok(Left::Workers) => {
                let opened = swarm_backup::open_newest(
                    flow.connections(),
                    catalog,
                    source.backup.as_deref(),
                    source.identity.as_ref(),
                )
                .await;
                let help = "a backup for a key needs `--identity KEYFILE`, and any other its passphrase; `--new-swarm` goes on without the backup of the swarm";
                opened
                    .map_err(|failure| failure.help(help))?
                    .map_or(Self::NewSwarm, |backup| Self::Restore(backup.into()))
            }
            Err(refusal) => {
                flow.refuse(refusal);
                return Ok(None);
            }
        };
        // A manager that still answers changes these plans when it stops.
        let refusals = leader.plan(&view, &flow.run, reassignment).refusals;
        if refusals.is_empty() || !stop_and_copy::working(&view, &flow.run.policy.given_up).is_empty() {
            return Ok(Some(leader));
        }
        flow.show(&Plan::refused(refusals));
        Ok(None)
    }

    pub(super) fn comeback(&self) -> Comeback {
        match self {
            Self::Present => Comeback::Undisturbed,
            Self::Recover => Comeback::Restarted,
            Self::Restore(_) | Self::NewSwarm => Comeback::FromFiles,
        }
    }

    /// The line of the plan that brings this leader, and what the swarm lacks afterwards.
    pub(super) fn described(&self, reassignment: &Reassignment) -> Option<(Intention, Finding)> {
        let (title, message, help) = match self {
            Self::Present => return None,
            Self::Recover => (
                "start the swarm again from the state of a manager; all containers restart".to_owned(),
                "changes of the swarm's last moments are lost if only the lost managers had them",
                "switch one of those on instead if you can",
            ),
            Self::Restore(backup) => (
                format!(
                    "start the swarm of the backup of {:.10}; all containers restart",
                    backup.manifest.made
                ),
                "the swarm lacks what was made or stopped by hand since its backup, and has the unlock key of that time",
                "volumes and images stay on their nodes",
            ),
            Self::NewSwarm => (
                "make a new swarm; all containers restart".to_owned(),
                "the new swarm lacks what is not in your files: other stacks, secrets, networks and labels made by hand, the lock, and the data in anonymous volumes; services that you have stopped start again, and tags get their newest images",
                "named volumes and images stay on their nodes; with a file of `skep swarm backup`, add `--backup FILE`",
            ),
        };
        Some((
            Intention::new("swarm", reassignment.managers[..1].to_vec(), title),
            Finding::warning(message).remedy(help),
        ))
    }

    /// The nodes first let go of the lost shares, because an engine cannot stop while a container hangs.
    pub(super) async fn carry_out(
        &self,
        flow: &mut Workflow<'_>,
        reassignment: &Reassignment,
    ) -> Result<(), Failure> {
        if !flow.is_well() {
            return Ok(());
        }
        for node in flow.run.nodes(|node| flow.run.policy.given_up.contains(node)) {
            for share in served(flow.run.inventory, &node.name) {
                shares::release(flow.connections(), &old_share(&flow.view(), share, [reached_at(&node)]))
                    .await?;
            }
        }
        let plan = self.plan(&flow.view(), &flow.run, reassignment);
        match self {
            Self::Present => return Ok(()),
            Self::NewSwarm => _ = execute::part(flow, plan).await,
            Self::Recover => {
                if let Some(plan) =
                    execute::propose(flow, DO_THIS, |_| Plan { warnings: Vec::new(), ..plan }).await
                {
                    swarm_lock::execute_unlocked(flow, &plan).await?;
                }
            }
            Self::Restore(backup) => {
                // The workers look for their manager at its old address, so they join again.
                let workers = swarm::set_aside(&flow.view(), |node| *node != reassignment.managers[0]);
                execute::part(flow, workers).await;
                swarm_backup::start(flow, backup, &backup.manifest, &reassignment.managers[0]).await?;
            }
        }
        flow.look_again().await;
        if flow.is_well() && !matches!(self, Self::NewSwarm) {
            settle::await_leader(flow).await;
        }
        Ok(())
    }

    fn plan(&self, view: &ClusterView<'_>, run: &Run<'_>, reassignment: &Reassignment) -> Plan {
        match self {
            Self::Present => Plan::default(),
            Self::Recover => rescue::recover(view, &run.policy.given_up.iter().cloned().collect()),
            Self::Restore(backup) => rescue::restore(
                view,
                &backup.manifest,
                backup.unlock_key.is_some(),
                &reassignment.managers[0],
            ),
            Self::NewSwarm => swarm::set_aside(view, |node| !run.policy.given_up.contains(node)),
        }
    }
}
