//! `skep stack ls`: lists the stacks with their health and their outdated images.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use skep_docker::{Member, SwarmSnapshot};
use skep_event::Command;
use skep_stack::compose;
use skep_stack::health::Assessment;
use skep_stack::health::{Condition, ServiceHealth};
use skep_view::report::{Cell, Table, Tone};

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::stack::compose::commands;
use crate::run::stack::outdated::{self, Outdated};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

#[derive(Debug, Args)]
pub(in crate::cli) struct Ls {
    /// Do not ask registries for newer images
    #[arg(long)]
    offline: bool,
}

#[derive(Serialize)]
struct Row<'a> {
    stack: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    compose_on: Option<&'a str>,
    services: usize,
    running: usize,
    wanted: usize,
    condition: Condition,
    unsettled: Vec<&'a ServiceHealth>,
    /// The images that have a newer version, by service.
    outdated: BTreeMap<&'a String, &'a String>,
}

pub(super) async fn run(common: &Common, arguments: &Ls) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::StackLs)?;
    let (flow, manager, observed) = Workflow::on_swarm(run).await?;
    let outdated = if arguments.offline {
        Outdated::default()
    } else {
        outdated::find_all(flow.connections(), &manager, &observed).await
    };
    let of_projects = commands::services(flow.connections(), &observed).await;
    let mut services: Vec<_> = Assessment::of_all(&observed).into_iter().map(|it| it.health).collect();
    services.extend(of_projects.into_iter().map(|one| one.health));
    services.sort_by(|one, other| one.stack.cmp(&other.stack));
    let rows: Vec<_> = services
        .chunk_by(|one, other| one.stack == other.stack)
        .filter_map(|services| row(services, &outdated, &observed))
        .collect();
    let printer = common.printer();
    rows.iter().for_each(|row| printer.json_line(row));
    printer.table(&table(&rows));
    if rows.is_empty() && !printer.json() {
        printer.note("the swarm has no stacks; `skep stack deploy NAME -c FILE` makes one");
    }
    outdated.unknown.iter().for_each(|unknown| printer.warn(unknown));
    Ok(exit::OK)
}

fn row<'a>(
    services: &'a [ServiceHealth],
    outdated: &'a Outdated,
    swarm: &'a SwarmSnapshot,
) -> Option<Row<'a>> {
    let stack = services.first()?.stack.as_ref()?;
    Some(Row {
        stack,
        compose_on: compose::members(stack, swarm).pop().map(Member::name),
        services: services.len(),
        running: services.iter().map(|health| health.running).sum(),
        wanted: services.iter().map(|health| health.wanted).sum(),
        condition: services.iter().map(|health| health.condition).max()?,
        unsettled: services.iter().filter(|health| !health.is_well()).collect(),
        outdated: services
            .iter()
            .filter_map(|health| outdated.images.get_key_value(&health.service))
            .collect(),
    })
}

fn table(rows: &[Row<'_>]) -> Table<'static> {
    let mut table = Table::new(&["stack", "services>", "tasks>", "outdated", "problem"]);
    for row in rows {
        let images: std::collections::BTreeSet<_> =
            row.outdated.values().map(|image| image.as_str()).collect();
        let worst = row.unsettled.iter().find(|health| health.condition == row.condition);
        table.row(vec![
            row.compose_on
                .map_or(row.stack.to_owned(), |node| format!("{} (Compose on {node})", row.stack))
                .into(),
            row.services.to_string().into(),
            Cell::new(format!("{}/{}", row.running, row.wanted), row.condition.into()),
            Cell::new(Vec::from_iter(images).join(", "), Tone::Warn),
            Cell::new(
                worst.map(|health| format!("{}: {}", health.service, health.reason)).unwrap_or_default(),
                row.condition.into(),
            ),
        ]);
    }
    table
}
