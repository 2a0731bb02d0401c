//! Writes the section `deploy` of a service.

use serde_json::Value;

use super::Writer;
use super::values::{duration, items, processors, same, size, unless};
use crate::document::Part;

impl Writer<'_> {
    pub(super) fn deploy(&mut self, key: &str, usual: &Value) -> Part {
        let (mode, task) = (&usual["Mode"], &usual["TaskTemplate"]);
        let (mode, replicas) = match mode.get("ReplicatedJob") {
            Some(numbers) => {
                (Part::text("replicated-job"), items(numbers).last().map(same).unwrap_or_default())
            }
            None => {
                (same(mode.get("Global").unwrap_or(&mode["GlobalJob"])), unless(&mode["Replicated"][0], 1))
            }
        };
        Part::map([
            ("mode", mode),
            ("replicas", replicas),
            ("endpoint_mode", same(&usual["EndpointSpec"]["Mode"])),
            ("placement", placement(&task["Placement"])),
            ("resources", resources(&task["Resources"])),
            ("restart_policy", restart(&task["RestartPolicy"])),
            ("update_config", update(&usual["UpdateConfig"])),
            ("rollback_config", update(&usual["RollbackConfig"])),
            ("labels", self.variables.mapping(key, &usual["Labels"])),
        ])
    }
}

fn placement(placement: &Value) -> Part {
    let spread = |one: &Value| Part::map([("spread", same(&one["Spread"]["SpreadDescriptor"]))]);
    Part::map([
        ("constraints", same(&placement["Constraints"])),
        ("preferences", Part::list(items(&placement["Preferences"]).map(spread))),
        ("max_replicas_per_node", same(&placement["MaxReplicas"])),
    ])
}

fn resources(resources: &Value) -> Part {
    let generic = |one: &Value| {
        let spec = &one["DiscreteResourceSpec"];
        Part::map([(
            "discrete_resource_spec",
            Part::map([("kind", same(&spec["Kind"])), ("value", same(&spec["Value"]))]),
        )])
    };
    let amounts = |part: &Value| {
        Part::map([
            ("cpus", processors(&part["NanoCPUs"])),
            ("memory", size(&part["MemoryBytes"])),
            ("pids", same(&part["Pids"])),
            ("generic_resources", Part::list(items(&part["GenericResources"]).map(generic))),
        ])
    };
    Part::map([
        ("limits", amounts(&resources["Limits"])),
        ("reservations", amounts(&resources["Reservations"])),
    ])
}

fn restart(policy: &Value) -> Part {
    Part::map([
        ("condition", same(&policy["Condition"])),
        ("delay", duration(&policy["Delay"])),
        ("max_attempts", same(&policy["MaxAttempts"])),
        ("window", duration(&policy["Window"])),
    ])
}

fn update(config: &Value) -> Part {
    Part::map([
        ("parallelism", same(&config["Parallelism"])),
        ("delay", duration(&config["Delay"])),
        ("order", same(&config["Order"])),
        ("failure_action", same(&config["FailureAction"])),
        ("monitor", duration(&config["Monitor"])),
        ("max_failure_ratio", same(&config["MaxFailureRatio"])),
    ])
}
