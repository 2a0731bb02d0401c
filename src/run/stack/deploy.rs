//! `skep stack deploy` and `skep stack diff`: load, compare, show; then ask, deploy, wait.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::apply::stack::{self, Contents, Manager, Resolve};
use serde_json::Value;

use crate::docker::{EditSpec, Labels};
use crate::engine::Error;
use crate::event::{Command, Event};
use crate::run::failure::Failure;
use crate::run::image::transfer::Transfer;
use crate::run::inputs::load;
use crate::run::options::Common;
use crate::run::stack::options::{Deploy, Diff, Files};
use crate::run::stack::{folders, hosts, labels, plugins, project, remove, served, waiting};
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{Run, exit, image};
use crate::stack::convert::{Service, Stack};
use crate::stack::load::Project;
use crate::stack::login::Logins;
use crate::stack::plan::{Images, Observed, Options, Planned, Versions, advice, of_stack, plan};
use crate::stack::writers::Writers;
use crate::stack::{addresses, devices, image_needs, share_users, tasks};
use crate::volumes::ties::{self, Ties};
use crate::volumes::{folders as unchosen, help_for_waiting, may_have_backup, renames, rules};

/// What a deployment needs.
pub(crate) struct Prepared<'a> {
    wanted: &'a Stack,
    pub(crate) planned: Planned,
    pub(crate) versions: Versions,
    pub(crate) contents: Contents,
    pub(crate) logins: Logins,
    transfers: Vec<Transfer>,
    /// The earlier names under which the stack still runs.
    predecessors: BTreeSet<String>,
    /// The swarm that the plan was made for.
    before: Observed,
}

impl<'a> Prepared<'a> {
    /// Asks the registries and the nodes, and makes the plan.
    pub(crate) async fn make(
        flow: &Workflow<'_>,
        manager: &Manager,
        observed: &Observed,
        read @ (project, wanted): &'a (Project, Stack),
        resolve: Resolve,
        options: &Options,
    ) -> Result<Self, Failure> {
        let known: Vec<_> = wanted.services.iter().map(|service| service.key.as_str()).collect();
        if let Some(unknown) = options.only.iter().find(|only| !known.contains(&only.as_str())) {
            let failure = Failure::usage(format!("the files have no service `{unknown}`"));
            return Err(failure.help(format!("they have {}", known.join(", "))));
        }
        let logins = Logins::of_user(|name| project.variables.get(name).cloned());
        let (images, about_names) =
            image::resolve::resolve(flow, manager, (wanted, observed), resolve, &logins).await;
        let (versions, contents) = match stack::versions(manager, project, wanted, observed).await {
            Ok(found) => found,
            Err(problems) => {
                let problems: Vec<_> = problems.iter().collect();
                project::told(project, &problems, &flow.run.common.printer())?;
                Default::default()
            }
        };
        let (inventory, specs) = (flow.run.inventory, chosen_specs(wanted, &images, options));
        let Ties { labels, problems, warnings } = labels::plan(flow, wanted, &specs, observed).await;
        let predecessors = renames::predecessors(wanted, observed, inventory);
        let mut observed = labels::with(observed, &labels);
        let is_replaced = |service: &mut Value| {
            Labels::of(service).stack().is_some_and(|stack| predecessors.contains(stack))
        };
        let replaced: Vec<_> = observed.services.extract_if(.., is_replaced).collect();
        let (observed, options) =
            (&observed, &Options { caches: ties::caches(specs.iter(), inventory), ..options.clone() });
        let mut planned = plan(wanted, observed, &images, &versions, options);
        planned.shown.services.splice(..0, replaced.iter().map(remove::shown));
        planned.shown.labels = labels;
        if !problems.is_empty() {
            // Whatever else is wrong with the placement follows from these.
            planned.shown.warnings.clear();
            planned.shown.problems = problems;
        }
        planned.shown.warnings.extend(warnings.into_iter().chain(unchosen::warning(specs.iter(), inventory)));
        planned.shown.warnings.extend(rules::warnings(&specs, observed, inventory));
        for health in &planned.shown.unsettled {
            let service = observed.service(&health.service);
            let waits = service.and_then(|service| {
                help_for_waiting(service, observed, |_, volume| may_have_backup(inventory, volume))
            });
            planned
                .shown
                .warnings
                .extend(waits.map(|(cause, help)| advice(format!("{}: {cause}", health.service), help)));
        }
        planned.shown.warnings.extend(share_users::warnings(
            &planned.work,
            &observed.nodes,
            &flow.run.inventory.shares,
        ));
        let writers =
            planned.work.iter().filter_map(|work| Writers::of(&work.spec, &flow.run.inventory.shares));
        planned.shown.warnings.extend(writers.map(|writers| writers.planned()));
        planned.shown.problems.extend(devices::taken(wanted, observed, inventory));
        if planned.shown.problems.is_empty() {
            hosts::check(flow, &mut planned, &observed.nodes, options.detach).await;
            plugins::check(manager, &mut planned, &observed.nodes, &logins).await;
        }
        let mut transfers = Vec::new();
        if planned.shown.problems.is_empty() {
            let needs = image_needs::needs(&planned, observed, &images, options.detach);
            transfers = image::transfer::plan(flow, manager, needs, &logins, &mut planned.shown).await;
        }
        planned.shown.warnings.extend(about_names.filter(|_| !planned.shown.images.is_empty()));
        planned.shown.warnings.extend(logins.warnings());
        planned.shown.warnings.extend(served::about_untracked(&flow.run, read));
        let runs = of_stack(&observed.services, &wanted.name).next().is_some();
        if runs && !planned.shown.is_empty() && served::is_served(&flow.run, &wanted.name) {
            planned.shown.warnings.push(served::about_change());
        }
        planned.shown.join_findings();
        Ok(Self {
            wanted,
            planned,
            versions,
            contents,
            logins,
            transfers,
            predecessors,
            before: observed.clone(),
        })
    }
}

/// The services that a deployment is about, with the platforms of their images.
fn chosen_specs(stack: &Stack, images: &Images, options: &Options) -> Vec<Value> {
    let is_chosen = |service: &&Service| {
        (options.only.is_empty() || options.only.contains(&service.key))
            && !options.kept.contains(&service.name)
    };
    let spec = |service: &Service| {
        let mut spec = service.spec.clone();
        if let Some(Ok(found)) = images.get(&service.image) {
            EditSpec(&mut spec).set_image(&service.image, found.platforms.clone().into());
        }
        spec
    };
    stack.services.iter().filter(is_chosen).map(spec).collect()
}

pub(crate) async fn diff(common: &Common, Diff { files, exit_code }: &Diff) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let read = project::read(common, Some(&inventory), Some(&files.stack), &files.sources)?;
    let run = Run::about_services(common, &inventory, Command::StackDiff, false)?;
    let (flow, manager, observed) = Workflow::on_swarm(run).await?;
    let options = files.options(&read.1, false);
    let shown =
        Prepared::make(&flow, &manager, &observed, &read, files.resolve_image, &options).await?.planned.shown;
    let code = match () {
        () if !shown.problems.is_empty() => exit::FAILED,
        () if *exit_code && !shown.is_empty() => exit::PENDING,
        () => exit::OK,
    };
    flow.show_stack(&shown);
    Ok(flow.end_on_swarm(code, None).await)
}

pub(crate) async fn run(common: &Common, arguments: &Deploy) -> Result<u8, Failure> {
    let (inventory, files, detach) = (load(common)?, &arguments.files, arguments.detach.unwrap_or_default());
    let read = project::read(common, Some(&inventory), Some(&files.stack), &files.sources)?;
    let (flow, manager, observed) =
        Workflow::begin_on_swarm(common, &inventory, Command::StackDeploy).await?;
    if served::is_served(&flow.run, &read.1.name)
        && !arguments.trust_inventory
        && let Some(refusal) = served::behind(&flow.run, &manager).await
    {
        flow.leave().await;
        return Err(Failure::new(exit::REFUSED, &refusal.message).help(refusal.help()));
    }
    let options = files.options(&read.1, detach);
    let prepared = Prepared::make(&flow, &manager, &observed, &read, files.resolve_image, &options).await?;
    let how = DeployMode {
        sends_logins: arguments.with_registry_auth.unwrap_or(true),
        detach,
        limit: arguments.timeout,
    };
    let code = match carry_out(&flow, &manager, &prepared, how).await {
        Ok(went_well) => exit::of(went_well),
        Err(failure) => {
            flow.print_failure(&failure);
            return Ok(flow.end_on_swarm(failure.code, None).await);
        }
    };
    let has_failed = code != exit::OK && prepared.planned.shown.problems.is_empty();
    Ok(flow.end_on_swarm(code, has_failed.then(|| format!("stack ps {}", read.1.name))).await)
}

impl Files {
    fn options(&self, stack: &Stack, detach: bool) -> Options {
        let key = |word: &String| {
            let named = |service: &&Service| service.key == *word || service.name == word.replace('/', "_");
            let exact = stack.services.iter().filter(named).max_by_key(|service| service.key == *word);
            exact.map_or(word, |service| &service.key).clone()
        };
        Options {
            prune: self.prune,
            only: self.service.iter().map(key).collect(),
            detach,
            ..Options::default()
        }
    }
}

/// How a plan is carried out.
#[derive(Clone, Copy)]
pub(crate) struct DeployMode {
    pub(crate) sends_logins: bool,
    pub(crate) detach: bool,
    pub(crate) limit: Duration,
}

/// Shows a plan, asks, deploys and waits. Returns whether the stack runs.
pub(crate) async fn carry_out(
    flow: &Workflow<'_>,
    manager: &Manager,
    prepared: &Prepared<'_>,
    how: DeployMode,
) -> Result<bool, Failure> {
    let Prepared { wanted, planned, versions, contents, logins, transfers, predecessors, before } = prepared;
    let shown = &planned.shown;
    if !flow.agree_on_stack(DO_THIS, shown) {
        return Ok(false);
    }
    if shown.is_empty() && shown.unsettled.is_empty() {
        return Ok(true);
    }
    image::pull::carry_out(flow, transfers, how.sends_logins).await?;
    labels::set(manager, &shown.labels).await?;
    folders::make(flow, &shown.folders).await?;
    for earlier in predecessors {
        match stack::remove(manager, earlier, &manager.observe().await?, &flow.run.sink).await {
            // Another stack may still use a network of the old one.
            Err(Error::Refused { .. })
                if of_stack(&manager.running().await?.services, earlier).next().is_none() => {}
            removed => removed?,
        }
    }
    plugins::install(flow, manager, planned, logins).await?;
    let (logins, detach, waiting) =
        (how.sends_logins.then_some(logins), how.detach, waiting(&flow.run, how.limit));
    let deploy = stack::Deploy { stack: wanted, planned, versions, contents, logins, detach, waiting };
    let went_well = stack::deploy(manager, &deploy).await?;
    if went_well {
        let observed = manager.observe().await?;
        // A deploy that only waits has not asked, so it removes nothing.
        if !shown.is_empty() {
            stack::clean(manager, &wanted.name, &observed).await;
        }
        let updated: Vec<_> = planned.work.iter().filter(|_| !detach).map(|work| work.name()).collect();
        image::replaced::remove(flow, &updated, before, &observed).await;
        let floating = flow.run.inventory.swarm.floating.iter().map(|one| one.socket()).collect();
        let each = of_stack(&observed.services, &wanted.name).map(|service| {
            (tasks::name(service).to_owned(), addresses::with_floating(service, &observed, &floating))
        });
        let addresses: BTreeMap<_, _> = each.filter(|(_, addresses)| !addresses.is_empty()).collect();
        if !addresses.is_empty() && !how.detach {
            (flow.run.sink)(Event::StackReachable { addresses });
        }
    }
    Ok(went_well)
}
