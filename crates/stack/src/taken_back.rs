//! Keeps a deployment from bringing back an image that a rollback has taken from a service.

use std::collections::BTreeMap;

use skep_docker::{IMAGE, Service, Spec, SwarmSnapshot, TaskState};
use skep_plan::cluster::{Cause, Finding, Severity};

use crate::compose::Document;
use crate::convert::Stack;
use crate::image::{Image, without_digest};
use crate::ledger::Ledger;
use crate::plan::{Images, Options};
use crate::project::images::{self, is_exact};

/// The key of the line in a plan that names the data which get a backup first.
pub const BACKED_UP: &str = "backup first";
/// The key of the line in a plan with the command that undoes an update.
pub const WAY_BACK: &str = "way back";

/// The image that each service has lost.
pub type Rejected = BTreeMap<String, String>;

/// What decides whether a service keeps its image.
#[derive(Debug, Clone, Default)]
pub struct TakenBack {
    /// The images.
    pub rejected: Rejected,
    /// The services for which the user wants another try.
    pub retried: Vec<String>,
}

/// Whether two names have the same repository and tag.
pub fn have_same_tag(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|name| Image::read(&without_digest(name)).familiar());
    one == other
}

/// Whether `wanted` is the `rejected` image. A newer image of the same tag is not, so that a corrected release arrives.
pub fn is_rejected(rejected: &str, wanted: &str) -> bool {
    match [rejected, wanted].map(|name| Image::read(name).exact_digest()) {
        [Some(bad), Some(own)] => bad == own,
        _ => have_same_tag(rejected, wanted),
    }
}

/// Whether an image that runs, or has run, is the `rejected` one. Its tag alone does not say that: a service that was
/// started by hand has no digest, and a rollback gives it that very image again.
pub fn has_run_rejected(rejected: &str, image: &str) -> bool {
    is_rejected(rejected, image) && (is_exact(image) || !is_exact(rejected))
}

/// Whether a rollback that takes the image `lost` from a service goes back beyond an update that has failed and was
/// taken back. That image stays the rejected one, because it is the newer one, which the files lead to.
pub fn goes_back_further(ledger: &Ledger, service: &str, lost: &str) -> bool {
    let Some(rejected) = ledger.rejected.get(service) else { return false };
    let is_from_serve = ledger
        .images
        .get(service)
        .is_some_and(|newest| Image::read(lost).exact_digest().as_ref() == Some(&newest.digest));
    ledger.failed_images.get(service) == Some(rejected) && !is_from_serve
}

/// The last other image in the old tasks of a service, without those that have failed or were taken back.
pub fn earlier_good_image<'s>(
    service: &'s Service,
    swarm: &'s SwarmSnapshot,
    ledger: &Ledger,
) -> Option<&'s str> {
    let tasks = Vec::from_iter(swarm.tasks_of(service));
    let failed = tasks.iter().filter(|task| matches!(task.state(), TaskState::Failed | TaskState::Rejected));
    let noted =
        [&ledger.rejected, &ledger.failed_images].into_iter().filter_map(|all| all.get(service.name()));
    let bad = Vec::from_iter(failed.map(|task| task.template().image()).chain(noted.map(String::as_str)));
    let is_good = |image: &str| !bad.iter().any(|bad| is_rejected(bad, image));
    let others = tasks.iter().filter(|task| task.template().image() != service.spec().image());
    let newest = others.filter(|task| is_good(task.template().image())).max_by_key(|task| task.created())?;
    Some(newest.template().image())
}

impl TakenBack {
    /// Gives the services of a stack their running images in the place of rejected ones. Returns a warning for each.
    pub fn keep_in_stack(
        &self,
        stack: &mut Stack,
        images: &mut Images,
        swarm: &SwarmSnapshot,
        options: &Options,
    ) -> Vec<Finding> {
        let mut warnings = Vec::new();
        let mut unwanted = Vec::new();
        for service in stack.services.iter_mut().filter(|service| options.includes(service)) {
            let found = images.get(&service.image).and_then(|found| found.as_ref().ok());
            let pinned = found.map(|found| Image::read(&service.image).pinned(&found.digest));
            let wanted = pinned.unwrap_or_else(|| service.image.clone());
            let Some(running) = swarm.service(&service.name).map(|running| running.spec()) else {
                warnings.extend(self.about_new(&service.name, &wanted));
                continue;
            };
            let Some(written) = running.written_image() else { continue };
            if found.is_none() && written == service.image {
                continue;
            }
            if let Some(warning) = self.refusal(&service.name, &wanted, running.image()) {
                warnings.push(warning);
                // Without an answer of the registry, a service keeps the image of its tag.
                unwanted.push(written.to_owned());
                service.image = written.to_owned();
                Spec::of_mut(&mut service.spec).set_label(IMAGE, written);
            }
        }
        images.retain(|name, _| !unwanted.contains(name));
        warnings
    }

    /// Does that for the `wanted` version of a project, which has its exact images.
    pub fn keep_in_project(&self, wanted: &mut Document, last: Option<&Document>) -> Vec<Finding> {
        let mut warnings = Vec::new();
        for service in wanted.clone().services() {
            let Some(running) = last.and_then(|last| last.service(service.key)) else {
                warnings.extend(self.about_new(&service.name(), service.image()));
                continue;
            };
            if let Some(warning) = self.refusal(&service.name(), service.image(), running.image()) {
                warnings.push(warning);
                images::keep(wanted, running);
            }
        }
        warnings
    }

    fn bad_image(&self, service: &str) -> Option<&String> {
        let is_retried = self.retried.iter().any(|own| own == service);
        if is_retried { None } else { self.rejected.get(service) }
    }

    /// A service that is created has no image that it could keep.
    fn about_new(&self, service: &str, wanted: &str) -> Option<Finding> {
        self.bad_image(service).filter(|bad| is_rejected(bad, wanted))?;
        let name = Image::read(&without_digest(wanted)).familiar();
        let statement = format!("it is created with an image of {name} that a rollback has taken back");
        let help = "if it finds its old data, name the image that has written them";
        Some(Finding::of_service(service, statement, help).counted_as(Severity::Warning))
    }

    /// None if the service may get the `wanted` image.
    fn refusal(&self, service: &str, wanted: &str, running: &str) -> Option<Finding> {
        let bad = self.bad_image(service)?;
        if wanted == running || !is_rejected(bad, wanted) || has_run_rejected(bad, running) {
            return None;
        }
        let name = Image::read(&without_digest(wanted)).familiar();
        let what = if have_same_tag(wanted, running) { format!("the newest image of {name}") } else { name };
        let statement =
            format!("it keeps its image, and does not get {what}, which a rollback has taken back");
        let help = format!("name another image; to try that one again, add `--retry-image {service}`");
        Some(
            Finding::of_service(service, statement, help)
                .counted_as(Severity::Warning)
                .caused_by(Cause::TakenBack),
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::ledger::ImageRecord;

    fn keeps(bad: &str, wanted: &str, running: &str) -> bool {
        let taken_back =
            TakenBack { rejected: [("web_db".to_owned(), bad.to_owned())].into(), retried: Vec::new() };
        let retried = TakenBack { retried: vec!["web_db".to_owned()], ..taken_back.clone() };
        assert!(retried.refusal("web_db", wanted, running).is_none());
        taken_back.refusal("web_db", wanted, running).is_some()
    }

    #[test]
    fn a_new_service_with_that_image_gets_a_warning() {
        let rejected = [("web_db".to_owned(), "app:2@sha256:b".to_owned())].into();
        let taken_back = TakenBack { rejected, retried: Vec::new() };
        assert!(taken_back.about_new("web_db", "app:2@sha256:b").is_some());
        assert!(taken_back.about_new("web_db", "app:2@sha256:c").is_none());
    }

    #[test]
    fn a_failed_image_stays_rejected_unless_a_later_one_is_taken_back() {
        let of_db = |image: &str| Rejected::from([("web_db".to_owned(), image.to_owned())]);
        let mut ledger = Ledger {
            rejected: of_db("app@sha256:b"),
            failed_images: of_db("app@sha256:b"),
            ..Ledger::default()
        };
        assert!(goes_back_further(&ledger, "web_db", "app@sha256:a"));
        let newest =
            ImageRecord::of("app", "sha256:c", None, Default::default(), jiff::Timestamp::UNIX_EPOCH);
        ledger.images.insert("web_db".to_owned(), newest);
        assert!(!goes_back_further(&ledger, "web_db", "app@sha256:c"), "`skep serve` has deployed it since");
        ledger.failed_images = of_db("app@sha256:d");
        assert!(!goes_back_further(&ledger, "web_db", "app@sha256:d"), "it has failed since");
    }

    #[test]
    fn an_image_that_has_failed_or_was_taken_back_is_not_advised() {
        let running = |image| json!({"ContainerSpec": {"Image": image}});
        let service =
            Service::from(json!({"ID": "db", "Spec": {"Name": "db", "TaskTemplate": running("app:1")}}));
        let tasks = [
            ("app:0", "shutdown"),
            ("app:2", "shutdown"),
            ("app:3", "failed"),
            ("app:3", "shutdown"),
            ("app:1", "running"),
        ];
        let tasks = tasks.into_iter().enumerate().map(|(minute, (image, state))| {
            let created = format!("2027-01-01T00:0{minute}:00Z");
            json!({"ServiceID": "db", "CreatedAt": created, "Spec": running(image), "Status": {"State": state}}).into()
        });
        let swarm = SwarmSnapshot { tasks: tasks.collect(), ..SwarmSnapshot::default() };
        assert_eq!(earlier_good_image(&service, &swarm, &Ledger::default()), Some("app:2"));
        let ledger = Ledger { rejected: [("db".to_owned(), "app:2".to_owned())].into(), ..Ledger::default() };
        assert_eq!(earlier_good_image(&service, &swarm, &ledger), Some("app:0"));
    }

    #[test]
    fn only_the_very_image_stays_back() {
        assert!(keeps("app:2@sha256:b", "app:2@sha256:b", "app:1@sha256:a"));
        assert!(keeps("app:2@sha256:b", "app:latest@sha256:b", "app:latest@sha256:a"));
        assert!(keeps("app:2@sha256:b", "app:2", "app:1@sha256:a"), "the registry does not answer");
        assert!(keeps("app:2", "app:2@sha256:b", "app:1@sha256:a"), "an older skep has noted only the tag");
        assert!(keeps("app:2@sha256:b", "app:2@sha256:b", "app:2"), "it was started by hand");
        assert!(!keeps("app:2@sha256:b", "app:2@sha256:c", "app:1@sha256:a"), "a corrected release");
        assert!(!keeps("app:2@sha256:b", "app:3@sha256:c", "app:1@sha256:a"));
        assert!(!keeps("app:2@sha256:b", "app:2@sha256:b", "app:2@sha256:b"), "it runs again");
    }
}
