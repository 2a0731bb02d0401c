//! Asks the agent about the files of Compose projects, and takes their data from node to node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::de::DeserializeOwned;
use skep_agent::backup::folders::label_key;
use skep_agent::host::Fault;
use skep_agent::project::folder::SmallFiles;
use skep_agent::project::store::CURRENT;
use skep_agent::project::{COMMAND, Home, Request};
use skep_agent::sync::Work;
use skep_base::words::small_size;
use skep_engine::{Engine, Error};
use skep_gate::project::{DataMove, Moved};
use skep_inventory::model::NodeName;
use skep_stack::compose::Document;
use skep_stack::project::folder_file::FolderFile;
use skep_stack::project::parts;

use crate::apply::project::{Compose, ContainerLine, masked};
use crate::apply::stack::Manager;
pub use crate::content::of_any_size as content;
use crate::fleet::HostSession;

/// Reads a line of `skep-agent project-log`. None for Compose's own remarks.
pub fn log_line(line: &str) -> Option<ContainerLine> {
    ContainerLine::read(line)
}

/// Sends one request.
pub async fn ask<T: DeserializeOwned>(session: &HostSession, request: &Request) -> Result<T, Fault> {
    answer(session, &session.output_of_agent(COMMAND, &line(request)).await?)
}

fn line(request: &Request) -> String {
    serde_json::json!(request).to_string() + "\n"
}

fn answer<T: DeserializeOwned>(session: &HostSession, printed: &str) -> Result<T, Fault> {
    serde_json::from_str(printed).map_err(|error| Fault::new(session.node(), error))?
}

/// Why the node's Compose refuses a version.
pub async fn objection(session: &HostSession, document: &Document) -> Result<Option<String>, Fault> {
    let said: Option<String> = ask(session, &Request::Check(FolderFile::of(document, &[], &[]).text)).await?;
    Ok(said.map(|said| masked(&said, &document.secrets())))
}

/// The mode and the content of each file at a path. None if they are too many or too large.
pub async fn small_files(
    session: &HostSession,
    home: &Home,
    root: &Path,
) -> Result<Option<BTreeMap<PathBuf, (u32, Vec<u8>)>>, Fault> {
    let files: SmallFiles = ask(session, &Request::Fetch(home.clone(), root.to_owned())).await?;
    let decoded = |(path, (mode, content))| Some((path, (mode, STANDARD.decode::<String>(content).ok()?)));
    Ok(files.and_then(|files| files.into_iter().map(decoded).collect()))
}

/// Stops a project, and copies its data. If that fails, it runs on the old node again.
pub async fn carry(
    wanted: &Document,
    data: &DataMove,
    [from, to]: [&HostSession; 2],
    progress: &dyn Fn(&str),
) -> Result<(), Fault> {
    let project = wanted.name();
    // Before the stop, because a new start would follow such a link, and after it, because none can appear then.
    let bound = wanted.services().flat_map(parts::roots).filter(|path| data.has(path));
    let check_links = &Request::CheckLinks(bound.collect());
    ask::<()>(from, check_links).await?;
    let sizes = data.moved.iter().map(|moved| (moved.name.clone(), moved.bytes)).collect();
    ask::<()>(to, &Request::CheckRoom(sizes)).await?;
    if let Some((home, owner)) = wanted.home().zip(data.owner) {
        ask::<()>(to, &Request::MakeFolder(home, owner)).await?;
    }
    let old = Compose::new(from, project);
    let running = old.running().await?;
    let copy = async {
        old.stop(&[]).await?;
        ask::<()>(from, check_links).await?;
        for Moved { name, bytes, .. } in &data.moved {
            progress(&format!(
                "copying {name} from {} to {}, {}",
                from.node(),
                to.node(),
                small_size(*bytes)
            ));
            copy_beside((from, name), (to, name)).await?;
        }
        for Moved { name, labels, .. } in &data.moved {
            ask::<()>(to, &Request::Arrive(name.clone(), labels.clone())).await?;
        }
        // After a kill, the next run goes on from these.
        let new = Compose::new(to, project);
        new.in_folder::<()>(&wanted.home().unwrap_or_default(), Work::Record(data.record.clone())).await?;
        new.save_version(CURRENT, wanted).await
    };
    let Err(fault) = copy.await else { return Ok(()) };
    let state = if old.resume(&running).await.is_ok() { "runs again" } else { "is stopped" };
    Err(Fault::new(
        project,
        format!("its data have not arrived ({fault}), and it {state} on {}", from.node()),
    )
    .help(format!("run `skep up` again, or first set its `compose_on` back to {}", from.node())))
}

/// Copies a volume or folder beside one of another node. [`Request::Arrive`] puts it in its place.
pub async fn copy_beside(
    (from, old): (&HostSession, &str),
    (to, new): (&HostSession, &str),
) -> Result<(), Fault> {
    let pack = line(&Request::Pack(old.to_owned()));
    let unpack = line(&Request::Unpack(new.to_owned()));
    let (sent, printed) = from.pipe_agents(to, COMMAND, [&pack, &unpack]).await?;
    // If the receiver gives up, the sender only sees a broken pipe.
    answer::<()>(to, &printed).and(sent)
}

/// Lets the labels of moved volumes follow them.
pub async fn move_labels(manager: &Manager, data: &DataMove, to: &NodeName) -> Result<(), Error> {
    let members = manager.api().members().await?;
    let named =
        |node: &NodeName| members.iter().filter(|it| it.name() == node.0).min_by_key(|it| it.is_down());
    let Some((old, new)) = named(&data.from).zip(named(to)) else { return Ok(()) };
    let keys = data.moved.iter().map(|moved| label_key(&moved.name));
    let labels =
        BTreeMap::from_iter(keys.filter_map(|key| old.labels().get(&key).map(|it| (key, it.to_owned()))));
    if labels.is_empty() {
        return Ok(());
    }
    // In this order, the next run repeats the move after a kill.
    let engine = Engine::connect(manager.api().apart()).await?;
    engine.set_labels(old.id(), &[].into(), &labels.keys().cloned().collect()).await?;
    engine.set_labels(new.id(), &labels, &[].into()).await.map(drop)
}
