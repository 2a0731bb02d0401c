//! The labels of swarm-cronjob. A deployment turns them into skep's own, unless that program runs.

use skep_docker::{SCHEDULE, Spec, SwarmSnapshot};
use skep_inventory::Inventory;
use skep_plan::cluster::{Finding, Severity};

use super::deployment::add_time_zone;
use super::{TIME_ZONE, schedule_of};
use crate::convert::Stack;
use crate::image::Image;
use crate::plan::Options;

const ENABLE: &str = "swarm.cronjob.enable";

/// The stack with those services as jobs of skep, and a warning for each that will not run.
pub fn adopted(
    stack: &Stack,
    inventory: &Inventory,
    swarm: &SwarmSnapshot,
    options: &Options,
) -> (Stack, Vec<Finding>) {
    let mut stack = stack.clone();
    let mut warnings = Vec::new();
    let is_replaced =
        |spec: &Spec| options.prune && options.only.is_empty() && spec.labels().stack() == Some(&stack.name);
    let staying = swarm.specs().filter(|spec| !is_replaced(spec));
    let will_run = staying.chain(stack.services.iter().map(|service| service.spec())).any(is_the_program);
    if will_run || inventory.serve.is_none() {
        return (stack, warnings);
    }
    for service in stack.services.iter_mut().filter(|it| is_enabled(it.spec()) && !it.spec().is_scheduled()) {
        match as_job(service.spec(), inventory) {
            Ok(job) => {
                warnings.extend(shift(service.spec(), &job, swarm));
                *service.spec_mut() = job;
            }
            Err(why) => {
                let help = "correct the label `swarm.cronjob.schedule`";
                let finding =
                    Finding::of_service(&service.name, format!("it will not run by the clock: {why}"), help);
                warnings.push(finding.counted_as(Severity::Warning));
            }
        }
    }
    (stack, warnings)
}

/// Whether swarm-cronjob has come after the deployment of this job, and would run it too.
pub(super) fn is_left_to_it(spec: &Spec, swarm: &SwarmSnapshot) -> bool {
    is_enabled(spec) && swarm.specs().any(is_the_program)
}

/// Warns if a job may get other times in the deployment that takes it over. swarm-cronjob goes by its own `TZ`.
fn shift(written: &Spec, job: &Spec, swarm: &SwarmSnapshot) -> Option<Finding> {
    let names_zone = written.labels().get(TIME_ZONE).is_some()
        || written.labels().get("swarm.cronjob.schedule")?.contains("TZ=");
    if names_zone || swarm.service(written.name())?.spec().is_scheduled() {
        return None;
    }
    let new = job.labels().get(TIME_ZONE).unwrap_or("UTC");
    let old = swarm.specs().find(|spec| has_its_image(spec)).map(|program| {
        program.template().variables().find(|(name, _)| *name == "TZ").map_or("UTC", |(_, zone)| zone)
    });
    if old == Some(new) {
        return None;
    }
    let statement = format!(
        "its times are in {new} from now on, and swarm-cronjob went by {}",
        old.unwrap_or("its own `TZ`")
    );
    let help = format!("to keep them, add the label `{TIME_ZONE}: {}`", old.unwrap_or("ZONE"));
    Some(Finding::of_service(written.name(), statement, help).counted_as(Severity::Warning))
}

fn as_job(spec: &Spec, inventory: &Inventory) -> Result<Spec, String> {
    let mut job = spec.clone();
    let mut times = spec.labels().get("swarm.cronjob.schedule").unwrap_or_default().trim();
    let with_zone = times.strip_prefix("CRON_TZ=").or(times.strip_prefix("TZ="));
    if let Some((zone, rest)) = with_zone.and_then(|text| text.split_once(' ')) {
        job.set_label(TIME_ZONE, zone);
        times = rest;
    }
    job.set_label(SCHEDULE, times);
    add_time_zone(&mut job, inventory);
    schedule_of(&job)?;
    let tasks = spec.labels().get("swarm.cronjob.replicas").and_then(|tasks| tasks.parse().ok());
    job.make_scheduled(tasks.unwrap_or(1).max(1));
    Ok(job)
}

pub(crate) fn is_enabled(spec: &Spec) -> bool {
    spec.labels().get(ENABLE).is_some_and(|value| ["true", "t", "1"].contains(&&*value.to_lowercase()))
}

fn is_the_program(spec: &Spec) -> bool {
    has_its_image(spec) && !spec.is_off()
}

fn has_its_image(spec: &Spec) -> bool {
    Image::read(spec.written_image().unwrap_or(spec.image())).path.ends_with("swarm-cronjob")
}
