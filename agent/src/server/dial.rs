//! `skep-agent dial SOCKET`: a byte relay between the standard streams and a Unix socket.
//!
//! The controller uses the relay to talk to the Docker engine with the agent's privileges. A join token is therefore
//! never in a file, an argument or an environment variable.

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::thread;

use super::Streams;

/// Connects to the socket, sends the hello line and relays until the socket's side ends. If standard input ends, only
/// the direction to the socket ends.
///
/// # Errors
/// Fails if the connection to the socket fails (the hello line is not sent then), or if a stream does.
pub fn dial(socket: &Path) -> io::Result<()> {
    let socket = UnixStream::connect(socket)?;
    let streams = Streams::greet()?;
    let (mut input, mut output) = (streams.input, streams.output);
    let (mut from_socket, mut to_socket) = (socket.try_clone()?, socket);
    // This thread is not joined: once the socket is closed, nothing that still arrives is read.
    thread::spawn(move || {
        let _ = relay(&mut input, &mut to_socket);
        let _ = to_socket.shutdown(Shutdown::Write);
    });
    relay(&mut from_socket, &mut output)
}

/// Copies each piece as it arrives. [`io::copy`] may collect more before it writes, while each side waits for the
/// other.
fn relay(from: &mut impl Read, to: &mut impl Write) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    loop {
        match from.read(&mut buffer) {
            Ok(0) => return Ok(()),
            Ok(read) => to.write_all(&buffer[..read])?,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}
