//! `skep stack stop` and `skep stack start`.

use std::collections::BTreeSet;

use skep_base::words::list;
use skep_docker::{Spec, SwarmSnapshot};
use skep_event::Command;
use skep_gate::Wish;
use skep_plan::cluster::Finding;
use skep_plan::cluster::local_files::local_volumes;

use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::stack::compose::commands;
use crate::run::stack::options::Services;
use crate::run::stack::select::{self, Chosen};
use crate::run::volume::catalog;
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{execute, exit};

pub(crate) async fn run(common: &Common, arguments: &Services, wish: Wish) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let command = if wish == Wish::Stop { Command::StackStop } else { Command::StackStart };
    let (flow, manager, swarm) = Workflow::begin_on_swarm(common, &inventory, command).await?;
    let mut change = match select::find(&inventory, &swarm, &arguments.stack, &arguments.services)? {
        Chosen::Services(services) => wish.plan(&services, &swarm),
        Chosen::Project(project) => {
            let switch = commands::switch(&flow, (&manager, &swarm), &project, wish, arguments.timeout);
            let went_well = Box::pin(switch).await?;
            return Ok(flow.end_on_swarm(exit::of(went_well), None));
        }
    };
    if change.planned.work.is_empty() {
        change.planned.shown.stack.clone_from(&arguments.stack);
    }
    if wish == Wish::Start {
        let specs = Vec::from_iter(change.planned.work.iter().map(|work| work.spec.clone()));
        let warning = Box::pin(empty_volumes(flow.connections(), &specs, &swarm)).await;
        change.planned.shown.warnings.extend(warning);
    }
    let went_well =
        execute::replace_services(&flow, (&manager, &swarm), &change, DO_THIS, arguments.timeout).await;
    Ok(flow.end_on_swarm(exit::of(went_well), None))
}

/// The data of a stopped service may have been lost with their node.
async fn empty_volumes(
    connections: Connections<'_>,
    specs: &[Spec],
    swarm: &SwarmSnapshot,
) -> Option<Finding> {
    let names = BTreeSet::from_iter(specs.iter().flat_map(local_volumes));
    let mut names = Vec::from_iter(names.into_iter().map(str::to_owned));
    names.first()?;
    let catalog = catalog::for_deployment(connections, swarm, &names, specs).await;
    names.retain(|name| catalog.volumes.values().flatten().all(|own| own.name != *name));
    let message = format!("no node that answers has {}, so that may start empty", list(&names));
    (!names.is_empty()).then(|| Finding::warning(message).remedy("`skep volume ls` shows copies and backups"))
}

/// The failure of a restart if all its services are stopped.
pub(super) fn is_stopped(services: &[String]) -> Failure {
    Failure::failed(format!("you have stopped {}", list(services)))
        .help(format!("run `skep stack start {}`", services.join(" ")))
}
