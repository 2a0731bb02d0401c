//! `skep stack rollback` and `skep stack restart`: change services without their files.

use std::collections::BTreeSet;

use skep_base::words::list;
use skep_docker::{Service, Spec, SwarmSnapshot};
use skep_event::Command;
use skep_exec::apply::ledger;
use skep_exec::apply::stack::change::StackExecutor;
use skep_gate::{Origin, StackChange};
use skep_plan::cluster::Finding;
use skep_plan::plan::layout::Layout;
use skep_stack::compare::compare_services;
use skep_stack::plan::ServiceChange;
use skep_stack::sync::labels::FileLabel;
use skep_stack::taken_back::earlier_good_image;

use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::stack::compose::commands;
use crate::run::stack::compose::rollback::{self, Data, QUESTION};
use crate::run::stack::options::Services;
use crate::run::stack::select::{self, Chosen};
use crate::run::stack::stop;
use crate::run::stack::taken_back::{self, ImageChange};
use crate::run::sync::supply;
use crate::run::volume::before_update;
use crate::run::volume::standby;
use crate::run::workflow::Workflow;
use crate::run::{execute, gate};

pub(crate) async fn run(common: &Common, arguments: &Services) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackRollback).await?;
    let services = match select::find(&inventory, &swarm, &arguments.stack, &arguments.services)? {
        Chosen::Services(services) => services,
        Chosen::Project(project) => {
            let version = rollback::previous_version(&project, &project.read(flow.connections()).await?)?;
            let deploy = rollback::deploy(
                &flow,
                (&manager, &swarm),
                &project,
                version,
                Data::AsTheyAre,
                arguments.timeout,
            );
            let deployed = Box::pin(deploy).await.inspect_err(|failure| flow.run.print_failure(failure));
            return Ok(flow.end_on_swarm(deployed.map_or_else(|failure| failure.code, exit::of), None));
        }
    };
    let (restarted, others): (Vec<_>, Vec<_>) = services.into_iter().partition(|it| was_only_restarted(it));
    let change =
        StackChange::replace(others.iter().filter_map(|it| Some((*it, earlier_version(it)?))), &swarm);
    if !restarted.is_empty() {
        let names = list(&Vec::from_iter(restarted.iter().map(|service| service.name())));
        let message = format!(
            "the last change of {names} was a restart, and the swarm keeps no version from before it"
        );
        let help = how_to_go_back(&restarted, &swarm)
            + "; only if an update has spoilt its data, `--data` goes back past a restart";
        if change.planned.work.is_empty() {
            return Err(Failure::failed(message).help(help));
        }
        flow.run.warn(&Finding::warning(message).remedy(help));
    }
    if change.planned.work.is_empty() {
        let failure =
            Failure::failed(format!("no chosen service of `{}` has a previous version", arguments.stack));
        return Err(
            failure.help(format!("swarms keep one previous version per service until it is stopped, and a job with a schedule only until its next run; {}", how_to_go_back(&others, &swarm)))
        );
    }
    let connections = flow.connections();
    let decision = gate::for_services(connections, &manager, &swarm, &change, Origin::Swarm).await;
    let all = before_update::of_change(&change, &swarm, &Layout::of(&inventory));
    let with_data = BTreeSet::from_iter(all.iter().map(|precaution| precaution.service.clone()));
    let precautions = before_update::of_undone_rollback(connections, &swarm, all);
    let roll_back = async |executor: &StackExecutor<'_>| {
        Box::pin(before_update::before_deployment(connections, &precautions)).await?;
        let label = FileLabel::Placed(&inventory.files);
        let specs = change.planned.work.iter().map(|work| &work.spec);
        Box::pin(supply::before_other_files(connections, label, specs, &swarm)).await?;
        taken_back::note(&manager, &Vec::from_iter(change.planned.work.iter().filter_map(image_change)))
            .await?;
        Ok(executor.roll_back().await?)
    };
    let Some(change) = flow.agree_on_services(QUESTION, decision) else {
        return Ok(flow.end_on_swarm(exit::FAILED, None));
    };
    let went_well = execute::with_images(connections, &manager, &change, arguments.timeout, roll_back).await;
    if went_well {
        Box::pin(standby::prepare(connections, &manager)).await;
    } else if inventory.backup.is_some() {
        with_data.iter().for_each(|service| flow.run.note(&with_its_data(service)));
    }
    Ok(flow.end_on_swarm(exit::of(went_well), None))
}

fn with_its_data(service: &str) -> String {
    format!(
        "if the older image cannot read the data of {service}, `skep stack rollback {service} --data` takes them back too"
    )
}

/// None if the service keeps its image. After the swarm's own rollback, the previous image is the one that has failed.
fn image_change(work: &ServiceChange) -> Option<ImageChange> {
    let running = work.running.as_ref().filter(|running| running.spec().image() != work.spec.image())?;
    let (loses, gets) = (running.spec().image().to_owned(), work.spec.image().to_owned());
    running.rollback().is_none().then(|| ImageChange {
        service: work.name().to_owned(),
        loses: Some(loses),
        gets,
    })
}

/// The help if the swarm has no previous version. With a tag such as `latest`, the older file is the same as today's.
fn how_to_go_back(services: &[&Service], swarm: &SwarmSnapshot) -> String {
    let mut help = "correct its file, or take the older one, and deploy that".to_owned();
    let ledger = ledger::in_swarm(swarm);
    for service in services {
        if let Some(image) = earlier_good_image(service, swarm, &ledger) {
            help += &format!("; before an update, {} had `image: {image}`", service.name());
        }
    }
    help
}

/// Whether a rollback would only restart the service again. A spread is a restart too.
fn was_only_restarted(service: &Service) -> bool {
    let Some(previous) = service.previous() else { return false };
    previous.template().restarts() != service.spec().template().restarts()
        && compare_services(service.spec(), previous, &Default::default()).changes.is_empty()
}

/// A stop or a start is not a version to go back from.
fn earlier_version(service: &Service) -> Option<Spec> {
    service.previous().filter(|previous| previous.is_stopped() == service.spec().is_stopped()).cloned()
}

pub(crate) async fn restart(common: &Common, arguments: &Services) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackRestart).await?;
    let services = match select::find(&inventory, &swarm, &arguments.stack, &arguments.services)? {
        Chosen::Services(services) => services,
        Chosen::Project(project) => {
            let went_well = Box::pin(commands::restart(&flow, &swarm, &project, arguments.timeout)).await?;
            return Ok(flow.end_on_swarm(exit::of(went_well), None));
        }
    };
    let (stopped, services): (Vec<_>, Vec<_>) =
        services.into_iter().partition(|service| service.spec().is_stopped());
    if services.is_empty() {
        return Err(stop::is_stopped(&Vec::from_iter(
            stopped.iter().map(|service| service.name().to_owned()),
        )));
    }
    let change = StackChange::restart(&services, &swarm);
    let went_well =
        execute::replace_services(&flow, (&manager, &swarm), &change, "Restart this?", arguments.timeout)
            .await;
    Ok(flow.end_on_swarm(exit::of(went_well), None))
}
