//! The state of packages: holds, sources and automatic upgrades.

use serde::{Deserialize, Serialize};

use crate::facts::read::names_in;
use crate::host::Host;
use crate::host::dpkg::Status;
use crate::resource::packages::reach::{self, Unreachable};
use crate::resource::repository::sources::{self, Source};

/// The state of packages, apart from what plans depend on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Packages {
    /// All packages on hold, installed or not.
    pub held: Vec<String>,
    /// The sources of packages, without logins.
    pub sources: Vec<Source>,
    /// Files of keys that sources name, and that are missing or empty.
    pub missing_keys: Vec<String>,
    /// The command that shows that automatic upgrades are on. None if they are off.
    pub unattended: Option<String>,
    /// Set if no server of the sources can be reached.
    pub unreachable: Option<Unreachable>,
    /// The files of dpkg that a power cut has damaged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<String>,
}

impl Packages {
    /// Reads the state of packages. What cannot be read is empty.
    pub fn read(host: &Host) -> Self {
        let sources = sources::all(host);
        let keys = sources.iter().flat_map(|source| source.entry.signed_by.split([',', ' ']));
        let is_missing =
            |key: &&str| key.starts_with('/') && !host.path(key).metadata().is_ok_and(|file| file.len() > 0);
        Self {
            held: Status::seen(host).map(|status| status.on_hold.clone()).unwrap_or_default(),
            missing_keys: keys.filter(is_missing).map(str::to_owned).collect(),
            sources,
            unattended: unattended(host),
            damaged: damaged(host),
            unreachable: reach::of_sources(host, None),
        }
    }
}

/// dpkg refuses all work if one of these files has zeros, or does not end with a whole line.
fn damaged(host: &Host) -> Vec<String> {
    let lists = names_in(host, "/var/lib/dpkg/info").into_iter().filter(|name| name.ends_with(".list"));
    let files = lists
        .map(|name| format!("/var/lib/dpkg/info/{name}"))
        .chain(["/var/lib/dpkg/statoverride".to_owned()]);
    let is_damaged = |bytes: Vec<u8>| bytes.contains(&0) || bytes.last().is_some_and(|last| *last != b'\n');
    files.filter(|file| std::fs::read(host.path(file)).is_ok_and(is_damaged)).collect()
}

/// The command that shows that unattended-upgrades runs. None if it does not run. apt-config reads the files of
/// apt.conf(5) for this, as apt's daily job does.
fn unattended(host: &Host) -> Option<String> {
    if !host.path("/usr/bin/unattended-upgrade").exists() {
        return None;
    }
    let asked = ["shell", "JOB", "APT::Periodic::Enable", "UPGRADE", "APT::Periodic::Unattended-Upgrade"];
    let answer = host.run("apt-config", &asked).ok()?.stdout;
    is_on(&answer).then(|| "apt-config dump".to_owned())
}

/// Whether these lines of `apt-config shell` turn automatic upgrades on. It prints no line for a missing setting.
fn is_on(answer: &str) -> bool {
    let value = |name: &str| answer.lines().find_map(|line| line.strip_prefix(name));
    value("JOB=") != Some("'0'") && value("UPGRADE=").is_some_and(|value| !["'0'", "''"].contains(&value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::{host, program};

    #[test]
    fn sources_of_all_files_that_apt_reads() {
        let (_root, host) = host(&[
            ("etc/apt/sources.list", "deb http://deb.debian.org/debian bookworm main\n"),
            (
                "etc/apt/sources.list.d/docker.list",
                "deb [signed-by=/k.gpg] https://u:p@download.docker.com/linux/debian bookworm stable\n",
            ),
            (
                "etc/apt/sources.list.d/docker.sources",
                "Types: deb\nURIs: https://download.docker.com/linux/debian\nSuites: bookworm\nSigned-By: /k.asc\n",
            ),
            ("etc/apt/sources.list.d/docker.list.save", "deb http://old/ x y\n"),
        ]);
        let found = Packages::read(&host).sources;
        let told: Vec<_> = found
            .iter()
            .map(|source| {
                format!(
                    "{} {} {} {}",
                    source.file, source.entry.uri, source.entry.suite, source.entry.signed_by
                )
            })
            .collect();
        assert_eq!(
            told,
            [
                "/etc/apt/sources.list http://deb.debian.org/debian bookworm ",
                "/etc/apt/sources.list.d/docker.list https://download.docker.com/linux/debian bookworm /k.gpg",
                "/etc/apt/sources.list.d/docker.sources https://download.docker.com/linux/debian bookworm /k.asc",
            ]
        );
    }

    #[test]
    fn upgrades_are_automatic_only_if_apt_says_so() {
        for (answer, on) in [
            ("UPGRADE='1'\n", true),
            ("JOB='1'\nUPGRADE='always'\n", true),
            ("JOB='0'\nUPGRADE='1'\n", false),
            ("UPGRADE='0'\n", false),
            ("UPGRADE=''\n", false),
            ("JOB='1'\n", false),
            ("", false),
        ] {
            assert_eq!(is_on(answer), on, "{answer}");
        }
    }

    /// Runs this computer's own apt-config, which knows the rules of apt.conf(5).
    #[test]
    fn apt_reads_its_files_itself() {
        if !std::path::Path::new("/usr/bin/apt-config").exists() {
            assert!(std::env::var("SKEP_REQUIRE").is_err(), "apt-config is missing");
            eprintln!("left out: this computer has no apt-config");
            return;
        }
        let nested =
            ("/etc/apt/apt.conf.d/20auto-upgrades", "APT { Periodic { Unattended-Upgrade \"1\"; }; };\n");
        let off = "apt::periodic::Unattended-Upgrade \"0\";\n";
        let comment = "/* APT::Periodic::Unattended-Upgrade \"1\"; */\n";
        for (files, on) in [
            (vec![nested], true),
            (vec![nested, ("/etc/apt/apt.conf.d/30off", off)], false),
            (vec![nested, ("/etc/apt/apt.conf.d/30off.conf", off)], false),
            (vec![nested, ("/etc/apt/apt.conf.d/30off.dpkg-old", off)], true),
            (vec![nested, ("/etc/apt/apt.conf", off)], false),
            (vec![("/etc/apt/apt.conf.d/20auto-upgrades", comment)], false),
            (vec![], false),
        ] {
            let (_root, host) = host(&files);
            program(
                &host,
                "apt-config",
                "echo \"Dir \\\"$PWD\\\";\" >own; APT_CONFIG=own exec /usr/bin/apt-config \"$@\"",
            );
            assert_eq!(unattended(&host), None, "unattended-upgrades is not installed");
            host.write_system_file("/usr/bin/unattended-upgrade", "").expect("a file");
            assert_eq!(unattended(&host).is_some(), on, "{files:?}");
        }
    }
}
