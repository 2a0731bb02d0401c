//! Safeguard: a plan says what the other safeguards could not check.

use skep_base::words::list;
use skep_plan::cluster::Finding;

use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, _: &Forecast, verdict: &mut Verdict) {
    let facts = &input.facts;
    for (nodes, effect) in [
        (&facts.unread_files, "the tasks that stop there lose files in anonymous volumes"),
        (&facts.unread_paths, "new tasks find their bound paths there"),
    ] {
        if !nodes.is_empty() {
            let message = format!(
                "skep cannot read {}, so it cannot check whether {effect}",
                list(&Vec::from_iter(nodes))
            );
            verdict.warnings.push(Finding::warning(message).remedy("`skep status` shows why"));
        }
    }
    for (node, files) in &facts.files {
        for fault in &files.unread {
            let message = format!("this may delete files that skep cannot read on {node}, in {fault}");
            let help = format!("on {node}, `journalctl -k` shows errors of its disks");
            verdict.warnings.push(Finding::warning_of(node, message, help));
        }
    }
}
