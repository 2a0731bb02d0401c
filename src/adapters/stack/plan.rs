//! Plans how to make a swarm match the files of a stack.

use std::collections::BTreeMap;

use serde_json::Value;
use skep_docker::{Labels, Service, Spec};
pub use skep_stack::adapters::Observed;
use skep_stack::convert::Stack;
use skep_stack::plan as inner;
pub use skep_stack::plan::*;

use crate::adapters::json::{all_typed, typed};

/// A service to create or change.
#[derive(Debug, Clone, Default)]
pub struct ServiceChange {
    /// Its name in the files.
    pub key: String,
    /// The new specification. Its configs and secrets have no IDs yet.
    pub spec: Value,
    /// The service as the swarm has it, if it exists.
    pub running: Option<Value>,
    /// Whether the change replaces tasks.
    pub restarts: bool,
    /// The services that have to give up ports for this one.
    pub takes_ports_of: Vec<String>,
    /// Whether the running service is removed first.
    pub replace: bool,
    /// The image as written in the file.
    pub image: String,
}

impl ServiceChange {
    /// Its name in the swarm.
    pub fn name(&self) -> &str {
        Spec::of(&self.spec).name()
    }

    /// Whether it publishes a port that another service has, in any mode.
    pub fn needs_a_port_of(&self, other: &Value) -> bool {
        inner::ServiceChange::from(self).needs_a_port_of(&typed(other))
    }
}

/// A plan with the data that the deployment needs.
#[derive(Debug, Clone, Default)]
pub struct Planned {
    /// The plan as users see it.
    pub shown: StackPlan,
    /// Services to create and change. Each comes after the services that it depends on.
    pub work: Vec<ServiceChange>,
    /// Services to remove.
    pub remove: Vec<Value>,
    /// Services to wait for, although they do not change.
    pub unsettled: Vec<Value>,
}

/// Makes the plan.
pub fn plan(
    stack: &Stack,
    observed: &Observed,
    images: &Images,
    versions: &Versions,
    options: &Options,
) -> Planned {
    let inner::Planned { shown, work, remove, unsettled } =
        inner::plan(stack, &observed.into(), images, versions, options);
    Planned {
        shown,
        work: work.into_iter().map(raw_change).collect(),
        remove: remove.iter().map(raw).collect(),
        unsettled: unsettled.iter().map(raw).collect(),
    }
}

/// The names of networks by their IDs.
pub fn network_names(observed: &Observed) -> BTreeMap<String, String> {
    inner::network_names(&observed.into())
}

/// The items of a list that belong to a stack.
pub fn of_stack<'v>(list: &'v [Value], stack: &str) -> impl Iterator<Item = &'v Value> {
    let stack = stack.to_owned();
    list.iter().filter(move |object| Labels::of(object).stack() == Some(&stack))
}

fn raw(service: &Service) -> Value {
    service.json().clone()
}

fn raw_change(change: inner::ServiceChange) -> ServiceChange {
    let inner::ServiceChange { key, spec, running, restarts, takes_ports_of, replace, image } = change;
    ServiceChange {
        key,
        spec: spec.json().clone(),
        running: running.as_ref().map(raw),
        restarts,
        takes_ports_of,
        replace,
        image,
    }
}

pub(super) fn typed_work(work: &[ServiceChange]) -> Vec<inner::ServiceChange> {
    work.iter().map(inner::ServiceChange::from).collect()
}

impl From<&ServiceChange> for inner::ServiceChange {
    fn from(change: &ServiceChange) -> Self {
        let ServiceChange { key, spec, running, restarts, takes_ports_of, replace, image } = change.clone();
        Self {
            key,
            spec: spec.into(),
            running: running.map(Service::from),
            restarts,
            takes_ports_of,
            replace,
            image,
        }
    }
}

impl From<&Planned> for inner::Planned {
    fn from(Planned { shown, work, remove, unsettled }: &Planned) -> Self {
        Self {
            shown: shown.clone(),
            work: typed_work(work),
            remove: all_typed(remove),
            unsettled: all_typed(unsettled),
        }
    }
}
