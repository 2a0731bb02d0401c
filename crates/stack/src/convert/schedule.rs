//! Checks the labels of a job with a schedule.

use jiff::tz::TimeZone;
use skep_docker::{SCHEDULE, Spec};
use skep_inventory::yaml::Yaml;
use skep_inventory::{Diagnostic, suggestion};

use super::read::Section;
use crate::jobs::schedule::{Schedule, zone};
use crate::jobs::{TIME_LIMIT, TIME_ZONE, cronjob};

/// A label, its check, and the help if that fails.
type Rule = (&'static str, fn(&str) -> Result<(), String>, &'static str);

const RULES: [Rule; 3] = [
    (SCHEDULE, check_times, "write the minute, hour, day, month and weekday, such as `\"30 3 * * *\"`"),
    (TIME_ZONE, |name| zone(name).map(drop), "write a name such as `Europe/Berlin`"),
    (TIME_LIMIT, check_limit, "write a time such as `90s`, `30m` or `12h`"),
];

/// Makes the service a job of `skep serve`, if it has a schedule.
pub(super) fn add(deploy: Section<'_>, service: Section<'_>, spec: &mut Spec) {
    warn_of_typos(deploy);
    if spec.labels().get(SCHEDULE).is_none() {
        if spec.template().container_labels().get(SCHEDULE).is_some() {
            let message = "a schedule has no effect among the labels of a container";
            service.error(place(service, SCHEDULE), message, "move it to `deploy.labels`");
        }
        for label in [TIME_ZONE, TIME_LIMIT] {
            if spec.labels().get(label).is_some() && !cronjob::is_enabled(spec) {
                deploy.warn(
                    place(deploy, label),
                    format!("`{label}` has no effect"),
                    format!("add `{SCHEDULE}`"),
                );
            }
        }
        return;
    }
    let mut problems = Vec::new();
    // An imported job of swarm-cronjob has its schedule in both labels.
    if let Some((why, help)) = spec.labels().get(SCHEDULE).and_then(ambiguity)
        && !cronjob::is_enabled(spec)
    {
        problems.push(Diagnostic::error(place(deploy, SCHEDULE), why, help));
    }
    for (label, check, help) in RULES {
        if let Some(Err(why)) = spec.labels().get(label).map(check) {
            problems.push(Diagnostic::error(place(deploy, label), why, help));
        }
    }
    let tasks = spec.tasks_in_all().unwrap_or(1);
    if !spec.is_job() {
        let help = "write `mode: replicated-job` under `deploy`, or `global-job` for a run on each node";
        problems.push(Diagnostic::error(place(deploy, SCHEDULE), "only a job can have a schedule", help));
    }
    if problems.is_empty() {
        spec.make_scheduled(tasks);
    }
    problems.into_iter().for_each(|problem| deploy.report(problem));
}

fn place<'n>(section: Section<'n>, label: &str) -> &'n Yaml {
    let labels = section.node.nearest("labels");
    labels.get(label).unwrap_or(labels)
}

/// A job with a misspelled schedule would run at its deployment.
fn warn_of_typos(deploy: Section<'_>) {
    let known = RULES.map(|(label, ..)| label.trim_start_matches("skep."));
    for entry in deploy.node.get("labels").into_iter().flat_map(Yaml::entries) {
        if let Some(name) = entry.key.to_lowercase().strip_prefix("skep.")
            && let Some(meant) = suggestion(name, &known).map(|meant| format!("skep.{meant}"))
            && meant != entry.key
        {
            deploy.warn(
                entry,
                format!("skep has no label `{}`", entry.key),
                format!("did you mean `{meant}`?"),
            );
        }
    }
}

/// Why a valid expression may not mean what the user thinks, and the help.
fn ambiguity(text: &str) -> Option<(&'static str, String)> {
    let fields: Vec<_> = text.split_whitespace().collect();
    if fields.len() == 6 {
        return Some(("a schedule has only five fields", "leave out the seconds or the year".to_owned()));
    }
    for (field, (longest, unit)) in fields.iter().zip([(60, 'm'), (24, 'h')]) {
        if let Some(Ok(step)) = field.strip_prefix("*/").map(str::parse::<u32>)
            && step > longest
        {
            return Some((
                "a step begins again with each hour or day",
                format!("write `\"@every {step}{unit}\"`"),
            ));
        }
    }
    None
}

fn check_times(text: &str) -> Result<(), String> {
    Schedule::read(text, TimeZone::UTC).map(drop)
}

fn check_limit(text: &str) -> Result<(), String> {
    match skep_base::duration::read(text) {
        Some(_) if text.ends_with(char::is_numeric) => Err(format!("`{text}` has no unit")),
        Some(limit) if limit.as_secs() > 0 => Ok(()),
        _ => Err(format!("`{text}` is not a time limit")),
    }
}
