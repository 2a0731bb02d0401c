//! Finds the data that a stopped or removed engine left on disk.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::host::{Host, text};

/// The engine's default data directory.
pub const DEFAULT_DATA_ROOT: &str = "/var/lib/docker";

/// Other files that can hold options of the engine: its unit, and the environment file of Debian's unit.
const COMMANDS: &[&str] = &[
    "/etc/systemd/system/docker.service",
    "/usr/lib/systemd/system/docker.service",
    "/lib/systemd/system/docker.service",
    "/etc/default/docker",
];

/// Directories with drop-ins for the engine's unit.
const DROPINS: &[&str] =
    &["/etc/systemd/system/docker.service.d", "/usr/lib/systemd/system/docker.service.d"];

/// Whether the engine's data include the state of a swarm. Leaving a swarm empties that folder. Also true if the
/// options do not show where the data are.
pub(crate) fn has_swarm_state(host: &Host) -> bool {
    roots(host).is_none_or(|roots| !filled(host, &roots).is_empty())
}

/// All folders with the state of a swarm, below the configured data directories and the default one.
pub(crate) fn states(host: &Host) -> Vec<PathBuf> {
    let mut places = roots(host).unwrap_or_default();
    places.push(DEFAULT_DATA_ROOT.into());
    places.dedup();
    filled(host, &places)
}

fn filled(host: &Host, roots: &[PathBuf]) -> Vec<PathBuf> {
    let places = roots.iter().flat_map(|root| [vec![root.clone()], remapped(host, root)].concat());
    places.map(|root| root.join("swarm")).filter(|state| is_filled(&host.path(state))).collect()
}

/// The data directories of an engine with `userns-remap`: folders below `root`, named by user and group ID.
fn remapped(host: &Host, root: &Path) -> Vec<PathBuf> {
    let names = host.names(&root.to_string_lossy()).unwrap_or_default();
    names.iter().filter(|name| is_remapped(name)).map(|name| root.join(name)).collect()
}

/// Whether a folder is named by a user ID and a group ID.
pub(crate) fn is_remapped(name: &str) -> bool {
    let is_id = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    name.split_once('.').is_some_and(|(user, group)| is_id(user) && is_id(group))
}

/// Whether a folder has entries. A folder that cannot be read may have some, so it counts.
pub(crate) fn is_filled(folder: &Path) -> bool {
    match fs::read_dir(folder) {
        Ok(mut entries) => entries.next().is_some(),
        Err(error) => error.kind() != ErrorKind::NotFound,
    }
}

/// The folder of the system's containerd.
pub(crate) fn containerd_root(host: &Host) -> PathBuf {
    let config = text(host, "/etc/containerd/config.toml");
    let root = config.lines().find_map(|line| line.strip_prefix("root")?.split(['"', '\'']).nth(1));
    root.unwrap_or("/var/lib/containerd").into()
}

/// The likeliest data directory.
pub(crate) fn root(host: &Host) -> PathBuf {
    roots(host).and_then(|mut all| all.pop()).unwrap_or(DEFAULT_DATA_ROOT.into())
}

/// All possible data directories. None if an option cannot be understood.
pub(crate) fn roots(host: &Host) -> Option<Vec<PathBuf>> {
    let mut roots = vec![by_file(&fs::read(host.path("/etc/docker/daemon.json")))?];
    let dropins = DROPINS.iter().flat_map(|folder| fs::read_dir(host.path(folder)).into_iter().flatten());
    let dropins = dropins.flatten().map(|entry| fs::read_to_string(entry.path()).unwrap_or_default());
    for file in COMMANDS.iter().map(|path| text(host, path)).chain(dropins) {
        roots.extend(by_flags(&file)?);
    }
    Some(roots)
}

/// The data directory that `daemon.json` sets (`graph` is the old name). None if the file cannot be understood.
fn by_file(options: &std::io::Result<Vec<u8>>) -> Option<PathBuf> {
    let options = match options {
        Ok(options) => options,
        Err(error) if error.kind() == ErrorKind::NotFound => &Vec::new(),
        Err(_) => return None,
    };
    if options.trim_ascii().is_empty() {
        return Some(DEFAULT_DATA_ROOT.into());
    }
    let options: serde_json::Map<String, Value> = serde_json::from_slice(options).ok()?;
    match ["data-root", "graph"].iter().find_map(|key| options.get(*key)) {
        None => Some(DEFAULT_DATA_ROOT.into()),
        Some(root) => absolute(root.as_str()?),
    }
}

/// The data directories that flags in a unit or an environment file set. None if a flag cannot be understood, such as
/// one with a variable.
fn by_flags(file: &str) -> Option<Vec<PathBuf>> {
    let lines = file.lines().filter(|line| !line.trim_start().starts_with(['#', ';']));
    let mut words = lines
        .flat_map(|line| line.split(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '\\')))
        .filter(|word| !word.is_empty());
    let mut roots = Vec::new();
    while let Some(word) = words.next() {
        // The first flag may follow the name of a variable: `DOCKER_OPTS=--data-root=/mnt`.
        let flag = word.strip_prefix("-g").filter(|rest| rest.is_empty());
        let flags = ["--data-root", "--graph"];
        let Some(flag) = flag.or_else(|| flags.iter().find_map(|flag| Some(word.split_once(flag)?.1))) else {
            continue;
        };
        let value = flag.strip_prefix('=').filter(|value| !value.is_empty()).or_else(|| words.next());
        roots.push(absolute(value?)?);
    }
    Some(roots)
}

fn absolute(path: &str) -> Option<PathBuf> {
    Some(PathBuf::from(path)).filter(|path| path.is_absolute())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    #[test]
    fn roots_by_file() {
        let cases = [
            ("", Some("/var/lib/docker")),
            (" \n", Some("/var/lib/docker")),
            ("{\"debug\": true}", Some("/var/lib/docker")),
            ("{\"data-root\": \"/mnt/ssd\"}", Some("/mnt/ssd")),
            ("{\"graph\": \"/old\"}", Some("/old")),
            ("not JSON", None),
            ("[]", None),
            ("{\"data-root\": 7}", None),
            ("{\"data-root\": \"mnt\"}", None),
        ];
        for (options, wanted) in cases {
            assert_eq!(by_file(&Ok(options.into())), wanted.map(PathBuf::from), "{options}");
        }
        let error = |kind: ErrorKind| Err(std::io::Error::from(kind));
        assert_eq!(by_file(&error(ErrorKind::NotFound)), Some(DEFAULT_DATA_ROOT.into()));
        assert_eq!(by_file(&error(ErrorKind::PermissionDenied)), None);
    }

    #[test]
    fn roots_by_flags() {
        let cases: &[(&str, Option<&[&str]>)] = &[
            ("", Some(&[])),
            ("[Service]\nExecStart=/usr/sbin/dockerd -H fd:// $DOCKER_OPTS\n", Some(&[])),
            ("ExecStart=/usr/bin/dockerd --data-root /mnt/ssd -H fd://", Some(&["/mnt/ssd"])),
            ("ExecStart=/usr/bin/dockerd \\\n  --data-root \\\n  /mnt/ssd", Some(&["/mnt/ssd"])),
            ("ExecStart=/usr/bin/dockerd --graph=/old", Some(&["/old"])),
            ("ExecStart=/usr/bin/dockerd -g /old", Some(&["/old"])),
            ("DOCKER_OPTS=\"--data-root=/mnt/ssd\"", Some(&["/mnt/ssd"])),
            ("DOCKER_OPTS=--data-root=/mnt/ssd", Some(&["/mnt/ssd"])),
            ("#DOCKER_OPTS=\"--data-root=/mnt/ssd\"", Some(&[])),
            ("; --data-root=/mnt/ssd", Some(&[])),
            ("ExecStart=dockerd --data-root=${DATA}", None),
            ("ExecStart=dockerd --data-root", None),
        ];
        for (file, wanted) in cases {
            let wanted = wanted.map(|roots| roots.iter().map(PathBuf::from).collect());
            assert_eq!(by_flags(file), wanted, "{file}");
        }
    }

    #[test]
    fn a_swarm_is_found_wherever_the_data_may_be() {
        let state = ("mnt/ssd/swarm/docker-state.json", "{}");
        let flag = "ExecStart=/usr/bin/dockerd --data-root=/mnt/ssd";
        let elsewhere = [
            ("etc/docker/daemon.json", "{\"data-root\": \"/mnt/ssd\"}"),
            ("etc/systemd/system/docker.service.d/data.conf", flag),
            ("lib/systemd/system/docker.service", flag),
            ("etc/default/docker", "DOCKER_OPTS=\"--data-root=/mnt/ssd\""),
        ];
        for told in elsewhere {
            assert!(has_swarm_state(&host(&[told, state]).1), "{told:?}");
            assert!(!has_swarm_state(&host(&[told]).1), "{told:?} without a swarm");
        }
        assert!(!has_swarm_state(&host(&[state]).1), "somebody else's folder");
        let unclear = ("etc/docker/daemon.json", "{\"data-root\": ");
        assert!(has_swarm_state(&host(&[unclear]).1), "the place of the data is not known");
    }

    #[test]
    fn only_a_folder_with_something_in_it_holds_a_swarm() {
        let (directory, host) = host(&[]);
        let folder = directory.path().join("var/lib/docker/swarm");
        assert!(!has_swarm_state(&host));
        fs::create_dir_all(&folder).expect("a folder");
        assert!(!has_swarm_state(&host));
        fs::write(folder.join("docker-state.json"), "{}").expect("a file");
        assert!(has_swarm_state(&host));
    }

    #[test]
    fn the_state_of_an_engine_with_remapped_users_is_found() {
        let (_root, host) = host(&[("var/lib/docker/100000.100000/swarm/docker-state.json", "{}")]);
        assert!(has_swarm_state(&host));
        assert_eq!(states(&host), [PathBuf::from("/var/lib/docker/100000.100000/swarm")]);
    }
}
