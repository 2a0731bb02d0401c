//! Plans in which order the nodes are switched off, and how the services start again afterwards.

use std::collections::BTreeSet;

use skep_agent::facts::SwarmNode;
use skep_docker::{Availability, MemberState};
use skep_inventory::model::{Inventory, Node, NodeName, Role};

use crate::cluster::obstacle::why_unread;
use crate::cluster::{AVAILABILITY_LABEL, ClusterView, Finding, NextCommand, is_labelled, join};
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::secrets::through_manager;
use crate::plan::{Action, Phase, PhaseName, Plan, Step};

/// Stops the services, then switches all nodes off: workers first, then managers, and last the servers of shares, which
/// the others still need.
pub fn shutdown(view: &ClusterView<'_>) -> Plan {
    let servers: BTreeSet<&NodeName> = view.inventory.shares.iter().map(|share| &share.server).collect();
    let rank = |node: &Node| match node.role {
        _ if servers.contains(&node.name) => 2,
        Role::Manager => 1,
        Role::Worker => 0,
    };
    let (on, off): (Vec<&Node>, Vec<&Node>) =
        view.inventory.nodes.iter().partition(|node| view.hosts.contains_key(&node.name));
    let staying = staying_on(view.inventory);
    let phase = |wanted: u8| {
        let nodes = on.iter().filter(|node| rank(node) == wanted && !staying.contains(&node.name));
        let steps = nodes.map(|node| Step { node: node.name.clone(), action: Action::PowerOff });
        Phase { name: PhaseName::Engine, steps: steps.collect() }
    };
    let services = view.membership().ours.as_ref().map(|roster| Phase {
        name: PhaseName::Swarm,
        steps: vec![Step::swarm(&roster.via, SwarmAction::PauseTasks)],
    });
    let missed: Vec<NodeName> = off.iter().map(|node| node.name.clone()).collect();
    let mut plan = Plan::new(services.into_iter().chain((0..=2).map(phase)).collect());
    if !missed.is_empty() {
        let message = format!(
            "{}, so skep cannot switch it off",
            why_unread(&missed, view.obstacles, "did not answer")
        );
        plan.warn([Finding::new(&missed, message, "switch it off by hand if it is still on")]);
    }
    plan.warn(left_to_user(&staying));
    plan
}

/// The node on which skep runs, and then the servers of its shares: it would hang without them.
fn staying_on(inventory: &Inventory) -> Vec<NodeName> {
    let Some(own) = inventory.nodes.iter().find(|node| node.login.is_this_computer) else {
        return Vec::new();
    };
    let mounted =
        inventory.shares.iter().filter(|share| share.mount.iter().any(|at| at.on.contains(&own.name)));
    let servers: BTreeSet<_> =
        mounted.filter_map(|share| Some(&inventory.node(&share.server)?.name)).collect();
    [&own.name].into_iter().chain(servers).cloned().collect()
}

fn left_to_user(staying: &[NodeName]) -> Option<Finding> {
    let (own, servers) = staying.split_first()?;
    let message = format!("{own} stays on, because skep runs on it");
    if servers.is_empty() {
        return Some(Finding::new(staying, message, "after this run: `sudo poweroff`"));
    }
    let message = format!("{message}; it mounts shares of {}, which must stay on too", join(servers));
    let others: Vec<_> = servers.iter().map(|server| format!("`skep ssh {server} sudo poweroff`")).collect();
    let help =
        format!("after this run: `sudo umount -a -t nfs,nfs4`, {}, `sudo poweroff`", others.join(", "));
    Some(Finding::new(staying, message, help))
}

/// Lets the nodes run tasks again that [`shutdown`] has drained. Those that are still off stay drained.
pub fn start(view: &ClusterView<'_>) -> Plan {
    let names = view.inventory.nodes.iter().map(|node| &node.name);
    let off: Vec<NodeName> = names.filter(|name| !view.hosts.contains_key(*name)).cloned().collect();
    let mut plan = through_manager(view, |_, roster| {
        let is_off = |record: &SwarmNode| {
            record.state == MemberState::Down && !view.hosts.keys().any(|name| is_labelled(record, name))
                || off.iter().any(|name| is_labelled(record, name))
        };
        let resumes = |record: &&SwarmNode| record.labels.contains_key(AVAILABILITY_LABEL) && !is_off(record);
        let node_ids: Vec<_> = roster.nodes.iter().filter(resumes).map(|record| record.id.clone()).collect();
        Ok((!node_ids.is_empty()).then_some(SwarmAction::ResumeTasks { node_ids }))
    });
    if !off.is_empty() && !plan.is_empty() {
        let (why, once) = match off.iter().any(|name| view.obstacles.contains_key(name)) {
            true => (
                format!("because {}", why_unread(&off, view.obstacles, "did not answer")),
                "skep can read it",
            ),
            false => ("which did not answer".to_owned(), "it is on"),
        };
        let message = format!("the services start without {}, {why}", join(&off));
        plan.warn([Finding::new(&off, message, format!("once {once}, run `skep start` again"))]);
    }
    plan
}

/// The finding if skep has drained members that are ready. It also says whether no member takes tasks.
pub fn not_started(view: &ClusterView<'_>) -> Option<(Finding, bool)> {
    let membership = view.membership();
    let waiting = membership
        .records()
        .filter(|it| it.labels.contains_key(AVAILABILITY_LABEL) && it.state == MemberState::Ready);
    let waiting = Vec::from_iter(waiting.filter_map(|record| membership.name_of(record).cloned()));
    let is_whole = membership.records().all(|record| record.availability == Availability::Drain);
    let message = match is_whole {
        true => "the services have been stopped since `skep shutdown`".to_owned(),
        false => format!("skep has drained {}, and has not made it available again", join(&waiting)),
    };
    (!waiting.is_empty()).then(|| (Finding::error(message).then_run(NextCommand::Start), is_whole))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, know};

    #[test]
    fn what_others_need_stays_on_longest() {
        let mut world = World::new("home").manager("n1").manager("n2").worker("n3").worker("n4").off("n4");
        crate::plan::tests::share(&mut world.inventory);
        let plan = shutdown(&world.view());
        assert_eq!(plan.steps().filter(|(_, step)| step.action != Action::PowerOff).count(), 0);
        let order: Vec<Vec<&str>> = plan
            .phases
            .iter()
            .map(|phase| phase.steps.iter().map(|step| step.node.0.as_str()).collect())
            .collect();
        assert_eq!(order, [vec!["n3"], vec!["n2"], vec!["n1"]]);
        assert_eq!(plan.warnings[0].nodes, ["n4".into()]);
    }

    #[test]
    fn the_node_on_which_skep_runs_stays_on_with_the_servers_of_its_shares() {
        for (own, off, help) in
            [("n3", ["n2", "n1"].as_slice(), "run: `sudo poweroff`"), ("n2", &["n3"], "ssh n1")]
        {
            let mut world = World::new("home").manager("n1").worker("n2").worker("n3");
            crate::plan::tests::share(&mut world.inventory);
            world.node_mut(own).login.is_this_computer = true;
            let plan = shutdown(&world.view());
            assert_eq!(plan.steps().map(|(_, step)| step.node.0.as_str()).collect::<Vec<_>>(), off);
            assert!(plan.warnings[0].help().contains(help), "{:?}", plan.warnings);
        }
    }

    #[test]
    fn services_end_first_and_start_together() {
        let members = [("n1", Role::Manager), ("n2", Role::Worker), ("n3", Role::Worker)];
        let world = World::new("home").manager("n1").worker("n2").worker("n3");
        let world = world.swarm("c1", Some("home"), &members);
        let titles = |plan: &Plan| -> Vec<String> {
            plan.steps().map(|(_, step)| format!("{} {}", step.node, step.action.describe().title)).collect()
        };
        assert_eq!(titles(&shutdown(&world.view()))[0], "n1 stop the services of the swarm: drain all nodes");
        assert_eq!(start(&world.view()), Plan::new(Vec::new()));
        let drained = ["n2", "n3"].into_iter().fold(world, |world, name| {
            know(world, &format!("id-{name}"), |record| {
                record.availability = Availability::Drain;
                record.labels.insert(AVAILABILITY_LABEL.to_owned(), "active".to_owned());
            })
        });
        let start = start(&drained.view());
        assert_eq!(titles(&start), ["n1 start the services again: make 2 nodes available as before"]);
    }
}
