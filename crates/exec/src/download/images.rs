//! Serves one image as a registry does. Its parts come from the real registry, the cache or the bundle.

use std::collections::BTreeSet;
use std::sync::Mutex;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use hyper::header::{self, HeaderMap, HeaderValue};
use serde_json::{Value, json};
use skep_agent::host::locked;
use skep_base::fetch::Cause;
use skep_http::Repository;

use super::Downloads;
use super::cache::{Keep, Upstream, Wanted};
use super::content::{Content, Miss};
use super::manifest::{LARGEST, Manifest, hex_of};
use super::packages::upstream;
use super::server::{Files, Found};

/// Where the parts of an image come from that this computer lacks. None if it can get no others.
pub type Origin = Option<Repository>;

/// The kinds of parts, as in the paths of a registry.
pub(super) const MANIFESTS: &str = "manifests";
pub(super) const BLOBS: &str = "blobs";

/// The name of a part in the cache and in bundles.
pub(super) fn file_name(hex: &str) -> String {
    format!("sha256-{hex}")
}

/// The parts of one image.
pub(super) struct ImageFiles {
    downloads: Downloads,
    origin: Origin,
    /// The image itself, and what the manifests that were served refer to. The cache has other images too.
    allowed: Mutex<BTreeSet<String>>,
    digest: String,
}

impl ImageFiles {
    pub(super) fn new(downloads: &Downloads, origin: &Origin, digest: &str) -> Self {
        let allowed = Mutex::new([digest.to_owned()].into());
        Self { downloads: downloads.clone(), origin: origin.clone(), allowed, digest: digest.to_owned() }
    }

    /// Whether a part belongs to the image. After an interrupted pull, an engine has the manifests and asks only for the
    /// rest. Each manifest counts as a pull at the registry, so those of the cache come first.
    async fn has(&self, wanted: &str) -> bool {
        for origin in [&None, &self.origin] {
            let mut unread = vec![self.digest.clone()];
            while let Some(digest) = unread.pop().filter(|_| !locked(&self.allowed).contains(wanted)) {
                let Ok(manifest) = self.downloads.manifest(origin, &digest).await else { continue };
                unread.extend(manifest.manifests.iter().rev().map(|part| part.digest.clone()));
                self.allow(&manifest);
            }
        }
        locked(&self.allowed).contains(wanted)
    }

    fn allow(&self, manifest: &Manifest) {
        let parts = manifest.manifests.iter().chain(manifest.blobs());
        locked(&self.allowed).extend(parts.map(|part| part.digest.clone()));
    }
}

impl Files for ImageFiles {
    fn find<'a>(&'a self, path: &'a str, _: &'a HeaderMap) -> BoxFuture<'a, Result<Found, Miss>> {
        async move {
            let part = path.split_once('/').filter(|(_, digest)| hex_of(digest).is_some());
            let Some((kind @ (MANIFESTS | BLOBS), digest)) = part else { return Err(Miss::unknown()) };
            if !self.has(digest).await {
                return Err(Miss::unknown());
            }
            let content = self.downloads.part(&self.origin, kind, digest).await?;
            let mut media_type = "application/octet-stream".to_owned();
            if kind == MANIFESTS {
                let manifest = read(content.clone()).await?;
                self.allow(&manifest);
                media_type = manifest.media_type().to_owned();
            }
            let mut headers = HeaderMap::new();
            headers.insert(header::CONTENT_TYPE, HeaderValue::try_from(media_type).map_err(Miss::failed)?);
            headers.insert("docker-content-digest", HeaderValue::try_from(digest).map_err(Miss::failed)?);
            Ok((content, headers))
        }
        .boxed()
    }
}

async fn read(content: Content) -> Result<Manifest, Miss> {
    Manifest::read(&content.whole(LARGEST).await?).map_err(Miss::failed)
}

impl Downloads {
    pub(super) async fn part(&self, origin: &Origin, kind: &str, digest: &str) -> Result<Content, Miss> {
        let hex = hex_of(digest).ok_or_else(|| Miss::absent(format!("{digest} is not a SHA-256 digest")))?;
        let wanted = Wanted { name: file_name(hex), keep: Keep::Lasting, sha256: Some(hex.to_owned()) };
        if let Some(content) = self.0.bundle.as_ref().and_then(|bundle| bundle.file(&wanted.name)) {
            return Ok(content);
        }
        let upstream: Upstream = match origin {
            Some(repository) => upstream(repository.client(), repository.url(kind, digest)),
            None => Box::new(|_| {
                ready(Err(Miss::absent("this computer does not have it").of_kind(Cause::NotHere))).boxed()
            }),
        };
        self.0.cache.get(wanted, upstream).await
    }

    pub(super) async fn manifest(&self, origin: &Origin, digest: &str) -> Result<Manifest, Miss> {
        read(self.part(origin, MANIFESTS, digest).await?).await
    }

    /// The platforms of an image, each with `architecture` and `os`. Without an origin, only those that are here.
    pub async fn platforms(&self, origin: &Origin, digest: &str) -> Result<Vec<Value>, Miss> {
        let manifest = self.manifest(origin, digest).await?;
        if let Some(config) = &manifest.config {
            return Ok(vec![self.platform(origin, &config.digest).await?]);
        }
        let mut platforms = Vec::new();
        for part in manifest.manifests {
            if origin.is_some() || self.part(origin, MANIFESTS, &part.digest).await.is_ok() {
                platforms.push(part.platform);
            }
        }
        Ok(platforms)
    }

    /// How many bytes a node with this architecture downloads at most.
    pub async fn size(&self, origin: &Origin, digest: &str, architecture: &str) -> Result<u64, Miss> {
        let mut manifest = self.manifest(origin, digest).await?;
        if let Some(image) =
            manifest.of_architectures(&[architecture]).first().map(|image| image.digest.clone())
        {
            manifest = self.manifest(origin, &image).await?;
        }
        Ok(manifest.blobs().fold(0, |sum, blob| blob.size.saturating_add(sum)))
    }

    /// The platform in the configuration with this digest.
    pub(super) async fn platform(&self, origin: &Origin, config: &str) -> Result<Value, Miss> {
        let bytes = self.part(origin, BLOBS, config).await?.whole(LARGEST).await?;
        let config: Value = serde_json::from_slice(&bytes).map_err(Miss::failed)?;
        let mut platform = json!({ "architecture": config["architecture"], "os": config["os"] });
        if let Some(variant) = config.get("variant") {
            platform["variant"] = variant.clone();
        }
        Ok(platform)
    }

    /// Whether the bundle of this run has the image.
    pub fn is_bundled(&self, digest: &str) -> bool {
        self.0
            .bundle
            .as_ref()
            .zip(hex_of(digest))
            .is_some_and(|(bundle, hex)| bundle.file(&file_name(hex)).is_some())
    }

    /// The digest that the bundle has for an image with this name.
    pub fn bundled(&self, image: &str) -> Option<&str> {
        self.0.bundle.as_ref()?.image(image)
    }
}
