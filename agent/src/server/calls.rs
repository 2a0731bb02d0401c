//! Answers each kind of [`Call`].

use std::io::{self, Write};

use super::{Streams, data, release};
use crate::backup::{lost, old_copies, saved_projects, stored};
use crate::call::Call;
use crate::host::{Fault, Host};

/// Answers the call that has these arguments. Returns None for other arguments.
pub(super) fn run(command: &str) -> Option<io::Result<()>> {
    Some(match command {
        data::Question::COMMAND => respond::<data::Question>(),
        release::OldShare::COMMAND => respond::<release::OldShare>(),
        lost::Question::COMMAND => respond::<lost::Question>(),
        old_copies::Request::COMMAND => respond::<old_copies::Request>(),
        saved_projects::Question::COMMAND => respond::<saved_projects::Question>(),
        stored::Question::COMMAND => respond::<stored::Question>(),
        _ => return None,
    })
}

fn respond<C: Call>() -> io::Result<()> {
    let mut streams = Streams::greet()?;
    let call: C = serde_json::from_slice(io::read_to_string(streams.input)?.as_bytes())?;
    let answer = call.answer(&Host::real()).map_err(with_help)?;
    streams.output.write_all(&serde_json::to_vec(&answer)?)
}

/// `skep` shows what a failed agent has printed.
fn with_help(fault: Fault) -> io::Error {
    let help = fault.help.as_ref().map(|help| format!("; {help}")).unwrap_or_default();
    io::Error::other(format!("{fault}{help}"))
}
