//! Compares a run in which a read has failed with the one in which none has.

use std::collections::BTreeSet;
use std::process::Output;
use std::sync::LazyLock;

use regex_lite::Regex;
use serde_json::Value;
use skep_event::Event;
use skep_plan::cluster::Finding;
use skep_plan::plan::Plan;
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::task_effect::Interruption;
use skep_stack::plan::{ServiceAction, StackPlan};

use crate::answers::CAUSE;
use crate::scenes::Case;

/// What a run has shown.
#[derive(Default)]
pub(crate) struct Run {
    code: Option<i32>,
    text: String,
    /// What it would do if the user agreed.
    acts: BTreeSet<String>,
    /// The labels with which it would keep services at their data, and the data that would follow a project.
    pins: BTreeSet<String>,
    /// The services that stay with their nodes.
    waiting: BTreeSet<String>,
    /// Its warnings, errors and interruptions.
    cautions: BTreeSet<String>,
    /// The errors of a status. None for other commands.
    errors: Option<BTreeSet<String>>,
}

impl Run {
    pub(crate) fn of(output: &Output) -> Self {
        let text = String::from_utf8_lossy(&[&*output.stdout, &output.stderr].concat()).into_owned();
        let mut run = Self { code: output.status.code(), ..Self::default() };
        for line in text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
            match serde_json::from_value(line.clone()) {
                Ok(Event::Planned { plan }) => run.add_hosts(&plan),
                Ok(Event::StackPlanned { plan }) => run.add_stack(&plan),
                Err(_) if line.get("findings").is_some() => run.add_status(&line),
                _ => {}
            }
        }
        Self { text, ..run }
    }

    fn add_hosts(&mut self, plan: &Plan) {
        self.add_cautions(&[&*plan.warnings, &plan.problems, &plan.refusals].concat(), &plan.interruptions);
        for (_, step) in plan.steps().filter(|_| plan.refusals.is_empty()) {
            let title = timeless(&step.action.describe().title);
            // Its title names the member, and any manager may do it.
            let is_for_any = matches!(step.action.of_swarm(), Some(SwarmAction::SetAvailability { .. }));
            self.acts.insert(if is_for_any { title } else { format!("{}: {title}", step.node) });
        }
    }

    fn add_stack(&mut self, plan: &StackPlan) {
        self.add_cautions(&[&*plan.warnings, &plan.problems].concat(), &plan.interruptions);
        if plan.problems.is_empty() {
            let changed = plan.services.iter().filter(|service| service.fate != ServiceAction::Unchanged);
            self.acts.extend(changed.map(|service| format!("{:?} {}", service.fate, service.name)));
            self.acts.extend(plan.removals.iter().map(|removal| format!("remove {}", removal.name)));
            self.pins
                .extend(plan.labels.iter().map(|label| format!("pin {} to {}", label.volume, label.node)));
            let data =
                plan.services.iter().flat_map(|service| &service.changes).filter(|line| line.key == "data");
            self.pins.extend(data.filter_map(|line| line.after.clone()));
        }
    }

    fn add_cautions(&mut self, findings: &[Finding], table: &[Interruption]) {
        self.cautions.extend(findings.iter().map(|finding| timeless(&finding.message)));
        // The gate pins a service that would leave its data, so that it waits for its node.
        let waiting = table.iter().filter(|row| row.what.starts_with("waits until"));
        self.waiting.extend(waiting.map(|row| row.service.clone()));
        self.cautions.extend(table.iter().map(|row| format!("{} {}", row.service, row.what)));
    }

    fn add_status(&mut self, status: &Value) {
        let messages = |key: &str| {
            let all = status[key].as_array().into_iter().flatten();
            BTreeSet::from_iter(all.map(|finding| timeless(finding["message"].as_str().unwrap())))
        };
        self.cautions = &messages("findings") | &messages("warnings");
        let unreachable = status["unreachable"].as_object().into_iter().flat_map(|all| all.keys().cloned());
        self.errors = Some(messages("findings").into_iter().chain(unreachable).collect());
    }
}

/// Leaves out times, and details in brackets.
fn timeless(text: &str) -> String {
    static VARIES: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\d+ (s|min)\b|port \d{5}| \(.*?\)").unwrap());
    VARIES.replace_all(text, "").into_owned()
}

/// What a plan lacks although no read has failed.
pub(crate) fn whole(case: &Case, run: &Run) -> Vec<String> {
    let shown = String::from_iter(
        run.acts.iter().chain(&run.pins).chain(&run.cautions).map(|line| format!("\n    {line}")),
    );
    let missing = Vec::from_iter(case.says.iter().filter(|text| !shown.contains(**text)));
    if case.says.is_empty() || !missing.is_empty() {
        let end = Vec::from_iter(run.text.lines().filter(|line| !line.starts_with('{'))).join(" ");
        return vec![format!("does not say {missing:?}, but:{shown}\n{end}")];
    }
    Vec::new()
}

/// The first rule that a run with a failed read breaks.
pub(crate) fn with_failure(case: &Case, whole: &Run, run: &Run) -> Option<String> {
    if run.code.is_none_or(|code| code > 6) {
        return Some(format!("crashes: {:.300}", run.text.split("panicked").last().unwrap()));
    }
    let mut more = run.acts.difference(&whole.acts).chain(run.pins.difference(&whole.pins));
    if let Some(act) = more.next().filter(|_| !case.may_only_warn) {
        return Some(format!("is bolder: {act}"));
    }
    if let Some(pin) = whole.pins.difference(&run.pins).next().filter(|_| run.acts == whole.acts) {
        return Some(format!("is bolder: does not {pin}"));
    }
    if let Some(service) = whole
        .waiting
        .difference(&run.waiting)
        .next()
        .filter(|_| !run.acts.is_empty() && run.acts == whole.acts)
    {
        return Some(format!("is bolder: may move {service}"));
    }
    // If a home had only the errors that are gone, its status would be green.
    if let Some((before, now)) = whole.errors.as_ref().zip(run.errors.as_ref())
        && now.is_subset(before)
        && now != before
    {
        return Some(format!("turns green: {:?}", before - now));
    }
    let mut new = run.cautions.difference(&whole.cautions);
    let is_named =
        [CAUSE, "cannot be read"].iter().any(|words| run.text.contains(words) && !whole.text.contains(words))
            || new.any(|line| line.contains("cannot read") || line.contains("does not answer"));
    let warns_instead = case.may_only_warn && is_named;
    if run.code == Some(0) && whole.code != Some(0) && !run.text.contains(CAUSE) && !warns_instead {
        return Some("returns 0 without a word".to_owned());
    }
    let gone = whole.cautions.difference(&run.cautions).next()?;
    (!is_named).then(|| format!("drops without a word: {gone}"))
}
