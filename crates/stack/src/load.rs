//! Reads the files of a project as one, in Compose's order: variables, short forms, `extends`, `include`, merging, and
//! last `env_file`.

mod environment;
mod references;

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use skep_agent::host::Fault;
use skep_base::{encoding, user_file};
use skep_inventory::yaml::{self, Dialect, Yaml};
use skep_inventory::{Diagnostic, Location};

use super::convert::{Content, Stack};
use super::env_file::Variables;
use super::source::Sources;
use super::{long_form, merge, scalar, variables};

/// The largest file, in bytes. The largest real ones have a tenth of this.
const MAX_BYTES: u64 = 4 << 20;

/// The variable with the name of the project.
const NAME: &str = "COMPOSE_PROJECT_NAME";

/// What to read.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The name of the stack. Without one, it is chosen as Compose does.
    pub name: Option<String>,
    /// The compose files. `-` is standard input. Relative paths start from the folder of the first file.
    pub files: Vec<PathBuf>,
    /// Files with variables. If there are none, the `.env` beside the first compose file is used.
    pub env_files: Vec<PathBuf>,
    /// The caller's environment variables. They override the variables of files.
    pub environment: BTreeMap<String, String>,
}

/// A project as its files describe it.
#[derive(Debug, Clone)]
pub struct Project {
    /// The name of the stack.
    pub name: String,
    /// The merged content of all files.
    pub root: Yaml,
    /// The files that were read.
    pub sources: Sources,
    /// Errors and warnings about the files.
    pub problems: Vec<Diagnostic>,
    /// The errors that only stop the deployment of a service that is created or changed. [`crate::risks::add`] finds them.
    pub risks: Vec<Diagnostic>,
    /// The variables of the caller and of files.
    pub variables: BTreeMap<String, String>,
    /// The texts of the files that `security_opt` names.
    pub seccomp_profiles: BTreeMap<PathBuf, String>,
}

impl Project {
    /// Reads a project from one text. Files that the text names by relative paths are not found.
    pub fn of_text(text: &str, variables: BTreeMap<String, String>) -> Self {
        let mut loader = Loader { variables: Rc::new(variables), ..Loader::default() };
        let documents = loader.parse(text, Path::new("compose.yml"), Path::new("/nowhere"));
        loader.project(documents, None)
    }

    /// Whether the files have no errors. They may have warnings.
    pub fn is_usable(&self) -> bool {
        !self.problems.iter().any(Diagnostic::is_error)
    }

    /// The files that the stack reads, and the optional ones that it would read.
    pub fn files<'p>(&'p self, stack: &'p Stack) -> impl Iterator<Item = &'p Path> {
        let objects = stack.configs.iter().chain(&stack.secrets).filter_map(|object| match &object.content {
            Some(Content::File(path)) => Some(path),
            _ => None,
        });
        self.sources.asked.iter().chain(objects).map(PathBuf::as_path)
    }

    /// Whether a service belongs to the stack. If it has `profiles`, `COMPOSE_PROFILES` must name one of them.
    pub(super) fn is_active(&self, service: &Yaml) -> bool {
        is_active(service, &self.variables)
    }

    /// The path that a value names. A relative one starts from the folder of its file.
    pub(super) fn path(&self, written: &Yaml) -> PathBuf {
        path(written, &self.sources, &self.variables)
    }
}

fn is_active(service: &Yaml, variables: &Variables) -> bool {
    let own = service.get("profiles").map_or(&[][..], Yaml::items);
    let mut wanted =
        variables.get("COMPOSE_PROFILES").into_iter().flat_map(|wanted| wanted.split(',')).map(str::trim);
    own.is_empty()
        || wanted.any(|wanted| wanted == "*" || own.iter().filter_map(scalar::text).any(|own| own == wanted))
}

fn path(written: &Yaml, sources: &Sources, variables: &Variables) -> PathBuf {
    let text = scalar::text(written).unwrap_or_default();
    let home = text.strip_prefix('~').zip(variables.get("HOME").filter(|home| !home.is_empty()));
    let at_home = home.map(|(rest, home)| format!("{home}{rest}"));
    let path = sources.resolve(&written.place, Path::new(at_home.as_ref().unwrap_or(&text)));
    // Docker keeps the last slash of `/srv/db/`, and a swarm restarts the tasks if it differs.
    if path == Path::new(&text) { text.into() } else { path }
}

/// The path in an item of `security_opt`. None if it is not about seccomp.
pub(super) fn seccomp_file(option: &Yaml) -> Option<Yaml> {
    let text = scalar::text(option)?;
    Some(Yaml::text(text.strip_prefix("seccomp")?.strip_prefix([':', '='])?.trim(), option))
}

/// Returns the plain bytes of a file, which may be encrypted. The variables may name keys.
pub type Decrypt = fn(&Path, Vec<u8>, &BTreeMap<String, String>) -> Result<Vec<u8>, Fault>;

/// Reads a project.
pub fn load(request: &Request) -> Project {
    load_with(request, None)
}

/// The same, for files that may be encrypted.
pub fn load_with(request: &Request, decrypt: Option<Decrypt>) -> Project {
    let folder = match request.files.first() {
        Some(first) if first.as_os_str() != "-" => parent(&std::path::absolute(first).unwrap_or_default()),
        _ => std::env::current_dir().unwrap_or_default(),
    };
    let mut loader = Loader { variables: Rc::new(request.environment.clone()), decrypt, ..Loader::default() };
    loader.sources.named.clone_from(&request.files);
    loader.sources.folder = crate::source::clean(&folder);
    loader.variable_files(&request.env_files, &folder);
    if let Some(name) = &request.name {
        Rc::make_mut(&mut loader.variables).entry(NAME.to_owned()).or_insert_with(|| name.clone());
    }
    let documents = request.files.iter().flat_map(|file| loader.file(file, &folder, None)).collect();
    loader.project(documents, request.name.clone())
}

#[derive(Default)]
struct Loader {
    sources: Sources,
    problems: Vec<Diagnostic>,
    variables: Rc<Variables>,
    /// The variables of each compose file, by its number. An included project has its own.
    scopes: BTreeMap<usize, Rc<Variables>>,
    /// The files that are being included, each by the one before it.
    chain: Vec<PathBuf>,
    /// How many items of `include` were met.
    includes: usize,
    /// The files that `extends` has named.
    bases: BTreeMap<PathBuf, Rc<Yaml>>,
    decrypt: Option<Decrypt>,
}

impl Loader {
    fn project(mut self, documents: Vec<Yaml>, name: Option<String>) -> Project {
        let mut root = self.merged(documents);
        merge::settle("", &mut root);
        for service in root.get_mut("services").into_iter().flat_map(Yaml::entries_mut) {
            if is_active(&service.value, &self.variables) {
                self.environment(&mut service.value);
            }
        }
        let name = name.or_else(|| self.variables.get(NAME).cloned()).unwrap_or_default();
        let services = root.get("services").into_iter().flat_map(Yaml::entries);
        let options = services.filter_map(|service| service.value.get("security_opt")).flat_map(Yaml::items);
        // Compose reads them only when it starts a container, so the conversion reports those that are missing.
        let read = |path: PathBuf| Some((path.clone(), encoding::decode(user_file::read(&path).ok()?).ok()?));
        let profiles: Vec<_> = options.filter_map(|option| Some(self.path(&seccomp_file(option)?))).collect();
        self.sources.asked.extend(profiles.clone());
        Project {
            seccomp_profiles: profiles.into_iter().filter_map(read).collect(),
            name,
            root,
            sources: self.sources,
            problems: self.problems,
            risks: Vec::new(),
            variables: Rc::unwrap_or_clone(self.variables),
        }
    }

    /// Follows the references of each document, and merges the documents.
    fn merged(&mut self, documents: Vec<Yaml>) -> Yaml {
        documents.into_iter().fold(Yaml::map(&Location::default()), |base, mut document| {
            self.extend_services(&mut document);
            merge::merge("", base, self.include(document))
        })
    }

    fn path(&self, written: &Yaml) -> PathBuf {
        path(written, &self.sources, &self.variables)
    }

    /// Reads a text file. If that fails, reports a problem at `named`, the place that names the file.
    fn text(&mut self, path: &Path, named: Option<&Location>) -> Option<String> {
        let mut bytes = Vec::new();
        let read = match path.as_os_str() == "-" {
            true => std::io::stdin().take(MAX_BYTES + 1).read_to_end(&mut bytes),
            false => {
                std::fs::File::open(path).and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut bytes))
            }
        };
        let shown = path.display();
        self.sources.asked.insert(path.to_owned());
        let decrypted = match self.decrypt.filter(|_| read.is_ok()) {
            Some(decrypt) => decrypt(path, bytes, &self.variables),
            None => Ok(bytes),
        };
        let (message, help) = match (read, decrypted.map(encoding::decode)) {
            (Err(error), _) => {
                (format!("cannot read {shown}: {error}"), format!("check it with `ls -l {shown}`"))
            }
            (Ok(length), _) if length as u64 > MAX_BYTES => {
                (format!("{shown} is larger than 4 MiB"), "is this the right file?".to_owned())
            }
            (_, Err(fault)) => (
                format!("cannot decrypt {shown}: {} {}", fault.what, fault.cause),
                fault.help.unwrap_or_default(),
            ),
            (_, Ok(Err(error))) => (format!("{shown} {error}"), "save it as UTF-8 in your editor".to_owned()),
            (_, Ok(Ok(text))) => return Some(text),
        };
        let whole_file = || Location { file: self.sources.add(path, "", Path::new("")), span: 0..0 };
        let place = named.cloned().unwrap_or_else(whole_file);
        self.problems.push(Diagnostic::error(&place, message, help));
        None
    }

    /// The documents of a compose file, whose relative paths start from `folder`.
    fn file(&mut self, path: &Path, folder: &Path, named: Option<&Location>) -> Vec<Yaml> {
        self.text(path, named).map(|text| self.parse(&text, path, folder)).unwrap_or_default()
    }

    /// The documents of a text, without variables and short forms.
    fn parse(&mut self, text: &str, path: &Path, folder: &Path) -> Vec<Yaml> {
        let file = self.sources.add(path, text, folder);
        let mut documents = yaml::documents(text, Dialect::Compose(file))
            .map_err(|problem| self.problems.push(problem))
            .unwrap_or_default();
        for root in &mut documents {
            if root.as_map().is_none() {
                let help = "a compose file begins with `services:`";
                self.problems.push(Diagnostic::error(root, "this is not a compose file", help));
            }
            self.choose_name(root, folder);
            let unset = variables::substitute(
                root,
                text,
                &|name| self.variables.get(name).cloned(),
                &mut self.problems,
            );
            self.sources.unset.extend(unset);
            for section in root.entries_mut().iter_mut().filter(|section| !section.key.starts_with("x-")) {
                let expand = if section.key == "services" { long_form::service } else { long_form::resource };
                for entry in section.value.entries_mut() {
                    expand(&mut entry.value, &mut self.problems);
                }
            }
        }
        self.scopes.insert(file, Rc::clone(&self.variables));
        documents
    }

    /// Names the project after `name` or after its folder, unless it has a name.
    fn choose_name(&mut self, root: &Yaml, folder: &Path) {
        if self.variables.contains_key(NAME) {
            return;
        }
        let name = match root.get("name").and_then(scalar::text) {
            Some(name) => variables::expand(&name, &|name| self.variables.get(name).cloned()).0,
            None => folder.file_name().map_or("stack".into(), |name| name.to_string_lossy().into_owned()),
        };
        let name =
            name.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_', "");
        Rc::make_mut(&mut self.variables)
            .insert(NAME.to_owned(), name.trim_start_matches(['-', '_']).to_owned());
    }
}

fn parent(path: &Path) -> PathBuf {
    path.parent().map(Path::to_owned).unwrap_or_default()
}

#[cfg(test)]
mod tests;
