//! The repositories of registries.

use std::sync::Arc;

use hyper::{Method, StatusCode};
use secrecy::SecretString;
use skep_agent::resource;
use skep_base::fetch::{Cause, FetchError};

use crate::{Client, Login, Trust, header, request};

/// The images of one name in a registry.
#[derive(Clone)]
pub struct Repository {
    registry: String,
    path: String,
    client: Arc<Client>,
}

impl Repository {
    /// `registry` is a URL, and `login` the value of an `Authorization` header.
    pub fn new(registry: &str, path: &str, login: Option<SecretString>) -> Self {
        Self::with(registry, path, login.map(Login::Header), Trust::Usual)
    }

    /// The same with any kind of login and of trust.
    pub fn with(registry: &str, path: &str, login: Option<Login>, trust: Trust) -> Self {
        let client = Arc::new(Client::of_repository(path, login, trust));
        Self { registry: registry.to_owned(), path: path.to_owned(), client }
    }

    /// What sends its requests.
    pub fn client(&self) -> Arc<Client> {
        Arc::clone(&self.client)
    }

    /// The URL of one of its `manifests` or `blobs`.
    pub fn url(&self, kind: &str, version: &str) -> String {
        format!("{}/v2/{}/{kind}/{version}", self.registry, self.path)
    }

    /// The digest of a tag. It asks with HEAD, which Docker Hub does not count as a pull.
    pub async fn digest(&self, tag: &str) -> Result<String, FetchError> {
        let url = self.url("manifests", tag);
        let ask = async |method| match self.client.ask(method, &url, 0, request::TIME_LIMIT).await? {
            answer if answer.status() == StatusCode::OK => Ok(answer),
            answer => Err(Cause::of_status(answer.status().as_u16()).because(format!(
                "{} answered {}",
                self.registry,
                answer.status()
            ))),
        };
        match header(&ask(Method::HEAD).await?, "docker-content-digest") {
            "" => {}
            digest => return Ok(digest.to_owned()),
        }
        let manifest =
            tokio::time::timeout(request::TIME_LIMIT, request::whole(ask(Method::GET).await?)).await;
        let manifest = manifest
            .ok()
            .and_then(Result::ok)
            .ok_or_else(|| Cause::Unknown.because(format!("{} sends no manifest", self.registry)))?;
        Ok(format!("sha256:{}", resource::file::sha256(manifest.body())))
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};

    use super::*;

    #[tokio::test]
    async fn a_token_is_fetched_and_no_manifest_is_downloaded() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let answers = [
            format!(
                "401 No\r\nConnection: close\r\nWWW-Authenticate: Bearer realm=\"{url}/token\",service=\"a b\"\r\n\r\n"
            ),
            "200 OK\r\n\r\n{\"access_token\": \"t\"}".to_owned(),
            "200 OK\r\nDocker-Content-Digest: sha256:1\r\n\r\n".to_owned(),
        ];
        let server = std::thread::spawn(move || {
            answers.map(|answer| {
                let mut stream = listener.accept().unwrap().0;
                let lines =
                    BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty());
                let seen: Vec<_> =
                    lines.filter(|line| line.contains(" /") || line.starts_with("auth")).collect();
                write!(stream, "HTTP/1.1 {answer}").unwrap();
                seen.join(", ")
            })
        });
        assert_eq!(
            Repository::new(&url, "x", Some("Basic me".into())).digest("1").await.unwrap(),
            "sha256:1"
        );
        assert_eq!(
            server.join().unwrap(),
            [
                "HEAD /v2/x/manifests/1 HTTP/1.1",
                "GET /token?service=a%20b&scope=repository%3Ax%3Apull HTTP/1.1, authorization: Basic me",
                "HEAD /v2/x/manifests/1 HTTP/1.1, authorization: Bearer t",
            ]
        );
    }

    #[tokio::test]
    async fn a_busy_server_is_asked_again_and_an_identity_token_is_exchanged() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let answers = [
            "429 Later\r\nRetry-After: 1\r\nConnection: close\r\n\r\n".to_owned(),
            format!(
                "401 No\r\nConnection: close\r\nWWW-Authenticate: Bearer realm=\"{url}/token\",service=\"s\"\r\n\r\n"
            ),
            "200 OK\r\n\r\n{\"access_token\": \"t\"}".to_owned(),
            "200 OK\r\nDocker-Content-Digest: sha256:1\r\n\r\n".to_owned(),
        ];
        let server = std::thread::spawn(move || {
            answers.map(|answer| {
                let (mut stream, mut seen) = (listener.accept().unwrap().0, String::new());
                while !seen.contains(if seen.starts_with("POST") { "a%26b" } else { "\r\n\r\n" }) {
                    let mut byte = [0];
                    std::io::Read::read_exact(&mut stream, &mut byte).unwrap();
                    seen.push(byte[0].into());
                }
                write!(stream, "HTTP/1.1 {answer}").unwrap();
                seen
            })
        });
        let repository = Repository::with(&url, "x", Some(Login::IdentityToken("a&b".into())), Trust::Usual);
        assert_eq!(repository.digest("1").await.unwrap(), "sha256:1");
        let [.., exchange, last] = server.join().unwrap();
        assert!(
            exchange.starts_with("POST /token ") && exchange.contains("grant_type=refresh_token"),
            "{exchange}"
        );
        assert!(last.contains("authorization: Bearer t"), "{last}");
    }

    #[tokio::test]
    async fn a_token_server_that_fails_is_not_a_wrong_login() {
        for (status, cause) in
            [("503 Away", Cause::ServerFault), ("429 Later", Cause::RateLimit), ("401 No", Cause::Login)]
        {
            let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            let url = format!("http://{}", listener.local_addr().unwrap());
            let answers =
                [format!("401 No\r\nWWW-Authenticate: Bearer realm=\"{url}/token\""), status.to_owned()];
            std::thread::spawn(move || {
                for answer in answers {
                    let mut stream = listener.accept().unwrap().0;
                    BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
                    write!(stream, "HTTP/1.1 {answer}\r\n\r\n").unwrap();
                }
            });
            assert_eq!(
                Repository::new(&url, "x", None).digest("1").await.unwrap_err().cause,
                cause,
                "{status}"
            );
        }
    }
}
