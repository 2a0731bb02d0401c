//! `skep stack deploy` and `skep stack diff`: load, compare, show; then ask, deploy, wait.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::apply::stack::{self, Contents, Manager, Resolve};
use crate::event::Command;
use crate::event::Event;
use crate::run::failure::Failure;
use crate::run::inputs::load;
use crate::run::options::Common;
use crate::run::stack::options::{Deploy, Diff, Files};
use crate::run::stack::{finish, folders, hosts, manager, plugins, project, refused, waiting};
use crate::run::{Run, ask, exit};
use crate::stack::convert::Stack;
use crate::stack::load::Project;
use crate::stack::login::Logins;
use crate::stack::plan::{Observed, Options, Planned, Versions, of_stack, plan};
use crate::stack::{addresses, tasks};

/// What a deployment needs.
pub(crate) struct Prepared {
    pub(crate) planned: Planned,
    pub(crate) versions: Versions,
    pub(crate) contents: Contents,
    pub(crate) logins: Logins,
}

impl Prepared {
    /// Asks the registries and the nodes, and makes the plan.
    pub(crate) async fn make(
        run: &Run<'_>,
        manager: &Manager,
        observed: &Observed,
        project: &Project,
        wanted: &Stack,
        resolve: Resolve,
        options: &Options,
    ) -> Result<Self, Failure> {
        if let Some(unknown) =
            options.only.iter().find(|only| !wanted.services.iter().any(|service| service.key == **only))
        {
            let known: Vec<_> = wanted.services.iter().map(|service| service.key.as_str()).collect();
            let failure = Failure::new(exit::USAGE, format!("the files have no service `{unknown}`"));
            return Err(failure.help(format!("they have {}", known.join(", "))));
        }
        let logins = Logins::of_user(|name| project.variables.get(name).cloned());
        let images = stack::images(manager, wanted, observed, resolve, &logins).await;
        let (versions, contents) = match stack::versions(manager, project, wanted, observed).await {
            Ok(found) => found,
            Err(problems) => {
                let problems: Vec<_> = problems.iter().collect();
                project::told(project, &problems, &run.common.printer())?;
                Default::default()
            }
        };
        let mut planned = plan(wanted, observed, &images, &versions, options);
        if planned.shown.problems.is_empty() {
            hosts::check(run, &mut planned, &observed.nodes, options.detach).await;
            plugins::check(manager, &mut planned, &observed.nodes, &logins).await;
        }
        planned.shown.warnings.extend(logins.warnings());
        planned.shown.join_findings();
        Ok(Self { planned, versions, contents, logins })
    }

    async fn of(
        run: &Run<'_>,
        (manager, observed): (&Manager, &Observed),
        project: &Project,
        wanted: &Stack,
        files: &Files,
        detach: bool,
    ) -> Result<Self, Failure> {
        let options = Options { prune: files.prune, only: files.service.clone(), detach };
        Self::make(run, manager, observed, project, wanted, files.resolve_image.into(), &options).await
    }
}

pub(crate) async fn diff(common: &Common, arguments: &Diff) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let (project, stack) =
        project::read(common, Some(&inventory), Some(&arguments.files.stack), &arguments.files.sources)?;
    let run = Run::about_services(common, &inventory, Command::StackDiff, false)?;
    let (session, manager, observed) = manager::connect(&run).await?;
    let prepared =
        Prepared::of(&run, (&manager, &observed), &project, &stack, &arguments.files, false).await?;
    let shown = &prepared.planned.shown;
    (run.sink)(Event::StackPlanned { plan: shown.clone() });
    let code = match () {
        () if !shown.problems.is_empty() => exit::FAILED,
        () if arguments.exit_code && !shown.is_empty() => exit::PENDING,
        () => exit::OK,
    };
    session.finish().await;
    Ok(finish(&run, code, &[]))
}

pub(crate) async fn run(common: &Common, arguments: &Deploy) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let (project, stack) =
        project::read(common, Some(&inventory), Some(&arguments.files.stack), &arguments.files.sources)?;
    let run = Run::about_services(common, &inventory, Command::StackDeploy, true)?;
    let (session, manager, observed) = manager::connect(&run).await?;
    let detach = arguments.detach.unwrap_or_default();
    let prepared =
        Prepared::of(&run, (&manager, &observed), &project, &stack, &arguments.files, detach).await?;
    let how =
        How { sends_logins: arguments.with_registry_auth.unwrap_or(true), detach, limit: arguments.timeout };
    let went_well = carry_out(&run, &manager, &stack, &prepared, how).await;
    session.finish().await;
    let has_failed = matches!(went_well, Ok(false)) && prepared.planned.shown.problems.is_empty();
    Ok(finish(&run, exit::of(went_well?), has_failed.then(|| format!("stack ps {}", stack.name)).as_slice()))
}

/// How a plan is carried out.
#[derive(Clone, Copy)]
pub(super) struct How {
    pub(super) sends_logins: bool,
    pub(super) detach: bool,
    pub(super) limit: Duration,
}

/// Shows a plan, asks, deploys and waits. Returns whether the stack runs.
pub(super) async fn carry_out(
    run: &Run<'_>,
    manager: &Manager,
    wanted: &Stack,
    prepared: &Prepared,
    how: How,
) -> Result<bool, Failure> {
    let shown = &prepared.planned.shown;
    (run.sink)(Event::StackPlanned { plan: shown.clone() });
    if !shown.problems.is_empty()
        || run.stop.is_asked()
        || !(shown.is_empty() || ask::go_ahead(run, "Do this?"))
    {
        return Ok(false);
    }
    if shown.is_empty() && shown.unsettled.is_empty() {
        return Ok(true);
    }
    folders::make(run, &shown.folders).await?;
    plugins::install(run, manager, &prepared.planned, &prepared.logins).await?;
    let deploy = stack::Deploy {
        stack: wanted,
        planned: &prepared.planned,
        versions: &prepared.versions,
        contents: &prepared.contents,
        logins: how.sends_logins.then_some(&prepared.logins),
        detach: how.detach,
        waiting: waiting(run, how.limit),
    };
    let went_well = stack::deploy(manager, &deploy).await.map_err(|error| refused(&error))?;
    if went_well {
        let observed = manager.observe().await.map_err(|error| refused(&error))?;
        // A deploy that only waits has not asked, so it removes nothing.
        if !shown.is_empty() {
            stack::clean(manager, &wanted.name, &observed).await;
        }
        let each = of_stack(&observed.services, &wanted.name)
            .map(|service| (tasks::name(service).to_owned(), addresses::of(service, &observed)));
        let addresses: BTreeMap<_, _> = each.filter(|(_, addresses)| !addresses.is_empty()).collect();
        if !addresses.is_empty() && !how.detach {
            (run.sink)(Event::StackReachable { addresses });
        }
    }
    Ok(went_well)
}
