//! Section `files`.

use std::path::PathBuf;

use super::Checker;
use crate::file;
use crate::located_value::Spot;
use crate::placed::Placed;

/// Folders below which skep or Docker write themselves.
const MANAGED: [&str; 4] = ["/proc", "/sys", "/dev", "/var/lib/skep"];

impl Checker<'_> {
    pub(super) fn placed(&mut self) -> Vec<Placed> {
        let file = self.file;
        let placed: Vec<Placed> =
            file.files.iter().map(|(name, files)| self.placed_one(name, files)).collect();
        for (index, one) in placed.iter().enumerate() {
            let overlaps = |other: &&Placed| {
                let same_node = one.on.iter().any(|node| other.on.contains(node));
                same_node && (one.to.starts_with(&other.to) || other.to.starts_with(&one.to))
            };
            if let Some(other) = placed[..index].iter().find(overlaps) {
                let message = format!("`{}` and `{}` are placed in the same folder", other.name, one.name);
                let help = "use separate folders, or join the two entries";
                self.error(&file.files.span_of(&one.name), message, help);
            }
        }
        placed
    }

    fn placed_one(&mut self, name: &Spot<String>, files: &file::Files) -> Placed {
        let from = files.from.as_ref().map(|from| self.local_path(from));
        if from.is_none() {
            self.refuse(
                name,
                "names no file",
                "add `from:` with a file or folder, relative to the inventory's folder",
            );
        }
        let to = match &files.to {
            Some(to) => {
                let path = self.node_path(to, "path");
                let is_managed = MANAGED.iter().any(|managed| path.starts_with(managed));
                if path.components().count() < 3 || is_managed {
                    let message = format!("files cannot be placed at `{}`", to.escape_debug());
                    self.error(to, message, "choose a folder of its own, for example `/srv/site`");
                }
                path
            }
            None => {
                self.refuse(name, "has no path on the nodes", "add `to:`, for example `to: /srv/site`");
                PathBuf::new()
            }
        };
        Placed {
            name: name.value.clone(),
            place: name.place,
            from: from.unwrap_or_default(),
            to,
            on: self.chosen_nodes(files.on.as_deref()),
            owner: files.owner.as_ref().map(|owner| self.numeric_owner(owner)),
            mode: files.mode.as_ref().map(|mode| self.mode(mode)),
            template: files.template.unwrap_or_default(),
            credentials: false,
            restart: files.restart.unwrap_or_default(),
            files: Vec::new(),
        }
    }
}
