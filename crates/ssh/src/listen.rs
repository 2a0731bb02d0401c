//! A port on the host whose connections arrive on this computer, as with `ssh -R`.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use russh::client::Msg;
use russh::{Channel, ChannelMsg};
use skep_agent::host::locked;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::mpsc;

use super::Session;

const LOOPBACK: &str = "127.0.0.1";

/// How many bytes wait between a connection and its channel, in each direction.
const BUFFER: usize = 128 << 10;

/// How many packets of a client may wait for their reader. Requests are small, and apt sends ten ahead.
const WAITING_PACKETS: usize = 64;

/// The ports that this side has asked for, each with the receiver of its connections.
#[derive(Debug, Clone, Default)]
pub(super) struct Ports(Arc<Mutex<BTreeMap<u32, mpsc::UnboundedSender<DuplexStream>>>>);

impl Session {
    /// Lets the host listen on a free port of its loopback address. Returns the port and its connections, or None if sshd
    /// refuses.
    pub async fn listen(&self) -> Option<(u16, mpsc::UnboundedReceiver<DuplexStream>)> {
        let port = self.handle.tcpip_forward(LOOPBACK, 0).await.ok()?;
        let (sender, connections) = mpsc::unbounded_channel();
        locked(&self.seen.ports().0).insert(port, sender);
        Some((port.try_into().ok()?, connections))
    }

    /// Frees a port of [`listen`](Self::listen).
    pub async fn stop_listening(&self, port: u16) {
        locked(&self.seen.ports().0).remove(&port.into());
        let _ = self.handle.cancel_tcpip_forward(LOOPBACK, port.into()).await;
    }
}

impl Ports {
    /// Who takes a connection to `port` from the address `origin`. With `GatewayPorts yes`, sshd listens on all
    /// addresses, whatever it was asked for. So connections of other machines are refused here.
    pub(super) fn receiver(&self, port: u32, origin: &str) -> Option<mpsc::UnboundedSender<DuplexStream>> {
        let is_local = origin.parse::<IpAddr>().is_ok_and(|origin| origin.to_canonical().is_loopback());
        locked(&self.0).get(&port).filter(|_| is_local).cloned()
    }
}

/// The channel as a stream. The channel is always read, for the reason in [`super::pump`].
pub(super) fn stream_of(channel: Channel<Msg>) -> DuplexStream {
    let (stream, own_end) = tokio::io::duplex(BUFFER);
    let (mut answers, mut requests) = tokio::io::split(own_end);
    let (mut read, write) = channel.split();
    let (packets, mut waiting) = mpsc::channel(WAITING_PACKETS);
    tokio::spawn(async move {
        let drain = async move {
            loop {
                match read.wait().await {
                    Some(ChannelMsg::Data { data }) => {
                        if packets.try_send(data).is_err() {
                            return;
                        }
                    }
                    Some(ChannelMsg::Eof | ChannelMsg::Close) | None => return,
                    Some(_) => {}
                }
            }
        };
        let deliver = async {
            while let Some(packet) = waiting.recv().await {
                // If the reader is gone, its last answer must still be sent.
                let _ = requests.write_all(&packet).await;
            }
        };
        let send = async {
            let mut piece = vec![0; BUFFER];
            while let length @ 1.. = answers.read(&mut piece).await? {
                write.data_bytes(piece[..length].to_vec()).await.map_err(io::Error::other)?;
            }
            io::Result::Ok(())
        };
        tokio::select! {
            () = drain => {}
            () = deliver => {}
            _ = send => {}
        }
        let _ = write.eof().await;
        let _ = write.close().await;
    });
    stream
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_itself_reaches_a_port_that_was_asked_for() {
        let ports = Ports::default();
        locked(&ports.0).insert(4000, mpsc::unbounded_channel().0);
        for (port, origin, is_taken) in [
            (4000, "127.0.0.1", true),
            (4000, "::ffff:127.0.0.1", true),
            (4000, "192.168.2.9", false),
            (4000, "", false),
            (4001, "127.0.0.1", false),
        ] {
            assert_eq!(ports.receiver(port, origin).is_some(), is_taken, "{origin} to {port}");
        }
    }
}
