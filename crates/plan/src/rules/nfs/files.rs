//! Whether exportfs understands the exports files as they are meant.

use std::path::Path;

use skep_agent::facts::inspection::nfs::{ETAB, File};
use skep_agent::resource::exports::served::same_client;
use skep_agent::resource::exports::{FILE, Flaw, FlawKind, Parsed, parse};
use skep_base::file_edits::{edit_lines, literal};
use skep_base::words::count;

use super::SKEP_UP;
use super::export::{self, Export};
use crate::cluster::{Finding, Severity};
use crate::rules::InspectedHost;

/// Finds mistakes in the exports files.
pub fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let nfs = subject.nfs();
    let unread =
        nfs.unread.iter().filter(|(path, _)| path.starts_with("/etc") || path.as_path() == Path::new(ETAB));
    let mut found: Vec<_> = unread
        .map(|(path, cause)| Finding::unknown(format!("{} cannot be read: {cause}", path.display())))
        .collect();
    found.extend(nfs.files.iter().flat_map(flaws));
    found.extend(twins(subject));
    found.extend(unserved(subject));
    found.extend(unwritten(subject));
    let lines: usize = nfs.files.iter().map(|file| parse(&file.text).entries.len()).sum();
    if found.is_empty() && nfs.files.is_empty() {
        return Vec::new();
    }
    super::or_ok(found, || {
        let (exports, files) = (count(lines, "export"), count(nfs.files.len(), "file"));
        let texts = nfs.files.iter().map(|file| (file.path.display(), file.text.trim()));
        Finding::ok(format!("no mistakes in {exports} of {files}")).seen_all(texts)
    })
}

/// Judges the lines of a file that exportfs rejects or misunderstands.
fn flaws(file: &File) -> Vec<Finding> {
    let parsed = parse(&file.text);
    let ends = |flaw: &Flaw| matches!(flaw.kind, FlawKind::Options { .. } | FlawKind::Unknown { .. });
    // One such flaw often causes another one in the rest of its line, which is not reported.
    let is_repeated = |place: usize, flaw: &Flaw| {
        ends(flaw) && parsed.flaws[..place].iter().any(|earlier| ends(earlier) && earlier.line == flaw.line)
    };
    let flaws = parsed.flaws.iter().enumerate().filter(|(place, flaw)| !is_repeated(*place, flaw));
    flaws.map(|(_, flaw)| flawed(file, flaw, &parsed)).collect()
}

fn flawed(file: &File, flaw: &Flaw, parsed: &Parsed) -> Finding {
    let (place, line) = (format!("{}:{}", file.path.display(), flaw.line), flaw.line);
    let text =
        usize::try_from(line).ok().and_then(|line| file.text.lines().nth(line - 1)).unwrap_or_default();
    let path = file.path.display();
    let again = if file.path == Path::new(FILE) { SKEP_UP } else { "exportfs -ra" };
    let finding = match &flaw.kind {
        FlawKind::World { path: shared } => {
            let shared = shared.display();
            let writes = parsed.entries.iter().any(|(other, entry)| {
                *other == line && entry.client == "*" && entry.options.iter().any(|option| option == "rw")
            });
            let (severity, what) =
                if writes { (Severity::Error, " for writing") } else { (Severity::Warning, "") };
            let why = "the line has a blank before `(`, or no client";
            let has_client = text.split_whitespace().nth(1).is_some_and(|word| !word.starts_with('('));
            let has_blank = text.contains(" (") || text.contains("\t(");
            let remedy = if has_client && has_blank {
                let words: Vec<_> = text.split_whitespace().map(literal).collect();
                let pattern = format!(r"^\s*{}\s*$", words.join(r"\s+"));
                format!("{} && exportfs -ra", edit_lines(&path.to_string(), &pattern, r"s/\s+\(/(/g"))
            } else {
                format!(
                    "in {path}, line {line}: name the clients, such as `{shared} 192.168.2.0/24(ro)`; then \
                     `exportfs -ra`"
                )
            };
            Finding::rated(severity, format!("{place} exports {shared} to everybody{what}: {why}"))
                .remedy(remedy)
        }
        FlawKind::Bracketed { client } => {
            let plain = client.replace(['[', ']'], "");
            Finding::warning(format!("{place} exports to nobody: {}", flaw.kind)).remedy(format!(
                "in {path}, line {line}: write `{plain}` instead of `{client}`; then `{again}`"
            ))
        }
        FlawKind::Relative { .. } => Finding::warning(format!("{place} exports nothing: {}", flaw.kind))
            .remedy(format!("in {path}, line {line}: begin the path with `/`; then `{again}`")),
        FlawKind::Options { .. } | FlawKind::Unknown { .. } => {
            let lost = match parsed.entries.iter().filter(|(other, _)| *other > line).count() {
                0 => "so the line is not exported".to_owned(),
                1 => "so neither the line nor the export after it is exported".to_owned(),
                more => format!("so neither the line nor the {more} exports after it are exported"),
            };
            let correct = format!("correct line {line} of {path} (`man 5 exports`); then `{again}`");
            Finding::warning(format!("{place} has an error, {lost}: {}", flaw.kind))
                .remedy(if file.path == Path::new(FILE) { SKEP_UP } else { &correct })
        }
    };
    finding.seen(place, text)
}

/// Judges lines that exportfs ignores, because an earlier line exports the same directory to the same client.
fn twins(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let written = export::written(subject);
    let twin = |(index, second): (usize, &Export)| {
        let first = written[..index].iter().find(|first| {
            first.entry.path == second.entry.path && same_client(&first.entry.client, &second.entry.client)
        })?;
        // The check of exports reports conflicts with skep's own file.
        if [first, second].iter().any(|one| one.place().starts_with(FILE)) {
            return None;
        }
        let (path, client) = (second.entry.path.display(), &second.entry.client);
        let message =
            format!("{} is ignored: {} already exports {path} to {client}", second.place(), first.place());
        let finding =
            if first.options == second.options { Finding::note(message) } else { Finding::warning(message) };
        Some(
            first
                .seen(second.seen(finding))
                .remedy(format!("put `#` before the line {}; then `exportfs -ra`", second.place())),
        )
    };
    written.iter().enumerate().filter_map(twin).collect()
}

/// Judges correct lines that are not in force. The check of exports covers skep's own file.
fn unserved(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let nfs = subject.nfs();
    if nfs.etab.is_none() || nfs.threads.is_none_or(|threads| threads == 0) {
        return Vec::new();
    }
    let in_force = export::in_force(subject);
    let others =
        nfs.files.iter().filter(|file| file.path != Path::new(FILE) && parse(&file.text).flaws.is_empty());
    let places: Vec<_> = others.map(|file| format!("{}:", file.path.display())).collect();
    let written = export::written(subject);
    let unserved = written.iter().filter(|export| {
        places.iter().any(|place| export.place().starts_with(place))
            && !in_force.iter().any(|served| serves(subject, served, export))
    });
    let judge = |export: &Export| {
        let (place, path, client) = (export.place(), export.entry.path.display(), &export.entry.client);
        let message = format!("{place} is not in force: {path} is not exported to {client}");
        export.seen(Finding::warning(message)).remedy("exportfs -ra")
    };
    unserved.map(judge).collect()
}

/// Judges exports in force that are in no file. The check of exports covers those of the shares' directories.
fn unwritten(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let written = export::written(subject);
    let shared: Vec<_> = subject.serves().map(|share| real(subject, &share.path)).collect();
    let in_force = export::in_force(subject);
    let unwritten = in_force.iter().filter(|served| {
        !shared.contains(&served.entry.path) && !written.iter().any(|export| serves(subject, served, export))
    });
    unwritten
        .map(|served| {
            let (path, client) = (served.entry.path.display(), &served.entry.client);
            served
                .seen(Finding::note(format!("{path} is exported to {client}, but no file says so")))
                .remedy(format!("`exportfs -u {client}:{path}` on {} stops that", subject.node.name))
        })
        .collect()
}

/// Whether an export in force may come from a written line. exportfs lists the real path behind links, and the full
/// name of a host that the file names by its address or short name.
fn serves(subject: &InspectedHost<'_>, in_force: &Export, written: &Export) -> bool {
    let path = &written.entry.path;
    let is_path = in_force.entry.path == *path || in_force.entry.path == real(subject, path);
    let (in_force, written) = (&in_force.entry.client, &written.entry.client);
    let is_one_host = |client: &str| !client.contains(['/', '*', '?', '@']);
    is_path && (same_client(in_force, written) || (is_one_host(in_force) && is_one_host(written)))
}

fn real(subject: &InspectedHost<'_>, path: &Path) -> std::path::PathBuf {
    subject.nfs().place(path).map_or_else(|| path.to_owned(), |place| place.real.clone())
}

/// The lines that export to everybody by mistake: `/etc/exports:3`.
pub(super) fn world(subject: &InspectedHost<'_>) -> Vec<String> {
    let lines = subject.nfs().files.iter().flat_map(|file| {
        let flaws =
            parse(&file.text).flaws.into_iter().filter(|flaw| matches!(flaw.kind, FlawKind::World { .. }));
        flaws.map(|flaw| format!("{}:{}", file.path.display(), flaw.line))
    });
    lines.collect()
}
