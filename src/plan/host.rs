//! Compares what each host has with what it should have.

use super::Plan;
use super::draft::Draft;
use super::templates::{TemplateError, Texts};
use super::{desire, placed, shares, storage, unmounted};
use crate::cluster::{Finding, Host, View};
use crate::inventory::model::Node;
use crate::plan::{Action, Origin, PhaseName};
use crate::resource::{Change, Observed, Problem, Resource, directory};
use crate::rules::clocks;
use crate::rules::nfs;

/// Adds the steps of all hosts, and what stands against these steps.
pub(super) fn compare_all(view: &View<'_>, draft: &mut Draft) {
    for (node, host) in view.seen() {
        for (phase, step) in shares::remove_old_mounts(view.inventory, node, host) {
            draft.phase(phase).push(step);
        }
        draft.phase(PhaseName::Files).extend(placed::removals(view.inventory, node, host));
        compare(node, host, view, draft);

        let Draft { phases, plan } = draft;
        let has_steps =
            |phase: PhaseName| phases.get(&phase).into_iter().flatten().any(|step| step.node == node.name);
        plan.refusals.extend(storage::refusal(node, host, has_steps));
        plan.refusals.extend(unmounted::refusals(view.inventory, node, host, has_steps));
        judge_shares(view, node, host, has_steps(PhaseName::Exports), plan);
    }
}

/// Plans one host: compares what it has with what it should have.
fn compare(node: &Node, host: &Host, view: &View<'_>, draft: &mut Draft) {
    let about = |(message, help): (String, String)| {
        Finding::of(&node.name, format!("{}: {message}", node.name), help)
    };
    let texts = Texts::new(&view.inventory.templates, node);
    let (resources, problem) = desire::resources(view.inventory, node, host, &view.choices, &texts);
    if let Some(Problem { message, help }) = problem {
        // With the present engine, a host can still do the other steps. Without any engine, it cannot.
        let findings = if host.facts.engine.is_installed() {
            &mut draft.plan.problems
        } else {
            &mut draft.plan.refusals
        };
        findings.push(about((message, help)));
    }
    // The clock is set before any download, because the checks of signatures and certificates depend on it.
    if let Some(change) = clocks::set_right(host, view) {
        let action = Action::Change(Change::Clock(change));
        draft.add(PhaseName::Packages, &node.name, action);
    }
    for (phase, resource) in resources {
        if matches!(&resource, Resource::Mount(mount) if shares::is_not_served(view, node, &mount.at)) {
            continue;
        }
        let change = match &resource {
            // The directory that was observed is on an old mount, which will be removed.
            Resource::Directory(desired)
                if shares::is_on_old_mount(view.inventory, node, host, &desired.path) =>
            {
                let absent = Observed::Directory(directory::Observed::Absent);
                let change = resource.diff(&absent).map_err(|problem| (problem.message, problem.help));
                change.map(|change| change.map(Action::Change))
            }
            _ => change(&resource, host),
        };
        match change {
            Ok(None) => {}
            Ok(Some(action)) => {
                if let Some(problem) = shares::cannot_be_mounted(view, node, &action) {
                    draft.plan.problems.push(about(problem));
                    continue;
                }
                draft.plan.origins.extend(origin(node, &action, &texts));
                draft.add(phase, &node.name, action);
            }
            Err(problem) => draft.plan.problems.push(about(problem)),
        }
    }
    for error in texts.errors() {
        refuse_template(node, &error, &mut draft.plan.refusals);
    }
}

/// The template lines of the text that a step writes.
fn origin(node: &Node, action: &Action, texts: &Texts<'_>) -> Option<Origin> {
    let change = action.describe().text?;
    let lines = texts.origin(&change.after?)?;
    Some(Origin { node: node.name.clone(), path: change.path, lines })
}

/// Refuses a template that cannot be used. One finding names all nodes that need the template.
fn refuse_template(node: &Node, error: &TemplateError, refusals: &mut Vec<Finding>) {
    let (message, help) = (error.message(), error.help().to_owned());
    match refusals.iter_mut().find(|refusal| refusal.message == message) {
        Some(refusal) if refusal.nodes.contains(&node.name) => {}
        Some(refusal) => refusal.nodes.push(node.name.clone()),
        None => refusals.push(Finding::of(&node.name, message, help)),
    }
}

/// The change that a resource needs on a host. Fails with a message and help if the change cannot be planned.
fn change(resource: &Resource, host: &Host) -> Result<Option<Action>, (String, String)> {
    let observed = match host.observed.get(&resource.key()) {
        Some(Ok(observed)) => observed,
        Some(Err(fault)) => {
            let help = fault.help.clone().unwrap_or_else(|| "run `skep plan` again".to_owned());
            return Err((fault.to_string(), help));
        }
        None => unreachable!("all keys that a plan may ask for were observed: {:?}", resource.key()),
    };
    let change = resource.diff(observed).map_err(|problem| (problem.message, problem.help))?;
    Ok(change.map(Action::Change))
}
fn judge_shares(view: &View<'_>, node: &Node, host: &Host, exports_change: bool, plan: &mut Plan) {
    let refused = match exports_change {
        true => shares::judge(view.inventory, node, host, nfs::not_exportable),
        false => Vec::new(),
    };
    let dangers = shares::judge(view.inventory, node, host, |subject| nfs::dangers(subject, exports_change));
    let named = |finding: &Finding| {
        Finding::of(&node.name, format!("{}: {}", node.name, finding.message), finding.help())
    };
    plan.warnings.extend(dangers.iter().filter(|danger| !refused.contains(danger)).map(named));
    plan.refusals.extend(refused.iter().map(named));
}
