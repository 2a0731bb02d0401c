//! Installs `skep serve` as the inventory says, and shows how to connect it to a repository.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use futures_util::future::join_all;

use super::options::Caller;
use super::workflow::{DO_THIS, Workflow};
use crate::apply::serve::{FileSources, installed, own_keys};
use crate::cluster::Finding;
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::{Inventory, NodeName};
use crate::plan::Plan;
use crate::plan::serve::{self, Installed, SETTINGS_FOLDER, UNIT, WantedFiles};
use crate::resource::file::sha256;

/// Plans what is missing, or has to go. None if nothing is. `skep serve` never changes itself.
pub(crate) async fn plan(flow: &Workflow<'_>) -> Option<Plan> {
    Some(plan_from(flow).await?.0)
}

/// The plan, and whether `skep serve` runs on no node yet.
async fn plan_from(Workflow { run, observation, .. }: &Workflow<'_>) -> Option<(Plan, bool)> {
    let (inventory, sessions, programs) =
        (run.inventory, &observation.sessions, run.common.agent_dir.as_ref());
    let mut units = observation.hosts.values().filter_map(|host| host.unit(UNIT));
    if run.common.caller != Caller::User
        || (inventory.serve.is_none() && units.all(|unit| unit.load == "not-found"))
    {
        return None;
    }
    let mut problems = Vec::new();
    let mut report = |node: &NodeName, fault: Fault| {
        problems.push(Finding::of(node, fault.to_string(), fault.help.unwrap_or_default()));
    };
    let looks = join_all(sessions.iter().map(async |(name, session)| (name, installed(session).await))).await;
    let mut has = BTreeMap::new();
    for (name, look) in looks {
        look.map_or_else(|fault| report(name, fault), |look| drop(has.insert(name.clone(), look)));
    }
    let mut wanted = BTreeMap::new();
    if let Some(serve) = &inventory.serve {
        let sources = FileSources { inventory, serve, sessions, programs: programs.map(AsRef::as_ref) };
        for node in serve.policy.on.iter().filter(|node| run.choices.includes(node)) {
            let Some((host, has)) = observation.hosts.get(node).zip(has.get(node)) else { continue };
            match wanted_files(sources, node, &host.facts.kernel.machine, has).await {
                Ok(files) => drop(wanted.insert(node.clone(), files)),
                Err(fault) => report(node, fault),
            }
        }
    }
    let policy = inventory.serve.as_ref().map(|serve| &serve.policy);
    let whole = serve::plan(policy, &has, &wanted, programs);
    let steps = whole.steps().map(|(_, step)| step).filter(|step| run.choices.includes(&step.node));
    let plan = Plan { problems, ..Plan::of(crate::plan::PhaseName::Serve, steps.cloned().collect()) };
    let is_new = !wanted.is_empty() && has.values().all(|has| !has.runs);
    (!plan.is_empty() || !plan.problems.is_empty()).then_some((plan, is_new))
}

async fn wanted_files(
    sources: FileSources<'_>,
    node: &NodeName,
    machine: &str,
    has: &Installed,
) -> Result<WantedFiles, Fault> {
    let files = sources.files(node, machine).await?;
    let mut sums: BTreeMap<_, _> =
        files.into_iter().map(|(name, content)| (name, content.as_deref().map(sha256))).collect();
    for (name, path) in own_keys(sources.serve) {
        match (path, has.sums.contains_key(name)) {
            (Some(path), false) if sums[name].is_none() => {
                return Err(Fault::new(path.display(), "there is no such file").help("correct it in `serve`"));
            }
            // The installation removes a key that the inventory no longer names.
            (None, true) => drop(sums.insert(name.to_owned(), Some(String::new()))),
            _ => {}
        }
    }
    Ok(WantedFiles { sums, machine: machine.to_owned() })
}

/// Installs what is missing. Returns whether all is as the inventory wants it.
pub(super) async fn set_up(flow: &mut Workflow<'_>) -> bool {
    let Some((plan, is_new)) = plan_from(flow).await else { return true };
    let went_well = flow.agree(DO_THIS, &plan) && flow.execute(&plan).await && plan.problems.is_empty();
    let first = plan.steps().find_map(|(_, step)| flow.observation.sessions.get(&step.node));
    if let Some(session) = first.filter(|_| went_well && is_new) {
        let secret = if flow.run.common.printer().live() { SecretIs::Shown } else { SecretIs::Hidden };
        if let Ok(text) = instructions(flow.run.inventory, session, secret).await {
            flow.run.note(&text);
        }
    }
    went_well
}

/// Whether instructions contain the secret of the webhooks. Output that may become a log does not.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum SecretIs {
    Shown,
    Hidden,
}

/// What to enter at the senders of webhooks.
pub(crate) async fn instructions(
    inventory: &Inventory,
    session: &HostSession,
    secret: SecretIs,
) -> Result<String, Fault> {
    let Some(policy) = inventory.serve.as_ref().map(|serve| &serve.policy) else { return Ok(String::new()) };
    let script = format!(
        "set -e; cd {SETTINGS_FOLDER}; head -qn1 key.pub secret; [ ! -f git_hosts ] || ssh-keygen -lf git_hosts | cut -d' ' -f2"
    );
    let printed = String::from_utf8_lossy(&session.output_of(&script, 1 << 16).await?).into_owned();
    let mut lines = printed.lines();
    let (key, own) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    let secret = if secret == SecretIs::Shown { own } else { "`skep serve webhook` prints it" };
    let node = inventory.node(session.node()).map_or("", |node| &node.address);
    let host = if node.contains(':') { format!("[{node}]") } else { node.to_owned() };
    let url = format!("http://{host}:{}/hook", policy.port);
    let mut text = String::new();
    if let Some((server, _)) = serve::git_server(policy) {
        let _ =
            writeln!(text, "Add this key to the repository, read-only (Settings → Deploy keys):\n  {key}");
        let _ = writeln!(
            text,
            "skep trusts these keys of {server}:\n  {}",
            lines.collect::<Vec<_>>().join("\n  ")
        );
    }
    let _ = write!(
        text,
        "skep looks every {}. To deploy at once, add a webhook for pushes (Settings → Webhooks):\n  \
         URL     {url}\n  secret  {secret}\n\
         Registries send the header `Authorization: Bearer SECRET`. Docker Hub needs {url}/SECRET.",
        policy.every
    );
    Ok(text)
}
