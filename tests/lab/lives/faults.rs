//! Steps that happen to a home: faults, nights, and commands of Docker.

use std::process::Child;
use std::thread;
use std::time::Duration;

use super::commands::{self, node};
use super::edits;
use super::files::Node;
use super::home::Home;
use super::kinds::Action;
use super::life::Feature;
use super::machines::{BOARDS, Fault};
use super::unfinished::Day;
use crate::common::random::Random;

/// What happens while a command runs, some time after it has shown its plan.
#[derive(Debug, Clone, Copy)]
pub(super) struct Disturbance {
    after: Duration,
    board: &'static str,
    event: Event,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Event {
    Kill,
    CutConnection,
    RestartEngine,
    PowerCut,
    /// The swarm's port is closed for some seconds.
    Split,
}

impl Disturbance {
    pub(super) fn spares_nodes(self) -> bool {
        matches!(self.event, Event::Kill | Event::CutConnection)
    }

    pub(super) fn happen(self, home: &mut Home, skep: &mut Child) {
        let Self { after, board, event } = self;
        thread::sleep(after);
        home.note(&format!("after {after:?}: {event:?} ({board})"));
        let ports = |verb| {
            format!("for port in dport sport; do iptables {verb} INPUT -p tcp --$port 2377 -j DROP; done")
        };
        let script = match event {
            Event::Kill => return drop(skep.kill()),
            Event::PowerCut => return home.machines.reboot(&[board]),
            Event::CutConnection => "kill -9 $(pgrep -f '[r]oot@notty')".to_owned(),
            Event::RestartEngine => "systemctl restart docker".to_owned(),
            Event::Split => format!("{}; sleep 12; {}", ports("-I"), ports("-D")),
        };
        home.machines.try_on(board, &script);
    }
}

pub(super) fn working(home: &Home, random: &mut Random) -> Option<Node> {
    node(home, random, |node| home.machines.answers(node.board))
}

/// Notes a fault before it happens.
pub(super) fn announce(home: &mut Home, what: &str) {
    home.calm();
    // A frequent copy may fall into the fault.
    if home.features.contains(&Feature::Holders) {
        home.failed_jobs.insert("backup");
    }
    home.note(what);
}

pub(super) fn cause(home: &mut Home, fault: Fault) -> Option<()> {
    (!home.machines.faults.contains(&fault)).then_some(())?;
    announce(home, &format!("{fault:?} is gone"));
    home.machines.cause(fault);
    Some(())
}

pub(super) fn disturb(home: &mut Home, random: &mut Random) -> Option<()> {
    let mut actions: Vec<Action> = vec![commands::role, commands::role, commands::keys, commands::drain];
    actions.extend([commands::leave as Action, edits::setting, edits::version]);
    if home.features.contains(&Feature::Backup) {
        actions.extend([
            commands::move_data as Action,
            commands::move_data,
            commands::restore,
            commands::back_up,
        ]);
        home.failed_jobs.insert("backup");
    }
    let events = [Event::CutConnection, Event::RestartEngine, Event::PowerCut, Event::Split];
    let event = random.pick([Event::Kill; 4].into_iter().chain(events))?;
    let (after, board) = (Duration::from_millis(random.below(5000)), working(home, random)?.board);
    home.disturbance = Some(Disturbance { after, board, event });
    let done = random.pick(actions)?(home, random);
    home.disturbance = None;
    done
}

pub(super) fn power(home: &mut Home, random: &mut Random) -> Option<()> {
    cause(home, Fault::Power(working(home, random)?.board))
}

pub(super) fn cable(home: &mut Home, random: &mut Random) -> Option<()> {
    cause(home, Fault::Cable(working(home, random)?.board))
}

pub(super) fn disk(home: &mut Home, _: &mut Random) -> Option<()> {
    home.failed_jobs.insert("backup");
    cause(home, Fault::Disk)
}

pub(super) fn away(home: &mut Home, random: &mut Random) -> Option<()> {
    let has_target = home.features.iter().any(|it| [Feature::Backup, Feature::Serve].contains(it));
    let fault = if has_target && random.one_in(2) { Fault::Target } else { Fault::Registry };
    home.failed_jobs
        .extend(["backup", "commit", "skep serve"].into_iter().filter(|_| fault == Fault::Target));
    (!home.machines.faults.contains(&fault)).then_some(())?;
    home.note(&format!("{fault:?} is gone"));
    home.machines.cause(fault);
    Some(())
}

pub(super) fn heal(home: &mut Home, _: &mut Random) -> Option<()> {
    home.machines.faults.first()?;
    announce(home, &format!("heal {:?}", home.machines.faults));
    home.machines.heal();
    Some(())
}

/// One board, or all that answer.
fn some_boards(home: &Home, random: &mut Random) -> Option<Vec<&'static str>> {
    let all = Vec::from_iter(BOARDS.into_iter().filter(|board| home.machines.answers(board)));
    let one = working(home, random)?.board;
    Some(if random.one_in(3) { all } else { vec![one] })
}

pub(super) fn reboot(home: &mut Home, random: &mut Random) -> Option<()> {
    let boards = some_boards(home, random)?;
    announce(home, &format!("power cut of {boards:?}"));
    home.with_time_for_the_overlay(|home| home.machines.reboot(&boards));
    Some(())
}

/// The user writes the new addresses to the inventory at once.
pub(super) fn address(home: &mut Home, random: &mut Random) -> Option<()> {
    let (boards, nodes) = (some_boards(home, random)?, home.nodes());
    announce(home, &format!("new addresses for {boards:?}"));
    boards.iter().for_each(|board| home.machines.readdress(board));
    home.machines.switch_on(&boards);
    let new = Vec::from_iter(nodes.iter().map(|node| (&node.name, home.machines.address(node.board))));
    home.edit("edit the inventory", |all| {
        new.into_iter().for_each(|(name, new)| all["nodes"][name]["address"] = new.into())
    });
    Some(())
}

/// The data on the board's card are destroyed.
pub(super) fn flash(home: &mut Home, board: &'static str) {
    home.lose_backups_on(board);
    home.machines.flash(board);
    home.is_applied = false;
    for store in home.stores.iter_mut().filter(|store| !store.name.starts_with("/mnt/disk")) {
        store.board.take_if(|own| own == board);
    }
}

/// Whether the swarm survives the loss of this board for good.
pub(super) fn is_dispensable(home: &Home, board: &str) -> bool {
    let view = home.machines.view();
    let own = view.member(board).map(|member| &member.id);
    let managers = Vec::from_iter(home.last_members.iter().filter(|member| member.is_reachable.is_some()));
    let others =
        managers.iter().filter(|member| Some(&member.id) != own && member.is_reachable == Some(true));
    view.swarm.is_some() && 2 * others.count() > managers.len()
}

/// One card, or with backups all of them and the user's journals too.
pub(super) fn blank(home: &mut Home, random: &mut Random) -> Option<()> {
    let is_all =
        home.features.contains(&Feature::Backup) && home.machines.faults.is_empty() && random.one_in(5);
    let boards = if is_all {
        home.nodes().iter().map(|node| node.board).collect()
    } else {
        vec![
            node(home, random, |it| home.machines.answers(it.board) && is_dispensable(home, it.board))?.board,
        ]
    };
    announce(home, &format!("blank cards for {boards:?}"));
    boards.iter().for_each(|board| flash(home, board));
    home.machines.switch_on(&boards);
    if is_all {
        home.forget_the_swarm();
        home.skep("up");
    }
    Some(())
}

/// A board dies, and a new one gets its disk. The old one comes back when the faults are healed.
pub(super) fn replace(home: &mut Home, random: &mut Random) -> Option<()> {
    let new = edits::spare(home, random)?;
    let dead = node(home, random, |node| !home.machines.is_on(node.board));
    let old = dead.or_else(|| node(home, random, |node| is_dispensable(home, node.board)))?;
    let day = Day::begin(home, &[old.board]);
    cause(home, Fault::Power(old.board));
    home.lose_backups_on(old.board);
    flash(home, new);
    let has_disk = home.machines.disk.1 == Some(old.board);
    if has_disk {
        home.machines.disk.1 = Some(new);
    }
    home.machines.switch_on(&[new]);
    for store in home.stores.iter_mut().filter(|store| has_disk && store.name.starts_with("/mnt/disk")) {
        store.board = Some(new.to_owned());
    }
    day.end_with(home, &format!("node replace {} root@{}", old.name, home.machines.address(new)));
    if home.nodes().iter().all(|node| node.board != new) {
        home.machines.switch_off(new);
        if has_disk {
            home.machines.disk.1 = Some(old.board);
            let store = home.stores.iter_mut().find(|store| store.name.starts_with("/mnt/disk"));
            store.expect("the disk has a store").board = Some(old.board.to_owned());
        }
    }
    Some(())
}

/// The timers run, also on boards that have left the inventory.
pub(super) fn night(home: &mut Home, _: &mut Random) -> Option<()> {
    home.note("a night");
    let (machines, nodes) = (&*home.machines, home.nodes());
    let boards = BOARDS.into_iter().filter(|board| machines.answers(board));
    let nights = thread::scope(|scope| {
        let night = |board| (board, machines.try_on(board, "systemctl start skep-backup@nightly"));
        let nights = Vec::from_iter(boards.map(|board| scope.spawn(move || night(board))));
        Vec::from_iter(nights.into_iter().map(|night| night.join().expect("no panic")))
    });
    for (board, has_succeeded) in nights {
        home.log(&format!("the night of {board} has succeeded: {has_succeeded}"));
        if has_succeeded {
            home.stores.iter_mut().for_each(|store| store.save(board));
        } else if nodes.iter().any(|node| node.board == board) {
            home.failed_jobs.insert("backup");
        }
    }
    Some(())
}

pub(super) fn by_hand(home: &mut Home, random: &mut Random) -> Option<()> {
    let view = home.calm();
    let is_manager =
        |board: &&str| view.member(board).is_some_and(|member| member.is_reachable == Some(true));
    let (manager, service) = (BOARDS.into_iter().find(is_manager)?, &random.pick(view.services())?.name);
    let command = match random.below(3) {
        0 => format!("docker service rm {service}"),
        _ => format!("docker service update -d --no-resolve-image --env-add HAND=1 {service}"),
    };
    announce(home, &command);
    home.machines.try_on(manager, &command);
    if home.features.contains(&Feature::Serve) {
        home.check_serve();
    }
    Some(())
}

/// `serve` is killed while it works on a push.
pub(super) fn kill_serve(home: &mut Home, random: &mut Random) -> Option<()> {
    let serve = home.inventory()["serve"]["on"].clone();
    let board =
        home.nodes().into_iter().find(|node| serve == *node.name && home.machines.answers(node.board))?.board;
    home.write_compose(super::files::Compose { word: 3 + random.below(99), ..home.compose.clone() });
    home.commit("");
    let seconds = random.below(40) as f32 / 10.0;
    home.note(&format!("kill serve after {seconds} s"));
    home.machines.try_on(
        board,
        &format!(
            "set -e; systemctl kill -s USR1 --kill-whom=main skep-serve; sleep {seconds}; systemctl kill -s KILL skep-serve
             sleep 1; timeout 30 sh -c 'until [ -e /run/skep-serve/listens ]; do sleep 0.2; done'"
        ),
    );
    home.check_serve();
    home.serve_now("");
    Some(())
}
