//! `skep status`: looks at the cluster once, or again and again until the user stops it.

pub(crate) mod browser;
pub(crate) mod live_page;
pub(crate) mod messages;
pub(crate) mod monitor;
mod refusals;
pub(crate) mod terminal;

use std::time::{Duration, Instant};

use skep_watch::{Problem, ProblemKind, Subject};

use crate::run::failure::Failure;
use crate::run::nodes::{manager, old_machines};
use crate::run::{Fleet, Run, stack_files};
use monitor::{HostAnswers, Judgement, Monitor};

/// How long a host may take to answer in a repeated look. The others are shown without it.
pub(crate) const ANSWER: Duration = Duration::from_secs(4);

/// The pause between two tries to reach hosts that do not answer.
const AGAIN: Duration = Duration::from_secs(10);

/// A cluster as this computer sees it over SSH.
pub(crate) struct Watched<'a> {
    pub(crate) run: &'a Run<'a>,
    pub(crate) fleet: Fleet,
    monitor: Monitor,
    tried: Instant,
}

impl<'a> Watched<'a> {
    /// Connects to the hosts, and reads them.
    pub(crate) async fn connect(run: &'a Run<'a>) -> Result<Self, Failure> {
        let mut monitor = Monitor::default();
        monitor.risks = stack_files::risks_of(run.inventory);
        Ok(Self { run, fleet: run.observe(false).await?, monitor, tried: Instant::now() })
    }

    /// Judges what was read last. A manager may take `limit` to list the services.
    pub(crate) async fn judge(&mut self, limit: Duration) -> Judgement {
        let run = self.run;
        let fleet = &self.fleet;
        let returned = Box::pin(old_machines::findings(run, fleet)).await.into_iter();
        let answers = HostAnswers {
            view: run.view(fleet),
            unreachable: &fleet.unreachable,
            silent: &fleet.unreachable,
            manager: manager::of(run, fleet),
            is_served: run.inventory.serve.is_some(),
            sessions: Some(&fleet.sessions),
            returned: returned
                .map(|finding| Problem { kind: ProblemKind::Differs, subject: Subject::Swarm, finding })
                .collect(),
        };
        self.monitor.judge(answers, limit).await
    }

    /// Waits for `pause`, then reads the hosts again. Returns false if the user has stopped the command.
    async fn read_after(&mut self, pause: impl Future<Output = ()>) -> Result<bool, Failure> {
        let run = self.run;
        let read = async {
            pause.await;
            run.look_again_within(&mut self.fleet, ANSWER).await;
            let Fleet { hosts, unreachable, .. } = &mut self.fleet;
            unreachable.retain(|name, _| !hosts.contains_key(name));
            if !self.fleet.unreachable.is_empty() && self.tried.elapsed() > AGAIN {
                run.look_for_missing(&mut self.fleet, Some(ANSWER), false).await?;
                self.tried = Instant::now();
            }
            Ok(true)
        };
        run.unless_stopped(read).await.unwrap_or(Ok(false))
    }
}
