//! Chooses the node for a volume that does not exist yet. The service stays there, so this does the scheduler's work.

use skep_agent::backup::folders::labelled_volume;
use skep_docker::{Member, Mount, Service, Spec};
use skep_stack::local_files::data_of;
use skep_stack::pins::{self, NewLabel};
use skep_stack::placement::eligible;

use super::Catalog;

/// The services that have to run where a volume is.
pub(super) fn followers<'s>(volume: &'s str, specs: &'s [Spec]) -> impl Iterator<Item = &'s Spec> {
    let follows = move |spec: &Spec| pins::needs_its_files(spec) && data_of(spec).any(|own| own == volume);
    specs.iter().filter(move |spec| pins::of(spec).contains(volume) || follows(spec))
}

/// Whether the constraints that are not about volumes let all these services run on a member.
pub(super) fn allows<'s>(member: &Member, mut specs: impl Iterator<Item = &'s Spec>) -> bool {
    specs.all(|spec| !eligible(&pins::unpinned(spec), std::slice::from_ref(member)).is_empty())
}

/// The node that has the other volumes of its services. Else one on which they can start, with the fewest volumes.
pub(super) fn choose<'c>(
    volume: &str,
    specs: &[Spec],
    catalog: &'c Catalog,
    chosen: &[NewLabel],
) -> Option<&'c Member> {
    let (swarm, users) = (&catalog.swarm, || followers(volume, specs));
    let has = |member: &Member, other: &str| {
        pins::place(member, other).is_some()
            || chosen.iter().any(|label| label.volume == other && label.node_id == member.id())
    };
    let others: Vec<_> = users().flat_map(|spec| data_of(spec).chain(pins::of(spec))).collect();
    let tasks = |member: &'c Member| {
        swarm.tasks.iter().filter(move |task| task.is_on(member) && swarm.is_alive(task))
    };
    let obstacles = |member: &'c Member| {
        let is_there = |service: &&Service| tasks(member).any(|task| service.has(task));
        let is_other = |there: &&Spec| users().all(|own| own.name() != there.name());
        let there: Vec<_> =
            swarm.services.iter().filter(is_there).map(|one| one.spec()).filter(is_other).collect();
        let planned = specs.iter().filter(|spec| {
            data_of(spec).any(|own| has(member, &own)) && swarm.service(spec.name()).is_none()
        });
        let there: Vec<_> = there.into_iter().chain(planned.filter(is_other)).collect();
        let reserved: u64 = there.iter().copied().chain(users()).map(Spec::reserved_memory).sum();
        let ports = users().flat_map(|own| own.ports()).filter(|port| port.on_host && port.is_fixed());
        let mut paths = users().flat_map(|own| own.mounts()).filter_map(Mount::path_of_node);
        usize::from(member.memory().is_some_and(|memory| reserved > memory))
            + ports.filter(|port| there.iter().any(|other| other.ports().any(|own| own == *port))).count()
            + paths
                .by_ref()
                .filter(|path| {
                    !catalog.measures.contains_key(&(member.name().into(), catalog.data_name(path)))
                })
                .count()
    };
    let order = |member: &&'c Member| {
        let labels = member.labels().pairs().filter_map(|(key, _)| labelled_volume(key)).count();
        let volumes = labels + chosen.iter().filter(|label| member.id() == label.node_id).count();
        let lacks_others = others.iter().filter(|other| !has(member, other)).count();
        (
            lacks_others,
            others.iter().any(|folder| catalog.layout.missing_disk(folder, member.name()).is_some()),
            !member.takes_tasks(),
            obstacles(member),
            volumes,
            tasks(member).count(),
            member.name(),
        )
    };
    let may_get_it = |member: &&Member| member.takes_tasks() || others.iter().any(|other| has(member, other));
    swarm.members.iter().filter(may_get_it).filter(|member| allows(member, users())).min_by_key(order)
}
