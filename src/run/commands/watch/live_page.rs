//! Feeds the live page with overviews and logs. `skep status --web` and `skep serve` both use it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use skep_agent::project::log;
use skep_docker::SwarmSnapshot;
use skep_exec::apply::project::ContainerLine;
use skep_exec::apply::project::folder::log_line;
use skep_exec::apply::stack::{LogRange, Manager, logs};
use skep_exec::fleet::AgentStarter;
use skep_inventory::model::NodeName;
use skep_stack::compose::Note;
use skep_stack::project::health::key_of;
use skep_view::report::Overview;
use skep_view::web::{self, Access, Feed, LogRequest};
use skep_watch::details::LogLine;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::monitor::Judgement;
use crate::run::stack::merged_logs::{MergedLogs, Next};

/// The time between two looks while somebody has the page open.
const WATCHED: Duration = Duration::from_secs(10);
/// The same while nobody has.
pub(crate) const UNWATCHED: Duration = Duration::from_secs(60);
/// The least time between two looks. The use of processors is measured over it.
const SHORTEST: Duration = Duration::from_secs(2);
/// How many logs may be open. Each needs a channel, and sshd allows ten on one connection.
const LOGS: usize = 6;
/// How many old lines of each task a log begins with.
const TAIL: usize = 100;

type Running = Option<(Manager, Arc<SwarmSnapshot>)>;

/// The ways to the nodes, which have the logs of their Compose projects.
pub(crate) type Agents = BTreeMap<NodeName, AgentStarter>;

pub(crate) struct LivePage {
    overviews: watch::Sender<Option<Arc<Overview>>>,
    metrics: watch::Sender<Option<String>>,
    viewers: watch::Receiver<usize>,
    running: watch::Sender<Running>,
    agents: watch::Sender<Agents>,
    pause: Duration,
}

impl LivePage {
    /// Serves the page until the process ends.
    pub(crate) fn open(socket: TcpListener, access: Access) -> Self {
        let (overviews, running) = (watch::Sender::new(None), watch::Sender::new(None));
        let ((counted, viewers), (logs, requests)) = (watch::channel(0), mpsc::channel(LOGS));
        let metrics = watch::Sender::new(None);
        tokio::spawn(web::serve_with_metrics(
            socket,
            access,
            Feed { overviews: overviews.subscribe(), viewers: counted, logs },
            metrics.subscribe(),
        ));
        let agents = watch::Sender::new(Agents::new());
        tokio::spawn(answer_requests(requests, running.subscribe(), agents.subscribe()));
        Self { overviews, metrics, viewers, running, agents, pause: SHORTEST }
    }

    pub(crate) fn reach(&self, agents: Agents) {
        self.agents.send_replace(agents);
    }

    pub(crate) fn show(&self, overview: Overview, judged: &Judgement) {
        let running = judged.running.as_ref().map(|(manager, swarm)| (manager.apart(), Arc::clone(swarm)));
        self.metrics.send_replace(Some(judged.reading().metrics()));
        self.running.send_replace(running);
        self.overviews.send_replace(Some(Arc::new(overview)));
    }

    /// Returns when the next look is due. The second one comes soon, because the first has no use of processors.
    pub(crate) async fn pause(&mut self) {
        let (begun, longest) = (Instant::now(), std::mem::replace(&mut self.pause, UNWATCHED));
        let shortest = if *self.viewers.borrow() > 0 { WATCHED } else { SHORTEST };
        sleep_until(begun + shortest.min(longest)).await;
        let _ = timeout_at(begun + longest, self.viewers.wait_for(|viewers| *viewers > 0)).await;
    }
}

async fn answer_requests(
    mut requests: mpsc::Receiver<LogRequest>,
    running: watch::Receiver<Running>,
    agents: watch::Receiver<Agents>,
) {
    let open = Arc::new(Semaphore::new(LOGS));
    while let Some(request) = requests.recv().await {
        let (place, running) = (Arc::clone(&open).try_acquire_owned(), running.borrow().clone());
        let agents = agents.borrow().clone();
        tokio::spawn(async move {
            let ended = match &place {
                Ok(_) => tokio::select! {
                    ended = follow(&request, running, &agents) => ended,
                    () = request.lines.closed() => Ok(()),
                },
                Err(_) => Err(format!("{LOGS} logs are open already; close one in another tab")),
            };
            if let Err(why) = ended {
                let _ = request.lines.send(Err(why)).await;
            }
        });
    }
}

async fn follow(
    request @ LogRequest { service, lines }: &LogRequest,
    running: Running,
    agents: &Agents,
) -> Result<(), String> {
    let (manager, swarm) = running.ok_or("no manager answers, so there are no logs")?;
    let Some(found) = swarm.service(service).cloned() else {
        return follow_project(request, &swarm, agents).await;
    };
    let range = LogRange { tail: Some(TAIL), since: None, follow: true };
    let own = manager.apart();
    let log = logs(own.api(), found.id(), range).await.map_err(|error| error.to_string())?;
    let mut merged = MergedLogs::new(vec![(service.clone(), log)], range, None, (manager, swarm));
    merged.add_runs(&found, range).await.map_err(|error| error.to_string())?;
    loop {
        let next = merged.next().await;
        if !matches!(next, Next::Note(_)) {
            for line in merged.take() {
                let _ = lines.send(Ok(line)).await;
            }
        }
        if let Next::End(ended) = next {
            return ended;
        }
    }
}

async fn follow_project(
    LogRequest { service, lines }: &LogRequest,
    swarm: &SwarmSnapshot,
    agents: &Agents,
) -> Result<(), String> {
    let found = swarm.members.iter().find_map(|member| {
        let words = |note: &Note| Some(format!("{} {} {}", log::COMMAND, note.name, key_of(note, service)?));
        Some((NodeName::from(member.name()), Note::on_member(member).iter().find_map(words)?))
    });
    // The name comes from a label, and becomes a part of a command.
    let is_plain = service.chars().all(|sign| sign.is_ascii_alphanumeric() || "._-".contains(sign));
    let (node, words) = found.filter(|_| is_plain).ok_or("the swarm no longer has this service")?;
    let start = agents.get(&node).ok_or_else(|| format!("{node} has this log, and does not answer"))?;
    let mut printed = BufReader::new(start(words).await.map_err(|error| error.to_string())?).split(b'\n');
    while let Some(line) = printed.next_segment().await.map_err(|error| error.to_string())? {
        if let Some(ContainerLine { at, container, text }) = log_line(&String::from_utf8_lossy(&line)) {
            let _ = lines
                .send(Ok(LogLine { at, task: container, node: node.0.clone(), text, is_error: false }))
                .await;
        }
    }
    Ok(())
}
