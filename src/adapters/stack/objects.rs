//! Adapters that read one object.

/// Compares the wanted specification of a service with the running one.
pub mod compare {
    use std::collections::BTreeMap;

    use serde_json::Value;
    use skep_docker::Spec;
    use skep_stack::compare as inner;
    pub use skep_stack::compare::*;

    /// Compares two specifications. `names` are the names of networks by their IDs.
    pub fn compare_services(running: &Value, wanted: &Value, names: &BTreeMap<String, String>) -> Difference {
        inner::compare_services(Spec::of(running), Spec::of(wanted), names)
    }
}

/// The images of `skep image push`.
pub mod pushed {

    use serde_json::Value;
    use skep_stack::pushed as inner;
    pub use skep_stack::pushed::*;

    use crate::adapters::stack::plan::Observed;

    /// All such images.
    pub fn all(swarm: &Observed) -> Vec<Pushed> {
        inner::all(&swarm.into())
    }

    /// The config and the image for a name as users write it.
    pub fn find<'s>(swarm: &'s Observed, name: &str) -> Option<(&'s Value, Pushed)> {
        let snapshot = swarm.into();
        let (config, pushed) = inner::find(&snapshot, name)?;
        Some((swarm.configs.iter().find(|raw| *raw == config.json())?, pushed))
    }
}

/// Reads tasks, services and nodes as a manager reports them.
pub mod tasks {

    use serde_json::Value;
    use skep_docker::{Labels, Member, NODE_LABEL, Spec, Task};
    use skep_stack::tasks as inner;
    pub use skep_stack::tasks::*;

    use crate::adapters::json::typed;

    pub use skep_docker::{duration, text, time};

    /// The name of a service, config or secret.
    pub fn name(object: &Value) -> &str {
        text(&object["Spec"]["Name"])
    }

    /// The name of a node in the inventory.
    pub fn inventory_name(node: &Value) -> Option<&str> {
        Labels::of(node).get(NODE_LABEL)
    }

    /// The same, or else its host name.
    pub fn node_name(node: &Value) -> &str {
        inventory_name(node).unwrap_or(text(&node["Description"]["Hostname"]))
    }

    /// The state of a task, such as `running`.
    pub fn state(task: &Value) -> &str {
        text(&task["Status"]["State"])
    }

    /// Whether the managers have given a node up.
    pub fn is_down(node: &Value) -> bool {
        typed::<Member>(node).is_down()
    }

    /// Whether a node gets new tasks.
    pub fn takes_tasks(node: &Value) -> bool {
        typed::<Member>(node).takes_tasks()
    }

    /// Whether a specification is that of a job.
    pub fn is_job(spec: &Value) -> bool {
        Spec::of(spec).is_job()
    }

    /// Whether a specification asks for one task on each node.
    pub fn is_global(spec: &Value) -> bool {
        Spec::of(spec).is_global()
    }

    /// Whether a task will never run again.
    pub fn has_ended(task: &Value) -> bool {
        typed::<Task>(task).has_ended()
    }

    /// Whether the swarm wants a task to run, now or after a delay.
    pub fn should_run(task: &Value) -> bool {
        typed::<Task>(task).should_run()
    }

    /// The name of a task for people: `web_app.2`.
    pub fn task_name(service: &str, task: &Value) -> String {
        inner::task_name(service, &typed(task))
    }

    /// Why a task does not run.
    pub fn cause(task: &Value) -> String {
        inner::cause(&typed(task))
    }
}

/// Tries the NFS volumes of a stack on a node.
pub mod trial {
    use std::collections::BTreeSet;

    use serde_json::Value;
    use skep_docker::{Spec, VolumeOptions};
    use skep_stack::trial as inner;
    pub use skep_stack::trial::*;

    /// The NFS volumes of a service.
    pub fn volumes(spec: &Value) -> BTreeSet<Volume> {
        inner::volumes(Spec::of(spec))
    }

    /// Whether an existing volume has these options.
    pub fn is_same(volume: &Volume, was: &Value) -> bool {
        inner::is_same(volume, VolumeOptions(was))
    }
}
