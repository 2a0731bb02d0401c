//! Lists, freezes and stops containers while the engine's disk takes no files.
//!
//! Such an engine cannot store what happens, so its list is out of date, and it ignores the swarm's orders. That of a manager
//! ends, and leaves its containers running. The engine's files, the kernel and runc still know enough.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use skep_docker::{ContainerFile, VolumeFile};
use skep_wait::Wait;

use super::State;
use crate::host::{Fault, Host, engine_data, http, processes, text};

const RUNC_STATE: &str = "--root=/run/docker/runtime-runc/moby";
const QUICK: Duration = Duration::from_secs(4);

/// What `/volumes` would answer. Only the engine's database has the labels, so the last backup stands in for it.
pub(super) fn volumes(host: &Host) -> Result<Value, Fault> {
    if processes::find(host).is_some()
        && let Ok(answer) = http::get(&host.path(http::SOCKET), "/volumes", QUICK)
    {
        return Ok(answer);
    }
    let mut state = State::read(host, 0)?.unwrap_or_default();
    let listed = |folder: PathBuf| {
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        VolumeFile(&read(&folder.join("opts.json"))).listed(
            &name,
            &folder.join("_data"),
            &state.entry(&name).labels,
        )
    };
    Ok(skep_docker::Volume::list(folders(host, "volumes")?.into_iter().map(listed).collect()))
}

/// What `/containers/json?all=true` would answer.
pub(super) fn containers(host: &Host) -> Result<Value, Fault> {
    let known_to_runc = host.run("runc", &[RUNC_STATE, "list"])?.stdout;
    let listed = |folder: PathBuf| {
        let id = folder.file_name().unwrap_or_default().to_string_lossy();
        let file = read(&folder.join("config.v2.json"));
        let is_paused = known_to_runc.lines().any(|line| line.starts_with(&*id) && line.contains(" paused "));
        let state = match process(host, &id, ContainerFile(&file)) {
            Some(_) if is_paused => "paused",
            Some(_) => "running",
            None => "exited",
        };
        ContainerFile(&file).listed(state)
    };
    Ok(folders(host, "containers")?.into_iter().map(listed).collect())
}

/// `verb` is `pause` or `unpause`.
pub(super) fn turn(host: &Host, verb: &str, id: &str) -> Result<(), Fault> {
    host.run("runc", &[RUNC_STATE, &verb.replace("unpause", "resume"), id])?.expect_success("runc").map(drop)
}

/// Stops a container with its own signal, and kills it after its own period of grace.
pub(super) fn stop(host: &Host, id: &str) {
    let file = read(&host.path(engine_data::root(host)).join(format!("containers/{id}/config.v2.json")));
    let container = ContainerFile(&file);
    let send =
        |signal: Option<Signal>| process(host, id, container).is_some_and(|pid| kill(pid, signal).is_ok());
    let name = container.stop_signal().to_ascii_uppercase();
    let by_number = name.parse::<i32>().ok().and_then(|number| number.try_into().ok());
    let by_name = format!("SIG{}", name.trim_start_matches("SIG")).parse().ok();
    send(by_number.or(by_name).or(Some(Signal::SIGTERM)));
    // Only the swarm knows the period of a task, and its successor would not wait for longer than this.
    let wait = Wait::new("the container to stop", container.grace().unwrap_or(Duration::from_secs(60)));
    while send(None) && wait.goes_on_blocking() {}
    send(Some(Signal::SIGKILL));
}

/// The file may have the number of a process that has ended long ago.
fn process(host: &Host, id: &str, container: ContainerFile<'_>) -> Option<Pid> {
    let pid = container.pid()?;
    text(host, &format!("/proc/{pid}/cgroup")).contains(id).then_some(Pid::from_raw(pid.try_into().ok()?))
}

fn folders(host: &Host, kind: &str) -> Result<Vec<PathBuf>, Fault> {
    let folder = host.path(engine_data::root(host)).join(kind);
    let list = || fs::read_dir(&folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>();
    let mut all = list().map_err(|error| Fault::new(folder.display(), error))?;
    all.retain(|path| path.metadata().map_or(true, |entry| entry.is_dir()));
    Ok(all)
}

fn read(path: &Path) -> Value {
    http::json(&fs::read(path).unwrap_or_default()).unwrap_or_default()
}
