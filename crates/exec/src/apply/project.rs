//! Calls Docker Compose on the node of a project.

mod change;
mod logs;
mod read;
mod steps;

use std::time::Duration;

use skep_agent::facts::projects::{FOLDER, NOTE};
use skep_agent::host::Fault;
use skep_base::words::shell_word;
use skep_engine::{Api, Error, SOCKET};
use skep_stack::compose::{Document, Note};

pub use self::change::ProjectExecutor;
pub use self::logs::ContainerLine;
use super::script::filled;
use crate::fleet::HostSession;

/// The file of the last deployment that has worked.
const CURRENT: &str = "compose.json";
/// The file of a deployment that is under way.
const NEXT: &str = "next.json";

/// The most that a script may print, in bytes.
const MOST: u64 = 16 << 20;

/// One project on one node.
pub struct Compose<'a> {
    session: &'a HostSession,
    name: &'a str,
    api: Api,
}

impl<'a> Compose<'a> {
    /// The project with this name.
    pub fn new(session: &'a HostSession, name: &'a str) -> Self {
        Self { session, name, api: Api::new(session.dialer(SOCKET)) }
    }

    /// skep no longer looks after the project. Its files stay, because stopped containers bind some.
    pub async fn forget(&self) -> Result<(), Fault> {
        self.run(&format!("rm -f \"$folder/{NOTE}\" \"$folder/due\"")).await.map(drop)
    }

    /// Stops these services, or all.
    pub(super) async fn stop(&self, keys: &[String]) -> Result<(), Fault> {
        self.run(&format!("rm -f \"$folder/due\"; compose {CURRENT} stop -- {}", words(keys))).await.map(drop)
    }

    /// Removes its containers, its own networks and its files.
    async fn remove(&self) -> Result<(), Fault> {
        self.run("remove_project").await.map(drop)
    }

    /// Makes new containers for these services. They keep the anonymous volumes of the old ones.
    async fn make(&self, file: &str, keys: &[String]) -> Result<(), Fault> {
        self.for_services(
            &format!("compose {file} up --no-start --no-deps --no-build --force-recreate"),
            keys,
        )
        .await
    }

    /// Compose waits for the conditions of `depends_on`, up to `limit`.
    async fn start(&self, file: &str, keys: &[String], limit: Duration) -> Result<(), Fault> {
        let seconds = limit.as_secs();
        self.for_services(
            &format!("limit={seconds}; compose {file} up --detach --no-deps --no-build --no-recreate"),
            keys,
        )
        .await
    }

    async fn remove_services(&self, keys: &[String]) -> Result<(), Fault> {
        self.for_services("remove_services", keys).await
    }

    /// For Compose, no service means all.
    async fn for_services(&self, command: &str, keys: &[String]) -> Result<(), Fault> {
        if !keys.is_empty() {
            self.run(&format!("{command} -- {}", words(keys))).await?;
        }
        Ok(())
    }

    /// Sends a version of the project as [`NEXT`], and lets Compose check it.
    async fn send(&self, document: &Document) -> Result<(), Fault> {
        self.run("make_folders").await?;
        for (path, content) in document.files() {
            let name = path.rsplit('/').next().unwrap_or_default();
            self.session.send_file(&self.path(&format!("new/{name}")), content).await?;
        }
        self.session.send_file(&self.path(NEXT), document.text().as_bytes()).await?;
        let networks =
            String::from_iter(document.external("networks").iter().map(|name| format!("{name}\n")));
        let networks = shell_word(&networks);
        self.run(&format!(
            "take_files; printf %s {networks} | replace {NEXT}.networks; compose {NEXT} config --quiet"
        ))
        .await
        .map(drop)
    }

    /// Makes the version that was sent last the current one.
    async fn keep(&self, document: &Document) -> Result<(), Fault> {
        self.run(&format!("keep_next {}", shell_word(&Note::of(document).text()))).await.map(drop)
    }

    /// Runs commands after `functions.sh`. They are an argument of the shell, so they must have no secret.
    async fn run(&self, commands: &str) -> Result<Vec<u8>, Fault> {
        self.session.output_of(&self.script(commands), MOST).await
    }

    fn script(&self, commands: &str) -> String {
        filled(include_str!("project/functions.sh"), &[("@FOLDER@", FOLDER), ("@PROJECT@", self.name)])
            + commands
    }

    fn path(&self, file: &str) -> String {
        format!("{FOLDER}/{}/{file}", self.name)
    }

    fn fault(&self, error: Error) -> Fault {
        Fault::new(self.session.node(), error)
    }
}

fn words(all: &[String]) -> String {
    Vec::from_iter(all.iter().map(|word| shell_word(word))).join(" ")
}
