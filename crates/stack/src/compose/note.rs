//! What should run of a project, and the one judge of whether it does.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use skep_agent::facts::projects::ProjectContainer;
use skep_docker::{Activity, Member};
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Host, NextCommand, Severity};

use super::{Document, LABEL};
use crate::health::{Condition, ServiceHealth};
use crate::on_purpose;
use crate::project::health::Entrances;

const VERSION: u32 = 1;

/// A program may end once or twice while it waits for its database.
const MANY_RESTARTS: u64 = 3;

/// In the label of a member, this follows the key of a stopped service.
const STOPPED: &str = ":stopped";

/// The part of a project that has no secrets. Its node reports it with its facts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    version: u32,
    /// The name of the project.
    pub name: String,
    pub(crate) services: BTreeMap<String, NotedService>,
    /// Its local volumes and its folders.
    pub storage: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NotedService {
    replicas: usize,
    may_end: bool,
    /// It then needs no container, and a prune may remove that.
    #[serde(default)]
    has_finished: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_stopped: bool,
    #[serde(default)]
    pub(crate) entrances: Entrances,
}

/// How a service of a project is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProjectHealth {
    /// Its name in the files.
    pub key: String,
    /// Its node.
    pub node: NodeName,
    /// Its numbers and words. It is [`Condition::Stopped`] if a start may help.
    pub health: ServiceHealth,
    /// The IDs of its paused containers.
    pub paused: Vec<String>,
    /// The most restarts of one of its containers that has started in the past two minutes.
    pub recent_restarts: u64,
}

impl Note {
    /// That of a project.
    pub fn of(document: &Document) -> Self {
        let services = document.services().map(|service| {
            (
                service.key.to_owned(),
                NotedService {
                    replicas: service.replicas(),
                    may_end: service.may_end(),
                    has_finished: document.memory.finished.contains(service.key),
                    is_stopped: document.memory.stopped.contains(service.key),
                    entrances: Entrances::of(service),
                },
            )
        });
        let storage = document.services().flat_map(|service| service.storage()).map(|storage| storage.name);
        Self { services: services.collect(), storage: storage.collect(), ..Self::named(document.name()) }
    }

    /// None if the text is not a note.
    pub fn read(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }

    /// The keys of the project's services.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.services.keys().map(String::as_str)
    }

    /// The text of its file.
    pub fn text(&self) -> String {
        serde_json::json!(self).to_string()
    }

    /// The projects that a host has.
    pub fn on_host(host: &Host) -> Vec<Self> {
        host.facts.surroundings.projects.notes.iter().filter_map(|text| Self::read(text)).collect()
    }

    /// The projects in the labels of a member, with no more than the names of their services.
    pub fn on_member(member: &Member) -> Vec<Self> {
        let note = |(key, services): (&str, &str)| {
            let name = key.strip_prefix(LABEL)?;
            let services = services.split_terminator(',').map(|word| {
                let service = NotedService {
                    replicas: 1,
                    is_stopped: word.ends_with(STOPPED),
                    ..NotedService::default()
                };
                (word.trim_end_matches(STOPPED).to_owned(), service)
            });
            Some(Self { services: services.collect(), ..Self::named(name) })
        };
        member.labels().pairs().filter_map(note).collect()
    }

    /// That of a project of which only the name is known.
    pub(crate) fn named(name: &str) -> Self {
        Self { version: VERSION, name: name.to_owned(), services: BTreeMap::new(), storage: BTreeSet::new() }
    }

    /// The value of that label.
    pub fn label(&self) -> String {
        let word = |(key, service): (&String, &NotedService)| {
            if service.is_stopped { format!("{key}{STOPPED}") } else { key.clone() }
        };
        Vec::from_iter(self.services.iter().map(word)).join(",")
    }

    /// The same with only these services.
    #[must_use]
    pub fn only(mut self, keys: &[String]) -> Self {
        self.services.retain(|key, _| keys.contains(key));
        self
    }

    /// How its services are, with these containers on its node.
    pub fn judge(&self, node: &NodeName, containers: &[ProjectContainer]) -> Vec<ProjectHealth> {
        // After `docker compose down`, all services start again.
        let is_down = containers.iter().all(|one| one.project != self.name)
            && self.services.values().any(|service| !service.has_finished && service.replicas > 0);
        let one = |(key, wanted): (&String, &NotedService)| {
            let own = Vec::from_iter(
                containers.iter().filter(|one| one.project == self.name && one.service == *key),
            );
            let is_pruned = wanted.has_finished && own.is_empty() && !is_down;
            let worst = own.iter().map(|one| (wanted.condition(one), words(one))).max();
            let (condition, reason) = match worst {
                None if is_pruned => (Condition::Finished, String::new()),
                _ if own.len() < wanted.replicas => {
                    (Condition::Stopped, format!("{node} lists no container for it"))
                }
                None => (Condition::Running, String::new()),
                Some((condition, _)) if condition <= Condition::Running => (condition, String::new()),
                Some((Condition::Starting, _)) => (Condition::Starting, "its container starts".to_owned()),
                Some((condition, status)) => (condition, format!("on {node}, {status}")),
            };
            let mut health = ServiceHealth {
                service: format!("{}_{key}", self.name),
                stack: Some(self.name.clone()),
                condition,
                running: if is_pruned {
                    wanted.replicas
                } else {
                    own.iter().filter(|one| wanted.condition(one) <= Condition::Running).count()
                },
                wanted: wanted.replicas,
                reason,
            };
            if wanted.is_stopped
                && own
                    .iter()
                    .all(|one| matches!(Activity::of(&one.status), Activity::Succeeded | Activity::Stopped))
            {
                health = on_purpose::resting(&health, on_purpose::STOPPED);
            }
            let paused = own.iter().filter(|one| one.is_paused).map(|one| format!("{:.12}", one.id));
            ProjectHealth {
                key: key.clone(),
                node: node.clone(),
                health,
                paused: paused.collect(),
                recent_restarts: own.iter().filter_map(|one| one.recent_restarts).max().unwrap_or_default(),
            }
        };
        self.services.iter().map(one).collect()
    }

    /// The same for a node that cannot be read.
    pub fn judge_unread(&self, node: &NodeName, reason: &str) -> Vec<ProjectHealth> {
        let mut all = self.judge(node, &[]);
        for one in all.iter_mut().filter(|one| !self.services[&one.key].is_stopped) {
            one.health.condition = Condition::Failed;
            reason.clone_into(&mut one.health.reason);
        }
        all
    }
}

impl NotedService {
    fn condition(&self, container: &ProjectContainer) -> Condition {
        match Activity::of(&container.status) {
            _ if container.is_paused => Condition::Failed,
            Activity::Runs | Activity::Starts if container.is_cut_off => Condition::Stopped,
            Activity::Runs => Condition::Running,
            Activity::Starts => Condition::Starting,
            Activity::Succeeded if self.may_end => Condition::Finished,
            Activity::Succeeded | Activity::Stopped => Condition::Stopped,
            Activity::Unhealthy | Activity::Restarts => Condition::Failed,
        }
    }
}

fn words(container: &ProjectContainer) -> String {
    if container.is_paused {
        return "its container is paused".to_owned();
    }
    if container.is_cut_off && Activity::of(&container.status) <= Activity::Starts {
        return "the container whose network it uses has restarted, and has cut it off".to_owned();
    }
    container.status.to_lowercase()
}

impl ProjectHealth {
    /// The error if it is not well.
    pub fn finding(&self) -> Finding {
        let finding = Finding::of_service(&self.health.service, self.health.summary(), self.help());
        if self.health.condition == Condition::Stopped {
            finding.then_run(NextCommand::up("starts it"))
        } else {
            finding
        }
    }

    /// The warning for a container that runs for a while between its crashes, and so looks well most of the time.
    pub fn crashes(&self) -> Option<Finding> {
        let Self { node, recent_restarts, .. } = self;
        let message = format!(
            "its container on {node} has ended {recent_restarts} times, most recently in the past two minutes"
        );
        let finding = Finding::of_service(&self.health.service, message, self.help());
        (*recent_restarts >= MANY_RESTARTS).then(|| finding.counted_as(Severity::Warning))
    }

    fn help(&self) -> String {
        if self.paused.is_empty() {
            format!("`skep stack logs {}` may show why", self.health.service)
        } else {
            format!("run `skep ssh {} docker unpause {}`", self.node, self.paused.join(" "))
        }
    }
}
