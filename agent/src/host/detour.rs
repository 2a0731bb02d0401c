//! How apt reaches the controller during one step. It uses this instead of the package servers.

use serde::{Deserialize, Serialize};

/// The way from apt to the controller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Detour {
    /// The text of the program at [`Detour::METHOD`]. It sends each of apt's requests to the controller.
    pub method: String,
    /// The arguments that make apt use that program.
    pub options: Vec<String>,
    /// When the detour is used.
    pub order: Order,
}

impl Detour {
    /// Where the program is during the step. It cannot be in /run, which Debian mounts with `noexec`.
    pub const METHOD: &str = "/var/lib/apt/skep-method";
}

/// When apt asks the controller, and when the package servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// The controller, and the servers if that fails.
    SharedFirst,
    /// The servers, and the controller if the host can reach none of them.
    DirectFirst,
    /// Only the controller.
    SharedOnly,
    /// Only the controller, which has a bundle. Its packages fit only its own lists.
    Bundle,
}
