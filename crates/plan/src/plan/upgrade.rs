//! Plans upgrades of packages: one node after another if that stops containers, managers before workers.

pub mod known;
pub mod offers;
mod sick;

use std::collections::{BTreeMap, BTreeSet};

use known::{Uses, judge, release};
use offers::{Offers, Update};
use skep_agent::facts::Engine;
use skep_agent::resource::{Change, daemon, packages, reboot};
use skep_inventory::model::{EngineSource, NodeName, RebootPolicy};

use super::draft::{Draft, keep_to_limit};
use super::in_turn;
use super::reboot::{is_this_computer, left_to_user};
use crate::cluster::{ClusterView, Finding, Host, Severity, join};
use crate::plan::{Action, PhaseName, Plan, Step, engine};
use crate::rules::distribution::{self, DOCKER_ENGINE, ENGINE, RUNTIME, VERSIONED};

/// Which packages to upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Scope {
    /// All packages.
    #[value(skip)]
    All,
    /// Only Docker
    Engine,
    /// All packages but Docker
    System,
}

/// Packages whose upgrade stops containers.
const STOPPING: &[&str] = &[DOCKER_ENGINE, ENGINE, "containerd.io", RUNTIME, "runc"];

/// How the names of packages begin that only take effect after a reboot.
const REBOOTING: &[&str] = &[
    "amd64-microcode",
    "armbian-firmware",
    "dbus",
    "intel-microcode",
    "libc6",
    "linux-dtb-",
    "linux-image-",
    "raspberrypi-kernel",
    "raspi-firmware",
    "systemd",
];

const REBOOT_FOR: &str = "so that it runs the new kernel and libraries";

/// What skep found out for an upgrade, in addition to the state of the hosts.
#[derive(Debug, Default)]
pub struct UpgradeFacts {
    /// What apt offers on each host.
    pub offers: BTreeMap<NodeName, Offers>,
    /// The encrypted overlay networks of the swarm.
    pub encrypted: Vec<String>,
}

/// Plans the upgrade.
pub fn upgrade(view: &ClusterView<'_>, found: &UpgradeFacts, scope: Scope) -> Plan {
    let mut draft = Draft::default();
    let Draft { phases, plan } = &mut draft;
    let mut waiting = Vec::new();
    let sick = sick::nodes(view);
    for (name, offers) in &found.offers {
        let Some(host) = view.hosts.get(name).filter(|_| view.choices.includes(name)) else { continue };
        if let Some(trouble) = &offers.trouble {
            let message = format!(
                "{name}: apt could not fetch all package lists, so there may be newer versions: {trouble}"
            );
            plan.warn([Finding::of(name, message, format!("run `apt-get update` on {name}"))]);
        }
        if let Some(refusal) = next_release(name, offers) {
            plan.refusals.push(refusal);
            continue;
        }
        let upgrade = HostUpgrade {
            host,
            updates: updates(view, offers, scope),
            is_outdated: scope != Scope::System && host.facts.engine_setup.is_outdated,
            is_sick: sick.contains(name),
        };
        let Some(action) = upgrade.action() else { continue };
        let mut steps = vec![action];
        let reboots = upgrade.needs_reboot();
        if reboots && is_this_computer(view, name) {
            plan.warn([left_to_user(name, REBOOT_FOR)]);
        } else if reboots && view.inventory.boot.reboot == RebootPolicy::Never {
            waiting.push(name.clone());
        } else if reboots {
            steps.push(reboot(host, upgrade.engine_runs()));
        }
        let phase = if upgrade.stops_containers() || steps.len() > 1 {
            PhaseName::Engine
        } else {
            PhaseName::Packages
        };
        let steps = steps.into_iter().map(|action| Step { node: name.clone(), action });
        phases.entry(phase).or_default().extend(steps);
    }
    judge_engines(view, found, scope, plan);
    if !waiting.is_empty() {
        let message = format!("{} must be rebooted afterwards: `boot.reboot` is `never`", join(&waiting));
        let names: Vec<_> = waiting.iter().map(|name| name.0.as_str()).collect();
        plan.warn([Finding::new(&waiting, message, format!("run `skep node reboot {}`", names.join(" ")))]);
    }
    if let Some(steps) = phases.remove(&PhaseName::Engine) {
        plan.refusals.extend(sick::refusals(&sick, &steps));
        let turns = in_turn::in_turn(view, &BTreeSet::new(), steps, plan);
        // If the step of a sick node fails, no other engine is stopped.
        let (first, others): (Vec<_>, Vec<_>) = turns.into_iter().partition(|step| sick.contains(&step.node));
        phases.insert(PhaseName::Engine, [first, others].concat());
    }
    keep_to_limit(view, &mut draft);
    if !draft.plan.refusals.is_empty() {
        draft.phases.clear();
    }
    draft.finish()
}

/// What one host gets.
struct HostUpgrade<'a> {
    host: &'a Host,
    updates: BTreeMap<String, Update>,
    /// Whether its engine has to restart, because it runs a program that an earlier upgrade has replaced.
    is_outdated: bool,
    /// Whether an earlier upgrade has left it without a working engine.
    is_sick: bool,
}

impl HostUpgrade<'_> {
    /// None if there is nothing to do.
    fn action(&self) -> Option<Action> {
        let repair = unfinished(self.host).is_some();
        if self.updates.is_empty() && !repair {
            return self.is_outdated.then(|| Action::Change(Change::Daemon(daemon::Change::restart())));
        }
        let restarts_engine = self.stops_containers() && (self.engine_runs() || self.is_sick);
        Some(change(&self.updates, repair, restarts_engine))
    }

    fn packages(&self) -> impl Iterator<Item = &String> {
        self.updates.keys().chain(unfinished(self.host).unwrap_or_default())
    }

    fn stops_containers(&self) -> bool {
        self.is_outdated
            || self.is_sick
            || self.packages().any(|package| STOPPING.contains(&package.as_str()))
    }

    fn needs_reboot(&self) -> bool {
        self.packages().any(|package| REBOOTING.iter().any(|start| package.starts_with(start)))
    }

    fn engine_runs(&self) -> bool {
        matches!(self.host.facts.engine, Engine::Running(_) | Engine::Silent { .. })
    }
}

/// Refuses a host whose sources name the next release. `apt-get upgrade` would keep half of its packages back.
fn next_release(name: &NodeName, offers: &Offers) -> Option<Finding> {
    let Update { from, to } = offers.next_release.as_ref()?;
    let message =
        format!("the sources of {name} name a new release of its system (base-files {from} to {to})");
    let help = format!(
        "that needs a person: run `skep node drain {name}`, `skep ssh {name} sudo apt-get dist-upgrade`, \
         `skep node reboot {name}`, `skep node activate {name}` and `skep up`; or write the old release into its sources again"
    );
    Some(Finding::of(name, message, help))
}

/// The packages to upgrade on a host.
fn updates(view: &ClusterView<'_>, offers: &Offers, scope: Scope) -> BTreeMap<String, Update> {
    let engines = distribution::engines();
    let mut updates = BTreeMap::new();
    if scope != Scope::Engine {
        updates.extend(offers.upgrades.clone());
        updates.retain(|name, _| !engines.contains(name));
    }
    // With `source: keep`, the user looks after the engine.
    if scope != Scope::System && view.inventory.engine.source != EngineSource::Keep {
        let pinned = view.inventory.engine.version.as_deref();
        updates.extend(offers.engine(pinned, |name| VERSIONED.contains(&name)));
    }
    updates
}

/// The packages that an interrupted dpkg has left half installed. None if dpkg has nothing to finish.
fn unfinished(host: &Host) -> Option<&[String]> {
    host.packages().find(|packages| packages.is_broken()).map(|packages| &packages.unfinished[..])
}

fn change(updates: &BTreeMap<String, Update>, repair: bool, interrupts: bool) -> Action {
    let versions = |of: fn(&Update) -> &String| -> BTreeMap<String, String> {
        updates.iter().map(|(name, update)| (name.clone(), of(update).clone())).collect()
    };
    Action::Change(Change::Packages(packages::Change {
        install: updates.keys().cloned().collect(),
        versions: versions(|update| &update.to),
        remove: BTreeSet::new(),
        repair,
        before: versions(|update| &update.from),
        downgrade: false,
        change_held: true,
        service: interrupts.then(|| engine::UNIT.to_owned()),
    }))
}

fn reboot(host: &Host, engine: bool) -> Action {
    Action::Change(Change::Reboot(reboot::Desired {
        boot_id: host.facts.system.boot_id.clone(),
        what_for: REBOOT_FOR.to_owned(),
        engine,
    }))
}

/// Adds what is known about the new versions of the engine.
fn judge_engines(
    view: &ClusterView<'_>,
    UpgradeFacts { offers, encrypted }: &UpgradeFacts,
    scope: Scope,
    plan: &mut Plan,
) {
    let mut found = Vec::new();
    for (name, offers) in offers.iter().filter(|(name, _)| view.choices.includes(name)) {
        let updates = updates(view, offers, scope);
        let Some(update) = [DOCKER_ENGINE, ENGINE].iter().find_map(|package| updates.get(*package)) else {
            continue;
        };
        let (Some(from), Some(to)) = (release(&update.from), release(&update.to)) else { continue };
        let driver =
            view.hosts.get(name).and_then(Host::engine).map_or("", |running| &running.storage_driver);
        for finding in judge(from, to, &Uses { encrypted, drivers: &[driver], host: view.hosts.get(name) }) {
            finding.about([name.clone()]).merge_into(&mut found);
        }
    }
    found.sort_by(|one, other| one.message.cmp(&other.message));
    plan.refusals.extend(found.extract_if(.., |finding| finding.severity == Severity::Error));
    plan.report(found);
}

#[cfg(test)]
mod tests {
    use skep_agent::facts::SwarmState;
    use skep_inventory::model::Role;

    use super::*;
    use crate::plan::tests::titles;
    use crate::world::{World, outside, running};

    fn world() -> World {
        let world = World::new("home").manager("n1").worker("n2").manager("n3").manager("n4");
        let members =
            [("n1", Role::Manager), ("n2", Role::Worker), ("n3", Role::Manager), ("n4", Role::Manager)];
        world.swarm("c1", Some("home"), &members)
    }

    fn found(world: &World, printed: &str) -> UpgradeFacts {
        let offers = world.hosts.keys().map(|name| (name.clone(), Offers::read(printed))).collect();
        UpgradeFacts { offers, encrypted: Vec::new() }
    }

    const TOOL: &str = "Inst curl [1] (2 Debian [amd64])\n";
    const KERNEL: &str = "Inst linux-image-arm64 [6.1] (6.2 Debian [arm64])\n";
    const DOCKER: &str = "docker-ce:\n  Installed: 5:28.4.0-1\n  Candidate: 5:28.5.2-1\n  Version table:\n     5:28.5.2-1 500\n *** 5:28.4.0-1 100\n";

    #[test]
    fn managers_come_before_workers_and_the_leader_after_the_other_managers() {
        let world = world();
        let plan = upgrade(&world.view(), &found(&world, &[TOOL, DOCKER].concat()), Scope::All);
        let installs = titles(&plan).into_iter().filter(|title| title.contains("install"));
        let all = "install curl (from 1 to 2), docker-ce (from 5:28.4.0-1 to 5:28.5.2-1)";
        assert_eq!(
            installs.collect::<Vec<_>>(),
            ["n3", "n4", "n1", "n2"].map(|node| format!("engine {node}: {all}"))
        );
        assert_eq!(plan.steps().count(), 4 * 3, "each is drained, and available again");
    }

    #[test]
    fn nodes_are_drained_only_if_containers_stop() {
        let world = world();
        let plan = |printed: &str, scope| titles(&upgrade(&world.view(), &found(&world, printed), scope));
        let tool = plan(&[TOOL, DOCKER].concat(), Scope::System);
        assert_eq!(
            tool,
            ["n1", "n2", "n3", "n4"].map(|node| format!("packages {node}: install curl (from 1 to 2)"))
        );
        let kernel = plan(KERNEL, Scope::All);
        assert_eq!(kernel.iter().filter(|title| title.contains("reboot")).count(), 4);
        assert_eq!(kernel.iter().filter(|title| title.contains(": drain")).count(), 4);
        assert!(plan(KERNEL, Scope::Engine).is_empty());
        assert!(plan("", Scope::All).is_empty());
    }

    #[test]
    fn a_host_outside_a_swarm_is_upgraded_without_a_drain() {
        let world = World::new("home").manager("n1").engine("n1", running(outside(SwarmState::Inactive)));
        let plan = upgrade(&world.view(), &found(&world, DOCKER), Scope::All);
        assert_eq!(plan.steps().count(), 1, "{plan:?}");
    }

    #[test]
    fn a_release_that_breaks_networks_is_refused() {
        let world = world();
        let bad = DOCKER.replace("28.5.2", "29.1.0");
        let found = UpgradeFacts { encrypted: vec!["secure".to_owned()], ..found(&world, &bad) };
        let plan = upgrade(&world.view(), &found, Scope::Engine);
        assert!(plan.is_empty() && plan.refusals[0].nodes.len() == 4, "{plan:?}");
    }
}
