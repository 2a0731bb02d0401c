//! `cargo setup`: builds one `skep` that has the agents for all hosts inside, and installs it.

use std::env;
use std::fs::{self, File};
use std::path::{self, Path, PathBuf};

use crate::arch::{self, Arch};
use crate::dist::copy;
use crate::failure::{Failure, Result};
use crate::tools::{self, Consent};
use crate::{programs, progress, toolchain};

/// The folder of the controllers for `serve`, below the root of an installation.
pub(crate) const LIBRARY: &str = "lib/skep";

const HELP: &str = "Builds skep with agents for x86_64 and aarch64 hosts, and installs it.

usage: cargo setup [--yes] [--root DIR] [--serve ARCH]

  --yes, -y     install missing packages without a question
  --root DIR    install DIR/bin/skep; by default, DIR is that of cargo, or ~/.local if only that is in the PATH
  --serve ARCH  also build skep for managers that run `serve`: aarch64 or x86_64; later runs build it again";

#[derive(Debug, PartialEq)]
struct Options {
    consent: Consent,
    root: Option<PathBuf>,
    serve: Vec<&'static Arch>,
}

pub(crate) fn setup(arguments: &[String]) -> Result<()> {
    if arguments.iter().any(|argument| argument == "-h" || argument == "--help") {
        println!("{HELP}");
        return Ok(());
    }
    let Options { consent, root, serve } =
        parse(arguments).map_err(|problem| Failure::Option { problem, help: HELP })?;
    let path = toolchain::path();
    let root = root.or_else(|| default_root(usual_roots(), &path)).ok_or(Failure::NoRoot)?;
    let root = path::absolute(&root).map_err(Failure::io(root.display()))?;
    let skep = root.join("bin/skep");
    let for_serve = |arch: &Arch| root.join(LIBRARY).join(format!("skep-{}", arch.name));
    // A manager must get the same version as this computer.
    let serve: Vec<_> =
        arch::ALL.into_iter().filter(|arch| serve.contains(arch) || for_serve(arch).exists()).collect();
    let places: Vec<_> = serve.iter().map(|arch| for_serve(arch)).chain([skep.clone()]).collect();
    places.iter().try_for_each(|place| check_writable(place))?;

    let machine = tools::provide(&serve.iter().map(|arch| arch.gnu).collect::<Vec<_>>(), &[], consent)?;
    let portable = |arch: &&Arch| Some((format!("skep-{}", arch.name), machine.portable(arch.gnu)?));
    let wanted: Vec<_> =
        serve.iter().filter_map(portable).chain([("skep".to_owned(), machine.own())]).collect();
    eprintln!("building skep and its agents; {}", progress::first_estimate(serve.len()));
    let binaries = programs::controllers(&wanted, &programs::agents_and_library(&machine)?)?;
    for (binary, place) in binaries.iter().zip(&places) {
        let verb = if install(binary, place)? { "installed" } else { "unchanged:" };
        eprintln!("{verb} {}", place.display());
    }
    eprintln!("{}", next_step(&skep, &path));
    Ok(())
}

fn parse(arguments: &[String]) -> std::result::Result<Options, String> {
    let mut options = Options { consent: Consent::Ask, root: None, serve: Vec::new() };
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        let (name, attached) =
            argument.split_once('=').map_or((argument, None), |(name, value)| (name, Some(value)));
        let mut value = || {
            let value = attached.or_else(|| arguments.next());
            value
                .filter(|value| !value.is_empty() && !value.starts_with('-'))
                .ok_or(format!("{name} needs a value"))
        };
        match name {
            "--yes" | "-y" if attached.is_none() => options.consent = Consent::Given,
            "--root" => options.root = Some(expand_home(value()?)),
            "--serve" => {
                let name = value()?;
                let arch = arch::ALL.into_iter().find(|arch| [arch.name, arch.debian].contains(&name));
                options.serve.push(arch.ok_or(format!("skep is not built for {name:?}"))?);
            }
            _ => return Err(format!("there is no option {argument:?}")),
        }
    }
    Ok(options)
}

/// A shell leaves the `~` of `--root=~/.local` as it is.
fn expand_home(path: &str) -> PathBuf {
    let below = Path::new(path).strip_prefix("~").ok().zip(env::home_dir());
    below.map_or_else(|| path.into(), |(rest, home)| home.join(rest))
}

/// The roots that a user who names none may mean. The first is the one of `cargo install`.
fn usual_roots() -> Vec<PathBuf> {
    if let Some(root) = env::var_os("CARGO_INSTALL_ROOT") {
        return vec![root.into()];
    }
    let home = |folder| Some(env::home_dir()?.join(folder));
    let cargo = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| home(".cargo"));
    cargo.into_iter().chain(home(".local")).collect()
}

/// The first root whose programs a shell finds. If there is none, the first.
fn default_root(roots: Vec<PathBuf>, path: &[PathBuf]) -> Option<PathBuf> {
    roots.iter().find(|root| path.contains(&root.join("bin"))).or(roots.first()).cloned()
}

fn temporary(place: &Path) -> PathBuf {
    place.with_file_name(".skep.new")
}

/// Fails now, not after the build, if a file cannot be installed.
fn check_writable(place: &Path) -> Result<()> {
    let (folder, probe) = (place.parent().unwrap_or(place), temporary(place));
    let written = fs::create_dir_all(folder)
        .and_then(|()| fs::write(&probe, ""))
        .and_then(|()| fs::remove_file(&probe));
    written.map_err(|source| Failure::Root { folder: folder.to_owned(), source })
}

/// Replaces a program in one step, also while it runs. Returns whether it was different.
fn install(binary: &Path, place: &Path) -> Result<bool> {
    let content = fs::read(binary).map_err(Failure::io(binary.display()))?;
    if fs::read(place).is_ok_and(|there| there == content) {
        return Ok(false);
    }
    let new = temporary(place);
    copy(binary, &new)?;
    let replaced = File::open(&new).and_then(|file| file.sync_all()).and_then(|()| fs::rename(&new, place));
    replaced.map(|()| true).map_err(Failure::io(place.display()))
}

/// What the user does next. A shell may not find the new program, or may find an older one first.
fn next_step(skep: &Path, path: &[PathBuf]) -> String {
    let real = |path: &Path| path.canonicalize().ok();
    let found = path.iter().map(|folder| folder.join("skep")).find(|found| found.is_file());
    let folder = skep.parent().unwrap_or(skep).display();
    let line =
        format!("add this line to your shell's profile, and run it now:\n    export PATH=\"{folder}:$PATH\"");
    match found {
        Some(found) if real(&found) == real(skep) => "next: skep init root@ADDRESS…".to_owned(),
        Some(found) => {
            format!("warning: your shell finds {} first\n  help: remove it, or {line}", found.display())
        }
        None => format!("warning: {folder} is not in your PATH\n  help: {line}"),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;
    use crate::arch::{AARCH64, X86_64};

    fn options(line: &str) -> std::result::Result<Options, String> {
        parse(&line.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn options_are_read_in_both_forms() {
        assert_eq!(options(""), Ok(Options { consent: Consent::Ask, root: None, serve: Vec::new() }));
        let all =
            Options { consent: Consent::Given, root: Some("/a=b".into()), serve: vec![&AARCH64, &X86_64] };
        assert_eq!(options("--root=/a=b --serve arm64 -y --serve=x86_64"), Ok(all));
        assert_eq!(options("--root=~/x").unwrap().root, Some(env::home_dir().unwrap().join("x")));
        for (line, problem) in [
            ("--root", "--root needs a value"),
            ("--serve --yes", "--serve needs a value"),
            ("--serve armv7", "skep is not built for \"armv7\""),
            ("--yes=no", "there is no option \"--yes=no\""),
        ] {
            assert_eq!(options(line), Err(problem.to_owned()));
        }
    }

    #[test]
    fn the_default_root_is_one_that_the_shell_searches() {
        let root = |path: &str| default_root(vec!["/h/.cargo".into(), "/h/.local".into()], &[path.into()]);
        assert_eq!(root("/h/.local/bin/"), Some("/h/.local".into()));
        assert_eq!(root("/h/.cargo/bin"), Some("/h/.cargo".into()));
        assert_eq!(root("/usr/bin"), Some("/h/.cargo".into()));
    }

    #[test]
    fn a_second_installation_changes_nothing_and_a_hidden_one_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let (built, skep) = (folder.path().join("skep"), folder.path().join("bin/skep"));
        check_writable(&skep).unwrap();
        let installs = |content: &str| {
            fs::write(&built, content).unwrap();
            (install(&built, &skep).unwrap(), fs::metadata(&skep).unwrap().ino())
        };
        let (first, same, other) = (installs("one"), installs("one"), installs("two"));
        assert!(first.0 && same == (false, first.1) && other.0 && other.1 != first.1);
        assert_eq!(fs::read_dir(folder.path().join("bin")).unwrap().count(), 1);
        assert!(check_writable(&built.join("bin/skep")).is_err(), "a file is not a folder");

        let (bin, older) = (folder.path().join("bin"), folder.path().to_owned());
        assert!(next_step(&skep, &[bin.clone(), older.clone()]).starts_with("next: "));
        assert!(next_step(&skep, &[older, bin]).contains(&format!("finds {} first", built.display())));
        assert!(next_step(&skep, &[]).contains("is not in your PATH"));
    }
}
