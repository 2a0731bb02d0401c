//! The control groups of nodes. Each node has its own group in every hierarchy, so that its service manager never sees
//! the processes of another node or of this computer.
//!
//! The groups are below the root of the hierarchies and not below the caller's group, because a node outlives the login
//! session and the job that started it.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use super::error::{LabError, at};
use super::state::Id;

/// Controllers that container engines need (cgroup v2).
const CONTROLLERS: [&str; 5] = ["cpu", "cpuset", "io", "memory", "pids"];
/// The group of the processes that start nodes. They run as long as the nodes.
pub(super) const LAUNCH: &str = "launch";
/// How long killed processes may take to leave their group.
const EMPTY_LIMIT: Duration = Duration::from_secs(20);

/// A mounted hierarchy.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Hierarchy {
    at: PathBuf,
    unified: bool,
}

/// Creates the groups of the node. Returns the lab's group in each hierarchy.
pub(super) fn create(id: &Id, node: &str) -> Result<Vec<PathBuf>, LabError> {
    let mut groups = Vec::new();
    for hierarchy in hierarchies()? {
        let group = hierarchy.at.join(id.cgroup());
        make(&hierarchy, &group)?;
        for child in [LAUNCH, node] {
            make(&hierarchy, &group.join(child))?;
        }
        groups.push(group);
    }
    if groups.is_empty() {
        let reason = "no control group hierarchy is mounted: mount one at /sys/fs/cgroup";
        return Err(LabError::Unavailable(reason.into()));
    }
    Ok(groups)
}

/// Removes the lab's groups. All its processes must have ended.
pub(super) fn remove(id: &Id) -> Result<(), LabError> {
    for hierarchy in hierarchies()? {
        let group = hierarchy.at.join(id.cgroup());
        let deadline = Instant::now() + EMPTY_LIMIT;
        while group.is_dir() {
            match remove_tree(&group) {
                // A killed process leaves its group only after all its memory is freed.
                Err(error) if error.kind() == ErrorKind::ResourceBusy && Instant::now() < deadline => {
                    thread::sleep(Duration::from_millis(10));
                }
                result => at(result, "remove the control group", &group)?,
            }
        }
    }
    Ok(())
}

/// The IDs of the processes in the lab's [`LAUNCH`] group. Version 2 of cgroups lists a process that this PID namespace
/// cannot see as 0.
pub(super) fn launchers(id: &Id) -> Result<Vec<u32>, LabError> {
    let mut pids = Vec::new();
    for hierarchy in hierarchies()? {
        let list = hierarchy.at.join(id.cgroup()).join(LAUNCH).join("cgroup.procs");
        let list = fs::read_to_string(list).unwrap_or_default();
        pids.extend(list.lines().filter_map(|line| line.parse::<u32>().ok()));
    }
    Ok(pids)
}

/// Thaws the paused containers of a node that was killed. With version 1 of cgroups, their processes only end then.
pub(super) fn thaw(id: &Id, node: &str) -> Result<(), LabError> {
    let hierarchies = hierarchies()?;
    let mut groups: Vec<_> =
        hierarchies.iter().map(|hierarchy| hierarchy.at.join(id.cgroup()).join(node)).collect();
    while let Some(group) = groups.pop() {
        if fs::write(group.join("freezer.state"), "THAWED").is_ok() {
            let entries = fs::read_dir(group).into_iter().flatten().flatten();
            groups.extend(entries.map(|entry| entry.path()).filter(|path| path.is_dir()));
        }
    }
    Ok(())
}

/// Removes a group and the groups in it. The files in these directories cannot be removed, and need not be.
fn remove_tree(group: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(group)?.flatten() {
        if entry.file_type()?.is_dir() {
            remove_tree(&entry.path())?;
        }
    }
    fs::remove_dir(group)
}

fn make(hierarchy: &Hierarchy, group: &Path) -> Result<(), LabError> {
    at(fs::create_dir_all(group), "make the control group", group)?;
    let Some(parent) = group.parent() else { return Ok(()) };
    if hierarchy.unified {
        enable_controllers(parent);
    } else {
        inherit_cpuset(parent, group)?;
    }
    Ok(())
}

/// Enables the controllers that the kernel has. Nodes also run without the others, and their engines report what is
/// missing.
fn enable_controllers(parent: &Path) {
    for controller in CONTROLLERS {
        let _ = fs::write(parent.join("cgroup.subtree_control"), format!("+{controller}"));
    }
}

/// Copies the values of the parent to a new v1 cpuset. It is empty at first, and an empty one accepts no process
/// (cpusets(7)).
fn inherit_cpuset(parent: &Path, group: &Path) -> Result<(), LabError> {
    for file in ["cpuset.cpus", "cpuset.mems"] {
        let (from, to) = (parent.join(file), group.join(file));
        if from.exists() && fs::read_to_string(&to).is_ok_and(|text| text.trim().is_empty()) {
            let value = at(fs::read_to_string(&from), "read", &from)?;
            at(fs::write(&to, value.trim()), "write", &to)?;
        }
    }
    Ok(())
}

fn hierarchies() -> Result<Vec<Hierarchy>, LabError> {
    let path = Path::new("/proc/self/mounts");
    Ok(parse(&at(fs::read_to_string(path), "read", path)?))
}

/// The hierarchies in /proc/self/mounts, without duplicates.
fn parse(mounts: &str) -> Vec<Hierarchy> {
    let mut found: Vec<Hierarchy> = Vec::new();
    for line in mounts.lines() {
        let mut words = line.split(' ').skip(1);
        let (Some(point), Some(kind)) = (words.next(), words.next()) else { continue };
        let unified = kind == "cgroup2";
        let hierarchy = Hierarchy { at: PathBuf::from(point), unified };
        if (unified || kind == "cgroup") && !found.contains(&hierarchy) {
            found.push(hierarchy);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hierarchies_of_every_layout_are_found() {
        let v2 = "cgroup2 /sys/fs/cgroup cgroup2 rw,nsdelegate 0 0\n";
        let hybrid = "tmpfs /sys/fs/cgroup tmpfs rw 0 0\ncgroup /sys/fs/cgroup/cpu,cpuacct cgroup rw,cpu 0 0\n\
                      cgroup2 /sys/fs/cgroup/unified cgroup2 rw 0 0\ncgroup /sys/fs/cgroup/cpu,cpuacct cgroup rw 0 0\n";
        let hierarchy = |at: &str, unified| Hierarchy { at: at.into(), unified };
        assert_eq!(parse(v2), [hierarchy("/sys/fs/cgroup", true)]);
        assert_eq!(
            parse(hybrid),
            [hierarchy("/sys/fs/cgroup/cpu,cpuacct", false), hierarchy("/sys/fs/cgroup/unified", true)]
        );
        assert_eq!(parse("proc /proc proc rw 0 0\n"), []);
    }

    #[test]
    fn a_new_cpuset_inherits_and_a_set_one_stays() {
        let dir = tempfile::tempdir().unwrap();
        let child = dir.path().join("child");
        fs::create_dir(&child).unwrap();
        fs::write(dir.path().join("cpuset.cpus"), "0-3\n").unwrap();
        fs::write(child.join("cpuset.cpus"), "\n").unwrap();
        inherit_cpuset(dir.path(), &child).unwrap();
        assert_eq!(fs::read_to_string(child.join("cpuset.cpus")).unwrap(), "0-3");
        fs::write(child.join("cpuset.cpus"), "1\n").unwrap();
        inherit_cpuset(dir.path(), &child).unwrap();
        assert_eq!(fs::read_to_string(child.join("cpuset.cpus")).unwrap(), "1\n");
    }
}
