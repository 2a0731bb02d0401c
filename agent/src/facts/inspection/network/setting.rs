//! What sysctl files say about forwarding.

use std::fs;

use serde::{Deserialize, Serialize};

use crate::facts::read::drop_ins;
use crate::host::Host;

/// A line of a sysctl file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setting {
    /// The file.
    pub file: String,
    /// The line number, from 1.
    pub line: usize,
    /// Its value.
    pub value: String,
}

/// The directories of sysctl.d(5). A file hides files of the same name in later directories.
const PLACES: [&str; 4] = ["/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d"];

/// The lines about `net.ipv4.ip_forward`, in the order of sysctl(8): files by name, and `/etc/sysctl.conf` at the end. On
/// Debian 12, `/etc/sysctl.d` has a link to that file, through which systemd reads it, too.
pub(super) fn read(host: &Host) -> Vec<Setting> {
    let files = drop_ins(host, &PLACES.map(str::to_owned)).chain(["/etc/sysctl.conf".to_owned()]);
    files.flat_map(|file| lines(host, &file)).collect()
}

fn lines(host: &Host, file: &str) -> Vec<Setting> {
    let text = fs::read_to_string(host.path(file)).unwrap_or_default();
    let setting = |(place, line): (usize, &str)| {
        let (key, value) = line.trim_start_matches(['-', ' ', '\t']).split_once('=')?;
        let is_forwarding = matches!(
            key.trim().replace('/', ".").as_str(),
            "net.ipv4.ip_forward" | "net.ipv4.conf.all.forwarding"
        );
        is_forwarding.then(|| Setting {
            file: file.to_owned(),
            line: place + 1,
            value: value.trim().to_owned(),
        })
    };
    text.lines().enumerate().filter_map(setting).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    #[test]
    fn settings_in_the_order_in_which_they_are_read() {
        let (_root, host) = host(&[
            ("/etc/sysctl.conf", "#net.ipv4.ip_forward=1\nnet.ipv4.ip_forward = 0\n"),
            ("/etc/sysctl.d/60-skep-net.ipv4.ip_forward.conf", "# skep\nnet.ipv4.ip_forward = 1\n"),
            ("/etc/sysctl.d/10-vpn.conf", "-net/ipv4/ip_forward=1\nnet.ipv4.ip_forward_use_pmtu=1\n"),
            ("/usr/lib/sysctl.d/10-vpn.conf", "net.ipv4.ip_forward=0\n"),
            ("/etc/sysctl.d/99-sysctl.conf", "net.ipv4.ip_forward = 0\n"),
            ("/etc/sysctl.d/README", "net.ipv4.ip_forward = 0\n"),
        ]);
        let told: Vec<_> = read(&host)
            .into_iter()
            .map(|setting| format!("{}:{} {}", setting.file, setting.line, setting.value))
            .collect();
        assert_eq!(
            told,
            [
                "/etc/sysctl.d/10-vpn.conf:1 1",
                "/etc/sysctl.d/60-skep-net.ipv4.ip_forward.conf:2 1",
                "/etc/sysctl.d/99-sysctl.conf:1 0",
                "/etc/sysctl.conf:2 0"
            ]
        );
    }
}
