//! Lets programs on a host connect to this computer, through the connection that exists.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use skep_engine::Stream;
use skep_ssh::Route;
use tokio::io::AsyncWriteExt;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::link::Link;
use super::remote::Channel;
use super::script::Program;
use super::session::HostSession;

/// How many connections of one host are served at once. apt and engines use fewer than ten.
const CONNECTIONS: usize = 64;

/// How many bytes are sent to measure the way to a host, and how long they may take.
const PROBE: usize = 1 << 20;
const PROBE_LIMIT: Duration = Duration::from_secs(1);

/// A port on the loopback address of a host, and the connections to it.
pub struct Listening {
    /// The port.
    pub port: u16,
    /// The connections.
    pub connections: BoxStream<'static, Box<dyn Stream>>,
}

/// A port of a host that this computer serves until it is closed or dropped.
pub(crate) struct Tunnel {
    pub(crate) port: u16,
    link: Arc<Link>,
    _server: JoinSet<()>,
}

impl Tunnel {
    /// Frees the port on the host.
    pub(crate) async fn close(self) {
        if self.link.end().is_none() {
            self.link.launcher.remote.stop_listening(self.port).await;
        }
    }
}

impl HostSession {
    /// Opens a port on the host, and runs `serve` for each connection. None if the host does not allow that.
    pub(crate) async fn tunnel<F: Future<Output = ()> + Send + 'static>(
        &self,
        serve: impl Fn(Box<dyn Stream>) -> F + Send + 'static,
    ) -> Option<Tunnel> {
        let link = self.shared.link();
        let Listening { port, mut connections } = link.launcher.remote.listen().await?;
        let mut server = JoinSet::new();
        server.spawn(async move {
            let mut open = JoinSet::new();
            while let Some(connection) = connections.next().await {
                while open.try_join_next().is_some() {}
                if open.len() < CONNECTIONS {
                    open.spawn(serve(connection));
                }
            }
        });
        Some(Tunnel { port, link, _server: server })
    }

    /// The same text for all hosts that this computer reaches in the same way.
    pub(crate) fn route(&self) -> String {
        match self.shared.target.get().map(|target| &target.route) {
            None => "local".to_owned(),
            Some(Route::Direct) => "direct".to_owned(),
            Some(Route::Jump(jump)) => format!("jump {}", jump.host),
            Some(Route::Command(_)) => "command".to_owned(),
        }
    }

    /// Whether the connection has no jump host and no proxy.
    pub fn is_direct(&self) -> bool {
        self.shared.target.get().is_some_and(|target| matches!(target.route, Route::Direct))
    }

    /// How many bytes a second this computer can send to the host. 0 if it is too slow to measure.
    pub(crate) async fn speed(&self) -> u64 {
        let link = self.shared.link();
        let Ok(Channel { mut input, output: _output, mut exit }) =
            link.launcher.start(Program::Perl, &mut |_, _| ()).await
        else {
            return 0;
        };
        let program = [b"1 while read DATA, my $part, 65536;\n__END__\n", &vec![0; PROBE][..]].concat();
        let begun = Instant::now();
        let sent = async {
            input.write_all(&program).await.ok()?;
            input.shutdown().await.ok()?;
            exit.wait().await.ok()
        };
        match timeout(PROBE_LIMIT, sent).await {
            Ok(Some(_)) => (PROBE as f64 / begun.elapsed().as_secs_f64()) as u64,
            _ => 0,
        }
    }
}
