//! Opens the repositories of a node with new settings. Only this makes a repository, and only `skep up` asks for it.

use super::engine::LocalEngine;
use super::job::Worker;
use super::owner::{Owner, Tagged};
use super::peers::Peer;
use super::places::{SETTINGS, STATE_TAG};
use super::restic::Restic;
use super::{Settings, State, disk, job, now};
use crate::host::Fault;

/// Makes the repositories that are missing. A new machine takes over the state of the one before it.
pub(super) fn open(restic: &Restic<'_>) -> Result<(), Fault> {
    let Restic { host, settings, .. } = restic;
    if let Some(version @ ..14) = restic.version()? {
        return Err(Fault::new(format!("restic 0.{version}"), "it is older than 0.14")
            .help("upgrade the system, or install a newer restic as /usr/bin/restic"));
    }
    let old = Settings::read(host, SETTINGS).unwrap_or_default();
    let read =
        || Vec::from_iter((0..=old.further.len()).filter_map(|target| State::read(host, target).ok()?));
    let targets: Vec<_> = (0..=settings.further.len()).map(|target| restic.at(target)).collect();
    let is_known = |restic: &Restic<'_>| {
        let own = read().into_iter().find(|own| own.target == restic.target);
        own.is_some_and(|own| {
            own.repository == settings.repository(&restic.own()) && !own.is_lost && !own.is_replaced
        })
    };
    let holder =
        |settings: &Settings| Peer::holder_of(&settings.peers, &settings.node).map(|peer| peer.key.clone());
    // A new time or a new skep must not depend on a NAS that sleeps.
    if old.secrets == settings.secrets && holder(&old) == holder(settings) && targets.iter().all(is_known) {
        return Ok(());
    }
    let _lock = job::lock(host, &|text| println!("{text}"))?;
    let known = read();
    let states: Vec<_> = targets.iter().map(|restic| opened(restic, &known)).collect::<Result<_, _>>()?;
    for (restic, state) in targets.iter().zip(&states) {
        match known.iter().any(|own| own.repository == state.repository) || state.earlier.is_empty() {
            true => state.write(host)?,
            // The machine may be lost before the first night under its new name.
            false => restic.store_state(state)?,
        }
    }
    Ok(())
}

/// The state for a target. `known` are the states that the node had for its earlier settings.
fn opened(restic: &Restic<'_>, known: &[State]) -> Result<State, Fault> {
    let (name, node) = (&restic.own(), &restic.settings.node);
    let (repository, existed) = (restic.settings.repository(name), restic.exists(name)?);
    if !existed {
        restic.init()?;
    }
    let snapshots = if existed { restic.snapshots(name)? } else { Vec::new() };
    let stored = || {
        let newest = restic.or_at_stand_in(name, restic.stored_state(name, &snapshots))?;
        Ok::<_, Fault>(newest.unwrap_or_default().with_all_backups(&snapshots))
    };
    let (folder, is_allowed) = (restic.target_of(name).0.folder, Owner::allows(&snapshots, &restic.machine));
    let at_target = known.iter().find_map(|own| {
        let (_, then) = own.repository.rsplit_once('/').filter(|(own, _)| *own == folder)?;
        (!own.is_lost).then_some((own, then))
    });
    let is_unchanged = existed && is_allowed && at_target.is_some_and(|(_, then)| then == node);
    let state = match at_target {
        Some((own, _)) if is_unchanged => own.clone(),
        Some((own, then)) if then != node => under_new_name(restic, own, then, stored()?)?,
        _ => {
            let stored = stored()?;
            // What a replaced machine knows is older than what its successor has stored.
            let is_replaced = !is_allowed && stored.machine != restic.machine;
            let own = known
                .first()
                .filter(|_| !is_replaced || known.iter().all(|own| own.repository != repository));
            let mut state = State { ran: now(), ..stored.taken_over(own) };
            state.find(disk::find_awaited(LocalEngine(restic.host), &restic.settings, &state));
            state
        }
    };
    let (target, is_on_node, machine) = (restic.target, restic.is_on_node(name)?, restic.machine.clone());
    let state = State { version: State::VERSION, repository, target, is_on_node, machine, ..state };
    let state = State { is_lost: false, is_replaced: false, ..state };
    if existed && !is_unchanged {
        remove_old_locks(restic, &snapshots)?;
        restic.store_as(&state, &Owner::claim(&snapshots, &restic.machine))?;
        restic.store_as(&state, STATE_TAG)?;
    }
    Ok(state)
}

/// restic honours the lock of a lost machine for 30 minutes. A holder admits only one machine for each name, so its locks can
/// go at once. At any other target, the earlier machine may still be at work.
fn remove_old_locks(restic: &Restic<'_>, snapshots: &[Tagged]) -> Result<(), Fault> {
    let is_from_other_machine = snapshots.last().is_some_and(|last| !last.is_by(&restic.machine));
    if is_from_other_machine && restic.holder(&restic.own()).is_some() {
        return restic.run(&["unlock", "--remove-all"]).map(drop);
    }
    restic.unlock()
}

/// The state of a machine that was called `then`. `stored` is the state in the repository of its new name.
///
/// A member is only renamed. Any other machine takes the place of the one that had this name.
fn under_new_name(restic: &Restic<'_>, own: &State, then: &str, stored: State) -> Result<State, Fault> {
    let earlier = restic.as_node(then);
    let snapshots = earlier.glance(&earlier.own())?;
    let own = own.clone().with_all_backups(snapshots.as_deref().unwrap_or_default());
    let was_removed = snapshots.as_ref().is_some_and(|all| !Owner::allows(all, &restic.machine));
    if snapshots.is_some() && !was_removed {
        earlier.unlock()?;
        earlier.store_as(&own.left(), STATE_TAG)?;
    }
    let renamed = own.renamed(then, &restic.settings.node);
    let engine = LocalEngine(restic.host);
    if !was_removed && is_in_a_swarm(engine)? {
        return Ok(renamed.with_backups_of(stored));
    }
    let mut state = State { ran: now(), ..renamed.in_place_of(stored) };
    state.find(disk::find_awaited(engine, &restic.settings, &state));
    Ok(state)
}

fn is_in_a_swarm(engine: LocalEngine<'_>) -> Result<bool, Fault> {
    let certificate = engine.folder()?.with_file_name("swarm/certificates/swarm-node.crt");
    Ok(engine.0.path(certificate).exists())
}

/// Closes the repository of a removed node to its machine.
pub(super) fn retire(restic: &Restic<'_>) -> Result<(), Fault> {
    let name = &restic.own();
    let Some(snapshots) = restic.glance(name)? else { return Ok(()) };
    if Owner::of(&snapshots).is_some_and(|owner| owner.machine.is_empty()) {
        return Ok(());
    }
    let state = restic.stored_state(name, &snapshots)?.unwrap_or_default().with_all_backups(&snapshots);
    restic.store_as(&state, &Owner::claim(&snapshots, ""))
}

impl Worker<'_> {
    /// Takes the repository back, if the node was removed or replaced before.
    pub(super) fn claim(&mut self) -> Result<(), Fault> {
        let snapshots = self.restic.glance(&self.restic.own())?.unwrap_or_default();
        if !Owner::allows(&snapshots, &self.restic.machine) {
            self.state = opened(self.restic, std::slice::from_ref(&self.state))?;
        }
        self.state.write(self.host)
    }
}
