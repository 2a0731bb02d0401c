//! Executes a plan of services that has passed the gate, together with what the gate has added.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use secrecy::SecretString;
use skep_agent::server::task_files::{COMMAND, TaskFiles};
use skep_docker::Spec;
use skep_docker::{Service, of_stack};
use skep_engine::Error;
use skep_event::Event;
use skep_gate::{Allowed, Comparison, Difference, Moment, Promises, StackChange};
use skep_inventory::model::NodeName;
use skep_stack::convert::Stack;
use skep_stack::login::Logins;
use skep_stack::plan::{Planned, Versions};
use skep_wait::stop::must_finish;

use super::compare::Comparer;
use super::{Contents, Deploy, Manager, Waiting};
use crate::fleet::agent_commands::AgentCommands;

/// What the tasks of services have stored on these nodes. Leaves out nodes that do not answer.
pub async fn task_files(
    nodes: &dyn AgentCommands,
    services: &[&str],
    on: &BTreeSet<NodeName>,
) -> BTreeMap<NodeName, TaskFiles> {
    let answers =
        nodes.run(&|node| on.contains(node), &format!("{COMMAND} {}", services.join(" ")), "").await;
    answers
        .into_iter()
        .filter_map(|(node, text)| Some((node, serde_json::from_str(&text.ok()?).ok()?)))
        .collect()
}

/// The nodes must have their images already.
pub struct StackExecutor<'a> {
    /// Gets the changes.
    pub manager: &'a Manager,
    /// Pull the images and hand addresses over.
    pub nodes: &'a dyn AgentCommands,
    /// What the gate has allowed.
    pub change: &'a Allowed<StackChange>,
    /// How long to wait for the new tasks, and where to report.
    pub waiting: Waiting<'a>,
}

impl StackExecutor<'_> {
    /// Makes, changes and removes services. Returns whether all run.
    pub async fn deploy(
        &self,
        stack: &Stack,
        versions: &Versions,
        contents: &Contents,
        logins: Option<&Logins>,
    ) -> Result<bool, Error> {
        let _change = must_finish();
        let Self { manager, change, waiting, .. } = *self;
        let promises = self.promises().await?;
        let planned = &self.add_pins().await?;
        if let Err(error) = self.remove_stacks().await {
            // Another stack may still use a network of the old one.
            let left = manager.task_snapshot().await?.services;
            let runs = |stack: &String| of_stack(&left, stack).next().is_some();
            if !matches!(error, Error::Refused { .. }) || change.removed_stacks.iter().any(runs) {
                return Err(error);
            }
        }
        let deploy = Deploy { stack, planned, versions, contents, logins, detach: change.detach, waiting };
        let all_run = self.guarded(super::deploy::deploy(manager, &deploy, change)).await?;
        Ok(self.others_run(&promises).await && all_run)
    }

    /// Gives running services their next specifications. Returns whether all run.
    pub async fn replace(&self, login: Option<&SecretString>) -> Result<bool, Error> {
        self.send_all(async |running, spec| self.manager.send(Some(running), spec.clone(), login).await).await
    }

    /// The same with the swarm's own rollback, unless the gate has added a pin to the previous specification.
    pub async fn roll_back(&self) -> Result<bool, Error> {
        self.send_all(async |running, spec| match running.previous() {
            Some(previous) if previous == spec => self.manager.send_back(running).await,
            _ => self.manager.send(Some(running), spec.clone(), None).await,
        })
        .await
    }

    /// Removes whole stacks. Returns whether all other services still run.
    pub async fn remove(&self) -> Result<bool, Error> {
        let _change = must_finish();
        let promises = self.promises().await?;
        self.add_pins().await?;
        self.remove_stacks().await?;
        Ok(self.others_run(&promises).await)
    }

    /// Removes only the services of these stacks, and waits until their tasks have stopped.
    pub async fn remove_services(&self) -> Result<(), Error> {
        let swarm = self.manager.task_snapshot().await?;
        for stack in &self.change.removed_stacks {
            super::remove::services(self.manager, stack, &swarm, self.waiting.sink).await?;
        }
        Ok(())
    }

    /// Removes only the networks, configs and secrets that the plan has named.
    async fn remove_stacks(&self) -> Result<(), Error> {
        let Self { manager, change, waiting, .. } = *self;
        let is_named = |id: &str| change.planned.shown.removals.iter().any(|removal| removal.id == id);
        let remove = async |stack: &String| {
            let mut swarm = manager.snapshot().await?;
            swarm.networks.retain(|network| is_named(network.id()));
            for files in [&mut swarm.configs, &mut swarm.secrets] {
                files.retain(|file| is_named(file.id()));
            }
            super::remove::remove(manager, stack, &swarm, waiting.sink).await
        };
        try_join_all(change.removed_stacks.iter().map(remove)).await.map(drop)
    }

    async fn send_all(
        &self,
        send: impl AsyncFn(&Service, &Spec) -> Result<Service, Error>,
    ) -> Result<bool, Error> {
        let _change = must_finish();
        let promises = self.promises().await?;
        let planned = self.add_pins().await?;
        let requests =
            planned.work.iter().filter_map(|work| work.running.as_ref().map(|it| (it, send(it, &work.spec))));
        let all_run = self.guarded(self.manager.send_each(requests, self.waiting)).await;
        Ok(self.others_run(&promises).await && all_run)
    }

    /// The services that the plan leaves alone, and that run now. A detached run waits for none.
    async fn promises(&self) -> Result<Promises, Error> {
        if self.change.detach {
            return Ok(Promises::default());
        }
        Ok(self.change.promises(&self.manager.task_snapshot().await?))
    }

    /// Compares those with what runs afterwards, and reports each difference.
    async fn others_run(&self, promises: &Promises) -> bool {
        if promises.is_empty() {
            return true;
        }
        let Waiting { sink, stop, .. } = self.waiting;
        let no_nodes = BTreeSet::new();
        let comparison = Comparison::new(promises, Moment::AllAreBack, &no_nodes);
        let comparer = Comparer { sink, stop, sightings: &Default::default(), on_wait: &|_| () };
        let differences = Box::pin(comparer.run(comparison, async || Some(self.manager.clone()))).await;
        for Difference { finding, .. } in &differences {
            let (service, statement) = match &finding.service {
                Some(about) => (about.name.clone(), &about.statement),
                None => (self.change.planned.shown.stack.clone(), &finding.message),
            };
            sink(Event::ServiceFailed {
                service,
                cause: format!("{statement}; {}", finding.help()),
                log: Vec::new(),
            });
        }
        differences.is_empty() && !stop.is_asked()
    }

    /// Pins the running specifications, so that the swarm's rollback of a failed update keeps the pins. Returns the plan with
    /// the services as they are then.
    async fn add_pins(&self) -> Result<Planned, Error> {
        let pins = &self.change.verdict().pins;
        let mut planned = self.change.planned.clone();
        let mut pinned: Vec<_> = planned.work.iter_mut().flat_map(|work| &mut work.running).collect();
        pinned.retain(|running| pins.iter().any(|pin| pin.holds(running.name())));
        for running in &pinned {
            self.manager.unchanged(running).await?;
        }
        self.manager.add_pins(pins).await?;
        for running in pinned {
            *running = self.manager.service(running.name()).await?;
        }
        Ok(planned)
    }

    /// The swarm chooses when a task stops, so the carriers of addresses watch their services closely meanwhile.
    async fn guarded<T>(&self, work: impl Future<Output = T>) -> T {
        let tell = async |verb: &str| {
            for address in &self.change.verdict().guarded {
                self.nodes
                    .run(
                        &|node| address.on.contains(node),
                        &format!("hand-over {verb} {}", address.socket.ip()),
                        "",
                    )
                    .await;
            }
        };
        tell("guard").await;
        let done = Box::pin(work).await;
        if !self.change.detach {
            tell("end").await;
        }
        done
    }
}
