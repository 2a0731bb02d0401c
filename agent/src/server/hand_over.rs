//! `skep-agent hand-over VERB ADDRESS`: runs the script with which a node hands a floating address over.

use std::io::{self, Write};
use std::net::Ipv4Addr;

use super::Streams;
use crate::host::Host;

/// The script, which describes the verbs.
pub const SCRIPT: &str = "/etc/skep-floating/hand-over.sh";

/// Prints whether the script has succeeded.
pub(super) fn run(verb: &str, address: Ipv4Addr) -> io::Result<()> {
    let mut streams = Streams::greet()?;
    let output = Host::real().run("bash", &[SCRIPT, verb, &address.to_string()]);
    write!(streams.output, "{}", output.is_ok_and(|output| output.success()))
}
