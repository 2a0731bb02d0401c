//! The key `serve.repository` as people write it: only an address, and addresses that mean something else.

use std::fmt;

use schemars::{Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};

use super::{GitAddress, RepositoryKeys};
use crate::Spot;
use crate::address::leading_port;

enum Form {
    Url(String),
    Keys(Box<RepositoryKeys>),
}

pub(super) fn read<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Spot<RepositoryKeys>>, D::Error> {
    Ok(Option::<Spot<Form>>::deserialize(deserializer)?.map(|form| match &form.value {
        Form::Url(url) => {
            form.with(RepositoryKeys { url: Some(form.with(url)), ..RepositoryKeys::default() })
        }
        Form::Keys(keys) => form.with((**keys).clone()),
    }))
}

pub(super) fn schema(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [{"type": ["string", "null"]}, generator.subschema_for::<RepositoryKeys>()]})
}

impl<'de> Deserialize<'de> for Form {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(FormVisitor)
    }
}

struct FormVisitor;

impl<'de> Visitor<'de> for FormVisitor {
    type Value = Form;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an address, or keys such as `{url: URL}`")
    }

    fn visit_str<E>(self, url: &str) -> Result<Form, E> {
        Ok(Form::Url(url.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Form, A::Error> {
        RepositoryKeys::deserialize(MapAccessDeserializer::new(map)).map(|keys| Form::Keys(Box::new(keys)))
    }
}

impl GitAddress<'_> {
    /// What is surprising about the meaning of `url`, from which this was read, and the spelling that was likely meant.
    pub(crate) fn doubt(&self, url: &str) -> Option<(String, String)> {
        // Where GitLab, GitHub and Gitea show a branch.
        const PAGES: [&str; 6] = ["/-/tree/", "/-/blob/", "/tree/", "/blob/", "/src/branch/", "/src/tag/"];
        if !url.contains("://") {
            let (server, written) = url.split_at(url.find(self.path)?);
            let (port, path) = leading_port(written).filter(|_| server.ends_with(':'))?;
            let message = format!("`{port}` is read as a folder, not as the port");
            return Some((message, format!("write `ssh://{server}{port}/{path}`")));
        }
        // A repository has an owner and a name before them.
        let is_page = |page: &&&str| self.path.find(**page).is_some_and(|at| self.path[..at].contains('/'));
        let (repository, rest) =
            url.split_once(PAGES.iter().find(is_page).filter(|_| self.ssh_port.is_none())?)?;
        let branch = rest.split('/').next()?;
        let message = "this is the address of a page, which git cannot fetch".to_owned();
        Some((message, format!("write `repository: {{url: \"{repository}\", branch: {branch}}}`")))
    }
}
