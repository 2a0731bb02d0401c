//! What a host does with its interfaces besides containers: its own bridges, and its IPv6 routers.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_docker::GatewayBridge;

use super::inspection::network::{Route, read_ipv6_defaults};
use super::read::{names_in, value};
use crate::host::{Host, text};
use crate::resource::daemon;
use crate::resource::iptables::Backend;

/// What an engine can break on the interfaces of its host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Links {
    /// The bridges that are not Docker's, such as those of virtual machines.
    pub bridges: Vec<Bridge>,
    /// The default routes of IPv6.
    pub ipv6_defaults: Vec<Route>,
    /// Whether the kernel has IPv6, and does not forward it.
    pub is_ipv6_host: bool,
    /// The interfaces whose IPv6 default route ends as soon as the kernel forwards IPv6, because `accept_ra` is 1.
    pub advertised_to: Vec<String>,
    /// The VXLAN interfaces that do not share their port with those of overlay networks, each with that port.
    pub exclusive_vxlans: Vec<(String, u16)>,
    /// The backend of iptables that drops all that containers send, while an engine writes its rules elsewhere.
    pub dropping_backend: Option<Backend>,
}

/// A bridge that is not Docker's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bridge {
    /// The name of its interface.
    pub name: String,
    /// What happens to packets between its ports.
    pub forwarding: Forwarding,
}

/// What the chain `FORWARD` does with the packets between the ports of a bridge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Forwarding {
    /// It accepts them, or does not see them.
    Passes,
    /// The rules of this program drop them: `iptables` or `ip6tables`.
    DroppedBy(String),
    /// The rules could not be read.
    Unknown,
}

impl Links {
    pub(super) fn read(host: &Host) -> Self {
        let ipv6_defaults = read_ipv6_defaults(host);
        let setting = |link: &str, name: &str| value(host, &format!("/proc/sys/net/ipv6/conf/{link}/{name}"));
        let is_ipv6_host = setting("all", "forwarding") == "0";
        let mut advertised_to = Vec::from_iter(ipv6_defaults.iter().map(|route| route.link.clone()));
        advertised_to.retain(|link| is_ipv6_host && setting(link, "accept_ra") == "1");
        advertised_to.sort();
        advertised_to.dedup();
        Self {
            bridges: bridges(host),
            ipv6_defaults,
            is_ipv6_host,
            advertised_to,
            exclusive_vxlans: exclusive_vxlans(host),
            dropping_backend: dropping_backend(host),
        }
    }
}

/// Whether Docker has made the bridge with this name. One such as `br-lan` is the user's.
pub fn is_dockers_bridge(name: &str) -> bool {
    let is_id = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    name.starts_with("docker") || name.strip_prefix("br-").is_some_and(is_id)
}

/// Runs no program on a host without bridges of its own.
fn bridges(host: &Host) -> Vec<Bridge> {
    let mut names = names_in(host, "/sys/class/net");
    names.retain(|name| {
        !is_dockers_bridge(name) && host.path(format!("/sys/class/net/{name}/bridge")).is_dir()
    });
    if names.is_empty() {
        return Vec::new();
    }
    let sees_bridges =
        |program: &&str| value(host, &format!("/proc/sys/net/bridge/bridge-nf-call-{program}")) == "1";
    let programs =
        ["iptables", "ip6tables"].into_iter().filter(sees_bridges).filter(|it| host.has_program(it));
    let filters = Vec::from_iter(programs.map(|program| (program, rules(host, program))));
    let forwarding = |name: &str| {
        for (program, rules) in &filters {
            match rules {
                Some(rules) if drops(rules, name) => return Forwarding::DroppedBy((*program).to_owned()),
                Some(_) => {}
                None => return Forwarding::Unknown,
            }
        }
        Forwarding::Passes
    };
    names.into_iter().map(|name| Bridge { forwarding: forwarding(&name), name }).collect()
}

/// Runs no program on a host without VXLAN interfaces. Docker keeps its own in other namespaces.
fn exclusive_vxlans(host: &Host) -> Vec<(String, u16)> {
    let is_vxlan =
        |name: &String| value(host, &format!("/sys/class/net/{name}/uevent")).contains("DEVTYPE=vxlan");
    if !names_in(host, "/sys/class/net").iter().any(is_vxlan) {
        return Vec::new();
    }
    let listed =
        host.run_within(Duration::from_secs(5), "ip", &["-d", "-o", "link", "show", "up", "type", "vxlan"]);
    listed.iter().flat_map(|output| output.stdout.lines()).filter_map(exclusive_vxlan).collect()
}

/// Reads a line of `ip -d -o link`. Interfaces share a socket only if they receive packets in the same way.
fn exclusive_vxlan(line: &str) -> Option<(String, u16)> {
    const OTHER_WAYS: [&str; 4] = ["external", "gbp", "gpe", "remcsumrx"];
    let words = Vec::from_iter(line.split_whitespace());
    let port = words.windows(2).find(|pair| pair[0] == "dstport")?[1].parse().ok()?;
    let name = words.get(1)?.trim_end_matches(':').to_owned();
    words.iter().any(|word| OTHER_WAYS.contains(word)).then_some((name, port))
}

fn dropping_backend(host: &Host) -> Option<Backend> {
    let drops_containers = |backend: &Backend| {
        rules(host, backend.name()).is_some_and(|rules| drops(&rules, GatewayBridge::NAME))
    };
    unused_backends(host).into_iter().find(drops_containers)
}

/// The backends that may have rules, but none of the engine. Runs no program unless the tables of `iptables-legacy` exist.
fn unused_backends(host: &Host) -> Vec<Backend> {
    let has_legacy = value(host, "/proc/net/ip_tables_names").lines().any(|table| table == "filter");
    let options = serde_json::from_str(&text(host, daemon::FILE)).unwrap_or_default();
    if daemon::swarm::has_nftables(&options) {
        return [Backend::Nft].into_iter().chain(has_legacy.then_some(Backend::Legacy)).collect();
    }
    if !has_legacy {
        return Vec::new();
    }
    match host.run_within(Duration::from_secs(5), "iptables", &["--version"]) {
        Ok(version) if version.stdout.contains("nf_tables") => vec![Backend::Legacy],
        Ok(_) => vec![Backend::Nft],
        Err(_) => Vec::new(),
    }
}

fn rules(host: &Host, program: &str) -> Option<String> {
    let output = host.run_within(Duration::from_secs(5), program, &["-w", "-S"]).ok()?;
    output.success().then_some(output.stdout)
}

/// Whether `FORWARD` drops in the end, and no rule may accept what a bridge forwards. `rules` is the output of `iptables -S`.
fn drops(rules: &str, bridge: &str) -> bool {
    let fits = |pattern: &str| {
        pattern.strip_suffix('+').map_or(pattern == bridge, |start| bridge.starts_with(start))
    };
    let accepts = |rule: &str| {
        let words = Vec::from_iter(rule.split(' '));
        let ["-A", chain, conditions @ .., "-j", "ACCEPT"] = &words[..] else { return false };
        let is_for_host =
            ["input", "output", "_inp", "_out"].iter().any(|end| chain.to_lowercase().ends_with(end));
        let names_bridge = conditions.array_windows().any(|[flag, name]| *flag == "-i" && fits(name));
        let is_for_all = *chain == "FORWARD" && conditions.is_empty();
        let is_by_source = conditions.contains(&"-s") && !conditions.contains(&"-i");
        !is_for_host
            && (names_bridge || is_for_all || is_by_source || conditions.contains(&"--physdev-is-bridged"))
    };
    let drops_all = |line: &str| {
        ["-P FORWARD DROP", "-A FORWARD -j DROP"].contains(&line) || line.starts_with("-A FORWARD -j REJECT")
    };
    rules.lines().any(drops_all) && !rules.lines().any(accepts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::{host, program};

    #[test]
    fn a_policy_drops_unless_a_rule_accepts_the_bridge() {
        assert!(!drops("-P FORWARD ACCEPT\n", "br0"));
        assert!(drops(
            "-P FORWARD ACCEPT\n-A FORWARD -j REJECT --reject-with icmp-port-unreachable\n",
            "br0"
        ));
        for (rule, is_dropped) in [
            ("-A FORWARD -i docker0 ! -o docker0 -j ACCEPT", true),
            ("-A INPUT -i br0 -j ACCEPT", true),
            ("-A DOCKER-USER -i br0 -o br0 -j ACCEPT", false),
            ("-A FORWARD -i br+ -j ACCEPT", false),
            ("-A ufw-before-forward -m physdev --physdev-is-bridged -j ACCEPT", false),
            ("-A FORWARD -j ACCEPT", false),
            ("-A FORWARD -s 10.192.0.0/16 -j ACCEPT", false),
        ] {
            assert_eq!(drops(&format!("-P FORWARD DROP\n{rule}\n"), "br0"), is_dropped, "{rule}");
        }
    }

    #[test]
    fn an_engine_with_nftables_does_not_open_the_chain_of_iptables() {
        for (options, dropping) in [("{}", None), (r#"{"firewall-backend": "nftables"}"#, Some(Backend::Nft))]
        {
            let (_root, host) = host(&[(daemon::FILE, options)]);
            program(&host, "iptables-nft", "echo -P FORWARD DROP");
            assert_eq!(dropping_backend(&host), dropping, "{options}");
        }
    }

    #[test]
    fn only_bridges_of_others_are_listed() {
        let folders = ["br0/bridge", "docker0/bridge", "br-0123456789ab/bridge", "eth0"];
        let files = folders.map(|folder| format!("/sys/class/net/{folder}/file"));
        let (_root, host) = host(&files.each_ref().map(|file| (file.as_str(), "")));
        assert_eq!(bridges(&host), [Bridge { name: "br0".to_owned(), forwarding: Forwarding::Passes }]);
    }

    #[test]
    fn only_a_vxlan_interface_of_another_kind_keeps_its_port() {
        let line = |kind| {
            format!("7: vx0: <BROADCAST,UP> mtu 1500 \\    vxlan {kind} srcport 0 0 dstport 4789 ttl auto")
        };
        assert_eq!(exclusive_vxlan(&line("external id 0")), Some(("vx0".to_owned(), 4789)));
        assert_eq!(exclusive_vxlan(&line("id 42")), None);
    }
}
