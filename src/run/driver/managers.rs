//! Refuses a wrong number of managers before skep connects to any host: the inventory alone shows it.

use skep_event::{Command, Event};
use skep_exec::apply::Accounts;
use skep_inventory::Inventory;
use skep_inventory::model::Node;
use skep_plan::cluster::quorum::{MOST_MANAGERS, check_inventory};
use skep_plan::cluster::{Choices, Finding};
use skep_plan::plan::Plan;

use crate::run::end::End;
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::{Run, exit};

/// Why no plan accepts the number of managers, and the manager whose line to change. None if the number is good.
pub(crate) fn refusal(inventory: &Inventory) -> Option<(Finding, &Node)> {
    let refusal = check_inventory(inventory).err()?;
    let surplus = inventory.managers().nth(MOST_MANAGERS);
    let node = surplus.or_else(|| inventory.managers().last()).or(inventory.nodes.first())?;
    Some((refusal, node))
}

/// Refuses a plan for a wrong number of managers, with the same events as if skep had read the hosts. Returns the exit
/// code, or None if the number is good.
pub(crate) fn refuse(
    common: &Common,
    inventory: &Inventory,
    choices: &Choices,
    command: Command,
    journal: bool,
) -> Result<Option<u8>, Failure> {
    let Some((refusal, node)) = refusal(inventory) else { return Ok(None) };
    // On a terminal, a run about nodes begins with the words that skep connects to them.
    let run = match common.json {
        true => Run::begin(common, inventory, choices.clone(), command, journal)?,
        false => Run::about_services(common, inventory, command, journal)?,
    };
    let place = format!("{}:{}:{}", inventory.path.display(), node.place.line, node.place.column);
    let refusals = vec![Finding { message: format!("{} ({place})", refusal.message), ..refusal }];
    (run.sink)(Event::Planned { plan: Plan::refused(refusals) });
    let (unreachable, accounts) = (&Default::default(), &Accounts::new());
    Ok(Some(run.finish(&End { unreachable, accounts, findings: &[], code: Some(exit::REFUSED) })))
}
