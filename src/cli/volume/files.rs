//! `skep volume ls VOLUME PATH` and `skep volume get`: single files of a backup.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use skep_agent::backup::folders::is_folder;
use skep_agent::backup::places::repository_parts;
use skep_base::words::{rough_time, small_size};
use skep_event::Command;
use skep_exec::apply::backup::write_part;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_view::report::{Printer, Table};
use skep_volumes::restore::{Restore, Route, source_of};
use skep_volumes::snapshots::Listed;
use tokio::io::AsyncWriteExt;

use super::WhichBackup;
use crate::run::commands::volume::restore;
use crate::run::failure::Failure;
use crate::run::inputs::choices;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::volume::backups::{self, Backups};
use crate::run::volume::catalog::{self, Wanted};
use crate::run::volume::with_backups;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

/// What happens with the files.
pub(super) enum Use {
    List,
    /// They are written to this path, or under their own name.
    Write(Option<PathBuf>),
}

pub(super) async fn run(
    common: &Common,
    volume: &str,
    path: &str,
    which: &WhichBackup,
    purpose: Use,
) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let target = backups::target(&inventory, which.target)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::VolumeLs)?;
    let flow = Workflow::open(run, false).await?;
    let failure = |refusal: Finding| Failure::failed(&refusal.message).help(refusal.help());
    let (of, names) = (which.of.clone().map(NodeName), &[volume.to_owned()]);
    let catalog = catalog::read_for(flow.connections(), &Wanted { names, target, ..Wanted::default() }).await;
    let volume = catalog.data_name(volume);
    let path =
        path.strip_prefix(&volume).filter(|rest| is_folder(&volume) && rest.starts_with('/')).unwrap_or(path);
    let of = source_of(&catalog, &Restore { of, ..Restore::default() }, &volume, None).map_err(failure)?;
    let (route, moment) =
        (Route { volume, on: of.clone(), of }, which.from.as_ref().map(|(_, moment)| moment));
    let backup = Backups::new(flow.connections(), &catalog, target)
        .choose(&route, moment, which.of.is_some())
        .await
        .map_err(failure)?;
    let files = restore::files(flow.connections(), &route.volume, &backup, path).await.map_err(failure)?;
    common.printer().note(&format!(
        "{} as it was on {} at {} ({} old)",
        route.volume,
        backup.repository.as_ref().map_or(&*route.of.0, |name| repository_parts(&name.0).0),
        backup.shown_time(),
        rough_time(backup.age(catalog.now))
    ));
    match purpose {
        Use::List => list(&files, &backup.top, &common.printer()),
        Use::Write(output) => {
            let name = Path::new(if path.is_empty() { route.volume.as_str() } else { path })
                .file_name()
                .unwrap_or_default();
            write(flow.connections(), &backup, &files[0], &output.unwrap_or_else(|| name.into())).await?;
        }
    }
    Ok(exit::OK)
}

fn list(files: &[Value], top: &str, printer: &Printer) {
    let mut table = Table::new(&["changed", "size>", "path"]);
    for file in files.iter().skip(usize::from(files[0]["type"] == "dir")) {
        let path = file["path"]
            .as_str()
            .and_then(|path| path.strip_prefix(top))
            .unwrap_or_default()
            .trim_start_matches('/');
        printer.json_line(
            json!({"path": path, "type": file["type"], "bytes": file["size"], "changed": file["mtime"]}),
        );
        let changed =
            file["mtime"].as_str().and_then(|time| time.parse::<Timestamp>().ok()).unwrap_or_default();
        table.row(vec![
            changed.to_zoned_datetime(TimeZone::system()).strftime("%Y-%m-%d %H:%M").to_string().into(),
            file["size"].as_u64().map(small_size).unwrap_or_default().into(),
            format!("{path}{}", if file["type"] == "dir" { "/" } else { "" }).into(),
        ]);
    }
    printer.table(&table);
}

/// The output appears only when it is whole, and never replaces anything.
async fn write(
    connections: Connections<'_>,
    backup: &Listed,
    file: &Value,
    output: &Path,
) -> Result<(), Failure> {
    if output.symlink_metadata().is_ok() {
        return Err(Failure::usage(format!("{} exists already", output.display()))
            .help("name a new file or folder with `-o`"));
    } else if file["type"] != "dir" && file["type"] != "file" {
        return Err(Failure::failed("this is a link or a device, and has no content")
            .help("fetch the folder that it is in"));
    }
    let unwritten = |error| Failure::failed(format!("cannot write {}: {error}", output.display()));
    let beside = output.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let scratch = tempfile::Builder::new().prefix(".skep-").tempdir_in(beside).map_err(unwritten)?;
    let (path, mut whole) = (file["path"].as_str().unwrap_or_default(), scratch.path().join("fetched"));
    let mut fetched = tokio::fs::OpenOptions::new()
        .create_new(true)
        .write(true)
        .mode(0o600)
        .open(&whole)
        .await
        .map_err(unwritten)?;
    if let Some((reader, repository)) = catalog::reader(connections).zip(backup.repository.as_ref()) {
        write_part(reader, repository, &backup.id, path, &mut fetched).await?;
    }
    fetched.flush().await.map_err(unwritten)?;
    if file["type"] == "dir" {
        let unpacked = scratch.path().join("unpacked");
        fs::File::open(&whole)
            .and_then(|archive| tar::Archive::new(archive).unpack(&unpacked))
            .map_err(unwritten)?;
        whole = unpacked.join(path.trim_start_matches('/'));
        fs::create_dir_all(&whole).map_err(unwritten)?;
    }
    fs::rename(&whole, output).map_err(unwritten)?;
    connections.run.common.printer().result(&output.display().to_string());
    Ok(())
}
