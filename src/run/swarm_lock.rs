//! Gives the managers of a locked swarm their key.

pub(super) mod node_key;

use std::io::{BufRead, IsTerminal};

use futures_util::future::join_all;
use secrecy::{ExposeSecret, SecretString};
use skep_base::words::shell_word;
use skep_engine::Engine;
use skep_exec::apply::{self, NODE_KEY};
use skep_gate::Allowed;
use skep_inventory::model::NodeName;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Finding, join};
use skep_plan::old_machines::may_be_given_up;
use skep_plan::plan::Plan;
use skep_plan::plan::swarm::SwarmAction;
use skep_ssh::Question;

use crate::run::console::ask;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::workflow::Workflow;
use crate::run::{Run, execute};

/// Gives all locked managers their key, and returns their names. Asks for the key only if a manager is locked.
pub(crate) async fn unlock_managers(connections: Connections<'_>) -> Result<Vec<NodeName>, Failure> {
    if locked(connections).is_empty() {
        Ok(Vec::new())
    } else {
        unlock_with(connections, &read_key(connections.run).await?).await
    }
}

fn locked(connections: Connections<'_>) -> Vec<NodeName> {
    let standings = connections.view().membership().standings.clone().into_iter();
    let locked = standings.filter(|(_, standing)| *standing == NodeStanding::Locked);
    locked.map(|(name, _)| name).filter(|name| connections.run.choices.includes(name)).collect()
}

/// Gives all locked managers this key, and returns their names.
async fn unlock_with(connections: Connections<'_>, key: &SecretString) -> Result<Vec<NodeName>, Failure> {
    let view = connections.view();
    let (doubtful, locked): (Vec<_>, Vec<_>) =
        locked(connections).into_iter().partition(|node| may_be_given_up(&view, node));
    if !doubtful.is_empty() {
        let message = format!(
            "the other managers seem to have gone on without {}, so skep gives them no key",
            join(&doubtful)
        );
        connections.run.warn(&Finding::warning(message).remedy("`skep status` then names the next step"));
    }
    // A manager answers only when the swarm has a leader, which may need the others.
    let sessions = &connections.fleet.sessions;
    let unlock = |node| apply::ask_engine(sessions, node, async |engine| engine.unlock(key).await);
    let Some(fault) = join_all(locked.iter().map(unlock)).await.into_iter().find_map(Result::err) else {
        return Ok(locked);
    };
    let help = "check the key; all managers that are on must be in the inventory";
    Err(Failure::failed(&fault).help(fault.help.as_deref().unwrap_or(help)))
}

/// Reads the key from the terminal, or finds it in standard input.
async fn read_key(run: &Run<'_>) -> Result<SecretString, Failure> {
    let missing = |words: &str| {
        Failure::usage(words)
            .help("the key begins with SWMKEY-1-; without a terminal, add `<KEYFILE` to the command")
    };
    let key = if std::io::stdin().is_terminal() {
        let asks = ask::secret(run.common, &run.reporter);
        let asks = asks.ok_or_else(|| missing("cannot ask for the unlock key with `--json` or `--quiet`"))?;
        let typed = asks(Question { prompt: "Unlock key of the swarm: ".to_owned(), echo: false }).await;
        find_key(typed.ok_or_else(|| missing("no unlock key was typed"))?.expose_secret().as_bytes())
    } else {
        let mut input = std::io::stdin().lock();
        if input.fill_buf().is_ok_and(<[u8]>::is_empty) {
            return Err(missing(
                "the swarm is locked, and skep cannot ask for its unlock key without a terminal",
            ));
        }
        find_key(input)
    };
    key.ok_or_else(|| missing("this is not the unlock key of a swarm"))
}

/// Finds the key in what `skep swarm lock` or Docker has printed. Stops at its line, because a pipe may stay open.
fn find_key(input: impl BufRead) -> Option<SecretString> {
    input.take(16 << 20).split(b'\n').map_while(Result::ok).find_map(|line| {
        // In UTF-16, every second byte of a key is 0.
        let line = String::from_utf8_lossy(&line).replace('\0', "");
        let mut words = line.split(|sign: char| !sign.is_ascii_alphanumeric() && !"+/-".contains(sign));
        words.find(|word| word.starts_with("SWMKEY-")).map(SecretString::from)
    })
}

/// Executes a plan. Managers of a locked swarm whose logs it opens get their key files without the lock meanwhile.
pub(crate) async fn execute_unlocked(flow: &mut Workflow<'_>, plan: &Allowed<Plan>) -> Result<(), Failure> {
    use SwarmAction::{Readdress, Revive};
    let locked = Vec::from_iter(plan.swarm_actions().filter_map(|(node, action)| match action {
        Revive { root, locked: true, .. } | Readdress { root, locked: true, .. } => Some((node, root)),
        _ => None,
    }));
    if locked.is_empty() {
        execute::steps(flow, plan).await;
        return Ok(());
    }
    let key = match flow.connections().ask_manager(Engine::unlock_key).await {
        Ok(Some(Some(key))) => key,
        _ => read_key(&flow.run).await?,
    };
    let send = async {
        for (node, root) in &locked {
            let file = format!("cat {}", shell_word(&root.join(node_key::PATH).to_string_lossy()));
            let file = flow.fleet.sessions[*node].output_of(&file, 1 << 20).await?;
            send_node_key(flow.connections(), node, &String::from_utf8_lossy(&file), &key).await?;
        }
        Ok::<(), Failure>(())
    };
    let sent = send.await;
    let is_done = sent.is_ok() && execute::steps(flow, plan).await;
    for (node, _) in locked {
        apply::remove_state_copies(&flow.fleet.sessions[node]).await;
    }
    if is_done {
        flow.look_again().await;
        unlock_with(flow.connections(), &key).await?;
    }
    sent
}

/// Unlocks the key file of a manager on this computer, and sends it to the manager.
pub(super) async fn send_node_key(
    connections: Connections<'_>,
    node: &NodeName,
    file: &str,
    key: &SecretString,
) -> Result<(), Failure> {
    let unlocked = node_key::unlock(file, key).ok_or_else(|| {
        Failure::failed(format!("this unlock key does not fit the key file of {node}; nothing was changed"))
            .help("an older key may still be needed, if the manager was off when the key was replaced")
    })?;
    let session = &connections.fleet.sessions[node];
    session.send_file(NODE_KEY, unlocked.expose_secret().as_bytes()).await.map_err(Failure::from)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_key_is_found_in_all_that_people_save() {
        let key = "SWMKEY-1-a+b/C9";
        let texts = [
            key.to_owned(),
            format!("swarm\n  n1  lock\n\n{key}\n"),
            format!("\u{feff}  {key}\r\n"),
            json!({ "unlock_key": key }).to_string(),
        ];
        for text in texts {
            let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            for bytes in [text.as_bytes(), &wide] {
                assert_eq!(find_key(bytes).unwrap().expose_secret(), key);
            }
        }
        assert!(find_key(&b"Nothing to do\n"[..]).is_none());
    }
}
