//! The age of certificates, and their owners.

use skep_agent::facts::engine::Trust;
use skep_agent::facts::inspection::engine::Pem;
use skep_docker::MemberRole;

use super::*;

const NODE_PEM: &str = include_str!("../../../../../tests/fixtures/audit/swarm-node.crt");
const ROOT_PEM: &str = include_str!("../../../../../tests/fixtures/audit/swarm-root-ca.crt");
const DAY_MS: i64 = 24 * 3600 * 1000;

/// A swarm of one node with the certificate of the fixture, so many days after the certificate begins.
fn aged(days: i64, pem: &str) -> Audited {
    let certificate = skep_plan::cluster::certificate::Certificate::parse(NODE_PEM).expect("a certificate");
    let mut world =
        World::new("home").manager("n1").swarm("ours", Some("home"), &[("n1", Manager)]).options(|cluster| {
            for node in cluster.nodes.iter_mut().flatten() {
                node.id = skep_plan::cluster::certificate::Certificate::parse(NODE_PEM)
                    .expect("a certificate")
                    .common_name;
            }
        });
    world.engine_view("n1").node_id = certificate.common_name;
    let pem =
        Pem { path: "/var/lib/docker/swarm/certificates/swarm-node.crt".into(), text: Ok(pem.to_owned()) };
    let root = Pem {
        path: "/var/lib/docker/swarm/certificates/swarm-root-ca.crt".into(),
        text: Ok(ROOT_PEM.to_owned()),
    };
    Audited::of(world)
        .facts("n1", |facts| facts.clock.unix_ms = certificate.from_ms + days * DAY_MS + 3_600_000)
        .inspection("n1", |inspection| {
            inspection.engine.certificate = Some(pem);
            inspection.engine.root = Some(root);
        })
}

#[test]
fn how_old_certificates_are() {
    let late = "the certificate expires in 15 days: the engine should have renewed it after 50 to 80 % of \
                its lifetime";
    for (days, expected) in [
        (0, "ok n1: the certificate is valid for 90 more days".to_owned()),
        (71, "ok n1: the certificate is valid for 19 more days".to_owned()),
        (75, format!("warning n1: {late}")),
        (
            100,
            "error n1: the certificate expired 10 days ago: the managers no longer accept the \
             node"
                .to_owned(),
        ),
        (
            -1,
            "error n1: by the host's clock, its certificate begins in the future: TLS fails until the clock \
             is right"
                .to_owned(),
        ),
    ] {
        judged(&CERTIFICATE, &aged(days, NODE_PEM), &expected);
    }
    // If the host's clock is wrong, this computer's counts.
    let behind = aged(10, NODE_PEM).host("n1", |host| host.clock_offset_ms = -100 * DAY_MS);
    judged(
        &CERTIFICATE,
        &behind,
        "error n1: the certificate expired 20 days ago: the managers no longer accept the node",
    );
    judged(&CERTIFICATE, &aged(10, "x"), "unknown n1: the certificate cannot be read");
    let unread = |text: Option<Result<String, String>>| {
        aged(10, NODE_PEM).inspection("n1", |inspection| {
            inspection.engine.certificate = text.map(|text| Pem { path: "/x".into(), text });
        })
    };
    judged(
        &CERTIFICATE,
        &unread(Some(Err("permission denied".into()))),
        "unknown n1: the certificate cannot be read",
    );
    judged(&CERTIFICATE, &unread(None), "unknown n1: the member's certificate was not found");
    table(&CERTIFICATE, vec![(bare(), "")]);
}

#[test]
fn what_a_dead_certificate_needs() {
    let remedy = |audited: Audited| audited.verdicts(&CERTIFICATE).remove(0).remedy.join(" ");
    assert!(remedy(aged(100, NODE_PEM)).starts_with("run `skep up`"));
    // No manager answers, so leaving would destroy the swarm.
    let alone = aged(100, NODE_PEM).facts("n1", |facts| {
        if let Engine::Running(running) = &mut facts.engine {
            running.swarm.state = SwarmState::Error;
            running.swarm.cluster = None;
        }
        facts.swarm_files.certificate = NODE_PEM.to_owned();
    });
    assert!(remedy(alone).contains("skep swarm recover"));
}

#[test]
fn whose_certificates_are() {
    let seen = |change: &dyn Fn(&mut skep_agent::facts::engine::Running)| {
        aged(10, NODE_PEM).facts("n1", |facts| {
            if let Engine::Running(running) = &mut facts.engine {
                change(running);
            }
        })
    };
    let record = |change: fn(&mut SwarmNode)| {
        seen(&move |running| {
            running.swarm.cluster.iter_mut().flat_map(|cluster| &mut cluster.nodes).flatten().for_each(change)
        })
    };
    let other = seen(&|running| running.swarm.node_id = "other".into());
    assert!(other.all(&CERTIFICATE)[0].ends_with(", but the engine has the node ID other"));
    judged(
        &CERTIFICATE,
        &record(|node| node.role = MemberRole::Worker),
        "warning n1: the certificate is for a swarm-manager, but the node is a worker",
    );
    judged(
        &CERTIFICATE,
        &record(|node| node.certificate = Trust::Outdated),
        "warning n1: another root than the swarm's has signed the certificate: the node waits for a new one",
    );
    judged(
        &CERTIFICATE,
        &record(|node| node.certificate = Trust::Unknown),
        "ok n1: the certificate is valid for 80 more days",
    );
}

#[test]
fn how_old_the_root_is() {
    judged(&ROOT, &aged(10, NODE_PEM), "ok: the swarm's root certificate is valid for 19 more years");
    judged(&ROOT, &aged(7000, NODE_PEM), "warning: the swarm's root certificate expires in 299 days");
    judged(&ROOT, &aged(8000, NODE_PEM), "error: the swarm's root certificate has expired");
    let rotating = aged(10, NODE_PEM).facts("n1", |facts| {
        if let Engine::Running(running) = &mut facts.engine {
            running.swarm.cluster.as_mut().expect("a manager").rotating = true;
        }
    });
    judged(
        &ROOT,
        &rotating,
        "note: the swarm's root certificate is being replaced: leave no node off for long",
    );
    let lost = aged(10, NODE_PEM).inspection("n1", |inspection| inspection.engine.root = None);
    judged(&ROOT, &lost, "unknown: the swarm's root certificate was not found");
    table(&ROOT, vec![(bare(), "")]);
}
