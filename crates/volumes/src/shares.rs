//! Restores a share on a server that does not export it yet.

use skep_agent::backup::Snapshot;
use skep_agent::backup::volume::SHARE;
use skep_agent::server::measure::Contents;
use skep_docker::MemberState;
use skep_inventory::model::{NodeName, Share};
use skep_plan::cluster::health::Health;
use skep_plan::cluster::{ClusterView, DataRisk, Finding};
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{PhaseName, Plan};

use super::failing::shrunk_backup;
use super::restore::Route;
use super::snapshots::Listed;
use super::{Catalog, step};

/// The newest backup of a share, unless its server has made that. An empty one of that server is from before the export.
pub fn newest<'c>(catalog: &'c Catalog, share: &Share) -> Option<(&'c NodeName, &'c Snapshot)> {
    let name = format!("{SHARE}{}", share.name);
    let all = catalog.entries(&name).filter_map(|(node, entry)| Some((node, entry.backup.as_ref()?)));
    let newest =
        all.filter(|(node, last)| **node != share.server || last.files > 0).max_by_key(|(_, last)| last.time);
    newest.filter(|(node, _)| **node != share.server)
}

/// Whether a folder has newer files than a backup, as after its disk was carried over.
pub fn is_newer(own: &Contents, last: &Snapshot) -> bool {
    own.files > 0 && own.changed > last.time
}

/// The warning that such a folder stays.
pub fn keeps(Share { name, server, path, .. }: &Share) -> Finding {
    let message = format!(
        "{server} has newer files in {} than the backup of the share {name}, and exports those",
        path.display()
    );
    Finding::warning(message)
        .remedy("if they are not those of the share, stop here and move them away")
        .risking(DataRisk::StayBehind)
}

/// The warning if the files of a share take the place of others.
pub fn replaces(Share { name, server, path, .. }: &Share, own: &Contents) -> Option<Finding> {
    let message = format!(
        "{server} has files in {}; they make way for the share {name}, and stay in an old copy",
        path.display()
    );
    (own.files > 0).then(|| Finding::warning(message).risking(DataRisk::Replaced))
}

/// Fails if the old server of a share may still take writes.
pub fn check_is_down(view: &ClusterView<'_>, share: &Share, old: &NodeName) -> Result<(), Finding> {
    let health = Health::of(view);
    if health.cluster.is_some() && health.member(old).is_none_or(|member| member.state == MemberState::Down) {
        return Ok(());
    }
    let message = format!("skep cannot read {old}, which may still serve the share {}", share.name);
    Err(Finding::new(
        &[],
        message,
        format!("bring its SSH login back; if it is lost, run `skep node lost {old}`"),
    ))
}

/// The node does not know the share yet, so the steps name its folder.
pub fn restore(catalog: &Catalog, share: &Share, route: &Route, chosen: &Listed) -> Plan {
    let volume = share.path.to_string_lossy().into_owned();
    let of = chosen.repository.as_ref().unwrap_or(&route.of).clone();
    let fetch =
        BackupAction::Fetch { volume: volume.clone(), of, snapshot: Some(chosen.chosen(catalog.now)) };
    let swap = BackupAction::Swap { volume, replaces: false, labels: [].into() };
    let mut plan = Plan::of(PhaseName::Backup, vec![step(&route.on, fetch), step(&route.on, swap)]);
    plan.warn(shrunk_backup(catalog, route, chosen));
    plan
}
