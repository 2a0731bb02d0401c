//! Decides which stacks keep their order, and which may be deployed together.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use skep_docker::{Member, Mount, MountKind, Spec, SwarmSnapshot, Task, TaskState, of_stack};
use skep_plan::cluster::Cause;
use skep_plan::cluster::local_files::data_of;

use crate::convert::Stack;
use crate::image::Image;
use crate::plan::StackPlan;

/// A task that has not started after this time no longer holds other stacks up.
pub const STARTING: Duration = Duration::from_secs(30);
/// How many tasks may be starting on a node for each of its processors, before the next stack waits.
const STARTS_PER_PROCESSOR: u64 = 2;

/// What a stack has or uses, before or after its deployment.
#[derive(Debug, Default)]
pub struct Claims {
    things: BTreeSet<Thing>,
    /// Its volumes and folders.
    data: BTreeSet<PathBuf>,
    /// The ports of the registries of its images.
    registries: BTreeSet<u64>,
    /// No node can pull while the home's name server is down.
    has_name_server: bool,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Thing {
    Network(String),
    /// A floating address follows its port.
    Port(u64),
    /// A config or secret.
    File(String),
    /// What one task gives up for its update, another stack could take.
    Reservation,
}

impl Claims {
    /// `was` is the earlier name of the stack.
    pub fn of(stack: &Stack, was: Option<&str>, swarm: &SwarmSnapshot) -> Self {
        let mut claims = Self::default();
        claims.things.extend(stack.networks.iter().map(|network| Thing::Network(network.name.clone())));
        claims
            .things
            .extend(stack.configs.iter().chain(&stack.secrets).map(|file| Thing::File(file.name.clone())));
        for service in &stack.services {
            claims.add(service.spec());
            let registry = Image::read(&service.image).registry;
            claims
                .registries
                .extend(registry.rsplit_once(':').and_then(|(_, port)| port.parse::<u64>().ok()));
        }
        for running in was.into_iter().chain([&*stack.name]).flat_map(|name| of_stack(&swarm.services, name))
        {
            claims.add(running.spec());
            let ids = Vec::from_iter(running.spec().template().networks());
            let networks = swarm.networks.iter().filter(|network| ids.contains(&network.id()));
            claims.things.extend(networks.map(|network| Thing::Network(network.name().to_owned())));
        }
        claims
    }

    fn add(&mut self, spec: &Spec) {
        self.things.extend(spec.ports().filter(|port| port.is_fixed()).map(|port| Thing::Port(port.number)));
        self.things.extend((!spec.reservations().is_empty()).then_some(Thing::Reservation));
        let volumes =
            spec.mounts().filter(|mount| mount.kind() == MountKind::Volume).filter_map(Mount::source);
        self.data.extend(volumes.map(PathBuf::from).chain(data_of(spec).map(PathBuf::from)));
        self.has_name_server |= spec.is_name_server();
    }

    /// Whether the later of two stacks has to wait for the end of the earlier one.
    pub fn meet(&self, other: &Self) -> bool {
        !self.things.is_disjoint(&other.things) || self.rely_on(other) || other.rely_on(self)
    }

    fn rely_on(&self, other: &Self) -> bool {
        other.has_name_server
            || self.registries.iter().any(|port| other.things.contains(&Thing::Port(*port)))
            || self.data.iter().any(|own| other.data.iter().any(|outer| own.starts_with(outer)))
    }
}

/// Whether a plan misses something that earlier stacks may still bring, such as a registry behind their proxy.
pub fn may_lack_others(stack: &Stack, plan: &StackPlan) -> bool {
    let has_registry =
        stack.services.iter().any(|it| !Image::read(&it.image).registry.starts_with("localhost"));
    !plan.problems.is_empty() || (has_registry && plan.warnings.iter().any(|it| it.cause == Cause::Registry))
}

/// Whether a node has as many starts as it should have at once.
pub fn is_swamped(swarm: &SwarmSnapshot) -> bool {
    let starts = |task: &&Task| {
        let is_young = swarm.at.duration_since(task.created()).unsigned_abs() < STARTING;
        is_young && swarm.is_alive(task) && task.state() != TaskState::Running
    };
    let is_busy = |member: &Member| {
        let billionths =
            member.resources().and_then(|has| has.get("processors").copied()).unwrap_or_default();
        let most = STARTS_PER_PROCESSOR * (billionths / 1_000_000_000).max(1);
        swarm.tasks.iter().filter(|task| task.is_on(member)).filter(starts).count() as u64 >= most
    };
    swarm.members.iter().any(is_busy)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::convert::convert;
    use crate::load::Project;

    fn claims(name: &str, keys: &str) -> Claims {
        let image = if keys.contains("image") { "" } else { "image: app, " };
        let text = format!(
            "services: {{app: {{{image}{keys}}}}}\nnetworks: {{proxy: {{external: true}}}}\nvolumes: {{own: , both: {{name: both}}}}"
        );
        Claims::of(&convert(&Project::of_text(&text, [].into()), name).0, None, &SwarmSnapshot::default())
    }

    #[test]
    fn only_stacks_that_share_something_keep_their_order() {
        let reserves = "deploy: {resources: {reservations: {memory: 1G}}}";
        let of_host = "volumes: ['/etc/localtime:/etc/localtime:ro', '/var/run/docker.sock:/s']";
        for (one, other, meet) in [
            ("volumes: ['own:/d'], ports: ['81:80']", "volumes: ['own:/d'], ports: ['82:80']", false),
            ("volumes: ['/srv/a:/d']", "volumes: ['/srv/ab:/d']", false),
            (of_host, of_host, false),
            ("volumes: ['/srv/a:/d']", "volumes: ['/srv/a/b:/d:ro']", true),
            ("volumes: ['both:/d']", "volumes: ['both:/d']", true),
            ("networks: [proxy]", "networks: [proxy]", true),
            ("ports: ['81:80']", "ports: ['81:90']", true),
            ("ports: ['5000:5000']", "image: 'localhost:5000/app'", true),
            ("ports: ['53:53/udp']", "init: true", true),
            (reserves, reserves, true),
        ] {
            assert_eq!(claims("a", one).meet(&claims("b", other)), meet, "{one}, {other}");
        }
    }

    #[test]
    fn only_young_starts_swamp_a_node() {
        let with = |count, state: &str, created: &str| {
            let task = json!({"NodeID": "a", "CreatedAt": created, "Status": {"State": state}});
            let member = json!({"ID": "a", "Status": {"State": "ready"}, "Description": {"Resources": {"NanoCPUs": 2_000_000_000}}});
            let at = "2027-01-01T00:01:00Z".parse().unwrap();
            is_swamped(&SwarmSnapshot {
                tasks: vec![task.into(); count],
                members: vec![member.into()],
                at,
                ..SwarmSnapshot::default()
            })
        };
        assert!(with(4, "starting", "2027-01-01T00:00:50Z"));
        assert!(!with(3, "starting", "2027-01-01T00:00:50Z"));
        assert!(!with(4, "running", "2027-01-01T00:00:50Z"));
        assert!(!with(4, "starting", "2027-01-01T00:00:10Z"));
    }
}
