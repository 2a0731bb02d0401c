//! Chooses the node for a volume that a stack follows, if only the names of the nodes' volumes are known.

use std::collections::{BTreeMap, BTreeSet};

use super::{Catalog, ties};
use crate::backup::volume::Volume;
use crate::cluster::Finding;
use crate::inventory::model::NodeName;
use crate::stack::convert::Stack;
use crate::stack::pins::NewLabel;
use crate::stack::plan::Observed;

/// The names of the volumes of each node. None for a node that was not asked, or did not answer.
pub type Holders = BTreeMap<NodeName, Option<BTreeSet<String>>>;

/// The labels for these volumes, and why some get none.
pub fn choose(
    volumes: &BTreeSet<String>,
    stack: &Stack,
    observed: &Observed,
    holders: &Holders,
) -> (Vec<NewLabel>, Vec<Finding>) {
    let (mut catalog, mut silent) = (Catalog { swarm: observed.clone(), ..Catalog::default() }, Vec::new());
    let volume = |name: &String| Volume { name: name.clone(), ..Volume::default() };
    for (node, names) in holders {
        match names {
            Some(names) => drop(catalog.volumes.insert(node.clone(), names.iter().map(volume).collect())),
            None => silent.push(node.clone()),
        }
    }
    let specs: Vec<_> = stack.services.iter().map(|service| service.spec.clone()).collect();
    let ties = ties::plan(volumes, &specs, &catalog, &silent);
    (ties.labels, ties.problems)
}
