//! Asks a node about volumes and folders: whether they have files, how many, and how old these are.

use std::collections::BTreeMap;

use skep_agent::host::Fault;
use skep_agent::server::measure::{Answer, COMMAND, Contents, Question};
use skep_exec::fleet::HostSession;
use skep_volumes::copies::{Measure, Measures};

/// How much is read.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Depth {
    FirstFile,
    All,
}

/// The answer of a node. A path that is in neither map does not exist.
pub(crate) struct Measured {
    pub(crate) found: Measures,
    /// By the name of the volume. It may have files.
    pub(crate) unread: BTreeMap<String, Fault>,
}

impl Measured {
    /// What is known about these paths of a node that has not answered.
    pub(crate) fn failed(paths: &[(String, String, Depth)], fault: &Fault) -> Self {
        let fault = fault.clone().help("`skep status` shows why");
        Self {
            found: Measures::new(),
            unread: paths.iter().map(|(name, ..)| (name.clone(), fault.clone())).collect(),
        }
    }
}

/// `paths` has the name of each volume with its path.
pub(crate) async fn measure(
    session: &HostSession,
    paths: &[(String, String, Depth)],
) -> Result<Measured, Fault> {
    let mut measured = Measured { found: Measures::new(), unread: BTreeMap::new() };
    if paths.is_empty() {
        return Ok(measured);
    }
    let most = |depth| if depth == Depth::All { u64::MAX } else { 1 };
    let questions: Vec<Question> = paths.iter().map(|(_, path, depth)| (path.into(), most(*depth))).collect();
    let printed = session.output_of_agent(COMMAND, &serde_json::json!(questions).to_string()).await?;
    let answers: Vec<Answer> =
        serde_json::from_str(&printed).map_err(|error| Fault::new(session.node(), error))?;
    for ((name, _, depth), answer) in paths.iter().zip(answers) {
        match answer {
            Ok(Some(Contents { files, bytes, changed, is_remote })) => {
                let measure =
                    Measure { bytes: (*depth == Depth::All).then_some(bytes), files, changed, is_remote };
                measured.found.insert((session.node().clone(), name.clone()), measure);
            }
            Ok(None) => {}
            Err(fault) => drop(measured.unread.insert(name.clone(), fault)),
        }
    }
    Ok(measured)
}
