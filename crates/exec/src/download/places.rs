//! Where engines look for a registry: at its mirrors, with TLS, or without.

use std::net::IpAddr;

use ipnet::IpNet;
use secrecy::SecretString;
use serde_json::{Map, Value};

use crate::docker::Info;
use crate::registry::{Cause, FetchError, Repository};
use crate::stack::image::{HUB, Image};
use crate::stack::login::{Logins, basic};
use crate::stack::tasks::text;

/// The settings of an engine about registries.
#[derive(Debug, Clone, Default)]
#[doc(hidden)]
pub struct Registries {
    mirrors: Vec<String>,
    /// Registries and networks that need no TLS.
    insecure: Vec<String>,
    /// The address of the engine's node.
    node: Option<String>,
}

fn texts(list: Option<&Value>) -> Vec<String> {
    list.and_then(Value::as_array).into_iter().flatten().map(|item| text(item).to_owned()).collect()
}

impl Registries {
    /// From the answer to `/info`.
    #[doc(hidden)]
    pub fn of_engine(info: &Value) -> Self {
        let info = Info(info);
        Self {
            mirrors: info.mirrors().map(str::to_owned).collect(),
            insecure: info.insecure_registries().map(str::to_owned).collect(),
            node: info.swarm().map(|swarm| swarm.address().to_owned()).filter(|address| !address.is_empty()),
        }
    }

    /// From the options of `daemon.json`.
    #[doc(hidden)]
    pub fn of_options(options: &Map<String, Value>) -> Self {
        let (mirrors, insecure) =
            (texts(options.get("registry-mirrors")), texts(options.get("insecure-registries")));
        Self { mirrors, insecure, node: None }
    }

    /// Asks the places of an image in turn. Returns the first that has it, and the digest of the image.
    #[doc(hidden)]
    pub async fn locate(&self, image: &Image, logins: &Logins) -> Result<(Repository, String), FetchError> {
        let library = if image.registry == HUB && !image.path.contains('/') { "library/" } else { "" };
        let version = image.digest.as_deref().or(image.tag.as_deref()).unwrap_or("latest");
        let mut cause = Cause::Unknown.because("it has no registry");
        for (url, owner) in self.places(&image.registry) {
            let login: Option<SecretString> = logins.to(owner).as_ref().and_then(basic);
            let repository = Repository::new(&url, &format!("{library}{}", image.path), login);
            match repository.digest(version).await {
                Ok(digest) => return Ok((repository, digest)),
                Err(why) => cause = why,
            }
        }
        Err(cause)
    }

    /// Whether a registry is in the nodes' own network, so that a download from it does not use their line.
    #[doc(hidden)]
    pub fn is_nearby(registry: &str) -> bool {
        address(registry).is_some_and(|address| match address {
            IpAddr::V4(address) => address.is_loopback() || address.is_private(),
            IpAddr::V6(address) => address.is_loopback() || address.is_unique_local(),
        })
    }

    /// The URLs of a registry, each with the name of its login.
    fn places<'a>(&'a self, registry: &'a str) -> Vec<(String, &'a str)> {
        let mut places: Vec<_> = match registry {
            HUB if self.mirrors.is_empty() => vec![("https://registry-1.docker.io".to_owned(), HUB)],
            HUB => {
                self.mirrors.iter().map(|url| (url.trim_end_matches('/').to_owned(), url.as_str())).collect()
            }
            _ => vec![(format!("https://{registry}"), registry)],
        };
        let is_it = |entry: &String| {
            let network = entry.parse::<IpNet>().ok();
            entry == registry
                || network.zip(address(registry)).is_some_and(|(network, ip)| network.contains(&ip))
        };
        if self.insecure.iter().any(is_it) {
            places.push((format!("http://{registry}"), registry));
        }
        // For an engine, these names stand for its node.
        let Some(node) = &self.node else { return places };
        for (url, _) in &mut places {
            for own in ["//localhost:", "//127.0.0.1:"] {
                *url = url.replace(own, &format!("//{node}:"));
            }
        }
        places
    }
}

fn address(registry: &str) -> Option<IpAddr> {
    let host = registry.rsplit_once(':').map_or(registry, |(host, _)| host).trim_matches(['[', ']']);
    if host == "localhost" { "127.0.0.1" } else { host }.parse().ok()
}
