use skep_agent::backup::{Installed, Snapshot, State};
use skep_agent::resource::{Key, Observed, file};

use super::*;
use crate::world::World;

const ALL: [&str; 3] = ["n1", "n2", "n3"];

fn boards() -> World {
    let mut world = World::new("home").manager("n1").worker("n2").worker("n3");
    for name in ALL {
        let text = Some(format!("ssh-ed25519 KEY{name} root@board\n"));
        let key = file::Observed::File(file::FileState {
            text,
            sha256: String::new(),
            mode: 0o644,
            uid: 0,
            gid: 0,
        });
        world
            .host_mut(name)
            .observed
            .insert(Key::File(format!("{HOST_KEY}.pub").into()), Ok(Observed::File(key)));
    }
    world
}

fn assigned(world: &World, holders: &[&str], leaving: &[NodeName]) -> Assignment {
    let wanted =
        OnNodes { holders: holders.iter().map(|name| (*name).into()).collect(), folder: "/b".into() };
    Assignment::of(&world.view(), &wanted, leaving)
}

/// The boards after a run with these holders.
fn set_up(holders: &[&str]) -> World {
    let mut world = boards();
    let peers = assigned(&world, holders, &[]).peers;
    for peer in &peers {
        let facts = world.facts_mut(&peer.name);
        facts.backup = Some(Box::new(Installed { peers: peers.clone(), ..Installed::default() }));
        facts.surroundings.holding.repositories = peer.holds.iter().map(|name| repository(name)).collect();
    }
    world
}

fn repository(name: &str) -> State {
    State { repository: name.to_owned(), ..State::default() }
}

fn shown(Assignment { peers, moves, lost }: Assignment) -> String {
    let held = peers.iter().map(|peer| format!("{}:{}", peer.name, peer.holds.join("+")));
    let moves = moves.iter().map(|(name, from)| format!("({name} from {})", from.name));
    Vec::from_iter(held.chain(moves).chain(lost.keys().map(|name| format!("({name} again)")))).join(" ")
}

#[test]
fn each_node_holds_the_backups_of_another_and_one_that_is_off_changes_nothing() {
    for world in [boards(), set_up(&ALL), set_up(&ALL).off("n2")] {
        assert_eq!(shown(assigned(&world, &ALL, &[])), "n1:n3 n2:n1 n3:n2");
    }
}

#[test]
fn a_node_is_its_own_holder_only_until_there_is_another() {
    let world = set_up(&["n1"]);
    assert_eq!(shown(assigned(&world, &["n1"], &[])), "n1:n1+n2+n3 n2: n3:");
    assert_eq!(shown(assigned(&world, &ALL, &[])), "n1:n2+n3 n2:n1 n3: (n1 from n1)");
}

#[test]
fn a_node_is_backed_up_again_when_the_stand_in_with_its_newest_backup_is_lost() {
    let mut world = set_up(&ALL);
    let on_n3 = Snapshot { node: Some("n1+n3".to_owned()), ..Snapshot::default() };
    world.facts_mut("n1").backup.as_mut().unwrap().state.add_backup("db", on_n3, None);
    let is_due = |world: &World, leaving: &[NodeName]| {
        assigned(world, &ALL, leaving).needs_first_backup(&world.view(), &"n1".into())
    };
    world.facts_mut("n1").backup.as_mut().unwrap().state.repository = "nodes/n1".to_owned();
    assert!(is_due(&world, &[]), "n3 has no such repository");
    assert!(!is_due(&world.clone().off("n2"), &[]), "its holder is off");
    assert!(!is_due(&world.clone().off("n3"), &[]), "the stand-in may come back");
    world.facts_mut("n3").surroundings.holding.standing_in = vec![repository("n1")];
    assert!(!is_due(&world, &[]));
    assert!(is_due(&world, &["n3".into()]));
}

#[test]
fn a_node_is_not_replaced_while_its_holder_is_off() {
    let refusals = |world: World| {
        let all = crate::plan::swarm::replacement::refusals(&world.view());
        Vec::from_iter(all.into_iter().map(|finding| finding.message))
    };
    let of_n2 = "n3 keeps the backups of n2, and does not answer".to_owned();
    assert!(!refusals(set_up(&ALL).off("n2")).contains(&of_n2));
    assert!(refusals(set_up(&ALL).off("n2").off("n3")).contains(&of_n2));
}

#[test]
fn a_holder_that_leaves_hands_over_unless_it_is_off() {
    assert_eq!(shown(assigned(&set_up(&ALL), &ALL, &["n2".into()])), "n1:n3 n3:n1+n2 (n1 from n2)");
    assert_eq!(shown(assigned(&set_up(&ALL).off("n2"), &ALL, &["n2".into()])), "n1:n3 n3:n1+n2 (n1 again)");
}

#[test]
fn an_outdated_repository_of_a_node_that_is_back_does_not_count() {
    let mut world = set_up(&ALL);
    world.facts_mut("n1").surroundings.holding.repositories.push(repository("n2"));
    assert_eq!(shown(assigned(&world, &ALL, &[])), "n1:n3 n2:n1 n3:n2");
}

#[test]
fn a_killed_move_is_finished_before_and_after_its_copy_is_whole() {
    let mut world = set_up(&ALL);
    world.facts_mut("n2").surroundings.holding =
        Holding { leaving: vec!["n1".to_owned()], ..Holding::default() };
    assert_eq!(shown(assigned(&world, &["n1", "n3"], &[])), "n1:n3 n2: n3:n1+n2 (n1 from n2)");
    world.facts_mut("n3").surroundings.holding.repositories.push(repository("n1"));
    assert_eq!(shown(assigned(&world, &["n1", "n3"], &[])), "n1:n3 n2: n3:n1+n2 (n1 from n2)");
}

#[test]
fn a_new_address_reaches_all_nodes_and_moves_nothing() {
    let mut world = set_up(&ALL);
    world.node_mut("n2").address = "10.9.9.9".to_owned();
    world.facts_mut("n2").network = vec![crate::world::interface("eth0", &["10.9.9.9/24"])];
    let assignment = assigned(&world, &ALL, &[]);
    assert_eq!(assignment.peers[1].address, "10.9.9.9");
    assert_eq!(shown(assignment), "n1:n3 n2:n1 n3:n2");
}

#[test]
fn nodes_outside_the_limit_follow_a_new_machine_and_nothing_else() {
    let follows = |world: &World| ["n1", "n2"].map(|name| must_follow_chosen(&world.view(), &name.into()));
    let mut world = set_up(&ALL);
    world.choices.limit = Some(["n3".into()].into());
    assert_eq!(follows(&world), [false, false]);
    // Only n2 has had its backups there.
    world.facts_mut("n3").surroundings.holding.repositories.clear();
    assert_eq!(follows(&world), [false, true]);
    world.facts_mut("n1").backup.as_mut().unwrap().peers.retain(|peer| peer.name != "n3");
    assert_eq!(follows(&world), [true, true]);
}

#[test]
fn a_new_machine_that_has_the_repository_of_its_name_hands_it_over() {
    let mut world = set_up(&ALL);
    world.choices.limit = Some(["n3".into()].into());
    world.facts_mut("n1").surroundings.holding.repositories.clear();
    world.facts_mut("n3").surroundings.holding.repositories.push(repository("n3"));
    let moves = |world: &World| assigned(world, &ALL, &[]).moves.len();
    assert_eq!(moves(&world), 0, "the other nodes are outside the limit");

    for name in ["n1", "n2"] {
        world.facts_mut(name).backup.as_mut().unwrap().peers.retain(|peer| peer.name != "n3");
    }
    assert_eq!(shown(assigned(&world, &ALL, &[])), "n1:n3 n2:n1 n3:n2 (n3 from n3)");
}

#[test]
fn a_holder_without_a_repository_can_stand_in() {
    let world = set_up(&["n1"]);
    assert!(assigned(&world, &ALL, &[]).peers[2].is_spare);
    assert!(!assigned(&world, &["n1", "n2"], &[]).peers[2].takes_backups());
}
