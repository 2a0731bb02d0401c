//! The rule about advice: the user does what a red status prints, and at the end of a life that leads to a green one.

use super::faults;
use super::home::Home;
use super::life::Feature;
use super::machines::Fault;
use crate::common::advice::{next, reports};
use crate::common::checker::Rule;
use crate::common::random::Random;
use crate::support::Run;

/// These only show more.
const READERS: [&str; 8] =
    ["status", "audit", "stack ls", "stack ps", "stack logs", "volume ls", "serve status", "serve log"];

/// Each error, with the indented lines below it.
pub(super) fn errors(run: &Run) -> Vec<String> {
    reports(&format!("{}\n{}", run.stdout, run.stderr), |line| {
        line.starts_with("error") || line.starts_with("refused")
    })
}

/// The commands of a help. Those that only show more are skipped.
fn commands(report: &str) -> Vec<String> {
    let plain = |text: String, reader: &&str| text.replace(&format!("`skep {reader}"), "`it");
    crate::common::advice::commands(&READERS.iter().fold(report.to_owned(), plain))
}

/// The commands of skep that change something and need no word from the user.
fn fixes(commands: Vec<String>) -> Vec<String> {
    let fix = |command: &String| {
        let command = command.strip_prefix("skep ")?;
        let command =
            command.strip_prefix("-i ").and_then(|it| it.split_once(' ')).map_or(command, |it| it.1);
        let is_open = command.contains(|letter: char| letter.is_ascii_uppercase());
        (!is_open && !READERS.iter().any(|reader| command.starts_with(reader))).then(|| command.to_owned())
    };
    commands.iter().filter_map(fix).collect()
}

/// The user follows up to three errors, one after the other. Under a green status, `up` does what is left.
pub(super) fn step(home: &mut Home, random: &mut Random) -> Option<()> {
    let mut status = Some(home.ask("status"));
    if home.give_side_a_place() || status.as_ref()?.code == 0 {
        home.skep("up");
        return Some(());
    }
    for _ in 0..3 {
        let Some(red) = status.filter(|status| status.code != 0) else { break };
        status = home.follow(&red, random);
    }
    Some(())
}

impl Home<'_> {
    /// No command helps against this mistake in the inventory. Returns whether the user has corrected it.
    fn give_side_a_place(&mut self) -> bool {
        let (inventory, nodes) = (self.inventory(), self.nodes());
        let is_needed = nodes.iter().all(|node| inventory["nodes"][&node.name]["labels"]["room"] != "hall");
        if is_needed {
            self.edit("label a node", |all| all["nodes"][&nodes[0].name]["labels"]["room"] = "hall".into());
        }
        is_needed
    }

    /// The first error with a command must end within three steps. Returns the last status, if it has.
    fn follow(&mut self, status: &Run, random: &mut Random) -> Option<Run> {
        let first = errors(status).into_iter().min_by_key(|error| fixes(commands(error)).is_empty());
        let Some(mut report) = first else {
            self.report(Some(Rule::Advice.broken("the status is red without an error")));
            return None;
        };
        let finding = report.lines().next().unwrap_or_default().to_owned();
        let (mut printed, mut gives_up) = (status.stdout.clone(), random.one_in(2));
        // The error of the last advised command counts first. Hardware that is plugged in again is not one of the steps.
        let (mut steps, mut own) = (0, None::<String>);
        while steps < 3 {
            let help = own.clone().unwrap_or(report);
            let advised = Some(fixes(commands(&help))).filter(|all| !all.is_empty());
            let is_about_hardware = advised.is_none() || !gives_up;
            let advised = advised.unwrap_or_else(|| fixes(next(&printed)));
            if is_about_hardware && faults::heal(self, random).is_some() {
                self.calm();
            } else if help.contains("push it") && self.features.contains(&Feature::Serve) {
                self.commit("");
                self.serve_now("");
                (steps, own) = (steps + 1, None);
            } else if advised.is_empty() {
                self.report(Some(Rule::Advice.broken(format!("no command helps against: {help}"))));
                return None;
            } else {
                let failed = advised.iter().map(|command| self.obey(command)).find(|run| run.code != 0);
                own = failed.iter().flat_map(errors).find(|error| !fixes(commands(error)).is_empty());
                steps += 1;
            }
            let status = self.check();
            let again = errors(&status).into_iter().find(|error| error.starts_with(&finding));
            let Some(again) = again else { return Some(status) };
            (report, printed, gives_up) = (again, status.stdout, false);
        }
        self.report(Some(Rule::Advice.broken(format!("three steps have not ended: {finding}"))));
        None
    }

    fn obey(&mut self, command: &str) -> Run {
        if command.starts_with("node lost") {
            let command = command.trim_end_matches(" --new-swarm");
            return super::rare::lose_for_good(self, &format!("{command} --new-swarm"));
        }
        if command.starts_with("swarm recover") {
            // The user has said that they are lost for good.
            for fault in self.machines.faults.clone() {
                if let Fault::Power(board) | Fault::Cable(board) = fault {
                    faults::flash(self, board);
                    self.machines.faults.insert(Fault::Power(board));
                }
            }
        }
        self.skep(command)
    }

    /// Heals all faults. Then two runs of `up` and the printed advice must lead to a green status.
    pub(super) fn recover(&mut self) {
        let random = &mut Random(0);
        faults::heal(self, random);
        self.give_side_a_place();
        let mut last = String::new();
        for _ in 0..2 {
            let mut up = self.skep("up");
            // Its errors end with "then deploy again" or "then run `skep up`", one for each volume.
            for _ in 0..=self.stores.len() {
                let has_next_try =
                    |error: &String| error.contains(" again") || error.ends_with("then run `skep up`");
                let asks_for_it = errors(&up).into_iter().filter(has_next_try);
                let mut advised = asks_for_it.map(|error| fixes(commands(&error)));
                let Some(commands) = advised.find(|all| all.iter().any(|it| it != "up")) else { break };
                commands.iter().for_each(|command| drop(self.obey(command)));
                up = self.skep("up");
            }
            let mut status = Some(self.check());
            if up.code == 0 && status.as_ref().is_some_and(|status| status.code == 0) {
                return;
            }
            for _ in 0..6 {
                let Some(red) = status.take_if(|status| status.code != 0) else { break };
                status = self.follow(&red, random);
            }
            last = errors(&up).into_iter().next().unwrap_or_default();
        }
        if self.ask("status").code != 0 || self.ask("plan --exit-code").code != 0 {
            let what = format!("two runs of `up` and the advice have not helped: {last}");
            self.report(Some(Rule::Advice.broken(what)));
        }
    }
}
