//! Fetches the branch with the system's git. The address and the branch come from the settings, never from a request.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;

use skep_agent::mask::masked;
use skep_base::words::shortened;
use skep_inventory::serve::GitRepository;
use skep_plan::plan::serve::{KEY_REFUSED, with_places};
use skep_view::report::printable;
use tokio::process::Command;

use super::{RUNTIME, STATE, installed};
use crate::run::failure::Failure;

/// How long a command of git may take.
const TIME_LIMIT: Duration = Duration::from_secs(300);
/// The name of the fetched commit in skep's copy.
const FETCHED: &str = "refs/skep/fetched";

const OPTIONS: [&str; 8] = [
    "protocol.allow=never",
    "protocol.ssh.allow=always",
    "protocol.https.allow=always",
    "protocol.http.allow=always",
    "core.hooksPath=/dev/null",
    "gc.autoDetach=false",
    "gc.pruneExpire=now",
    // git would print the file's comment, which has a sum of the password.
    "credential.helper=!f() { [ \"$1\" != get ] || grep -v '^#' @SETTINGS@/git-credentials 2>/dev/null; }; f",
];
const SSH: &str = "ssh -F /dev/null -i @SETTINGS@/key -o IdentitiesOnly=yes -o BatchMode=yes \
    -o StrictHostKeyChecking=yes -o UserKnownHostsFile=@SETTINGS@/git_hosts -o UpdateHostKeys=no \
    -o ConnectTimeout=20 -o ServerAliveInterval=15";

fn copy() -> PathBuf {
    Path::new(STATE).join("repository.git")
}

/// The commit at the head of the branch.
pub(super) async fn head(repository: &GitRepository) -> Result<String, Failure> {
    let name = format!("refs/heads/{}", repository.branch);
    let listed = output(git().args(["ls-remote", "--", &repository.url, &name])).await?;
    // `skep up` looks for this file, and then prints the key again.
    let note = Path::new(RUNTIME).join(KEY_REFUSED);
    let is_refused = !listed.status.success() && refuses_key(&String::from_utf8_lossy(&listed.stderr));
    let _ = if is_refused { fs::write(note, "") } else { fs::remove_file(note) };
    let listed = printed(&listed)?;
    let found = listed.lines().filter_map(|line| line.split_once('\t')).find(|(_, listed)| *listed == name);
    found.map(|(id, _)| id.to_owned()).ok_or_else(|| {
        Failure::failed(format!(
            "the repository has no branch {}, so the stacks stay as they are",
            repository.branch
        ))
        .help("push it, or correct `serve.repository.branch` and run `skep up`")
    })
}

/// Fetches the head of the branch into skep's copy. Returns the commit and its first line.
pub(super) async fn fetch(repository: &GitRepository) -> Result<(String, String), Failure> {
    // A kill or a power cut may have damaged the copy, or left a lock in it.
    if fetch_into_copy(repository).await.is_err() {
        let _ = fs::remove_dir_all(copy());
        fetch_into_copy(repository).await?;
    }
    let commit = run(in_copy().args(["log", "-1", "--format=%H %s", FETCHED])).await?;
    let (id, subject) = commit.split_once(' ').unwrap_or((&commit, ""));
    Ok((id.to_owned(), shortened(&printable(&masked(subject)), 100)))
}

async fn fetch_into_copy(repository: &GitRepository) -> Result<(), Failure> {
    run(git().args(["-c", "init.defaultBranch=main", "init", "--quiet", "--bare"]).arg(copy())).await?;
    let wanted = format!("+refs/heads/{}:{FETCHED}", repository.branch);
    run(in_copy().args(["fetch", "--quiet", "--depth=1", "--no-tags", "--", &repository.url, &wanted]))
        .await?;
    run(in_copy().args(["ls-tree", "-r", "-l", FETCHED])).await.map(drop)
}

/// The lines of `git ls-tree` for all files of the fetched commit, each ended by a zero. Prepares [`write_files`].
pub(super) async fn list_files(tree: &Path) -> Result<Vec<u8>, Failure> {
    run(in_tree(tree).args(["read-tree", FETCHED])).await?;
    let listed = output(in_copy().args(["ls-tree", "-r", "-l", "-z", FETCHED])).await?;
    printed(&listed).map(|_| listed.stdout)
}

/// Writes these files of the commit into a folder.
pub(super) async fn write_files(tree: &Path, paths: &[PathBuf]) -> Result<(), Failure> {
    for part in paths.chunks(200) {
        // The next try gets a new copy.
        let written = run(in_tree(tree).args(["checkout-index", "--force", "--"]).args(part)).await;
        written.inspect_err(|_| drop(fs::remove_dir_all(copy())))?;
    }
    Ok(())
}

fn in_tree(tree: &Path) -> Command {
    let mut git = in_copy();
    git.env("GIT_INDEX_FILE", tree.with_extension("index")).env("GIT_WORK_TREE", tree).current_dir(tree);
    git
}

/// Decrypts a file that git-crypt encrypted. `name` is its path in the repository.
pub(super) async fn smudge(path: &Path, name: &Path) -> Result<Vec<u8>, Failure> {
    let mut command = Command::new("git-crypt");
    command.arg("smudge").arg(format!("--key-file={}", installed("git-crypt-key").display()));
    let output = match fs::File::open(path) {
        Ok(file) => command.stdin(file).output().await.ok(),
        Err(_) => None,
    };
    output.filter(|output| output.status.success()).map(|output| output.stdout).ok_or_else(|| {
        Failure::usage(format!("{} is encrypted with git-crypt, and skep cannot decrypt it", name.display()))
            .help("name the file of `git-crypt export-key` in `serve.git_crypt_key`, and run `skep up`")
    })
}

fn git() -> Command {
    let mut git = Command::new("git");
    git.envs([("GIT_TERMINAL_PROMPT", "0"), ("LC_ALL", "C")])
        .env("GIT_SSH_COMMAND", with_places(SSH))
        .current_dir(STATE);
    git.args(OPTIONS.into_iter().flat_map(|option| ["-c".to_owned(), with_places(option)]))
        .stdin(Stdio::null())
        .kill_on_drop(true);
    git
}

fn in_copy() -> Command {
    let mut git = git();
    git.env("GIT_DIR", copy());
    git
}

async fn run(command: &mut Command) -> Result<String, Failure> {
    printed(&output(command).await?)
}

async fn output(command: &mut Command) -> Result<Output, Failure> {
    let output = tokio::time::timeout(TIME_LIMIT, command.output()).await;
    let output = output.map_err(|_| unreadable(&format!("git took more than {TIME_LIMIT:?}")))?;
    output.map_err(|error| unreadable(&format!("cannot start git: {error}")))
}

fn printed(output: &Output) -> Result<String, Failure> {
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    let (why, help) = explained(&String::from_utf8_lossy(&output.stderr));
    Err(unreadable(&why).help(help))
}

fn unreadable(why: &str) -> Failure {
    Failure::failed(format!("cannot read the repository: {why}"))
}

/// Whether the server does not know the node's key, by what SSH has printed.
fn refuses_key(errors: &str) -> bool {
    errors.contains("Permission denied")
}

/// The cause in what git has printed, and what helps.
fn explained(errors: &str) -> (String, &'static str) {
    let has = |words: &str| errors.contains(words);
    let is_cause = |line: &&str| !line.is_empty() && !line.to_lowercase().starts_with("warning:");
    let first = errors.lines().map(str::trim).find(is_cause).unwrap_or("git has failed");
    let first = shortened(first.trim_start_matches("fatal: "), 300);
    match () {
        () if has("Host key verification failed") => (
            "its server has another host key than before".to_owned(),
            "if that is right, write the new fingerprint into `serve.repository.host_key`, and run `skep up`",
        ),
        () if refuses_key(errors) => {
            (first, "add the key that `skep serve webhook` prints to the repository")
        }
        () if has("could not read Username") || has("Authentication failed") => {
            ("its server refuses the login".to_owned(), "check `serve.git_credentials`, and run `skep up`")
        }
        () if has("certificate verification failed") || has("SSL certificate") => (
            first,
            "if the server's certificate is from your own CA, name it with `ca: FILE` in the inventory, and run `skep up`",
        ),
        () => (first, "check that the manager reaches `serve.repository.url`"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_certificate_leads_to_the_store_of_the_manager() {
        for cause in
            ["server certificate verification failed. CAfile: none", "SSL certificate problem: unknown"]
        {
            let (why, help) = explained(&format!(
                "warning: redirecting\nfatal: unable to access 'https://git.lan/a.git/': {cause}\n"
            ));
            assert!(why.ends_with(cause) && help.contains("`ca: FILE`"), "{why}: {help}");
        }
    }
}
