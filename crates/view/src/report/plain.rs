//! The run as lines of text, for logs and for the output above the live lines.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::{Duration, Instant};

use skep_base::words::count;
use skep_event::part::Part;
use skep_event::{Event, Summary};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::image::Image;

use super::ending::{self, Ending};
use super::errors::{Level, findings};
use super::lasting_states::LastingStates;
use super::node_lines::Board;
use super::one_plan::OnePlan;
use super::printer::{Printer, Verbosity, write_line};
use super::seen::{Goal, Nodes};
use super::surface::Tone;
use super::text::{bytes, clean, duration, pad};
use super::{Cue, Reporter, Status, audits, quiet, stack, status, summary};
use crate::wrap::fitted;

/// How often a long transfer gets a line.
const NOW_AND_THEN: Duration = Duration::from_secs(15);

/// Text for one of the two streams.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Line {
    /// A result, for stdout.
    Out(String),
    /// Progress or diagnosis, for stderr.
    Err(String),
}

/// Writes events as lines of text.
pub(super) struct Plain {
    printer: Printer,
    /// Whether every step is shown, and not only results and diagnosis.
    steps: bool,
    board: Board,
    nodes: Nodes,
    /// The last message about each node, so that it is not repeated.
    last_messages: BTreeMap<NodeName, String>,
    /// When the last line about the image of each node was written.
    last_progress: BTreeMap<NodeName, Instant>,
    states: LastingStates,
    plan: OnePlan,
    ending: Ending,
    streams: Streams,
}

/// The destinations of the lines.
pub(super) struct Streams {
    /// For results.
    pub(super) out: Box<dyn Write + Send>,
    /// For progress and diagnosis.
    pub(super) err: Box<dyn Write + Send>,
}

impl Plain {
    /// Shows every step if `steps` is true. Otherwise, the live lines show them.
    pub(super) fn new(printer: &Printer, steps: bool, streams: Streams) -> Self {
        Self {
            printer: printer.clone(),
            steps,
            board: Board::default(),
            nodes: Nodes::default(),
            last_messages: BTreeMap::new(),
            last_progress: BTreeMap::new(),
            states: LastingStates::default(),
            plan: OnePlan::default(),
            ending: Ending::default(),
            streams,
        }
    }

    /// The lines for an event.
    pub(super) fn tell(&mut self, event: &Event) -> Vec<Line> {
        self.nodes.apply(event);
        self.states.apply(event);
        self.ending.apply(event);
        let lines = match self.printer.verbosity() {
            Verbosity::Quiet if !self.steps => {
                quiet::lines(event, &self.nodes, self.printer.stdout(), self.printer.stderr())
            }
            _ => [self.before_work(event), self.lines(event)].concat(),
        };
        self.board.apply(event, Duration::ZERO);
        lines
    }

    /// The lines for a cue.
    pub(super) fn follow(&mut self, cue: Cue) -> Vec<Line> {
        match cue {
            Cue::Present => return vec![Line::Out(self.plan.present(&self.nodes, self.printer.stdout()))],
            Cue::Stopped => {}
            Cue::Tick => {
                return self
                    .states
                    .tick()
                    .iter()
                    .flat_map(|(subject, state)| self.once(subject, "", state))
                    .collect();
            }
            Cue::Gather => self.plan.gathers = true,
            Cue::Foresee(part) => self.plan.waiting.push(part),
            Cue::Warn(warnings) => self.plan.file_warnings.extend(warnings),
            Cue::Accept(ids) => self.plan.accepted = ids,
            Cue::OwnTexts(texts) => self.plan.own_texts.extend(texts),
            Cue::Continues => self.ending.continues = true,
            Cue::Remark(line) => self.ending.remark = Some(line),
            Cue::Next(next) => self.ending.next = Some(next),
        }
        Vec::new()
    }

    /// A part of the plan that has needed no question is shown before its first step.
    fn before_work(&mut self, event: &Event) -> Vec<Line> {
        let begins = match event {
            Event::PhaseStarted { .. } | Event::ImageStarted { .. } | Event::ServiceStarted { .. } => true,
            Event::Verified { findings } => !findings.is_empty(),
            _ => false,
        };
        if !begins || self.plan.waiting.is_empty() {
            return Vec::new();
        }
        vec![Line::Out(self.plan.supplement(&self.nodes, self.printer.stdout()))]
    }

    fn planned(&mut self, part: Part) -> Vec<Line> {
        self.plan.waiting.push(part);
        if self.plan.gathers { Vec::new() } else { self.follow(Cue::Present) }
    }

    fn finished(&mut self, summary: &Summary) -> Vec<Line> {
        if self.ending.holds_back(summary) {
            return Vec::new();
        }
        let rest = self.plan.conclude(ending::is_well(summary), &self.nodes, self.printer.stdout());
        let ending = std::mem::take(&mut self.ending).lines(summary, &self.nodes, &self.printer);
        [vec![Line::Out(rest)], ending].concat()
    }

    /// Notes what a node or a service is doing. With `-v`, each state has a line.
    fn state(&mut self, subject: &NodeName, state: String) -> Vec<Line> {
        if self.printer.stderr().verbose {
            return self.once(subject, "", &state);
        }
        self.states.note(subject, state);
        Vec::new()
    }

    /// Writes lines to their streams.
    pub(super) fn write(&mut self, lines: &[Line]) {
        for line in lines {
            match line {
                Line::Out(text) => write_line(&mut self.streams.out, text),
                Line::Err(text) => {
                    write_line(&mut self.streams.err, &fitted(text, self.printer.stderr().width))
                }
            }
        }
    }

    fn lines(&mut self, event: &Event) -> Vec<Line> {
        let (out, err) = (*self.printer.stdout(), *self.printer.stderr());
        match event {
            Event::Started { .. } | Event::Pushing { .. } | Event::Connected { .. } if !err.verbose => vec![],
            Event::Started { nodes, .. } if nodes.is_empty() => vec![],
            Event::Started { nodes, .. } => {
                self.step(|_| format!("connecting to {}", count(nodes.len(), "node")))
            }
            Event::Retrying { node, cause } => {
                self.once(node, "connect", &format!("retrying: {}", clean(cause)))
            }
            Event::Pushing { node, total, .. } => {
                self.once(node, "connect", &format!("push the agent, {}", bytes(*total)))
            }
            Event::Resumed { node, how } => self.once(node, "connect", &clean(how)),
            Event::Connected { node, ms } => self.step(|plain| plain.done(node, "connect", "", *ms)),
            Event::Unreachable { node, fault, .. } => {
                self.step(|plain| plain.failed(node, "connect", "", &fault.to_string()))
            }
            Event::Planned { plan } => {
                let causes =
                    summary::causes(&self.nodes, &err).into_iter().map(|cause| Line::Err(cause + "\n"));
                causes.chain(self.planned(plan.clone().into())).collect()
            }
            Event::StepStarted { node, phase, title, .. } if err.verbose && !self.printer.live() => self
                .step(|plain| {
                    plain.about(node, phase, &format!("{} {}", clean(title), err.symbols().ellipsis))
                }),
            Event::StepProgress { node, progress } if progress.total == 0 => {
                self.state(node, clean(&progress.text))
            }
            Event::StepDone { node, phase, ms, .. } => {
                self.step(|plain| plain.done(node, phase, plain.title(node), *ms))
            }
            Event::StepFailed { node, phase, fault, .. } => {
                self.step(|plain| plain.failed(node, phase, plain.title(node), &fault.to_string()))
            }
            Event::Stopping => {
                self.step(|_| "stopping: finishing current steps, starting no others".to_owned())
            }
            Event::Verified { findings: found } => self.verified(found),
            Event::Finished { summary } => self.finished(summary),
            Event::StackPlanned { plan } => self.planned(plan.clone().into()),
            Event::StackReachable { addresses } => vec![Line::Out(stack::addresses(addresses, &out))],
            Event::ImageStarted { node, .. } => {
                self.last_progress.insert(node.clone(), Instant::now());
                vec![]
            }
            Event::ImageProgress { node, image, progress }
                if self.last_progress.get(node).is_some_and(|last| last.elapsed() >= NOW_AND_THEN) =>
            {
                self.last_progress.insert(node.clone(), Instant::now());
                let (image, done, total) =
                    (clean(&Image::read(image).short()), bytes(progress.done), bytes(progress.total));
                self.step(|plain| plain.about(node, "image", &format!("{image}: {done} of {total}")))
            }
            Event::ImageDone { node, image, shared, ms } => {
                vec![Line::Err(stack::image_done(node, image, *shared, *ms, &err))]
            }
            Event::ImageFailed { node, image, fault } => self
                .step(|plain| plain.failed(node, "image", &clean(&Image::read(image).short()), &fault.cause)),
            Event::ServiceProgress { service, progress } => {
                self.state(&service.as_str().into(), stack::progress(progress))
            }
            Event::ServiceDone { service, how, ms } => vec![Line::Err(stack::done(service, how, *ms, &err))],
            Event::ServiceFailed { service, cause, log } => {
                vec![Line::Err(stack::failed(service, cause, log, &err))]
            }
            Event::Connecting { .. }
            | Event::ImageProgress { .. }
            | Event::ServiceStarted { .. }
            | Event::Declined
            | Event::PhaseDone { .. }
            | Event::Surveyed { .. }
            | Event::PhaseStarted { .. }
            | Event::StepStarted { .. }
            | Event::StepProgress { .. } => vec![],
        }
    }

    /// The result of the check after the run. If it has found nothing, the summary says so.
    fn verified(&mut self, found: &[Finding]) -> Vec<Line> {
        let surface = self.printer.stderr();
        if !found.is_empty() {
            return findings(Level::Error, found, surface).into_iter().map(Line::Err).collect();
        }
        let what = match self.nodes.goal {
            _ if self.board.has_failures() => "all other nodes are",
            // It deploys no edit, and waits only for what has run.
            Goal::Rescue => "the nodes are",
            _ => "all is",
        };
        let message = match self.nodes.goal {
            Goal::Undo => "verified: what was undone is as it was before that run".to_owned(),
            Goal::Inventory | Goal::Rescue | Goal::Command => {
                format!("verified: {what} as the inventory wants")
            }
        };
        self.ending.verified = (self.board.done() > 0).then(|| surface.paint(Tone::Good, &message));
        Vec::new()
    }

    fn step(&self, line: impl FnOnce(&Self) -> String) -> Vec<Line> {
        if self.steps { vec![Line::Err(line(self))] } else { vec![] }
    }

    /// A line about a node, unless it repeats the last one about this node.
    fn once(&mut self, node: &NodeName, phase: &str, text: &str) -> Vec<Line> {
        if self.last_messages.get(node).is_some_and(|last| last == text) {
            return vec![];
        }
        self.last_messages.insert(node.clone(), text.to_owned());
        self.step(|plain| plain.about(node, phase, text))
    }

    fn title(&self, node: &NodeName) -> &str {
        self.board.title(node).unwrap_or_default()
    }

    fn about(&self, node: &NodeName, phase: impl ToString, text: &str) -> String {
        let node = pad(&clean(&node.0), self.board.name_width());
        let surface = self.printer.stderr();
        format!("{}  {}  {text}", surface.paint(Tone::Strong, &node), pad(&phase.to_string(), 8))
    }

    fn done(&self, node: &NodeName, phase: impl ToString, title: &str, ms: u64) -> String {
        self.ended(node, phase, title, Tone::Good, &format!("done {}", duration(ms)))
    }

    fn failed(&self, node: &NodeName, phase: impl ToString, title: &str, cause: &str) -> String {
        self.ended(node, phase, title, Tone::Bad, &format!("failed: {}", clean(cause)))
    }

    fn ended(&self, node: &NodeName, phase: impl ToString, title: &str, tone: Tone, how: &str) -> String {
        let surface = self.printer.stderr();
        let how = surface.paint(tone, how);
        let text =
            if title.is_empty() { how } else { format!("{title} {} {how}", surface.symbols().ellipsis) };
        self.about(node, phase, &text)
    }
}

impl Reporter for Plain {
    fn event(&mut self, event: &Event) {
        let lines = self.tell(event);
        self.write(&lines);
    }

    fn cue(&mut self, cue: Cue) {
        let lines = self.follow(cue);
        self.write(&lines);
    }

    fn status(&mut self, status: &Status) {
        self.nodes.note_shown(&status.findings);
        let text = status::status(status, self.printer.stdout());
        self.write(&[Line::Out(text)]);
    }

    fn audit(&mut self, report: &skep_audit::Report, since: Option<&skep_audit::Changes>) {
        let text = match self.printer.verbosity() {
            Verbosity::Quiet => audits::errors(report, self.printer.stdout()),
            _ => audits::text(report, since, self.printer.stdout()),
        };
        self.write(&[Line::Out(text)]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::printer::Verbosity;
    use crate::report::samples::{SharedBuffer, calm_run, eventful_run};

    /// What goes to stdout and to stderr.
    fn tell(printer: &Printer, steps: bool, events: &[Event]) -> (String, String) {
        let (out, err) = (SharedBuffer::default(), SharedBuffer::default());
        let streams = Streams { out: Box::new(out.clone()), err: Box::new(err.clone()) };
        let mut plain = Plain::new(printer, steps, streams);
        events.iter().for_each(|event| plain.event(event));
        (out.text(), err.text())
    }

    #[test]
    fn a_calm_run() {
        let (out, err) = tell(&Printer::plain(Verbosity::Normal), true, &calm_run());
        insta::assert_snapshot!("a_calm_run_stdout", out);
        insta::assert_snapshot!("a_calm_run_stderr", err);
    }

    #[test]
    fn an_eventful_run() {
        let (out, err) = tell(&Printer::plain(Verbosity::Normal), true, &eventful_run());
        insta::assert_snapshot!("an_eventful_run_stdout", out);
        insta::assert_snapshot!("an_eventful_run_stderr", err);
    }

    #[test]
    fn verbose_tells_when_a_step_begins_too() {
        let (_, err) = tell(&Printer::plain(Verbosity::Verbose), true, &eventful_run());
        assert!(err.contains("n3  packages  install docker.io …\n"), "{err}");
    }

    #[test]
    fn verifying_says_no_more_than_is_true() {
        let said = |events: &[Event]| {
            let (_, err) = tell(&Printer::plain(Verbosity::Normal), false, events);
            err.lines().find(|line| line.starts_with("verified")).map(str::to_owned)
        };
        let well = Event::Verified { findings: vec![] };
        assert_eq!(said(&[&calm_run()[..1], std::slice::from_ref(&well)].concat()), None);
        assert_eq!(said(&calm_run()).as_deref(), Some("verified: all is as the inventory wants"));
        let mut undo = calm_run();
        let Event::Started { undoes, .. } = &mut undo[0] else { panic!("a run begins with its start") };
        *undoes = Some("r0".to_owned());
        assert_eq!(said(&undo).as_deref(), Some("verified: what was undone is as it was before that run"));
        let ended_with = |exit_code| {
            let summary = Summary { exit_code, ms: 0, nodes: Vec::new(), next: Vec::new() };
            said(&[&eventful_run()[..28], &[well.clone(), Event::Finished { summary }]].concat())
        };
        assert_eq!(ended_with(5).as_deref(), Some("verified: all other nodes are as the inventory wants"));
        assert_eq!(ended_with(1), None);
    }

    #[test]
    fn above_live_lines_only_results_and_diagnosis_are_told() {
        let (out, err) = tell(&Printer::plain(Verbosity::Normal), false, &eventful_run());
        assert_eq!(out, tell(&Printer::plain(Verbosity::Normal), true, &eventful_run()).0);
        insta::assert_snapshot!(err);
    }

    #[test]
    fn a_log_holds_no_carriage_return_and_no_escape() {
        for verbosity in [Verbosity::Normal, Verbosity::Verbose] {
            let (out, err) = tell(&Printer::plain(verbosity), true, &eventful_run());
            assert!(!(out + &err).contains(['\r', '\u{1b}']));
        }
    }
}
