//! The numbers for Prometheus. What could not be read has no sample.

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, text};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;
use skep_agent::backup::Snapshot;
use skep_docker::SwarmSnapshot;
use skep_inventory::model::NodeName;
use skep_plan::checks::shares::ShareState;
use skep_plan::cluster::health::Health;
use skep_stack::health::Condition;
use skep_stack::jobs::{Ending, Job};
use skep_stack::ledger::Ledger;

use crate::report::Status;

/// The last backup of each volume of each node. None if all have failed.
pub type Backups = BTreeMap<(NodeName, String), Option<Snapshot>>;

/// What one check of the cluster has found.
pub struct Reading<'a> {
    /// Its time.
    pub at: Timestamp,
    /// What `skep status` shows.
    pub status: &'a Status,
    /// None if no manager has answered.
    pub swarm: Option<&'a SwarmSnapshot>,
    /// None without `skep serve`.
    pub ledger: Option<&'a Ledger>,
    /// Those of the nodes that have answered.
    pub backups: &'a Backups,
    /// The shares that those nodes serve or mount.
    pub shares: &'a [ShareState],
}

/// A name without its prefix, and a description.
type Gauge = (&'static str, &'static str);

const READ_AT: Gauge = ("reading_timestamp_seconds", "When skep has read the cluster.");
const SWARM_UP: Gauge = ("swarm_up", "Whether a manager has listed the services.");
const FINDINGS: Gauge = ("findings", "The errors and warnings of the status.");
const SPARE_MANAGERS: Gauge = ("spare_managers", "How many more managers may fail.");
const NODE_UP: Gauge = ("node_up", "Whether the node is a ready member of the swarm.");
const NODE_INFO: Gauge = ("node_info", "The role, the availability and the state of a member.");
const NODE_ERRORS: Gauge =
    ("node_errors", "The errors of the status that are about the node, such as a failing disk.");
const WANTED: Gauge = ("service_wanted_tasks", "How many tasks should run.");
const RUNNING: Gauge = ("service_running_tasks", "How many tasks run on nodes that are up.");
const SHARE_UP: Gauge = ("share_up", "Whether the share answers all nodes that mount it.");
const HANGING: Gauge = ("share_hanging_service", "A service that hangs on the share.");
const BACKED_UP: Gauge = ("volume_backup_timestamp_seconds", "The time of the last backup, or 0.");
const FREEZE: Gauge =
    ("volume_backup_freeze_seconds", "How long containers were frozen for the last backup.");
const CARRIERS: Gauge = ("floating_address_holders", "How many nodes hold the address.");
const CARRIER: Gauge = ("floating_address_info", "A node that holds the address.");
const DEPLOYED: Gauge = ("deployment_timestamp_seconds", "When the last change of a service began.");
const DEPLOYMENT_OK: Gauge = ("deployment_success", "0 if that change was rolled back or has stopped.");
const COMMITTED: Gauge = ("commit_timestamp_seconds", "When the last commit was tried.");
const COMMIT_OK: Gauge = ("commit_success", "Whether the last commit is what runs.");
const JOB_ENDED: Gauge = ("job_last_run_timestamp_seconds", "When the last run has ended.");
const JOB_DURATION: Gauge = ("job_last_run_duration_seconds", "How long the last run has taken.");
const JOB_OK: Gauge = ("job_last_run_success", "Whether the last run has succeeded.");
const JOB_SUCCEEDED: Gauge = ("job_last_success_timestamp_seconds", "When the last good run has ended.");
const JOB_DUE: Gauge = ("job_next_run_timestamp_seconds", "When the next run is due.");

type Labels = Vec<(&'static str, String)>;

#[derive(Debug, Default)]
struct Gauges(BTreeMap<Gauge, BTreeMap<Labels, f64>>);

impl Reading<'_> {
    /// The answer to `/metrics`.
    pub fn metrics(&self) -> String {
        let mut gauges = Gauges::default();
        gauges.set(READ_AT, &[], seconds(self.at));
        gauges.set(SWARM_UP, &[], self.swarm.is_some());
        gauges.add_status(self.status);
        gauges.add_backups(self.backups);
        gauges.add_shares(self.shares);
        if let Some(swarm) = self.swarm {
            gauges.add_nodes(&self.status.health);
            gauges.add_deployments(swarm, self.ledger);
            Job::all(swarm).for_each(|job| gauges.add_job(&job));
        }
        let mut registry = Registry::with_prefix("skep");
        registry.register_collector(Box::new(gauges));
        let mut answer = String::new();
        text::encode(&mut answer, &registry).expect("a string takes any text");
        answer
    }
}

impl Gauges {
    fn set(&mut self, gauge: Gauge, labels: &[(&'static str, &str)], value: impl Into<f64>) {
        let labels = labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        self.0.entry(gauge).or_default().insert(labels, value.into());
    }

    fn add_status(&mut self, status: &Status) {
        self.set(FINDINGS, &[("severity", "error")], status.findings.len() as f64);
        self.set(FINDINGS, &[("severity", "warning")], status.warnings.len() as f64);
        let members = status.health.nodes.iter().filter_map(|member| member.name.as_ref());
        for node in members.chain(status.health.missing.iter().map(|node| &node.name)) {
            let errors = status.findings.iter().filter(|error| error.nodes.contains(node));
            self.set(NODE_ERRORS, &[("node", &node.0)], errors.count() as f64);
        }
        for health in &status.services {
            let labels =
                [("stack", health.stack.as_deref().unwrap_or_default()), ("service", &health.service)];
            let has_finished = health.condition == Condition::Finished;
            for (gauge, tasks) in [(WANTED, health.wanted), (RUNNING, health.running)] {
                self.set(gauge, &labels, if has_finished { 0.0 } else { tasks as f64 });
            }
        }
        for (address, carriers) in &status.floating {
            let address = &address.to_string();
            self.set(CARRIERS, &[("address", address)], carriers.len() as f64);
            for node in carriers {
                self.set(CARRIER, &[("address", address), ("node", &node.0)], 1);
            }
        }
    }

    fn add_nodes(&mut self, health: &Health) {
        self.set(SPARE_MANAGERS, &[], health.tolerance as f64);
        for node in &health.missing {
            self.set(NODE_UP, &[("node", &node.name.0)], 0);
        }
        // A node that has joined again may have an old entry of the same name.
        let mut members = Vec::from_iter(&health.nodes);
        members.sort_by_key(|node| node.is_up());
        for node in members {
            let name = node.name.as_ref().map_or(&node.hostname, |name| &name.0);
            let role = &node.role.to_string();
            self.set(NODE_UP, &[("node", name)], node.is_up());
            self.set(
                NODE_INFO,
                &[
                    ("node", name),
                    ("role", role),
                    ("availability", node.availability.as_str()),
                    ("state", node.state.as_str()),
                ],
                1,
            );
        }
    }

    fn add_shares(&mut self, shares: &[ShareState]) {
        for share in shares {
            self.set(SHARE_UP, &[("share", &share.source)], share.works());
            for service in &share.hanging {
                self.set(HANGING, &[("share", &share.source), ("service", service)], 1);
            }
        }
    }

    fn add_backups(&mut self, backups: &Backups) {
        for ((node, volume), backup) in backups {
            let labels = [("node", &*node.0), ("volume", volume)];
            self.set(BACKED_UP, &labels, backup.as_ref().map_or(0, |backup| backup.time) as f64);
            if let Some(backup) = backup {
                self.set(FREEZE, &labels, backup.frozen as f64 / 1000.0);
            }
        }
    }

    fn add_deployments(&mut self, swarm: &SwarmSnapshot, ledger: Option<&Ledger>) {
        if let Some(last) = skep_watch::deployments(swarm).first() {
            self.set(DEPLOYED, &[], seconds(last.at));
            self.set(DEPLOYMENT_OK, &[], last.condition < Condition::Stopped);
        }
        if let Some((commit, (_, runs))) =
            ledger.and_then(|ledger| ledger.commit.as_ref().zip(ledger.outcome(swarm)))
        {
            self.set(COMMITTED, &[], seconds(commit.at));
            self.set(COMMIT_OK, &[], runs);
        }
    }

    fn add_job(&mut self, job: &Job<'_>) {
        let labels =
            [("stack", job.service.labels().stack().unwrap_or_default()), ("service", job.service.name())];
        if let Some(last) = &job.record.last {
            self.set(JOB_ENDED, &labels, seconds(last.ended));
            if last.ended > last.began {
                self.set(JOB_DURATION, &labels, last.ended.duration_since(last.began).as_secs_f64());
            }
            self.set(JOB_OK, &labels, last.ending == Ending::Succeeded);
        }
        if let Some(succeeded) = job.record.succeeded {
            self.set(JOB_SUCCEEDED, &labels, seconds(succeeded));
        }
        if let Some(due) = job.due() {
            self.set(JOB_DUE, &labels, seconds(due));
        }
    }
}

impl Collector for Gauges {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for ((name, help), samples) in &self.0 {
            let mut gauge = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (labels, value) in samples {
                if labels.is_empty() {
                    gauge.encode_gauge(value)?;
                } else {
                    gauge.encode_family(labels)?.encode_gauge(value)?;
                }
            }
        }
        Ok(())
    }
}

fn seconds(time: Timestamp) -> f64 {
    time.as_second() as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_and_an_unread_swarm_has_no_nodes() {
        let backup = Snapshot { time: 1_800_000_000, frozen: 1500, ..Snapshot::default() };
        let backups = [(("n1".into(), "/srv/a\"} 1\n\\".to_owned()), Some(backup))].into();
        let status = Status::new(
            Health::of(&skep_world::World::new("home").manager("n1").view()),
            BTreeMap::new(),
            Vec::new(),
        );
        let text = Reading {
            shares: &[],
            at: Timestamp::UNIX_EPOCH,
            status: &status,
            swarm: None,
            ledger: None,
            backups: &backups,
        }
        .metrics();
        assert_eq!(
            Vec::from_iter(text.lines().filter(|line| !line.starts_with('#'))),
            [
                r#"skep_findings{severity="error"} 0.0"#,
                r#"skep_findings{severity="warning"} 0.0"#,
                r#"skep_node_errors{node="n1"} 0.0"#,
                "skep_reading_timestamp_seconds 0.0",
                "skep_swarm_up 0.0",
                r#"skep_volume_backup_freeze_seconds{node="n1",volume="/srv/a\"} 1\n\\"} 1.5"#,
                r#"skep_volume_backup_timestamp_seconds{node="n1",volume="/srv/a\"} 1\n\\"} 1800000000.0"#,
            ]
        );
    }
}
