//! Safeguard: a service with one task never starts on another node than the one with its files.
//!
//! If its task stops and the swarm could start the next one elsewhere, the service gets a pin first. The plan is refused if a
//! pin cannot keep it there.

use std::collections::BTreeSet;
use std::path::Path;

use skep_agent::backup::folders::{is_folder, rule_for};
use skep_base::words::{list, typed_word};
use skep_docker::{Member, NODE_LABEL, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;
use skep_plan::plan::task_effect::Absence;
use skep_stack::local_files::used_on;
use skep_stack::pins::{self, Pin};
use skep_stack::plan::advice;

use crate::forecast::{Cause, Disruption, Forecast, names};
use crate::{GateInput, Verdict};

const ANYWHERE: &str =
    "if its files do not matter, deploy it with `skep.anywhere: \"true\"` under `deploy.labels`";

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.with_stopping_tasks() {
        let Some(task) = SingleTask::of(input, forecast, one) else { continue };
        // A pin would run such a job again.
        if let Some(risk) = Risk::of(task).filter(|risk| !risk.next.runs_at_each_update()) {
            risk.avert(verdict);
        }
    }
}

/// The only task of a service that needs its files.
pub(super) struct SingleTask<'a> {
    pub(super) input: &'a GateInput<'a>,
    pub(super) forecast: &'a Forecast,
    pub(super) one: &'a Disruption,
    /// Its specification before the plan.
    pub(super) before: &'a Spec,
    /// The node with its files. None if it is pinned and no member has the label, as after its node has left.
    pub(super) home: Option<NodeName>,
}

impl<'a> SingleTask<'a> {
    /// None if the service is new, has several tasks, may run anywhere, or has neither a task nor a pin.
    pub(super) fn of(input: &'a GateInput<'a>, forecast: &'a Forecast, one: &'a Disruption) -> Option<Self> {
        let before = one.before.as_ref()?;
        if !pins::is_single(before) || !pins::needs_its_files(one.next.as_ref().unwrap_or(before)) {
            return None;
        }
        let pinned = pins::of(before);
        let mut labelled =
            names(pinned.iter().flat_map(|volume| pins::labelled(&input.swarm.members, volume)));
        let home = one.runs_on.first().cloned().or_else(|| labelled.pop_first());
        (home.is_some() || !pinned.is_empty()).then_some(Self { input, forecast, one, before, home })
    }

    /// Whether a volume or folder has files at its home. If that was not read, each one that the service writes to counts.
    pub(super) fn has_files(&self, name: &String) -> bool {
        let swarm = self.input.swarm;
        // A node only looks into the folders of running tasks.
        let runs = swarm.service(&self.one.service).is_some_and(|service| !swarm.runs_on(service).is_empty());
        match self.home.as_ref().and_then(|home| self.input.facts.files.get(home)) {
            Some(files) if runs || !is_folder(name) => files.filled.contains(name),
            _ => self.input.layout.local_data(self.before).contains(name),
        }
    }

    /// The specifications that go on with its files: its own next one, or those of new services if it is removed.
    pub(super) fn successors(&self) -> Vec<&'a Spec> {
        if let Some(next) = &self.one.next {
            return vec![next];
        }
        let layout = &self.input.layout;
        let own = layout.local_data(self.before);
        let inherits =
            |spec: &&Spec| pins::needs_its_files(spec) && !layout.local_data(spec).is_disjoint(&own);
        self.forecast.new_services().filter(inherits).collect()
    }
}

/// A task that stops, and whose successor may start without files that it has now.
struct Risk<'a> {
    task: SingleTask<'a>,
    /// The specification of the successor. For a service that is only removed, the next deployment is likely to have this one.
    next: &'a Spec,
    home: &'a Member,
    /// Its volumes and folders with files, to which it has no pin. Not empty.
    volumes: BTreeSet<String>,
    /// Another node that may get the successor. None if one may only fit later.
    other: Option<NodeName>,
}

impl<'a> Risk<'a> {
    fn of(task: SingleTask<'a>) -> Option<Self> {
        let SingleTask { input, forecast, one, before, .. } = task;
        let name = task.home.as_ref()?;
        let mut members = input.swarm.members.iter().chain(&forecast.members);
        let home = members.find(|member| member.name() == name.0 && !member.is_down())?;
        let next = task.successors().first().copied().unwrap_or(before);

        // A pin to a folder also holds for the folders in it.
        let has_pin =
            |volume: &String| pins::of(next).iter().any(|pinned| Path::new(volume).starts_with(pinned));
        let matters = |volume: &String| task.has_files(volume) || pins::of(before).contains(volume);
        let mut volumes = input.layout.local_data(next);
        volumes.retain(|volume| matters(volume) && !has_pin(volume));

        let fitting = names(eligible(next, &forecast.members));
        let other = one.starts_on.iter().chain(&fitting).find(|node| *node != name).cloned();
        let may_move = other.is_some() || may_move_later(one, forecast);
        (may_move && !volumes.is_empty()).then_some(Self { task, next, home, volumes, other })
    }

    fn avert(&self, verdict: &mut Verdict) {
        if self.must_leave_its_home() {
            // If it has no node at all, the safeguard `place` says so.
            if self.other.is_some() {
                verdict.refusals.push(self.refusal_to_leave());
            }
            return;
        }
        let pinnable: Vec<_> =
            self.volumes.iter().filter(|it| !self.is_in_use_elsewhere(it)).cloned().collect();
        let successors = self.task.successors();
        if pinnable.is_empty() {
            if self.other.is_some() && !successors.is_empty() {
                verdict.refusals.push(self.refusal_of_two_copies());
            }
            return;
        }
        let had_pins = pins::of(self.task.before);
        if !successors.is_empty() && pinnable.iter().any(|volume| !had_pins.contains(volume)) {
            verdict.warnings.push(self.warning_of_new_pin());
        }
        verdict.pins.push(Pin {
            services: successors.iter().map(|spec| spec.name().to_owned()).collect(),
            node: self.home.name().into(),
            node_id: self.home.id().to_owned(),
            volumes: pinnable,
        });
    }

    /// Whether the plan itself sends the service away: by a new constraint, or by moving another of its volumes.
    fn must_leave_its_home(&self) -> bool {
        let fitting = eligible(self.next, &self.task.forecast.members);
        let fits_its_home = fitting.iter().any(|member| member.name() == self.home.name());
        matches!(self.task.one.cause, Cause::Data | Cause::Specification) && !fits_its_home
    }

    /// Whether another node has the label of a volume, or a service that needs its own copy. A second label would let this
    /// service go there, or draw the other one here.
    fn is_in_use_elsewhere(&self, volume: &str) -> bool {
        let swarm = self.task.input.swarm;
        let in_use = &names(used_on(volume, swarm, pins::needs_its_files))
            | &names(pins::labelled(&swarm.members, volume));
        // The plan may rename the home, so its name is taken from the swarm as it is now.
        let own = names(swarm.service(&self.task.one.service).into_iter().flat_map(|it| swarm.runs_on(it)));
        !in_use.is_subset(&own)
    }
}

/// The messages.
impl Risk<'_> {
    fn refusal_to_leave(&self) -> Finding {
        let first = match self.task.one.cause {
            Cause::Data => "",
            _ => "deploy it without a constraint of your own; then, ",
        };
        advice(self.message(), format!("{first}{}; {}", self.way_to_move(), self.way_to_do_without()))
    }

    fn refusal_of_two_copies(&self) -> Finding {
        let help = format!(
            "another node has a copy in use too, so keep it where it is: deploy it with the constraint \
             `node.labels.{NODE_LABEL} == {}`; {}",
            self.home.name(),
            self.way_to_do_without()
        );
        advice(self.message(), help)
    }

    fn warning_of_new_pin(&self) -> Finding {
        let home = self.home.name();
        let message = format!(
            "{} has files in {} on {home}, so skep pins it to {home} from now on",
            self.next.name(),
            self.files()
        );
        Finding::warning(message).remedy(format!("{}; {}", self.way_to_move(), self.way_to_do_without()))
    }

    fn message(&self) -> String {
        format!(
            "{} may start on {} without its files in {}, which are on {}",
            self.next.name(),
            self.other_node(),
            self.files(),
            self.home.name()
        )
    }

    fn way_to_move(&self) -> String {
        how_to_move(self.task.input, self.first_volume(), self.other_node())
    }

    fn way_to_do_without(&self) -> String {
        // `skep.anywhere` would also free the service from its other pins.
        let has_other_pins = !pins::of(self.task.before).is_subset(&self.volumes);
        if has_other_pins && self.task.input.layout.has_backups() {
            format!(
                "if these files do not matter, write `{}: cache` under `backup.volumes`",
                self.first_volume()
            )
        } else {
            ANYWHERE.to_owned()
        }
    }

    fn files(&self) -> String {
        list(&Vec::from_iter(&self.volumes))
    }

    fn first_volume(&self) -> &str {
        self.volumes.first().map_or("", String::as_str)
    }

    fn other_node(&self) -> &str {
        self.other.as_ref().map_or("NODE", |node| &node.0)
    }
}

/// While a service has no task, another node may come to meet its constraints. Then only a pin says where its files are. No
/// pin is made for this reason if the home is switched off or leaves.
fn may_move_later(one: &Disruption, forecast: &Forecast) -> bool {
    let home_goes =
        matches!(one.cause, Cause::Node(Absence::UntilStart | Absence::Replaced | Absence::ForGood));
    one.ends_on.is_empty() && !home_goes && forecast.members.len() > 1
}

/// How a volume or folder gets to another node. A move goes through the backups, and a folder needs a rule for those.
pub(super) fn how_to_move(input: &GateInput<'_>, volume: &str, to: &str) -> String {
    let has_rule = input.layout.caches.as_ref().is_some_and(|rules| rule_for(rules, volume).is_some());
    let condition = if is_folder(volume) && !has_rule {
        format!("with `{volume}: freeze` under `backup.volumes` in the inventory, ")
    } else if input.layout.has_backups() {
        String::new()
    } else {
        "with `backup` in the inventory, ".to_owned()
    };
    format!(
        "{condition}`skep volume move {} {to}` takes the service along with its files",
        typed_word(volume)
    )
}
