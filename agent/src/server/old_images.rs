//! `skep-agent remove-images`: removes images that updates have replaced from this node.
//!
//! The limited login of `skep serve` may run it too. So it takes nothing but digests, and never uses force.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use skep_docker::{Container, StoredImage};

use super::Streams;
use crate::host::http::{self, SOCKET};

/// The first word of the command.
pub(super) const COMMAND: &str = "remove-images";
/// What stands before the digits of the digest in a [`local_tag`].
pub const LOCAL: &str = "skep-";
/// A board needs minutes to remove a large image from its card.
const LIMIT: Duration = Duration::from_secs(300);

/// Images, by the 64 digits of their digests.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OldImages {
    /// Those that may be removed.
    pub replaced: BTreeSet<String>,
    /// Those of services and rollbacks. One image can have several digests.
    pub needed: BTreeSet<String>,
}

impl OldImages {
    /// The arguments of the agent. It prints how many images it has removed.
    pub fn arguments(&self) -> String {
        let words =
            |digests: &BTreeSet<String>| digests.iter().map(|one| format!(" {one}")).collect::<String>();
        format!("{COMMAND}{} keep{}", words(&self.replaced), words(&self.needed))
    }

    /// The digits at the end of a name with a digest, or of a local name. None for a plain tag.
    pub fn digits(name: &str) -> Option<&str> {
        let digits = name.get(name.len().checked_sub(64)?..)?;
        digits.bytes().all(|byte| byte.is_ascii_hexdigit()).then_some(digits)
    }

    fn read(words: &[&str]) -> Self {
        let mut parts = words.split(|word| *word == "keep").map(|words| {
            words.iter().filter_map(|word| Self::digits(word)).map(str::to_owned).collect::<BTreeSet<_>>()
        });
        Self { replaced: parts.next().unwrap_or_default(), needed: parts.next().unwrap_or_default() }
    }

    /// An image with a plain tag of the user stays: the user has pulled or built it.
    fn has(&self, image: &StoredImage) -> bool {
        let names = image.names().filter(|name| !is_delivered_as(image, name));
        let digests: Option<Vec<_>> = names.chain([image.id()]).map(Self::digits).collect();
        digests.is_some_and(|digests| {
            digests.iter().any(|one| self.replaced.contains(*one))
                && !digests.iter().any(|one| self.needed.contains(*one))
        })
    }
}

/// Whether skep has given the image this plain tag. It adds a local name to each such tag.
fn is_delivered_as(image: &StoredImage, name: &str) -> bool {
    let Some((repository, tag)) = name.rsplit_once(':') else { return false };
    let start = format!("{repository}:{}", local_tag(Some(tag), ""));
    image.names().any(|other| {
        OldImages::digits(other).is_some_and(|digits| other.strip_suffix(digits) == Some(&start))
    })
}

/// The tag of a local name: as much of the written tag as fits, and the digits of the digest.
pub fn local_tag(written: Option<&str>, digits: &str) -> String {
    format!("{}{LOCAL}{digits}", written.map(|tag| format!("{tag:.58}-")).unwrap_or_default())
}

/// A task that has ended. One with an anonymous volume is left to the swarm, which removes both in its own time.
fn may_go(container: &Container) -> bool {
    let has_anonymous_volume =
        container.mounts().filter_map(|mount| mount.volume()).any(|name| OldImages::digits(name).is_some());
    container.service().is_some() && container.has_exited() && !has_anonymous_volume
}

pub(super) fn run(words: &[&str]) -> io::Result<()> {
    let mut streams = Streams::greet()?;
    let removed = remove(&OldImages::read(words)).map_err(io::Error::other)?;
    writeln!(streams.output, "{removed}")
}

fn remove(old: &OldImages) -> Result<usize, String> {
    let get = |path: &str| http::get(Path::new(SOCKET), path, LIMIT);
    // The swarm may remove the same, or start a task meanwhile. The second list shows what is gone.
    let delete = |path: String| drop(http::send(Path::new(SOCKET), &format!("DELETE {path}"), "", LIMIT));
    let (images, containers) = (get("/images/json")?, get("/containers/json?all=true")?);
    let chosen: Vec<_> = StoredImage::all(&images).filter(|image| old.has(image)).collect();
    for image in &chosen {
        let users = || Container::all(&containers).filter(|container| container.image_id() == image.id());
        if users().all(|container| may_go(&container)) {
            users().for_each(|container| delete(format!("/containers/{}", container.id())));
            image.names().chain([image.id()]).for_each(|name| delete(format!("/images/{name}")));
        }
    }
    let left = get("/images/json")?;
    Ok(chosen.iter().filter(|image| StoredImage::all(&left).all(|one| one.id() != image.id())).count())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_replaced_images_without_another_use_are_removed() {
        let [old, new, other, id] = ["1", "2", "3", "4"].map(|digit| digit.repeat(64));
        let images = OldImages { replaced: [old.clone()].into(), needed: [new.clone()].into() };
        assert_eq!(OldImages::read(&images.arguments().split(' ').skip(1).collect::<Vec<_>>()), images);
        let by_digest = |digits: &str| format!("app@sha256:{digits}");
        for (id, names, expected) in [
            (&id, vec![by_digest(&old)], true),
            (&id, vec![format!("app:1-skep-{old}")], true),
            (&old, vec![], true),
            // Engine 29 lists a delivered and a pulled image like this.
            (&old, vec!["r/t:1".to_owned(), format!("r/t:1-skep-{old}"), format!("r/t@sha256:{old}")], true),
            (&old, vec![format!("r/t:1@sha256:{old}")], true),
            (&old, vec!["r/t:1".to_owned(), "r/t:mine".to_owned(), format!("r/t:1-skep-{old}")], false),
            (&id, vec![by_digest(&old), by_digest(&other)], true),
            (&id, vec![by_digest(&old), by_digest(&new)], false),
            (&id, vec!["app:1".to_owned(), by_digest(&old)], false),
            (&id, vec![by_digest(&other)], false),
            (&id, vec![], false),
        ] {
            let image = json!({ "Id": format!("sha256:{id}"), "RepoDigests": names });
            assert_eq!(images.has(&StoredImage::from(&image)), expected, "{image}");
        }
    }

    #[test]
    fn only_ended_tasks_without_data_are_removed() {
        let task = json!({ "com.docker.swarm.service.name": "web" });
        for (labels, state, volume, expected) in [
            (&task, "exited", "web_data", true),
            (&task, "exited", &"a".repeat(64), false),
            (&task, "created", "web_data", false),
            (&task, "running", "web_data", false),
            (&json!({}), "exited", "web_data", false),
        ] {
            let container = json!({ "Labels": labels, "State": state, "Mounts": [{ "Name": volume }] });
            assert_eq!(may_go(&Container::from(&container)), expected, "{container}");
        }
    }
}
