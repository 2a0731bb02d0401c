//! The content of a file that a node gets for `skep serve`.

use std::fmt;
use std::panic::UnwindSafe;
use std::sync::{Arc, LazyLock};

use skep_agent::host::Fault;
use skep_agent::resource::file::sha256;

type Loaded = Result<Vec<u8>, Fault>;
type Load = Box<dyn FnOnce() -> Loaded + Send + UnwindSafe>;

/// The content of a file, which may be a secret. It is neither printed nor written to a journal.
#[derive(Clone)]
pub struct Content {
    pub(crate) sum: String,
    bytes: Arc<LazyLock<Loaded, Load>>,
}

impl Content {
    /// Keeps these bytes. Clones share them.
    pub fn new(bytes: impl Into<Vec<u8>>) -> Self {
        let bytes = bytes.into();
        Self::on_demand(sha256(&bytes), || Ok(bytes))
    }

    /// For a program with this SHA-256. Most runs only compare it, and never call `load`.
    pub fn on_demand(sum: String, load: impl FnOnce() -> Loaded + Send + UnwindSafe + 'static) -> Self {
        Self { sum, bytes: Arc::new(LazyLock::new(Box::new(load))) }
    }

    /// What the node gets.
    ///
    /// # Errors
    /// Fails if a program can no longer be read.
    pub fn load(&self) -> Result<&[u8], Fault> {
        self.bytes.as_deref().map_err(Fault::clone)
    }
}

impl Default for Content {
    fn default() -> Self {
        Self::on_demand(String::new(), || Ok(Vec::new()))
    }
}

impl PartialEq for Content {
    fn eq(&self, other: &Self) -> bool {
        self.sum == other.sum
    }
}

impl Eq for Content {}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Content").finish_non_exhaustive()
    }
}
