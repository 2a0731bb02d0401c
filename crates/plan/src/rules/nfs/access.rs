//! Who may use an export, and how: everybody, the internet, or root of another computer.

use std::net::IpAddr;
use std::path::Path;

use ipnet::IpNet;
use skep_base::words::count;
use skep_inventory::{is_everyone, network};

use super::export::{self, Export};
use super::files;
use crate::cluster::Finding;
use crate::cluster::Severity::{Error, Note, Warning};
use crate::rules::InspectedHost;

/// Files that no other computer may read.
const SECRETS: [&str; 4] = ["/etc/shadow", "/etc/ssh", "/root/.ssh", "/var/lib/docker/swarm"];

/// Finds exports that let the wrong clients in, or give them too much.
pub fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let exports = export::all(subject);
    if exports.is_empty() {
        return Vec::new();
    }
    // The check of exports files reports lines that export to everybody by mistake.
    let mistaken = files::world(subject);
    let meant = exports
        .iter()
        .filter(|export| !export.sources.iter().any(|place| is_by_mistake(export, place, &mistaken)));
    let found = meant.flat_map(|export| dangers(export).into_iter().map(|danger| export.seen(danger)));
    super::or_ok(found, || {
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
enum Audience {
    Everybody,
    Public,
    Own,
}

fn dangers(export: &Export) -> Vec<Finding> {
    let (path, client) = (export.entry.path.display(), &export.entry.client);
    let mut found = Vec::new();
    let mut report = |severity, danger: &str, change: &str| {
        found.push(Finding::rated(severity, format!("{path} {danger}")).remedy(export.fix(change)));
    };
    if SECRETS.iter().any(|secret| Path::new(secret).starts_with(&export.entry.path)) {
        let danger = format!("holds the system's own secrets, and is exported to {client}");
        report(Error, &danger, "export a separate directory, such as /srv/shared");
    }
    let writes = export.is("rw");
    let as_root = writes && !export.is("root_squash") && !export.is("all_squash");
    let own = &format!("name your own network instead of `{client}`");
    match audience(client) {
        Audience::Everybody if as_root => report(Error, "may be written by everybody, even as root", own),
        Audience::Everybody if writes => {
            report(Error, "may be written by everybody who reaches the server", own)
        }
        Audience::Everybody => report(Warning, "may be read by everybody who reaches the server", own),
        Audience::Public if as_root => {
            report(Error, &format!("may be written by {client}, a public address, even as root"), own)
        }
        Audience::Public => report(Warning, &format!("is exported to {client}, a public address"), own),
        Audience::Own if as_root => {
            let danger = format!("has `no_root_squash`: root on {client} is root in it, too");
            report(Warning, &danger, "remove `no_root_squash`");
        }
        Audience::Own => {}
    }
    if writes && !export.is("sync") {
        let danger = "has `async`: a power cut can lose data that clients consider saved";
        report(Warning, danger, "write `sync` instead of `async`");
    }
    if !export.is("secure") && export.options.get("sec").is_some_and(|flavour| flavour == "sys") {
        let severity = if export.is("all_squash") { Note } else { Warning };
        let danger = "has `insecure`: every user of a client may claim to be any other";
        report(severity, danger, "remove `insecure`, unless clients are behind NAT");
    }
    found
}

fn audience(client: &str) -> Audience {
    if is_everyone(client) || client.chars().all(|letter| matches!(letter, '*' | '?' | '.')) {
        return Audience::Everybody;
    }
    // Names and netgroups count as your own.
    if network(client).is_some_and(is_public) { Audience::Public } else { Audience::Own }
}

/// Whether a network has public addresses: any that are not private (RFC 1918, 4193, 6598), link-local or loopback.
fn is_public(network: IpNet) -> bool {
    const OWN: [&str; 6] =
        ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "127.0.0.0/8"];
    let own = OWN.iter().filter_map(|own| own.parse::<IpNet>().ok()).any(|own| own.contains(&network));
    // IPv6 networks are public even at home, but the router blocks strangers.
    !own && matches!(network.network(), IpAddr::V4(_))
}
