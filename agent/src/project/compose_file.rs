//! The compose file that skep writes into a project's folder. Its first line has the sum of the rest, so an edit shows.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::{Deserialize, Serialize};

use super::Home;
use super::site::{self, fault};
use crate::facts::projects::Projects;
use crate::host::{Fault, Host};
use crate::resource::file::sha256;

/// The files that `docker compose` looks for. The first one wins.
pub const USUAL: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
/// The files that it adds by itself.
pub const OVERRIDES: [&str; 4] = [
    "compose.override.yaml",
    "compose.override.yml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];
/// The user's own files get this after their names.
pub const SET_ASIDE: &str = ".before-skep";

const HEADING: &str = "# Written by skep. Make your edits in the files that its inventory names. ";

/// What `docker compose` would read in a project's folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ComposeFile {
    /// Nothing.
    #[default]
    Absent,
    /// These files of the user.
    Users(Vec<PathBuf>),
    /// The text of skep with this sum.
    Written(String),
    /// That of skep, with changes by hand in this file.
    Edited(PathBuf),
}

pub(super) fn read(host: &Host, home: &Home) -> Result<ComposeFile, Fault> {
    let is_link = host.path(&home.compose_file).is_symlink();
    let content = if is_link { None } else { site::read(host, home, &home.compose_file)? };
    let text = String::from_utf8_lossy(content.as_deref().unwrap_or_default());
    let Some((sum, rest)) = text.strip_prefix(HEADING).and_then(|rest| rest.split_once('\n')) else {
        let mut users = beside(host, home, &[&USUAL[1..], &OVERRIDES].concat());
        users.extend((is_link || content.is_some()).then(|| home.compose_file.clone()));
        return Ok(if users.is_empty() { ComposeFile::Absent } else { ComposeFile::Users(users) });
    };
    if sum != sha256(rest.as_bytes()) {
        return Ok(ComposeFile::Edited(home.compose_file.clone()));
    }
    Ok(beside(host, home, &OVERRIDES)
        .pop()
        .map_or_else(|| ComposeFile::Written(sum.to_owned()), ComposeFile::Edited))
}

/// Those of these files that exist, if Compose would find skep's file by itself.
fn beside(host: &Host, home: &Home, names: &[&str]) -> Vec<PathBuf> {
    let names = if home.compose_file.ends_with(USUAL[0]) { names } else { &[] };
    names.iter().map(|name| home.folder().join(name)).filter(|path| host.path(path).exists()).collect()
}

pub(super) fn publish(host: &Host, home: &Home, text: &str) -> Result<(), Fault> {
    let sum = sha256(text.as_bytes());
    loop {
        match read(host, home)? {
            ComposeFile::Users(paths) => paths.iter().try_for_each(|path| set_aside(&host.path(path)))?,
            ComposeFile::Edited(path) => set_aside(&host.path(path))?,
            ComposeFile::Written(there) if there == sum => return Ok(()),
            ComposeFile::Written(_) | ComposeFile::Absent => break,
        }
    }
    site::write(host, home, &home.compose_file, format!("{HEADING}{sum}\n{text}").as_bytes())
}

fn set_aside(path: &Path) -> Result<(), Fault> {
    let mut free = PathBuf::from(format!("{}{SET_ASIDE}", path.display()));
    let mut number = 1;
    while free.symlink_metadata().is_ok() {
        number += 1;
        free = format!("{}{SET_ASIDE}.{number}", path.display()).into();
    }
    std::fs::rename(path, free).map_err(fault(path))
}

pub(super) fn remove(host: &Host, home: &Home) -> Result<(), Fault> {
    match read(host, home)? {
        ComposeFile::Written(_) => host.remove_file(&home.compose_file),
        _ => Ok(()),
    }
}

/// Why Compose refuses a text. None also if the node has yet to get Compose.
pub(super) fn check(host: &Host, text: &str) -> Result<Option<String>, Fault> {
    if !Projects::read(host).has_compose {
        return Ok(None);
    }
    let ask = || {
        let mut config = compose();
        config.args(["--file", "-", "config", "--quiet"]).stdin(Stdio::piped()).stderr(Stdio::piped());
        let mut child = config.spawn()?;
        child.stdin.take().map_or(Ok(()), |mut input| input.write_all(text.as_bytes()))?;
        child.wait_with_output()
    };
    let output = ask().map_err(|error| Fault::new("docker compose", error))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    let last = errors.trim().lines().last().unwrap_or_default().trim_start_matches("validating -: ");
    Ok((!output.status.success()).then(|| last.to_owned()))
}

/// A variable of this login must not become one of the project.
pub(super) fn compose() -> Command {
    let mut docker = Command::new("docker");
    docker
        .env_clear()
        .env("PATH", "/usr/local/bin:/usr/bin:/bin:/snap/bin")
        .env("HOME", "/root")
        .current_dir("/");
    docker.args(["--host", "unix:///var/run/docker.sock", "compose", "--ansi", "never"]);
    docker
}
