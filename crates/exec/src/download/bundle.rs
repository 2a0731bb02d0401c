//! One file with packages and images: a tar archive with a table of contents, and the files as the cache names them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::Path;
use std::sync::Arc;

use futures_util::TryStreamExt;
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;

use super::content::Content;

const VERSION: u32 = 1;

/// The first file of the archive.
const CONTENTS: &str = "skep-bundle.json";

const NOT_A_BUNDLE: &str = "it is not a file of `skep bundle`";

const BLOCK: u64 = 512;

/// The table of contents.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Contents {
    version: u32,
    /// The digest of each image, by its name.
    pub images: BTreeMap<String, String>,
    /// All other files of the archive, by their names.
    pub(super) files: BTreeMap<String, Source>,
}

/// Where a file of apt comes from. Empty for a part of an image.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Source {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) url: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) modified: Option<String>,
}

/// The start and the length of each file in the archive.
type Places = BTreeMap<String, (u64, u64)>;

/// An open bundle. Its files are served from where they are in it.
pub(super) struct Bundle {
    file: Arc<File>,
    contents: Contents,
    places: Places,
}

impl Bundle {
    pub(super) fn open(path: &Path) -> Result<Self, String> {
        let open = || {
            let file = File::open(path)?;
            let (contents, places) = read(&file, file.metadata()?.len())?;
            io::Result::Ok(Self { file: Arc::new(file), contents, places })
        };
        open().map_err(|error| format!("cannot use the bundle {}: {error}", path.display()))
    }

    pub(super) fn file(&self, name: &str) -> Option<Content> {
        let (&(start, length), source) = self.places.get(name).zip(self.contents.files.get(name))?;
        Some(Content {
            modified: source.modified.clone(),
            ..Content::part(Arc::clone(&self.file), start, length)
        })
    }

    pub(super) fn image(&self, name: &str) -> Option<&str> {
        self.contents.images.get(name).map(String::as_str)
    }
}

/// Reads the table of contents and the headers of an archive with this length.
pub fn read(archive: impl Read + Seek, length: u64) -> io::Result<(Contents, Places)> {
    let mut archive = tar::Archive::new(archive);
    let mut entries = archive.entries_with_seek()?.map_while(Result::ok);
    let first = entries.next().filter(|entry| *entry.path_bytes() == *CONTENTS.as_bytes());
    let contents = first.and_then(|entry| serde_json::from_reader(io::BufReader::new(entry)).ok());
    let contents: serde_json::Value = contents.ok_or_else(|| io::Error::other(NOT_A_BUNDLE))?;
    if contents["version"].as_u64() > Some(VERSION.into()) {
        return Err(io::Error::other("a newer skep has made it; update skep"));
    }
    let contents: Contents = serde_json::from_value(contents).map_err(|_| io::Error::other(NOT_A_BUNDLE))?;
    let place = |entry: tar::Entry<'_, _>| {
        (String::from_utf8_lossy(&entry.path_bytes()).into_owned(), (entry.raw_file_position(), entry.size()))
    };
    let places: Places = entries.map(place).collect();
    let is_whole = |name| places.get(name).is_some_and(|(start, size)| start.saturating_add(*size) <= length);
    match contents.files.keys().all(is_whole) {
        true => Ok((contents, places)),
        false => Err(io::Error::other("it is not whole; copy it again")),
    }
}

/// Fails early if a bundle cannot be written to this path, or would replace a file of another kind.
pub fn check_place(path: &Path) -> Result<(), String> {
    let mut start = [0; CONTENTS.len()];
    let is_other = |mut file: File| file.read_exact(&mut start).is_err() || start != CONTENTS.as_bytes();
    if File::open(path).is_ok_and(is_other) {
        return Err(format!("{} exists, and {NOT_A_BUNDLE}", path.display()));
    }
    beside(path).map(drop).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => format!("cannot write {}: its folder does not exist", path.display()),
        kind => format!("cannot write {}: {kind}", path.display()),
    })
}

fn beside(path: &Path) -> io::Result<tempfile::NamedTempFile> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    tempfile::Builder::new().prefix(".skep-bundle-").tempfile_in(folder)
}

/// Writes a bundle. It gets its name only when it is whole, and only the user can read it: images may be private.
pub(super) struct Writer {
    file: tokio::fs::File,
    path: tempfile::TempPath,
}

impl Writer {
    pub(super) async fn begin(path: &Path, contents: &mut Contents) -> io::Result<Self> {
        let (file, path) = beside(path)?.into_parts();
        let mut writer = Self { file: file.into(), path };
        contents.version = VERSION;
        let table = serde_json::to_vec_pretty(contents)?;
        writer.header(CONTENTS, table.len() as u64).await?;
        writer.file.write_all(&table).await?;
        writer.pad(table.len() as u64).await?;
        Ok(writer)
    }

    pub(super) async fn add(&mut self, name: &str, mut content: Content) -> io::Result<()> {
        let length = content.complete().await.map_err(io::Error::other)?;
        self.header(name, length).await?;
        let mut pieces = std::pin::pin!(content.pieces(0));
        while let Some(piece) = pieces.try_next().await.map_err(io::Error::other)? {
            self.file.write_all(&piece).await?;
        }
        self.pad(length).await
    }

    /// Returns the length of the bundle.
    pub(super) async fn finish(mut self, path: &Path) -> io::Result<u64> {
        self.file.write_all(&[0; 2 * BLOCK as usize]).await?;
        self.file.flush().await?;
        self.file.sync_all().await?;
        self.path.persist(path)?;
        Ok(self.file.metadata().await?.len())
    }

    async fn header(&mut self, name: &str, length: u64) -> io::Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_path(name)?;
        header.set_size(length);
        header.set_mode(0o644);
        header.set_cksum();
        self.file.write_all(header.as_bytes()).await
    }

    async fn pad(&mut self, length: u64) -> io::Result<()> {
        self.file.write_all(&vec![0; (length.next_multiple_of(BLOCK) - length) as usize]).await
    }
}
