//! What a status needs to know of NFS: whether the servers answer, which containers wait for one that does not, and which have a
//! mount that its server refuses, or the directory below a mount.

use std::path::Path;

use skep_docker::ContainerFile;

use super::kept::Kept;
use super::rpc::{self, Answer, Server};
use super::{Nfs, bound, docker, is_nfs};
use crate::facts::network_mounts::is_of_volume;
use crate::facts::read::mount_table;
use crate::host::Host;
use crate::host::mounts::Row;
use crate::resource::mount::stale::are_refused;

/// Fills `mounts`, `answers`, `bound` and `kept`, in which the users of a refused mount are `gone`. None if the host has no NFS mount.
pub(in crate::facts) fn read(host: &Host) -> Option<Nfs> {
    let table = mount_table(host, "self");
    let mounts = Vec::from_iter(table.iter().filter(|row| is_nfs(&row.info.fstype)).cloned());
    if mounts.is_empty() {
        return None;
    }
    let answers = rpc::ask_all(host, mounts.iter().filter_map(|row| Server::of(&row.info)).collect()).wait();
    let hangs = |row: &&Row| {
        Server::of(&row.info).is_some_and(|server| !matches!(answers[&server], Answer::Serves(_)))
    };
    let mut kept = users(host, &table, &Vec::from_iter(mounts.iter().filter(hangs)));
    let are_refused = are_refused(host, mounts.iter().map(|row| (!hangs(&row)).then_some(&row.at)));
    let refused = Vec::from_iter(
        mounts.iter().zip(are_refused).filter_map(|(row, is_refused)| is_refused.then_some(row)),
    );
    kept.extend(users(host, &table, &refused).into_iter().map(|user| Kept { gone: true, ..user }));
    let points = mounts.iter().filter(|row| !is_of_volume(row)).map(|row| row.at.clone());
    let bound = bound::read(host, &Vec::from_iter(points), &table);
    Some(Nfs { mounts, answers, kept, bound, ..Nfs::default() })
}

/// The running containers that have one of these mounts, as a volume, as a bind, or below a bind.
fn users(host: &Host, table: &[Row], mounts: &[&Row]) -> Vec<Kept> {
    let mut found = Vec::new();
    if mounts.is_empty() {
        return found;
    }
    for (id, folder) in docker::folders(host, table, &docker::roots(host, table), "containers") {
        let file = docker::json(host, &folder.join("config.v2.json"));
        let container = ContainerFile(&file);
        let Some(pid) = container.pid() else { continue };
        // A monitor binds the whole host, and does not need its shares.
        let whole_host = container
            .mounts()
            .find(|mount| mount.source() == Some("/"))
            .and_then(|mount| mount.destination());
        let mut own = mount_table(host, &pid.to_string());
        own.retain(|row| whole_host.is_none_or(|at| !row.at.starts_with(at)));
        for mount in mounts.iter().filter(|mount| own.iter().any(|row| is_part_of(row, mount))) {
            let (name, service) = docker::name(container);
            let id = id.chars().take(12).collect();
            found.push(Kept {
                id,
                name,
                service,
                source: mount.info.source.clone(),
                from: mount.at.clone(),
                gone: false,
            });
        }
    }
    found
}

/// The shares on one file system of a server have the same device.
fn is_part_of(row: &Row, mount: &Row) -> bool {
    row.device == mount.device && Path::new(&row.info.source).starts_with(&mount.info.source)
}
