//! Finds rules under `backup.volumes` that were meant for a volume of a stack, and miss it.

use skep_docker::{Spec, SwarmSnapshot};
use skep_inventory::backup::VolumeRule;
use skep_inventory::model::Inventory;
use skep_inventory::suggestion;
use skep_plan::cluster::Finding;
use skep_plan::cluster::local_files::data_of;

/// The warnings for the services of one stack. A rule that is not like any of its volumes may be for another stack.
pub fn warnings(specs: &[Spec], swarm: &SwarmSnapshot, inventory: &Inventory) -> Vec<Finding> {
    let all = || specs.iter().chain(swarm.specs());
    let own: Vec<_> = specs.iter().flat_map(data_of).collect();
    let rules = || inventory.backup.iter().flat_map(|backup| &backup.volumes);
    let free: Vec<_> =
        own.iter().filter(|own| rules().all(|(name, _)| name != *own)).map(String::as_str).collect();
    let warning = |(name, rule): (&String, &VolumeRule)| match rule {
        VolumeRule::BeforeIn { service, .. }
            if own.contains(name) && all().all(|spec| spec.name() != service) =>
        {
            let message =
                format!("the rule for {name} under `backup.volumes` names {service}, which is not a service");
            Some(
                Finding::warning(message).remedy("write its name as `skep stack ps` shows it: STACK_SERVICE"),
            )
        }
        _ if all().flat_map(data_of).any(|used| std::path::Path::new(&used).starts_with(name)) => None,
        _ if is_of_other_stack(name, specs, inventory) => None,
        _ => {
            let meant = free
                .iter()
                .copied()
                .find(|own| own.ends_with(&format!("_{name}")))
                .or(suggestion(name, &free).filter(|own| is_close(name, own)))?;
            let message = format!("`{name}` under `backup.volumes` names nothing that a service uses");
            Some(Finding::warning(message).remedy(format!("did you mean `{meant}`?")))
        }
    };
    rules().filter_map(warning).collect()
}

/// That stack may come later in the same run, and its own plan judges the rule.
fn is_of_other_stack(volume: &str, specs: &[Spec], inventory: &Inventory) -> bool {
    let own = specs.first().and_then(|spec| spec.labels().stack());
    let mut others = inventory.stacks.iter().filter(|stack| own != Some(&stack.name));
    others.any(|stack| volume.starts_with(&format!("{}_", stack.name)))
}

/// Folders such as /srv make any two paths alike, so only the rest counts.
fn is_close(one: &str, other: &str) -> bool {
    match (one.split_once('/'), other.split_once('/')) {
        (Some((first, one)), Some((same, other))) if first == same => is_close(one, other),
        _ => suggestion(one, &[other]).is_some(),
    }
}

#[test]
fn a_shared_folder_does_not_make_two_paths_close() {
    assert!(is_close("/srv/fotos", "/srv/photos") && is_close("/svr/photos", "/srv/photos"));
    assert!(!is_close("/srv/solo", "/srv/blog/w.sh"));
}
