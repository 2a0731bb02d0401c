//! Asks a manager about the services, and turns one look after another into a status and an overview.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use jiff::Timestamp;
use skep_agent::backup::Presence;
use skep_agent::host::Fault;
use skep_agent::server::data::{Depth, Question};
use skep_base::words::list;
use skep_docker::{Member, Service, SwarmSnapshot, Task};
use skep_engine::Error;
use skep_exec::apply::stack::Manager;
use skep_exec::apply::{Sessions, ledger};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::checks::shares::{self, ShareState};
use skep_plan::cluster::Host;
use skep_plan::cluster::health::Health;
use skep_plan::cluster::{ClusterView, Finding, Severity, floating};
use skep_plan::plan::swarm::old_inventory;
use skep_stack::addresses;
use skep_stack::health::Assessment;
use skep_stack::health::Condition;
use skep_stack::jobs;
use skep_stack::ledger::{ImageState, Ledger};
use skep_stack::project;
use skep_stack::risks::Risk;
use skep_stack::tags::NewerTags;
use skep_view::metrics::{Backups, Reading};
use skep_view::report::{Overview, Status};
use skep_volumes::sources;
use skep_watch::details::{NodeDetails, VOLUME_BACKUP, Watcher, WatcherNote};
use skep_watch::{Look, LookInput, Meter, Problem, ProblemKind, Subject, Timeline};
use tokio::time::timeout;

use super::refusals;

/// What the hosts have answered.
pub(crate) struct HostAnswers<'a> {
    pub(crate) view: ClusterView<'a>,
    /// The hosts that could not be read.
    pub(crate) unreachable: &'a BTreeMap<NodeName, Fault>,
    /// Those of them that should answer.
    pub(crate) silent: &'a BTreeMap<NodeName, Fault>,
    /// None if no manager answers for the swarm.
    pub(crate) manager: Option<Manager>,
    /// Whether the swarm has `skep serve`.
    pub(crate) is_served: bool,
    /// The sessions through which the copies of a volume can be measured.
    pub(crate) sessions: Option<&'a Sessions>,
    /// An unfinished loss, and what old machines do that are on again.
    pub(crate) returned: Vec<Problem>,
}

/// The result of one look.
pub(crate) struct Judgement {
    pub(crate) look: Look,
    pub(crate) status: Status,
    pub(crate) ledger: Option<Ledger>,
    /// The manager that has listed the services, and its answer.
    pub(crate) running: Option<(Manager, Arc<SwarmSnapshot>)>,
    certificates: BTreeMap<NodeName, Timestamp>,
    standbys: BTreeMap<String, String>,
    backup: Option<Timestamp>,
    volume_backups: Backups,
    shares: Vec<ShareState>,
}

impl Judgement {
    pub(super) fn reading(&self) -> Reading<'_> {
        Reading {
            at: self.look.at,
            status: &self.status,
            swarm: self.running.as_ref().map(|(_, swarm)| &**swarm),
            ledger: self.ledger.as_ref(),
            backups: &self.volume_backups,
            shares: &self.shares,
        }
    }
}

/// The last look in which a manager answered.
struct LastKnown {
    status: Status,
    observed: Arc<SwarmSnapshot>,
    backup: Option<Timestamp>,
}

#[derive(Default)]
pub(crate) struct Monitor {
    pub(crate) meter: Meter,
    measured: Option<Instant>,
    pub(super) timeline: Timeline,
    known: Option<LastKnown>,
    /// The newest digest of images, by their name with the tag.
    pub(super) newest: BTreeMap<String, String>,
    /// The newer tags that this process has found, by service.
    pub(super) tags: BTreeMap<String, NewerTags>,
    /// The risks of the files on this computer.
    pub(super) risks: Vec<Risk>,
}

impl Monitor {
    /// The manager may take `limit`.
    pub(crate) async fn judge(&mut self, answers: HostAnswers<'_>, limit: Duration) -> Judgement {
        let HostAnswers { view, unreachable, silent, manager, is_served, sessions, returned } = answers;
        let (running, ledger) = match &manager {
            Some(manager) => ask(manager, is_served, limit).await,
            None => (None, None),
        };
        let at = Timestamp::now();
        let health = Health::of(&view);
        let none = Ledger::default();
        self.meter.read(view.hosts, at);
        if let (Some(Ok(observed)), Some(sessions)) = (&running, sessions) {
            self.measure_copies(&view, observed, sessions).await;
        }
        let mut look = skep_watch::judge(&LookInput {
            at,
            view: &view,
            health: &health,
            silent,
            meter: &self.meter,
            running: running.as_ref(),
            ledger: ledger.as_ref().unwrap_or(&none),
            risks: &self.risks,
        });
        look.problems.splice(..0, returned);
        // All other advice would be to make an old inventory true.
        if look.shown().any(|problem| problem.finding.severity == Severity::Error)
            && let Some(finding) = old_inventory::doubt(&view).filter(|_| sessions.is_some())
        {
            look.problems.insert(0, Problem { kind: ProblemKind::Differs, subject: Subject::Swarm, finding });
        }
        let observed = running.and_then(Result::ok).map(Arc::new);
        if let Some(sessions) = sessions {
            Box::pin(refusals::explain(&mut look, &view, observed.as_deref(), sessions)).await;
        }
        if !is_served
            && let Some(finding) = observed.as_ref().and_then(|swarm| jobs::unserved(swarm, view.inventory))
        {
            look.problems.push(Problem { kind: ProblemKind::Differs, subject: Subject::Swarm, finding });
        }
        let mut status = status(health, unreachable, &look, observed.as_deref(), &floating::sockets(&view));
        let of_projects = skep_watch::project_services(&view, &observed.clone().unwrap_or_default());
        status
            .addresses
            .extend(observed.iter().flat_map(|swarm| project::health::addresses(&view, swarm, &of_projects)));
        status.services.extend(of_projects.into_iter().map(|one| one.health));
        status.services.sort_by(|one, other| one.service.cmp(&other.service));
        let shares = shares::states(&view);
        mark_hanging(&mut status, &shares);
        status.floating = floating::carriers(&view);
        status.obstacles = view.obstacles.clone();
        status.usage = view
            .hosts
            .keys()
            .filter_map(|name| Some((name.clone(), self.meter.usage(name)?.clone())))
            .collect();
        let until = |host| Timestamp::from_millisecond(skep_watch::certificate(host)?.until_ms).ok();
        let certificates =
            view.hosts.iter().filter_map(|(name, host)| Some((name.clone(), until(host)?))).collect();
        Judgement {
            look,
            status,
            ledger,
            standbys: observed.iter().flat_map(|swarm| skep_watch::standbys(&view, swarm, at)).collect(),
            running: manager.zip(observed),
            certificates,
            backup: skep_watch::backup(&view),
            volume_backups: volume_backups(&view),
            shares,
        }
    }

    /// Measures each copy of a volume that should exist once, at most every ten minutes.
    async fn measure_copies(
        &mut self,
        view: &ClusterView<'_>,
        observed: &SwarmSnapshot,
        sessions: &Sessions,
    ) {
        if self.measured.is_none_or(|then| then.elapsed() > Duration::from_secs(600)) {
            (self.meter.measures, self.measured) = (Default::default(), Some(Instant::now()));
        }
        let doubled = skep_watch::doubled(view, observed);
        let known = &self.meter.measures;
        let one = async |(node, session): (&NodeName, &HostSession)| {
            let key = |volume: &String| (node.clone(), volume.clone());
            let open = doubled
                .iter()
                .filter(|(volume, nodes)| nodes.contains(node) && !known.contains_key(&key(volume)));
            let measure = BTreeMap::from_iter(open.map(|(volume, _)| (volume.clone(), Depth::All)));
            if measure.is_empty() || view.hosts.get(node).and_then(Host::engine).is_none() {
                return Ok(Vec::new());
            }
            let answer = session.call(&Question { measure, ..Question::default() }).await?;
            let found =
                answer.measured.iter().filter_map(|(volume, it)| Some((key(volume), sources::measure(it)?)));
            Ok::<_, Fault>(found.collect())
        };
        let measures = join_all(sessions.iter().map(one)).await;
        // A copy without a measure counts as one with files.
        self.meter.measures.extend(measures.into_iter().flatten().flatten());
    }

    /// `earlier` knows when a problem began before this process did.
    pub(crate) fn overview(
        &mut self,
        judged: &Judgement,
        mut watcher: Watcher,
        earlier: impl Fn(&Problem) -> Option<Timestamp>,
    ) -> Overview {
        let swarm = judged.running.as_ref().map(|(_, observed)| &**observed);
        self.timeline.add(&judged.look, |problem| {
            earlier(problem).into_iter().chain(swarm.and_then(|swarm| began(problem, swarm))).min()
        });
        let images = judged.ledger.iter().flat_map(|ledger| ledger.images.values());
        let images = images.filter(|record| record.state != ImageState::Deployed);
        let mut newest: BTreeMap<_, _> =
            images.map(|record| (record.image.clone(), record.digest.clone())).collect();
        newest.extend(self.newest.clone());
        watcher.notes.extend(self.about_tags(judged));
        watcher.notes.extend(about_backups(&judged.volume_backups));
        let mut status = judged.status.clone();
        match (&judged.running, &self.known) {
            (Some((_, observed)), _) => {
                self.known = Some(LastKnown {
                    status: status.clone(),
                    observed: Arc::clone(observed),
                    backup: judged.backup,
                });
            }
            (None, Some(LastKnown { status: then, .. })) => {
                (status.health.nodes, status.health.missing) =
                    (then.health.nodes.clone(), then.health.missing.clone());
                (status.services, status.addresses) = (then.services.clone(), then.addresses.clone());
            }
            (None, None) => {}
        }
        let known = self.known.as_ref();
        let nothing = SwarmSnapshot::default();
        let observed = known.map_or(&nothing, |known| &known.observed);
        let mut deployments = skep_watch::deployments(observed);
        for deployment in
            deployments.iter_mut().filter(|one| one.commit.is_none() && one.condition == Condition::Failed)
        {
            let record = judged.ledger.as_ref().and_then(|ledger| ledger.record(&deployment.service));
            deployment.commit = record.and_then(|record| record.failed_in.clone());
        }
        let mut services = skep_watch::services(observed, &newest);
        for (name, details) in &mut services {
            details.standby = judged.standbys.get(name).cloned();
        }
        Overview {
            at: judged.look.at,
            outdated: known.filter(|_| judged.running.is_none()).map(|known| known.observed.at),
            problems: self.timeline.problems().to_vec(),
            nodes: self.nodes(judged, &status.health, observed),
            services,
            deployments,
            backup: known.and_then(|known| known.backup),
            status,
            watcher,
        }
    }

    fn about_tags(&self, judged: &Judgement) -> Vec<WatcherNote> {
        let of_serve =
            judged.ledger.iter().flat_map(|ledger| &ledger.tags).map(|(service, it)| (service, &it.newer));
        let note = |(service, newer): (&String, &NewerTags)| {
            let tags = Vec::from_iter(newer.all());
            (!tags.is_empty()).then(|| WatcherNote {
                name: "newer tags",
                at: None,
                text: format!("{service}: {}", list(&tags)),
                is_well: true,
            })
        };
        BTreeMap::from_iter(of_serve.chain(&self.tags)).into_iter().filter_map(note).collect()
    }

    fn nodes(
        &self,
        judged: &Judgement,
        health: &Health,
        observed: &SwarmSnapshot,
    ) -> BTreeMap<NodeName, NodeDetails> {
        let mut tasks = skep_watch::tasks(observed, &self.meter);
        let members =
            health.nodes.iter().map(|node| node.name.clone().unwrap_or(node.hostname.as_str().into()));
        let details = |name: NodeName| {
            let history = self.meter.history(&name);
            let certificate = judged.certificates.get(&name).copied();
            let tasks = tasks.remove(&name).unwrap_or_default();
            (name, NodeDetails { tasks, history, certificate })
        };
        members.chain(health.missing.iter().map(|node| node.name.clone())).map(details).collect()
    }
}

/// For the swarm, a task that hangs still runs.
fn mark_hanging(status: &mut Status, shares: &[ShareState]) {
    for service in &mut status.services {
        if let Some(share) = shares.iter().find(|share| share.hanging.contains(&service.service)) {
            service.condition = Condition::Failed;
            service.reason = format!("hangs on the share {}", share.source);
        }
    }
}

fn volume_backups(view: &ClusterView<'_>) -> Backups {
    let mut backups = Backups::new();
    for (node, host) in view.hosts {
        for (volume, entry) in host.facts.backup.iter().flat_map(|backup| &backup.state.volumes) {
            let was_tried = entry.backup.is_some() || entry.failure.is_some();
            if was_tried && matches!(entry.presence, Presence::Here | Presence::Restored) {
                backups.insert((node.clone(), volume.clone()), entry.backup.clone());
            }
        }
    }
    backups
}

fn about_backups(backups: &Backups) -> impl Iterator<Item = WatcherNote> {
    backups.iter().map(|((node, volume), backup)| WatcherNote {
        name: VOLUME_BACKUP,
        at: backup.as_ref().and_then(|backup| Timestamp::from_second(backup.time.try_into().ok()?).ok()),
        text: format!("{volume} on {node}"),
        is_well: backup.is_some(),
    })
}

/// When a problem began, if the swarm knows that.
fn began(problem: &Problem, swarm: &SwarmSnapshot) -> Option<Timestamp> {
    let lost = |node: &NodeName| {
        swarm.members.iter().find(|member| member.is_down() && member.name() == node.0).map(Member::updated)
    };
    match (problem.kind, &problem.subject) {
        (ProblemKind::NodeDown, Subject::Node(node)) => lost(node),
        (ProblemKind::RolledBack, Subject::Service(service)) => Some(swarm.service(service)?.updated()),
        _ => None,
    }
}

async fn ask(
    manager: &Manager,
    is_served: bool,
    limit: Duration,
) -> (Option<Result<SwarmSnapshot, Finding>>, Option<Ledger>) {
    let asked = async {
        let observed = manager.task_snapshot().await?;
        if !is_served {
            return Ok((observed, None));
        }
        match ledger::read(manager.api()).await {
            // A ledger from a newer skep says nothing about the services.
            Err(Error::Refused { status: 409, .. }) => Ok((observed, None)),
            ledger => Ok((observed, Some(ledger?))),
        }
    };
    match timeout(limit, asked)
        .await
        .unwrap_or(Err(Error::Timeout { doing: "list the services", after: limit }))
    {
        Ok((observed, ledger)) => (Some(Ok(observed)), ledger),
        Err(error) => {
            (Some(Err(Finding::new(&[], error.to_string(), error.help().unwrap_or_default()))), None)
        }
    }
}

fn status(
    health: Health,
    unreachable: &BTreeMap<NodeName, Fault>,
    look: &Look,
    observed: Option<&SwarmSnapshot>,
    floating: &BTreeSet<SocketAddrV4>,
) -> Status {
    let (errors, warnings) =
        look.shown().map(finding).partition(|finding| finding.severity == Severity::Error);
    let mut status = Status { warnings, ..Status::new(health, unreachable.clone(), errors) };
    if let Some(observed) = observed {
        status.services = Assessment::of_all(observed).into_iter().map(|it| it.health).collect();
        status.warnings.extend(unreachable.keys().filter_map(|node| unconfirmed(node, observed)));
        let all = observed
            .services
            .iter()
            .map(|one| (one.name().to_owned(), addresses::with_floating(one, observed, floating)));
        status.addresses = all.filter(|(_, addresses)| !addresses.is_empty()).collect();
    }
    status
}

/// Warns that the tasks of a node which skep cannot reach count as running only on the swarm's word.
fn unconfirmed(node: &NodeName, swarm: &SwarmSnapshot) -> Option<Finding> {
    let is_there =
        |task: &Task| swarm.runs(task) && swarm.member_of(task).is_some_and(|its| its.name() == node.0);
    let services: Vec<_> = swarm
        .services
        .iter()
        .filter(|service| swarm.tasks_of(service).any(is_there))
        .map(Service::name)
        .collect();
    (!services.is_empty()).then(|| {
        Finding::warning(format!("the swarm still counts tasks on {node} as running: {}", list(&services)))
            .remedy(format!("if {node} is off, they do not run; the swarm notices that within a minute"))
    })
}

/// The finding of a problem in a status. That of a service is about no node, whatever has caused it.
pub(super) fn finding(problem: &Problem) -> Finding {
    match problem.subject {
        Subject::Service(_) => problem.finding.clone().about([]),
        _ => problem.finding.clone(),
    }
}
