//! Lets go of a share that has another server now: stops the containers that use it, and unmounts it.
//!
//! A container keeps its mount until it ends. If the old server is dead, it cannot end while the kernel tries to write its
//! files, and only a forced unmount ends those tries.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_docker::{Container, ContainerMount};
use skep_wait::Wait;

use crate::call::Call;
use crate::host::mounts::{self, Row};
use crate::host::{Fault, Host, at_once, http, systemd};
use crate::resource::mount::{unit_file, unit_name};

/// With these options, `umount` asks the server nothing. Even opening a mount point would.
const UNASKED: &str = "-ci";

const STOP_LIMIT: Duration = Duration::from_secs(300);

/// The names of the stopped containers that are not tasks, each with its Compose project.
pub type Answer = Result<Vec<(String, Option<String>)>, Fault>;

/// A share as this node has it from its old server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldShare {
    /// The mount point in the inventory.
    pub at: Option<PathBuf>,
    /// The addresses under which volumes may name the old server.
    pub addresses: Vec<String>,
    /// The path that they ask it for.
    pub remote: PathBuf,
    /// Whether the old server can still take the last writes.
    pub answers: bool,
}

impl Call for OldShare {
    const COMMAND: &str = "release";
    type Answer = Answer;

    fn answer(self, host: &Host) -> Result<Answer, Fault> {
        Ok(self.release(host))
    }
}

impl OldShare {
    fn release(&self, host: &Host) -> Answer {
        let points = Vec::from_iter(
            mounts::table(host).into_iter().filter(|row| self.is(row, host)).map(|row| row.at),
        );
        let is_dead = !self.answers && !points.is_empty();
        let _keeper = is_dead.then(keep_copies_of_mounts).transpose()?;
        let mut stopped = Vec::new();
        if is_dead {
            stopped = while_forcing(host, &points, || stop_users(host, &points, "stop?t=1"))?;
        }
        self.detach(host, &points)?;
        stopped.extend(stop_users(host, &points, "stop")?);
        Ok(stopped)
    }

    fn is(&self, row: &Row, host: &Host) -> bool {
        if Some(&row.at) == self.at.as_ref() {
            return host.path(unit_file(&row.at)).exists();
        }
        let address = row.info.options.iter().find_map(|option| option.strip_prefix("addr="));
        let is_below = row
            .info
            .source
            .rsplit_once(':')
            .is_some_and(|(_, path)| Path::new(path).starts_with(&self.remote));
        is_below
            && row.at.ends_with("_data")
            && self.addresses.iter().any(|own| Some(own.as_str()) == address)
    }

    /// Without its mount point, no task starts. With the unit of a dead server, each start of the engine would wait for it.
    fn detach(&self, host: &Host, points: &[PathBuf]) -> Result<(), Fault> {
        let Some(at) = self.at.as_ref().filter(|at| host.path(unit_file(at)).exists()) else { return Ok(()) };
        if points.contains(at) {
            host.run("umount", &["--lazy", UNASKED, "--", &at.to_string_lossy()])?;
        }
        if !self.answers {
            systemd::set_enabled_before_reload(host, &unit_name(at), false)?;
            host.remove_file(unit_file(at))?;
            systemd::daemon_reload(host)?;
        }
        remove_mount_point(&host.path(at))
    }
}

/// This also ends the copies of its mount, so `rmdir` may wait for the server when its work is done. If the folder has files, the
/// next mount reports them.
fn remove_mount_point(at: &Path) -> Result<(), Fault> {
    let started = Command::new("rmdir")
        .arg(at)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    let mut rmdir = started.map_err(|error| Fault::new("rmdir", error))?;
    let wait = Wait::new("the mount point to go", STOP_LIMIT);
    while at.exists() && matches!(rmdir.try_wait(), Ok(None)) && wait.goes_on_blocking() {}
    Ok(())
}

/// Lets all requests to these mounts fail during `work`. Each forced unmount takes only a copy of the mount, in a namespace of its
/// own, so it can be repeated.
fn while_forcing(host: &Host, points: &[PathBuf], work: impl FnOnce() -> Answer + Send) -> Answer {
    let force = |at: &Path| {
        host.run("unshare", &["--mount", "umount", "--force", UNASKED, "--", &at.to_string_lossy()])
    };
    thread::scope(|scope| {
        let worker = scope.spawn(work);
        let wait = Wait::new("the containers to stop", STOP_LIMIT);
        loop {
            points.iter().for_each(|at| drop(force(at)));
            if worker.is_finished() || !wait.goes_on_blocking() {
                return worker.join().expect("stopping containers does not panic");
            }
        }
    })
}

/// Whoever lets go of a mount last waits for its server for minutes. That is this process, soon after its input has ended. It does
/// not keep Docker's networks, which are below /run.
fn keep_copies_of_mounts() -> Result<Child, Fault> {
    let fault = |error| Fault::new("unshare", error);
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", "umount --lazy /run; echo; read -r end; exec sleep 60"]);
    let mut keeper =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().map_err(fault)?;
    keeper.stdout.take().expect("it is piped").read_exact(&mut [0]).map_err(fault)?;
    Ok(keeper)
}

fn stop_users(host: &Host, points: &[PathBuf], verb: &str) -> Answer {
    if points.is_empty() || !systemd::has_processes(host, "docker.service") {
        return Ok(Vec::new());
    }
    let socket = &host.path(http::SOCKET);
    let listed =
        http::get(socket, "/containers/json", STOP_LIMIT).map_err(|cause| Fault::new("the engine", cause))?;
    let uses =
        |container: &Container| container.mounts().any(|mount| points.iter().any(|at| is_from(mount, at)));
    let users = Vec::from_iter(Container::all(&listed).filter(uses));
    let stop = |user: &Container| {
        http::send(socket, &format!("POST /containers/{}/{verb}", user.id()), "", STOP_LIMIT)
    };
    let failure = at_once(&users, stop).into_iter().find_map(Result::err);
    // One may have ended by itself meanwhile.
    if let Some(cause) = failure {
        let left = http::get(socket, "/containers/json", STOP_LIMIT)
            .map_err(|cause| Fault::new("the engine", cause))?;
        if let Some(user) = Container::all(&left).find(|one| users.iter().any(|user| user.id() == one.id())) {
            return Err(
                Fault::new(user.name(), cause).help("reboot its node, and run the same command again")
            );
        }
    }
    let named = |user: &Container| {
        (user.name().to_owned(), user.place_in_compose().map(|(project, _)| project.to_owned()))
    };
    Ok(users.iter().filter(|user| user.service().is_none()).map(named).collect())
}

fn is_from(mount: ContainerMount<'_>, at: &Path) -> bool {
    mount.volume().is_some_and(|name| at.ends_with(Path::new(name).join("_data")))
        || mount.source().is_some_and(|source| Path::new(source).starts_with(at))
}
