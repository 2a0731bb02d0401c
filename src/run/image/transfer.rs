//! Plans which nodes get which images before a stack changes, and from where.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::host::Fault;
use skep_base::fetch::FetchError;
use skep_base::words::list;
use skep_exec::apply::stack::Manager;
use skep_exec::download::{Delivery, Mode, Origin, Registries};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::image::Image;
use skep_stack::image_needs::Need;
use skep_stack::image_store::Stored;
use skep_stack::login::Logins;
use skep_stack::plan::{NewImage, StackPlan, advice};

use super::resolve::registries;
use super::{ask_engines, reach, stored};
use crate::run::nodes::connections::Connections;

use crate::run::options::Caller;

/// An image, and the nodes that lack it.
pub(crate) struct Transfer {
    pub(super) shown: NewImage,
    pub(super) delivery: Delivery,
    /// Whether a node may pull the image by itself if it cannot get it from this computer.
    pub(super) may_pull: bool,
    /// The nodes that must have it. Others only get a warning.
    pub(super) required: BTreeSet<NodeName>,
    /// Those that must have it too, because they may get a task and cannot pull.
    pub(super) candidates: BTreeSet<NodeName>,
    /// Whether a node has it already.
    pub(super) is_somewhere: bool,
}

impl Transfer {
    /// A transfer for nodes whose images are not known, as for `skep serve`. It has no line in the plan.
    pub(super) fn unseen(name: String, need: Need) -> Self {
        let image = Image::read(&name);
        let digest = need.digest;
        Self {
            shown: NewImage { image: name, nodes: Vec::new(), shared: false },
            delivery: Delivery { image, digest, origin: None, unlocated: None, login: None },
            may_pull: true,
            required: need.replacing,
            candidates: need.candidates,
            is_somewhere: true,
        }
    }
}

/// What a node has, and whether the way to it is fast enough.
struct Seen {
    images: Vec<Stored>,
    is_near: bool,
}

/// Asks the nodes what they have, and adds the transfers to the plan.
pub(crate) async fn plan(
    connections: Connections<'_>,
    manager: &Manager,
    mut needs: BTreeMap<String, Need>,
    logins: &Logins,
    shown: &mut StackPlan,
) -> Vec<Transfer> {
    let mode = connections.run.downloads.mode();
    needs.retain(|_, need| {
        need.only_from_skep
            || !need.candidates.is_empty()
            || !need.replacing.is_empty()
            || mode != Mode::Direct
    });
    if needs.is_empty() {
        return Vec::new();
    }
    if connections.run.common.caller == Caller::ServeAlone {
        return needs.into_iter().map(|(name, need)| Transfer::unseen(name, need)).collect();
    }
    let seen = ask_engines(
        connections,
        |node| needs.values().any(|need| need.allowed.contains(node)),
        async |session, api| {
            let images = stored(api).await?;
            let lacks = |(name, need): (&String, &Need)| {
                !need.only_from_skep
                    && is_worth_sharing(mode, name, need)
                    && !images.iter().any(|it| it.is(name))
            };
            let measures = mode == Mode::Auto && needs.iter().any(lacks);
            Ok(Seen { images, is_near: !measures || connections.run.downloads.is_near(session).await })
        },
    );
    let (seen, registries) = tokio::join!(seen, registries(connections, manager));
    let planner = Planner { connections, seen, registries, logins };
    let mut transfers = Vec::new();
    for (name, need) in needs {
        let silent = planner.nodes(&name, &need, None);
        if need.only_from_skep && !silent.is_empty() {
            let is_needed = silent.iter().any(|node| need.replacing.contains(node));
            let image = Image::read(&name).short();
            let silent = list(&silent);
            let message =
                format!("skep cannot give the image {image} to {silent}, whose images it cannot read");
            let help = "`skep status` shows why; then run this command again";
            match is_needed {
                true => shown.problems.push(Finding::new(&[], message, help)),
                false => shown.warnings.push(advice(message, help)),
            }
        }
        transfers.extend(planner.transfer(name, need).await);
    }
    shown.images = transfers.iter().map(|transfer| transfer.shown.clone()).collect();
    transfers
}

fn is_worth_sharing(mode: Mode, name: &str, need: &Need) -> bool {
    match mode {
        _ if !need.starts || !need.is_exact() => false,
        Mode::Auto => need.allowed.len() > 1 && !Registries::is_nearby(&Image::read(name).registry),
        Mode::Direct => false,
        Mode::Shared => true,
    }
}

struct Planner<'a> {
    connections: Connections<'a>,
    seen: BTreeMap<NodeName, Result<Seen, Fault>>,
    registries: Registries,
    logins: &'a Logins,
}

impl Planner<'_> {
    fn seen(&self, node: &NodeName) -> Option<&Seen> {
        self.seen.get(node)?.as_ref().ok()
    }

    /// The nodes that may run an image and have it, or lack it. With None, those that did not answer.
    fn nodes(&self, name: &str, need: &Need, have_it: Option<bool>) -> Vec<NodeName> {
        let has = |node: &NodeName| Some(self.seen(node)?.images.iter().any(|stored| stored.is(name)));
        need.allowed.iter().filter(|node| has(node) == have_it).cloned().collect()
    }

    /// None if no node gets the image beforehand.
    async fn transfer(&self, name: String, need: Need) -> Option<Transfer> {
        let mode = self.connections.run.downloads.mode();
        let image = Image::read(&name);
        let mut nodes = self.nodes(&name, &need, Some(false));
        let is_near = nodes.iter().filter_map(|node| self.seen(node)).all(|seen| seen.is_near);
        let far = match need.only_from_skep {
            true => nodes.iter().cloned().collect(),
            false if !need.is_exact() => BTreeSet::new(),
            false => {
                let unsure =
                    nodes.iter().filter(|node| mode != Mode::Direct || !need.replacing.contains(node));
                reach::far(
                    self.connections,
                    &unsure.cloned().collect(),
                    &image,
                    self.logins.to(&image.registry),
                )
                .await
            }
        };
        let must_share = need.only_from_skep
            || need.is_exact() && (mode == Mode::Shared || mode == Mode::Auto && !far.is_empty());
        let for_all = is_worth_sharing(mode, &name, &need) && is_near;
        let shares = must_share || for_all;
        // Each pull counts at the registry, so nodes that pull by themselves do that only if they stop a task.
        let is_due = |node: &NodeName| far.contains(node) || need.replacing.contains(node);
        nodes.retain(|node| for_all || is_due(node));
        let located = if shares && !nodes.is_empty() { self.locate(&image, &need).await } else { Ok(None) };
        let unlocated = located.as_ref().err().cloned();
        let origin = located.unwrap_or_default();
        let shared = origin.is_some() || must_share;
        nodes.retain(|node| shared || is_due(node));
        (!nodes.is_empty()).then(|| Transfer {
            is_somewhere: !self.nodes(&name, &need, Some(true)).is_empty(),
            shown: NewImage { image: name, nodes, shared },
            may_pull: !need.only_from_skep && (mode != Mode::Shared || !need.is_exact()),
            delivery: Delivery {
                login: self.logins.to(&image.registry),
                image,
                digest: need.digest,
                origin,
                unlocated,
            },
            candidates: &need.candidates & &far,
            required: need.replacing,
        })
    }

    /// The registry from which this computer can get an image. None if it must not be asked.
    async fn locate(&self, image: &Image, need: &Need) -> Result<Origin, FetchError> {
        if need.is_pushed || self.connections.run.downloads.is_bundled(&need.digest) {
            return Ok(None);
        }
        let exact = Image { digest: Some(need.digest.clone()), ..image.clone() };
        self.registries.locate(&exact, self.logins).await.map(|(repository, _)| Some(repository))
    }
}
