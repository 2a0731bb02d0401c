//! Checks that the nodes have what a stack needs. Asks only nodes on which its changed services run or publish ports.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::facts::Support;
use crate::facts::hardware::DataDisk;
use crate::fleet::HostSession;
use crate::inventory::model::Inventory;
use crate::resource::{Key, Observed, directory};
use crate::run::workflow::Workflow;
use crate::stack::hosts::{HostAnswer, Question, findings, questions};
use crate::stack::plan::{Folder, Planned};
use crate::stack::volumes::folder;
use crate::stack::{disks, listeners, plugins, trial};

/// The most that the trial of a node's volumes may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;

/// Adds to the plan what the nodes lack. Ignores nodes that do not answer.
pub(crate) async fn check(flow: &Workflow<'_>, planned: &mut Planned, members: &[Value], detach: bool) {
    let questions = questions(&planned.work, members);
    if !flow.run.inventory.nodes.iter().any(|node| questions.contains_key(&node.name)) {
        return;
    }
    let ask = async |session: &HostSession| Ok(look(session, questions[session.node()].clone()).await);
    let (mut seen, mut mounted) = (BTreeMap::new(), Vec::new());
    for (node, answer) in flow.on_nodes(|node| questions.contains_key(node), ask).await {
        let Ok(Some((answer, disks))) = answer else { continue };
        mounted.extend(disks.into_iter().map(|disk| (node.clone(), disk.at)));
        seen.insert(node, answer);
    }
    planned.shown.warnings.extend(disks::warnings(&planned.work, members, flow.run.inventory, &mounted));
    for seen in seen.values_mut() {
        planned.shown.folders.extend(take_folders(flow.run.inventory, seen));
        // `up` installs these before it deploys.
        if let Some(plugins) = &mut seen.plugins {
            plugins.extend(flow.run.inventory.plugins.iter().map(|plugin| plugin.name.clone()));
        }
        if detach {
            seen.volumes.retain(|(_, fault)| !matches!(fault, trial::VolumeTrouble::Mount(_)));
        }
    }
    planned.shown.folders.sort();
    planned.shown.folders.dedup();
    let (errors, warnings) = findings(&planned.work, members, &seen);
    planned.shown.problems.extend(errors);
    planned.shown.warnings.extend(warnings);
}

/// Looks for the paths on a node, and tries the volumes.
async fn look(session: &HostSession, question: Question) -> Option<(HostAnswer, Vec<DataDisk>)> {
    let Question { paths, volumes } = question;
    let survey = session.survey(paths.into_iter().map(Key::Directory).collect());
    let script = [listeners::SCRIPT, plugins::SCRIPT].join("\n");
    let (survey, printed) = tokio::join!(survey, session.output_of(&script, MOST_PRINTED));
    let (survey, printed) =
        (survey.ok()?, printed.ok().map(|bytes| String::from_utf8_lossy(&bytes).into_owned()));
    let listeners = printed.as_deref().map(listeners::read).unwrap_or_default();
    let volumes = match volumes.is_empty() {
        true => BTreeSet::new(),
        false => {
            let printed = session.output_of(&trial::script(&volumes), MOST_PRINTED).await.ok()?;
            trial::faults(&volumes, &String::from_utf8_lossy(&printed))
        }
    };
    let is_missing = |(key, observed)| match (key, observed) {
        (Key::Directory(path), Ok(Observed::Directory(directory::Observed::Absent))) => Some(path),
        _ => None,
    };
    let missing = survey.observed.into_iter().filter_map(is_missing).collect();
    let support = survey.facts.kernel.options.get("IP_VS").copied();
    let lacks_ip_vs = matches!(support, Some(Support::Missing | Support::ModuleMissing));
    let plugins = printed.as_deref().map(plugins::programs);
    Some((
        HostAnswer { missing, lacks_ip_vs, listeners, plugins, volumes },
        survey.facts.surroundings.hardware.disks,
    ))
}

/// The missing directories that are folders of shares. skep creates them, so they are no longer faults.
fn take_folders(inventory: &Inventory, seen: &mut HostAnswer) -> Vec<Folder> {
    let mut folders = Vec::new();
    seen.volumes.retain(|(volume, fault)| {
        let missing =
            (*fault == trial::VolumeTrouble::NoDirectory).then(|| folder(volume, inventory)).flatten();
        let stays = missing.is_none();
        folders.extend(missing);
        stays
    });
    folders
}
