//! Tests what follows from the next release and the next options of an engine. The answers are those of 29.7.2.

use serde_json::json;
use skep_agent::facts::{Engine, SwarmState};
use skep_agent::resource::daemon;

use super::*;
use crate::plan::PhaseName;
use crate::world::{World, outside, running};

const ON: &str = r#"{"features": {"containerd-snapshotter": true}}"#;
const OFF: &str = r#"{"features": {"containerd-snapshotter": false}}"#;
const OVERLAY2: &str = r#"{"storage-driver": "overlay2"}"#;

fn engine(version: &str, has_containerd: bool) -> Engine {
    let Engine::Running(mut engine) = running(outside(SwarmState::Inactive)) else { unreachable!() };
    engine.version = version.to_owned();
    let status = ("driver-type".to_owned(), "io.containerd.snapshotter.v1".to_owned());
    engine.settings.storage.extend(has_containerd.then_some(status));
    Engine::Running(engine)
}

/// A plan that writes these options, or installs this version.
fn plan(next: &str) -> Plan {
    let change = match next.starts_with('{') {
        true => json!({"daemon": {"after": next, "restart": true}}),
        false => json!({"packages": {"install": ["docker-ce"], "versions": {"docker-ce": next}, "remove": [],
            "repair": false, "service": "docker.service"}}),
    };
    Plan::of(PhaseName::Engine, vec![Step::change(&"n1".into(), serde_json::from_value(change).unwrap())])
}

#[test]
fn the_next_store_follows_from_release_options_and_old_data() {
    for (version, has_containerd, has_old_data, options, next, expected) in [
        ("29.7.2", true, false, "{}", OVERLAY2, Some(false)),
        ("29.7.2", true, false, "{}", OFF, Some(false)),
        ("29.7.2", true, false, "{}", ON, None),
        ("29.7.2", true, false, "{}", r#"{"storage-driver": "overlayfs"}"#, None),
        ("29.7.2", true, false, ON, "{}", None),
        ("29.7.2", true, true, ON, "{}", Some(false)),
        ("29.7.2", false, true, OVERLAY2, "{}", None),
        ("29.7.2", false, true, "{}", ON, Some(true)),
        ("29.7.2", true, false, "{}", "28.*", Some(false)),
        ("29.7.2", true, false, ON, "28.*", None),
        ("28.5.2", false, true, "{}", "5:29.7.2-1~debian.13~trixie", None),
        ("28.5.2", true, false, "{}", r#"{"debug": true}"#, None),
        ("26.1.5+dfsg1", false, true, "{}", ON, Some(true)),
        ("26.1.5", false, true, "{}", r#"{"storage-driver": "vfs"}"#, Some(false)),
        ("26.1.5", false, true, "{}", OVERLAY2, None),
        ("20.10.24", false, true, "{}", ON, None),
        ("20.10.24", false, true, ON, "*", Some(true)),
    ] {
        let mut world = World::new("home").manager("n1").engine("n1", engine(version, has_containerd));
        let host = world.host_mut("n1");
        host.facts.swarm_files.has_classic_store = has_old_data;
        let file =
            daemon::Observed { text: Some(options.to_owned()), running: true, stale: false, written: vec![] };
        host.observed.insert(Key::Daemon(()), Ok(Observed::Daemon(file)));
        assert_eq!(
            changes_to_containerd(&plan(next), &"n1".into(), host),
            expected,
            "{version} {options} {next}"
        );
    }
}

#[test]
fn only_the_step_to_29_breaks_ipv6_subnets() {
    for (version, next, expected) in
        [("26.1.5", "29.*", true), ("26.1.5", "28.*", false), ("29.3.0", "29.7.2", false)]
    {
        let world = World::new("home").manager("n1").engine("n1", engine(version, false));
        assert_eq!(breaks_ipv6_subnets(&world.hosts, &plan(next)), expected, "{version} {next}");
    }
}

#[test]
fn a_swarm_that_is_mixed_from_the_start_gets_a_warning() {
    let warning = |other: &str| {
        let world = World::new("home").manager("n1").worker("n2");
        let world = world.engine("n1", engine("26.1.5", false)).engine("n2", engine(other, false));
        let mut draft = Draft::default();
        *draft.phase(PhaseName::Swarm) = crate::plan::swarm::steps::steps(&world.view()).steps;
        warn_of_mixed_swarm(&world.view(), &mut draft);
        draft.plan.warnings.pop()
    };
    assert_eq!(warning("26.1.4"), None);
    assert!(warning("20.10.24").unwrap().message.ends_with("20.10 on n2, 26.1 on n1"));
    let ubuntu = warning("29.1.3").unwrap();
    assert!(ubuntu.message.contains("encrypted networks") && ubuntu.help().contains("source: docker"));
}

#[test]
fn a_plain_restart_keeps_the_store() {
    let mut world = World::new("home").manager("n1").engine("n1", engine("26.1.5", true));
    let host = world.host_mut("n1");
    let file = daemon::Observed { text: Some(ON.to_owned()), running: true, stale: false, written: vec![] };
    host.observed.insert(Key::Daemon(()), Ok(Observed::Daemon(file)));
    let restart = Step::change(&"n1".into(), Change::Daemon(daemon::Change::restart()));
    assert_eq!(changes_to_containerd(&Plan::of(PhaseName::Engine, vec![restart]), &"n1".into(), host), None);
}

#[test]
fn a_new_data_root_names_the_images_that_stay() {
    for (version, root, warnings) in
        [("29.8.0", "/srv/docker", 1), ("29.8.0", "/var/lib/docker", 0), ("26.1.5", "/srv/docker", 0)]
    {
        let world = World::new("home").manager("n1").engine("n1", engine(version, false));
        let mut draft = Draft::default();
        *draft.phase(PhaseName::Engine) =
            plan(&json!({"data-root": root}).to_string()).phases.remove(0).steps.into();
        warn_of_images_that_stay(&world.view(), &mut draft);
        assert_eq!(draft.plan.warnings.len(), warnings, "{version} {root}");
    }
}
