//! The NFS exports that skep manages on a host, in a file of their own below `/etc/exports.d`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::host::{Fault, Host};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

mod grammar;
pub mod options;
pub mod served;

pub use grammar::{Flaw, FlawKind, Parsed, parse};

/// All NFS exports that skep manages on a host.
pub enum Exports {}

/// The file with skep's exports.
pub const FILE: &str = "/etc/exports.d/skep.exports";

/// The exports as they should be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// The file: [`FILE`].
    pub path: PathBuf,
    /// Its whole text. If nothing is exported, the text is empty and the file is removed.
    pub text: String,
    /// The entries of the text.
    pub entries: Vec<ExportEntry>,
}

/// A directory exported to a client, with the options in the order they are written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportEntry {
    /// The directory.
    pub path: PathBuf,
    /// Who may mount it: an address, a network, a host name, a pattern; `*` is everybody.
    pub client: String,
    /// Options as in exports(5).
    pub options: Vec<String>,
}

/// An entry and where it is written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Located {
    /// The file.
    pub file: PathBuf,
    /// The line, counted from 1.
    pub line: u64,
    /// The entry.
    pub entry: ExportEntry,
}

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The text of skep's file. None if the file does not exist.
    pub text: Option<String>,
    /// What is exported now, as `exportfs -s` lists it.
    pub served: Vec<ExportEntry>,
    /// The entries of other files: `/etc/exports` and the rest of `/etc/exports.d`.
    pub other: Vec<Located>,
    /// Whether `exportfs` is installed.
    pub tools: bool,
}

/// A change of the file. Everything is exported again afterwards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The file.
    pub path: PathBuf,
    /// The change of the file. None if the file is right, but not exported.
    pub file: Option<TextChange>,
    /// What skep exports afterwards.
    pub entries: Vec<ExportEntry>,
}

impl Kind for Exports {
    type Key = PathBuf;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(desired: &Desired) -> PathBuf {
        desired.path.clone()
    }

    fn observe_one(path: &PathBuf, host: &Host) -> Result<Observed, Fault> {
        let text = host.read_text(path)?;
        let own = written(text.as_deref().unwrap_or_default());
        let tools = host.has_program("exportfs");
        let served = if tools { served::read(host, &own)? } else { Vec::new() };
        Ok(Observed { text, served, other: others(path, host)?, tools })
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        check_text(desired)?;
        check_others(&desired.entries, &observed.other)?;
        let after = (!desired.text.is_empty()).then_some(desired.text.as_str());
        let file = TextChange::between(&desired.path, observed.text.as_deref(), after);
        let needed = file.is_some() || !served::missing(&desired.entries, &observed.served).is_empty();
        Ok(needed.then(|| Change { path: desired.path.clone(), file, entries: desired.entries.clone() }))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        check_entries(&change.entries, host)?;
        if let Some(file) = &change.file {
            file.make(host)?;
        }
        progress(Progress::text("exporting"));
        export(change, host).inspect_err(|_| restore(change, host))?;
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        let file = receipt.file.as_ref()?.reversed();
        let entries = written(file.after.as_deref().unwrap_or_default());
        Some(Change { path: receipt.path.clone(), file: Some(file), entries })
    }

    fn key_of(change: &Change) -> Option<PathBuf> {
        Some(change.path.clone())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let mut foreign = Vec::new();
        let file = change.file.as_ref().and_then(|file| file.rest(observed.text.as_deref(), &mut foreign));
        let unserved = observed.tools && !served::missing(&change.entries, &observed.served).is_empty();
        let needed = file.is_some() || (foreign.is_empty() && unserved);
        Remainder { change: needed.then(|| Change { file, ..change.clone() }), foreign }
    }

    fn describe(change: &Change) -> Description {
        let what: Vec<String> = change
            .entries
            .iter()
            .map(|entry| format!("{} to {}", entry.path.display(), entry.client))
            .collect();
        let title = match (what.as_slice(), &change.file) {
            ([], _) => "remove skep's NFS exports".to_owned(),
            (what, Some(_)) => format!("export {}", what.join(", ")),
            (what, None) => format!("export {} again", what.join(", ")),
        };
        Description { text: change.file.clone(), ..Description::line(title) }
    }
}

impl Observed {
    /// Whether another file has this entry, with the same effect. skep's own file leaves it out then.
    pub fn has_elsewhere(&self, entry: &ExportEntry) -> bool {
        let mut others = self.other.iter().map(|other| &other.entry);
        let first = others
            .find(|other| other.path == entry.path && served::same_client(&other.client, &entry.client));
        first.is_some_and(|other| options::effective(&other.options) == options::effective(&entry.options))
    }
}

/// The entries of a text. Flaws are ignored.
fn written(text: &str) -> Vec<ExportEntry> {
    parse(text).entries.into_iter().map(|(_, entry)| entry).collect()
}

/// Checks that the text has exactly the wanted entries, and no flaws.
fn check_text(desired: &Desired) -> Result<(), Problem> {
    let help =
        "check the paths, clients and options of `shares` in the inventory; `man exports` lists the options";
    let problem =
        |cause: String| Problem::new(format!("{} would be wrong: {cause}", desired.path.display()), help);
    let parsed = parse(&desired.text);
    if let Some(flaw) = parsed.flaws.first() {
        return Err(problem(flaw.to_string()));
    }
    if let Some(entry) = desired.entries.iter().find(|entry| !entry.is_writable()) {
        return Err(problem(format!("exports(5) cannot express `{}`", entry.path.display())));
    }
    let says: Vec<ExportEntry> = parsed.entries.into_iter().map(|(_, entry)| entry).collect();
    match desired.entries.iter().find(|entry| !says.contains(entry)) {
        Some(entry) => Err(problem(format!("it lacks the entry `{entry}`"))),
        None if says.len() != desired.entries.len() => Err(problem("it has unwanted entries".to_owned())),
        None => Ok(()),
    }
}

/// Fails if two entries have the same path and client, or if there are two NFSv4 roots. `exportfs` uses only the first
/// of two such entries, and a server has only one NFSv4 root.
pub fn check_others(entries: &[ExportEntry], others: &[Located]) -> Result<(), Problem> {
    let at = |other: &Located| format!("{}:{}", other.file.display(), other.line);
    for entry in entries {
        let twin = |other: &&Located| {
            other.entry.path == entry.path && served::same_client(&other.entry.client, &entry.client)
        };
        if let Some(other) = others.iter().find(twin) {
            let (path, file) = (entry.path.display(), other.file.display());
            let message = format!("{path} is exported to {} by {} already", entry.client, at(other));
            let help = format!("remove that entry from {file}, or the share from the inventory");
            return Err(Problem { message, help });
        }
    }
    let is_root = |entry: &&ExportEntry| options::is_nfs4_root(&options::effective(&entry.options));
    let Some(root) = entries.iter().find(is_root) else { return Ok(()) };
    let own = entries.iter().filter(is_root).find(|other| other.path != root.path);
    let theirs = others.iter().find(|other| is_root(&&other.entry) && other.entry.path != root.path);
    let other = own
        .map(|other| format!("{} is", other.path.display()))
        .or_else(|| theirs.map(|other| format!("{} ({}) is", other.entry.path.display(), at(other))));
    let Some(other) = other else { return Ok(()) };
    let root = root.path.display();
    Err(Problem::new(
        format!("{root} should be the root of NFSv4 (`fsid=0`), but {other} too; a server has only one"),
        "remove `fsid=0` from all but one; clients then ask for the whole path",
    ))
}

/// The files that `exportfs` reads, in its order.
pub(crate) fn files(host: &Host) -> Vec<PathBuf> {
    let directory = "/etc/exports.d";
    let names = host.names(directory).unwrap_or_default().into_iter();
    let read = names.filter(|name| name.ends_with(".exports") && !name.starts_with('.'));
    ["/etc/exports".into()].into_iter().chain(read.map(|name| PathBuf::from(directory).join(name))).collect()
}

/// The entries of all files except `own`. Flaws in these files are not skep's business.
fn others(own: &std::path::Path, host: &Host) -> Result<Vec<Located>, Fault> {
    let mut files = files(host);
    files.retain(|file| file != own);
    let mut others = Vec::new();
    for file in files {
        let text = String::from_utf8_lossy(&host.read(&file)?.unwrap_or_default()).into_owned();
        let located = |(line, entry)| Located { file: file.clone(), line, entry };
        others.extend(parse(&text).entries.into_iter().map(located));
    }
    Ok(others)
}

/// Checks the directories and host names first. `exportfs` reports neither missing directories nor unknown hosts.
fn check_entries(entries: &[ExportEntry], host: &Host) -> Result<(), Fault> {
    for ExportEntry { path, client, .. } in entries {
        let fault = |cause: &str, help: String| Err(Fault::new(path.display(), cause).help(help));
        if !host.path(path).is_dir() {
            let help = format!("make it with `mkdir -p {}`, or mount the disk that it is on", path.display());
            return fault("should be exported, but is not a directory", help);
        }
        if served::is_host_name(client) && served::addresses(host, client).is_empty() {
            let help = format!("see `getent ahosts {client}` on the host, or name the client by its address");
            return fault(&format!("its client {client} has no address"), help);
        }
    }
    Ok(())
}

/// Exports everything again, then checks what is really exported.
fn export(change: &Change, host: &Host) -> Result<(), Fault> {
    if change.entries.is_empty() && !host.has_program("exportfs") {
        // The server was removed, and its exports went with it.
        return Ok(());
    }
    let output = host.run("exportfs", &["-ra"])?;
    let served = served::read(host, &change.entries)?;
    let missing = served::missing(&change.entries, &served);
    let Some(entry) = missing.first() else { return Ok(()) };
    let instead = served.iter().find(|other| other.path == entry.path && other.client == entry.client);
    let instead = instead.map_or("is not exported".to_owned(), |other| format!("is exported as `{other}`"));
    let said = output.stderr.trim();
    let said = if said.is_empty() { String::new() } else { format!("; exportfs said: {said}") };
    Err(Fault::new(change.path.display(), format!("`{entry}` {instead}{said}"))
        .help("the former exports are restored; see `exportfs -ra` and `exportfs -s` on the host"))
}

/// Restores the former exports. Errors on the way are ignored, because the user sees the fault that led here.
fn restore(change: &Change, host: &Host) {
    if let Some(file) = &change.file {
        let _ = file.reversed().make(host);
    }
    let _ = host.run("exportfs", &["-ra"]);
}
