//! Makes the files of a release: an archive, a `.deb` package and a container image for each architecture, the bill of materials and the
//! checksums. The same sources give the same files.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::arch::{self, Arch};
use crate::build::{Profile, output, repository, run};
use crate::deb;
use crate::dist::{FOR_MAC, copy, human};
use crate::failure::{Failure, Result};
use crate::setup::LIBRARY;
use crate::{image, sbom};

/// The version of skep that is built.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Files and folders of the repository that an archive contains besides the binary.
const EXTRAS: [&str; 6] = ["README.md", "CHANGELOG.md", "LICENSE-MIT", "LICENSE-APACHE", "docs", "inventory"];

/// The shells, and the names under which each looks for skep's completions.
pub(crate) const COMPLETIONS: [(&str, &str); 3] = [("bash", "skep"), ("zsh", "_skep"), ("fish", "skep.fish")];

/// Makes all files of a release from the binaries in `dist`.
pub(crate) fn publish(dist: &Path, host: &Arch) -> Result<()> {
    let written = manual_and_completions(&dist.join(format!("skep-{}", host.name)), dist)?;
    let date = date()?;
    let mut published = Vec::new();
    for arch in arch::ALL {
        let binary = dist.join(format!("skep-{}", arch.name));
        let system = format!("{}-linux", arch.name);
        published.push(archive(dist, &system, &binary, &written, &date)?);
        published.push(deb::package(dist, arch, &binary, &written, &date)?);
        published.push(image::archive(dist, arch, &binary, &date)?);
    }
    if dist.join(FOR_MAC).exists() {
        published.push(archive(dist, "aarch64-macos", &dist.join(FOR_MAC), &written, &date)?);
    }
    published.push(sbom::write(dist)?);
    published.extend(crate::publish::installers(dist)?);
    let sums = checksums(dist, &published)?;
    for path in published.iter().chain([&sums]) {
        let size = fs::metadata(path).map_err(Failure::io(path.display()))?.len();
        eprintln!("{}: {}", path.display(), human(size));
    }
    Ok(())
}

/// The folders of the manual pages and completions, which skep's binary writes itself.
pub(crate) struct Written {
    /// Files `skep*.1`.
    pub(crate) man: PathBuf,
    /// Files named as in [`COMPLETIONS`].
    pub(crate) completions: PathBuf,
}

fn manual_and_completions(skep: &Path, dist: &Path) -> Result<Written> {
    let (man, completions) = (empty(&dist.join("man"))?, empty(&dist.join("completions"))?);
    run(Command::new(skep).arg("man").arg(&man), "skep man")?;
    for (shell, name) in COMPLETIONS {
        let script = output(Command::new(skep).args(["completions", shell]), "skep completions")?;
        let path = completions.join(name);
        fs::write(&path, script).map_err(Failure::io(path.display()))?;
    }
    Ok(Written { man, completions })
}

/// Copies the controllers for Linux below a prefix, except `own`. Managers of their architectures run `serve` with them.
pub(crate) fn add_controllers(dist: &Path, own: &Path, prefix: &Path) -> Result<()> {
    let folder = empty(&prefix.join(LIBRARY))?;
    let names = arch::ALL.map(|arch| format!("skep-{}", arch.name));
    let mut others = names.iter().filter(|name| dist.join(name) != own);
    others.try_for_each(|name| copy(&dist.join(name), &folder.join(name)))
}

fn archive(dist: &Path, system: &str, binary: &Path, written: &Written, date: &str) -> Result<PathBuf> {
    let name = format!("skep-{VERSION}-{system}");
    let folder = empty(&dist.join(&name))?;
    copy(binary, &folder.join("skep"))?;
    add_controllers(dist, binary, &folder)?;
    for path in EXTRAS.map(|name| repository().join(name)).iter().chain([&written.man, &written.completions])
    {
        copy_tree(path, &folder)?;
    }
    let archive = dist.join(format!("{name}.tar.gz"));
    pack(&archive, dist, &[&name], date)?;
    fs::remove_dir_all(&folder).map_err(Failure::io(folder.display()))?;
    Ok(archive)
}

/// Writes a compressed archive with these files of a folder.
pub(crate) fn pack(archive: &Path, folder: &Path, names: &[&str], date: &str) -> Result<()> {
    let mut tar = tar(date, 0);
    tar.arg("--use-compress-program").arg(format!("gzip -{}n", Profile::asked().packing()));
    run(tar.arg("--create").arg("--file").arg(archive).arg("--directory").arg(folder).args(names), "tar")
}

/// tar, with the options that make the same files give the same bytes.
pub(crate) fn tar(date: &str, owner: u32) -> Command {
    let mut tar = Command::new("tar");
    tar.args(["--sort=name", "--numeric-owner", "--mode=u+rw,go+r-w,a+X"]);
    tar.args([format!("--owner={owner}"), format!("--group={owner}"), format!("--mtime=@{date}")]);
    tar
}

/// `SHA256SUMS` over `files`, for `sha256sum -c` beside them.
fn checksums(dist: &Path, files: &[PathBuf]) -> Result<PathBuf> {
    let names = files.iter().filter_map(|file| file.file_name());
    let sums = output(Command::new("sha256sum").current_dir(dist).args(names), "sha256sum")?;
    let path = dist.join("SHA256SUMS");
    fs::write(&path, sums).map_err(Failure::io(path.display()))?;
    Ok(path)
}

/// The time stamp of packed files, in seconds since 1970: `SOURCE_DATE_EPOCH`, or the time of the last commit.
fn date() -> Result<String> {
    if let Ok(date) = env::var("SOURCE_DATE_EPOCH") {
        return Ok(date);
    }
    let mut git = Command::new("git");
    let date = output(git.current_dir(repository()).args(["log", "-1", "--format=%ct"]), "git log")?;
    Ok(String::from_utf8_lossy(&date).trim().to_owned())
}

/// Creates an empty directory. Removes files of an older build there.
pub(crate) fn empty(path: &Path) -> Result<PathBuf> {
    if path.exists() {
        fs::remove_dir_all(path).map_err(Failure::io(path.display()))?;
    }
    fs::create_dir_all(path).map_err(Failure::io(path.display()))?;
    Ok(path.to_owned())
}

/// Copies a file, or a folder with its content.
pub(crate) fn copy_tree(from: &Path, into: &Path) -> Result<()> {
    run(Command::new("cp").args(["-R", "--"]).arg(from).arg(into), "cp")
}
