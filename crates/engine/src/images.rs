//! Pulls, names and removes the images of an engine.

use std::collections::BTreeMap;
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::{Method, StatusCode};
use secrecy::SecretString;
use serde_json::Value;
use skep_agent::resource::Progress;
use tokio::time::timeout;

use super::api::request;
use super::{Api, Error, query};

/// How long a pull may report nothing. A board is silent for minutes while it checks a large layer.
const SILENCE: Duration = Duration::from_secs(900);

/// The bytes of each layer that have arrived, and its size.
#[derive(Default)]
struct Layers(BTreeMap<String, (u64, u64)>);

impl Layers {
    /// Returns the progress if the line has changed it.
    fn read(&mut self, line: &Value) -> Option<Progress> {
        let number = |key: &str| line["progressDetail"][key].as_u64().unwrap_or_default();
        let layer = self.0.entry(line["id"].as_str()?.to_owned()).or_default();
        match line["status"].as_str()? {
            "Downloading" => *layer = (number("current"), number("total")),
            "Download complete" => layer.0 = layer.1,
            _ => return None,
        }
        let (done, total) = self.0.values().fold((0, 0), |sum, layer| (sum.0 + layer.0, sum.1 + layer.1));
        Some(Progress { text: String::new(), done, total })
    }
}

impl Api {
    /// Pulls an image by its digest. The engine stops if this is dropped.
    ///
    /// # Errors
    /// If the engine does not answer, or cannot get the image.
    pub async fn pull(
        &self,
        repository: &str,
        digest: &str,
        login: Option<&SecretString>,
        progress: impl Fn(Progress),
    ) -> Result<(), Error> {
        const DOING: &str = "pull the image";
        let path = format!("/images/create?fromImage={}&tag={}", query(repository), query(digest));
        let mut answer =
            self.send(DOING, request(Method::POST, &path, None, login), StatusCode::is_success).await?;
        let (mut layers, mut rest) = (Layers::default(), Vec::new());
        let silent = |_| Error::Timeout { doing: DOING, after: SILENCE };
        while let Some(frame) = timeout(SILENCE, answer.frame()).await.map_err(silent)? {
            let frame = frame.map_err(|error| Error::Relay { doing: DOING, cause: error.to_string() })?;
            rest.extend(frame.into_data().unwrap_or_default());
            while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
                let line: Value = serde_json::from_slice(rest.drain(..=end).as_slice()).unwrap_or_default();
                // The engine answers before it begins, and reports failures in the lines that follow.
                if let Some(message) = line["errorDetail"]["message"].as_str().or(line["error"].as_str()) {
                    return Err(Error::Refused {
                        doing: DOING,
                        status: 500,
                        message: skep_base::fetch::without_web_page(message),
                    });
                }
                layers.read(&line).into_iter().for_each(&progress);
            }
        }
        Ok(())
    }

    /// Gives an image one more name.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn tag(&self, image: &str, repository: &str, tag: &str) -> Result<(), Error> {
        let path = format!("/images/{image}/tag?repo={}&tag={}", query(repository), query(tag));
        self.text("name the image", request(Method::POST, &path, None, None)).await.map(drop)
    }

    /// Removes a name of an image, and the image with its last name. The engine refuses if a container uses it.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn remove_image(&self, image: &str) -> Result<(), Error> {
        self.delete("remove the image", &format!("/images/{image}")).await
    }
}
