//! `skep outdated`: lists the services whose tag stands for a newer image.

use clap::Args;
use skep_event::Command;
use skep_view::report::{Cell, Table, Tone, error};

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::stack::outdated;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

#[derive(Debug, Args)]
pub(super) struct Outdated {
    /// Exit with 3 if there are newer images
    #[arg(long)]
    exit_code: bool,
}

pub(super) async fn run(common: &Common, arguments: &Outdated) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::Outdated)?;
    let (flow, manager, observed) = Workflow::on_swarm(run).await?;
    let mut found = outdated::find_all(flow.connections(), &manager, &observed).await;
    for (service, image) in std::mem::take(&mut found.pushed) {
        found.images.insert(service, image.name.clone());
        found.digests.insert(image.name, image.digest);
    }
    flow.connections().leave().await;
    let (printer, mut table) = (common.printer(), Table::new(&["service", "image", "newest"]));
    for (service, image) in &found.images {
        let newest = &found.digests[image];
        if printer.json() {
            printer.result(
                &serde_json::json!({ "service": service, "image": image, "newest": newest }).to_string(),
            );
        }
        table.row(vec![
            service.as_str().into(),
            image.as_str().into(),
            Cell::new(format!("{newest:.19}"), Tone::Warn),
        ]);
    }
    if !found.images.is_empty() && !printer.json() {
        printer.result(&table.render(printer.stdout()));
    } else if found.images.is_empty() && found.unknown.is_empty() {
        printer.note(&format!(
            "no {}service has a newer image",
            if found.unpinned.is_empty() { "" } else { "checked " }
        ));
    }
    if !found.unpinned.is_empty() {
        printer.note(&format!(
            "not checked, because no registry has named a digest: {}",
            skep_base::words::list(&found.unpinned)
        ));
    }
    found.unknown.iter().for_each(|unknown| printer.error(&error(&unknown.message, None, printer.stderr())));
    Ok(match () {
        () if !found.unknown.is_empty() => exit::FAILED,
        () if arguments.exit_code && !found.images.is_empty() => exit::PENDING,
        () => exit::OK,
    })
}
