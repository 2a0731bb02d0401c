//! The errors of labs, with the commands that fix them.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ipnet::Ipv4Net;

/// Why a lab could not be created, found, used or removed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LabError {
    /// Labs do not work on this computer, or not for this user; see [`super::unavailable`].
    #[error("labs are not available: {0}")]
    Unavailable(String),
    /// Labs belong to root.
    #[error("only root can remove a lab: `sudo skep lab down`")]
    NotRoot,
    /// An invalid lab name.
    #[error("`{0}` is not a valid lab name: use up to 30 lower-case letters, digits and `-`, a letter first")]
    Name(String),
    /// More or fewer nodes than a lab can have.
    #[error("a lab has 1 to {most} nodes, not {wanted}: choose another -n")]
    NodeCount {
        /// The requested number.
        wanted: usize,
        /// The maximum.
        most: usize,
    },
    /// A lab folder whose path other tools would misread.
    #[error(
        "the lab folder {} has a character other than letters, digits and `._/+@-` in its path: \
         set SKEP_LAB_DIR to a plain path", .0.display()
    )]
    Folder(PathBuf),
    /// No node of that name in the lab.
    #[error("lab `{lab}` has no node `{node}`, only {}", known.join(", "))]
    NoNode {
        /// The lab.
        lab: String,
        /// The requested node.
        node: String,
        /// The nodes of the lab.
        known: Vec<String>,
    },
    /// The node exists, but it is switched off.
    #[error("node `{node}` of lab `{lab}` is not running: `skep lab up --name {lab}` starts it")]
    NotRunning {
        /// The lab.
        lab: String,
        /// The node.
        node: String,
    },
    /// A program that this computer lacks or that could not be started.
    #[error("cannot run `{program}`: {source}; `skep lab up` installs missing programs")]
    Spawn {
        /// Its name.
        program: String,
        /// The cause.
        source: io::Error,
    },
    /// A program that failed.
    #[error("`{program}` ended with {status}:\n{tail}")]
    Command {
        /// The program with its first arguments.
        program: String,
        /// Its exit status.
        status: String,
        /// The last lines it wrote.
        tail: String,
    },
    /// Something that took too long.
    #[error("{what} did not end within {} s: try again, or `skep lab down` and `up`", limit.as_secs())]
    Timeout {
        /// What skep waited for.
        what: String,
        /// The time limit.
        limit: Duration,
    },
    /// A node that did not boot.
    #[error(
        "node `{node}` ({address}) did not answer on port 22 within {} s ({cause}); `skep lab down` removes the lab. \
         Its console {} ends with:\n{tail}", waited.as_secs(), console.display()
    )]
    NoBoot {
        /// The node.
        node: String,
        /// The address at which it should answer.
        address: String,
        /// How long skep waited.
        waited: Duration,
        /// The error of the last attempt.
        cause: io::Error,
        /// Its console log.
        console: PathBuf,
        /// The log's last lines.
        tail: String,
    },
    /// A file or directory that could not be read or written.
    #[error("cannot {doing} {}: {source}", path.display())]
    Io {
        /// The operation that failed.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// A state file that this version cannot read.
    #[error(
        "cannot read the lab's state {}: {cause}; if another version of skep created the lab, \
         remove it with that version",
        path.display()
    )]
    State {
        /// The file.
        path: PathBuf,
        /// The cause.
        cause: String,
    },
    /// No apt source to build nodes from.
    #[error(
        "apt's sources on this computer have no suite `{release}` of the distribution's own archive: \
         look at /etc/apt/sources.list and /etc/apt/sources.list.d"
    )]
    NoSources {
        /// The release of the nodes.
        release: String,
    },
    /// A release that skep does not know.
    #[error(
        "lab nodes cannot run the release `{wanted}`: `--release` takes {}, by code name or number",
        known.join(", ")
    )]
    UnknownRelease {
        /// The requested release.
        wanted: String,
        /// The releases that skep knows.
        known: Vec<String>,
    },
    /// A release of another distribution. This computer's apt sources do not have it.
    #[error(
        "cannot build a node with {wanted}: this computer's apt sources only have releases of {own}; \
         use {}, or add a source of the wanted release to /etc/apt/sources.list.d \
         (with `Enabled: no`, this computer itself does not use the source)",
        instead.join(", ")
    )]
    NotCarried {
        /// The release.
        wanted: String,
        /// This computer's own distribution.
        own: String,
        /// The releases that are possible instead.
        instead: Vec<String>,
    },
    /// The file system of a release could not be built.
    #[error(
        "cannot build the file system of {release} from {}; does that mirror still have it? {cause}",
        mirrors.join(" and ")
    )]
    Tree {
        /// The release.
        release: String,
        /// The mirrors of its packages.
        mirrors: Vec<String>,
        /// The error of the program that builds it.
        cause: Box<LabError>,
    },
    /// A processor that machines cannot have.
    #[error("`{0}` is not a machine's processor: `--machines` takes amd64 and arm64, separated by commas")]
    UnknownArch(String),
    /// A distribution that machines cannot run.
    #[error("machines run Debian with Debian's kernel, not {0}: use `--release bookworm`")]
    MachineRelease(String),
    /// Programs that machines need and this computer lacks.
    #[error("machines need programs that this computer lacks: `apt-get install {}`", packages.join(" "))]
    NoEmulator {
        /// Their Debian packages.
        packages: Vec<&'static str>,
    },
    /// Every network that a lab could use is already in use.
    #[error("every network a lab could use overlaps an address or route of this computer: see `ip route`")]
    NoSubnet,
    /// The network of an existing lab now overlaps another network.
    #[error(
        "{subnet}, the network of lab `{lab}`, now overlaps {by}: \
         run `skep lab down --name {lab}` and `up` again"
    )]
    SubnetTaken {
        /// The lab.
        lab: String,
        /// Its network.
        subnet: Ipv4Net,
        /// The other network.
        by: Ipv4Net,
    },
}

/// Adds the operation and the path to an I/O error.
pub(super) fn at<T>(result: io::Result<T>, doing: &'static str, path: &Path) -> Result<T, LabError> {
    result.map_err(|source| LabError::Io { doing, path: path.to_owned(), source })
}
