//! Ends a run: sums up what happened on each node, and chooses the exit code and the command to run next.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use skep_agent::host::Fault;
use skep_base::duration::millis;
use skep_base::words::typed_word;
use skep_event::{Command, Event, NodeSummary, Outcome, Summary};
use skep_exec::apply::Accounts;
use skep_exec::download::Mode;
use skep_inventory::model::NodeName;
use skep_inventory::nearest;
use skep_plan::checks::statement;
use skep_plan::cluster::Finding;
use skep_plan::plan::CONTROLLER;
use skep_view::report::Cue;

use crate::run::console::ask;
use crate::run::options::Caller;
use crate::run::{Run, exit};

/// What the summary and the exit code of a run depend on.
pub(crate) struct End<'a> {
    /// Nodes that could not be reached.
    pub(crate) unreachable: &'a BTreeMap<NodeName, Fault>,
    /// What the run did on the nodes that had steps.
    pub(crate) accounts: &'a Accounts,
    /// What cannot be done, or is not as planned.
    pub(crate) findings: &'a [Finding],
    /// The exit code. None if it follows from the other fields.
    pub(crate) code: Option<u8>,
}

impl Run<'_> {
    /// Ends the run with a summary, and returns the exit code.
    pub(crate) fn finish(&self, end: &End<'_>) -> u8 {
        self.finish_with(end, Vec::new())
    }

    /// The same for a run whose plans have made promises. `differences` are those that it has not kept.
    pub(crate) fn finish_with(&self, end: &End<'_>, differences: Vec<Finding>) -> u8 {
        self.print_unread();
        let controller = NodeName::from(CONTROLLER);
        let names = self.inventory.nodes.iter().map(|node| &node.name);
        let names = names.chain(end.accounts.contains_key(&controller).then_some(&controller));
        let nodes: Vec<_> = names.map(|name| self.node_summary(name, end)).collect();
        let mut exit_code = end.code.unwrap_or_else(|| exit_code(&nodes, end));
        // A node that comes back may have old files or old containers, and a run with a limit leaves stacks out.
        let needs_all = !self.inventory.stacks.is_empty()
            && self.again() == Command::Up
            && self.common.limit.is_empty()
            && exit_code != exit::OK;
        let named = if needs_all { &[] } else { &nodes[..] };
        let mut next = next_steps(&self.again(), &self.repeated_arguments(), exit_code, named);
        let typed = format!("{}{}", self.again(), self.repeated_arguments());
        next.iter_mut()
            .filter(|command| **command == typed)
            .for_each(|command| *command += &self.repeated_limit());
        if ask::lacked_terminal(self.common) {
            next.iter_mut().for_each(|command| *command += " --yes");
        }
        if exit_code == exit::FAILED && self.would_fail_again(end) {
            next.clear();
        }
        if !differences.is_empty() {
            (self.sink)(Event::Verified { findings: differences });
            // All steps are done, so the same command would change nothing. Each difference names its own next step.
            // `skep serve` goes on if only nodes are off.
            let is_passed_over = exit_code == exit::UNREACHABLE && self.common.caller != Caller::User;
            if exit_code == exit::OK || is_passed_over {
                exit_code = exit::FAILED;
                next.clear();
            }
        }
        let is_off = || self.words.iter().any(|word| end.unreachable.contains_key(&word.as_str().into()));
        // A swarm moves no task to a node that has become available.
        if self.command.makes_room() && exit_code == exit::OK && !end.accounts.is_empty() && !is_off() {
            next.push("stack spread".to_owned());
        }
        // `up` would not repeat a change that is not in the inventory.
        let next: Vec<_> = next
            .into_iter()
            .filter(|_| self.file.edit.is_none())
            .map(|command| self.on_this_inventory(&command))
            .collect();
        let has_reached_none = nodes.iter().all(|node| matches!(node.outcome, Outcome::Unreachable { .. }));
        if let (true, [again]) = (has_reached_none, &next[..]) {
            self.reporter.cue(Cue::Next(vec![after_fix(again)]));
        }
        let summary = Summary { exit_code, ms: millis(self.begun.elapsed()), nodes, next };
        (self.sink)(Event::Finished { summary });
        exit_code
    }

    /// Whether the errors of the run have cures of their own, without which the same command changes nothing.
    fn would_fail_again(&self, end: &End<'_>) -> bool {
        if self.command.follows_inventory() || self.stop.is_asked() {
            return false;
        }
        let has_failed_step = end.accounts.values().any(|account| account.fault.is_some() || account.stopped);
        !has_failed_step || self.command == Command::VolumeBackup
    }

    /// The command that continues this run.
    fn again(&self) -> Command {
        match &self.command {
            Command::UndoPlan => Command::Undo,
            command if self.policy.holds_up_others() => command.clone(),
            // The change is in the inventory by now.
            command if command.follows_inventory() && !command.only_plans() => Command::Up,
            command => command.clone(),
        }
    }

    /// What the user has to type after that command. It has the options without which it would do something else.
    fn repeated_arguments(&self) -> String {
        let (common, choices) = (self.common, &self.choices);
        let path = |option, path: &Option<PathBuf>| {
            Some(format!("{option} {}", typed_word(path.as_ref()?.to_str()?)))
        };
        let switches = [
            (common.download == Mode::Direct, "--download direct"),
            (common.download == Mode::Shared, "--download shared"),
            (choices.no_restore && self.again() == Command::Up, "--no-restore"),
            (choices.replace_engine && self.command == Command::Up, "--replace-engine"),
            (choices.repair_clones && self.command == Command::Up, "--repair-clones"),
            (common.updates.pull && self.command == Command::Up, "--pull"),
        ];
        let switches =
            switches.into_iter().filter(|(is_set, _)| *is_set).map(|(_, switch)| switch.to_owned());
        let values = [
            path("--bundle", &common.bundle),
            path("--templates", &common.templates),
            path("--agent-dir", &common.agent_dir),
        ];
        let words = self.words.iter().cloned().chain(values.into_iter().flatten()).chain(switches);
        // After a deployment, these have had their effect, and must not meet a later change.
        let words = words.chain(if common.is_declined() { common.conflict_arguments() } else { Vec::new() });
        words.map(|word| format!(" {word}")).collect()
    }

    /// The user's own `--limit`, as they have to type it again.
    fn repeated_limit(&self) -> String {
        let names = Vec::from_iter(self.common.limit.iter().map(|node| &*node.0));
        let is_users = self.command.heeds_limit() || self.command == Command::SwarmBackup;
        if names.is_empty() || !is_users { String::new() } else { format!(" --limit {}", names.join(",")) }
    }

    /// The next step if this run cannot succeed before its errors are fixed.
    pub(super) fn again_after_fix(&self) -> String {
        let command = format!("{}{}{}", self.again(), self.repeated_arguments(), self.repeated_limit());
        after_fix(&self.on_this_inventory(&command))
    }

    /// The command as the user has to type it for this inventory.
    pub(crate) fn on_this_inventory(&self, command: &str) -> String {
        let path = &self.common.inventory;
        match *path == nearest() {
            true => format!("skep {command}"),
            false => format!("skep -i {} {command}", typed_word(&path.to_string_lossy())),
        }
    }

    fn node_summary(&self, node: &NodeName, end: &End<'_>) -> NodeSummary {
        let account = end.accounts.get(node);
        let fault = account.and_then(|account| account.fault.clone()).or_else(|| end.fault(node));
        let changed = account.map_or(0, |account| account.changed);
        let is_given_up = self.policy.given_up.contains(node);
        let is_wanted = self.choices.includes(node) && !self.is_away(node) && !is_given_up;
        let outcome = if let Some(fault) = end.unreachable.get(node).filter(|_| is_wanted) {
            Outcome::Unreachable { fault: fault.clone() }
        } else if let Some(fault) = fault {
            Outcome::Failed { fault }
        } else if account.is_some_and(|account| account.stopped) {
            Outcome::Stopped
        } else if changed > 0 {
            Outcome::Changed
        } else if !is_wanted {
            Outcome::Skipped
        } else {
            Outcome::Ok
        };
        let time = account.map_or(Duration::ZERO, |account| account.time);
        NodeSummary { node: node.clone(), outcome, changed, ms: millis(time) }
    }
}

impl End<'_> {
    /// Why a node is not as planned. None if no finding names it.
    fn fault(&self, node: &NodeName) -> Option<Fault> {
        let finding = self.findings.iter().find(|finding| finding.nodes.contains(node))?;
        Some(Fault::new(node, statement::about(node, finding)).help(finding.help()))
    }
}

/// The next step if a command would fail in the same way until the user has done something.
fn after_fix(command: &str) -> String {
    format!("fix the errors above; then `{command}`")
}

fn exit_code(nodes: &[NodeSummary], end: &End<'_>) -> u8 {
    let any = |of: fn(&Outcome) -> bool| nodes.iter().any(|node| of(&node.outcome));
    let undone = any(|outcome| matches!(outcome, Outcome::Failed { .. } | Outcome::Stopped));
    match undone || !end.findings.is_empty() {
        true => exit::FAILED,
        false if any(|outcome| matches!(outcome, Outcome::Unreachable { .. })) => exit::UNREACHABLE,
        false => exit::OK,
    }
}

/// The commands to run next, if something is left to do or to look at.
fn next_steps(command: &Command, words: &str, exit_code: u8, nodes: &[NodeSummary]) -> Vec<String> {
    let typed = format!("{command}{words}");
    let left: Vec<&str> = nodes
        .iter()
        .filter(|node| !matches!(node.outcome, Outcome::Ok | Outcome::Changed | Outcome::Skipped))
        .map(|node| node.node.0.as_str())
        .collect();
    match exit_code {
        exit::OK if *command == Command::Up && nodes.iter().any(|node| node.outcome == Outcome::Changed) => {
            vec!["status".to_owned()]
        }
        // Its findings name the next commands. Running it again changes nothing.
        _ if *command == Command::Status => Vec::new(),
        // All nodes may be off already.
        exit::UNREACHABLE if *command == Command::Shutdown && left.len() == nodes.len() => Vec::new(),
        // A hook on this computer runs for all nodes. If it fails, the command has to run for all of them again.
        exit::FAILED if left.contains(&CONTROLLER) => vec![typed],
        exit::FAILED | exit::UNREACHABLE
            if !left.is_empty() && left.len() < nodes.len() && command.heeds_limit() =>
        {
            vec![format!("{typed} --limit {}", left.join(","))]
        }
        exit::FAILED | exit::UNREACHABLE => vec![typed],
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(outcomes: &[(&str, Outcome)]) -> Vec<NodeSummary> {
        let summary = |(node, outcome): &(&str, Outcome)| NodeSummary {
            node: (*node).into(),
            outcome: outcome.clone(),
            changed: 0,
            ms: 0,
        };
        outcomes.iter().map(summary).collect()
    }

    #[test]
    fn the_worst_outcome_decides_and_what_is_left_is_named() {
        let fault = Fault::new("n2", "off");
        let failed = || Outcome::Failed { fault: fault.clone() };
        let unreachable = || Outcome::Unreachable { fault: fault.clone() };
        use Outcome::{Changed, Ok, Skipped, Stopped};
        let table: &[(Vec<NodeSummary>, u8, &[&str])] = &[
            (nodes(&[("n1", Ok), ("n2", Ok)]), exit::OK, &[]),
            (nodes(&[("n1", Ok), ("n2", Changed)]), exit::OK, &["status"]),
            (nodes(&[("n1", Ok), ("n2", unreachable())]), exit::UNREACHABLE, &["up --limit n2"]),
            (nodes(&[("n1", failed()), ("n2", unreachable())]), exit::FAILED, &["up"]),
            (nodes(&[("n1", Stopped), ("n2", Skipped)]), exit::FAILED, &["up --limit n1"]),
            (nodes(&[("n1", Ok), (CONTROLLER, failed())]), exit::FAILED, &["up"]),
        ];
        for (nodes, code, next) in table {
            let end =
                End { unreachable: &BTreeMap::new(), accounts: &Accounts::new(), findings: &[], code: None };
            assert_eq!(exit_code(nodes, &end), *code, "{nodes:?}");
            assert_eq!(next_steps(&Command::Up, "", *code, nodes), *next, "{nodes:?}");
        }
    }

    #[test]
    fn a_limit_is_proposed_only_to_commands_that_heed_it() {
        let nodes = nodes(&[("n1", Outcome::Ok), ("n2", Outcome::Stopped)]);
        let next = |command, words| next_steps(&command, words, exit::FAILED, &nodes);
        assert_eq!(next(Command::Undo, " 7"), ["undo 7 --limit n2"]);
        assert_eq!(next(Command::NodeRm, " n2"), ["node rm n2"]);
        assert!(next(Command::Status, "").is_empty());
        assert!(next_steps(&Command::Status, "", exit::UNREACHABLE, &nodes).is_empty());
        assert_eq!(next(Command::Shutdown, ""), ["shutdown"]);
    }

    #[test]
    fn a_shutdown_that_has_reached_no_node_is_not_proposed_again() {
        let nodes = nodes(&[("n1", Outcome::Unreachable { fault: Fault::new("n1", "off") })]);
        assert!(next_steps(&Command::Shutdown, "", exit::UNREACHABLE, &nodes).is_empty());
    }

    #[test]
    fn a_finding_about_no_node_fails_the_run_too() {
        let finding = Finding::new(&[], "no leader", String::new());
        let end = End {
            unreachable: &BTreeMap::new(),
            accounts: &Accounts::new(),
            findings: &[finding],
            code: None,
        };
        assert_eq!(exit_code(&nodes(&[("n1", Outcome::Ok)]), &end), exit::FAILED);
    }
}
