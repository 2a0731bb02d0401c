//! Runs skep's own scripts on hosts.

use skep_agent::host::Fault;
use skep_agent::resource::{Change, hook};
use skep_base::words::shell_word;
use skep_inventory::model::NodeName;

use super::Executor;

/// A script for a host.
pub(super) struct Script<'a> {
    /// Its name in messages.
    pub(super) name: &'a str,
    pub(super) text: &'a str,
    /// What replaces the words such as `@FOLDER@` in its text. Each value stays one word of the shell.
    pub(super) values: &'a [(&'a str, &'a str)],
    /// How long it may take, in seconds.
    pub(super) limit: u64,
    /// What to do if it fails.
    pub(super) help: &'a str,
}

impl Executor<'_> {
    /// Runs a script on a host, at most once in a run. The script finishes even if the connection is lost.
    pub(super) async fn script(&self, node: &NodeName, script: &Script<'_>) -> Result<(), Fault> {
        let Script { name, text, values, limit, help } = *script;
        let id = hook::Id {
            run: self.run.clone(),
            name: format!("skep-{}", name.replace(' ', "-")),
            when: "before".to_owned(),
            phase: "repair".to_owned(),
        };
        let text = filled(text, values);
        let change = hook::Change { id, node: node.0.clone(), text, script: None, limit };
        let done = self.change(node, &Change::Hook(change)).await;
        // A lost connection has its own help.
        let is_connected = self.session(node).is_ok_and(|session| !session.is_gone());
        match done {
            Ok(_) => Ok(()),
            Err(fault) if is_connected => {
                Err(Fault::new(node, format!("{name}: {}", fault.cause)).help(help))
            }
            Err(fault) => Err(fault),
        }
    }
}

/// The text of a script with its values.
pub(super) fn filled(text: &str, values: &[(&str, &str)]) -> String {
    values.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, &shell_word(value)))
}
