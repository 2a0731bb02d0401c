//! The running engine: whether it has read its options, whether it answers, and how to restart it.

use std::io::{Read, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, SystemTime};

use skep_wait::Wait;

use super::live_restore;
use crate::host::processes::Process;
use crate::host::{Fault, Host, systemd, unix_ms};

/// The engine's unit.
pub(in super::super) const UNIT: &str = "docker.service";

/// By how much a file must be newer than the engine to count as newer. The start of the engine is only known to about a
/// second.
const TOLERANCE_MS: i64 = 2000;

/// Whether `file` was written after the engine started, so that the engine has not read it. A file with a time in the
/// future, from a clock that was wrong, does not count: it would be newer than any engine.
pub(in super::super) fn is_stale(
    host: &Host,
    file: impl AsRef<Path>,
    engine: &Process,
) -> Result<bool, Fault> {
    let Some(file) = host.metadata(file)? else { return Ok(false) };
    let written_unix_ms = file.mtime() * 1000 + file.mtime_nsec() / 1_000_000;
    // If the start of the engine is unknown, nothing is restarted.
    let started = Some(engine.started_unix_ms).filter(|ms| *ms > 0);
    let is_in_future = written_unix_ms > unix_ms() + TOLERANCE_MS;
    Ok(started.is_some_and(|started| !is_in_future && written_unix_ms > started + TOLERANCE_MS))
}

/// Restarts the engine and waits until it answers.
pub(in super::super) fn restart(host: &Host) -> Result<(), Fault> {
    let survivors = live_restore::survivors(host)?;
    let since = SystemTime::now();
    systemd::turn(host, "restart", UNIT)?;
    let wait = Wait::new("the engine to answer", Duration::from_secs(90));
    while !answers(host) {
        if !wait.goes_on_blocking() {
            let failure = "it runs, but does not answer on /var/run/docker.sock";
            return Err(systemd::explain(host, "restart", UNIT, failure, since));
        }
    }
    live_restore::start_again(host, &survivors)
}

fn answers(host: &Host) -> bool {
    ["/run/docker.sock", "/var/run/docker.sock"]
        .iter()
        .any(|socket| ping(&host.path(socket)).unwrap_or(false))
}

fn ping(socket: &Path) -> std::io::Result<bool> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    stream.set_write_timeout(Some(Duration::from_secs(5)))?;
    stream.write_all(b"GET /_ping HTTP/1.0\r\nHost: docker\r\n\r\n")?;
    let mut answer = [0; 12];
    stream.read_exact(&mut answer)?;
    Ok(answer.starts_with(b"HTTP/1.") && answer.ends_with(b" 200"))
}

/// Has `dockerd` check the options. Engines before 23.0 cannot do that.
pub(super) fn validate(host: &Host, text: &str) -> Result<(), Fault> {
    if !host.has_program("dockerd") || !host.run("dockerd", &["--help"])?.stdout.contains("--validate") {
        return Ok(());
    }
    let fault = |error| Fault::new(super::FILE, error);
    let mut file = tempfile::Builder::new()
        .prefix("skep-")
        .suffix(".json")
        .tempfile_in(host.path("/run"))
        .map_err(fault)?;
    file.write_all(text.as_bytes()).map_err(fault)?;
    let path = file.path().to_string_lossy().into_owned();
    let output = host.run("dockerd", &["--validate", "--config-file", &path])?;
    if output.success() {
        return Ok(());
    }
    let cause = format!("dockerd refuses these options: {}", output.last_words());
    Err(Fault::new(super::FILE, cause)
        .help("correct `engine.options` in the inventory; nothing was changed on the host"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_younger_than_the_engine_is_stale() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        let stale =
            |started_unix_ms| is_stale(&host, "/daemon.json", &Process { pid: 1, started_unix_ms }).unwrap();
        assert!(!stale(1), "there is no file");
        host.write_system_file("/daemon.json", "{}").unwrap();
        let written = std::time::UNIX_EPOCH + Duration::from_millis(1_700_000_000_500);
        std::fs::File::options()
            .write(true)
            .open(host.path("/daemon.json"))
            .unwrap()
            .set_modified(written)
            .unwrap();
        for (started_unix_ms, expected) in [
            (1_699_999_998_000, true),
            (1_699_999_998_500, false),
            (1_700_000_000_500, false),
            (1_800_000_000_000, false),
            (0, false),
        ] {
            assert_eq!(stale(started_unix_ms), expected, "{started_unix_ms}");
        }
        let to_come = SystemTime::now() + Duration::from_secs(3600);
        std::fs::File::options()
            .write(true)
            .open(host.path("/daemon.json"))
            .unwrap()
            .set_modified(to_come)
            .unwrap();
        assert!(!stale(1_700_000_000_000), "a restart would not make it older than the engine");
    }
}
