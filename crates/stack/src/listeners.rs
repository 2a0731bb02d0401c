//! The ports of the programs on a node. A published port takes them away, or fails to get them.

use std::collections::BTreeSet;

/// Prints the ports of a node with their programs.
pub const SCRIPT: &str = "ss -Hltunp 2>/dev/null || true";

/// A port that a program has.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listener {
    /// Such as `53/udp`.
    pub port: String,
    /// The name of the program. `sshd` for each SSH server.
    pub program: String,
    /// Whether only the node itself can reach it.
    pub is_local: bool,
}

/// Reads the output of [`SCRIPT`]. Leaves out the ports of containers, which a deploy may give up.
pub fn read(printed: &str) -> BTreeSet<Listener> {
    let one = |line: &str| {
        let mut words = line.split_whitespace();
        let protocol = words.next().filter(|protocol| ["tcp", "udp"].contains(protocol))?;
        let (address, port) = words.nth(3)?.rsplit_once(':')?;
        let programs: Vec<_> = line.split('"').skip(1).step_by(2).collect();
        let is_ssh = programs.iter().any(|program| ["sshd", "dropbear"].contains(program));
        let program = if is_ssh { "sshd" } else { programs.first().unwrap_or(&"the kernel") };
        let is_local = address.starts_with("127.") || address == "[::1]";
        (!["dockerd", "docker-proxy"].contains(&program)).then(|| Listener {
            port: format!("{port}/{protocol}"),
            program: program.to_owned(),
            is_local,
        })
    };
    printed.lines().filter_map(one).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn programs_are_found_by_their_ports() {
        let printed = r#"tcp LISTEN 0 128 [::]:2222 [::]:* users:(("systemd",pid=1,fd=9),("sshd",pid=7,fd=4))
udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=9,fd=3))
tcp LISTEN 0 4096 *:80 *:* users:(("dockerd",pid=8,fd=3))"#;
        let found = super::read(printed);
        let found: Vec<_> = found.iter().map(|one| (&*one.port, &*one.program, one.is_local)).collect();
        assert_eq!(found, [("2222/tcp", "sshd", false), ("53/udp", "systemd-resolve", true)]);
    }
}
