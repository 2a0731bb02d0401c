//! Safeguard: a stack is removed for its old containers only if each of them exists, can start, and has the newest files.

use skep_base::words::typed_word;
use skep_docker::{Container, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::plan::advice;
use skep_stack::replaces;

use crate::Verdict;
use crate::switch::{Input, NotFound, replaced_by_other_stack};

pub(super) fn judge(&input: &Input<'_>, verdict: &mut Verdict) {
    for spec in input.specs() {
        verdict.refusals.extend(replaced_by_other_stack(spec, input.swarm));
        for old in replaces::of(spec).filter(|old| old.restart != replaces::STOPPED) {
            match input.find_old(spec, old.name) {
                Ok((node, container)) => judge_container(input, spec, &node, container, verdict),
                Err(why) => verdict.refusals.push(not_found(input, spec.name(), old.name, &why)),
            }
        }
    }
}

fn judge_container(
    input: Input<'_>,
    spec: &Spec,
    node: &NodeName,
    container: &Container,
    verdict: &mut Verdict,
) {
    let running = input.swarm.service(spec.name());
    if running.is_some_and(|service| input.has_other_image(service.spec(), node, container)) {
        verdict.warnings.push(advice(
            format!("{} has another image than {}", container.name(), spec.name()),
            "go on only if the old program can read what the new one has written",
        ));
    }
    // The container of a service without replicas stays stopped.
    if !spec.is_off() {
        verdict.refusals.extend(lost_network(input, node, container));
    }
}

/// `docker network prune` removes the networks of stopped containers, which then cannot start.
fn lost_network(input: Input<'_>, node: &NodeName, container: &Container) -> Option<Finding> {
    let is_there = |name: &str, id: &str| {
        // The default bridge gets another ID at each start of the engine.
        let needs_only_the_name = id.is_empty() || name == "bridge";
        let mut networks = input.engines[node].networks.iter().chain(&input.swarm.networks);
        networks.any(|network| network.name() == name && (needs_only_the_name || network.id() == id))
    };
    let (network, _) = container.networks().find(|(name, id)| !is_there(name, id))?;
    Some(advice(
        format!("{} cannot start, because its network {network} is gone from {node}", container.name()),
        back_by_hand(input, node),
    ))
}

fn not_found(input: Input<'_>, service: &str, name: &str, why: &NotFound) -> Finding {
    match why {
        NotFound::NoNodeFits => advice(
            format!("no node meets the constraints of {service}, so skep cannot find {name}"),
            "if its node has a new name, write that into `node.labels.skep.node` in its compose file",
        ),
        NotFound::SeveralNodes => advice(
            format!("{service} is not bound to one node, so {name} may have old files"),
            "give it the constraint of the import again, and deploy it",
        ),
        NotFound::EngineIsSilent(node) => {
            advice(format!("the engine of {node}, which has {name}, does not answer"), "see `skep status`")
        }
        NotFound::Removed(node) => advice(
            format!("{node} has no container {name}"),
            format!("it was removed, or the service has moved; {}", back_by_hand(input, node)),
        ),
    }
}

fn back_by_hand(input: Input<'_>, node: &NodeName) -> String {
    format!(
        "to go back anyway, run `skep stack rm {0}`, take {0} out of `stacks`, and create the containers again on {node}, as \
         with `docker compose up -d --force-recreate`; another node would start them without their data",
        typed_word(&input.stack.name)
    )
}
