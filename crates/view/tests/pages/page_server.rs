//! The server of the live page on loopback, with a test in the place of the loop that looks at the cluster.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use jiff::Timestamp;
use skep_view::report::Overview;
use skep_view::web::{self, Access, Feed, LogRequest};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, watch};

/// Only a test that fails waits so long.
const PATIENCE: Duration = Duration::from_secs(180);

pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    socket: TcpListener,
    runtime: Runtime,
    overviews: watch::Sender<Option<Arc<Overview>>>,
    viewers: watch::Receiver<usize>,
    logs: mpsc::Receiver<LogRequest>,
}

impl Server {
    pub(crate) fn start(access: Access) -> Self {
        Self::on(TcpListener::bind("127.0.0.1:0").unwrap(), access)
    }

    pub(crate) fn on(socket: TcpListener, access: Access) -> Self {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let (overviews, viewers, logs) = (watch::channel(None), watch::channel(0), mpsc::channel(4));
        let feed = Feed { overviews: overviews.1, viewers: viewers.0, logs: logs.0 };
        let copy = socket.try_clone().unwrap();
        copy.set_nonblocking(true).unwrap();
        runtime.spawn(async {
            let socket = tokio::net::TcpListener::from_std(copy).unwrap();
            web::serve_with_metrics(socket, access, feed, watch::channel(None).1).await
        });
        let address = socket.local_addr().unwrap();
        Self { address, socket, runtime, overviews: overviews.0, viewers: viewers.1, logs: logs.1 }
    }

    /// Ends the server and its connections. The port stays taken, so that no other test gets it.
    pub(crate) fn stop(self) -> TcpListener {
        self.socket
    }

    /// Shows the result of a look that has just ended.
    pub(crate) fn show(&self, overview: Overview) {
        self.show_old(Overview { at: Timestamp::now(), ..overview });
    }

    pub(crate) fn show_old(&self, overview: Overview) {
        self.overviews.send_replace(Some(Arc::new(overview)));
    }

    #[track_caller]
    pub(crate) fn wait_for_viewers(&mut self, wanted: usize) {
        wait(&self.runtime, async {
            self.viewers.wait_for(|viewers| *viewers == wanted).await.map(drop).unwrap()
        });
    }

    #[track_caller]
    pub(crate) fn log_request(&mut self) -> LogRequest {
        wait(&self.runtime, self.logs.recv()).unwrap()
    }

    #[track_caller]
    pub(crate) fn wait_for_end(&self, request: &LogRequest) {
        wait(&self.runtime, request.lines.closed());
    }

    /// Sends a request. `line` is its method and its path, and each of `headers` ends with a line break.
    pub(crate) fn send(&self, line: &str, headers: &str, body: &str) -> Answer {
        let mut stream = TcpStream::connect(self.address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let (host, length) = (self.address, body.len());
        let request =
            format!("{line} HTTP/1.1\r\nHost: {host}\r\nContent-Length: {length}\r\n{headers}\r\n{body}");
        stream.write_all(request.as_bytes()).unwrap();
        Answer(BufReader::new(stream))
    }
}

#[track_caller]
fn wait<T>(runtime: &Runtime, future: impl Future<Output = T>) -> T {
    runtime.block_on(async { tokio::time::timeout(PATIENCE, future).await }).expect("it happens")
}

pub(crate) struct Answer(BufReader<TcpStream>);

impl Answer {
    /// The head and the body.
    pub(crate) fn whole(mut self) -> String {
        let mut text = String::new();
        self.0.read_to_string(&mut text).unwrap();
        text
    }

    /// Reads up to the next line that begins with `start`, and returns the rest of that line.
    pub(crate) fn after(&mut self, start: &str) -> String {
        let mut lines = (&mut self.0).lines().map(Result::unwrap);
        lines.find_map(|line| line.strip_prefix(start).map(str::to_owned)).expect(start)
    }
}

/// A proxy that serves the page at `/status`, and has a login of its own at `/sign-in`.
pub(crate) struct Proxy {
    pub(crate) address: SocketAddr,
    has_login_ended: Arc<AtomicBool>,
}

impl Proxy {
    pub(crate) fn start(server: SocketAddr) -> Self {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = Self { address: socket.local_addr().unwrap(), has_login_ended: Arc::default() };
        let has_ended = Arc::clone(&proxy.has_login_ended);
        thread::spawn(move || {
            for client in socket.incoming().flatten() {
                let has_ended = Arc::clone(&has_ended);
                thread::spawn(move || pass_on(client, server, &has_ended));
            }
        });
        proxy
    }

    pub(crate) fn end_login(&self) {
        self.has_login_ended.store(true, Ordering::SeqCst);
    }
}

fn pass_on(mut client: TcpStream, server: SocketAddr, has_login_ended: &AtomicBool) -> io::Result<()> {
    let (mut request, mut line) = (BufReader::new(client.try_clone()?), String::new());
    request.read_line(&mut line)?;
    let is_for_page = line.contains(" /status");
    if is_for_page && !has_login_ended.load(Ordering::SeqCst) {
        let mut server = TcpStream::connect(server)?;
        write!(server, "{}X-Forwarded-Proto: http\r\n", line.replacen(" /status", " /", 1))?;
        let mut copy = server.try_clone()?;
        thread::spawn(move || io::copy(&mut request, &mut copy));
        let _ = io::copy(&mut server, &mut client);
        return client.shutdown(Shutdown::Write);
    }
    let status = if is_for_page { "302 Found\r\nLocation: /sign-in" } else { "200 OK" };
    write!(
        client,
        "HTTP/1.1 {status}\r\nContent-Type: text/html\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
    )?;
    io::copy(&mut request, &mut io::sink()).map(drop)
}
