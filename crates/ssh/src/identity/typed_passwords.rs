//! The login passwords that the user types. One answer serves all hosts with the same user name.

use std::collections::HashMap;
use std::sync::Mutex;

use secrecy::{ExposeSecret, SecretString};
use skep_agent::host::locked;

use crate::ask::{Question, SecretPrompt};
use crate::target::Target;

/// How often the user is asked again for one password, after hosts have refused it.
const RETRIES: usize = 2;

#[derive(Default)]
pub struct TypedPasswords {
    /// By [`Target::password_owner`]. Locked while the user is asked.
    answers: tokio::sync::Mutex<HashMap<String, Answer>>,
    /// By owner and node. A host keeps its password if the user types another one for another host.
    accepted: Mutex<HashMap<(String, String), SecretString>>,
}

struct Answer {
    /// None if the user gave none.
    password: Option<SecretString>,
    retries: usize,
}

impl TypedPasswords {
    /// The password for `target`, if the user has already typed it.
    pub fn known(&self, target: &Target) -> Option<SecretString> {
        let accepted = locked(&self.accepted).get(&key(target)).cloned();
        accepted.or_else(|| self.answers.try_lock().ok()?.get(&target.password_owner())?.password.clone())
    }

    pub(crate) fn accept(&self, target: &Target, password: SecretString) {
        locked(&self.accepted).insert(key(target), password);
    }

    /// The password for `target`. Asks the user, unless another host has.
    pub(crate) async fn ask(&self, target: &Target, asker: SecretPrompt<'_>) -> Option<SecretString> {
        asker.ask?;
        let mut answers = asker.lock(&self.answers).await;
        let owner = target.password_owner();
        if let Some(answer) = answers.get(&owner) {
            return answer.password.clone();
        }
        let Target { user, node, .. } = target;
        let prompt = match target.jump_host {
            true => format!("Password of {user} on {node}: "),
            false => format!("Password of {user} (for {node} and each host that asks for it): "),
        };
        let password = asker.ask(Question { prompt, echo: false }).await;
        answers.insert(owner, Answer { password: password.clone(), retries: RETRIES });
        password
    }

    /// Asks again after `target` has refused a password, unless another host has. Returns whether there is one to try.
    pub(crate) async fn retype(
        &self,
        target: &Target,
        refused: &SecretString,
        asker: SecretPrompt<'_>,
    ) -> bool {
        locked(&self.accepted).remove(&key(target));
        let mut answers = asker.lock(&self.answers).await;
        let Some(answer) = answers.get_mut(&target.password_owner()) else { return false };
        if answer.password.as_ref().is_some_and(|newest| newest.expose_secret() != refused.expose_secret()) {
            return true;
        }
        if answer.retries == 0 {
            return false;
        }
        let prompt = format!("{} does not accept that. Password of {}: ", target.node, target.user);
        let password = asker.ask(Question { prompt, echo: false }).await;
        let is_given = password.is_some();
        answer.retries = if is_given { answer.retries - 1 } else { 0 };
        answer.password = password.or(answer.password.take());
        is_given
    }
}

fn key(target: &Target) -> (String, String) {
    (target.password_owner(), target.node.clone())
}
