//! `skep status --watch`: shows the state of the cluster again and again, until the user stops it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use crate::cluster::Finding;
use crate::cluster::health::Health;
use crate::engine::Error;
use crate::report::{self, Status};
use crate::run::failure::Failure;
use crate::run::stack::manager;
use crate::run::{Observation, Run};
use crate::stack::health::ServiceHealth;

/// The pause between two looks.
const PAUSE: Duration = Duration::from_secs(2);

/// How long a host may take to answer. The others are shown without it.
const ANSWER: Duration = Duration::from_secs(4);

/// The pause between two tries to reach hosts that do not answer.
const AGAIN: Duration = Duration::from_secs(10);

/// Clears the terminal.
const CLEAR: &str = "\x1b[H\x1b[J";

/// Shows the state whenever it changes.
pub(crate) async fn watch(run: &Run<'_>, observation: &mut Observation) -> Result<(), Failure> {
    let mut since = Since::default();
    let mut shown = None;
    let mut tried = Instant::now();
    while !run.stop.is_asked() {
        let status = of(run, observation, ANSWER).await;
        if shown.as_ref() != Some(&status) {
            show(run, &status, &mut since);
            shown = Some(status);
        }
        tokio::select! {
            () = sleep(PAUSE) => {}
            () = run.stop.asked() => break,
        }
        run.look_again_within(observation, ANSWER).await;
        if !observation.unreachable.is_empty() && tried.elapsed() > AGAIN {
            run.look_for_missing(observation, Some(ANSWER), false).await?;
            tried = Instant::now();
        }
    }
    Ok(())
}

/// The state of the cluster. A manager may take `limit` to list the services.
pub(crate) async fn of(run: &Run<'_>, observation: &Observation, limit: Duration) -> Status {
    let view = run.view(observation);
    let health = Health::of(&view);
    let findings = health.findings(&view);
    let mut status = Status::new(health, observation.unreachable.clone(), findings);
    let Some(manager) = manager::of(run, observation) else { return status };
    let running = timeout(limit, manager.running()).await;
    match running.unwrap_or(Err(Error::Timeout { doing: "list the services", after: limit })) {
        Ok(observed) => status.services = ServiceHealth::of_all(&observed),
        Err(error) => {
            status.findings.push(Finding::new(&[], error.to_string(), error.help().unwrap_or_default()))
        }
    }
    status.findings.extend(status.services.iter().filter_map(ServiceHealth::finding));
    status
}

fn show(run: &Run<'_>, status: &Status, since: &mut Since) {
    let printer = run.common.printer();
    if printer.json() {
        return run.reporter.status(status);
    }
    let now = jiff::Zoned::now().strftime("%H:%M:%S").to_string();
    let text = report::status(&since.add_to(status, &now), printer.stdout());
    let clear = if printer.stdout().width.is_some() { CLEAR } else { "" };
    printer.result(&format!("{clear}{text}\n\n{now}, every {} s; Ctrl-C ends it", PAUSE.as_secs()));
}

/// When each problem was first seen.
#[derive(Default)]
struct Since(BTreeMap<String, String>);

impl Since {
    /// The status with the time in each problem.
    fn add_to(&mut self, status: &Status, now: &str) -> Status {
        self.0.retain(|message, _| status.findings.iter().any(|finding| finding.message == *message));
        let mut status = status.clone();
        for finding in &mut status.findings {
            let first = self.0.entry(finding.message.clone()).or_insert_with(|| now.to_owned());
            finding.message = format!("{} (since {first})", finding.message);
        }
        status
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Finding;
    use crate::cluster::world::World;

    #[test]
    fn a_problem_keeps_its_time_until_it_is_gone() {
        let world = World::new("home").manager("n1");
        let status = |problems: &[&str]| {
            let finding = |message: &&str| Finding::new(&[], (*message).to_owned(), String::new());
            Status::new(Health::of(&world.view()), BTreeMap::new(), problems.iter().map(finding).collect())
        };
        let mut since = Since::default();
        let mut shown = |problems: &[&str], now: &str| {
            let status = since.add_to(&status(problems), now);
            status.findings.into_iter().map(|finding| finding.message).collect::<Vec<_>>()
        };
        assert_eq!(shown(&["n1 is off"], "10:00:00"), ["n1 is off (since 10:00:00)"]);
        let both = ["n1 is off (since 10:00:00)", "n2 is off (since 10:00:02)"];
        assert_eq!(shown(&["n1 is off", "n2 is off"], "10:00:02"), both);
        assert_eq!(shown(&[], "10:00:04"), [""; 0]);
        assert_eq!(shown(&["n1 is off"], "10:00:06"), ["n1 is off (since 10:00:06)"]);
    }
}
