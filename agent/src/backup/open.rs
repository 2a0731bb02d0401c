//! Opens the repositories of a node with new settings. Only this makes a repository, and only `skep up` asks for it.

use std::path::Path;

use super::places::{JOBS, SETTINGS, STATE_FILE};
use super::restic::Restic;
use super::{Settings, State, job, now};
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
        own.is_some_and(|own| own.repository == settings.repository(&restic.own()) && !own.is_lost)
    };
    // A new time or a new skep must not depend on a NAS that sleeps.
    if old.secrets == settings.secrets && targets.iter().all(is_known) {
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
        restic.run(&["init"])?;
    }
    let folder = restic.target_of(name).0.folder;
    let at_target = known.iter().find_map(|own| {
        let (_, then) = own.repository.rsplit_once('/').filter(|(own, _)| *own == folder)?;
        (!own.is_lost).then_some((own, then))
    });
    let state = match at_target {
        Some((own, then)) if then != node => {
            leave(restic, own, then)?;
            own.clone().renamed(then, node)
        }
        Some((own, _)) if existed => own.clone(),
        _ => {
            let stored = if existed { restic.stored_state()? } else { None };
            State { ran: now(), ..stored.unwrap_or_default().taken_over(known.first()) }
        }
    };
    let (target, is_on_node) = (restic.target, restic.is_on_node(name)?);
    Ok(State { version: State::VERSION, repository, is_lost: false, target, is_on_node, ..state })
}

/// Notes in the repository of an earlier name that its volumes are gone. A machine that gets this name must not await them.
fn leave(restic: &Restic<'_>, own: &State, name: &str) -> Result<(), Fault> {
    let (mut earlier, mut left) = (restic.clone(), State { real: Default::default(), ..own.clone() });
    earlier.settings.node = name.to_owned();
    own.volumes.keys().for_each(|volume| left.lose(volume));
    let path = Path::new(JOBS).join(STATE_FILE);
    restic.host.write_private(&path, &serde_json::to_vec(&left).unwrap_or_default())?;
    if earlier.exists(&earlier.own())? { earlier.store_file(&path) } else { Ok(()) }
}
