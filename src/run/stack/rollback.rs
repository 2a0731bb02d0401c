//! `skep stack rollback` and `skep stack restart`: change services without their files.

use skep_docker::Service;
use skep_event::Command;
use skep_gate::StackChange;

use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::stack::options::Services;
use crate::run::stack::select;
use crate::run::workflow::Workflow;

pub(crate) async fn run(common: &Common, arguments: &Services) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackRollback).await?;
    let services = select::services(&swarm, &arguments.stack, &arguments.services)?.into_iter();
    let change =
        StackChange::replace(services.filter_map(|it| Some((it, Service(it).previous()?.0.clone()))), &swarm);
    if change.planned.work.is_empty() {
        let failure =
            Failure::failed(format!("no chosen service of `{}` has a previous version", arguments.stack));
        return Err(
            failure.help("swarms keep one previous version per service; deploy the old files instead")
        );
    }
    let change = flow.check_on(&manager, &swarm, &change).await;
    let executor = flow.executor(&manager, &change, arguments.timeout);
    let went_well = flow.agree_on_stack("Roll back to this?", &change.planned.shown)
        && flow.with_images(&executor, executor.roll_back()).await;
    Ok(flow.end_on_swarm(exit::of(went_well), None).await)
}

pub(crate) async fn restart(common: &Common, arguments: &Services) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackRestart).await?;
    let services = select::services(&swarm, &arguments.stack, &arguments.services)?;
    let change = flow.check_on(&manager, &swarm, &StackChange::restart(&services, &swarm)).await;
    let executor = flow.executor(&manager, &change, arguments.timeout);
    let went_well = flow.agree_on_stack("Restart this?", &change.planned.shown)
        && flow.with_images(&executor, executor.replace(None)).await;
    Ok(flow.end_on_swarm(exit::of(went_well), None).await)
}
