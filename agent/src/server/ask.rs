//! `skep-agent ask QUESTION…`: single questions that are too rare or too slow for each survey. The answer is one line,
//! which is empty for "no" and "not known".

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

use skep_wait::Wait;

use super::Streams;
use crate::host::engine_data::containerd_root;
use crate::host::space::Space;
use crate::host::{Host, text};

/// `owner ADDRESS`: the hardware address of the machine that has this address.
pub const OWNER: &str = "ask owner";
/// `answers ADDRESS PORT [NAME]`: whether a service answers, by the check that keepalived runs.
pub const ANSWERS: &str = "ask answers";
/// The free bytes for images. The input is the engine's data directory.
pub const FREE: &str = "ask free";
/// The same for an engine with containerd's image store.
pub const FREE_IN_CONTAINERD: &str = "ask free containerd";

/// The script that says whether a service answers, for bash.
pub const CHECK: &str = include_str!("answers.sh");

pub(super) fn run(words: &[&str]) -> io::Result<()> {
    let (mut streams, mut input, host) = (Streams::greet()?, String::new(), Host::real());
    (&mut streams.input).take(4096).read_to_string(&mut input)?;
    let answer = match *words {
        ["owner", address] => owner(&host, address.parse().map_err(io::Error::other)?),
        ["answers", ref arguments @ ..] => {
            let all = [&["-c", CHECK, "answers"], arguments].concat();
            let output = host.run_within(Duration::from_secs(2), "bash", &all);
            output.is_ok_and(|output| output.success()).then(|| "yes".to_owned())
        }
        ["free"] => free(Path::new(&input)),
        ["free", "containerd"] => free(&content_store(&host).unwrap_or_else(|| input.into())),
        _ => return Err(io::Error::other("unknown question")),
    };
    writeln!(streams.output, "{}", answer.unwrap_or_default())
}

/// Even a machine that drops all packets answers by ARP.
fn owner(host: &Host, address: Ipv4Addr) -> Option<String> {
    host.run("ip", &["neighbour", "flush", "to", &address.to_string()]).ok()?;
    UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?.send_to(b"\n", (address, 9)).ok()?;
    let wait = Wait::new("an answer by ARP", Duration::from_millis(1600));
    while wait.goes_on_blocking() {
        if let Some(owner) = neighbour(&text(host, "/proc/net/arp"), address) {
            return Some(owner);
        }
    }
    None
}

/// An entry without flags has had no answer.
fn neighbour(table: &str, address: Ipv4Addr) -> Option<String> {
    table.lines().find_map(|line| match Vec::from_iter(line.split_whitespace())[..] {
        [ip, _, flags, mac, ..] if ip.parse() == Ok(address) && flags != "0x0" => Some(mac.to_owned()),
        _ => None,
    })
}

/// None if the engine runs a containerd of its own, which keeps the images in the engine's folder.
fn content_store(host: &Host) -> Option<PathBuf> {
    Some(containerd_root(host).join("io.containerd.content.v1.content")).filter(|store| store.is_dir())
}

fn free(folder: &Path) -> Option<String> {
    Some(Space::of(folder).ok()?.available.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_entry_with_an_answer_has_an_owner() {
        let table = "IP address       HW type     Flags       HW address            Mask     Device\n\
                     192.168.2.5      0x1         0x0         02:00:00:00:00:05     *        end0\n\
                     192.168.2.50     0x1         0x2         02:00:00:00:00:32     *        end0\n";
        let of = |last| neighbour(table, Ipv4Addr::new(192, 168, 2, last));
        assert_eq!([of(5), of(50), of(6)], [None, Some("02:00:00:00:00:32".to_owned()), None]);
    }
}
