//! `skep stack rollback` and `skep stack restart`: change services without their files.

use serde_json::Value;

use crate::apply::stack;
use crate::event::{Command, Event};
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::stack::options::Services;
use crate::run::stack::{finish, manager, select, waiting};
use crate::run::{Run, ask, exit};
use crate::stack::compare::{Difference, compare_services};
use crate::stack::convert::NAMESPACE;
use crate::stack::plan::{ServiceAction, ServicePlan, StackPlan, network_names};
use crate::stack::tasks::name;

pub(crate) async fn run(common: &Common, arguments: &Services) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::about_services(common, &inventory, Command::StackRollback, true)?;
    let (session, manager, observed) = manager::connect(&run).await?;
    let names = network_names(&observed);
    let back = |service: &Value| compare_services(&service["Spec"], &service["PreviousSpec"], &names);
    let mut services = select::services(&observed, &arguments.stack, &arguments.services)?;
    services.retain(|service| service["PreviousSpec"].is_object());
    if services.is_empty() {
        let failure = Failure::failed(format!("no service of `{}` has a previous version", arguments.stack));
        return Err(
            failure.help("swarms keep one previous version per service; deploy the old files instead")
        );
    }
    show(&run, &services, back);
    let went_well = ask::go_ahead(&run, "Roll back to this?")
        && stack::rollback(&manager, &services, waiting(&run, arguments.timeout)).await;
    finish(&run, session, exit::of(went_well), None).await
}

pub(crate) async fn restart(common: &Common, arguments: &Services) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::about_services(common, &inventory, Command::StackRestart, true)?;
    let (session, manager, observed) = manager::connect(&run).await?;
    let services = select::services(&observed, &arguments.stack, &arguments.services)?;
    show(&run, &services, |_| Difference { restarts: true, ..Difference::default() });
    let went_well = ask::go_ahead(&run, "Restart this?")
        && stack::restart(&manager, &services, waiting(&run, arguments.timeout)).await;
    finish(&run, session, exit::of(went_well), None).await
}

fn show(run: &Run<'_>, services: &[&Value], difference: impl Fn(&Value) -> Difference) {
    let plan = |service: &&Value| {
        let Difference { changes, restarts, .. } = difference(service);
        ServicePlan { name: name(service).to_owned(), fate: ServiceAction::Updated, restarts, changes }
    };
    let stacks = services.iter().map(|service| service["Spec"]["Labels"][NAMESPACE].as_str());
    let stack = stacks.reduce(|one, other| one.filter(|_| one == other)).flatten().unwrap_or("*");
    (run.sink)(Event::StackPlanned {
        plan: StackPlan { services: services.iter().map(plan).collect(), ..StackPlan::of(stack) },
    });
}
