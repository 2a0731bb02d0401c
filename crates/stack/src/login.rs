//! Reads the user's logins to registries from Docker's `config.json` and from credential helpers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};
use skep_docker::{Credentials, text};
use skep_plan::cluster::Finding;

use super::image::HUB;

/// The name of Docker Hub in `config.json`.
const HUB_ADDRESS: &str = "https://index.docker.io/v1/";

/// The logins of a `config.json`.
#[derive(Default)]
pub struct Logins {
    config: Value,
    /// The content of `DOCKER_AUTH_CONFIG`, which CI systems set. It wins.
    given: Value,
    /// What credential helpers have answered, by the address of the registry.
    answers: RefCell<BTreeMap<String, Result<Option<SecretString>, String>>>,
}

impl Logins {
    /// Whether both come from the same settings, so that one can stand for both.
    pub fn is_like(&self, other: &Self) -> bool {
        self.config == other.config && self.given == other.given && self.warnings() == other.warnings()
    }

    /// Warns of the logins that could not be read.
    pub fn warnings(&self) -> Vec<Finding> {
        let help = "skep continues without this login; check it with `docker login`";
        self.faults().into_iter().map(|fault| Finding::new(&[], fault, help)).collect()
    }

    /// Reads the logins of the user from `$DOCKER_CONFIG/config.json`, else from `~/.docker/config.json`. There are
    /// none if the file does not exist.
    pub fn of_user(variable: impl Fn(&str) -> Option<String>) -> Self {
        let folder = variable("DOCKER_CONFIG").map(PathBuf::from);
        let folder = folder.or_else(|| Some(Path::new(&variable("HOME")?).join(".docker")));
        let read = |folder: PathBuf| std::fs::read(folder.join("config.json")).ok();
        let config = folder.and_then(read).and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let mut logins = Self { config: config.unwrap_or_default(), ..Self::default() };
        if let Some(given) = variable("DOCKER_AUTH_CONFIG").filter(|text| !text.is_empty()) {
            let fault = Err("`DOCKER_AUTH_CONFIG` is not JSON".to_owned());
            match serde_json::from_str(&given) {
                Ok(given) => logins.given = given,
                Err(_) => drop(logins.answers.get_mut().insert(String::new(), fault)),
            }
        }
        logins
    }

    /// The same, with the variables of this process.
    pub fn of_environment() -> Self {
        Self::of_user(|name| std::env::var(name).ok())
    }

    /// The login to a registry, in the form that engines expect. None without a login.
    pub fn to(&self, registry: &str) -> Option<SecretString> {
        let address = if registry == HUB { HUB_ADDRESS } else { registry };
        stored(&self.given, address)
            .or_else(|| self.of_helper(address))
            .or_else(|| stored(&self.config, address))
    }

    /// Why logins that were asked for may be missing.
    fn faults(&self) -> Vec<String> {
        self.answers.borrow().values().filter_map(|answer| answer.as_ref().err().cloned()).collect()
    }

    fn of_helper(&self, address: &str) -> Option<SecretString> {
        let helper = self.config["credHelpers"][address].as_str().or(self.config["credsStore"].as_str());
        let helper = helper.filter(|helper| !helper.is_empty())?;
        self.answers
            .borrow_mut()
            .entry(address.to_owned())
            .or_insert_with(|| ask(helper, address))
            .clone()
            .ok()?
    }
}

/// A login in the form of HTTP's `Authorization` header.
pub fn basic(login: &SecretString) -> Option<SecretString> {
    let login: Value = serde_json::from_slice(&URL_SAFE.decode(login.expose_secret()).ok()?).ok()?;
    let pair = format!("{}:{}", login["username"].as_str()?, login["password"].as_str()?);
    Some(format!("Basic {}", STANDARD.encode(pair)).into())
}

/// The identity token of a login, if it has one instead of a password.
pub fn identity_token(login: &SecretString) -> Option<SecretString> {
    let login: Value = serde_json::from_slice(&URL_SAFE.decode(login.expose_secret()).ok()?).ok()?;
    login["identitytoken"].as_str().map(SecretString::from)
}

fn stored(config: &Value, address: &str) -> Option<SecretString> {
    let auths = config["auths"].as_object()?;
    let host = |address: &str| {
        let address = address.trim_start_matches("https://").trim_start_matches("http://");
        address.split('/').next().unwrap_or_default().to_owned()
    };
    let of_same_host =
        || auths.iter().find(|(known, _)| host(known) == host(address)).map(|(_, login)| login);
    let known = auths.get(address).or_else(of_same_host)?;
    let pair = known["auth"]
        .as_str()
        .and_then(|auth| STANDARD.decode(auth).ok())
        .and_then(|bytes| String::from_utf8(bytes).ok());
    let (user, password) = match pair.as_deref().and_then(|pair| pair.split_once(':')) {
        Some((user, password)) => (user, password.trim_end_matches('\0')),
        None => (text(&known["username"]), text(&known["password"])),
    };
    let token = text(&known["identitytoken"]);
    let is_empty = password.is_empty() && token.is_empty();
    (!is_empty).then(|| login(user, password, token, address))
}

/// Asks a credential helper, a program named `docker-credential-…`.
fn ask(helper: &str, address: &str) -> Result<Option<SecretString>, String> {
    let program = format!("docker-credential-{helper}");
    let failed = |cause: String| format!("cannot ask `{program}` for the login to {address}: {cause}");
    let child = Command::new(&program)
        .arg("get")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn();
    let mut child = child.map_err(|error| failed(error.to_string()))?;
    if let Some(mut input) = child.stdin.take() {
        // A helper that ends without reading says more by its exit code.
        let _ = input.write_all(address.as_bytes());
    }
    let output = child.wait_with_output().map_err(|error| failed(error.to_string()))?;
    // Helpers also fail if they have no login for the registry.
    if !output.status.success() {
        let has_none = String::from_utf8_lossy(&output.stdout).contains("credentials not found");
        return if has_none { Ok(None) } else { Err(failed(format!("it ended with {}", output.status))) };
    }
    let reply: Value =
        serde_json::from_slice(&output.stdout).map_err(|_| failed("its answer is not JSON".into()))?;
    let (user, secret) = (Credentials(&reply).user(), Credentials(&reply).secret());
    Ok(Some(match user {
        "<token>" => login("", "", secret, address),
        user => login(user, secret, "", address),
    }))
}

fn login(user: &str, password: &str, token: &str, address: &str) -> SecretString {
    let login = match token {
        "" => json!({ "username": user, "password": password, "serveraddress": address }),
        token => json!({ "identitytoken": token, "serveraddress": address }),
    };
    // Engines accept only URL-safe base64. They ignore a login in standard base64 without an error.
    SecretString::from(URL_SAFE.encode(login.to_string()))
}

#[cfg(test)]
mod tests {

    use super::*;

    /// The login that skep sends to an engine.
    fn sent(config: &Value, registry: &str) -> Value {
        let login =
            Logins::of_user(|name| (name == "DOCKER_AUTH_CONFIG").then(|| config.to_string())).to(registry);
        let decoded = |login: SecretString| URL_SAFE.decode(login.expose_secret()).expect("URL-safe base64");
        login.map(|login| serde_json::from_slice(&decoded(login)).expect("JSON")).unwrap_or_default()
    }

    #[test]
    fn logins_are_found_as_docker_wrote_them() {
        let auth = |pair: &str| json!({ "auth": STANDARD.encode(pair) });
        let config = json!({ "auths": {
            "https://index.docker.io/v1/": auth("me:p>q?~"),
            "https://ghcr.io": auth("you:a:b"),
            "registry.lan:5000": { "username": "x", "password": "y" },
            "tokens.lan": { "auth": STANDARD.encode("t:"), "identitytoken": "abc" },
            "empty.lan": {},
        } });
        for (registry, user, password) in
            [("docker.io", "me", "p>q?~"), ("ghcr.io", "you", "a:b"), ("registry.lan:5000", "x", "y")]
        {
            let login = sent(&config, registry);
            assert_eq!(
                (&login["username"], &login["password"]),
                (&user.into(), &password.into()),
                "{registry}"
            );
        }
        assert_eq!(sent(&config, "tokens.lan")["identitytoken"], "abc");
        assert_eq!([sent(&config, "empty.lan"), sent(&config, "other.lan")], [Value::Null, Value::Null]);
    }

    #[test]
    fn a_helper_that_is_missing_is_named() {
        let config = json!({ "credsStore": "skep-test-none" });
        let logins = Logins { config, ..Logins::default() };
        assert!(logins.to("ghcr.io").is_none());
        let told = logins.faults().concat();
        assert!(told.contains("`docker-credential-skep-test-none`"), "{told}");
    }

    #[test]
    fn a_variable_that_is_not_json_is_named() {
        let logins = Logins::of_user(|name| (name == "DOCKER_AUTH_CONFIG").then(|| "me:sesame".to_owned()));
        assert_eq!(logins.faults(), ["`DOCKER_AUTH_CONFIG` is not JSON"]);
    }
}
