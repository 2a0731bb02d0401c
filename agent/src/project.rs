//! `skep-agent project`: keeps the versions and the compose files of Compose projects, and takes their data to another node.

pub mod compose_file;
pub mod folder;
pub mod log;
pub mod read;
pub mod store;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::backup::carry;
pub use crate::backup::carry::{PIECE, PIECES_AHEAD};
use crate::host::Host;
use crate::streams::Streams;
pub use crate::sync::Home;
use crate::sync::json;
use crate::sync::record::Owner;

/// The input is a [`Request`] on one line. The output is its result.
pub const COMMAND: &str = "project";

impl Home {
    /// The file that [`Self::compose_file`] is a link to.
    pub fn private_file(&self) -> PathBuf {
        Path::new(compose_file::PRIVATE)
            .join(&self.project)
            .join(self.compose_file.file_name().unwrap_or_default())
    }
}

/// What the controller wants. A text that stands first is the name of a project, unless it is that of a volume or folder.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Returns a [`read::Answer`].
    Read(Vec<read::Question>),
    /// Returns the [`folder::SmallFiles`] at a path.
    Fetch(Home, PathBuf),
    /// Returns why Compose refuses this text of a compose file, if it does.
    Check(String),
    /// Writes files into the [`store`] of a project, in this order. Their contents are in Base64.
    Save(String, Vec<(String, String)>),
    /// Writes the compose file.
    Publish(Home, String),
    /// Ends a deployment. Of the contents in the store, only these stay.
    Finish(String, BTreeSet<String>),
    /// Removes the store of a project, and its compose file.
    Remove(String, Option<Home>),
    /// Fails unless these volumes and folders have room for so many bytes.
    CheckRoom(Vec<(String, u64)>),
    /// Fails if one of these paths leads through a link that a container may have made.
    CheckLinks(Vec<PathBuf>),
    /// Makes the folder with this owner, unless it exists.
    MakeFolder(Home, Owner),
    /// Prints an archive of a volume or folder, and no result. Each further byte of the input asks for one [`PIECE`].
    Pack(String),
    /// Unpacks the rest of the input beside a volume or folder.
    Unpack(String),
    /// Puts that in its place. A new volume gets these labels.
    Arrive(String, BTreeMap<String, String>),
    /// Sets a volume or folder aside that has moved.
    Depart(String),
}

pub(crate) fn run() -> io::Result<()> {
    let mut streams = Streams::greet()?;
    let mut input = BufReader::new(streams.input);
    let mut line = Vec::new();
    input.read_until(b'\n', &mut line)?;
    let host = &Host::real();
    let store = |project| store::of(host, project);
    let answer = match &serde_json::from_slice(&line)? {
        Request::Read(questions) => json(Ok(read::answer(host, questions))),
        Request::Fetch(home, path) => json(folder::small_files(host, home, path)),
        Request::Check(text) => json(compose_file::check(host, text)),
        Request::Save(project, files) => json(store::save(&store(project), files)),
        Request::Publish(home, text) => json(compose_file::publish(host, home, text)),
        Request::Finish(project, kept) => json(store::finish(&store(project), kept)),
        Request::Remove(project, home) => json(store::remove(&store(project), home.as_ref())),
        Request::CheckRoom(sizes) => json(carry::check_room(host, sizes)),
        Request::CheckLinks(paths) => json(carry::check_links(host, paths)),
        Request::MakeFolder(home, owner) => json(folder::make(host, home, *owner)),
        Request::Pack(name) => return carry::pack(host, name, &mut input, streams.output),
        Request::Unpack(name) => json(carry::unpack(host, name, &mut input)),
        Request::Arrive(name, labels) => json(carry::arrive(host, name, labels)),
        Request::Depart(name) => json(carry::depart(host, name)),
    };
    streams.output.write_all(&answer?)
}
