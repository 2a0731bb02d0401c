//! Reads the manifests of images: lists of platforms, and lists of layers.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

pub(super) const INDEX: &str = "application/vnd.oci.image.index.v1+json";
pub(super) const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// The most bytes of a manifest, as in the OCI specification, and of an image's configuration.
pub(super) const LARGEST: u64 = 4 << 20;

/// A list of platforms if it has `manifests`, else one image.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    media_type: Option<String>,
    #[serde(default)]
    pub(super) manifests: Vec<Part>,
    pub(super) config: Option<Part>,
    /// Go writes `null` for an empty list.
    layers: Option<Vec<Part>>,
}

/// What a manifest refers to.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct Part {
    pub(super) digest: String,
    #[serde(default)]
    pub(super) size: u64,
    #[serde(default)]
    pub(super) platform: Value,
    #[serde(default)]
    pub(super) annotations: BTreeMap<String, String>,
}

impl Manifest {
    /// Fails if the bytes are not a manifest or an index of a registry.
    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let manifest: Self =
            serde_json::from_slice(bytes).map_err(|error| format!("its manifest is invalid: {error}"))?;
        if manifest.manifests.is_empty() && manifest.config.is_none() {
            return Err("its manifest is empty, or has a format from before 2016".to_owned());
        }
        let has_other_digests =
            manifest.manifests.iter().chain(manifest.blobs()).any(|part| hex_of(&part.digest).is_none());
        if has_other_digests {
            Err("its manifest has a digest that is not SHA-256".to_owned())
        } else {
            Ok(manifest)
        }
    }

    /// An OCI manifest need not name its type.
    pub(super) fn media_type(&self) -> &str {
        self.media_type.as_deref().unwrap_or(if self.config.is_some() { MANIFEST } else { INDEX })
    }

    /// The configuration and the layers.
    pub(super) fn blobs(&self) -> impl Iterator<Item = &Part> {
        self.config.iter().chain(self.layers.iter().flatten())
    }

    /// The images for these architectures, with their attestations, which some engines also fetch.
    pub(super) fn of_architectures(&self, wanted: &[&str]) -> Vec<&Part> {
        let fits = |part: &&Part| {
            part.platform["os"] == "linux" && wanted.iter().any(|one| part.platform["architecture"] == *one)
        };
        let images: Vec<_> = self.manifests.iter().filter(fits).collect();
        let attests = |part: &&Part| {
            let subject = part.annotations.get("vnd.docker.reference.digest");
            images.iter().any(|image| Some(&image.digest) == subject)
        };
        let attestations: Vec<_> = self.manifests.iter().filter(attests).collect();
        [images, attestations].concat()
    }
}

/// The digits of a digest. None for any other text, so the result is safe as the name of a file.
pub(super) fn hex_of(digest: &str) -> Option<&str> {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    digest.strip_prefix("sha256:").filter(|digits| digits.len() == 64 && digits.bytes().all(is_digit))
}
