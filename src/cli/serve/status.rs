//! `skep serve status`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde_json::json;
use skep_agent::host::Fault;
use skep_base::words::rough_time;
use skep_docker::SwarmSnapshot;
use skep_exec::apply::ledger;
use skep_exec::apply::stack::Manager;
use skep_stack::health::Assessment;
use skep_stack::health::ServiceHealth;
use skep_stack::ledger::{ImageState, Ledger, Standing};
use skep_stack::stopped_update;
use skep_view::report::{Cell, Surface, Table, Tone};
use skep_view::wrap::fitted;

use super::{Sessions, shown};
use crate::run::failure::Failure;
use crate::run::{Run, exit};
use crate::serve::control::{self, Instance};

/// One line of the status. A bad one makes the command fail.
struct StatusLine {
    about: String,
    tone: Tone,
    text: String,
}

fn line(about: impl ToString, tone: Tone, text: impl Into<String>) -> StatusLine {
    StatusLine { about: about.to_string(), tone, text: text.into() }
}

pub(super) async fn show(run: &Run<'_>, sessions: &Sessions) -> Result<u8, Failure> {
    let mut lines = Vec::new();
    let mut instances = BTreeMap::new();
    let mut ledger = None;
    let mut swarm = SwarmSnapshot::default();
    let mut head = None;
    let follows = run.inventory.serve.as_ref().is_some_and(|serve| serve.policy.repository.is_some());
    super::reached(sessions)?;
    for (node, session) in sessions {
        let instance = match session {
            Ok(session) => control::instance(session).await,
            Err(fault) => Err(fault.clone()),
        };
        if let Some(session) = session.as_ref().ok().filter(|_| ledger.is_none()) {
            let manager = Manager::new(session);
            if let Ok(running) = manager.task_snapshot().await {
                (swarm, ledger) = (running, ledger::read(manager.api()).await.ok());
            }
        }
        if let (Ok(session), Ok(Instance { runs: true, .. }), None, true) =
            (session, &instance, &head, follows)
        {
            head = Some(control::ask(session, "head", 60).await);
        }
        lines.push(about_instance(&node.0, &instance, ledger.as_ref()));
        instances.insert(node, instance.ok());
    }
    if let Some(ledger) = &mut ledger {
        ledger
            .lease
            .take_if(|(node, _)| !matches!(instances.get(&*node), Some(Some(Instance { runs: true, .. }))));
    }
    match &ledger {
        Some(ledger) => {
            lines.extend(about_ledger(ledger, &swarm));
            lines.extend(head.as_ref().and_then(|head| about_head(head, ledger)));
        }
        None => {
            lines.push(line("swarm", Tone::Bad, "does not say what is deployed; `skep status` shows why"))
        }
    }
    let printer = run.common.printer();
    if printer.json() {
        let ledger = ledger.unwrap_or_default();
        let (differences, Ledger { commit, images, paused, .. }) = (ledger.differences(&swarm), &ledger);
        let head = head.and_then(Result::ok).filter(|(code, _)| *code == exit::OK).map(|(_, id)| id);
        printer.json_line(json!({
            "nodes": instances,
            "commit": commit,
            "images": images,
            "paused": paused,
            "differences": differences,
            "head": head,
        }));
    } else {
        printer.result(&text(&lines, printer.stdout()));
    }
    Ok(exit::of(lines.iter().all(|line| line.tone != Tone::Bad)))
}

/// A table, and below it the details of each line that has some.
fn text(lines: &[StatusLine], surface: &Surface) -> String {
    let mut table = Table::new(&["what", "state"]);
    let mut details = String::new();
    for line in lines {
        let (first, rest) = line.text.split_once('\n').unwrap_or((&line.text, ""));
        table.row(vec![line.about.as_str().into(), Cell::new(first, line.tone)]);
        if !rest.is_empty() {
            details += &format!("\n\n{}:{}", cleaned(&line.about), indented(&format!("\n{rest}")));
        }
    }
    table.render(surface).trim_end().to_owned() + &fitted(&details, surface.width)
}

fn about_instance(node: &str, instance: &Result<Instance, Fault>, ledger: Option<&Ledger>) -> StatusLine {
    let last = match instance {
        Err(fault) => return line(node, Tone::Bad, format!("cannot be asked: {}", fault.cause)),
        Ok(Instance { runs: false, .. }) => {
            return line(node, Tone::Bad, "does not run; `skep up` starts it");
        }
        Ok(Instance { last, .. }) => last,
    };
    // The line of a commit that has failed says why.
    let failed =
        ledger.and_then(|ledger| ledger.commit.as_ref()).filter(|commit| !commit.problems.is_empty());
    let is_known =
        |text: String| failed.is_some_and(|commit| text.starts_with(&format!("commit {:.7}", commit.id)));
    match (&last.any, &last.acting) {
        (None, _) => line(node, Tone::Dim, "has started, and is polling"),
        (Some(look), _) if !look.event.went_well() && !is_known(look.event.to_string()) => {
            line(node, Tone::Bad, format!("its poll failed {}\n{}", ago(look.at), look.event))
        }
        (Some(_), Some(acting)) => line(node, Tone::Good, format!("stands by for {acting}")),
        (Some(look), None) => line(node, Tone::Good, format!("acts; it polled {}", ago(look.at))),
    }
}

/// None if the last commit is the head of the branch.
fn about_head(head: &Result<(u8, String), Fault>, ledger: &Ledger) -> Option<StatusLine> {
    let unknown = |why: &str| line("branch", Tone::Warn, format!("may have a newer commit\n{why}"));
    match head {
        Ok((exit::OK, id)) if ledger.commit.as_ref().is_some_and(|commit| commit.id == *id) => None,
        Ok((exit::OK, id)) => Some(line(
            format!("commit {id:.7}"),
            Tone::Warn,
            "is new; `skep serve now` does not wait for the next poll",
        )),
        Ok((_, why)) => Some(unknown(why)),
        Err(fault) => Some(unknown(&Failure::from(fault.clone()).text())),
    }
}

fn about_ledger(ledger: &Ledger, swarm: &SwarmSnapshot) -> Vec<StatusLine> {
    let mut lines =
        Vec::from_iter(ledger.lease.iter().map(|(node, _)| line(node, Tone::Accent, "is deploying")));
    if let Some((commit, (outcome, runs))) = ledger.commit.as_ref().zip(ledger.outcome(swarm)) {
        let differences = ledger.differences(swarm);
        let id = format!("commit {:.7}", commit.id);
        let when = ago(commit.at);
        let again = "`skep serve log` shows more; push a fix, or try again with `skep serve now`";
        if runs {
            lines.push(line(id, Tone::Good, format!("deployed {when}")));
        } else if commit.problems.is_empty() {
            let helps: BTreeSet<_> = differences.values().filter_map(|standing| standing.help()).collect();
            let text: Vec<_> = [outcome].into_iter().chain(helps).collect();
            lines.push(line(id, Tone::Warn, text.join("\n")));
        } else {
            lines.push(line(
                id,
                Tone::Bad,
                format!("failed {when}\n{}\n{again}", commit.problems.join("\n")),
            ));
        }
        let waiting = commit.waiting_parts().filter(|(part, _)| !differences.contains_key(part));
        let all = waiting.chain(differences.clone());
        let tone = |standing| if standing == Standing::Failed { Tone::Bad } else { Tone::Warn };
        lines.extend(all.map(|(part, standing)| line(part, tone(standing), standing.to_string())));
    }
    let is_served = |health: &ServiceHealth| ledger.record(&health.service).is_some();
    for health in Assessment::of_all(swarm)
        .into_iter()
        .map(|it| it.health)
        .filter(|health| is_served(health) && !health.is_well())
    {
        let tone = if health.needs_help() || health.running == 0 { Tone::Bad } else { Tone::Warn };
        lines.push(line(&health.service, tone, health.summary()));
    }
    lines.extend(ledger.images.iter().filter_map(|(service, record)| {
        let newer = format!("{} has a newer image", record.image);
        Some(match &record.state {
            ImageState::Deployed => return None,
            ImageState::Available => line(service, Tone::Warn, newer),
            ImageState::Waiting => line(
                service,
                Tone::Warn,
                format!("{newer}, which waits for its least age, the window or a pause"),
            ),
            ImageState::Failed(why) => {
                let mut text = vec![format!("{newer}, but {why}")];
                text.extend(swarm.service(service).and_then(|own| stopped_update::help(own, record)));
                line(service, Tone::Bad, text.join("\n"))
            }
        })
    }));
    if !ledger.paused.is_empty() {
        lines.push(line("paused", Tone::Warn, shown(&Vec::from_iter(ledger.paused.clone()))));
    }
    lines
}

fn ago(at: Timestamp) -> String {
    format!("{} ago", rough_time(Timestamp::now().duration_since(at).as_secs().max(0).unsigned_abs()))
}

/// Text from a node, without anything that could steer the terminal.
pub(super) fn cleaned(text: &str) -> String {
    text.replace(|c: char| c.is_control() && c != '\n', "?")
}

/// The same, as the rest of a line of the log.
pub(super) fn indented(text: &str) -> String {
    cleaned(text).replace('\n', "\n    ")
}
