//! Asks registries about the images of a stack, through the engine of a manager.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::Manager;
use crate::stack::convert::{IMAGE, Stack};
use crate::stack::image::Image;
use crate::stack::login::Logins;
use crate::stack::plan::{ImageSource, Images, Observed, Resolved};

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
pub fn to_resolve<'s>(stack: &'s Stack, observed: &Observed, resolve: Resolve) -> BTreeSet<&'s str> {
    let is_known = |service: &&crate::stack::convert::Service| {
        let running = observed.service(&service.name);
        running.is_some_and(|running| running["Spec"]["Labels"][IMAGE] == service.image.as_str())
    };
    let asked = stack.services.iter().filter(|service| match resolve {
        Resolve::Always => true,
        Resolve::Changed => !is_known(service),
        Resolve::Never => false,
    });
    asked.map(|service| service.image.as_str()).collect()
}

/// Asks about several images at once.
pub async fn images(manager: &Manager, asked: &[&str], logins: &Logins) -> Images {
    let apis = &manager.more;
    let share = |at: usize| asked.iter().skip(at).step_by(apis.len());
    let ask = |(at, api)| async move {
        let mut found = Vec::new();
        for name in share(at) {
            found.push(((*name).to_owned(), image(api, name, logins).await));
        }
        found
    };
    join_all(apis.iter().enumerate().map(ask)).await.into_iter().flatten().collect()
}

/// Asks about one image.
///
/// # Errors
/// Returns why there is no answer.
pub async fn image(api: &crate::engine::Api, image: &str, logins: &Logins) -> Result<Resolved, String> {
    let name = Image::read(image);
    let login = logins.to(&name.registry);
    let answer = api.image(&name.familiar(), login.as_ref()).await;
    let answer = answer.map_err(|error| error.to_string())?;
    let digest = answer["Descriptor"]["digest"].as_str().ok_or("the registry returned no digest")?.to_owned();
    let platforms = answer["Platforms"].as_array().into_iter().flatten();
    Ok(Resolved { digest, platforms: platforms.map(platform).collect(), source: ImageSource::Registry })
}

/// A platform in the form that Docker's own command sends. The architecture of 32-bit ARM is left empty, because
/// engines cannot distinguish its variants.
pub fn platform(platform: &Value) -> Value {
    let architecture = platform["architecture"].as_str().unwrap_or_default();
    let architecture = if architecture.eq_ignore_ascii_case("arm") { "" } else { architecture };
    json!({ "Architecture": architecture, "OS": platform["os"] })
}
