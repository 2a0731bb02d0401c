//! A repository on the holder that gives it up, over SFTP.

use std::collections::BTreeMap;
use std::path::Path;

use crate::backup::peers::{NODES, Peer, USER};
use crate::backup::places::JOBS;
use crate::backup::restic::LONG;
use crate::host::{Fault, Host};

/// The size of each file, by its path in the repository.
pub(super) type Files = BTreeMap<String, u64>;

pub(in crate::backup) struct OldHolder<'a> {
    pub(in crate::backup) host: &'a Host,
    pub(in crate::backup) peer: &'a Peer,
    /// The node whose repository it is.
    pub(in crate::backup) name: &'a str,
    /// Where `get` puts files.
    pub(in crate::backup) local: &'a Path,
}

/// The folders of a repository whose files restic names after their SHA-256.
pub(super) fn folders() -> Vec<String> {
    let data = (0..=u8::MAX).map(|number| format!("data/{number:02x}"));
    ["keys", "snapshots", "index"].map(str::to_owned).into_iter().chain(data).collect()
}

impl OldHolder<'_> {
    /// Runs commands in the repository, and returns the lines of their output. One that begins with `-` may fail.
    pub(in crate::backup) fn run(&self, commands: &str) -> Result<Vec<String>, Fault> {
        let Self { host, peer, name, local } = *self;
        let script = format!("{JOBS}/last-holder");
        host.write_private(script.as_ref(), format!("cd /{NODES}/{name}\n{commands}\n").as_bytes())?;
        peer.write_known_hosts(host)?;
        let words =
            format!("-q -b {script} {} {USER}@[{}]", peer.ssh_options(&peer.known_hosts()), peer.address);
        let sftp = host.command("sftp").args(words.split_whitespace()).folder(local).limit(LONG);
        let printed = sftp.run()?.expect_success(&peer.name)?;
        Ok(printed.lines().filter(|line| !line.starts_with("sftp> ")).map(str::to_owned).collect())
    }

    /// Whether it answers, and its disk takes no files.
    pub(super) fn is_read_only(&self) -> bool {
        self.run("rename config config").is_err_and(|fault| fault.cause.contains(": Failure"))
    }

    pub(super) fn locks(&self) -> Result<Vec<String>, Fault> {
        self.run("ls -1 locks")
    }

    pub(super) fn files(&self) -> Result<Files, Fault> {
        let data = self.run("ls -1 data")?;
        let mut folders = folders();
        folders.retain(|folder| !folder.starts_with("data/") || data.contains(folder));
        let lines =
            self.run(&String::from_iter(folders.iter().map(|folder| format!("ls -ln {folder}\n"))))?;
        let files = Files::from_iter(lines.iter().filter_map(|line| file(line, &folders)));
        if !files.keys().any(|path| path.starts_with("keys/")) {
            return Err(Fault::new(
                &self.peer.name,
                format!("it lists no key in the backups of {}", self.name),
            ));
        }
        Ok(files)
    }

    /// `config.leaving` goes last, because it shows the next run what is left.
    pub(in crate::backup) fn remove(&self) -> Result<(), Fault> {
        let mut commands = String::new();
        for folder in folders().iter().map(String::as_str).chain(["locks", "damaged"]) {
            commands += &format!("-rm {folder}/*\n-rmdir {folder}\n");
        }
        let name = self.name;
        self.run(&format!("{commands}-rmdir data\n-rm copies.json*\nrm config.leaving\ncd ..\n-rmdir {name}"))
            .map(drop)
    }
}

/// The path and the size in a line of `ls -ln`. None for a file that restic has not finished.
fn file(line: &str, folders: &[String]) -> Option<(String, u64)> {
    let [_, _, _, _, size, .., path] = Vec::from_iter(line.split_whitespace())[..] else { return None };
    let (folder, sum) = path.rsplit_once('/')?;
    let is_sum = sum.len() == 64 && sum.chars().all(|sign| sign.is_ascii_hexdigit());
    (is_sum && folders.iter().any(|known| known == folder)).then_some((path.to_owned(), size.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_files_in_the_folders_of_restic_count() {
        let sum = "ab".repeat(32);
        let size = |path: String| {
            file(&format!("-rw-------    ? 997 997 4711 Jan  2 07:00 {path}"), &folders())
                .map(|(_, size)| size)
        };
        let paths =
            [format!("data/ab/{sum}"), format!("data/ab/{sum}-restic-temp"), format!("../keys/{sum}")];
        assert_eq!(paths.map(size), [Some(4711), None, None]);
    }
}
