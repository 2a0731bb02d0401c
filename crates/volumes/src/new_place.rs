//! Chooses the node for a volume that does not exist yet. The service stays there, so this does the scheduler's work.

use serde_json::Value;
use skep_agent::backup::folders::labelled_volume;
use skep_docker::{Mount, Node, Service, Spec, Task, id};
use skep_stack::local_files::data_of;
use skep_stack::pins::{self, NewLabel};
use skep_stack::placement::eligible;
use skep_stack::tasks::{node_name, takes_tasks};

use super::Catalog;

/// The services that have to run where a volume is.
pub(super) fn followers<'s>(volume: &'s str, specs: &'s [Value]) -> impl Iterator<Item = &'s Value> {
    let follows = move |spec: &Value| {
        pins::is_single(Spec(spec))
            && !pins::runs_anywhere(Spec(spec))
            && data_of(spec).any(|own| own == volume)
    };
    specs.iter().filter(move |spec| pins::of(spec).contains(volume) || follows(spec))
}

/// Whether the constraints that are not about volumes let all these services run on a member.
pub(super) fn allows<'s>(member: Node<'_>, mut specs: impl Iterator<Item = &'s Value>) -> bool {
    specs.all(|spec| !eligible(&pins::untied(Spec(spec)), std::slice::from_ref(member.0)).is_empty())
}

/// The node that has the other volumes of its services. Else one on which they can start, with the fewest volumes.
pub(super) fn choose<'c>(
    volume: &str,
    specs: &[Value],
    catalog: &'c Catalog,
    chosen: &[NewLabel],
) -> Option<&'c Value> {
    let (swarm, users) = (&catalog.swarm, || followers(volume, specs));
    let has = |member: &Value, other: &str| {
        pins::place(member, other).is_some()
            || chosen.iter().any(|label| label.volume == other && label.node_id == id(member))
    };
    let others: Vec<_> = users().flat_map(|spec| data_of(spec).chain(pins::of(spec))).collect();
    let tasks = |member: &'c Value| {
        swarm.tasks.iter().filter(move |task| Task(task).is_on(Node(member)) && swarm.is_alive(task))
    };
    let obstacles = |member: &'c Value| {
        let is_there = |service: &&Value| tasks(member).any(|task| Service(service).has(Task(task)));
        let is_other = |there: &Spec<'_>| users().all(|own| Spec(own).name() != there.name());
        let there: Vec<_> =
            swarm.services.iter().filter(is_there).map(|one| Service(one).spec()).filter(is_other).collect();
        let planned = specs.iter().filter(|spec| {
            data_of(spec).any(|own| has(member, &own)) && swarm.service(Spec(spec).name()).is_none()
        });
        let there: Vec<_> = there.into_iter().chain(planned.map(Spec).filter(is_other)).collect();
        let reserved: u64 = there.iter().copied().chain(users().map(Spec)).map(Spec::reserved_memory).sum();
        let ports = users().flat_map(|own| Spec(own).ports()).filter(|port| port.on_host && port.is_fixed());
        let mut paths = users().flat_map(|own| Spec(own).mounts()).filter_map(Mount::path_of_node);
        usize::from(Node(member).memory().is_some_and(|memory| reserved > memory))
            + ports.filter(|port| there.iter().any(|other| other.ports().any(|own| own == *port))).count()
            + paths
                .by_ref()
                .filter(|path| {
                    !catalog.measures.contains_key(&(node_name(member).into(), catalog.data_name(path)))
                })
                .count()
    };
    let order = |member: &&'c Value| {
        let labels = Node(member).labels().pairs().filter_map(|(key, _)| labelled_volume(key)).count();
        let volumes = labels + chosen.iter().filter(|label| id(member) == label.node_id).count();
        let lacks_others = others.iter().filter(|other| !has(member, other)).count();
        (
            lacks_others,
            others.iter().any(|folder| catalog.layout.missing_disk(folder, node_name(member)).is_some()),
            !takes_tasks(member),
            obstacles(member),
            volumes,
            tasks(member).count(),
            node_name(member),
        )
    };
    let may_get_it = |member: &&Value| takes_tasks(member) || others.iter().any(|other| has(member, other));
    swarm.nodes.iter().filter(may_get_it).filter(|member| allows(Node(member), users())).min_by_key(order)
}
