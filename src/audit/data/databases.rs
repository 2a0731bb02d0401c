//! Whether databases are on a local disk.

use std::collections::BTreeMap;

use crate::audit::{Check, CheckInput, Family};
use crate::cluster::Finding;
use crate::facts::inspection::nfs::databases::Database;
use crate::inventory::model::NodeName;
use crate::words::list;

pub(in crate::audit) const DATABASES: Check = Check {
    id: "nfs-databases",
    family: Family::Nfs,
    title: "no database is used over the network",
    explanation: "SQLite and similar databases in a single file rely on locks, which are unreliable over NFS and \
        SMB: programs report `database is locked`, or the database is damaged. It is a warning if a program has \
        such a database open on a network share, and an error if programs on several nodes have the same one open. \
        SQLite's usual mode for servers (`-wal`) works on one host only. The check recognises databases by the \
        names of open files (/proc/PID/fd), such as app.db, app.sqlite3 and app.db-wal, and never touches the files \
        themselves. Keep a database in a local volume, let its service run on that node only, and copy backups to \
        the share.",
    examine,
};

fn examine(case: &CheckInput<'_>) -> Vec<Finding> {
    let mut databases: BTreeMap<&str, Vec<(&NodeName, &Database)>> = BTreeMap::new();
    for subject in case.subjects() {
        for database in &subject.inspection.nfs.databases {
            databases.entry(&database.source).or_default().push((&subject.node.name, database));
        }
    }
    databases.into_values().map(|users| judge(&users)).collect()
}

/// Judges one database by the programs that have it open.
fn judge(users: &[(&NodeName, &Database)]) -> Finding {
    let mut nodes: Vec<NodeName> = users.iter().map(|(node, _)| (*node).clone()).collect();
    nodes.dedup();
    let mut names: Vec<_> = users.iter().map(|(_, database)| format!("`{}`", database.name)).collect();
    names.sort_unstable();
    names.dedup();
    let (names, path) = (list(&names), users[0].1.path.display());
    let finding = match nodes.len() {
        1 => Finding::warning(format!(
            "the database {path} of {names} is on a network share, where locks are unreliable"
        )),
        _ => Finding::error(format!(
            "the database {path} of {names} is open on several nodes, which may damage it"
        )),
    };
    let seen = users.iter().fold(finding, |finding, (node, database)| {
        finding.seen(format!("/proc/{}/fd on {node}", database.pid), &database.source)
    });
    let remedy = format!(
        "use a local volume for it, and name its node: `placement: {{constraints: [node.labels.skep.node == {}]}}`",
        nodes[0]
    );
    seen.remedy(remedy).about(nodes)
}
