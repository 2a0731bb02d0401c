//! Downloads packages and images once, and passes them to the nodes over their SSH connections.
//!
//! During a step, a node reaches a small read-only HTTP server in this process at a port of its loopback address. apt
//! and the engine check signatures and hashes themselves, so nodes need not trust the cache.

mod apt;
mod archive;
pub mod bundle;
mod cache;
mod collect;
mod content;
mod delivery;
mod faster_route;
mod images;
pub mod limited;
pub mod manifest;
mod method;
mod packages;
mod places;
mod server;
#[cfg(test)]
mod tests;
pub mod versions;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

pub(crate) use apt::AptTunnel;
use bundle::Bundle;
use cache::Cache;
pub use collect::clean_up;
pub use delivery::Delivery;
pub use images::Origin;
pub use places::Registries;

use crate::fleet::this_computer;

/// Who downloads packages and images.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Mode {
    /// This computer, unless the nodes are faster by themselves
    #[default]
    Auto,
    /// Each node
    Direct,
    /// Only this computer, once for all nodes
    Shared,
}

/// The downloads of one run. Cheap to clone.
#[derive(Clone)]
pub struct Downloads(Arc<Shared>);

struct Shared {
    mode: Mode,
    cache: Arc<Cache>,
    /// If there is a bundle, nothing is downloaded.
    bundle: Option<Bundle>,
    /// The files that apt has got in this run, by their URLs.
    served: Mutex<BTreeSet<String>>,
    speeds: faster_route::Speeds,
}

impl Downloads {
    /// Downloads with the cache of the user.
    ///
    /// # Errors
    /// Returns why the bundle cannot be read.
    pub fn new(mode: Mode, bundle: Option<&Path>) -> Result<Self, String> {
        let cache = this_computer::folder("XDG_CACHE_HOME", ".cache").join("downloads");
        Ok(Self::with_cache(mode, cache, bundle.map(Bundle::open).transpose()?))
    }

    fn with_cache(mode: Mode, folder: PathBuf, bundle: Option<Bundle>) -> Self {
        Self(Arc::new(Shared {
            mode: if bundle.is_some() { Mode::Shared } else { mode },
            cache: Arc::new(Cache::at(folder)),
            bundle,
            served: Mutex::default(),
            speeds: faster_route::Speeds::default(),
        }))
    }

    /// Who downloads, as the user has chosen.
    pub fn mode(&self) -> Mode {
        self.0.mode
    }

    /// How many bytes this run has downloaded.
    pub fn received(&self) -> u64 {
        self.0.cache.received.load(std::sync::atomic::Ordering::Relaxed)
    }

    pub(crate) fn has_bundle(&self) -> bool {
        self.0.bundle.is_some()
    }
}
