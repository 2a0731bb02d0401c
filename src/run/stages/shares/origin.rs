//! Finds the files of a share that has a new server.

use skep_agent::backup::volume::SHARE;
use skep_agent::host::Fault;
use skep_agent::project::Request;
use skep_agent::server::data::{Depth, Question};
use skep_agent::server::measure::Contents;
use skep_agent::server::release::OldShare;
use skep_exec::apply::project::folder;
use skep_inventory::model::{NodeName, Share};
use skep_inventory::sharing::reached_at;
use skep_plan::cluster::volume_backups::age;
use skep_plan::cluster::{DataRisk, Finding};
use skep_plan::new_server::{Unexported, old_share};
use skep_plan::plan::Plan;
use skep_volumes::restore::Route;
use skep_volumes::{Repositories, lost_data, shares};

use crate::run::nodes::connections::Connections;
use crate::run::volume::backups::Backups;
use crate::run::volume::catalog::{self, History, Wanted};

pub(super) enum Origin {
    /// The old server answers.
    Node {
        node: NodeName,
        folder: String,
        bytes: u64,
    },
    Backup {
        of: NodeName,
        described: String,
        plan: Box<Plan>,
    },
    /// The new server has all that is left of them.
    InPlace,
}

/// None for a new share. Adds its warnings to the plan.
pub(super) async fn find(
    connections: Connections<'_>,
    found: &Unexported<'_>,
    plan: &mut Plan,
) -> Result<Option<(Origin, OldShare)>, Finding> {
    let run = connections.run;
    let origin = match &found.old_server {
        Some((node, folder)) => {
            on_old_server(connections, found.share, node, &folder.to_string_lossy(), plan).await?
        }
        None => without_old_server(connections, found, plan).await?,
    };
    let old_server = match &origin {
        Origin::Node { node, .. } | Origin::Backup { of: node, .. } => node,
        Origin::InPlace if found.old_server.is_some() || has_lost_its_server(connections, found) => {
            &found.share.server
        }
        Origin::InPlace => return Ok(None),
    };
    let address = run.file.before.unwrap_or(run.inventory).node(old_server).map(reached_at);
    let old = old_share(&connections.view(), found.share, found.mounted_from.iter().cloned().chain(address));
    Ok(Some((origin, OldShare { answers: found.old_server.is_some(), ..old })))
}

/// Whether nodes may hang on a machine that is gone.
fn has_lost_its_server(connections: Connections<'_>, found: &Unexported<'_>) -> bool {
    let is_new_machine = connections.fleet.joined.contains(&found.share.server) && found.was_served();
    is_new_machine
        || connections.run.policy.has_new_machine
        || found.silent_server(&connections.view()).is_some()
}

async fn on_old_server(
    connections: Connections<'_>,
    share: &Share,
    node: &NodeName,
    folder: &str,
    plan: &mut Plan,
) -> Result<Origin, Finding> {
    let Share { name, server, .. } = share;
    let path = share.path.to_string_lossy();
    let (old, new) =
        tokio::try_join!(measure(connections, node, folder), measure(connections, server, &path))?;
    // The user has moved the files, or their disk.
    if old.files == 0 {
        return Ok(Origin::InPlace);
    }
    let room = Request::CheckRoom(vec![(path.to_string(), old.bytes)]);
    folder::ask::<()>(&connections.fleet.sessions[server], &room)
        .await
        .map_err(|fault| refusal(server, &fault))?;
    let message = format!("{node} keeps an old copy of the share {name} in {folder}");
    plan.warn([Finding::warning(message).remedy("remove it once all works")]);
    plan.warn(shares::replaces(share, &new));
    Ok(Origin::Node { node: node.clone(), folder: folder.to_owned(), bytes: old.bytes })
}

async fn without_old_server(
    connections: Connections<'_>,
    found: &Unexported<'_>,
    plan: &mut Plan,
) -> Result<Origin, Finding> {
    let view = &connections.view();
    let share @ Share { name, server, path, .. } = found.share;
    let silent = found.silent_server(view);
    let can_restore =
        found.has_backups(view) && view.hosts[server].facts.backup.is_some() && !view.choices.no_restore;
    if silent.is_none() && !can_restore {
        return Ok(Origin::InPlace);
    }
    if let Some(old) = silent {
        shares::check_is_down(view, share, old)?;
    }
    let own = measure(connections, server, &path.to_string_lossy()).await?;
    if can_restore && let Some(origin) = in_backups(connections, found, &own, plan).await? {
        return Ok(origin);
    }
    match silent {
        Some(old) if own.files == 0 => {
            let message = format!(
                "the share {name} would start empty on {server}: {old} has its files, and they have no backup"
            );
            let help = format!(
                "switch {old} on, or put them into {} on {server}; `skep node lost {old}` goes on without them",
                path.display()
            );
            Err(Finding::new(&[], message, help).risking(DataRisk::StayBehind))
        }
        _ => Ok(Origin::InPlace),
    }
}

/// None if no backup is better than what the server has.
async fn in_backups(
    connections: Connections<'_>,
    found: &Unexported<'_>,
    own: &Contents,
    plan: &mut Plan,
) -> Result<Option<Origin>, Finding> {
    let share = found.share;
    let volume = format!("{SHARE}{}", share.name);
    let first = catalog::read(connections, History::Whole).await;
    let has_copy = |catalog: &_| shares::newest(catalog, share).is_some();
    let (catalog, target) = catalog::best_target(connections, first, Wanted::default(), has_copy).await;
    let Some((of, last)) = shares::newest(&catalog, share) else {
        let may_have_copy = found.was_served() || connections.run.policy.gives_nodes_up();
        return match &catalog.repositories {
            Repositories::Failed(fault)
                if may_have_copy
                    && own.files == 0
                    && !lost_data::are_backups_lost(&catalog, &connections.run.policy.given_up) =>
            {
                Err(refusal(&share.server, fault))
            }
            _ => Ok(None),
        };
    };
    if shares::is_newer(own, last) {
        plan.warn([shares::keeps(share)]);
        return Ok(None);
    }
    let route = Route { volume, of: of.clone(), on: share.server.clone() };
    let mut backups = Backups::new(connections, &catalog, target);
    let chosen = backups.choose(&route, None, true).await?;
    plan.warn(backups.flaws(&route, &chosen));
    plan.warn(shares::replaces(share, own));
    let restore = shares::restore(&catalog, share, &route, &chosen);
    plan.warn(restore.warnings.clone());
    let described = format!("the backup of {of} ({})", age(last, catalog.now));
    Ok(Some(Origin::Backup { of: of.clone(), described, plan: restore.into() }))
}

async fn measure(connections: Connections<'_>, node: &NodeName, folder: &str) -> Result<Contents, Finding> {
    let question = Question { measure: [(folder.to_owned(), Depth::All)].into(), ..Question::default() };
    let answer = connections.fleet.sessions[node].call(&question).await;
    let found = answer.and_then(|mut answer| {
        answer.measured.remove(folder).ok_or_else(|| Fault::new(folder, "it was not read"))?.found
    });
    // The new server may have the share of the old one mounted at that very path.
    Ok(found
        .map_err(|fault| refusal(node, &fault))?
        .filter(|contents| !contents.is_remote)
        .unwrap_or_default())
}

fn refusal(node: &NodeName, fault: &Fault) -> Finding {
    Finding::new(
        &[],
        format!("a share cannot move: {node}: {fault}"),
        fault.help.as_deref().unwrap_or("`skep status` shows why"),
    )
}
