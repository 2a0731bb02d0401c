//! Managed plugins of an engine, which come from registries like images.

use std::time::Duration;

use hyper::Method;
use secrecy::SecretString;
use serde_json::Value;

use super::api::request;
use super::{Api, Error, TimeLimits, query};

/// How long a plugin may take to arrive.
const PULL: Duration = Duration::from_secs(600);

/// How long a plugin may take to start, in seconds.
const START: u8 = 30;

/// A plugin to install.
#[derive(Debug, Clone, Copy)]
pub struct Plugin<'a> {
    /// The name that services use.
    pub name: &'a str,
    /// Its image.
    pub image: &'a str,
    /// Its settings, as `NAME=VALUE`.
    pub settings: &'a [String],
    /// The rights that it gets.
    pub rights: &'a Value,
    /// Whether the engine has it already, and should replace it.
    pub update: bool,
}

impl Api {
    /// The rights on the host that a plugin asks for: a list of objects with `Name`, `Description` and `Value`.
    ///
    /// # Errors
    /// If the engine does not answer, or the registry refuses.
    pub async fn plugin_rights(&self, plugin: &str, login: Option<&SecretString>) -> Result<Value, Error> {
        let path = format!("/plugins/privileges?remote={}", query(plugin));
        self.json("ask the registry for the plugin", request(Method::GET, &path, None, login)).await
    }

    /// Installs a plugin or another version of it, and starts it. The engine refuses if the plugin wants other rights by
    /// now.
    ///
    /// # Errors
    /// As [`Api::plugin_rights`].
    pub async fn add_plugin(&self, plugin: &Plugin<'_>, login: Option<&SecretString>) -> Result<(), Error> {
        const DOING: &str = "install the plugin";
        let Plugin { name, image, settings, rights, update } = *plugin;
        let path = match update {
            false => format!("/plugins/pull?remote={}&name={}", query(image), query(name)),
            true => {
                // It may be stopped already, if an earlier run was interrupted.
                let stop = format!("/plugins/{name}/disable?force=1");
                let _ = self.text("stop the plugin", request(Method::POST, &stop, None, None)).await;
                format!("/plugins/{name}/upgrade?remote={}", query(image))
            }
        };
        let patient = Self { limits: TimeLimits { request: PULL, ..self.limits }, ..self.clone() };
        match patient.text(DOING, request(Method::POST, &path, Some(rights), login)).await {
            Ok(said) => {
                // The engine answers before it begins, and reports failures in the lines that follow.
                let mut lines = said.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
                if let Some(error) = lines.find_map(|line| Some(line["error"].as_str()?.to_owned())) {
                    return Err(Error::answer(DOING, &error));
                }
            }
            // It is there, but does not run.
            Err(Error::Refused { status: 409, .. }) => {}
            Err(error) => return Err(error),
        }
        let set = self.set_up_plugin(name, settings).await;
        // With a wrong setting, it still has its old ones, and the volumes of its node need it.
        if set.is_ok() || update {
            self.start_plugin(name).await?;
        }
        set
    }

    async fn set_up_plugin(&self, name: &str, settings: &[String]) -> Result<(), Error> {
        if settings.is_empty() {
            return Ok(());
        }
        let path = format!("/plugins/{name}/set");
        self.text("set up the plugin", request(Method::POST, &path, Some(&settings.into()), None))
            .await
            .map(drop)
    }

    async fn start_plugin(&self, name: &str) -> Result<(), Error> {
        let path = format!("/plugins/{name}/enable?timeout={START}");
        match self.text("start the plugin", request(Method::POST, &path, None, None)).await {
            Err(Error::Refused { message, .. }) if message.contains("already enabled") => Ok(()),
            other => other.map(drop),
        }
    }
}
