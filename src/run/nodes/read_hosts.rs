//! Reads the state of the hosts. If the run may change them, it takes their run locks first.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use skep_agent::host::{Fault, locked};
use skep_agent::resource::Key;
use skep_agent::wire::{Claim, LockOwner};
use skep_event::Event;
use skep_exec::fleet::{self, HostSession, Locked, SessionError};
use skep_inventory::model::{Inventory, Node, NodeName};
use skep_plan::away;
use skep_plan::cluster::Host;
use skep_plan::cluster::open_hosts::needs_keys;
use skep_plan::plan::desire;
use skep_wait::Wait;

use crate::run::console::ask;
use crate::run::failure::Failure;
use crate::run::nodes::outdated::outdated_hosts;
use crate::run::nodes::{booting, concurrent_runs, placed_files};
use crate::run::policy::Depth;
use crate::run::{Fleet, Run, Unobserved};

/// How long skep waits for a machine that should be off.
pub(crate) const GLANCE: Duration = Duration::from_millis(150);

/// What was seen of the hosts so far.
#[derive(Default)]
struct Readings {
    fleet: Fleet,
    looked_at: BTreeMap<NodeName, Instant>,
    /// The hosts whose state could not be read, with the reason.
    missed: BTreeMap<NodeName, Unobserved>,
}

impl<'a> Run<'a> {
    pub(crate) async fn look(&self, lock: bool) -> Result<Fleet, Failure> {
        let mut look = Readings::default();
        self.look_until_free(lock, &mut look).await?;
        let off_on_purpose = away::off(&self.view(&look.fleet));
        let is_silent = |name: &NodeName| look.missed.get(name).is_some_and(|why| why.obstacle().is_none());
        let away = self.away.get_or_init(|| off_on_purpose.into_iter().filter(is_silent).collect());
        look.fleet.missed_members = &self.missed_members(&look.fleet, &look.missed) - away;
        self.await_booting(lock, &mut look).await?;
        if self.reading.awaits_power && self.common.wait.is_none() {
            self.await_power(lock, &mut look).await?;
        }
        let Readings { mut fleet, looked_at, missed } = look;
        for (name, why) in missed {
            fleet.busy |= matches!(why, Unobserved::Busy(_));
            let (obstacle, fault) = (why.obstacle(), why.fault(&name));
            if !away.contains(&name) {
                (self.sink)(Event::Unreachable { node: name.clone(), fault: fault.clone(), obstacle });
            }
            fleet.unreachable.insert(name, fault);
        }
        let outdated = outdated_hosts(&fleet.hosts, &looked_at, Instant::now());
        self.look_again_at(&mut fleet, |name| outdated.contains(name)).await;
        fleet.history = self.history(&fleet);
        Ok(fleet)
    }

    /// Looks at all nodes. If another run started at the same time and stops for this one, waits until it has.
    async fn look_until_free(&self, lock: bool, look: &mut Readings) -> Result<(), Failure> {
        let options = self.fleet_options();
        let mut nodes = self.nodes(|name| !self.reading.left_out.contains(name));
        let all = nodes.len();
        let mut wait =
            Wait::new("another run to stop", concurrent_runs::GIVING_WAY).every(Duration::from_millis(500));
        loop {
            let busy = self.look_at(&nodes, &options, lock, look).await?;
            let sessions = look.fleet.sessions.keys();
            let gives_way = lock && concurrent_runs::is_ours(sessions, &busy, jiff::Timestamp::now());
            if !gives_way || !wait.goes_on().await {
                let busy = busy.into_iter().map(|(name, owner)| (name, Unobserved::Busy(owner.into())));
                look.missed.extend(busy);
                return Ok(());
            }
            if nodes.len() == all {
                let cause = "another run started at the same time; waiting for it to stop";
                let retrying = |node: NodeName| Event::Retrying { node, cause: cause.to_owned() };
                busy.iter().for_each(|(name, _)| (self.sink)(retrying(name.clone())));
            }
            nodes.retain(|node| busy.iter().any(|(name, _)| *name == node.name));
        }
    }

    /// Waits for members that may be booting. With `--wait`, skep has waited already.
    async fn await_booting(&self, lock: bool, look: &mut Readings) -> Result<(), Failure> {
        let members = &look.fleet.missed_members;
        let booting = self.nodes(|name| {
            members.contains(name) && matches!(look.missed.get(name), Some(Unobserved::Away(_)))
        });
        if booting.is_empty() || self.common.wait.is_some() {
            return Ok(());
        }
        self.try_again(&booting, booting::LIMIT, lock, look).await
    }

    /// Waits until all nodes answer, or the missing ones seem to stay off.
    async fn await_power(&self, lock: bool, look: &mut Readings) -> Result<(), Failure> {
        let mut wait = Wait::new("the nodes to boot", booting::AFTER_POWER_CUT);
        loop {
            let off = self.nodes(|name| {
                matches!(look.missed.get(name), Some(Unobserved::Away(_))) && !self.is_away(name)
            });
            if off.is_empty() || self.has_booted(&look.fleet, &look.looked_at) || !wait.goes_on().await {
                return Ok(());
            }
            self.try_again(&off, 2 * fleet::SILENCE, lock, look).await?;
        }
    }

    async fn try_again(
        &self,
        nodes: &[Node],
        retry_for: Duration,
        lock: bool,
        look: &mut Readings,
    ) -> Result<(), Failure> {
        look.missed.retain(|name, _| nodes.iter().all(|node| node.name != *name));
        let options = fleet::Options { retry_for, ..self.fleet_options() };
        let busy = self.look_at(nodes, &options, lock, look).await?;
        look.missed.extend(busy.into_iter().map(|(name, owner)| (name, Unobserved::Busy(owner.into()))));
        Ok(())
    }

    /// Looks at some nodes for the first time. Returns those that another run is working on.
    async fn look_at(
        &self,
        nodes: &[Node],
        options: &fleet::Options,
        lock: bool,
        look: &mut Readings,
    ) -> Result<Vec<(NodeName, LockOwner)>, Failure> {
        let down = &Mutex::new(BTreeMap::new());
        let survey = |node, session| async move {
            let (name, seen, at) = self.see(node, session, lock).await;
            if let Ok((_, host)) = &seen {
                for node in host.members_that_are_down() {
                    let is_away = away::known_to(host).any(|own| own == node);
                    locked(down).insert(node, if is_away { GLANCE } else { fleet::SILENCE });
                }
            }
            (name, seen, at)
        };
        let limit = |name: &NodeName| locked(down).get(name).copied();
        let surveys =
            skep_exec::connect_unless_silent(nodes, options, Arc::clone(&self.sink), limit, survey).await;
        let mut busy = Vec::new();
        for (name, seen, at) in surveys.map_err(Failure::usage)? {
            if let Err(why) = &seen {
                look.fleet.miss(&name, why.obstacle());
            }
            let may_be_set_up = self.policy.follows_inventory && self.choices.includes(&name);
            match seen {
                Ok((session, host)) => {
                    look.fleet.add(&name, session, host);
                    if may_be_set_up && needs_keys(&self.view(&look.fleet), &name) {
                        look.fleet.add_fresh(&name).await;
                    } else {
                        look.looked_at.insert(name, at);
                    }
                }
                Err(Unobserved::Fresh(_)) if may_be_set_up => look.fleet.add_fresh(&name).await,
                Err(Unobserved::Busy(owner)) => busy.push((name, *owner)),
                Err(why) => drop(look.missed.insert(name, why)),
            }
        }
        Ok(busy)
    }

    /// Tries the node that the user calls lost. Returns why it does not answer, or None if its SSH server does.
    pub(crate) async fn confirm_loss(&self, lost: &NodeName) -> Result<Option<Fault>, Failure> {
        let limit = self.common.connect_timeout.unwrap_or(fleet::SILENCE);
        if let Some(node) = self.inventory.node(lost)
            && fleet::is_silent(node, limit).await
        {
            return Ok(Some(Fault::new(lost, format!("nothing answers at {}", node.address))));
        }
        let mut look = Readings::default();
        self.look_at(&self.nodes(|name| name == lost), &self.fleet_options(), false, &mut look).await?;
        look.fleet.disconnect(lost).await;
        Ok(look.missed.remove(lost).filter(|why| why.obstacle().is_none()).map(|why| why.fault(lost)))
    }

    /// Tries again to reach the hosts that did not answer. Each may take as long as `limit`.
    pub(crate) async fn look_for_missing(
        &self,
        fleet: &mut Fleet,
        limit: Option<Duration>,
        lock: bool,
    ) -> Result<(), Failure> {
        let nodes = self.nodes(|name| !fleet.hosts.contains_key(name));
        let options = fleet::Options { connect_timeout: limit, ..self.fleet_options() };
        let mut look = Readings { fleet: std::mem::take(fleet), ..Readings::default() };
        let busy = self.look_at(&nodes, &options, lock, &mut look).await;
        *fleet = look.fleet;
        busy?;
        fleet.unreachable.retain(|name, _| !fleet.hosts.contains_key(name));
        fleet.unreachable.extend(look.missed.into_iter().map(|(name, why)| (name.clone(), why.fault(&name))));
        Ok(())
    }

    /// Reads the state of all connected hosts again, and does not wait longer than `limit` for any.
    pub(crate) async fn look_again_within(&self, fleet: &mut Fleet, limit: Duration) {
        let survey = async |name: &NodeName, session: &HostSession| {
            let host = tokio::time::timeout(limit, self.survey_again(name, session)).await;
            host.unwrap_or(Err(Unobserved::Away(Fault::new(name, "it does not answer"))))
        };
        let seen = fleet.on_sessions(|_| true, survey).await;
        take_up(fleet, seen);
    }

    /// Reads the state of these connected hosts again.
    pub(crate) async fn look_again_at(&self, fleet: &mut Fleet, which: impl Fn(&NodeName) -> bool) {
        let seen =
            fleet.on_sessions(which, async |name, session| self.survey_again(name, session).await).await;
        take_up(fleet, seen);
    }

    async fn survey_again(&self, name: &NodeName, session: &HostSession) -> Result<Host, Unobserved> {
        session.back().await.map_err(Unobserved::Failed)?;
        match self.survey(name, session, None).await {
            Err(Unobserved::Failed(_)) if session.is_gone() => {
                session.back().await.map_err(Unobserved::Failed)?;
                self.survey(name, session, None).await
            }
            seen => seen,
        }
    }

    /// Looks at a host for the first time. If the connection is lost meanwhile, connects once more.
    pub(crate) async fn first_survey(
        &self,
        name: &NodeName,
        session: &HostSession,
        lock: bool,
    ) -> Result<Host, Unobserved> {
        let mut seen = self.survey(name, session, lock.then_some(Claim::Free)).await;
        if let Err(Unobserved::Failed(fault)) = &seen
            && session.is_gone()
        {
            (self.sink)(Event::Retrying { node: name.clone(), cause: fault.cause.clone() });
            // It may be rebooting.
            session.reopen().await.map_err(Unobserved::Away)?;
            // The agent of the lost connection may still hold the lock.
            seen = self.survey(name, session, lock.then_some(Claim::Again)).await;
        }
        let seen = seen?;
        if lock && !self.common.reconnect.is_zero() {
            let (owner, sink) = (self.owner.clone(), Arc::clone(&self.sink));
            session.keep(fleet::Keep { owner, patience: self.common.reconnect, sink });
        }
        Ok(seen)
    }

    /// The resources to read on a node. A node command also plans for the inventory before its edit.
    fn keys_of(&self, name: &NodeName) -> Vec<Key> {
        if let Some(keys) = &self.reading.keys {
            return keys.get(name).cloned().unwrap_or_default();
        }
        let wanted =
            |inventory: &Inventory| Some(desire::keys(inventory, inventory.node(name)?, &self.choices));
        let mut keys = wanted(self.inventory).unwrap_or_default();
        let mut earlier = self.file.before.and_then(wanted).unwrap_or_default();
        earlier.retain(|key| !keys.contains(key));
        keys.extend(earlier);
        keys
    }

    async fn survey(
        &self,
        name: &NodeName,
        session: &HostSession,
        lock: Option<Claim>,
    ) -> Result<Host, Unobserved> {
        // Both requests are sent at once, the lock first. So no other run can change the host after it was read.
        let take = async {
            match lock {
                Some(claim) => self.take_lock(name, session, claim).await,
                None => Ok(Locked::AtOnce),
            }
        };
        let survey = || async {
            let keys = self.keys_of(name);
            match self.reading.depth {
                Depth::Inspection => session.inspect(keys, skep_audit::wanted(self.inventory, name)).await,
                Depth::Usage => session.survey_usage(keys).await,
                Depth::Shares => {
                    session.survey_shares(keys, skep_audit::shares_wanted(self.inventory, name)).await
                }
                Depth::Nothing => session.survey(keys).await,
            }
        };
        let (locked, mut seen) = futures_util::join!(take, survey());
        if locked? == Locked::AfterWaiting {
            seen = survey().await;
        }
        let fleet::Survey { facts, observed, clock_offset_ms, .. } = seen?;
        let machine = Some(facts.system.fingerprint()).filter(|known| !known.is_empty());
        (self.sink)(Event::Surveyed { node: name.clone(), machine });
        let mut host = Host { facts, observed, clock_offset_ms };
        Box::pin(placed_files::protect(self, session, &mut host)).await;
        Ok(host)
    }

    /// Takes a host's run lock. If the run that holds the lock was killed, this waits until its agent has finished the
    /// current step. If the controller of that run is silent, this takes over the lock if the user agrees.
    async fn take_lock(
        &self,
        name: &NodeName,
        session: &HostSession,
        claim: Claim,
    ) -> Result<Locked, Unobserved> {
        let owner = &self.owner;
        let tell = |cause| (self.sink)(Event::Retrying { node: name.clone(), cause });
        if claim == Claim::Again
            && let Ok(locked) = session.take_lock(owner, claim, &tell).await
        {
            return Ok(locked);
        }
        let claim = if self.common.take_over { Claim::Silent } else { Claim::Free };
        match session.take_lock(owner, claim, &tell).await {
            Err(SessionError::Held(other))
                if !other.finishing
                    && other.silent().is_some()
                    && ask::take_over(self.common, &self.reporter, &fleet::busy(name, &other)).await =>
            {
                session.take_lock(owner, Claim::Silent, &tell).await?;
                // The other run may have changed the host since it was read, so it has to be read again.
                Ok(Locked::AfterWaiting)
            }
            locked => Ok(locked?),
        }
    }
}

/// Notes the state of hosts, or why it is not known.
fn take_up(fleet: &mut Fleet, seen: Vec<(NodeName, Result<Host, Unobserved>)>) {
    for (name, host) in seen {
        match host {
            Ok(host) => {
                fleet.obstacles.remove(&name);
                fleet.hosts.insert(name, host);
            }
            Err(missed) => {
                fleet.miss(&name, missed.obstacle());
                fleet.unreachable.insert(name.clone(), missed.fault(&name));
            }
        }
    }
}
