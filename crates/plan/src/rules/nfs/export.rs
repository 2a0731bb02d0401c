//! The exports of one host: in the inventory, in the exports files, and in force.

use std::collections::BTreeSet;
use std::path::Path;

use skep_agent::facts::inspection::nfs::ETAB;
use skep_agent::resource::exports::options::{self, Effective};
use skep_agent::resource::exports::served::same_client;
use skep_agent::resource::exports::{self, ExportEntry};
use skep_inventory::sharing;

use crate::cluster::Finding;
use crate::rules::InspectedHost;

/// One export, and its sources.
#[derive(Debug, Clone)]
pub(super) struct Export {
    /// What is exported to whom.
    pub(super) entry: ExportEntry,
    /// The effect of its options.
    pub(super) options: Effective,
    /// Its sources: `cluster.yml:12, share shared`, `/etc/exports:3`, `/var/lib/nfs/etab:1`.
    pub(super) sources: Vec<String>,
    /// Whether the inventory wants it.
    pub(super) wanted: bool,
}

impl Export {
    fn new(entry: ExportEntry, source: String, wanted: bool) -> Self {
        let options = options::effective(&entry.options);
        Self { entry, options, sources: vec![source], wanted }
    }

    /// Whether an option such as `rw` is on.
    pub(super) fn is(&self, switch: &str) -> bool {
        options::is_on(&self.options, switch)
    }

    /// Whether it is the root of NFSv4.
    pub(super) fn is_root(&self) -> bool {
        options::is_nfs4_root(&self.options)
    }

    /// Adds its sources to a finding, as evidence.
    pub(super) fn seen(&self, finding: Finding) -> Finding {
        finding.seen_all(self.sources.iter().map(|place| (place, &self.entry)))
    }

    /// The remedy that makes this change to its line.
    pub(super) fn fix(&self, change: &str) -> String {
        format!("in {}: {change}; then `{}`", self.place(), self.then())
    }

    /// Where to change it: its first source.
    pub(super) fn place(&self) -> &str {
        &self.sources[0]
    }

    /// The command that applies a change of its line. It is `skep up` if the inventory has the export.
    pub(super) fn then(&self) -> &'static str {
        if self.wanted { super::SKEP_UP } else { "exportfs -ra" }
    }

    fn is_same(&self, other: &Self) -> bool {
        self.entry.path == other.entry.path
            && same_client(&self.entry.client, &other.entry.client)
            && self.options == other.options
    }
}

/// All exports of the inventory, the files and `exportfs`. Equal ones become one export with several sources.
pub(super) fn all(subject: &InspectedHost<'_>) -> Vec<Export> {
    let wanted = subject
        .serves()
        .flat_map(|share| sharing::entries(share).map(|entry| Export::new(entry, subject.at(share), true)));
    let mut all: Vec<Export> = Vec::new();
    for export in wanted.chain(written(subject)).chain(in_force(subject)) {
        match all.iter_mut().find(|other| other.is_same(&export)) {
            Some(same) => same.sources.extend(export.sources),
            None => all.push(export),
        }
    }
    all
}

/// The exports after `skep up`: those of the inventory, and those of other files than skep's.
pub(super) fn planned(subject: &InspectedHost<'_>) -> Vec<Export> {
    let others = subject.host.exports().into_iter().flat_map(|exports| &exports.other);
    let others =
        others.map(|it| Export::new(it.entry.clone(), format!("{}:{}", it.file.display(), it.line), false));
    all(subject).into_iter().filter(|export| export.wanted).chain(others).collect()
}

/// The exports in the files.
pub(super) fn written(subject: &InspectedHost<'_>) -> Vec<Export> {
    let files = subject.nfs().files.iter();
    files.flat_map(|file| entries(&file.path, &file.text)).collect()
}

/// The exports in force, as `exportfs` lists them.
pub(super) fn in_force(subject: &InspectedHost<'_>) -> Vec<Export> {
    entries(Path::new(ETAB), subject.nfs().etab.as_deref().unwrap_or_default())
}

fn entries(path: &Path, text: &str) -> Vec<Export> {
    let export = |(line, entry)| Export::new(entry, format!("{}:{line}", path.display()), false);
    exports::parse(text).entries.into_iter().map(export).collect()
}

/// The first export of each directory.
pub(super) fn one_a_directory<'e>(exports: impl IntoIterator<Item = &'e Export>) -> Vec<&'e Export> {
    let mut seen = BTreeSet::new();
    exports.into_iter().filter(|export| seen.insert(&export.entry.path)).collect()
}

/// The user and group that a server maps squashed users to.
pub fn anonymous(options: &Effective) -> (u32, u32) {
    let id = |name: &str| options.get(name).and_then(|id| id.parse().ok()).unwrap_or(65534);
    (id("anonuid"), id("anongid"))
}
