//! Asks the user questions. This needs a terminal.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::sync::{Arc, Mutex};

use secrecy::ExposeSecret;
use skep_agent::host::{Fault, locked};
use skep_event::Event;
use skep_ssh::{AskHostKey, AskSecret, Question, UnknownKey};
use skep_view::wrap::fitted;

use crate::run::Run;
use crate::run::console::hidden_input::read_line;
use crate::run::console::shared_reporter::SharedReporter;
use crate::run::failure::Failure;
use crate::run::options::Common;

/// Asks for confirmation. With `--yes`, the answer is yes without a question. Prints `declined` if the answer is no,
/// and another message if skep cannot ask. Only a workflow calls this.
pub(crate) fn go_ahead(run: &Run<'_>, question: &str, declined: &str) -> bool {
    if run.common.yes {
        return true;
    }
    let (printer, can_ask) = (run.common.printer(), can_ask(run.common));
    if can_ask && confirm(&run.reporter, question) {
        return true;
    }
    if can_ask {
        printer.note(declined)
    } else {
        nobody().print(&printer)
    }
    (run.sink)(Event::Declined);
    false
}

/// Asks whether to reboot nodes. The answer is no if skep cannot ask. It is also no with `--yes`, which confirms only
/// the plan without reboots.
pub(crate) fn reboots(run: &Run<'_>, nodes: &[String]) -> bool {
    let question = format!(
        "{} must be rebooted before memory limits work there. Plan the reboots too, one node after another?",
        nodes.join(", ")
    );
    may_offer(run.common) && confirm(&run.reporter, &question)
}

/// Whether skep may offer something that the user has not asked for. Not with `--yes`, which confirms only the plan.
pub(crate) fn may_offer(common: &Common) -> bool {
    !common.yes && can_ask(common)
}

/// Asks for confirmation in a command that shows no live lines.
///
/// # Errors
/// Fails if skep cannot ask.
pub(crate) fn plainly(common: &Common, question: &str) -> Result<bool, Failure> {
    if common.yes || can_ask(common) { Ok(common.yes || prompt(question)) } else { Err(nobody()) }
}

/// Reads a whole line, so that its Enter does not answer the next question. Without an answer, returns false.
pub(crate) fn prompt(question: &str) -> bool {
    let columns = console::Term::stderr().size_checked().map(|(_, columns)| usize::from(columns));
    let mut shown = fitted(&format!("{question} [y/N]"), columns) + " ";
    while let Ok(Some(answer)) = read_line(&std::io::stdin(), &mut std::io::stderr(), &shown, true) {
        match answer.expose_secret().trim().to_lowercase().as_str() {
            "y" | "yes" => return true,
            "n" | "no" | "" => return false,
            _ => shown = "Type y or n: ".to_owned(),
        }
    }
    false
}

fn nobody() -> Failure {
    Failure::failed("nothing was changed: skep cannot ask for confirmation without a terminal, nor with `--json` or `--quiet`")
        .help("add `--yes` to continue without confirmation")
}

/// Asks while the live lines are paused.
pub(crate) fn confirm(reporter: &SharedReporter, question: &str) -> bool {
    reporter.pause(|| prompt(question)).unwrap_or(false)
}

/// Whether a plan was shown, but not executed, because skep could not ask.
pub(crate) fn lacked_terminal(common: &Common) -> bool {
    common.is_declined() && !can_ask(common)
}

fn can_ask(common: &Common) -> bool {
    // With `--json` and `--quiet`, the user does not see the plan, so a confirmation would mean nothing.
    !common.json && !common.quiet && std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Returns a function that asks whether to trust a host key that known_hosts does not list. None if skep cannot ask.
///
/// The reporter allows one question at a time, even if skep connects to many hosts at once.
pub(crate) fn host_key(common: &Common, reporter: &SharedReporter) -> Option<AskHostKey> {
    let reporter = reporter.clone();
    let ask: AskHostKey = Arc::new(move |key: UnknownKey| {
        let reporter = reporter.clone();
        let asked = tokio::task::spawn_blocking(move || trusts(&reporter, &key));
        Box::pin(async move { asked.await.unwrap_or(false) })
    });
    can_ask(common).then_some(ask)
}

/// Asks once for each key. The key of a new board is recorded only after its first boot, so it comes up again.
fn trusts(reporter: &SharedReporter, key: &UnknownKey) -> bool {
    static TRUSTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let shown = format!("{} {} {}", key.node, key.host, key.fingerprint);
    let is_known = locked(&TRUSTED).contains(&shown);
    let trusts = is_known || confirm(reporter, &question(key));
    locked(&TRUSTED).extend(trusts.then_some(shown));
    trusts
}

/// Returns a function that asks for passphrases, passwords and codes. None if skep cannot ask.
///
/// The reporter allows one question at a time, including those of [`host_key`].
pub(crate) fn secret(common: &Common, reporter: &SharedReporter) -> Option<AskSecret> {
    let reporter = reporter.clone();
    let ask: AskSecret = Arc::new(move |Question { prompt, echo }| {
        let reporter = reporter.clone();
        let asked = tokio::task::spawn_blocking(move || {
            let read = || read_line(&std::io::stdin(), &mut std::io::stderr(), &prompt, echo);
            // If the terminal cannot be read, the answer is None.
            reporter.pause(read)?.ok()?
        });
        Box::pin(async move { asked.await.ok().flatten() })
    });
    can_ask(common).then_some(ask)
}

/// Asks whether to take the run lock from a silent run. The answer is no if skep cannot ask.
pub(crate) async fn take_over(common: &Common, reporter: &SharedReporter, held: &Fault) -> bool {
    if !can_ask(common) {
        return false;
    }
    let reporter = reporter.clone();
    let question = format!("{held}\nTake over after its current step?");
    tokio::task::spawn_blocking(move || confirm(&reporter, &question)).await.unwrap_or(false)
}

fn question(key: &UnknownKey) -> String {
    let UnknownKey { node, host, algorithm, fingerprint, known_hosts, certificate, .. } = key;
    let certificate = certificate.as_ref().map(|why| format!("\n{why}")).unwrap_or_default();
    format!(
        "{node} ({host}) has an {algorithm} key that {} does not list:\n  {fingerprint}{certificate}\nTrust it from now on?",
        known_hosts.display()
    )
}
