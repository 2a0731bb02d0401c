//! Names of images, as Docker reads and writes them.

use skep_agent::server::old_images::{LOCAL, local_tag};

/// The parts of an image's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    /// The registry's host and port. `docker.io` if the name has none.
    pub registry: String,
    /// The path in the registry.
    pub path: String,
    /// The tag, if the name has one.
    pub tag: Option<String>,
    /// The digest, if the name has one.
    pub digest: Option<String>,
}

/// The registry of images whose name has none.
pub const HUB: &str = "docker.io";

impl Image {
    /// Reads a name such as `nginx`, `ghcr.io/me/app:1` or `nginx:1@sha256:…`.
    pub fn read(name: &str) -> Self {
        let (name, digest) = match name.split_once('@') {
            Some((name, digest)) => (name, Some(digest.to_owned())),
            None => (name, None),
        };
        let (name, tag) = match name.rsplit_once(':') {
            // A colon before a slash belongs to the registry's port.
            Some((name, tag)) if !tag.contains('/') => (name, Some(tag.to_owned())),
            _ => (name, None),
        };
        let (registry, path) = match name.split_once('/') {
            Some((host, path)) if host.contains(['.', ':']) || host == "localhost" => (host, path),
            _ => (HUB, name),
        };
        let registry = if registry == "index.docker.io" { HUB } else { registry };
        let path = if registry == HUB { path.trim_prefix("library/") } else { path };
        Self { registry: registry.to_owned(), path: path.to_owned(), tag, digest }
    }

    /// Why engines refuse the name. None if they accept it.
    pub fn mistake(&self) -> Option<&'static str> {
        let has_only = |text: &str, signs: &str| {
            !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
        };
        let is_part = |part: &str| {
            let mut gaps = part.split(|c: char| c.is_ascii_alphanumeric());
            has_only(part, "-_.")
                && part.trim_matches(['-', '_', '.']) == part
                && gaps.all(|gap| [".", "_", "__"].contains(&gap) || gap.trim_matches('-').is_empty())
        };
        let is_digest = |digest: &str| {
            digest.split_once(':').is_some_and(|(kind, digits)| {
                kind == format!("sha{}", digits.len() * 4) && digits.chars().all(|c| c.is_ascii_hexdigit())
            })
        };
        Some(match self.tag.as_deref() {
            Some("") => "its tag is empty",
            Some(tag) if !has_only(tag, "-_.") || tag.starts_with(['-', '.']) || tag.len() > 128 => {
                "a tag has at most 128 letters, digits, `-`, `_` and `.`"
            }
            _ if self.path.contains(char::is_uppercase) => "it must be in lower case",
            _ if !has_only(&self.registry, "-_.:[]") || !self.path.split('/').all(is_part) => {
                "a part of it is empty or has a sign that is not allowed"
            }
            _ if !self.digest.as_deref().is_none_or(is_digest) => "its digest is not complete",
            _ => return None,
        })
    }

    /// The short form with a tag, and with the digest if there is one.
    pub fn familiar(&self) -> String {
        let tag = match (&self.tag, &self.digest) {
            (Some(tag), _) => format!(":{tag}"),
            (None, Some(_)) => String::new(),
            (None, None) => ":latest".to_owned(),
        };
        let digest = self.digest.as_ref().map(|digest| format!("@{digest}")).unwrap_or_default();
        format!("{}{tag}{digest}", self.repository())
    }

    /// The name with the digest that the registry returned, so that it always stands for the same image.
    pub fn pinned(&self, digest: &str) -> String {
        let tag = Some(self.tag.clone().unwrap_or_else(|| "latest".to_owned()));
        Self { tag, digest: Some(digest.to_owned()), ..self.clone() }.familiar()
    }

    /// The name without tag and digest.
    pub fn repository(&self) -> String {
        if self.registry == HUB { self.path.clone() } else { format!("{}/{}", self.registry, self.path) }
    }

    /// The name with the digest in its tag: `nginx:1-skep-4c0f…`. No registry has it. An engine that cannot pull a tag
    /// takes the image that it has, so this name needs no registry and still stands for one image.
    #[must_use]
    pub fn local(&self, digest: &str) -> Self {
        let written = self.written_tag().or(self.exact_digest().is_none().then_some("latest"));
        let tag = local_tag(written, digest.trim_start_matches("sha256:"));
        Self { tag: Some(tag), digest: None, ..self.clone() }
    }

    /// The two parts of the tag of a local name.
    fn local_parts(&self) -> Option<(&str, &str)> {
        let (start, digits) = self.tag.as_deref()?.rsplit_once(LOCAL)?;
        (digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some((start, digits))
    }

    /// The tag without what a local name adds.
    pub fn written_tag(&self) -> Option<&str> {
        self.local_parts().map_or(self.tag.as_deref(), |(start, _)| start.strip_suffix('-'))
    }

    /// The digest, also that of a local name.
    pub fn exact_digest(&self) -> Option<String> {
        self.digest.clone().or_else(|| Some(format!("sha256:{}", self.local_parts()?.1)))
    }

    /// The name for people, with the first digits of its digest: `nginx:1 (4c0fdaa8b634)`.
    pub fn short(&self) -> String {
        let digits = |digest: String| format!(" ({:.12})", digest.trim_start_matches("sha256:"));
        without_digest(&self.familiar()) + &self.exact_digest().map(digits).unwrap_or_default()
    }

    /// Whether the name always stands for the newest image: it has no digest, and no tag or the tag `latest`.
    pub fn floats(&self) -> bool {
        self.digest.is_none() && self.tag.as_deref().is_none_or(|tag| tag == "latest")
    }
}

/// A name as it is written, without its digest and without what a local name adds to the tag.
pub fn without_digest(name: &str) -> String {
    let name = name.split('@').next().unwrap_or_default();
    let added = Image::read(name).local_parts().map_or(0, |(_, digits)| 1 + LOCAL.len() + digits.len());
    name.get(..name.len() - added).unwrap_or(name).to_owned()
}

/// Whether a service has the image that its file names, in any version of its tag. `docker service update --image` leaves
/// the label with the written name as it was.
pub fn has_image(running: &skep_docker::Spec, written: &str) -> bool {
    let (runs, wanted) = (Image::read(running.image()), Image::read(written));
    let is_local = runs.digest.is_none() && runs.exact_digest().is_some();
    let tag = |image: &Image| image.tag.clone().unwrap_or_else(|| "latest".to_owned());
    let is_version =
        if wanted.digest.is_some() { runs.digest == wanted.digest } else { tag(&runs) == tag(&wanted) };
    running.written_image() == Some(written)
        && (is_local || (is_version && (runs.registry, runs.path) == (wanted.registry, wanted.path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_without_its_digest_stays_as_it_is_written() {
        let digits = "a".repeat(64);
        for (name, expected) in [
            (format!("docker.io/library/nginx:1@sha256:{digits}"), "docker.io/library/nginx:1"),
            (format!("my/app:1-skep-{digits}"), "my/app:1"),
            (format!("my/app:skep-{digits}"), "my/app"),
            ("my/app:1-skep-2".to_owned(), "my/app:1-skep-2"),
        ] {
            assert_eq!(without_digest(&name), expected);
        }
    }

    proptest::proptest! {
        #[test]
        fn a_local_name_is_valid_and_keeps_its_digest(
            name in "(r\\.lan:5000/)?[a-z]{1,8}(:[a-z][a-z0-9.-]{0,100})?",
            digits in "[0-9a-f]{64}",
        ) {
            let digest = format!("sha256:{digits}");
            let local = Image::read(&Image::read(&name).local(&digest).familiar());
            proptest::prop_assert_eq!((local.mistake(), local.exact_digest()), (None, Some(digest.clone())));
            proptest::prop_assert_eq!(&local.local(&digest), &local);
        }
    }

    #[test]
    fn names_are_written_as_docker_writes_them() {
        for (name, familiar, pinned) in [
            ("nginx", "nginx:latest", "nginx:latest@sha256:1"),
            ("docker.io/library/nginx:1", "nginx:1", "nginx:1@sha256:1"),
            ("me/app", "me/app:latest", "me/app:latest@sha256:1"),
            ("ghcr.io/me/app:v1", "ghcr.io/me/app:v1", "ghcr.io/me/app:v1@sha256:1"),
            ("localhost:5000/app", "localhost:5000/app:latest", "localhost:5000/app:latest@sha256:1"),
            ("nginx@sha256:2", "nginx@sha256:2", "nginx:latest@sha256:1"),
        ] {
            let image = Image::read(name);
            assert_eq!(
                (image.familiar(), image.pinned("sha256:1")),
                (familiar.to_owned(), pinned.to_owned()),
                "{name}"
            );
        }
        assert!(
            Image::read("a").floats() && Image::read("a:latest").floats() && !Image::read("a:1").floats()
        );
    }
}
