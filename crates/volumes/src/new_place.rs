//! Chooses the node for a volume that does not exist yet. The service stays there, so this does the scheduler's work.

use skep_agent::backup::folders::labelled_volume;
use skep_docker::{Member, Mount, Service, Spec, Task};
use skep_plan::cluster::local_files::{data_of, uses};
use skep_plan::cluster::placement::eligible;
use skep_stack::pins::{self, NewLabel};
use skep_stack::room::lacks_room;

use super::Catalog;

/// The services that have to run where a volume is.
pub(super) fn followers<'s>(volume: &'s str, specs: &'s [Spec]) -> impl Iterator<Item = &'s Spec> {
    let follows = move |spec: &Spec| pins::needs_its_files(spec) && uses(spec, volume);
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
    let users: Vec<_> = followers(volume, specs).collect();
    let their_data = users.iter().flat_map(|spec| data_of(spec).chain(pins::of(spec))).collect();
    let search = Search { catalog, specs, chosen, users, their_data };
    catalog
        .swarm
        .members
        .iter()
        .filter(|member| search.accepts(member))
        .min_by_key(|member| search.rank(member))
}

/// The search for the node of one volume.
struct Search<'a> {
    catalog: &'a Catalog,
    /// The specifications after the plan.
    specs: &'a [Spec],
    /// The nodes that other new volumes have got.
    chosen: &'a [NewLabel],
    /// The services that follow the volume.
    users: Vec<&'a Spec>,
    /// All their volumes and folders.
    their_data: Vec<String>,
}

/// What speaks against a node, the weightiest first. The node with the lowest rank gets the volume.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank<'m> {
    missing_data: usize,
    lacks_a_disk: bool,
    takes_no_tasks: bool,
    obstacles: usize,
    volumes: usize,
    tasks: usize,
    name: &'m str,
}

impl Search<'_> {
    fn accepts(&self, member: &Member) -> bool {
        let has_some_data = self.their_data.iter().any(|volume| self.has(member, volume));
        (member.takes_tasks() || has_some_data) && allows(member, self.users.iter().copied())
    }

    fn rank<'m>(&self, member: &'m Member) -> Rank<'m> {
        let labelled = member.labels().pairs().filter_map(|(key, _)| labelled_volume(key));
        let chosen = self.chosen.iter().filter(|label| label.node_id == member.id());
        let lacks_disk = |folder: &String| self.catalog.layout.missing_disk(folder, member.name()).is_some();
        Rank {
            missing_data: self.their_data.iter().filter(|volume| !self.has(member, volume)).count(),
            lacks_a_disk: self.their_data.iter().any(lacks_disk),
            takes_no_tasks: !member.takes_tasks(),
            obstacles: self.obstacles(member),
            volumes: labelled.count() + chosen.count(),
            tasks: self.tasks_on(member).count(),
            name: member.name(),
        }
    }

    /// Whether a member has the label of a volume, or is going to get it.
    fn has(&self, member: &Member, volume: &str) -> bool {
        let is_chosen = |label: &NewLabel| label.volume == volume && label.node_id == member.id();
        pins::place(member, volume).is_some() || self.chosen.iter().any(is_chosen)
    }

    fn tasks_on(&self, member: &Member) -> impl Iterator<Item = &Task> {
        let swarm = &self.catalog.swarm;
        swarm.tasks.iter().filter(move |task| task.is_on(member) && swarm.is_alive(task))
    }

    /// How many things would keep the users of the volume from starting there.
    fn obstacles(&self, member: &Member) -> usize {
        let neighbours = self.neighbours(member);
        let has_no_room = |user: &&&Spec| {
            let other_users = self.users.iter().filter(|other| other.name() != user.name());
            let tasks: Vec<_> = neighbours.iter().chain(other_users).copied().collect();
            lacks_room(user, member, &tasks).is_some()
        };

        let paths = self.users.iter().flat_map(|user| user.mounts()).filter_map(Mount::path_of_node);
        let exists =
            |path| self.catalog.measures.contains_key(&(member.name().into(), self.catalog.data_name(path)));
        let missing_paths = paths.filter(|path| !exists(path));

        self.users.iter().filter(has_no_room).count() + missing_paths.count()
    }

    /// The other services that run on a member, or that are new and will follow their data to it.
    fn neighbours(&self, member: &Member) -> Vec<&Spec> {
        let swarm = &self.catalog.swarm;
        let runs_there = |service: &&Service| self.tasks_on(member).any(|task| service.has(task));
        let comes = |spec: &&Spec| {
            swarm.service(spec.name()).is_none() && data_of(spec).any(|volume| self.has(member, &volume))
        };
        let running = swarm.services.iter().filter(runs_there).map(Service::spec);
        let is_other = |spec: &&Spec| self.users.iter().all(|user| user.name() != spec.name());
        running.chain(self.specs.iter().filter(comes)).filter(is_other).collect()
    }
}
