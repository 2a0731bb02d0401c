//! Warns about settings that Traefik does not see in a swarm, or that only its older versions know.

use skep_inventory::Diagnostic;
use skep_inventory::yaml::Yaml;

use super::read::Section;
use crate::image::Image;
use crate::{replaces, scalar};

pub(super) fn check(service: Section<'_>, image: &str) {
    let label = |of: &Yaml| {
        let entry = of.get("labels")?.entries().iter().find(|entry| entry.key.starts_with("traefik."))?;
        Some(entry.place.clone())
    };
    // The Traefik of an imported container has read these labels, and finds them on the task too.
    let is_imported =
        service.get("deploy").and_then(|deploy| deploy.get("labels")?.get(replaces::LABEL)).is_some();
    if !is_imported && let (Some(place), None) = (label(service.node), service.get("deploy").and_then(label))
    {
        let message = "in a swarm, Traefik reads the labels of services, not those of containers";
        let help = "if Traefik has `--providers.swarm`, move them to `deploy.labels`; with `--providers.docker`, leave them, \
                    and keep both on one node";
        service.warn(&place, message, help);
    }
    let Some(version) = version(&Image::read(image)) else { return };
    let outdated = service.get("command").into_iter().flat_map(Yaml::items).find_map(|argument| {
        let option = scalar::text(argument)?.split('=').next()?.to_lowercase();
        let last = last_version(&option).filter(|last| *last < version)?;
        let message =
            format!("`{option}` is an option of Traefik {last}, and `{image}` does not start with it");
        let help = "Traefik 3 needs `--providers.swarm`, and labels such as `traefik.http.routers.NAME.rule`";
        Some(Diagnostic::warning(argument, message, help))
    });
    outdated.into_iter().for_each(|problem| service.report(problem));
}

/// The major version, if this is Traefik and its tag shows it.
fn version(image: &Image) -> Option<u32> {
    image.path.rsplit('/').next().filter(|name| *name == "traefik")?;
    if image.floats() {
        Some(3)
    } else {
        image.tag.as_ref()?.trim_start_matches('v').split('.').next()?.parse().ok()
    }
}

/// The last version that has an option. None if the newest has it.
fn last_version(option: &str) -> Option<u32> {
    match option.split('.').next()? {
        "--web" | "--docker" | "--acme" | "--loglevel" | "--defaultentrypoints" => Some(1),
        _ => (option == "--providers.docker.swarmmode").then_some(2),
    }
}
