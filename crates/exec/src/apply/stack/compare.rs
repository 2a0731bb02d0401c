//! Reads the swarm until its services are as a plan has promised, and cures those that skep may cure.

use std::time::{Duration, Instant};

use skep_docker::Service;
use skep_event::{Event, Sink};
use skep_gate::{Comparison, Cure, Difference, Next};
use skep_plan::cluster::{Finding, waits};
use skep_stack::image::Image;
use skep_stack::login::Logins;
use tokio::time::sleep;

use super::Manager;
use crate::apply::Stop;
use crate::apply::sightings::Sightings;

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
        let begun = Instant::now();
        let mut comparison = comparison.having_watched(self.sightings.ages());
        let mut last_answer = begun;
        let mut manager = find_manager().await;
        let mut shown = Vec::new();
        while !self.stop.is_asked() {
            let Some(asked) = &manager else { return vec![unknown("no manager answers")] };
            match asked.task_snapshot().await {
                Ok(swarm) => {
                    last_answer = Instant::now();
                    self.sightings.note(&swarm);
                    match comparison.judge(&swarm, begun.elapsed()) {
                        Next::Over(differences) => return differences,
                        Next::Cure(service, cure) => self.cure(asked, &service, cure).await,
                        Next::Wait(open) if open.is_empty() || open == shown => {}
                        Next::Wait(open) => {
                            (self.on_wait)(&open);
                            shown = open;
                        }
                    }
                }
                Err(error) if last_answer.elapsed() > waits::NOTICE => {
                    return vec![unknown(&error.to_string())];
                }
                Err(_) => manager = find_manager().await,
            }
            pause(begun).await;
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

/// Waits before the next poll. Most waits end soon, or take long.
pub(in crate::apply) async fn pause(begun: Instant) {
    sleep((begun.elapsed() / 16).clamp(Duration::from_millis(200), Duration::from_secs(1))).await;
}

/// The difference if a comparison has not come to its end.
pub(in crate::apply) fn unknown(cause: &str) -> Difference {
    let message = format!("skep cannot check that the services run again: {cause}");
    Finding::new(&[], message, "`skep status` shows the swarm").into()
}
