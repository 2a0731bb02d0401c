//! Brings images to nodes, for stacks and for `skep image`.

pub(crate) mod ensure;
pub(crate) mod obtainable;
pub(crate) mod pull;
pub(crate) mod push;
pub(crate) mod reach;
pub(crate) mod replaced;
pub(crate) mod resolve;
pub(crate) mod space;
pub(crate) mod transfer;

use std::collections::BTreeMap;

use serde_json::Value;

use crate::docker::Info;
use crate::engine::{Api, SOCKET};
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::NodeName;
use crate::run::workflow::Workflow;
use crate::stack::image_store::Stored;

use crate::words::shell_word;

/// Asks the engines of these nodes at once.
async fn ask_engines<T>(
    flow: &Workflow<'_>,
    which: impl Fn(&NodeName) -> bool,
    ask: impl AsyncFn(&HostSession, &Api) -> Result<T, crate::engine::Error>,
) -> BTreeMap<NodeName, Result<T, Fault>> {
    let ask = async |session: &HostSession| {
        ask(session, &Api::new(session.dialer(SOCKET)))
            .await
            .map_err(|error| Fault::new(session.node(), error))
    };
    flow.on_nodes(which, ask).await.into_iter().collect()
}

async fn stored(api: &Api) -> Result<Vec<Stored>, crate::engine::Error> {
    Ok(api.list("list the images", "/images/json").await?.iter().map(Stored::read).collect())
}

async fn info(api: &Api) -> Result<Value, crate::engine::Error> {
    api.get("describe itself", "/info").await
}

/// The free bytes on the disk of an engine.
async fn free(session: &HostSession, api: &Api) -> Option<u64> {
    let info = info(api).await.ok()?;
    let mut script = format!("df -B1 --output=avail {}", shell_word(Info(&info).root()));
    if Info(&info).has_containerd_store() {
        // The images are in containerd's folder, whatever Docker's is.
        script += r#"; root=$(containerd config dump 2>/dev/null | sed -n 's/^root = .\(.*\).$/\1/p')
            [ ! -d "$root/io.containerd.content.v1.content" ] || df -B1 --output=avail "$root""#;
    }
    let printed = session.output_of(&script, 200).await.ok()?;
    String::from_utf8_lossy(&printed).lines().last()?.trim().parse().ok()
}
