//! Section `stacks`.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Checker, is_word, texts};
use crate::file;
use crate::located_value::Spot;
use crate::model::{NodeName, Stack};

/// Each project has a folder here, unless it names another one.
const PROJECTS: &str = "/srv/compose";

/// The longest name of a stack. Together with the name of a service, it must fit into 63 characters.
const LONGEST: usize = 50;

impl Checker<'_> {
    /// The stacks, each after the stacks that it needs.
    pub(super) fn stacks(&mut self) -> Vec<Stack> {
        let written = &self.file.stacks;
        let mut stacks: Vec<Stack> = written.iter().map(|(name, stack)| self.stack(name, stack)).collect();
        for (name, stack) in written.iter() {
            for needed in &stack.needs {
                if written.get(needed).is_none() {
                    let message =
                        format!("`{}` needs the stack `{}`, which does not exist", name.value, needed.value);
                    self.error(needed, message, "use a name from `stacks`");
                }
            }
        }
        let mut ordered: Vec<Stack> = Vec::new();
        while !stacks.is_empty() {
            let is_ready = |stack: &Stack| {
                stack.needs.iter().all(|needed| !stacks.iter().any(|other| other.name == *needed))
            };
            let Some(ready) = stacks.iter().position(is_ready) else {
                let name = &stacks[0].name;
                let message = format!("`{name}` needs itself, through other stacks");
                self.error(&written.span_of(name), message, "remove one `needs` from the circle");
                ordered.append(&mut stacks);
                break;
            };
            ordered.push(stacks.remove(ready));
        }
        ordered
    }

    fn stack(&mut self, name: &Spot<String>, stack: &file::Stack) -> Stack {
        if !is_word(name, "-_") || name.len() > LONGEST || name.starts_with(['-', '_']) {
            self.refuse(
                name,
                "cannot be the name of a stack",
                format!("use 1 to {LONGEST} letters, digits, `-` and `_`"),
            );
        }
        if let Some(was) = &stack.was {
            let shares_it = |(other, own): (&Spot<String>, &file::Stack)| {
                other.value != name.value && own.was.as_ref().unwrap_or(other).value == was.value
            };
            if !is_word(was, "-_.") {
                self.refuse(was, "cannot be the name of a stack", "write the name that the stack had first");
            } else if self.file.stacks.iter().any(|(other, own)| shares_it((other, own))) {
                self.refuse(
                    was,
                    "gives its name to the volumes of another stack too",
                    "remove or rename that stack",
                );
            }
        }
        if stack.files.is_empty() {
            let message = format!("the stack `{}` has no compose file", name.value);
            self.error(name, message, "write `files: [FILE]`");
        }
        if stack.compose_on.is_some() && name.to_lowercase() != name.value {
            self.refuse(name, "cannot be the name of a Compose project", "use lower-case letters");
        }
        let first_name = stack.was.as_ref().unwrap_or(name);
        let usual_folder = stack.compose_on.is_some().then(|| Path::new(PROJECTS).join(&first_name.value));
        Stack {
            compose_on: stack.compose_on.as_ref().map(|node| self.known_node(node)),
            folder: stack
                .folder
                .as_ref()
                .map(|path| self.node_path(path, "a stack's folder"))
                .or(usual_folder),
            name: name.value.clone(),
            files: self.local_paths(&stack.files),
            env_files: self.local_paths(&stack.env_files),
            needs: texts(&stack.needs),
            was: stack.was.as_ref().map(|was| was.value.clone()),
        }
    }

    /// The nodes of the stacks with `compose_on`.
    pub(super) fn projects(&self) -> BTreeMap<String, NodeName> {
        let stacks = self.file.stacks.iter();
        stacks
            .filter_map(|(name, stack)| {
                Some((name.value.clone(), stack.compose_on.as_ref()?.as_str().into()))
            })
            .collect()
    }
}
