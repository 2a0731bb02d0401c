//! Gives the swarm a leader if the lost nodes have cost its quorum.

use skep_event::part::Intention;
use skep_inventory::sharing::{reached_at, served};
use skep_plan::cluster::{ClusterView, Finding};
use skep_plan::loss::Succession;
use skep_plan::loss::swarm::{self, Left};
use skep_plan::new_server::old_share;
use skep_plan::plan::Plan;
use skep_plan::plan::swarm::rescue;
use skep_volumes::Catalog;

use super::{Arguments, last_copy};
use crate::run::commands::backup::{self, file::Backup};
use crate::run::failure::Failure;
use crate::run::nodes::settle;
use crate::run::stages::shares;
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{Run, execute};

/// How the swarm goes on.
pub(super) enum Rescue {
    NotNeeded,
    /// From the state of a manager.
    Recover,
    Restore(Box<Backup>),
    NewSwarm,
}

impl Rescue {
    /// None if the run is refused.
    pub(super) async fn choose(
        flow: &mut Workflow<'_>,
        arguments: &Arguments,
        catalog: &Catalog,
        succession: &Succession,
    ) -> Result<Option<Self>, Failure> {
        let view = flow.view();
        let rescue = match swarm::left(&view, &flow.run.lost) {
            Ok(Left::Quorum) => Self::NotNeeded,
            Ok(Left::Minority) => Self::Recover,
            Ok(Left::Workers) if arguments.new_swarm => Self::NewSwarm,
            Ok(Left::Workers) => {
                let opened = backup::open_newest(
                    flow.connections(),
                    catalog,
                    arguments.backup.as_deref(),
                    arguments.identity.as_ref(),
                )
                .await;
                let help = "a backup for a key needs `--identity KEYFILE`, and any other its passphrase; `--new-swarm` goes on without the backup of the swarm";
                opened
                    .map_err(|failure| failure.help(help))?
                    .map_or(Self::NewSwarm, |backup| Self::Restore(backup.into()))
            }
            Err(refusal) => {
                flow.show(&Plan::refused(vec![refusal]));
                return Ok(None);
            }
        };
        // A manager that still answers changes these plans when it stops.
        let refusals = rescue.plan(&view, &flow.run, succession).refusals;
        if refusals.is_empty() || !last_copy::working(&view, &flow.run.lost).is_empty() {
            return Ok(Some(rescue));
        }
        flow.show(&Plan::refused(refusals));
        Ok(None)
    }

    /// Its line in the plan, and what the swarm lacks afterwards.
    pub(super) fn described(&self, succession: &Succession) -> Option<(Intention, Finding)> {
        let (title, message, help) = match self {
            Self::NotNeeded => return None,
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
            Intention::new("swarm", succession.managers[..1].to_vec(), title),
            Finding::warning(message).remedy(help),
        ))
    }

    /// The nodes first let go of the lost shares, because an engine cannot stop while a container hangs.
    pub(super) async fn carry_out(
        &self,
        flow: &mut Workflow<'_>,
        succession: &Succession,
    ) -> Result<(), Failure> {
        if !flow.is_well() {
            return Ok(());
        }
        for node in flow.run.nodes(|node| flow.run.lost.contains(node)) {
            for share in served(flow.run.inventory, &node.name) {
                shares::release(flow.connections(), &old_share(&flow.view(), share, [reached_at(&node)]))
                    .await?;
            }
        }
        let plan = self.plan(&flow.view(), &flow.run, succession);
        match self {
            Self::NotNeeded => return Ok(()),
            Self::NewSwarm => _ = execute::part(flow, plan).await,
            Self::Recover => {
                if let Some(plan) =
                    execute::propose(flow, DO_THIS, |_| Plan { warnings: Vec::new(), ..plan }).await
                {
                    backup::execute_unlocked(flow, &plan).await?;
                }
            }
            Self::Restore(backup) => {
                // The workers look for their manager at its old address, so they join again.
                let workers = swarm::set_aside(&flow.view(), |node| *node != succession.managers[0]);
                execute::part(flow, workers).await;
                backup::start(flow, backup, &backup.manifest, &succession.managers[0]).await?;
            }
        }
        flow.look_again().await;
        if flow.is_well() && !matches!(self, Self::NewSwarm) {
            settle::await_leader(flow).await;
        }
        Ok(())
    }

    fn plan(&self, view: &ClusterView<'_>, run: &Run<'_>, succession: &Succession) -> Plan {
        match self {
            Self::NotNeeded => Plan::default(),
            Self::Recover => rescue::recover(view, &run.lost.iter().cloned().collect()),
            Self::Restore(backup) => {
                rescue::restore(view, &backup.manifest, backup.unlock_key.is_some(), &succession.managers[0])
            }
            Self::NewSwarm => swarm::set_aside(view, |node| !run.lost.contains(node)),
        }
    }
}
