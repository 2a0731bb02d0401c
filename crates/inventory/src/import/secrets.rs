//! Replaces the secrets of an imported file by environment variables.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::draft::Candidate;
use super::findings::Findings;
use crate::secret::{Secret, SecretSource};
use crate::{Spot, file};

/// A secret that the imported file contains. Its value is never read.
#[derive(Debug, Clone)]
pub(super) struct Placeholder {
    /// The key of the inventory for it.
    pub(super) key: &'static str,
    /// The environment variable, if the file already uses one.
    pub(super) variable: Option<String>,
    /// The host or group that the secret is set for.
    pub(super) scope: String,
    /// The place of the secret in the file.
    pub(super) span: Range<usize>,
}

type Field = fn(&mut file::NodeKeys) -> &mut Option<Spot<Secret>>;

/// The keys for secrets, each with the name of its variable.
const KEYS: [(&str, &str, Field); 3] = [
    ("password", "SSH_PASSWORD", |node| &mut node.password),
    ("key_passphrase", "KEY_PASSPHRASE", |node| &mut node.key_passphrase),
    ("sudo_password", "SUDO_PASSWORD", |node| &mut node.sudo_password),
];

/// Gives the nodes a source for each secret, and reports that the user must set its variable.
pub(super) fn replace(hosts: &mut [Candidate], findings: &mut Findings) {
    for (key, base, field) in KEYS {
        let secrets = hosts.iter().flat_map(|host| &host.secrets);
        let new = variables(base, secrets.filter(|one| one.key == key && one.variable.is_none()));
        for host in hosts.iter_mut() {
            let Some(secret) = host.secrets.iter().find(|one| one.key == key) else { continue };
            let variable = secret.variable.clone().unwrap_or_else(|| new[&secret.span.start].clone());
            if secret.variable.is_none() {
                let help = format!(
                    "the result has `{key}: {{env: {variable}}}`: set this variable, or name another source: \
                     `{{file: PATH}}`, `{{command: \"pass show pi\"}}`"
                );
                findings.secret(&secret.span, "this is a password, which is not copied", help);
            }
            *field(&mut host.node) = Some(Spot::new(Secret::Source(SecretSource::Env(variable)), 0..0));
        }
    }
}

/// A variable for each place with a secret.
fn variables<'a>(base: &str, secrets: impl Iterator<Item = &'a Placeholder>) -> HashMap<usize, String> {
    let mut scopes: Vec<_> = secrets.map(|one| (one.span.start, &one.scope)).collect();
    scopes.sort_unstable();
    scopes.dedup_by_key(|(place, _)| *place);
    let (mut variables, mut taken) = (HashMap::new(), HashSet::new());
    for (place, scope) in &scopes {
        let upper = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' };
        let scope: String = scope.chars().take(40).map(upper).collect();
        let first = if scopes.len() == 1 { base.to_owned() } else { format!("{base}_{scope}") };
        let mut names = std::iter::once(first.clone()).chain((2..).map(|number| format!("{first}_{number}")));
        let free = names.find(|name| taken.insert(name.clone()));
        variables.insert(*place, free.unwrap_or_default());
    }
    variables
}
