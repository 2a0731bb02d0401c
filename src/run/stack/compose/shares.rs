//! Gives the new containers of a project their folders in shares, before any container stops.

use std::collections::BTreeSet;
use std::path::Path;

use skep_exec::fleet::HostSession;
use skep_gate::project::ProjectChange;
use skep_inventory::model::NodeName;
use skep_stack::first_copy::FirstCopy;
use skep_stack::login::Logins;
use skep_stack::project::share_volumes::{bound_folder, mount_of, volumes};
use skep_stack::trial::{Volume, VolumeTrouble};
use skep_stack::volumes::folder;

use super::on_node;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::share_trials;
use crate::run::stack::{folders, share_volumes};

/// Creates the folders, tries the volumes, and gives empty ones the files of their images. `copies` have the keys of their
/// services.
pub(super) async fn prepare(
    connections: Connections<'_>,
    change: &ProjectChange,
    copies: &[(String, FirstCopy)],
    logins: &Logins,
) -> Result<(), Failure> {
    let Some(rollout) = change.rollout() else { return Ok(()) };
    let (node, inventory) = (&change.node, connections.run.inventory);
    let made = rollout.made.iter().filter_map(|key| rollout.wanted.service(key));
    let volumes = BTreeSet::from_iter(made.flat_map(|service| volumes(service, inventory)));
    let bound = change.new_folders();

    let mut on_servers = Vec::from_iter(volumes.iter().filter_map(|volume| folder(volume, inventory)));
    on_servers.extend(bound.iter().filter_map(|path| bound_folder(path, node, inventory)));
    on_servers.retain(|folder| connections.has_login(&folder.node));
    folders::make(connections, &on_servers).await?;
    for path in bound {
        make_through_mount(connections, node, path).await?;
    }
    try_volumes(connections, node, &volumes).await?;
    for (_, first) in copies.iter().filter(|(key, _)| rollout.made.contains(key)) {
        share_volumes::copy(connections, first, std::slice::from_ref(node), logins).await?;
    }
    Ok(())
}

/// Does nothing for a path that is not on a share.
async fn make_through_mount(
    connections: Connections<'_>,
    node: &NodeName,
    path: &Path,
) -> Result<(), Failure> {
    let Some((share, mount)) = mount_of(path, node, connections.run.inventory) else { return Ok(()) };
    let make = async |session: &HostSession| folders::make_through_mount(session, &mount.at, path).await;
    let made = on_node(connections, node, make).await;
    made.map_err(|failure| {
        failure
            .reworded(|cause| format!("cannot create {}: {cause}; no container was changed", path.display()))
            .help(format!(
                "`skep up` mounts the share `{}`; if it is mounted, create that folder on {}",
                share.name, share.server
            ))
    })
}

async fn try_volumes(
    connections: Connections<'_>,
    node: &NodeName,
    volumes: &BTreeSet<Volume>,
) -> Result<(), Failure> {
    if volumes.is_empty() {
        return Ok(());
    }
    let try_all = async |session: &HostSession| share_trials::try_volumes(session, volumes).await;
    for (volume, trouble) in on_node(connections, node, try_all).await? {
        let reason = match trouble {
            VolumeTrouble::NoDirectory => "its server has no such folder".to_owned(),
            VolumeTrouble::Mount(reason) => reason,
            // A safeguard compares the options.
            VolumeTrouble::Other => continue,
        };
        let path = volume.device.trim_start_matches(':');
        let message =
            format!("{node} cannot mount the volume {}: {reason}; no container was changed", volume.name);
        let help = format!("check that its server is on, has the folder {path}, and lets {node} in");
        return Err(Failure::failed(message).help(help));
    }
    Ok(())
}
