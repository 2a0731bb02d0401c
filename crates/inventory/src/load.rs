//! Loads a file: returns an [`Inventory`], or everything that is wrong with the file.

use std::path::{Path, PathBuf};

use serde::Serialize;
use skep_base::encoding;

use super::attached::attach;
use super::check::check;
use super::diagnostic::{Diagnostic, Diagnostics};
use super::file::File;
use super::model::Inventory;
use super::parse::{MAX_BYTES, parse};
use super::typing::{bare_keys, ignored_tags, lookalikes};

/// The inventory that skep reads if the user names none.
pub const DEFAULT_PATH: &str = "inventory/cluster.yml";

/// What stands for the user's home at the beginning of a path.
pub(super) const HOME: [&str; 3] = ["~", "$HOME", "${HOME}"];

/// A usable inventory.
#[derive(Debug, Clone)]
pub struct Loaded {
    /// What the user wants.
    pub inventory: Inventory,
    /// The file as written, before defaults are filled in.
    pub file: File,
    /// Likely mistakes that are no reason to stop.
    pub warnings: Diagnostics,
}

/// What the meaning of an inventory depends on, apart from its text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Surroundings {
    /// The folder that relative paths start from: the inventory's own.
    pub folder: PathBuf,
    /// The user's home, for `~/` and `$HOME/`.
    pub home: Option<PathBuf>,
    /// The user's name, for nodes without a `user`.
    pub user: String,
}

impl Surroundings {
    /// The surroundings of this process, for the inventory at `path`.
    pub fn of(path: &Path) -> Self {
        let account = nix::unistd::User::from_uid(nix::unistd::getuid()).ok().flatten();
        let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        let user = account.as_ref().map(|account| account.name.clone());
        Self {
            folder: path.parent().map(Path::to_owned).unwrap_or_default(),
            home: variable("HOME").map(PathBuf::from).or(account.map(|account| account.dir)),
            user: user.or_else(|| variable("USER")?.into_string().ok()).unwrap_or_else(|| "root".to_owned()),
        }
    }

    /// Surroundings for checking a text whose paths do not matter.
    pub(super) fn any() -> Self {
        Self { folder: PathBuf::new(), home: Some("/".into()), user: "root".into() }
    }

    /// Resolves a path from the inventory. None for another user's `~name/`, or if the user's home is not known.
    pub(super) fn expand(&self, path: &Path) -> Option<PathBuf> {
        match HOME.iter().find_map(|home| path.strip_prefix(home).ok()) {
            Some(rest) => self.home.as_ref().map(|home| home.join(rest)),
            None if path.as_os_str().as_encoded_bytes().starts_with(b"~") => None,
            None => Some(self.folder.join(path)),
        }
    }
}

/// Reads and checks the inventory at `path`, and reads the other files that it names.
///
/// # Errors
/// Everything that is wrong with it, including warnings, in the order of the file; or why a file cannot be read.
pub fn load(path: &Path) -> Result<Loaded, Diagnostics> {
    let mut loaded = load_alone(path)?;
    attach(&mut loaded.inventory)?;
    Ok(loaded)
}

/// Like [`load`], but does not read the other files. [`attach`] does that.
///
/// # Errors
/// As with [`load`].
pub fn load_alone(path: &Path) -> Result<Loaded, Diagnostics> {
    let text = text_of(path)?;
    read(path, &text, &Surroundings::of(path))
}

fn text_of(path: &Path) -> Result<String, Diagnostic> {
    if path.try_exists().is_ok_and(|exists| !exists) {
        let help = "`skep init USER@HOST HOST HOST` writes one; `--inventory FILE` names another";
        return Err(Diagnostic::about_file(path, "there is no such inventory", help));
    }
    read_text(path, "inventory")
}

/// Reads a file of at most [`MAX_BYTES`].
pub(super) fn read_text(path: &Path, what: &str) -> Result<String, Diagnostic> {
    let about = |message: String, help: &str| Diagnostic::about_file(path, message, help);
    let check = format!("check it with `ls -l {}`", path.display());
    let cannot = |cause| about(format!("cannot read the {what}: {cause}"), &check);
    let length = std::fs::metadata(path).map_err(cannot)?.len();
    if length > MAX_BYTES as u64 {
        let help = format!("an inventory has at most {MAX_BYTES} bytes; is this the right file?");
        return Err(about(format!("the file has {length} bytes"), &help));
    }
    let bytes = skep_base::user_file::read(path).map_err(cannot)?;
    encoding::decode(bytes)
        .map_err(|error| about(format!("the file {error}"), "save it as UTF-8 in your editor"))
}

/// Checks `text` as if it were read from `path`. Reads no files, so templates, scripts of hooks and keys are missing.
///
/// # Errors
/// Everything that is wrong with it, including warnings, in the order of the file.
pub fn read(path: &Path, text: &str, surroundings: &Surroundings) -> Result<Loaded, Diagnostics> {
    let diagnostics = |problems| Diagnostics::in_file(path, text, problems);
    let copied = lookalikes(text);
    // They lead to other errors, which would only distract from the cause.
    if copied.iter().any(Diagnostic::is_error) {
        return Err(diagnostics(copied));
    }
    let file = parse(text).map_err(|problem| diagnostics(vec![problem]))?;
    let (inventory, mut problems) = check(&file, path, surroundings);
    problems.extend(copied.into_iter().chain(bare_keys(text)).chain(ignored_tags(text)));
    if problems.iter().any(Diagnostic::is_error) {
        return Err(diagnostics(problems));
    }
    Ok(Loaded { inventory, file, warnings: diagnostics(problems) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_expanded() {
        let here = Surroundings { folder: "inv".into(), home: Some("/home/pi".into()), user: "pi".into() };
        for (written, meant) in [
            ("~/.ssh/id", Some("/home/pi/.ssh/id")),
            ("~", Some("/home/pi/")),
            ("$HOME/.ssh/id", Some("/home/pi/.ssh/id")),
            ("${HOME}/.ssh/id", Some("/home/pi/.ssh/id")),
            ("$HOMES/id", Some("inv/$HOMES/id")),
            ("keys/id", Some("inv/keys/id")),
            ("/etc/id", Some("/etc/id")),
            ("~root/id", None),
        ] {
            assert_eq!(here.expand(Path::new(written)), meant.map(PathBuf::from), "{written}");
        }
        assert_eq!(Surroundings { home: None, ..here }.expand(Path::new("~/x")), None);
    }
}
