//! Safeguard: a service that replaces containers starts on their node and with their files, and never runs beside them.

use std::path::Path;

use skep_agent::backup::folders::folder_name;
use skep_base::words::typed_word;
use skep_docker::{Container, ContainerMount, Service, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::image::Image;
use skep_stack::plan::advice;
use skep_stack::twins::{program, written};
use skep_stack::{pins, replaces};

use crate::Verdict;
use crate::deployment::{Deployment, Draft};
use crate::forecast::names;
use crate::switch::{Input, Replacing};

pub(super) fn judge(Draft { deployment, change, .. }: &Draft<'_>, verdict: &mut Verdict) {
    let Deployment { stack, options, facts, .. } = deployment;
    let input = Input { stack, swarm: &deployment.labelled(), engines: &facts.engines };
    for replacing in input.replacing(&change.planned.work) {
        match replacing {
            Replacing::Now(spec) => judge_switch(input, spec, verdict),
            Replacing::Done(spec, running) => {
                verdict.refusals.extend(restarted_containers(input, spec, running))
            }
        }
    }
    // Otherwise skep could not go back if the services do not start.
    let is_whole_and_watched = options.only.is_empty() && !options.detach;
    if !change.switch.containers.is_empty() && !is_whole_and_watched {
        verdict.refusals.push(advice(
            "the switch from containers needs the whole stack, and must see whether it runs",
            format!("run `skep stack deploy {}` without `--service` and `--detach`", typed_word(&stack.name)),
        ));
    }
}

fn judge_switch(input: Input<'_>, spec: &Spec, verdict: &mut Verdict) {
    let allowed = input.allowed(spec);
    for node in allowed.iter().filter(|node| !input.engines.contains_key(node)) {
        verdict.refusals.push(unread_node(spec, node));
    }
    let place = input.only_place(spec);
    for node in input.engines.keys() {
        for (container, _) in input.named(spec, node) {
            if place.as_ref() == Some(node) {
                compare_mounts(spec, container, verdict);
                verdict.warnings.extend(other_image(input, spec, node, container));
            } else if container.is_alive() {
                verdict.refusals.push(may_start_elsewhere(input, spec, node, container));
            }
        }
        if allowed.contains(node) {
            verdict.refusals.extend(unnamed_writer(input, spec, node));
        }
    }
}

fn unread_node(spec: &Spec, node: &NodeName) -> Finding {
    advice(
        format!("{} replaces containers, and skep cannot see whether they run on {node}", spec.name()),
        format!(
            "run `skep up` on your computer while {node} is on; if the containers are gone, remove the label `{}` from the file",
            replaces::LABEL
        ),
    )
}

/// Other files at the same path are a refusal. Files that the service does not mount at all are a warning.
fn compare_mounts(spec: &Spec, container: &Container, verdict: &mut Verdict) {
    let service = spec.name();
    let name = container.name();
    let is_same = |one: Option<&str>, other: Option<&str>| one.map(Path::new) == other.map(Path::new);
    for mount in container.mounts().filter(|mount| data_of(*mount).is_some()) {
        let source = mount.volume().or(mount.source());
        if spec.mounts().any(|own| is_same(own.source(), source)) {
            continue;
        }
        let files = source.unwrap_or_default();
        let in_its_place = spec.mounts().find(|own| is_same(Some(own.target()), mount.destination()));
        match in_its_place.and_then(|own| own.source()) {
            Some(other) => verdict.refusals.push(advice(
                format!("{service} would start on {other}, but the files of {name} are in {files}"),
                format!(
                    "mount {files} again; for a renamed stack, write its first name in `was`. If it does not replace that container, \
                     remove the label `{}`",
                    replaces::LABEL
                ),
            )),
            None => verdict.warnings.push(advice(
                format!("{service} does not get {files} of {name}"),
                "if it needs these files, add them to its `volumes`",
            )),
        }
    }
}

fn other_image(input: Input<'_>, spec: &Spec, node: &NodeName, container: &Container) -> Option<Finding> {
    input.has_other_image(spec, node, container).then(|| {
        advice(
            format!(
                "{} gets another image than {} has, and may convert its files for good",
                spec.name(),
                container.name()
            ),
            "to be able to go back, write the digest of the old image into the file, and update later",
        )
    })
}

fn may_start_elsewhere(input: Input<'_>, spec: &Spec, node: &NodeName, container: &Container) -> Finding {
    let name = container.name();
    let is_pinned_elsewhere = |volume: &String| {
        let labelled = names(pins::labelled(&input.swarm.members, volume));
        !labelled.is_empty() && !labelled.contains(node)
    };
    let help = match pins::of(spec).into_iter().find(is_pinned_elsewhere) {
        Some(volume) => format!(
            "another node has the real copy of {volume}. To keep that one, stop {name} and take the label `{}` out of the file; \
             to keep the container's copy, run `skep volume use {} {node}`",
            replaces::LABEL,
            typed_word(&volume)
        ),
        None if input.allowed(spec).iter().eq([node]) => {
            format!("`skep status` shows why {node} takes no tasks")
        }
        None => format!("write `node.labels.skep.node == {node}` into its `placement.constraints`"),
    };
    advice(format!("{} replaces {name} on {node}, so it must start there", spec.name()), help)
}

/// A container with the service's image and files runs, but no label names it: it has got another name since the import.
fn unnamed_writer(input: Input<'_>, spec: &Spec, node: &NodeName) -> Option<Finding> {
    let is_named =
        |container: &Container| input.specs().flat_map(replaces::of).any(|it| it.name == container.name());
    let has_its_program =
        |container: &Container| Image::read(container.image()).repository() == program(spec);
    let mut suspects =
        input.containers(node).filter(|it| it.is_alive() && !is_named(it) && has_its_program(it));
    suspects.find_map(|other| {
        let files = other.mounts().filter_map(data_of).find(|files| written(spec).contains(files))?;
        let name = other.name();
        Some(advice(
            format!("{} would write to {files} beside the container {name} on {node}", spec.name()),
            format!("if it replaces that container, add `{name}` to its label `{}`", replaces::LABEL),
        ))
    })
}

/// The old containers that somebody has started again, on a node where the service runs or has to run.
fn restarted_containers(input: Input<'_>, spec: &Spec, running: &Service) -> Vec<Finding> {
    let mut nodes = names(input.swarm.runs_on(running));
    let allowed = input.allowed(spec);
    if allowed.len() == 1 {
        nodes.extend(allowed);
    }
    let on_node = |node| {
        let alive = input.containers(node).filter(|container| container.is_alive());
        replaces::rivals(spec, node, alive.map(Container::name))
    };
    nodes.iter().flat_map(on_node).collect()
}

/// The volume or folder of a mount, if the container may write data to it.
fn data_of(mount: ContainerMount<'_>) -> Option<String> {
    match mount.volume() {
        _ if !mount.is_writable() => None,
        Some(volume) => Some(volume.to_owned()),
        None if mount.is_bind() => folder_name(mount.source()?),
        None => None,
    }
}
