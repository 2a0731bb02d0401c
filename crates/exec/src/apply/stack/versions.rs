//! Versions of configs and secrets. Engines never change the content of such an object, so new content needs a new
//! object.
//!
//! The first version has the name that Docker's own command gives it. Later versions have eight random letters more,
//! which reveal nothing about the content.
//!
//! skep stores no hash of a secret. To find the version with a certain content, it asks the engine to update a secret
//! with a version number that no object has. The engine always refuses this, and the reason shows whether the content
//! would change.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use secrecy::{ExposeSecret, SecretSlice, SecretString};
use serde_json::Value;
use skep_agent::resource::TextChange;
use skep_docker::{Config, ConfigKind, SwarmSnapshot, VERSION_OF, of_stack};
use skep_engine::Error;
use skep_inventory::Diagnostic;
use skep_stack::convert::{Content, FileObject, Stack};
use skep_stack::load::Project;
use skep_stack::plan::{Version, Versions};

use super::Manager;
use crate::content;

/// The longest name that engines accept.
const LONGEST: usize = 64;

/// The configs and secrets that have to be made: their specification and content, by [`ConfigKind::key`].
#[derive(Default)]
pub struct Contents(BTreeMap<String, (Value, SecretString)>, Vec<SecretString>);

impl Contents {
    /// The texts of all secrets that were read, also of those that the swarm has already.
    pub(super) fn secrets(&self) -> &[SecretString] {
        &self.1
    }
}

/// Finds the versions of a stack's configs and secrets that have the content of its files. Prepares those that are
/// missing.
///
/// # Errors
/// Returns a problem for each config or secret that cannot be read or found.
pub async fn versions(
    manager: &Manager,
    project: &Project,
    stack: &Stack,
    swarm: &SwarmSnapshot,
) -> Result<(Versions, Contents), Vec<Diagnostic>> {
    let (mut versions, mut contents, mut problems) = (Versions::new(), Contents::default(), Vec::new());
    let configs = stack.configs.iter().map(|object| (ConfigKind::Config, object, &swarm.configs));
    let secrets = stack.secrets.iter().map(|object| (ConfigKind::Secret, object, &swarm.secrets));
    for (kind, object, there) in configs.chain(secrets) {
        let found = async {
            let named = there.iter().find(|there| there.name() == object.name);
            if object.content.is_none() {
                return named.map(version).ok_or_else(|| missing(kind.section(), object));
            }
            let bytes = content::read(project, object, kind == ConfigKind::Secret).await?;
            let text = std::str::from_utf8(bytes.expose_secret()).ok().filter(|_| kind == ConfigKind::Secret);
            contents.1.extend(text.map(SecretString::from));
            let known: Vec<_> =
                of_stack(there, &stack.name).filter(|one| is_version(one, &object.name)).collect();
            let holding = manager.holding(kind, &known, object, &bytes).await;
            if let Some(there) =
                holding.map_err(|error| Diagnostic::error(&object.place, error.to_string(), ""))?
            {
                return Ok(version(there));
            }
            let (name, spec) = new(object, named.is_some());
            contents.0.insert(kind.key(&name), (spec, STANDARD.encode(bytes.expose_secret()).into()));
            let text = (kind == ConfigKind::Config).then(|| change(&known, object, &bytes, swarm)).flatten();
            Ok(Version { name, id: None, text })
        };
        match found.await {
            Ok(version) => drop(versions.insert(kind.key(&object.name), version)),
            Err(problem) => problems.push(problem),
        }
    }
    if problems.is_empty() { Ok((versions, contents)) } else { Err(problems) }
}

/// The same manager, which has compared the secrets of all these stacks in one round trip. That leaves out those from commands,
/// which should run only once.
pub async fn having_compared_secrets(
    manager: &Manager,
    stacks: &[&(Project, Stack)],
    swarm: &SwarmSnapshot,
) -> Manager {
    let mut requests = Vec::new();
    for (project, stack) in stacks {
        for object in &stack.secrets {
            if matches!(object.content, None | Some(Content::Command(_) | Content::Driver)) {
                continue;
            }
            // The plan of its stack reports this.
            let Ok(bytes) = content::read(project, object, true).await else { continue };
            let known = of_stack(&swarm.secrets, &stack.name).filter(|one| is_version(one, &object.name));
            requests
                .extend(known.map(|there| comparison(there, &bytes)).map(|(path, spec)| (path, Some(spec))));
        }
    }
    Manager::of(manager.api.having_asked(requests).await)
}

/// The path and the body of the request.
fn comparison(there: &Config, bytes: &SecretSlice<u8>) -> (String, Value) {
    let spec = there.with_data(&STANDARD.encode(bytes.expose_secret()));
    (format!("/secrets/{}/update?version=0", there.id()), spec)
}

fn missing(section: &str, object: &FileObject) -> Diagnostic {
    let what = section.trim_end_matches('s');
    let message = format!("`{}` is external, and the swarm has no {what} of that name", object.name);
    let help = format!("make it on a manager: `docker {what} create {} FILE`", object.name);
    Diagnostic::error(&object.place, message, help)
}

fn version(there: &Config) -> Version {
    Version { name: there.name().into(), id: Some(there.id().into()), text: None }
}

fn is_version(there: &Config, name: &str) -> bool {
    there.name() == name || there.labels().get(VERSION_OF) == Some(name)
}

/// The name and the specification of a new version, without its content.
fn new(object: &FileObject, taken: bool) -> (String, Value) {
    let (mut name, mut labels) = (object.name.clone(), object.labels.clone());
    labels[VERSION_OF] = name.clone().into();
    if taken {
        name = format!("{}-{}", &name[..name.len().min(LONGEST - 9)], letters());
    }
    let spec = Config::spec(&name, labels, &object.driver);
    (name, spec)
}

/// Eight random letters and digits.
fn letters() -> String {
    use std::hash::{BuildHasher, RandomState};
    const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
    let bytes = RandomState::new().hash_one(std::time::Instant::now()).to_le_bytes();
    bytes.iter().map(|byte| char::from(LETTERS[usize::from(byte % 32)])).collect()
}

/// What changes in the text of a config. After a revert, the version in use is not the newest one.
fn change(
    known: &[&Config],
    object: &FileObject,
    bytes: &SecretSlice<u8>,
    swarm: &SwarmSnapshot,
) -> Option<TextChange> {
    let used = || swarm.services.iter().flat_map(|one| one.spec().template().uses(ConfigKind::Config));
    let newest = known.iter().max_by_key(|there| (used().any(|(_, id)| id == there.id()), there.created()));
    let before = newest.and_then(|there| String::from_utf8(data(there)?).ok());
    let after = String::from_utf8(bytes.expose_secret().to_vec()).ok()?;
    Some(TextChange { path: object.name.clone().into(), before, after: Some(after) })
}

fn data(there: &Config) -> Option<Vec<u8>> {
    STANDARD.decode(there.data()?).ok()
}

impl Manager {
    /// Finds the object in `known` that has this content.
    async fn holding<'v>(
        &self,
        kind: ConfigKind,
        known: &[&'v Config],
        object: &FileObject,
        bytes: &SecretSlice<u8>,
    ) -> Result<Option<&'v Config>, Error> {
        for &there in known.iter().filter(|there| there.has_drivers(&object.driver)) {
            let same = match kind {
                ConfigKind::Config => data(there).is_some_and(|data| data == bytes.expose_secret()),
                _ if bytes.expose_secret().is_empty() => true,
                _ => self.holds_secret(there, bytes).await?,
            };
            if same {
                return Ok(Some(there));
            }
        }
        Ok(None)
    }

    /// Whether a secret has this content. The engine always refuses an update with version number 0, but the reason
    /// depends on whether the content would change.
    async fn holds_secret(&self, there: &Config, bytes: &SecretSlice<u8>) -> Result<bool, Error> {
        const DOING: &str = "compare a secret";
        let (path, spec) = comparison(there, bytes);
        match self.api.post(DOING, &path, &spec, None).await {
            Err(Error::Refused { message, .. }) if message.contains("only updates to Labels") => Ok(false),
            Err(Error::Refused { message, .. }) if message.contains("out of sequence") => Ok(true),
            Err(error) => Err(error),
            Ok(_) => Ok(true),
        }
    }

    /// Makes the missing versions. Returns the IDs of all versions, by [`ConfigKind::key`].
    pub(super) async fn make(
        &self,
        versions: &Versions,
        contents: &Contents,
    ) -> Result<BTreeMap<String, String>, Error> {
        let mut ids = BTreeMap::new();
        for (key, version) in versions {
            let (kind, doing) = match key.starts_with(ConfigKind::Secret.section()) {
                true => (ConfigKind::Secret, "make a secret"),
                false => (ConfigKind::Config, "make a config"),
            };
            let key = kind.key(&version.name);
            if let Some(id) = &version.id {
                ids.insert(key, id.clone());
            } else if let Some((spec, data)) = contents.0.get(&key) {
                let spec = Config::spec_with_data(spec, data.expose_secret());
                let made = self.api.post(doing, &format!("/{}/create", kind.section()), &spec, None).await?;
                ids.insert(key, skep_docker::id(&made).to_owned());
            }
        }
        Ok(ids)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn later_versions_have_names_that_fit() {
        let object = |name: &str| FileObject {
            name: name.to_owned(),
            content: None,
            labels: json!({"a": "b"}),
            driver: json!({}),
            place: Default::default(),
        };
        let (name, spec) = new(&object("web_conf"), false);
        assert_eq!(name, "web_conf");
        assert_eq!(spec, json!({"Name": "web_conf", "Labels": {"a": "b", VERSION_OF: "web_conf"}}));
        let long = "x".repeat(64);
        let (name, spec) = new(&object(&long), true);
        assert_eq!(name.len(), 64);
        assert!(
            is_version(&json!({ "Spec": spec }).into(), &long)
                && !is_version(&json!({ "Spec": spec }).into(), "web_conf")
        );
        assert_ne!(new(&object("a"), true).0, new(&object("a"), true).0);
    }
}
