//! Gets what cross-compiling needs: from rustup if it can, because that needs no root, and else from Debian's packages.

use std::collections::BTreeSet;
use std::env;
use std::fs;
use std::io::{self, IsTerminal};
use std::process::Command;

use crate::arch::{self, Arch};
use crate::build::{output, run};
use crate::failure::{Failure, Result};
use crate::toolchain::{Machine, builds_skep, in_path};
use crate::{python, zig};

/// The package with the newest Rust of Debian 12.
const COMPILER: &str = "rustc-web";

/// Whether packages of the system may be installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Consent {
    Ask,
    Given,
}

/// Makes this computer able to build both agents, and controllers for the targets in `needed`. Those in `optional` are
/// added if rustup has them.
pub(crate) fn provide(
    needed: &[&'static str],
    optional: &[&'static str],
    consent: Consent,
) -> Result<Machine> {
    let mut machine = Machine::look()?;
    let wanted = for_rustup(&machine, &[needed, optional].concat());
    // rustup sets this variable for the cargo that it starts.
    if !wanted.is_empty() && env::var_os("RUSTUP_TOOLCHAIN").is_some() && in_path("rustup") {
        eprintln!("$ rustup target add {}", wanted.join(" "));
        if let Err(failure) = run(Command::new("rustup").args(["target", "add"]).args(wanted), "rustup") {
            eprintln!("warning: {failure}");
        }
        machine = Machine::look()?;
    }
    let mut packages = Vec::new();
    if !missing(&machine, needed).is_empty() {
        packages = for_apt(&machine, needed);
        let needs_compiler = packages.iter().any(|package| package == COMPILER);
        if !is_debian_12() || (needs_compiler && !offers_new_compiler()) {
            return Err(Failure::NoTargets(missing(&machine, needed)));
        }
    }
    let needs_zig = !needed.is_empty() && !zig::is_installed();
    if needs_zig && !python::is_complete() {
        packages.push("python3-venv".to_owned());
    }
    install(&packages, "cross-compiling needs packages", consent)?;
    if needs_zig {
        zig::install()?;
    }
    let machine = Machine::look()?;
    let missing = missing(&machine, needed);
    if missing.is_empty() { Ok(machine) } else { Err(Failure::NoTargets(missing)) }
}

/// The targets that rustup should add. An agent with glibc would work too, but is twice as large.
fn for_rustup(machine: &Machine, controllers: &[&'static str]) -> Vec<&'static str> {
    let has_musl = |arch: &&'static Arch| machine.agent(arch).is_some_and(|agent| agent.target == arch.musl);
    let agents = arch::ALL.into_iter().filter(|arch| !has_musl(arch)).map(|arch| arch.musl);
    agents.chain(without_library(machine, controllers)).collect()
}

/// The targets of the programs that cannot be built in any way.
fn missing(machine: &Machine, controllers: &[&'static str]) -> Vec<&'static str> {
    let agents = arch::ALL.into_iter().filter(|arch| machine.agent(arch).is_none()).map(|arch| arch.musl);
    agents.chain(without_library(machine, controllers)).collect()
}

fn without_library(machine: &Machine, controllers: &[&'static str]) -> Vec<&'static str> {
    controllers.iter().copied().filter(|target| machine.portable(target).is_none()).collect()
}

/// The packages of Debian 12 that take the place of rustup's targets.
fn for_apt(machine: &Machine, controllers: &[&'static str]) -> Vec<String> {
    let mut packages = Vec::new();
    let needs_agents = !missing(machine, &[]).is_empty();
    if needs_agents && !machine.source {
        packages.extend([COMPILER, "rust-web-src"].map(str::to_owned));
    }
    for arch in arch::ALL {
        let of = |name: &str| {
            if arch == machine.host { name.to_owned() } else { format!("{name}:{}", arch.debian) }
        };
        if needs_agents {
            packages.push(of("musl-dev"));
            packages.extend((arch != machine.host).then(|| arch.gcc_package.to_owned()));
        }
        if without_library(machine, controllers).contains(&arch.gnu) {
            packages.extend([COMPILER.to_owned(), of("libstd-rust-web-dev")]);
        }
    }
    packages.into_iter().collect::<BTreeSet<_>>().into_iter().collect()
}

/// Other releases have no compiler that is new enough, or no packages of the other architecture on their mirrors.
fn is_debian_12() -> bool {
    let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
    release.lines().any(|line| line == "VERSION_CODENAME=bookworm") && in_path("apt-get")
}

/// Debian's compiler follows Rust's releases some months later.
fn offers_new_compiler() -> bool {
    let shown = Command::new("apt-cache").args(["show", "--no-all-versions", COMPILER]).output();
    let shown = String::from_utf8_lossy(&shown.map(|it| it.stdout).unwrap_or_default()).into_owned();
    shown.lines().filter_map(|line| line.strip_prefix("Version: ")).any(builds_skep)
}

/// Installs packages by apt, after a question that starts with `reason`. Uses sudo unless this is root.
pub(crate) fn install(packages: &[String], reason: &str, consent: Consent) -> Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    if !in_path("apt-get") {
        return Err(Failure::Lacks(packages.to_vec()));
    }
    let commands = apt_commands(packages);
    let shown =
        commands.iter().map(|words| format!("    {}", words.join(" "))).collect::<Vec<_>>().join("\n");
    let is_root = output(Command::new("id").arg("-u"), "id")? == b"0\n";
    eprintln!("{reason}:\n{shown}");
    if consent == Consent::Ask && !agrees(if is_root { "Run this?" } else { "Run this with sudo?" }) {
        return Err(Failure::NotInstalled);
    }
    for words in commands {
        let mut command = Command::new(if is_root { "env" } else { "sudo" });
        command.args((!is_root).then_some("env")).arg("DEBIAN_FRONTEND=noninteractive").args(&words);
        // The questions of sudo and the errors of apt do not go there.
        run(command.stdout(std::process::Stdio::null()), &words.join(" "))?;
    }
    Ok(())
}

fn apt_commands(packages: &[String]) -> Vec<Vec<&str>> {
    let others: BTreeSet<_> =
        packages.iter().filter_map(|package| Some(package.split_once(':')?.1)).collect();
    let mut commands: Vec<_> =
        others.into_iter().map(|arch| vec!["dpkg", "--add-architecture", arch]).collect();
    commands.push(vec!["apt-get", "update"]);
    // The user has agreed to new packages, not to the loss of one that conflicts with them.
    let install = ["apt-get", "install", "--yes", "--no-install-recommends", "--no-remove"];
    commands.push(install.into_iter().chain(packages.iter().map(String::as_str)).collect());
    commands
}

/// Asks a question on the terminal. Without one, the answer is no.
fn agrees(question: &str) -> bool {
    if !io::stdin().is_terminal() {
        return false;
    }
    eprint!("{question} [y/N] ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok() && matches!(&*answer.trim().to_lowercase(), "y" | "yes")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arch::{AARCH64, MAC, X86_64};

    fn machine(targets: &[&'static str]) -> Machine {
        let (targets, compilers) = (targets.to_vec(), vec![X86_64.gcc]);
        Machine { host: &X86_64, targets, cross_targets: Vec::new(), source: false, compilers }
    }

    #[test]
    fn rustup_adds_only_what_is_missing() {
        assert_eq!(for_rustup(&machine(&[X86_64.gnu]), &[]), [X86_64.musl, AARCH64.musl]);
        let complete = machine(&[X86_64.gnu, X86_64.musl, AARCH64.musl]);
        assert!(for_rustup(&complete, &[X86_64.gnu]).is_empty() && missing(&complete, &[]).is_empty());
        assert_eq!(for_rustup(&complete, &[X86_64.gnu, AARCH64.gnu, MAC]), [AARCH64.gnu, MAC]);
    }

    #[test]
    fn debians_packages_take_the_place_of_targets() {
        let agents = ["gcc-aarch64-linux-gnu", "musl-dev", "musl-dev:arm64", "rust-web-src", "rustc-web"];
        assert_eq!(for_apt(&machine(&[X86_64.gnu]), &[]), agents);
        let with_agents = machine(&[X86_64.gnu, X86_64.musl, AARCH64.musl]);
        assert_eq!(for_apt(&with_agents, &[AARCH64.gnu]), ["libstd-rust-web-dev:arm64", "rustc-web"]);
    }

    #[test]
    fn apt_learns_of_another_architecture_only_if_a_package_has_one() {
        let first = |packages: &[&str]| {
            let packages: Vec<_> = packages.iter().map(|package| (*package).to_owned()).collect();
            apt_commands(&packages)[0].join(" ")
        };
        assert_eq!(first(&["musl-dev", "musl-dev:arm64"]), "dpkg --add-architecture arm64");
        assert_eq!(first(&["python3-venv"]), "apt-get update");
    }
}
