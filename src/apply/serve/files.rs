//! The files that a node gets for `skep serve` from this computer.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use futures_util::future::join_all;

use crate::apply::Sessions;
use crate::encoding;
use crate::fleet::Agents;
use crate::host::Fault;
use crate::inventory::elsewhere;
use crate::inventory::model::{Inventory, NodeName};
use crate::inventory::serve::Serve;
use crate::plan::serve::{Settings, UNIT, UNIT_TEXT};

/// Files by their names on the node. A key is None if this computer lacks it.
pub type Files = BTreeMap<String, Option<Vec<u8>>>;

/// The files with the user's own keys: the name on the node, and the path on this computer.
pub fn own_keys(serve: &Serve) -> [(&'static str, Option<&PathBuf>); 4] {
    [
        ("git-credentials", serve.git_credentials.as_ref()),
        ("age-key", serve.age_key.as_ref()),
        ("git-crypt-key", serve.git_crypt_key.as_ref()),
        ("config.json", serve.registry_logins.as_ref()),
    ]
}

/// What the files come from.
#[derive(Clone, Copy)]
pub struct FileSources<'a> {
    /// The inventory.
    pub inventory: &'a Inventory,
    /// Its section `serve`.
    pub serve: &'a Serve,
    /// The nodes, for their host keys.
    pub sessions: &'a Sessions,
    /// The folder in which the user keeps programs for other architectures.
    pub programs: Option<&'a Path>,
}

impl FileSources<'_> {
    /// The files for a node with this architecture.
    ///
    /// # Errors
    /// Fails if this computer has no skep for the node, or a file cannot be read.
    pub async fn files(&self, node: &NodeName, machine: &str) -> Result<Files, Fault> {
        let settings = serde_json::json!(Settings::of(self.inventory, &self.serve.policy));
        let mut files = vec![
            ("skep".to_owned(), self.program(node, machine)?),
            (UNIT.to_owned(), UNIT_TEXT.into()),
            ("settings.json".to_owned(), format!("{settings:#}\n").into()),
            ("node".to_owned(), format!("{node}\n").into()),
        ];
        if self.serve.policy.hosts {
            files.extend(self.agents().map_err(|error| Fault::new("the agents", error))?);
            files.extend(self.host_keys().await);
        }
        let mut files: Files = files.into_iter().map(|(name, content)| (name, Some(content))).collect();
        for (name, path) in own_keys(self.serve) {
            if let Some(path) = path {
                files
                    .insert(name.to_owned(), key(name, path).map_err(|why| Fault::new(path.display(), why))?);
            }
        }
        Ok(files)
    }

    /// `skep-ARCH` from the user's folder or from beside skep, else skep itself.
    fn program(&self, node: &NodeName, machine: &str) -> Result<Vec<u8>, Fault> {
        let own = std::env::current_exe().map_err(|error| Fault::new("skep", error))?;
        let folders = self.programs.into_iter().chain(own.parent());
        let other = folders.map(|folder| folder.join(format!("skep-{machine}"))).find(|path| path.is_file());
        let path = other.or((machine == ARCH).then_some(own)).ok_or_else(|| {
            Fault::new(node, format!("it needs skep for {machine} to run `skep serve`")).help(format!(
                "put that program as `skep-{machine}` beside skep or into `--agent-dir`; `cargo dist` builds it"
            ))
        })?;
        fs::read(&path).map_err(|error| Fault::new(path.display(), error))
    }

    fn agents(&self) -> io::Result<Vec<(String, Vec<u8>)>> {
        let agents = Agents::find(self.programs)?;
        let unpacked = agents.iter().map(|(machine, build)| {
            let mut binary = Vec::new();
            GzDecoder::new(build.gzip()).read_to_end(&mut binary)?;
            Ok((format!("skep-agent-{machine}"), binary))
        });
        unpacked.collect()
    }

    /// A known_hosts file for each node that answers. The files of other nodes stay as they are.
    async fn host_keys(&self) -> Vec<(String, Vec<u8>)> {
        let each = self.sessions.iter().map(async |(name, session)| {
            let keys =
                session.output_of("cut -d' ' -f1,2 /etc/ssh/ssh_host_*_key.pub | sed 's/^/* /'", 1 << 16);
            Some((format!("known_hosts.{name}"), keys.await.ok()?))
        });
        join_all(each).await.into_iter().flatten().collect()
    }
}

/// The content of a key, as the program that reads it expects it. None if the file does not exist.
fn key(name: &str, path: &Path) -> Result<Option<Vec<u8>>, String> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|error| format!("cannot read it: {error}"))?,
    };
    if name == "git-crypt-key" {
        return Ok(Some(bytes));
    }
    let text = encoding::decode(bytes).map_err(|at| format!("it is not UTF-8 text (from byte {at} on)"))?;
    let text =
        if name == "git-credentials" { elsewhere::credentials(&text)? } else { text.replace('\r', "") };
    Ok(Some(text.into_bytes()))
}
