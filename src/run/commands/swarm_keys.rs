//! `skep swarm rotate-tokens`, `rotate-ca`, `lock` and `unlock`.

use std::io::{BufRead, IsTerminal};

use futures_util::future::join_all;
use secrecy::{ExposeSecret, SecretString};
use serde_json::json;
use skep_engine::Engine;
use skep_event::Command;
use skep_exec::apply;
use skep_inventory::model::NodeName;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Finding, join};
use skep_plan::former::may_be_given_up;
use skep_plan::plan::swarm::secrets;
use skep_ssh::Question;

use crate::run::Run;
use crate::run::console::ask;
use crate::run::execute;
use crate::run::exit::Halt;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::workflow::{DO_THIS, Workflow};

/// What `skep swarm lock` does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lock {
    On,
    Off,
    NewKey,
}

/// Locks the swarm and prints its key, or unlocks it for good.
pub(crate) async fn lock(common: &Common, wanted: Lock) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::SwarmLock, &[]).await?;
    let is_done = execute::if_agreed(&mut flow, DO_THIS, |view| match wanted {
        Lock::On => secrets::lock(view, true),
        Lock::Off => secrets::lock(view, false),
        Lock::NewKey => secrets::new_unlock_key(view),
    })
    .await;
    let key = if is_done && wanted != Lock::Off {
        flow.connections().ask_manager(Engine::unlock_key).await
    } else {
        Ok(None)
    };
    let code = flow.end().await;
    if let Some(key) = key.map_err(Failure::failed)?.flatten() {
        show(common, &key);
    }
    Ok(code)
}

/// Prints the key. It is the result of the command, and is never part of an event, which journals would keep.
fn show(common: &Common, key: &SecretString) {
    let printer = common.printer();
    if printer.json() {
        printer.result(&json!({ "unlock_key": key.expose_secret() }).to_string())
    } else {
        printer.result(key.expose_secret())
    }
    printer.note(
        "Store this key in a safe place. After a power cut, the swarm only starts with it: `skep swarm unlock`. If \
         the key is new, keep the old one too, until each manager has started once.",
    );
}

/// Gives all locked managers their key.
pub(crate) async fn unlock(common: &Common) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::SwarmUnlock, &[]).await?;
    let unlocked = unlock_managers(flow.connections()).await?;
    let view = flow.view();
    let is_unread = |name: &NodeName| matches!(view.membership().standing(name), NodeStanding::Unknown(_));
    let unread = Vec::from_iter(inventory.managers().map(|node| node.name.clone()).filter(is_unread));
    let is_off = unread.iter().any(|name| !view.hosts.contains_key(name));
    if unlocked.is_empty() && !unread.is_empty() {
        flow.halt = flow.halt.or(Some(if is_off { Halt::Unreachable } else { Halt::Failed }));
    }
    let code = flow.end().await;
    let printer = common.printer();
    if !unlocked.is_empty() {
        printer.note(&format!("unlocked {}", join(&unlocked)));
    }
    match unread.is_empty() {
        true if unlocked.is_empty() && common.limit.is_empty() => printer.note("no manager is locked"),
        true if unlocked.is_empty() => printer.note("no manager of `--limit` is locked"),
        true => {}
        false => printer.note(&format!(
            "skep cannot tell whether {} is locked: its engine does not answer",
            join(&unread)
        )),
    }
    Ok(code)
}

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

/// The same with a key that skep has already.
pub(crate) async fn unlock_with(
    connections: Connections<'_>,
    key: &SecretString,
) -> Result<Vec<NodeName>, Failure> {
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
pub(crate) async fn read_key(run: &Run<'_>) -> Result<SecretString, Failure> {
    let missing = |words: &str| {
        Failure::usage(words)
            .help("the key begins with SWMKEY-1-; without a terminal, add `<KEYFILE` to the command")
    };
    let key = if std::io::stdin().is_terminal() {
        let asks = ask::secret(run.common, &run.reporter);
        let asks = asks.ok_or_else(|| missing("cannot ask for the unlock key with `--json` or `--quiet`"))?;
        let typed = asks(Question { prompt: "Unlock key of the swarm: ".to_owned(), echo: false }).await;
        typed.and_then(|typed| find_key(typed.expose_secret().as_bytes()))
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

#[cfg(test)]
mod tests {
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
