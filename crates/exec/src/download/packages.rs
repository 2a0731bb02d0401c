//! Serves the files of apt's sources.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use hyper::header::{self, HeaderMap};
use hyper::{StatusCode, Uri};
use percent_encoding::percent_decode_str;
use skep_agent::host::locked;
use skep_agent::resource::file::sha256;
use skep_base::fetch::{Cause, FetchError};
use skep_http::Client;

use super::Downloads;
use super::cache::{Keep, Upstream, Wanted};
use super::content::{Content, Miss};
use super::server::{Files, Found};

pub(super) const NOT_IN_BUNDLE: &str = "the bundle lacks this file";

/// The files of the servers that a node has in its sources.
pub(super) struct PackageFiles {
    pub(super) downloads: Downloads,
    /// Each as `https://host:port`.
    pub(super) servers: BTreeSet<String>,
}

impl Files for PackageFiles {
    fn find<'a>(&'a self, path: &'a str, headers: &'a HeaderMap) -> BoxFuture<'a, Result<Found, Miss>> {
        async move {
            // apt asks for `https/deb.debian.org/debian/…`.
            let url = allowed(&path.replacen('/', "://", 1))
                .filter(|url| self.servers.contains(&skep_http::origin(url)));
            let url =
                url.ok_or_else(|| Miss::forbidden("skep serves only the package sources of this node"))?;
            let renew = headers.get(header::CACHE_CONTROL).is_some_and(|value| value == "no-cache");
            let url = url.to_string();
            let content =
                self.downloads.package(&url, if renew { Keep::Renewed } else { Keep::Lasting }).await;
            // The user sees it only in the words of apt.
            let content = content.map_err(|miss| match miss.kind {
                Cause::UnknownAuthority => Miss { cause: FetchError::from(miss.clone()).with_help(), ..miss },
                _ => miss,
            })?;
            locked(&self.downloads.0.served).insert(url);
            Ok((content, HeaderMap::new()))
        }
        .boxed()
    }
}

/// None for a URL that this computer must not ask for in place of a node: one with a login or a loopback address.
pub(super) fn allowed(url: &str) -> Option<Uri> {
    let url: Uri = url.parse().ok()?;
    let is_http = matches!(url.scheme_str(), Some("http" | "https"));
    (is_http && !url.authority()?.as_str().contains('@') && !skep_http::is_loopback(&url)).then_some(url)
}

/// How a file is stored. Packages and lists by hash keep their content, and all other files change.
pub(super) fn wanted(url: &str, keep: Keep) -> Wanted {
    let url = percent_decode_str(url).decode_utf8_lossy();
    let lasts = url.contains("/by-hash/") || url.ends_with(".deb");
    Wanted {
        name: format!("apt-{}", sha256(url.as_bytes())),
        keep: if lasts { keep } else { Keep::Run },
        sha256: url.rsplit_once("/by-hash/SHA256/").map(|(_, hash)| hash.to_owned()),
    }
}

impl Downloads {
    pub(super) async fn package(&self, url: &str, keep: Keep) -> Result<Content, Miss> {
        let wanted = wanted(url, keep);
        match &self.0.bundle {
            Some(bundle) => bundle.file(&wanted.name).ok_or_else(|| Miss::absent(NOT_IN_BUNDLE)),
            None => self.0.cache.get(wanted, upstream(Arc::default(), url.to_owned())).await,
        }
    }
}

/// Asks for a URL, with the login of the client.
pub(super) fn upstream(client: Arc<Client>, url: String) -> Upstream {
    Box::new(move |from| {
        let (client, url) = (Arc::clone(&client), url.clone());
        async move {
            let answer = client.download(&url, from).await;
            let answer = answer.map_err(|error| {
                Miss::failed(format!("skep cannot download it: {error}")).of_kind(error.cause)
            })?;
            match answer.status() {
                StatusCode::OK | StatusCode::PARTIAL_CONTENT => Ok(answer),
                StatusCode::NOT_FOUND => Err(Miss::absent("Not Found").of_kind(Cause::NoSuchImage)),
                status => Err(Miss::failed(format!("skep cannot download it: the server answered {status}"))
                    .of_kind(Cause::of_status(status.as_u16()))),
            }
        }
        .boxed()
    })
}
