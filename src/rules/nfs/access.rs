//! Who may use an export, and how: everybody, the internet, or root of another computer.

use std::net::IpAddr;
use std::path::Path;

use ipnet::IpNet;

use super::export::{self, Export};
use super::files;
use crate::cluster::Finding;
use crate::inventory::{is_everyone, network};
use crate::rules::InspectedHost;
use crate::words::count;

/// Files that no other computer may read.
const SECRETS: [&str; 4] = ["/etc/shadow", "/etc/ssh", "/root/.ssh", "/var/lib/docker/swarm"];

pub(crate) fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let exports = export::all(subject);
    if exports.is_empty() {
        return Vec::new();
    }
    // The check of exports files reports lines that export to everybody by mistake.
    let mistaken = files::world(subject);
    let meant = exports
        .iter()
        .filter(|export| !export.told.iter().any(|place| is_by_mistake(export, place, &mistaken)));
    let found = meant.flat_map(|export| dangers(export).into_iter().map(|danger| export.seen(danger)));
    super::or_ok(found.collect(), || {
        let ok = Finding::ok(format!("no risk found in {}", count(exports.len(), "export")));
        exports.iter().fold(ok, |ok, export| export.seen(ok))
    })
}

/// Whether a line exports to everybody by mistake. The other clients of such a line are intended.
fn is_by_mistake(export: &Export, place: &String, mistaken: &[String]) -> bool {
    export.entry.client == "*" && mistaken.contains(place)
}

/// The hosts that a client in exports(5) stands for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Whom {
    Everybody,
    Public,
    Own,
}

fn dangers(export: &Export) -> Vec<Finding> {
    let (path, client) = (export.entry.path.display(), &export.entry.client);
    let (place, then) = (export.place(), export.then());
    let (whom, writes, roots) =
        (whom(client), export.is("rw"), !export.is("root_squash") && !export.is("all_squash"));
    let name = format!("in {place}: name your own network instead of `{client}`; then `{then}`");
    let mut found = Vec::new();
    if SECRETS.iter().any(|secret| Path::new(secret).starts_with(&export.entry.path)) {
        found.push(
            Finding::error(format!("{path} holds the system's own secrets, and is exported to {client}"))
                .remedy(format!(
                    "in {place}: export a separate directory, such as /srv/shared; then `{then}`"
                )),
        );
    }
    let danger = match (whom, writes, roots) {
        (Whom::Own, _, _) => None,
        (Whom::Everybody, true, true) => {
            Some(Finding::error(format!("{path} may be written by everybody, even as root")))
        }
        (Whom::Everybody, true, false) => {
            Some(Finding::error(format!("{path} may be written by everybody who reaches the server")))
        }
        (Whom::Everybody, false, _) => {
            Some(Finding::warning(format!("{path} may be read by everybody who reaches the server")))
        }
        (Whom::Public, true, true) => {
            Some(Finding::error(format!("{path} may be written by {client}, a public address, even as root")))
        }
        (Whom::Public, _, _) => {
            Some(Finding::warning(format!("{path} is exported to {client}, a public address")))
        }
    };
    found.extend(danger.map(|danger| danger.remedy(name)));
    if whom == Whom::Own && writes && roots {
        found.push(
            Finding::warning(format!("{path} has `no_root_squash`: root on {client} is root in it, too"))
                .remedy(format!("in {place}: remove `no_root_squash`; then `{then}`")),
        );
    }
    if writes && !export.is("sync") {
        found.push(
            Finding::warning(format!(
                "{path} has `async`: a power cut can lose data that clients consider saved"
            ))
            .remedy(format!("in {place}: write `sync` instead of `async`; then `{then}`")),
        );
    }
    if !export.is("secure") && export.options.get("sec").is_some_and(|flavour| flavour == "sys") {
        let message = format!("{path} has `insecure`: every user of a client may claim to be any other");
        let finding =
            if export.is("all_squash") { Finding::note(message) } else { Finding::warning(message) };
        found.push(
            finding.remedy(format!(
                "in {place}: remove `insecure`, unless clients are behind NAT; then `{then}`"
            )),
        );
    }
    found
}

fn whom(client: &str) -> Whom {
    if is_everyone(client) || client.chars().all(|letter| matches!(letter, '*' | '?' | '.')) {
        return Whom::Everybody;
    }
    // Names and netgroups count as your own.
    match network(client).is_some_and(is_public) {
        true => Whom::Public,
        false => Whom::Own,
    }
}

/// Whether a network has public addresses: any that are not private (RFC 1918, 4193, 6598), link-local or loopback.
fn is_public(network: IpNet) -> bool {
    const OWN: [&str; 9] = [
        "10.0.0.0/8",
        "172.16.0.0/12",
        "192.168.0.0/16",
        "100.64.0.0/10",
        "169.254.0.0/16",
        "127.0.0.0/8",
        "fc00::/7",
        "fe80::/10",
        "::1/128",
    ];
    let own = OWN.iter().filter_map(|own| own.parse::<IpNet>().ok()).any(|own| own.contains(&network));
    // IPv6 networks are public even at home, but the router blocks strangers.
    !own && matches!(network.network(), IpAddr::V4(_))
}
