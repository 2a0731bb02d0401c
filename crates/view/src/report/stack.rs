//! Stacks as text: what a deployment changes, and the progress of each service.

use std::collections::BTreeMap;

use console::measure_text_width;
use skep_agent::resource::Progress;
use skep_base::words::{count, list};
use skep_docker::IMAGE;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::volumes::rights;
use skep_stack::compare::Change;
use skep_stack::health::Condition;
use skep_stack::image::Image;
use skep_stack::jobs::NEXT_RUN;
use skep_stack::on_purpose::STATE;
use skep_stack::plan::{ServiceAction, ServicePlan, StackPlan};
use skep_stack::plugins::Plugin;
use skep_stack::removals::{Removal, RemovalKind};
use skep_stack::taken_back::{BACKED_UP, WAY_BACK};

use skep_stack::sync::services::{DELETED, WRITTEN};

use super::diff;
use super::excerpts::excerpts;
use super::surface::{Surface, Tone};
use super::text::{clean, duration, pad};
use crate::wrap::wrapped;

/// Digits of an image's digest that are shown.
const DIGITS: usize = 12;

/// The name in a plan that is about the services of several stacks, or of none.
const ANY_STACK: &str = "*";

/// What changes in a stack, below its name. `open` is what skep checks again after the earlier parts of the plan.
pub(super) fn lines<'f>(
    plan: &StackPlan,
    open: impl Iterator<Item = &'f Finding>,
    surface: &Surface,
) -> Vec<String> {
    let mut lines = new_parts(plan, surface);
    let changed = plan.services.iter().filter(|service| service.fate != ServiceAction::Unchanged);
    lines.extend(changed.flat_map(|service| service_lines(plan, service, surface)));
    lines.extend(project_lines(plan, surface));
    lines.extend(plan.removals.iter().map(|removal| removal_line(removal, surface)));
    for health in &plan.unsettled {
        let verb = match health.condition {
            Condition::Stopped if plan.project.is_some() => "start ",
            Condition::Stopped => "resume",
            _ => "await ",
        };
        let what = format!("service {}, {}", clean(&health.service), clean(&health.summary()));
        lines.push(item(Tone::Warn, verb, &what, surface));
    }
    for finding in open {
        lines.push(item(
            Tone::Warn,
            "check ",
            &format!("after the steps above; now: {}", finding.message),
            surface,
        ));
    }
    if !lines.is_empty() {
        let heading = match &plan.project {
            Some(project) => format!("stack {}, with Compose on {}", plan.stack, project.node),
            None if plan.stack == ANY_STACK => "services".to_owned(),
            None => format!("stack {}", plan.stack),
        };
        lines.insert(0, surface.paint(Tone::Strong, &clean(&heading)));
    }
    lines
}

/// Whether there is nothing to change, and nothing to wait for.
pub(super) fn is_idle(plan: &StackPlan) -> bool {
    plan.is_empty() && plan.unsettled.is_empty()
}

/// The networks, files, folders, images and plugins that a deployment adds.
fn new_parts(plan: &StackPlan, surface: &Surface) -> Vec<String> {
    let made = |what: String| item(Tone::Good, "create", &what, surface);
    let mut lines: Vec<_> = plan.networks.iter().map(|name| made(format!("network {name}"))).collect();
    for file in &plan.files {
        lines.push(match file.kind.as_str() {
            WRITTEN => item(Tone::Good, "write ", &file.name, surface),
            DELETED => item(Tone::Bad, "delete", &file.name, surface),
            kind => made(format!("{kind} {}", file.name)),
        });
        let diff = file.text.iter().filter(|text| text.before.is_some() || surface.verbose);
        let diff = diff.flat_map(|text| diff::lines(text, &file.name, &[], surface));
        lines.extend(diff.map(|line| format!("      {line}")));
    }
    for folder in &plan.folders {
        lines.push(made(format!("folder {} on {}", folder.path.display(), folder.node)));
    }
    for label in &plan.labels {
        lines.push(item(
            Tone::Good,
            "label ",
            &format!(
                "{} as the node of the volume {}, so that its services run only there",
                label.node, label.volume
            ),
            surface,
        ));
    }
    for new in &plan.images {
        let what =
            format!("image {} on {}, {}", Image::read(&new.image).short(), list(&new.nodes), way(new.shared));
        lines.push(item(Tone::Good, "pull  ", &what, surface));
    }
    for plugin in &plan.plugins {
        let (verb, why) = match Plugin::is_managed(&plugin.name) {
            true => ("add   ", format!("which may use: {}", rights(&plugin.rights))),
            false => ("use   ", "once, so that the swarm knows it".to_owned()),
        };
        let what = format!("plugin {} on {}, {why}", plugin.name, list(&plugin.nodes));
        lines.push(item(Tone::Good, verb, &what, surface));
    }
    lines
}

fn removal_line(Removal { kind, name, .. }: &Removal, surface: &Surface) -> String {
    let what = match kind {
        RemovalKind::Network => format!("network {name}"),
        RemovalKind::Config => format!("config {name}"),
        RemovalKind::Secret => format!("secret {name}"),
        RemovalKind::Image => format!("old versions of image {name}, which no rollback needs"),
    };
    item(Tone::Bad, "remove", &what, surface)
}

/// A line of a plan.
fn item(tone: Tone, verb: &str, what: &str, surface: &Surface) -> String {
    const INDENT: &str = "\n          ";
    let room = surface.width.map(|width| width.saturating_sub(INDENT.len() - 1));
    format!("  {}  {}", surface.paint(tone, verb), wrapped(&clean(what), room).join(INDENT))
}

/// What happens to a Compose project apart from its services.
fn project_lines(plan: &StackPlan, surface: &Surface) -> Vec<String> {
    let Some(project) = &plan.project else { return Vec::new() };
    let leave = |node| {
        item(
            Tone::Bad,
            "remove",
            &format!("its containers on {node}; a copy of its data stays there"),
            surface,
        )
    };
    let mut lines = Vec::from_iter(project.leaves.iter().map(leave));
    if !project.new_storage.is_empty() && plan.problems.is_empty() {
        lines.push(item(
            Tone::Good,
            "create",
            &format!("{}, empty", list(&Vec::from_iter(&project.new_storage))),
            surface,
        ));
    }
    let starts_nothing = plan.unsettled.is_empty();
    if project.changes_files
        && starts_nothing
        && plan.services.iter().all(|service| service.fate == ServiceAction::Unchanged)
    {
        lines.push(item(Tone::Accent, "place ", "its files; its containers keep running", surface));
    }
    lines
}

/// What happens to the containers of a service of a project. None if none stops.
fn about_containers(plan: &StackPlan, service: &ServicePlan) -> Option<String> {
    let names = clean(&list(plan.project.as_ref()?.containers.get(&service.name)?));
    Some(match service.fate {
        ServiceAction::Removed => format!(", with {names}"),
        _ if service.changes.is_empty() => format!(", which restarts {names}"),
        _ => format!(", which recreates {names}"),
    })
}

fn service_lines(plan: &StackPlan, service: &ServicePlan, surface: &Surface) -> Vec<String> {
    let names_its_effect =
        service.changes.iter().any(|change| [NEXT_RUN, STATE].contains(&change.key.as_str()));
    let (tone, what, more) = match service.fate {
        ServiceAction::Unchanged => (Tone::Dim, "keep  ", ""),
        ServiceAction::Created => (Tone::Good, "create", ""),
        ServiceAction::Updated if names_its_effect => (Tone::Accent, "change", ""),
        ServiceAction::Updated if service.restarts => (Tone::Warn, "change", ", which restarts its tasks"),
        ServiceAction::Updated => (Tone::Accent, "change", ", its tasks keep running"),
        ServiceAction::Replaced => (Tone::Bad, "change", ", which removes it and creates it again"),
        ServiceAction::Removed => (Tone::Bad, "remove", ""),
        ServiceAction::Left => (Tone::Dim, "keep  ", ", which is not in the files; `--prune` removes it"),
    };
    let more = about_containers(plan, service).unwrap_or_else(|| more.to_owned());
    let mut lines = vec![item(tone, what, &format!("service {}{more}", service.name), surface)];
    let has_image = service.changes.iter().any(|change| change.key == "image");
    let repeats_image =
        |change: &Change| has_image && change.key.strip_prefix("deploy.labels.") == Some(IMAGE);
    let changes = || service.changes.iter().filter(|change| !repeats_image(change));
    let keys = changes().map(|change| measure_text_width(&clean(&change.key)));
    let width = keys.max().unwrap_or_default().min(40);
    lines.extend(changes().map(|change| change_line(change, width, surface)));
    lines
}

/// A key with its values: on one line, or the values below each other, or all of them below the key.
fn change_line(change: &Change, width: usize, surface: &Surface) -> String {
    const INDENT: &str = "            ";
    let key = clean(&change.key);
    let values = values(change, surface);
    let arrow = if surface.unicode { "→ " } else { "-> " };
    let stacked_at = |column: usize| {
        let margin = " ".repeat(column - measure_text_width(arrow));
        values.join(&format!("\n{margin}{arrow}"))
    };
    let start = format!("{INDENT}{}  ", pad(&key, width));
    for text in [values.join(&format!(" {arrow}")), stacked_at(measure_text_width(&start))] {
        let lines = format!("{start}{text}").trim_end().to_owned();
        let widest = lines.lines().map(measure_text_width).max().unwrap_or_default();
        if surface.width.is_none_or(|room| widest <= room) {
            return lines;
        }
    }
    format!("{INDENT}{key}\n{INDENT}   {}", stacked_at(INDENT.len() + 3))
}

/// The value before and the one after a change, as far as it has them.
fn values(change: &Change, surface: &Surface) -> Vec<String> {
    let value = |tone, sign: &str, text: &str| surface.paint(tone, &format!("{sign}{}", short(&clean(text))));
    match (&change.before, &change.after) {
        (Some(before), Some(after)) => {
            let [before, after] = excerpts(before, after, surface);
            vec![value(Tone::Bad, "", &before), value(Tone::Good, "", &after)]
        }
        (None, Some(after)) if change.key == WAY_BACK => vec![clean(after)],
        (None, Some(after)) if [NEXT_RUN, BACKED_UP].contains(&change.key.as_str()) => {
            vec![value(Tone::Good, "", after)]
        }
        (None, Some(after)) => vec![value(Tone::Good, "+ ", after)],
        (Some(before), None) => vec![value(Tone::Bad, "- ", before)],
        (None, None) => Vec::new(),
    }
}

/// The text with a shortened image digest.
fn short(text: &str) -> String {
    let of_local_name =
        || Some(text.len() - Image::read(text).exact_digest()?.strip_prefix("sha256:")?.len());
    match text.find("@sha256:").map(|at| at + "@sha256:".len()).or_else(of_local_name) {
        Some(at) if text.len() > at + DIGITS => {
            let end = at + DIGITS;
            let rest = text[end..].trim_start_matches(|c: char| c.is_ascii_hexdigit());
            format!("{}…{rest}", &text[..end])
        }
        _ => text.to_owned(),
    }
}

/// The line that sums up the plan of one stack.
pub(super) fn verdict(plan: &StackPlan) -> String {
    let stack = clean(&plan.stack);
    let is_named = stack != ANY_STACK;
    if !plan.problems.is_empty() {
        let what =
            if is_named { format!("{stack} cannot be deployed") } else { "Nothing is done".to_owned() };
        return format!("{what} until these errors are fixed.");
    }
    if !is_named {
        return format!("Plan: {}.", counts(&[plan]));
    }
    if !is_idle(plan) {
        return format!("Plan for {stack}: {}.", counts(&[plan]));
    }
    if has_own_versions(plan) {
        return format!("{stack} stays as it is, but not all of its files are as yours.");
    }
    if keeps_images(plan) {
        return format!("{stack} stays as it is, without the image that was taken back.");
    }
    // The plan of `skep serve` has only the services that a commit changes.
    match plan.services.iter().filter(|service| service.fate == ServiceAction::Unchanged).count() {
        0 => format!("{stack} needs no change."),
        kept => format!("{stack} matches its files: {}.", count(kept, "service")),
    }
}

/// Whether a node keeps its own version of one of the user's files.
pub(super) fn has_own_versions(plan: &StackPlan) -> bool {
    plan.warnings.iter().any(|warning| warning.cause == skep_plan::cluster::Cause::OwnVersion)
}

/// Whether a service does not get the image that its file names, because of a rollback.
pub(super) fn keeps_images(plan: &StackPlan) -> bool {
    plan.warnings.iter().any(|warning| warning.cause == skep_plan::cluster::Cause::TakenBack)
}

/// `2 services to create and 1 unchanged`.
pub(super) fn counts(plans: &[&StackPlan]) -> String {
    let number =
        |fate| plans.iter().flat_map(|plan| &plan.services).filter(|service| service.fate == fate).count();
    let unsettled = plans.iter().map(|plan| plan.unsettled.len()).sum();
    let all = [
        (number(ServiceAction::Created), "to create"),
        (number(ServiceAction::Updated) + number(ServiceAction::Replaced), "to change"),
        (number(ServiceAction::Removed), "to remove"),
        (unsettled, "to wait for"),
        (number(ServiceAction::Unchanged).saturating_sub(unsettled), "unchanged"),
    ];
    let mut told: Vec<String> = Vec::new();
    for (number, what) in all.into_iter().filter(|(number, _)| *number > 0) {
        // Only the first number has a unit.
        let number = if told.is_empty() { count(number, "service") } else { number.to_string() };
        told.push(format!("{number} {what}"));
    }
    if told.is_empty() { "no service changes".to_owned() } else { list(&told) }
}

/// The progress of a service, for a log.
pub(super) fn progress(progress: &Progress) -> String {
    let Progress { text, done, total } = progress;
    clean(&format!("{done}/{total} running{}{text}", if text.is_empty() { "" } else { ", " }))
}

fn way(shared: bool) -> &'static str {
    if shared { "from this computer" } else { "from its registry" }
}

/// An image that a node has got.
pub(super) fn image_done(node: &NodeName, image: &str, shared: bool, ms: u64, surface: &Surface) -> String {
    done(&node.0, &format!("pulled {} {}", Image::read(image).short(), way(shared)), ms, surface)
}

/// A service that runs.
pub(super) fn done(service: &str, how: &str, ms: u64, surface: &Surface) -> String {
    let sign = surface.paint(Tone::Good, surface.symbols().done);
    let took = surface.paint(Tone::Dim, &duration(ms));
    format!("{sign} {}  {}  {took}", surface.paint(Tone::Strong, &clean(service)), clean(how))
}

/// A service that failed, with the last lines that its task printed.
pub(super) fn failed(service: &str, cause: &str, log: &[String], surface: &Surface) -> String {
    let sign = surface.paint(Tone::Bad, surface.symbols().failed);
    let mut lines =
        vec![format!("{sign} {}  {}", surface.paint(Tone::Strong, &clean(service)), clean(cause))];
    lines.extend(log.iter().map(|line| surface.paint(Tone::Dim, &format!("    | {}", clean(line)))));
    lines.join("\n")
}

/// A line for each service with its first addresses.
pub(super) fn addresses(services: &BTreeMap<String, Vec<String>>, surface: &Surface) -> String {
    const SHOWN: usize = 6;
    let width = services.keys().map(String::len).max().unwrap_or_default();
    let line = |(service, all): (&String, &Vec<String>)| {
        let more = if all.len() > SHOWN { format!(" and {} more", all.len() - SHOWN) } else { String::new() };
        let first = clean(&all[..all.len().min(SHOWN)].join(", "));
        format!("  {}  {}{more}", pad(&clean(service), width), surface.paint(Tone::Accent, &first))
    };
    services.iter().map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use skep_agent::resource::TextChange;
    use skep_stack::plan::{Folder, NewFile};

    use super::*;
    use crate::report::plan::PlanText;

    fn text(plan: &StackPlan) -> String {
        PlanText::of(plan.clone()).whole(&Default::default(), &Surface::PLAIN)
    }

    fn service(
        name: &str,
        fate: ServiceAction,
        restarts: bool,
        changes: &[(&str, Option<&str>, Option<&str>)],
    ) -> ServicePlan {
        let change = |(key, before, after): &(&str, Option<&str>, Option<&str>)| Change {
            key: (*key).to_owned(),
            before: before.map(str::to_owned),
            after: after.map(str::to_owned),
        };
        ServicePlan { name: name.to_owned(), fate, restarts, changes: changes.iter().map(change).collect() }
    }

    #[test]
    fn values_move_below_each_other_and_then_below_their_key() {
        let change =
            Change { key: "image".to_owned(), before: Some("app:1.0".into()), after: Some("app:2.0".into()) };
        let on = |width| change_line(&change, 12, &Surface { width: Some(width), ..Surface::PLAIN });
        assert_eq!(on(43), "            image         app:1.0 → app:2.0");
        assert_eq!(on(42), "            image         app:1.0\n                        → app:2.0");
        assert_eq!(on(32), "            image\n               app:1.0\n             → app:2.0");
    }

    #[test]
    fn a_stack_that_keeps_an_image_does_not_match_its_files() {
        let kept = Finding::warning("it keeps its image").caused_by(skep_plan::cluster::Cause::TakenBack);
        let plan = StackPlan { warnings: vec![kept], ..StackPlan::of("web") };
        assert_eq!(verdict(&plan), "web stays as it is, without the image that was taken back.");
    }

    #[test]
    fn a_plan_shows_what_changes_and_what_restarts() {
        let digest = |digit: &str| format!("nginx:1@sha256:{}", digit.repeat(64));
        let (before, after) = (digest("a"), digest("b"));
        let plan = StackPlan {
            project: None,
            interruptions: Vec::new(),
            images: vec![skep_stack::plan::NewImage {
                image: format!("nginx:1@sha256:{}", "4c".repeat(32)),
                nodes: vec!["n1".into(), "n2".into()],
                shared: true,
            }],
            labels: Vec::new(),
            removals: Vec::new(),
            unsettled: Vec::new(),
            stack: "web".to_owned(),
            networks: vec!["web_default".to_owned()],
            files: vec![NewFile {
                kind: "config".to_owned(),
                name: "web_conf-abcdefgh".to_owned(),
                text: Some(TextChange {
                    path: "web_conf".into(),
                    before: Some("a\nb\n".into()),
                    after: Some("a\nc\n".into()),
                }),
            }],
            folders: vec![Folder { node: "n1".into(), path: "/srv/x".into() }],
            plugins: vec![
                Plugin {
                    name: "vieux/sshfs".into(),
                    nodes: vec!["n1".into(), "n2".into()],
                    rights: serde_json::json!([{"Name": "network", "Value": ["host"]}]),
                },
                Plugin { name: "netshare".into(), nodes: vec!["n3".into()], rights: serde_json::Value::Null },
            ],
            services: vec![
                service(
                    "web_api",
                    ServiceAction::Updated,
                    true,
                    &[("image", Some(&before), Some(&after)), ("environment.TZ", None, Some("UTC"))],
                ),
                service(
                    "web_front",
                    ServiceAction::Updated,
                    false,
                    &[("deploy.replicas", Some("4"), Some("1"))],
                ),
                service("web_db", ServiceAction::Unchanged, false, &[]),
                service("web_old", ServiceAction::Left, false, &[]),
                service("web_new", ServiceAction::Created, false, &[]),
            ],
            warnings: vec![Finding::new(&[], "web_new runs `x`", "name a version")],
            problems: vec![],
        };
        insta::assert_snapshot!(text(&plan));
        let calm = StackPlan {
            networks: vec![],
            files: vec![],
            folders: vec![],
            plugins: vec![],
            images: vec![],
            services: plan.services[2..3].to_vec(),
            warnings: vec![],
            ..plan
        };
        assert_eq!(text(&calm), "web matches its files: 1 service.");
    }

    #[test]
    fn a_failure_shows_the_last_lines() {
        let told =
            failed("web_api", "non-zero exit (3)", &["no\u{1b}[2J such file".to_owned()], &Surface::PLAIN);
        assert_eq!(told, "✘ web_api  non-zero exit (3)\n    | no such file");
    }
}
