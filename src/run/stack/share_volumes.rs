//! Prepares the volumes with `share:` for a deployment: asks their servers for versions, and makes their first copies.

use std::time::Duration;

use skep_agent::host::Fault;
use skep_docker::{Spec, SwarmSnapshot};
use skep_engine::{Api, SOCKET};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;
use skep_stack::convert::Stack;
use skep_stack::first_copy::{Copied, FirstCopy};
use skep_stack::image::Image;
use skep_stack::login::Logins;
use skep_stack::plan::ServiceChange;
use skep_stack::share_volumes::{self, Versions};

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::share_trials;

/// The most that a copy may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;

/// How long a copy may take before the user hears of it.
const SILENCE: Duration = Duration::from_secs(10);

/// Fits the volumes of a stack to their servers, and to its running services.
pub(super) async fn fit(connections: Connections<'_>, stack: &mut Stack, swarm: &SwarmSnapshot) {
    let inventory = connections.run.inventory;
    let mut versions = Versions::new();
    for (share, specs) in share_volumes::without_version(stack, swarm, inventory) {
        let groups = groups_for(connections, &specs, swarm);
        share_trials::add_version(connections, share, &groups, &mut versions).await;
    }
    share_volumes::fit(stack, swarm, inventory, &versions);
}

/// The members that skep can log in to: those on which one of these services may run, and the others.
fn groups_for(connections: Connections<'_>, specs: &[&Spec], swarm: &SwarmSnapshot) -> [Vec<NodeName>; 2] {
    let own = Vec::from_iter(specs.iter().flat_map(|spec| eligible(spec, &swarm.members)));
    let mut members = Vec::from_iter(swarm.members.iter().filter(|member| !member.is_down()));
    members.sort_by_key(|member| member.name());
    let (own, others): (Vec<_>, Vec<_>) = members.into_iter().partition(|member| own.contains(member));
    [own, others].map(|members| {
        let names = members.iter().filter_map(|member| member.inventory_name()).map(NodeName::from);
        names.filter(|node| connections.has_login(node)).collect()
    })
}

/// Gives the empty volumes of these changes the files of their images.
pub(super) async fn copy_for_services(
    connections: Connections<'_>,
    (written, changes): (&Stack, &[ServiceChange]),
    swarm: &SwarmSnapshot,
    logins: &Logins,
) -> Result<(), Failure> {
    for work in changes {
        for first in share_volumes::first_copies(written, work, connections.run.inventory) {
            let nodes = groups_for(connections, &[&work.spec], swarm).concat();
            copy(connections, &first, &nodes, logins).await?;
        }
    }
    Ok(())
}

/// Makes a copy on the first of these nodes that can. Only a copy that breaks off is a failure: the service may not need the
/// files, and its own start shows what else is wrong.
pub(super) async fn copy(
    connections: Connections<'_>,
    first: &FirstCopy,
    nodes: &[NodeName],
    logins: &Logins,
) -> Result<(), Failure> {
    let FirstCopy { service, target, .. } = first;
    let run = connections.run;
    let mut obstacle = "skep cannot log in to a node".to_owned();
    for node in nodes {
        // The outer fault is that of the connection.
        let on_node = async |session: &HostSession| Ok(copy_on(session, first, logins).await);
        let copying = connections.on_nodes(|name| name == node, on_node);
        let note = format!("{service}: {node} prepares the volume at {target} on its share");
        let Some((_, Ok(copied))) = run.note_if_slow(SILENCE, &note, copying).await.pop() else { continue };
        let broken_off = |fault| {
            let message = format!(
                "{service}: cannot copy the image's {target} to its share: {fault}; no service was changed"
            );
            Failure::failed(message)
                .help(format!("deploy it again; to go without these files, write `{target}:nocopy`"))
        };
        match copied.map_err(broken_off)? {
            Copied::Unchanged => return Ok(()),
            Copied::Done => {
                run.note(&format!("{service}: copied the image's {target} into its empty volume"));
                return Ok(());
            }
            Copied::Unmounted(why) | Copied::NoImage(why) => obstacle = format!("{node}: {why}"),
            Copied::Refused(why) => {
                obstacle = format!(
                    "the folder on the server belongs to no user that may write through the share: {why}"
                );
                break;
            }
        }
    }
    let statement = format!("an empty volume at {target} stays without the image's files: {obstacle}");
    let help = format!(
        "if it needs them, fix that, and run `skep stack rm` and a new deployment; otherwise write `{target}:nocopy`"
    );
    run.warn(&Finding::of_service(service, statement, help));
    Ok(())
}

/// Pulls the image only if the volume is empty.
async fn copy_on(session: &HostSession, first: &FirstCopy, logins: &Logins) -> Result<Copied, Fault> {
    let attempt = async || {
        let printed = session.output_of(&first.script(), MOST_PRINTED).await?;
        let printed = String::from_utf8_lossy(&printed);
        Copied::read(&printed)
            .ok_or_else(|| Fault::new(session.node(), format!("the copy printed {printed:?}")))
    };
    let copied = attempt().await?;
    if !matches!(copied, Copied::NoImage(_)) {
        return Ok(copied);
    }
    let image = Image::read(&first.image);
    let version = image.exact_digest().unwrap_or_else(|| image.written_tag().unwrap_or("latest").to_owned());
    let api = Api::new(session.dialer(SOCKET));
    match api.pull(&image.repository(), &version, logins.to(&image.registry).as_ref(), |_| ()).await {
        Ok(()) => attempt().await,
        Err(error) => Ok(Copied::NoImage(error.to_string())),
    }
}
