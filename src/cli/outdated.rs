//! `skep outdated`: lists the services whose tag stands for a newer image, and those whose image has newer tags.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use skep_base::words::list;
use skep_event::Command;
use skep_exec::apply::ledger;
use skep_stack::image::Image;
use skep_stack::tags::NewerTags;
use skep_stack::taken_back::{Rejected, is_rejected};
use skep_view::report::{Cell, Printer, Table, Tone, error};

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::stack::compose::images;
use crate::run::stack::newer_tags::{self, Found, Versioned};
use crate::run::stack::outdated;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

#[derive(Debug, Args)]
pub(super) struct Outdated {
    /// Exit with 3 if a tag stands for a newer image; newer tags do not count
    #[arg(long)]
    exit_code: bool,
}

/// What is newer than the image of one service.
#[derive(Default, Serialize)]
struct Row<'a> {
    service: &'a str,
    image: &'a str,
    /// The newest digest of its tag.
    newest: Option<&'a str>,
    /// Whether the service runs another one.
    is_outdated: bool,
    /// Whether a rollback has taken that newest image from the service.
    is_taken_back: bool,
    #[serde(flatten)]
    tags: NewerTags,
}

pub(super) async fn run(common: &Common, arguments: &Outdated) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::Outdated)?;
    let (flow, manager, swarm) = Workflow::on_swarm(run).await?;
    let (projects, unread) = Box::pin(images::deployed(flow.connections(), &swarm, |_| true)).await;
    let versioned = &Versioned::all(&swarm, &projects);
    let ask_for_tags = async {
        let registries = outdated::registries(&manager, flow.fleet.sessions.values().next()).await;
        newer_tags::find(&registries, versioned).await
    };
    let (mut found, tags) =
        tokio::join!(outdated::find_with(flow.connections(), &manager, &swarm, &projects), ask_for_tags);
    found.unknown.extend(unread);
    for (service, image) in std::mem::take(&mut found.pushed) {
        found.images.insert(service, image.name.clone());
        found.digests.insert(image.name, image.digest);
    }

    let printer = common.printer();
    let rows = rows(&found, versioned, &tags, &ledger::in_swarm(&swarm).rejected);
    if !rows.is_empty() {
        show(&printer, &rows);
        note_taken_back(&printer, &rows);
    } else if found.unknown.is_empty() {
        let checked = if found.unpinned.is_empty() { "" } else { "checked " };
        let or_tag = if tags.unknown.is_empty() && !versioned.is_empty() { " or tag" } else { "" };
        printer.note(&format!("no {checked}service has a newer image{or_tag}"));
    }
    if !found.unpinned.is_empty() {
        printer
            .note(&format!("not checked, because no registry has named a digest: {}", list(&found.unpinned)));
    }
    tags.unknown.iter().for_each(|unknown| printer.warn(unknown));
    found.unknown.iter().for_each(|unknown| printer.error(&error(&unknown.message, None, printer.stderr())));
    if !found.unknown.is_empty() {
        return Ok(exit::FAILED);
    }
    Ok(if arguments.exit_code && !found.images.is_empty() { exit::PENDING } else { exit::OK })
}

fn rows<'a>(
    found: &'a outdated::Outdated,
    versioned: &'a [Versioned<'_>],
    tags: &Found,
    rejected: &Rejected,
) -> Vec<Row<'a>> {
    let is_taken_back = |service: &str, image: &str| {
        let newest = if found.images.contains_key(service) { found.digests.get(image) } else { None };
        rejected
            .get(service)
            .zip(newest)
            .is_some_and(|(bad, digest)| is_rejected(bad, &Image::read(image).pinned(digest)))
    };
    let row = |service: &'a str, image: &'a str| Row {
        service,
        image,
        newest: found.digests.get(image).map(String::as_str),
        is_outdated: found.images.contains_key(service),
        is_taken_back: is_taken_back(service, image),
        tags: tags.tags.get(service).cloned().unwrap_or_default(),
    };
    let mut images = BTreeMap::from_iter(versioned.iter().map(|one| (&one.service, &one.image)));
    images.extend(&found.images);
    let all = images.into_iter().map(|(service, image)| row(service, image));
    all.filter(|row| row.is_outdated || row.tags != NewerTags::default()).collect()
}

fn note_taken_back(printer: &Printer, rows: &[Row<'_>]) {
    let services = Vec::from_iter(rows.iter().filter(|row| row.is_taken_back).map(|row| row.service));
    if !services.is_empty() {
        printer.note(&format!(
            "a rollback has taken this image from {}, so only `--retry-image` deploys it",
            list(&services)
        ));
    }
}

fn show(printer: &Printer, rows: &[Row<'_>]) {
    rows.iter().for_each(|row| printer.json_line(row));
    let mut table = Table::new(&["service", "image", "newer image", "same major", "later major"]);
    for Row { service, image, newest, is_outdated, tags, .. } in rows {
        let digest = newest.filter(|_| *is_outdated).map(|digest| format!("{digest:.19}"));
        let [digest, same, later] = [digest, tags.same_major.clone(), tags.later_major.clone()]
            .map(|text| Cell::new(text.unwrap_or_default(), Tone::Warn));
        table.row(vec![(*service).into(), (*image).into(), digest, same, later]);
    }
    printer.table(&table);
}
