//! Finds services whose files stay behind when a task moves to another node.

use skep_docker::{Member, Spec, SwarmSnapshot};
use skep_plan::cluster::local_files::uses;

/// The members that run a service with this volume or folder. `counts` chooses the services.
pub fn used_on<'s>(volume: &str, swarm: &'s SwarmSnapshot, counts: fn(&Spec) -> bool) -> Vec<&'s Member> {
    let users =
        swarm.services.iter().filter(|service| counts(service.spec()) && uses(service.spec(), volume));
    let used: Vec<_> = users.flat_map(|service| swarm.runs_on(service)).collect();
    swarm.members.iter().filter(|member| used.contains(member)).collect()
}

/// How to keep a service together with its files. `node` is the node to name.
pub fn advice(node: &str) -> String {
    format!(
        "put the files on a share (`share: NAME/FOLDER`), or name one node: \
         `placement: {{constraints: [node.labels.skep.node == {node}]}}`"
    )
}
