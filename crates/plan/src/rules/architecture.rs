//! Hosts whose packages have another architecture than their kernel.

use skep_base::words::list;
use skep_inventory::model::NodeName;

use super::grouped;
use crate::cluster::{ClusterView, Finding, Host, Standing};

/// The architectures of kernels, each with dpkg's name for it.
const KERNELS: &[(&str, &str)] = &[("aarch64", "arm64"), ("x86_64", "amd64")];

/// What the user can do about a host with two architectures.
pub const HELP: &str =
    "flash an image with 64-bit packages, or keep services off the node with a placement constraint";

/// The architectures of a host's kernel and of its packages, if they differ.
pub fn mixed(host: &Host) -> Option<(&str, &str)> {
    let (kernel, packages) = (&host.facts.kernel.machine, &host.facts.system.architecture);
    let own = KERNELS.iter().find(|(machine, _)| machine == kernel).map(|(_, own)| *own)?;
    (!packages.is_empty() && packages != own).then_some((kernel, packages))
}

/// Warns of nodes that report a wrong architecture to the swarm. Their kernel has 64 bits, but their packages have 32
/// bits, and so does the engine. Some images for Raspberry Pis are like this.
pub(crate) fn warnings(view: &ClusterView<'_>) -> Vec<Finding> {
    let groups = grouped(view.hosts.iter().filter_map(|(name, host)| Some((mixed(host)?, name.clone()))));
    let finding = |((kernel, packages), nodes): ((&str, &str), Vec<NodeName>)| {
        let effect =
            format!("the swarm sees {kernel}, and may choose images that the engine there cannot run");
        Finding::new(
            &nodes,
            format!("{packages} packages on an {kernel} kernel on {}: {effect}", list(&nodes)),
            HELP,
        )
        .standing(Standing::MixedArchitecture)
    };
    groups.into_iter().map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::World;

    #[test]
    fn only_hosts_of_two_architectures_are_warned_of() {
        let mut world = World::new("home").manager("n1").worker("n2").worker("n3").worker("n4");
        for (name, machine, packages) in [
            ("n1", "aarch64", "arm64"),
            ("n2", "aarch64", "armhf"),
            ("n3", "aarch64", "armhf"),
            ("n4", "x86_64", "amd64"),
        ] {
            let facts = world.facts_mut(name);
            facts.kernel.machine = machine.to_owned();
            facts.system.architecture = packages.to_owned();
        }
        let warnings = warnings(&world.view());
        assert_eq!(warnings.len(), 1, "{warnings:?}");
        assert_eq!(warnings[0].nodes, [NodeName::from("n2"), NodeName::from("n3")]);
        assert!(
            warnings[0].message.starts_with("armhf packages on an aarch64 kernel on n2 and n3"),
            "{warnings:?}"
        );
    }
}
