//! Reboots a host, and waits for it. Only a new boot ID proves a reboot, because a connection can end for many reasons.

use std::time::Duration;

use skep_agent::host::Fault;
use skep_agent::resource::{Change, Key, Observed, Receipt, reboot};
use skep_agent::wire::{Answer, Body};
use skep_inventory::model::NodeName;
use skep_wait::Wait;

use super::Executor;
use super::recover::observe;
use crate::fleet::{HostSession, SessionError};

/// How long a host may take to shut down. systemd gives each service 90 s to stop.
const GOING_DOWN: Duration = Duration::from_secs(180);

/// The pause between two checks of a host that has not shut down yet.
const PAUSE: Duration = Duration::from_secs(1);

impl Executor<'_> {
    /// Reboots a host. Waits until the host, its engine and its swarm membership are back.
    pub(super) async fn reboot(&self, node: &NodeName, change: &reboot::Desired) -> Result<Receipt, Fault> {
        let session = self.session(node)?;
        session.back().await?;
        let member = self.swarm.before_restart(node).await;
        if member.is_some() && self.is_only_manager(node) {
            // Without this, the overlay networks only come back later.
            let _ = session.output_of(include_str!("reboot/no_farewell.sh"), 1000).await;
        }
        let body = Body::apply(Change::Reboot(change.clone()), session.next_step());

        match session.request(body, self.reporter(node)).await {
            // The host may shut down before its answer arrives.
            Ok(Answer::Applied(_)) | Err(SessionError::Gone { .. }) => {}
            Ok(other) => return Err(session.unexpected(other).into()),
            Err(error) => return Err(error.into()),
        }
        self.await_reboot(session, &change.boot_id).await?;
        if change.engine {
            self.swarm.await_engine(node).await;
            if !self.awaits_rejoin(node).await {
                self.await_rebooted_member(node, member.as_deref()).await?;
            }
        }
        Ok(Receipt::Reboot(change.clone()))
    }

    fn is_only_manager(&self, node: &NodeName) -> bool {
        self.inventory.nodes.len() > 1 && self.inventory.managers().map(|manager| &manager.name).eq([node])
    }

    /// The managers may keep a member as down although its engine has come back. It gets no tasks then, and its containers
    /// have only just started, so a restart of that engine costs little.
    async fn await_rebooted_member(&self, node: &NodeName, member: Option<&str>) -> Result<(), Fault> {
        let Err(fault) = self.await_member(node, member).await else { return Ok(()) };
        let is_active = self.in_the_swarm([node.clone()].into()).await.contains(node);
        match member {
            Some(id) if is_active && !self.stop.is_asked() => Box::pin(self.restart_engine(node, id)).await,
            _ => Err(fault),
        }
    }

    /// Waits until the host reports a boot ID other than `before`.
    async fn await_reboot(&self, session: &HostSession, before: &str) -> Result<(), Fault> {
        let mut wait = Wait::new(format!("{} to reboot", session.node()), GOING_DOWN).every(PAUSE);
        loop {
            match boot_id(session).await {
                Ok(now) if now != before => return Ok(()),
                // The host still runs, or was reached again before it shut down.
                Ok(_) if wait.goes_on().await => {}
                Ok(_) => return Err(not_rebooted(session.node())),
                Err(SessionError::Gone { .. }) => self.back(session).await?,
                Err(error) => return Err(error.into()),
            }
        }
    }
}

async fn boot_id(session: &HostSession) -> Result<String, SessionError> {
    match observe(session, Key::Reboot(())).await? {
        Some(Observed::Reboot(observed)) => Ok(observed.boot_id),
        _ => Err(SessionError::Unexpected { node: session.node().to_string() }),
    }
}

fn not_rebooted(node: &NodeName) -> Fault {
    let seconds = GOING_DOWN.as_secs();
    Fault::new(node, format!("has not rebooted {seconds} s after the command"))
        .help("run `systemctl list-jobs` on the host to see why, then run the same command again")
}
