//! Hardware addresses of hosts on the same link.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};

/// Reads the kernel's table of IPv4 neighbours. It contains all hosts that this computer has just talked to.
pub(super) async fn read() -> HashMap<IpAddr, String> {
    if cfg!(target_os = "linux") {
        return parse(&std::fs::read_to_string("/proc/net/arp").unwrap_or_default());
    }
    let listed = tokio::process::Command::new("/usr/sbin/arp").arg("-an").output().await;
    listed.map(|listed| parse_macos(&String::from_utf8_lossy(&listed.stdout))).unwrap_or_default()
}

/// Reads lines of arp(8): `? (ADDRESS) at MAC on DEVICE`. The bytes of the hardware address have no leading zeros.
fn parse_macos(table: &str) -> HashMap<IpAddr, String> {
    let entry = |line: &str| {
        let [_, address, _, mac, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        let address = address.trim_matches(['(', ')']).parse::<Ipv4Addr>().ok()?;
        let padded = |byte| u8::from_str_radix(byte, 16).ok().map(|byte| format!("{byte:02x}"));
        let bytes: Vec<_> = mac.split(':').map(padded).collect::<Option<_>>()?;
        (bytes.len() == 6).then(|| (address.into(), bytes.join(":")))
    };
    table.lines().filter_map(entry).collect()
}

/// Reads lines as in proc_net(5): address, type, flags, hardware address, mask, device. The hardware address is zero if
/// the host did not answer.
fn parse(table: &str) -> HashMap<IpAddr, String> {
    let entry = |line: &str| {
        let fields: Vec<_> = line.split_whitespace().collect();
        let address = fields.first()?.parse::<Ipv4Addr>().ok()?;
        let mac = fields.get(3).filter(|mac| mac.len() == 17 && **mac != "00:00:00:00:00:00")?;
        Some((address.into(), (*mac).to_owned()))
    };
    table.lines().filter_map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_from_macos_get_their_leading_zeros() {
        let table = parse_macos(
            "? (192.168.2.7) at dc:a6:32:1:0:b on en0 ifscope [ethernet]\n\
             ? (192.168.2.8) at (incomplete) on en0 ifscope [ethernet]\n\
             ? (192.168.2.9) at dc:a6 on en0\n\
             broken\n",
        );
        assert_eq!(table, HashMap::from([("192.168.2.7".parse().unwrap(), "dc:a6:32:01:00:0b".to_owned())]));
    }

    #[test]
    fn neighbours_that_answered_are_listed() {
        let table = parse(
            "IP address       HW type     Flags       HW address            Mask     Device\n\
             192.168.2.7      0x1         0x2         dc:a6:32:01:02:03     *        eth0\n\
             192.168.2.8      0x1         0x0         00:00:00:00:00:00     *        eth0\n\
             broken\n",
        );
        assert_eq!(table, HashMap::from([("192.168.2.7".parse().unwrap(), "dc:a6:32:01:02:03".to_owned())]));
    }
}
