//! Merges verdicts for people: equal verdicts about several nodes become one finding.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use skep_audit::Report;
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Evidence, Finding, Severity};

/// The same result of a check for one or more nodes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Grouped<'a> {
    /// The check's ID.
    pub(super) check: &'a str,
    /// How bad it is.
    pub(super) severity: Severity,
    /// What was found and why.
    pub(super) message: &'a str,
    /// The nodes. Empty if the finding is about the cluster as a whole.
    pub(super) nodes: Vec<NodeName>,
    /// What was read.
    pub(super) evidence: Vec<Detail<'a, Evidence>>,
    /// What fixes the problem.
    pub(super) remedy: Vec<Detail<'a, String>>,
}

impl Grouped<'_> {
    /// Its nodes, or one `None` for the cluster as a whole.
    pub(super) fn subjects(&self) -> impl Iterator<Item = Option<&NodeName>> {
        self.nodes.iter().map(Some).chain(self.nodes.is_empty().then_some(None))
    }
}

/// Evidence or fixes for some nodes of a finding.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Detail<'a, T> {
    /// The nodes. Empty if the items are for all nodes of the finding.
    pub(super) nodes: Vec<NodeName>,
    /// The evidence or the fixes.
    pub(super) items: &'a [T],
}

/// Merges verdicts. The findings are in the order of their first verdicts.
pub(super) fn merged(verdicts: &[Finding]) -> Vec<Grouped<'_>> {
    let mut places = HashMap::new();
    let mut findings: Vec<Grouped<'_>> = Vec::new();
    for verdict in verdicts {
        let Finding { check, severity, message, nodes, evidence, remedy, .. } = verdict;
        let place = *places.entry((check, severity, message, nodes.is_empty())).or_insert(findings.len());
        if place == findings.len() {
            let (nodes, evidence, remedy) = Default::default();
            findings.push(Grouped { check, severity: *severity, message, nodes, evidence, remedy });
        }
        let finding = &mut findings[place];
        add_nodes(&mut finding.nodes, nodes);
        add(&mut finding.evidence, nodes, evidence);
        add(&mut finding.remedy, nodes, remedy);
    }
    for finding in &mut findings {
        shorten(&mut finding.evidence, &finding.nodes);
        shorten(&mut finding.remedy, &finding.nodes);
    }
    findings
}

/// Leaves out the names if all nodes have the same details.
fn shorten<T>(details: &mut [Detail<'_, T>], all: &[NodeName]) {
    if let [only] = details
        && only.nodes == all
    {
        only.nodes.clear();
    }
}

fn add<'a, T: PartialEq>(said: &mut Vec<Detail<'a, T>>, nodes: &[NodeName], items: &'a [T]) {
    if items.is_empty() {
        return;
    }
    match said.iter_mut().find(|known| known.items == items) {
        Some(known) => add_nodes(&mut known.nodes, nodes),
        None => said.push(Detail { nodes: nodes.to_vec(), items }),
    }
}

fn add_nodes(known: &mut Vec<NodeName>, nodes: &[NodeName]) {
    for node in nodes {
        if !known.contains(node) {
            known.push(node.clone());
        }
    }
}

/// A report in numbers.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Counts {
    /// Findings by severity, without severities that have none.
    pub(super) findings: BTreeMap<Severity, usize>,
    /// Nodes with a finding that is worse than a note.
    pub(super) nodes: usize,
    /// Checks that found nothing worse than a note.
    pub(super) well: usize,
}

/// Counts the findings, nodes and checks of a report.
pub(super) fn counts(report: &Report) -> Counts {
    let mut findings = BTreeMap::new();
    for finding in merged(&report.verdicts) {
        *findings.entry(finding.severity).or_default() += 1;
    }
    let bad = report.verdicts.iter().filter(|verdict| verdict.severity < Severity::Note);
    let nodes: BTreeSet<_> = bad.clone().flat_map(|verdict| &verdict.nodes).collect();
    let bad: BTreeSet<_> = bad.map(|verdict| &verdict.check).collect();
    let all: BTreeSet<_> = report.verdicts.iter().map(|verdict| &verdict.check).collect();
    Counts { findings, nodes: nodes.len(), well: all.len() - bad.len() }
}

#[cfg(test)]
mod tests {
    use skep_plan::cluster::Finding;

    use super::*;

    fn verdict(nodes: &[&str], judgement: Finding) -> Finding {
        Finding {
            check: "clock".to_owned(),
            ..judgement.about(nodes.iter().map(|node| NodeName::from(*node)))
        }
    }

    fn told(verdicts: &[Finding]) -> Vec<String> {
        let names = |nodes: &[NodeName]| nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join("+");
        let evidence = |finding: &Grouped<'_>| {
            let said =
                finding.evidence.iter().map(|said| format!("{}:{}", names(&said.nodes), said.items[0].text));
            said.collect::<Vec<_>>().join(" ")
        };
        merged(verdicts)
            .iter()
            .map(|finding| format!("{} {} ({})", names(&finding.nodes), finding.message, evidence(finding)))
            .collect()
    }

    #[test]
    fn what_nodes_share_is_one_finding_and_what_they_do_not_stays_apart() {
        let off = |text: &str| Finding::error("is off").seen("clock", text);
        let table: &[(&[Finding], &[&str])] = &[
            (&[], &[]),
            (&[verdict(&["n1"], off("4 s"))], &["n1 is off (:4 s)"]),
            (&[verdict(&["n1"], off("4 s")), verdict(&["n2"], off("4 s"))], &["n1+n2 is off (:4 s)"]),
            (
                &[verdict(&["n1"], off("4 s")), verdict(&["n2"], off("5 s"))],
                &["n1+n2 is off (n1:4 s n2:5 s)"],
            ),
            (
                &[verdict(&["n1"], off("4 s")), verdict(&["n2"], Finding::warning("is off"))],
                &["n1 is off (:4 s)", "n2 is off ()"],
            ),
            (
                &[verdict(&["n1"], off("4 s")), verdict(&["n2"], Finding::error("is off"))],
                &["n1+n2 is off (n1:4 s)"],
            ),
            (
                &[verdict(&[], off("4 s")), verdict(&["n2"], off("4 s"))],
                &[" is off (:4 s)", "n2 is off (:4 s)"],
            ),
            (&[verdict(&["n1", "n2"], off("4 s"))], &["n1+n2 is off (:4 s)"]),
        ];
        for (verdicts, wanted) in table {
            assert_eq!(told(verdicts), *wanted);
        }
    }

    #[test]
    fn a_check_is_well_where_it_found_nothing_worse_than_a_note() {
        let report = Report::read(include_str!("../../../../../tests/fixtures/audit/v1.json")).unwrap();
        let Counts { findings, nodes, well } = counts(&report);
        assert_eq!(findings[&Severity::Error], 4);
        assert_eq!((nodes, well), (4, 14));
    }
}
