//! Offers an SSH key to a user who has none.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

use skep_exec::fleet::fresh::target;
use skep_inventory::model::{Inventory, Node};
use skep_ssh::{Identities, WhichAgent};

use crate::run::console::ask;
use crate::run::options::Common;

/// Offers a key if a node would need one of the usual keys, and the user has none. This comes before all other questions.
pub(crate) async fn offer_if_missing(common: &Common, inventory: &Inventory) {
    if !ask::may_offer(common) || has_usual_file() {
        return;
    }
    for node in inventory.nodes.iter().filter(|node| !node.login.is_this_computer) {
        let has_password = node.login.password.is_some() && node.first_login.is_none();
        let is_chosen = common.limit.is_empty() || common.limit.contains(&node.name);
        if has_password || !is_chosen || !node.login.keys.is_empty() {
            continue;
        }
        let Some(target) = target(node).await.filter(|target| target.keys.is_empty()) else { continue };
        let is_served = match target.agent {
            WhichAgent::Usual => agent_has_keys(),
            WhichAgent::At(_) => true,
            WhichAgent::None => false,
        };
        if !is_served {
            offer(common, "You have no SSH key");
            return;
        }
    }
}

/// Whether a first login has a public key to install on a node.
pub(crate) async fn can_be_installed(node: &Node) -> bool {
    target(node).await.is_some_and(|target| !Identities::from_env().public_lines(&target.keys).is_empty())
}

/// Asks, and lets `ssh-keygen` make the key. That program asks for the passphrase itself. Does nothing if the user has
/// one of the usual key files.
pub(crate) fn offer(common: &Common, why: &str) {
    let Some(file) = new_file().filter(|_| !has_usual_file()) else { return };
    if !ask::prompt(&format!("{why}. Make {} with ssh-keygen?", file.display())) {
        return;
    }
    let cause = match make(&file) {
        Ok(status) if status.success() => return common.printer().note(&format!("wrote {}", file.display())),
        Ok(status) => format!("ssh-keygen failed ({status})"),
        Err(error) => format!("{error}; `ssh-keygen` is part of OpenSSH's client"),
    };
    common.printer().note(&format!("no key was made: {cause}"));
}

fn make(file: &Path) -> std::io::Result<ExitStatus> {
    if let Some(folder) = file.parent() {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    }
    // Standard output is for skep's result.
    Command::new("ssh-keygen")
        .args(["-q", "-t", "ed25519", "-f"])
        .arg(file)
        .stdout(std::io::stderr())
        .status()
}

fn new_file() -> Option<PathBuf> {
    Some(std::env::home_dir().filter(|home| !home.as_os_str().is_empty())?.join(".ssh/id_ed25519"))
}

fn has_usual_file() -> bool {
    !Identities::from_env().key_files(&[]).is_empty()
}

fn agent_has_keys() -> bool {
    let mut list = Command::new("ssh-add");
    list.arg("-l").stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    std::env::var_os("SSH_AUTH_SOCK").is_some() && list.status().is_ok_and(|status| status.success())
}
