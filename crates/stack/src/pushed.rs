//! The images of `skep image push`. The swarm has a config for each, so that every computer deploys the same image.

use serde_json::{Value, json};
use skep_agent::resource::file::sha256;
use skep_docker::{Config, SwarmSnapshot, request};

use super::image::Image;

const NAME: &str = "skep.image.name";
const DIGEST: &str = "skep.image.digest";
const PLATFORMS: &str = "skep.image.platforms";

/// An image that the nodes have got from a user, and not from a registry.
#[derive(Debug, Clone, PartialEq)]
pub struct Pushed {
    /// Its name, with a tag.
    pub name: String,
    /// The digest of the list of its platforms.
    pub digest: String,
    /// Its platforms, in the engine's format.
    pub platforms: Vec<Value>,
}

impl Pushed {
    fn read(config: &Config) -> Option<Self> {
        let label = |key: &str| config.labels().get(key);
        let platforms = serde_json::from_str(label(PLATFORMS)?).ok()?;
        Some(Self { name: label(NAME)?.to_owned(), digest: label(DIGEST)?.to_owned(), platforms })
    }

    /// The name of this version in services and on nodes.
    pub fn local_name(&self) -> String {
        Image::read(&self.name).local(&self.digest).familiar()
    }

    /// The specification of its config.
    pub fn config(&self) -> Value {
        let labels =
            json!({ NAME: self.name, DIGEST: self.digest, PLATFORMS: json!(self.platforms).to_string() });
        request::config_of_labels(&format!("skep-image-{:.12}", sha256(self.name.as_bytes())), &labels)
    }
}

/// All such images.
pub fn all(swarm: &SwarmSnapshot) -> Vec<Pushed> {
    swarm.configs.iter().filter_map(Pushed::read).collect()
}

/// The config and the image for a name as users write it.
pub fn find<'s>(swarm: &'s SwarmSnapshot, name: &str) -> Option<(&'s Config, Pushed)> {
    let name = Image::read(name).familiar();
    let config = swarm.configs.iter().find(|config| config.labels().get(NAME) == Some(&name))?;
    Some((config, Pushed::read(config)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_config_is_read_and_written_as_it_was() {
        let stored: Value =
            serde_json::from_str(include_str!("../../../tests/fixtures/downloads/pushed-v1.json")).unwrap();
        let swarm = SwarmSnapshot {
            configs: vec![json!({ "Spec": {} }).into(), json!({ "Spec": stored }).into()],
            ..SwarmSnapshot::default()
        };
        let (_, pushed) = find(&swarm, "docker.io/my/app").unwrap();
        assert_eq!(pushed.config(), stored);
        assert_eq!(all(&swarm), [pushed]);
        assert!(find(&swarm, "my/app:1").is_none());
    }
}
