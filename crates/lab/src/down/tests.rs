//! Removes labs whose nodes are shells in the lab's real control group.

use std::fs;

use tempfile::TempDir;

use super::super::LabUser;
use super::super::command::short;
use super::super::state::{Id, NodeState};
use super::super::testing::{Waiting, bind, with_private_mounts};
use super::*;

/// A lab with the nodes n1 and n2, which are off.
struct Fixture {
    lab: Lab,
    dir: TempDir,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("dev");
        let mut state =
            State::new("dev", Id::of(&folder, 0), "172.16.5.0/24".parse().unwrap(), LabUser::Root);
        state.nodes.extend([1, 2].map(|number| NodeState { number, base: "/base".into(), machine: None }));
        state.save(&folder).unwrap();
        fs::create_dir_all(folder.join("nodes/n1/srv")).unwrap();
        Self { lab: Lab { folder, state }, dir }
    }

    fn launcher(&self, node: &str) -> PathBuf {
        self.lab.unit(node).unwrap().launcher()
    }

    /// Starts a process that has the marks of the node's launcher.
    fn start(&self, node: &str) -> Waiting {
        let process = Waiting::new(self.launcher(node));
        for group in cgroup::create(&self.lab.state.id, node).unwrap() {
            fs::write(group.join(cgroup::LAUNCH).join("cgroup.procs"), process.id().to_string()).unwrap();
        }
        process
    }

    fn is_alive(&self, node: &str) -> bool {
        self.lab.unit(node).unwrap().is_alive()
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = cgroup::remove(&self.lab.state.id);
    }
}

#[test]
fn a_process_that_only_names_a_file_of_the_lab_survives() {
    with_private_mounts(|| {
        let fixture = Fixture::new();
        let mut editor = Waiting::new(fixture.launcher("n1"));
        assert!(!fixture.is_alive("n1"));
        let mut first = fixture.start("n1");
        let mut second = fixture.start("n2");

        fixture.lab.stop_node("n1").unwrap();
        assert!(first.was_killed());
        assert!(fixture.is_alive("n2"));

        assert!(remove(fixture.lab.dir()).unwrap());
        assert!(second.was_killed());
        assert!(!editor.was_killed());
        assert!(!fixture.lab.dir().exists());
    });
}

#[test]
fn mounts_stop_the_removal_until_the_named_command_has_run() {
    with_private_mounts(|| {
        let fixture = Fixture::new();
        let mut node = fixture.start("n1");
        let data = fixture.dir.path().join("data");
        fs::create_dir_all(data.join("my photos")).unwrap();
        let srv = fixture.lab.dir().join("nodes/n1/srv");
        bind(&data, &srv);
        bind(&data, &srv.join("my photos"));

        let refusal = remove(fixture.lab.dir()).unwrap_err().to_string();
        assert!(fixture.is_alive("n1"));

        short("sh", &["-c", refusal.split('`').nth(1).unwrap()]).unwrap();
        assert!(remove(fixture.lab.dir()).unwrap());
        assert!(node.was_killed());
        assert!(data.join("my photos").exists());
    });
}

#[test]
fn a_lab_that_was_moved_while_it_runs_stays_until_it_is_moved_back() {
    with_private_mounts(|| {
        let fixture = Fixture::new();
        let mut node = fixture.start("n1");
        let moved = fixture.dir.path().join("moved");
        fs::rename(fixture.lab.dir(), &moved).unwrap();

        let refusal = remove(&moved).unwrap_err().to_string();
        assert!(refusal.contains(&format!("`ps -ww {}`", node.id())), "{refusal}");
        assert!(fixture.is_alive("n1") && moved.join("nodes/n1").exists());

        lab_lock(&moved).unwrap().remove().unwrap();
        fs::rename(&moved, fixture.lab.dir()).unwrap();
        assert!(remove(fixture.lab.dir()).unwrap());
        assert!(node.was_killed());
    });
}
