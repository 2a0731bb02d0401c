//! `skep upgrade`: upgrades the packages of all nodes.

use std::sync::Arc;

use futures_util::future::join_all;

use crate::apply;
use crate::event::Command;
use crate::event::Event;
use crate::plan::upgrade::offers::{Offers, script};
use crate::plan::upgrade::{Found, Scope, upgrade};
use crate::resource::Progress;
use crate::rules::distribution::engines;
use crate::run::change::Change;
use crate::run::failure::Failure;
use crate::run::inputs::load;
use crate::run::options::Common;

/// How much apt may print about one host.
const MOST: u64 = 8 << 20;

/// Upgrades packages, or only shows the plan.
pub(crate) async fn run(common: &Common, scope: Scope, plan_only: bool) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let command = if plan_only { Command::UpgradePlan } else { Command::Upgrade };
    let mut change = Change::begin(common, &inventory, command, &[]).await?;
    let found = look(&change).await?;
    if plan_only {
        change.show(|view| upgrade(view, &found, scope)).await;
        return Ok(change.end_for_all().await);
    }
    let is_done = change.make("Do this?", |view| upgrade(view, &found, scope)).await;
    let has_begun = change.has_begun();
    let code = change.end_for_all().await;
    if !is_done && has_begun {
        common
            .printer()
            .note("`skep undo last` installs the old versions again, if the sources still have them");
    }
    Ok(code)
}

/// Asks all hosts at once what apt offers, and a manager which networks are encrypted.
async fn look(change: &Change<'_>) -> Result<Found, Failure> {
    let (run, observation) = (&change.run, &change.observation);
    let sink = Arc::clone(&run.sink);
    let sessions = observation.sessions.iter().filter(|(name, _)| run.choices.includes(name));
    let asked = sessions.map(|(name, session)| {
        sink(Event::StepProgress { node: name.clone(), progress: Progress::text("fetching package lists") });
        async move {
            let offers = match session.output_of(&script(engines()), MOST).await {
                Ok(printed) => Offers::read(&String::from_utf8_lossy(&printed)),
                Err(fault) => Offers::unknown(fault.to_string()),
            };
            (name.clone(), offers)
        }
    });
    let offers = join_all(asked).await.into_iter().collect();
    let via = run.view(observation).manager();
    let encrypted = match via {
        Some(via) => apply::encrypted_networks(&observation.sessions, &via).await,
        None => Vec::new(),
    };
    Ok(Found { offers, encrypted })
}
