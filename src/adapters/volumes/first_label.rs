//! Chooses the node for a volume that a stack follows, if only the names of the nodes' volumes are known.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::backup::volume::Volume;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::convert::Stack;
use skep_stack::pins::NewLabel;
use skep_volumes::{Catalog, new_pins};

use crate::adapters::stack::plan::Observed;

/// The names of the volumes of each node. None for a node that was not asked, or did not answer.
pub type Holders = BTreeMap<NodeName, Option<BTreeSet<String>>>;

/// The labels for these volumes, and why some get none.
pub fn choose(
    volumes: &BTreeSet<String>,
    stack: &Stack,
    observed: &Observed,
    holders: &Holders,
) -> (Vec<NewLabel>, Vec<Finding>) {
    let mut catalog = Catalog { swarm: observed.into(), ..Catalog::default() };
    let mut silent = Vec::new();
    let volume = |name: &String| Volume { name: name.clone(), ..Volume::default() };
    for (node, names) in holders {
        match names {
            Some(names) => drop(catalog.volumes.insert(node.clone(), names.iter().map(volume).collect())),
            None => silent.push(node.clone()),
        }
    }
    let specs: Vec<_> = stack.services.iter().map(|service| service.spec().clone()).collect();
    let found = new_pins::plan(volumes, &specs, &catalog, &silent);
    (found.labels, found.problems)
}
