//! Lets a task wait until its predecessor has let go of its files.
//!
//! The swarm gives up the tasks of a node that is cut off. When the node is back, it stops them and starts their
//! successors at the same moment. In an update, it waits only one minute for a task to stop. This reads the engine's files,
//! because the engine is waiting for runc.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::Value;
use skep_docker::ContainerFile;

use super::signals;

/// An engine takes a task out of its load balancers for two seconds before it stops it. One that still runs undisturbed
/// after this time is meant to, as with `start-first`.
const UNTIL_STOP: Duration = Duration::from_secs(6);

/// The engine kills a task after its grace period, but does not note that period in the container.
pub const USUAL_WAIT: Duration = Duration::from_secs(300);

/// The label with the grace period of a container in seconds, if the wrapper needs that.
pub const GRACE_LABEL: &str = "skep.grace";

/// How long a killed task may take to end.
const UNTIL_GONE: Duration = Duration::from_secs(30);

/// How long a task may take to run after its own wait.
const UNTIL_START: Duration = Duration::from_secs(30);

/// Returns when the container with this configuration may start.
pub(super) fn wait(config: &Value, id: &str) -> Option<()> {
    let folder = own_folder(config, id)?;
    let own = read(folder)?;
    let own = ContainerFile(&own);
    if own.slot().is_none() || written(own).next().is_none() {
        return None;
    }
    let folders = fs::read_dir(folder.parent()?).ok()?.flatten().map(|entry| entry.path());
    let mut others: Vec<_> = folders.filter(|other| other != folder).map(OtherContainer::new).collect();
    others.retain_mut(|other| other.holds_back(own));
    // Only tasks that come later see this lock, so two never wait for each other.
    let _lock = File::open(folder).inspect(|folder| drop(folder.lock()));
    while !others.is_empty() {
        sleep(Duration::from_millis(100));
        others.retain_mut(|other| other.holds_back(own));
    }
    Some(())
}

/// A container that may be the predecessor.
struct OtherContainer {
    folder: PathBuf,
    /// Whether it has waited in the wrapper too, and does not run yet.
    is_starting: bool,
    /// Since when it is known to start, or to run.
    since: Instant,
}

impl OtherContainer {
    fn new(folder: PathBuf) -> Self {
        Self { folder, is_starting: false, since: Instant::now() }
    }

    fn holds_back(&mut self, new: ContainerFile<'_>) -> bool {
        let Some(file) = read(&self.folder) else { return false };
        let other = ContainerFile(&file);
        let patience = patience(new, other);
        if patience.is_zero() {
            return false;
        }
        if self.is_waiting() {
            self.is_starting = true;
            self.since = Instant::now();
            return true;
        }
        if !other.pid().is_some_and(|pid| Path::new(&format!("/proc/{pid}")).exists()) {
            let has_failed = other.exit_code().is_some_and(|code| code != 0);
            return self.is_starting && !has_failed && self.since.elapsed() < UNTIL_START;
        }
        if self.is_starting {
            self.is_starting = false;
            self.since = Instant::now();
        }
        self.since.elapsed() < patience
    }

    fn is_waiting(&self) -> bool {
        File::open(&self.folder)
            .is_ok_and(|folder| matches!(folder.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }
}

/// The engine binds `/etc/hostname` and other files from there.
fn own_folder<'c>(config: &'c Value, id: &str) -> Option<&'c Path> {
    let sources = config["mounts"].as_array()?.iter().filter_map(|mount| mount["source"].as_str());
    sources.filter_map(|source| Path::new(source).parent()).find(|folder| folder.ends_with(id))
}

fn read(folder: &Path) -> Option<Value> {
    serde_json::from_slice(&fs::read(folder.join("config.v2.json")).ok()?).ok()
}

/// Volumes, and paths other than those of the host's sockets and devices.
fn written(container: ContainerFile<'_>) -> impl Iterator<Item = &str> {
    let mounts = container.mounts().filter(|mount| mount.is_writable());
    let names = mounts.filter_map(|mount| if mount.is_bind() { mount.source() } else { mount.volume() });
    let of_the_host = ["/run", "/var/run", "/dev", "/proc", "/sys", "/etc/localtime"];
    names
        .filter(move |name| !name.is_empty() && !of_the_host.iter().any(|it| Path::new(name).starts_with(it)))
}

/// How long a new task waits for a container that runs.
fn patience(new: ContainerFile<'_>, other: ContainerFile<'_>) -> Duration {
    let is_predecessor = match other.service() {
        None => false,
        service if service == new.service() => other.slot() == new.slot(),
        // The service or its stack may have a new name.
        Some(_) => other.program() == new.program(),
    };
    if !is_predecessor || !written(new).any(|own| written(other).any(|it| it == own)) {
        return Duration::ZERO;
    }
    if was_told_to_stop(other) { until_end(new).max(until_end(other)) } else { UNTIL_STOP }
}

fn was_told_to_stop(task: ContainerFile<'_>) -> bool {
    task.has_got_a_signal() && !signals::are_harmless(&signals::noted(task.id()), task.stop_signal())
}

/// How long a task may still run after it was told to stop.
fn until_end(task: ContainerFile<'_>) -> Duration {
    let seconds = task.label(GRACE_LABEL).and_then(|seconds| seconds.parse().ok());
    seconds.map_or(USUAL_WAIT, Duration::from_secs).saturating_add(UNTIL_GONE)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn task(name: &str, image: &str, command: &str, mount: &Value) -> Value {
        let labels = json!({
            "com.docker.swarm.service.name": name.split_once('.').map(|it| it.0),
            "com.docker.swarm.task.name": name,
        });
        json!({"Config": {"Labels": labels, "Image": image}, "Path": command, "MountPoints": {"/db": mount}})
    }

    #[test]
    fn a_task_waits_for_the_whole_of_a_long_grace_period() {
        let volume = &json!({"Type": "volume", "Name": "data", "RW": true});
        let [mut old, new] = ["db.1.a", "db.1.b"].map(|name| task(name, "db", "db", volume));
        old["HasBeenManuallyStopped"] = true.into();
        old["Config"]["Labels"][GRACE_LABEL] = "3600".into();
        assert!(patience(ContainerFile(&new), ContainerFile(&old)) > Duration::from_secs(3600));
    }

    #[test]
    fn a_task_waits_only_for_its_predecessor_with_the_same_files() {
        let volume = &json!({"Type": "volume", "Name": "data", "RW": true});
        let wait = |new: &Value, other: &Value| patience(ContainerFile(new), ContainerFile(other));
        let new = task("db.1.b", "localhost:5000/db:2@sha256:2", "db", volume);
        for (name, image, command, waits) in [
            ("db.1.a", "localhost/other", "other", true),
            ("renamed.1.a", "localhost:5000/db:1@sha256:1", "db", true),
            ("renamed.1.a", "localhost:5000/db", "db", true),
            ("db.2.a", "localhost:5000/db:2", "db", false),
            ("dumps.1.a", "localhost:5000/db:2", "dump", false),
            ("media.1.a", "localhost:5000/media", "db", false),
            ("by-hand", "localhost:5000/db:2", "db", false),
        ] {
            let mut other = task(name, image, command, volume);
            assert_eq!(wait(&new, &other), UNTIL_STOP * waits.into(), "{name} {image}");
            other["HasBeenManuallyStopped"] = true.into();
            assert_eq!(wait(&new, &other), (USUAL_WAIT + UNTIL_GONE) * waits.into(), "{name} {image}");
        }
        for (mount, waits) in [
            (json!({"Type": "bind", "Name": "", "Source": "/srv/db"}), true),
            (json!({"Type": "bind", "Name": "", "Source": "/srv/db", "RW": false}), false),
            (json!({"Type": "bind", "Name": "", "Source": "/var/run/docker.sock"}), false),
            (json!({"Type": "tmpfs", "Name": "", "Source": ""}), false),
        ] {
            let [old, next] = ["db.1.a", "db.1.b"].map(|name| task(name, "db", "db", &mount));
            assert_eq!(wait(&next, &old), UNTIL_STOP * waits.into(), "{mount}");
            assert_eq!(wait(&new, &old), Duration::ZERO, "{mount}");
        }
    }
}
