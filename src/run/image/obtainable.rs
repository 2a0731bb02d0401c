//! Answers the gate's question whether a node has an image, or can get it.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use skep_base::fetch::Cause;
use skep_exec::apply::stack::Manager;
use skep_exec::download::Mode;
use skep_gate::ImageQuestion;
use skep_inventory::model::NodeName;
use skep_stack::image::Image;
use skep_stack::image_store::Store;
use skep_stack::login::Logins;

use super::resolve::registries;
use super::{ask_engines, reach, stored};
use crate::run::nodes::connections::Connections;

/// Why nodes cannot get images, by node and image.
pub(crate) async fn obstacles(
    connections: Connections<'_>,
    manager: &Manager,
    all: &[ImageQuestion],
) -> BTreeMap<(NodeName, String), String> {
    let stores = ask_engines(
        connections,
        |node| all.iter().any(|it| it.node == *node),
        async |_, api| stored(api).await,
    )
    .await;
    let of_node = async |(node, images): (_, Result<Vec<super::Stored>, _>)| {
        let Some(images) = connections.note(&node, "the images", images) else { return Vec::new() };
        let lacks =
            |it: &&ImageQuestion| it.new_store.is_some() || !images.iter().any(|own| own.is(&it.image));
        let mut found = Vec::new();
        for it in all.iter().filter(|it| it.node == node).filter(lacks) {
            found.extend(
                obstacle(connections, manager, it)
                    .await
                    .map(|cause| ((it.node.clone(), it.image.clone()), cause)),
            );
        }
        found
    };
    join_all(stores.into_iter().map(of_node)).await.into_iter().flatten().collect()
}

async fn obstacle(
    connections: Connections<'_>,
    manager: &Manager,
    question: &ImageQuestion,
) -> Option<String> {
    let (ImageQuestion { node, need, new_store, .. }, downloads) = (question, &connections.run.downloads);
    let (image, logins) = (Image::read(&question.image), Logins::of_environment());
    let (login, exact) =
        (logins.to(&image.registry), Image { digest: Some(need.digest.clone()), ..image.clone() });
    // Unlike the question of an engine, this counts as no pull.
    let is_found = async || {
        !need.is_pushed && registries(connections, manager).await.locate(&exact, &logins).await.is_ok()
    };
    if need.only_from_skep
        || !reach::far(connections, &[node.clone()].into(), &image, login.clone()).await.is_empty()
    {
        let may_bring = need.only_from_skep
            || need.is_exact() && *new_store != Some(Store::Classic) && downloads.mode() != Mode::Direct;
        let is_here =
            async || downloads.platforms(&None, &need.digest).await.is_ok_and(|all| !all.is_empty());
        let cause = if need.only_from_skep {
            "this computer no longer has it"
        } else {
            "its registry does not answer"
        };
        return (!may_bring || !is_here().await && !is_found().await).then(|| cause.to_owned());
    }
    if need.is_exact() && is_found().await {
        return None;
    }
    let answers = ask_engines(
        connections,
        |own| own == node,
        async |_, api| Ok(api.image(&question.image, login.as_ref()).await),
    )
    .await;
    let cause = answers.into_values().next()?.ok()?.err()?.to_string();
    // The swarm may have a login that this computer lacks.
    (!need.is_exact() || Cause::of_engine(&cause) != Cause::Login).then_some(cause)
}
