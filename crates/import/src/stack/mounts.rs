//! Writes the mounts of a service, and declares its volumes.

use serde_json::Value;
use skep_docker::{NAMESPACE, is_anonymous, text};

use super::Writer;
use super::values::{file_mode, same, size};
use crate::document::Part;

impl Writer<'_> {
    pub(super) fn mount(&mut self, service: &str, mount: &Value) -> Part {
        let (kind, target, volume) = (text(&mount["Type"]), text(&mount["Target"]), &mount["VolumeOptions"]);
        let source =
            match mount["Source"].as_str() {
                Some(name) if kind == "volume" && is_anonymous(name) => Some(self.volumes.external_as(
                    &format!("{service}-{}", target.rsplit('/').next().unwrap_or_default()),
                    name,
                )),
                Some(name) if kind == "volume" => Some(self.volume(name, volume)),
                other => other.map(str::to_owned),
            };
        let memory = &mount["TmpfsOptions"];
        let options = [
            ("consistency", same(&mount["Consistency"])),
            ("bind", Part::map([("propagation", same(&mount["BindOptions"]["Propagation"]))])),
            (
                "volume",
                Part::map([("nocopy", same(&volume["NoCopy"])), ("subpath", same(&volume["Subpath"]))]),
            ),
            (
                "tmpfs",
                Part::map([("size", size(&memory["SizeBytes"])), ("mode", file_mode(&memory["Mode"]))]),
            ),
        ];
        // Docker reads a single letter before a colon as a drive of Windows.
        let fits =
            |source: &str| (source.len() > 1 || source == "/") && !format!("{source}{target}").contains(':');
        let is_simple =
            ["bind", "volume"].contains(&kind) && !options.iter().any(|(_, part)| part.is_present());
        if let Some(source) = source.as_deref().filter(|source| is_simple && fits(source)) {
            return Part::text(&format!(
                "{source}:{target}{}",
                if mount["ReadOnly"] == true { ":ro" } else { "" }
            ));
        }
        let main = [
            ("type", Part::text(kind)),
            ("source", source.as_deref().map(Part::text).unwrap_or_default()),
            ("target", Part::text(target)),
            ("read_only", same(&mount["ReadOnly"])),
        ];
        Part::map(main.into_iter().chain(options))
    }

    /// Declares a volume, and returns its key. Nodes create a missing volume with the options of the mount, and an
    /// external one cannot have any.
    fn volume(&mut self, name: &str, options: &Value) -> String {
        let driver = &options["DriverConfig"];
        if options["Labels"][NAMESPACE].is_null() && driver.is_null() {
            return self.volumes.external(name);
        }
        let owner = self.own_key(name).unwrap_or(name);
        let settings = vec![
            ("driver", same(&driver["Name"])),
            ("driver_opts", self.variables.mapping(owner, &driver["Options"])),
            ("labels", self.variables.mapping(owner, &options["Labels"])),
        ];
        self.volumes.own(name, |_| settings.clone())
    }
}
