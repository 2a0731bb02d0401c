//! Whether the file servers answer the nodes that mount from them.

use super::super::{Check, CheckInput, Family};
use super::{SKEP_UP, server_of};
use crate::cluster::Finding;
use crate::facts::inspection::nfs::is_nfs;
use crate::facts::inspection::nfs::rpc::{Answer, PORT, Server};
use crate::inventory::model::{NodeName, Share, ShareMount};
use crate::inventory::sharing;
use crate::rules::InspectedHost;
use crate::words::list;

pub(in crate::audit) const ANSWERS: Check = Check {
    id: "nfs-answers",
    family: Family::Nfs,
    title: "file servers",
    explanation: "Each node that mounts a share calls the empty procedure (NULL) of the share's server in \
        NFS versions 4 and 3, on TCP port 2049 or the `port=` of its `mount.options`, and waits up to three \
        seconds. This needs no mount, so a dead server blocks nothing. The answer tells apart a host that is \
        off or behind a firewall (no answer), a host on which nothing listens (refused), a server that hangs \
        (it accepts the connection, but does not reply), and a server that lacks the version that the share \
        is mounted with. Programs that use a mount of a dead server wait until it is back, so each of these \
        is an error. It is only a note if nothing listens because `skep up` has not set up the server yet, \
        and a warning for mounts that are not in the inventory. The check does not ask whether the server \
        lets this client mount the path: the checks of exports show that.",
    examine,
};

fn examine(case: &CheckInput<'_>) -> Vec<Finding> {
    case.each(|subject| judge(case, subject))
}

fn judge(case: &CheckInput<'_>, subject: &InspectedHost<'_>) -> Vec<Finding> {
    let answers = &subject.nfs().answers;
    let shares = subject.mounting().filter_map(|(share, mount)| {
        let server = server_of(subject.inventory, share, mount)?;
        Some((share, mount, answers.get(&server)?, server))
    });
    let shares: Vec<_> = shares.collect();
    let mut findings: Vec<Finding> = Vec::new();
    let mut reported: Vec<&Server> = Vec::new();
    for (share, mount, answer, server) in &shares {
        // One report for each server is enough, unless a share needs a version that the server lacks.
        let finding = of_share(case, subject, share, mount, server, answer);
        if !reported.contains(&server) || finding.1 {
            findings.push(finding.0);
        }
        reported.push(server);
    }
    let others = answers.iter().filter(|(server, _)| !reported.contains(server));
    findings.extend(others.map(|(server, answer)| of_mount(subject, server, answer)));
    findings
}

/// The cause, and the fix on the server. Returns `None` if the server serves NFS.
fn trouble(server: &Server, answer: &Answer) -> Option<(String, &'static str)> {
    Some(match answer {
        Answer::Serves(_) => return None,
        Answer::OtherVersions(low, high) => (
            match low == high {
                true => format!("{server} serves only NFS {low}"),
                false => format!("{server} serves only NFS {low} to {high}"),
            },
            "in /etc/nfs.conf, below [nfsd]: `vers4.2=y`; then `systemctl restart nfs-server`",
        ),
        Answer::NoNfs => {
            (format!("{server} answers, but does not serve NFS"), "systemctl restart nfs-server")
        }
        Answer::Refused => (
            format!("nothing listens at {server}"),
            "systemctl restart nfs-server; systemctl status nfs-server",
        ),
        Answer::Unreachable(why) => (
            format!("the file server {server} does not answer: {why}"),
            "check that it is on, and that no firewall blocks 2049/tcp",
        ),
        Answer::Silent => (
            format!("the file server {server} accepts connections, but does not answer"),
            "systemctl restart nfs-server; dmesg | tail",
        ),
        Answer::Garbled(why) => {
            (format!("the service at {server} is not an NFS server: {why}"), "ss -ltnp sport = :2049")
        }
        Answer::Unresolved(why) => {
            (format!("the file server's name `{}` has no address: {why}", server.address), "getent ahosts")
        }
    })
}

/// The server's answer, as evidence.
fn heard(answer: &Answer) -> String {
    match answer {
        Answer::Serves(versions) => format!("NULL was answered in {}", list(versions)),
        Answer::OtherVersions(low, high) => format!("PROG_MISMATCH: {low} to {high}"),
        Answer::NoNfs => "PROG_UNAVAIL".to_owned(),
        Answer::Refused => "connection refused".to_owned(),
        Answer::Silent => "connected; NULL was not answered within 3 s".to_owned(),
        Answer::Unreachable(why) | Answer::Garbled(why) | Answer::Unresolved(why) => why.clone(),
    }
}

/// Judges the server of a share. Also returns whether the finding is about this share alone.
fn of_share(
    case: &CheckInput<'_>,
    subject: &InspectedHost<'_>,
    share: &Share,
    mount: &ShareMount,
    server: &Server,
    answer: &Answer,
) -> (Finding, bool) {
    let version = sharing::wanted_version(mount);
    let Some((cause, help)) = trouble(server, answer) else {
        return serves(share, version, server, answer);
    };
    let is_mounted = subject.nfs().mounts.iter().any(|row| row.at == mount.at && is_nfs(&row.info.fstype));
    // A host that is on refuses the connection if nothing listens yet. Silence means a firewall, or another host.
    if *answer == Answer::Refused && !is_mounted && is_bare(case, &share.server) {
        let finding = Finding::note(format!("{} does not serve NFS yet", share.server)).remedy(SKEP_UP);
        return (finding.seen(server.to_string(), heard(answer)), false);
    }
    let (off, at) = (case.unreachable.contains_key(&share.server), mount.at.display());
    let cause = if off { format!("{cause}; {} does not answer skep either", share.server) } else { cause };
    let on = match answer {
        Answer::Unresolved(_) => format!("on {}: `{help} {}`", subject.node.name, server.address),
        Answer::Unreachable(_) => format!("{}: {help}", share.server),
        _ => format!("on {}: `{help}`", share.server),
    };
    let finding = Finding::error(cause).seen(server.to_string(), heard(answer)).remedy(on);
    let finding = match is_mounted {
        true => finding
            .remedy(format!("on {}, to release waiting programs: `umount -f -l {at}`", subject.node.name)),
        false => finding,
    };
    (finding, false)
}

/// Judges whether a server has the version that the share is mounted with.
fn serves(share: &Share, version: &str, server: &Server, answer: &Answer) -> (Finding, bool) {
    let Answer::Serves(served) = answer else { unreachable!("`trouble` handles all other answers") };
    let versions = list(served);
    let major = version.split('.').next().and_then(|major| major.parse().ok());
    if major.is_none_or(|major: u32| served.contains(&major)) {
        return (
            Finding::ok(format!("{server} serves NFS {versions}")).seen(server.to_string(), heard(answer)),
            false,
        );
    }
    let message = format!(
        "{server} serves only NFS {versions}, but the share `{}` is mounted with {version}",
        share.name
    );
    let remedy = format!(
        "on {}, in /etc/nfs.conf below [nfsd]: `vers{version}=y`; then `systemctl restart nfs-server`",
        share.server
    );
    (Finding::error(message).seen(server.to_string(), heard(answer)).remedy(remedy), true)
}

/// Whether skep has not written the exports of a server yet.
fn is_bare(case: &CheckInput<'_>, server: &NodeName) -> bool {
    case.view.hosts.get(server).and_then(|host| host.exports()).is_some_and(|exports| exports.text.is_none())
}

/// Judges the server of mounts that are not in the inventory.
fn of_mount(subject: &InspectedHost<'_>, server: &Server, answer: &Answer) -> Finding {
    let rows = subject.nfs().mounts.iter().filter(|row| is_nfs(&row.info.fstype));
    let rows = rows.filter(|row| Server::of(&row.info).as_ref() == Some(server));
    let points: Vec<_> = rows.map(|row| row.at.display().to_string()).collect();
    let at = if points.is_empty() { format!("port {PORT}") } else { points.join(", ") };
    match trouble(server, answer) {
        None => Finding::ok(format!("{server} answers for {at}")),
        Some((cause, _)) => points
            .iter()
            .fold(Finding::warning(format!("{cause}; programs that use {at} wait")), |finding, point| {
                finding.remedy(format!("umount -f -l {point}"))
            }),
    }
    .seen(server.to_string(), heard(answer))
}
