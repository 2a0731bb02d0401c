//! Tests the undo of past runs on made-up hosts.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::facts::{Engine, SwarmState};
use skep_agent::resource::{Change, Key, Observed, Receipt, daemon, file, packages, sysctl, unit};
use skep_docker::Availability;
use skep_inventory::model::{NodeName, Role};

use super::{PastAction, PastRun, PastStep, make};
use crate::cluster::{Finding, Holdings};
use crate::plan::swarm::{SwarmAction, SwarmReceipt};
use crate::plan::{PhaseName, Plan};
use crate::world::{World, down, outside, running};

fn past_run(list: Vec<(&str, PhaseName, PastAction)>) -> PastRun {
    let list =
        list.into_iter().map(|(node, phase, what)| PastStep { node: node.into(), phase, what }).collect();
    PastRun { run: "r1".to_owned(), list, ..PastRun::default() }
}

fn undo(past_run: &PastRun, world: &World) -> Plan {
    make(past_run, &world.view(), Holdings::default())
}

/// A plan in short: a line for each phase and for each finding.
fn told(plan: &Plan) -> Vec<String> {
    let phases = plan.phases.iter().map(|phase| {
        let steps = phase.steps.iter().map(|step| format!("{}: {}", step.node, step.action.describe().title));
        format!("{}: {}", phase.name, steps.collect::<Vec<_>>().join("; "))
    });
    let say = |what: &'static str, list: &[Finding]| {
        list.iter().map(move |finding| format!("{what}: {}", finding.message)).collect::<Vec<_>>()
    };
    let said =
        [say("refused", &plan.refusals), say("problem", &plan.problems), say("warning", &plan.warnings)];
    phases.chain(said.concat()).collect()
}

// Hosts.

fn state(text: &str) -> file::FileState {
    file::FileState { text: Some(text.into()), sha256: text.into(), mode: 0o644, uid: 0, gid: 0 }
}

fn wrote(path: &str) -> PastAction {
    let after = Some(state("ours"));
    PastAction::Change(Receipt::File(file::Change { path: path.into(), before: None, after }))
}

fn options() -> PastAction {
    let after = Some("{}".to_owned());
    PastAction::Change(Receipt::Daemon(daemon::Change {
        before: None,
        after,
        restart: false,
        relocation: None,
    }))
}

fn installed(names: &[&str]) -> PastAction {
    let installed = names.iter().map(|name| ((*name).to_owned(), "1".to_owned())).collect();
    PastAction::Change(Receipt::Packages(packages::Receipt { installed, ..Default::default() }))
}

fn forwards() -> PastAction {
    PastAction::Change(Receipt::Sysctl(sysctl::Change {
        key: "net.ipv4.ip_forward".to_owned(),
        running: Some(sysctl::Value { before: Some("0".to_owned()), after: "1".to_owned() }),
        configured: None,
    }))
}

fn started() -> PastAction {
    let before = unit::Observed {
        load: "loaded".into(),
        enabled: "disabled".into(),
        active: "inactive".into(),
        masked_by_package: false,
    };
    let name = "docker.service".to_owned();
    PastAction::Change(Receipt::Unit(unit::Change { name, enable: Some(true), start: Some(true), before }))
}

/// Makes everything on the hosts as the run left it.
fn as_left(mut world: World, past_run: &PastRun) -> World {
    for (node, keys) in past_run.keys() {
        let Some(host) = world.hosts.get_mut(&node) else { continue };
        host.observed = keys.into_iter().map(|key| (key.clone(), Ok(left(&key)))).collect();
    }
    world
}

fn left(key: &Key) -> Observed {
    match key {
        Key::File(_) => Observed::File(file::Observed::File(state("ours"))),
        Key::Daemon(()) => Observed::Daemon(daemon::Observed {
            text: Some("{}".into()),
            running: true,
            stale: false,
            written: vec![],
        }),
        Key::Packages(packages::Asked { names, .. }) => Observed::Packages(packages::Observed {
            installed: names.iter().map(|name| (name.clone(), "1".to_owned())).collect(),
            ..Default::default()
        }),
        Key::Sysctl(_) => Observed::Sysctl(sysctl::Observed { running: Some("1".into()), configured: None }),
        Key::Unit(_) => Observed::Unit(unit::Observed {
            load: "loaded".into(),
            enabled: "enabled".into(),
            active: "active".into(),
            masked_by_package: false,
        }),
        other => panic!("nothing in these tests is about {other:?}"),
    }
}

fn observe(world: &mut World, node: &str, key: &Key, observed: Observed) {
    let host = world.hosts.get_mut(&NodeName::from(node)).unwrap();
    assert!(host.observed.insert(key.clone(), Ok(observed)).is_some());
}

#[test]
fn everything_goes_back_in_reverse() {
    use PhaseName::{Engine, Kernel, Packages};
    let past_run = past_run(vec![
        ("n1", Packages, options()),
        ("n2", Packages, options()),
        ("n1", Packages, installed(&["docker.io", "runc"])),
        ("n1", Kernel, forwards()),
        ("n1", Engine, started()),
        ("n1", Engine, wrote("/etc/x")),
    ]);
    let world = as_left(World::new("home").manager("n1").worker("n2"), &past_run);
    let plan = undo(&past_run, &world);
    let expected = [
        "engine: n1: remove /etc/x; n1: disable and stop docker.service",
        "kernel: n1: set net.ipv4.ip_forward to 0 (is 1)",
        "packages: n1: remove docker.io, runc; n2: remove /etc/docker/daemon.json; n1: remove /etc/docker/daemon.json",
    ];
    assert_eq!(told(&plan), expected);
    // The engine of n1 has been removed by then. The engine of n2 runs, and must read its options again.
    let disrupts = |node: &str| {
        let steps = plan.steps().map(|(_, step)| step).filter(|step| step.node.0 == node);
        steps.last().unwrap().action.describe().effect.warning()
    };
    assert_eq!((disrupts("n1").is_some(), disrupts("n2").is_some()), (false, true));
}

#[test]
fn what_is_as_before_needs_nothing_and_what_somebody_changed_is_named() {
    let past_run = past_run(vec![
        ("n1", PhaseName::Engine, wrote("/etc/x")),
        ("n1", PhaseName::Engine, wrote("/etc/y")),
    ]);
    let mut world = as_left(World::new("home").manager("n1"), &past_run);
    let (x, y) = (Key::File("/etc/x".into()), Key::File("/etc/y".into()));
    observe(&mut world, "n1", &x, Observed::File(file::Observed::File(state("theirs"))));
    assert_eq!(
        told(&undo(&past_run, &world)),
        ["engine: n1: remove /etc/y", "warning: n1: /etc/x was changed since; left as it is"]
    );
    observe(&mut world, "n1", &x, Observed::File(file::Observed::Absent));
    observe(&mut world, "n1", &y, Observed::File(file::Observed::Absent));
    assert_eq!(told(&undo(&past_run, &world)), [""; 0]);
    let fault = skep_agent::host::Fault::new("/etc/x", "Input/output error");
    world.hosts.get_mut(&NodeName::from("n1")).unwrap().observed.insert(x, Err(fault));
    assert_eq!(told(&undo(&past_run, &world)), ["problem: n1: /etc/x: Input/output error"]);
}

#[test]
fn only_nodes_that_are_still_the_same_are_touched() {
    let mut past_run =
        past_run(["n1", "n2", "n3", "n4"].map(|node| (node, PhaseName::Engine, wrote("/etc/x"))).to_vec());
    let mut world = World::new("home").manager("n1").worker("n2").worker("n3").off("n3");
    world.facts_mut("n1").system.machine_id = "one".to_owned();
    world.facts_mut("n2").system.machine_id = "two".to_owned();
    past_run.machines = ["n1", "n2"]
        .map(|node| (node.into(), world.hosts[&NodeName::from("n1")].facts.system.fingerprint()))
        .into();
    let mut world = as_left(world, &past_run);
    assert_eq!(
        told(&undo(&past_run, &world)),
        [
            "engine: n1: remove /etc/x",
            "problem: n2 has another machine-id than in that run, so nothing is undone there",
            "problem: n4 is not in the inventory any more, so what the run did there stays",
        ]
    );
    world.choices.limit = Some(BTreeSet::from(["n1".into()]));
    assert_eq!(told(&undo(&past_run, &world)), ["engine: n1: remove /etc/x"]);
}

#[test]
fn what_is_not_on_record_is_said() {
    let mut past_run = past_run(Vec::new());
    past_run.open = BTreeMap::from([("n1".into(), "install docker.io".to_owned())]);
    past_run.unread = 2;
    past_run.lasting = vec![("n1".into(), "make SSH host keys of its own".to_owned())];
    let told = told(&undo(&past_run, &World::new("home").manager("n1")));
    assert_eq!(told.len(), 3);
    assert!(told[0].contains("on n1 cannot be undone: make SSH host keys of its own"), "{told:?}");
    let told = &told[1..];
    assert!(told[0].contains("killed in the middle of `install docker.io` on n1"), "{told:?}");
    assert!(told[1].contains("2 lines of the run's journal cannot be read"), "{told:?}");
}

#[test]
fn an_engine_stays_with_a_member_of_a_swarm() {
    let past_run = past_run(vec![
        ("n1", PhaseName::Packages, installed(&["docker.io", "runc"])),
        ("n1", PhaseName::Packages, installed(&["nfs-common"])),
        ("n1", PhaseName::Kernel, forwards()),
        ("n1", PhaseName::Engine, started()),
        ("n1", PhaseName::Engine, wrote("/etc/x")),
    ]);
    let world = as_left(World::new("home").manager("n1"), &past_run);
    let all = told(&undo(&past_run, &world));
    assert_eq!(all.len(), 3, "{all:?}");
    let expected = [
        "engine: n1: remove /etc/x",
        "packages: n1: remove nfs-common",
        "problem: n1 is in a swarm, so its engine and what the engine needs stay: docker.service, \
         net.ipv4.ip_forward, docker.io, runc and the packages installed with it",
    ];
    let ours = world.clone().swarm("c1", Some("home"), &[("n1", Role::Manager)]);
    assert_eq!(told(&undo(&past_run, &ours)), expected);
    // The same holds if its swarm is unknown, or if its engine is off.
    for engine in [
        running(outside(SwarmState::Pending)),
        Engine::Stopped { swarm: true },
        Engine::Silent { cause: "busy".to_owned() },
    ] {
        assert_eq!(told(&undo(&past_run, &world.clone().engine("n1", engine))), expected);
    }
}

// The swarm.

fn member(node: &str) -> Option<SwarmReceipt> {
    Some(SwarmReceipt::Member { swarm: "c1".to_owned(), node_id: format!("id-{node}") })
}

fn made(node: &'static str) -> (&'static str, PhaseName, PastAction) {
    let init = SwarmAction::Init {
        advertise: [192, 168, 2, 1].into(),
        name: "home".to_owned(),
        address_pool: vec!["10.200.0.0/16".to_owned()],
        subnet_size: None,
        task_history: None,
    };
    (node, PhaseName::Swarm, PastAction::Swarm(init, member(node)))
}

fn joined(node: &'static str, role: Role) -> (&'static str, PhaseName, PastAction) {
    let join = SwarmAction::Join { role, advertise: [192, 168, 2, 9].into() };
    (node, PhaseName::Swarm, PastAction::Swarm(join, member(node)))
}

fn labelled(
    node: &'static str,
    before: &[(&str, Option<&str>)],
    after: &[(&str, &str)],
) -> (&'static str, PhaseName, PastAction) {
    let own = |text: &str| text.to_owned();
    let receipt = SwarmReceipt::Labels {
        node_id: format!("id-{node}"),
        before: before.iter().map(|(key, value)| (own(key), value.map(own))).collect(),
        after: after.iter().map(|(key, value)| (own(key), Some(own(value)))).collect(),
    };
    let labels = after.iter().map(|(key, value)| (own(key), own(value))).collect();
    let label = SwarmAction::Label { node_id: None, labels, remove: BTreeSet::new() };
    (node, PhaseName::Labels, PastAction::Swarm(label, Some(receipt)))
}

fn three() -> World {
    let world = World::new("home").manager("n1").manager("n2").manager("n3").worker("n4");
    let members = [("n1", Role::Manager), ("n2", Role::Manager), ("n3", Role::Manager), ("n4", Role::Worker)];
    world.swarm("c1", Some("home"), &members)
}

#[test]
fn a_node_that_joined_leaves() {
    let with = |role| {
        past_run(vec![joined("n4", role), labelled("n4", &[("skep.node", None)], &[("skep.node", "n4")])])
    };
    let leaves = ["swarm: n4: leave the swarm, as worker"];
    assert_eq!(told(&undo(&with(Role::Worker), &three())), leaves);
    // The node has left, but a run was killed before it removed the record.
    let out = three().sees("n4", outside(SwarmState::Inactive));
    assert_eq!(told(&undo(&with(Role::Worker), &out)), ["swarm: n4: remove its old, dead record id-n4"]);
    // Everything is undone already.
    let members = [("n1", Role::Manager), ("n2", Role::Manager), ("n3", Role::Manager)];
    let gone = World::new("home").manager("n1").manager("n2").manager("n3").worker("n4");
    let gone = gone.swarm("c1", Some("home"), &members).sees("n4", outside(SwarmState::Inactive));
    assert_eq!(told(&undo(&with(Role::Worker), &gone)), [""; 0]);
    // The node has become another member since.
    let mut again = with(Role::Worker);
    let PastAction::Swarm(_, Some(SwarmReceipt::Member { node_id, .. })) = &mut again.list[0].what else {
        panic!()
    };
    *node_id = "an-older-one".to_owned();
    let told = told(&undo(&again, &three()));
    assert!(told.last().unwrap().starts_with("warning: n4 has joined again since that run"), "{told:?}");
}

#[test]
fn a_journal_that_does_not_tell_which_member_it_was_lets_none_go() {
    let past_run = past_run(vec![(
        "n4",
        PhaseName::Swarm,
        PastAction::Swarm(SwarmAction::Join { role: Role::Worker, advertise: [192, 168, 2, 4].into() }, None),
    )]);
    let told = told(&undo(&past_run, &three()));
    assert!(told.len() == 1 && told[0].contains("does not say which member n4 became"), "{told:?}");
}

#[test]
fn managers_leave_as_long_as_the_others_decide() {
    let past_run = past_run(vec![joined("n2", Role::Manager), joined("n3", Role::Manager)]);
    assert_eq!(
        told(&undo(&past_run, &three())),
        [
            "swarm: n3: leave the swarm, as manager; n2: leave the swarm, as manager",
            "warning: the swarm survives the loss of 1 manager now, but of none afterwards"
        ]
    );
    // With n1 off, n2 and n3 are the quorum.
    let world = World::new("home").manager("n1").manager("n2").manager("n3").off("n1");
    let nodes = vec![
        down(world.member("n1", Role::Manager)),
        world.member("n2", Role::Manager),
        world.member("n3", Role::Manager),
    ];
    let world = world.roster("c1", Some("home"), nodes);
    let told = told(&undo(&past_run, &world));
    assert_eq!(told.len(), 2, "{told:?}");
    assert!(told.iter().all(|line| line.contains("2 of 3 managers answer, 2 are needed")), "{told:?}");
}

#[test]
fn an_even_number_of_managers_is_not_left() {
    let all = [("n1", Role::Manager), ("n2", Role::Manager), ("n3", Role::Manager)];
    let world =
        || World::new("home").manager("n1").manager("n2").manager("n3").swarm("c1", Some("home"), &all);
    // The run was killed after one of two managers had joined.
    let one = undo(&past_run(vec![joined("n3", Role::Manager)]), &world());
    assert!(one.is_empty() && one.refusals[0].message.contains("would have 2 managers"), "{one:?}");
    let two = undo(&past_run(vec![joined("n2", Role::Manager), joined("n3", Role::Manager)]), &world());
    assert!(!two.is_empty() && two.refusals.is_empty(), "{two:?}");
}

#[test]
fn the_run_that_made_a_swarm_ends_it_only_when_nothing_is_left_in_it() {
    let mut list = vec![made("n1"), joined("n2", Role::Manager), joined("n3", Role::Manager)];
    let without = past_run(list.clone());
    list.push(joined("n4", Role::Worker));
    let all = past_run(list);
    let world = three();
    assert_eq!(
        told(&undo(&all, &world)),
        [
            "swarm: n4: leave the swarm, as worker; n3: leave the swarm, as manager; n2: leave the swarm, as manager; \
          n1: end the swarm home as its last member"
        ]
    );
    // Another run brought n4.
    let refused = undo(&without, &world);
    assert!(refused.is_empty());
    assert!(told(&refused)[0].contains("it has members that stay: n4"), "{:?}", told(&refused));
    assert!(refused.refusals[0].help().contains("`skep runs`"));
    let holdings = Holdings { services: 2, secrets: 0, configs: 1 };
    let refused = make(&all, &world.view(), holdings);
    assert!(refused.is_empty() && told(&refused)[0].contains("it holds 2 services, 1 config"));
    // The swarm does not exist any more.
    let over = World::new("home").manager("n1").manager("n2").manager("n3").worker("n4");
    assert_eq!(told(&undo(&all, &over)), [""; 0]);
}

#[test]
fn roles_go_back_promotions_first() {
    let role = |node: &'static str, action: fn(String) -> SwarmAction, before| {
        let receipt = SwarmReceipt::Role { node_id: format!("id-{node}"), before };
        (node, PhaseName::Swarm, PastAction::Swarm(action(format!("id-{node}")), Some(receipt)))
    };
    let promote: fn(String) -> SwarmAction = |node_id| SwarmAction::Promote { node_id };
    let demote: fn(String) -> SwarmAction = |node_id| SwarmAction::Demote { node_id };
    let past_run = past_run(vec![
        role("n1", promote, Role::Worker),
        // n2 was a manager already.
        role("n2", promote, Role::Manager),
        role("n4", demote, Role::Manager),
    ]);
    let plan = undo(&past_run, &three());
    assert_eq!(
        told(&plan),
        [
            "swarm: n4: promote to manager; n1: demote to worker",
            "warning: the inventory still wants n4 as a worker, so the next `skep up` changes it again",
            "warning: the inventory still wants n1 as a manager, so the next `skep up` changes it again"
        ]
    );
    let mut stranded = three();
    stranded.facts_mut("n4").swarm_files.joined_through = Some("192.168.2.9:2377".to_owned());
    let lines = told(&undo(&past_run, &stranded));
    assert!(lines[0].starts_with("swarm: n4: leave the swarm and join again as manager"), "{lines:?}");
    let members = [("n1", Role::Worker), ("n2", Role::Manager), ("n3", Role::Manager), ("n4", Role::Manager)];
    let back = World::new("home").manager("n1").manager("n2").manager("n3").worker("n4");
    assert_eq!(told(&undo(&past_run, &back.swarm("c1", Some("home"), &members))), [""; 0]);
}

#[test]
fn labels_go_back_one_by_one() {
    let before = [("disk", None), ("rack", Some("a")), ("zone", Some("x"))];
    let past_run = past_run(vec![labelled("n4", &before, &[("disk", "ssd"), ("rack", "b"), ("zone", "y")])]);
    let with = |labels: &[(&str, &str)]| {
        three().options(|cluster| {
            let nodes = cluster.nodes.as_mut().unwrap();
            let node = nodes.iter_mut().find(|node| node.id == "id-n4").unwrap();
            node.labels.extend(labels.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        })
    };
    let left = with(&[("disk", "ssd"), ("rack", "b"), ("zone", "y")]);
    assert_eq!(told(&undo(&past_run, &left)), ["labels: n4: label rack=a zone=x, remove the label disk"]);
    let changed = with(&[("disk", "nvme"), ("rack", "a"), ("zone", "y")]);
    assert_eq!(
        told(&undo(&past_run, &changed)),
        ["labels: n4: label zone=x", "warning: the label disk of n4 was changed since; it is left as it is"]
    );
    assert_eq!(told(&undo(&past_run, &with(&[("rack", "a"), ("zone", "x")]))), [""; 0]);
}

#[test]
fn options_of_the_swarm_go_back() {
    let configured = SwarmAction::Configure { task_history: 2 };
    let before = Some(SwarmReceipt::TaskHistory { before: 5 });
    let adopted = SwarmAction::Adopt { name: "home".to_owned() };
    let past_run = past_run(vec![
        ("n1", PhaseName::Swarm, PastAction::Swarm(adopted, None)),
        ("n1", PhaseName::Swarm, PastAction::Swarm(configured, before)),
    ]);
    let with = |kept| three().options(|cluster| cluster.task_history = Some(kept));
    let release = "n1: give up the swarm home that was adopted";
    assert_eq!(
        told(&undo(&past_run, &with(2))),
        [format!("swarm: n1: keep 5 finished tasks per slot; {release}")]
    );
    assert_eq!(told(&undo(&past_run, &with(5))), [format!("swarm: {release}")]);
    assert_eq!(told(&undo(&past_run, &with(9))).len(), 2);
}

#[test]
fn an_undo_can_be_undone() {
    let left = |node: &'static str, action: SwarmAction, role| {
        let receipt = SwarmReceipt::Left {
            role,
            advertise: Some([192, 168, 2, 1].into()),
            labels: BTreeMap::from([("skep.node".to_owned(), node.to_owned())]),
            availability: Availability::Active,
        };
        (node, PhaseName::Swarm, PastAction::Swarm(action, Some(receipt)))
    };
    let leave = |node: &'static str, role| {
        left(node, SwarmAction::Leave { node_id: format!("id-{node}"), role }, role)
    };
    let dissolve = SwarmAction::Dissolve {
        swarm: "c1".to_owned(),
        name: "home".to_owned(),
        address_pool: Vec::new(),
        subnet_size: None,
        task_history: None,
    };
    let past_run = past_run(vec![
        leave("n2", Role::Worker),
        left("n1", dissolve, Role::Manager),
        (
            "n1",
            PhaseName::Packages,
            PastAction::Change(Receipt::Packages(packages::Receipt {
                removed: BTreeMap::from([("docker.io".to_owned(), "1".to_owned())]),
                ..Default::default()
            })),
        ),
    ]);
    let mut bare = as_left(World::new("home").manager("n1").worker("n2"), &past_run);
    let key = Key::Packages(BTreeSet::from(["docker.io".to_owned()]).into());
    observe(&mut bare, "n1", &key, Observed::Packages(packages::Observed::default()));
    let all = [
        "packages: n1: install docker.io (1)",
        "swarm: n1: make the swarm home, advertised at 192.168.2.1; n2: join as worker, advertised at 192.168.2.1",
        "labels: n1: label skep.node=n1; n2: label skep.node=n2",
    ];
    assert_eq!(told(&undo(&past_run, &bare)), all);
    // n2 may be in a swarm.
    let told_of = told(&undo(&past_run, &bare.clone().off("n2")));
    assert!(told_of.iter().any(|line| line.contains("some nodes may still be in a swarm")), "{told_of:?}");
    let there = World::new("home").manager("n1").worker("n2");
    let there =
        as_left(there.swarm("c2", Some("home"), &[("n1", Role::Manager), ("n2", Role::Worker)]), &past_run);
    assert_eq!(told(&undo(&past_run, &there)), [""; 0]);
}

#[test]
fn changes_are_those_that_the_receipts_reverse() {
    let past_run = past_run(vec![("n1", PhaseName::Engine, wrote("/etc/x"))]);
    let plan = undo(&past_run, &as_left(World::new("home").manager("n1"), &past_run));
    let steps: Vec<_> = plan.steps().map(|(_, step)| step.action.clone()).collect();
    let back = file::Change { path: "/etc/x".into(), before: Some(state("ours")), after: None };
    assert_eq!(steps, [crate::plan::Action::Change(Change::File(back))]);
}

#[test]
fn only_packages_that_the_undo_does_not_downgrade_keep_their_new_version() {
    let replaced = ["docker.io", "libc6"].map(|name| (name.to_owned(), "1".to_owned())).into();
    let receipt =
        packages::Receipt { replaced, chosen: ["docker.io".to_owned()].into(), ..Default::default() };
    let run = past_run(vec![("n1", PhaseName::Engine, PastAction::Change(Receipt::Packages(receipt)))]);
    let plan = undo(&run, &as_left(World::new("home").manager("n1"), &run));
    let kept: Vec<_> =
        plan.warnings.iter().map(|it| &it.message).filter(|it| it.contains("keeps its new")).collect();
    assert_eq!(kept, ["n1: libc6 was 1 before that run, and keeps its new version"]);
}
