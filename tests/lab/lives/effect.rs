//! The rules that a command which has succeeded is in effect, and that its warnings have come true.

use std::fs;
use std::time::Instant;

use jiff::Timestamp;

use super::home::Home;
use super::unfinished::FAILING;
use crate::common::checker::view::{Container, Member, Service, View};
use crate::common::checker::{Broken, Rule};
use crate::support::lasting;

const DAEMONS: [&str; 4] = ["dockerd", "containerd", "keepalived", "skep"];
/// These start engines, or let them join.
const ABOUT_NODES: [&str; 6] = ["up", "start", "node reboot", "node add", "node replace", "swarm restore"];
/// An engine looks for lost ones once a minute.
const SECONDS_FOR_GOSSIP: u64 = 130;

impl Home<'_> {
    pub(super) fn not_in_effect(&self, command: &str, view: &View) -> Option<Broken> {
        if !ABOUT_NODES.iter().any(|words| command.starts_with(words)) {
            return None;
        }
        let wrong = old_program(view).or_else(|| lasting(30, || self.parted_tasks(&self.machines.view())))?;
        Some(Rule::Effect.broken(format!("has returned 0, but {wrong}")))
    }

    /// Does something after which the engines must find each other again, and gives them the time for that.
    pub(super) fn with_time_for_the_overlay(&mut self, action: impl FnOnce(&mut Self)) {
        let was_whole = self.parted_tasks(&self.machines.view()).is_none();
        action(self);
        if was_whole {
            self.calm();
            let began = Instant::now();
            let parted = lasting(SECONDS_FOR_GOSSIP, || self.parted_tasks(&self.machines.view()));
            self.log(&format!(
                "waited {:.1?} for the overlay: {}",
                began.elapsed(),
                parted.as_deref().unwrap_or("whole")
            ));
            self.stopwatch.waiting += began.elapsed();
        }
    }

    /// One task on each member asks that of the next member, in the stack's network.
    fn parted_tasks(&self, view: &View) -> Option<String> {
        let network = format!("{}_default", self.stack());
        let with_address = |(host, container): (&str, &Container)| {
            let found = view.hosts[host].get(&format!("/containers/{}/json", container.id))?;
            let address = found["NetworkSettings"]["Networks"][&network]["IPAddress"].as_str()?.to_owned();
            Some((host.to_owned(), container.id.clone(), address))
        };
        let mut tasks =
            Vec::from_iter(view.containers().filter(|(_, it)| view.wants(it)).filter_map(with_address));
        tasks.dedup_by_key(|(host, ..)| host.clone());
        let [(from, ..), (to, ..)] = tasks.array_windows().find(|[(host, id, _), (.., address)]| {
            !self.machines.try_on(host, &format!("docker exec {id} ping -c1 -W2 {address}"))
        })?;
        Some(format!("a task on {from} does not reach one on {to}"))
    }
}

fn old_program(view: &View) -> Option<String> {
    for (name, host) in &view.hosts {
        for process in fs::read_dir(host.root.join("proc")).into_iter().flatten().flatten() {
            let program = fs::read_link(process.path().join("exe")).unwrap_or_default();
            if let Some(daemon) =
                DAEMONS.iter().find(|daemon| program.ends_with(format!("{daemon} (deleted)")))
            {
                return Some(format!("{daemon} on {name} does not run its installed program"));
            }
        }
    }
    None
}

impl Home<'_> {
    /// Compares the last row of each service in the tables of a plan with what runs. The command began at `since`.
    pub(super) fn untrue_warning(&self, plan: &str, view: &View, since: Timestamp) -> Option<Broken> {
        for service in view.services() {
            let start = format!("{}  ", service.name);
            let Some(row) = plan.lines().rev().find_map(|line| line.trim().strip_prefix(&start)) else {
                continue;
            };
            let has_a_task = view.containers().any(|(_, it)| it.service == service.name && view.wants(it));
            let stays_down = row.contains("stays down") || row.contains("until `skep");
            let has_moved = || has_a_task || self.has_failed_on_named_node(service, row, view, since);
            if (stays_down && has_a_task) || (row.contains("moves to") && !has_moved()) {
                return Some(Rule::Warnings.broken(format!(
                    "was wrong about {}: {}",
                    service.name,
                    row.trim()
                )));
            }
        }
        None
    }

    /// The containers of the failing stack never start, so only its tasks show where it is. The swarm keeps those of
    /// the last few seconds, and each try may get another node. Older ones are in the log of their engine.
    fn has_failed_on_named_node(&self, service: &Service, row: &str, view: &View, since: Timestamp) -> bool {
        let Some(swarm) = view.swarm.as_ref().filter(|_| service.name.starts_with(FAILING)) else {
            return false;
        };
        let is_named = |member: &Member| {
            row.contains("another node")
                || member.spec["Labels"]["skep.node"].as_str().is_some_and(|name| row.contains(name))
        };
        let has_task = |member: &Member| {
            swarm.tasks.iter().any(|task| task.service == service.id && task.node == member.id)
        };
        let search = format!(
            "journalctl -u docker --since @{} | grep 'fatal task error.*service.id={}'",
            since.as_second(),
            service.id
        );
        let mut members = view.hosts.keys().filter_map(|board| Some((board, view.member(board)?)));
        members.any(|(board, member)| {
            is_named(member) && (has_task(member) || self.machines.try_on(board, &search))
        })
    }
}
