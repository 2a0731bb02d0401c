//! Reads the swarm until its services are as a plan has promised, and cures those that skep may cure.

use skep_docker::Service;
use skep_event::{Event, Sink};
use skep_gate::{Comparison, Cure, Difference, Next};
use skep_plan::cluster::{Finding, waits};
use skep_stack::image::Image;
use skep_stack::login::Logins;
use skep_wait::Wait;

use super::Manager;
use crate::apply::sightings::Sightings;
use skep_wait::stop::Stop;

/// What a comparison needs from its run.
pub(in crate::apply) struct Comparer<'a> {
    pub(in crate::apply) sink: &'a Sink,
    pub(in crate::apply) stop: &'a Stop,
    pub(in crate::apply) sightings: &'a Sightings,
    /// Shows the services that it waits for.
    pub(in crate::apply) on_wait: &'a dyn Fn(&[String]),
}

impl Comparer<'_> {
    /// Returns the differences, or none if the user asks to stop. `find_manager` is called again after each failed request.
    pub(in crate::apply) async fn run(
        &self,
        comparison: Comparison<'_>,
        find_manager: impl AsyncFn() -> Option<Manager>,
    ) -> Vec<Difference> {
        // The comparison has a limit for each service. This one is for a manager that gives no answer.
        let mut wait = Wait::new("the services to run", waits::NOTICE).shown_by_caller();
        let mut comparison = comparison.having_watched(self.sightings.ages());
        let mut cause = String::new();
        let mut manager = find_manager().await;
        let mut shown = Vec::new();
        while !self.stop.is_asked() {
            let Some(asked) = &manager else { return vec![unknown("no manager answers")] };
            match asked.task_snapshot().await {
                Ok(swarm) => {
                    self.sightings.note(&swarm);
                    match comparison.judge(&swarm, wait.elapsed()) {
                        Next::Over(differences) => return differences,
                        Next::Cure(service, cure) => self.cure(asked, &service, cure).await,
                        Next::Wait(open) if open.is_empty() || open == shown => {}
                        Next::Wait(open) => {
                            (self.on_wait)(&open);
                            shown = open;
                        }
                    }
                    wait.extend(waits::NOTICE);
                }
                Err(error) => {
                    cause = error.to_string();
                    // The search has a limit of its own.
                    let left = wait.left();
                    manager = find_manager().await;
                    wait.extend(left);
                }
            }
            if !wait.goes_on().await {
                return vec![unknown(&cause)];
            }
        }
        Vec::new()
    }

    /// If a cure fails, the comparison reports the service.
    async fn cure(&self, manager: &Manager, service: &Service, cure: Cure) {
        let mut spec = service.spec().clone();
        spec.force_update();
        let (login, how) = match cure {
            Cure::ForcedUpdate => (None, "restarted by skep, because the swarm started no new task"),
            Cure::WaitingTask => {
                (None, "will start when its node is back: skep has made the task that the swarm did not")
            }
            Cure::Login => {
                let Some(login) = Logins::of_environment().to(&Image::read(spec.image()).registry) else {
                    return;
                };
                (Some(login), "restarted by skep with today's login of its registry")
            }
        };
        if manager.send(Some(service), spec, login.as_ref()).await.is_ok() {
            (self.sink)(Event::ServiceStarted { service: service.name().to_owned() });
            (self.sink)(Event::ServiceDone {
                service: service.name().to_owned(),
                how: how.to_owned(),
                ms: 0,
            });
        }
    }
}

/// The difference if a comparison has not come to its end.
pub(in crate::apply) fn unknown(cause: &str) -> Difference {
    let message = format!("skep cannot check that the services run again: {cause}");
    Finding::new(&[], message, "`skep status` shows the swarm").into()
}
