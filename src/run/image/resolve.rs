//! Finds out which image a name stands for: from `skep image push`, the bundle, a manager, or this computer.

use std::collections::{BTreeMap, BTreeSet};
use std::ptr::from_ref;

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use skep_base::fetch::Cause;
use skep_base::words::list;
use skep_docker::{Info, Member, SwarmSnapshot};
use skep_engine::Api;
use skep_exec::apply::stack::{self, Manager, Resolve};
use skep_exec::download::{Mode, Origin, Registries, versions};
use skep_exec::together::images_with_logins;
use skep_http::Repository;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::convert::Stack;
use skep_stack::image::Image;
use skep_stack::image_needs::Need;
use skep_stack::image_store::{Store, Stored, USE_CONTAINERD};
use skep_stack::login::Logins;
use skep_stack::plan::{ImageSource, Images, Resolved, advice};
use skep_stack::pushed;

use super::{ask_engines, reach, stored, unchanged};
use crate::run::Run;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::early_answers::CLUSTER;

/// For how many stacks this computer asks registries at the same time.
const AT_ONCE: usize = 32;

/// The images of one stack.
#[derive(Clone, Copy)]
pub(crate) struct Question<'a> {
    pub(crate) stack: &'a Stack,
    /// The images on the node of a Compose project.
    pub(crate) of_project: &'a [Stored],
    pub(crate) when: Resolve,
    pub(crate) logins: &'a Logins,
}

/// What their names stand for.
pub(crate) struct Found {
    images: Images,
    /// Those that the node of a project has.
    present: Images,
}

/// What a look-up of images needs besides its questions.
#[derive(Clone, Copy)]
pub(super) struct Lookup<'a> {
    pub(super) connections: Connections<'a>,
    pub(super) manager: &'a Manager,
    pub(super) swarm: &'a SwarmSnapshot,
}

/// Asks about the images of all stacks together. The answers have the order of the questions.
pub(crate) async fn look_up(
    connections: Connections<'_>,
    manager: &Manager,
    swarm: &SwarmSnapshot,
    questions: &[Question<'_>],
) -> Vec<Found> {
    let lookup = Lookup { connections, manager, swarm };
    let first = questions.iter().map(|question| without_engine(lookup, *question));
    let first: Vec<_> = stream::iter(first).buffered(AT_ONCE).collect().await;
    let mut open = BTreeMap::new();
    for (question, (_, names)) in questions.iter().zip(&first) {
        // Stacks with the same logins share one value.
        open.extend(names.iter().map(|name| ((*name, from_ref(question.logins)), (*name, question.logins))));
    }
    let answers = images_with_logins(manager, &Vec::from_iter(open.values().copied())).await;
    let answers = &BTreeMap::from_iter(open.into_keys().zip(answers));
    let rest = questions.iter().zip(first).map(|(question, (mut found, names))| async move {
        for name in names {
            found.images.insert(name.to_owned(), answers[&(name, from_ref(question.logins))].clone());
        }
        complete(lookup, &mut found.images, question.logins).await;
        ask_from_here(lookup, &mut found.images, question.logins).await;
        found
    });
    stream::iter(rest).buffered(AT_ONCE).collect().await
}

/// Also returns the names about which the manager has to ask.
async fn without_engine<'a>(lookup: Lookup<'_>, question: Question<'a>) -> (Found, Vec<&'a str>) {
    let Lookup { connections, swarm, .. } = lookup;
    let Question { stack, of_project, when, logins } = question;
    let (mut images, mut others) = (Images::new(), Vec::new());
    for name in stack::to_resolve(stack, swarm, when) {
        if let Some((_, pushed)) = pushed::find(swarm, name) {
            let pushed =
                Resolved { digest: pushed.digest, platforms: pushed.platforms, source: ImageSource::Local };
            images.insert(name.to_owned(), Ok(pushed));
        } else if let Some(digest) = connections.run.downloads.bundled(&Image::read(name).familiar()) {
            images.insert(name.to_owned(), here(connections.run, &None, digest).await);
        } else {
            others.push(name);
        }
    }
    let present = Box::pin(unchanged::on_node(lookup, of_project, others.clone(), logins)).await;
    images.extend(Box::pin(unchanged::in_swarm(lookup, stack, &others, logins)).await);
    others.retain(|name| !images.contains_key(*name) && !present.contains_key(*name));
    (Found { images, present }, others)
}

/// Adds the platforms that the manager has not found out.
async fn complete(lookup: Lookup<'_>, images: &mut Images, logins: &Logins) {
    let Lookup { connections, manager, swarm } = lookup;
    for (name, found) in images.iter_mut().filter_map(|(name, found)| Some((name, found.as_mut().ok()?))) {
        let runs = swarm.services.iter().any(|one| one.spec().image().ends_with(&found.digest));
        if lacks_platforms(found) && found.source == ImageSource::Registry && !runs {
            let image = Image { digest: Some(found.digest.clone()), ..Image::read(name) };
            if let Ok((repository, _)) = registries(connections, manager).await.locate(&image, logins).await {
                complete_platforms(found, &repository).await;
            }
        }
    }
}

fn lacks_platforms(found: &Resolved) -> bool {
    found.platforms.iter().all(|platform| *platform == stack::platform(&serde_json::json!({"os": ""})))
}

/// Engines name no platform for a plain OCI manifest, as Podman and Buildah push it. Any node could get its tasks then.
pub(crate) async fn complete_platforms(found: &mut Resolved, repository: &Repository) {
    if lacks_platforms(found)
        && let Some(platform) = versions::only_platform(repository, &found.digest).await
    {
        found.platforms = vec![stack::platform(&platform)];
    }
}

async fn here(run: &Run<'_>, origin: &Origin, digest: &str) -> Result<Resolved, String> {
    let platforms = run.downloads.platforms(origin, digest).await.map_err(|miss| miss.to_string())?;
    let platforms = platforms.iter().map(stack::platform).collect();
    Ok(Resolved { digest: digest.to_owned(), platforms, source: ImageSource::Controller })
}

pub(crate) async fn registries(connections: Connections<'_>, manager: &Manager) -> Registries {
    if let Some(known) = connections.access.early.get(CLUSTER) {
        return known;
    }
    let session =
        connections.run.inventory.managers().find_map(|node| connections.fleet.sessions.get(&node.name));
    let (info, trusting) =
        tokio::join!(manager.api().info(), Registries::default().with_certificates_of(session));
    let info = connections.run.unread.note("the mirrors of registries", info);
    trusting.with_engine(&info.unwrap_or_default())
}

/// Asks about the images that the manager cannot look up: the nodes may have no line.
async fn ask_from_here(lookup: Lookup<'_>, images: &mut Images, logins: &Logins) {
    let Lookup { connections, manager, .. } = lookup;
    let failed: Vec<_> = images.iter_mut().filter(|(_, found)| found.is_err()).collect();
    if failed.is_empty() || connections.run.downloads.mode() == Mode::Direct {
        return;
    }
    let registries = &registries(connections, manager).await;
    let ask = async |(name, found): (&String, &mut Result<Resolved, String>)| {
        let asked = async {
            let (repository, digest) =
                registries.locate(&Image::read(name), logins).await.map_err(|error| error.facts)?;
            here(connections.run, &Some(repository), &digest).await
        };
        match (asked.await, found) {
            (Ok(resolved), found) => {
                let is_far = found.as_ref().is_err_and(|why| Cause::of_engine(why).is_out_of_reach());
                *found = Ok(Resolved {
                    source: if is_far { resolved.source } else { ImageSource::Registry },
                    ..resolved
                });
            }
            (Err(why), Err(first)) if connections.run.downloads.mode() == Mode::Shared => {
                *first += &format!("; from this computer: {why}")
            }
            _ => {}
        }
    };
    join_all(failed.into_iter().map(ask)).await;
}

impl Found {
    /// Chooses the source of each new image by what the nodes that may run it can reach. It gets a local name if one of
    /// those that lack it and cannot pull it has the classic store. The warning is for plans in which a service gets one.
    pub(crate) async fn fit(
        self,
        connections: Connections<'_>,
        (stack, swarm): (&Stack, &SwarmSnapshot),
        logins: &Logins,
    ) -> (Images, Option<Finding>) {
        let Self { mut images, present } = self;
        let mut classic = BTreeSet::new();
        let mode = connections.run.downloads.mode();
        for (name, found) in images.iter_mut().filter_map(|(name, found)| Some((name, found.as_mut().ok()?)))
        {
            let nodes = takers(name, found, (stack, swarm), mode);
            if nodes.is_empty() || found.source == ImageSource::Local || mode == Mode::Direct {
                continue;
            }
            let image = Image { digest: Some(found.digest.clone()), ..Image::read(name) };
            let far = if connections.run.downloads.is_bundled(&found.digest) {
                nodes
            } else {
                reach::far(connections, &nodes, &image, logins.to(&image.registry)).await
            };
            let real = &image.familiar();
            let needs_local_name = async |_: &_, api: &Api| {
                let store = Store::from(Info(&api.info().await?));
                Ok(store == Store::Classic && !stored(api).await?.iter().any(|it| it.is(real)))
            };
            let mut stores = ask_engines(connections, |node| far.contains(node), needs_local_name).await;
            stores.retain(|_, needs| *needs == Ok(true));
            found.source = match (far.is_empty(), stores.is_empty()) {
                (true, _) => ImageSource::Registry,
                (false, true) => ImageSource::Controller,
                (false, false) => ImageSource::Local,
            };
            classic.extend(stores.into_keys());
        }
        let message = format!(
            "the classic image store of {} accepts a digest only from a registry, so services get images with the digest \
             in their tag",
            list(&Vec::from_iter(&classic))
        );
        let help = format!("to keep the real names, {USE_CONTAINERD}");
        images.extend(present);
        (images, (!classic.is_empty()).then(|| advice(message, help)))
    }
}

/// The nodes that may run the services to which an image is new. A node without a line may have joined since a service
/// got the real name. Only `--download shared` looks for those, because every deploy would have to ask all nodes.
fn takers(
    name: &str,
    found: &Resolved,
    (stack, swarm): (&Stack, &SwarmSnapshot),
    mode: Mode,
) -> BTreeSet<NodeName> {
    let mut nodes = BTreeSet::new();
    for service in stack.services.iter().filter(|service| service.image == name) {
        let runs = swarm.service(&service.name).map(|it| Image::read(it.spec().image()));
        let same = runs.filter(|runs| runs.exact_digest().as_ref() == Some(&found.digest));
        if same.is_none_or(|runs| runs.digest.is_some() && mode == Mode::Shared) {
            let mut spec = service.spec().clone();
            spec.set_image(name, found.platforms.clone().into());
            match Need::of(&spec, swarm).allowed {
                // The deploy may still give a node the label of a volume.
                none if none.is_empty() => {
                    nodes.extend(swarm.members.iter().filter_map(Member::inventory_name).map(NodeName::from))
                }
                allowed => nodes.extend(allowed),
            }
        }
    }
    nodes
}
