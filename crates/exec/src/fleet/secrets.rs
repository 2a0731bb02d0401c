//! Fetches the passwords and passphrases that the inventory names for logins.

use std::collections::BTreeMap;

use secrecy::SecretString;
use skep_agent::host::Fault;
use skep_inventory::SecretSource;
use skep_inventory::model::{Login, Node, NodeName};

/// The secrets that the nodes' logins name.
#[derive(Default)]
pub(super) struct Secrets(Vec<(SecretSource, Result<SecretString, String>)>);

/// Where the secrets of a node's logins come from.
fn sources<'n>(
    node: &'n Node,
    first_logins: &BTreeMap<NodeName, bool>,
) -> impl Iterator<Item = &'n SecretSource> + use<'n> {
    let Login { password, key_passphrase, sudo_password, .. } = &node.login;
    let first = node.first_login.as_ref().filter(|_| first_logins.contains_key(&node.name));
    let first = first.into_iter().flat_map(|first| [&first.password, &first.new_password]);
    [password, key_passphrase, sudo_password].into_iter().chain(first).flatten()
}

impl Secrets {
    /// Fetches each secret once, one after the other, because a command may ask the user for a passphrase.
    pub(super) async fn resolve(nodes: &[Node], first_logins: &BTreeMap<NodeName, bool>) -> Self {
        let mut secrets = Self::default();
        for source in nodes.iter().flat_map(|node| sources(node, first_logins)) {
            if secrets.find(source).is_none() {
                let secret = source.resolve().await.map_err(|error| error.to_string());
                secrets.0.push((source.clone(), secret));
            }
        }
        secrets
    }

    fn find(&self, source: &SecretSource) -> Option<&Result<SecretString, String>> {
        self.0.iter().find(|(known, _)| known == source).map(|(_, secret)| secret)
    }

    pub(super) fn of(
        &self,
        node: &Node,
        source: &Option<SecretSource>,
    ) -> Result<Option<SecretString>, Fault> {
        let secret = source.as_ref().and_then(|source| self.find(source));
        secret.cloned().transpose().map_err(|cause| Fault::new(&node.name, cause))
    }
}
