//! Runs hooks on this computer, as the user who runs skep.

use skep_agent::host::{Fault, Host};
use skep_agent::resource::{Progress, hook};

/// Runs a hook on this computer, and waits until it ends.
///
/// # Errors
/// Fails if the hook cannot be started, does not end in time, or ends with an exit code other than 0.
pub(super) async fn run(
    hook: &hook::Change,
    mut report: impl FnMut(Progress) + Send + 'static,
) -> Result<(), Fault> {
    let (hook, what) = (hook.clone(), hook.id.name.clone());
    let done = tokio::task::spawn_blocking(move || {
        // On hosts, programs get a plain environment. On this computer, a hook needs the user's own programs.
        let own = ["PATH", "LC_ALL"].map(|name| (name, std::env::var(name).unwrap_or_default()));
        hook::run_to_success(&hook, &Host::real(), &own, &mut report)
    });
    done.await.map_err(|error| Fault::new(what, error))?
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    fn hook(text: &str) -> hook::Change {
        let word = str::to_owned;
        let id = hook::Id { run: word("r1"), name: word("tell"), when: word("after"), phase: word("all") };
        hook::Change { id, node: word("(controller)"), text: word(text), script: None, limit: 30 }
    }

    #[tokio::test]
    async fn it_sees_the_users_environment_and_its_lines_are_told() {
        let lines = Arc::new(Mutex::new(Vec::new()));
        let told = Arc::clone(&lines);
        // A long line would be cut, so the hook compares the value itself.
        let path = std::env::var("PATH").unwrap();
        let path = skep_base::words::shell_word(&path);
        let text = format!("test \"$PATH\" = {path} && echo same; echo $SKEP_NODE $SKEP_PHASE $SKEP_RUN");
        run(&hook(&text), move |progress| told.lock().unwrap().push(progress.text)).await.unwrap();
        assert_eq!(*lines.lock().unwrap(), ["same", "(controller) all r1"]);
    }

    #[tokio::test]
    async fn its_failure_is_told() {
        let fault = run(&hook("echo no; exit 3"), |_| {}).await.unwrap_err();
        assert_eq!(fault.to_string(), "hook tell, after all else: ended with exit code 3; last output: no");
    }
}
