//! The unfinished day before each loss: a rollback that is not reverted, a failing stack, a node that is away, and edits of the
//! stack and the project that are not deployed. The rescue must cope with them, and leave them as they are.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::advice::errors;
use super::edits::deploy;
use super::faults::{announce, cause};
use super::files::{Compose, Node};
use super::home::Home;
use super::machines::{Fault, SERVER, TAGS};
use super::project;
use crate::common::checker::view::{Member, Service};
use crate::common::checker::{Broken, Rule};
use crate::support::Run;

/// The failing stack. It comes after the home's own in the inventory.
pub(super) const FAILING: &str = "zebra";
/// The variable that is deployed and rolled back.
const TAKEN_BACK: u64 = 4_711_113;
/// With one of these, a plan says that it deploys the user's files.
const FROM_FILES: [&str; 2] = ["from your files, with all your edits", "from your files, and remove"];
/// With one of these, the status says that a rescue is not finished.
const OPEN: [&str; 2] = ["has not yet gone to the other nodes", "has not yet got"];

pub(super) struct Day {
    /// The compose file before the day.
    compose: Compose,
    /// The file of the project before the day. None if the home has no project.
    project: Option<String>,
    has_failing_stack: bool,
    away: Option<Node>,
    /// The image and the variables of each service at the end of the day.
    ran: BTreeMap<String, [Value; 2]>,
}

fn versions(services: &[Service]) -> BTreeMap<String, [Value; 2]> {
    let version = |service: &Service| {
        let container = &service.spec["TaskTemplate"]["ContainerSpec"];
        (service.name.clone(), ["Image", "Env"].map(|key| container[key].clone()))
    };
    services.iter().map(version).collect()
}

fn is_away(member: &Member) -> bool {
    member.spec["Availability"] == "drain" && member.spec["Labels"]["skep.away"].is_string()
}

impl Day {
    /// Call this before these boards are lost. If an earlier fault has cost the leader, the day has only the edits.
    pub(super) fn begin(home: &mut Home, lost: &[&str]) -> Self {
        let compose = home.compose.clone();
        let has_leader = home.calm().swarm.is_some();
        let mut away = None;
        if has_leader {
            roll_back(home);
            add_failing_stack(home);
            away = send_away(home, lost);
        }
        let db_tag = if compose.db_tag == TAGS[0] { TAGS[1] } else { TAGS[0] };
        home.write_compose(Compose { db_tag, ..home.compose.clone() });
        home.note(&format!("db:{db_tag}, not deployed"));
        let project = home.edit_project();
        home.calm();
        Self { compose, project, has_failing_stack: has_leader, away, ran: versions(&home.last_services) }
    }

    /// Runs the rescue, judges it, and ends the day. If the rescue asks for the node that is away, the user fetches it.
    pub(super) fn end_with(self, home: &mut Home, rescue: &str) -> Run {
        let mut run = home.skep(rescue);
        let refusal = if run.code == 6 { errors(&run).concat() } else { String::new() };
        let is_asked_for = |node: &&Node| refusal.contains("switch") && refusal.contains(&node.name);
        if let Some(node) = self.away.as_ref().filter(is_asked_for) {
            switch_on(home, node);
            run = home.skep(rescue);
        }
        let broken = [self.deployed_edit(home, &run), self.forgotten_absence(home), open_loss(home, &run)];
        broken.into_iter().for_each(|broken| home.report_of(rescue, broken));
        self.end(home);
        run
    }

    /// The services whose image or variables have changed since the loss.
    fn changed(&self, home: &mut Home) -> Vec<String> {
        let mut now = versions(home.calm().services());
        now.retain(|name, version| self.ran.get(name).is_none_or(|ran| ran != version));
        now.into_keys().collect()
    }

    fn deployed_edit(&self, home: &mut Home, run: &Run) -> Option<Broken> {
        let is_announced = |stack: &str| {
            run.stdout
                .lines()
                .any(|line| line.contains(stack) && FROM_FILES.iter().any(|words| line.contains(words)))
        };
        let mut edited = if is_announced(&home.stack()) { Vec::new() } else { self.changed(home) };
        if project::has_edit(&home.calm()) && !is_announced(project::NAME) {
            edited.push(project::NAME.to_owned());
        }
        Some(Rule::Truth.broken(format!("has deployed an edit of {}", edited.first()?)))
    }

    fn forgotten_absence(&self, home: &mut Home) -> Option<Broken> {
        let name = &self.away.as_ref()?.name;
        let members = home.calm().swarm?.members;
        let member = members.iter().find(|member| member.spec["Labels"]["skep.node"] == **name)?;
        (!is_away(member)).then(|| Rule::Truth.broken(format!("has forgotten that {name} is away")))
    }

    /// The user takes the edits back, and brings the node home.
    pub(super) fn end(self, home: &mut Home) {
        let has_edits = !self.changed(home).is_empty();
        home.write_compose(self.compose);
        if let Some(text) = self.project {
            home.write(project::FILE, &text);
            if project::has_edit(&home.calm()) {
                home.chores.push(format!("stack deploy {}", project::NAME));
            }
        }
        if self.has_failing_stack {
            home.edit("take the failing stack out", |all| all["stacks"][FAILING] = Value::Null);
            home.chores.push(format!("stack rm {FAILING}"));
        }
        if let Some(node) = self.away {
            switch_on(home, &node);
            home.chores.push(format!("node activate {}", node.name));
        }
        home.do_chores();
        if has_edits
            || home.last_services.iter().any(|it| it.spec.to_string().contains(&TAKEN_BACK.to_string()))
        {
            deploy(home);
        }
    }
}

/// The file keeps the variable that the service no longer has.
fn roll_back(home: &mut Home) {
    home.write_compose(Compose { word: TAKEN_BACK, ..home.compose.clone() });
    let stack = home.stack();
    home.skep(&format!("stack deploy --service side {stack}"));
    home.skep(&format!("stack rollback {stack} side"));
}

/// Its containers never start, so no rule takes it for a service that has run.
fn add_failing_stack(home: &mut Home) {
    let service = json!({
        "image": format!("{}:5000/app:{}", home.machines.address(SERVER), TAGS[0]),
        "entrypoint": ["/missing"],
        "networks": ["host"],
        "deploy": {"restart_policy": {"delay": "2s"}},
    });
    let file = json!({"services": {"app": service}, "networks": {"host": {"external": true}}});
    home.write("failing.yml", &file.to_string());
    home.edit("add a failing stack", |all| all["stacks"][FAILING] = json!({"files": ["failing.yml"]}));
    home.skep(&format!("stack deploy {FAILING}"));
}

/// A worker is switched off. A manager stays on, because the quorum needs it after the loss.
fn send_away(home: &mut Home, lost: &[&str]) -> Option<Node> {
    let view = home.calm();
    let is_active = |node: &Node| {
        view.member(node.board)
            .is_some_and(|member| member.is_ready && member.spec["Availability"] == "active")
    };
    let mut nodes = home.nodes();
    nodes.retain(|node| !lost.contains(&node.board) && is_active(node));
    if nodes.len() < 2 {
        return None;
    }
    let node = nodes.into_iter().min_by_key(|node| (node.is_manager, node.is_needed))?;
    if home.skep(&format!("node away {}", node.name)).code != 0 {
        return None;
    }
    if !node.is_manager {
        cause(home, Fault::Power(node.board));
    }
    Some(node)
}

fn switch_on(home: &mut Home, node: &Node) {
    if home.machines.faults.contains(&Fault::Power(node.board)) {
        announce(home, &format!("switch {} on", node.board));
        home.machines.switch_on(&[node.board]);
    }
}

/// A rescue in which only the failing stack has failed is at its end.
fn open_loss(home: &mut Home, run: &Run) -> Option<Broken> {
    let errors = errors(run);
    let is_done = run.code == 0 || (!errors.is_empty() && errors.iter().all(|error| error.contains(FAILING)));
    let status = is_done.then(|| home.ask("status"))?;
    let is_open = OPEN.iter().any(|words| status.stdout.contains(words));
    is_open.then(|| Rule::Truth.broken("has left the loss open, although only another stack fails"))
}

impl Home<'_> {
    /// A command that fails is tried again after the next step.
    pub(super) fn do_chores(&mut self) {
        for command in std::mem::take(&mut self.chores) {
            if self.calm().swarm.is_none() || ![0, 2].contains(&self.skep(&command).code) {
                self.chores.push(command);
            }
        }
    }
}
