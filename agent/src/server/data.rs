//! `skep-agent data`: all that a node knows about its data, in one answer. Each part is a value or a fault.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_docker::Container;

use super::measure::{self, Contents};
use crate::backup::Installed;
use crate::backup::engine::LocalEngine;
use crate::backup::folders::is_folder;
use crate::backup::peers::Holding;
use crate::backup::volume::{Volume, VolumeKind};
use crate::call::Call;
use crate::facts::projects::{ProjectContainer, Projects};
use crate::host::failing::takes_writes;
use crate::host::{Fault, Host, http};

/// For the sizes, the engine reads all folders of its volumes.
const ENGINE: Duration = Duration::from_secs(60);

/// What the controller wants to know in addition to the lists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    /// The folders that the node shares, by their names among the volumes.
    pub shares: BTreeMap<String, PathBuf>,
    /// The volumes and paths to look into.
    pub measure: BTreeMap<String, Depth>,
    /// Whether the engine measures all its volumes.
    pub with_sizes: bool,
}

/// How much of a folder is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Depth {
    /// Enough to know whether it exists.
    Nothing,
    /// Enough to know whether it is empty.
    FirstFile,
    /// All of it.
    All,
}

/// The data of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Answer {
    /// Its volumes, bound folders and shares, with the containers that have them.
    pub volumes: Result<Vec<Volume>, Fault>,
    /// The bytes in each volume. Empty unless they were asked for.
    pub sizes: Result<BTreeMap<String, u64>, Fault>,
    /// What it has looked into.
    pub measured: BTreeMap<String, Measured>,
    /// Its Compose projects.
    pub projects: Result<Projects, Fault>,
    /// Its backups. None if they are not set up.
    pub backups: Option<Installed>,
    /// The repositories that it holds. None if they are unknown.
    pub holding: Option<Holding>,
}

/// What a volume or a path has.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Measured {
    /// How much was read.
    pub depth: Depth,
    /// None if it does not exist.
    pub found: Result<Option<Contents>, Fault>,
}

impl Call for Question {
    const COMMAND: &str = "data";
    type Answer = Answer;

    fn answer(self, host: &Host) -> Result<Answer, Fault> {
        answer(host, &self).map_err(|error| Fault::new("the mounts", error))
    }
}

fn answer(host: &Host, question: &Question) -> io::Result<Answer> {
    let volumes = volumes(host, question);
    let table = measure::mount_table()?;
    let find = |name: &str, depth| {
        let Some(path) = path_of(name, &volumes)? else { return Ok(None) };
        let most = match depth {
            Depth::Nothing => 0,
            Depth::FirstFile => 1,
            Depth::All => u64::MAX,
        };
        measure::contents(path, most, &table)
    };
    let mut measured = BTreeMap::new();
    for (name, &depth) in &question.measure {
        measured.insert(name.clone(), Measured { depth, found: find(name, depth) });
    }
    // An engine that hangs is asked only once.
    let answers = volumes.as_ref().map(drop).map_err(Fault::clone);
    Ok(Answer {
        sizes: if question.with_sizes {
            answers.clone().and_then(|()| sizes(host))
        } else {
            Ok(BTreeMap::new())
        },
        projects: answers.and_then(|()| projects(host)),
        backups: Installed::read(host),
        holding: Holding::listed(host),
        volumes,
        measured,
    })
}

fn volumes(host: &Host, question: &Question) -> Result<Vec<Volume>, Fault> {
    let mut all = if takes_writes(host) {
        Volume::all(&get(host, "/volumes")?, &get(host, "/containers/json?all=true")?)
    } else {
        LocalEngine(host).volumes()?
    };
    all.extend(question.shares.iter().map(|(name, path)| Volume::share(name, path)));
    Ok(all)
}

fn projects(host: &Host) -> Result<Projects, Fault> {
    let noted = Projects::read(host);
    if takes_writes(host) {
        return noted.with_containers(host).map_err(of_engine);
    }
    let all = LocalEngine(host).containers()?;
    Ok(Projects {
        containers: Container::all(&all).filter_map(|one| ProjectContainer::of(&one)).collect(),
        ..noted
    })
}

fn sizes(host: &Host) -> Result<BTreeMap<String, u64>, Fault> {
    if !takes_writes(host) {
        let mut volumes = LocalEngine(host).volumes()?;
        volumes.retain(|volume| !matches!(volume.kind, VolumeKind::Folder | VolumeKind::Elsewhere));
        let size = |volume: Volume| {
            Some((volume.name, measure::count(volume.path, u64::MAX, &|_| true).ok()?.bytes))
        };
        return Ok(volumes.into_iter().filter_map(size).collect());
    }
    let usage = get(host, "/system/df?type=volume")?;
    Ok(skep_docker::Volume::all(&usage)
        .filter_map(|one| Some((one.name().to_owned(), one.bytes()?)))
        .collect())
}

/// None if the engine has no local volume with this name.
fn path_of(name: &str, volumes: &Result<Vec<Volume>, Fault>) -> Result<Option<PathBuf>, Fault> {
    if is_folder(name) {
        return Ok(Some(name.into()));
    }
    let mut local =
        volumes.as_ref().map_err(Fault::clone)?.iter().filter(|one| one.kind == VolumeKind::Local);
    Ok(local.find(|one| one.name == name).map(|one| one.path.clone()))
}

fn get(host: &Host, path: &str) -> Result<Value, Fault> {
    http::get(&host.path(http::SOCKET), path, ENGINE).map_err(of_engine)
}

fn of_engine(cause: String) -> Fault {
    Fault::new("the engine", cause).help("`skep status` shows why")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_an_engine_no_volume_is_called_missing_and_folders_are_still_read() {
        let (_root, host) = crate::host::tests::host(&[("/db/rows", "123")]);
        let folder = host.path("/db").display().to_string();
        let measure = [(folder.clone(), Depth::All), ("web_db".to_owned(), Depth::FirstFile)].into();
        let answer = answer(&host, &Question { measure, ..Question::default() }).unwrap();
        assert!(
            answer.volumes.is_err() && answer.projects.is_err() && answer.measured["web_db"].found.is_err()
        );
        assert_eq!(answer.measured[&folder].found.clone().unwrap().unwrap().bytes, 3);
    }
}
