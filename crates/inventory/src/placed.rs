//! Section `files`: files and folders of this computer that nodes get.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde::Serialize;
use skep_agent::resource::file::sha256;
use skep_base::encoding;

use super::diagnostic::Diagnostic;
use super::external_shares;
use super::model::{NodeName, Owner, Position};

/// The folder on the nodes with logins for SMB shares.
const CREDENTIALS: &str = "/etc/skep/credentials";

/// The most files and folders in one entry.
const MOST: usize = 10_000;

/// The largest file, in bytes.
const LARGEST: u64 = 256 << 20;

/// The largest text that plans show and templates may have, in bytes.
const LARGEST_TEXT: u64 = 64 << 10;

/// Files and folders of this computer that nodes get.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Placed {
    /// Their name in the inventory.
    #[serde(skip)]
    pub name: String,
    /// The place of the name in the file.
    #[serde(skip)]
    pub place: Position,
    /// The file or folder on this computer.
    pub from: PathBuf,
    /// Where it is on the nodes.
    pub to: PathBuf,
    /// The nodes that get it.
    pub on: Vec<NodeName>,
    /// Who owns the files there. None: root owns new files, and others keep their owner.
    pub owner: Option<Owner>,
    /// The mode of the files. None: new files get [`LocalFile::mode`], and others keep theirs.
    pub mode: Option<u32>,
    /// Whether the files are templates.
    pub template: bool,
    /// Whether it is a login for the SMB share of this name. Its text is in no plan.
    #[serde(skip)]
    pub credentials: bool,
    /// Whether services that bind them restart after a change.
    pub restart: bool,
    /// What is in it. Read together with the inventory.
    #[serde(skip)]
    pub files: Vec<LocalFile>,
}

/// A file or folder on this computer.
#[derive(Debug, Clone, PartialEq)]
pub struct LocalFile {
    /// Its path below `from`. Empty for `from` itself.
    pub name: String,
    /// Its path.
    pub path: PathBuf,
    /// Whether it is a folder.
    pub folder: bool,
    /// 0755 for folders and programs, else 0644. Group and others get nothing if they may not read it on this computer.
    pub mode: u32,
    /// SHA-256 of its content. Empty for a folder.
    pub sha256: String,
    /// Its text, if it is short.
    pub text: Option<String>,
}

impl Placed {
    /// Reads what is in it. Links are followed as long as they stay inside.
    pub(super) fn read(&mut self) -> Result<(), Diagnostic> {
        let about = |path: &Path, cause: String| {
            let key = match self.credentials {
                true => format!("shares.{}.credentials", self.name),
                false => format!("files.{}", self.name),
            };
            let help = format!("check it with `ls -l {}`, or correct `{key}`", path.display());
            Diagnostic::about_file(path, cause, help)
        };
        let top = fs::canonicalize(&self.from).unwrap_or_default();
        let mut files = Vec::new();
        let mut open = vec![(String::new(), self.from.clone())];
        while let Some((name, path)) = open.pop() {
            let found =
                fs::metadata(&path).map_err(|error| about(&path, format!("cannot read it: {error}")))?;
            if path.is_symlink() && !fs::canonicalize(&path).is_ok_and(|real| real.starts_with(&top)) {
                let cause = format!("is a link that leaves {}", self.from.display());
                let help = "replace the link by a copy, or give its target an entry of its own in `files`";
                return Err(Diagnostic::about_file(&path, cause, help));
            }
            let mode = mode_on_nodes(found.permissions().mode());
            // The folder itself does not count.
            if files.len() > MOST {
                return Err(about(&self.from, format!("has more than {MOST} files and folders")));
            }
            if found.is_dir() {
                let entries = fs::read_dir(&path).and_then(|entries| entries.collect::<Result<Vec<_>, _>>());
                for entry in entries.map_err(|error| about(&path, format!("cannot read it: {error}")))? {
                    let own = entry.file_name().into_string();
                    let own =
                        own.map_err(|own| about(&path.join(own), "its name is not UTF-8".to_owned()))?;
                    let name = if name.is_empty() { own } else { format!("{name}/{own}") };
                    open.push((name, entry.path()));
                }
                files.push(LocalFile { name, path, folder: true, mode, sha256: String::new(), text: None });
                continue;
            }
            if !found.is_file() || found.len() > LARGEST {
                let cause = format!("is not a file of at most {} MiB", LARGEST >> 20);
                return Err(about(&path, cause));
            }
            let bytes = self.content(&path).map_err(|cause| about(&path, cause))?;
            let sha256 = sha256(&bytes);
            let is_shown = found.len() <= LARGEST_TEXT && !self.credentials;
            let text = is_shown.then(|| String::from_utf8(bytes).ok()).flatten();
            if self.template && text.is_none() {
                return Err(about(
                    &path,
                    "is not a text of at most 64 KiB, so it cannot be a template".to_owned(),
                ));
            }
            files.push(LocalFile { name, path, folder: false, mode, sha256, text });
        }
        files.sort_by(|one, other| one.name.cmp(&other.name));
        if let Some(login) = files.first().filter(|_| self.credentials) {
            // Mounts name this path, so that they are made again after a change. Their options end at a comma.
            let name = self.name.replace(',', "_");
            self.to = PathBuf::from(format!("{CREDENTIALS}/{name}-{}", &login.sha256[..8]));
        }
        self.files = files;
        Ok(())
    }

    /// The content that a file has on the nodes, before templates are filled in.
    ///
    /// # Errors
    /// Fails with the cause if the file cannot be read, or is not a login although it should be.
    pub fn content(&self, path: &Path) -> Result<Vec<u8>, String> {
        let bytes = fs::read(path).map_err(|error| format!("cannot read it: {error}"))?;
        if !self.credentials {
            return Ok(bytes);
        }
        let text = encoding::decode(bytes).map_err(|error| error.to_string())?;
        external_shares::credentials(&text).map(String::into_bytes)
    }

    /// Whether it is one file, not a folder.
    pub fn is_file(&self) -> bool {
        self.files.first().is_some_and(|first| !first.folder)
    }
}

fn mode_on_nodes(local: u32) -> u32 {
    let usual = if local & 0o111 == 0 { 0o644 } else { 0o755 };
    match local {
        _ if local & 0o004 != 0 => usual,
        _ if local & 0o040 != 0 => usual & 0o770,
        _ => usual & 0o700,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn placed(from: &Path, template: bool) -> Placed {
        Placed {
            name: "site".to_owned(),
            place: Position { line: 1, column: 1 },
            from: from.to_owned(),
            to: "/srv/site".into(),
            on: Vec::new(),
            owner: None,
            mode: None,
            template,
            credentials: false,
            restart: false,
            files: Vec::new(),
        }
    }

    #[test]
    fn a_folder_is_read_with_all_that_is_in_it() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join("b/c")).unwrap();
        fs::write(folder.path().join("b/c/x"), [0xff]).unwrap();
        fs::write(folder.path().join("a"), "text").unwrap();
        let mut site = placed(folder.path(), false);
        site.read().unwrap();
        let names: Vec<_> =
            site.files.iter().map(|file| (file.name.as_str(), file.text.as_deref())).collect();
        assert_eq!(names, [("", None), ("a", Some("text")), ("b", None), ("b/c", None), ("b/c/x", None)]);
        assert!(!site.is_file());
        assert!(placed(folder.path(), true).read().unwrap_err().to_string().contains("cannot be a template"));
        assert!(placed(&folder.path().join("none"), false).read().is_err());
    }

    #[test]
    fn private_files_stay_private() {
        let local = [0o664, 0o444, 0o775, 0o600, 0o400, 0o700, 0o660];
        assert_eq!(local.map(mode_on_nodes), [0o644, 0o644, 0o755, 0o600, 0o600, 0o700, 0o640]);
    }

    #[test]
    fn links_must_stay_in_the_folder() {
        let folder = tempfile::tempdir().unwrap();
        let link = |target, name| std::os::unix::fs::symlink(target, folder.path().join(name)).unwrap();
        fs::create_dir(folder.path().join("site")).unwrap();
        ["site/a", "key"].iter().for_each(|name| fs::write(folder.path().join(name), "x").unwrap());
        link("a", "site/b");
        link("site", "current");
        let read = || placed(&folder.path().join("current"), false).read();
        assert!(read().is_ok());
        link("../key", "site/c");
        assert!(format!("{:?}", read()).contains("is a link that leaves"));
    }
}
