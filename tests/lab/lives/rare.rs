//! Steps with the commands that a user needs once a year.

use std::fs;

use super::commands::{node, run, some_limit};
use super::faults::{announce, cause, flash, working};
use super::home::Home;
use super::life::Feature;
use super::machines::{Fault, SERVER, TAGS};
use super::unfinished::Day;
use crate::common::checker::Rule;
use crate::common::checker::view::Service;
use crate::common::random::Random;
use crate::support::Run;

/// Lets apt believe that the installed engine is older than the one that it offers.
const AGE_THE_ENGINE: &str =
    r"sed -i '/^Package: docker.io$/,/^$/s/^Version: .*/&~old/' /var/lib/dpkg/status";

pub(super) fn upgrade(home: &mut Home, random: &mut Random) -> Option<()> {
    let board = working(home, random)?.board;
    home.note(&format!("a newer engine for {board}"));
    home.machines.try_on(board, AGE_THE_ENGINE);
    run(home, &format!("upgrade engine{}", some_limit(home, random)))
}

/// A lab node only gets its disk at a boot by the test.
pub(super) fn reboot(home: &mut Home, random: &mut Random) -> Option<()> {
    let node = node(home, random, |node| home.machines.disk.1 != Some(node.board))?;
    run(home, &format!("node reboot {}", node.name))
}

/// The cleaned host joins again at once.
pub(super) fn purge(home: &mut Home, random: &mut Random) -> Option<()> {
    let node =
        node(home, random, |node| !node.is_needed && !node.is_manager && home.machines.answers(node.board))?;
    if home.skep(&format!("node rm {} --purge", node.name)).code == 0 {
        home.skep(&format!("node add root@{} --name {}", home.machines.address(node.board), node.name));
    }
    Some(())
}

/// A manager loses its power while the swarm is locked.
pub(super) fn lock(home: &mut Home, random: &mut Random) -> Option<()> {
    let manager = node(home, random, |node| node.is_manager && home.machines.faults.is_empty())?;
    let printed = home.skep("swarm lock").stdout;
    if let Some(key) = printed.split_whitespace().find(|word| word.starts_with("SWMKEY")) {
        announce(home, &format!("power cut of {}", manager.board));
        home.machines.reboot(&[manager.board]);
        home.write("stdin", key);
        home.ask("swarm unlock");
        home.write("stdin", "");
    }
    run(home, "swarm lock --off")
}

/// All cards are lost, and so are the user's journals. One worker may get its power only later.
pub(super) fn total_loss(home: &mut Home, random: &mut Random) -> Option<()> {
    if !home.machines.faults.is_empty() {
        return None;
    }
    if home.skep("volume backup").code != 0 {
        return Some(());
    }
    let (key, day) = (home.machines.bench.lab().key().display().to_string(), Day::begin(home, &[]));
    if home.skep(&format!("swarm backup -o all.age -r {key}.pub")).code != 0 {
        day.end(home);
        return Some(());
    }
    let mut boards = Vec::from_iter(home.nodes().iter().map(|node| node.board));
    let late = random.pick(home.nodes()).filter(|node| !node.is_manager);
    announce(home, &format!("blank cards for {boards:?}"));
    boards.iter().for_each(|board| flash(home, board));
    if let Some(late) = late {
        home.note(&format!("{} stays off", late.board));
        boards.retain(|board| *board != late.board);
        home.machines.cause(Fault::Power(late.board));
    }
    home.machines.switch_on(&boards);
    home.forget_the_swarm();
    day.end_with(home, &format!("swarm restore all.age -k {key}"));
    Some(())
}

/// The node of a store dies, and the user gives it up.
pub(super) fn lost(home: &mut Home, random: &mut Random) -> Option<()> {
    let board = random.pick(&home.stores)?.board.clone()?;
    let node = home.nodes().into_iter().find(|node| node.board == board)?;
    let day = Day::begin(home, &[node.board]);
    cause(home, Fault::Power(node.board));
    day.end_with(home, &format!("volume restore --lost {}", node.name));
    Some(())
}

/// A node dies, and the others get all its work.
pub(super) fn give_up(home: &mut Home, random: &mut Random) -> Option<()> {
    let is_possible = home.nodes().len() > 2 && home.machines.faults.is_empty();
    let node = node(home, random, |node| is_possible && home.machines.disk.1 != Some(node.board))?;
    lose_for_good(home, &format!("node lost {} --new-swarm", node.name));
    Some(())
}

/// Runs `skep node lost`, and pushes its inventory. The boards of those nodes never boot with their old cards again.
pub(super) fn lose_for_good(home: &mut Home, command: &str) -> Run {
    let lost = Vec::from_iter(
        home.nodes().into_iter().filter(|node| command.split(' ').any(|word| word == node.name)),
    );
    // The same command finishes a loss whose nodes have left the inventory.
    if lost.is_empty() {
        return home.skep(command);
    }
    let day = Day::begin(home, &Vec::from_iter(lost.iter().map(|node| node.board)));
    for node in &lost {
        cause(home, Fault::Power(node.board));
        flash(home, node.board);
    }
    let run = day.end_with(home, command);
    let left = home.nodes();
    for node in lost.iter().filter(|node| left.iter().all(|own| own.name != node.name)) {
        home.machines.faults.remove(&Fault::Power(node.board));
    }
    if home.features.contains(&Feature::Serve) {
        home.commit("");
        home.serve_now("");
    }
    run
}

/// Neither `up` nor `serve` starts a stack that is stopped.
pub(super) fn stop(home: &mut Home, random: &mut Random) -> Option<()> {
    let stack = home.stack();
    if home.skep(&format!("stack stop {stack}")).code == 0 {
        if home.features.contains(&Feature::Serve) {
            super::edits::push(home, random);
        }
        home.skep("up");
        let view = home.calm();
        let is_stopped = |service: &&Service| service.spec["Labels"]["skep.stopped"].is_string();
        let rows = view
            .services()
            .iter()
            .filter(|service| is_stopped(service) || service.name == format!("{stack}_rows"));
        let running = rows
            .filter(|service| view.running(service) > 0)
            .map(|service| Rule::Truth.broken(format!("{} runs after its stop", service.name)));
        running.for_each(|broken| home.report(Some(broken)));
    }
    run(home, &format!("stack start {stack}"))
}

/// A worker is off on purpose, and the status stays green.
pub(super) fn holiday(home: &mut Home, random: &mut Random) -> Option<()> {
    let node = node(home, random, |node| !node.is_manager && home.machines.faults.is_empty())?;
    let was_green = home.ask("status").code == 0;
    if home.skep(&format!("node away {}", node.name)).code == 0 {
        cause(home, Fault::Power(node.board));
        home.calm();
        let is_red = was_green && home.ask("status").code != 0;
        home.report(is_red.then(|| Rule::Truth.broken("the status is red for a node that is away")));
        super::faults::heal(home, random);
    }
    run(home, &format!("node activate {}", node.name))
}

/// The user confirms the copy that has the rows.
pub(super) fn use_copy(home: &mut Home, random: &mut Random) -> Option<()> {
    let store = random.pick(&home.stores)?;
    let node = home.nodes().into_iter().find(|node| store.board.as_deref() == Some(node.board))?;
    run(home, &format!("volume use {} {}", store.name, node.name))
}

pub(super) fn upkeep(home: &mut Home, random: &mut Random) -> Option<()> {
    let mut commands = vec!["image prune".to_owned(), format!("stack recreate-volumes {}", home.stack())];
    if home.features.contains(&Feature::Backup) {
        home.failed_jobs.insert("backup");
        commands.extend(["volume repair", "volume backup --check"].map(str::to_owned));
    }
    run(home, &(random.pick(commands)? + &some_limit(home, random)))
}

pub(super) fn image(home: &mut Home, random: &mut Random) -> Option<()> {
    let board = working(home, random)?.board;
    let name = format!("localhost/own:{}", random.pick(TAGS)?);
    let make = format!(
        "tar -c /etc/hostname | docker import - {name} && docker save -o /run/own.tar {name} && docker rmi {name}"
    );
    home.machines.bench.try_on(board, &make)?;
    fs::copy(home.machines.bench.path_on(board, "/run/own.tar"), home.machines.bench.file("own.tar"))
        .expect("the image");
    home.skep(&format!("image push {name} --from own.tar{}", some_limit(home, random)));
    run(home, &format!("image rm {name}"))
}

/// A push arrives during a pause.
pub(super) fn pause(home: &mut Home, random: &mut Random) -> Option<()> {
    home.skep("serve pause");
    super::edits::push(home, random);
    home.skep("serve webhook --rotate");
    home.skep("serve resume");
    home.serve_now("");
    Some(())
}

/// The registry gets another user, and refuses the one that the swarm has stored.
pub(super) fn login(home: &mut Home, random: &mut Random) -> Option<()> {
    if home.machines.faults.contains(&Fault::Registry) {
        return None;
    }
    let user = format!("pi{}", random.below(1000));
    home.note(&format!("the registry only knows {user}"));
    home.write(
        "config.json",
        &crate::common::registry::login_of(&user, &format!("{}:5000", home.machines.address(SERVER))),
    );
    home.machines.set_registry_user(user);
    run(home, "up")
}
