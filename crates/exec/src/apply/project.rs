//! Calls Docker Compose on the node of a project.

mod change;
mod files;
pub mod folder;
mod logs;
pub(crate) mod read;
mod steps;
mod watch;

use std::time::Duration;

use serde::de::DeserializeOwned;
use skep_agent::facts::projects::{FOLDER, NOTE};
use skep_agent::host::Fault;
use skep_agent::project::store::{CURRENT, HEIRS};
use skep_agent::project::{Home, Request};
use skep_agent::sync::Work;
use skep_base::words::shell_word;
use skep_docker::Container;
use skep_engine::{Api, Error, SOCKET};
use skep_gate::project::Heirs;
use skep_stack::compose::Document;
use skep_stack::project::folder_file::{FolderFile, with_anonymous};

pub use self::change::{IfItFails, ProjectExecutor};
pub use self::logs::ContainerLine;
use super::script::filled;
use super::stack::START_LIMIT;
use super::stack::logs::masked_line;
use crate::fleet::HostSession;
use crate::node_files::NodeFiles;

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
    pub(crate) async fn stop(&self, keys: &[String]) -> Result<(), Fault> {
        self.run(&format!("rm -f \"$folder/due\"; compose {CURRENT} stop -- {}", words(keys))).await.map(drop)
    }

    /// The keys of the services that run.
    pub(crate) async fn running(&self) -> Result<Vec<String>, Fault> {
        let containers = self.containers().await?;
        let places = containers.iter().filter(|one| one.is_alive()).filter_map(Container::place_in_compose);
        Ok(places.map(|(_, key)| key.to_owned()).collect())
    }

    /// Starts those again.
    pub(crate) async fn resume(&self, keys: &[String]) -> Result<(), Fault> {
        self.start(CURRENT, keys, START_LIMIT).await
    }

    async fn containers(&self) -> Result<Vec<Container>, Fault> {
        let mut all = self.api.all_containers().await.map_err(|error| self.fault(error))?;
        all.retain(|one| one.place_in_compose().is_some_and(|(project, _)| project == self.name));
        Ok(all)
    }

    /// Removes its containers, its own networks and skep's files.
    async fn remove(&self) -> Result<(), Fault> {
        let version = self.run("remove_project").await?;
        self.ask(&Request::Remove(self.name.to_owned(), Document::read(&version).and_then(|it| it.home())))
            .await
    }

    /// Writes the compose file of the folder for a version in which these services get new containers, and moves the tags.
    async fn publish(&self, home: &Home, document: &Document, made: &[String]) -> Result<(), Fault> {
        let FolderFile { text, tags } = FolderFile::of(document, &self.containers().await?, made);
        for (tag, image) in tags {
            self.run(&format!("docker tag -- {}", words(&[image, tag]))).await?;
        }
        self.ask(&Request::Publish(home.clone(), text)).await
    }

    async fn build(&self, home: &Home, keys: &[String]) -> Result<(), Fault> {
        self.for_services(&format!("lines=8; compose {} build", compose_file(home)), keys).await
    }

    /// Makes new containers for these services, from the published form of the version in `file`. They keep the anonymous
    /// volumes of the old ones.
    async fn make(&self, home: &Home, file: &str, keys: &[String], heirs: &Heirs) -> Result<(), Fault> {
        let compose = format!("networks={file}.networks; make_containers {}", compose_file(home));
        let up = "up --no-start --no-build --pull missing --force-recreate";
        if !heirs.is_empty() {
            self.save([(HEIRS, with_anonymous(heirs))]).await?;
            self.for_services(&format!("{compose} --file {HEIRS} {up}"), keys).await?;
        }
        self.for_services(&format!("{compose} {up}"), keys).await
    }

    /// Compose waits for the conditions of `depends_on`, up to `limit`.
    async fn start(&self, file: &str, keys: &[String], limit: Duration) -> Result<(), Fault> {
        let seconds = limit.as_secs().max(1);
        self.for_services(
            &format!("limit={seconds}; networks={file}.networks; compose {file} up --detach --no-deps --no-build --pull missing --no-recreate"),
            keys,
        )
        .await
    }

    /// For Compose, no service means all.
    async fn for_services(&self, command: &str, keys: &[String]) -> Result<(), Fault> {
        if !keys.is_empty() {
            self.run(&format!("{command} -- {}", words(keys))).await?;
        }
        Ok(())
    }

    async fn ask(&self, request: &Request) -> Result<(), Fault> {
        folder::ask(self.session, request).await
    }

    /// Sends a request about the user's files in its folder.
    async fn in_folder<T: DeserializeOwned>(&self, home: &Home, work: Work) -> Result<T, Fault> {
        NodeFiles::of(self.session).ask(&home.destination(), work).await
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

/// The arguments that follow `--file`. A container may replace the link in the project's folder, so they do not name it.
fn compose_file(home: &Home) -> String {
    let [file, folder] =
        [&*home.private_file(), home.folder()].map(|path| shell_word(&path.to_string_lossy()));
    format!("{file} --project-directory {folder}")
}

pub(crate) fn masked(line: &str, secrets: &[String]) -> String {
    masked_line(line, &Vec::from_iter(secrets.iter().map(String::as_str)))
}
