//! Reads and changes the [`Ledger`]. The swarm keeps it in a label of the config `skep-serve`, so every manager and the
//! user's computer see the same.

use serde_json::{Value, json};
use skep_docker::{Config, SwarmSnapshot, request};
use skep_engine::{Api, Error};
use skep_stack::ledger::Ledger;

const CONFIG: &str = "skep-serve";
const LABEL: &str = "skep.serve";
const VERSION: u32 = 1;
/// How often a change is tried while others change the ledger too.
const TRIES: usize = 10;

/// Reads it. It is empty if the swarm has none yet.
pub async fn read(api: &Api) -> Result<Ledger, Error> {
    config(api).await?.as_ref().map_or(Ok(Ledger::default()), of)
}

/// The one among the configs of a snapshot. It is empty if that has none, or one of a newer skep.
pub fn in_swarm(swarm: &SwarmSnapshot) -> Ledger {
    swarm
        .configs
        .iter()
        .find(|config| config.name() == CONFIG)
        .and_then(|config| of(config).ok())
        .unwrap_or_default()
}

/// Changes it, unless somebody else has changed it since it was read; then `change` gets the newer one.
pub async fn change<T>(api: &Api, change: impl Fn(&mut Ledger) -> T) -> Result<T, Error> {
    const DOING: &str = "write the state of `skep serve`";
    let mut tries = 1..TRIES;
    loop {
        let config = config(api).await?;
        let before = config.as_ref().map_or(Ok(Ledger::default()), of)?;
        let mut ledger = before.clone();
        let result = change(&mut ledger);
        if ledger == before {
            return Ok(result);
        }
        let spec = request::config_of_labels(CONFIG, &json!({ LABEL: label(&ledger) }));
        let path = Config::write_path(config.as_ref());
        match api.post(DOING, &path, &spec, None).await {
            Err(error) if error.is_overtaken() && tries.next().is_some() => {}
            written => return written.map(|_| result),
        }
    }
}

fn label(ledger: &Ledger) -> String {
    let mut label = json!(ledger);
    label["version"] = VERSION.into();
    label.to_string()
}

fn of(config: &Config) -> Result<Ledger, Error> {
    let label =
        serde_json::from_str::<Value>(config.labels().get(LABEL).unwrap_or_default()).unwrap_or_default();
    let known = (label["version"] == VERSION).then(|| serde_json::from_value(label).ok()).flatten();
    known.ok_or_else(|| Error::Refused {
        doing: "read the state of `skep serve`",
        status: 409,
        message: format!("the config {CONFIG} is from a newer skep, or not from skep"),
    })
}

async fn config(api: &Api) -> Result<Option<Config>, Error> {
    match api.get("read the state of `skep serve`", &format!("/configs/{CONFIG}")).await {
        Err(Error::Refused { status: 404, .. }) => Ok(None),
        read => read.map(Config::from).map(|config| (config.name() == CONFIG).then_some(config)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_is_read_whole_and_a_newer_one_is_refused() {
        let stored = include_str!("../../../../tests/fixtures/serve/ledger-v1.json");
        let read = |label: &str| of(&json!({ "Spec": { "Labels": { LABEL: label } } }).into());
        let ledger = read(stored).unwrap();
        assert!(ledger.is_paused("db", "main") && !ledger.is_paused("web", "app"));
        assert_eq!(
            serde_json::from_str::<Value>(&label(&ledger)).unwrap(),
            serde_json::from_str::<Value>(stored).unwrap()
        );
        assert!(read(&stored.replace(r#""version":1"#, r#""version":2"#)).is_err() && read("").is_err());
    }
}
