//! What one node should have, as resources in the order of their phases.

use std::path::PathBuf;

use serde_json::json;
use skep_agent::facts::Support;
use skep_agent::resource::{
    Key, Problem, Resource, daemon, directory, dropin, exports, file, iptables, module, mount, packages, unit,
};
use skep_inventory::model::{Inventory, Node, Share, ShareMount};
use skep_inventory::sharing::{
    entries, mount_options, mount_type, mounts, needs_nfs, required, served, source,
};

use super::bound::{self, PathState};
use super::engine::{self, Part, UNIT};
use super::projects::{self, Compose};
use super::templates::{TemplateError, Texts};
use super::{PhaseName, clones, first_login, forwarding, placed, reboot, shares, wait_for_shares};
use crate::cluster::{Choices, ClusterView, Host};
use crate::rules::distribution;
use crate::rules::kernel::missing_nfs;

/// Modules that Docker and Swarm need, each with the kernel option that brings it.
const MODULES: &[(&str, &str)] = &[
    ("overlay", "OVERLAY_FS"),
    ("br_netfilter", "BRIDGE_NETFILTER"),
    ("vxlan", "VXLAN"),
    ("ip_vs", "IP_VS"),
];

/// The systemd unit of the NFS server.
pub(super) const NFS_UNIT: &str = "nfs-server.service";

/// The properties of a host that decide which resources it should have.
#[derive(Default)]
pub(super) struct Traits {
    /// Whether the host already has an engine, from any source.
    engine_present: bool,
    /// The data directory of its engine.
    data: Option<PathBuf>,
    /// Whether it is a member of a swarm.
    in_swarm: bool,
    /// Whether skep has to switch forwarding on, and cannot leave that to the engine.
    needs_forwarding: bool,
    /// Whether the running kernel has AppArmor. The engine then needs `apparmor_parser`.
    apparmor: bool,
    /// Whether the kernel has all options that the inventory's shares need on this node.
    nfs: bool,
    /// Its exports now.
    exports: Option<exports::Observed>,
    /// The mount points at which a server can also bind its own shares. None stands for all of them.
    bound: Option<Vec<PathBuf>>,
    /// The shares that it has mounted with a fixed version of NFS, although the inventory names none.
    fixed_versions: Vec<Share>,
    /// The modules of [`MODULES`] that are to be loaded.
    modules: Vec<&'static str>,
    /// The cgroup controllers that boot settings may enable.
    controllers: Vec<&'static str>,
    /// The iptables backends that this kernel supports.
    iptables: iptables::Desired,
    /// The package with Compose, if it needs one.
    compose: Option<&'static str>,
}

impl Traits {
    /// The traits for which `want` returns all resources that any host may need.
    fn bare() -> Self {
        let modules = MODULES.iter().map(|(name, _)| *name).collect();
        Self { needs_forwarding: true, apparmor: true, nfs: true, modules, ..Self::default() }
    }

    /// The traits of a host.
    fn of(inventory: &Inventory, node: &Node, host: &Host) -> Self {
        let facts = &host.facts;
        let loadable = |option: &str| facts.kernel.options.get(option) == Some(&Support::Module);
        Self {
            engine_present: facts.engine.is_installed(),
            data: facts.swarm_files.root.clone().filter(|_| facts.engine.is_installed()),
            in_swarm: host.has_joined(),
            needs_forwarding: forwarding::is_needed(inventory, host),
            apparmor: facts.kernel.apparmor,
            nfs: missing_nfs(inventory, node, facts).is_empty(),
            exports: host.exports().cloned(),
            bound: Some(
                bound::candidates(inventory, &node.name)
                    .filter(|(share, mount)| bound::there(facts, &share.path, &mount.at) == PathState::Free)
                    .map(|(_, mount)| mount.at.clone())
                    .collect(),
            ),
            fixed_versions: shares::with_fixed_versions(inventory, host),
            modules: MODULES.iter().filter(|(_, option)| loadable(option)).map(|(name, _)| *name).collect(),
            controllers: reboot::possible(facts),
            iptables: iptables::Desired::of(&facts.kernel.options),
            compose: match projects::compose(inventory, &node.name, host) {
                Compose::Package(name) => Some(name),
                Compose::Enough | Compose::Unavailable => None,
            },
        }
    }
}

/// Everything that must be observed on a node before it can be planned.
pub fn keys(inventory: &Inventory, node: &Node, choices: &Choices) -> Vec<Key> {
    let bare = Traits::bare();
    let texts = Texts::new(&inventory.templates, node);
    let mut keys = engine::keys(inventory, &texts);
    keys.extend(first_login::key(node));
    keys.extend(first_login::unwanted_settings(node));
    keys.extend(first_login::host_name::keys(node));
    keys.extend(first_login::wanted(node, None).iter().map(Resource::key));
    keys.extend(super::dropbear::keys(inventory, node));
    keys.extend(super::greeting::keys());
    keys.push(super::wait_for_dns::key());
    keys.extend(super::time_service::keys());
    keys.push(super::group::key());
    keys.push(Key::File(skep_agent::marks::ENGINE_RESTARTED.into()));
    keys.push(Key::File(skep_agent::marks::ABSENT.into()));
    keys.push(Key::File(super::volumes::OWN_PLUGINS.into()));
    keys.extend(clones::keys(choices));
    keys.extend(super::serve::keys());
    keys.extend(super::hardware::keys(inventory, &node.name));
    keys.extend(super::own_units::keys(inventory));
    for (_, resource) in want(inventory, node, &bare, Part::default(), &texts) {
        let key = resource.key();
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    // Shows whether a host without `first_login` is a freshly flashed board.
    keys.extend(node.first_login.is_none().then_some(Key::Wizard(())));
    keys
}

/// The resources that a node should have, and the problem if its engine's packages cannot be changed. `texts` collects
/// the errors in templates.
pub(super) fn resources(
    inventory: &Inventory,
    node: &Node,
    host: &Host,
    choices: &Choices,
    texts: &Texts<'_>,
) -> (Vec<(PhaseName, Resource)>, Option<Problem>) {
    let mut part = engine::part(inventory, host, choices, texts);
    let problem = part.problem.take();
    let of_login = [super::greeting::wanted(host), first_login::wanted(node, Some(host))].concat();
    let mut wanted = Vec::from_iter(of_login.into_iter().map(|resource| (PhaseName::FirstLogin, resource)));
    wanted.extend(want(inventory, node, &Traits::of(inventory, node, host), part, texts));
    (wanted, problem)
}

/// The resources that a system like that of `host` needs in the place of any node, for a bundle of its packages.
///
/// # Errors
/// Returns why such a system cannot get the engine of the inventory.
pub fn downloads(view: &ClusterView<'_>, host: &Host) -> Result<Vec<Resource>, Problem> {
    let (inventory, choices) = (view.inventory, Choices { replace_engine: true, ..view.choices.clone() });
    let mut all = Vec::from_iter(super::time_service::if_missing(host));
    for node in &inventory.nodes {
        let (wanted, problem) =
            resources(inventory, node, host, &choices, &Texts::new(&inventory.templates, node));
        problem.map_or(Ok(()), Err)?;
        all.extend(wanted.into_iter().map(|(_, resource)| resource));
    }
    Ok(all)
}

/// The errors in a node's templates that can be found from the inventory alone.
pub(super) fn template_errors(inventory: &Inventory, node: &Node) -> Vec<TemplateError> {
    let texts = Texts::new(&inventory.templates, node);
    engine::keys(inventory, &texts);
    want(inventory, node, &Traits::bare(), Part::default(), &texts);
    super::floating::try_template(inventory, node, &texts);
    texts.errors()
}

/// The resources of a node after those of its login, in the order in which the node gets them.
fn want(
    inventory: &Inventory,
    node: &Node,
    traits: &Traits,
    mut part: Part,
    texts: &Texts<'_>,
) -> Vec<(PhaseName, Resource)> {
    let phase = |name: PhaseName| move |resource| (name, resource);
    // A new engine gets its settings before its packages, so that it needs no restart for them. An installed engine
    // gets both in the engine phase, in which nodes take turns. Its packages come first, because they may bring a newer
    // engine.
    let engine_phase = if traits.engine_present { PhaseName::Engine } else { PhaseName::Packages };
    // The file is checked even if the inventory has no options: the options in it may not work in a swarm.
    let options = Resource::Daemon(daemon::Desired {
        options: inventory.engine.options.clone(),
        data: traits.data.clone(),
        in_swarm: traits.in_swarm,
    });
    // The options come first. The other settings restart the engine too, and its data may have to move before a
    // restart.
    let settings: Vec<_> = [options].into_iter().chain(part.settings).collect();
    let (before, after) = if traits.engine_present { (Vec::new(), settings) } else { (settings, Vec::new()) };

    let fetching = part.leftovers.into_iter().chain(part.ways).chain(before);
    let mut wanted = Vec::from_iter(fetching.map(phase(PhaseName::Packages)));
    // A package starts its engine at once; see `forwarding`.
    let mut forwarding = traits.needs_forwarding.then(forwarding::of_ipv4);
    wanted.extend(forwarding.take_if(|_| !traits.engine_present).map(phase(PhaseName::Packages)));
    let mut packages = packages(inventory, node, traits);
    // All packages are installed at once if no repository has to be set up and no package removed before the engine's.
    if !traits.engine_present
        && part.repository.is_none()
        && let Some(engine) = part.packages.take_if(|engine| engine.absent.is_empty())
    {
        packages.install.extend(engine.install);
        packages.versions.extend(engine.versions);
    }
    // Before a new engine, which makes the first of these interfaces. An engine that runs is restarted.
    wanted.push((engine_phase, Resource::Networkd(())));
    wanted.push((PhaseName::Packages, Resource::Packages(packages)));
    wanted.extend(part.repository.map(phase(PhaseName::Packages)));
    // A change of iptables restarts a running engine, so it belongs to the engine phase. It comes before the engine's
    // packages, so that a newer engine starts with it. A new engine may have failed to start without it, so the change
    // comes before the engine phase, which starts the engine.
    let iptables_phase = if traits.engine_present { PhaseName::Engine } else { PhaseName::Kernel };
    wanted.push((iptables_phase, Resource::Iptables(traits.iptables.clone())));
    let engine = part.packages.map(Resource::Packages).into_iter().chain(part.kept).chain(after);
    wanted.extend(engine.map(phase(engine_phase)));
    wanted.extend(modules(traits).chain(forwarding).map(phase(PhaseName::Kernel)));
    wanted.extend(reboot::wanted(inventory.boot.manage, &traits.controllers).map(phase(PhaseName::Kernel)));
    wanted.push((PhaseName::Engine, running(UNIT)));
    wanted.extend(part.users.map(phase(PhaseName::Engine)));
    wanted.extend(placed::wanted(inventory, node, true).into_iter().map(phase(PhaseName::Mounts)));
    if traits.nfs {
        wanted.extend(exporting(inventory, node, traits, texts).into_iter().map(phase(PhaseName::Exports)));
        wanted
            .extend(mounted_shares(inventory, node, traits, texts).into_iter().map(phase(PhaseName::Mounts)));
    }
    wanted.extend(placed::wanted(inventory, node, false).into_iter().map(phase(PhaseName::Files)));
    wanted
}

fn packages(inventory: &Inventory, node: &Node, traits: &Traits) -> packages::Desired {
    let has_nfs = traits.nfs && needs_nfs(inventory);
    let needed = [
        traits.compose,
        traits.apparmor.then_some(distribution::APPARMOR),
        mounts(inventory, &node.name).any(|(share, _)| share.is_smb()).then_some(distribution::SMB_CLIENT),
        has_nfs.then_some(distribution::NFS_CLIENT),
        (has_nfs && served(inventory, &node.name).next().is_some()).then_some(distribution::NFS_SERVER),
    ];
    let install = distribution::BESIDES
        .iter()
        .copied()
        .chain(needed.into_iter().flatten())
        .chain(super::serve::packages(inventory, &node.name))
        .chain(super::backup::packages(inventory))
        .chain(super::own_units::packages(inventory, &node.name))
        .map(str::to_owned)
        .collect();
    packages::Desired { install, asked: distribution::asked(), ..packages::Desired::default() }
}

fn modules(traits: &Traits) -> impl Iterator<Item = Resource> {
    traits
        .modules
        .iter()
        .map(|name| Resource::Module(module::Desired { name: (*name).to_owned(), at_boot: true }))
}

fn running(name: &str) -> Resource {
    Resource::Unit(unit::Desired { name: name.to_owned(), enabled: Some(true), active: Some(true) })
}

fn exporting(inventory: &Inventory, node: &Node, traits: &Traits, texts: &Texts<'_>) -> Vec<Resource> {
    let shares: Vec<_> = served(inventory, &node.name).collect();
    let directories = shares.iter().map(|share| {
        Resource::Directory(directory::Desired {
            path: share.path.clone(),
            mode: share.mode,
            uid: share.owner.uid,
            gid: share.owner.gid,
            keep_mode: share.keeps_mode,
            keep_owner: share.keeps_owner,
        })
    });
    let exports = Resource::Exports(exports(&shares, traits.exports.as_ref(), texts));
    let server = (!shares.is_empty()).then(|| running(NFS_UNIT));
    directories.chain(server).chain([exports]).collect()
}

/// The file with the exports that no other file of the server has. It is removed if there are none.
fn exports(shares: &[&Share], now: Option<&exports::Observed>, texts: &Texts<'_>) -> exports::Desired {
    let own = |share: &Share| {
        Vec::from_iter(entries(share).filter(|entry| !now.is_some_and(|now| now.has_elsewhere(entry))))
    };
    let described = |share: &&Share| {
        let lines: Vec<_> = own(share).iter().map(ToString::to_string).collect();
        (!lines.is_empty()).then(|| json!({ "name": share.name, "path": share.path, "entries": lines }))
    };
    let described = Vec::from_iter(shares.iter().filter_map(described));
    let text = if described.is_empty() {
        String::new()
    } else {
        texts.render("exports.j2", json!({ "shares": described }))
    };
    let entries = shares.iter().flat_map(|share| own(share)).collect();
    exports::Desired { path: exports::FILE.into(), text, entries }
}

fn mounted_shares(inventory: &Inventory, node: &Node, traits: &Traits, texts: &Texts<'_>) -> Vec<Resource> {
    let fixed = |share: &Share| {
        let fixed = traits.fixed_versions.iter().find(|fixed| fixed.name == share.name)?;
        Some((fixed, fixed.mount.as_ref()?))
    };
    let mounts: Vec<_> = mounts(inventory, &node.name).map(|own| fixed(own.0).unwrap_or(own)).collect();
    let is_free = |at: &PathBuf| traits.bound.as_ref().is_none_or(|free| free.contains(at));
    let bound: Vec<_> =
        bound::candidates(inventory, &node.name).filter(|(_, mount)| is_free(&mount.at)).collect();
    let all: Vec<_> = mounts.iter().chain(&bound).copied().collect();
    let units: Vec<_> = all.iter().map(|(_, mount)| mount::unit_name(&mount.at)).collect();
    let variables = json!({
        "mounts": units.join(" "),
        "clear": wait_for_shares::clear(&all),
        "again": wait_for_shares::again(&mounts),
    });
    let after = (!units.is_empty()).then(|| {
        Resource::Dropin(dropin::Desired {
            unit: UNIT.to_owned(),
            name: "10-skep-mounts.conf".to_owned(),
            text: texts.render("docker-after-mounts.conf.j2", variables),
            restart: false,
        })
    });
    let (path, text) = (wait_for_shares::SCRIPT.into(), wait_for_shares::script(inventory, &mounts));
    let script = Resource::File(file::Desired { path, text, mode: 0o755, uid: 0, gid: 0 });
    let mounted = |(share, mount)| mounted(inventory, share, mount, texts);
    let bound = bound.into_iter().map(|(share, mount)| bound::mounted(share, mount));
    mounts.into_iter().map(mounted).chain(bound).chain([script]).chain(after).collect()
}

fn mounted(inventory: &Inventory, share: &Share, mount: &ShareMount, texts: &Texts<'_>) -> Resource {
    let source = source(inventory, share, mount);
    let text = texts.render(
        if share.is_smb() { "cifs.mount.j2" } else { "nfs.mount.j2" },
        json!({
            "name": share.name,
            "server": share.server.0,
            "source": systemd_value(&source),
            "at": systemd_value(&mount.at.to_string_lossy()),
            "type": mount_type(share, mount),
            "options": systemd_value(&mount_options(inventory, share, mount)),
        }),
    );
    Resource::Mount(mount::Desired {
        at: mount.at.clone(),
        unit: mount::unit_name(&mount.at),
        text,
        source,
        required: required(share, mount),
    })
}

/// Escapes text as a value in a unit file, where `%` begins a specifier.
pub(super) fn systemd_value(text: &str) -> String {
    text.replace('%', "%%")
}
