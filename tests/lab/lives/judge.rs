//! The rules about truth, plans, the swarm and its address, for each command and after each step.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use super::faults::Disturbance;
use super::files::Compose;
use super::home::Home;
use super::life::Feature;
use super::machines::Fault;
use super::{project, served};
use crate::common::checker::view::{Container, Service, View};
use crate::common::checker::{self, Broken, Rule};
use crate::support::{Run, lasting};

/// With one of these words, a line says that a service does not run afterwards.
const DOWN: [&str; 10] =
    ["waits", "stays down", "stops", "remove", "0/", "warning", "error", "✘", "failed", "rolled back"];

/// With a limit, `up` deploys no stacks, and leaves work on the other nodes.
fn is_up(command: &str) -> bool {
    command.split(' ').next() == Some("up") && !command.contains("--limit")
}

/// Whether an empty plan must still be empty after a command. After `up`, it must be empty in any case.
pub(super) fn keeps_plan_empty(command: &str) -> bool {
    // These are meant to make the home differ from the user's files.
    const DEPARTING: [&str; 9] = [
        "undo",
        "shutdown",
        "swarm leave",
        "stack rm",
        "stack rollback",
        "stack import",
        "stack switch-back",
        "image push",
        "serve now",
    ];
    !is_up(command) && !DEPARTING.iter().any(|words| command.starts_with(words))
}

fn names(text: &str, service: &str) -> bool {
    text.split(|it: char| !it.is_alphanumeric() && it != '_').any(|word| word == service)
}

fn names_as_down(run: &Run, service: &str) -> bool {
    let mut lines = run.stdout.lines().chain(run.stderr.lines().filter(|_| run.code != 0));
    lines.any(|line| {
        names(line, service)
            && !line.ends_with("a part of this run")
            && DOWN.iter().any(|word| line.contains(word))
    })
}

impl Home<'_> {
    fn boards(&self) -> Vec<String> {
        self.nodes().iter().map(|node| node.board.to_owned()).collect()
    }

    /// `before` is the state of the nodes, and the text of the inventory.
    pub(super) fn judge(
        &mut self,
        command: &str,
        run: &Run,
        before: (&View, &str),
        during: Option<Disturbance>,
    ) {
        let (before, inventory) = before;
        if command.starts_with("shutdown") && [0, 5].contains(&run.code) {
            return;
        }
        if is_up(command) {
            self.is_applied = run.code == 0;
        }
        let after = self.calm();
        let mut found = Vec::new();
        if during.is_none_or(Disturbance::spares_nodes) {
            let has_lost_leader =
                || (before.swarm.is_some() && self.machines.view().swarm.is_none()).then_some(());
            let lost = after.swarm.is_none().then(|| lasting(30, has_lost_leader)).flatten();
            found.push(lost.map(|()| Rule::Swarm.broken("has cost the quorum")));
            found.push(unnamed_stop(command, run, before, &after, &self.caught_up_by_serve(before, &after)));
        }
        if during.is_none() {
            found.push(self.lost_successor(command, run, before, &after));
            found.push(changed_by_refusal(run, before, &after, inventory != self.inventory_text()));
        }
        if run.code == 0 && during.is_none_or(Disturbance::spares_nodes) {
            found.push(self.untrue_success(command, run, &after));
            found.push(self.not_in_effect(command, &after));
            found.push(self.untrue_warning(&run.stdout, &after, before.at));
        }
        found.into_iter().for_each(|broken| self.report_of(command, broken));
        self.check_rows(&after);
    }

    /// The services that `serve` has changed meanwhile, to a commit that it could not deploy when it was pushed.
    fn caught_up_by_serve(&self, before: &View, after: &View) -> Vec<String> {
        let (Some((stack, compose)), true) = (&self.pushed, self.failed_jobs.contains("commit")) else {
            return Vec::new();
        };
        let left = self.differing(after, stack, compose);
        self.differing(before, stack, compose).into_iter().filter(|name| !left.contains(name)).collect()
    }

    fn lost_successor(&self, command: &str, run: &Run, before: &View, after: &View) -> Option<Broken> {
        let lost = |view: &View| {
            // A new node may reject the only task that a global service gets there. That task has had no predecessor.
            let has_only_not_grown = |old: &Service| {
                let tasks = view.swarm.iter().flat_map(|swarm| &swarm.tasks);
                let wanted = tasks.filter(|task| task.service == old.id && task.is_wanted).count();
                old.spec["Mode"]["Global"].is_object() && view.running(old) >= wanted.max(before.running(old))
            };
            let is_down = |old: &&Service| {
                view.services().iter().any(|it| it.id == old.id && !view.runs(it)) && !has_only_not_grown(old)
            };
            let mut ran = before.services().iter().filter(|service| before.runs(service));
            let lost = ran.find(|service| is_down(service) && !names_as_down(run, &service.name))?;
            Some(
                Rule::Swarm
                    .broken(format!("has left {} without a successor, and has not said so", lost.name)),
            )
        };
        lost(after)
            .filter(|_| !command.starts_with("serve"))
            .and_then(|_| lasting(30, || lost(&self.machines.view())))
    }

    /// Exit code 0 must agree with what runs, and leave nothing to do.
    fn untrue_success(&mut self, command: &str, run: &Run, view: &View) -> Option<Broken> {
        let (is_up, stack) = (is_up(command), self.stack());
        let deploys = is_up || command.starts_with(&format!("stack deploy {stack}"));
        let is_down = |it: &&Service| !view.runs(it) && !names_as_down(run, &it.name);
        let down = view.services().iter().find(is_down).filter(|_| deploys || command == "start");
        let wrong = down.map(|service| format!("{} does not run", service.name));
        let wrong = wrong.or_else(|| self.difference(view, &stack, &self.compose).filter(|_| deploys));
        let mut wrong = wrong.or_else(|| self.wrong_member(view).filter(|_| is_up));
        let starts_project = is_up || command == format!("stack deploy {}", project::NAME);
        if starts_project && self.project_is_wrong(view) {
            wrong = Some("the project does not run on its node alone".to_owned());
        }
        if let Some(wrong) = wrong {
            return Some(Rule::Truth.broken(format!("has returned 0, but {wrong}")));
        }
        let next = if is_up { "plan".to_owned() } else { format!("stack diff {stack}") };
        if deploys { self.left_to_do(&next) } else { None }
    }

    /// `next` is the command that shows a plan.
    pub(super) fn left_to_do(&mut self, next: &str) -> Option<Broken> {
        let is_left = self.ask(&format!("{next} --exit-code")).code == 3;
        is_left.then(|| Rule::Plan.broken(format!("has returned 0, but `skep {next}` has more to do")))
    }

    fn wrong_member(&self, view: &View) -> Option<String> {
        let nodes = self.nodes();
        let wrong = nodes.iter().find(|node| {
            let role = node.is_manager.then_some(true);
            !view.member(node.board).is_some_and(|member| member.is_ready && member.is_reachable == role)
        });
        wrong.map(|node| format!("{} is not a working member with its role", node.name))
    }

    fn difference(&self, view: &View, stack: &str, compose: &Compose) -> Option<String> {
        Some(format!("{} is not as in its file", self.differing(view, stack, compose).first()?))
    }

    /// The services of a compose file that the swarm has in another form.
    fn differing(&self, view: &View, stack: &str, compose: &Compose) -> Vec<String> {
        let services = self.services(compose);
        let differs = |(name, wanted): &(&String, &serde_json::Value)| {
            let found = view.services().iter().find(|service| service.name == format!("{stack}_{name}"));
            found.is_none_or(|service| {
                let spec = &service.spec["TaskTemplate"]["ContainerSpec"];
                let image = spec["Image"].as_str().and_then(|image| image.split('@').next());
                let word = wanted["environment"]["WORD"].as_str().map(|word| vec![format!("WORD={word}")]);
                image != wanted["image"].as_str() || spec["Env"] != serde_json::json!(word)
            })
        };
        let all = services.as_object().into_iter().flatten();
        all.filter(differs).map(|(name, _)| format!("{stack}_{name}")).collect()
    }

    /// Asks `serve` for a poll, and returns whether that has succeeded. If it calls the commit deployed, the swarm must have it.
    pub(super) fn serve_now(&mut self, flags: &str) -> bool {
        let code = self.skep(format!("serve now {flags}").trim()).code;
        self.check_serve();
        code == 0
    }

    pub(super) fn check_serve(&mut self) {
        let status = self.ask("serve status");
        if status.code != 0 || !status.stdout.contains(" deployed ") {
            self.failed_jobs.extend(["commit", "skep serve"]);
            return;
        }
        self.failed_jobs.retain(|job| !["commit", "skep serve"].contains(job));
        let (view, is_behind) = (self.calm(), status.stdout.contains("is new"));
        let pushed = self.pushed.as_ref().filter(|_| !is_behind && view.swarm.is_some());
        let wrong = pushed.and_then(|(stack, compose)| self.difference(&view, stack, compose));
        self.report(wrong.map(|wrong| Rule::Truth.broken(format!("`serve` says deployed, but {wrong}"))));
    }

    /// All rules that are about a state. Returns the status.
    pub(super) fn check(&mut self) -> Run {
        self.do_chores();
        let view = self.calm();
        self.check_rows(&view);
        self.report(checker::second_swarm(&view, &self.boards()));
        if self.features.contains(&Feature::Floating) {
            self.report(lasting(20, || self.wrong_holders(&self.machines.hosts())));
        }
        let mut status = self.ask("status");
        // A state that changes while skep reads it allows both answers. A task that is starting is not a fault.
        let untrue = self.untrue_status(&status, &view).and_then(|_| {
            lasting(20, || {
                if status.code != 0 {
                    status = self.ask("status");
                }
                self.untrue_status(&status, &self.machines.view())
            })
        });
        self.report(untrue);
        status
    }

    fn wrong_holders(&self, view: &View) -> Option<Broken> {
        let address = self.floating_address();
        let answers = |board: &String| {
            let address = format!("{}:8080", self.machines.address(board)).parse().expect("an address");
            let ask = |mut stream: TcpStream| {
                stream.set_read_timeout(Some(Duration::from_secs(2)))?;
                stream.write_all(b"GET /version HTTP/1.0\r\n\r\n").and_then(|()| stream.read_exact(&mut [0]))
            };
            TcpStream::connect_timeout(&address, Duration::from_secs(1)).and_then(ask).is_ok()
        };
        let is_set_up = |board: &&String| {
            view.hosts
                .get(*board)
                .is_some_and(|host| host.root.join("etc/skep-floating/keepalived.conf").exists())
        };
        let is_orphan =
            view.holders(&address).is_empty() && self.boards().iter().filter(is_set_up).any(answers);
        let orphan =
            is_orphan.then(|| Rule::Address.broken("the service answers, but no node has its address"));
        orphan.or_else(|| checker::second_holder(view, &address))
    }

    fn untrue_status(&self, status: &Run, view: &View) -> Option<Broken> {
        if status.code == 0 {
            // The user may have removed it, or not have deployed it yet.
            if self.is_applied && self.project_is_wrong(view) {
                return Some(
                    Rule::Truth.broken("the status is green, but the project is not on its node alone"),
                );
            }
            return checker::against_green(view, &self.boards());
        }
        let errors = super::advice::errors(status).join("\n");
        let is_named = self.wrong_things(view).iter().any(|word| errors.contains(word));
        let first = errors.lines().next().unwrap_or_default();
        (!is_named).then(|| {
            Rule::Truth.broken(format!("the status is red, but names nothing that is wrong: {first}"))
        })
    }

    /// A word for each thing that is wrong.
    fn wrong_things(&self, view: &View) -> Vec<String> {
        let mut words = Vec::from_iter(self.failed_jobs.iter().map(|word| (*word).to_owned()));
        let nodes = self.nodes();
        for node in &nodes {
            let works = view.member(node.board).is_some_and(|member| {
                let is_labelled = member.spec["Labels"]["skep.node"] == *node.name;
                let has_role = member.is_reachable == node.is_manager.then_some(true);
                member.is_ready && has_role && is_labelled && member.spec["Availability"] == "active"
            });
            let has_moved = view.hosts.get(node.board).is_some_and(|host| host.has_moved());
            let lacks_disk =
                self.machines.faults.contains(&Fault::Disk) && self.machines.disk.1 == Some(node.board);
            words.extend((!works || lacks_disk || has_moved).then(|| node.name.clone()));
        }
        match &view.swarm {
            None => words.extend(["leader", "quorum", "swarm"].map(str::to_owned)),
            Some(swarm) => {
                let is_drained = swarm.members.iter().any(|member| member.spec["Availability"] != "active");
                words.extend(is_drained.then(|| "skep start".to_owned()));
                let is_own =
                    |id: &str| nodes.iter().any(|it| view.member(it.board).is_some_and(|it| it.id == id));
                words.extend(swarm.members.iter().filter(|it| !is_own(&it.id)).map(|it| it.hostname.clone()));
            }
        }
        let is_wrong = |it: &&Service| !view.runs(it) || !["", "completed"].contains(&it.update.as_str());
        words.extend(view.services().iter().filter(is_wrong).map(|service| service.name.clone()));
        words.extend(view.holders(&self.floating_address()).is_empty().then(|| self.floating_address()));
        words.extend(self.project_is_wrong(view).then(|| project::NAME.to_owned()));
        words.extend((!self.is_applied).then(|| "skep up".to_owned()));
        words
    }
}

/// `serve` prints no plan, so its progress counts.
fn unnamed_stop(
    command: &str,
    run: &Run,
    before: &View,
    after: &View,
    by_serve: &[String],
) -> Option<Broken> {
    let plan = if command.starts_with("serve") {
        format!("{}{}", run.stdout, run.stderr)
    } else {
        run.stdout.clone()
    };
    let name = |container: &Container| {
        if project::is_its(container) { format!("{}_shed", project::NAME) } else { container.service.clone() }
    };
    let is_server = |container: &Container| {
        project::is_its(container) || (before.wants(container) && !container.service.ends_with(served::JOB))
    };
    let is_named = |container: &Container| {
        plan.contains("all containers restart")
            || names(&plan, &name(container))
            || (project::is_its(container) && names(&plan, project::NAME))
    };
    let mut ran = before.containers().filter(|(_, it)| is_server(it) && !by_serve.contains(&it.service));
    let (host, stopped) = ran.find(|(host, container)| {
        let left = after.hosts.get(*host).and_then(|host| host.containers.as_ref());
        left.is_some_and(|left| !left.contains(container)) && !is_named(container)
    })?;
    Some(Rule::Plan.broken(format!("has stopped {} on {host}, which its plan does not name", name(stopped))))
}

fn changed_by_refusal(run: &Run, before: &View, after: &View, is_edited: bool) -> Option<Broken> {
    let members = |view: &View| {
        view.swarm.as_ref().map(|swarm| Vec::from_iter(swarm.members.iter().map(|it| it.spec.clone())))
    };
    let services = |view: &View| Vec::from_iter(view.services().iter().map(|service| service.spec.clone()));
    let has_leader = before.swarm.is_some() && after.swarm.is_some();
    let changes = [
        (is_edited, "the inventory"),
        (has_leader && members(before) != members(after), "a member"),
        (has_leader && services(before) != services(after), "a service"),
    ];
    let is_refusal =
        [2, 6].contains(&run.code) || format!("{}{}", run.stdout, run.stderr).contains("othing was changed");
    let (_, what) = changes.into_iter().find(|(has_changed, _)| *has_changed && is_refusal)?;
    Some(Rule::Plan.broken(format!("has refused, but changed {what}")))
}
