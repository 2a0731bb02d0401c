//! Carries out the plan of a stack: makes networks, configs and secrets, then changes the services.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use secrecy::SecretString;
use serde_json::Value;
use tokio::time::sleep;

use super::wait::{Followed, Outcome};
use super::{Contents, Manager};
use crate::apply::{Stop, millis};
use crate::engine::Error;
use crate::event::{Event, Sink};
use crate::stack::convert::Stack;
use crate::stack::image::Image;
use crate::stack::login::Logins;
use crate::stack::plan::{Planned, ServiceChange, Versions};

/// How often an update is sent if only the version number of the service has changed, and not its specification.
const TRIES: usize = 5;

/// What [`deploy`] needs in addition to the manager.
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
    /// How long a service may take until it runs.
    pub timeout: Duration,
    /// Where events go.
    pub sink: &'a Sink,
    /// Says whether the user asked to stop.
    pub stop: &'a Stop,
}

/// Carries out a plan, and waits until each service runs or has failed. Returns whether all run.
///
/// # Errors
/// Fails if the engine refuses to make a network, config or secret, or to remove a service. If it refuses to change a
/// service, only that service fails.
pub async fn deploy(manager: &Manager, deploy: &Deploy<'_>) -> Result<bool, Error> {
    for network in &deploy.stack.networks {
        if let Some(spec) =
            network.spec.as_ref().filter(|_| deploy.planned.shown.networks.contains(&network.name))
        {
            manager.make_network(spec).await?;
        }
    }
    let ids = manager.make(deploy.versions, deploy.contents).await?;
    let mut rollout =
        Rollout { manager, deploy, ids, begun: Instant::now(), followed: Vec::new(), ended: BTreeMap::new() };
    let went_well = rollout.run().await?;
    for (id, _) in &deploy.planned.remove {
        manager.api.delete("remove a service", &format!("/services/{id}")).await?;
    }
    Ok(went_well)
}

impl Manager {
    /// Makes a network. Tries again if the engine refuses, because it may still be removing the network of an earlier
    /// stack with the same name.
    async fn make_network(&self, spec: &Value) -> Result<(), Error> {
        const DOING: &str = "make a network";
        for _ in 0..TRIES {
            match self.api.post(DOING, "/networks/create", spec, None).await {
                Err(Error::Refused { status: 409, .. }) => sleep(Duration::from_secs(1)).await,
                other => return other.map(drop),
            }
        }
        self.api.post(DOING, "/networks/create", spec, None).await.map(drop)
    }
}

/// The services of a plan that is being carried out.
struct Rollout<'a> {
    manager: &'a Manager,
    deploy: &'a Deploy<'a>,
    /// The IDs of configs and secrets, by section and name.
    ids: BTreeMap<(String, String), String>,
    begun: Instant,
    followed: Vec<Followed>,
    /// Services that are finished, and whether they run.
    ended: BTreeMap<String, bool>,
}

impl Rollout<'_> {
    async fn run(&mut self) -> Result<bool, Error> {
        let mut waiting: VecDeque<&ServiceChange> = self.deploy.planned.work.iter().collect();
        loop {
            let mut later = VecDeque::new();
            while let Some(work) = waiting.pop_front() {
                match self.needs(work) {
                    Need::Nothing => self.start(work).await,
                    Need::Waits => later.push_back(work),
                    Need::Failed(on) => self.fail(work, format!("not deployed, because {on} does not run")),
                }
            }
            waiting = later;
            if self.deploy.detach || (waiting.is_empty() && self.followed.is_empty()) {
                return Ok(self.ended.values().all(|well| *well));
            }
            if self.deploy.stop.is_asked() {
                return Ok(false);
            }
            sleep(Duration::from_millis(250)).await;
            self.look().await;
        }
    }

    /// Whether a service has to wait for others. The files ask for this with `depends_on` and a condition.
    fn needs(&self, work: &ServiceChange) -> Need {
        if self.deploy.detach {
            return Need::Nothing;
        }
        let services = &self.deploy.stack.services;
        let Some(service) = services.iter().find(|service| service.key == work.key) else {
            return Need::Nothing;
        };
        for needed in &service.waits_for {
            let name = format!("{}_{needed}", self.deploy.stack.name);
            let is_changed = self.deploy.planned.work.iter().any(|work| work.key == *needed);
            match self.ended.get(&name) {
                Some(false) => return Need::Failed(name),
                None if is_changed => return Need::Waits,
                _ => {}
            }
        }
        Need::Nothing
    }

    fn fail(&mut self, work: &ServiceChange, cause: String) {
        let service = name(&work.spec);
        self.ended.insert(service.clone(), false);
        (self.deploy.sink)(Event::ServiceFailed { service, cause, log: Vec::new() });
    }

    async fn start(&mut self, work: &ServiceChange) {
        let service = name(&work.spec);
        (self.deploy.sink)(Event::ServiceStarted { service: service.clone() });
        match self.send(work).await {
            Ok(_) if self.deploy.detach => {
                self.ended.insert(service.clone(), true);
                let ms = millis(self.begun.elapsed());
                (self.deploy.sink)(Event::ServiceDone { service, how: "sent".to_owned(), ms });
            }
            Ok(stored) => {
                let shown = self.deploy.planned.shown.services.iter().find(|shown| shown.name == service);
                let restarts =
                    work.current.is_none() || work.replace || shown.is_some_and(|shown| shown.restarts);
                self.followed.push(Followed::new(stored, restarts, self.deploy.timeout));
            }
            Err(error) => self.fail(work, error.to_string()),
        }
    }

    /// Sends the specification of a service. Returns the service as the engine then has it.
    async fn send(&self, work: &ServiceChange) -> Result<Value, Error> {
        let api = &self.manager.api;
        let mut spec = work.spec.clone();
        // Without a placement, the leader's engine crashes if an update finds a task that is right already.
        if spec["TaskTemplate"]["Placement"].is_null() {
            spec["TaskTemplate"]["Placement"] = serde_json::json!({});
        }
        for (section, list, name, id) in [
            ("configs", "Configs", "ConfigName", "ConfigID"),
            ("secrets", "Secrets", "SecretName", "SecretID"),
        ] {
            for reference in spec["TaskTemplate"]["ContainerSpec"][list].as_array_mut().into_iter().flatten()
            {
                let key = (section.to_owned(), reference[name].as_str().unwrap_or_default().to_owned());
                reference[id] = self.ids.get(&key).cloned().into();
            }
        }
        let login = self.login(work);
        let id = match &work.current {
            Some((id, _)) if work.replace => {
                self.manager.remove_service(id, &self.deploy.stack.name).await?;
                self.create(&spec, login.as_ref()).await?
            }
            Some((id, version)) => {
                self.update(id, *version, work, &spec, login.as_ref()).await?;
                id.clone()
            }
            None => self.create(&spec, login.as_ref()).await?,
        };
        api.get("read a service", &format!("/services/{id}")).await
    }

    async fn create(&self, spec: &Value, login: Option<&SecretString>) -> Result<String, Error> {
        let made = self.manager.api.post("make a service", "/services/create", spec, login).await?;
        Ok(made["ID"].as_str().unwrap_or_default().to_owned())
    }

    /// Updates a service. Engines accept an update only for the newest version. The version number also changes with
    /// the state of an update, so this checks whether somebody has changed the specification.
    async fn update(
        &self,
        id: &str,
        mut version: u64,
        work: &ServiceChange,
        spec: &Value,
        login: Option<&SecretString>,
    ) -> Result<(), Error> {
        const DOING: &str = "change a service";
        let api = &self.manager.api;
        for _ in 0..TRIES {
            let path = format!("/services/{id}/update?version={version}");
            match api.post(DOING, &path, spec, login).await {
                Err(Error::Refused { message, .. }) if message.contains("out of sequence") => {}
                other => return other.map(drop),
            }
            let now = api.get("read a service", &format!("/services/{id}")).await?;
            if Some(&now["Spec"]) != work.running.as_ref() {
                let message =
                    "somebody else has changed the service; check `skep stack diff`, then deploy again";
                return Err(Error::Refused { doing: DOING, status: 409, message: message.to_owned() });
            }
            version = now["Version"]["Index"].as_u64().unwrap_or_default();
        }
        Err(Error::Refused {
            doing: DOING,
            status: 409,
            message: "the version number keeps changing".to_owned(),
        })
    }

    /// The registry login that nodes need to pull the image.
    fn login(&self, work: &ServiceChange) -> Option<SecretString> {
        self.deploy.logins?.to(&Image::read(&work.image).registry).ok().flatten()
    }

    /// Checks all services that are not finished yet.
    async fn look(&mut self) {
        let keys: BTreeSet<String> = self.followed.iter().map(Followed::name).collect();
        let (stack, begun) = (&self.deploy.stack.name, self.begun);
        // If the manager does not answer, or the swarm has no leader, skep asks again until the time limit.
        let Ok(seen) = self.manager.look(Some(stack)).await else {
            let late = self
                .followed
                .iter()
                .filter(|followed| followed.is_late())
                .map(Followed::name)
                .collect::<Vec<_>>();
            for service in late {
                self.end(
                    service,
                    Outcome::Failed { cause: "the manager does not answer".to_owned(), log: Vec::new() },
                );
            }
            return;
        };
        for service in keys {
            let Some(followed) = self.followed.iter_mut().find(|followed| followed.name() == service) else {
                continue;
            };
            match followed.look(&seen, begun.elapsed()) {
                Outcome::Underway(progress) => {
                    if let Some(progress) = progress {
                        (self.deploy.sink)(Event::ServiceProgress { service, progress });
                    }
                }
                Outcome::Failed { cause, log: task } => {
                    let log = match task.first() {
                        Some(task) => self.manager.last_lines(task).await,
                        None => Vec::new(),
                    };
                    self.end(service, Outcome::Failed { cause, log });
                }
                done => self.end(service, done),
            }
        }
    }

    fn end(&mut self, service: String, outcome: Outcome) {
        let ms = self.followed.iter().find(|one| one.name() == service).map_or(0, |one| millis(one.spent()));
        self.followed.retain(|followed| followed.name() != service);
        self.ended.insert(service.clone(), matches!(outcome, Outcome::Done(_)));
        (self.deploy.sink)(match outcome {
            Outcome::Failed { cause, log } => Event::ServiceFailed { service, cause, log },
            Outcome::Done(how) => Event::ServiceDone { service, how, ms },
            Outcome::Underway(_) => return,
        });
    }
}

/// Whether a service can be deployed now.
enum Need {
    Nothing,
    Waits,
    Failed(String),
}

fn name(spec: &Value) -> String {
    spec["Name"].as_str().unwrap_or_default().to_owned()
}
