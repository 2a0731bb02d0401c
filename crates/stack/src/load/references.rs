//! Follows `extends` and `include`.

use std::rc::Rc;

use skep_inventory::yaml::Yaml;
use skep_inventory::{Diagnostic, Location};

use super::{Loader, parent};
use crate::merge::{SERVICE, merge};
use crate::scalar;

/// The longest chain of services that extend each other, or of files that include each other.
const MAX_CHAIN: usize = 100;

/// The most items of `include` in all files. A file counts each time that it is included.
const MAX_INCLUDES: usize = 1000;

const REMOVE_ONE: &str = "remove one of the references";

impl Loader {
    pub(super) fn extend_services(&mut self, root: &mut Yaml) {
        let written = root.clone();
        for service in root.get_mut("services").into_iter().flat_map(Yaml::entries_mut) {
            match self.extended(service.value.clone(), &written, &mut Vec::new()) {
                Ok(extended) => service.value = extended,
                Err(problem) => self.problems.push(problem),
            }
        }
    }

    /// Merges a service of the file `root` with the one that it extends. `seen` are the services that extend it.
    fn extended(
        &mut self,
        mut service: Yaml,
        root: &Yaml,
        seen: &mut Vec<Location>,
    ) -> Result<Yaml, Diagnostic> {
        let Some(extends) = service.take("extends") else { return Ok(service) };
        let wrong = |message: String, help: &str| Diagnostic::error(&extends.place, message, help);
        let name = scalar::text(extends.nearest("service"));
        let name = name.ok_or_else(|| {
            wrong("`extends` names no service".to_owned(), "write `extends: {service: NAME, file: FILE}`")
        })?;
        let other = extends.get("file").map(|file| self.base(file));
        let root = other.as_deref().unwrap_or(root);
        let Some(base) = root.get("services").and_then(|services| services.get(&name)) else {
            let help = "check the name, and `file` if the service is in another file";
            return Err(wrong(format!("there is no service `{name}`"), help));
        };
        seen.push(service.place.clone());
        if seen.contains(&base.place) {
            return Err(wrong(format!("`{name}` extends itself"), REMOVE_ONE));
        }
        if seen.len() > MAX_CHAIN {
            return Err(wrong(format!("more than {MAX_CHAIN} services extend each other"), REMOVE_ONE));
        }
        // A tag of the whole service is for the files before this one.
        let mark = service.mark.take();
        Ok(Yaml { mark, ..merge(SERVICE, self.extended(base.clone(), root, seen)?, service) })
    }

    /// The file that `extends` names. It is read once.
    fn base(&mut self, file: &Yaml) -> Rc<Yaml> {
        let path = self.path(file);
        if !self.bases.contains_key(&path) {
            let documents = self.file(&path, &parent(&path), Some(&file.place)).into_iter();
            let root = documents.fold(Yaml::map(&file.place), |base, over| merge("", base, over));
            self.bases.insert(path.clone(), Rc::new(root));
        }
        Rc::clone(&self.bases[&path])
    }

    /// Merges the files that `include` names into this file. The values of this file win.
    pub(super) fn include(&mut self, mut root: Yaml) -> Yaml {
        let Some(include) = root.take("include") else { return root };
        let mut base = Yaml::map(&root.place);
        for item in include.items() {
            self.includes += 1;
            if self.includes == MAX_INCLUDES + 1 {
                let message = format!("the files have more than {MAX_INCLUDES} includes in all");
                self.problems.push(Diagnostic::error(item, message, "include each file only once"));
            }
            if self.includes > MAX_INCLUDES {
                break;
            }
            match self.included(item) {
                Ok(included) => base = merge("", base, included),
                Err(problem) => self.problems.push(problem),
            }
        }
        merge("", base, root)
    }

    fn included(&mut self, item: &Yaml) -> Result<Yaml, Diagnostic> {
        let files = item.nearest("path").items();
        let Some(first) = files.first().filter(|first| scalar::text(first).is_some()) else {
            let help = "write `include: [FILE]` or `include: [{path: FILE}]`";
            return Err(Diagnostic::error(item, "this `include` names no file", help));
        };
        let path = self.path(first);
        if self.chain.contains(&path) || self.chain.len() > MAX_CHAIN {
            return Err(Diagnostic::error(first, format!("{} includes itself", path.display()), REMOVE_ONE));
        }
        let folder = item.get("project_directory").map_or_else(|| parent(&path), |own| self.path(own));
        let env_files: Vec<_> =
            item.get("env_file").into_iter().flat_map(Yaml::items).map(|file| self.path(file)).collect();
        // Variables from the included project's own files are valid only in that project.
        let outer = (Rc::clone(&self.variables), std::mem::take(&mut self.bases));
        self.variable_files(&env_files, &folder);
        self.chain.push(path);
        let documents =
            files.iter().flat_map(|file| self.file(&self.path(file), &folder, Some(&file.place))).collect();
        let root = self.merged(documents);
        self.chain.pop();
        (self.variables, self.bases) = outer;
        Ok(root)
    }
}
