//! Fits the volumes with `share:` of a stack to their servers and to what runs: their version of NFS, and who makes their
//! [first copy](crate::first_copy). No service restarts only for that.

use std::collections::BTreeMap;
use std::path::Path;

use skep_docker::{Mount, Service, Spec, SwarmSnapshot};
use skep_inventory::model::{Inventory, Share};
use skep_inventory::nfs_options::version;
use skep_inventory::sharing::{NFS_VERSION, asked_path, negotiates};

use crate::convert::Stack;
use crate::first_copy::{FirstCopy, is_refused_owner};
use crate::health::{Assessment, Condition};
use crate::plan::ServiceChange;
use crate::share_trial::with_version;
use crate::trial::{self, Volume};
use crate::volumes::volume_options;

/// The versions of NFS that servers have taken, by the names of their shares.
pub type Versions = BTreeMap<String, String>;

/// The share of a volume with the options that `share:` gives it.
pub(crate) fn share_of<'i>(volume: &Volume, inventory: &'i Inventory) -> Option<&'i Share> {
    let device = Path::new(volume.device.strip_prefix(':')?);
    let has_it = |share: &&Share| {
        let options = if negotiates(share) {
            with_version(&volume.options, NFS_VERSION)
        } else {
            volume.options.clone()
        };
        let is_below = asked_path(share, inventory).is_some_and(|path| device.starts_with(path));
        !share.is_smb() && is_below && options == volume_options(share, inventory)
    };
    inventory.shares.iter().filter(has_it).max_by_key(|share| share.path.as_os_str().len())
}

/// The mounts of a service that are on shares.
fn on_shares<'s, 'i>(
    spec: &'s Spec,
    inventory: &'i Inventory,
) -> impl Iterator<Item = (Mount<'s>, Volume, &'i Share)> {
    spec.mounts().filter_map(|mount| {
        let volume = trial::of_mount(mount)?;
        share_of(&volume, inventory).map(|share| (mount, volume, share))
    })
}

/// The version with which a service that works has this volume. Nodes never change a volume that they have.
fn running_version(volume: &Volume, swarm: &SwarmSnapshot) -> Option<String> {
    swarm.services.iter().find_map(|service| {
        let own = trial::volumes(service.spec()).into_iter().find(|own| own.name == volume.name)?;
        if Assessment::of(service, swarm).health.condition >= Condition::Failed {
            return None;
        }
        version(&own.options).map(str::to_owned)
    })
}

/// The shares whose servers must be asked for their versions, each with the services that use it.
pub fn without_version<'s, 'i>(
    stack: &'s Stack,
    swarm: &SwarmSnapshot,
    inventory: &'i Inventory,
) -> Vec<(&'i Share, Vec<&'s Spec>)> {
    let mut open = BTreeMap::new();
    for spec in stack.services.iter().map(|service| service.spec()) {
        for (_, volume, share) in on_shares(spec, inventory) {
            if negotiates(share) && running_version(&volume, swarm).is_none() {
                open.entry(&share.name).or_insert((share, Vec::new())).1.push(spec);
            }
        }
    }
    open.into_values().collect()
}

/// Gives volumes their versions, and `nocopy` to the mounts that have it already, or have failed without it.
pub fn fit(stack: &mut Stack, swarm: &SwarmSnapshot, inventory: &Inventory, versions: &Versions) {
    for service in &mut stack.services {
        let written = service.spec().clone();
        let spec = Spec::of_mut(&mut service.spec);
        let running = swarm.service(&service.name);
        for (mount, volume, share) in on_shares(&written, inventory) {
            if negotiates(share)
                && let Some(version) = running_version(&volume, swarm).or(versions.get(&share.name).cloned())
            {
                spec.set_mount_options(mount.target(), &with_version(&volume.options, &version));
            }
            if running.is_some_and(|running| is_past_engines_copy(running, mount, swarm)) {
                spec.set_no_copy(mount.target());
            }
        }
    }
}

fn is_past_engines_copy(running: &Service, mount: Mount<'_>, swarm: &SwarmSnapshot) -> bool {
    let has_no_copy =
        running.spec().mounts().any(|own| own.target() == mount.target() && !own.gets_files_of_image());
    let has_failed = swarm.tasks_of(running).any(|task| task.error().is_some_and(is_refused_owner));
    has_no_copy || (has_failed && !Assessment::of(running, swarm).health.is_well())
}

/// Gives `nocopy` to the mounts of a service that gets new tasks anyway.
pub fn end_engines_copy(work: &mut ServiceChange, inventory: &Inventory) {
    if gets_new_tasks(work) {
        for (mount, ..) in on_shares(&work.spec.clone(), inventory) {
            work.spec.set_no_copy(mount.target());
        }
    }
}

fn gets_new_tasks(work: &ServiceChange) -> bool {
    work.running.is_none() || work.restarts || work.replace
}

/// The copies to make before a change. `written` is the stack as its files have it, with the user's own `nocopy`.
pub fn first_copies(written: &Stack, work: &ServiceChange, inventory: &Inventory) -> Vec<FirstCopy> {
    let own = written.services.iter().filter(|service| service.name == work.name() && gets_new_tasks(work));
    let wanted = own.flat_map(|service| service.spec().mounts()).filter(|mount| mount.gets_files_of_image());
    let wanted = Vec::from_iter(wanted.map(Mount::target));
    let copy = |(mount, volume, _): (Mount<'_>, Volume, _)| FirstCopy {
        service: work.name().to_owned(),
        image: work.spec.image().to_owned(),
        volume,
        subpath: mount.subpath().unwrap_or_default().to_owned(),
        target: mount.target().to_owned(),
    };
    on_shares(&work.spec, inventory)
        .filter(|(mount, ..)| wanted.contains(&mount.target()))
        .map(copy)
        .collect()
}

#[cfg(test)]
mod tests {
    use skep_inventory::Surroundings;

    use super::*;
    use crate::convert::convert;
    use crate::load::Project;
    use crate::plan::{Options, plan};

    fn inventory() -> Inventory {
        let text = "nodes: {n1: {address: 10.0.0.1, role: manager}}\nshares:\n  \
            own: {server: n1, path: /srv/x, clients: [10.0.0.0/24]}\n  nas: {from: 'nas:/m'}\n";
        skep_inventory::read("c.yml".as_ref(), text, &Surroundings::of("c.yml".as_ref())).unwrap().inventory
    }

    fn stack(service: &str, volume: &str) -> Stack {
        let text = format!("services: {{web: {{image: x, {service}}}}}\nvolumes: {{data: {{{volume}}}}}\n");
        let mut project = Project::of_text(&text, BTreeMap::new());
        project.name = "s".to_owned();
        crate::volumes::prepare(&mut project, Some(&inventory()));
        convert(&project, "s").0
    }

    /// What a deployment sends, with the paths of its copies. None if the service stays as it is.
    fn deployed(written: &Stack, running: Option<&Spec>, versions: &Versions) -> Option<(Spec, Vec<String>)> {
        let services = Vec::from_iter(running.map(|spec| Service::with_specs(spec, None)));
        let (swarm, inventory) = (SwarmSnapshot { services, ..SwarmSnapshot::default() }, inventory());
        let mut fitted = written.clone();
        fit(&mut fitted, &swarm, &inventory, versions);
        let mut work =
            plan(&fitted, &swarm, &BTreeMap::new(), &BTreeMap::new(), &Options::default()).work.pop()?;
        end_engines_copy(&mut work, &inventory);
        let copies = first_copies(written, &work, &inventory).into_iter().map(|copy| copy.target).collect();
        Some((work.spec, copies))
    }

    fn engine_copies(spec: &Spec) -> bool {
        spec.mounts().all(Mount::gets_files_of_image)
    }

    const MOUNT: &str = "volumes: ['data:/html']";

    #[test]
    fn skep_copies_for_a_new_service_and_a_second_deployment_changes_nothing() {
        let written = stack(MOUNT, "share: own/web");
        let (spec, copies) = deployed(&written, None, &Versions::new()).unwrap();
        assert!(!engine_copies(&spec) && copies == ["/html"]);
        assert!(deployed(&written, Some(&spec), &Versions::new()).is_none());
    }

    #[test]
    fn the_users_nocopy_and_own_options_are_obeyed() {
        let (spec, copies) =
            deployed(&stack("volumes: ['data:/html:nocopy']", "share: own"), None, &Versions::new()).unwrap();
        assert!(!engine_copies(&spec) && copies.is_empty());
        let own = stack(MOUNT, "driver_opts: {type: nfs, o: 'addr=10.0.0.1,vers=4.1', device: ':/srv/x'}");
        let (spec, copies) = deployed(&own, None, &Versions::new()).unwrap();
        assert!(engine_copies(&spec) && copies.is_empty());
    }

    #[test]
    fn a_service_without_nocopy_gets_it_only_with_new_tasks() {
        let written = stack(MOUNT, "share: own/web");
        let old = written.services[0].spec();
        assert!(deployed(&written, Some(old), &Versions::new()).is_none());
        let scaled = stack(&format!("{MOUNT}, deploy: {{replicas: 2}}"), "share: own/web");
        assert!(engine_copies(&deployed(&scaled, Some(old), &Versions::new()).unwrap().0));
        let changed = stack(&format!("{MOUNT}, user: '1000'"), "share: own/web");
        let (spec, copies) = deployed(&changed, Some(old), &Versions::new()).unwrap();
        assert!(!engine_copies(&spec) && copies == ["/html"]);
    }

    #[test]
    fn a_volume_on_a_nas_gets_its_version_once() {
        let written = stack(MOUNT, "share: nas/web");
        assert_eq!(without_version(&written, &SwarmSnapshot::default(), &inventory()).len(), 1);
        let (spec, copies) = deployed(&written, None, &[("nas".into(), "3".into())].into()).unwrap();
        assert_eq!(spec.mounts().next().unwrap().options().mount_options(), "addr=nas,vers=3");
        assert_eq!(copies, ["/html"]);
        assert!(deployed(&written, Some(&spec), &[("nas".into(), "4.1".into())].into()).is_none());
    }
}
