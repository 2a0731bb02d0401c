//! Finds mounts that their server no longer knows, or refuses.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::host::{Host, at_once};

/// How long a mount may take to answer. Access to a mount hangs while its server is gone, so another program tries it,
/// and skep can end that program.
const TIME_LIMIT: Duration = Duration::from_secs(3);

const STALE: &str = "Stale file handle";

/// Whether the server of each mount no longer knows the mounted directory, for example because its disc was replaced.
/// Every access then fails until the directory is mounted again. A server that does not answer does not count, because
/// it may come back with the same directory.
///
/// The answers are in the order of the mounts. None is not mounted, and so not stale. All mounts are checked at the same
/// time, so many dead servers take no longer than one.
pub(crate) fn are_stale<'m>(host: &Host, mounts: impl Iterator<Item = Option<&'m PathBuf>>) -> Vec<bool> {
    at_once(&Vec::from_iter(mounts), |at| at.is_some_and(|at| fails_with(host, at, &[STALE])))
}

/// Whether each of the mounts is stale, or its server no longer lets this host in. A new mount cures only the first.
pub(crate) fn are_refused<'m>(host: &Host, mounts: impl Iterator<Item = Option<&'m PathBuf>>) -> Vec<bool> {
    let is_refused = |at: &Path| fails_with(host, at, &[STALE, "Permission denied"]);
    at_once(&Vec::from_iter(mounts), |at| at.is_some_and(|at| is_refused(at)))
}

fn fails_with(host: &Host, at: &Path, errors: &[&str]) -> bool {
    // `--cached=never` makes `stat` ask the server. The cached attributes would still be fine, and so would `stat -f`.
    let asked = host
        .command("stat")
        .args(["--cached=never", "--"])
        .args([at.to_string_lossy()])
        .limit(TIME_LIMIT)
        .run();
    asked.is_ok_and(|output| !output.success() && errors.iter().any(|error| output.stderr.contains(error)))
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn mounts_are_asked_at_the_same_time_and_told_in_their_order() {
        let root = tempfile::tempdir().expect("a temporary directory");
        // Each script waits for the other one. If the mounts were checked one after another, this would run out of
        // time.
        let text = format!(
            "#!/bin/sh\ncd {}\ncase $3 in\n/a) touch a; other=b;;\n/b) touch b; other=a;;\n*) exit 0;;\nesac\n\
             until [ -e $other ]; do sleep 0.02; done\necho \"stat: '$3': Stale file handle\" >&2\nexit 1\n",
            root.path().display()
        );
        let host = Host::at(root.path());
        crate::host::tests::install(&host, "stat", &text);
        let [a, b, well] = ["/a", "/b", "/well"].map(PathBuf::from);
        let asked = [Some(&a), None, Some(&well), Some(&b)];
        assert_eq!(are_stale(&host, asked.into_iter()), [true, false, false, true]);
    }

    #[test]
    fn a_mount_that_its_server_denies_is_refused_but_not_stale() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let host = Host::at(root.path());
        crate::host::tests::install(&host, "stat", "#!/bin/sh\necho 'stat: Permission denied' >&2\nexit 1\n");
        let at = PathBuf::from("/a");
        assert_eq!(are_refused(&host, [Some(&at)].into_iter()), [true]);
        assert_eq!(are_stale(&host, [Some(&at)].into_iter()), [false]);
    }
}
