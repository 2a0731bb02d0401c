//! Asks systemd about units, and starts, stops and enables them.

mod bus;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::host::{Fault, Host};
pub(crate) use bus::Bus;

/// Where skep puts units and drop-ins: the administrator's directory.
pub(crate) const UNITS: &str = "/etc/systemd/system";

/// How long a unit may take to start or stop. This is a little longer than systemd's own 90 s, so that systemd reports
/// the timeout.
const SYSTEMCTL_LIMIT: Duration = Duration::from_secs(110);

/// How long the journal may take to write what it has received.
const SYNC: Duration = Duration::from_secs(10);

/// What an engine logs if its socket is "active", but closed. Ubuntu's `docker.io` leaves it so when it is removed
/// (moby/moby#41792).
const NO_SOCKET: &str = "no sockets found via socket activation";

/// Properties of a unit by name.
pub(crate) type Properties = BTreeMap<String, String>;

/// Reads `properties` of all `units`, and returns them in the order of the units. Runs no command if systemd itself
/// answers.
pub(crate) fn show(host: &Host, units: &[&str], properties: &str) -> Result<Vec<Properties>, Fault> {
    if let Some(shown) = bus::show(host, units, properties) {
        return Ok(shown);
    }
    // The test of sd_booted(3), which `systemctl` makes first, too.
    if !host.path("/run/systemd/system").is_dir() {
        return Err(Fault::new(units.join(", "), "this host does not run systemd")
            .help("boot the host with systemd as its first process; `ps -p 1` shows what it is"));
    }
    let output = host.command("systemctl").args(["show", "-p", properties, "--"]).args(units).run()?;
    let blocks = blocks(&output.expect_success(format!("systemctl show {}", units.join(" ")))?);
    if blocks.len() != units.len() {
        let cause = format!("{} units were requested, but {} were reported", units.len(), blocks.len());
        return Err(Fault::new(format!("systemctl show {}", units.join(" ")), cause));
    }
    Ok(blocks)
}

/// Reads one block for each unit. Empty lines separate them.
fn blocks(text: &str) -> Vec<Properties> {
    text.split("\n\n")
        .map(|block| {
            block
                .lines()
                .filter_map(|line| line.split_once('='))
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect::<Properties>()
        })
        .filter(|block| !block.is_empty())
        .collect()
}

/// One property of a unit. Empty if the unit does not have it.
pub(crate) fn property(host: &Host, unit: &str, name: &str) -> Result<String, Fault> {
    Ok(show(host, &[unit], name)?.remove(0).remove(name).unwrap_or_default())
}

/// Whether a unit has processes. Then its control group exists.
pub(crate) fn has_processes(host: &Host, unit: &str) -> bool {
    ["/sys/fs/cgroup/system.slice", "/sys/fs/cgroup/systemd/system.slice"]
        .iter()
        .any(|slice| host.path(format!("{slice}/{unit}")).is_dir())
}

/// Makes systemd read its files again.
pub(crate) fn daemon_reload(host: &Host) -> Result<(), Fault> {
    host.run("systemctl", &["daemon-reload"])?.expect_success("systemctl daemon-reload").map(drop)
}

/// Enables or disables a unit. Does nothing if the unit to disable does not exist.
pub(crate) fn set_enabled(host: &Host, unit: &str, enabled: bool) -> Result<(), Fault> {
    change_links(host, unit, enabled, &[])
}

/// The same for a caller that calls [`daemon_reload`] next. Otherwise systemd would read all its files twice.
pub(crate) fn set_enabled_before_reload(host: &Host, unit: &str, enabled: bool) -> Result<(), Fault> {
    change_links(host, unit, enabled, &["--no-reload"])
}

fn change_links(host: &Host, unit: &str, enabled: bool, options: &[&str]) -> Result<(), Fault> {
    if !enabled && property(host, unit, "LoadState")? == "not-found" {
        return Ok(());
    }
    let verb = if enabled { "enable" } else { "disable" };
    let output = host.run("systemctl", &[&[verb, "--quiet"], options, &["--", unit]].concat())?;
    if output.success() {
        return Ok(());
    }
    Err(Fault::new(unit, format!("could not {verb}: {}", output.last_words()))
        .help(format!("look at `systemctl status {unit}` on the host")))
}

/// Starts, restarts or stops a unit, and waits until that is done. `verb` is `start`, `restart` or `stop`.
pub(crate) fn turn(host: &Host, verb: &str, unit: &str) -> Result<(), Fault> {
    match turn_once(host, verb, unit) {
        Err(fault) if fault.cause.contains(NO_SOCKET) => {
            // The unit's next start opens the socket again.
            turn_once(host, "stop", &unit.replace(".service", ".socket"))?;
            turn_once(host, verb, unit)
        }
        result => result,
    }
}

fn turn_once(host: &Host, verb: &str, unit: &str) -> Result<(), Fault> {
    if verb == "stop" && property(host, unit, "LoadState")? == "not-found" {
        return Ok(());
    }
    let since = SystemTime::now();
    if verb != "stop" {
        reset(host, unit);
    }
    let failure = match host.run_within(SYSTEMCTL_LIMIT, "systemctl", &[verb, "--", unit]) {
        Ok(output) if output.success() => None,
        Ok(output) => Some(output.last_words()),
        Err(fault) => Some(fault.cause),
    };
    let state = property(host, unit, "ActiveState")?;
    let arrived = if verb == "stop" { state == "inactive" || state == "failed" } else { state == "active" };
    match failure {
        None if arrived => Ok(()),
        failure => {
            Err(explain(host, verb, unit, &failure.unwrap_or_else(|| format!("its state is {state}")), since))
        }
    }
}

/// systemd refuses a unit that was started too often of late. Makes it start the unit again, and the units that this
/// one requires: the engine's socket has a limit of its own.
fn reset(host: &Host, unit: &str) {
    let required = property(host, unit, "Requires").unwrap_or_default();
    // Some units may not be loaded, or may never have failed.
    let _ =
        host.command("systemctl").args(["reset-failed", "--", unit]).args(required.split_whitespace()).run();
}

/// A fault with everything that systemd and the unit have logged since `since`.
pub(crate) fn explain(host: &Host, verb: &str, unit: &str, failure: &str, since: SystemTime) -> Fault {
    let result =
        property(host, unit, "Result").ok().filter(|result| !result.is_empty() && result != "success");
    let result = result.map(|result| format!(" (result: {result})")).unwrap_or_default();
    // An engine only waits if containerd fails.
    let below = (unit == "docker.service").then(|| journal(host, "containerd.service", since)).flatten();
    let below = below.filter(|log| fatal_line(&Vec::from_iter(log.lines())).is_some());
    let log = below.map(|line| format!("containerd: {line}")).or_else(|| journal(host, unit, since));
    let log = log.map(|log| format!("\n{log}")).unwrap_or_default();
    let help = match log.contains("panic: ") {
        true => "run `skep plan`, which names the damaged file if that is the cause".to_owned(),
        false => format!("look at `systemctl status {unit}` and `journalctl -u {unit}` on the host"),
    };
    Fault::new(unit, format!("could not {verb}: {failure}{result}{log}")).help(help)
}

/// The end of the unit's log since then. None if the journal has nothing.
fn journal(host: &Host, unit: &str, since: SystemTime) -> Option<String> {
    let since = since.duration_since(UNIX_EPOCH).unwrap_or_default();
    let since = format!("--since=@{}.{:06}", since.as_secs(), since.subsec_micros());
    // The program's last messages may still be on their way.
    let _ = host.run_within(SYNC, "journalctl", &["--sync"]);
    let journal =
        host.command("journalctl").args(["--no-pager", "-q", "-o", "cat", "-n", "2000", &since, "-u", unit]);
    let output = journal.run().ok()?;
    let text = last_failure(output.stdout.trim_end());
    (output.success() && !text.is_empty()).then_some(text)
}

/// The place of the last line with which a program in Go has ended. None if its unit has started well since.
pub(crate) fn fatal_line(log: &[&str]) -> Option<usize> {
    let is_fatal = |line: &str| {
        ["panic: ", "fatal error: ", "failed to start daemon: "].iter().any(|start| line.starts_with(start))
            || line.contains(" level=fatal ")
    };
    log.iter()
        .rposition(|line| is_fatal(line) || line.starts_with("Started "))
        .filter(|at| is_fatal(log[*at]))
}

/// The line with which the program has ended, or else the end of a unit's log, up to its last failure: systemd may have started the unit again at once.
fn last_failure(log: &str) -> String {
    const TOLD: usize = 15;
    let lines: Vec<&str> = log.lines().collect();
    if let Some(at) = fatal_line(&lines) {
        return lines[at].to_owned();
    }
    let end = lines
        .iter()
        .rposition(|line| line.contains(": Failed with result "))
        .map_or(lines.len(), |last| last + 1);
    lines[end.saturating_sub(TOLD)..end].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_is_asked_where_systemd_does_not_run() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        let fault = || show(&host, &["a.service"], "LoadState").unwrap_err();
        assert_eq!(
            (fault().what.as_str(), fault().cause.as_str()),
            ("a.service", "this host does not run systemd")
        );
        std::fs::create_dir_all(root.path().join("run/systemd/system")).unwrap();
        assert!(fault().what.contains("systemctl"), "its program is asked, and there is none: {}", fault());
    }

    #[test]
    fn a_log_ends_with_the_last_failure() {
        let log =
            "Starting x...\nx: nosuch\nx.service: Failed with result 'exit-code'.\nStarting x...\nx: hello";
        assert_eq!(last_failure(log), "Starting x...\nx: nosuch\nx.service: Failed with result 'exit-code'.");
        assert_eq!(last_failure("Started x.\nx: hello"), "Started x.\nx: hello");
        let long: String = (0..40).map(|line| format!("{line}\n")).collect();
        assert_eq!(last_failure(&long).lines().next(), Some("25"));
        assert_eq!(last_failure(""), "");
    }

    #[test]
    fn each_block_is_one_unit_and_values_keep_their_equal_signs() {
        let blocks = blocks("LoadState=loaded\nDescription=a=b\n\nLoadState=not-found\nDescription=\n");
        assert_eq!(blocks.len(), 2);
        assert_eq!(blocks[0]["Description"], "a=b");
        assert_eq!(blocks[1]["LoadState"], "not-found");
        assert_eq!(blocks[1]["Description"], "");
    }
}
