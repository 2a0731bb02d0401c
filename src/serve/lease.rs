//! Lets only one node deploy at a time, even if two believe that it is their turn. It needs no common clock: the owner
//! keeps increasing a number in the ledger, and others take over only if that number stands still.

use std::time::Duration;

use skep_engine::Api;
use skep_exec::apply::ledger;
use skep_exec::apply::stack::Manager;
use skep_inventory::model::NodeName;
use skep_stack::ledger::Ledger;
use skep_wait::Wait;
use tokio::time::{Instant, sleep, timeout_at};

use crate::run::failure::Failure;

/// How often the owner increases the number.
const BEAT: Duration = Duration::from_secs(5);
/// The owner stops its work if it could not do that for this long.
const GIVE_UP: Duration = Duration::from_secs(20);
/// Others take over after this time.
const TAKE_OVER: Duration = Duration::from_secs(30);

/// Does `work` with the lease.
pub(super) async fn holding<T>(
    node: &NodeName,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    // Long requests of the work must not delay those of the lease.
    let manager = Manager::local();
    let since = take(manager.api(), node).await?;
    let result = tokio::select! {
        biased;
        () = keep(manager.api(), node, since) => Err(Failure::failed("the swarm did not answer, so another manager may take over")),
        result = work => result,
    };
    release(node).await;
    result
}

/// Gives the lease back if this node has it, also that of a look that was killed.
pub(super) async fn release(node: &NodeName) {
    let release = |ledger: &mut Ledger| drop(ledger.lease.take_if(|(owner, _)| owner == node));
    let _ = ledger::change(Manager::local().api(), release).await;
}

/// Returns a time at which the lease was not taken yet.
async fn take(api: &Api, node: &NodeName) -> Result<Instant, Failure> {
    let (first, since) = (ledger::read(api).await?.lease, Instant::now());
    let mut wait = Wait::new("the lease to run out", 4 * TAKE_OVER).every(Duration::from_secs(1));
    loop {
        let asked = Instant::now();
        let is_over = asked - since > TAKE_OVER;
        let other = ledger::change(api, |ledger| match &ledger.lease {
            Some(other) if other.0 != *node && !(is_over && ledger.lease == first) => Some(other.clone()),
            held => {
                ledger.lease = Some((node.clone(), held.as_ref().map_or(0, |(_, beat)| beat + 1)));
                None
            }
        });
        match other.await? {
            None => return Ok(asked),
            Some(other) if Some(&other) == first.as_ref() && wait.goes_on().await => {}
            Some(other) => return Err(Failure::failed(format!("{} is deploying", other.0))),
        }
    }
}

/// Returns when the lease may be lost.
async fn keep(api: &Api, node: &NodeName, mut renewed: Instant) {
    let beat = |ledger: &mut Ledger| {
        ledger.lease.as_mut().filter(|(owner, _)| owner == node).map(|(_, beat)| *beat += 1)
    };
    loop {
        sleep(BEAT).await;
        let asked = Instant::now();
        if asked - renewed > GIVE_UP {
            return;
        }
        match timeout_at(renewed + GIVE_UP, ledger::change(api, beat)).await {
            Ok(Ok(Some(()))) => renewed = asked,
            Ok(Err(_)) => {}
            Ok(Ok(None)) | Err(_) => return,
        }
    }
}
