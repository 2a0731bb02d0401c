//! Reads an image from the output of `docker save` or from an OCI archive into the cache.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use flate2::bufread::MultiGzDecoder;
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use skep_agent::host::hex;
use skep_stack::image::Image;

use super::Downloads;
use super::cache::Folder;
use super::content::blocking;
use super::images::{BLOBS, MANIFESTS, file_name};
use super::manifest::{INDEX, LARGEST, MANIFEST, Manifest, Part};

const NOT_AN_IMAGE: &str = "it is not an OCI archive or the output of `docker save`";

/// How many manifests of an archive are read.
const MOST_MANIFESTS: usize = 1000;

/// A file in the cache.
#[derive(Debug, Clone)]
struct Stored {
    digest: String,
    size: u64,
    /// The end of its media type as a layer. crane and kaniko write compressed layers into the old format.
    compression: &'static str,
}

impl Stored {
    fn descriptor(&self, media_type: &str) -> Value {
        json!({ "mediaType": media_type, "digest": self.digest, "size": self.size })
    }
}

/// The files of an archive, by their paths in it.
type Files = BTreeMap<PathBuf, Stored>;

/// An entry of `manifest.json`, which Docker before version 25 writes instead of `index.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: PathBuf,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<PathBuf>>,
}

impl Downloads {
    /// Stores the image with this name, or the only image of the archive. Returns the digest of a new list of its
    /// platforms: an archive often names platforms whose layers it lacks.
    pub async fn import(&self, archive: impl Read + Send + 'static, name: &Image) -> Result<String, String> {
        let cache = Arc::clone(&self.0.cache);
        let files =
            blocking(move || unpack(archive, &cache.folder)).await.map_err(|error| error.to_string())?;
        let roots = match (files.get(Path::new("index.json")), files.get(Path::new("manifest.json"))) {
            (Some(index), _) => {
                let index = self.manifest(&None, &index.digest).await.map_err(|miss| miss.cause)?;
                choose(index.manifests, name, |part| part.annotations.values().cloned().collect())?
            }
            (None, Some(saved)) => vec![self.convert(saved, &files, name).await?],
            (None, None) => return Err(NOT_AN_IMAGE.to_owned()),
        };
        let manifests = self.whole_images(roots).await;
        if manifests.is_empty() {
            return Err(
                "it lacks layers of the image; remove the image, and build or pull it again".to_owned()
            );
        }
        Ok(self.store(&json!({ "schemaVersion": 2, "mediaType": INDEX, "manifests": manifests }))?.digest)
    }

    /// Makes an OCI manifest for an image in Docker's older format.
    async fn convert(&self, saved: &Stored, files: &Files, name: &Image) -> Result<Part, String> {
        let read = async { self.part(&None, BLOBS, &saved.digest).await?.whole(LARGEST).await };
        let saved: Vec<Saved> =
            serde_json::from_slice(&read.await.map_err(|miss| miss.cause)?).map_err(|_| NOT_AN_IMAGE)?;
        let saved = choose(saved, name, |one| one.repo_tags.clone().unwrap_or_default())?.remove(0);
        let descriptor = |path: &PathBuf, media_type: &str| {
            let file = files.get(&plain(path)).ok_or_else(|| format!("it lacks {}", path.display()))?;
            Ok::<_, String>(file.descriptor(&format!("{media_type}{}", file.compression)))
        };
        let layers = saved
            .layers
            .iter()
            .flatten()
            .map(|path| descriptor(path, "application/vnd.oci.image.layer.v1.tar"));
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST,
            "config": descriptor(&saved.config, "application/vnd.oci.image.config.v1+json")?,
            "layers": layers.collect::<Result<Vec<_>, _>>()?,
        });
        Ok(Part { digest: self.store(&manifest)?.digest, ..Part::default() })
    }

    /// The images below these manifests that have all their layers, each with its platform.
    async fn whole_images(&self, mut parts: Vec<Part>) -> Vec<Value> {
        let mut images = Vec::new();
        for _ in 0..MOST_MANIFESTS {
            let Some(part) = parts.pop() else { break };
            let Ok(manifest) = self.manifest(&None, &part.digest).await else { continue };
            images.extend(
                self.whole_image(&part.digest, &manifest).await.filter(|image| !images.contains(image)),
            );
            parts.extend(manifest.manifests);
        }
        images
    }

    async fn whole_image(&self, digest: &str, manifest: &Manifest) -> Option<Value> {
        let platform = self.platform(&None, &manifest.config.as_ref()?.digest).await.ok()?;
        for blob in manifest.blobs() {
            self.part(&None, BLOBS, &blob.digest).await.ok()?;
        }
        let size = self.part(&None, MANIFESTS, digest).await.ok()?.length?;
        let mut image =
            Stored { digest: digest.to_owned(), size, compression: "" }.descriptor(manifest.media_type());
        // Attestations have the system `unknown`.
        let is_image = platform["os"] == "linux";
        image["platform"] = platform;
        is_image.then_some(image)
    }

    fn store(&self, manifest: &Value) -> Result<Stored, String> {
        store(manifest.to_string().as_bytes(), 0, &self.0.cache.folder).map_err(|error| error.to_string())
    }
}

/// The entries with the name. If no entry has it, all entries, unless they have different names.
fn choose<T>(mut entries: Vec<T>, name: &Image, names: impl Fn(&T) -> Vec<String>) -> Result<Vec<T>, String> {
    let has_name = |entry: &T| names(entry).iter().any(|one| Image::read(one).familiar() == name.familiar());
    if entries.iter().any(has_name) {
        entries.retain(has_name);
    } else if entries.iter().any(|entry| names(entry) != names(&entries[0])) {
        return Err(format!("it has several images, and none is called {}", name.familiar()));
    }
    if entries.is_empty() { Err("it has no image".to_owned()) } else { Ok(entries) }
}

/// Stores each file of a tar archive, which may be compressed with gzip.
fn unpack(archive: impl Read, folder: &Folder) -> io::Result<Files> {
    let mut archive = BufReader::new(archive);
    let archive: Box<dyn Read> = match archive.fill_buf()?.starts_with(&[0x1f, 0x8b]) {
        true => Box::new(MultiGzDecoder::new(archive)),
        false => Box::new(archive),
    };
    let (mut files, mut links, mut archive) = (Files::new(), Vec::new(), tar::Archive::new(archive));
    for entry in archive.entries()? {
        let entry = entry.map_err(|_| io::Error::other(format!("{NOT_AN_IMAGE}, or it is not whole")))?;
        let (path, kind, size) = (plain(&entry.path()?), entry.header().entry_type(), entry.size());
        if let Some(target) = entry.link_name()? {
            // Docker writes a link for a layer that an image has twice.
            let from = path.parent().filter(|_| kind.is_symlink()).unwrap_or(Path::new(""));
            links.push((plain(&from.join(target)), path));
        } else if kind.is_file() {
            files.insert(path, store(entry, size, folder)?);
        }
    }
    for (target, path) in links {
        files.extend(files.get(&target).cloned().map(|file| (path, file)));
    }
    // The program that writes the archive must not find its pipe closed.
    io::copy(&mut archive.into_inner(), &mut io::sink())?;
    Ok(files)
}

/// A path without `.` and `..`. It is only a key, and never a path on this computer.
fn plain(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components() {
        match part {
            Component::Normal(name) => plain.push(name),
            Component::ParentDir => drop(plain.pop()),
            _ => {}
        }
    }
    plain
}

/// Stores a file of at least `least` bytes under its digest.
fn store(mut content: impl Read, least: u64, folder: &Folder) -> io::Result<Stored> {
    let (mut file, path) = folder.create(least)?.into_parts();
    let (mut hash, mut size, mut piece) = (Sha256::new(), 0, vec![0; 128 << 10]);
    let mut first = Vec::new();
    while let length @ 1.. = content.read(&mut piece)? {
        first.extend(&piece[..length.min(4 - first.len())]);
        hash.update(&piece[..length]);
        file.write_all(&piece[..length])?;
        size += length as u64;
    }
    if size < least {
        return Err(io::Error::other("it ends in the middle of a file"));
    }
    let hex = hex(&hash.finalize());
    folder.keep(&file, path, &file_name(&hex))?;
    let compression = match first[..] {
        [0x1f, 0x8b, ..] => "+gzip",
        [0x28, 0xb5, 0x2f, 0xfd] => "+zstd",
        _ => "",
    };
    Ok(Stored { digest: format!("sha256:{hex}"), size, compression })
}
