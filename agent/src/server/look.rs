//! `skep-agent look`: reports the host's state and does nothing else. It is a command of the limited login of
//! `skep serve`, so it takes no request: each line of its input asks for one report, whatever the line says.

use std::io::{self, BufReader, Read};
use std::path::Path;

use super::{Streams, lock};
use crate::facts::Facts;
use crate::host::Host;
use crate::marks::{ABSENT, ENGINE_RESTARTED};
use crate::resource::{self, Key};
use crate::wire::{Answer, Reply, frame};

/// Says hello, and answers each line with an [`Answer::Survey`] until the input ends.
pub(super) fn look() -> io::Result<()> {
    let mut streams = Streams::greet()?;
    for byte in BufReader::new(streams.input).bytes() {
        if byte? == b'\n' {
            let keys = [
                Key::Unit("docker.service".to_owned()),
                Key::File(ENGINE_RESTARTED.into()),
                Key::File(ABSENT.into()),
            ];
            let observed = keys.iter().cloned().zip(resource::observe(&keys, &Host::real())).collect();
            let body = Answer::Survey { facts: Box::new(facts()), observed };
            frame::write(&mut streams.output, &Reply { id: 0, body })?;
        }
    }
    Ok(())
}

/// The facts of this host that a status needs. They contain no secret.
pub fn facts() -> Facts {
    let host = Host::real().look();
    let mut facts = Facts::read(&host, None).with_usage(&host, lock::run(Path::new(lock::PATH)));
    // The user may have written a password into the options of a mount.
    facts.own_mounts.dropin = None;
    for unit in &mut facts.own_mounts.units {
        unit.text = unit.text.lines().find(|line| line.starts_with("What=")).unwrap_or_default().to_owned();
    }
    facts
}
