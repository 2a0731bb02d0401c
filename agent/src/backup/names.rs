//! Lets restic find its servers while the home's DNS server is frozen or stopped. Its volume may be the one to copy.
//!
//! The names are looked up beforehand, and the last answers are kept. restic gets them in an `/etc/hosts` of its own.

use std::fs::File;
use std::net::IpAddr;
use std::time::Duration;

use super::places::{JOBS, STATE};
use super::{Settings, Target};
use crate::host::{Fault, Host, at_once, text};
use crate::resource::file::sha256;

/// A second name server is asked after five seconds.
const LOOKUP_LIMIT: Duration = Duration::from_secs(7);

/// The command that starts restic, without its arguments.
pub(super) fn restic_command(host: &Host, settings: &Settings) -> Result<Vec<String>, Fault> {
    let mut names = Vec::from_iter(settings.targets().iter().filter_map(|target| server(host, target)));
    names.extend(settings.peers.iter().filter(|peer| peer.takes_backups()).map(|peer| peer.address.clone()));
    names.retain(|name| name.parse::<IpAddr>().is_err());
    let lines = if names.is_empty() { String::new() } else { addresses(host, &names) };
    if lines.is_empty() {
        return Ok(vec!["restic".to_owned()]);
    }
    let hosts = format!("{}\n{lines}", text(host, "/etc/hosts"));
    let file = format!("{JOBS}/hosts-{:.16}", sha256(hosts.as_bytes()));
    write(host, &file, &hosts)?;
    let script = r#"mount -n --bind "$0" /etc/hosts; exec restic "$@""#;
    Ok(["unshare", "--mount", "--propagation=slave", "sh", "-c", script, &file].map(str::to_owned).into())
}

/// The name or the address of a target's server. None for a folder.
fn server(host: &Host, target: &Target) -> Option<String> {
    if let Some(address) = target.folder.strip_prefix("s3:") {
        return name_in(address).map(str::to_owned);
    }
    let written = target.server.rsplit([' ', '@']).next()?;
    if written.is_empty() || written.parse::<IpAddr>().is_ok() {
        return None;
    }
    // It may be an alias in root's configuration.
    let settings = host.command("ssh").args(["-G"]).args(target.server.split(' ')).run().ok()?.stdout;
    settings.lines().find_map(|line| line.strip_prefix("hostname ")).map(str::to_owned)
}

fn name_in(url: &str) -> Option<&str> {
    url.rsplit("://").next()?.split(['/', ':']).next().filter(|name| !name.starts_with('['))
}

/// Lines of `/etc/hosts` for these names. A name without an answer gets its last addresses.
fn addresses(host: &Host, names: &[String]) -> String {
    let file = format!("{STATE}/addresses");
    let known = text(host, &file);
    let lines = at_once(names, |name| look_up(host, name).unwrap_or_else(|| lines_of(name, &known))).concat();
    // A full disk must not prevent a backup.
    let _ = write(host, &file, &lines);
    lines
}

/// Several commands may come here at once.
fn write(host: &Host, file: &str, content: &str) -> Result<(), Fault> {
    let lock = File::open(host.path(JOBS)).and_then(|folder| folder.lock().map(|()| folder));
    let _lock = lock.map_err(|error| Fault::new(JOBS, error))?;
    if text(host, file) == content { Ok(()) } else { host.write_private(file.as_ref(), content.as_bytes()) }
}

fn look_up(host: &Host, name: &str) -> Option<String> {
    let found = host.run_within(LOOKUP_LIMIT, "getent", &["ahosts", name]).ok()?.expect_success(name).ok()?;
    let addresses =
        found.lines().filter(|line| line.contains(" STREAM")).filter_map(|line| line.split(' ').next());
    Some(addresses.map(|address| format!("{address} {name}\n")).collect())
}

fn lines_of(name: &str, hosts: &str) -> String {
    hosts.split_inclusive('\n').filter(|line| line.ends_with(&format!(" {name}\n"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_names_its_server() {
        for url in ["nas.lan/bucket", "http://nas.lan:9000/bucket/folder", "https://nas.lan/bucket"] {
            assert_eq!(name_in(url), Some("nas.lan"));
        }
        assert_eq!(name_in("http://[fd00::1]:9000/bucket"), None);
    }

    #[test]
    fn only_the_last_addresses_of_that_name_count() {
        assert_eq!(
            lines_of("nas", "10.0.0.1 nas\n10.0.0.2 old-nas\nfd00::1 nas\n"),
            "10.0.0.1 nas\nfd00::1 nas\n"
        );
    }
}
