//! The user's files with keys and logins for `skep serve`, in the form that the programs on the manager read.

use percent_encoding::percent_decode_str;
use serde_json::Value;
use skep_base::user_file::{value, values};

use super::{GitAddress, Serve};
use crate::external_shares;
use skep_agent::mask::userinfos;

/// How the secret keys of age begin.
const AGE_KEYS: [&str; 2] = ["AGE-SECRET-KEY-", "AGE-PLUGIN-"];

/// The lines `username=` and `password=`. The file may also be one of git's own, with lines `https://USER:TOKEN@HOST`.
pub fn git_login(text: &str, serve: &Serve) -> Result<String, String> {
    let host = |url| Some(GitAddress::read(url)?.host.to_ascii_lowercase());
    let wanted = serve.policy.repository.as_ref().and_then(|repository| host(&repository.url));
    let urls: Vec<_> = values(text)
        .filter(|(_, line)| line.starts_with("http"))
        .map(|(_, url)| format!("{url}/a"))
        .collect();
    let plain = external_shares::credentials(text);
    if plain.is_ok() || urls.is_empty() {
        return plain;
    }
    let url = urls.iter().find(|url| wanted.is_none() || host(url) == wanted);
    let login = url.and_then(|url| url[userinfos(url).next()?].split_once(':'));
    let decoded = |part| percent_decode_str(part).decode_utf8_lossy().replace(char::is_control, "");
    match login {
        Some((user, token)) => {
            external_shares::credentials(&format!("username={}\npassword={}", decoded(user), decoded(token)))
        }
        None => Err(format!("it has no line `https://USER:TOKEN@{}`", wanted.as_deref().unwrap_or("HOST"))),
    }
}

/// The file without the quotes and the `NAME=` around its keys.
pub fn age_keys(text: &str) -> String {
    let plain = |line: &str| match value(line) {
        key if key != line.trim() && AGE_KEYS.iter().any(|start| key.starts_with(start)) => {
            format!("{key}\n")
        }
        _ => line.to_owned(),
    };
    text.split_inclusive('\n').map(plain).collect()
}

/// Why age cannot decrypt with this file, and what helps.
pub(crate) fn age_doubt(text: &str) -> Option<(&'static str, &'static str)> {
    let has =
        |starts: &[&str]| values(text).any(|(_, line)| starts.iter().any(|start| line.starts_with(start)));
    let help = "name the file that `age-keygen` has written, with a line `AGE-SECRET-KEY-…`";
    match () {
        () if has(&AGE_KEYS) || text.contains("PRIVATE KEY") => None,
        () if has(&["age1", "ssh-"]) => Some(("it has only a public key, which cannot decrypt", help)),
        () => Some(("it has no key of age", help)),
    }
}

/// Why the manager gets no login from this `config.json`, and what helps.
pub(crate) fn logins_doubt(text: &str) -> Option<(&'static str, &'static str)> {
    let help = "write one with `docker --config FOLDER login REGISTRY`, after `echo '{\"auths\": {\"REGISTRY\": {}}}' \
                >FOLDER/config.json`";
    let Ok(config) = serde_json::from_str::<Value>(text) else { return Some(("it is not JSON", help)) };
    let is_login = |login: &Value| {
        ["auth", "password", "identitytoken"].iter().any(|key| login[key].as_str() > Some(""))
    };
    match config["auths"].as_object().is_some_and(|logins| logins.values().any(is_login)) {
        true => None,
        false if config.get("credsStore").or(config.get("credHelpers")).is_some() => {
            Some(("its logins are in a store of this computer, which the manager does not have", help))
        }
        false => Some(("it has no logins", help)),
    }
}
