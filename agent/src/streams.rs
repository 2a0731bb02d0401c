//! Reserves the standard streams for the protocol.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;

use nix::unistd::{dup2_stdin, dup2_stdout};

use crate::wire;

/// Both directions of the connection to the controller. Afterwards, the process's standard input and output are
/// `/dev/null`, so that nothing printed by a child process or by mistake gets between the frames.
#[derive(Debug)]
pub struct Streams {
    /// From the controller.
    pub input: File,
    /// To the controller.
    pub output: File,
}

impl Streams {
    /// Takes over standard input and output.
    ///
    /// # Errors
    /// Fails if the system refuses a file descriptor.
    pub fn take() -> io::Result<Self> {
        // Child processes do not get cloned descriptors.
        let input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
        let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        let null = File::options().read(true).write(true).open("/dev/null")?;
        dup2_stdin(&null)?;
        dup2_stdout(&null)?;
        Ok(Self { input, output })
    }

    /// Takes over standard input and output, and sends the hello line.
    pub(crate) fn greet() -> io::Result<Self> {
        let mut streams = Self::take()?;
        streams.hello()?;
        Ok(streams)
    }

    /// Sends the hello line, which names the agent's version.
    ///
    /// # Errors
    /// Fails if the stream does.
    pub fn hello(&mut self) -> io::Result<()> {
        // Written in one piece: each write is a packet, and wakes every process on the way.
        self.output.write_all(format!("{}\n", wire::hello()).as_bytes())
    }
}
