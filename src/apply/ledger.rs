//! What `skep serve` has deployed, and what the user has paused. The swarm keeps it in a label of the config
//! `skep-serve`, so every manager and the user's computer see the same.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::docker::{Config, request};
use crate::engine::{Api, Error};
use crate::inventory::model::NodeName;
use crate::inventory::serve::names_service;

const CONFIG: &str = "skep-serve";
const LABEL: &str = "skep.serve";
const VERSION: u32 = 1;
/// How often a change is tried while others change the ledger too.
const TRIES: usize = 10;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Ledger {
    /// The last commit that was tried.
    pub(crate) commit: Option<CommitRecord>,
    /// For each stack, what its files said about each service when that was last deployed; see `serve/sources.rs`.
    pub(crate) sources: BTreeMap<String, BTreeMap<String, String>>,
    /// What `skep serve` itself has last given the hosts.
    pub(crate) host_sums: BTreeMap<String, String>,
    /// The newest image that was seen, by service.
    pub(crate) images: BTreeMap<String, ImageRecord>,
    /// Patterns of the services that must stay as they are.
    pub(crate) paused: BTreeSet<String>,
    /// The node that is deploying, and a number that it keeps increasing.
    pub(crate) lease: Option<(NodeName, u64)>,
    /// Why its looks fail, if they have done so several times and no commit or image is the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) failure: Option<String>,
    /// Which problems the user has got messages about. A node that stands by goes on from there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) told: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommitRecord {
    pub(crate) id: String,
    pub(crate) at: Timestamp,
    /// A sum of the settings, keys and pauses. If these change, the commit may lead to something else.
    pub(crate) basis: String,
    /// What has failed.
    pub(crate) problems: Vec<String>,
    /// How many more tries there will be.
    pub(crate) tries_left: u8,
    /// The parts of the inventory that wait for `skep up`, and the services that wait for those.
    pub(crate) waiting: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ImageRecord {
    pub(crate) image: String,
    pub(crate) digest: String,
    pub(crate) state: ImageState,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ImageState {
    /// The rule is `tell`.
    Available,
    /// It waits for the window, or for the end of a pause.
    Waiting,
    /// The service has run it. If it runs another one now, the user wanted that.
    Deployed,
    /// It is not tried again.
    Failed(String),
}

impl Ledger {
    pub(crate) fn is_paused(&self, stack: &str, service: &str) -> bool {
        self.paused.iter().any(|pattern| names_service(pattern, stack, service))
    }

    /// Reads it. It is empty if the swarm has none yet.
    pub(crate) async fn read(api: &Api) -> Result<Self, Error> {
        config(api).await?.as_ref().map_or(Ok(Self::default()), Self::of)
    }

    /// Changes it, unless somebody else has changed it since it was read; then `change` gets the newer one.
    pub(crate) async fn change<T>(api: &Api, change: impl Fn(&mut Self) -> T) -> Result<T, Error> {
        const DOING: &str = "write the state of `skep serve`";
        let mut tries = 1..TRIES;
        loop {
            let config = config(api).await?;
            let before = config.as_ref().map_or(Ok(Self::default()), Self::of)?;
            let mut ledger = before.clone();
            let result = change(&mut ledger);
            if ledger == before {
                return Ok(result);
            }
            let spec = request::config_of_labels(CONFIG, &json!({ LABEL: ledger.label() }));
            let path = Config::write_path(config.as_ref().map(Config));
            match api.post(DOING, &path, &spec, None).await {
                Err(Error::Refused { status, message, .. })
                    if (status == 409 || message.contains("out of sequence")) && tries.next().is_some() => {}
                written => return written.map(|_| result),
            }
        }
    }

    fn label(&self) -> String {
        let mut label = json!(self);
        label["version"] = VERSION.into();
        label.to_string()
    }

    fn of(config: &Value) -> Result<Self, Error> {
        let label = serde_json::from_str::<Value>(Config(config).labels().get(LABEL).unwrap_or_default())
            .unwrap_or_default();
        let known = (label["version"] == VERSION).then(|| serde_json::from_value(label).ok()).flatten();
        known.ok_or_else(|| Error::Refused {
            doing: "read the state of `skep serve`",
            status: 409,
            message: format!("the config {CONFIG} is from a newer skep, or not from skep"),
        })
    }
}

async fn config(api: &Api) -> Result<Option<Value>, Error> {
    match api.get("read the state of `skep serve`", &format!("/configs/{CONFIG}")).await {
        Err(Error::Refused { status: 404, .. }) => Ok(None),
        read => read.map(|config| (Config(&config).name() == CONFIG).then_some(config)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_is_read_whole_and_a_newer_one_is_refused() {
        let label = include_str!("../../tests/fixtures/serve/ledger-v1.json");
        let read = |label: &str| Ledger::of(&json!({ "Spec": { "Labels": { LABEL: label } } }));
        let ledger = read(label).unwrap();
        assert!(ledger.is_paused("db", "main") && !ledger.is_paused("web", "app"));
        assert_eq!(
            serde_json::from_str::<Value>(&ledger.label()).unwrap(),
            serde_json::from_str::<Value>(label).unwrap()
        );
        assert!(read(&label.replace(r#""version":1"#, r#""version":2"#)).is_err() && read("").is_err());
    }
}
