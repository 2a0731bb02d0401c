//! Finds the agents: in the directory that the user names, in skep itself, or next to skep's executable.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use skep_agent::resource::file::sha256;

use super::this_computer::IS_LINUX;

/// Architecture, SHA-256 of the binary, and the binary compressed by gzip.
type Packed = (&'static str, &'static str, &'static [u8]);

static EMBEDDED: OnceLock<&[Packed]> = OnceLock::new();

/// The architectures for which there may be agents, as `uname -m` names them.
const MACHINES: [&str; 2] = ["aarch64", "x86_64"];

/// The available agents, by `uname -m`.
#[derive(Debug, Clone, Default)]
pub struct Agents(BTreeMap<String, Arc<Build>>);

/// An agent for one architecture.
#[derive(Debug)]
pub struct Build {
    /// SHA-256 of the binary in hexadecimal. The file on the host is named after it.
    pub hash: String,
    /// Length of the binary in bytes.
    pub size: u64,
    binary: Vec<u8>,
    gzip: OnceLock<Cow<'static, [u8]>>,
}

impl Agents {
    /// Names the agents that the program has inside. Only the first call counts.
    pub fn embed(agents: &'static [Packed]) {
        EMBEDDED.get_or_init(|| agents);
    }

    /// Finds agents in `directory` if the user names one, then in skep itself, then next to its executable. The first
    /// agent for an architecture counts.
    ///
    /// # Errors
    /// Fails if an existing file cannot be read.
    pub fn find(directory: Option<&Path>) -> io::Result<Self> {
        let mut found = Self::default();
        directory.map_or(Ok(()), |directory| found.look_in(directory))?;
        for (machine, hash, gzip) in EMBEDDED.get().copied().unwrap_or_default() {
            found.0.entry((*machine).to_owned()).or_insert_with(|| Arc::new(Build::embedded(hash, gzip)));
        }
        if let Some(directory) = std::env::current_exe()?.parent() {
            found.look_in(directory)?;
        }
        Ok(found)
    }

    /// Agents that the caller provides, by `uname -m`.
    pub fn of(builds: impl IntoIterator<Item = (String, Build)>) -> Self {
        Self(builds.into_iter().map(|(machine, build)| (machine, Arc::new(build))).collect())
    }

    /// The agent for an architecture.
    pub fn get(&self, machine: &str) -> Option<&Arc<Build>> {
        self.0.get(machine)
    }

    /// All agents, by `uname -m`.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Build)> {
        self.0.iter().map(|(machine, build)| (machine.as_str(), &**build))
    }

    /// Adds the agents of a directory that are still missing. The others are not read, since reading one costs as much
    /// as a login.
    fn look_in(&mut self, directory: &Path) -> io::Result<()> {
        for machine in MACHINES {
            if self.get(machine).is_some() {
                continue;
            }
            let mut names = vec![format!("skep-agent-{machine}")];
            // The agent that a build on a Mac leaves beside skep runs on no host.
            if IS_LINUX && machine == std::env::consts::ARCH {
                names.push("skep-agent".to_owned());
            }
            let file = names.iter().map(|name| directory.join(name)).find(|path| path.is_file());
            let Some(file) = file else { continue };
            let binary = fs::read(&file)
                .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", file.display())))?;
            self.0.insert(machine.to_owned(), Arc::new(Build::new(binary)));
        }
        Ok(())
    }
}

impl Build {
    /// An agent from its binary.
    pub fn new(binary: Vec<u8>) -> Self {
        let hash = sha256(&binary);
        Self { hash, size: binary.len() as u64, binary, gzip: OnceLock::new() }
    }

    fn embedded(hash: &str, gzip: &'static [u8]) -> Self {
        // The last four bytes of a gzip file are the length of its uncompressed content (RFC 1952).
        let size = gzip.last_chunk().map_or(0, |size| u64::from(u32::from_le_bytes(*size)));
        Self { hash: hash.to_owned(), size, binary: Vec::new(), gzip: OnceLock::from(Cow::Borrowed(gzip)) }
    }

    /// The binary itself.
    ///
    /// # Errors
    /// Fails if an embedded agent is damaged.
    pub fn binary(&self) -> io::Result<Vec<u8>> {
        let mut binary = self.binary.clone();
        if binary.is_empty() {
            GzDecoder::new(self.gzip()).read_to_end(&mut binary)?;
        }
        Ok(binary)
    }

    /// The binary compressed by gzip. It is compressed once for all hosts, and only if a host needs it.
    pub fn gzip(&self) -> &[u8] {
        self.gzip.get_or_init(|| {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
            let written = encoder.write_all(&self.binary).and_then(|()| encoder.finish());
            Cow::Owned(written.expect("memory can always be written to"))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_beside_each_other_are_told_apart_by_name() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        for (name, text) in
            [("skep-agent", "own"), ("skep-agent-aarch64", "arm"), ("skep-agent-riscv64", "no")]
        {
            fs::write(directory.path().join(name), text).expect("a file");
        }
        let mut agents = Agents::default();
        agents.look_in(directory.path()).expect("readable files");
        let found: Vec<_> =
            agents.iter().map(|(machine, build)| (machine, build.binary.as_slice())).collect();
        let own = std::env::consts::ARCH;
        assert!(found.contains(&("aarch64", b"arm")));
        assert!(own == "aarch64" || !IS_LINUX || found.contains(&(own, b"own")), "{found:?}");
        assert!(agents.get("riscv64").is_none());
    }

    #[test]
    fn the_directory_that_the_user_names_comes_first() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        fs::write(directory.path().join("skep-agent-x86_64"), "mine").expect("a file");
        let agents = Agents::find(Some(directory.path())).expect("readable files");
        assert_eq!(agents.get("x86_64").expect("the one there").binary, b"mine");
    }

    #[test]
    fn an_embedded_agent_is_the_same_as_the_file_it_came_from() {
        let file = Build::new(b"an agent".to_vec());
        let embedded = Build::embedded(&file.hash, file.gzip().to_vec().leak());
        assert_eq!((embedded.size, &embedded.hash), (8, &file.hash));
        assert_eq!(embedded.hash, "647936ec3e40783d8d86fad9d2d8acfac4613dee5c3eb516ef433fed532f8d86");
        assert_eq!(embedded.binary().expect("gzip"), b"an agent");
    }
}
