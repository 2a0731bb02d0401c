//! Asks the registries for newer tags of the images that have a version in theirs.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use skep_base::words::list;
use skep_docker::{Member, SwarmSnapshot};
use skep_exec::download::{Registries, versions};
use skep_http::Repository;
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;
use skep_stack::image::Image;
use skep_stack::login::Logins;
use skep_stack::project::images::has_build;
use skep_stack::pushed;
use skep_stack::tags::{NewerTags, Version};

use super::compose::images::Deployed;

/// How many tags are tried for the architectures of the nodes. Docker Hub counts each as a pull.
const MOST_TRIES: usize = 4;

/// A service whose file names a tag with a version.
pub(crate) struct Versioned<'a> {
    pub(crate) service: String,
    /// Its repository and tag.
    pub(crate) image: String,
    /// The members that may run it.
    nodes: Vec<&'a Member>,
}

/// What the registries have answered.
#[derive(Default)]
pub(crate) struct Found {
    /// The answer for each service that has one, also if it has no newer tag.
    pub(crate) tags: BTreeMap<String, NewerTags>,
    /// Why the others have none.
    pub(crate) unknown: Vec<Finding>,
}

impl<'a> Versioned<'a> {
    /// Those of a swarm, and of these projects.
    pub(crate) fn all(swarm: &'a SwarmSnapshot, projects: &[Deployed]) -> Vec<Self> {
        let mut all = Vec::new();
        for spec in swarm.specs() {
            let written = spec.written_image().unwrap_or(spec.image());
            all.extend(Self::of(spec.name().to_owned(), written, eligible(spec, &swarm.members)));
        }
        for Deployed { node, version, .. } in projects {
            let nodes = || swarm.members.iter().filter(|member| member.name() == node.0).collect();
            let services = version.services().filter(|service| !has_build(*service));
            all.extend(
                services.filter_map(|service| Self::of(service.name(), service.written_image(), nodes())),
            );
        }
        all.retain(|one| pushed::find(swarm, &one.image).is_none());
        all
    }

    fn of(service: String, written: &str, nodes: Vec<&'a Member>) -> Option<Self> {
        let image = Image { digest: None, ..Image::read(written) };
        Version::read(image.tag.as_deref().filter(|_| image.registry != "localhost")?)?;
        Some(Self { service, image: image.familiar(), nodes })
    }
}

/// Asks about all images at once, and about each one only once.
pub(crate) async fn find(registries: &Registries, services: &[Versioned<'_>]) -> Found {
    let mut users = BTreeMap::<&str, Vec<&Versioned<'_>>>::new();
    services.iter().for_each(|one| users.entry(&one.image).or_default().push(one));
    let logins = &Logins::of_environment();
    let ask = async |(image, users): (&&str, &Vec<&Versioned<'_>>)| {
        let nodes = Vec::from_iter(users.iter().flat_map(|one| one.nodes.iter().copied()));
        of_image(registries, &Image::read(image), &nodes, logins).await
    };
    let answers = join_all(users.iter().map(ask)).await;
    let mut found = Found::default();
    let mut unknown = BTreeMap::<String, Vec<&str>>::new();
    for ((image, users), answer) in users.iter().zip(answers) {
        match answer {
            Ok(newer) => found.tags.extend(users.iter().map(|one| (one.service.clone(), newer.clone()))),
            Err(why) => unknown.entry(why).or_default().push(image),
        }
    }
    let warning = |(why, images): (String, Vec<&str>)| {
        Finding::warning(format!("cannot look for newer tags of {}: {why}", list(&images)))
    };
    Found { unknown: unknown.into_iter().map(warning).collect(), ..found }
}

async fn of_image(
    registries: &Registries,
    image: &Image,
    nodes: &[&Member],
    logins: &Logins,
) -> Result<NewerTags, String> {
    let tag = image.tag.as_deref().unwrap_or_default();
    let (repository, _) = registries.locate(image, logins).await.map_err(|why| why.with_help())?;
    let listed = repository.tags().await.map_err(|why| why.with_help())?;
    if !listed.iter().any(|own| own == tag) {
        return Err("the registry does not list its tags".to_owned());
    }
    let [same, later] = Version::read(tag).map(|version| version.successors(&listed)).unwrap_or_default();
    let (same_major, later_major) =
        tokio::try_join!(first_for(&repository, &same, nodes), first_for(&repository, &later, nodes))?;
    Ok(NewerTags { same_major, later_major })
}

/// The first of these tags that all nodes can run.
async fn first_for(
    repository: &Repository,
    tags: &[&str],
    nodes: &[&Member],
) -> Result<Option<String>, String> {
    for tag in tags.iter().take(MOST_TRIES) {
        let fits = versions::runs_on(repository, tag, nodes).await;
        if fits.ok_or_else(|| format!("the registry lists {tag}, but does not name its architectures"))? {
            return Ok(Some((*tag).to_owned()));
        }
    }
    if tags.len() > MOST_TRIES {
        return Err(format!(
            "{} lack an architecture of the nodes, and skep tries no older ones",
            list(&tags[..MOST_TRIES])
        ));
    }
    Ok(None)
}
