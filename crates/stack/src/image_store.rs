//! The images that a node has, and which of them nothing needs.

use serde::Serialize;
use skep_docker::Container;
use skep_docker::Info;
use skep_docker::Service;
use skep_docker::StoredImage;
use skep_docker::SwarmSnapshot;

use super::image::Image;
use super::pushed;

/// The way out if the classic store cannot do something.
pub const USE_CONTAINERD: &str = "use the containerd store of Docker 28 or newer: `engine: {source: docker, options: {features: \
                                  {containerd-snapshotter: true}}}` in the inventory";

/// Where an engine keeps its images.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Store {
    /// It knows the digest of an image only if it has pulled the image under that name.
    Classic,
    /// It knows the digest of each image.
    Containerd,
}

impl From<Info<'_>> for Store {
    fn from(info: Info<'_>) -> Self {
        if info.has_containerd_store() { Self::Containerd } else { Self::Classic }
    }
}

/// An image on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Stored {
    /// Its ID in the engine.
    pub id: String,
    /// Its names with tags, then those with digests.
    pub names: Vec<String>,
    /// Its size. Layers that it shares with other images count too.
    pub bytes: u64,
}

impl From<&StoredImage> for Stored {
    fn from(image: &StoredImage) -> Self {
        let mut names: Vec<_> = image.names().map(str::to_owned).collect();
        names.dedup();
        Self { id: image.id().to_owned(), names, bytes: image.bytes() }
    }
}

impl Stored {
    /// Whether an engine takes this image for a service with that name.
    pub fn is(&self, wanted: &str) -> bool {
        let image = Image::read(wanted);
        let tag = image.tag.clone().filter(|_| image.digest.is_none());
        let by_id = wanted.len() >= 12
            && self.id.trim_start_matches("sha256:").starts_with(wanted.trim_start_matches("sha256:"));
        // The containerd store lists some images without their names. Its IDs are the digests.
        let by_digest = image.exact_digest().as_ref() == Some(&self.id)
            && (image.digest.is_some() || self.names.is_empty());
        by_id || by_digest || self.names.contains(&Image { tag, ..image }.familiar())
    }

    /// The name for people: the first tag, else the first name, else the ID.
    pub fn title(&self) -> String {
        let is_plain = |name: &&String| Image::read(name).exact_digest().is_none();
        let name = self.names.iter().find(is_plain).or(self.names.first());
        name.map_or_else(
            || self.id.trim_start_matches("sha256:").chars().take(12).collect(),
            |name| Image::read(name).short(),
        )
    }

    /// What needs the image, as texts for people. `containers` are those of its node. Empty if it may be removed.
    pub fn needed_by(&self, swarm: &SwarmSnapshot, containers: &[Container]) -> Vec<String> {
        let user = |service: &Service| match service.previous() {
            _ if self.is(service.spec().image()) => Some(service.name().to_owned()),
            Some(previous) if self.is(previous.image()) => Some(format!("a rollback of {}", service.name())),
            _ => None,
        };
        let mut users: Vec<_> = swarm.services.iter().filter_map(user).collect();
        if pushed::all(swarm).iter().any(|one| self.is(&one.local_name())) {
            users.push("`skep image push`".to_owned());
        }
        if users.is_empty() && containers.iter().any(|container| container.image_id() == self.id) {
            users.push("a container".to_owned());
        }
        users
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_store_is_asked_and_not_guessed_from_the_version() {
        let status = json!([["driver-type", "io.containerd.snapshotter.v1"]]);
        assert_eq!(
            Store::from(Info(&json!({ "ServerVersion": "26.1", "DriverStatus": status }))),
            Store::Containerd
        );
        assert_eq!(
            Store::from(Info(
                &json!({ "ServerVersion": "29.0", "DriverStatus": [["Backing Filesystem", "extfs"]] })
            )),
            Store::Classic
        );
    }

    #[test]
    fn images_of_services_rollbacks_and_containers_are_needed() {
        let spec =
            |image: &str| json!({ "Name": "web", "TaskTemplate": { "ContainerSpec": { "Image": image } } });
        let services = vec![
            json!({ "Spec": spec("nginx:1@sha256:2"), "PreviousSpec": spec("docker.io/library/nginx:1@sha256:1") }),
            json!({ "Spec": spec("own") }),
        ];
        let swarm = SwarmSnapshot { services: skep_docker::read_all(services), ..SwarmSnapshot::default() };
        for (image, expected) in [
            (json!({ "RepoDigests": ["nginx@sha256:2"] }), &["web"][..]),
            (json!({ "RepoDigests": ["nginx@sha256:1"] }), &["a rollback of web"]),
            (json!({ "RepoTags": ["own:latest"] }), &["web"]),
            (json!({ "Id": "sha256:1" }), &["a rollback of web"]),
            (json!({ "Id": "sha256:c", "RepoTags": ["<none>:<none>"] }), &["a container"]),
            (json!({ "RepoTags": ["nginx:1"], "RepoDigests": ["nginx@sha256:0"] }), &[]),
        ] {
            assert_eq!(
                Stored::from(&StoredImage::from(&image))
                    .needed_by(&swarm, &[Container::from(&json!({ "ImageID": "sha256:c" }))]),
                expected,
                "{image}"
            );
        }
    }
}
