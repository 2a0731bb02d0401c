//! The requests of backups to the engine of the node.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use serde_json::Value;
use skep_docker::{Container, ContainerState, Exec, Info, Member, id, request};
use skep_wait::Wait;

use super::files::remove_all;
use super::volume::Volume;
use super::without_engine;
use crate::host::failing::takes_writes;
use crate::host::http::{self, SOCKET};
use crate::host::{Fault, Host, engine_data, last_lines};
use crate::mask::masked_output;

const QUICK: Duration = Duration::from_secs(4);
const LIMIT: Duration = Duration::from_secs(120);
/// The limit for a dump, and for the removal of a large volume.
const LONG: Duration = Duration::from_hours(6);

/// The engine of this node.
#[derive(Clone, Copy)]
pub(crate) struct LocalEngine<'h>(pub(crate) &'h Host);

impl LocalEngine<'_> {
    pub(crate) fn volumes(self) -> Result<Vec<Volume>, Fault> {
        let volumes =
            if takes_writes(self.0) { self.get("/volumes") } else { without_engine::volumes(self.0) };
        Ok(Volume::all(&volumes?, &self.containers()?))
    }

    /// The list of all containers.
    pub(crate) fn containers(self) -> Result<Value, Fault> {
        if takes_writes(self.0) {
            self.get("/containers/json?all=true")
        } else {
            without_engine::containers(self.0)
        }
    }

    /// The folder that has all local volumes.
    pub(super) fn folder(self) -> Result<PathBuf, Fault> {
        if !takes_writes(self.0) {
            return Ok(engine_data::root(self.0).join("volumes"));
        }
        Ok(PathBuf::from(Info(&self.get("/info")?).root()).join("volumes"))
    }

    /// The nodes of the swarm. Fails unless this is a manager with a leader.
    pub(super) fn members(self) -> Result<Vec<Member>, Fault> {
        if !takes_writes(self.0) {
            return Err(fault("its disk takes no files".to_owned()));
        }
        Ok(Member::all(&self.get("/nodes")?).collect())
    }

    /// Those of these images that it has. The status waits for this, so an engine that hangs is asked only once.
    pub(super) fn images_among<'n>(self, names: impl Iterator<Item = &'n String>) -> Vec<String> {
        let begun = Instant::now();
        let has = |name: &&String| {
            let is_plain = name.chars().all(|sign| sign.is_ascii_alphanumeric() || "-_.:/@[]".contains(sign));
            is_plain
                && begun.elapsed() < QUICK
                && self.send(&format!("GET /images/{name}/json"), "", QUICK).is_ok()
        };
        names.filter(has).cloned().collect()
    }

    /// A running container of a service.
    pub(super) fn task_of(self, service: &str) -> Result<Option<String>, Fault> {
        let containers = self.get("/containers/json")?;
        let is_it = |(project, key): (&str, &str)| format!("{project}_{key}") == service;
        Ok(Container::all(&containers)
            .find(|one| one.service() == Some(service) || one.place_in_compose().is_some_and(is_it))
            .map(|one| one.id().to_owned()))
    }

    pub(super) fn volume(self, name: &str) -> Result<Option<Volume>, Fault> {
        Ok(self.volumes()?.into_iter().find(|volume| volume.name == name))
    }

    /// Creates a volume, unless it exists. Returns its folder.
    pub(super) fn create(self, name: &str, labels: &BTreeMap<String, String>) -> Result<PathBuf, Fault> {
        let made = self.post("/volumes/create", &request::volume(name, labels))?;
        Ok(skep_docker::Volume(&made).path().into())
    }

    /// Removes a volume if it exists, and first the ended containers that hold it.
    pub(super) fn remove(self, name: &str) -> Result<(), Fault> {
        let Some(volume) = self.volume(name)? else { return Ok(()) };
        for user in volume.users.iter().filter(|user| !user.is_alive) {
            // The swarm may remove it at the same time. If it stays, the next request fails.
            let _ = self.send(&format!("DELETE /containers/{}", user.id), "", LIMIT);
        }
        let remove = || self.send(&format!("DELETE /volumes/{name}"), "", LONG).map(drop);
        match remove() {
            // The engine follows no link to another disk, but it forgets a volume whose files are gone.
            Err(fault) if fault.cause.contains("directory outside of") => {
                remove_all(&volume.path).and_then(|()| remove())
            }
            done => done,
        }
    }

    /// Removes those of these containers that were made for a task, and have not run yet. The engine lets a start that is under
    /// way end first. So each one is gone afterwards, or is listed as running.
    pub(super) fn remove_unstarted_tasks(self, is_meant: impl Fn(&str) -> bool) -> Result<(), Fault> {
        for one in Container::all(&self.containers()?) {
            if one.state() == ContainerState::Created && one.service().is_some() && is_meant(one.id()) {
                let _ = self.send(&format!("DELETE /containers/{}", one.id()), "", LIMIT);
            }
        }
        Ok(())
    }

    /// `verb` is `pause` or `unpause`.
    pub(super) fn turn(self, verb: &str, container: &str) -> Result<(), Fault> {
        if !takes_writes(self.0) {
            return without_engine::turn(self.0, verb, container);
        }
        self.send(&format!("POST /containers/{container}/{verb}"), "", LIMIT).map(drop)
    }

    /// The IDs of all frozen containers.
    pub(super) fn paused(self) -> Result<Vec<String>, Fault> {
        let containers = self.containers()?;
        Ok(Container::all(&containers).filter(|one| one.is_paused()).map(|one| one.id().to_owned()).collect())
    }

    /// Runs a shell command in a container. Fails unless its exit code is 0.
    pub(super) fn exec(self, container: &str, command: &str) -> Result<(), Fault> {
        let made = self.post(&format!("/containers/{container}/exec"), &request::script(command))?;
        let id = id(&made);
        let output =
            self.send(&format!("POST /exec/{id}/start"), &request::start_exec(true).to_string(), LONG)?;
        let wait = Wait::new("the exit code", Duration::from_secs(15));
        let code = loop {
            let code = Exec(&self.get(&format!("/exec/{id}/json"))?).exit_code();
            if code.is_some() || !wait.goes_on_blocking() {
                break code;
            }
        };
        let cause = match code {
            Some(0) => return Ok(()),
            Some(code) => {
                format!(
                    "exit code {code}: {}",
                    last_lines(masked_output(&String::from_utf8_lossy(&output)).trim())
                )
            }
            None => "it closed its output, but still runs".to_owned(),
        };
        Err(Fault::new("its `before` command", cause).help("correct it under `backup.volumes`"))
    }

    fn get(self, path: &str) -> Result<Value, Fault> {
        http::get(&self.0.path(SOCKET), path, LIMIT).map_err(fault)
    }

    fn post(self, path: &str, body: &Value) -> Result<Value, Fault> {
        http::json(&self.send(&format!("POST {path}"), &body.to_string(), LIMIT)?).map_err(fault)
    }

    fn send(self, request: &str, body: &str, limit: Duration) -> Result<Vec<u8>, Fault> {
        http::send(&self.0.path(SOCKET), request, body, limit).map_err(fault)
    }
}

fn fault(cause: String) -> Fault {
    Fault::new("the engine", cause)
}
