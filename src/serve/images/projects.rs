//! The same for the Compose projects that a rule names. Their nodes have all that an update needs.

use skep_docker::SwarmSnapshot;
use skep_event::Command;
use skep_exec::download::versions;
use skep_inventory::serve::{ImageRule, ServePolicy, least_age};
use skep_plan::project_rules;
use skep_stack::compose::Note;
use skep_stack::image::Image;
use skep_stack::ledger::{ImageRecord, ImageState};
use skep_stack::project::health::key_of;
use skep_stack::project::{earlier, images};

use super::{is_taken_back, layout};
use crate::run::failure::Failure;
use crate::run::inputs::choices;
use crate::run::stack::compose::images::{Deployed, deployed};
use crate::run::stack::compose::target::Target;
use crate::run::stack::deploy::DeployMode;
use crate::run::stack::{START_LIMIT, outdated};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};
use crate::serve::commit::{note_failures, use_own_logins};
use crate::serve::lease;
use crate::serve::nodes::Nodes;
use crate::serve::reconcile::Reconciler;

/// Whether this is the name of a project's service with a rule.
pub(super) fn is_followed(policy: &ServePolicy, swarm: &SwarmSnapshot, service: &str) -> bool {
    let mut notes = swarm.members.iter().flat_map(Note::on_member);
    notes.any(|note| {
        key_of(&note, service)
            .is_some_and(|key| project_rules::rule(policy, &note.name, key) != ImageRule::Ignore)
    })
}

/// Also returns the projects that it has read. `delays` gets why some wait for a later look.
pub(super) async fn follow(
    reconciler: &Reconciler,
    is_open: bool,
    delays: &mut Vec<String>,
) -> Result<(u8, Vec<Deployed>), Failure> {
    let policy = &reconciler.installation.settings.policy;
    let is_named = |note: &Note| project_rules::names(policy, &note.name);
    let members = reconciler.manager.api().members().await?;
    if !members.iter().flat_map(Note::on_member).any(|note| is_named(&note)) {
        return Ok((exit::OK, Vec::new()));
    }
    let swarm = &reconciler.manager.snapshot().await?;
    let mut inventory = Nodes::open(&reconciler.installation)?.inventory().clone();
    use_own_logins(&mut inventory);
    let common = &reconciler.common;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::Outdated)?;
    let flow = workflow(reconciler, run);
    let (projects, unread) = deployed(flow.connections(), swarm, is_named).await;

    let mut waits = Vec::from_iter(unread.into_iter().map(|finding| finding.message));
    let mut code = exit::OK;
    for project in &projects {
        let due = due(reconciler, swarm, project, is_open, &mut waits).await?;
        if due.is_empty() {
            continue;
        }
        let run = Run::about_services(common, &inventory, Command::StackDeploy, true)?;
        match lease::holding(&reconciler.installation.node, update(reconciler, run, swarm, project, due))
            .await
        {
            Ok(ended) => code = code.max(ended),
            Err(failure) => waits.push(format!("{}: {}", project.version.name(), failure.text())),
        }
    }
    for why in waits {
        reconciler.say(&why);
        delays.push(why);
        code = exit::UNREACHABLE;
    }
    Ok((code, projects))
}

/// It only connects to the nodes of projects, on which its login may do everything.
fn workflow<'r>(reconciler: &Reconciler, run: Run<'r>) -> Workflow<'r> {
    let mut flow = Workflow::without_hosts(run);
    flow.access.limited = Some(reconciler.nodes.clone());
    flow.access.unlimited.extend(flow.run.inventory.nodes.iter().map(|node| node.name.clone()));
    flow
}

/// Records how the services stand. Returns those that have to be updated now, by their keys.
async fn due<'p>(
    reconciler: &Reconciler,
    swarm: &SwarmSnapshot,
    project: &'p Deployed,
    is_open: bool,
    waits: &mut Vec<String>,
) -> Result<Vec<(&'p str, ImageRecord)>, Failure> {
    let name = project.version.name();
    let rule = |key| project_rules::rule(&reconciler.installation.settings.policy, name, key);
    let (keys, running): (Vec<_>, Vec<_>) =
        project.running().filter(|(key, _)| rule(key) != ImageRule::Ignore).unzip();
    let found = outdated::find(&reconciler.manager, None, swarm, &running).await;
    waits.extend(found.unknown.into_iter().map(|finding| finding.message));
    found
        .unpinned
        .iter()
        .for_each(|service| reconciler.say(&format!("{service} is not checked: no registry has its image")));
    let ledger = reconciler.ledger().await?;
    let is_paused = project.version.services().any(|service| ledger.is_paused(name, service.key));
    let now = jiff::Timestamp::now();
    let mut due = Vec::new();
    for (key, outdated::Running { service, image }) in keys.into_iter().zip(running) {
        let Some((image, runs)) = image else { continue };
        let Some(digest) = found.digests.get(&image) else { continue };
        let known =
            ledger.images.get(&service).filter(|known| known.image == image && known.digest == *digest);
        let least_age = least_age::of(&reconciler.installation.settings.policy, name, key);
        let newest = ImageRecord::of(&image, digest, known, least_age, now);
        let record = |state| ImageRecord { state, ..newest.clone() };
        let is_current = *digest == runs
            || (known.is_none()
                && versions::are_alike(&found.repositories[&image], [&runs, digest], &swarm.members).await);
        let state = match known.map(|known| &known.state) {
            _ if is_current || is_taken_back(&ledger, &service, &newest) => ImageState::Deployed,
            // A rollback is the choice of the user.
            Some(ImageState::Deployed) => ImageState::Deployed,
            _ if rule(key) == ImageRule::Tell => ImageState::Available,
            Some(failed @ ImageState::Failed(_)) if !reconciler.scope.again => failed.clone(),
            _ if !is_open || is_paused || !newest.has_age(least_age, now) => ImageState::Waiting,
            _ => {
                due.push((key, record(ImageState::Deployed)));
                continue;
            }
        };
        if known != Some(&record(state.clone())) {
            reconciler
                .note(|ledger| drop(ledger.images.insert(service.clone(), record(state.clone()))))
                .await?;
        }
    }
    Ok(due)
}

/// Fails if no container has changed, so that the next look tries again.
async fn update(
    reconciler: &Reconciler,
    mut run: Run<'_>,
    swarm: &SwarmSnapshot,
    Deployed { node, version, .. }: &Deployed,
    due: Vec<(&str, ImageRecord)>,
) -> Result<u8, Failure> {
    let name = version.name();
    let mut wanted = earlier::again(version);
    for (key, ImageRecord { image, digest, .. }) in &due {
        reconciler.say(&format!("{name}_{key}: updating to {image} ({digest:.19})"));
        images::replace(&mut wanted, key, &Image::read(image).pinned(digest));
    }
    let causes = note_failures(&mut run);
    let flow = workflow(reconciler, run);
    let manager = &reconciler.manager;
    let target = Target { connections: flow.connections(), manager: Some(manager), swarm, name, node };
    let (mut shown, mut work) = Box::pin(target.plan_update(version, wanted)).await?;
    // Without a commit, only the nodes know which data get backups.
    work.iter_mut().for_each(|work| work.add_backups(swarm, &layout(reconciler), None, &mut shown));
    flow.run.show_stack(&shown);
    let refusals =
        || String::from_iter(shown.problems.first().map(|it| format!("{}; {}", it.message, it.help())));
    let work = work.ok_or_else(|| Failure::failed(refusals()))?;
    let how = DeployMode::alone(START_LIMIT);
    let state = match Box::pin(work.carry_out(flow.connections(), manager, how)).await {
        Ok(_) => ImageState::Deployed,
        Err(failure) if skep_agent::host::locked(&causes).is_empty() => return Err(failure),
        Err(failure) => {
            flow.run.print_failure(&failure);
            ImageState::Failed("its update failed".to_owned())
        }
    };
    for (key, record) in due {
        let record = ImageRecord { state: state.clone(), ..record };
        reconciler.note(|ledger| drop(ledger.images.insert(format!("{name}_{key}"), record.clone()))).await?;
    }
    Ok(flow.end_on_swarm(exit::of(state == ImageState::Deployed), None))
}
