//! Section `hooks`.

use std::collections::BTreeSet;
use std::time::Duration;

use super::nodes::ALL;
use super::{Checker, is_lower_name};
use crate::file;
use crate::located_value::value;
use crate::model::{Hook, HookPlace};

impl Checker<'_> {
    pub(super) fn hooks(&mut self) -> Vec<Hook> {
        let mut names = BTreeSet::new();
        self.file.hooks.iter().map(|hook| self.hook(hook, &mut names)).collect()
    }

    fn hook<'f>(&mut self, hook: &'f file::Hook, names: &mut BTreeSet<&'f str>) -> Hook {
        let name = &hook.name;
        if !is_lower_name(name, "-", 40) {
            self.refuse(
                name,
                "cannot be the name of a hook",
                "use 1 to 40 lower-case letters, digits and `-`",
            );
        } else if !names.insert(name) {
            self.error(name, format!("two hooks are called `{}`", name.value), "give each its own name");
        }
        Hook {
            name: name.value.clone(),
            place: self.hook_place(hook),
            when: hook.when,
            phase: hook.phase,
            script: hook.script.as_ref().map(|script| self.local_path(script)),
            text: self.hook_text(hook),
            limit: Duration::from_secs(self.time_limit(hook.timeout.as_ref())),
        }
    }

    fn hook_place(&mut self, hook: &file::Hook) -> HookPlace {
        let Some(on) = &hook.on else { return HookPlace::Nodes(self.chosen_nodes(None)) };
        let is = |word: &str| on.iter().any(|name| name.as_str() == word);
        match on.as_slice() {
            [] => {
                let help = "write `on: [all]`, `on: [controller]` or nodes; or remove `on`";
                self.error(&hook.name, format!("the hook `{}` runs nowhere", hook.name.value), help);
            }
            [_] if is("controller") => return HookPlace::Controller,
            [first, _, ..] if is("controller") || is(ALL) => {
                let message = "`all` and `controller` cannot be combined with other names";
                self.error(first, message, "write two hooks, one for the controller and one for nodes");
            }
            names => return HookPlace::Nodes(self.chosen_nodes(Some(names))),
        }
        HookPlace::Nodes(Vec::new())
    }

    /// The command. The text of a script is read later.
    fn hook_text(&mut self, hook: &file::Hook) -> String {
        match (&hook.run, &hook.script) {
            (Some(run), Some(_)) => {
                self.error(run, "a hook has either `run` or `script`", "remove one of them")
            }
            (run, None) if run.as_ref().is_none_or(|run| run.trim().is_empty()) => {
                let message = format!("the hook `{}` runs nothing", hook.name.value);
                self.error(
                    run.as_ref().unwrap_or(&hook.name),
                    message,
                    "write `run: \"COMMAND\"` or `script: FILE`",
                );
            }
            _ => {}
        }
        hook.run.as_ref().map(value).unwrap_or_default()
    }
}
