//! Asks a registry for the digest of a tag. It uses HEAD, which Docker Hub does not count as a pull.

pub(crate) mod http;

use hyper::body::Bytes;
use hyper::{Method, Response, StatusCode, Uri};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use secrecy::SecretString;
use serde_json::Value;

/// Without the lists, a registry answers with the digest of one architecture.
const MANIFESTS: &str = "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, \
                         application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json";

/// How many requests may lead to the answer, with logins and redirections.
const MAX_REQUESTS: usize = 6;

/// The digest of `path:tag` at the registry with this URL. `login` is the value of an `Authorization` header.
pub(crate) async fn digest(
    registry: &str,
    path: &str,
    tag: &str,
    mut login: Option<SecretString>,
) -> Result<String, String> {
    let mut url = parse(&format!("{registry}/v2/{path}/manifests/{tag}"))?;
    let (mut method, mut authorization) = (Method::HEAD, None);
    for _ in 0..MAX_REQUESTS {
        let answer = http::request(method.clone(), &url, MANIFESTS, authorization.as_ref()).await?;
        match answer.status() {
            StatusCode::OK => match header(&answer, "docker-content-digest") {
                "" if method == Method::HEAD => method = Method::GET,
                "" => return Ok(format!("sha256:{}", crate::resource::file::sha256(answer.body()))),
                digest => return Ok(digest.to_owned()),
            },
            StatusCode::UNAUTHORIZED if authorization.is_none() => {
                authorization =
                    Some(log_in(&url, header(&answer, "www-authenticate"), path, login.as_ref()).await?);
            }
            status if status.is_redirection() => {
                let to = header(&answer, "location");
                let next = parse(&if to.starts_with('/') { origin(&url) + to } else { to.to_owned() })?;
                if origin(&next) != origin(&url) {
                    (login, authorization) = (None, None);
                }
                url = next;
            }
            status => return Err(format!("{registry} answered {status}")),
        }
    }
    Err(format!("{registry} redirects too often"))
}

async fn log_in(
    registry: &Uri,
    challenge: &str,
    path: &str,
    login: Option<&SecretString>,
) -> Result<SecretString, String> {
    let refused = || format!("{} needs a login; run `docker login`", origin(registry));
    if !challenge.to_ascii_lowercase().starts_with("bearer ") {
        return login.cloned().ok_or_else(refused);
    }
    let field = |name: &str| challenge.split_once(&format!("{name}=\""))?.1.split('"').next();
    let (realm, scope) = (field("realm").ok_or_else(refused)?, format!("repository:{path}:pull"));
    let [service, scope] = [field("service").unwrap_or_default(), field("scope").unwrap_or(&scope)]
        .map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
    let url = parse(&format!(
        "{realm}{}service={service}&scope={scope}",
        if realm.contains('?') { '&' } else { '?' }
    ))?;
    let answer =
        http::request(Method::GET, &url, "application/json", login.filter(|_| belongs_to(&url, registry)))
            .await?;
    let answer: Value = serde_json::from_slice(answer.body()).unwrap_or_default();
    let token = answer["token"].as_str().or(answer["access_token"].as_str()).ok_or_else(refused)?;
    Ok(format!("Bearer {token}").into())
}

/// Whether a server for tokens may get the login of a registry: `auth.docker.io` that of `registry-1.docker.io`.
fn belongs_to(server: &Uri, registry: &Uri) -> bool {
    let [host, own] = [server, registry].map(|url| url.host().unwrap_or_default());
    let domain = own
        .split_once('.')
        .map(|(_, domain)| domain)
        .filter(|domain| domain.contains('.') && domain.ends_with(char::is_alphabetic));
    let is_related = format!(".{host}").ends_with(&format!(".{}", domain.unwrap_or(own)));
    is_related && (server.scheme() == registry.scheme() || server.scheme_str() == Some("https"))
}

fn parse(url: &str) -> Result<Uri, String> {
    url.parse().map_err(|error| format!("the registry has an invalid address: {error}"))
}

fn origin(url: &Uri) -> String {
    format!("{}://{}", url.scheme_str().unwrap_or_default(), url.authority().map_or("", |host| host.as_str()))
}

fn header<'a>(answer: &'a Response<Bytes>, name: &str) -> &'a str {
    answer.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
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
            format!("401 No\r\nWWW-Authenticate: Bearer realm=\"{url}/token\",service=\"a b\"\r\n\r\n"),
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
        assert_eq!(digest(&url, "x", "1", Some("Basic me".into())).await.unwrap(), "sha256:1");
        assert_eq!(
            server.join().unwrap(),
            [
                "HEAD /v2/x/manifests/1 HTTP/1.1",
                "GET /token?service=a%20b&scope=repository%3Ax%3Apull HTTP/1.1, authorization: Basic me",
                "HEAD /v2/x/manifests/1 HTTP/1.1, authorization: Bearer t",
            ]
        );
    }

    #[test]
    fn a_login_stays_with_its_registry() {
        for (server, registry, gets_it) in [
            ("https://auth.example.org", "https://registry.example.org", true),
            ("http://auth.example.org", "https://registry.example.org", false),
            ("https://other.org", "https://example.org", false),
            ("http://11.0.0.1", "http://10.0.0.1", false),
        ] {
            assert_eq!(belongs_to(&parse(server).unwrap(), &parse(registry).unwrap()), gets_it, "{server}");
        }
    }
}
