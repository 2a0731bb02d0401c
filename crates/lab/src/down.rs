//! Removes labs.

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::thread;

use super::error::LabError;
use super::node::Unit;
use super::state::{self, State, remove_file, with_suffix};
use super::{Lab, cgroup, lab_lock, network, network_lock, parameters, tree};

/// Removes the lab in this folder. Returns whether there was anything to remove.
pub(super) fn remove(folder: &Path) -> Result<bool, LabError> {
    if !nix::unistd::geteuid().is_root() {
        return Err(LabError::NotRoot);
    }
    if !folder.exists() {
        return Ok(false);
    }
    let lock = lab_lock(folder)?;
    // Read the state only with the lock: another `up` may have added nodes, or another `down` may have removed the lab.
    if let Some(state) = State::load(folder)? {
        Lab { folder: folder.to_owned(), state }.remove_all()?;
    } else {
        state::remove_unfinished(folder)?;
    }
    lock.remove()?;
    Ok(true)
}

impl Lab {
    fn remove_all(&self) -> Result<(), LabError> {
        let id = &self.state.id;
        self.require_own_processes()?;
        self.require_no_mounts()?;
        self.end_nodes()?;
        let network = network_lock()?;
        // Every step runs, even if others fail. The state file stays until all steps have succeeded.
        let steps =
            [network::destroy(id, &self.state.machines()), parameters::release(id), cgroup::remove(id)];
        steps.into_iter().collect::<Result<Vec<()>, _>>()?;
        drop(network);
        self.remove_files()
    }

    fn nodes_dir(&self) -> PathBuf {
        self.folder.join("nodes")
    }

    /// Checks all trees of the lab before the first change, so that a refusal leaves the lab running.
    fn require_no_mounts(&self) -> Result<(), LabError> {
        tree::require_no_mounts(&self.nodes_dir())?;
        self.units().try_for_each(|unit| tree::require_no_mounts(&unit.runtime_dir()))
    }

    /// Ends all nodes at the same time, because the kernel needs a second or two for a node with an engine.
    fn end_nodes(&self) -> Result<(), LabError> {
        let end = |unit: Unit<'_>| unit.stop().and_then(|()| tree::remove(&unit.runtime_dir()));
        thread::scope(|scope| {
            let ends: Vec<_> = self.units().map(|unit| scope.spawn(move || end(unit))).collect();
            ends.into_iter().try_for_each(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
        })
    }

    /// Removes only what skep created. The state file is the last one, so that an interrupted removal can be repeated.
    fn remove_files(&self) -> Result<(), LabError> {
        let nodes = self.nodes_dir();
        if tree::remove(&nodes).is_err() {
            // chattr would enter mounts, too.
            tree::require_no_mounts(&nodes)?;
            // The mount point of a disk is immutable.
            let _ = super::command::short("chattr", &["-R", "-f", "-i", &nodes.to_string_lossy()]);
            tree::remove(&nodes)?;
        }
        let public = with_suffix(&self.key(), ".pub");
        for file in [self.inventory(), self.known_hosts(), public, self.key()] {
            remove_file(&file)?;
        }
        // Unfinished keys, which a killed skep may have left.
        for suffix in [".new", ".new.pub"] {
            remove_file(&with_suffix(&self.key(), suffix))?;
        }
        remove_file(&state::file(&self.folder))?;
        state::remove_unfinished(&self.folder)
    }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests;
