//! Chooses the backup that each volume is restored from.

use skep_plan::cluster::{Finding, Severity};
use skep_volumes::Catalog;
use skep_volumes::restore::{Restore, Route};
use skep_volumes::snapshots::{Listed, Moment};

use super::backups::Backups;

/// Which backup is meant, and which part of it.
#[derive(Default)]
pub(crate) struct Selection {
    pub(crate) moment: Option<Moment>,
    /// The value of `--target`.
    pub(crate) target: Option<usize>,
    /// A file or folder in the volume. It begins with a slash.
    pub(crate) path: Option<String>,
}

/// The backup for each route, and the warnings about newer ones that it does not take.
pub(in crate::run) async fn choose(
    backups: &mut Backups<'_>,
    routes: Vec<Result<Route, Finding>>,
    wanted: &Restore,
    selection: &Selection,
) -> (Vec<Result<(Route, Listed), Finding>>, Vec<Finding>) {
    let catalog = backups.catalog;
    let mut chosen = Vec::new();
    let mut warnings = Vec::new();
    let is_plain = selection.target.is_none() && selection.moment.is_none() && wanted.of.is_none();
    for route in routes {
        if is_plain
            && wanted.into.is_none()
            && let Ok(route) = &route
            && catalog.has_begun(route)
        {
            if let Some(listed) = Box::pin(backups.fetched_last(route)).await {
                chosen.push(Ok((route.clone(), listed)));
                continue;
            }
            let message =
                format!("the interrupted restore of {} may have begun with another backup", route.volume);
            warnings.push(
                Finding::warning(message).remedy("if you want that one, repeat its `--from` and `--target`"),
            );
        }
        let route = match route {
            Ok(route) if is_plain => newer_backups(catalog, &route.volume).map(|newer| {
                warnings.extend(newer);
                route
            }),
            route => route,
        };
        chosen.push(match route {
            Ok(route) => backups
                .choose(&route, selection.moment.as_ref(), wanted.of.is_some())
                .await
                .map(|listed| (route, listed)),
            Err(refusal) => Err(refusal),
        });
    }
    warnings.extend(chosen.iter().flatten().flat_map(|(route, listed)| backups.flaws(route, listed)));
    (chosen, warnings)
}

/// The warnings about backups that are newer than the one which a plain restore takes. Fails if the user has to choose.
fn newer_backups(catalog: &Catalog, volume: &str) -> Result<Vec<Finding>, Finding> {
    match catalog.newer_at_other_target(volume).map(|(_, newer)| newer) {
        Some(newer) if newer.severity == Severity::Error => Err(newer),
        newer => Ok(newer.into_iter().chain(catalog.newer_on_lost_stand_in(volume)).collect()),
    }
}
