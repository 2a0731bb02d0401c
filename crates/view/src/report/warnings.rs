//! The warnings of a plan: those of one kind as one, and the worst last.

use skep_base::words::list;
use skep_inventory::yaml::joined;
use skep_plan::cluster::{Cause, Finding};
use skep_plan::rules::grouped;

use super::errors::{Level, commands, findings, with_nodes};
use super::surface::{Surface, Tone};
use super::text::clean;
use crate::wrap::wrapped;

/// How many different helps one warning shows.
const HELPS: usize = 2;

/// One block for each kind. With `-v`, each warning keeps its own.
pub(super) fn blocks(warnings: &[Finding], surface: &Surface) -> Vec<String> {
    let mut warnings = warnings.to_vec();
    warnings.sort_by_key(|warning| warning.cause);
    if surface.verbose {
        return findings(Level::Warning, &warnings, surface);
    }
    let mut notes = Vec::from_iter(standing_conditions(&warnings));
    notes.extend(warnings.extract_if(.., |it| it.cause == Cause::MoreLater).map(|it| it.message));
    warnings.retain(|warning| !matches!(warning.cause, Cause::Style | Cause::Standing(_)));
    let statements = groups(warnings, statement).into_iter().map(|same| with_all_subjects(&same)).collect();
    let kinds = Vec::from_iter(groups(statements, kind).iter().map(|same| as_list(same, surface)));
    notes.iter().map(|text| note(text, surface)).chain(findings(Level::Warning, &kinds, surface)).collect()
}

/// One line for all lasting conditions.
fn standing_conditions(warnings: &[Finding]) -> Option<String> {
    let conditions = grouped(warnings.iter().filter_map(|warning| match warning.cause {
        Cause::Standing(condition) => Some((condition, warning.nodes.clone())),
        _ => None,
    }));
    if conditions.is_empty() {
        return None;
    }
    let summaries =
        Vec::from_iter(conditions.iter().map(|(condition, nodes)| condition.summary(&nodes.concat())));
    Some(format!("{}; see `skep audit`", summaries.join("; ")))
}

fn note(text: &str, surface: &Surface) -> String {
    let lines = wrapped(&clean(text), surface.width.map(|width| width.saturating_sub("note: ".len())));
    format!("{} {}", surface.paint(Tone::Dim, "note:"), commands(&lines.join("\n      "), surface))
}

/// The findings with the same key, in the order of the first ones.
fn groups(findings: Vec<Finding>, key: fn(&Finding) -> Option<String>) -> Vec<Vec<Finding>> {
    let each = findings.into_iter().map(|finding| vec![finding]);
    joined(each, |same: &Vec<Finding>| key(&same[0]), |same, more| same.extend(more))
}

fn statement(finding: &Finding) -> Option<String> {
    let statement = finding.service.as_ref().map_or(&finding.message, |subject| &subject.statement);
    Some(format!("{statement}\n{}", finding.help()))
}

/// Warnings are of one kind if they have the same risk, or the same help.
fn kind(finding: &Finding) -> Option<String> {
    match finding.cause {
        Cause::Data(risk) => Some(format!("{risk:?}")),
        _ => Some(finding.help()).filter(|help| !help.is_empty()),
    }
}

fn with_all_subjects(same: &[Finding]) -> Finding {
    let mut all = same[0].clone().about(distinct(same.iter().flat_map(|one| one.nodes.clone())));
    if let Some(first) = &all.service
        && same.iter().any(|one| one.message != all.message)
    {
        let subjects = distinct(same.iter().flat_map(|one| &one.service).map(|subject| &subject.name));
        all.message = format!("{}: {}", list(&subjects), first.statement);
    }
    all
}

fn as_list(same: &[Finding], surface: &Surface) -> Finding {
    if let [only] = same {
        return only.clone();
    }
    let messages = Vec::from_iter(same.iter().map(|one| with_nodes(one, surface)));
    let mut helps = distinct(same.iter().map(Finding::help));
    if helps.len() > HELPS {
        helps = vec![format!("for the first, {}", helps[0]), "`-v` shows the help for each".to_owned()];
    }
    Finding::new(&[], messages.join("\nalso: "), helps.join("\n"))
}

fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in items {
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}

#[cfg(test)]
mod tests {
    use skep_plan::cluster::{DataRisk, Standing};

    use super::*;

    fn of_three_stacks() -> Vec<Finding> {
        let mut warnings = vec![Finding::warning("one manager").standing(Standing::OneManager)];
        for stack in ["a", "b", "c"] {
            let service = format!("{stack}_db");
            warnings.extend([
                Finding::of_service(&service, format!("`{stack}_rows` stays"), format!("pin {service}"))
                    .risking(DataRisk::MayMove),
                Finding::of_service(&service, "no fixed version", "name one").caused_by(Cause::Style),
                Finding::of_subject(&format!("{stack}.yml:3"), "`ipc` has no effect", ""),
                Finding::warning_of(&stack.into(), "no IP_VS", "boot").standing(Standing::NoVirtualIps),
            ]);
        }
        warnings
    }

    #[test]
    fn each_kind_is_one_warning_and_data_come_last() {
        let wanted = [
            "note: the swarm has only 1 manager; the kernel of a, b and c lacks CONFIG_IP_VS; see `skep audit`",
            "warning: a.yml:3, b.yml:3 and c.yml:3: `ipc` has no effect",
            "warning: a_db: `a_rows` stays\n  also: b_db: `b_rows` stays\n  also: c_db: `c_rows` stays\n  \
             help: for the first, pin a_db\n        `-v` shows the help for each",
        ];
        assert_eq!(blocks(&of_three_stacks(), &Surface::PLAIN), wanted);
    }

    #[test]
    fn verbose_keeps_each_warning() {
        assert_eq!(blocks(&of_three_stacks(), &Surface { verbose: true, ..Surface::PLAIN }).len(), 13);
    }

    #[test]
    fn a_plan_that_is_not_complete_is_no_reason_for_a_warning() {
        let later = Finding::new(&[], "more follows", "wait").caused_by(Cause::MoreLater);
        assert_eq!(blocks(&[later], &Surface::PLAIN), ["note: more follows"]);
    }
}
