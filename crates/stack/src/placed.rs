//! Binds of files that the inventory places on the nodes.

use skep_inventory::model::Placed;
use skep_plan::plan::placed::on_nodes;

use super::convert::Stack;

/// The label of a container whose value changes with the files that it binds.
const LABEL: &str = "skep.files";

/// Replaces paths on this computer by the paths that these files have on the nodes.
pub fn bind_placed(stack: &mut Stack, files: &[Placed]) {
    for service in &mut stack.services {
        let spec = service.spec_mut();
        let mut versions = Vec::new();
        spec.replace_bound_paths(|local| {
            let (path, version) = on_nodes(files, local.as_ref())?;
            versions.extend(version);
            Some(path.display().to_string())
        });
        if !versions.is_empty() {
            spec.set_container_label(LABEL, &versions.join("-"));
        }
    }
}
