//! Converts configs and secrets: files that the swarm stores and mounts into containers.

use std::path::PathBuf;

use serde_json::{Value, json};
use skep_docker::ConfigKind;
use skep_inventory::Location;
use skep_inventory::yaml::Pair;

use super::read::{Problems, Section};
use super::{Context, Stack};

/// A config or secret of a stack.
#[derive(Debug, Clone)]
pub struct FileObject {
    /// The name of its first version in the swarm. Versions with other content get longer names.
    pub name: String,
    /// The source of its content. None if it is external and must exist already.
    pub content: Option<Content>,
    /// Its labels.
    pub labels: Value,
    /// The driver for its templates, and the driver that stores it outside the swarm, if there are any.
    pub driver: Value,
    /// Its place in the file.
    pub place: Location,
}

/// The source of the content of a config or secret.
#[derive(Clone, PartialEq, Eq)]
pub enum Content {
    /// A file on this computer.
    File(PathBuf),
    /// A variable.
    Variable(String),
    /// A command, run by `sh -c`.
    Command(String),
    /// The compose file itself.
    Text(String),
    /// A driver that stores the content outside the swarm.
    Driver,
}

/// Leaves out texts and commands, because they may contain a secret.
impl std::fmt::Debug for Content {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) => f.debug_tuple("File").field(path).finish(),
            Self::Variable(name) => f.debug_tuple("Variable").field(name).finish(),
            Self::Command(_) => f.write_str("Command"),
            Self::Text(_) => f.write_str("Text"),
            Self::Driver => f.write_str("Driver"),
        }
    }
}

impl Context<'_> {
    /// The configs or secrets of a service, and their files in its containers.
    pub(super) fn references(&self, section: &str, service: Section<'_>) -> Vec<Value> {
        let name_key = if section == "configs" { "ConfigName" } else { "SecretName" };
        let mut references = Vec::new();
        for file in service.sections(section, &["source", "target", "uid", "gid", "mode"]) {
            let Some(source) = file.text("source") else {
                let help = "write `source: NAME`";
                file.error(file.node, format!("this entry of `{section}` has no `source`"), help);
                continue;
            };
            let Some(declared) = self.declared(section, &source) else {
                let message = format!("`{source}` is not declared");
                let help = format!("add `{source}:` under `{section}:` at the top, with its `file`");
                file.error(file.node, message, help);
                continue;
            };
            let mode = file.file_mode().unwrap_or(0o444);
            let file = json!({
                "Name": file.text("target").filter(|target| !target.is_empty()).unwrap_or_else(|| source.clone()),
                "UID": file.text("uid").unwrap_or_else(|| "0".to_owned()),
                "GID": file.text("gid").unwrap_or_else(|| "0".to_owned()),
                "Mode": mode,
            });
            references.push(json!({ "File": file, name_key: self.known_name(&source, declared) }));
        }
        references.sort_by_key(|reference| reference[name_key].as_str().unwrap_or_default().to_owned());
        references
    }

    /// The stack's own configs or secrets, and the external ones that its services use.
    pub(super) fn files(&self, kind: ConfigKind, stack: &Stack) -> Vec<FileObject> {
        self.top.entries(kind.section()).iter().filter_map(|entry| self.file(kind, entry, stack)).collect()
    }

    /// The keys of all external configs or secrets.
    pub(super) fn external_files(&self, kind: ConfigKind) -> Vec<String> {
        // `files` reports the problems of these entries.
        let problems = &Problems::default();
        let top = Section { node: self.top.node, problems };
        let external = |entry: &Pair| {
            let (name, is_external) = self.name(&entry.key, Section { node: &entry.value, problems });
            is_external.then(|| kind.key(&name))
        };
        top.entries(kind.section()).iter().filter_map(external).collect()
    }

    fn file(&self, kind: ConfigKind, entry: &Pair, stack: &Stack) -> Option<FileObject> {
        const KNOWN: [&str; 11] = [
            "name",
            "file",
            "environment",
            "env",
            "command",
            "content",
            "external",
            "labels",
            "driver",
            "driver_opts",
            "template_driver",
        ];
        let file = self.top.open(&entry.value, &KNOWN);
        let (name, is_external) = self.name(&entry.key, file);
        let place = entry.place.clone();
        if is_external {
            let object = FileObject { name, content: None, labels: Value::Null, driver: Value::Null, place };
            let mut used = stack.services.iter().flat_map(|service| service.spec().template().uses(kind));
            return used.any(|(name, _)| name == object.name).then_some(object);
        }
        let what = kind.section().trim_end_matches('s');
        self.check_name(&name, what, &place);
        let content = self.content(file, entry)?;
        let mut driver = json!({});
        if let Some(name) = file.text("template_driver") {
            driver["Templating"] = json!({ "Name": name });
        }
        if let Some(name) = file.text("driver") {
            let options = file.options("driver_opts");
            driver["Driver"] = json!({ "Name": name, "Options": options });
        }
        Some(FileObject { name, content: Some(content), labels: self.labels(file), driver, place })
    }

    fn content(&self, file: Section<'_>, entry: &Pair) -> Option<Content> {
        let path = |_| Content::File(self.project.path(file.node.nearest("file")));
        let mut found = [
            file.text("file").map(path),
            file.text("environment").map(Content::Variable),
            file.text("env").map(Content::Variable),
            file.text("command").map(Content::Command),
            file.text("content").map(Content::Text),
            file.text("driver").map(|_| Content::Driver),
        ]
        .into_iter()
        .flatten();
        let content = found.next();
        if content.is_none() || found.next().is_some() {
            let message = format!("`{}` must have exactly one source of its content", entry.key);
            let help = "write one of `file`, `environment`, `command` and `content`, \
                        or `external: true` if it exists already";
            file.error(entry, message, help);
            return None;
        }
        content
    }
}
