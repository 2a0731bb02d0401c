//! Keeps dhcpcd away from the interfaces of containers. It gives each a link-local address and a default route
//! (raspberrypi/linux#4092).

use super::matching::fits_pattern;
use crate::host::{Host, systemd, text};

pub(super) const FILE: &str = "/etc/dhcpcd.conf";

const NOTE: &str = "# Written by skep. dhcpcd leaves the interfaces of containers to Docker.";

/// Whether dhcpcd runs for all interfaces. ifupdown starts it for single ones, without this unit.
pub(super) fn takes_containers(host: &Host) -> bool {
    systemd::has_processes(host, "dhcpcd.service") && applies_to(&text(host, FILE), "veth0123abc")
}

/// Whether skep has added its lines to this text.
pub(super) fn has_own_lines(text: &str) -> bool {
    text.lines().any(|line| line == NOTE)
}

/// The lines come first, because later ones may belong to a single interface.
pub(super) fn with_own_lines(text: &str) -> String {
    format!("{NOTE}\ndenyinterfaces {}\n{text}", super::INTERFACES)
}

fn applies_to(settings: &str, interface: &str) -> bool {
    let patterns = |key: &'static str| {
        let values =
            settings.lines().filter_map(move |line| line.split('#').next()?.trim().strip_prefix(key));
        values.flat_map(|value| value.split([' ', '\t', ','])).filter(|pattern| !pattern.is_empty())
    };
    let fits = |pattern: &str| fits_pattern(pattern.as_bytes(), interface.as_bytes());
    let is_allowed = patterns("allowinterfaces").next().is_none() || patterns("allowinterfaces").any(fits);
    is_allowed && !patterns("denyinterfaces").any(fits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_lists_of_interfaces_count() {
        for (settings, applies) in [
            ("hostname\n#denyinterfaces veth*\n", true),
            ("denyinterfaces wlan0,veth*\n", false),
            ("allowinterfaces eth0 wlan0\n", false),
            ("allowinterfaces *\n", true),
            (&with_own_lines("interface eth0\n"), false),
        ] {
            assert_eq!(applies_to(settings, "veth0123abc"), applies, "{settings}");
        }
        assert!(applies_to(&with_own_lines(""), "eth0"));
    }
}
