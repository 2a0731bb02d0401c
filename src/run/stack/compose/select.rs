//! Finds the project that a command line names.

use skep_base::words::list;
use skep_docker::Container;
use skep_gate::project::OnNode;
use skep_inventory::model::{Inventory, NodeName};
use skep_stack::compose::Document;

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;

/// A project, and some of its services.
pub(crate) struct Selection<'i> {
    pub(crate) name: &'i str,
    pub(crate) node: &'i NodeName,
    /// Empty for all.
    pub(crate) keys: Vec<String>,
}

/// What the node has of a selection.
pub(crate) struct Selected {
    pub(crate) on_node: OnNode,
    pub(crate) deployed: Document,
    pub(crate) keys: Vec<String>,
}

impl<'i> Selection<'i> {
    /// `first` is `home`, `home_db` or `home/db`. None if it is not about a project.
    pub(crate) fn of(inventory: &'i Inventory, first: &str, more: &[String]) -> Option<Self> {
        let stacks = inventory
            .stacks
            .iter()
            .filter(|stack| stack.name == first || key_in(&stack.name, first).is_some());
        let stack = stacks.max_by_key(|stack| stack.name.len())?;
        let more = more.iter().map(|word| key_in(&stack.name, word).unwrap_or(word));
        let keys = key_in(&stack.name, first).into_iter().chain(more).map(str::to_owned).collect();
        Some(Self { name: &stack.name, node: stack.compose_on.as_ref()?, keys })
    }

    /// Fails if the node lacks the project, or one of the services.
    pub(crate) async fn read(&self, connections: Connections<'_>) -> Result<Selected, Failure> {
        let Self { name, node, .. } = *self;
        let on_node = super::read(connections, node, name).await?;
        let Some(deployed) = on_node.note.as_ref().and(on_node.last.clone()) else {
            return Err(Failure::failed(format!("skep has not deployed {name} on {node}"))
                .help("`skep up` does that"));
        };
        let all = Vec::from_iter(deployed.services().map(|service| service.key.to_owned()));
        if let Some(unknown) = self.keys.iter().find(|key| !all.contains(key)) {
            return Err(Failure::failed(format!("{name} has no service `{unknown}`"))
                .help(format!("it has {}", list(&all))));
        }
        Ok(Selected { on_node, deployed, keys: if self.keys.is_empty() { all } else { self.keys.clone() } })
    }
}

impl Selected {
    /// The containers of the services, by name.
    pub(crate) fn containers(&self) -> Vec<&Container> {
        let mut services = self.on_node.of_project(self.deployed.name());
        let mut all =
            Vec::from_iter(self.keys.iter().filter_map(|key| services.remove(key.as_str())).flatten());
        all.sort_by_key(|container| container.name());
        all
    }
}

fn key_in<'w>(stack: &str, word: &'w str) -> Option<&'w str> {
    word.strip_prefix(stack)?.strip_prefix(['_', '/'])
}

/// Fails if a command that only a swarm can do names a project.
pub(crate) fn refuse(inventory: &Inventory, word: &str, command: &str, instead: &str) -> Result<(), Failure> {
    let Some(Selection { name, node, .. }) = Selection::of(inventory, word, &[]) else { return Ok(()) };
    Err(Failure::usage(format!("`{command}` is for stacks in the swarm, and Compose runs {name} on {node}"))
        .help(instead))
}
