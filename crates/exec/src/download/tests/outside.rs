//! A server that fails as the tests say.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use skep_agent::host::locked;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

/// A server outside. It sends the first half of each file at once.
#[derive(Clone)]
pub(super) struct Outside {
    pub(super) url: String,
    state: Arc<Mutex<State>>,
    /// Each second half takes one permit.
    pub(super) halves: Arc<Semaphore>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) files: BTreeMap<String, Vec<u8>>,
    /// Paths that lead to other URLs.
    pub(super) moved: BTreeMap<String, String>,
    /// How many answers break off after the first half.
    pub(super) breaks: usize,
    pub(super) ignores_ranges: bool,
    pub(super) wants_login: bool,
    /// Each as `GET /path`, then ` from BYTE` and ` with login` if it has them.
    pub(super) requests: Vec<String>,
}

impl Outside {
    pub(super) async fn start(halves: usize) -> Self {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", socket.local_addr().unwrap());
        let outside = Self { url, state: Arc::default(), halves: Arc::new(Semaphore::new(halves)) };
        let server = outside.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = socket.accept().await {
                tokio::spawn(server.clone().answer(BufReader::new(stream)));
            }
        });
        outside
    }

    pub(super) fn state(&self) -> std::sync::MutexGuard<'_, State> {
        locked(&self.state)
    }

    pub(super) fn put(&self, path: &str, content: &[u8]) -> String {
        self.state().files.insert(path.to_owned(), content.to_vec());
        format!("{}{path}", self.url)
    }

    async fn answer(self, mut stream: BufReader<tokio::net::TcpStream>) -> std::io::Result<()> {
        let mut head = String::new();
        while stream.read_line(&mut head).await? > 2 {}
        let (head, body, breaks) = self.decide(&head);
        let (first, second) = body.split_at(body.len() / 2);
        let head = format!("HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all(&[head.as_bytes(), first].concat()).await?;
        if !breaks && !second.is_empty() {
            self.halves.acquire().await.unwrap().forget();
            stream.write_all(second).await?;
        }
        Ok(())
    }

    fn decide(&self, head: &str) -> (String, Vec<u8>, bool) {
        let (mut state, request) = (self.state(), head.split_once(" HTTP").unwrap().0);
        let path = request.split_once(' ').unwrap().1;
        let from = head.split_once("range: bytes=").map(|(_, rest)| rest.split_once('-').unwrap().0);
        let has_login = head.contains("authorization: Basic me");
        let from_text = from.map(|from| format!(" from {from}")).unwrap_or_default();
        state.requests.push(format!("{request}{from_text}{}", if has_login { " with login" } else { "" }));
        let breaks = state.breaks > 0;
        state.breaks -= usize::from(breaks);
        let (head, body) = match (state.files.get(path), from.filter(|_| !state.ignores_ranges)) {
            _ if state.wants_login && !has_login => ("401 No\r\nwww-authenticate: Basic".to_owned(), &[][..]),
            _ if state.moved.contains_key(path) => {
                (format!("307 Go\r\nlocation: {}", state.moved[path]), &[][..])
            }
            (Some(file), Some(from)) => ("206 Part".to_owned(), &file[from.parse().unwrap()..]),
            (Some(file), None) => (format!("200 OK\r\nlast-modified: {DATE}"), &file[..]),
            (None, _) => ("404 No".to_owned(), &[][..]),
        };
        (head, body.to_vec(), breaks)
    }
}

pub(super) const DATE: &str = "Sat, 26 Dec 2026 06:00:00 GMT";
