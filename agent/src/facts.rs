//! What a host is: plain data that the agent reads on the host. Each family of facts has its own file.

pub mod clock;
pub mod engine;
pub mod floating;
pub mod hardware;
pub mod inspection;
pub mod kernel;
pub mod kernel_options;
pub mod links;
pub mod member_network;
pub mod network;
pub mod network_mounts;
pub mod own_mounts;
pub mod port_holders;
pub mod project_state;
pub mod projects;
mod read;
pub mod storage;
pub mod surroundings;
pub mod system;
pub mod unmounted;
pub mod usage;

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::backup::Installed;
use crate::backup::peers::Holding;
use crate::host::Host;
use crate::host::failing::Failing;
use crate::resource::{resize, tree};

pub use clock::Clock;
pub use engine::{Engine, SwarmFiles, SwarmNode, SwarmState, SwarmView};
use inspection::Wanted;

pub use crate::host::Support;
pub use inspection::Inspection;
pub use kernel::Kernel;
pub use network::Interface;
pub use own_mounts::OwnMounts;
pub use storage::Storage;
pub use surroundings::Surroundings;
pub use system::System;
pub use unmounted::Unmounted;
pub use usage::Usage;

/// Everything that is known about one host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Facts {
    /// Distribution, architecture, identity.
    pub system: System,
    /// Kernel and what it can do.
    pub kernel: Kernel,
    /// The host's clock.
    pub clock: Clock,
    /// Addresses.
    pub network: Vec<Interface>,
    /// The Docker engine and its swarm, as the engine reports them.
    pub engine: Engine,
    /// What decides whether the system's engine starts, and which other engines may be in its place.
    pub engine_setup: engine::Setup,
    /// The file systems that skep and dpkg write to.
    pub storage: Vec<Storage>,
    /// What is left of the resize of an Armbian image's root file system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resize: Option<resize::Pending>,
    /// What the engine's files say about its membership in a swarm.
    pub swarm_files: SwarmFiles,
    /// Mount points whose file system is not mounted.
    pub unmounted: Vec<Unmounted>,
    /// What skep wrote for the shares that it mounts.
    pub own_mounts: OwnMounts,
    /// The paths below which the host has files from the user's computer.
    pub placed: Vec<PathBuf>,
    /// Exports and mounts, if a plan or a status depends on them. An audit has them in its [`Inspection`] instead.
    pub shares: Option<Box<inspection::Nfs>>,
    /// Networks and name servers that container networks must not overlap. An audit has them in its [`Inspection`]
    /// instead.
    pub surroundings: Surroundings,
    /// What the host has of the backups of volumes. None if they are not set up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<Box<Installed>>,
    /// What only an audit reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inspection: Option<Box<Inspection>>,
    /// What only a status reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<Box<Usage>>,
}

impl Facts {
    /// Reads all facts. Facts that wait for another process are read in parallel. Some facts cost more than all others
    /// and are only read for an audit. An audit may also ask for more kernel options than plans depend on.
    ///
    /// # Panics
    /// If a reader panics, which is a bug.
    pub fn read(host: &Host, audit: Option<&Wanted>) -> Self {
        let options = audit.map_or(&[][..], |wanted| &wanted.kernel_options);
        std::thread::scope(|scope| {
            let engine = scope.spawn(|| {
                let hangs = engine::hangs(host);
                let (engine, projects) = engine_with_projects(host, hangs);
                let files = SwarmFiles::read(host, &engine);
                let is_down = match &engine {
                    Engine::Running(running) => running.swarm.state == SwarmState::Error,
                    other => other.is_installed(),
                };
                let failure = is_down.then(|| engine::failure::Failure::read(host, files.data_directory()));
                (files, engine, projects, failure.flatten(), hangs)
            });
            // Only an audit may have to wait for the clock.
            let clock = audit.map(|_| scope.spawn(|| Clock::read(host, true)));
            let (system, kernel, mut network) =
                (System::read(host), Kernel::read(host, options), network::read());
            let (storage, unmounted) = (storage::read(host), unmounted::read(host));
            let engine_setup = engine::Setup::read(host);
            let mut surroundings = Surroundings {
                floating: floating::Floating::take(&mut network, host),
                other_sources: network::other_sources(&network),
                hardware: hardware::Hardware::read(host),
                firewall_is_off: crate::resource::own_unit::is_off("skep-firewall", host),
                ..audit.map_or_else(|| Surroundings::read(host), |_| Surroundings::default())
            };
            let clock = match clock {
                Some(clock) => clock.join().expect("the clock's reader does not panic"),
                None => Clock::read(host, false),
            };
            let (swarm_files, engine, projects, failure, hangs) =
                engine.join().expect("the engine's reader does not panic");
            if hangs {
                surroundings.hardware.failing.get_or_insert(Failing::HungEngine);
            }
            surroundings.hardware.member = member_network::MemberNetwork::read(host, &engine, &swarm_files);
            let kept_ports = engine.kept_ports(host);
            Self {
                system,
                kernel,
                network,
                storage,
                resize: resize::Pending::read(host),
                surroundings: Surroundings { holding: Holding::read(host), projects, ..surroundings },
                inspection: None,
                usage: None,
                backup: Installed::read(host).map(Box::new),
                shares: None,
                clock,
                engine,
                swarm_files,
                unmounted,
                own_mounts: OwnMounts::read(host),
                placed: tree::places(host),
                engine_setup: engine::Setup { failure, kept_ports, ..engine_setup },
            }
        })
    }

    /// Adds what the host uses, and whether its NFS servers answer. `run` is the command that holds its run lock.
    #[must_use]
    pub fn with_usage(self, host: &Host, run: Option<String>) -> Self {
        let usage = Usage { run, ..Usage::read(host, self.swarm_files.data_directory()) };
        let shares = self.shares.or_else(|| inspection::nfs::outage::read(host).map(Box::new));
        Self { usage: Some(Box::new(usage)), shares, ..self }
    }

    /// Exports and mounts. None if they were not read.
    pub fn nfs(&self) -> Option<&inspection::Nfs> {
        self.inspection.as_deref().map(|inspection| &inspection.nfs).or(self.shares.as_deref())
    }
}

/// An engine that does not list the containers of its projects counts as silent. Otherwise, they would seem to be gone.
fn engine_with_projects(host: &Host, hangs: bool) -> (Engine, projects::Projects) {
    let noted = projects::Projects::read(host);
    if hangs {
        return (Engine::Silent { cause: "it hangs".to_owned() }, noted);
    }
    match Engine::read(host) {
        running @ Engine::Running(_) => match noted.with_containers(host) {
            Ok(projects) => (running, projects),
            Err(cause) => (Engine::Silent { cause }, noted),
        },
        other => (other, noted),
    }
}
