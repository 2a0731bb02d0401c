//! The warnings about what stays on a purged host, each with its reason.

use skep_agent::facts::projects::FOLDER;
use skep_agent::project::compose_file::PRIVATE;
use skep_agent::resource::footprint::Purpose;
use skep_base::words::list;

use super::HostPurge;
use super::packages::EngineFate;
use crate::cluster::Finding;

/// Why the files with these purposes may stay.
const REASONS: [(&[Purpose], &str); 4] = [
    (&[Purpose::Login], "your login depends on them"),
    (&[Purpose::Boot], "skep does not change how a host boots that it no longer looks after"),
    (&[Purpose::Disk], "they mount disks that may have your data"),
    (&[Purpose::Engine, Purpose::DiskOrder], "Docker needs them"),
];

pub(super) fn warnings(purge: &HostPurge<'_>) -> Vec<Finding> {
    engine(purge).into_iter().chain(files(purge)).chain(projects(purge)).collect()
}

fn projects(purge: &HostPurge<'_>) -> Option<Finding> {
    let node = &purge.node.name;
    purge.host.facts.surroundings.projects.notes.first()?;
    let message = format!(
        "{FOLDER} stays on {node}, and so does {PRIVATE}: they have the secrets and variables of its Compose projects"
    );
    Some(Finding::warning_of(
        node,
        message,
        "`docker compose` works in each project's folder; delete its folders in all three places when you end a project",
    ))
}

fn engine(purge: &HostPurge<'_>) -> Option<Finding> {
    let node = &purge.node.name;
    let reason = match purge.packages.engine {
        EngineFate::Absent | EngineFate::Goes => return None,
        EngineFate::IsUsers => "skep finds no sign that it has installed it".to_owned(),
        EngineFate::HasContainers => format!("it runs {}", list(&purge.footprint.containers)),
        EngineFate::IsNeeded => "another package depends on it".to_owned(),
    };
    let help = "if you do not need it, remove its packages with apt; its volumes then stay too";
    Some(Finding::warning_of(node, format!("Docker stays on {node}: {reason}"), help))
}

fn files(purge: &HostPurge<'_>) -> Option<Finding> {
    let node = &purge.node.name;
    let unwanted = purge.unwanted_settings();
    let mut groups = Vec::new();
    for (purposes, reason) in REASONS {
        let kept = Vec::from_iter(purposes.iter().copied().filter(|purpose| !unwanted.contains(purpose)));
        let paths = purge.footprint.files_for(&kept);
        if !paths.is_empty() {
            let paths = Vec::from_iter(paths.iter().map(|path| path.display()));
            groups.push(format!("{} ({reason})", list(&paths)));
        }
    }
    if groups.is_empty() {
        return None;
    }
    let message = format!("these files stay on {node}: {}", groups.join("; "));
    Some(Finding::warning_of(node, message, "they work without skep, and are yours to change"))
}
