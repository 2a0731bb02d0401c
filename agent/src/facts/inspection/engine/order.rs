//! Reads the engine's unit: the command that it starts, and what it waits for. It reads files and does not ask systemd.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::super::units::FOLDERS;
use crate::facts::read::drop_ins;
use crate::host::{Host, text};

const UNIT: &str = "docker.service";

/// Keys that say what a unit waits for.
const ORDERS: [&str; 6] = ["After", "Requires", "Wants", "BindsTo", "RequiresMountsFor", "WantsMountsFor"];

/// A line of a unit or of one of its drop-ins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    /// The file.
    pub file: PathBuf,
    /// `After`.
    pub key: String,
    /// `remote-fs.target`.
    pub value: String,
}

impl Line {
    /// Whether the line says what the unit waits for.
    pub(super) fn is_order(&self) -> bool {
        ORDERS.contains(&self.key.as_str())
    }
}

/// The lines of the engine's unit.
pub(in crate::facts) fn lines(host: &Host) -> Vec<Line> {
    lines_of(host, UNIT)
}

/// All lines of a unit and its drop-ins that matter here, in systemd's order.
pub(in crate::facts) fn lines_of(host: &Host, name: &str) -> Vec<Line> {
    let unit = FOLDERS.iter().map(|folder| format!("{folder}/{name}")).find(|path| host.path(path).is_file());
    let folders: Vec<_> = FOLDERS.iter().map(|folder| format!("{folder}/{name}.d")).collect();
    let files = unit.into_iter().chain(drop_ins(host, &folders));
    files.flat_map(|file| parse(&text(host, &file), Path::new(&file))).collect()
}

fn parse(unit: &str, file: &Path) -> Vec<Line> {
    let joined = unit.replace("\\\n", " ");
    let lines = joined.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    let pairs = lines.filter_map(|line| line.split_once('=')).map(|(key, value)| (key.trim(), value.trim()));
    let known = pairs.filter(|(key, _)| ORDERS.contains(key) || *key == "ExecStart");
    known
        .map(|(key, value)| Line { file: file.to_owned(), key: key.to_owned(), value: value.to_owned() })
        .collect()
}

/// The words of the command that the unit starts. An empty `ExecStart=` removes the commands before it.
pub(in crate::facts) fn started_with(lines: &[Line]) -> Vec<String> {
    let command = lines.iter().rfind(|line| line.key == "ExecStart");
    let words = command.into_iter().flat_map(|line| line.value.split_whitespace());
    words.map(|word| word.trim_matches(['"', '\'']).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn units_and_dropins_are_read_in_systemds_order() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let host = Host::at(root.path());
        for (path, text) in [
            (
                "lib/systemd/system/docker.service",
                "[Unit]\nAfter=network-online.target docker.socket \\\n firewalld.service\n[Service]\nExecStart=/usr/bin/dockerd -H fd://\nUser=root\n",
            ),
            (
                "etc/systemd/system/docker.service.d/20-b.conf",
                "[Service]\nExecStart=\nExecStart=/usr/bin/dockerd -H \"tcp://0.0.0.0:2375\"\n",
            ),
            (
                "etc/systemd/system/docker.service.d/10-a.conf",
                "[Unit]\n# After=nothing\nRequiresMountsFor = /mnt/shared\n",
            ),
            ("lib/systemd/system/docker.service.d/10-a.conf", "[Unit]\nAfter=overridden.target\n"),
            ("etc/systemd/system/docker.service.d/notes.txt", "After=never\n"),
        ] {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            fs::write(path, text).expect("a file");
        }
        let lines = lines(&host);
        let told: Vec<_> = lines.iter().map(|line| format!("{}={}", line.key, line.value)).collect();
        let expected = [
            "After=network-online.target docker.socket   firewalld.service",
            "ExecStart=/usr/bin/dockerd -H fd://",
            "RequiresMountsFor=/mnt/shared",
            "ExecStart=",
            "ExecStart=/usr/bin/dockerd -H \"tcp://0.0.0.0:2375\"",
        ];
        assert_eq!(told, expected);
        assert_eq!(lines[2].file, Path::new("/etc/systemd/system/docker.service.d/10-a.conf"));
        assert_eq!(started_with(&lines), ["/usr/bin/dockerd", "-H", "tcp://0.0.0.0:2375"]);
        assert!(started_with(&[]).is_empty());
    }
}
