//! The files that nodes get for `skep serve` from this computer.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use secrecy::ExposeSecret;
use skep_agent::host::{Fault, hex};
use skep_agent::resource::file::sha256;
use skep_base::encoding;
use skep_inventory::SecretSource;
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::notify::Unresolved;
use skep_inventory::serve::Serve;
use skep_inventory::serve::keys::{age_keys, git_login};
use skep_plan::edit::{SETTINGS_FILE, settings_content};
use skep_plan::plan::serve::WantedFile::{self, Absent, Kept, NotHere, Sent};
use skep_plan::plan::serve::{
    Content, GIVEN_FILES, HOST_KEYS, Installed, KnownNode, NODES_FILE, NOTIFY_FILE, PAGE_PASSWORD,
    PAGE_PROXY_SECRET, Rights, UNIT, WantedFiles, unit_text,
};

use super::program::{Glibc, Programs};
use crate::fleet::{Agents, Build};

/// The cost of the hash of the page's password: log N, r and p. Checking a password takes 8 MB on the manager.
const COST: (u8, u32, u32) = (13, 8, 4);

/// What the files come from. Each file is read once, however many nodes get it.
pub struct FileSources<'a> {
    inventory: &'a Inventory,
    serve: &'a Serve,
    /// The folder in which the user keeps programs for other architectures.
    folder: Option<&'a Path>,
    programs: Programs<'a>,
    /// The C library of each serving node that has said it.
    pub libraries: BTreeMap<NodeName, Glibc>,
    agents: Option<BTreeMap<String, Content>>,
    shared: Option<Result<WantedFiles, Fault>>,
}

impl<'a> FileSources<'a> {
    /// None if the inventory has no `serve`. `folder` has the user's programs for other architectures.
    pub fn of(inventory: &'a Inventory, folder: Option<&'a Path>) -> Option<Self> {
        let (serve, programs, libraries) =
            (inventory.serve.as_ref()?, Programs::new(folder), BTreeMap::new());
        Some(Self { inventory, serve, folder, programs, libraries, agents: None, shared: None })
    }

    /// What a serving node needs to log in to the others: their list and their host keys.
    pub fn about_nodes(&self, installed: &BTreeMap<NodeName, Installed>) -> WantedFiles {
        if Rights::of(self.inventory).is_none() {
            return [(NODES_FILE.to_owned(), Absent)].into();
        }
        let keys = self.inventory.nodes.iter().map(|node| {
            let keys = installed.get(&node.name).map_or(Kept, |has| sent(has.host_keys.as_str()));
            (format!("{HOST_KEYS}{}", node.name), keys)
        });
        let list = serde_json::json!(KnownNode::all(self.inventory));
        keys.chain([(NODES_FILE.to_owned(), sent(format!("{list}\n")))]).collect()
    }

    /// The other files of a serving node with this architecture. `swarm` is the ID of the swarm.
    ///
    /// # Errors
    /// Fails if this computer has no skep for the node, or a file cannot be read.
    pub async fn files(&mut self, node: &NodeName, machine: &str, swarm: &str) -> Result<WantedFiles, Fault> {
        let shared = match self.shared.take() {
            Some(shared) => shared,
            None => self.shared_files(swarm).await,
        };
        let mut files = self.shared.insert(shared).clone()?;
        let program = self.programs.for_node(node, machine, self.libraries.get(node).copied())?;
        files.insert("skep".to_owned(), Sent(program));
        files.insert("node".to_owned(), sent(format!("{node}\n")));
        Ok(files)
    }

    /// The agents, by architecture.
    ///
    /// # Errors
    /// Fails if one cannot be read.
    pub fn agents(&mut self) -> Result<&BTreeMap<String, Content>, Fault> {
        let read = || -> io::Result<_> {
            let agents = Agents::find(self.folder)?;
            let builds = agents.iter().filter_map(|(machine, _)| Some((machine, agents.get(machine)?)));
            Ok(builds.map(|(machine, build)| (machine.to_owned(), unpacked(Arc::clone(build)))).collect())
        };
        let agents = self.agents.take().map_or_else(read, Ok);
        Ok(self.agents.insert(agents.map_err(|error| Fault::new("the agents", error))?))
    }

    /// What all serving nodes get alike.
    async fn shared_files(&mut self, swarm: &str) -> Result<WantedFiles, Fault> {
        let (inventory, serve) = (self.inventory, self.serve);
        let files = [
            (UNIT, sent(unit_text())),
            (SETTINGS_FILE, Sent(settings_content(inventory, &serve.policy))),
            ("git-credentials", key(&serve.git_credentials, |bytes| git_login(&text(bytes)?, serve))?),
            ("age-key", key(&serve.age_key, |bytes| Ok(age_keys(&text(bytes)?)))?),
            ("git-crypt-key", key(&serve.git_crypt_key, Ok)?),
            ("config.json", key(&serve.registry_logins, text)?),
            (GIVEN_FILES, given(inventory, serve)?),
            (NOTIFY_FILE, targets(inventory).await?),
            (PAGE_PASSWORD, secret(&serve.page_password, |password| password_hash(password, swarm)).await?),
            (PAGE_PROXY_SECRET, secret(&serve.page_proxy_secret, str::to_owned).await?),
        ];
        let sends_agents =
            inventory.nodes.iter().any(|node| Rights::on(inventory, &node.name) == Some(Rights::All));
        let agents = self.agents()?.iter().map(|(machine, agent)| {
            (format!("skep-agent-{machine}"), if sends_agents { Sent(agent.clone()) } else { Absent })
        });
        Ok(files.into_iter().map(|(name, file)| (name.to_owned(), file)).chain(agents).collect())
    }
}

fn unpacked(agent: Arc<Build>) -> Content {
    Content::on_demand(agent.hash.clone(), move || {
        agent.binary().map_err(|error| Fault::new("the agent", error))
    })
}

fn sent(bytes: impl Into<Vec<u8>>) -> WantedFile {
    Sent(Content::new(bytes))
}

/// A key of the user. `convert` gives it the form that the program on the node expects.
fn key<T: Into<Vec<u8>>>(
    path: &Option<PathBuf>,
    convert: impl Fn(Vec<u8>) -> Result<T, String>,
) -> Result<WantedFile, Fault> {
    let Some(path) = path else { return Ok(Absent) };
    let fault = |cause: String| Fault::new(path.display(), cause);
    match skep_base::user_file::read(path) {
        Ok(bytes) => convert(bytes).map(sent).map_err(fault),
        Err(error) => unread(path, &error),
    }
}

fn text(bytes: Vec<u8>) -> Result<String, String> {
    let text = encoding::decode(bytes).map_err(|error| format!("it {error}"))?;
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// The files of `serve.files` as one. If this computer lacks any of them, the node keeps what it has.
fn given(inventory: &Inventory, serve: &Serve) -> Result<WantedFile, Fault> {
    let mut contents = BTreeMap::new();
    for name in &serve.files {
        let path = inventory.path.with_file_name("").join(name);
        match skep_base::user_file::read(&path) {
            Ok(bytes) => drop(contents.insert(name, STANDARD.encode(bytes))),
            Err(error) => return unread(&path, &error),
        }
    }
    Ok(if contents.is_empty() { Absent } else { sent(serde_json::json!(contents).to_string()) })
}

fn unread(path: &Path, error: &io::Error) -> Result<WantedFile, Fault> {
    match error.kind() {
        io::ErrorKind::NotFound => {
            Ok(NotHere(Fault::new(path.display(), "there is no such file").help("correct it in `serve`")))
        }
        _ => Err(Fault::new(path.display(), format!("cannot read it: {error}"))),
    }
}

async fn targets(Inventory { notify, .. }: &Inventory) -> Result<WantedFile, Fault> {
    if !notify.is_set() {
        return Ok(Absent);
    }
    match notify.resolve().await {
        Ok(settings) => Ok(sent(settings.to_json())),
        Err(Unresolved { fault, is_missing: true }) => Ok(NotHere(fault)),
        Err(Unresolved { fault, .. }) => Err(fault),
    }
}

/// A secret of the page, as `convert` makes it.
async fn secret(
    source: &Option<SecretSource>,
    convert: impl Fn(&str) -> String,
) -> Result<WantedFile, Fault> {
    let Some(source) = source else { return Ok(Absent) };
    let error = match source.resolve().await {
        Ok(secret) => return Ok(sent(convert(secret.expose_secret()))),
        Err(error) => error,
    };
    let fault = Fault::new("`serve.page`", &error);
    if error.is_missing() { Ok(NotHere(fault)) } else { Err(fault) }
}

/// The salt comes from the swarm's random ID. So each swarm has its own, and a second run changes nothing.
fn password_hash(password: &str, swarm: &str) -> String {
    let (salt, (log_n, r, p)) = (sha256(format!("skep page {swarm}").as_bytes()), COST);
    let (salt, mut hash) = (&salt.as_bytes()[..16], [0; 32]);
    let made = scrypt::Params::new(log_n, r, p)
        .map(|cost| scrypt::scrypt(password.as_bytes(), salt, &cost, &mut hash));
    assert!(matches!(made, Ok(Ok(()))), "these parameters are valid");
    format!("scrypt${log_n}${r}${p}${}${}", hex(salt), hex(&hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_has_one_hash_in_a_swarm_and_another_in_the_next() {
        // From Python's `hashlib.scrypt`.
        let known = "scrypt$13$8$4$\
            33636232373830663330646433376530$\
            785112bdcc59f76f887fde2ac80c816a6f6148f4dedaf597985feffa7daa68e2";
        assert_eq!(password_hash("open barley", "c1"), known);
        assert_ne!(password_hash("open barley", "c2").rsplit('$').next(), known.rsplit('$').next());
    }
}
