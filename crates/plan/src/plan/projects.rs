//! What a node needs for its Compose projects: Compose itself, and a unit that starts them with the engine.

use skep_agent::facts::projects::FOLDER;
use skep_agent::resource::own_unit::{self, Desired};
use skep_base::words::list;
use skep_inventory::model::{EngineSource, Inventory, NodeName};

use super::engine;
use crate::cluster::{ClusterView, Finding, Host};
use crate::rules::distribution;

/// The name of the unit.
pub const NAME: &str = "skep-projects";

/// How a node gets Compose.
pub(super) enum Compose {
    /// It has Compose, gets it together with its engine, or needs none.
    Enough,
    Package(&'static str),
    /// Its sources have only version 1.
    Unavailable,
}

pub(super) fn compose(inventory: &Inventory, node: &NodeName, host: &Host) -> Compose {
    let comes_with_engine = inventory.engine.source == EngineSource::Docker;
    if inventory.projects_on(node).is_empty()
        || host.facts.surroundings.projects.has_compose
        || comes_with_engine
    {
        return Compose::Enough;
    }
    if engine::is_from_docker(host) {
        return Compose::Package("docker-compose-plugin");
    }
    distribution::compose(&host.facts.system).map_or(Compose::Unavailable, Compose::Package)
}

/// Whether a host could run the projects of this node.
pub(crate) fn can_run_projects(inventory: &Inventory, of: &NodeName, host: &Host) -> bool {
    !matches!(compose(inventory, of, host), Compose::Unavailable)
}

/// The refusal if a node cannot get Compose.
pub(super) fn refusal(view: &ClusterView<'_>, node: &NodeName, host: &Host) -> Option<Finding> {
    let Compose::Unavailable = compose(view.inventory, node, host) else { return None };
    let message = format!(
        "{node} needs Compose 2 or newer for {}, but {} has only version 1",
        list(&view.inventory.projects_on(node)),
        host.facts.system.pretty_name
    );
    let help = "for Docker's own packages, write `source: docker` under `engine`, and run `skep up --replace-engine`; \
                or choose a node with Debian 13";
    view.choices.includes(node).then(|| Finding::of(node, message, help))
}

/// The projects of a node. One that has lost its `compose_on` keeps running until the user removes it.
pub(super) fn staying<'i>(inventory: &'i Inventory, node: &NodeName, host: &Host) -> Vec<&'i str> {
    let noted = host.facts.surroundings.projects.notes.iter().filter_map(|note| name_in(note));
    let in_swarm = noted.filter_map(|name| inventory.stack(&name)).filter(|stack| stack.compose_on.is_none());
    in_swarm.map(|stack| stack.name.as_str()).chain(inventory.projects_on(node)).collect()
}

/// The name of the project that has this note on its node.
pub(crate) fn name_in(note: &str) -> Option<String> {
    Some(serde_json::from_str::<serde_json::Value>(note).ok()?["name"].as_str()?.to_owned())
}

/// The unit for these projects. Without projects, a node has none.
pub(super) fn unit(projects: &[&str]) -> Desired {
    let mut unit = Desired { name: NAME.to_owned(), ..Desired::default() };
    if !projects.is_empty() {
        let script = include_str!("projects/run.sh").replace("@FOLDER@", FOLDER);
        unit.files.insert(own_unit::folder(NAME).join("run.sh"), script);
        unit.files.insert(own_unit::unit_file(NAME), include_str!("projects/unit.service").to_owned());
    }
    unit
}

#[cfg(test)]
mod tests {
    use crate::plan::make;
    use crate::plan::tests::{on_bare_hosts, titles};
    use crate::world::World;

    fn world(release: &str, has_compose: bool) -> World {
        let mut world = World::new("home").manager("n1");
        world.inventory.projects.insert("vpn".to_owned(), "n1".into());
        let facts = &mut world.hosts.values_mut().next().unwrap().facts;
        facts.system.codename = release.to_owned();
        facts.surroundings.projects.has_compose = has_compose;
        on_bare_hosts(world)
    }

    #[test]
    fn compose_comes_from_the_sources_of_the_node_or_the_plan_is_refused() {
        assert!(titles(&make(&world("trixie", false).view())).concat().contains("docker-compose"));
        let refusals = make(&world("bookworm", false).view()).refusals;
        assert!(refusals[0].help().contains("`source: docker`"), "{refusals:?}");
        let by_hand = make(&world("bookworm", true).view());
        assert!(by_hand.refusals.is_empty() && !titles(&by_hand).concat().contains("docker-compose"));
    }
}
