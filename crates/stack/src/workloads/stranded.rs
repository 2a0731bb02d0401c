//! What a rescue cannot bring back, because it may run only on a lost node.

use skep_base::words::list;
use skep_docker::Member;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;
use skep_plan::rules::grouped;

use super::Workload;
use crate::pins;

/// One warning for each kind. A service that is only pinned to its data follows their copy.
pub fn stranded(all: &[Workload<'_>], members: &[Member], lost: &NodeName) -> Vec<Finding> {
    let is_stranded = |workload: &&Workload<'_>| match workload {
        Workload::Service(service) | Workload::Job(service) => {
            let places = eligible(&pins::unpinned(service.spec()), members);
            !places.is_empty() && places.iter().all(|member| member.name() == lost.0)
        }
        Workload::Project(_) | Workload::Share(_) => workload.home() == Some(lost),
    };
    let kinds =
        grouped(all.iter().filter(is_stranded).map(|workload| (kind_and_help(workload), workload.name())));
    let warning = |((kind, help), names): ((&str, &str), Vec<String>)| {
        Finding::warning(format!("these {kind} stay down with {lost}: {}", list(&names))).remedy(help)
    };
    kinds.into_iter().map(warning).collect()
}

fn kind_and_help(workload: &Workload<'_>) -> (&'static str, &'static str) {
    const CONSTRAINTS: &str = "let another node meet their constraints, or change those, and run `skep up`";
    match workload {
        Workload::Service(_) => ("services", CONSTRAINTS),
        Workload::Job(_) => ("jobs", CONSTRAINTS),
        Workload::Project(_) => ("Compose projects", "`skep node lost` gives them to another node"),
        Workload::Share(_) => {
            ("shares", "what uses them hangs; `skep node lost` lets another node serve them")
        }
    }
}
