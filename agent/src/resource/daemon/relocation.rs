//! Moves the engine's data when its options name another place. An engine that starts with an empty directory has left
//! its swarm, and has no images and no volumes.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::engine;
use crate::host::engine_data::{DEFAULT_DATA_ROOT, is_remapped};
use crate::host::space::Space;
use crate::host::{Fault, Host, systemd};
use crate::resource::{Problem, Progress};

/// A move of the engine's data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relocation {
    /// Where the data are now.
    pub from: PathBuf,
    /// Where the data will be.
    pub to: PathBuf,
}

/// The folder of the copy while it is incomplete, so that it is not taken for the engine's data.
const UNFINISHED: &str = "moving.part";

/// The folder that keeps the old data until somebody removes them.
pub const OLD: &str = "moved.old";

/// What is ignored in a new place: a file system's own folder, and what an earlier move left.
const IGNORE: &[&str] = &["lost+found", OLD, UNFINISHED];

/// Engines write the files of their load balancers to `network/files` in the default place, whatever `data-root` says.
const STRAY: &str = "network";

/// How long one command may work on the data. Cards are slow, and volumes can be large.
const TIME_LIMIT: Duration = Duration::from_hours(12);

impl Relocation {
    /// The move that the change of options needs. `data` is where the engine's data are now. If the new options name no
    /// place, the data stay, unless the old options named one.
    pub(super) fn between(
        before: &Map<String, Value>,
        after: &Map<String, Value>,
        data: &Path,
        in_swarm: bool,
    ) -> Result<Option<Self>, Problem> {
        let (from, is_remapped) = base(data);
        let to = match (root(after), root(before)) {
            (Some(to), _) => PathBuf::from(to),
            (None, Some(_)) => DEFAULT_DATA_ROOT.into(),
            (None, None) => from.to_owned(),
        };
        let remaps = after.get("userns-remap").and_then(Value::as_str).is_some_and(|user| !user.is_empty());
        if remaps != is_remapped && !in_swarm {
            return Ok(None);
        }
        if remaps != is_remapped {
            return Err(Problem {
                message: format!(
                    "a change of `userns-remap` gives the engine new, empty data: its swarm membership, \
                     images and volumes stay behind in {}",
                    data.display()
                ),
                help: "leave the option as it is on this node; it can be changed only before a node joins"
                    .to_owned(),
            });
        }
        if to.starts_with(from) != from.starts_with(&to) {
            return Err(Problem {
                message: format!("the engine's data cannot move from {} to {}", from.display(), to.display()),
                help: "choose a `data-root` that is neither inside nor above the present one".to_owned(),
            });
        }
        Ok((to != from).then(|| Self { from: from.to_owned(), to }))
    }

    /// Checks that there is enough room, then stops the engine and copies the data. The old data stay, so the engine
    /// can start again with its old options if anything fails.
    pub(super) fn copy(&self, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<(), Fault> {
        let (from, to) = (host.path(&self.from), host.path(&self.to));
        if !from.is_dir() {
            return Ok(());
        }
        self.is_empty(&to)?;
        fs::create_dir_all(&to).map_err(|error| self.fault(error))?;
        let size = self.room(host, &to)?;
        progress(Progress::text(format!("copying {} MB from {}", size >> 20, self.from.display())));
        systemd::turn(host, "stop", "docker.socket")?;
        systemd::turn(host, "stop", engine::UNIT)?;
        let part = to.join(UNFINISHED);
        let copied = self.copy_to(host, &part).and_then(|()| self.put_in_place(&part, &to));
        copied.inspect_err(|_| {
            let _ = fs::remove_dir_all(&part);
        })
    }

    /// Moves the old data into the folder [`OLD`] once the engine runs with the new ones. The old swarm state is
    /// deleted. It holds the swarm's keys, and an engine that started with it would be a second copy of this node.
    pub(super) fn put_aside(&self, host: &Host) -> Result<(), Fault> {
        let from = host.path(&self.from);
        let old = from.join(OLD);
        if !from.is_dir() {
            return Ok(());
        }
        let fault = |error| Fault::new(self.from.display(), error);
        remove_all(&old).and_then(|()| fs::create_dir(&old)).map_err(fault)?;
        for name in names(&from).map_err(fault)?.into_iter().filter(|name| !IGNORE.contains(&name.as_str())) {
            // A mount point cannot be renamed, and stays where it is.
            let _ = fs::rename(from.join(&name), old.join(&name));
        }
        remove_all(&old.join("swarm")).map_err(fault)
    }

    /// Puts the copy aside if the engine runs with the old data again, so that the move can be repeated.
    pub(super) fn give_up(&self, host: &Host) -> String {
        match host.path(&self.from).is_dir() && self.reversed().put_aside(host).is_ok() {
            true => format!("; the copy of its data in {} can be removed", self.to.join(OLD).display()),
            false => String::new(),
        }
    }

    /// The same move back.
    pub(super) fn reversed(&self) -> Self {
        Self { from: self.to.clone(), to: self.from.clone() }
    }

    fn is_empty(&self, to: &Path) -> Result<(), Fault> {
        let is_stray = |name: &str| {
            let is_balancer = |name: &String| name.starts_with("lb_") || name == "ingress_sbox";
            name == STRAY
                && names(&to.join(STRAY)).is_ok_and(|names| names == ["files"])
                && names(&to.join(STRAY).join("files")).is_ok_and(|names| names.iter().all(is_balancer))
        };
        match names(to)
            .unwrap_or_default()
            .iter()
            .find(|name| !IGNORE.contains(&name.as_str()) && !is_stray(name))
        {
            None => Ok(()),
            Some(first) => Err(Fault::new(self.to.display(), format!("is not empty: it holds {first}"))
                .help(
                    "move its content away, or choose another `data-root`: \
                       skep copies the engine's data there",
                )),
        }
    }

    /// The size of the data in bytes. Fails if there is not enough room for them.
    fn room(&self, host: &Host, to: &Path) -> Result<u64, Fault> {
        let from = self.from.to_string_lossy();
        let counted = host.command("du").args(["-sxk", "--", &from]).limit(TIME_LIMIT).run()?;
        let kilobytes = counted.stdout.split_whitespace().next().and_then(|count| count.parse::<u64>().ok());
        let size = kilobytes.ok_or_else(|| Fault::new("du", counted.last_words()))? << 10;
        let free = Space::of(to).map_err(|error| self.fault(error))?.available;
        if free > size + size / 20 {
            return Ok(size);
        }
        let cause = format!("has {} MB free, and the engine's data take {} MB", free >> 20, size >> 20);
        Err(Fault::new(self.to.display(), cause)
            .help("make room there, or remove unused images with `skep image prune`"))
    }

    fn copy_to(&self, host: &Host, part: &Path) -> Result<(), Fault> {
        remove_all(part).map_err(|error| self.fault(error))?;
        let (from, to) = (format!("{}/.", self.from.display()), self.to.join(UNFINISHED));
        // `-x` leaves out volumes that are mounted from file servers. They are not the engine's own data.
        let copy = ["-a", "-x", "--reflink=auto", "--", &from, &to.to_string_lossy()];
        host.command("cp").args(copy).limit(TIME_LIMIT).run()?.expect_success("copying the engine's data")?;
        host.command("sync").args(["-f", "--", &to.to_string_lossy()]).limit(TIME_LIMIT).run()?;
        Ok(())
    }

    fn put_in_place(&self, part: &Path, to: &Path) -> Result<(), Fault> {
        remove_all(&to.join(STRAY)).map_err(|error| self.fault(error))?;
        for name in names(part).map_err(|error| self.fault(error))? {
            if name == OLD {
                fs::remove_dir_all(part.join(name)).map_err(|error| self.fault(error))?;
            } else if name != "lost+found" {
                fs::rename(part.join(&name), to.join(&name)).map_err(|error| self.fault(error))?;
            }
        }
        fs::remove_dir_all(part).map_err(|error| self.fault(error))
    }

    fn fault(&self, error: impl ToString) -> Fault {
        Fault::new(self.to.display(), error)
    }
}

/// Removes a folder with its content, if it exists.
fn remove_all(folder: &Path) -> std::io::Result<()> {
    fs::remove_dir_all(folder)
        .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

fn names(folder: &Path) -> std::io::Result<Vec<String>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

/// Where the options put the data. `graph` is the old name of `data-root`.
fn root(options: &Map<String, Value>) -> Option<&str> {
    ["data-root", "graph"].iter().find_map(|name| options.get(*name)?.as_str())
}

/// The directory that options would name, and whether the engine uses a folder of its own in it, as with
/// `userns-remap`.
fn base(data: &Path) -> (&Path, bool) {
    match data.file_name().and_then(|name| name.to_str()).is_some_and(is_remapped) {
        true => (data.parent().unwrap_or(data), true),
        false => (data, false),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn between(before: Value, after: Value, data: &str) -> Result<Option<(String, String)>, String> {
        let map = |value: Value| value.as_object().cloned().unwrap_or_default();
        let text = |path: PathBuf| path.to_string_lossy().into_owned();
        Relocation::between(&map(before), &map(after), Path::new(data), true)
            .map(|found| found.map(|found| (text(found.from), text(found.to))))
            .map_err(|problem| problem.message)
    }

    #[test]
    fn data_move_where_options_lead_them() {
        let ssd = || json!({"data-root": "/srv/ssd"});
        let moves = |from: &str, to: &str| Ok(Some((from.to_owned(), to.to_owned())));
        let table = [
            (json!({}), json!({"debug": true}), DEFAULT_DATA_ROOT, Ok(None)),
            (json!({}), json!({}), "/by/a/flag", Ok(None)),
            (json!({}), ssd(), DEFAULT_DATA_ROOT, moves(DEFAULT_DATA_ROOT, "/srv/ssd")),
            (ssd(), ssd(), "/srv/ssd", Ok(None)),
            // The option was written by hand, and the engine has not read it yet.
            (ssd(), ssd(), DEFAULT_DATA_ROOT, moves(DEFAULT_DATA_ROOT, "/srv/ssd")),
            (ssd(), json!({}), "/srv/ssd", moves("/srv/ssd", DEFAULT_DATA_ROOT)),
            (json!({"graph": "/old"}), ssd(), "/old", moves("/old", "/srv/ssd")),
            (
                json!({"userns-remap": "default"}),
                json!({"userns-remap": "default", "data-root": "/srv/ssd"}),
                "/var/lib/docker/100000.100000",
                moves(DEFAULT_DATA_ROOT, "/srv/ssd"),
            ),
        ];
        for (before, after, data, expected) in table {
            assert_eq!(between(before.clone(), after.clone(), data), expected, "{before} {after} {data}");
        }
    }

    #[test]
    fn what_would_lose_the_data_is_refused() {
        let remapped = between(json!({}), json!({"userns-remap": "default"}), DEFAULT_DATA_ROOT).unwrap_err();
        assert!(remapped.contains("new, empty data"), "{remapped}");
        let plain = between(json!({"userns-remap": "x"}), json!({}), "/var/lib/docker/1.1").unwrap_err();
        assert!(plain.contains("new, empty data"), "{plain}");
        for inside in ["/var/lib/docker/new", "/var/lib"] {
            assert!(between(json!({}), json!({"data-root": inside}), DEFAULT_DATA_ROOT).is_err(), "{inside}");
        }
    }

    #[test]
    fn old_data_are_put_aside_without_the_state_of_the_swarm() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let host = Host::at(root.path());
        for folder in ["old/volumes/v", "old/swarm/raft", "old/moved.old/earlier"] {
            fs::create_dir_all(root.path().join(folder)).expect("a directory");
        }
        let moved = Relocation { from: "/old".into(), to: "/new".into() };
        moved.put_aside(&host).expect("it is put aside");
        assert_eq!(names(&root.path().join("old")).expect("names"), [OLD]);
        assert_eq!(names(&root.path().join("old").join(OLD)).expect("names"), ["volumes"]);
        assert!(moved.reversed().is_empty(&root.path().join("old")).is_ok(), "the data can come back");
        fs::create_dir_all(root.path().join("old/network/files/lb_web")).expect("a directory");
        assert!(moved.reversed().is_empty(&root.path().join("old")).is_ok(), "the engine made it by itself");
        fs::write(root.path().join("old/network/files/mine"), "").expect("a file");
        assert!(moved.reversed().is_empty(&root.path().join("old")).is_err());
    }
}
