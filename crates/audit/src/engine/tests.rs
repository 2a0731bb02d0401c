//! Tests each check with each result.

mod options;
mod packages;
mod state;
mod told;

use serde_json::{Value, json};
use skep_agent::facts::engine::Running;
use skep_agent::facts::engine::Settings;
use skep_agent::facts::inspection::engine::{DataDirectory, Line};
use skep_agent::facts::inspection::network::{Filter, FilterKind};
use skep_agent::facts::{Engine, SwarmState};
use skep_agent::host::Fault;
use skep_agent::resource::unit;
use skep_agent::resource::{Key, Observed};
use skep_inventory::model::EngineSource;
use skep_plan::cluster::Severity;
use skep_world::{outside, running};

use super::access::{GROUP, HOSTS};
use super::faults::FAULTS;
use super::info::{CGROUPS, REGISTRIES, SECURITY, WARNINGS};
use super::logs::LOGS;
use super::networks::{FIREWALL, NETWORKS};
use super::options::OPTIONS;
use super::packages::{PACKAGES, VERSION, VERSIONS};
use super::state::{BOOT, ENGINE, MOUNTS};
use super::storage::{DRIVER, PLACE};
use super::*;
use crate::Check;
use crate::audited::{Audited, cluster, single};

/// An engine as Debian's and Docker's packages set it up.
fn engine(version: &str) -> Engine {
    let Engine::Running(mut engine) = running(outside(SwarmState::Inactive)) else { unreachable!("it runs") };
    engine.version = version.to_owned();
    engine.settings = Settings {
        root: "/var/lib/docker".to_owned(),
        storage: [
            ("Backing Filesystem".to_owned(), "extfs".to_owned()),
            ("Supports d_type".to_owned(), "true".to_owned()),
        ]
        .into(),
        cgroup_driver: "systemd".to_owned(),
        log_driver: "json-file".to_owned(),
        security: vec!["name=apparmor".to_owned(), "name=seccomp,profile=default".to_owned()],
        ..Settings::default()
    };
    Engine::Running(engine)
}

/// A host with a healthy engine that runs.
fn healthy() -> Audited {
    single().facts("n1", |facts| facts.engine = engine("28.5.2")).host("n1", |host| {
        let unit = unit::Observed {
            load: "loaded".into(),
            enabled: "enabled".into(),
            active: "active".into(),
            masked_by_package: false,
        };
        host.observed.insert(Key::Unit("docker.service".to_owned()), Ok(Observed::Unit(unit)));
        host.observed.insert(Key::Daemon(()), Ok(Observed::Daemon(written(None))));
    })
}

fn written(text: Option<&str>) -> daemon::Observed {
    daemon::Observed { text: text.map(str::to_owned), running: true, stale: false, written: vec![] }
}

/// A healthy host with this file of options.
fn file(text: &str) -> Audited {
    healthy().host("n1", |host| {
        drop(host.observed.insert(Key::Daemon(()), Ok(Observed::Daemon(written(Some(text))))))
    })
}

fn runs(change: impl FnOnce(&mut Running)) -> Audited {
    healthy().facts("n1", |facts| {
        let Engine::Running(engine) = &mut facts.engine else { unreachable!("it runs") };
        change(engine);
    })
}

fn is(state: Engine) -> Audited {
    healthy().facts("n1", |facts| facts.engine = state)
}

fn unit_is(active: &str, enabled: &str, state: Engine) -> Audited {
    is(state).host("n1", |host| {
        let unit = unit::Observed {
            load: if enabled == "masked" { "masked" } else { "loaded" }.into(),
            enabled: enabled.into(),
            active: active.into(),
            masked_by_package: false,
        };
        host.observed.insert(Key::Unit("docker.service".to_owned()), Ok(Observed::Unit(unit)));
    })
}

fn flagged(flag: &str) -> Audited {
    healthy().inspection("n1", |inspection| inspection.engine.flags = vec![flag.to_owned()])
}

fn wants(audited: Audited, options: Value) -> Audited {
    audited.inventory(|inventory| inventory.engine.options = options.as_object().expect("an object").clone())
}

/// Compares the findings, and checks that each has evidence, and each error and warning a remedy.
#[track_caller]
fn table(check: &Check, cases: Vec<(Audited, &str)>) {
    for (audited, expected) in cases {
        let verdicts = audited.verdicts(check);
        assert_eq!(audited.all(check).join("\n"), expected, "{}", check.id);
        for verdict in verdicts {
            assert!(!verdict.evidence.is_empty(), "{}: {verdict:?}", check.id);
            let bad = [Severity::Error, Severity::Warning].contains(&verdict.severity);
            assert!(!bad || !verdict.remedy.is_empty(), "{}: {verdict:?}", check.id);
        }
    }
}

#[test]
fn releases_with_known_faults() {
    let said =
        |version| healthy().facts("n1", |facts| facts.engine = engine(version)).said(&FAULTS).join("\n");
    assert_eq!(said("28.5.2"), "");
    assert!(said("29.4.2").contains("32-bit") && !said("29.4.3").contains("32-bit"));
    assert!(said("29.7.2").contains("names of services"));
    assert_eq!(said("29.9.3"), "");
    let ufw = Filter { kind: FilterKind::Ufw, place: "/etc/ufw/ufw.conf".to_owned() };
    let behind_ufw = healthy()
        .facts("n1", |facts| facts.engine = engine("29.9.3"))
        .inspection("n1", |inspection| inspection.network.filters = vec![ufw]);
    assert!(behind_ufw.said(&FAULTS).join("\n").contains("published ports of their own node"));
    assert!(said("29.6.2").contains("rejects a task") && !said("29.7.0").contains("rejects a task"));
    for (name, version, notes) in [
        ("containerd.io", "1.7.28-1", 0),
        ("containerd.io", "2.1.5-1~debian.13~trixie", 1),
        ("containerd", "1.7.24~ds1-6", 0),
        ("containerd", "2.1.4~ds2-5", 1),
    ] {
        let audited = healthy().host("n1", |host| {
            for observed in host.observed.values_mut() {
                if let Ok(Observed::Packages(packages)) = observed {
                    packages.installed.insert(name.to_owned(), version.to_owned());
                }
            }
        });
        assert_eq!(audited.all(&FAULTS).iter().filter(|line| line.contains("1,024 files")).count(), notes);
    }
}

#[test]
fn images_that_stay_on_the_disk_of_the_system() {
    let place = |directory: &str, point: &str, source: &str| DataDirectory {
        directory: directory.into(),
        point: point.into(),
        fstype: "ext4".to_owned(),
        source: source.to_owned(),
    };
    let places =
        vec![place("/ssd/docker", "/ssd", "/dev/sda1"), place("/var/lib/containerd", "/", "/dev/mmcblk0p1")];
    let moved = healthy().inspection("n1", |seen| seen.engine.places = places);
    assert!(moved.said(&PLACE).is_empty());
    let with_snapshots = moved.facts("n1", |facts| {
        let Engine::Running(running) = &mut facts.engine else { unreachable!("it runs") };
        running.settings.storage.insert("driver-type".to_owned(), "io.containerd.snapshotter.v1".to_owned());
    });
    assert!(with_snapshots.said(&PLACE)[0].contains("its images still fill the system's disk"));
}
