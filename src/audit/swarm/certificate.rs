//! Whether the certificates of the swarm and its members are valid.

use super::super::engine::INFO;
use crate::audit::{Check, CheckInput, Family};
use crate::cluster::Finding;
use crate::cluster::certificate::Certificate;
use crate::cluster::membership::{CutOff, Membership, NodeStanding};
use crate::cluster::remedy::remedy;
use crate::facts::engine::{Running, SwarmState, Trust};
use crate::facts::inspection::engine::Pem;
use crate::facts::{Engine, SwarmNode};
use crate::rules::InspectedHost;

const DAY_MS: i64 = 24 * 3600 * 1000;

pub(in crate::audit) const CERTIFICATE: Check = Check {
    id: "swarm-certificate",
    family: Family::Swarm,
    title: "the node's certificate is valid",
    explanation: "Members identify each other by certificates that are valid for 90 days, unless `docker \
        swarm update --cert-expiry` says otherwise. An engine renews its own certificate after 50 to 80 % of \
        that time (swarmkit, ca/certificates.go). If less than a fifth is left, the engine has missed the \
        renewal, as happens to nodes that were off: a warning. If the certificate has expired, that is an \
        error: the node cannot talk to the managers any more, and must leave the swarm and join again. It is \
        also an error if the certificate begins in the future by the host's own clock, because TLS fails \
        until the clock is right. The check reads the public certificate swarm/certificates/swarm-node.crt \
        in the engine's data directory, never the key beside it. It is a warning if its node ID or role \
        differs from the engine's, or if another root than the swarm's has signed it.",
    examine: |case| {
        let membership = case.view.membership();
        case.each(|subject| certificate(subject, membership))
    },
};

fn certificate(subject: &InspectedHost<'_>, membership: &Membership) -> Option<Finding> {
    let member = member(subject);
    let Some(pem) = &subject.inspection.engine.certificate else {
        let place = "swarm/certificates/swarm-node.crt";
        return member.map(|_| {
            Finding::unknown("the member's certificate was not found")
                .seen(place, "is not in the engine's data directory")
        });
    };
    let parsed = match parse(pem) {
        Ok(parsed) => parsed,
        Err(unknown) => return Some(unknown),
    };
    let seen = |finding: Finding| finding.seen(pem.path.display().to_string(), describe(&parsed));
    if let Some(finding) = age(subject, &parsed, membership) {
        return Some(seen(finding));
    }
    let running = member?;
    let record = record(membership, &running.swarm.node_id);
    let problem =
        other_node(running, &parsed).or_else(|| other_role(record?, &parsed)).or_else(|| other_root(record?));
    let ok = || {
        Finding::ok(format!(
            "the certificate is valid for {} more days",
            (parsed.until_ms - now_ms(subject)) / DAY_MS
        ))
    };
    Some(seen(problem.unwrap_or_else(ok)))
}

/// The engine of a host that is in a swarm.
fn member<'a>(subject: &InspectedHost<'a>) -> Option<&'a Running> {
    match &subject.facts().engine {
        Engine::Running(running) if running.swarm.state != SwarmState::Inactive => Some(running),
        _ => None,
    }
}

fn parse(pem: &Pem) -> Result<Certificate, Finding> {
    let unknown = |why: &str| {
        Finding::unknown("the certificate cannot be read").seen(pem.path.display().to_string(), why)
    };
    let text = pem.text.as_ref().map_err(|why| unknown(why))?;
    Certificate::parse(text).map_err(|why| unknown(&why))
}

/// The time by this computer's clock, because the host's may be wrong.
fn now_ms(subject: &InspectedHost<'_>) -> i64 {
    subject.facts().clock.unix_ms - subject.host.clock_offset_ms
}

fn age(subject: &InspectedHost<'_>, certificate: &Certificate, membership: &Membership) -> Option<Finding> {
    let name = &subject.node.name;
    let left = certificate.until_ms - now_ms(subject);
    let life = certificate.until_ms - certificate.from_ms;
    if subject.facts().clock.unix_ms < certificate.from_ms {
        return Some(
            Finding::error(
                "by the host's clock, its certificate begins in the future: TLS fails until the clock is \
                 right",
            )
            .remedy(format!(
                "set the clock: `timedatectl set-ntp true` on {name}, then check it with `timedatectl`"
            )),
        );
    }
    if left <= 0 {
        let finding = Finding::error(format!(
            "the certificate expired {}: the managers no longer accept the node",
            match -left / DAY_MS {
                0 => "today".to_owned(),
                1 => "yesterday".to_owned(),
                days => format!("{days} days ago"),
            }
        ));
        let expired = match membership.ours {
            Some(_) => NodeStanding::CutOff { node_id: String::new(), why: CutOff::Expired },
            None => NodeStanding::Error { cause: String::new() },
        };
        return Some(finding.remedy(remedy(&name.0, &expired, membership)));
    }
    (left < life / 5).then(|| {
        Finding::warning(format!(
            "the certificate expires in {} days: the engine should have renewed it after 50 to 80 % of its \
             lifetime",
            left / DAY_MS
        ))
        .remedy(format!(
            "check that {name} reaches the managers on 2377/tcp, then run `systemctl restart docker` on it"
        ))
    })
}

fn record<'a>(membership: &'a Membership, node_id: &str) -> Option<&'a SwarmNode> {
    membership.records().find(|record| record.id == node_id)
}

fn other_node(running: &Running, certificate: &Certificate) -> Option<Finding> {
    let (own, engine_id) = (&certificate.common_name, &running.swarm.node_id);
    (!engine_id.is_empty() && own != engine_id).then(|| {
        Finding::warning(format!(
            "the certificate is for the node ID {own}, but the engine has the node ID {engine_id}"
        ))
        .seen(INFO, format!("NodeID {engine_id}"))
        .remedy("copied cards cause this: see the checks `machine-id` and `engine-id`")
    })
}

fn other_role(record: &SwarmNode, certificate: &Certificate) -> Option<Finding> {
    let wanted = format!("swarm-{}", record.role);
    (certificate.unit != wanted).then(|| {
        Finding::warning(format!(
            "the certificate is for a {}, but the node is a {}",
            certificate.unit, record.role
        ))
        .seen(super::NODES, format!("{}: {}", record.id, record.role))
        .remedy(
            "this is normal for a minute after a promotion; if it stays, run `systemctl restart docker` on \
             the node",
        )
    })
}

fn other_root(record: &SwarmNode) -> Option<Finding> {
    (record.certificate == Trust::Outdated).then(|| {
        Finding::warning(
            "another root than the swarm's has signed the certificate: the node waits for a new one",
        )
        .seen(super::NODES, "TLSInfo differs from the swarm's")
        .remedy(
            "check that the node reaches the managers on 2377/tcp; \
             `docker node ls --format '{{.Hostname}} {{.TLSStatus}}'` shows when it is done",
        )
    })
}

fn describe(certificate: &Certificate) -> String {
    let Certificate { common_name, unit, from_ms, until_ms, .. } = certificate;
    let day = |ms: i64| {
        jiff::Timestamp::from_millisecond(ms)
            .map_or_else(|_| ms.to_string(), |at| at.strftime("%Y-%m-%d").to_string())
    };
    format!("OU={unit}, CN={common_name}, from {} to {}", day(*from_ms), day(*until_ms))
}

pub(in crate::audit) const ROOT: Check = Check {
    id: "swarm-root",
    family: Family::Swarm,
    title: "the swarm's root certificate is valid",
    explanation: "The root of a swarm signs the certificates of all members. Docker creates it for 20 years, \
        but one of your own (`docker swarm ca --rotate --ca-cert`) may expire sooner. It is a warning if it \
        expires within a year, and an error if it has expired. While it is being replaced, that is a note, \
        and no node should be off for long. The check reads the public certificate \
        swarm/certificates/swarm-root-ca.crt of a manager.",
    examine: root,
};

fn root(case: &CheckInput<'_>) -> Vec<Finding> {
    let membership = case.view.membership();
    let Some(roster) = &membership.ours else { return Vec::new() };
    let Some(subject) = case.subjects().find(|subject| subject.node.name == roster.via) else {
        return Vec::new();
    };
    let finding = match subject.inspection.engine.root.as_ref().map(|pem| (pem, parse(pem))) {
        None => Finding::unknown("the swarm's root certificate was not found")
            .seen("swarm/certificates/swarm-root-ca.crt", "is not in the engine's data directory"),
        Some((_, Err(unknown))) => unknown,
        Some((pem, Ok(parsed))) => {
            let left = (parsed.until_ms - now_ms(&subject)) / DAY_MS;
            let rotate = format!(
                "`docker swarm ca --rotate` on {} creates a new one, and all members get new certificates",
                roster.via
            );
            let finding = match left {
                left if left <= 0 => {
                    Finding::error("the swarm's root certificate has expired").remedy(rotate)
                }
                left if left < 365 => {
                    Finding::warning(format!("the swarm's root certificate expires in {left} days"))
                        .remedy(rotate)
                }
                _ if roster.cluster.rotating => Finding::note(
                    "the swarm's root certificate is being replaced: leave no node off for long",
                ),
                _ => Finding::ok(format!(
                    "the swarm's root certificate is valid for {} more years",
                    left / 365
                )),
            };
            finding.seen(pem.path.display().to_string(), describe(&parsed))
        }
    };
    vec![finding.about([])]
}
