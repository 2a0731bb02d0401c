//! `skep volume ls`: the volumes of all nodes, or the backups of one.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use skep_agent::backup::Snapshot;
use skep_agent::backup::folders::is_folder;
use skep_agent::backup::places::SETTINGS;
use skep_base::words::{list, shortened, small_size, typed_word};
use skep_event::Command;
use skep_exec::apply::backup::counted;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_backups::{age, shrunk};
use skep_plan::cluster::{Finding, Obstacle};
use skep_stack::image::{Image, without_digest};
use skep_view::report::{Cell, Table, Tone};
use skep_volumes::folders::{self, is_unchosen};
use skep_volumes::listing::{Row, RowState, doubled, folders_without_backup, missed, rows};
use skep_volumes::snapshots::Listed;
use skep_volumes::standby::Standby;
use skep_volumes::{Catalog, Repositories, vanished};

use super::WhichBackup;
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::volume::backups::{Backups, target};
use crate::run::volume::catalog::{self, Sizes, Wanted};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

pub(super) async fn run(common: &Common, volume: Option<&str>, which: &WhichBackup) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let target = target(&inventory, which.target)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::VolumeLs)?;
    let flow = Workflow::open(run, false).await?;
    let names = &Vec::from_iter(volume.map(str::to_owned));
    let sizes = if volume.is_some() { Sizes::No } else { Sizes::Yes };
    let mut catalog =
        catalog::read_for(flow.connections(), &Wanted { sizes, names, target, ..Wanted::default() }).await;
    match volume {
        Some(volume) => backups(flow.connections(), &catalog, &catalog.data_name(volume), target).await?,
        None => {
            let nodes: Vec<_> = flow.view().chosen().map(|node| node.name.clone()).collect();
            catalog::confirm_backups(flow.connections(), &mut catalog, &nodes, target).await;
            volumes(flow.connections(), &catalog);
        }
    }
    let printer = common.printer();
    let mut code = exit::OK;
    for node in flow.view().chosen().map(|node| &node.name).filter(|node| !catalog.volumes.contains_key(node))
    {
        if flow.run.is_away(node) {
            printer.note(&format!("{node} is away, so its volumes are not listed"));
            continue;
        }
        let why = flow.fleet.unreachable.get(node).map_or("its engine does not answer", |fault| &fault.cause);
        let message = format!("the volumes of {node} cannot be listed: {why}");
        printer.warn(&Finding::of(node, message, "look at `skep status`"));
        code = exit::UNREACHABLE;
    }
    Ok(code)
}

fn volumes(connections: Connections<'_>, catalog: &Catalog) {
    let printer = connections.run.common.printer();
    let mut rows = rows(catalog);
    rows.retain(|row| connections.run.choices.includes(&row.node));
    let inventory = connections.run.inventory;
    // Shares and placed files are not data of a service.
    rows.retain(|row| {
        !is_folder(&row.volume)
            || inventory.backup.is_none()
            || row.is_skipped
            || row.backup.is_some()
            || catalog.is_copied(&row.volume)
            || is_unchosen(&row.volume, inventory)
    });
    if printer.json() {
        return rows.iter().for_each(|row| printer.json_line(row));
    }
    if rows.is_empty() {
        printer.note("the nodes have no volumes");
    } else {
        printer.table(&table_of(&rows, connections, catalog));
    }
    if rows.iter().any(|row| row.state == RowState::SetAside) {
        printer.note("if you do not need the replaced files, `skep volume rm --old` frees them");
    }
    print_warnings(connections, catalog);
}

fn table_of(rows: &[Row], connections: Connections<'_>, catalog: &Catalog) -> Table<'static> {
    let mut table = Table::new(&["node", "volume", "service", "size>", "backup", "standby", "note"]);
    for row in rows {
        let name =
            if row.state == RowState::Anonymous { shortened(&row.volume, 12) } else { row.volume.clone() };
        table.row(vec![
            row.node.0.as_str().into(),
            name.into(),
            row.services.join(", ").into(),
            row.bytes.map(small_size).unwrap_or_default().into(),
            backup(row, catalog.now),
            standby(row),
            note(row, connections.fleet.obstacles.get(&row.node), catalog),
        ]);
    }
    table
}

fn print_warnings(connections: Connections<'_>, catalog: &Catalog) {
    let printer = connections.run.common.printer();
    let specs = catalog.swarm.specs();
    let entries = catalog
        .states
        .iter()
        .filter(|(node, _)| !catalog.former.contains(node))
        .flat_map(|(node, state)| state.volumes.iter().map(move |(name, entry)| (node, name, entry)));
    let shrunk = entries.filter_map(|(node, name, entry)| shrunk(node, name, entry));
    let unread = match &catalog.repositories {
        Repositories::Failed(fault) => Some(
            Finding::warning(format!(
                "the target cannot be read, so these backups are only what the nodes have noted: {fault}"
            ))
            .remedy(fault.help.clone().unwrap_or_default()),
        ),
        _ => catalog.held.iter().find_map(|(node, held)| {
            let fault = held.as_ref().err()?;
            let message = format!("skep cannot check that the target has the backups of {node}: {fault}");
            Some(Finding::warning(message).remedy(fault.help.clone().unwrap_or_default()))
        }),
    };
    for warning in missed(catalog)
        .into_iter()
        .chain(doubled(catalog))
        .chain(unread)
        .chain(folders_without_backup(catalog))
        .chain(vanished::warning(catalog))
        .chain(shrunk)
        .chain(Standby::all(catalog).iter().filter_map(Standby::warning))
        .chain(lacking_targets(connections))
        .chain(old_repositories(connections))
        .chain(folders::warning(specs, connections.run.inventory))
    {
        printer.warn(&warning);
    }
    if connections.run.inventory.backup.is_none() {
        printer.note("the inventory has no `backup`, so nothing is copied");
    }
}

/// A holder that was given up may come back with the only older backups.
fn old_repositories(connections: Connections<'_>) -> Vec<Finding> {
    let mut all = Vec::new();
    for (node, host) in &connections.fleet.hosts {
        for path in &host.facts.surroundings.holding.set_aside {
            let word = typed_word(path);
            let help = format!(
                "on {node}, `restic -r {word} -p {SETTINGS}/password snapshots` lists them; `skep volume rm {word} --limit {node}` removes them"
            );
            all.push(Finding::warning_of(
                node,
                format!("{node} has older backups in {path}, which skep no longer uses"),
                help,
            ));
        }
    }
    all
}

/// The table shows one target. Another one has nothing until the next backup.
fn lacking_targets(connections: Connections<'_>) -> Vec<Finding> {
    let mut lacking: BTreeMap<usize, Vec<&String>> = BTreeMap::new();
    for has in connections.fleet.hosts.values().filter_map(|host| host.facts.backup.as_ref()) {
        let copied = has
            .state
            .volumes
            .iter()
            .filter(|(_, entry)| entry.presence.is_copied() && entry.backup.is_some());
        for (target, state) in has.states().enumerate() {
            let lacks = |name: &&String| state.volumes.get(*name).is_none_or(|entry| entry.backup.is_none());
            lacking.entry(target + 1).or_default().extend(copied.clone().map(|(name, _)| name).filter(lacks));
        }
    }
    let warning = |(target, names): (usize, Vec<_>)| {
        Finding::warning(format!(
            "the target {target} has no backup of {} from the node that has it now",
            list(&names)
        ))
        .remedy("run `skep volume backup`")
    };
    lacking.into_iter().filter(|(_, names)| !names.is_empty()).map(warning).collect()
}

fn backup(row: &Row, now: u64) -> Cell {
    match (&row.backup, row.state) {
        _ if row.is_skipped => "skipped".into(),
        (Some(last), _) => {
            Cell::new(age(last, now), if row.failure.is_some() { Tone::Warn } else { Tone::Good })
        }
        (None, RowState::Current) => Cell::new("none", Tone::Warn),
        (None, _) => "".into(),
    }
}

fn standby(row: &Row) -> Cell {
    let Some(prospect) = &row.standby else { return "".into() };
    let is_ready = prospect.node.is_some() && prospect.behind.is_some();
    Cell::new(prospect.to_string(), if is_ready { Tone::Good } else { Tone::Warn })
}

fn note(row: &Row, obstacle: Option<&Obstacle>, catalog: &Catalog) -> Cell {
    let warning = |text: String| Cell::new(text, Tone::Warn);
    match (&row.unfinished, &row.failure, row.state) {
        (Some(command), ..) => warning(format!("not finished: `{command}`")),
        (.., RowState::Awaited) => warning("not restored on this machine".to_owned()),
        (.., RowState::Lost) => warning("lost; only its backups are left".to_owned()),
        (.., RowState::DiskAway) => warning("its disk is not mounted".to_owned()),
        (.., RowState::OldCopy) if row.current_on.is_empty() => {
            warning("old copy; the backups are newer".to_owned())
        }
        (.., RowState::OldCopy) => {
            warning(format!("old copy; the current one is on {}", list(&row.current_on)))
        }
        (_, Some(cause), _) => warning(format!("the last backup failed: {}", shortened(cause, 60))),
        (.., RowState::NodeOff) => warning(match obstacle {
            Some(obstacle) => format!("its node is {}", obstacle.state()),
            None => "its node does not answer".to_owned(),
        }),
        (.., RowState::SetAside) => "replaced files".into(),
        (.., RowState::Anonymous) => {
            "anonymous: not copied, and lost with its task unless its service names it".into()
        }
        (.., RowState::Elsewhere) if row.binds.is_some() => {
            format!("binds {}", row.binds.as_deref().unwrap_or_default()).into()
        }
        (.., RowState::Current)
            if !catalog.is_copied(&row.volume) && !row.is_skipped && !catalog.is_unwanted =>
        {
            warning("a bound folder: choose or skip it".to_owned())
        }
        (.., RowState::Elsewhere) => "on a server or in a plugin: not copied".into(),
        (.., RowState::Removed) => "removed; only its backups are left".into(),
        (.., RowState::Current) => "".into(),
    }
}

/// Lists the backups of a volume in all repositories that have some, the oldest first.
async fn backups(
    connections: Connections<'_>,
    catalog: &Catalog,
    volume: &str,
    target: usize,
) -> Result<(), Failure> {
    let printer = connections.run.common.printer();
    let mut backups = Backups::new(connections, catalog, target);
    let mut all = Vec::new();
    let mut nodes =
        Vec::from_iter(catalog.states.iter().filter(|(_, state)| state.volumes.contains_key(volume)));
    // A renamed node also lists the repository of its earlier name.
    nodes.sort_by_key(|(node, _)| catalog.former.contains(node));
    for (node, _) in nodes {
        let mut earlier: Option<Snapshot> = None;
        for mut listed in backups.of(node, volume).await? {
            if all.iter().any(|(_, known, _): &(_, Listed, _)| known.id == listed.id) {
                continue;
            }
            if let (None, Some((reader, repository))) =
                (listed.contents, catalog::reader(connections).zip(listed.repository.as_ref()))
            {
                listed.contents = counted(reader, repository, &listed.id).await;
            }
            let own = listed.contents.map(|(bytes, files)| Snapshot { bytes, files, ..Snapshot::default() });
            let has_shrunk =
                own.as_ref().zip(earlier.as_ref()).is_some_and(|(own, earlier)| own.has_shrunk_from(earlier));
            earlier = own;
            all.push((node, listed, has_shrunk));
        }
    }
    if all.is_empty() {
        let place = if target > 0 { format!(" at the target {}", target + 1) } else { String::new() };
        return Err(Failure::failed(format!("no node has a backup of {volume}{place}"))
            .help("`skep volume ls` lists the volumes"));
    }
    all.sort_by_key(|(_, listed, _)| listed.time.timestamp());
    let rows = rows(catalog);
    let is_old = |node: &NodeName| {
        rows.iter().any(|row| (&row.node, &*row.volume, row.state) == (node, volume, RowState::OldCopy))
    };
    let mut table = Table::new(&["time", "snapshot", "of", "size>", "files>", "image", "note"]);
    let mut images_of_tags = BTreeMap::<_, BTreeSet<_>>::new();
    for image in all.iter().filter_map(|(_, listed, _)| listed.image.as_deref()) {
        images_of_tags.entry(without_digest(image)).or_default().insert(image);
    }
    let mut newest_generation = None;
    for (node, listed, has_shrunk) in &all {
        // A node that has come back copies the files that it had.
        newest_generation = newest_generation.max(listed.generation);
        let lacking = backups.lacking(listed);
        let is_outranked = listed.generation < newest_generation;
        let (Listed { id, time, image, .. }, (bytes, files)) = (listed, listed.contents.unzip());
        printer.json_line(json!({
            "node": node,
            "id": id,
            "time": time.timestamp(),
            "image": image,
            "bytes": bytes,
            "files": files,
            "has_shrunk": has_shrunk,
            "generation": listed.generation,
            "lacks": lacking,
        }));
        let image = image.as_deref().unwrap_or_default();
        let has_moved = images_of_tags.get(&without_digest(image)).is_some_and(|images| images.len() > 1);
        let image = if has_moved { Image::read(image).short() } else { without_digest(image) };
        let note = if *has_shrunk {
            "much smaller than the one before"
        } else if is_old(node) || is_outranked {
            "of a copy that is not in use"
        } else {
            ""
        };
        table.row(vec![
            listed.shown_time().into(),
            format!("{id:.8}").into(),
            node.0.as_str().into(),
            bytes.map(small_size).unwrap_or_default().into(),
            files.map(|files| files.to_string()).unwrap_or_default().into(),
            image.into(),
            Cell::new(
                lacking.map_or(note.to_owned(), |files| format!("incomplete: lacks {files}")),
                Tone::Warn,
            ),
        ]);
    }
    printer.table(&table);
    Ok(())
}
