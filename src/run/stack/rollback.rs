//! `skep stack rollback` and `skep stack restart`: change services without their files.

use serde_json::Value;

use crate::apply::stack;
use crate::cluster::Finding;
use crate::docker::{Labels, Service, Spec};
use crate::event::Command;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::image::ensure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::stack::options::Services;
use crate::run::stack::{select, waiting};
use crate::run::workflow::Workflow;
use crate::stack::compare::{Difference, compare_services};

use crate::stack::local_files::data_of;
use crate::stack::pins;
use crate::stack::plan::{ServiceAction, ServicePlan, StackPlan, network_names};
use crate::stack::tasks::name;

pub(crate) async fn run(common: &Common, arguments: &Services) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, observed) =
        Workflow::begin_on_swarm(common, &inventory, Command::StackRollback).await?;
    let names = network_names(&observed);
    let back = |service: &Value| {
        let spec = Service(service).spec();
        let back = |previous: Spec<'_>| {
            let difference = compare_services(spec.0, previous.0, &names);
            // A restart changes no setting, but taking it back replaces the tasks again.
            let was_restarted = spec.template().restarts() != previous.template().restarts();
            Difference { restarts: difference.restarts || was_restarted, ..difference }
        };
        Service(service).previous().map(back).unwrap_or_default()
    };
    let mut services = select::services(&observed, &arguments.stack, &arguments.services)?;
    services.retain(|service| Service(service).previous().is_some());
    if services.is_empty() {
        let failure = Failure::failed(format!("no service of `{}` has a previous version", arguments.stack));
        return Err(
            failure.help("swarms keep one previous version per service; deploy the old files instead")
        );
    }
    let warnings = services.iter().filter_map(|service| untied(Service(service))).collect();
    let went_well = flow
        .agree_on_stack("Roll back to this?", &StackPlan { warnings, ..plan(&services, back) })
        && ensure::is_ensured(&flow, &manager, ensure::replaced(&services, &observed, previous)).await
        && stack::rollback(&manager, &services, waiting(&flow.run, arguments.timeout)).await;
    Ok(flow.end_on_swarm(exit::of(went_well), None).await)
}

fn previous(service: Service<'_>) -> &Value {
    service.previous().unwrap_or(service.spec()).0
}

/// Warns if the previous version of a service uses a volume, and does not follow it.
fn untied(service: Service<'_>) -> Option<Finding> {
    let (previous, followed) = (service.previous()?.0, pins::of(service.spec().0));
    let volume =
        data_of(previous).find(|volume| followed.contains(volume) && !pins::of(previous).contains(volume))?;
    let message = format!(
        "the service {} loses its tie to the data in {volume}, and may start without them",
        service.name()
    );
    Some(Finding::warning(message).remedy("afterwards, `skep status` names the command that ties it again"))
}

pub(crate) async fn restart(common: &Common, arguments: &Services) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, observed) =
        Workflow::begin_on_swarm(common, &inventory, Command::StackRestart).await?;
    let services = select::services(&observed, &arguments.stack, &arguments.services)?;
    let plan = plan(&services, |_| Difference { restarts: true, ..Difference::default() });
    let went_well = flow.agree_on_stack("Restart this?", &plan)
        && ensure::is_ensured(&flow, &manager, ensure::replaced(&services, &observed, |it| it.spec().0))
            .await
        && stack::restart(&manager, &services, waiting(&flow.run, arguments.timeout)).await;
    Ok(flow.end_on_swarm(exit::of(went_well), None).await)
}

fn plan(services: &[&Value], difference: impl Fn(&Value) -> Difference) -> StackPlan {
    let plan = |service: &&Value| {
        let Difference { changes, restarts, .. } = difference(service);
        ServicePlan { name: name(service).to_owned(), fate: ServiceAction::Updated, restarts, changes }
    };
    let stacks = services.iter().map(|service| Labels::of(service).stack());
    let stack = stacks.reduce(|one, other| one.filter(|_| one == other)).flatten().unwrap_or("*");
    StackPlan { services: services.iter().map(plan).collect(), ..StackPlan::of(stack) }
}
