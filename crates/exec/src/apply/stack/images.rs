//! Asks registries about the images of a stack, through the engine of a manager.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use serde_json::Value;
use skep_docker::{Distribution, Platform, SwarmSnapshot};
use skep_stack::convert::Stack;
use skep_stack::image::Image;
use skep_stack::login::Logins;
use skep_stack::plan::{ImageSource, Images, Resolved, running_with_image};

use super::Manager;

/// How many registries are asked at the same time.
const RELAYS: usize = 4;

/// When to ask the registry about an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum Resolve {
    /// At each deploy
    #[default]
    Always,
    /// If the image's name has changed
    Changed,
    /// Never; each node asks the registry itself
    Never,
}

/// The images of a stack to ask about.
pub fn to_resolve<'s>(stack: &'s Stack, swarm: &SwarmSnapshot, resolve: Resolve) -> BTreeSet<&'s str> {
    let asked = stack.services.iter().filter(|service| match resolve {
        Resolve::Always => true,
        Resolve::Changed => running_with_image(service, stack, swarm).is_none(),
        Resolve::Never => false,
    });
    asked.map(|service| service.image.as_str()).collect()
}

/// Asks about several images at once.
pub async fn images(manager: &Manager, asked: &[&str], logins: &Logins) -> Images {
    let questions = Vec::from_iter(asked.iter().map(|name| (*name, logins)));
    asked.iter().map(|name| (*name).to_owned()).zip(images_with_logins(manager, &questions).await).collect()
}

/// The same if each has its own logins. The answers have the order of the questions.
pub async fn images_with_logins(
    manager: &Manager,
    asked: &[(&str, &Logins)],
) -> Vec<Result<Resolved, String>> {
    // Each relay needs a channel, and sshd allows ten on one connection. So they end here.
    let apis = std::iter::successors(Some(manager.api.clone()), |api| Some(api.apart()));
    let ask = async |(api, share): (skep_engine::Api, &[(&str, &Logins)])| {
        let mut found = Vec::new();
        for (name, logins) in share {
            found.push(image(&api, name, logins).await);
        }
        found
    };
    let shares = asked.chunks(asked.len().div_ceil(RELAYS).max(1));
    join_all(apis.zip(shares).map(ask)).await.concat()
}

/// Asks about one image.
///
/// # Errors
/// Returns why there is no answer.
pub async fn image(api: &skep_engine::Api, image: &str, logins: &Logins) -> Result<Resolved, String> {
    let name = Image::read(image);
    let login = logins.to(&name.registry);
    let answer = api.image(&name.familiar(), login.as_ref()).await;
    let answer = answer.map_err(|error| error.to_string())?;
    let digest = Distribution(&answer).digest().ok_or("the registry returned no digest")?.to_owned();
    Ok(Resolved { digest, platforms: Distribution(&answer).platforms(), source: ImageSource::Registry })
}

/// A registry's platform in the form for a specification.
pub fn platform(platform: &Value) -> Value {
    Platform::of_registry(platform)
}
