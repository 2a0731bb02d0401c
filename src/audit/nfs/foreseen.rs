//! What a plan says about shares before it changes them. It uses the audit's rules, as far as they can be checked
//! before the change.

use super::super::{AuditedHost, Judgement, Severity};
use super::{access, containers, directories, file_systems, root};
use crate::cluster::{Finding, Host};
use crate::facts::Inspection;
use crate::inventory::model::{Inventory, Node};
use crate::plan::is_on_old_mount;

/// Problems of one node's shares that a plan can foresee.
#[derive(Debug, Default)]
pub(crate) struct Foreseen {
    /// Why its shares cannot be exported.
    pub(crate) refusals: Vec<Finding>,
    /// What will not work, or puts data in danger.
    pub(crate) warnings: Vec<Finding>,
}

/// Judges the shares of a node. `changes` says whether its exports are about to change. Only then does the result
/// include who may use them, so that not every plan repeats it.
pub(crate) fn foreseen(inventory: &Inventory, node: &Node, host: &Host, changes: bool) -> Foreseen {
    judged(inventory, node, host, |subject| {
        let mut warned = [root::judge(subject), containers::judge(subject)].concat();
        if !subject.is_server() {
            return Foreseen { refusals: Vec::new(), warnings: named(subject, warned, Severity::Error) };
        }
        let refused = [directories::misplaced(subject), file_systems::unfit(subject)].concat();
        match changes {
            true => warned.extend([directories::judge(subject), access::judge(subject)].concat()),
            false => warned.extend([refused.clone(), directories::moved(subject)].concat()),
        }
        // Reported only if the exports change, because the user may want these files to stay as they are.
        let others = if changes { directories::of_others(subject) } else { Vec::new() };
        let refusals = if changes { named(subject, refused, Severity::Error) } else { Vec::new() };
        let mut warnings = named(subject, warned, Severity::Error);
        warnings.retain(|warning| !refusals.contains(warning));
        warnings.extend(named(subject, others, Severity::Warning));
        Foreseen { refusals, warnings }
    })
}

/// Containers of a node that use an old mount of a share, or the directory below its mount point.
pub(crate) fn stale(inventory: &Inventory, node: &Node, host: &Host) -> Vec<Finding> {
    judged(inventory, node, host, |subject| {
        findings(subject, containers::judge(subject), Severity::Error).collect()
    })
}

/// Returns the default if the host's shares were not inspected.
fn judged<T: Default>(
    inventory: &Inventory,
    node: &Node,
    host: &Host,
    judge: impl FnOnce(&AuditedHost<'_>) -> T,
) -> T {
    let Some(nfs) = host.facts.shares.as_deref() else { return T::default() };
    let mut inspection = Inspection { nfs: nfs.clone(), ..Inspection::default() };
    // The plan removes old mounts first, so what was seen through them says nothing about a share at the same path.
    inspection.nfs.places.retain(|place| !is_on_old_mount(inventory, node, host, &place.path));
    judge(&AuditedHost { inventory, node, host, inspection: &inspection })
}

/// The findings, each with the name of the node: a plan lists those of all nodes together.
fn named(subject: &AuditedHost<'_>, judgements: Vec<Judgement>, least: Severity) -> Vec<Finding> {
    let name = &subject.node.name;
    let named = |finding: Finding| Finding { message: format!("{name}: {}", finding.message), ..finding };
    findings(subject, judgements, least).map(named).collect()
}

/// The judgements that are at least as severe as `least`.
fn findings(
    subject: &AuditedHost<'_>,
    judgements: Vec<Judgement>,
    least: Severity,
) -> impl Iterator<Item = Finding> {
    let verdicts = judgements.into_iter().map(|judgement| judgement.about([subject.node.name.clone()]));
    let bad = verdicts.filter(move |verdict| verdict.severity <= least);
    bad.map(|verdict| Finding {
        message: verdict.message,
        help: verdict.remedy.join("\n"),
        nodes: verdict.nodes,
    })
}
