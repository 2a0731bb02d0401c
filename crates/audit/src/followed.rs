//! Runs printed commands on the files of a made-up host, as a user might: in any order, and twice.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The only real programs that a command finds.
const TOOLS: [&str; 3] = ["cp", "grep", "sed"];

/// Programs that would change this computer. They do nothing.
const STUBS: [&str; 5] = ["exportfs", "reboot", "systemctl", "u-boot-update", "update-grub"];

/// The folders that commands find below the made-up root.
const FOLDERS: [&str; 4] = ["/boot/", "/etc/", "/var/lib/docker", "/mnt/ssd"];

pub(crate) struct Files(tempfile::TempDir);

impl Files {
    pub(crate) fn new() -> Self {
        let files = Self(tempfile::tempdir().unwrap());
        fs::create_dir(files.path("/bin")).unwrap();
        for tool in TOOLS {
            symlink(Path::new("/bin").join(tool), files.path("/bin").join(tool)).unwrap();
        }
        for stub in STUBS {
            symlink("/bin/true", files.path("/bin").join(stub)).unwrap();
        }
        files
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path.trim_start_matches('/'))
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), text).unwrap();
    }

    pub(crate) fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap()
    }

    /// Runs the first command in backticks, or else the whole remedy.
    pub(crate) fn follow(&self, remedy: &str) {
        let mut command = remedy.split('`').nth(1).unwrap_or(remedy).to_owned();
        for folder in FOLDERS {
            command = command.replace(&format!(" {folder}"), &format!(" .{folder}"));
        }
        let mut shell = Command::new("/bin/sh");
        let output =
            shell.args(["-c", &command]).env("PATH", self.path("/bin")).current_dir(&self.0).output();
        assert_eq!(String::from_utf8_lossy(&output.unwrap().stderr), "", "{command}");
    }
}

/// The text of a file after these remedies. Asserts that neither their order nor a second run changes it.
#[track_caller]
pub(crate) fn followed(remedies: &[String], path: &str, text: &str) -> String {
    let run = |order: Vec<&String>| {
        let files = Files::new();
        files.write(path, text);
        for remedy in order {
            files.follow(remedy);
        }
        files.read(path)
    };
    let once = run(remedies.iter().collect());
    assert_eq!(run(remedies.iter().rev().collect()), once, "backwards: {remedies:?}");
    assert_eq!(run(remedies.iter().chain(remedies).collect()), once, "twice: {remedies:?}");
    once
}
