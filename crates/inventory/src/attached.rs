//! Reads the other files that an inventory names: the user's own templates, the scripts of hooks, and the key of a
//! repository. They are read once, together with the inventory, so that later code needs no files of this computer.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use skep_base::encoding;

use super::diagnostic::{Diagnostic, Diagnostics};
use super::model::{Inventory, RepositoryKey};

/// The maximum size of a template or a script. Far above any that a person writes.
const MAX_BYTES: u64 = 256 * 1024;

/// The names of template files end with this.
pub const TEMPLATE_SUFFIX: &str = ".j2";

/// The user's own templates.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Templates {
    /// Their folder. None if the user has no templates.
    pub folder: Option<PathBuf>,
    /// The templates in the folder, sorted by name.
    pub own: Vec<OwnTemplate>,
}

/// One of the user's own templates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnTemplate {
    /// Its name. It replaces the built-in template with the same name: `exports.j2`.
    pub name: String,
    /// Its file.
    pub path: PathBuf,
    /// Its text.
    pub text: String,
}

impl Templates {
    /// Reads the templates in a folder. Ignores other files there.
    ///
    /// # Errors
    /// Fails if the folder or a template cannot be read.
    pub fn read(folder: &Path) -> Result<Self, Diagnostic> {
        let about = |message: &str, help: &str| Diagnostic::about_file(folder, message, help);
        let check = format!("check it with `ls -ld {}`", folder.display());
        let cannot = |cause: std::io::Error| match cause.kind() {
            ErrorKind::NotFound => about(
                "there is no such folder of templates",
                "`skep templates eject NAME` creates it; or remove the key `templates`",
            ),
            _ => about(&format!("cannot read the folder of templates: {cause}"), &check),
        };
        let mut own = Vec::new();
        for entry in fs::read_dir(folder).map_err(cannot)? {
            let path = entry.map_err(cannot)?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if name.ends_with(TEMPLATE_SUFFIX) && !name.starts_with('.') {
                own.push(OwnTemplate { name: name.to_owned(), text: text(&path, "template")?, path });
            }
        }
        own.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(Self { folder: Some(folder.to_owned()), own })
    }

    /// The user's own template with this name.
    pub fn get(&self, name: &str) -> Option<&OwnTemplate> {
        self.own.iter().find(|own| own.name == name)
    }
}

/// Reads all other files that the inventory names: templates, scripts of hooks and keys.
///
/// # Errors
/// Fails at the first file that cannot be read.
pub fn attach(inventory: &mut Inventory) -> Result<(), Diagnostics> {
    for hook in &mut inventory.hooks {
        if let Some(script) = &hook.script {
            hook.text = text(script, "script")?;
        }
    }
    inventory.authorities.read()?;
    for placed in &mut inventory.files {
        placed.read()?;
    }
    if let Some(folder) = &inventory.templates.folder {
        inventory.templates = Templates::read(folder)?;
    }
    if let Some(repository) = &mut inventory.engine.repository
        && let RepositoryKey::File(path) = &repository.key
    {
        let help =
            format!("check it with `gpg --show-keys {}`, or correct `key` in the inventory", path.display());
        let cannot = |cause| format!("cannot read the key of `engine.repository`: {cause}");
        let key = skep_base::user_file::read(path)
            .map_err(|cause| Diagnostic::about_file(path, cannot(cause), help))?;
        repository.key = RepositoryKey::Text(skep_agent::resource::repository::armored(key));
    }
    Ok(())
}

fn text(path: &Path, what: &str) -> Result<String, Diagnostic> {
    let refuse = |cause: String| {
        let help =
            format!("check it with `ls -l {}`; it must be a text file of at most 256 KiB", path.display());
        Diagnostic::about_file(path, format!("cannot read the {what}: {cause}"), help)
    };
    let found = fs::metadata(path).map_err(|cause| refuse(cause.to_string()))?;
    if !found.is_file() || found.len() > MAX_BYTES {
        return Err(refuse(format!("it is not a regular file of at most {MAX_BYTES} bytes")));
    }
    let bytes = fs::read(path).map_err(|cause| refuse(cause.to_string()))?;
    encoding::decode(bytes).map_err(|error| refuse(format!("it {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn templates_are_read_and_other_files_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in
            [("exports.j2", "a"), ("b.j2", "b"), (".exports.j2", "c"), ("README.md", "d"), ("x.j2~", "e")]
        {
            fs::write(folder.path().join(name), text).unwrap();
        }
        let read = Templates::read(folder.path()).unwrap();
        let names: Vec<_> = read.own.iter().map(|own| (own.name.as_str(), own.text.as_str())).collect();
        assert_eq!(names, [("b.j2", "b"), ("exports.j2", "a")]);
        assert!(read.get("exports.j2").is_some() && read.get("nfs.mount.j2").is_none());
    }

    #[test]
    fn what_cannot_be_read_is_refused_by_name() {
        let folder = tempfile::tempdir().unwrap();
        let gone = Templates::read(&folder.path().join("none")).unwrap_err().to_string();
        assert!(
            gone.contains("none: error: there is no such folder") && gone.contains("skep templates eject"),
            "{gone}"
        );
        fs::write(folder.path().join("a.j2"), [0xc3, 0x28]).unwrap();
        assert!(
            Templates::read(folder.path())
                .unwrap_err()
                .to_string()
                .contains("a.j2: error: cannot read the template")
        );
        fs::remove_file(folder.path().join("a.j2")).unwrap();
        fs::create_dir(folder.path().join("b.j2")).unwrap();
        assert!(Templates::read(folder.path()).unwrap_err().to_string().contains("not a regular file"));
    }
}
