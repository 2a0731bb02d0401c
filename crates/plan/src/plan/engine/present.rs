//! What an inventory must say about an engine, so that its packages stay as they are.

use skep_agent::resource::{Key, Observed};
use skep_inventory::model::EngineSource;

use super::{InstalledEngine, PackageOrigin, distro_packages, in_the_way_of};
use crate::cluster::Host;
use crate::rules::distribution::{self, DOCKER};

/// The `source` that changes none of the engine's packages. None if the host has no engine.
pub fn present_engine_source(host: &Host) -> Option<EngineSource> {
    let found = InstalledEngine::on(host);
    let has_only = |names: &[&'static str], source| {
        found.of(names).len() == names.len() && found.of(in_the_way_of(source)).is_empty()
    };
    let mut repositories = host.observed.values().flatten().filter_map(|state| match state {
        Observed::Repository(repository) => Some(repository.others.values().chain(&repository.text)),
        _ => None,
    });
    let has_repository =
        repositories.any(|mut texts| texts.any(|text| text.contains(distribution::DOCKER_URL)));
    Some(match found.origin {
        PackageOrigin::NotInstalled => return None,
        PackageOrigin::Docker if has_repository && has_only(DOCKER, EngineSource::Docker) => {
            EngineSource::Docker
        }
        PackageOrigin::Distro if has_only(&distro_packages(host), EngineSource::Distro) => {
            EngineSource::Distro
        }
        _ => EngineSource::Keep,
    })
}

/// Whether apt holds a package of the engine.
pub fn is_engine_held(host: &Host) -> bool {
    matches!(host.observed.get(&Key::Hold(distribution::engines())), Some(Ok(Observed::Hold(hold))) if !hold.held.is_empty())
}
