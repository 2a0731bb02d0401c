//! Finds the files of this computer that have the secrets of an inventory.

use std::collections::BTreeSet;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use skep_inventory::notify::{AddressSource, Target};
use skep_inventory::{Inventory, SecretSource};

/// Those files by device and inode, so that no link hides one.
pub(super) struct SecretFiles(BTreeSet<(u64, u64)>);

impl SecretFiles {
    pub(super) fn of(inventory: &Inventory) -> Self {
        let files = secret_paths(inventory).into_iter().filter_map(|path| path.metadata().ok());
        Self(files.map(|file| (file.dev(), file.ino())).collect())
    }

    pub(super) fn has(&self, file: &Metadata) -> bool {
        self.0.contains(&(file.dev(), file.ino()))
    }
}

/// The paths of those files. Some may not exist.
pub fn secret_paths(inventory: &Inventory) -> BTreeSet<&PathBuf> {
    let of_sources = sources(inventory).into_iter().filter_map(|source| match source {
        SecretSource::File(path) => Some(path),
        SecretSource::Env(_) | SecretSource::Command(_) => None,
    });
    of_sources.chain(keys(inventory)).collect()
}

fn sources(inventory: &Inventory) -> Vec<&SecretSource> {
    let mut all = Vec::new();
    for node in &inventory.nodes {
        let login = &node.login;
        all.extend([&login.password, &login.key_passphrase, &login.sudo_password].into_iter().flatten());
        all.extend(
            node.first_login.iter().flat_map(|first| [&first.password, &first.new_password]).flatten(),
        );
    }
    all.extend(inventory.backup.iter().map(|backup| &backup.password));
    all.extend(
        inventory.serve.iter().flat_map(|serve| [&serve.page_password, &serve.page_proxy_secret]).flatten(),
    );
    let addresses = inventory.notify.targets.iter().filter_map(|target| match target {
        Target::Url(address) => Some(address),
        Target::Command(_) => None,
    });
    for address in addresses.chain(&inventory.notify.heartbeat) {
        if let AddressSource::Secret(source) = address {
            all.push(source);
        }
    }
    all
}

/// The keys and logins that the inventory names by their paths.
fn keys(inventory: &Inventory) -> Vec<&PathBuf> {
    let mut all = Vec::from_iter(inventory.nodes.iter().flat_map(|node| &node.login.keys));
    all.extend(inventory.files.iter().filter(|placed| placed.credentials).map(|placed| &placed.from));
    if let Some(backup) = &inventory.backup {
        all.extend(&backup.credentials);
        all.extend(backup.further.iter().flat_map(|target| &target.credentials));
    }
    if let Some(serve) = &inventory.serve {
        let keys = [&serve.git_credentials, &serve.age_key, &serve.git_crypt_key, &serve.registry_logins];
        all.extend(keys.into_iter().flatten());
    }
    all
}
