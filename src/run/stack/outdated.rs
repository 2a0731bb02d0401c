//! Finds services whose tag stands for another image by now.

use std::collections::BTreeMap;
use std::net::IpAddr;

use futures_util::future::join_all;
use ipnet::IpNet;
use serde_json::Value;

use crate::apply::stack::Manager;
use crate::cluster::Finding;
use crate::registry;
use crate::stack::convert::IMAGE;
use crate::stack::image::{HUB, Image};
use crate::stack::login::{Logins, basic};
use crate::stack::plan::{Observed, advice};
use crate::stack::tasks::{name, text};
use crate::words::list;

#[derive(Default)]
pub(crate) struct Outdated {
    /// The name of the image, by service.
    pub(crate) images: BTreeMap<String, String>,
    /// The newest digest of each image that was looked up, by its name.
    pub(crate) digests: BTreeMap<String, String>,
    /// Why some images could not be checked.
    pub(crate) unknown: Vec<Finding>,
}

/// Asks the registries from this computer. An engine would download the manifest, which Docker Hub counts as a pull.
pub(crate) async fn find(manager: &Manager, observed: &Observed) -> Outdated {
    let mut tags: BTreeMap<String, Vec<(&str, String)>> = BTreeMap::new();
    for service in &observed.services {
        if let Some((tag, digest)) = followed_tag(&service["Spec"]) {
            tags.entry(tag).or_default().push((name(service), digest));
        }
    }
    let (mut outdated, logins) = (Outdated::default(), Logins::of_environment());
    if tags.is_empty() {
        return outdated;
    }
    let engine = manager.api().get("name its registries", "/info").await.unwrap_or_default();
    let answers = join_all(tags.keys().map(|tag| newest(Image::read(tag), &engine, &logins))).await;
    let mut unknown: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for ((tag, services), answer) in tags.into_iter().zip(answers) {
        match answer {
            Ok(newest) => {
                let old = services.into_iter().filter(|(_, digest)| *digest != newest);
                outdated.images.extend(old.map(|(service, _)| (service.to_owned(), tag.clone())));
                outdated.digests.insert(tag, newest);
            }
            Err(why) => unknown.entry(why).or_default().push(tag),
        }
    }
    let warning = |(why, tags): (String, Vec<String>)| {
        advice(format!("cannot look for a newer {}: {why}", list(&tags)), "`--offline` skips this")
    };
    Outdated { unknown: unknown.into_iter().map(warning).collect(), ..outdated }
}

/// The image of a stack's service with its tag, and the digest that runs. None if its file names a digest.
pub(crate) fn followed_tag(spec: &Value) -> Option<(String, String)> {
    spec["Labels"][IMAGE].as_str().filter(|written| !written.contains('@'))?;
    let mut image = Image::read(text(&spec["TaskTemplate"]["ContainerSpec"]["Image"]));
    let digest = image.digest.take().filter(|_| image.tag.is_some())?;
    Some((image.familiar(), digest))
}

async fn newest(image: Image, engine: &Value, logins: &Logins) -> Result<String, String> {
    let library = if image.registry == HUB && !image.path.contains('/') { "library/" } else { "" };
    let (path, tag) = (format!("{library}{}", image.path), image.tag.unwrap_or_default());
    let mut answer = Err(String::new());
    for (url, owner) in places(&image.registry, engine) {
        answer = registry::digest(&url, &path, &tag, logins.to(owner).as_ref().and_then(basic)).await;
        if answer.is_ok() {
            break;
        }
    }
    answer
}

/// The URLs at which an engine looks for a registry, each with the name of its login.
fn places<'a>(registry: &'a str, engine: &'a Value) -> Vec<(String, &'a str)> {
    let config = &engine["RegistryConfig"];
    let texts = |key: &str| config[key].as_array().into_iter().flatten().map(text);
    let mut places: Vec<_> = match registry {
        HUB if texts("Mirrors").next().is_none() => vec![("https://registry-1.docker.io".to_owned(), HUB)],
        HUB => texts("Mirrors").map(|url| (url.trim_end_matches('/').to_owned(), url)).collect(),
        _ => vec![(format!("https://{registry}"), registry)],
    };
    let host = registry.rsplit_once(':').map_or(registry, |(host, _)| host);
    let ip = if host == "localhost" { "127.0.0.1" } else { host }.parse::<IpAddr>().ok();
    let is_listed = |network: &str| {
        network.parse::<IpNet>().ok().zip(ip).is_some_and(|(network, ip)| network.contains(&ip))
    };
    if config["IndexConfigs"][registry]["Secure"] == false || texts("InsecureRegistryCIDRs").any(is_listed) {
        places.push((format!("http://{registry}"), registry));
    }
    // For an engine, these names stand for its node.
    for (url, _) in &mut places {
        for own in ["//localhost:", "//127.0.0.1:"] {
            *url = url.replace(own, &format!("//{}:", text(&engine["Swarm"]["NodeAddr"])));
        }
    }
    places
}
