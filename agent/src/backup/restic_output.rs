//! Reads what restic prints. Its versions differ in that.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::{Snapshot, now, relay};
use crate::host::{CommandOutput, http, last_lines};

/// The snapshot in the output of `backup --json`.
pub(super) fn summary(output: &str) -> Option<Snapshot> {
    let summary = http::json(output.lines().next_back()?.as_bytes()).ok()?;
    Some(Snapshot {
        id: summary["snapshot_id"].as_str()?.to_owned(),
        time: now(),
        bytes: summary["total_bytes_processed"].as_u64()?,
        files: summary["total_files_processed"].as_u64()?,
        ..Snapshot::default()
    })
}

/// Whether all errors of `backup --json` are about files that were removed while it ran. Before 0.17.1, restic leaves
/// out most causes, so `has_changed` must say that of a path.
pub(super) fn only_vanished(errors: &str, has_changed: impl Fn(&str) -> bool) -> bool {
    errors.lines().filter(|line| line.contains(r#""message_type":"error""#)).all(|line| {
        let has_changed = || {
            http::json(line.as_bytes()).is_ok_and(|error| error["item"].as_str().is_some_and(&has_changed))
        };
        line.contains(r#""Err":2}"#)
            || line.contains("no such file or directory")
            || (line.contains(r#""error":{}"#) && has_changed())
    })
}

/// The paths that these errors of `backup --json` are about, from the top of the copied folder.
pub(super) fn unreadable_files<'e>(errors: impl Iterator<Item = &'e str>, folder: &Path) -> BTreeSet<String> {
    let name = Path::new(folder.file_name().unwrap_or_default());
    let file = |line: &str| {
        let error = http::json(line.as_bytes()).ok()?;
        let item = Path::new(error["item"].as_str()?);
        let inner =
            [folder, name, &Path::new("/").join(name)].iter().find_map(|top| item.strip_prefix(top).ok());
        Some(inner.unwrap_or(item).to_string_lossy().replace(char::is_control, "?"))
    };
    errors.filter_map(file).collect()
}

/// Whether restic has reached the target, and found no repository there.
pub(super) fn is_absence(cause: &str) -> bool {
    let is_about_config =
        ["config file", "<config/", "repository does not exist"].iter().any(|sign| cause.contains(sign));
    is_about_config && (cause.contains("does not exist") || cause.contains("no such file"))
}

/// The number after `0.` in the output of `restic version`.
pub(super) fn minor_version(printed: &str) -> Option<u32> {
    printed.split(' ').nth(1)?.strip_prefix("0.")?.split('.').next()?.parse().ok()
}

/// The IDs of the packs that `check` reports as damaged. A pack that only failed to load is not among them.
pub(super) fn damaged_packs(errors: &str) -> BTreeSet<&str> {
    let is_damage = |line: &&str| {
        ["ID does not match", "unexpected pack id", "unexpected file size", "verification failed"]
            .iter()
            .any(|sign| line.contains(sign))
    };
    let lines = errors
        .lines()
        .filter(is_damage)
        .filter(|line| line.starts_with("pack ") || line.starts_with("Pack ID"));
    lines
        .filter_map(|line| line.split(|sign: char| !sign.is_ascii_hexdigit()).find(|word| word.len() == 64))
        .collect()
}

/// The paths that `restore` could not bring back. A name may contain the `: ` that ends it, so `has` must say whether
/// the snapshot has a path.
pub(super) fn unrestored(errors: &str, has: impl Fn(&str) -> bool) -> BTreeSet<PathBuf> {
    let lines = errors.lines().filter_map(|line| line.strip_prefix("ignoring error for "));
    let path = |line: &str| {
        line.rmatch_indices(": ")
            .map(|(at, _)| &line[..at])
            .find(|path| has(path))
            .map(|path| Path::new(path).to_owned())
    };
    lines.filter_map(path).collect()
}

/// Why restic has failed.
pub(super) fn cause(output: &CommandOutput) -> String {
    match restic_cause(&output.stderr) {
        // The kernel does that if memory is short.
        _ if output.status == 137 => "restic was killed; the node may lack memory".to_owned(),
        text if text.is_empty() => output.last_words(),
        text => text,
    }
}

/// The cause in restic's standard error, as one line. restic prints each new try and a trace of its own functions, and
/// from 0.18 on its last error as JSON.
pub fn restic_cause(errors: &str) -> String {
    // All that follows is about the lost session.
    if let Some((_, cause)) = errors.lines().find_map(|line| line.split_once(relay::PREFIX)) {
        return cause.trim_start_matches(": ").to_owned();
    }
    // The same holds for the errors of SFTP after ssh has not reached its host.
    if let Some(start) = errors.find("ssh: connect to host") {
        return errors[start..].lines().next().unwrap_or_default().trim_end().to_owned();
    }
    let plain = |line: &str| {
        let json = http::json(line.as_bytes()).unwrap_or_default();
        json["message"].as_str().unwrap_or(line).to_owned()
    };
    let errors = errors.lines().map(plain).collect::<Vec<_>>().join("\n");
    let is_trace = |line: &&str| {
        ["\t", "github.com/", "golang.org/", "main.", "runtime."].iter().any(|at| line.starts_with(at))
    };
    let mut lines: Vec<_> = errors.lines().filter(|line| !is_trace(line)).collect();
    let (has_ended, last_try) =
        (errors.contains("Fatal"), lines.iter().copied().rfind(|line| line.contains("retrying after")));
    lines.retain(|line| !line.contains("retrying after"));
    if let Some(last) = last_try.filter(|_| !has_ended || errors.contains("context canceled")) {
        lines = vec![last];
    }
    lines.truncate(lines.iter().position(|line| line.starts_with("Is there a repo")).unwrap_or(usize::MAX));
    last_lines(lines.join("\n").trim()).replace("Fatal: ", "").replace(['\r', '\n'], " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_read() {
        let read = |version| minor_version(&format!("restic {version} compiled with go"));
        assert_eq!(["0.9.6", "0.14.0", "1.0.0"].map(read), [Some(9), Some(14), None]);
    }

    #[test]
    fn a_host_that_is_off_has_only_the_words_of_ssh() {
        let errors = "subprocess ssh: ssh: connect to host 10.0.0.2 port 22: No route to host\r\n\
                      Fatal: unable to open repository at sftp:n2:/nodes/n1: unable to start the sftp session\n";
        assert_eq!(restic_cause(errors), "ssh: connect to host 10.0.0.2 port 22: No route to host");
    }

    #[test]
    fn errors_of_newer_versions_are_plain_text() {
        let json = r#"{"message_type":"exit_error","code":12,"message":"Fatal: wrong password\nIs there a repository?"}"#;
        assert_eq!(restic_cause(json), "wrong password");
        let again =
            "Stat(<config/>) returned error, retrying after 1s: Stat: The specified bucket does not exist\n";
        assert_eq!(restic_cause(&again.repeat(3)), again.trim());
        assert!(is_absence(again));
    }

    #[test]
    fn damage_is_found_in_the_words_of_each_version() {
        let [a, b, c] = ["a", "b", "c"].map(|digit| digit.repeat(64));
        let errors = format!(
            "Pack ID does not match, want {a}, got {c}\npack {b} contains 2 errors: [blob {c}: unexpected pack id {c}]\n\
             pack {c} contains 1 errors: [download error: connection lost]"
        );
        assert_eq!(Vec::from_iter(damaged_packs(&errors)), [a, b]);
        let errors = "ignoring error for /_data/a: b.jpg: lchown /x/_data/a: b.jpg: no such file\nFatal: There were 1 errors";
        assert_eq!(
            Vec::from_iter(unrestored(errors, |path| path == "/_data/a: b.jpg")),
            [Path::new("/_data/a: b.jpg")]
        );
    }

    #[test]
    fn a_target_that_is_away_is_not_an_empty_one() {
        for (cause, is_absent) in [
            ("unable to open config file: stat /mnt/n1/config: no such file or directory", true),
            ("unable to open config file: Lstat: file does not exist", true),
            ("unable to open config file: Stat: The specified key does not exist.", true),
            (
                "repository does not exist: unable to open config file: stat /mnt/n1/config: no such file",
                true,
            ),
            ("unable to open config file: Stat: Access Denied.", false),
            (
                "unable to open config file: Stat: Get \"https://s3/\": dial tcp: lookup s3: no such host",
                false,
            ),
            ("unable to open repository at sftp:nas:/a: unable to start the sftp session, error: EOF", false),
            ("wrong password or no key found", false),
        ] {
            assert_eq!(is_absence(cause), is_absent, "{cause}");
        }
    }

    #[test]
    fn a_file_that_vanished_is_not_a_disk_that_fails() {
        let error =
            |error: &str| format!("{{\"message_type\":\"error\",\"error\":{error}}}\nWarning: at least one");
        let vanished = |errors: &str| only_vanished(errors, |path| path == "_data/gone");
        assert!(
            vanished(&error(r#"{},"item":"_data/gone""#)) && !vanished(&error(r#"{},"item":"_data/bad""#))
        );
        assert!(vanished(&error(r#"{"Op":"lstat","Path":"a","Err":2}"#)));
        assert!(vanished(&error(r#"{"message":"lstat a: no such file or directory"}"#)));
        assert!(!vanished(&error(r#"{"Op":"read","Path":"a","Err":5}"#)));
        assert!(!vanished(&error(r#"{"Op":"read","Path":"a","Err":21}"#)));
    }

    #[test]
    fn the_cause_is_one_line_without_tries_and_traces() {
        let stderr = "Save(<data/1>) returned error, retrying after 1s: no space\nFatal: unable to save: no space\n\
                      github.com/restic/restic/internal.x\n\t/build/x.go:1\nmain.main\n";
        let output = CommandOutput { status: 1, stdout: String::new(), stderr: stderr.to_owned() };
        assert_eq!(cause(&output), "unable to save: no space");
    }
}
