//! Lets nodes pull an image before tasks stop, through the limited login of `skep serve`.

use futures_util::future::join;
use secrecy::ExposeSecret;
use skep_agent::server::pull::{ASK, GET, REFUSED};
use skep_base::fetch::{Cause, FetchError};
use skep_inventory::model::NodeName;
use skep_stack::image::Image;
use skep_stack::image_needs::Need;
use skep_stack::login::Logins;

use crate::fleet::agent_commands::AgentCommands;

/// The nodes that stop a task pull the image. The others that may get one must have it, or reach its registry. A node
/// that refuses the login does not count: otherwise nothing could be updated.
pub async fn ensure(
    nodes: &dyn AgentCommands,
    name: &str,
    need: &Need,
    logins: &Logins,
) -> Result<(), FetchError> {
    let image = Image::read(name);
    let login = logins.to(&image.registry);
    let login = login.as_ref().map_or("", |login| login.expose_secret());
    let (pulls, asks) = (
        |node: &NodeName| need.replacing.contains(node),
        |node: &NodeName| need.candidates.contains(node) && !need.replacing.contains(node),
    );
    let (get, ask) = (format!("{GET} {name}"), format!("{ASK} {name} {}", absent(&image)));
    let (pulled, asked) = join(nodes.run(&pulls, &get, login), nodes.run(&asks, &ask, login)).await;
    for (node, answer) in pulled.iter().chain(&asked) {
        let Some(message) = answer.as_ref().ok().and_then(|printed| printed.strip_prefix(REFUSED)) else {
            continue;
        };
        let cause = Cause::of_engine(message);
        if pulls(node) || cause.is_out_of_reach() {
            return Err(cause.because(format!(
                "{node} cannot get the image {}: {}",
                image.short(),
                message.trim()
            )));
        }
    }
    Ok(())
}

/// What helps the user with a failure of [`ensure`].
pub fn help(error: &FetchError) -> String {
    let help = error.cause.help(skep_base::fetch::Asker::Engine).unwrap_or_default();
    match error.cause {
        Cause::NoAnswer => format!("{help}; `skep up` gives images to offline nodes"),
        _ => help.to_owned(),
    }
}

/// A name in the repository of an image that no registry has.
pub fn absent(image: &Image) -> String {
    format!("{}:skep-probe", image.repository())
}
