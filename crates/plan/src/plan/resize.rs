//! Gives the root file system of a new board its full size, before anything is installed there.

use skep_agent::resource::Change;
use skep_agent::resource::resize::Pending;
use skep_inventory::model::{Node, RebootPolicy};

use super::draft::Draft;
use super::in_turn::{Absence, may_be_away, warn_of_lock};
use super::{PhaseName, Step, reboot};
use crate::cluster::{ClusterView, Finding, Host};

const WHAT_FOR: &str = "so that the root file system fills the SD card";

/// Adds the steps to the end of the first phase.
pub(super) fn arrange(view: &ClusterView<'_>, draft: &mut Draft) {
    for (node, host) in view.seen() {
        let Some(pending) = host.facts.resize else { continue };
        if pending == Pending::Reboot && !add_reboot(view, node, host, draft) {
            put_off(view, node, draft);
            continue;
        }
        // After a reboot, this waits for the resize, which runs beside the boot.
        draft.phase(PhaseName::FirstLogin).push(Step::change(&node.name, Change::Resize(())));
    }
}

/// Returns false if the node must not be rebooted.
fn add_reboot(view: &ClusterView<'_>, node: &Node, host: &Host, draft: &mut Draft) -> bool {
    let membership = view.membership();
    // Nothing runs on such a board yet.
    let is_new_board = node.first_login.is_some() && !host.has_joined();
    let is_allowed = (is_new_board || reboot::allowed(view)) && !node.login.is_this_computer;
    if !is_allowed || !may_be_away(&node.name, Absence::Reboot, membership, &mut draft.plan) {
        return false;
    }
    warn_of_lock(&node.name, membership, &mut draft.plan);
    draft.phase(PhaseName::FirstLogin).extend(reboot::steps(
        &node.name,
        host,
        WHAT_FOR.to_owned(),
        membership,
    ));
    true
}

/// Packages have to wait for the reboot. Other steps need little room.
fn put_off(view: &ClusterView<'_>, node: &Node, draft: &mut Draft) {
    let name = &node.name;
    let help = if node.login.is_this_computer {
        "skep runs on it, so reboot it yourself, and run the same command again".to_owned()
    } else if view.inventory.boot.reboot == RebootPolicy::Never {
        format!("run `skep node reboot {name}`")
    } else {
        "run `skep up --reboot`".to_owned()
    };
    let message = format!("{name} needs a reboot {WHAT_FOR}");
    let installs = draft.phase(PhaseName::Packages).iter().any(|step| step.node == *name);
    if installs {
        draft.plan.refusals.push(Finding::of(
            name,
            format!("{message}, before packages are installed"),
            help,
        ));
    } else {
        draft.plan.warn([Finding::warning_of(name, message, help)]);
    }
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::Role;

    use super::*;
    use crate::plan::make;
    use crate::plan::tests::{on_bare_hosts, titles};
    use crate::world::World;

    const GROW: &str = "first login n1: enlarge the root file system to the whole SD card";

    fn bare(pending: Pending) -> World {
        let mut world = on_bare_hosts(World::new("home").manager("n1"));
        world.facts_mut("n1").resize = Some(pending);
        world
    }

    #[test]
    fn the_resize_comes_before_all_packages_and_ends_a_lack_of_room() {
        for pending in [Pending::Start, Pending::End] {
            let mut world = bare(pending);
            let full = skep_agent::facts::Storage {
                directory: "/usr".into(),
                read_only: false,
                noexec: false,
                free: 1 << 20,
                free_files: None,
            };
            world.facts_mut("n1").storage = vec![full];
            let plan = make(&world.view());
            assert_eq!(plan.refusals, []);
            assert_eq!(titles(&plan)[0], GROW);
        }
    }

    #[test]
    fn no_package_is_installed_before_the_reboot() {
        let mut world = bare(Pending::Reboot);
        let refusals = make(&world.view()).refusals;
        assert_eq!(Vec::from_iter(refusals.iter().map(Finding::help)), ["run `skep up --reboot`"]);
        world.choices.reboot = true;
        let plan = make(&world.view());
        assert_eq!(plan.refusals, []);
        assert_eq!(titles(&plan)[..2], [format!("first login n1: reboot, {WHAT_FOR}"), GROW.to_owned()]);
    }

    #[test]
    fn a_member_is_rebooted_only_if_the_user_allows_it() {
        let members = [("n1", Role::Manager)];
        let mut world = on_bare_hosts(World::new("home").manager("n1").swarm("c", Some("home"), &members));
        world.facts_mut("n1").resize = Some(Pending::Reboot);
        world.facts_mut("n1").swarm_files.certificate = "a member's".to_owned();
        world.inventory.nodes[0].first_login = Some(crate::plan::first_login::tests::wanted_of());
        let reboots = |world: &World| {
            let mut draft = Draft::default();
            arrange(&world.view(), &mut draft);
            let plan = draft.finish();
            (titles(&plan).iter().any(|title| title.contains("reboot")), plan.warnings.len())
        };
        assert_eq!(reboots(&world), (false, 1));
        world.facts_mut("n1").swarm_files.certificate.clear();
        assert!(reboots(&world).0, "a new board needs no option");
    }
}
