//! Where engines look for a registry: at its mirrors, with TLS, or without.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use skep_base::fetch::{Cause, FetchError};
use skep_docker::Info;
use skep_docker::text;
use skep_http::{Login, Repository, Trust};
use skep_stack::image::{HUB, Image};
use skep_stack::login::{Logins, basic, identity_token};

use serde_json::{Map, Value};

use crate::fleet::HostSession;

/// The settings of an engine about registries.
#[derive(Debug, Clone, Default)]
pub struct Registries {
    mirrors: Vec<String>,
    /// Registries and networks that need no TLS.
    insecure: Vec<String>,
    /// The address of the engine's node.
    node: Option<String>,
    /// The certificates in `certs.d`, by registry.
    authorities: BTreeMap<String, String>,
}

/// Prints each line of the certificates with its file.
const CERTIFICATES: &str = "cd /etc/docker/certs.d 2>/dev/null && grep -H '' */*.crt 2>/dev/null; true";

fn texts(list: Option<&Value>) -> Vec<String> {
    list.and_then(Value::as_array).into_iter().flatten().map(|item| text(item).to_owned()).collect()
}

impl Registries {
    /// From the answer to `/info`.
    pub fn of_engine(info: &Value) -> Self {
        let info = Info(info);
        Self {
            mirrors: info.mirrors().map(str::to_owned).collect(),
            insecure: info.insecure_registries().map(str::to_owned).collect(),
            node: info.swarm().map(|swarm| swarm.address().to_owned()).filter(|address| !address.is_empty()),
            authorities: BTreeMap::new(),
        }
    }

    /// The same with the certificates of `self`.
    #[must_use]
    pub fn with_engine(self, info: &Value) -> Self {
        Self { authorities: self.authorities, ..Self::of_engine(info) }
    }

    /// From the options of `daemon.json`.
    pub fn of_options(options: &Map<String, Value>) -> Self {
        let (mirrors, insecure) =
            (texts(options.get("registry-mirrors")), texts(options.get("insecure-registries")));
        Self { mirrors, insecure, ..Self::default() }
    }

    /// Also trusts what the engine of a node finds in `certs.d`. Without a session, that is the one of this computer.
    pub async fn with_certificates_of(mut self, session: Option<&HostSession>) -> Self {
        let printed = match session {
            Some(session) => session.output_of(CERTIFICATES, 1 << 20).await.ok(),
            None if !std::path::Path::new("/etc/docker/certs.d").exists() => None,
            None => {
                let output = tokio::process::Command::new("sh").args(["-c", CERTIFICATES]).output().await;
                output.ok().map(|output| output.stdout)
            }
        };
        for line in String::from_utf8_lossy(&printed.unwrap_or_default()).lines() {
            if let Some(((registry, _), (_, text))) = line.split_once('/').zip(line.split_once(".crt:")) {
                *self.authorities.entry(registry.to_owned()).or_default() += &format!("{text}\n");
            }
        }
        self
    }

    /// Asks the places of an image in turn. Returns the first that has it, and the digest of the image.
    pub async fn locate(&self, image: &Image, logins: &Logins) -> Result<(Repository, String), FetchError> {
        let library = if image.registry == HUB && !image.path.contains('/') { "library/" } else { "" };
        let version = image.digest.as_deref().or(image.tag.as_deref()).unwrap_or("latest");
        let mut failed: Option<FetchError> = None;
        for (url, owner) in self.places(&image.registry) {
            let has_answered = failed.as_ref().is_some_and(|why| !why.cause.is_out_of_reach());
            if has_answered
                && image.registry != HUB
                && failed.as_ref().is_some_and(|why| why.cause != Cause::Unknown)
            {
                break;
            }
            let login = logins.to(owner).and_then(|login| {
                basic(&login).map(Login::Header).or_else(|| identity_token(&login).map(Login::IdentityToken))
            });
            let repository =
                Repository::with(&url, &format!("{library}{}", image.path), login, self.trust(owner));
            match repository.digest(version).await {
                Ok(digest) => return Ok((repository, digest)),
                // The answer of a mirror says more than the silence of Docker Hub.
                Err(why) if has_answered && why.cause.is_out_of_reach() => {}
                Err(why) => failed = Some(why),
            }
        }
        Err(failed.unwrap_or_else(|| Cause::Unknown.because("it has no registry")))
    }

    /// `owner` is a registry, or the URL of a mirror.
    fn trust(&self, owner: &str) -> Trust {
        let registry = owner.rsplit("://").next().and_then(|rest| rest.split('/').next()).unwrap_or(owner);
        match self.authorities.get(registry) {
            _ if self.is_insecure(registry) => Trust::Any,
            Some(pem) => Trust::Also(pem.clone()),
            None => Trust::Usual,
        }
    }

    fn is_insecure(&self, registry: &str) -> bool {
        self.insecure.iter().any(|entry| {
            let network = entry.parse::<IpNet>().ok();
            entry == registry
                || network.zip(address(registry)).is_some_and(|(network, ip)| network.contains(&ip))
        })
    }

    /// Whether a registry is in the nodes' own network, so that a download from it does not use their line.
    pub fn is_nearby(registry: &str) -> bool {
        address(registry).is_some_and(|address| match address {
            IpAddr::V4(address) => address.is_loopback() || address.is_private(),
            IpAddr::V6(address) => address.is_loopback() || address.is_unique_local(),
        })
    }

    /// The URLs of a registry, each with the name of its login.
    fn places<'a>(&'a self, registry: &'a str) -> Vec<(String, &'a str)> {
        let mut places: Vec<_> = match registry {
            HUB => {
                let mirrors =
                    self.mirrors.iter().map(|url| (url.trim_end_matches('/').to_owned(), url.as_str()));
                mirrors.chain([("https://registry-1.docker.io".to_owned(), HUB)]).collect()
            }
            _ => vec![(format!("https://{registry}"), registry)],
        };
        if self.is_insecure(registry) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_and_trust_are_those_of_an_engine() {
        let registries = Registries {
            mirrors: vec!["https://mirror.lan/".to_owned()],
            insecure: vec!["10.0.0.0/8".to_owned()],
            authorities: [("mirror.lan".to_owned(), "pem".to_owned())].into(),
            node: None,
        };
        let places = |name| {
            Vec::from_iter(
                registries.places(name).into_iter().map(|(url, owner)| (url, registries.trust(owner))),
            )
        };
        let place = |url: &str, trust| (url.to_owned(), trust);
        assert_eq!(
            places(HUB),
            [
                place("https://mirror.lan", Trust::Also("pem".to_owned())),
                place("https://registry-1.docker.io", Trust::Usual)
            ]
        );
        assert_eq!(
            places("10.1.1.1:5"),
            [place("https://10.1.1.1:5", Trust::Any), place("http://10.1.1.1:5", Trust::Any)]
        );
    }
}
