//! The repositories of registries.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use hyper::{Method, Response, StatusCode};
use reqwest::Body;
use secrecy::SecretString;
use serde_json::Value;
use skep_agent::resource;
use skep_base::fetch::{Cause, FetchError};

use crate::{Client, Login, Trust, header, request};

/// How many tags a page should have. Most registries send no more than this.
const PAGE: usize = 1000;
/// Some repositories have a tag for each commit.
const MOST_PAGES: usize = 500;
/// How long a registry may take for a page.
const LISTING: Duration = Duration::from_secs(20);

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

    /// All its tags. It follows the `Link` of each page, as long as that stays at the registry.
    pub async fn tags(&self) -> Result<Vec<String>, FetchError> {
        let unknown = |what: &str| Cause::Unknown.because(format!("{} {what}", self.registry));
        let mut url = format!("{}/v2/{}/tags/list?n={PAGE}", self.registry, self.path);
        let _waiting = skep_wait::stop::waiting();
        let mut all = Vec::new();
        let mut asked = BTreeSet::new();
        for _ in 0..MOST_PAGES {
            if !asked.insert(url.clone()) {
                return Err(unknown("repeats a page of tags"));
            }
            let answer = self.ask(Method::GET, &url, LISTING).await?;
            let next = next_page(header(&answer, "link")).map(str::to_owned);
            let body = tokio::time::timeout(LISTING, request::whole(answer)).await.ok().and_then(Result::ok);
            let page = body.and_then(|body| serde_json::from_slice::<Value>(body.body()).ok());
            let page = page.ok_or_else(|| unknown("sends no list of tags"))?;
            all.extend(
                page["tags"].as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned),
            );
            url = match next {
                None => return Ok(all),
                Some(path) if path.starts_with('/') => format!("{}{path}", self.registry),
                Some(whole) if whole.starts_with(&format!("{}/", self.registry)) => whole,
                Some(_) => return Err(unknown("has its next tags at another address")),
            };
        }
        Err(unknown(&format!("has more than {MOST_PAGES} pages of tags")))
    }

    async fn ask(&self, method: Method, url: &str, limit: Duration) -> Result<Response<Body>, FetchError> {
        let answer = self.client.ask(method, url, 0, limit).await?;
        let status = answer.status();
        if status == StatusCode::OK {
            return Ok(answer);
        }
        Err(Cause::of_status(status.as_u16()).because(format!("{} answered {status}", self.registry)))
    }

    /// The digest of a tag. It asks with HEAD, which Docker Hub does not count as a pull.
    pub async fn digest(&self, tag: &str) -> Result<String, FetchError> {
        let url = self.url("manifests", tag);
        let ask = async |method| self.ask(method, &url, request::TIME_LIMIT).await;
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

/// The address in a header such as `</v2/app/tags/list?last=b>; rel="next"`.
fn next_page(links: &str) -> Option<&str> {
    let mut links = links.split('<').filter_map(|link| link.split_once('>'));
    links.find(|(_, parameters)| parameters.contains("next")).map(|(address, _)| address)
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

    /// The tags of a registry that gives these answers, with `URL` for its address, and the paths that were asked for.
    async fn tags_from(answers: &[&str]) -> (Result<Vec<String>, FetchError>, Vec<String>) {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let answers = Vec::from_iter(answers.iter().map(|answer| answer.replace("URL", &url)));
        let server = std::thread::spawn(move || {
            let answer_one = |answer: &String| {
                let mut stream = listener.accept().unwrap().0;
                let head =
                    BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty());
                let path = Vec::from_iter(head)[0].split(' ').nth(1).unwrap().to_owned();
                write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\n{answer}").unwrap();
                path
            };
            answers.iter().map(answer_one).collect()
        });
        (Repository::new(&url, "x", None).tags().await, server.join().unwrap())
    }

    #[tokio::test]
    async fn the_pages_of_tags_are_followed_within_the_registry() {
        let (tags, asked) = tags_from(&[
            "Link: </v2/x/tags/list?last=1>; rel=\"next\"\r\n\r\n{\"tags\": [\"1\"]}",
            "Link: </first>; rel=prev, <URL/v2/x/tags/list?last=2>; rel=next\r\n\r\n{\"tags\": [\"2\"]}",
            "\r\n{\"tags\": null}",
        ])
        .await;
        assert_eq!(tags.unwrap(), ["1", "2"]);
        assert_eq!(asked, ["/v2/x/tags/list?n=1000", "/v2/x/tags/list?last=1", "/v2/x/tags/list?last=2"]);
        assert!(tags_from(&["Link: <URL.invalid/more>; rel=next\r\n\r\n{\"tags\": []}"]).await.0.is_err());
        assert!(tags_from(&["\r\n<html>"]).await.0.is_err());
        let again = tags_from(&["Link: </v2/x/tags/list?n=1000>; rel=next\r\n\r\n{\"tags\": []}"]).await.0;
        assert!(again.unwrap_err().to_string().contains("repeats a page"));
    }
}
