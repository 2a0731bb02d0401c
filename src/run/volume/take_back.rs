//! `skep stack rollback --data`: gives services the image and the data that they had before `skep serve` updated them.

use skep_event::Command;
use skep_plan::cluster::Finding;
use skep_plan::plan::Plan;
use skep_stack::image_needs::{Need, Needs};
use skep_volumes::Catalog;
use skep_volumes::before_update::{Saved, go_back, with_images};
use skep_volumes::restore::{self, Restore, Route};
use skep_volumes::snapshots::{Listed, Moment};

use super::backups::Backups;
use super::catalog::{self, Sizes, Wanted};
use super::with_backups;
use crate::run::driver;
use crate::run::execute;
use crate::run::exit::Halt;
use crate::run::failure::Failure;
use crate::run::image::ensure::ensure;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::stack::options::Services;
use crate::run::workflow::{DO_THIS, Workflow};

pub(crate) async fn run(common: &Common, Services { stack, services, .. }: &Services) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::StackRollback, &[]).await?;
    flow.run.words = [stack].into_iter().chain(services).cloned().chain(["--data".to_owned()]).collect();
    let catalog =
        catalog::read_for(flow.connections(), &Wanted { sizes: Sizes::Yes, ..Wanted::default() }).await;
    let full_name = |word: &String| {
        format!("{stack}_{}", word.replace('/', "_").trim_start_matches(&format!("{stack}_")))
    };
    let names: Vec<_> = services.iter().map(full_name).collect();
    let (plan, needs) = match saved(flow.connections(), &catalog, &names) {
        Ok(saved) => plan(flow.connections(), &catalog, &saved).await,
        Err(refusal) => (Plan::refused(vec![refusal]), Needs::new()),
    };
    if let Some(agreed) = execute::propose(&mut flow, DO_THIS, |_| plan).await {
        if let Some(manager) = manager::of(&flow.run, &flow.fleet)
            && let Err(failure) = Box::pin(ensure(flow.connections(), &manager, needs)).await
        {
            flow.run.print_failure(&failure);
            flow.halt = Some(Halt::Failed);
        } else {
            execute::steps(&mut flow, &agreed).await;
            driver::follow_data(&mut flow).await;
        }
    }
    Ok(flow.end().await)
}

/// The backups of those services that are not back yet.
fn saved<'c>(
    connections: Connections<'_>,
    catalog: &'c Catalog,
    services: &'c [String],
) -> Result<Vec<(&'c str, Saved<'c>)>, Finding> {
    let mut all = Vec::new();
    for service in services {
        let saved = catalog.saved_for(service);
        let Some(first) = saved.first() else {
            let help =
                "only `skep serve` makes those; `skep volume ls VOLUME` lists all backups with their images";
            return Err(Finding::new(&[], format!("{service} has no backup from before an update"), help));
        };
        let has_image = catalog.image_of(service) == Some(first.image);
        if has_image && saved.iter().all(|saved| catalog.is_replaced_since(saved)) {
            connections.run.note(&format!(
                "{service} has its earlier image, and its data were restored or moved since that update"
            ));
        } else if has_image || catalog.swarm.service(service).is_some() {
            all.extend(saved.into_iter().map(|saved| (service.as_str(), saved)));
        } else {
            let help = format!(
                "write `image: {}` in its file, and deploy that with `skep up`; then run this command again",
                first.image
            );
            return Err(Finding::new(
                &[],
                format!(
                    "{service} is not a service of the swarm, so only its file can give it another image"
                ),
                help,
            ));
        }
    }
    // Of two backups of one volume, the earlier one is from before both updates.
    all.sort_by_key(|(_, saved)| saved.snapshot.time);
    Ok(all)
}

async fn plan(connections: Connections<'_>, catalog: &Catalog, saved: &[(&str, Saved<'_>)]) -> (Plan, Needs) {
    let mut backups = Backups::new(connections, catalog, 0);
    let mut wanted = Restore::default();
    let mut chosen = Vec::new();
    for (_, saved) in saved {
        if !wanted.volumes.iter().any(|volume| volume == saved.volume) {
            wanted.volumes.push(saved.volume.to_owned());
            chosen.push(backup(&mut backups, catalog, saved).await);
        }
    }
    let mut needs = Needs::new();
    let mut changed = saved.to_vec();
    changed.retain(|(service, saved)| catalog.image_of(service) != Some(saved.image));
    for (service, saved) in
        changed.iter().filter_map(|(name, saved)| Some((catalog.swarm.service(name)?, saved)))
    {
        let mut spec = service.spec().clone();
        go_back(&mut spec, saved.image);
        Need::of(&spec, &catalog.swarm).on_any_node(&catalog.swarm).add_to(&mut needs, &spec);
    }
    (with_images(&restore::plan(catalog, &wanted, chosen), &changed), needs)
}

async fn backup(
    backups: &mut Backups<'_>,
    catalog: &Catalog,
    saved: &Saved<'_>,
) -> Result<(Route, Listed), Finding> {
    let wanted =
        Restore { volumes: vec![saved.volume.to_owned()], of: Some(saved.of.clone()), ..Restore::default() };
    let route = restore::routes(catalog, &wanted).remove(0)?;
    let listed = backups.choose(&route, Some(&Moment::Id(saved.snapshot.id.clone())), true).await?;
    // The service gets that image too, so the restore must not warn of it.
    Ok((route, Listed { image: None, ..listed }))
}
