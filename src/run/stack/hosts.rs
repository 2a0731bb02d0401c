//! Checks that the nodes have what a stack needs. Asks only nodes on which its changed services run or publish ports.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde_json::Value;
use skep_agent::facts::Support;
use skep_agent::facts::hardware::DataDisk;
use skep_agent::resource::{Key, Observed, directory};
use skep_exec::fleet::HostSession;
use skep_gate::Paths;
use skep_gate::deployment::DeploymentFacts;
use skep_inventory::model::NodeName;
use skep_stack::hosts::{HostAnswer, Question, questions};
use skep_stack::plan::ServiceChange;
use skep_stack::{listeners, plugins, trial};

use crate::run::workflow::Workflow;

/// The most that the trial of a node's volumes may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;

/// Adds the answers of the nodes to the facts, and those of the nodes `also`. Ignores nodes that do not answer.
pub(crate) async fn ask(
    flow: &Workflow<'_>,
    work: &[ServiceChange],
    members: &[Value],
    also: impl Iterator<Item = NodeName>,
    facts: &mut DeploymentFacts,
) {
    let mut questions = questions(work, members);
    for node in also {
        questions.entry(node).or_default();
    }
    let ask = async |session: &HostSession| Ok(look(session, questions[session.node()].clone()).await);
    for (node, answer) in flow.on_nodes(|node| questions.contains_key(node), ask).await {
        let Ok(Some((answer, disks))) = answer else { continue };
        facts.disks.extend(disks.into_iter().map(|disk| (node.clone(), disk)));
        facts.hosts.insert(node, answer);
    }
}

/// Those of these paths that do not exist. Ignores nodes that do not answer.
pub(crate) async fn absent(flow: &Workflow<'_>, paths: &Paths) -> Paths {
    let ask = async |session: &HostSession| {
        let survey =
            session.survey(paths[session.node()].iter().cloned().map(Key::Directory).collect()).await?;
        Ok(BTreeSet::from_iter(survey.observed.into_iter().filter_map(if_absent)))
    };
    let answers = flow.on_nodes(|node| paths.contains_key(node), ask).await;
    answers
        .into_iter()
        .filter_map(|(node, found)| Some((node, found.ok().filter(|it| !it.is_empty())?)))
        .collect()
}

fn if_absent<E>(answer: (Key, Result<Observed, E>)) -> Option<PathBuf> {
    match answer {
        (Key::Directory(path), Ok(Observed::Directory(directory::Observed::Absent))) => Some(path),
        _ => None,
    }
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
    let missing = survey.observed.into_iter().filter_map(if_absent).collect();
    let lacks = |option| {
        matches!(survey.facts.kernel.options.get(option), Some(Support::Missing | Support::ModuleMissing))
    };
    let (lacks_ip_vs, lacks_esp) = (lacks("IP_VS"), lacks("INET_ESP"));
    let plugins = printed.as_deref().map(plugins::programs);
    Some((
        HostAnswer { missing, lacks_ip_vs, lacks_esp, listeners, plugins, volumes },
        survey.facts.surroundings.hardware.disks,
    ))
}
