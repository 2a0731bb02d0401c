//! Carries out the plan of a stack: makes networks, configs and secrets, then changes the services.

use std::collections::BTreeMap;
use std::time::Instant;

use skep_docker::{ConfigKind, Service};
use skep_engine::Error;
use skep_gate::{Allowed, StackChange};
use skep_stack::converge::Sent;
use skep_stack::convert::Stack;
use skep_stack::health::Condition;
use skep_stack::image::Image;
use skep_stack::login::Logins;
use skep_stack::plan::{Planned, ServiceChange, Versions};
use skep_stack::{replaces, twins};

use super::wait::{Waiting, Watch};
use super::{Contents, Manager};

/// What a deployment needs in addition to the manager.
pub struct Deploy<'a> {
    /// The stack.
    pub stack: &'a Stack,
    /// The plan.
    pub planned: &'a Planned,
    /// The versions of its configs and secrets.
    pub versions: &'a Versions,
    /// The content of configs and secrets that have to be made.
    pub contents: &'a Contents,
    /// The user's logins to registries, if the nodes get them.
    pub logins: Option<&'a Logins>,
    /// Whether to end without waiting for the tasks.
    pub detach: bool,
    /// How to wait otherwise.
    pub waiting: Waiting<'a>,
}

/// Carries out a plan, and waits until each service runs or has failed. Returns whether all run.
///
/// # Errors
/// Fails if the engine refuses to make a network, config or secret, or to remove a service. If it refuses to change a
/// service, only that service fails.
pub(super) async fn deploy(
    manager: &Manager,
    deploy: &Deploy<'_>,
    change: &Allowed<StackChange>,
) -> Result<bool, Error> {
    let stops_first = |old: &Service| change.verdict().stop_first.contains(old.name());
    let new = deploy.stack.networks.iter().filter(|one| deploy.planned.shown.networks.contains(&one.name));
    for network in new.filter_map(|network| network.wanted()) {
        manager.add_network(&network).await?;
    }
    let ids = manager.make(deploy.versions, deploy.contents).await?;
    let Planned { work, remove, .. } = deploy.planned;

    let (mut first, last): (Vec<_>, Vec<_>) =
        remove.iter().partition(|old| stops_first(old) || work.iter().any(|work| work.needs_a_port_of(old)));
    for service in &first {
        manager.delete_service(service).await?;
    }
    first.retain(|old| stops_first(old));
    if !first.is_empty() {
        manager.await_no_tasks(&first).await?;
    }
    let mut watch = Watch::new(manager, deploy.waiting);
    watch.logins = deploy.logins;
    watch.secrets = deploy.contents.secrets();
    let rollout = Rollout { manager, deploy, change, ids, unsent: work.clone(), watch };
    let went_well = rollout.run().await?;
    for service in last.into_iter().filter(|_| !deploy.waiting.stop.is_asked()) {
        manager.delete_service(service).await?;
    }
    Ok(went_well)
}

/// The error of the engine, or of skep itself.
type NotSent = Box<dyn std::error::Error + Send + Sync>;

/// The services of a plan that is being carried out.
struct Rollout<'a> {
    manager: &'a Manager,
    deploy: &'a Deploy<'a>,
    change: &'a Allowed<StackChange>,
    /// The IDs of configs and secrets, by [`ConfigKind::key`].
    ids: BTreeMap<String, String>,
    unsent: Vec<ServiceChange>,
    watch: Watch<'a>,
}

impl Rollout<'_> {
    async fn run(mut self) -> Result<bool, Error> {
        for service in self.deploy.planned.unsettled.iter().filter(|_| !self.deploy.detach) {
            self.watch.announce(service.name());
            self.follow(service.clone(), Sent::Nothing);
        }
        for health in &self.deploy.planned.shown.unsettled {
            if self.deploy.detach && health.condition == Condition::Stopped {
                let cause = format!("{}; only a deploy without `--detach` resumes it", health.reason);
                self.watch.fail(&health.service, cause);
            }
        }
        while !self.unsent.is_empty() {
            if self.deploy.waiting.stop.is_asked() {
                return Ok(false);
            }
            match self.unsent.iter().position(|work| !self.has_to_wait(work)) {
                Some(next) => self.start(next).await,
                None if self.watch.is_idle() => self.break_circle().await?,
                None => self.watch.look().await,
            }
        }
        Ok(self.watch.finish().await)
    }

    fn full_name(&self, key: &str) -> String {
        format!("{}_{key}", self.deploy.stack.name)
    }

    /// The services that have to run first. The files ask for this with `depends_on` and a condition.
    fn needed_by(&self, work: &ServiceChange) -> Vec<String> {
        let services = self.deploy.stack.services.iter();
        let service = services.filter(|service| service.key == work.key && !self.deploy.detach);
        service.flat_map(|service| &service.waits_for).map(|key| self.full_name(key)).collect()
    }

    fn has_to_wait(&self, work: &ServiceChange) -> bool {
        let is_unsent = |name: &String| self.unsent.iter().any(|other| other.name() == name);
        // Its container has stopped already, so each second counts.
        let is_urgent = !self.change.switch.containers.is_empty()
            && work.running.is_none()
            && replaces::of(&work.spec).next().is_some();
        let is_unready =
            |name: &String| self.watch.follows(name) && !(is_urgent && self.watch.has_started(name));
        work.takes_ports_of.iter().any(is_unsent)
            || self.needed_by(work).iter().any(|name| is_unsent(name) || is_unready(name))
    }

    /// Lets the first of the services that wait for each other begin. Those that have its ports lose theirs until their turn.
    async fn break_circle(&mut self) -> Result<(), Error> {
        let port_owners = self.unsent[0].takes_ports_of.clone();
        for running in self.unsent.iter_mut().filter_map(|work| work.running.as_mut()) {
            if port_owners.iter().any(|owner| owner == running.name()) {
                let mut spec = running.spec().clone();
                spec.remove_ports();
                *running = self.manager.send(Some(running), spec, None).await?;
            }
        }
        self.start(0).await;
        Ok(())
    }

    async fn start(&mut self, position: usize) {
        let (work, begun) = (self.unsent.remove(position), Instant::now());
        let needed = self.needed_by(&work);
        if let Some(failed) = needed.iter().find(|name| self.watch.ended.get(*name) == Some(&false)) {
            return self.watch.fail(work.name(), format!("not deployed, because {failed} does not run"));
        }
        self.watch.announce(work.name());
        let starts_tasks = work.running.is_none() || work.replace || work.restarts;
        match self.send(&work).await {
            Ok(_) if self.deploy.detach => self.watch.done(work.name(), "sent".to_owned(), begun.elapsed()),
            Ok(stored) => self.follow(stored, if starts_tasks { Sent::NewTasks } else { Sent::Settings }),
            Err(error) => self.watch.fail(work.name(), error),
        }
    }

    fn follow(&mut self, service: Service, sent: Sent) {
        let mut awaited = self.deploy.stack.services.iter().flat_map(|other| &other.waits_for_end_of);
        let must_finish = awaited.any(|key| self.full_name(key) == service.name());
        self.watch.follow(service, sent).must_finish = must_finish;
    }

    async fn send(&self, work: &ServiceChange) -> Result<Service, NotSent> {
        let mut spec = work.spec.clone();
        for kind in ConfigKind::ALL {
            spec.set_config_ids(kind, |name| self.ids.get(&kind.key(name)).cloned());
        }
        let mut running = work.running.as_ref();
        if let Some(old) = running.take_if(|_| work.replace) {
            self.manager.delete_service(old).await?;
            // Whatever the old tasks do, the service must not stay deleted.
            let _ = self.manager.await_no_tasks(&[old]).await;
        }
        let login = self.deploy.logins.and_then(|logins| logins.to(&Image::read(&work.image).registry));
        self.give_way(work, None).await?;
        let stored = self.manager.send(running, spec, login.as_ref()).await?;
        self.give_way(work, Some(&stored)).await?;
        Ok(stored)
    }

    /// Deployments take no lock, so `skep serve` or another user may make a new service under another name meanwhile. If both
    /// have made theirs, the later one sees the earlier one, and is removed.
    async fn give_way(&self, work: &ServiceChange, made: Option<&Service>) -> Result<(), NotSent> {
        let is_new_writer = work.running.is_none() && !twins::written(&work.spec).is_empty();
        if !is_new_writer {
            return Ok(());
        }
        let all: Vec<Service> = self.manager.api().objects("list the services", "/services").await?;
        let mut earlier = all.iter().filter(|it| made.is_none_or(|own| it.created() <= own.created()));
        let Some(other) = earlier.find(|it| self.change.is_overtaken_by(it, &work.spec)) else {
            return Ok(());
        };
        if let Some(own) = made {
            self.manager.delete_service(own).await?;
        }
        let message = format!(
            "another run has made {} with the same files since this plan; deploy again",
            other.name()
        );
        Err(message.into())
    }
}
