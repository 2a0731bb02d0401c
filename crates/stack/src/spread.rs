//! Finds the services whose tasks would run on emptier nodes if they were started again.

use std::collections::BTreeMap;

use skep_docker::{Member, Service, Spec, Task};
use skep_plan::cluster::local_files::may_have_local_data;
use skep_plan::cluster::placement::may_start_on;

/// Numbers of tasks by node ID.
pub type Counts<'a> = BTreeMap<&'a str, usize>;

/// A service whose tasks are not spread evenly.
#[derive(Debug)]
pub struct Uneven<'a> {
    /// The service.
    pub service: &'a Service,
    /// Where its tasks run.
    pub now: Counts<'a>,
    /// Whether its tasks may have data on their nodes. They must stay there.
    pub has_local_data: bool,
}

/// Follows the scheduler: a new task goes to the node with the fewest tasks of its service, then with the fewest of all.
pub fn uneven<'a>(services: &[&'a Service], tasks: &'a [Task], nodes: &'a [Member]) -> Vec<Uneven<'a>> {
    let mut load = Counts::new();
    let mut places: BTreeMap<&str, Counts<'_>> = BTreeMap::new();
    for task in tasks.iter().filter(|task| task.should_run()) {
        let (service, Some(node)) = (task.service_id(), task.node_id()) else { continue };
        *load.entry(node).or_default() += 1;
        *places.entry(service).or_default().entry(node).or_default() += 1;
    }
    let one = |service: &&'a Service| {
        let spec = service.spec();
        if !is_free(spec) {
            return None;
        }
        let now = places.remove(service.id())?;
        let ids = may_start_on(spec, nodes).into_iter().map(Member::id);
        let mut own: Counts<'_> = ids.map(|id| (id, now.get(id).copied().unwrap_or_default())).collect();
        let mut after = load.clone();
        let moves = std::iter::from_fn(|| move_one(&mut own, &mut after)).count();
        let has_local_data = may_have_local_data(spec);
        if !has_local_data {
            load = after;
        }
        (moves > 0).then_some(Uneven { service, now, has_local_data })
    };
    services.iter().filter_map(one).collect()
}

/// Moves a task from the fullest node to the emptiest. None if that would make nothing more even.
fn move_one<'a>(own: &mut Counts<'a>, load: &mut Counts<'a>) -> Option<()> {
    let ranks = || own.iter().map(|(id, count)| (*count, load.get(id).copied().unwrap_or_default(), *id));
    let ((most, highest, from), (fewest, lowest, to)) = (ranks().max()?, ranks().min()?);
    if (most, highest) <= (fewest + 1, lowest + 1) {
        return None;
    }
    for counts in [own, load] {
        *counts.entry(from).or_default() -= 1;
        *counts.entry(to).or_default() += 1;
    }
    Some(())
}

/// Whether the scheduler places a service by numbers alone.
fn is_free(spec: &Spec) -> bool {
    spec.is_replicated() && !spec.has_preferences()
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use serde_json::json;

    use super::*;

    /// The uneven services. Each word of `places` is a service, and each digit the node of a task. Node 4 is drained.
    fn found(places: &str, mounts: &Value) -> Vec<(String, bool)> {
        let node = |id, availability| json!({"ID": id, "Spec": {"Availability": availability}, "Status": {"State": "ready"}});
        let nodes = [node("1", "active"), node("2", "active"), node("3", "active"), node("4", "drain")]
            .map(Member::from);
        let spec = json!({"Mode": {"Replicated": {}}, "TaskTemplate": {"ContainerSpec": {"Mounts": mounts}}});
        let (mut services, mut tasks) = (Vec::new(), Vec::new());
        for (id, on) in ('a'..).zip(places.split(' ')) {
            services.push(json!({"ID": id, "Spec": spec}).into());
            tasks.extend(
                on.chars()
                    .map(|node| json!({"ServiceID": id, "NodeID": node, "DesiredState": "running"}).into()),
            );
        }
        let uneven = uneven(&services.iter().collect::<Vec<_>>(), &tasks, &nodes);
        uneven.iter().map(|one| (one.service.id().to_owned(), one.has_local_data)).collect()
    }

    #[test]
    fn only_as_many_services_restart_as_it_takes() {
        for (places, moved) in [
            ("111", "a"),
            ("123", ""),
            ("1123", ""),
            ("1", ""),
            ("1 1 1", "ab"),
            ("12 12 12", "ab"),
            ("1 2 3 1", ""),
        ] {
            assert_eq!(
                found(places, &json!([])).into_iter().map(|(id, _)| id).collect::<String>(),
                moved,
                "{places}"
            );
        }
    }

    #[test]
    fn tasks_stay_with_their_data() {
        for (mount, stays) in [
            (json!({"Type": "volume"}), true),
            (json!({"Type": "bind"}), true),
            (json!({"Type": "bind", "ReadOnly": true}), false),
            (
                json!({"Type": "volume", "VolumeOptions": {"DriverConfig": {"Options": {"type": "nfs"}}}}),
                false,
            ),
        ] {
            assert_eq!(found("11", &json!([mount])), [("a".to_owned(), stays)]);
        }
    }
}
