//! Reads what a node has of a project.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use skep_agent::facts::project_state;
use skep_agent::facts::projects::{NOTE, ProjectContainer};
use skep_agent::host::Fault;
use skep_agent::project::Request;
use skep_agent::project::read::{self, Files};
use skep_agent::server::data::{Depth, Question};
use skep_agent::sync::record::Owner;
use skep_base::words::shell_word;
use skep_docker::{COMPOSE_HASH, ConfigKind, Container, ContainerFile, Volume};
use skep_engine::{Api, Error, SOCKET};
use skep_gate::project::OnNode;
use skep_inventory::model::Placed;
use skep_stack::compose::{Document, Note, ProjectHealth};
use skep_stack::convert::{Content, convert};
use skep_stack::image_store::Stored;
use skep_stack::load::Project;
use skep_stack::project::secrets::Object;
use skep_stack::sync::local::Source;

use super::{CURRENT, Compose};
use crate::fleet::HostSession;

/// What to read of one project.
pub struct ProjectQuestion {
    /// Its files.
    pub files: read::Question,
    /// The paths to look for.
    pub paths: Vec<String>,
}

/// Reads the engine once, and the files of all these projects. The answers have the order of the questions.
pub async fn read_projects(
    session: &HostSession,
    questions: &[ProjectQuestion],
) -> Result<Vec<Result<OnNode, Fault>>, Fault> {
    let request = Request::Read(questions.iter().map(|one| one.files.clone()).collect());
    let paths = questions.iter().flat_map(|one| one.paths.clone());
    let api = Api::new(session.dialer(SOCKET));
    let (engine, answer, existing) = tokio::join!(
        read_engine(&api),
        crate::apply::project::folder::ask::<read::Answer>(session, &request),
        existing(session, paths)
    );
    let mut engine = engine.map_err(|error| Fault::new(session.node(), error))?;
    let read::Answer { failing, projects } = answer?;
    let existing = existing?;
    engine.failing = failing;
    if projects.len() != questions.len() {
        return Err(Fault::new(session.node(), "its answer about the projects is not complete"));
    }
    let one = async |question: &ProjectQuestion, files: Result<Files, Fault>| {
        let mut on_node = engine.clone();
        for (path, exists) in existing.iter().filter(|(path, _)| question.paths.contains(path)) {
            on_node.storage.extend(exists.clone()?.then(|| path.clone()));
        }
        Compose { session, name: &question.files.project, api: api.clone() }.complete(on_node, files?).await
    };
    Ok(join_all(questions.iter().zip(projects).map(|(question, files)| one(question, files))).await)
}

async fn read_engine(api: &Api) -> Result<OnNode, Error> {
    let api = api.having_read(&["/containers/json?all=1", "/images/json", "/networks", "/volumes"]).await;
    Ok(OnNode {
        containers: api.all_containers().await?,
        images: api.stored_images().await?.iter().map(Stored::from).collect(),
        networks: api.objects("list the networks", "/networks").await?,
        storage: volumes(&api).await?,
        ..OnNode::default()
    })
}

pub(super) async fn volumes(api: &Api) -> Result<BTreeSet<String>, Error> {
    let volumes = api.get("list the volumes", "/volumes").await?;
    Ok(Volume::all(&volumes).map(|volume| volume.name().to_owned()).collect())
}

/// Whether each path exists.
async fn existing(
    session: &HostSession,
    paths: impl Iterator<Item = String>,
) -> Result<Vec<(String, Result<bool, Fault>)>, Fault> {
    let measure = BTreeMap::from_iter(paths.map(|path| (path, Depth::Nothing)));
    if measure.is_empty() {
        return Ok(Vec::new());
    }
    let answer = session.call(&Question { measure, ..Question::default() }).await?;
    Ok(answer.measured.into_iter().map(|(path, it)| (path, it.found.map(|found| found.is_some()))).collect())
}

impl Compose<'_> {
    /// Reads the engine and skep's files, and looks for these paths.
    pub async fn read(&self, paths: &[String]) -> Result<OnNode, Fault> {
        let files = read::Question { project: self.name.to_owned(), folder: None };
        read_projects(self.session, &[ProjectQuestion { files, paths: paths.to_vec() }]).await?.remove(0)
    }

    async fn complete(&self, mut on_node: OnNode, files: Files) -> Result<OnNode, Fault> {
        if !files.current.is_empty() {
            let cause = format!("on {}, it is damaged or from a newer skep", self.session.node());
            let unreadable = Fault::new(self.path(CURRENT), cause).help("upgrade skep, or remove that file");
            on_node.last = Some(Document::read(files.current.as_bytes()).ok_or(unreadable)?);
        }
        on_node.states = self.states(&on_node.containers).await.map_err(|error| self.fault(error))?;
        on_node.note = Note::read(&files.note);
        on_node.previous = Document::read(files.previous.as_bytes());
        on_node.is_unfinished = files.is_unfinished;
        on_node.folder = files.folder.files;
        on_node.compose_file = files.folder.compose_file;
        on_node.follow_containers();
        Ok(on_node)
    }

    /// None unless skep looks after the project on this node.
    pub async fn note(&self) -> Result<Option<Note>, Fault> {
        let printed = self.run(&format!("[ ! -e \"$folder/{NOTE}\" ] || cat \"$folder/{NOTE}\"")).await?;
        Ok(Note::read(&String::from_utf8_lossy(&printed)))
    }

    /// How these services are now.
    pub async fn judge(&self, note: &Note) -> Result<Vec<ProjectHealth>, Fault> {
        let (_, states) = self.read_states().await.map_err(|error| self.fault(error))?;
        Ok(note.judge(self.session.node(), &states))
    }

    /// The same for a list. A paused container does not count as running there, even during a backup.
    pub async fn list(&self, note: &Note) -> Result<Vec<ProjectHealth>, Fault> {
        let (containers, mut states) = self.read_states().await.map_err(|error| self.fault(error))?;
        for state in &mut states {
            state.is_paused = containers.iter().any(|one| one.id() == state.id && one.is_paused());
        }
        Ok(note.judge(self.session.node(), &states))
    }

    /// All containers of the node, and the states of those of this project.
    async fn read_states(&self) -> Result<(Vec<Container>, Vec<ProjectContainer>), Error> {
        let containers = self.api.all_containers().await?;
        let states = self.states(&containers).await?;
        Ok((containers, states))
    }

    pub(super) async fn states(&self, containers: &[Container]) -> Result<Vec<ProjectContainer>, Error> {
        let mut states = Vec::new();
        for container in containers {
            let Some(mut own) = ProjectContainer::of(container).filter(|own| own.project == self.name) else {
                continue;
            };
            if project_state::needs_details(container) {
                let of_owner = match container.network_owner() {
                    Some(owner) => Some(self.api.container_details(owner).await?),
                    None => None,
                };
                project_state::complete(
                    &mut own,
                    ContainerFile(&self.api.container_details(container.id()).await?),
                    of_owner.as_ref().map(ContainerFile),
                );
            }
            states.push(own);
        }
        Ok(states)
    }

    /// The files from which the user has started the project, as the node's Compose reads them. It adopts the containers
    /// that Compose would keep. None if the files are gone. It has only the services that run and are `wanted`.
    pub async fn original(&self, on_node: &OnNode, wanted: &Document, placed: &[Placed]) -> Option<Document> {
        let mut services = on_node.of_project(self.name);
        services.retain(|key, _| wanted.service(key).is_some());
        let containers = Vec::from_iter(services.values().flatten().copied());
        // The engine lists the newest container first.
        let newest =
            on_node.containers.iter().find(|one| containers.iter().any(|own| own.id() == one.id()))?;
        let printed = String::from_utf8(self.run(&script_for_original(newest)?).await.ok()?).ok()?;
        let (text, sums) = printed.split_once('\0')?;
        let project =
            Project::of_text(text, BTreeMap::from([("COMPOSE_PROFILES".to_owned(), "*".to_owned())]));
        let mut document = Document::of(&project, placed);
        document.retain_services(|key| services.contains_key(key));
        let (stack, _) = convert(&project, self.name);
        for (kind, objects) in [(ConfigKind::Config, &stack.configs), (ConfigKind::Secret, &stack.secrets)] {
            for object in objects {
                let (content, of_file) = match &object.content {
                    Some(Content::File(path)) => {
                        let script =
                            format!("stat -Lc '%a %u %g' {0} && cat {0} || true", shell_word(path.to_str()?));
                        with_rights(&self.run(&script).await.ok()?)
                    }
                    Some(Content::Text(text)) => (text.clone().into_bytes(), None),
                    // The files of a node must not choose what this computer reads or runs.
                    Some(Content::Variable(_) | Content::Command(_) | Content::Driver) | None => continue,
                };
                Object { kind, name: &object.name, content: &content, of_file, source: Source::Node }
                    .add_to(&mut document, None);
            }
        }
        let sums = BTreeSet::from_iter(sums.split_whitespace());
        // Compose's sum of a guest has the ID of its host, which `config` leaves out.
        let is_guest = |one: &Container| {
            document.services().any(|service| service.has(one) && !service.lives_in().is_empty())
        };
        let is_kept = |one: &&Container| {
            one.labels().get(COMPOSE_HASH).is_some_and(|sum| sums.contains(sum)) || is_guest(one)
        };
        let kept = Vec::from_iter(containers.into_iter().filter(is_kept));
        document.label_versions();
        document.adopt(&kept);
        project.is_usable().then_some(document)
    }
}

/// Reads a line with the mode, the owner and the group of a file, and then its content.
fn with_rights(printed: &[u8]) -> (Vec<u8>, Option<(u32, Option<Owner>)>) {
    let mut parts = printed.splitn(2, |byte| *byte == b'\n');
    let line = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let rights = || {
        let [mode, uid, gid] = Vec::from_iter(line.split(' '))[..] else { return None };
        Some((u32::from_str_radix(mode, 8).ok()?, Some((uid.parse().ok()?, gid.parse().ok()?))))
    };
    (parts.next().unwrap_or_default().to_vec(), rights())
}

/// Prints the merged files, and then the sums of their services. With `env_file`, only those of the merged text are right.
fn script_for_original(container: &Container) -> Option<String> {
    let label = |key: &str| container.labels().get(&format!("com.docker.compose.project.{key}"));
    let each = |option: &str, list: Option<&str>| {
        let values = list.unwrap_or_default().split_terminator(',');
        String::from_iter(values.map(|value| format!(" {option} {}", shell_word(value))))
    };
    let files = each("--file", label("config_files")) + &each("--env-file", label("environment_file"));
    Some(format!(
        "cd {}; limit=60; home=$(getent passwd \"$(stat -c %u .)\" | cut -d: -f6)
         merged() {{ docker_compose --project-directory . {files} $profiles config \"$@\"; }}
         set -f; profiles='--profile *'; merged --quiet || profiles=
         merged --format json; printf '\\0'; merged --hash '*'
         merged | docker_compose --file - $profiles config --hash '*' || true",
        shell_word(label("working_dir")?)
    ))
}
