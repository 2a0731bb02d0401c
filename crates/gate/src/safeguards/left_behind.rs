//! Safeguard: a plan that drains, removes, replaces or switches off a node names the volumes that stay on it.

use skep_volumes::left_behind;

use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    let Some(catalog) = &input.facts.catalog else { return };
    let departures = forecast.departures();
    // The advice must not send a volume to another node that leaves too.
    let leaving: Vec<_> = departures.keys().cloned().collect();
    for (node, departure) in departures {
        let warnings = left_behind::warnings(catalog, &leaving, departure);
        verdict.warnings.extend(warnings.into_iter().filter(|warning| warning.nodes.contains(&node)));
    }
}
