//! `skep status`: shows the state of the cluster.

use std::time::Duration;

use std::collections::BTreeSet;

use clap::Args;
use skep_base::words::{list, typed_word};
use skep_event::Command;
use skep_exec::apply::Accounts;
use skep_plan::cluster::NextCommand;
use skep_stack::health::ServiceHealth;
use skep_view::report::Cue;
use skep_watch::next_step::NextStep;

use crate::run::commands::watch::{Watched, browser, messages, terminal};
use crate::run::end::End;
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::nodes::history;
use crate::run::options::Common;
use crate::run::stack::served;
use crate::run::{Run, exit};

/// How long a manager may take to list the services in a single look.
const LIMIT: Duration = Duration::from_secs(30);

#[derive(Debug, Default, Args)]
pub(super) struct Status {
    /// Update the status whenever it changes, until Ctrl-C
    #[arg(short, long, group = "mode")]
    watch: bool,
    /// Show a live page in the browser, until Ctrl-C; nothing is installed on the nodes
    #[arg(long, group = "mode")]
    web: bool,
    /// With --web: the port on this computer [default: any free one]
    #[arg(long, requires = "web", conflicts_with_all = ["watch", "notify"])]
    port: Option<u16>,
    /// Also send the messages of `notify` that are due; for cron
    #[arg(long, group = "mode")]
    notify: bool,
}

pub(super) async fn run(common: &Common, command: &Status) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let choices = choices(common, &Default::default());
    if command.watch || command.web {
        let run = Run::quietly(common, &inventory, choices, Command::Status)?;
        let mut watched = Watched::connect(&run).await?;
        match command.web {
            true => browser::show(&mut watched, command.port.unwrap_or(0)).await?,
            false => terminal::watch(&mut watched).await?,
        }
        return Ok(exit::OK);
    }
    let notifier = if command.notify { Some(messages::notifier(&inventory).await?) } else { None };
    let run = Run::begin(common, &inventory, choices, Command::Status, false)?;
    let mut watched = Watched::connect(&run).await?;
    let judged = watched.judge(LIMIT).await;
    match common.json {
        true => run.reporter.status(&judged.status),
        false => run.reporter.status(&judged.status.without_repetitions().by_cause(&judged.look)),
    }
    note_unlisted(&run, &judged.status.services);
    let ledger = judged.ledger.as_ref();
    let checkout =
        served::checkout(&run, ledger.and_then(|ledger| Some(ledger.commit.as_ref()?.id.as_str())));
    let step = NextStep::of(&run.view(&watched.fleet), &judged.look, ledger, checkout);
    let has_shown_reason = !judged.status.findings.is_empty()
        || judged.look.shown().any(|problem| problem.finding.next.is_some());
    if matches!(step, Some(NextStep::Run(NextCommand::Up { .. }))) && !has_shown_reason {
        run.note("\nthe inventory, as it is now, has not been applied to all nodes yet");
    }
    let next = step.map(|step| match step {
        NextStep::Run(command) => run.on_this_inventory(&command.arguments()),
        NextStep::SwitchOn(ref nodes) if !watched.fleet.hosts.is_empty() => {
            let names = Vec::from_iter(nodes.iter().map(|node| &*node.0)).join(" ");
            format!(
                "{step}; if it is lost for good: `{}`",
                run.on_this_inventory(&format!("node lost {names}"))
            )
        }
        // `skep serve` would deploy the same files again.
        NextStep::Commit if history::has_deployed_badly(&inventory.path) => {
            let up = run.on_this_inventory("up");
            format!("correct what went wrong in the last deployment; then `{up}`, before you commit")
        }
        NextStep::Commit => served::commit_command(&run),
        other => other.to_string(),
    });
    run.reporter.cue(Cue::Next(Vec::from_iter(next)));
    let deliveries = match notifier {
        Some(mut notifier) => notifier.step(&judged.look).await,
        None => Vec::new(),
    };
    let have_arrived = deliveries.is_empty()
        || run.reporter.pause(|| messages::print(&deliveries, &common.printer())) == Some(true);
    let unreachable = &watched.fleet.unreachable;
    let accounts = &Accounts::new();
    let code = if run.misses_nodes(&watched.fleet) {
        exit::UNREACHABLE
    } else {
        exit::of(judged.status.findings.is_empty() && have_arrived)
    };
    Ok(run.finish(&End { unreachable, accounts, findings: &[], code: Some(code) }))
}

/// Names the stacks that run, and that the inventory lacks.
fn note_unlisted(run: &Run<'_>, services: &[ServiceHealth]) {
    let stacks = BTreeSet::from_iter(services.iter().filter_map(|service| service.stack.as_deref()));
    let unlisted = Vec::from_iter(stacks.into_iter().filter(|stack| run.inventory.stack(stack).is_none()));
    if let Some(first) = unlisted.first() {
        let note = format!(
            "\nnot in the inventory, so `skep up` deploys no edit: {}\n  \
             help: name its files under `stacks`, or run `skep stack import {}`",
            list(&unlisted),
            typed_word(first)
        );
        run.note(&note);
    }
}
