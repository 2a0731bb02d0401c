//! Safeguard: a service does not follow its data to a node on which a project has its port. The swarm knows only its own ports.

use skep_docker::Port;
use skep_plan::cluster::Finding;

use crate::forecast::{Cause, Disruption, Nodes};
use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for (one, port) in arriving(forecast) {
        for node in one.new_nodes() {
            let mut taken = input.facts.ports.get(&node).into_iter().flatten();
            let Some(owner) = taken.find(|other| other.port == port.to_string()) else { continue };
            let statement =
                format!("it cannot start on {node}, because {} has the port {port}", owner.program);
            let help = "choose another node, or give one of the two another port first";
            verdict.refusals.push(Finding::of_service(&one.service, statement, help));
        }
    }
}

/// The nodes whose ports the collector has to read.
pub(crate) fn nodes(forecast: &Forecast) -> Nodes {
    arriving(forecast).flat_map(|(one, _)| one.new_nodes()).collect()
}

fn arriving(forecast: &Forecast) -> impl Iterator<Item = (&Disruption, Port<'_>)> {
    let following = forecast.disruptions.iter().filter(|one| one.cause == Cause::Data);
    let ports =
        following.flat_map(|one| one.next.iter().flat_map(|next| next.ports()).map(move |port| (one, port)));
    ports.filter(|(_, port)| port.on_host && port.is_fixed())
}
