//! Keeps services away from the ports of sshd. A published port takes all new connections, so every login would fail.

use std::collections::BTreeSet;

use serde_json::Value;

/// Prints the TCP ports of a node with their programs.
pub const SCRIPT: &str = "ss -Hltnp 2>/dev/null || true";

/// The ports of sshd in the output of [`SCRIPT`], without those for the host itself, such as forwarded ones.
pub fn of_sshd(printed: &str) -> BTreeSet<u64> {
    let lines = printed.lines().filter(|line| line.contains("(\"sshd\",") || line.contains("(\"dropbear\","));
    let addresses = lines.filter_map(|line| line.split_whitespace().nth(3)?.rsplit_once(':'));
    let outer = addresses.filter(|(address, _)| !address.starts_with("127.") && *address != "[::1]");
    outer.filter_map(|(_, port)| port.parse().ok()).collect()
}

/// The TCP ports that a service publishes.
pub fn published(spec: &Value) -> impl Iterator<Item = u64> {
    let ports = spec["EndpointSpec"]["Ports"].as_array().into_iter().flatten();
    let tcp = ports.filter(|port| port["Protocol"].as_str().is_none_or(|protocol| protocol == "tcp"));
    tcp.filter_map(|port| port["PublishedPort"].as_u64())
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_outer_ports_of_sshd_count() {
        let printed = r#"LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=7,fd=3))
LISTEN 0 128 [::]:2222 [::]:* users:(("systemd",pid=1,fd=9),("sshd",pid=7,fd=4))
LISTEN 0 128 127.0.0.1:6010 0.0.0.0:* users:(("sshd",pid=9,fd=3))
LISTEN 0 4096 *:80 *:* users:(("dockerd",pid=8,fd=3))"#;
        assert_eq!(super::of_sshd(printed), [22, 2222].into());
    }
}
