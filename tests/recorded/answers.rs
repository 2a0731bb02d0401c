//! What the nodes have answered, and the ways in which one answer can fail.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::File;
use std::io::{BufReader, Write};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use regex_lite::Regex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_agent::host::{Fault, locked};
use skep_lab::Lab;

use crate::record;
use crate::scenes::Scene;

/// The requests to an engine that each manager answers alike.
const OF_SWARM: [&str; 6] =
    ["/services", "/tasks", "/nodes", "/configs", "/secrets", "/networks?filters=%7B%22scope"];

/// The cause of each failure that this test makes.
pub(crate) const CAUSE: &str = "Bad message";

/// A read that is asked more often belongs to a wait, and all its times are alike.
const POLLED: usize = 12;

/// The home at one moment.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Recording {
    /// In seconds since 1970.
    pub(crate) at: i64,
    pub(crate) addresses: BTreeMap<String, String>,
    /// The files of the user.
    pub(crate) files: BTreeMap<PathBuf, Vec<u8>>,
    pub(crate) answers: Mutex<Vec<(Read, Printed)>>,
    /// It answers what is not recorded yet.
    #[serde(skip)]
    pub(crate) lab: Option<Arc<Lab>>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Read {
    pub(crate) node: String,
    pub(crate) request: Request,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Request {
    /// The start of the agent that serves a session.
    Login,
    /// The JSON of a request to that agent.
    Survey(String),
    /// The path of a `GET`.
    Engine(String),
    Agent {
        arguments: String,
        input: String,
    },
    Script(String),
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Printed {
    /// The exit code, or the status of HTTP.
    pub(crate) code: u32,
    pub(crate) output: String,
    pub(crate) errors: String,
}

pub(crate) struct Failure {
    read: Read,
    kind: FailureKind,
}

#[derive(Debug)]
enum FailureKind {
    /// Only when it is asked for this time, from 1.
    Once(usize),
    Always,
    /// The agent answers, but has this value at this JSON pointer.
    Part(String, Value),
}

/// The nodes of one run.
pub(crate) struct Answers {
    pub(crate) recording: Arc<Recording>,
    failure: Option<Failure>,
    asked: Mutex<BTreeMap<Read, usize>>,
}

impl Recording {
    pub(crate) fn read(scene: &Scene) -> Self {
        serde_json::from_reader(BufReader::new(GzDecoder::new(File::open(scene.recording()).unwrap())))
            .unwrap()
    }

    pub(crate) fn write(&self, scene: &Scene) {
        let mut file = GzEncoder::new(File::create(scene.recording()).unwrap(), flate2::Compression::best());
        let text = serde_json::to_string(self).unwrap();
        // The sources of packages and images are those of the computer that records.
        let text = Regex::new(r"//([a-z-]+\.)+[a-z]+").unwrap().replace_all(&text, "//mirror.example");
        file.write_all(text.as_bytes()).unwrap();
        file.finish().unwrap();
    }

    /// On a busy computer, skep also asks a second manager. All managers have the same swarm.
    fn get(&self, read: &Read) -> Option<Printed> {
        let is_about_swarm = matches!(&read.request, Request::Engine(path) if OF_SWARM.iter().any(|start| path.starts_with(start)));
        let fits = |own: &Read| own.request == read.request && (own.node == read.node || is_about_swarm);
        locked(&self.answers).iter().find(|(own, _)| fits(own)).map(|(_, printed)| printed.clone())
    }
}

impl Answers {
    pub(crate) fn new(recording: &Arc<Recording>, failure: Option<Failure>) -> Arc<Self> {
        Arc::new(Self { recording: Arc::clone(recording), failure, asked: Mutex::default() })
    }

    /// None if the read fails.
    pub(crate) async fn get(&self, read: Read) -> Option<Printed> {
        let time = *locked(&self.asked).entry(read.clone()).and_modify(|times| *times += 1).or_insert(1);
        if let Some(lab) = &self.recording.lab
            && self.recording.get(&read).is_none()
        {
            let printed = record::ask(lab, &read).await;
            locked(&self.recording.answers).push((read.clone(), printed));
        }
        let printed = self.recording.get(&read)?;
        match self.failure.as_ref().filter(|failure| failure.read == read).map(|failure| &failure.kind) {
            Some(FailureKind::Always) => None,
            Some(FailureKind::Once(failing)) if *failing == time => None,
            Some(FailureKind::Part(pointer, value)) => {
                let mut answer: Value = serde_json::from_str(&printed.output).unwrap();
                *answer.pointer_mut(pointer).unwrap() = value.clone();
                Some(Printed { output: answer.to_string(), ..printed })
            }
            _ => Some(printed),
        }
    }

    /// The reads of the run that were not recorded.
    pub(crate) fn unknown(&self) -> BTreeSet<Read> {
        locked(&self.asked).keys().filter(|read| self.recording.get(read).is_none()).cloned().collect()
    }

    /// All ways in which one read of the run could have failed. All commands observe the same resources, so one tries each.
    pub(crate) fn possible_failures(&self, with_resources: bool) -> Vec<Failure> {
        let mut all = Vec::new();
        for (read, &times) in locked(&self.asked).iter() {
            let mut kinds =
                Vec::from_iter((1..=if times > POLLED { 1 } else { times }).map(FailureKind::Once));
            kinds.extend((times > 1).then_some(FailureKind::Always));
            let answer =
                self.recording.get(read).and_then(|printed| serde_json::from_str(&printed.output).ok());
            match (&read.request, answer) {
                (Request::Survey(_), Some::<Value>(answer)) => {
                    kinds.push(FailureKind::Part(
                        "/survey/facts/engine".to_owned(),
                        json!({"silent": {"cause": CAUSE}}),
                    ));
                    if with_resources {
                        kinds.extend(results("/survey/observed", &answer["survey"]["observed"]));
                    }
                }
                (Request::Agent { .. }, Some(answer)) => kinds.extend(results("", &answer)),
                _ => {}
            }
            all.extend(kinds.into_iter().map(|kind| Failure { read: read.clone(), kind }));
        }
        all
    }
}

/// A fault for each `Ok` in a value.
fn results(pointer: &str, value: &Value) -> Vec<FailureKind> {
    let below = |key: &str, value| results(&format!("{pointer}/{}", key.replace('/', "~1")), value);
    match value {
        Value::Object(result) if result.contains_key("Ok") => {
            vec![FailureKind::Part(pointer.to_owned(), json!({"Err": Fault::new("a file", CAUSE)}))]
        }
        Value::Object(all) => all.iter().flat_map(|(key, value)| below(key, value)).collect(),
        Value::Array(all) => {
            all.iter().enumerate().flat_map(|(at, value)| below(&at.to_string(), value)).collect()
        }
        _ => Vec::new(),
    }
}

impl fmt::Display for Read {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:.60}", self.node, format!("{:?}", self.request))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kind {
            FailureKind::Part(pointer, _) => write!(f, "{} at {pointer}", self.read),
            kind => write!(f, "{} {kind:?}", self.read),
        }
    }
}
