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
use serde_json::{Value, json};

use super::Manager;
use crate::engine::Error;
use crate::inventory::Diagnostic;
use crate::resource::TextChange;
use crate::stack::content;
use crate::stack::convert::{FileObject, Stack};
use crate::stack::load::Project;
use crate::stack::plan::{Observed, Version, Versions, of_stack};
use crate::stack::tasks::text;

/// The label of later versions. Its value is the name of the first version.
pub(super) const VERSION_OF: &str = "skep.version-of";

/// The longest name that engines accept.
const LONGEST: usize = 64;

/// Configs or secrets, with their names in the engine's API.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct ObjectKind {
    /// The path of their requests, and their section in compose files.
    pub(super) section: &'static str,
    /// The list in which a container refers to them.
    pub(super) list: &'static str,
    /// The field of such a reference with the name.
    pub(super) name: &'static str,
    /// The field with the ID.
    pub(super) id: &'static str,
}

impl ObjectKind {
    const CONFIG: Self = Self { section: "configs", list: "Configs", name: "ConfigName", id: "ConfigID" };
    const SECRET: Self = Self { section: "secrets", list: "Secrets", name: "SecretName", id: "SecretID" };
    pub(super) const ALL: [Self; 2] = [Self::CONFIG, Self::SECRET];

    /// What distinguishes a config and a secret of the same name.
    pub(super) fn key(self, name: &str) -> String {
        format!("{}/{name}", self.section)
    }
}

/// The configs and secrets that have to be made: their specification and content, by [`ObjectKind::key`].
#[derive(Default)]
pub struct Contents(BTreeMap<String, (Value, SecretString)>);

/// Shows names only, never the content.
impl std::fmt::Debug for Contents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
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
    observed: &Observed,
) -> Result<(Versions, Contents), Vec<Diagnostic>> {
    let (mut versions, mut contents, mut problems) = (Versions::new(), Contents::default(), Vec::new());
    let configs = stack.configs.iter().map(|object| (ObjectKind::CONFIG, object, &observed.configs));
    let secrets = stack.secrets.iter().map(|object| (ObjectKind::SECRET, object, &observed.secrets));
    for (kind, object, there) in configs.chain(secrets) {
        let found = async {
            let named = there.iter().find(|there| there["Spec"]["Name"] == object.name.as_str());
            if object.content.is_none() {
                return named.map(version).ok_or_else(|| missing(kind.section, object));
            }
            let bytes = content::read(project, object, kind == ObjectKind::SECRET).await?;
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
            let text = (kind == ObjectKind::CONFIG).then(|| change(&known, object, &bytes)).flatten();
            Ok(Version { name, id: None, text })
        };
        match found.await {
            Ok(version) => drop(versions.insert(kind.key(&object.name), version)),
            Err(problem) => problems.push(problem),
        }
    }
    if problems.is_empty() { Ok((versions, contents)) } else { Err(problems) }
}

fn missing(section: &str, object: &FileObject) -> Diagnostic {
    let what = section.trim_end_matches('s');
    let message = format!("`{}` is external, and the swarm has no {what} of that name", object.name);
    let help = format!("make it on a manager: `docker {what} create {} FILE`", object.name);
    Diagnostic::error(&object.place, message, help)
}

fn version(there: &Value) -> Version {
    Version { name: text(&there["Spec"]["Name"]).into(), id: Some(text(&there["ID"]).into()), text: None }
}

fn is_version(there: &Value, name: &str) -> bool {
    there["Spec"]["Name"] == name || there["Spec"]["Labels"][VERSION_OF] == name
}

/// The name and the specification of a new version, without its content.
fn new(object: &FileObject, taken: bool) -> (String, Value) {
    let mut spec = object.driver.clone();
    spec["Labels"] = object.labels.clone();
    let mut name = object.name.clone();
    if taken {
        spec["Labels"][VERSION_OF] = name.clone().into();
        name = format!("{}-{}", &name[..name.len().min(LONGEST - 9)], letters());
    }
    spec["Name"] = name.clone().into();
    (name, spec)
}

/// Eight random letters and digits.
fn letters() -> String {
    use std::hash::{BuildHasher, RandomState};
    const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
    let mut number = RandomState::new().hash_one(std::time::Instant::now());
    let mut next = || {
        let letter = LETTERS[(number % 32) as usize];
        number /= 32;
        char::from(letter)
    };
    (0..8).map(|_| next()).collect()
}

/// What changes in the text of a config.
fn change(known: &[&Value], object: &FileObject, bytes: &SecretSlice<u8>) -> Option<TextChange> {
    let newest = known.iter().max_by_key(|there| there["CreatedAt"].as_str().unwrap_or_default().to_owned());
    let before = newest.and_then(|there| String::from_utf8(data(there)?).ok());
    let after = String::from_utf8(bytes.expose_secret().to_vec()).ok()?;
    Some(TextChange { path: object.name.clone().into(), before, after: Some(after) })
}

fn data(there: &Value) -> Option<Vec<u8>> {
    STANDARD.decode(there["Spec"]["Data"].as_str()?).ok()
}

impl Manager {
    /// Finds the object in `known` that has this content.
    async fn holding<'v>(
        &self,
        kind: ObjectKind,
        known: &[&'v Value],
        object: &FileObject,
        bytes: &SecretSlice<u8>,
    ) -> Result<Option<&'v Value>, Error> {
        for there in known {
            let is_same = |key: &&str| text(&there["Spec"][key]["Name"]) == text(&object.driver[key]["Name"]);
            if !["Driver", "Templating"].iter().all(is_same) {
                continue;
            }
            let same = match kind {
                ObjectKind::CONFIG => data(there).is_some_and(|data| data == bytes.expose_secret()),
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
    async fn holds_secret(&self, there: &Value, bytes: &SecretSlice<u8>) -> Result<bool, Error> {
        const DOING: &str = "compare a secret";
        let spec = json!({ "Name": there["Spec"]["Name"], "Labels": there["Spec"]["Labels"], "Data": STANDARD.encode(bytes.expose_secret()) });
        let path = format!("/secrets/{}/update?version=0", there["ID"].as_str().unwrap_or_default());
        match self.api.post(DOING, &path, &spec, None).await {
            Err(Error::Refused { message, .. }) if message.contains("only updates to Labels") => Ok(false),
            Err(Error::Refused { message, .. }) if message.contains("out of sequence") => Ok(true),
            Err(error) => Err(error),
            Ok(_) => Ok(true),
        }
    }

    /// Makes the missing versions. Returns the IDs of all versions, by [`ObjectKind::key`].
    pub(super) async fn make(
        &self,
        versions: &Versions,
        contents: &Contents,
    ) -> Result<BTreeMap<String, String>, Error> {
        let mut ids = BTreeMap::new();
        for (key, version) in versions {
            let (kind, doing) = match key.starts_with(ObjectKind::SECRET.section) {
                true => (ObjectKind::SECRET, "make a secret"),
                false => (ObjectKind::CONFIG, "make a config"),
            };
            let key = kind.key(&version.name);
            if let Some(id) = &version.id {
                ids.insert(key, id.clone());
            } else if let Some((spec, data)) = contents.0.get(&key) {
                let mut spec = spec.clone();
                spec["Data"] = data.expose_secret().into();
                let made = self.api.post(doing, &format!("/{}/create", kind.section), &spec, None).await?;
                ids.insert(key, text(&made["ID"]).to_owned());
            }
        }
        Ok(ids)
    }
}

#[cfg(test)]
mod tests {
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
        assert_eq!((name.as_str(), &spec), ("web_conf", &json!({"Name": "web_conf", "Labels": {"a": "b"}})));
        let long = "x".repeat(64);
        let (name, spec) = new(&object(&long), true);
        assert_eq!(name.len(), 64);
        assert!(
            is_version(&json!({ "Spec": spec }), &long) && !is_version(&json!({ "Spec": spec }), "web_conf")
        );
        assert_ne!(new(&object("a"), true).0, new(&object("a"), true).0);
    }
}
