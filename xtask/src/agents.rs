//! The directory of packed agents that the controller is built with (`SKEP_AGENTS`).

use std::fs;
use std::io;
use std::num::NonZero;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use crate::arch::{self, Arch};
use crate::failure::{Failure, Result};

/// The directory of packed agents.
#[derive(Debug)]
pub(crate) struct Agents(pub(crate) PathBuf);

impl Agents {
    /// Packs the agent at `binary` for embedding. Returns the compressed size in bytes.
    pub(crate) fn pack(&self, arch: &Arch, binary: &Path) -> Result<u64> {
        fs::create_dir_all(&self.0).map_err(Failure::io(self.0.display()))?;
        let bytes = fs::read(binary).map_err(Failure::io(binary.display()))?;
        let digits: String = Sha256::digest(&bytes).iter().map(|byte| format!("{byte:02x}")).collect();
        let hash = format!("{digits}\n");
        let (packed, note) = (self.binary(arch), self.hash(arch));
        // A new modification time would make cargo compile the controller again.
        if fs::read_to_string(&note).is_ok_and(|known| known == hash)
            && let Ok(there) = fs::metadata(&packed)
        {
            return Ok(there.len());
        }
        let gzip = compressed(&bytes).map_err(Failure::io(binary.display()))?;
        // The old hash is removed first. If this is interrupted, no hash may match an incomplete file.
        if note.exists() {
            fs::remove_file(&note).map_err(Failure::io(note.display()))?;
        }
        for (path, content) in [(&packed, gzip.as_slice()), (&note, hash.as_bytes())] {
            fs::write(path, content).map_err(Failure::io(path.display()))?;
        }
        Ok(gzip.len() as u64)
    }

    /// Lists these agents in `agents.rs`, which the program includes. Removes the others, which an older build may have
    /// left.
    pub(crate) fn keep_only(&self, kept: &[&Arch]) -> Result<()> {
        for arch in arch::ALL.into_iter().filter(|arch| !kept.contains(arch)) {
            for path in [self.binary(arch), self.hash(arch)] {
                if path.exists() {
                    fs::remove_file(&path).map_err(Failure::io(path.display()))?;
                }
            }
        }
        let entry = |Arch { name, .. }: &&Arch| {
            format!(
                "(\"{name}\", include_str!(\"skep-agent-{name}.sha256\").trim_ascii(), include_bytes!(\"skep-agent-{name}.gz\")),\n"
            )
        };
        let (path, list) = (
            self.0.join("agents.rs"),
            format!("const {{ &[\n{}] }}\n", String::from_iter(kept.iter().map(entry))),
        );
        if fs::read_to_string(&path).is_ok_and(|there| there == list) {
            return Ok(());
        }
        fs::write(&path, list).map_err(Failure::io(path.display()))
    }

    fn binary(&self, arch: &Arch) -> PathBuf {
        self.0.join(format!("skep-agent-{}.gz", arch.name))
    }

    fn hash(&self, arch: &Arch) -> PathBuf {
        self.0.join(format!("skep-agent-{}.sha256", arch.name))
    }
}

/// Packs a binary in gzip's format, but 4 % smaller than gzip does. This is slow, but an agent is sent often.
fn compressed(binary: &[u8]) -> io::Result<Vec<u8>> {
    let mut packed = Vec::new();
    // More rounds take most of the time, and gain little.
    let options = zopfli::Options { iteration_count: NonZero::<u64>::MIN, ..Default::default() };
    zopfli::compress(options, zopfli::Format::Gzip, binary, &mut packed)?;
    Ok(packed)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::arch::{AARCH64, X86_64};
    use crate::build::output;

    fn directory(name: &str) -> PathBuf {
        let directory = std::env::temp_dir().join(format!("xtask-agents-{}-{name}", std::process::id()));
        fs::create_dir_all(&directory).expect("the temporary directory is writable");
        directory
    }

    #[test]
    fn a_packed_agent_unpacks_to_itself_and_its_hash_is_of_the_unpacked_one() {
        let directory = directory("pack");
        let binary = directory.join("skep-agent");
        fs::write(&binary, "abc").expect("written");
        let agents = Agents(directory.join("agents"));

        let size = agents.pack(&X86_64, &binary).expect("packed");

        let packed = agents.binary(&X86_64);
        assert_eq!(size, fs::metadata(&packed).expect("there").len());
        assert_eq!(output(Command::new("gzip").arg("-dc").arg(&packed), "gzip").expect("valid"), b"abc");
        // The first example of FIPS 180-2, appendix B.
        let hash = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad\n";
        assert_eq!(fs::read_to_string(agents.hash(&X86_64)).expect("there"), hash);

        let written = fs::metadata(&packed).and_then(|metadata| metadata.modified()).expect("has a time");
        agents.pack(&X86_64, &binary).expect("packed again");
        let again = fs::metadata(&packed).and_then(|metadata| metadata.modified()).expect("has a time");
        assert_eq!(written, again, "the same agent was written again");
        fs::remove_dir_all(directory).expect("removed");
    }

    #[test]
    fn the_agents_of_an_older_build_are_removed() {
        let directory = directory("keep");
        let agents = Agents(directory.clone());
        for path in [&X86_64, &AARCH64].iter().flat_map(|arch| [agents.binary(arch), agents.hash(arch)]) {
            fs::write(path, "old").expect("written");
        }

        agents.keep_only(&[&X86_64]).expect("removed");
        agents.keep_only(&[&X86_64]).expect("nothing left to remove");

        let exists = |arch| (agents.binary(arch).exists(), agents.hash(arch).exists());
        assert_eq!((exists(&X86_64), exists(&AARCH64)), ((true, true), (false, false)));
        let list = fs::read_to_string(directory.join("agents.rs")).expect("written");
        assert!(list.contains("x86_64.gz") && !list.contains("aarch64"), "{list}");
        fs::remove_dir_all(directory).expect("removed");
    }
}
