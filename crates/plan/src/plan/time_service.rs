//! Gives a time service to a host whose clock skep has to set. Otherwise the clock is wrong again after the next boot.

use skep_agent::marks::CLOCK_SET;
use skep_agent::resource::{Change, Key, Resource, packages};

use super::Action;
use crate::cluster::{ClusterView, Host};
use crate::rules::clocks;

/// The package that skep installs. Its own scripts enable and start the service.
const PACKAGE: &str = "systemd-timesyncd";

/// The packages with a time service.
const KNOWN: [&str; 7] = [PACKAGE, "chrony", "ntp", "ntpsec", "openntpd", "ntpd-rs", "linuxptp"];

fn resource() -> Resource {
    Resource::Packages(packages::Desired {
        install: [PACKAGE.to_owned()].into(),
        asked: KNOWN.map(str::to_owned).into(),
        leave_repair: true,
        ..Default::default()
    })
}

pub(super) fn keys() -> [Key; 2] {
    [resource().key(), Key::File(CLOCK_SET.into())]
}

/// The package of a time service. None if the host has one, or if its clock was right.
pub(super) fn wanted(view: &ClusterView<'_>, host: &Host) -> Option<Resource> {
    let was_wrong = clocks::set_right(host, view).is_some() || host.text(CLOCK_SET).is_some();
    if was_wrong { if_missing(host) } else { None }
}

/// The package of a time service, if the host has none.
pub(super) fn if_missing(host: &Host) -> Option<Resource> {
    KNOWN.iter().all(|name| host.installed(name).is_none()).then(resource)
}

impl Action {
    /// Whether the action only installs a time service, on which no other step depends.
    pub fn installs_time_service(&self) -> bool {
        matches!(self, Self::Change(Change::Packages(change)) if change.install.iter().eq([PACKAGE]))
    }
}

#[cfg(test)]
mod tests {
    use skep_agent::resource::Observed;

    use super::*;
    use crate::plan::tests::{bare, see};
    use crate::plan::{desire, make};
    use crate::world::World;

    fn gets_one(days_behind: i64, installed: &str) -> bool {
        let mut world = World::new("home").manager("n1");
        let keys = desire::keys(&world.inventory, &world.inventory.nodes[0], &world.choices);
        let host = world.host_mut("n1");
        host.facts.clock.synchronised = false;
        host.clock_offset_ms = -days_behind * 24 * 3_600_000;
        see(host, keys, |key| match key {
            Key::Packages(_) => {
                let installed = [(installed.to_owned(), "1".to_owned())].into();
                Observed::Packages(packages::Observed { installed, ..Default::default() })
            }
            other => bare(other),
        });
        make(&world.view()).steps().any(|(_, step)| step.action.installs_time_service())
    }

    #[test]
    fn only_a_host_with_a_wrong_clock_and_without_a_time_service_gets_one() {
        assert!(gets_one(409, "bash"));
        assert!(!gets_one(409, "chrony"));
        assert!(!gets_one(0, "bash"));
    }
}
