//! Checks that skep can identify the processes of a lab, before it ends a node or takes away its network and files.

use std::io;
use std::path::Path;
use std::thread;
use std::time::Duration;

use super::error::{LabError, at};
use super::{Lab, cgroup, process, signal};

impl Lab {
    /// Fails if /proc cannot be trusted, or if the lab's control group has nodes that skep cannot end from here.
    pub(super) fn require_own_processes(&self) -> Result<(), LabError> {
        signal::require_own_proc(Path::new("/proc")).map_err(LabError::Unavailable)?;
        if self.obstacle(&cgroup::launchers(&self.state.id)?).is_none() {
            return Ok(());
        }
        // A launcher that is just ending looks the same for a moment.
        thread::sleep(Duration::from_millis(200));
        match self.obstacle(&cgroup::launchers(&self.state.id)?) {
            Some(cause) => at(Err(io::Error::other(cause)), "end the nodes of", &self.folder),
            None => Ok(()),
        }
    }

    /// Why skep cannot end these launchers, with the fix. None if they belong to this lab, or have ended.
    fn obstacle(&self, launchers: &[u32]) -> Option<String> {
        if launchers.contains(&0) {
            let cause = "they run in another PID namespace: run this command where `skep lab up` ran";
            return Some(cause.to_owned());
        }
        let is_own = |pid: &u32| self.units().any(|unit| unit.marks().are_on(*pid));
        if launchers.iter().any(is_own) {
            return None;
        }
        let other = launchers.iter().find(|pid| !process::is_gone(**pid))?;
        Some(format!(
            "they were started from another path, which `ps -ww {other}` shows: use that path in SKEP_LAB_DIR, \
             and move the lab's folder back if you moved it"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::super::LabUser;
    use super::super::state::{Id, State};
    use super::*;

    #[test]
    fn launchers_that_this_namespace_cannot_see_are_an_obstacle() {
        let state = State::new("dev", Id::from_number(5), "172.16.5.0/24".parse().unwrap(), LabUser::Root);
        let lab = Lab { folder: "/l/dev".into(), state };
        assert_eq!(lab.obstacle(&[]), None);
        assert!(lab.obstacle(&[0, 0]).unwrap().contains("another PID namespace"));
    }
}
