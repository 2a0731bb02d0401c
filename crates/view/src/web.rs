//! Serves the live page, and decides who may see it.
//!
//! Everything has one address, and differs by its query: the page, `?events` for its stream, `?update` for one update
//! and `?ping`. So the page needs no path of its own, and works below any path of a proxy. Only `/metrics` has one.

mod access;
mod connections;
mod login;
mod server;
mod stream;
mod token;

use std::sync::Arc;

use skep_watch::details::LogLine;

pub use access::{Access, TrustedProxy};
pub use connections::accept;
pub use token::Token;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};

use crate::report::Overview;

/// What connects the page with the loop that looks at the cluster.
#[derive(Debug)]
pub struct Feed {
    /// The result of each look. None until the first one has ended.
    pub overviews: watch::Receiver<Option<Arc<Overview>>>,
    /// The number of open streams. It must begin at 0.
    pub viewers: watch::Sender<usize>,
    /// Gets a request for each log that a viewer opens.
    pub logs: mpsc::Sender<LogRequest>,
}

/// Asks for the last lines of a service, sorted by time, and then for new ones until the receiver is dropped.
#[derive(Debug)]
pub struct LogRequest {
    /// A service of the last overview.
    pub service: String,
    /// An error is a sentence for the viewer, and ends the log.
    pub lines: mpsc::Sender<Result<LogLine, String>>,
}

/// Serves the page, and never returns. `metrics` has the text for `/metrics`, or None until the first check has ended.
pub async fn serve_with_metrics(
    socket: TcpListener,
    access: Access,
    feed: Feed,
    metrics: watch::Receiver<Option<String>>,
) {
    let gate = access::Gate::new(access, socket.local_addr().ok().map(|address| address.ip()));
    let server = Arc::new(server::Server { gate, streams: stream::Streams::new(feed), metrics });
    accept(socket, |stream, from| Arc::clone(&server).converse(stream, from)).await;
}
