//! Keeps the secret files of an inventory out of git.

use std::fs;
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use skep_base::atomic;
use skep_base::words::typed_word;
use skep_inventory::model::Inventory;
use skep_ssh::is_protected_key;
use skep_stack::sync::local::secret_paths;

use crate::run::failure::Failure;

/// The names that the manual gives to files with secrets.
const IGNORED: [&str; 4] = ["*.password", "*.credentials", "*.key", ".env"];

/// Adds those names to the `.gitignore` of a folder.
pub(crate) fn ignore(folder: &Path) -> io::Result<()> {
    let path = folder.join(".gitignore");
    let mut text = if path.exists() { fs::read_to_string(&path)? } else { String::new() };
    let missing = Vec::from_iter(IGNORED.into_iter().filter(|name| text.lines().all(|line| line != *name)));
    if missing.is_empty() {
        return Ok(());
    }
    if !text.is_empty() {
        text.push('\n');
    }
    atomic::replace(&path, &format!("{text}# Files with secrets\n{}\n", missing.join("\n")))
}

/// Fails if git tracks a secret file of the inventory that is not encrypted.
pub(crate) fn refuse_tracked(inventory: &Inventory) -> Result<(), Failure> {
    for path in secret_paths(inventory).into_iter().filter_map(|path| path.canonicalize().ok()) {
        if is_in_checkout(&path) && !is_protected_key(&path) && is_tracked_as_it_is(&path)? {
            return Err(refusal(&path));
        }
    }
    Ok(())
}

fn refusal(path: &Path) -> Failure {
    let folder = typed_word(&path.with_file_name("").to_string_lossy());
    let name = typed_word(&path.file_name().unwrap_or_default().to_string_lossy());
    let help = format!(
        "run `(cd {folder} && git rm --cached {name} && echo {name} >>.gitignore)`, and commit; if you have pushed it, \
         others may know that secret"
    );
    Failure::usage(format!("git tracks {}, which has a secret", path.display())).help(help)
}

fn is_in_checkout(path: &Path) -> bool {
    path.ancestors().any(|folder| folder.join(".git").is_file() || folder.join(".git/HEAD").exists())
}

/// git-crypt and similar programs encrypt a file with a filter.
fn is_tracked_as_it_is(path: &Path) -> Result<bool, Failure> {
    let name = path.file_name().unwrap_or_default();
    let mut git = Command::new("git");
    git.args(["ls-files", "--"]).arg(format!(":(literal,attr:!filter){}", name.display()));
    let cause = match git.current_dir(path.with_file_name("")).stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => return Ok(!output.stdout.is_empty()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).into_owned(),
        // Without git, this computer commits nothing.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(error) => error.to_string(),
    };
    let message = format!("skep cannot check whether git tracks {}: {}", path.display(), cause.trim());
    Err(Failure::usage(message).help("`git status` must work in that folder"))
}
