//! The database servers that skep knows by their folders, and where their files would be.

use std::path::{Path, PathBuf};

use skep_docker::{Mount, MountKind, Spec};
use skep_inventory::Diagnostic;

use super::{MAY_BE_EMPTY, WrittenService, line_to_accept, lines_for_volume, may_be_empty};
use crate::convert::Service;
use crate::image::Image;
use crate::writers::{ALLOWED, is_on_share};

/// The label of a service whose database may be on a share.
const ON_SHARE: &str = "skep.database-on-share";

const POSTGRES: &str = "/var/lib/postgresql";
/// The folder of PostgreSQL's images up to version 17.
const OLD_POSTGRES: &str = "/var/lib/postgresql/data";
const MYSQL: &str = "/var/lib/mysql";
const MONGO: &str = "/data/db";

/// The paths in a container that have the files of a database, whatever the image is.
const FOLDERS: [&str; 8] = [
    POSTGRES,
    OLD_POSTGRES,
    MYSQL,
    MONGO,
    "/bitnami/postgresql",
    "/bitnami/mariadb",
    "/bitnami/mysql",
    "/bitnami/mongodb",
];

/// The images that have PostgreSQL's official one below them, without their owners.
const OF_POSTGRES: [&str; 5] = ["postgres", "postgis", "pgvector", "pgvecto-rs", "timescaledb"];

/// Nothing keeps a node that is cut off from writing to a share, while its successor does too.
pub(super) fn on_share(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let spec = written.spec();
    if spec.labels().get(ON_SHARE) == Some("true") {
        return Vec::new();
    }
    let has_database = |mount: &Mount<'_>| {
        FOLDERS.contains(&mount.target()) || pgdata(spec).is_some_and(|folder| covers(*mount, folder))
    };
    let is_shared = |mount: &Mount<'_>| {
        matches!(mount.options().file_system(), Some("nfs" | "nfs4" | "cifs" | "smb3"))
            || mount.path_of_node().is_some_and(|path| is_on_share(path.as_ref(), written.shares))
    };
    let error = |mount: Mount<'_>| {
        let path = mount.target();
        let message = format!("the database in {path} would be on a share, where two nodes can write to it");
        let help = format!(
            "give {path} a local volume; to keep it on the share, write `{ON_SHARE}: \"true\"` under its `deploy.labels`"
        );
        Diagnostic::error(written.place("volumes"), message, help)
    };
    spec.mounts()
        .filter(|mount| mount.is_writable())
        .filter(has_database)
        .filter(is_shared)
        .map(error)
        .collect()
}

/// The image gives its folder an anonymous volume, which goes with the task. A typo in a path has that effect too.
pub(super) fn without_volume(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let spec = written.spec();
    let Some(folder) = folder_of_server(spec) else { return Vec::new() };
    if may_be_empty(spec, folder) || spec.mounts().any(|mount| has_files(mount, folder)) {
        return Vec::new();
    }
    let message =
        format!("its database is in {folder}, which has no volume, so each new task would start empty");
    let (lines, _) = lines_for_volume(&written.service.key, folder);
    let accept = line_to_accept(spec.labels().get(MAY_BE_EMPTY), folder);
    vec![Diagnostic::error(
        written.place("volumes"),
        message,
        format!("{lines}; if that is intended, {accept}"),
    )]
}

/// A lock file does not keep the servers of two containers apart.
pub(super) fn second_server(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let has_them = |other: &&Service| {
        other.key != written.service.key && have_one_database(written.spec(), other.spec())
    };
    let Some(other) = written.services.iter().find(has_them) else { return Vec::new() };
    let message = format!("it would write to the database of `{}`, which destroys it", other.key);
    let help =
        format!("give each its own volume; if they take turns, add `{ALLOWED}: \"true\"` to `deploy.labels`");
    vec![Diagnostic::error(written.place("volumes"), message, help)]
}

/// Whether two services run servers on one database.
pub fn have_one_database(one: &Spec, other: &Spec) -> bool {
    files_of_server(one).is_some_and(|files| files_of_server(other) == Some(files))
}

/// Whether this is the image of a server, and this path in its container the usual one of a database.
pub fn is_database(image: &str, path: &str) -> bool {
    let image = Image::read(image);
    let name = image.path.rsplit('/').next().unwrap_or_default();
    FOLDERS.contains(&path) && (OF_POSTGRES.contains(&name) || ["mysql", "mariadb", "mongo"].contains(&name))
}

/// The volume or folder that a server writes to, with the folders in there that lead to its database.
fn files_of_server(spec: &Spec) -> Option<PathBuf> {
    if spec.is_off() || spec.labels().get(ALLOWED) == Some("true") {
        return None;
    }
    let folder = folder_of_server(spec)?;
    let with_files = spec.mounts().filter(|mount| mount.is_writable() && has_files(*mount, folder));
    let mount = with_files.max_by_key(|mount| mount.target().len())?;
    let below = Path::new(folder).strip_prefix(mount.target()).unwrap_or(Path::new(""));
    let subpath = mount.subpath().unwrap_or_default();
    Some(Path::new(mount.source()?).join(subpath).join(below))
}

/// Returns None unless the service runs the server of one of Docker's official images, or of one that builds on it.
fn folder_of_server(spec: &Spec) -> Option<&str> {
    let image = Image::read(spec.image());
    let words = Vec::from_iter(spec.template().command());
    let has_option = |name: &str| words.iter().any(|word| word.starts_with(name));
    let is_server =
        |word: &str| word.starts_with('-') || ["postgres", "mysqld", "mariadbd", "mongod"].contains(&word);
    if spec.is_job() || !words.first().copied().is_none_or(is_server) {
        return None;
    }
    let version = |tag: &str| tag.trim_prefix("pg").split(['.', '-']).next()?.parse::<u32>().ok();
    let is_old = image.tag.as_deref().and_then(version).is_some_and(|version| (9..18).contains(&version));
    if image.path.rsplit('/').next().is_some_and(|name| OF_POSTGRES.contains(&name)) {
        return Some(pgdata(spec).unwrap_or(if is_old { OLD_POSTGRES } else { POSTGRES }));
    }
    // Other owners give these servers other folders.
    match image.path.rsplit("library/").next()? {
        "mysql" | "mariadb" if !has_option("--datadir") => Some(MYSQL),
        "mongo" if !has_option("--dbpath") => Some(MONGO),
        _ => None,
    }
}

/// Whether a mount keeps the files of the server that has this folder.
fn has_files(mount: Mount<'_>, folder: &str) -> bool {
    let is_anonymous = mount.kind() == MountKind::Volume && mount.source().is_none();
    // The image's own volume would lie over a mount of the folder above it.
    let is_hidden = [OLD_POSTGRES, MYSQL, MONGO].contains(&folder) && mount.target() != folder;
    let is_inside = folder == POSTGRES && Path::new(mount.target()).starts_with(folder);
    !is_anonymous && !is_hidden && (is_inside || covers(mount, folder))
}

fn pgdata(spec: &Spec) -> Option<&str> {
    let (_, folder) = spec.template().variables().find(|(name, _)| *name == "PGDATA")?;
    Some(folder.trim_end_matches('/'))
}

fn covers(mount: Mount<'_>, folder: &str) -> bool {
    Path::new(folder).starts_with(mount.target())
}
