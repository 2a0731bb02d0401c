//! The checker must be able to fail: a fault for each rule is planted behind skep's back.

use super::files::PLANTED;
use super::home::Home;
use super::life::Life;
use super::machines::Machines;
use crate::common::checker::{self, Rule};
use crate::common::random::Random;
use crate::support::{Run, Test};

pub(super) fn trials() -> Vec<Test> {
    vec![
        ("the_checker_finds_faults_on_hosts", || in_a_home(11, on_hosts)),
        ("the_checker_finds_wrong_plans_results_and_advice", || in_a_home(12, in_commands)),
        ("the_checker_finds_lost_things_and_missing_effects", || in_a_home(13, in_effects)),
        ("a_life_shrinks_to_the_steps_that_it_needs", shrinks),
    ]
}

#[track_caller]
fn has_found(home: &mut Home, rule: Rule, text: &str) {
    let found = Vec::from_iter(home.failures.drain(..).map(|failure| failure.broken));
    assert!(found.iter().any(|it| it.rule == rule && it.what.contains(text)), "{rule:?}, {text}: {found:#?}");
}

/// Plants faults in a home that keeps all rules.
fn in_a_home(seed: u64, plant: fn(&mut Home)) {
    let life = Life::read(&format!("{seed} trixie 2 1 Floating"));
    let machines = &mut Machines::new(&life.release);
    let home = &mut Home::set_up(machines, &life);
    assert!(home.failures.is_empty(), "{}", home.failures[0].broken);
    plant(home);
}

fn on(home: &Home, board: &str, script: &str) {
    home.machines.bench.on(board, script);
}

fn on_hosts(home: &mut Home) {
    let board = home.stores[0].board.clone().expect("the service has written");
    on(home, &board, "sed -i '$d' /var/lib/docker/volumes/web_rows/_data/rows");
    home.check();
    has_found(home, Rule::Data, "than were confirmed");

    let second =
        "docker run -d --network host --name second -l store=web_rows $(docker images -q | head -1) sleep 99";
    on(home, &board, second);
    home.check_writers(&home.machines.hosts());
    has_found(home, Rule::Data, "both write");
    on(home, &board, "docker rm -f second");

    let (address, view) = (home.floating_address(), home.calm());
    let other = if view.holders(&address) == ["n2"] { "n3" } else { "n2" };
    on(home, other, &format!("ip address add {address}/32 dev lo"));
    home.check();
    has_found(home, Rule::Address, "hold the floating address");
    on(home, other, &format!("ip address del {address}/32 dev lo"));

    on(home, "n3", &format!("echo {} | systemd-cat; journalctl --sync", PLANTED[1]));
    home.report(checker::stored_leak(&home.machines.bench, &view, &home.secrets));
    has_found(home, Rule::Secrets, "the log of n3");

    // It may have the floating address too.
    on(
        home,
        "n3",
        &format!("docker swarm leave; docker swarm init --advertise-addr {}", home.machines.address("n3")),
    );
    home.report(checker::second_swarm(&home.machines.hosts(), &["n2".to_owned(), "n3".to_owned()]));
    has_found(home, Rule::Swarm, "different swarms");
}

fn in_commands(home: &mut Home) {
    let view = home.calm();
    let silent = |code| Run { code, stdout: String::new(), stderr: String::new() };
    on(
        home,
        "n2",
        "docker service update -d --no-resolve-image --constraint-add node.labels.room==roof web_side",
    );
    let inventory = home.inventory_text();
    for (code, rule, text) in [
        (0, Rule::Plan, "has stopped web_side"),
        (0, Rule::Swarm, "without a successor"),
        (6, Rule::Plan, "has refused, but changed a service"),
    ] {
        if home.failures.iter().all(|failure| !failure.broken.what.contains(text)) {
            home.judge("up", &silent(code), (&view, &inventory), None);
        }
        assert!(
            home.failures.iter().any(|it| it.broken.rule == rule && it.broken.what.contains(text)),
            "{text}"
        );
    }
    has_found(home, Rule::Truth, "has returned 0, but web_side does not run");
    home.report(checker::against_green(&home.machines.view(), &[]));
    has_found(home, Rule::Truth, "is green, but web_side does not run");

    // No command of skep knows that this file is to blame.
    home.write("web.yml", "services: {}\n");
    super::advice::step(home, &mut Random(0));
    has_found(home, Rule::Advice, "web_side");
}

/// A life that fails if it has a cable and a night.
fn shrinks() {
    let life = Life::read("0 trixie 1 1\nup 1\ncable 2\ndrain 3\nheal 4\nup 5\nnight 6\nundo 7");
    let has = |life: &Life, name: &str| life.steps.iter().any(|step| step.kind.name == name);
    let script =
        life.shrunk(|life| (has(life, "cable") && has(life, "night")).then(|| life.clone())).script();
    let again = Life::read(script.split('\'').nth(1).expect("the value of the variable"));
    assert_eq!(Vec::from_iter(again.steps.iter().map(|step| step.number)), [2, 6]);
}

fn in_effects(home: &mut Home) {
    for (command, thing) in
        [("docker secret rm web_word-mine", "(secret)"), ("sed -i /printer/d /etc/hosts", "printer` (n2)")]
    {
        home.skep(&format!("ssh n2 -- {command} >/dev/null"));
        has_found(home, Rule::Others, thing);
    }

    let view = home.calm();
    home.report(home.untrue_warning("web_db  stays down: no node fits  until you fix that", &view, view.at));
    has_found(home, Rule::Warnings, "web_db");

    for (fault, text) in [
        ("iptables -I INPUT -p udp --dport 4789 -j DROP", "does not reach one on n3"),
        ("p=$(command -v dockerd); cp $p $p.new; mv $p.new $p", "dockerd on n3"),
    ] {
        home.machines.bench.on("n3", fault);
        home.report(home.not_in_effect("up", &view));
        has_found(home, Rule::Effect, text);
    }
}
