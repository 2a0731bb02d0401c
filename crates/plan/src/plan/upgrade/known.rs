//! Releases of Docker that are known to break something. The sources are Docker's release notes and the issues named
//! here.

use std::collections::BTreeMap;

use skep_agent::facts::inspection::network::FilterKind;
use skep_agent::resource::daemon::swarm;
use skep_base::words::list;

use crate::checks::engines::fixed_in;
use crate::cluster::{Finding, Host};
use crate::rules::engine_options::{Options, has_nftables};

/// Major, minor and patch version.
pub(crate) type Release = (u32, u32, u32);

/// The newest release that this file knows.
pub(crate) const NEWEST: Release = (29, 10, 2);

/// What a swarm has that a release may break.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Uses<'a> {
    /// Encrypted overlay networks.
    pub(super) encrypted: &'a [String],
    /// The storage drivers of the engines.
    pub(super) drivers: &'a [&'a str],
    /// The host that gets the release.
    pub(super) host: Option<&'a Host>,
}

/// Reads `5:28.5.2-1~debian.12~bookworm` or `20.10.24`.
pub fn release(version: &str) -> Option<Release> {
    let plain = skep_agent::resource::packages::version::plain(version);
    let mut numbers = plain.split(['.', '~']).map_while(|part| part.parse().ok());
    Some((numbers.next()?, numbers.next()?, numbers.next().unwrap_or_default()))
}

/// Judges an upgrade of the engine. Errors refuse it.
pub(super) fn judge(from: Release, to: Release, uses: &Uses<'_>) -> Vec<Finding> {
    let mut found = Vec::new();
    let crosses = |release: Release| from < release && release <= to;
    let (new, networks) = (text(to), uses.encrypted.join(", "));
    if is_deaf(to) && !networks.is_empty() {
        let message = format!(
            "Docker {new} carries no traffic of encrypted networks to other versions (moby issue 51798), and this \
             swarm has {networks}"
        );
        let help = fixed_in("29.2.1", uses.host);
        found.push(Finding::error(message).remedy(help));
    }
    for (driver, gone) in [("aufs", (24, 0, 0)), ("overlay", (24, 0, 0)), ("devicemapper", (25, 0, 0))] {
        if crosses(gone) && uses.drivers.contains(&driver) {
            let message = format!("Docker {new} does not start with the storage driver {driver}");
            let help = "move the engine to overlay2 first; its images and containers do not come along";
            found.push(Finding::error(message).remedy(help));
        }
    }
    if is_deaf(from) && !is_deaf(to) && !networks.is_empty() {
        let message = format!(
            "until all nodes are upgraded, the encrypted networks {networks} carry no traffic between old and new engines"
        );
        found.push(Finding::warning(message).remedy("choose a quiet hour"));
    }
    if crosses((29, 0, 0)) && to < (29, 3, 0) {
        let message = "Docker 29 refuses clients older than Docker 25 (API 1.44): old versions of Traefik, Portainer \
                       and similar tools lose their connection";
        found.push(Finding::warning(message).remedy("update these services first"));
    }
    let added = faults(to, uses.host).filter(|fault| !faults(from, uses.host).any(|old| old == *fault));
    found.extend(added.map(|(fault, help)| Finding::warning(format!("Docker {new} {fault}")).remedy(help)));
    found
}

/// What is wrong with a release in any swarm, and what to do.
pub fn faults(release: Release, host: Option<&Host>) -> impl Iterator<Item = (&'static str, String)> {
    let all = [
        (
            (29, 4, 2)..=(29, 4, 2),
            "breaks the network of 32-bit programs in containers",
            fixed_in("29.4.3", host),
        ),
        (
            (29, 6, 0)..=(29, 6, 2),
            "rejects a task if the registry refuses its login, although the node has the image",
            fixed_in("29.7.0", host),
        ),
        // 29.8.0 has this fix, but also the fault behind ufw.
        (
            (29, 0, 0)..=(29, 7, 2),
            "may lose the names of services after a short disconnection of a node (moby issue 53141)",
            format!(
                "`docker service update --force SERVICE` brings a name back. {}",
                fixed_in("29.10.0", host)
            ),
        ),
    ];
    // moby pull request 54006.
    let behind_ufw = may_have_ufw(host).then(|| {
        (
            (29, 8, 0)..=(29, 9, u32::MAX),
            "keeps tasks from the published ports of their own node if that node has ufw",
            fixed_in("29.10.0", host),
        )
    });
    all.into_iter()
        .chain(behind_ufw)
        .filter(move |(releases, ..)| releases.contains(&release))
        .map(|(_, fault, help)| (fault, help))
}

/// Only an audit reads the packet filters of a host.
fn may_have_ufw(host: Option<&Host>) -> bool {
    let inspection = host.and_then(|host| host.facts.inspection.as_ref());
    inspection.is_none_or(|it| it.network.filters.iter().any(|filter| filter.kind == FilterKind::Ufw))
}

/// Whether a manager with this release can allocate an overlay network with an IPv6 subnet (moby issue 52469).
pub fn allocates_ipv6((major, ..): Release) -> bool {
    major != 29
}

/// The first release that a swarm accepts with the firewall backend of these options. None if it accepts `engine`.
pub fn needed_for_nftables(options: &Options, engine: Release) -> Option<&'static str> {
    let first = if swarm::needs_feature(options) { swarm::FEATURE_SINCE } else { "29.10" };
    (has_nftables(options) && Some(engine) < release(first)).then_some(first)
}

/// Whether encrypted networks carry no traffic between some of these nodes.
pub fn parts_encrypted_networks(engines: &[(Release, &str)]) -> bool {
    engines.iter().any(|(release, _)| is_deaf(*release) != is_deaf(engines[0].0))
}

/// `26.1 on n1 and n2, 29.1 on n3`.
pub fn listed(engines: &[(Release, &str)]) -> String {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for &((major, minor, _), node) in engines {
        let version = if minor == u32::MAX { major.to_string() } else { format!("{major}.{minor}") };
        groups.entry(version).or_default().push(node);
    }
    Vec::from_iter(groups.iter().map(|(version, nodes)| format!("{version} on {}", list(nodes)))).join(", ")
}

/// Whether encrypted networks of this release carry no traffic to and from other releases.
fn is_deaf(release: Release) -> bool {
    matches!(release, (25, 0, 13 | 14) | (28, 2, 2) | (29, 0 | 1, _) | (29, 2, 0))
}

fn text((major, minor, patch): Release) -> String {
    format!("{major}.{minor}.{patch}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_read_from_packages() {
        for (version, expected) in [
            ("5:28.5.2-1~debian.12~bookworm", Some((28, 5, 2))),
            ("20.10.24+dfsg1-1+deb12u1", Some((20, 10, 24))),
            ("5:29.0.0~rc.1-1~debian.13~trixie", Some((29, 0, 0))),
            ("28.2", Some((28, 2, 0))),
            ("", None),
            ("x.1", None),
        ] {
            assert_eq!(release(version), expected, "{version}");
        }
    }

    #[test]
    fn advice_names_the_first_fix_and_holds_no_version() {
        for (release, first) in [
            ((29, 4, 2), "29.4.3"),
            ((29, 6, 1), "29.7.0"),
            ((29, 7, 2), "29.10.0"),
            ((29, 8, 0), "29.10.0"),
            ((29, 9, 3), "29.10.0"),
        ] {
            let (_, help) = faults(release, None).next().unwrap();
            assert!(help.contains(&format!("{first} and newer")) && !help.contains("version:"), "{help}");
        }
        assert_eq!(faults((29, 10, 0), None).chain(faults(NEWEST, None)).count(), 0);
    }

    #[test]
    fn what_breaks_is_named() {
        let encrypted = ["secure".to_owned()];
        let uses = Uses { encrypted: &encrypted, drivers: &["overlay2"], host: None };
        let judged = |from, to, uses: &Uses<'_>| {
            let found = judge(from, to, uses);
            let errors =
                found.iter().filter(|finding| finding.severity == crate::cluster::Severity::Error).count();
            (errors, found.len() - errors)
        };
        assert_eq!(judged((28, 5, 2), (29, 1, 0), &uses), (1, 2));
        assert_eq!(judged((28, 5, 2), (29, 2, 1), &uses), (0, 2));
        assert_eq!(judged((28, 5, 2), (29, 3, 0), &uses), (0, 1), "old clients work again");
        assert_eq!(judged((29, 3, 0), (29, 4, 2), &uses), (0, 1), "only what is new");
        assert_eq!(judged((29, 1, 0), (29, 2, 1), &uses), (0, 1));
        assert_eq!(judged((29, 1, 0), (29, 2, 1), &Uses::default()), (0, 0));
        assert_eq!(judged((28, 4, 0), (28, 5, 2), &uses), (0, 0));
        assert_eq!(judged((20, 10, 24), (28, 5, 2), &Uses { drivers: &["aufs"], ..Uses::default() }), (1, 0));
        assert_eq!(judged((24, 0, 9), (28, 5, 2), &Uses { drivers: &["devicemapper"], ..uses }), (1, 0));
    }
}
