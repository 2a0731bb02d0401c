//! An HTTP server on the loopback that keeps what it gets.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::http::request::Parts;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use skep_inventory::notify::{Address, Target};
use tokio::net::TcpListener;

use super::*;
use crate::notify::Notifier;

pub(super) struct Received {
    pub(super) head: Parts,
    pub(super) body: Bytes,
}

impl Received {
    pub(super) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }
}

#[derive(Default)]
struct Exchange {
    received: Vec<Received>,
    /// The next answers. None cuts the connection. After them, all is accepted.
    answers: VecDeque<Option<Response<Full<Bytes>>>>,
}

pub(super) struct Server {
    /// `127.0.0.1:PORT`.
    pub(super) address: String,
    exchange: Arc<Mutex<Exchange>>,
}

impl Server {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Self { address: listener.local_addr().unwrap().to_string(), exchange: Arc::default() };
        let exchange = server.exchange.clone();
        let service = hyper::service::service_fn(move |request: Request<Incoming>| {
            let exchange = exchange.clone();
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect().await.unwrap().to_bytes();
                let mut exchange = exchange.lock().unwrap();
                exchange.received.push(Received { head, body });
                exchange.answers.pop_front().unwrap_or_else(|| Some(Response::default())).ok_or("cut")
            }
        });
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let builder = hyper::server::conn::http1::Builder::new();
                tokio::spawn(builder.serve_connection(TokioIo::new(stream), service.clone()));
            }
        });
        server
    }

    pub(super) fn answer(&self, status: u16, headers: &[(&str, &str)], body: &'static str) {
        let head = Response::builder().status(status);
        let head = headers.iter().fold(head, |head, (name, value)| head.header(*name, *value));
        self.exchange.lock().unwrap().answers.push_back(Some(head.body(body.into()).unwrap()));
    }

    pub(super) fn cut(&self) {
        self.exchange.lock().unwrap().answers.push_back(None);
    }

    pub(super) fn take(&self) -> Vec<Received> {
        std::mem::take(&mut self.exchange.lock().unwrap().received)
    }

    /// An address in which `HOST` stands for this server.
    pub(super) fn at(&self, address: &str) -> Address {
        Address::read(&address.replace("HOST", &self.address)).unwrap()
    }

    pub(super) fn settings(&self, address: &str) -> NotifySettings {
        NotifySettings { targets: vec![Target::Url(self.at(address))], ..NotifySettings::default() }
    }
}

pub(super) fn open(settings: &NotifySettings, folder: &tempfile::TempDir) -> Notifier {
    let page = Some("http://n1:9327/".to_owned());
    let mut notifier =
        Notifier::open(settings.clone(), "home", page, &folder.path().join("state.json")).unwrap();
    notifier.zone = TimeZone::UTC;
    notifier
}
