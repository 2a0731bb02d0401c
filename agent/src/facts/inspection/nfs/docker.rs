//! Finds Docker's volumes, and containers that failed on shares. It reads Docker's files, because asking a stopped
//! engine would start it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_docker::{ContainerFile, VolumeFile, is_anonymous};

use super::super::path::{End, follow};
use super::is_nfs;
use crate::facts::read::names_in;
use crate::host::mounts::Row;
use crate::host::{Host, engine_data, text};

/// A named volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Volume {
    /// Its name.
    pub name: String,
    /// The file with its options. A volume in a plain local directory has no such file.
    pub file: PathBuf,
    /// Its file system: `nfs`, `nfs4`. Empty for a volume in a plain local directory.
    pub fstype: String,
    /// The options of an NFS mount: `addr=192.168.2.1,vers=4.2`. Options of other mounts may contain passwords and stay
    /// on the host.
    pub options: String,
    /// What is mounted over NFS: `:/srv`.
    pub device: String,
}

impl Volume {
    /// The directory with its files.
    pub fn data(&self) -> PathBuf {
        self.file.with_file_name("_data")
    }
}

/// A container that uses a share and failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failed {
    /// The first digits of its ID.
    pub id: String,
    /// The name of its service, or else its own.
    pub name: String,
    /// The directory of the share that it uses, as a path on the host.
    pub from: PathBuf,
    /// The last exit code of its first process.
    pub code: i64,
    /// Whether it is started again and again.
    pub again: bool,
}

/// The engine's data directories, except those on another computer.
pub(super) fn roots(host: &Host, table: &[Row]) -> BTreeSet<PathBuf> {
    let roots = engine_data::roots(host).unwrap_or_else(|| vec![engine_data::DEFAULT_DATA_ROOT.into()]);
    let real = roots.iter().map(|root| follow(host, table, root));
    real.filter(|(_, end)| *end == End::Directory).map(|(real, _)| real).collect()
}

/// The named volumes. Anonymous volumes, which belong to one container, are left out.
pub(super) fn volumes(host: &Host, table: &[Row], roots: &BTreeSet<PathBuf>) -> Vec<Volume> {
    let mut volumes = Vec::new();
    for (name, folder) in folders(host, table, roots, "volumes") {
        let file = folder.join("opts.json");
        let options = json(host, &file);
        let options = VolumeFile(&options);
        let fstype = options.file_system().to_owned();
        let of_nfs = |text: &str| if is_nfs(&fstype) { text.to_owned() } else { String::new() };
        let (options, device) = (of_nfs(options.mount_options()), of_nfs(options.device()));
        if !(fstype.is_empty() && is_anonymous(&name)) {
            volumes.push(Volume { name, file, fstype, options, device });
        }
    }
    volumes
}

/// Containers that use the mount points, and that ended with an error of their own or are started again and again. Each
/// service is listed once. Nothing else of their configuration is kept, because it may contain secrets.
pub(super) fn failed(
    host: &Host,
    table: &[Row],
    roots: &BTreeSet<PathBuf>,
    points: &[PathBuf],
) -> Vec<Failed> {
    let mut failed: BTreeMap<String, Failed> = BTreeMap::new();
    let mut well = BTreeSet::new();
    if points.is_empty() {
        return Vec::new();
    }
    for (id, folder) in folders(host, table, roots, "containers") {
        let it = json(host, &folder.join("config.v2.json"));
        let it = ContainerFile(&it);
        let (name, _) = name(it);
        match failure(&id, &name, it, points) {
            // A swarm creates a new container for each attempt and keeps the last ones. A second failure means that it
            // tries again and again.
            Some(found) => {
                failed.entry(name).and_modify(|first| first.again = true).or_insert(found);
            }
            None if it.is_running() == Some(true) => {
                well.insert(name);
            }
            None => {}
        }
    }
    failed.into_values().filter(|one| !well.contains(&one.name)).collect()
}

/// The name of a container's service, or else its own name. Also returns whether it has a service.
pub(super) fn name(it: ContainerFile<'_>) -> (String, bool) {
    (it.service().unwrap_or(it.name()).to_owned(), it.service().is_some())
}

/// The name of the container whose ID begins with `id`, as [`name`] returns it.
pub(super) fn name_of(host: &Host, table: &[Row], roots: &BTreeSet<PathBuf>, id: &str) -> Option<String> {
    let folders = folders(host, table, roots, "containers");
    let (_, folder) = folders.into_iter().find(|(whole, _)| whole.starts_with(id))?;
    Some(name(ContainerFile(&json(host, &folder.join("config.v2.json")))).0).filter(|name| !name.is_empty())
}

/// The failure of a container on a share, from the container's own file.
fn failure(id: &str, name: &str, it: ContainerFile<'_>, points: &[PathBuf]) -> Option<Failed> {
    let again = it.is_restarting();
    if !again && it.is_running() != Some(false) {
        return None;
    }
    // From 125 on, the container was never started, or it was killed.
    let code = it.exit_code().filter(|code| (1..125).contains(code))?;
    let mut sources = it.mounts().filter_map(|mount| mount.source());
    let from = sources.find(|source| points.iter().any(|point| Path::new(source).starts_with(point)))?;
    let id = id.chars().take(12).collect();
    Some(Failed { id, name: name.to_owned(), from: from.into(), code, again })
}

/// The folders inside one of the engine's folders, sorted by name. Folders on another computer, or served by another
/// program, are left out.
pub(super) fn folders(
    host: &Host,
    table: &[Row],
    roots: &BTreeSet<PathBuf>,
    kind: &str,
) -> Vec<(String, PathBuf)> {
    let own = |path: &Path| Some(follow(host, table, path)).filter(|(_, end)| *end == End::Directory);
    let mut found = Vec::new();
    for (folder, _) in roots.iter().filter_map(|root| own(&root.join(kind))) {
        let names = names_in(host, &folder.to_string_lossy()).into_iter();
        found.extend(names.filter_map(|name| own(&folder.join(&name)).map(|(path, _)| (name, path))));
    }
    found.sort_unstable();
    found
}

/// Reads a JSON file of the engine. Null if the file is missing or is not JSON.
pub(super) fn json(host: &Host, file: &Path) -> Value {
    serde_json::from_str(&text(host, &file.to_string_lossy())).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::host::mounts::rows;
    use crate::host::tests::host;

    const ID: &str = "3f4e8a9b0c1d2e3f4a5b6c7d8e9f00112233445566778899aabbccddeeff0011";

    fn usual() -> BTreeSet<PathBuf> {
        [engine_data::DEFAULT_DATA_ROOT.into()].into()
    }

    #[test]
    fn volumes_are_read_without_their_passwords() {
        let nameless = format!("var/lib/docker/volumes/{ID}/_data/file");
        let (_root, host) = host(&[
            (
                "var/lib/docker/volumes/web/opts.json",
                r#"{"MountType":"nfs","MountOpts":"addr=10.0.0.1,rw","MountDevice":":/srv","Quota":{"Size":0}}"#,
            ),
            (
                "var/lib/docker/volumes/smb/opts.json",
                r#"{"MountType":"cifs","MountOpts":"username=u,password=secret","MountDevice":"//nas/u:secret@x"}"#,
            ),
            ("var/lib/docker/volumes/odd/opts.json", "not JSON"),
            ("var/lib/docker/volumes/plain/_data/file", ""),
            (&nameless, ""),
            ("var/lib/docker/volumes/metadata.db", ""),
        ]);
        let told = volumes(&host, &[], &usual()).into_iter().map(|volume| {
            let Volume { name, file, fstype, options, device } = volume;
            format!("{name} {} {fstype}|{options}|{device}", file.display())
        });
        assert_eq!(
            told.collect::<Vec<_>>(),
            [
                "odd /var/lib/docker/volumes/odd/opts.json ||",
                "plain /var/lib/docker/volumes/plain/opts.json ||",
                "smb /var/lib/docker/volumes/smb/opts.json cifs||",
                "web /var/lib/docker/volumes/web/opts.json nfs|addr=10.0.0.1,rw|:/srv",
            ]
        );
    }

    #[test]
    fn containers_that_failed_on_a_share_are_found() {
        let read = |state: &str, source: &str, points: &[PathBuf]| {
            let text = format!(
                r#"{{"Name":"/db","State":{state},"Config":{{"Env":["PASSWORD=secret"],"Labels":{{}}}},
                    "MountPoints":{{"/data":{{"Source":"{source}","Destination":"/data"}}}}}}"#
            );
            let (_root, host) = host(&[(&format!("var/lib/docker/containers/{ID}/config.v2.json"), &text)]);
            failed(&host, &[], &usual(), points)
        };
        let points = [PathBuf::from("/mnt/shared")];
        let one = |code, again| {
            let (id, name) = ("3f4e8a9b0c1d".to_owned(), "db".to_owned());
            vec![Failed { id, name, from: "/mnt/shared/db".into(), code, again }]
        };
        for (state, expected) in [
            (r#"{"Running":false,"Restarting":false,"ExitCode":1}"#, one(1, false)),
            (r#"{"Running":true,"Restarting":true,"ExitCode":2}"#, one(2, true)),
            (r#"{"Running":true,"Restarting":false,"ExitCode":0}"#, vec![]),
            (r#"{"Running":true,"Restarting":false,"ExitCode":1}"#, vec![]),
            (r#"{"Running":false,"Restarting":false,"ExitCode":0}"#, vec![]),
            (r#"{"Running":false,"Restarting":false,"ExitCode":127}"#, vec![]),
            (r#"{"Running":false,"Restarting":false,"ExitCode":137}"#, vec![]),
            ("7", vec![]),
        ] {
            assert_eq!(read(state, "/mnt/shared/db", &points), expected, "{state}");
        }
        let ended = r#"{"Running":false,"ExitCode":1}"#;
        assert_eq!(read(ended, "/srv/db", &points), []);
        assert_eq!(read(ended, "/mnt/shared/db", &[]), []);
    }

    #[test]
    fn tasks_of_one_service_are_told_once_and_not_where_one_runs_well() {
        let task = |state: &str| {
            format!(
                r#"{{"Name":"/web.1.x","State":{state},
                    "Config":{{"Labels":{{"com.docker.swarm.service.name":"web"}}}},
                    "MountPoints":{{"/d":{{"Source":"/mnt/shared"}}}}}}"#
            )
        };
        let (ended, runs) =
            (task(r#"{"Running":false,"ExitCode":1}"#), task(r#"{"Running":true,"ExitCode":0}"#));
        let path = |id: &str| format!("var/lib/docker/containers/{id}/config.v2.json");
        let [a, b, c] = ["a", "b", "c"].map(path);
        let told = |files: &[(&str, &str)]| {
            let (_root, host) = host(files);
            let found = failed(&host, &[], &usual(), &["/mnt/shared".into()]);
            found.iter().map(|one| format!("{} {} {}", one.id, one.name, one.again)).collect::<Vec<_>>()
        };
        assert_eq!(told(&[(&a, &ended)]), ["a web false"]);
        assert_eq!(told(&[(&a, &ended), (&b, &ended)]), ["a web true"]);
        assert_eq!(told(&[(&a, &ended), (&b, &ended), (&c, &runs)]), [""; 0]);
    }

    #[test]
    fn data_on_another_computer_are_not_touched() {
        let options = ("etc/docker/daemon.json", r#"{"data-root": "/mnt/far/docker"}"#);
        let (root, host) = host(&[options, ("var/lib/docker/x", "")]);
        fs::create_dir_all(root.path().join("mnt/far/docker")).unwrap();
        let table = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n40 22 0:50 / /mnt/far rw - nfs4 10.0.0.1:/x rw\n";
        assert_eq!(roots(&host, &rows(table).collect::<Vec<_>>()), BTreeSet::new());
        let local = table.lines().next().unwrap_or_default();
        assert_eq!(roots(&host, &rows(local).collect::<Vec<_>>()), ["/mnt/far/docker".into()].into());

        for path in ["near", "far"] {
            fs::create_dir_all(root.path().join("var/lib/docker/volumes").join(path)).unwrap();
        }
        let names = |at: &str| {
            let table =
                format!("22 1 8:1 / / rw - ext4 /dev/sda1 rw\n40 22 0:50 / {at} rw - nfs4 10.0.0.1:/x rw\n");
            let found = volumes(&host, &rows(&table).collect::<Vec<_>>(), &usual());
            found.into_iter().map(|volume| volume.name).collect::<Vec<_>>()
        };
        assert_eq!(names("/mnt/far"), ["far", "near"]);
        assert_eq!(names("/var/lib/docker/volumes/far"), ["near"]);
        assert_eq!(names("/var/lib/docker/volumes"), [""; 0]);
    }
}
