//! Runs that are disturbed at random moments: afterwards one more run makes the same swarm whole, with all that it held.
//!
//! `SKEP_RANDOM_RUNS=100 cargo test --test lab random` makes more of them, `SKEP_RANDOM_SEED=17` begins with that one. Each
//! prints a line of a table.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use super::support::{Bench, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("random_disturbances_lose_no_swarm", random)]
}

const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

/// As many as CI has time for. With the first one, a manager restarts while it is demoted, and has to join again.
const SEEDS: [u64; 5] = [279, 1064, 1065, 1, 2];

/// What is wanted of each node in one run; none for one that is not in the inventory.
type Roles = BTreeMap<&'static str, Option<&'static str>>;

/// Numbers that look random and depend on the seed alone (splitmix64).
pub(crate) struct Random(pub(crate) u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(crate) fn below(&mut self, limit: u64) -> u64 {
        self.next() % limit
    }

    fn node(&mut self) -> &'static str {
        NODES[self.below(5) as usize]
    }

    /// One, three or five managers, now and then without one node.
    fn roles(&mut self) -> Roles {
        let managers = [1, 3, 3, 5][self.below(4) as usize];
        let mut roles: Roles = NODES.iter().map(|name| (*name, Some("worker"))).collect();
        while roles.values().filter(|role| **role == Some("manager")).count() < managers {
            roles.insert(self.node(), Some("manager"));
        }
        let without = self.node();
        if self.below(4) == 0 && roles[without] == Some("worker") {
            roles.insert(without, None);
        }
        roles
    }
}

pub(crate) fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().expect("a number"))
}

fn random() {
    let bench = Bench::with_engine("random", NODES.len());
    let first: Roles = NODES.iter().map(|name| (*name, Some("manager"))).collect();
    write(&bench, &first);
    bench.skep(&["up", "--yes"]).exits(0);
    let held = fill(&bench);
    let seeds: Vec<u64> = match (number("SKEP_RANDOM_SEED"), number("SKEP_RANDOM_RUNS")) {
        (None, None) => SEEDS.to_vec(),
        (seed, runs) => (seed.unwrap_or(1)..).take(runs.unwrap_or(4) as usize).collect(),
    };
    println!("seed  command          managers  disturbed                       run  then");
    let mut roles = first;
    for seed in seeds {
        roles = disturbed(&bench, seed, &roles, &held);
    }
}

fn write(bench: &Bench, roles: &Roles) {
    let nodes: Vec<_> = roles.iter().filter_map(|(name, role)| Some((*name, (*role)?))).collect();
    bench.inventory(&nodes, "");
}

/// Gives the swarm something to lose; what it then holds.
fn fill(bench: &Bench) -> String {
    bench.give_sleeper(&NODES);
    bench.on(
        "n1",
        "echo secret | docker secret create key -
         docker service create --detach --no-resolve-image --name web --replicas 3 --secret key --stop-grace-period 1s sleeper",
    );
    holds(bench, "n1")
}

fn holds(bench: &Bench, manager: &str) -> String {
    let script = "docker info -f '{{.Swarm.Cluster.ID}}'; docker secret ls -q; docker service ls -f mode=replicated --format '{{.ID}} {{.Name}}'";
    bench.on(manager, script)
}

/// One disturbed run, and one that is left alone; the roles after them.
fn disturbed(bench: &Bench, seed: u64, before: &Roles, held: &str) -> Roles {
    let mut random = Random(seed);
    let mut roles = random.roles();
    // Nobody could ask the swarm anything if the inventory had none of its managers.
    let known =
        |(name, role): (&&'static str, &Option<&str>)| *role == Some("manager") && roles[*name].is_some();
    if !before.iter().any(known) {
        roles.values_mut().for_each(|role| *role = role.or(Some("worker")));
    }
    write(bench, &roles);
    let managers: Vec<_> =
        roles.iter().filter(|(_, role)| **role == Some("manager")).map(|(name, _)| *name).collect();
    let command = command(bench, seed);
    let words: Vec<&str> = command.iter().map(String::as_str).collect();
    let mut run = bench.start(&[&words[..], &["--yes", "--json", "--reconnect", "30"]].concat());
    let mut events = run.stdout.take().expect("its events");
    let reader = thread::spawn(move || std::io::copy(&mut events, &mut std::io::sink()));
    let mut told = Vec::new();
    for _ in 0..=random.below(3) {
        thread::sleep(Duration::from_millis(random.below(3000)));
        told.push(disturb(bench, &mut random, &mut run, seed));
    }
    let code = run.wait().expect("it ends").code();
    reader.join().expect("no panic").expect("its events are read");
    let code = code.map_or("-".to_owned(), |code| code.to_string());
    if told.iter().any(|what| what.ends_with("split off")) {
        thread::sleep(Duration::from_secs(12));
    }
    bench.awake(&NODES);
    let begun = Instant::now();
    // The roles may be those of an earlier run, which looks like an old copy of the file.
    let last = bench.skep(&["up", "--yes", "--wait", "60", "--trust-inventory"]);
    let outcome =
        if last.code == 0 { format!("{:.0} s", begun.elapsed().as_secs_f64()) } else { "FAILED".to_owned() };
    let told = told.join(", ");
    println!(
        "{seed:>4}  {:15}  {:8}  {told:30}  {code:>3}  {outcome}",
        words[..words.len().min(2)].join(" "),
        managers.len()
    );
    if last.code != 0 {
        for node in NODES {
            println!(
                "{node}: {}",
                bench.on(
                    node,
                    "docker info -f '{{json .Swarm}}' 2>&1; journalctl -u docker -n 60 --no-pager -o cat"
                )
            );
        }
    }
    last.exits(0);
    whole(bench, seed, &roles, &managers, held);
    roles
}

/// The command that is disturbed: most often `up`, which changes the roles.
fn command(bench: &Bench, seed: u64) -> Vec<String> {
    let words = |text: &str| text.split(' ').map(str::to_owned).collect();
    match seed % 10 {
        4 => words("swarm rotate-ca"),
        6 => words("node drain n1 n2"),
        8 => {
            let (file, key) = (bench.file("backup.age"), bench.lab().key());
            words(&format!("swarm backup -o {} -r {}.pub", file.display(), key.display()))
        }
        _ => words("up --trust-inventory"),
    }
}

/// Cuts a manager off from the others for some seconds.
const SPLIT: &str = "for chain in INPUT OUTPUT; do for port in dport sport; do
    iptables -I $chain -p tcp --$port 2377 -j DROP; done; done
setsid sh -c 'sleep 12; for chain in INPUT OUTPUT; do for port in dport sport; do
    iptables -D $chain -p tcp --$port 2377 -j DROP; done; done' >/dev/null 2>&1 </dev/null &";

/// Does one thing that happens to real hosts; what it was.
fn disturb(bench: &Bench, random: &mut Random, run: &mut std::process::Child, seed: u64) -> String {
    let node = random.node();
    match random.below(6) {
        5 if seed.is_multiple_of(2) => {
            let _ = bench.lab().enter(node, &["sh", "-c", SPLIT]);
            format!("{node} split off")
        }
        0 => {
            let _ = run.kill();
            "killed".to_owned()
        }
        1 => {
            let _ = bench.lab().enter(node, &["sh", "-c", "kill -9 $(pgrep -f '[r]oot@notty')"]);
            format!("{node} cut off")
        }
        2 => {
            let _ = bench.lab().enter(node, &["systemctl", "restart", "docker"]);
            format!("{node} engine")
        }
        _ => {
            let _ = bench.lab().enter(node, &["systemctl", "reboot", "--force", "--force"]);
            format!("{node} power")
        }
    }
}

/// One swarm, the wanted managers and no others by their own status, and all that it held.
fn whole(bench: &Bench, seed: u64, roles: &Roles, managers: &[&str], held: &str) {
    let listed = bench.members(managers[0]);
    let members: Vec<String> = roles
        .iter()
        .filter(|(_, role)| role.is_some())
        .map(|(name, role)| format!("{name} {}", if *role == Some("manager") { "manager" } else { "worker" }))
        .collect();
    let told: Vec<String> = listed
        .iter()
        .map(|line| {
            let words: Vec<&str> = line.split(' ').collect();
            let is_manager = matches!(words.get(2), Some(&"Leader" | &"Reachable"));
            let state = if words[1] == "Ready" { "" } else { " not ready" };
            format!("{} {}{state}", words[0], if is_manager { "manager" } else { "worker" })
        })
        .filter(|line| {
            members.contains(line)
                || roles[line.split(' ').next().unwrap()].is_some()
                || line.contains("manager")
        })
        .collect();
    assert_eq!(told, members, "seed {seed}: {listed:#?}");
    assert_eq!(holds(bench, managers[0]), held, "seed {seed}");
    bench.settles_to(managers[0], "docker service ls -f name=web --format '{{.Replicas}}'", "3/3");
}
