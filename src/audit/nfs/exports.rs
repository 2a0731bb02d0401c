//! Whether the shares are exported as the inventory wants them.

use super::super::{Check, CheckInput, Family};
use super::SKEP_UP;
use crate::cluster::Finding;
use crate::inventory::sharing;
use crate::resource::exports::options::effective;
use crate::resource::exports::{self, Entry, FILE, Observed, served};
use crate::rules::InspectedHost;
use crate::words::count;

pub(in crate::audit) const EXPORTS: Check = Check {
    id: "nfs-exports",
    family: Family::Nfs,
    title: "shares are exported",
    explanation: "`exportfs` may succeed without exporting anything, and nfs-server starts even if exportfs \
        failed. So only the exports in force count. The check compares `exportfs -s` and /var/lib/nfs/etab \
        with the `shares` of the inventory: path by path, client by client, and by the effect of the \
        options, however they are written. A missing or different export is a warning, because `skep up` \
        corrects it. If another file exports the same directory to the same client, or has an `fsid=0` of \
        its own, exportfs uses the line that it reads first. skep then does not change its own exports, so \
        this is an error until you remove that line. armbian-config writes such lines to \
        /etc/exports.d/armbian.exports. An export of the same directory that is in no file is a warning: \
        somebody made it by hand, and it ends with the next boot.",
    examine,
};

fn examine(case: &CheckInput<'_>) -> Vec<Finding> {
    case.each(judge)
}

fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let entries: Vec<Entry> = subject.serves().flat_map(sharing::entries).collect();
    if entries.is_empty() {
        return Vec::new();
    }
    let observed = match subject.exports() {
        Ok(observed) => observed,
        Err(unknown) => return vec![unknown],
    };
    if let Err(problem) = exports::check_others(&entries, &observed.other) {
        return vec![others(Finding::error(problem.message), observed).remedy(problem.help)];
    }
    if subject.kernel_cannot_serve() {
        return Vec::new();
    }
    if observed.text.is_none() {
        return vec![Finding::note("the shares are not exported yet").remedy(SKEP_UP)];
    }
    let mut found: Vec<_> = served::missing(&entries, &observed.served)
        .into_iter()
        .map(|entry| {
            not_as_wanted(entry, observed).seen("exportfs -s", in_force(observed, entry)).remedy(SKEP_UP)
        })
        .collect();
    found.extend(extra(subject, &entries, observed));
    super::or_ok(found, || {
        let (number, verb) = (entries.len(), if entries.len() == 1 { "is" } else { "are" });
        let ok = Finding::ok(format!("{} {verb} served as the inventory wants", count(number, "export")));
        entries.iter().fold(ok, |ok, entry| ok.seen("exportfs -s", in_force(observed, entry)))
    })
}

/// Adds the lines of other exports files as evidence.
fn others(finding: Finding, observed: &Observed) -> Finding {
    let others = observed.other.iter();
    others.fold(finding, |finding, other| {
        finding.seen(format!("{}:{}", other.file.display(), other.line), other.entry.to_string())
    })
}

/// The exports in force of an entry's directory, as evidence.
fn in_force(observed: &Observed, entry: &Entry) -> String {
    let lines: Vec<_> =
        observed.served.iter().filter(|other| other.path == entry.path).map(ToString::to_string).collect();
    if lines.is_empty() { format!("does not list {}", entry.path.display()) } else { lines.join("\n") }
}

/// Judges an entry that is not exported as wanted.
fn not_as_wanted(entry: &Entry, observed: &Observed) -> Finding {
    let (path, client) = (entry.path.display(), &entry.client);
    let same = observed.served.iter().filter(|other| other.path == entry.path);
    if let Some(other) = same.clone().find(|other| served::same_client(&other.client, client)) {
        return Finding::warning(format!(
            "{path} is exported to {client} with other options: {}",
            differences(entry, other)
        ));
    }
    let clients: Vec<_> = same.map(|other| other.client.as_str()).collect();
    Finding::warning(match clients[..] {
        [] => format!("{path} is not exported to {client}"),
        _ => format!("{path} is exported to {}, not to {client}", clients.join(", ")),
    })
}

/// `anonuid=65534, not 1000; rw is off`.
fn differences(wanted: &Entry, served: &Entry) -> String {
    let (wanted, served) = (effective(&wanted.options), effective(&served.options));
    let names: std::collections::BTreeSet<_> = wanted.keys().chain(served.keys()).collect();
    let difference =
        |name: &&str| match (wanted.get(name).map(String::as_str), served.get(name).map(String::as_str)) {
            (wanted, served) if wanted == served => None,
            (_, Some(state @ ("on" | "off"))) => Some(format!("{name} is {state}")),
            (Some(wanted), Some(served)) => Some(format!("{name}={served}, not {wanted}")),
            (None, Some(served)) => Some(format!("{name}={served}")),
            (_, None) => Some(format!("without {name}")),
        };
    names.into_iter().filter_map(difference).collect::<Vec<_>>().join("; ")
}

/// Judges exports of the shares' directories that are not in the inventory.
fn extra(subject: &InspectedHost<'_>, entries: &[Entry], observed: &Observed) -> Vec<Finding> {
    let shared = |other: &&Entry| entries.iter().any(|entry| entry.path == other.path);
    let is_wanted = |other: &Entry| {
        entries
            .iter()
            .any(|entry| entry.path == other.path && served::same_client(&entry.client, &other.client))
    };
    let host = &subject.node.name;
    let extras = observed.served.iter().filter(shared).filter(|other| !is_wanted(other));
    extras
        .map(|other| {
            let (path, client) = (other.path.display(), &other.client);
            let by = observed
                .other
                .iter()
                .find(|by| by.entry.path == other.path && served::same_client(&by.entry.client, client));
            match by {
                Some(by) => Finding::note(format!(
                    "{path} is also exported to {client}, by {}:{}",
                    by.file.display(),
                    by.line
                )),
                None if observed.text.as_deref().is_some_and(|text| text.contains(client.as_str())) => {
                    Finding::warning(format!("{path} is also exported to {client}, as {FILE} still says"))
                        .remedy(SKEP_UP)
                }
                None => Finding::warning(format!(
                    "{path} is also exported to {client}, but neither the inventory nor any file says so"
                ))
                .remedy(format!("on {host}: `exportfs -u {client}:{path}`")),
            }
            .seen("exportfs -s", other.to_string())
        })
        .collect()
}
