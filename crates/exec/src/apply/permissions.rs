//! Reads a failed container on its node, to see whether a share has refused it something.

use std::time::Duration;

use http_body_util::{BodyExt, Limited};
use skep_docker::{ContainerDetails, ContainerMount, VolumeOptions};
use skep_engine::{Api, SOCKET, query};
use skep_inventory::model::Inventory;
use skep_stack::permissions::{Explanation, FailedContainer, Refusal, SharedFolder};
use skep_stack::trial;
use tokio::time::timeout;

use super::stack::logs::end_of_log;
use crate::fleet::HostSession;

/// How many of the last lines of a log are searched.
const LINES: usize = 40;

/// The size of the largest start script, in bytes.
const LARGEST_SCRIPT: usize = 256 << 10;

/// The engine mounts the container's volumes to read a file of it, and their server may be off.
const LIMIT: Duration = Duration::from_secs(30);

/// The size of the header of a file in a tar archive, in bytes.
const TAR_HEADER: usize = 512;

/// None if the log shows no refusal on a share, and if the container cannot be read. Its failure is reported without a cause then.
pub async fn explain(session: &HostSession, id: &str, inventory: &Inventory) -> Option<Explanation> {
    timeout(LIMIT, read(session, id, inventory)).await.ok()?
}

async fn read(session: &HostSession, id: &str, inventory: &Inventory) -> Option<Explanation> {
    let api = &Api::new(session.dialer(SOCKET));
    let details = api.container_details(id).await.ok()?;
    let details = ContainerDetails(&details);
    let mut folders = Vec::new();
    for mount in details.mounts().filter(|mount| mount.is_writable()) {
        folders.extend(shared_folder(api, mount, inventory).await);
    }
    folders.first()?;
    let log = end_of_log(api, &format!("/containers/{id}"), LINES).await;
    let refusal = Refusal::find(&Vec::from_iter(log.into_iter().map(|line| line.text)), &folders)?;
    let container = FailedContainer {
        image: details.image().to_owned(),
        user: details.user().to_owned(),
        variables: details.variables().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        start_script: start_script(api, id, details).await,
    };
    Some(refusal.explain(&container, owner(session, &refusal).await))
}

async fn shared_folder<'i>(
    api: &Api,
    mount: ContainerMount<'_>,
    inventory: &'i Inventory,
) -> Option<SharedFolder<'i>> {
    let target = mount.destination()?;
    let Some(name) = mount.volume() else { return SharedFolder::of_bind(mount.source()?, target, inventory) };
    let options = api.volume_options(name).await.ok()??;
    SharedFolder::of_volume(&trial::of_options(name, VolumeOptions(&options))?, target, inventory)
}

async fn owner(session: &HostSession, refusal: &Refusal<'_>) -> Option<(u32, u32)> {
    let printed = session.output_of(&refusal.script_for_owner()?, 4096).await.ok()?;
    let (uid, gid) = std::str::from_utf8(&printed).ok()?.trim().split_once(':')?;
    uid.parse().ok().zip(gid.parse().ok())
}

/// The command of a container, followed by the scripts that its first words name, as in `tini -- /start.sh`.
async fn start_script(api: &Api, id: &str, details: ContainerDetails<'_>) -> String {
    let mut all = Vec::from_iter(details.command()).join(" ");
    for word in details.command().take(3).filter(|word| !word.starts_with('-') && !word.contains(' ')) {
        let path = if word.starts_with('/') { word.to_owned() } else { format!("/usr/local/bin/{word}") };
        all.extend(text_of(api, id, &path).await.map(|text| format!("\n{text}")));
    }
    all
}

/// None if the container has no such file, or if that is not a text.
async fn text_of(api: &Api, id: &str, path: &str) -> Option<String> {
    let body =
        api.stream("read a file", &format!("/containers/{id}/archive?path={}", query(path))).await.ok()?;
    let archive = Limited::new(body, LARGEST_SCRIPT).collect().await.ok()?.to_bytes();
    Some(std::str::from_utf8(archive.get(TAR_HEADER..)?).ok()?.trim_end_matches('\0').to_owned())
}
