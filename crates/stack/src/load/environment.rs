//! Adds the variables of files to a project and to its services.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use skep_inventory::yaml::{Value, Yaml};
use skep_inventory::{Diagnostic, Location};

use super::Loader;
use crate::env_file::{EnvFile, Variables, without_values};
use crate::scalar;
use crate::source::Unset;
use crate::variables::Lookup;

impl Loader {
    /// Reads the variables of a project. Variables that are already set keep their values.
    pub(super) fn variable_files(&mut self, files: &[PathBuf], folder: &Path) {
        let beside = [folder.join(".env")];
        self.sources.asked.extend(files.is_empty().then(|| beside[0].clone()));
        let files = if files.is_empty() && beside[0].is_file() { &beside } else { files };
        let (mut found, outer) = (Variables::new(), Rc::clone(&self.variables));
        for path in files {
            let unset = self.read_variables(path, None, &|name| outer.get(name).cloned(), &mut found);
            self.sources.unset.extend(unset.iter().map(|warning| Unset::new(None, warning)));
        }
        found.extend(Rc::unwrap_or_clone(outer));
        self.variables = Rc::new(found);
    }

    /// Completes `environment` with the caller's variables and `env_file`, and `labels` with `label_file`.
    pub(super) fn environment(&mut self, service: &mut Yaml) {
        for entry in service.get_mut("environment").into_iter().flat_map(Yaml::entries_mut) {
            if entry.value.is_null()
                && let Some(value) = self.scope(&entry.place).get(&entry.key)
            {
                entry.value.value = Value::Text(value.clone());
            }
        }
        self.add_files(service, "env_file", "environment");
        self.add_files(service, "label_file", "labels");
    }

    fn scope(&self, place: &Location) -> Rc<Variables> {
        Rc::clone(self.scopes.get(&place.file).unwrap_or(&self.variables))
    }

    /// Adds the variables of the files in `files` to the mapping `key`, whose own values win.
    fn add_files(&mut self, service: &mut Yaml, files: &str, key: &str) {
        let Some(files) = service.take(files) else { return };
        let own = match service.get(key).filter(|own| !own.is_null()) {
            // The conversion reports this.
            Some(own) if own.as_map().is_none() => return,
            own => own.map_or(&[][..], Yaml::entries),
        };
        let texts: Variables =
            own.iter().filter_map(|entry| Some((entry.key.clone(), scalar::text(&entry.value)?))).collect();
        let mut found = Variables::new();
        for item in files.items() {
            let Some(path) = self.named_file(item) else { continue };
            let scope = self.scope(&item.place);
            let unset = self.read_variables(
                &path,
                Some(item),
                &|name| scope.get(name).or(texts.get(name)).cloned(),
                &mut found,
            );
            self.sources.unset.extend(unset.iter().map(|warning| Unset::new(Some(&files.place), warning)));
        }
        let found = found.into_iter().map(|(name, value)| (name, Yaml::text(value, &files.place)));
        let own = own.iter().map(|entry| (entry.key.clone(), entry.value.clone()));
        service.set(key, Yaml::of_pairs(found.chain(own), &files.place));
    }

    /// The path in an item of `env_file`. None if the file is optional and missing.
    fn named_file(&mut self, item: &Yaml) -> Option<PathBuf> {
        let is_known = |key: &str| ["path", "required", "format"].contains(&key) || key.starts_with("x-");
        let written = item.nearest("path");
        if scalar::text(written).is_none() || !item.entries().iter().all(|entry| is_known(&entry.key)) {
            let help = "write a path, or a mapping with `path` and perhaps `required` and `format`";
            self.problems.push(Diagnostic::error(item, "this does not name a file", help));
            return None;
        }
        self.sources.asked.insert(self.path(written));
        Some(self.path(written))
            .filter(|path| item.get("required").and_then(scalar::boolean) != Some(false) || path.exists())
    }

    /// Returns the warnings about variables that are not set.
    fn read_variables(
        &mut self,
        path: &Path,
        item: Option<&Yaml>,
        lookup: Lookup<'_>,
        found: &mut Variables,
    ) -> Vec<Diagnostic> {
        let Some(text) = self.text(path, item.map(|item| &item.place)) else { return Vec::new() };
        self.sources.of_variables.insert(path.to_owned());
        let number = self.sources.add(path, &without_values(&text), Path::new(""));
        let file = EnvFile { text: &text, file: number, lookup };
        match item.and_then(|item| item.get("format")) {
            None => return file.read(found, &mut self.problems),
            Some(format) if scalar::text(format).as_deref() == Some("raw") => file.read_raw(found),
            Some(format) => self.problems.push(Diagnostic::error(
                format,
                "unknown format",
                "write `raw`, or remove `format`",
            )),
        }
        Vec::new()
    }
}
