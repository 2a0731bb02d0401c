//! The later parts of a restore or a recovery of the swarm, as its one plan shows them.

use skep_base::words::list;
use skep_event::part::{Intention, Part};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::plan::PhaseName::{Backup, Firewall, Floating, Labels, Serve, Swarm};

/// The start of the swarm. `backup` has its time and its node, if it can be read before the machines are set up.
pub(super) fn revival(backup: Option<(&str, NodeName)>) -> Part {
    let (nodes, which) = match backup {
        Some((made, node)) => (vec![node], format!("the backup of {made}")),
        None => (Vec::new(), "the newest backup".to_owned()),
    };
    Part::Intended(Intention {
        phases: vec![Swarm],
        ..Intention::new("swarm", nodes, format!("start the swarm of {which}"))
    })
}

/// What `skep up` does afterwards.
pub(super) fn rest(inventory: &Inventory) -> Vec<Part> {
    let line = |heading, title: &str| Intention::new(heading, Vec::new(), title);
    let members = line("swarm", "let the other nodes join, with their roles and labels");
    let mut all = vec![Intention { phases: vec![Firewall, Backup, Swarm, Labels, Floating], ..members }];
    let plugins = Vec::from_iter(inventory.plugins.iter().map(|plugin| &plugin.name));
    if !plugins.is_empty() {
        all.push(line("plugins", &format!("install {}", list(&plugins))));
    }
    let stacks = Vec::from_iter(inventory.stacks.iter().map(|stack| stack.name.clone()));
    if !stacks.is_empty() {
        let deploy = line("stacks", &format!("deploy {} from your files", list(&stacks)));
        all.push(Intention { stacks, ..deploy });
    }
    if let Some(serve) = &inventory.serve {
        let nodes = serve.policy.on.clone();
        all.push(Intention { phases: vec![Serve], nodes, ..line("serve", "run `skep serve`") });
    }
    all.into_iter().map(Part::Intended).collect()
}
