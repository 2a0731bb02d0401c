//! Adapters for services that run.

/// Where people reach a service.
pub mod addresses {
    use std::net::IpAddr;

    use serde_json::Value;
    use skep_stack::addresses as inner;
    pub use skep_stack::addresses::*;

    use crate::adapters::json::typed;
    use crate::adapters::stack::plan::Observed;

    /// The addresses of a service, with one node for each port.
    pub fn of(service: &Value, observed: &Observed) -> Vec<String> {
        inner::of(&typed(service), &observed.into())
    }

    /// The IP address of a node.
    pub fn of_node(node: &Value) -> Option<IpAddr> {
        inner::of_node(&typed(node))
    }
}

/// Decides when waiting for a service is over.
pub mod converge {
    use std::time::Duration;

    use serde_json::Value;
    use skep_docker::Spec;
    use skep_stack::converge as inner;
    pub use skep_stack::converge::*;

    use crate::adapters::json::typed;
    use crate::adapters::stack::plan::Observed;

    /// Watches one service.
    #[derive(Debug, Clone, Default)]
    pub struct ServiceWatcher {
        /// Whether another service waits for its end.
        pub must_finish: bool,
        spec: Spec,
        inner: inner::ServiceWatcher,
    }

    impl ServiceWatcher {
        /// Watches a service. `spec` is its specification as the engine stored it.
        pub fn new(spec: Value, sent: Sent) -> Self {
            Self {
                must_finish: false,
                spec: spec.clone().into(),
                inner: inner::ServiceWatcher::new(spec.into(), sent),
            }
        }

        /// Watches a service that gets new tasks without an update.
        pub fn for_new_tasks(spec: Value) -> Self {
            Self {
                must_finish: false,
                spec: spec.clone().into(),
                inner: inner::ServiceWatcher::for_new_tasks(spec.into()),
            }
        }

        /// Whether it watches this specification.
        pub fn is_for(&self, spec: &Spec) -> bool {
            self.spec == *spec
        }

        /// Returns the state of the service. `now` is the time since the wait began.
        pub fn look(&mut self, service: &Value, observed: &Observed, now: Duration) -> State {
            self.inner.must_finish = self.must_finish;
            self.inner.look(&typed(service), &observed.into(), now)
        }
    }
}

/// Finds the services whose tasks would run on emptier nodes if they were started again.
pub mod spread {

    use serde_json::Value;
    use skep_docker::{Service, id};
    use skep_stack::spread as inner;
    pub use skep_stack::spread::*;

    use crate::adapters::json::{all_typed, typed};

    /// A service whose tasks are not spread evenly.
    #[derive(Debug)]
    pub struct Uneven<'a> {
        /// The service.
        pub service: &'a Value,
        /// Where its tasks run.
        pub now: Counts<'a>,
        /// Whether its tasks may have data on their nodes. They must stay there.
        pub has_local_data: bool,
    }

    /// Follows the scheduler.
    pub fn uneven<'a>(services: &[&'a Value], tasks: &'a [Value], nodes: &'a [Value]) -> Vec<Uneven<'a>> {
        let typed_services: Vec<Service> = services.iter().map(|service| typed(service)).collect();
        let typed_tasks = all_typed(tasks);
        let members = all_typed(nodes);
        let node_ids = || tasks.iter().filter_map(|task| task["NodeID"].as_str());
        let raw = |found: inner::Uneven<'_>| {
            Some(Uneven {
                service: services.iter().find(|service| id(service) == found.service.id())?,
                now: node_ids().filter_map(|node| Some((node, *found.now.get(node)?))).collect(),
                has_local_data: found.has_local_data,
            })
        };
        inner::uneven(&Vec::from_iter(&typed_services), &typed_tasks, &members)
            .into_iter()
            .filter_map(raw)
            .collect()
    }
}

/// What has happened to a service lately.
pub mod troubles {

    use jiff::Timestamp;
    use serde_json::Value;
    use skep_stack::health::ServiceHealth;
    use skep_stack::troubles as inner;

    use crate::adapters::json::typed;
    use crate::adapters::stack::plan::Observed;

    /// A service at one moment, with its recent past.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct Troubles {
        /// How it is.
        pub health: ServiceHealth,
        /// How many tasks of an earlier specification run.
        pub old: usize,
        /// The nodes that went down with some of its tasks.
        pub lost_nodes: Vec<String>,
        /// How often its worst replica has failed in the last ten minutes, and why it did last.
        pub failures: Option<(usize, String)>,
        /// When the swarm took its last update back by itself, and why.
        pub rolled_back: Option<(Timestamp, String)>,
        /// Whether the swarm is updating it, or taking an update back.
        pub is_updating: bool,
        /// When it was last changed, or got a new task.
        pub changed: Timestamp,
    }

    impl Troubles {
        /// Those of one service.
        pub fn of(service: &Value, observed: &Observed) -> Self {
            let inner::Troubles { assessment, old, lost_nodes, failures, rolled_back, is_updating, changed } =
                inner::Troubles::of(&typed(service), &observed.into());
            Self { health: assessment.health, old, lost_nodes, failures, rolled_back, is_updating, changed }
        }
    }
}
