//! Shows an error that another room finds in a valid inventory, at the node that it is about.

use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::load::Loaded;
use crate::model::Node;

impl Loaded {
    /// The warnings about the file, and an error at the name of this node.
    pub fn error_at(&self, node: &Node, message: String, help: String) -> Diagnostics {
        let name = self.file.nodes().map(|(name, _)| name).find(|name| name.value == node.name.0);
        let error = Diagnostic::error(&name.cloned().unwrap_or_default(), message, help);
        self.warnings.clone().and_at(&self.inventory.path, error)
    }
}
