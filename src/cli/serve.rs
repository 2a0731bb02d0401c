//! `skep serve`: deploys pushes and new images by itself, and the commands that show and steer it.

mod status;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use hyper::Uri;
use skep_agent::host::Fault;
use skep_base::words::{list, typed_word};
use skep_docker::SwarmSnapshot;
use skep_event::Command;
use skep_exec::apply::ledger;
use skep_exec::apply::state_dir;
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_inventory::serve::PORT;
use skep_inventory::serve::names_service;
use skep_stack::compose::Note;
use skep_stack::ledger::{Ledger, Standing};
use skep_view::wrap::fitted;

use super::limit::Scope;
use crate::run::commands::watch::messages;
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::stack::select;
use crate::run::stages::serve_setup::{Instructions, SecretIs};
use crate::run::{Run, exit};
use crate::serve::reconcile::{self, Question};
use crate::serve::{control, daemon, forward};

#[derive(Debug, Args)]
pub(super) struct Serve {
    #[command(subcommand)]
    command: Option<ServeCommand>,
    /// Send a test message to each target of `notify`, and a heartbeat
    #[arg(long, conflicts_with = "forward")]
    test_notify: bool,
    /// Only take webhooks, and pass them on to the first of these instances that answers
    #[arg(long, value_name = "URL", requires = "secret_file", value_parser = inner_url)]
    forward: Vec<Uri>,
    /// With --forward: the file with the secret of the webhooks
    #[arg(long, value_name = "FILE", requires = "forward")]
    secret_file: Option<PathBuf>,
    /// With --forward: the port to listen on
    #[arg(long, default_value_t = PORT, requires = "forward")]
    port: u16,
}

#[derive(Debug, Subcommand)]
enum ServeCommand {
    /// Show which manager acts, the last commit, and what differs from it
    Status,
    /// List the webhooks that arrived, and what was deployed
    Log {
        /// How many entries
        #[arg(short = 'n', long, value_name = "N", default_value_t = 20)]
        last: usize,
    },
    /// Poll now, try again what has failed, and wait for the result
    Now {
        /// Also take back what was changed by hand, so that all services are as the commit says
        #[arg(long)]
        all: bool,
    },
    /// Show how the services differ from the head of the branch
    Diff {
        /// Exit with 3 if they differ
        #[arg(long)]
        exit_code: bool,
    },

    /// Leave services as they are, whatever is pushed
    Pause {
        /// STACK or STACK/SERVICE; `*` stands for any characters [default: all]
        services: Vec<String>,
    },
    /// End pauses, and deploy what has waited
    Resume {
        /// As they were paused [default: all]
        services: Vec<String>,
    },
    /// Print the key for the repository, and the address and the secret for webhooks
    Webhook {
        /// Make a new secret; the one before it stays valid until the next time
        #[arg(long)]
        rotate: bool,
    },
    #[command(hide = true)]
    Look(reconcile::Scope),
    #[command(hide = true)]
    Answer { question: Question },
}

impl Serve {
    pub(super) fn scope(&self) -> Scope {
        use ServeCommand::*;
        match &self.command {
            None if self.test_notify || !self.forward.is_empty() => Scope::ReadOnly,
            Some(Status | Log { .. } | Diff { .. } | Webhook { rotate: false } | Answer { .. }) => {
                Scope::ReadOnly
            }
            None | Some(Now { .. } | Pause { .. } | Resume { .. } | Webhook { rotate: true } | Look(_)) => {
                Scope::AllNodes
            }
        }
    }
}

fn inner_url(text: &str) -> Result<Uri, String> {
    let url = text.parse::<Uri>().ok().filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
    let url = url.ok_or("write it as `skep serve webhook` prints it: http://HOST:9327/hook")?;
    if url.path() == "/" { inner_url(&format!("{}/hook", text.trim_end_matches('/'))) } else { Ok(url) }
}

type Sessions = [(NodeName, Result<HostSession, Fault>)];

pub(super) async fn run(common: &Common, serve: Serve) -> Result<u8, Failure> {
    if serve.test_notify {
        return test_notify(common).await;
    }
    let command = match (serve.command, serve.secret_file) {
        (None, Some(file)) => {
            return forward::run(&serve.forward, file, serve.port, &state_dir().join("forward")).await;
        }
        (None, None) => {
            let help = "add `serve:` to the inventory, and `skep up` starts it on a manager";
            super::require_linux("the daemon of `skep serve`", help)?;
            // The daemon ends in its own way.
            let _daemon = skep_wait::stop::must_finish();
            return daemon::run().await;
        }
        (Some(ServeCommand::Look(scope)), _) => return reconcile::run(common, scope).await,
        (Some(ServeCommand::Answer { question }), _) => return reconcile::answer(common, question).await,
        (Some(command), _) => command,
    };
    let inventory = load_without_files(common)?;
    let Some(policy) = inventory.serve.as_ref().map(|serve| &serve.policy) else {
        let help = "add `serve: {on: NODE, repository: {url: URL}}`, and run `skep up`";
        return Err(Failure::usage("the inventory has no section `serve`").help(help));
    };
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::Serve)?;
    let sessions = control::connect(&run, policy).await;
    match command {
        ServeCommand::Status | ServeCommand::Look(_) | ServeCommand::Answer { .. } => {
            status::show(&run, &sessions).await
        }
        ServeCommand::Log { last } => log(common, &sessions, last).await,
        ServeCommand::Now { all: false } => now(common, &sessions).await,
        ServeCommand::Now { all: true } => apply_again(&run, &sessions).await,
        ServeCommand::Diff { exit_code } => diff(common, &sessions, exit_code).await,
        ServeCommand::Pause { services } => pause(&run, services).await,
        ServeCommand::Resume { services } => resume(&run, &sessions, &services).await,
        ServeCommand::Webhook { rotate } => webhook(&run, &sessions, rotate).await,
    }
}

/// The messages go out where the real ones do: on each serving node, or else on this computer.
async fn test_notify(common: &Common) -> Result<u8, Failure> {
    let (inventory, printer) = (load_without_files(common)?, common.printer());
    messages::require(&inventory)?;
    let Some(serve) = &inventory.serve else {
        return Ok(exit::of(messages::print(&messages::notifier(&inventory).await?.test().await, &printer)));
    };
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::Serve)?;
    let (sessions, mut have_arrived) = (control::connect(&run, &serve.policy).await, true);
    for (node, session) in sessions {
        let session = session?;
        let mut deliveries = control::test_messages(&session).await?;
        deliveries.iter_mut().for_each(|delivery| delivery.target += &format!(" from {node}"));
        have_arrived &= messages::print(&deliveries, &printer);
    }
    Ok(exit::of(have_arrived))
}

/// The nodes that answer. Fails if none does.
fn reached(sessions: &Sessions) -> Result<Vec<&HostSession>, Failure> {
    let reached: Vec<_> = sessions.iter().filter_map(|(_, session)| session.as_ref().ok()).collect();
    match sessions.iter().find_map(|(_, session)| session.as_ref().err()) {
        Some(fault) if reached.is_empty() => {
            Err(Failure::new(exit::UNREACHABLE, fault).help("`skep status` shows the nodes"))
        }
        _ => Ok(reached),
    }
}

async fn log(common: &Common, sessions: &Sessions, last: usize) -> Result<u8, Failure> {
    let mut lines = Vec::new();
    for session in reached(sessions)? {
        lines.extend(control::log(session).await?.into_iter().map(|line| (session.node(), line)));
    }
    lines.sort_by_key(|(_, line)| line.at);
    let printer = common.printer();
    for (node, line) in &lines[lines.len().saturating_sub(last)..] {
        let mut json = serde_json::json!(line);
        json["node"] = node.0.as_str().into();
        let at = line.at.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%F %T").to_string();
        let text = format!("{at}  {node}  {}", status::indented(&line.event.to_string()));
        printer.result(&if printer.json() { json.to_string() } else { text });
    }
    Ok(exit::OK)
}

async fn now(common: &Common, sessions: &Sessions) -> Result<u8, Failure> {
    let mut trouble =
        Failure::failed("no manager that skep can reach is acting").help("`skep serve status` shows more");
    for session in reached(sessions)? {
        match control::look_now(session).await {
            Ok(last) if last.acting.is_some() => {}
            Ok(last) => {
                let Some(line) = last.asked else { continue };
                let printer = common.printer();
                let text = fitted(&status::cleaned(&line.event.to_string()), printer.stdout().width);
                printer.result(&if printer.json() { serde_json::json!(line).to_string() } else { text });
                return Ok(exit::of(line.event.went_well()));
            }
            Err(fault) => trouble = fault.into(),
        }
    }
    Err(trouble)
}

/// Makes each service of the commit's stacks due, also those that the files do not have.
async fn apply_again(run: &Run<'_>, sessions: &Sessions) -> Result<u8, Failure> {
    let (_session, manager, observed) = manager::connect(run).await?;
    let forget = |ledger: &mut Ledger| {
        let differences =
            ledger.differences(&observed).into_iter().filter(|(_, standing)| *standing != Standing::Left);
        let names: Vec<_> = differences.map(|(name, _)| name.to_owned()).collect();
        for (stack, sums) in &mut ledger.sources {
            let keys = names.iter().filter_map(|name| name.strip_prefix(&format!("{stack}_")));
            let is_own = |key: &&str| {
                let service = observed.service(&format!("{stack}_{key}"));
                service.is_none_or(|service| crate::serve::stack_and_key(service).0 == stack)
            };
            sums.extend(keys.filter(is_own).map(|key| (key.to_owned(), String::new())));
        }
        ledger.commit.iter_mut().for_each(|commit| commit.basis.clear());
    };
    // A look in progress would overwrite this, and may not have compared yet.
    while !ledger::change(manager.api(), |ledger| ledger.lease.is_none().then(|| forget(ledger)).is_some())
        .await?
    {
        control::look_now(reached(sessions)?[0]).await?;
    }
    now(run.common, sessions).await
}

async fn diff(common: &Common, sessions: &Sessions, exit_code: bool) -> Result<u8, Failure> {
    let printer = common.printer();
    let (code, text) =
        control::ask(reached(sessions)?[0], if printer.json() { "diff --json" } else { "diff" }, 600).await?;
    let is_result = |line: &&str| !printer.json() || line.starts_with('{');
    for line in status::cleaned(&text).lines() {
        if is_result(&line) { printer.result(line) } else { printer.note(line) }
    }
    Ok(if code == exit::PENDING && !exit_code { exit::OK } else { code })
}

/// Keeps the words that match a service as patterns, and turns the others into full names of services.
fn patterns(run: &Run<'_>, swarm: &SwarmSnapshot, words: &[String]) -> Result<Vec<String>, Failure> {
    let pattern = |word: &String| {
        if names_a_service(run, swarm, word) { Ok(word.clone()) } else { select::full_name(swarm, word) }
    };
    words.iter().map(pattern).collect()
}

fn names_a_service(run: &Run<'_>, swarm: &SwarmSnapshot, pattern: &str) -> bool {
    let running = swarm.services.iter().map(crate::serve::stack_and_key);
    let notes = Vec::from_iter(swarm.members.iter().flat_map(Note::on_member));
    let of_projects = notes.iter().flat_map(|note| note.keys().map(|key| (note.name.as_str(), key)));
    let wanted = run.inventory.stacks.iter().map(|stack| (stack.name.as_str(), ""));
    running.chain(of_projects).chain(wanted).any(|(stack, key)| names_service(pattern, stack, key))
}

async fn pause(run: &Run<'_>, services: Vec<String>) -> Result<u8, Failure> {
    let (_session, manager, observed) = manager::connect_to_act(run).await?;
    let services = patterns(run, &observed, &services)?;
    if let Some(unknown) = services.iter().find(|pattern| !names_a_service(run, &observed, pattern)) {
        let help = "write STACK or STACK/SERVICE; `skep stack ls` lists the stacks";
        return Err(Failure::usage(format!("`{unknown}` names no service")).help(help));
    }
    let patterns = if services.is_empty() { vec!["*".to_owned()] } else { services };
    let add = |ledger: &mut Ledger| {
        ledger.paused.extend(patterns.iter().cloned());
        ledger.lease.is_some()
    };
    let is_busy = ledger::change(manager.api(), add).await?;
    let busy = if is_busy { "; the deploy that is running goes on" } else { "" };
    run.common.printer().note(&format!("paused {} until `skep serve resume`{busy}", shown(&patterns)));
    Ok(exit::OK)
}

async fn resume(run: &Run<'_>, sessions: &Sessions, services: &[String]) -> Result<u8, Failure> {
    let (_session, manager, observed) = manager::connect_to_act(run).await?;
    let services = &patterns(run, &observed, services)?;
    let is_in = |pattern: &String, all: &mut dyn Iterator<Item = &String>| {
        let pattern = pattern.replace('/', "_");
        all.map(|other| other.replace('/', "_")).any(|other| other == pattern)
    };
    let remove = |ledger: &mut Ledger| match services
        .iter()
        .find(|pattern| !is_in(pattern, &mut ledger.paused.iter()))
    {
        Some(other) => Err((other, Vec::from_iter(ledger.paused.clone()))),
        None => {
            ledger.paused.retain(|pattern| !services.is_empty() && !is_in(pattern, &mut services.iter()));
            Ok(())
        }
    };
    let removed = ledger::change(manager.api(), remove).await?;
    removed.map_err(|(other, paused)| {
        let help = if paused.is_empty() {
            "nothing is paused".to_owned()
        } else {
            format!("paused: {}", shown(&paused))
        };
        Failure::usage(format!("`{other}` is not the name of a pause")).help(help)
    })?;
    now(run.common, sessions).await
}

fn shown(patterns: &[String]) -> String {
    let one = |pattern: &String| if pattern == "*" { "all services".to_owned() } else { typed_word(pattern) };
    list(&patterns.iter().map(one).collect::<Vec<_>>())
}

async fn webhook(run: &Run<'_>, sessions: &Sessions, rotate: bool) -> Result<u8, Failure> {
    let reached = reached(sessions)?;
    let missing = |fault: Fault| {
        Failure::failed(format!("cannot read the keys of `skep serve`: {fault}"))
            .help("`skep up` installs it")
    };
    if rotate {
        // A node that kept the old secret could give it to the others again.
        sessions.iter().try_for_each(|(_, session)| session.as_ref().map(drop).map_err(Clone::clone))?;
        control::rotate(&reached).await.map_err(missing)?;
    }
    let (printer, settings) =
        (run.common.printer(), Instructions::read(run.inventory, reached[0], SecretIs::Shown).await);
    let settings = settings.map_err(missing)?;
    printer.result(&if printer.json() {
        serde_json::json!(settings).to_string()
    } else {
        settings.to_string()
    });
    Ok(exit::OK)
}
