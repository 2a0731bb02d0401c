//! Settings that only newer engines know. Older ones drop them without a word.

use skep_base::words::list;
use skep_docker::{Feature, Member, Spec};
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;

use crate::plan::Planned;
use crate::risks::Risk;

/// Without it, a service gets the whole volume in place of its own folder.
const SUBPATH: &str = "volume.subpath";

/// Removes what a manager would drop, because it would be a difference for ever. Adds the findings to the plan.
pub(super) fn fit(spec: &mut Spec, running: Option<&Spec>, nodes: &[Member], planned: &mut Planned) {
    for feature @ &Feature { key, engine: needed, .. } in Feature::ALL {
        let Some(reduced) = spec.without(feature) else { continue };
        let used = eligible(spec, nodes);
        let is_manager = |node: &Member| node.is_manager();
        let is_old = |node: &&Member| version(node).is_some_and(|version| version < needed);
        let old: Vec<_> =
            nodes.iter().filter(|node| is_manager(node) || used.contains(node)).filter(is_old).collect();
        if old.iter().any(|node| is_manager(node))
            && running.is_none_or(|running| running.without(feature).is_none())
        {
            *spec = reduced;
        }
        if !old.is_empty() {
            let mut names: Vec<_> = old.into_iter().map(Member::name).collect();
            names.sort_unstable();
            let statement = format!(
                "`{key}` needs engine {needed}, so it has no effect with the engine of {}",
                list(&names)
            );
            let help = "remove it, or get newer engines with `engine.source` in the inventory";
            let finding = Finding::of_service(spec.name(), statement, help);
            if key == SUBPATH {
                planned.risks.push(Risk::of(spec.name(), finding));
            } else {
                planned.shown.warnings.push(finding);
            }
        }
    }
}

fn version(node: &Member) -> Option<u32> {
    node.engine_version().split('.').next()?.parse().ok()
}
