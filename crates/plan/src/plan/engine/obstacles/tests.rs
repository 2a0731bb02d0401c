//! Tests hosts with one obstacle: without an engine, with a stopped one and with one that runs.

use skep_agent::facts::engine::setup::{Setup, Snap};
use skep_agent::resource::{Key, Observed};
use skep_inventory::model::{EngineSource, Role};

use super::*;
use crate::plan::tests::{on_bare_hosts, on_settled_hosts, titles};
use crate::plan::{Plan, make};
use crate::world::World;

fn command(program: &str, exists: bool, hosts: &[&str]) -> Command {
    let hosts = hosts.iter().map(|host| (*host).to_owned()).collect();
    Command { file: "/etc/x.conf".into(), program: program.into(), exists, hosts }
}

fn options(world: &mut World, text: &str) {
    let host = world.hosts.get_mut(&"n1".into()).expect("the host is on");
    let Some(Ok(Observed::Daemon(observed))) = host.observed.get_mut(&Key::Daemon(())) else {
        panic!("the options were observed")
    };
    observed.text = Some(text.to_owned());
}

/// The plan for a host without an engine, with this obstacle.
fn bare(setup: Setup, text: &str) -> Plan {
    let mut world = on_bare_hosts(World::new("home").manager("n1"));
    world.facts_mut("n1").engine_setup = setup;
    options(&mut world, text);
    make(&world.view())
}

/// The plan for a healthy member, with this obstacle to the next start of its engine.
fn member(setup: Setup, text: &str) -> Plan {
    let swarm = World::new("home").manager("n1").swarm("c1", Some("home"), &[("n1", Role::Manager)]);
    let mut world = on_settled_hosts(swarm);
    world.facts_mut("n1").engine_setup = setup;
    options(&mut world, text);
    make(&world.view())
}

fn told(findings: &[Finding]) -> String {
    let about_managers = |finding: &&Finding| !finding.message.contains("survives the loss");
    findings
        .iter()
        .filter(about_managers)
        .map(|finding| format!("{}\n{}\n", finding.message, finding.help()))
        .collect()
}

#[test]
fn what_keeps_the_engine_from_starting_is_refused_before_and_warned_of_after_its_start() {
    let with = |command| Setup { command: Some(command), ..Setup::default() };
    let masked = Setup { masked: vec!["docker.socket".to_owned()], ..Setup::default() };
    let hosts = r#"{"hosts": ["tcp://0.0.0.0:2375"]}"#;
    let both = r#"{"hosts": ["unix:///var/run/docker.sock", "tcp://0.0.0.0:2375"]}"#;
    let own = command("/opt/dockerd", true, &[]);
    for (setup, text, expected) in [
        (masked, "", "`systemctl unmask docker.socket`"),
        (with(command("/opt/dockerd", false, &["fd://"])), "", "/etc/x.conf starts /opt/dockerd, which"),
        (Setup::default(), hosts, "its unit has `-H fd://` already"),
        (with(command("/opt/dockerd", true, &["fd://"])), both, "`ExecStart=/opt/dockerd`"),
        (with(own), hosts, "add `unix:///run/docker.sock` there"),
        (with(command("/opt/dockerd", true, &["tcp://:2375"])), "", "/etc/x.conf names only tcp://:2375"),
    ] {
        let (before, after) = (bare(setup.clone(), text), member(setup, text));
        assert!(told(&before.refusals).contains(expected), "{expected}: {before:?}");
        assert!(told(&after.warnings).contains(expected), "{expected}: {after:?}");
        assert!(after.refusals.is_empty() && after.problems.is_empty() && after.is_empty(), "{after:?}");
    }
}

#[test]
fn what_only_looks_like_an_obstacle_is_left_alone() {
    let both = r#"{"hosts": ["unix:///var/run/docker.sock", "tcp://0.0.0.0:2375"]}"#;
    let with = |command| Setup { command: Some(command), ..Setup::default() };
    let link = Setup { options_link: Some("/srv/daemon.json".into()), ..Setup::default() };
    for (setup, text) in [
        (Setup::default(), ""),
        (with(command("/opt/dockerd", true, &[])), both),
        (with(command("/opt/dockerd", true, &["fd://", "tcp://:2375"])), "{}"),
        // The package installs this program.
        (with(command("/usr/sbin/dockerd", false, &["fd://"])), ""),
        // Nothing is written there.
        (link, "{}"),
    ] {
        let plan = bare(setup, text);
        assert_eq!(told(&plan.refusals) + &told(&plan.problems), "", "{text}");
    }
}

#[test]
fn a_dropin_for_dockers_package_does_not_start_debians() {
    let setup = Setup { command: Some(command("/usr/bin/dockerd", false, &["fd://"])), ..Setup::default() };
    let plan = bare(setup, "");
    assert!(told(&plan.refusals).contains("the engine's package installs /usr/sbin/dockerd"), "{plan:?}");
    assert!(
        told(&plan.refusals).contains("write `/usr/sbin/dockerd` after `ExecStart=` in /etc/x.conf"),
        "{plan:?}"
    );
}

#[test]
fn a_stopped_engine_that_cannot_start_keeps_its_host_out_and_no_other() {
    let masked = |name: &str| {
        let mut world = on_settled_hosts(World::new("home").manager("n1").worker("n2"));
        world.facts_mut(name).engine = Engine::Stopped { swarm: false };
        world.facts_mut(name).engine_setup.masked = vec!["docker.socket".to_owned()];
        make(&world.view())
    };
    let plan = masked("n2");
    assert!(told(&plan.problems).starts_with("n2: docker.socket is masked"), "{plan:?}");
    assert_eq!(titles(&plan).len(), 2, "{:?}", titles(&plan));
    assert!(plan.refusals.is_empty() && titles(&plan).iter().all(|title| title.contains("n1")), "{plan:?}");
    assert!(told(&masked("n1").refusals).starts_with("n1: docker.socket is masked"), "n2 could join nothing");
}

#[test]
fn a_link_is_written_through_by_nobody() {
    let swarm = World::new("home").manager("n1").swarm("c1", Some("home"), &[("n1", Role::Manager)]);
    let mut world = on_settled_hosts(swarm);
    world.inventory.engine.options.insert("debug".to_owned(), true.into());
    options(&mut world, "{}");
    world.facts_mut("n1").engine_setup.options_link = Some("/srv/daemon.json".into());
    let plan = make(&world.view());
    assert!(told(&plan.problems).contains("is a symbolic link to /srv/daemon.json"), "{plan:?}");
    assert!(!titles(&plan).iter().any(|title| title.contains("daemon.json")), "{:?}", titles(&plan));
}

#[test]
fn nftables_waits_for_an_engine_that_a_swarm_takes_with_it() {
    for (version, refused) in
        [("29.5.1", true), ("29.6.0", false), ("30.0.0", false), ("20.10.24+dfsg1", true)]
    {
        let swarm = World::new("home").manager("n1").swarm("c1", Some("home"), &[("n1", Role::Manager)]);
        let mut world = on_settled_hosts(swarm);
        options(&mut world, "{}");
        let wanted =
            serde_json::json!({"firewall-backend": "nftables", "features": {"swarm-nftables": true}});
        world.inventory.engine.options = wanted.as_object().expect("an object").clone();
        let Engine::Running(running) = &mut world.facts_mut("n1").engine else { panic!("it runs") };
        running.version = version.to_owned();
        let plan = make(&world.view());
        assert_eq!(told(&plan.problems).contains("only with engine 29.6"), refused, "{version}: {plan:?}");
        assert_eq!(plan.is_empty(), refused, "{version}: {:?}", titles(&plan));
    }
}

#[test]
fn nftables_needs_no_feature_from_29_10_on() {
    for (version, refused) in [("29.9.3", true), ("29.10.0", false), ("30.0.0", false)] {
        let swarm = World::new("home").manager("n1").swarm("c1", Some("home"), &[("n1", Role::Manager)]);
        let mut world = on_settled_hosts(swarm);
        options(&mut world, r#"{"firewall-backend": "nftables"}"#);
        let Engine::Running(running) = &mut world.facts_mut("n1").engine else { panic!("it runs") };
        running.version = version.to_owned();
        let plan = make(&world.view());
        assert_eq!(told(&plan.problems).contains("only with engine 29.10"), refused, "{version}: {plan:?}");
        assert_eq!(plan.problems.len(), usize::from(refused), "{version}: {plan:?}");
    }
}

#[test]
fn a_new_engine_with_nftables_is_dockers_and_gets_forwarding_first() {
    let planned = |source| {
        let mut world = World::new("home").manager("n1");
        world.inventory.engine.source = source;
        world.inventory.engine.source_is_named = true;
        world.inventory.engine.options.insert("firewall-backend".to_owned(), "nftables".into());
        make(&on_bare_hosts(world).view())
    };
    assert!(told(&planned(EngineSource::Distro).refusals).contains("only with engine 29.10"));
    let plan = planned(EngineSource::Docker);
    assert!(plan.refusals.is_empty() && plan.problems.is_empty(), "{plan:?}");
    let titles = titles(&plan);
    let place = |words: &str| titles.iter().position(|title| title.contains(words)).expect(words);
    assert!(place("ip_forward") < place("docker-ce"), "{titles:?}");
}

#[test]
fn a_snap_is_named_and_nothing_installed_beside_it() {
    let own = Some(command("/usr/sbin/dockerd", true, &["fd://"]));
    let snap = |running, at_boot| Some(Snap { running, at_boot, swarm: running });
    for (running, source) in
        [(true, EngineSource::Distro), (false, EngineSource::Distro), (false, EngineSource::Keep)]
    {
        let mut world = on_bare_hosts(World::new("home").manager("n1"));
        world.inventory.engine.source = source;
        world.facts_mut("n1").engine_setup.snap = snap(running, true);
        let plan = make(&world.view());
        assert_eq!(plan.refusals.len(), 1, "{plan:?}");
        let told = told(&plan.refusals);
        assert!(told.contains("as a snap") && told.contains("`snap remove docker`"), "{told}");
        assert_eq!(told.contains("it is in a swarm"), running, "{told}");
    }
    for (snap, warned) in [(snap(true, true), true), (snap(false, true), true), (snap(false, false), false)] {
        let plan = member(Setup { snap, command: own.clone(), ..Setup::default() }, "{}");
        assert!(plan.refusals.is_empty() && plan.problems.is_empty(), "{plan:?}");
        assert_eq!(told(&plan.warnings).contains("`snap disable docker`"), warned, "{plan:?}");
    }
}

#[test]
fn podmans_command_is_in_the_way_of_a_new_engine() {
    let mut world = on_bare_hosts(World::new("home").manager("n1"));
    let host = world.hosts.get_mut(&"n1".into()).expect("the host is on");
    let key = Key::Packages(distribution::engines().into());
    let Some(Ok(Observed::Packages(packages))) = host.observed.get_mut(&key) else {
        panic!("packages were observed")
    };
    packages.installed.insert("podman-docker".to_owned(), "4.3".to_owned());
    assert!(told(&make(&world.view()).refusals).contains("`apt-get remove podman-docker`"));
    world.inventory.engine.source_is_named = true;
    world.choices.replace_engine = true;
    let plan = make(&world.view());
    assert!(plan.refusals.is_empty(), "it is replaced: {plan:?}");
}

#[test]
fn a_users_own_engine_is_told_apart() {
    let setup = Setup { rootless: vec![1000], ..Setup::default() };
    let plan = bare(setup.clone(), "");
    assert!(
        plan.refusals.is_empty() && told(&plan.warnings).contains("rootless Docker engine of user 1000"),
        "{plan:?}"
    );
    assert!(!told(&member(setup, "{}").warnings).contains("rootless"));
}

#[test]
fn options_that_would_stop_a_running_engine_are_not_written() {
    let file_systems =
        [("/mnt/usb", "fuseblk"), ("/mnt/usb/linux", "ext4")].map(|(at, kind)| (at.into(), kind.to_owned()));
    let (command, flags) = (Some(command("/opt/dockerd", true, &[])), vec!["--label".to_owned()]);
    let setup = Setup { command, flags, file_systems: file_systems.into(), ..Setup::default() };
    for (name, value, expected) in [
        ("labels", "a", Some("its command line has `--label` too")),
        ("data-root", "/mnt/usb/docker", Some("/mnt/usb has fuseblk")),
        ("data-root", "/mnt/usb/linux/docker", None),
        ("data-root", "/mnt/usb2", None),
    ] {
        let swarm = World::new("home").manager("n1").swarm("c1", Some("home"), &[("n1", Role::Manager)]);
        let mut world = on_settled_hosts(swarm);
        world.facts_mut("n1").engine_setup = setup.clone();
        world.inventory.engine.options.insert(name.to_owned(), value.into());
        let plan = make(&world.view());
        assert_eq!(plan.is_empty(), expected.is_some(), "{value}: {plan:?}");
        assert!(told(&plan.problems).contains(expected.unwrap_or_default()), "{plan:?}");
    }
}

#[test]
fn no_swarm_is_made_on_a_root_that_forgets_it() {
    for (own_disk, is_refused) in [("/var/lib/docker", false), ("/srv", true)] {
        let mut world = on_bare_hosts(World::new("home").manager("n1"));
        let file_systems =
            [("/", "overlay"), (own_disk, "ext4")].map(|(at, kind)| (at.into(), kind.to_owned()));
        world.facts_mut("n1").engine_setup.file_systems = file_systems.into();
        let refusals = make(&world.view()).refusals;
        assert_eq!(
            refusals.iter().any(|it| it.message.contains("on an overlay")),
            is_refused,
            "{refusals:?}"
        );
    }
}
