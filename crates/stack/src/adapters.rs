//! Promised methods that take raw JSON. Rust wants a method in the crate of its type; all other adapters are in
//! `src/adapters/`. The program calls none of them.

// So clippy fails if the program calls one, and users of the library get no warning.
#![cfg_attr(clippy, deprecated = "only for programs that use the library")]

use std::collections::BTreeSet;

use serde_json::Value;
use skep_docker::{Container, Info, Member, Service, StoredImage, SwarmSnapshot, Task, read_all};
use skep_plan::cluster::{Finding, NextCommand};

use crate::health::{Assessment, CREATE_THE_PATH, Cause, ServiceHealth, TRIES_AGAIN, is_shut_down};
use crate::image_needs::Need;
use crate::image_store::{Store, Stored};

/// The state of a swarm at one moment, as JSON.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// All services.
    pub services: Vec<Value>,
    /// Their tasks, also some that have ended.
    pub tasks: Vec<Value>,
    /// The IDs of the tasks that have the newest specification, if the manager was asked for them.
    pub current: Option<BTreeSet<String>>,
    /// All networks of the swarm, and those of the nodes that services use.
    pub networks: Vec<Value>,
    /// All configs.
    pub configs: Vec<Value>,
    /// All secrets, without their content.
    pub secrets: Vec<Value>,
    /// All nodes.
    pub nodes: Vec<Value>,
    /// When this was read, by the clock of this computer.
    pub at: jiff::Timestamp,
}

impl From<&Observed> for SwarmSnapshot {
    fn from(observed: &Observed) -> Self {
        let Observed { services, tasks, current, networks, configs, secrets, nodes, at } = observed.clone();
        Self {
            services: read_all(services),
            tasks: read_all(tasks),
            current,
            networks: read_all(networks),
            configs: read_all(configs),
            secrets: read_all(secrets),
            members: read_all(nodes),
            at,
        }
    }
}

impl From<SwarmSnapshot> for Observed {
    fn from(swarm: SwarmSnapshot) -> Self {
        Self {
            services: swarm.services.iter().map(|service| service.json().clone()).collect(),
            tasks: swarm.tasks.iter().map(|task| task.json().clone()).collect(),
            current: swarm.current,
            networks: swarm.networks.iter().map(|network| network.json().clone()).collect(),
            configs: swarm.configs.iter().map(|config| config.json().clone()).collect(),
            secrets: swarm.secrets.iter().map(|secret| secret.json().clone()).collect(),
            nodes: swarm.members.iter().map(|member| member.json().clone()).collect(),
            at: swarm.at,
        }
    }
}

impl Observed {
    /// The service with this full name.
    pub fn service(&self, wanted: &str) -> Option<&Value> {
        self.services.iter().find(|service| Service::from((*service).clone()).name() == wanted)
    }

    /// The tasks of a service.
    pub fn tasks_of<'a>(&'a self, service: &'a Value) -> impl Iterator<Item = &'a Value> {
        let service = Service::from(service.clone());
        self.tasks.iter().filter(move |task| service.has(&Task::from((*task).clone())))
    }

    /// The node of a task, if it has one.
    pub fn node_of(&self, task: &Value) -> Option<&Value> {
        let task = Task::from(task.clone());
        self.nodes.iter().find(|node| task.is_on(&Member::from((*node).clone())))
    }

    /// Whether a task runs or may still start.
    pub fn is_alive(&self, task: &Value) -> bool {
        self.around(task).is_alive(&task.clone().into())
    }

    /// Whether a task runs.
    pub fn runs(&self, task: &Value) -> bool {
        self.around(task).runs(&task.clone().into())
    }

    /// Whether `skep shutdown` has stopped all services.
    pub fn is_shut_down(&self) -> bool {
        is_shut_down(&self.into())
    }

    /// A swarm that has only the node of a task.
    fn around(&self, task: &Value) -> SwarmSnapshot {
        SwarmSnapshot { members: read_all(self.node_of(task).cloned()), ..SwarmSnapshot::default() }
    }
}

impl ServiceHealth {
    /// The health of a service.
    pub fn of(service: &Value, observed: &Observed) -> Self {
        Assessment::of(&service.clone().into(), &observed.into()).health
    }

    /// The health of all services, by name.
    pub fn of_all(observed: &Observed) -> Vec<Self> {
        Assessment::of_all(&observed.into()).into_iter().map(|assessment| assessment.health).collect()
    }

    /// What to report. None unless somebody has to act.
    pub fn finding(&self) -> Option<Finding> {
        self.needs_help().then(|| Finding::of_service(&self.service, self.summary(), self.help()))
    }

    /// The next command if it is not well. This type has only the words of its cause, so they are searched.
    pub fn help(&self) -> String {
        let mut parts = self.reason.split(';');
        if let Some((_, command)) = parts.find_map(|part| part.split_once("takes no tasks until ")) {
            return format!("run {command}");
        }
        if self.reason.contains(&Cause::Forgotten.to_string()) {
            return NextCommand::Restart(self.service.clone()).to_string();
        }
        if self.reason.contains("bind source path does not exist") {
            return format!("{CREATE_THE_PATH}; {TRIES_AGAIN}");
        }
        self.general_help()
    }
}

impl Need {
    /// The need if new tasks take the place of those of `running`, or are the first ones.
    #[must_use]
    pub fn instead_of(self, running: Option<&Value>, observed: &Observed) -> Self {
        self.in_place_of(running.cloned().map(Service::from).as_ref(), &observed.into())
    }

    /// The need if the tasks may go to any node that takes tasks.
    #[must_use]
    pub fn anywhere(self, observed: &Observed) -> Self {
        self.on_any_node(&observed.into())
    }
}

impl Store {
    /// From the answer to `/info`.
    pub fn of(info: &Value) -> Self {
        Self::from(Info(info))
    }
}

impl Stored {
    /// From an item of `/images/json`.
    pub fn read(image: &Value) -> Self {
        Self::from(&StoredImage::from(image))
    }

    /// What needs the image, as texts for people. `containers` are those of its node.
    pub fn users(&self, swarm: &Observed, containers: &[Value]) -> Vec<String> {
        self.needed_by(&swarm.into(), &Vec::from_iter(containers.iter().map(Container::from)))
    }
}
