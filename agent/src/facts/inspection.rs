//! What only an audit reads on a host, in addition to its [`Facts`](super::Facts). Each family has its own file.
//!
//! Reading changes nothing on the host, never waits for a dead file server, and starts no stopped engine.

pub mod access;
pub mod boot;
pub mod engine;
pub mod kernel;
pub mod network;
pub mod nfs;
pub mod packages;
mod path;
pub mod space_and_memory;
pub mod time;
pub(super) mod units;

use serde::{Deserialize, Serialize};

use crate::host::Host;

pub use access::Access;
pub use boot::Boot;
pub use engine::Engine;
pub use kernel::Kernel;
pub use network::Network;
pub use nfs::Nfs;
pub use packages::Packages;
pub use space_and_memory::Room;
pub use time::Time;

/// What an audit wants to know about one host in particular.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wanted {
    /// Options of the kernel's configuration, without `CONFIG_`. The answers are in [`super::Kernel::options`].
    pub kernel_options: Vec<String>,
    /// What the host should share and mount.
    pub nfs: nfs::Wanted,
}

/// What an audit reads on one host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Inspection {
    /// Who may log in, and how.
    pub access: Access,
    /// What earlier boots left unfinished, and what waits for the next one.
    pub boot: Boot,
    /// What keeps the clock right.
    pub time: Time,
    /// How much space is left.
    pub room: Room,
    /// The kernel's configuration, modules and parameters.
    pub kernel: Kernel,
    /// The state of packages.
    pub packages: Packages,
    /// The engine's settings and the certificate of its node.
    pub engine: Engine,
    /// What is exported and what is mounted.
    pub nfs: Nfs,
    /// Links, routes, name servers and packet filters.
    pub network: Network,
}

impl Inspection {
    /// Reads everything. What may have to wait for sshd, a file server or a mirror is read in threads of its own. More
    /// threads would cost a host with few processors more time than they save.
    ///
    /// # Panics
    /// If a reader panics, which is a bug.
    pub fn read(host: &Host, wanted: &Wanted) -> Self {
        const DONE: &str = "no reader panics";
        std::thread::scope(|scope| {
            let access = scope.spawn(|| Access::read(host));
            let nfs = scope.spawn(|| Nfs::read(host, &wanted.nfs));
            let packages = scope.spawn(|| Packages::read(host));
            Self {
                boot: Boot::read(host),
                time: Time::read(host),
                room: Room::read(host, &wanted.nfs.shared),
                network: Network::read(host),
                kernel: Kernel::read(host, &wanted.kernel_options),
                engine: Engine::read(host),
                packages: packages.join().expect(DONE),
                access: access.join().expect(DONE),
                nfs: nfs.join().expect(DONE),
            }
        })
    }
}
