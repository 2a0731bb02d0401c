//! The stage that gives new IDs and names to hosts that were copied from one SD card, if the user asked for it. skep can
//! only plan for hosts that it can distinguish.

use skep_event::part::{Intention, Part};
use skep_gate::{Allowed, Decision};
use skep_plan::plan::{self, Plan};

use super::{Agenda, Outcome, Stage, outlook};
use crate::run::planned::Planned;
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{execute, gate};

pub(super) async fn apply(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    let decision = gate::for_hosts(flow.connections(), plan::repairs(&flow.view())).await;
    if decision.plan().is_empty() {
        return Outcome::Done;
    }
    if let Some(dialogue) = flow.run.common.open_dialogue() {
        let restarts = plan::restart_originals(&flow.view(), decision.plan());
        let restarts = Planned::judged(flow.connections(), restarts).await;
        let rest = Intention::new("then", Vec::new(), "make the hosts and the swarm as the inventory says");
        let mut later = Vec::from_iter(restarts.into_later_part());
        later.push(Part::Intended(rest));
        later.extend(Box::pin(outlook::after(flow.connections(), agenda, Stage::Hosts)).await);
        dialogue.foresee(later);
    }
    // Only failures of these repairs end the run. If a first login has failed before, the other hosts still continue.
    let Some(plan) = carry_out(flow, decision).await else { return Outcome::Open };
    let restarts = plan::restart_originals(&flow.view(), &plan);
    if restarts == Plan::default() {
        return Outcome::Done;
    }
    let decision = gate::for_hosts(flow.connections(), restarts).await;
    if carry_out(flow, decision).await.is_some() { Outcome::Done } else { Outcome::Open }
}

/// Asks, executes, and reads the hosts again. Returns the plan if the run continues.
async fn carry_out(flow: &mut Workflow<'_>, decision: Decision<Plan>) -> Option<Allowed<Plan>> {
    let plan = flow.agree(DO_THIS, decision)?;
    if !execute::steps(flow, &plan).await || flow.run.stop.is_asked() {
        return None;
    }
    flow.look_again().await;
    Some(plan)
}
